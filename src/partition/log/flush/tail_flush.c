/* SPDX-License-Identifier: Apache-2.0 */
/* Plans a tail flush: the batches up to the last durable applied entry, the segments to seal or the
 * state machine's snapshot, and the checkpoint that may be stored afterwards. The terms are defined
 * in tail_flush_private.h and log/segment_state.h. */
#include "partition/log/flush/tail_flush_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "partition/log/raft/raft.h"
#include "storage/index/active_index.h"

#include <stdlib.h>

/* The most segments in one flush. Each costs several syncs, which a stop or start may wait for. */
#define SEGMENTS_MAX 64

static uint64_t flushable_index(const struct esk_partition *partition) {
    if (ESK_MUTATED(SEGMENT_TAKES_UNDURABLE)) {
        return partition->applied_index;
    }
    return ESK_MIN(partition->durable_index, partition->applied_index);
}

bool eski_partition_dirty(const struct esk_partition *partition) {
    /* A follower can seal a segment without an entry (replication/trimmed_records.c), and a lost
     * replica can take uploads (partition/lost_uploads.h). */
    const bool has_changed_alone = partition->direct_write.lone_roll_offset != 0 ||
                                   (partition->producers.changed && partition->group != nullptr &&
                                    esk_raft_group_is_lost(partition->group));
    return flushable_index(partition) > partition->checkpoint.applied_index ||
           (has_changed_alone && flushable_index(partition) == partition->applied_index);
}

/* --- Creating a tail flush --- */

static struct eski_segment_run *add_run(struct eski_tail_flush *flush,
                                        struct eski_segment *segment) {
    flush->runs =
        esk_realloc(flush->runs, (flush->run_count + 1) * sizeof(struct eski_segment_run));
    struct eski_segment_run *run = &flush->runs[flush->run_count++];
    *run = (struct eski_segment_run){
        .segment = segment,
        .base_offset = segment->base_offset,
        .end_offset = segment->end_offset,
        .file = segment->file == nullptr ? nullptr : esk_segment_retain(segment->file),
        .create = !segment->on_disk,
        .position = segment->written,
        /* Direct writes need the segment's index in memory. */
        .build_index = !segment->index_ready && flush->partition->direct_write.needs_index,
        .first_slice = flush->slice_count,
        .timestamp_ms = segment->written_timestamp_ms,
    };
    esk_index_init(&run->index);
    return run;
}

static void add_batch(struct eski_tail_flush *flush, struct eski_segment_run *run,
                      const struct esk_tail_batch *batch) {
    ESK_ASSERT(batch->segment_position == run->position + run->bytes);
    flush->slices[flush->slice_count] = esk_slice(batch->block->data, batch->block->size);
    flush->blocks[flush->slice_count] = esk_block_retain(batch->block);
    flush->slice_count++;
    run->slice_count++;
    run->bytes += batch->block->size;
    if (batch->timestamp_ms > run->timestamp_ms) {
        run->timestamp_ms = batch->timestamp_ms;
    }
    eski_segment_index_batch(flush->partition->shard, run->segment, batch, batch->block->size);
    flush->end_offset = batch->end_offset;
    flush->index = batch->index;
    flush->term = batch->term;
}

/* Returns how many batches from the head of the tail the flush takes. Sets *many if the tail spans
 * more than SEGMENTS_MAX segments. */
static size_t count_batches(const struct esk_partition *partition, uint64_t bytes_max, bool *many) {
    uint64_t limit = flushable_index(partition);
    uint64_t bytes = 0;
    uint64_t segment_offset = UINT64_MAX;
    size_t segments = 0;
    size_t count = 0;
    while (count < partition->tail.count && bytes < bytes_max) {
        const struct esk_tail_batch *batch = esk_tail_at(&partition->tail, count);
        segments += batch->segment_offset != segment_offset;
        segment_offset = batch->segment_offset;
        *many = segments > SEGMENTS_MAX;
        if (batch->index > limit || *many) {
            break;
        }
        bytes += batch->block->size;
        count++;
    }
    return count;
}

