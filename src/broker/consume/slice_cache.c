/* SPDX-License-Identifier: Apache-2.0 */
/* An entry is loading while a helper decompresses its batch, and all reads of that batch wait for
 * the one result. It is then active until a slice reaches its last record, and finished after that.
 *
 * A full cache refuses a new batch instead of evicting one that is in use. With plain LRU, a worker
 * that takes turns among more partitions than the cache holds would never find its batch. */
#include "broker/consume/slice_cache.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/core/broker_private.h"
#include "model/indexed_batch.h"
#include "partition/log_version.h"
#include "partition/span.h"
#include "platform/compute_pool.h"

#include <stdlib.h>

/* A batch is sliced if it is at least this many times as large as a read's limit. */
#define SLICES_MIN 3
/* Smaller batches cost less to read again than a request costs. */
#define BATCH_BYTES_MIN (32u << 10)
#define BATCH_RECORDS_MIN 8
/* Clients limit a batch to about this size by default. The event loop indexes no larger batch. */
#define ORDINARY_BYTES_MAX (1u << 20)
#define BATCH_BYTES_MAX (16u << 20)
#define ASSUMED_COMPRESSION_RATIO 8
/* Finished entries serve the workers of a share group whose reads arrive out of order. */
#define FINISHED_MAX 8
/* An entry that was not used for IDLE_NS may give way to another, and after KEEP_NS it expires. */
#define IDLE_NS ESK_NS_PER_S
#define KEEP_NS (5 * ESK_NS_PER_S)

struct eski_slice_cache {
    struct esk_broker_shard *shard;
    struct esk_u64_map entries;       /* The newest entry of each log version. */
    struct esk_link active, finished; /* The least recently used entry is first. */
    size_t finished_count;
    uint64_t bytes, bytes_max;
    struct esk_timer expiry;
};

struct entry {
    struct eski_slice_cache *cache;
    uint64_t log_version;
    struct entry *older;            /* The next entry of the same log version. */
    struct esk_batch_header header; /* As stored. */
    enum { LOADING, ACTIVE, FINISHED } state;
    /* nullptr after loading if the batch is malformed or too large, so that it is not tried again.
     */
    struct esk_indexed_batch *batch;
    uint64_t bytes; /* An estimate while the entry is loading. */
    uint64_t used_ns;
    struct esk_link link;
    /* While the entry is loading: */
    struct esk_slice stored; /* Borrowed from the first waiter's read. */
    struct esk_link waiters;
    struct esk_mail mail;
};

/* --- Choosing the batches --- */

static uint64_t estimate_inflated_bytes(const struct esk_batch_header *header) {
    uint64_t size = header->size_bytes;
    uint64_t assumed = ESK_MIN(size * ASSUMED_COMPRESSION_RATIO, ORDINARY_BYTES_MAX);
    return esk_batch_codec(header) == ESK_CODEC_NONE ? size : ESK_MAX(size, assumed);
}

static bool is_worth_slicing(const struct esk_read *read, const struct esk_batch_header *header) {
    if (header->record_count < BATCH_RECORDS_MIN || (header->attributes & ESK_BATCH_CONTROL) ||
        read->records_max == 0) {
        return false;
    }
    uint64_t bytes = estimate_inflated_bytes(header);
    return bytes >= BATCH_BYTES_MIN && bytes <= BATCH_BYTES_MAX &&
           (read->records_max <= (uint32_t)header->record_count / SLICES_MIN ||
            read->bytes_max <= bytes / SLICES_MIN);
}

/* The partition has verified the batches of a read. */
static struct esk_slice batch_at(const struct esk_read_part *part, uint32_t position,
                                 struct esk_batch_header *header) {
    const uint8_t *batch = part->block->data + part->position + position;
    ESK_ASSERT(esk_batch_parse(esk_slice(batch, part->size - position), header, nullptr) == ESK_OK);
    return esk_slice(batch, header->size_bytes);
}

bool esk_read_needs_slicing(const struct esk_read *read) {
    if (read->records_max == 1 && read->bytes_max == 1) {
        return false; /* Protocol servers use such a read to wait, and discard its result. */
    }
    for (uint32_t i = 0; i < read->part_count; i++) {
        const struct esk_read_part *part = &read->parts[i];
        struct esk_batch_header header;
        for (uint32_t at = 0; part->size - at >= BATCH_BYTES_MIN / ASSUMED_COMPRESSION_RATIO;
             at += header.size_bytes) {
            (void)batch_at(part, at, &header);
            if (is_worth_slicing(read, &header)) {
                return true;
            }
        }
    }
    return false;
}

