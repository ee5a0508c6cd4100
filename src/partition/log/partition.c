/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and frees partitions, maintains their segment lists, and reports their statistics. The
 * terms are defined in state.h and segment_state.h. */
#include "partition/log/gaps.h"
#include "partition/log/raft/raft.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "partition/log/active_index.h"
#include "partition/transactions.h"
#include "storage/compaction/compaction.h"
#include "storage/space/ballast.h"

#include <stdlib.h>

/* How many producers of a removed partition are freed in one step. Many partitions may be removed
 * in the same loop iteration. */
#define REAPED_PER_ITERATION 500

struct esk_partition *eski_partition_create(struct esk_log_shard *shard,
                                            const struct esk_partition_spec *spec) {
    struct esk_partition *partition = esk_alloc_zeroed(1, sizeof(*partition));
    partition->shard = shard;
    partition->group_id = spec->group_id;
    partition->settings = spec->settings;
    partition->machine = spec->machine;
    partition->applies_durably = spec->applies_durably;
    partition->is_restarted = spec->restart_epoch > 0;
    partition->gap_end_offset = spec->machine == nullptr ? spec->gap_end_offset : 0;
    esk_list_init(&partition->leadership.ready);
    esk_list_init(&partition->pending);
    esk_list_init(&partition->file_lock.waiters);
    esk_list_init(&partition->flush.full);
    esk_list_init(&partition->waiting);
    esk_list_init(&partition->direct_write.queue_link);
    esk_list_init(&partition->flush.checkpoint_requests);
    esk_list_init(&partition->retention_wait);
    esk_list_init(&partition->times.search);
    esk_list_init(&partition->reads);
    esk_list_init(&partition->watches);
    esk_list_init(&partition->awaits);
    esk_list_init(&partition->early.waits);
    eski_producers_init(&partition->producers, &shard->producers, spec->group_id);
    esk_tail_init(&partition->tail);
    ESK_ASSERT(esk_u64_map_put(&shard->partitions, spec->group_id, partition) == nullptr);
    return partition;
}

void eski_partition_set_state(struct esk_partition *partition, enum eski_partition_state state) {
    static const bool may_follow[ESKI_PARTITION_REMOVED][ESKI_PARTITION_REMOVED] = {
        [ESKI_PARTITION_RECOVERING][ESKI_PARTITION_STARTING] = true,
        [ESKI_PARTITION_STARTING][ESKI_PARTITION_FOLLOWING] = true,
        [ESKI_PARTITION_STARTING][ESKI_PARTITION_LEADING] = true,
        [ESKI_PARTITION_FOLLOWING][ESKI_PARTITION_LEADING] = true,
        [ESKI_PARTITION_FOLLOWING][ESKI_PARTITION_INSTALLING] = true,
        [ESKI_PARTITION_LEADING][ESKI_PARTITION_FOLLOWING] = true,
        [ESKI_PARTITION_INSTALLING][ESKI_PARTITION_FOLLOWING] = true,
    };
    ESK_ASSERT(!eski_is_removed(partition));
    ESK_ASSERT(state == ESKI_PARTITION_REMOVED || may_follow[partition->state][state]);
    partition->state = state;
}

static void segment_destroy(struct esk_log_shard *shard, struct eski_segment *segment) {
    if (segment->file != nullptr) {
        esk_list_remove(&segment->recent);
        shard->files.count--;
        esk_segment_release(segment->file);
    }
    eski_segment_drop_index(shard, segment);
    free(segment);
}

void eski_segments_forget(struct esk_partition *partition, size_t from) {
    eski_batch_cache_clear(partition);
    partition->log_version = 0;
    for (size_t i = from; i < partition->segment_count; i++) {
        segment_destroy(partition->shard, partition->segments[i]);
    }
    partition->segment_count = from;
}