static void seal_run(struct eski_segment_run *run) {
    struct eski_segment *segment = run->segment;
    run->seal = true;
    run->build_index = !segment->index_ready;
    run->summary = (struct esk_segment_summary){
        .base_offset = segment->base_offset,
        .end_offset = segment->end_offset,
        .bytes = segment->bytes,
        .timestamp_ms = segment->timestamp_ms,
    };
}

/* Returns whether the run should load an index that no read has needed since the start. Its file
 * would otherwise fall behind, as on a follower. A slowly growing segment is spared the reads until
 * it enters another step. */
static bool should_try_index(const struct eski_tail_flush *flush,
                             const struct eski_segment_run *run) {
    uint64_t step_bytes = esk_active_index_step_bytes(flush->storage);
    return !run->segment->index_ready && !run->segment->index_needs_scan &&
           run->position % step_bytes + run->bytes >= step_bytes;
}

/* Adds a run for every segment that has data to write or sync, or that must be sealed. */
static void add_runs(struct eski_tail_flush *flush, size_t batch_count) {
    struct esk_partition *partition = flush->partition;
    uint64_t limit = flushable_index(partition);
    size_t taken = 0;
    size_t first = partition->segment_count - 1;
    while (first > 0 && !partition->segments[first - 1]->stored) {
        first--;
    }
    for (size_t i = first; i < partition->segment_count; i++) {
        struct eski_segment *segment = partition->segments[i];
        if (segment->roll_index > limit) {
            continue;
        }
        struct eski_segment_run *run = add_run(flush, segment);
        while (taken < batch_count) {
            const struct esk_tail_batch *batch = esk_tail_at(&partition->tail, taken);
            if (batch->segment_offset != segment->base_offset) {
                break;
            }
            add_batch(flush, run, batch);
            taken++;
        }
        run->tries_index = should_try_index(flush, run);
        bool all = run->position + run->bytes == segment->bytes;
        if (segment->sealed && all && partition->segments[i + 1]->roll_index <= limit) {
            seal_run(run);
        } else if (run->slice_count == 0 && (!flush->sync || segment->synced == segment->written)) {
            esk_segment_release(run->file);
            flush->run_count--;
        }
        if (!all) {
            break; /* The next flush writes the rest. */
        }
    }
}

/* Sets the checkpoint to the state after the last entry that this flush covers. */
static void set_checkpoint(struct eski_tail_flush *flush) {
    struct esk_partition *partition = flush->partition;
    size_t i = partition->segment_count - 1;
    while (partition->segments[i]->roll_index > flush->index) {
        ESK_ASSERT(i > 0);
        i--;
    }
    const struct eski_segment *segment = partition->segments[i];
    uint64_t bytes = segment->written;
    int64_t timestamp_ms = segment->written_timestamp_ms;
    for (size_t r = 0; r < flush->run_count; r++) {
        if (flush->runs[r].segment == segment) {
            bytes += flush->runs[r].bytes;
            timestamp_ms = flush->runs[r].timestamp_ms;
        }
    }
    uint64_t next_offset = flush->slice_count > 0 ? flush->end_offset : partition->flush.offset;
    flush->checkpoint = (struct esk_checkpoint){
        .applied_index = flush->index,
        .applied_term = flush->term,
        .next_offset = next_offset,
        .log_start_offset = ESK_MIN(partition->log_start, next_offset),
        .segment_offset = segment->base_offset,
        .segment_bytes = bytes,
        .segment_limit_bytes = segment->limit_bytes,
        .segment_timestamp_ms = timestamp_ms,
        .snapshot_index = partition->checkpoint.snapshot_index,
    };
}

/* Makes the flush store a snapshot, and keep those that a start may need if the flush fails. During
 * recovery there are two: the old journal refers to that of the recovered checkpoint, and the new
 * journal will refer to that of the current one. */
static void plan_snapshot(struct eski_tail_flush *flush, uint64_t index) {
    const struct esk_partition *partition = flush->partition;
    flush->store_snapshot = true;
    flush->snapshot_index = flush->checkpoint.snapshot_index = index;
    flush->kept_snapshots = (struct esk_kept_snapshots){
        .current = partition->checkpoint.snapshot_index,
        .recovered = partition->shard->journal == nullptr
                         ? partition->recovered.checkpoint.snapshot_index
                         : 0,
    };
}