/* --- Finding, adding and evicting entries --- */

static struct entry *find_entry(const struct eski_slice_cache *cache, uint64_t log_version,
                                uint64_t offset) {
    struct entry *entry = esk_u64_map_get(&cache->entries, log_version);
    while (entry != nullptr && (offset < (uint64_t)entry->header.base_offset ||
                                offset >= esk_batch_end_offset(&entry->header))) {
        entry = entry->older;
    }
    return entry;
}

static void touch_entry(struct entry *entry) {
    struct eski_slice_cache *cache = entry->cache;
    entry->used_ns = esk_loop_now_ns(cache->shard->loop);
    esk_list_remove(&entry->link);
    esk_list_append(entry->state == FINISHED ? &cache->finished : &cache->active, &entry->link);
}

static void evict_entry(struct entry *entry) {
    struct eski_slice_cache *cache = entry->cache;
    struct entry *newest = esk_u64_map_remove(&cache->entries, entry->log_version);
    struct entry **place = &newest;
    while (*place != entry) {
        place = &(*place)->older;
    }
    *place = entry->older;
    if (newest != nullptr) {
        esk_u64_map_put(&cache->entries, entry->log_version, newest);
    }
    cache->bytes -= entry->bytes;
    cache->finished_count -= entry->state == FINISHED;
    esk_list_remove(&entry->link);
    esk_indexed_batch_destroy(entry->batch);
    free(entry);
}

/* Evicts the list's first entry and returns true, if that entry was not used for idle_ns. */
static bool evict_first(struct esk_link *list, uint64_t idle_ns) {
    if (esk_list_empty(list)) {
        return false;
    }
    struct entry *entry = ESK_CONTAINER(list->next, struct entry, link);
    if (idle_ns > 0 && entry->used_ns + idle_ns > esk_loop_now_ns(entry->cache->shard->loop)) {
        return false;
    }
    evict_entry(entry);
    return true;
}

static void evict_idle(struct eski_slice_cache *cache, uint64_t idle_ns) {
    while (evict_first(&cache->finished, idle_ns) || evict_first(&cache->active, idle_ns)) {
    }
}

static bool make_room(struct eski_slice_cache *cache, uint64_t bytes) {
    while (cache->finished_count > FINISHED_MAX || cache->bytes + bytes > cache->bytes_max) {
        if (!evict_first(&cache->finished, 0) && !evict_first(&cache->active, IDLE_NS)) {
            return false;
        }
    }
    return true;
}

static void start_expiry(struct eski_slice_cache *cache) {
    struct esk_loop *loop = cache->shard->loop;
    esk_timer_start(loop, &cache->expiry, esk_loop_now_ns(loop) + IDLE_NS);
}

static void on_expiry(struct esk_timer *timer) {
    struct eski_slice_cache *cache = ESK_CONTAINER(timer, struct eski_slice_cache, expiry);
    evict_idle(cache, KEEP_NS);
    if (cache->entries.count > 0) {
        start_expiry(cache);
    }
}

/* Returns a loading entry, or nullptr if there is no room. */
static struct entry *add_entry(struct eski_slice_cache *cache, uint64_t log_version,
                               struct esk_slice stored, const struct esk_batch_header *header) {
    uint64_t bytes = estimate_inflated_bytes(header);
    if (cache->shard->stopping || bytes > cache->bytes_max || !make_room(cache, bytes)) {
        return nullptr;
    }
    if (cache->entries.count == 0) {
        start_expiry(cache);
    }
    struct entry *entry = esk_alloc(sizeof *entry);
    *entry =
        (struct entry){cache, log_version, .header = *header, .bytes = bytes, .stored = stored};
    entry->older = esk_u64_map_put(&cache->entries, log_version, entry);
    esk_list_init(&entry->link);
    esk_list_init(&entry->waiters);
    cache->bytes += bytes;
    return entry;
}