/* Frees the entries that were never committed, or that a failed journal never completed. */
static void forget_pending(struct esk_partition *partition) {
    struct esk_link *link;
    while ((link = esk_list_first(&partition->pending)) != nullptr) {
        struct eski_pending_entry *pending = ESK_CONTAINER(link, struct eski_pending_entry, link);
        esk_list_remove(link);
        eski_tail_bytes_release(partition->shard, pending->applied ? 0 : pending->batch_bytes);
        esk_block_release(pending->entry.block);
        esk_block_release(pending->reference);
        free(pending);
    }
}

void eski_partition_destroy(struct esk_partition *partition) {
    struct esk_log_shard *shard = partition->shard;
    if (partition->replica != nullptr) {
        eski_replica_destroy(partition);
    }
    esk_list_remove(&partition->leadership.ready);
    free(partition->leadership.wanted);
    eski_segments_forget(partition, 0);
    forget_pending(partition);
    eski_producers_fini(&partition->producers);
    free(partition->segments);
    free(partition->cleaned.history);
    esk_timeline_fini(&partition->times.timeline);
    esk_list_remove(&partition->times.search);
    ESK_ASSERT(partition->recovery == nullptr);
    eski_tail_bytes_release(shard, partition->tail.bytes);
    eski_claims_release(partition);
    esk_tail_fini(&partition->tail);
    if (partition->group != nullptr) {
        esk_raft_group_destroy(partition->group);
    }
    esk_deadlines_remove(&shard->segment_writer.oldest, &partition->flush.oldest);
    esk_list_remove(&partition->flush.full);
    esk_list_remove(&partition->flush.checkpoint_requests);
    free(partition);
}

void eski_segment_writer_track(struct esk_partition *partition, uint64_t journal_position) {
    if (!esk_deadline_queued(&partition->flush.oldest)) {
        esk_deadlines_push(&partition->shard->segment_writer.oldest, &partition->flush.oldest,
                           journal_position);
    }
}

void eski_segment_writer_track_tail(struct esk_partition *partition) {
    if (partition->tail.bytes >= partition->shard->options.tail_flush_bytes &&
        esk_list_empty(&partition->flush.full)) {
        esk_list_append(&partition->shard->segment_writer.full, &partition->flush.full);
    }
}

void eski_batch_mark_written(struct esk_partition *partition, struct eski_segment *segment,
                             const struct esk_tail_batch *batch, uint64_t size) {
    ESK_ASSERT(batch->segment_position == segment->written);
    if (batch->timestamp_ms > segment->written_timestamp_ms) {
        segment->written_timestamp_ms = batch->timestamp_ms;
    }
    segment->written += size;
    eski_segment_index_batch(partition->shard, segment, batch, size);
    partition->flush.offset = batch->end_offset;
}

void eski_tail_drop_direct_writes(struct esk_partition *partition) {
    size_t count = 0;
    if (eski_file_lock_has(partition, ESKI_USE_ANY_FLUSH)) {
        return;
    }
    for (; count < partition->tail.count; count++) {
        const struct esk_tail_batch *batch = esk_tail_at(&partition->tail, count);
        struct eski_segment *segment = eski_segment_at(partition, batch->base_offset);
        if (batch->segment_position >= segment->direct_end ||
            batch->index > partition->durable_index) {
            break;
        }
        eski_batch_mark_written(partition, segment, batch, batch->block->size);
    }
    if (count > 0) {
        const bool may_cache = true;
        eski_tail_drop_flushed(partition, may_cache);
        eski_active_index_follow_direct_writes(partition);
    }
}

bool eski_partition_is_indexed(const struct esk_partition *partition) {
    for (size_t i = partition->segment_count; i-- > 0 && !partition->segments[i]->stored;) {
        if (!partition->segments[i]->index_ready) {
            return false;
        }
    }
    return true;
}

