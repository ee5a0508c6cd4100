/* SPDX-License-Identifier: Apache-2.0 */
/* What a move takes: batches up to the last durable entry, segments to seal, a machine's state; and
 * the checkpoint that may be stored once it is done. */
#include "partition/log/move_private.h"

#include "base/assert.h"
#include "base/mutation.h"

#include <stdlib.h>

#define SEGMENTS_MAX 64 /* of one move: each costs some syncs, and a stop or start may meet it */

struct esk_partition *eski_move_partition(const struct eski_move *move) {
    return move->partition;
}

void eski_move_pace(struct eski_move *move, uint64_t pause_ns) {
    move->pause_ns = pause_ns;
}

struct eski_move *eski_move_of_mail(struct esk_mail *mail) {
    return ESK_CONTAINER(mail, struct eski_move, mail);
}

static uint64_t movable_index(const struct esk_partition *partition) {
    if (ESK_MUTATED(SEGMENT_TAKES_UNDURABLE)) {
        return partition->applied_index;
    }
    return partition->durable_index < partition->applied_index ? partition->durable_index
                                                               : partition->applied_index;
}

bool eski_partition_dirty(const struct esk_partition *partition) {
    return movable_index(partition) > partition->checkpoint.applied_index;
}

/* --- making one --- */

static struct eski_run *add_run(struct eski_move *move, struct eski_segment *segment) {
    move->runs = esk_realloc(move->runs, (move->run_count + 1) * sizeof(struct eski_run));
    struct eski_run *run = &move->runs[move->run_count++];
    *run = (struct eski_run){
        .segment = segment,
        .base_offset = segment->base_offset,
        .end_offset = segment->end_offset,
        .file = segment->file == NULL ? NULL : esk_segment_retain(segment->file),
        .create = !segment->on_disk,
        .position = segment->written,
        .build_index = !segment->index_ready && move->partition->placing.streaming, /* for ranges */
        .first_slice = move->slice_count,
        .timestamp_ms = segment->written_timestamp_ms,
    };
    esk_index_init(&run->index);
    return run;
}

static void add_batch(struct eski_move *move, struct eski_run *run,
                      const struct esk_tail_batch *batch) {
    ESK_ASSERT(batch->segment_position == run->position + run->bytes);
    move->slices[move->slice_count] = esk_slice(batch->block->data, batch->block->size);
    move->blocks[move->slice_count] = esk_block_retain(batch->block);
    move->slice_count++;
    run->slice_count++;
    run->bytes += batch->block->size;
    if (batch->timestamp_ms > run->timestamp_ms) {
        run->timestamp_ms = batch->timestamp_ms;
    }
    struct eski_segment *segment = run->segment;
    if (segment->index_ready && batch->segment_position >= segment->indexed) {
        esk_index_add(&segment->index, batch->base_offset - segment->base_offset,
                      batch->segment_position, esk_batch_largest_ms(batch->block->data));
        segment->indexed = batch->segment_position + batch->block->size;
    }
    move->end_offset = batch->end_offset;
    move->index = batch->index;
    move->term = batch->term;
}

/* How many batches from the tail's head this move takes; *many: there are more segments than it may
 * have. */
