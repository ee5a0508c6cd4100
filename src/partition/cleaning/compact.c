/* SPDX-License-Identifier: Apache-2.0 */
/* A compaction pass visits the shard's partitions and compacts one at a time. A pass with
 * `everything` set first waits for the checkpoint of each partition's sealed segments. The terms
 * are defined in pass_private.h and compact_private.h.
 *
 * A stop, or the removal of the current partition, ends the work on it soon. A removed partition's
 * files are deleted after that.
 *
 * A compaction begins within three passes of becoming due, unless other partitions keep the thread
 * busy. Removing a tombstone takes a few more passes, which ignore min_cleanable_dirty_ratio. */
#include "partition/cleaning/compact_private.h"

#include "partition/log/raft/raft.h"

#include <stdlib.h>

/* How often a pass reports its I/O and rechecks its wait for a checkpoint: 50 ms. */
#define WATCH_NS UINT64_C(50000000)
/* How long a pass waits for a partition's checkpoint before it continues without it: 2 s. */
#define TIMEOUT_NS UINT64_C(2000000000)
/* Compacting a smaller active segment would free little more than a roll's new files take. */
#define URGENT_ROLL_BYTES (256u << 10)

static struct eski_compaction *running(const struct esk_log_shard *shard) {
    return (struct eski_compaction *)shard->cleaning->compaction.running;
}

/* --- Beginning and ending the compaction of one partition --- */

void eski_compact_partition_done(struct eski_compaction *compaction) {
    struct esk_partition *partition = compaction->partition;
    if (partition->replica != nullptr && !eski_is_removed(partition) &&
        (eski_compact_is_turn_to_report(partition) || compaction->pass.everything)) {
        partition->replica->has_cleaned_news = true;
        eski_partition_mark_ready(partition);
    }
    compaction->partition = nullptr;
    compaction->waiting = false;
    eski_file_lock_release(partition, ESKI_USE_COMPACTION);
    partition->shard->repairer->compaction_ended(partition->shard);
    eski_partition_release(partition);
    eski_pass_walk_on(&compaction->pass);
}

static void begin_work(struct eski_compaction *compaction) {
    compaction->waiting = false;
    if (!eski_compact_is_turn_to_work(compaction->partition) && !compaction->pass.everything) {
        eski_compact_partition_done(compaction);
        return;
    }
    struct esk_counter *skipped = &compaction->pass.shard->metrics.uncompactable_group;
    if (esk_counter_get(skipped) == compaction->partition->group_id) {
        esk_counter_set(skipped, 0);
    }
    compaction->partition->cleaned.has_failed = false;
    if (compaction->partition->cleaned.history == nullptr) {
        compaction->partition->cleaned.history =
            esk_alloc_zeroed(1, sizeof(struct esk_cleaned_history));
    }
    if (compaction->partition->cleaned.is_known) {
        eski_compact_plan(compaction);
    } else {
        eski_compact_work(compaction, ESKI_COMPACT_LOAD);
    }
}

static bool needs_checkpoint(const struct esk_partition *partition) {
    return eski_checkpointed_segments(partition) + 1 < partition->segment_count ||
           partition->submit.segment_offset > eski_active_segment(partition)->base_offset;
}

static void take_partition(struct eski_compaction *compaction, struct esk_partition *partition) {
    eski_partition_retain(partition);
    eski_file_lock_acquire(partition, ESKI_USE_COMPACTION);
    compaction->partition = partition;
}

/* Starts compacting a partition. With `everything`, first waits for its sealed segments to be
 * checkpointed. */
static void begin_partition(struct eski_compaction *compaction, struct esk_partition *partition) {
    struct esk_log_shard *shard = compaction->pass.shard;
    take_partition(compaction, partition);
    for (size_t i = 0; i < partition->segment_count; i++) {
        partition->segments[i]->compacted = false;
    }
    atomic_store_explicit(&compaction->progress.stop, false, memory_order_relaxed);
    if (compaction->pass.everything && needs_checkpoint(partition)) {
        compaction->waiting = true;
        compaction->deadline_ns = esk_loop_now_ns(shard->loop) + TIMEOUT_NS;
    } else {
        begin_work(compaction);
    }
}

static void wait_over(struct eski_compaction *compaction) {
    if (eski_cleaning_is_stopping(compaction->pass.shard) ||
        eski_is_removed(compaction->partition)) {
        eski_compact_partition_done(compaction);
    } else {
        begin_work(compaction);
    }
}

void eski_compaction_on_checkpoint(struct esk_partition *partition) {
    struct eski_compaction *compaction = running(partition->shard);
    eski_compaction_count_backlog(partition);
    if (compaction == nullptr || !compaction->waiting || compaction->partition != partition) {
        return;
    }
    if (needs_checkpoint(partition) && !eski_is_removed(partition) &&
        !eski_cleaning_is_stopping(compaction->pass.shard)) {
        eski_segment_writer_request_checkpoint(partition);
    } else {
        wait_over(compaction);
    }
}

void eski_compaction_on_removal(struct esk_partition *partition) {
    if (eski_file_lock_has(partition, ESKI_USE_COMPACTION)) {
        atomic_store_explicit(&running(partition->shard)->progress.stop, true,
                              memory_order_relaxed);
    }
    eski_compaction_on_checkpoint(partition); /* This ends a wait for a checkpoint. */
}

/* --- Starting and stopping a compaction pass --- */

/* Moves the worker's count of I/O to the shard's metric. */
static void count_io(struct eski_compaction *compaction) {
    esk_counter_add(
        &compaction->pass.shard->metrics.compaction_io_bytes,
        atomic_exchange_explicit(&compaction->progress.io_bytes, 0, memory_order_relaxed));
}