static void set_snapshot(struct eski_tail_flush *flush) {
    struct esk_partition *partition = flush->partition;
    flush->checkpoint = (struct esk_checkpoint){
        .applied_index = flush->index,
        .applied_term = flush->term,
        .snapshot_index = partition->checkpoint.snapshot_index,
        .segment_timestamp_ms = -1,
    };
    if (!partition->machine_changed) {
        return;
    }
    partition->machine_changed = false;
    plan_snapshot(flush, flush->index);
    eski_tail_flush_snapshot_machine(flush);
}

/* Begins a snapshot of the producer state, if it changed. The state is encoded in steps while
 * entries continue to be applied. So each producer's state records its own index, which is never
 * below the checkpoint's, and a replay applies only the entries above that index. */
static void set_producer_snapshot(struct eski_tail_flush *flush) {
    struct esk_partition *partition = flush->partition;
    if (!flush->sync || !partition->producers.changed || ESK_MUTATED(PRODUCERS_NOT_IN_CHECKPOINT)) {
        return;
    }
    partition->producers.changed = false;
    eski_producers_begin_snapshot(&partition->producers, &flush->snapshot);
    plan_snapshot(flush, partition->producers.applied_index);
    ESK_REACHED(PRODUCERS_SNAPSHOT);
}

bool eski_tail_flush_encode(struct eski_tail_flush *flush, size_t bytes_max) {
    size_t end =
        bytes_max < SIZE_MAX - flush->snapshot.size ? flush->snapshot.size + bytes_max : SIZE_MAX;
    return eski_producers_encode(&flush->partition->producers, &flush->snapshot, end);
}

static struct eski_tail_flush *flush_begin(struct esk_partition *partition, enum eski_file_use use,
                                           bool sync) {
    struct eski_tail_flush *flush = esk_alloc_zeroed(1, sizeof(*flush));
    flush->partition = partition;
    flush->storage = partition->shard->options.storage;
    flush->group_id = partition->group_id;
    flush->sync = sync;
    flush->index = flushable_index(partition);
    flush->term = flush->index == partition->applied_index ? partition->applied_term
                                                           : partition->durable_term;
    esk_buffer_init(&flush->snapshot);
    flush->use = use;
    eski_file_lock_acquire(partition, use);
    return flush;
}

/* Adds `count` batches of the tail, and reserves slices for `more` batches after them. */
static void add_tail(struct eski_tail_flush *flush, size_t count, size_t more) {
    struct esk_partition *partition = flush->partition;
    flush->slices = esk_alloc((count + more) * sizeof(struct esk_slice));
    flush->blocks = esk_alloc((count + more) * sizeof(struct esk_block *));
    uint64_t index = flush->index;
    uint64_t term = flush->term;
    add_runs(flush, count);
    if (count == partition->tail.count || esk_tail_at(&partition->tail, count)->index > index) {
        /* No flushable batch is left, so the flush also covers the later entries without
         * batches. */
        flush->index = index;
        flush->term = term;
    }
    set_checkpoint(flush);
    set_producer_snapshot(flush);
    flush->sync_names = partition->flush.names_dirty;
}

static struct eski_tail_flush *create(struct esk_partition *partition, enum eski_file_use use,
                                      uint64_t bytes_max, bool sync) {
    if (!eski_file_lock_allows(partition, use) || eski_is_removed(partition) ||
        !eski_partition_dirty(partition)) {
        return nullptr;
    }
    if (partition->machine != nullptr && flushable_index(partition) < partition->applied_index) {
        /* A snapshot contains all applied entries, so it must not be named by an earlier index. */
        return nullptr;
    }
    eski_tail_drop_direct_writes(partition);
    /* A flush of many segments always checkpoints: they are synced anyway, and a restart would
     * otherwise discard them. */
    bool many = false;
    size_t count = partition->machine == nullptr ? count_batches(partition, bytes_max, &many) : 0;
    if (!sync && count == 0) {
        return nullptr;
    }
    struct eski_tail_flush *flush = flush_begin(partition, use, sync || many);
    if (partition->machine != nullptr) {
        set_snapshot(flush);
    } else {
        add_tail(flush, count, 0);
    }
    return flush;
}