void eski_tail_bytes_release(struct esk_log_shard *shard, uint64_t bytes) {
    ESK_ASSERT(bytes <= shard->admission.tail_bytes);
    eski_admission_credit(shard, bytes);
    shard->admission.tail_bytes -= bytes;
    esk_counter_set(&shard->metrics.tail_bytes, shard->admission.tail_bytes);
    uint64_t reserved = ESK_MIN(bytes, shard->admission.reserved_bytes);
    shard->admission.reserved_bytes -= reserved;
    esk_ballast_give(shard->options.storage->ballast, reserved);
    esk_account_release(shard->options.storage->account, (struct esk_space){bytes, 0});
    if (bytes > 0) {
        eski_admission_wake(shard);
    }
}

void eski_partition_retain(struct esk_partition *partition) {
    partition->references++;
}

static void free_job(struct eski_job *job) {
    free(job);
}

/* Frees a removed partition, over several loop iterations if it has many producers. The release of
 * the job's reference calls this function again. */
static void reap(struct esk_partition *partition) {
    ESK_ASSERT(!eski_file_lock_has(partition, ~(unsigned)ESKI_USE_REMOVAL));
    if (eski_producers_reap(&partition->producers, REAPED_PER_ITERATION)) {
        eski_partition_destroy(partition);
        return;
    }
    struct eski_job *job = esk_alloc(sizeof(*job));
    *job = eski_partition_job(partition);
    eski_job_defer(job, free_job);
}

void eski_partition_release(struct esk_partition *partition) {
    ESK_ASSERT(partition->references > 0);
    partition->references--;
    if (partition->references == 0 && eski_is_removed(partition)) {
        reap(partition);
    } else if (partition->references == 1 && partition->file_lock.awaited != 0) {
        eski_file_lock_wake(partition);
    }
}

struct eski_segment *eski_segment_add(struct esk_partition *partition, uint64_t base_offset) {
    if (partition->segment_count == partition->segment_capacity) {
        size_t capacity = partition->segment_capacity == 0 ? 1 : 2 * partition->segment_capacity;
        partition->segments =
            esk_realloc(partition->segments, capacity * sizeof(struct eski_segment *));
        partition->segment_capacity = capacity;
    }
    struct eski_segment *segment = esk_alloc_zeroed(1, sizeof(*segment));
    segment->base_offset = base_offset;
    segment->end_offset = base_offset;
    segment->timestamp_ms = -1;
    segment->largest_ms = -1;
    segment->horizon_ms = ESK_HORIZON_NONE;
    segment->written_timestamp_ms = -1;
    segment->limit_bytes = partition->settings.segment_bytes;
    segment->index_ready = true;
    esk_index_init(&segment->index);
    esk_list_init(&segment->loaded);
    esk_list_init(&segment->recent);
    partition->segments[partition->segment_count++] = segment;
    return segment;
}

/* The only segment of an empty log has no file, so its base offset can simply be changed. */
void eski_empty_log_move(struct esk_partition *partition, uint64_t start, uint64_t end) {
    struct eski_segment *segment = partition->segments[0];
    ESK_ASSERT(partition->segment_count == 1 && segment->bytes == 0);
    segment->base_offset = segment->end_offset = end;
    partition->next_offset = partition->flush.offset = partition->epoch_start = end;
    partition->submit.offset = partition->submit.segment_offset = end;
    partition->log_start = start;
}