static void watch(struct esk_timer *timer) {
    struct eski_compaction *compaction = ESK_CONTAINER(timer, struct eski_compaction, pass.timer);
    struct esk_log_shard *shard = compaction->pass.shard;
    uint64_t now = esk_loop_now_ns(shard->loop);
    count_io(compaction);
    esk_timer_start(shard->loop, &compaction->pass.timer, now + WATCH_NS);
    if (compaction->waiting &&
        (now >= compaction->deadline_ns || eski_cleaning_is_stopping(shard) ||
         eski_is_removed(compaction->partition))) {
        wait_over(compaction);
    } else if (compaction->waiting) {
        /* Request the checkpoint again, because the segment's roll may have been applied only
         * now. */
        eski_segment_writer_request_checkpoint(compaction->partition);
    }
}

void eski_compaction_stop(struct esk_log_shard *shard) {
    struct eski_compaction *compaction = running(shard);
    if (compaction != nullptr) {
        atomic_store_explicit(&compaction->progress.stop, true, memory_order_relaxed);
        esk_timer_start(shard->loop, &compaction->pass.timer, esk_loop_now_ns(shard->loop));
    }
}

static void begin_compaction(struct eski_pass *pass) {
    struct esk_loop *loop = pass->shard->loop;
    const struct esk_link *served = &pass->passes->served;
    ((struct eski_compaction *)pass)->is_only_for_holes =
        served->next == &pass->shard->cleaning->hole_pass.link && served->next->next == served;
    pass->timer.run = watch;
    esk_timer_start(loop, &pass->timer, esk_loop_now_ns(loop) + WATCH_NS);
}

/* Compaction would restart the snapshots that are being sent. It waits for them until the partition
 * has grown by its own size and a segment, so that a slow follower cannot fill this disk. */
static bool waits_for_senders(struct esk_partition *partition) {
    uint64_t *paused_bytes = &partition->cleaned.paused_bytes;
    if (eski_partition_is_sending_snapshot(partition)) {
        struct esk_partition_stats stats;
        esk_partition_stats(partition, &stats);
        *paused_bytes = *paused_bytes != 0 ? *paused_bytes : stats.size_bytes;
        if (stats.size_bytes <= 2 * *paused_bytes + partition->settings.segment_bytes) {
            return true;
        }
    }
    *paused_bytes = 0;
    return false;
}

/* While produces are refused, no batch rolls the active segment, so its obsolete records would keep
 * the disk full. */
static bool must_roll_for_space(const struct esk_partition *partition) {
    return eski_partition_takes_entries(partition) &&
           partition->submit.segment_bytes >= URGENT_ROLL_BYTES &&
           (eski_compaction_is_urgent(partition->shard) || eski_majority_lacks_room(partition));
}

static bool visit(struct eski_pass *pass, struct esk_partition *partition) {
    struct eski_compaction *compaction = (struct eski_compaction *)pass;
    if (eski_is_serving(partition) && eski_file_lock_allows(partition, ESKI_USE_COMPACTION) &&
        eski_holes_are_due(partition) &&
        (eski_compaction_is_urgent(pass->shard) || !waits_for_senders(partition))) {
        take_partition(compaction, partition);
        eski_holes_plan(compaction);
        return false;
    }
    if (compaction->is_only_for_holes) {
        return true;
    }
    eski_summaries_update(partition); /* For an idle partition of an earlier release. */
    eski_compaction_count_backlog(partition);
    if (partition->machine != nullptr || !eski_is_serving(partition) ||
        !eski_file_lock_allows(partition, ESKI_USE_COMPACTION) ||
        (partition->settings.cleanup_policy & ESK_CLEANUP_COMPACT) == 0 ||
        waits_for_senders(partition)) {
        return true;
    }
    if (eski_open_segment_is_due(partition) || must_roll_for_space(partition)) {
        eski_submit_roll(partition, nullptr);
    }
    if (needs_checkpoint(partition)) {
        /* This pass may wait for the checkpoint; otherwise the next pass uses it. */
        eski_segment_writer_request_checkpoint(partition);
    } else if (partition->segment_count == 1) {
        return true;
    }
    begin_partition(compaction, partition);
    return false;
}

static void walked(struct eski_pass *pass) {
    struct eski_compaction *compaction = (struct eski_compaction *)pass;
    count_io(compaction);
    free(compaction->inputs);
    free(compaction->files);
    esk_counter_add(&pass->shard->metrics.compaction_passes, !compaction->is_only_for_holes);
    eski_pass_finish(pass);
}

static bool wants_everything(const struct esk_link *asked) {
    return ESK_CONTAINER(asked, struct esk_compaction_pass, link)->everything;
}

static void answer(const struct eski_pass *pass, struct esk_link *asked) {
    const struct eski_compaction *compaction = (const struct eski_compaction *)pass;
    struct esk_compaction_pass *waiter = ESK_CONTAINER(asked, struct esk_compaction_pass, link);
    waiter->segments_compacted = compaction->segments_compacted;
    waiter->records_removed = compaction->records_removed;
    waiter->bytes_freed = compaction->bytes_freed;
    waiter->done(waiter);
}

const struct eski_pass_kind eski_compaction_kind = {
    .size = sizeof(struct eski_compaction),
    .wants_everything = wants_everything,
    .begin = begin_compaction,
    .visit = visit,
    .walked = walked,
    .answer = answer,
};

void esk_log_shard_run_compaction(struct esk_log_shard *shard, struct esk_compaction_pass *pass) {
    pass->segments_compacted = pass->records_removed = pass->bytes_freed = 0;
    eski_pass_request(&shard->cleaning->compaction, shard, &pass->link);
}