static size_t count_batches(const struct esk_partition *partition, uint64_t bytes_max, bool *many) {
    uint64_t limit = movable_index(partition);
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

static void seal_run(struct eski_run *run) {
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

/* Runs for every segment that has something to write or waits to be sealed. */
static void add_runs(struct eski_move *move, size_t batch_count) {
    struct esk_partition *partition = move->partition;
    uint64_t limit = movable_index(partition);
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
        struct eski_run *run = add_run(move, segment);
        while (taken < batch_count) {
            const struct esk_tail_batch *batch = esk_tail_at(&partition->tail, taken);
            if (batch->segment_offset != segment->base_offset) {
                break;
            }
            add_batch(move, run, batch);
            taken++;
        }
        bool all = run->position + run->bytes == segment->bytes;
        if (segment->sealed && all && partition->segments[i + 1]->roll_index <= limit) {
            seal_run(run);
        } else if (run->slice_count == 0 && (!move->sync || segment->synced == segment->written)) {
            esk_segment_release(run->file);
            move->run_count--;
        }
        if (!all) {
            break; /* the rest is for the next move */
        }
    }
}

/* The state as of the last entry that this move covers. */
static void set_checkpoint(struct eski_move *move) {
    struct esk_partition *partition = move->partition;
    size_t i = partition->segment_count - 1;
    while (partition->segments[i]->roll_index > move->index) {
        ESK_ASSERT(i > 0);
        i--;
    }
    const struct eski_segment *segment = partition->segments[i];
    uint64_t bytes = segment->written;
    int64_t timestamp_ms = segment->written_timestamp_ms;
    for (size_t r = 0; r < move->run_count; r++) {
        if (move->runs[r].segment == segment) {
            bytes += move->runs[r].bytes;
            timestamp_ms = move->runs[r].timestamp_ms;
        }
    }
    uint64_t next_offset = move->slice_count > 0 ? move->end_offset : partition->moved_offset;
    move->checkpoint = (struct esk_checkpoint){
        .applied_index = move->index,
        .applied_term = move->term,
        .next_offset = next_offset,
        .log_start_offset = partition->log_start < next_offset ? partition->log_start : next_offset,
        .segment_offset = segment->base_offset,
        .segment_bytes = bytes,
        .segment_limit_bytes = segment->limit_bytes,
        .segment_timestamp_ms = timestamp_ms,
        .snapshot_index = partition->checkpoint.snapshot_index,
    };
}

/* While recovering, what the journal names is still the checkpoint that was found there. */
static uint64_t kept_snapshot(const struct esk_partition *partition) {
    return partition->shard->journal == NULL ? partition->recovered.checkpoint.snapshot_index
                                             : partition->checkpoint.snapshot_index;
}

static void set_snapshot(struct eski_move *move) {
    struct esk_partition *partition = move->partition;
    move->checkpoint = (struct esk_checkpoint){
        .applied_index = move->index,
        .applied_term = move->term,
        .snapshot_index = partition->checkpoint.snapshot_index,
        .segment_timestamp_ms = -1,
    };
    if (!partition->machine_changed) {
        return;
    }
    partition->machine_changed = false;
    move->store_snapshot = true;
    move->keep_snapshot = kept_snapshot(partition);
    move->snapshot_index = move->index;
    move->checkpoint.snapshot_index = move->index;
    eski_applied_encode(partition, &move->snapshot);
}

/* The windows are encoded in steps while entries go on being applied. Each carries the index that
 * it is of, which is never below the checkpoint's: a replay applies what is above it. */
static void set_windows(struct eski_move *move) {
    struct esk_partition *partition = move->partition;
    if (!move->sync || !partition->producers.changed || ESK_MUTATED(PRODUCERS_NOT_IN_CHECKPOINT)) {
        return;
    }
    partition->producers.changed = false;
    eski_windows_begin(&partition->producers, &move->snapshot);
    move->store_snapshot = true;
    move->keep_snapshot = kept_snapshot(partition);
    move->snapshot_index = partition->producers.applied_index;
    move->checkpoint.snapshot_index = move->snapshot_index;
    ESK_REACHED(PRODUCERS_SNAPSHOT);
}

bool eski_move_encode(struct eski_move *move, size_t bytes_max) {
    size_t end =
        bytes_max < SIZE_MAX - move->snapshot.size ? move->snapshot.size + bytes_max : SIZE_MAX;
    return eski_windows_encode(&move->partition->producers, &move->snapshot, end);
}

static struct eski_move *move_begin(struct esk_partition *partition, bool sync) {
    struct eski_move *move = esk_alloc_zeroed(1, sizeof(*move));
    move->partition = partition;
    move->storage = partition->shard->options.storage;
    move->group_id = partition->group_id;
    move->sync = sync;
    move->index = movable_index(partition);
    move->term =
        move->index == partition->applied_index ? partition->applied_term : partition->durable_term;
    esk_buffer_init(&move->snapshot);
    partition->moving = true;
    eski_partition_retain(partition);
    return move;
}

/* Takes `count` batches of the tail, with room for `more` behind them. */
static void add_tail(struct eski_move *move, size_t count, size_t more) {
    struct esk_partition *partition = move->partition;
    move->slices = esk_alloc((count + more) * sizeof(struct esk_slice));
    move->blocks = esk_alloc((count + more) * sizeof(struct esk_block *));
    uint64_t index = move->index;
    uint64_t term = move->term;
    add_runs(move, count);
    if (count == partition->tail.count || esk_tail_at(&partition->tail, count)->index > index) {
        move->index = index; /* nothing movable is left: the entries behind count too */
        move->term = term;
    }
    set_checkpoint(move);
    set_windows(move);
    move->sync_names = partition->names_dirty;
}

struct eski_move *eski_move_create(struct esk_partition *partition, uint64_t bytes_max, bool sync) {
    if (partition->moving || partition->checkpointing || partition->removed ||
        !eski_partition_dirty(partition)) {
        return NULL;
    }
    if (partition->machine != NULL && movable_index(partition) < partition->applied_index) {
        return NULL; /* a snapshot is of now: it must not be named by an earlier index */
    }
    eski_tail_drop_placed(partition);
    bool many = false; /* they are synced as it is, and a start would drop them */
    size_t count = partition->machine == NULL ? count_batches(partition, bytes_max, &many) : 0;
    if (!sync && count == 0) {
        return NULL;
    }
    struct eski_move *move = move_begin(partition, sync || many);
    if (partition->machine != NULL) {
        set_snapshot(move);
    } else {
        add_tail(move, count, 0);
    }
    return move;
}

/* --- a range --- */

/* The pending batches up to `last` that no range has yet. Those that took the journal go along, so
 * that the file has no hole. */
static void add_ahead(struct eski_move *move, const struct eski_pending *last) {
    struct esk_partition *partition = move->partition;
    struct eski_segment *segment = eski_segment_open_one(partition);
    bool has_run = move->run_count > 0 && move->runs[move->run_count - 1].segment == segment;
    struct eski_run *run = has_run ? &move->runs[move->run_count - 1] : add_run(move, segment);
    struct esk_link *link = partition->unapplied;
    run->ahead_position = segment->placed > segment->bytes ? segment->placed : segment->bytes;
    if (ESK_MUTATED(RANGE_LEAVES_HOLE) && run->slice_count == 0) {
        run->ahead_position =
            ESK_CONTAINER(partition->placing.held, struct eski_pending, link)->position;
    }
    for (; link != last->link.next; link = link->next) {
        const struct eski_pending *pending = ESK_CONTAINER(link, struct eski_pending, link);
        if (pending->position >= run->ahead_position) {
            size_t at = move->slice_count + run->ahead_count++;
            ESK_ASSERT(pending->position == run->ahead_position + run->ahead_bytes);
            move->blocks[at] = esk_block_retain(pending->entry.block);
            move->slices[at] = esk_slice(pending->entry.block->data, pending->batch_bytes);
            run->ahead_bytes += pending->batch_bytes;
        }
    }
    ESK_ASSERT(run->slice_count == 0 || run->position + run->bytes == run->ahead_position);
    move->ahead_count = run->ahead_count;
    move->placed_index = last->entry.entry.index;
}

/* A range syncs anyway. So it ends in a checkpoint when that settles a segment, for cleaning, and
 * when the mover asks for one. */
static bool range_checkpoints(const struct esk_partition *partition) {
    return !partition->checkpointing && eski_partition_dirty(partition) &&
           (partition->placing.checkpoint_due ||
            partition->checkpoint.segment_offset < eski_segment_open_one(partition)->base_offset);
}

struct eski_move *eski_move_create_range(struct esk_partition *partition,
                                         const struct eski_pending *last) {
    eski_tail_drop_placed(partition);
    bool many = false;
    size_t count = count_batches(partition, ESKI_MOVE_BYTES_MAX, &many);
    struct eski_move *move = move_begin(partition, range_checkpoints(partition));
    if (move->sync) {
        ESK_REACHED(RANGE_CHECKPOINT);
    }
    add_tail(move, count, last->entry.entry.index - partition->applied_index);
    if (count == partition->tail.count) {
        add_ahead(move, last);
    }
    return move;
}

void eski_move_destroy(struct eski_move *move) {
    for (size_t i = 0; i < move->run_count; i++) {
        esk_segment_release(move->runs[i].file);
        esk_index_fini(&move->runs[i].index);
    }
    for (size_t i = 0; i < move->slice_count + move->ahead_count; i++) {
        esk_block_release(move->blocks[i]);
    }
    free(move->runs);
    free(move->slices);
    free(move->blocks);
    esk_buffer_fini(&move->snapshot);
    free(move);
}
