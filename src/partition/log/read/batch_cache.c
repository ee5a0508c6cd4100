/* SPDX-License-Identifier: Apache-2.0 */
/* Moves flushed batches from the memory tails to the batch cache, and evicts them oldest first. */
#include "partition/log/log.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "journal/deferral.h"
#include "storage/segment/readahead.h"

/* A batch is cached for this long after it became readable. The timer may double the time. */
#define KEEP_MS 500
/* The most bytes in a shard's cache. */
#define CACHE_BYTES_MAX (64u << 20)
/* A partition counts as being read for this long after a read. Consumers poll more often. */
#define READ_NS (10 * ESK_NS_PER_S)
/* A reader counts as lagging for this long after it read a file. */
#define LAG_NS (500 * ESK_NS_PER_MS)

static uint64_t now_ns(const struct esk_partition *partition) {
    return esk_loop_now_ns(partition->shard->loop);
}

/* --- Tracking the readers --- */

void eski_batch_cache_note_read(struct esk_partition *partition) {
    partition->cached.read_until_ns = now_ns(partition) + READ_NS;
    if (partition->early.last != nullptr) { /* Its flush may be deferred (early_responses.c). */
        esk_journal_expedite(partition->shard->journal);
    }
}

void eski_batch_cache_note_miss(struct esk_partition *partition) {
    eski_batch_cache_note_read(partition);
    partition->cached.lag_until_ns = now_ns(partition) + LAG_NS;
}

/* Recovery flushes tails outside the loop, so it must not read the loop's clock. */
bool eski_partition_is_read(const struct esk_partition *partition) {
    return partition->cached.read_until_ns > 0 &&
           now_ns(partition) < partition->cached.read_until_ns;
}

bool eski_partition_has_lagging_reader(const struct esk_partition *partition) {
    return now_ns(partition) < partition->cached.lag_until_ns &&
           !esk_readahead_is_direct(partition->shard->options.storage, partition->group_id);
}

static bool begins_at_or_below(const struct esk_tail *batches, uint64_t offset) {
    return batches->count > 0 && esk_tail_at(batches, 0)->base_offset <= offset;
}

const struct esk_tail *eski_batches_in_memory(const struct esk_partition *partition,
                                              uint64_t offset) {
    if (begins_at_or_below(&partition->tail, offset)) {
        return &partition->tail;
    }
    return begins_at_or_below(&partition->cached.batches, offset) ? &partition->cached.batches
                                                                  : nullptr;
}

/* --- Adding and evicting batches --- */

/* Returns for how many more milliseconds the batch may be cached. */
static int64_t time_left_ms(const struct esk_partition *partition,
                            const struct esk_tail_batch *batch) {
    int64_t left_ms = batch->timestamp_ms + KEEP_MS - esk_partition_time_ms(partition);
    return left_ms < 0 ? 0 : ESK_MIN(left_ms, KEEP_MS);
}

static void queue_expiry(struct esk_partition *partition) {
    struct eski_cached_batches *cached = &partition->cached;
    struct esk_deadlines *expiries = &partition->shard->batch_cache.expiries;
    if (cached->batches.count == 0) {
        esk_deadlines_remove(expiries, &cached->expiry);
        return;
    }
    int64_t left_ms = time_left_ms(partition, esk_tail_at(&cached->batches, 0));
    esk_deadlines_push(expiries, &cached->expiry,
                       now_ns(partition) + (uint64_t)left_ms * ESK_NS_PER_MS);
}

static void evict_below(struct esk_partition *partition, uint64_t offset) {
    struct esk_log_shard *shard = partition->shard;
    shard->batch_cache.bytes -= esk_tail_drop(&partition->cached.batches, offset);
    esk_counter_set(&shard->metrics.cached_bytes, shard->batch_cache.bytes);
    queue_expiry(partition);
}

void eski_batch_cache_clear(struct esk_partition *partition) {
    if (partition->cached.batches.count > 0) {
        evict_below(partition, UINT64_MAX);
    }
}

static bool is_too_large(const struct esk_log_shard *shard) {
    uint64_t bytes = shard->batch_cache.bytes;
    return bytes > CACHE_BYTES_MAX ||
           bytes + shard->admission.tail_bytes > shard->options.tail_bytes_max;
}

void eski_batch_cache_trim(struct esk_log_shard *shard) {
    struct esk_deadline *first;
    while ((first = esk_deadlines_min(&shard->batch_cache.expiries)) != nullptr &&
           (is_too_large(shard) || first->due_ns <= esk_loop_now_ns(shard->loop))) {
        struct esk_partition *partition = ESK_CONTAINER(first, struct esk_partition, cached.expiry);
        evict_below(partition, esk_tail_at(&partition->cached.batches, 0)->end_offset);
    }
}

static void start_timer(struct esk_log_shard *shard) {
    if (shard->batch_cache.bytes > 0 && !shard->closing) {
        esk_timer_start(shard->loop, &shard->batch_cache.timer,
                        esk_loop_now_ns(shard->loop) + KEEP_MS * ESK_NS_PER_MS);
    }
}

static void on_timer(struct esk_timer *timer) {
    struct esk_log_shard *shard = ESK_CONTAINER(timer, struct esk_log_shard, batch_cache.timer);
    eski_batch_cache_trim(shard);
    start_timer(shard);
}

void eski_batch_cache_init(struct eski_batch_cache *cache) {
    esk_deadlines_init(&cache->expiries);
    cache->timer.run = on_timer;
}

static bool is_written_directly(struct esk_partition *partition,
                                const struct esk_tail_batch *batch) {
    const struct eski_segment *segment = eski_active_segment(partition);
    return batch->segment_offset == segment->base_offset &&
           batch->segment_position < segment->direct_end;
}

static void cache_flushed(struct esk_partition *partition) {
    struct esk_log_shard *shard = partition->shard;
    size_t count = esk_tail_find(&partition->tail, partition->flush.offset);
    bool was_empty = shard->batch_cache.bytes == 0;
    /* Consumers can read the batches of a direct write only now, however long the disk took. */
    bool is_direct = count > 0 && is_written_directly(partition, esk_tail_at(&partition->tail, 0));
    for (size_t i = 0; i < count; i++) {
        struct esk_tail_batch batch = *esk_tail_at(&partition->tail, i);
        if (is_direct) {
            batch.timestamp_ms = esk_partition_time_ms(partition);
        }
        if (partition->cached.batches.count > 0 || time_left_ms(partition, &batch) > 0) {
            esk_block_retain(batch.block);
            esk_tail_append(&partition->cached.batches, &batch);
            shard->batch_cache.bytes += batch.block->size;
        }
    }
    esk_counter_set(&shard->metrics.cached_bytes, shard->batch_cache.bytes);
    if (!esk_deadline_queued(&partition->cached.expiry)) {
        queue_expiry(partition);
    }
    if (was_empty) {
        start_timer(shard);
    }
}

void eski_tail_drop_flushed(struct esk_partition *partition, bool may_cache) {
    if (may_cache && eski_partition_is_read(partition)) {
        cache_flushed(partition);
    } else {
        eski_batch_cache_clear(partition);
    }
    eski_tail_bytes_release(partition->shard,
                            esk_tail_drop(&partition->tail, partition->flush.offset));
    eski_batch_cache_trim(partition->shard);
}