/* A slice that cannot be reserved has at most assured_bytes, or one record. */
static struct esk_batch_slice slice_entry(struct entry *entry, struct esk_read *read,
                                          uint32_t records_max, uint64_t assured_bytes) {
    const uint64_t count = (uint64_t)entry->header.record_count;
    uint64_t bytes = ESK_MIN(read->bytes_max, entry->bytes * ESK_MIN(records_max, count) / count);
    bool is_reserved = bytes <= assured_bytes ||
                       esk_reserve(&read->memory, ESK_POOL_BACKLOG_READS, bytes, ESK_OPTIONAL);
    struct esk_batch_slice slice =
        esk_indexed_batch_slice(entry->batch, ESK_MAX(read->offset, read->start_offset),
                                records_max, is_reserved ? read->bytes_max : assured_bytes);
    if (!slice.has_more && entry->state == ACTIVE) {
        entry->state = FINISHED;
        entry->cache->finished_count++;
    }
    touch_entry(entry);
    return slice;
}

bool esk_slice_cache_read(struct esk_broker_shard *shard, struct esk_partition *partition,
                          struct esk_read *read) {
    struct entry *entry =
        find_entry(shard->owned->slice_cache, esk_partition_log_version(partition), read->offset);
    if (entry == nullptr || entry->state == LOADING || entry->batch == nullptr ||
        !is_worth_slicing(read, &entry->header)) {
        return false;
    }
    read->start_offset = 0;
    struct esk_batch_slice slice =
        slice_entry(entry, read, read->records_max, ESK_UNRESERVED_BYTES / 2);
    bool ends_log = slice.record_count > 0 &&
                    esk_batch_end_offset(&entry->header) == esk_partition_end_offset(partition);
    bool is_served = (slice.has_more || slice.record_count == read->records_max || ends_log) &&
                     esk_partition_read_cached(partition, read, slice.block);
    esk_block_release(slice.block);
    if (!is_served) {
        read->memory.used[ESK_POOL_BACKLOG_READS] = 0;
    }
    return is_served;
}

/* --- Replacing a read's batches by slices --- */

/* Takes the part's reference. */
static void add_part(struct esk_slicing *slicing, struct esk_read_part part) {
    esk_buffer_append(&slicing->parts, &part, sizeof part);
}

/* Adds the next batch to the new parts: as a slice of the entry if possible, and otherwise whole.
 * `entry` may be nullptr. */
static void pass_batch(struct esk_slicing *slicing, const struct esk_batch_header *header,
                       struct entry *entry) {
    struct esk_read *read = slicing->read;
    const struct esk_read_part *part = &read->parts[slicing->part];
    const uint64_t offset = ESK_MAX(read->offset, read->start_offset);
    if (entry != nullptr && entry->batch != nullptr) {
        /* The slice takes the place of the stored batch. */
        struct esk_batch_slice slice =
            slice_entry(entry, read, slicing->records_left,
                        ESK_MAX(header->size_bytes, ESK_UNRESERVED_BYTES / 2));
        add_part(slicing, (struct esk_read_part){slice.block, 0, slice.block->size});
        slicing->records_left = slice.has_more ? 0 : slicing->records_left - slice.record_count;
    } else {
        add_part(slicing,
                 (struct esk_read_part){esk_block_retain(part->block),
                                        part->position + slicing->position, header->size_bytes});
        if ((uint64_t)header->base_offset >= offset && !(header->attributes & ESK_BATCH_CONTROL)) {
            slicing->records_left -= ESK_MIN(slicing->records_left, (uint32_t)header->record_count);
        }
    }
    slicing->position += header->size_bytes;
}

static void continue_slicing(struct eski_slice_cache *cache, struct esk_slicing *slicing);

/* The waiters get their slices even if the batch is larger than estimated and cannot stay. */
static void on_loaded(struct esk_mail *mail) {
    struct entry *entry = ESK_CONTAINER(mail, struct entry, mail);
    struct eski_slice_cache *cache = entry->cache;
    struct esk_link served, *link;
    cache->bytes -= entry->bytes;
    entry->bytes = sizeof *entry + (entry->batch ? esk_indexed_batch_bytes(entry->batch) : 0);
    bool fits = make_room(cache, entry->bytes);
    cache->bytes += entry->bytes;
    entry->state = ACTIVE;
    touch_entry(entry);
    esk_list_init(&served);
    while ((link = esk_list_first(&entry->waiters)) != nullptr) {
        esk_list_remove(link);
        esk_list_append(&served, link);
        pass_batch(ESK_CONTAINER(link, struct esk_slicing, link), &entry->header, entry);
    }
    if (!fits) {
        evict_entry(entry);
    }
    while ((link = esk_list_first(&served)) != nullptr) {
        esk_list_remove(link);
        continue_slicing(cache, ESK_CONTAINER(link, struct esk_slicing, link));
    }
    eski_operation_end(cache->shard);
}