struct eski_tail_flush *eski_tail_flush_create(struct esk_partition *partition, uint64_t bytes_max,
                                               bool sync) {
    return create(partition, ESKI_USE_FLUSH, bytes_max, sync);
}

struct eski_tail_flush *eski_tail_flush_create_concurrent(struct esk_partition *partition) {
    return create(partition, ESKI_USE_CONCURRENT_FLUSH, ESKI_TAIL_FLUSH_BYTES_MAX, true);
}

/* --- Creating the flush for a direct write --- */

/* Adds the pending batches, up to and including `last`, that no direct write has written yet.
 * Batches that went through the journal are included, so that the file has no hole. */
static void add_ahead(struct eski_tail_flush *flush, const struct eski_pending_entry *last) {
    struct esk_partition *partition = flush->partition;
    struct eski_segment *segment = eski_active_segment(partition);
    bool has_run = flush->run_count > 0 && flush->runs[flush->run_count - 1].segment == segment;
    struct eski_segment_run *run =
        has_run ? &flush->runs[flush->run_count - 1] : add_run(flush, segment);
    struct esk_link *link = partition->unapplied;
    run->ahead_position = ESK_MAX(segment->direct_end, segment->bytes);
    if (ESK_MUTATED(RANGE_LEAVES_HOLE) && run->slice_count == 0) {
        run->ahead_position =
            ESK_CONTAINER(partition->direct_write.held, struct eski_pending_entry, link)->position;
    }
    for (; link != last->link.next; link = link->next) {
        const struct eski_pending_entry *pending =
            ESK_CONTAINER(link, struct eski_pending_entry, link);
        if (pending->position >= run->ahead_position) {
            size_t at = flush->slice_count + run->ahead_count++;
            ESK_ASSERT(pending->position == run->ahead_position + run->ahead_bytes);
            flush->blocks[at] = esk_block_retain(pending->entry.block);
            flush->slices[at] = esk_slice(pending->entry.block->data, pending->batch_bytes);
            run->ahead_bytes += pending->batch_bytes;
        }
    }
    ESK_ASSERT(run->slice_count == 0 || run->position + run->bytes == run->ahead_position);
    flush->ahead_count = run->ahead_count;
    flush->reference_index = last->entry.entry.index;
}

/* Returns whether a direct write, which syncs anyway, should end in a checkpoint. It should if that
 * makes a sealed segment available to cleaning. */
static bool range_checkpoints(const struct esk_partition *partition) {
    return !eski_file_lock_has(partition, ESKI_USE_CHECKPOINT) && eski_partition_dirty(partition) &&
           partition->checkpoint.segment_offset < eski_active_segment(partition)->base_offset;
}

struct eski_tail_flush *eski_tail_flush_create_range(struct esk_partition *partition,
                                                     const struct eski_pending_entry *last) {
    eski_tail_drop_direct_writes(partition);
    bool many = false;
    size_t count = count_batches(partition, ESKI_TAIL_FLUSH_BYTES_MAX, &many);
    struct eski_tail_flush *flush =
        flush_begin(partition, ESKI_USE_DIRECT_WRITE, range_checkpoints(partition));
    if (flush->sync) {
        ESK_REACHED(RANGE_CHECKPOINT);
    }
    add_tail(flush, count, last->entry.entry.index - partition->applied_index);
    if (count == partition->tail.count) {
        add_ahead(flush, last);
    }
    return flush;
}

void eski_tail_flush_destroy(struct eski_tail_flush *flush) {
    for (size_t i = 0; i < flush->run_count; i++) {
        esk_segment_release(flush->runs[i].file);
        esk_index_fini(&flush->runs[i].index);
    }
    for (size_t i = 0; i < flush->slice_count + flush->ahead_count; i++) {
        esk_block_release(flush->blocks[i]);
    }
    free(flush->runs);
    free(flush->slices);
    free(flush->blocks);
    eski_tail_flush_release_snapshot(flush);
    free(flush);
}
