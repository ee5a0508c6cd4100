/* SPDX-License-Identifier: Apache-2.0 */
/* Decides what a shard does next when one of its components finishes or fails, and stops the shard.
 * A stop waits until everything is checkpointed and the gate (log/job.h) is empty. It then saves
 * the timelines and closes the journal. With many partitions that could take a minute, and process
 * managers kill a slow process well before that. After TIMEOUT_NS, the remaining work is therefore
 * left to the next start, which recovers from the journal as after a crash. */
#include "partition/shard/supervisor_private.h"

#include "base/mutation.h"
#include "base/time_units.h"
#include "journal/deferral.h"
#include "partition/repair/repair.h"
#include "partition/replication/replication.h"

/* How long a stop may spend on flushes and file removals before it leaves the rest to the next
 * start. */
#define TIMEOUT_NS ESK_NS_PER_S

static void fail_shard(struct esk_log_shard *shard, const struct esk_error *error) {
    if (!shard->failed) {
        shard->failed = true;
        shard->options.failed(shard->options.context, error);
        shard->cleaner->stop(shard);
        eski_repairs_stop(shard);
        eski_admission_serve(shard);
    }
}

static void stopped(void *context) {
    struct esk_log_shard *shard = context;
    esk_timer_stop(shard->loop, &shard->admission.stall_timer);
    shard->journal = nullptr;
    shard->done(shard->done_context);
}

/* Starts to save the timelines that have changed. Returns whether the stop must wait for that. */
static bool save_timelines(struct esk_log_shard *shard) {
    size_t position = 0;
    void *partition;
    while (shard->started && !atomic_load(&shard->files_stay) &&
           esk_u64_map_next(&shard->partitions, &position, nullptr, &partition)) {
        eski_timeline_save(partition);
    }
    return shard->gate_count > 0;
}

/* Returns whether the stop waits for a checkpoint that can still succeed in time. */
static bool awaits_checkpoints(const struct esk_log_shard *shard) {
    const struct eski_segment_writer *writer = &shard->segment_writer;
    if (shard->failed || !shard->started || !esk_log_shard_has_space(shard)) {
        return false;
    }
    return writer->checkpoints_out > 0 ||
           (writer->oldest.count > 0 && !writer->stuck && !shard->flushes_end);
}

static void step_stop(struct esk_log_shard *shard) {
    if (!shard->stopping || !esk_log_shard_is_open(shard) || shard->closing) {
        return;
    }
    /* Other shards post turns_mail, and they cannot enter this shard's gate. */
    if (shard->gate_count > 0 || awaits_checkpoints(shard) ||
        atomic_load(&shard->replicas.has_turns)) {
        eski_segment_writer_kick(shard);
        return;
    }
    if (save_timelines(shard)) {
        return;
    }
    shard->closing = true;
    esk_timer_stop(shard->loop, &shard->segment_writer.timer);
    esk_timer_stop(shard->loop, &shard->direct_writer.lateness_timer);
    esk_timer_stop(shard->loop, &shard->batch_cache.timer);
    esk_timer_stop(shard->loop, &shard->stop_timer);
    esk_journal_close(shard->journal, stopped, shard);
}

static void advance_shard(struct esk_log_shard *shard) {
    eski_admission_serve(shard);
    eski_segment_writer_kick(shard);
    step_stop(shard);
}

const struct eski_supervisor eski_supervisor = {
    .room = eski_admission_serve,
    .advance = advance_shard,
    .step_stop = step_stop,
    .fail = fail_shard,
};

static void on_stop_timeout(struct esk_timer *timer) {
    struct esk_log_shard *shard = ESK_CONTAINER(timer, struct esk_log_shard, stop_timer);
    ESK_REACHED(STOP_LEAVES_REST);
    atomic_store(&shard->files_stay, true);
    /* Flushes end only once the stop has begun. Until then, requests may need the memory that
     * flushes free. */
    atomic_store(&shard->flushes_end, shard->stopping);
    step_stop(shard);
}

void esk_log_shard_end_waits(struct esk_log_shard *shard) {
    eski_assert_in_loop(shard);
    if (!shard->no_waits) {
        shard->stop_timer.run = on_stop_timeout;
        esk_timer_start(shard->loop, &shard->stop_timer, esk_loop_now_ns(shard->loop) + TIMEOUT_NS);
    }
    shard->no_waits = true;
    if (!esk_list_empty(&shard->early.batches)) {
        esk_journal_expedite(shard->journal);
    }
    shard->cleaner->stop(shard);
    eski_repairs_stop(shard);
    size_t position = 0;
    uint64_t group_id;
    void *partition;
    while (esk_u64_map_next(&shard->partitions, &position, &group_id, &partition)) {
        eski_reads_end(partition, ESK_OK);
    }
}

void esk_log_shard_stop(struct esk_log_shard *shard, void (*done)(void *context), void *context) {
    shard->done = done;
    shard->done_context = context;
    shard->stopping = true;
    atomic_store(&shard->flushes_end, atomic_load(&shard->files_stay));
    esk_log_shard_end_waits(shard);
    eski_replication_stop(shard);
    size_t position = 0;
    void *partition;
    while (esk_u64_map_next(&shard->partitions, &position, nullptr, &partition)) {
        eski_direct_writer_drain(partition);
        eski_early_batches_end(partition, ESK_ERR_UNAVAILABLE);
    }
    eski_admission_stop(shard);
    step_stop(shard);
}