struct eski_segment *eski_segment_at(const struct esk_partition *partition, uint64_t offset) {
    size_t low = 0;
    size_t high = partition->segment_count - 1;
    while (low < high) { /* Find the last segment whose base offset is at or below `offset`. */
        size_t middle = (low + high + 1) / 2;
        if (partition->segments[middle]->base_offset <= offset) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    return partition->segments[low];
}

void eski_segments_drop(struct esk_partition *partition, size_t count) {
    ESK_ASSERT(count < partition->segment_count);
    for (size_t i = 0; i < count; i++) {
        segment_destroy(partition->shard, partition->segments[i]);
    }
    partition->segment_count -= count;
    for (size_t i = 0; i < partition->segment_count; i++) {
        partition->segments[i] = partition->segments[i + count];
    }
}

/* Closes a segment's cached open file. Also frees the index if the segment has a durable index
 * file, from which the index can be reloaded. */
static void forget_file(struct esk_log_shard *shard, struct eski_segment *segment) {
    esk_list_remove(&segment->recent);
    esk_segment_release(segment->file);
    segment->file = nullptr;
    shard->files.count--;
    if (segment->stored) {
        eski_segment_drop_index(shard, segment);
    }
}

void eski_segment_forget_file(struct esk_log_shard *shard, struct eski_segment *segment) {
    if (segment->file != nullptr) {
        forget_file(shard, segment);
    }
}

/* Merges `count` segments, starting at `first`, into the struct of the first. */
static struct eski_segment *merge_segments(struct esk_partition *partition, size_t first,
                                           size_t count) {
    ESK_ASSERT(count > 0 && first + count < partition->segment_count);
    struct eski_segment *segment = partition->segments[first];
    eski_batch_cache_clear(partition);
    partition->log_version = 0;
    eski_segment_forget_file(partition->shard, segment);
    eski_segment_drop_index(partition->shard, segment);
    segment->is_summarized = false;
    segment->end_offset = partition->segments[first + count - 1]->end_offset;
    for (size_t i = first + 1; i < first + count; i++) {
        segment_destroy(partition->shard, partition->segments[i]);
    }
    partition->segment_count -= count - 1;
    for (size_t i = first + 1; i < partition->segment_count; i++) {
        partition->segments[i] = partition->segments[i + count - 1];
    }
    return segment;
}

struct eski_segment *eski_segments_adopt(struct esk_partition *partition, size_t first,
                                         size_t count, struct esk_compaction_result *result) {
    const struct esk_segment_summary *summary = &result->summary;
    struct eski_segment *segment = merge_segments(partition, first, count);
    segment->bytes = segment->written = segment->synced = segment->indexed = summary->bytes;
    segment->timestamp_ms = segment->written_timestamp_ms = summary->timestamp_ms;
    segment->revision = summary->revision;
    segment->horizon_ms = summary->horizon_ms;
    segment->largest_ms = result->index.timestamp_ms;
    segment->largest_unknown = false;
    eski_segment_take_index(partition->shard, segment, &result->index);
    eski_segment_keep_file(partition->shard, segment, result->file);
    result->file = nullptr;
    return segment;
}

void eski_segment_keep_file(struct esk_log_shard *shard, struct eski_segment *segment,
                            struct esk_segment *file) {
    if (segment->file != nullptr) { /* A flush and a read opened the file concurrently. */
        esk_segment_release(file);
        return;
    }
    segment->file = file;
    esk_list_append(&shard->files.recent, &segment->recent);
    shard->files.count++;
    while (shard->files.count > shard->options.open_files_max) {
        forget_file(shard, ESK_CONTAINER(esk_list_first(&shard->files.recent), struct eski_segment,
                                         recent));
    }
}

void eski_partition_check_end(const struct esk_partition *partition) {
    if (partition->machine != nullptr) {
        return;
    }
    const struct eski_segment *open = eski_active_segment(partition);
    ESK_ASSERT(!open->sealed && open->end_offset == partition->next_offset);
    ESK_ASSERT(open->written <= open->bytes);
    ESK_ASSERT(partition->log_start <= partition->next_offset);
    ESK_ASSERT(partition->flush.offset <= partition->next_offset);
    ESK_ASSERT(partition->checkpoint.applied_index <= partition->applied_index);
}

void eski_partition_check(const struct esk_partition *partition) {
    eski_partition_check_end(partition);
    for (size_t i = 0; i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        ESK_ASSERT(segment->base_offset <= segment->end_offset);
        ESK_ASSERT(segment->synced <= segment->written && segment->written <= segment->bytes);
        ESK_ASSERT(segment->indexed <= segment->bytes);
        ESK_ASSERT(!segment->stored || (segment->sealed && segment->written == segment->bytes));
        ESK_ASSERT(
            i + 1 == partition->segment_count ||
            (segment->sealed && segment->end_offset == partition->segments[i + 1]->base_offset));
    }
}

int32_t esk_partition_leader_epoch(const struct esk_partition *partition) {
    return (int32_t)esk_raft_group_term(partition->group);
}

enum esk_err esk_partition_check_epoch(const struct esk_partition *partition, int32_t epoch) {
    int32_t current = esk_partition_leader_epoch(partition);
    if (epoch == -1 || epoch == current) {
        return ESK_OK;
    }
    return epoch < current ? ESK_ERR_EPOCH_FENCED : ESK_ERR_EPOCH_UNKNOWN;
}

uint64_t esk_partition_group_id(const struct esk_partition *partition) {
    return partition->group_id;
}

bool esk_partition_awaits_gap(const struct esk_partition *partition) {
    return partition->is_restarted && partition->next_offset == 0;
}

uint64_t esk_partition_replica(const struct esk_partition *partition) {
    return partition->recovered.replica;
}

void esk_partition_configure(struct esk_partition *partition,
                             const struct esk_topic_config *settings) {
    eski_assert_in_loop(partition->shard);
    partition->settings = *settings;
    eski_claims_update(partition);
}

const struct esk_raft_group *esk_partition_raft_group(const struct esk_partition *partition) {
    eski_assert_in_loop(partition->shard);
    return partition->group;
}

void esk_partition_stats(const struct esk_partition *partition, struct esk_partition_stats *stats) {
    eski_assert_in_loop(partition->shard);
    *stats = (struct esk_partition_stats){
        .start_offset = partition->log_start,
        .high_watermark = partition->next_offset,
        .stable_offset = esk_partition_stable_offset(partition),
        .segments = (uint32_t)partition->segment_count,
        .records_in = partition->records_in,
        .bytes_in = partition->bytes_in,
        .aborted_bytes = partition->producers.aborted_bytes,
        .records_out = partition->records_out,
        .bytes_out = partition->bytes_out,
        .role = esk_raft_group_role(partition->group),
        .term = esk_raft_group_term(partition->group),
        .last_index = esk_raft_group_last_index(partition->group),
        .commit_index = esk_raft_group_commit_index(partition->group),
        .applied_index = partition->applied_index,
    };
    for (size_t i = 0; i < partition->segment_count; i++) {
        stats->size_bytes += partition->segments[i]->bytes;
    }
    eski_gaps_find(partition, &stats->gaps);
}

/* --- Querying the shard and finding its partitions --- */

bool esk_log_shard_has_space(const struct esk_log_shard *shard) {
    enum esk_err err;
    return shard->journal == nullptr || esk_journal_has_room(shard->journal, &err) ||
           err != ESK_ERR_NO_SPACE;
}

bool esk_log_shard_has_level(const struct esk_log_shard *shard, enum esk_feature_level level) {
    const atomic_uint *current = shard->options.feature_level;
    return current == nullptr || atomic_load(current) >= (uint32_t)level;
}

bool esk_log_shard_is_open(const struct esk_log_shard *shard) {
    return shard->journal != nullptr;
}

uint64_t esk_log_shard_unfinished_since_ns(const struct esk_log_shard *shard) {
    return shard->journal == nullptr ? 0 : esk_journal_unfinished_since_ns(shard->journal);
}

struct esk_partition *esk_log_shard_find(const struct esk_log_shard *shard, uint64_t group_id) {
    return esk_u64_map_get(&shard->partitions, group_id);
}

struct esk_partition *esk_log_shard_next_partition(const struct esk_log_shard *shard,
                                                   size_t *position) {
    void *partition;
    return esk_u64_map_next(&shard->partitions, position, nullptr, &partition) ? partition
                                                                               : nullptr;
}

const struct esk_log_shard_metrics *esk_log_shard_metrics(const struct esk_log_shard *shard) {
    return &shard->metrics;
}
