/* SPDX-License-Identifier: Apache-2.0 */
/* A log can only be read forwards. A search reads the last offsets first, and then ranges of twice
 * the length further back. It ends with a range that has this or an earlier marker of the producer.
 */
#include "broker/transactions/marker_search.h"

#include "broker/core/broker_private.h"
#include "model/record_batch.h"
#include "partition/tier.h"

#include <stdcountof.h>

#define FIRST_RANGE_OFFSETS 64
#define READ_BYTES (256u << 10)

static struct esk_marker_search *search_of(struct esk_mail *mail) {
    return ESK_CONTAINER(mail, struct esk_marker_search, mail);
}

static void notify_caller(struct esk_mail *mail) {
    search_of(mail)->done(search_of(mail));
}

/* Returns the partition, or ends the search and returns nullptr. */
static struct esk_partition *find_partition(struct esk_marker_search *search) {
    struct esk_partition *partition =
        esk_log_shard_find(search->shard->owned->log, search->group_id);
    search->is_interrupted = partition == nullptr || search->shard->stopping;
    if (search->is_interrupted) {
        eski_post(search->shard, &search->mail, notify_caller);
        return nullptr;
    }
    return partition;
}

static void begin_read(struct esk_mail *mail) {
    struct esk_partition *partition = find_partition(search_of(mail));
    if (partition != nullptr) {
        esk_partition_read(partition, &search_of(mail)->read);
    }
}

/* --- Reading a marker at a known offset --- */

/* Compaction removes commit markers and keeps abort markers, so a removed marker is a commit. */
static enum esk_marker_outcome outcome_at(const struct esk_read *read) {
    struct esk_batch_header header;
    if (read->part_count == 0) {
        return ESK_MARKER_COMMITS;
    }
    const struct esk_read_part *part = &read->parts[0];
    const uint8_t *batch = part->block->data + part->position;
    if (esk_batch_parse(esk_slice(batch, part->size), &header, nullptr) != ESK_OK) {
        return ESK_MARKER_UNKNOWN;
    }
    return (uint64_t)header.base_offset > read->offset || header.record_count == 0 ||
                   esk_marker_batch_commits(esk_slice(batch, header.size_bytes))
               ? ESK_MARKER_COMMITS
               : ESK_MARKER_ABORTS;
}

static void on_marker_read(struct esk_read *read, enum esk_err err) {
    struct esk_marker_search *search = ESK_CONTAINER(read, struct esk_marker_search, read);
    if (err == ESK_OK && read->offset >= read->start_offset) {
        search->outcome = outcome_at(read);
    }
    esk_read_release(read);
    eski_post(search->shard, &search->mail, notify_caller);
}

void esk_marker_read(struct esk_marker_search *search, uint64_t offset) {
    search->read = (struct esk_read){.offset = offset,
                                     .bytes_max = 1,
                                     .records_max = 1,
                                     .as_stored = true,
                                     .done = on_marker_read};
    begin_read(&search->mail);
}

/* --- Searching a log for a marker --- */

/* Returns the offset after the batch. */
static uint64_t inspect_batch(struct esk_marker_search *search,
                              const struct esk_batch_header *header, struct esk_slice batch) {
    if ((header->attributes & ESK_BATCH_CONTROL) && header->record_count > 0 &&
        (uint64_t)header->producer_id == search->producer_id) {
        uint32_t serial = esk_marker_batch_serial(batch);
        uint64_t wanted = search->serial & INT32_MAX;
        search->is_last_range |= serial <= wanted;
        if (serial != 0 && serial == wanted && search->outcome != ESK_MARKER_COMMITS) {
            search->outcome =
                esk_marker_batch_commits(batch) ? ESK_MARKER_COMMITS : ESK_MARKER_ABORTS;
        }
    }
    search->read_bytes += batch.size;
    return (uint64_t)header->base_offset + (uint32_t)header->last_offset_delta + 1;
}

static bool has_read_enough(const struct esk_marker_search *search) {
    return search->outcome == ESK_MARKER_COMMITS ||
           (search->bytes_max > 0 && search->read_bytes >= search->bytes_max);
}

static void on_range_read(struct esk_read *read, enum esk_err err);

static void read_range(struct esk_marker_search *search, uint64_t offset) {
    search->read = (struct esk_read){.offset = offset,
                                     .bytes_max = READ_BYTES,
                                     .records_max = UINT32_MAX,
                                     .as_stored = true,
                                     .done = on_range_read};
    eski_post(search->shard, &search->mail, begin_read);
}

static void begin_earlier_range(struct esk_mail *mail) {
    struct esk_marker_search *search = search_of(mail);
    const struct esk_partition *partition = find_partition(search);
    if (partition == nullptr) {
        return;
    }
    uint64_t start = esk_partition_tier_stats(partition).local_offset;
    uint64_t length = 2 * (search->range_end - search->range_start) + FIRST_RANGE_OFFSETS;
    if (search->is_last_range || search->range_start <= start || has_read_enough(search)) {
        eski_post(search->shard, mail, notify_caller);
        return;
    }
    search->range_end = search->range_start;
    search->range_start = search->range_end - start > length ? search->range_end - length : start;
    read_range(search, search->range_start);
}

static void on_range_read(struct esk_read *read, enum esk_err err) {
    struct esk_marker_search *search = ESK_CONTAINER(read, struct esk_marker_search, read);
    uint64_t next = read->offset;
    for (uint32_t p = 0; err == ESK_OK && p < read->part_count; p++) {
        const struct esk_read_part *part = &read->parts[p];
        const uint8_t *bytes = part->block->data + part->position;
        struct esk_batch_header header;
        for (uint32_t at = 0;
             at < part->size &&
             esk_batch_parse(esk_slice(bytes + at, part->size - at), &header, nullptr) == ESK_OK;
             at += header.size_bytes) {
            next = inspect_batch(search, &header, esk_slice(bytes + at, header.size_bytes));
        }
    }
    bool has_more = next > read->offset && next < search->range_end && !has_read_enough(search);
    esk_read_release(read);
    if (has_more) {
        read_range(search, next);
    } else {
        eski_post(search->shard, &search->mail, begin_earlier_range);
    }
}

void esk_marker_search(struct esk_marker_search *search, uint64_t end_offset) {
    search->range_start = search->range_end = end_offset;
    begin_earlier_range(&search->mail);
}

/* Half the expiry time is used, because each partition has its own clock. */
bool esk_marker_may_be_forgotten(const struct esk_participants *participants, int64_t opened_ms) {
    const struct esk_link *lists[] = {&participants->open, &participants->ended};
    for (size_t i = 0; i < countof(lists); i++) {
        const struct esk_participant *newest = (const void *)lists[i]->previous;
        if (!esk_list_empty(lists[i]) &&
            newest->changed_ms - opened_ms > ESK_PARTICIPANT_IDLE_MS / 2) {
            return true;
        }
    }
    return false;
}