static void load_entry(struct esk_mail *mail) {
    struct entry *entry = ESK_CONTAINER(mail, struct entry, mail);
    entry->batch =
        esk_indexed_batch_create(entry->stored, ESK_MIN(entry->cache->bytes_max, BATCH_BYTES_MAX));
    eski_post(entry->cache->shard, mail, on_loaded);
}

/* Returns the batch's entry, which may be loading, or nullptr if the batch cannot be cached. */
static struct entry *entry_for(struct eski_slice_cache *cache, uint64_t log_version,
                               struct esk_slice stored, const struct esk_batch_header *header) {
    struct entry *entry = find_entry(cache, log_version, (uint64_t)header->base_offset);
    if (entry != nullptr) {
        /* The batches differ if compaction replaced the batch while the read was running. */
        bool is_same = entry->header.base_offset == header->base_offset &&
                       entry->header.size_bytes == header->size_bytes &&
                       entry->header.crc == header->crc;
        return is_same ? entry : nullptr;
    }
    entry = add_entry(cache, log_version, stored, header);
    if (entry != nullptr) {
        struct esk_broker_shard *shard = cache->shard;
        bool is_quick =
            esk_batch_codec(header) == ESK_CODEC_NONE && stored.size <= ORDINARY_BYTES_MAX;
        eski_operation_begin(shard);
        entry->mail.run = load_entry;
        if (is_quick) {
            esk_post(&shard->loop->executor, &entry->mail);
        } else {
            esk_compute_pool_post(shard->broker->compute, ESK_WORK_RECORDS, ESK_NO_CLIENT,
                                  &entry->mail);
        }
    }
    return entry;
}

static void continue_slicing(struct eski_slice_cache *cache, struct esk_slicing *slicing) {
    struct esk_read *read = slicing->read;
    for (; slicing->part < read->part_count; slicing->part++, slicing->position = 0) {
        const struct esk_read_part *part = &read->parts[slicing->part];
        while (slicing->position < part->size && slicing->records_left > 0) {
            struct esk_batch_header header;
            struct esk_slice stored = batch_at(part, slicing->position, &header);
            struct entry *entry = is_worth_slicing(read, &header)
                                      ? entry_for(cache, slicing->log_version, stored, &header)
                                      : nullptr;
            if (entry != nullptr && entry->state == LOADING) {
                esk_list_append(&entry->waiters, &slicing->link);
                return;
            }
            pass_batch(slicing, &header, entry);
        }
    }
    esk_read_release(read);
    read->parts = (void *)slicing->parts.data;
    read->part_count = read->part_capacity = (uint32_t)(slicing->parts.size / sizeof *read->parts);
    slicing->done(slicing);
}

void esk_slicing_start(struct esk_broker_shard *shard, struct esk_slicing *slicing) {
    ESK_ASSERT(slicing->log_version != 0);
    slicing->records_left = slicing->read->records_max;
    continue_slicing(shard->owned->slice_cache, slicing);
}

/* --- The cache's life cycle --- */

void esk_slice_cache_init(struct esk_broker_shard *shard) {
    struct eski_slice_cache *cache = shard->owned->slice_cache = esk_alloc(sizeof *cache);
    *cache = (struct eski_slice_cache){shard, .bytes_max = shard->broker->budgets.slice_cache_bytes,
                                       .expiry.run = on_expiry};
    esk_u64_map_init(&cache->entries);
    esk_list_init(&cache->active);
    esk_list_init(&cache->finished);
}

void esk_slice_cache_stop(struct esk_broker_shard *shard) {
    esk_timer_stop(shard->loop, &shard->owned->slice_cache->expiry);
}

void esk_slice_cache_fini(struct esk_broker_shard *shard) {
    struct eski_slice_cache *cache = shard->owned->slice_cache;
    evict_idle(cache, 0);
    esk_u64_map_fini(&cache->entries);
    free(cache);
}
