/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the next job for the shard's writer thread. While the shard keeps up, only one tail flush
 * runs at a time, so checkpoints never come in bursts. The terms are defined in segment_writer.h,
 * tail_flush_private.h and log/file_lock.h.
 *
 * Large tails are written to their segments at once. Checkpoints, which need a sync, become more
 * frequent as the journal fills, and go first to the partition with the oldest entry that is not
 * checkpointed. The oldest tails are also flushed when the memory for tails runs short.
 *
 * A checkpoint costs several syncs however little it writes. When the shard is behind, or has so
 * many partitions to checkpoint that it soon would be, further threads run the checkpoints of small
 * tails concurrently. Each file is still synced through the descriptor that wrote it. While the
 * journals are compressed, the writer thread must copy every batch, so it leaves urgent checkpoints
 * to two of those threads. */
#include "partition/log/raft/raft.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "partition/log/active_index.h"
#include "partition/log/flush/tail_flush_private.h"
#include "partition/producers/key_window.h"

#include <stdlib.h>

#define CHECKPOINT_FULLNESS 0.25 /* The journal fullness at which paced checkpoints begin. */
#define URGENT_FULLNESS 0.5 /* The journal fullness from which checkpoints run without a pause. */
/* With fewer partitions to checkpoint, one thread keeps up, and concurrent checkpoints would only
 * delay the journal's writes. They then run only while a write waits for room. */
#define FEW_PARTITIONS 256
/* With this many partitions to checkpoint, concurrent checkpoints begin at CHECKPOINT_FULLNESS
 * instead of URGENT_FULLNESS. One thread would need many seconds for them. */
#define MANY_PARTITIONS 8192
#define COMPRESSED_SYNCS_MAX 2
/* Writes that wait this long for checkpoints degrade the node's health: 1 s. */
#define LONG_WAIT_NS ESK_NS_PER_S
/* A waiting write is retried at least each second, so a wait has ended after 1.5 s of silence. */
#define WAIT_END_NS (1500 * ESK_NS_PER_MS)
/* The pause between checkpoints at CHECKPOINT_FULLNESS: 20 ms. */
#define CHECKPOINT_PAUSE_NS UINT64_C(20000000)
#define IDLE_NS UINT64_C(2000000000) /* A shard is idle after 2 s without an entry. */
/* The pause between checkpoints of an idle shard: 1 ms. */
#define IDLE_PAUSE_NS ESK_NS_PER_MS
/* An idle shard rewrites a larger producer state only for new records of a quarter of its size. */
#define IDLE_STATE_BYTES (256u << 10)
#define IDLE_STATE_PER_RECORD_BYTE 4
#define PRODUCER_SNAPSHOT_BYTES 64 /* The usual size of a producer in a snapshot. */
/* The delay before a tail flush that found the disk full is retried: 20 ms. */
#define RETRY_NS UINT64_C(20000000)
/* For this long after a follower refused an append for lack of space (100 ms), the leader is
 * expected to resend it, so checkpoints run without a pause to free space. */
#define REFUSED_NS UINT64_C(100000000)
/* The last quarter of the smallest journal file has room for twice this many checkpoints. */
#define CHECKPOINTS_THAT_FIT 32
/* Snapshot installations may keep twice as many syncer threads busy as checkpoints do. */
#define SYNCER_THREADS (3 * ESKI_SYNCS_OUT_MAX)
/* The least time between warnings about a full disk: 10 s. */
#define LOG_INTERVAL_NS UINT64_C(10000000000)

/* A checkpoint that is being appended to the journal. */
struct checkpoint {
    struct esk_journal_append append;
    struct esk_raft_group_state state;
    struct esk_partition *partition;
};

void eski_segment_writer_request_checkpoint(struct esk_partition *partition) {
    if (esk_list_empty(&partition->flush.checkpoint_requests)) {
        esk_list_append(&partition->shard->segment_writer.checkpoint_requests,
                        &partition->flush.checkpoint_requests);
    }
    eski_segment_writer_kick(partition->shard);
}

enum esk_err eski_segment_writer_delay(struct esk_log_shard *shard) {
    struct eski_segment_writer *writer = &shard->segment_writer;
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    if (writer->waits_since_ns == 0 || now_ns > writer->waited_ns + WAIT_END_NS) {
        writer->waits_since_ns = now_ns;
    }
    writer->waited_ns = now_ns;
    if (now_ns >= writer->waits_since_ns + LONG_WAIT_NS) {
        esk_counter_set(&shard->metrics.checkpoints_late_until_ns, now_ns + WAIT_END_NS);
    }
    return ESK_ERR_AGAIN;
}

/* --- Storing checkpoints in the journal --- */

static void checkpoint_persisted(struct esk_journal_append *append) {
    (void)append; /* A checkpoint takes effect only when it is durable. */
}

static void checkpoint_durable(struct esk_journal_append *append) {
    struct checkpoint *checkpoint = ESK_CONTAINER(append, struct checkpoint, append);
    struct esk_partition *partition = checkpoint->partition;
    struct esk_log_shard *shard = partition->shard;
    uint64_t position = append->position;
    partition->checkpoint = checkpoint->state.checkpoint;
    if (partition->checkpoint.segment_offset >= partition->direct_write.lone_roll_offset) {
        partition->direct_write.lone_roll_offset = 0;
    }
    if (partition->log_start < partition->checkpoint.log_start_offset) {
        uint64_t old_start = partition->log_start;
        partition->log_start = partition->checkpoint.log_start_offset;
        eski_removed_records_report(partition, old_start);
    }
    eski_file_lock_release(partition, ESKI_USE_CHECKPOINT);
    ESK_ASSERT(shard->segment_writer.checkpoints_out > 0);
    shard->segment_writer.checkpoints_out--;
    ESK_ASSERT(shard->admission.in_journal > 0);
    shard->admission.in_journal--;
    ESK_REACHED(CHECKPOINT);
    esk_counter_add(&shard->metrics.checkpoints, 1);
    eski_state_write_free(checkpoint);
    if (!eski_is_removed(partition)) {
        if (partition->applied_index > partition->checkpoint.applied_index) {
            eski_segment_writer_track(partition,
                                      partition->tail.count > 0
                                          ? esk_tail_at(&partition->tail, 0)->journal_position
                                          : position);
        }
        eski_segment_writer_track_tail(partition);
        eski_summaries_update(partition);
        eski_active_index_update(partition);
    }
    shard->cleaner->on_checkpoint(partition);
    eski_partition_release(partition);
    eski_shard_advance(shard);
}

static void append_checkpoint(struct esk_partition *partition,
                              const struct esk_raft_group_state *state) {
    struct checkpoint *checkpoint = eski_state_write_alloc(partition->shard, sizeof *checkpoint);
    checkpoint->partition = partition;
    checkpoint->state = *state;
    checkpoint->append.group_id = partition->group_id;
    checkpoint->append.state = &checkpoint->state;
    checkpoint->append.part = ESK_STATE_CHECKPOINT;
    if (ESK_MUTATED(CHECKPOINT_REPLACES_STATE)) {
        checkpoint->state = *esk_journal_state(partition->shard->journal, partition->group_id);
        checkpoint->state.checkpoint = state->checkpoint;
        checkpoint->append.part = ESK_STATE_WHOLE;
    }
    checkpoint->append.strict = true;
    checkpoint->append.persisted = checkpoint_persisted;
    checkpoint->append.durable = checkpoint_durable;
    eski_file_lock_acquire(partition, ESKI_USE_CHECKPOINT);
    partition->shard->segment_writer.checkpoints_out++;
    esk_deadlines_remove(&partition->shard->segment_writer.oldest, &partition->flush.oldest);
    /* Store the commit index first, because the checkpoint's producer state may include later
     * entries. */
    if (!ESK_MUTATED(CHECKPOINT_WITHOUT_COMMIT)) {
        eski_commit_store(partition, partition->applied_index);
    }
    eski_partition_append(partition, &checkpoint->append);
}

/* --- Choosing, starting and completing tail flushes --- */

enum esk_err eski_segment_writer_complete(struct eski_tail_flush *flush) {
    struct esk_partition *partition = flush->partition;
    struct esk_log_shard *shard = partition->shard;
    struct esk_raft_group_state state;
    struct esk_error error = {0};
    bool checkpoint;
    enum esk_err err = eski_tail_flush_finish(flush, &checkpoint, &state, &error);
    if (err != ESK_OK && flush->has_left_queue && !eski_is_removed(partition)) {
        esk_deadlines_push(&shard->segment_writer.oldest, &partition->flush.oldest,
                           flush->oldest_position);
    }
    eski_stage_return(&shard->direct_writer, flush->stage);
    eski_tail_flush_destroy(flush);
    if (err == ESK_ERR_NO_SPACE || err == ESK_ERR_LIMIT) {
        ESK_REACHED(APPLY_NO_SPACE);
        uint64_t now_ns = esk_loop_now_ns(shard->loop);
        if (now_ns >= shard->segment_writer.logged_ns) {
            shard->segment_writer.logged_ns = now_ns + LOG_INTERVAL_NS;
            ESK_LOG(shard->options.log, ESK_LOG_WARN, "disk-full",
                    "writing records to their segment waits for disk space or a file descriptor; "
                    "free some space, or raise the limit of open files",
                    esk_field_text("detail", error.text));
        }
        shard->segment_writer.stuck = true;
        shard->admission.no_room_count++;
        esk_timer_start(shard->loop, &shard->segment_writer.timer, now_ns + RETRY_NS);
        /* Below, ESK_ERR_AGAIN is no failure: a stop has left the flush to the next start. */
    } else if (err != ESK_OK && err != ESK_ERR_AGAIN) {
        eski_shard_fail(shard, &error);
    } else if (err == ESK_OK) {
        shard->segment_writer.stuck = false;
        if (checkpoint && !shard->failed) {
            /* The journal releases the entries up to a checkpoint, so all of them must be applied.
             */
            ESK_ASSERT(state.checkpoint.applied_index <= partition->applied_index);
            append_checkpoint(partition, &state);
        }
    }
    if (!eski_is_removed(partition)) {
        eski_segment_writer_track_tail(partition);
    }
    return err;
}

/* Takes a partition whose checkpoint is about to run out of the queue, so that the next partition's
 * can run concurrently. */
static void leave_queue(struct eski_tail_flush *flush) {
    struct esk_partition *partition = flush->partition;
    flush->has_left_queue = true;
    flush->oldest_position = partition->flush.oldest.due_ns;
    esk_deadlines_remove(&partition->shard->segment_writer.oldest, &partition->flush.oldest);
}

static void flush_done(struct eski_job *job) {
    struct eski_tail_flush *flush = ESK_CONTAINER(job, struct eski_tail_flush, job);
    struct esk_log_shard *shard = job->shard;
    ESK_ASSERT(shard->segment_writer.flushing);
    shard->segment_writer.flushing = false;
    if (eski_segment_writer_complete(flush) == ESK_OK) {
        /* Direct writes do not set this flag, because they bypass the writer's queue (see trim). */
        shard->segment_writer.trim_due = true;
    }
    eski_shard_advance(shard);
}

/* Returns a flush for the next tail that has reached tail_flush_bytes, or nullptr. */
static struct eski_tail_flush *pick_full(struct esk_log_shard *shard) {
    struct eski_tail_flush *flush = nullptr;
    struct esk_link *link;
    while (flush == nullptr && (link = esk_list_first(&shard->segment_writer.full)) != nullptr) {
        struct esk_partition *partition = ESK_CONTAINER(link, struct esk_partition, flush.full);
        esk_list_remove(link);
        if (partition->tail.bytes >= shard->options.tail_flush_bytes &&
            !partition->direct_write.needs_files) {
            flush = eski_tail_flush_create(partition, ESKI_TAIL_FLUSH_BYTES_MAX, false);
        }
    }
    return flush;
}

/* Forces a journal sync by appending the current checkpoint again as a strict entry. Only durable
 * entries can be flushed, and with relaxed flushing the next sync could be far away. */
static void make_durable(struct esk_partition *partition) {
    struct esk_log_shard *shard = partition->shard;
    if (shard->options.journal.flush_every_records != 1 &&
        eski_file_lock_allows(partition, ESKI_USE_CHECKPOINT) &&
        partition->durable_index < partition->applied_index) {
        const struct esk_raft_group_state state =
            *esk_journal_state(shard->journal, partition->group_id);
        append_checkpoint(partition, &state);
    }
}

void eski_segment_writer_mark_clock(struct esk_partition *partition) {
    const struct esk_raft_group_state *stored =
        esk_journal_state(partition->shard->journal, partition->group_id);
    if (stored == nullptr || !eski_is_serving(partition)) {
        return;
    }
    if (partition->shard->options.peers != nullptr) {
        if (eski_downtime_mark_is_stale(partition, &stored->clock)) {
            eski_downtime_store_mark(partition);
        }
    } else if (eski_file_lock_allows(partition, ESKI_USE_CHECKPOINT) &&
               eski_clock_was_set(partition, &stored->clock)) {
        struct esk_raft_group_state state = *stored;
        state.clock = eski_clock_mark(partition, &state.checkpoint);
        append_checkpoint(partition, &state);
    }
}

void eski_segment_writer_follow_clock(struct esk_partition *partition, int64_t leader_ms) {
    int64_t ahead_ms = leader_ms - esk_partition_time_ms(partition);
    eski_downtime_follow(partition, leader_ms);
    if (llabs(ahead_ms) <= ESKI_CLOCK_SLACK_MS || ESK_MUTATED(REPLICA_KEEPS_OWN_CLOCK)) {
        return;
    }
    eski_clock_jump(partition, ahead_ms);
    if (partition->machine == nullptr && eski_active_segment(partition)->bytes == 0) {
        eski_active_segment(partition)->begun_ms = leader_ms;
    }
    eski_downtime_store_mark(partition);
}

void eski_segment_writer_raise_log_start(struct esk_partition *partition, uint64_t offset) {
    offset = ESK_MIN(offset, partition->checkpoint.next_offset);
    if (offset > partition->log_start && eski_is_serving(partition) &&
        eski_file_lock_allows(partition, ESKI_USE_CHECKPOINT)) {
        struct esk_raft_group_state state;
        eski_partition_state(partition, &state);
        state.checkpoint.log_start_offset = offset;
        append_checkpoint(partition, &state);
    }
}

static struct eski_tail_flush *pick_checkpoint(struct esk_log_shard *shard,
                                               struct esk_deadline *first) {
    if (first == nullptr) {
        return nullptr;
    }
    struct esk_partition *partition = ESK_CONTAINER(first, struct esk_partition, flush.oldest);
    if (eski_file_lock_has(partition, ESKI_USE_ANY_FLUSH)) {
        /* The checkpoint stays due for when that flush ends. */
        shard->segment_writer.next_ns = 0;
        return nullptr;
    }
    struct eski_tail_flush *flush =
        eski_tail_flush_create(partition, ESKI_TAIL_FLUSH_BYTES_MAX, true);
    if (flush == nullptr && eski_file_lock_allows(partition, ESKI_USE_CHECKPOINT) &&
        partition->applied_index == partition->checkpoint.applied_index) {
        /* Nothing was applied since the partition's checkpoint. */
        esk_deadlines_remove(&shard->segment_writer.oldest, first);
        eski_admission_wake(shard); /* A waiting write needs the next partition's checkpoint. */
    } else if (flush == nullptr) {
        make_durable(partition);
    } else {
        leave_queue(flush);
    }
    return flush;
}

static void trim_run(struct eski_job *) {
    esk_memory_trim();
}

/* Returns free memory to the system, once each time that an idle shard has flushed everything. The
 * job has returned before a later flush can set trim_due again. */
static void trim(struct esk_log_shard *shard, bool idle) {
    if (idle && shard->segment_writer.trim_due && !shard->stopping) {
        shard->segment_writer.trim_due = false;
        eski_direct_writer_trim(&shard->direct_writer);
        eski_job_start(&shard->segment_writer.trim_job, shard->writer, trim_run, nullptr);
    }
}

/* Every checkpoint after a record with a key or a sequence writes the partition's whole producer
 * state. For a few records, replaying them is cheaper, so they wait until the journal fills. */
static bool is_worth_idle_checkpoint(const struct esk_partition *partition) {
    const struct eski_producers *producers = &partition->producers;
    const uint64_t state_bytes =
        eski_keys_count(producers) * ESKI_KEY_SNAPSHOT_BYTES +
        (producers->by_id.count + producers->states_by_id.count) * PRODUCER_SNAPSHOT_BYTES;
    if (!producers->changed || state_bytes <= IDLE_STATE_BYTES) {
        return true;
    }
    const struct eski_segment *active = eski_active_segment(partition);
    return active->base_offset != partition->checkpoint.segment_offset ||
           (active->bytes - partition->checkpoint.segment_bytes) * IDLE_STATE_PER_RECORD_BYTE >=
               state_bytes;
}

/* Returns the partition that an idle shard should checkpoint now, or nullptr. An idle shard flushes
 * its tails, so that memory returns to the system and a restart has little to replay. If the
 * shard is not idle yet, this sets the timer. If nothing is left to flush, it frees the memory. */
static struct esk_deadline *pick_idle_checkpoint(struct esk_log_shard *shard, uint64_t now) {
    const struct esk_deadlines *oldest = &shard->segment_writer.oldest;
    uint64_t idle_ns = shard->segment_writer.active_ns + IDLE_NS;
    uint64_t due_ns = ESK_MAX(idle_ns, shard->segment_writer.next_ns);
    if (oldest->count > 0 && now < due_ns) {
        esk_timer_start(shard->loop, &shard->segment_writer.timer, due_ns);
        return nullptr;
    }
    for (size_t i = 0; i < oldest->count; i++) {
        struct esk_deadline *next = esk_deadlines_at(oldest, i);
        if (is_worth_idle_checkpoint(ESK_CONTAINER(next, struct esk_partition, flush.oldest))) {
            shard->segment_writer.next_ns = now + IDLE_PAUSE_NS;
            return next;
        }
    }
    trim(shard, now >= idle_ns);
    return nullptr;
}

/* Returns a flush for the next partition whose checkpoint cleaning has requested, or nullptr. A
 * partition whose last entries are not yet durable stays first in the list, and the segment writer
 * is kicked again when they are durable. */
static struct eski_tail_flush *pick_requested(struct esk_log_shard *shard) {
    struct esk_link *link;
    while ((link = esk_list_first(&shard->segment_writer.checkpoint_requests)) != nullptr) {
        struct esk_partition *partition =
            ESK_CONTAINER(link, struct esk_partition, flush.checkpoint_requests);
        if (!eski_file_lock_allows(partition, ESKI_USE_FLUSH)) {
            return nullptr; /* Retry when that work is done. */
        }
        if (partition->durable_index < partition->applied_index) {
            make_durable(partition);
            return nullptr;
        }
        esk_list_remove(link);
        struct eski_tail_flush *flush =
            eski_tail_flush_create(partition, ESKI_TAIL_FLUSH_BYTES_MAX, true);
        if (flush != nullptr) {
            return flush;
        }
    }
    return nullptr;
}

/* Returns the pacing factor: 1 up to CHECKPOINT_FULLNESS, falling to 0 at URGENT_FULLNESS. */
static double slack(const struct esk_log_shard *shard) {
    double left = URGENT_FULLNESS - esk_journal_fullness(shard->journal);
    double share = left / (URGENT_FULLNESS - CHECKPOINT_FULLNESS);
    return share < 0 ? 0 : ESK_MIN(share, 1);
}

/* Returns whether a write needs space: either a local submit is queued, or a remote leader's append
 * was recently refused and will be resent. */
static bool is_room_awaited(const struct esk_log_shard *shard) {
    uint64_t refused_ns = shard->admission.refused_leader_ns;
    return eski_admission_awaits_room(shard) ||
           (refused_ns != 0 && esk_loop_now_ns(shard->loop) < refused_ns + REFUSED_NS);
}

/* Returns whether checkpoints would use up a journal that cannot grow before they free any of its
 * files. They then wait, and leave the room to the entries that delete data. */
static bool would_exhaust_journal(const struct esk_log_shard *shard) {
    size_t count = shard->segment_writer.oldest.count;
    return count > CHECKPOINTS_THAT_FIT && count > esk_journal_frames_left(shard->journal);
}

/* Returns the partition whose checkpoint is due. If none is, starts the timer for it where
 * needed. */
static struct esk_deadline *try_begin_checkpoint(struct esk_log_shard *shard) {
    struct esk_deadline *oldest = esk_deadlines_min(&shard->segment_writer.oldest);
    if (would_exhaust_journal(shard)) {
        esk_timer_start(shard->loop, &shard->segment_writer.timer,
                        esk_loop_now_ns(shard->loop) + RETRY_NS);
        return nullptr;
    }
    if (shard->stopping || is_room_awaited(shard) ||
        shard->admission.tail_bytes * 4 > shard->options.tail_bytes_max * 3) {
        return oldest;
    }
    double fullness = esk_journal_fullness(shard->journal);
    uint64_t now = esk_loop_now_ns(shard->loop);
    if (fullness < CHECKPOINT_FULLNESS) {
        return pick_idle_checkpoint(shard, now);
    }
    if (fullness >= URGENT_FULLNESS || now >= shard->segment_writer.next_ns) {
        shard->segment_writer.next_ns =
            now + (uint64_t)(slack(shard) * (double)CHECKPOINT_PAUSE_NS);
        return oldest;
    }
    esk_timer_start(shard->loop, &shard->segment_writer.timer, shard->segment_writer.next_ns);
    return nullptr;
}

/* Lets a large flush bypass the page cache if the partition's consumers are served from memory.
 * Without consumers, the page cache keeps the batches for one that starts later. */
static void choose_cache(struct eski_tail_flush *flush) {
    struct esk_partition *partition = flush->partition;
    uint64_t least = partition->shard->options.range_bytes_min;
    uint64_t bytes = 0;
    for (size_t i = 0; i < flush->run_count; i++) {
        bytes += flush->runs[i].bytes;
    }
    flush->is_large = least > 0 && bytes >= least && !partition->direct_write.has_relaxed_batches;
    if (flush->is_large && eski_partition_is_read(partition)) {
        flush->stage = eski_stage_take(partition);
    }
}

static void start_flush(struct esk_log_shard *shard) {
    struct eski_tail_flush *flush = nullptr;
    bool urgent = esk_journal_fullness(shard->journal) >= URGENT_FULLNESS &&
                  !eski_shard_relies_on_compression(shard);
    if (!urgent) {
        flush = pick_full(shard);
    }
    if (flush == nullptr && !urgent) {
        flush = pick_requested(shard);
    }
    if (flush == nullptr && shard->segment_writer.syncs_out < ESKI_SYNCS_OUT_MAX) {
        flush = pick_checkpoint(shard, try_begin_checkpoint(shard));
    }
    if (flush == nullptr) {
        flush = pick_full(shard);
    }
    if (flush != nullptr) {
        choose_cache(flush);
        shard->segment_writer.flushing = true;
        eski_tail_flush_start(flush, shard->writer, flush_done);
    }
}

/* --- Running checkpoints concurrently --- */

struct esk_executor *eski_segment_writer_syncers(struct esk_log_shard *shard) {
    struct eski_segment_writer *writer = &shard->segment_writer;
    if (writer->syncers == nullptr) {
        writer->syncers = esk_worker_create(shard->platform, "syncer", SYNCER_THREADS);
    }
    return writer->syncers;
}

static void sync_done(struct eski_job *job) {
    struct esk_log_shard *shard = job->shard;
    shard->segment_writer.syncs_out--;
    (void)eski_segment_writer_complete(ESK_CONTAINER(job, struct eski_tail_flush, job));
    eski_shard_advance(shard);
}

/* Returns how many checkpoints should now run beside the writer thread. */
static unsigned wanted_syncs(const struct esk_log_shard *shard) {
    size_t count = shard->segment_writer.oldest.count;
    double least = count >= MANY_PARTITIONS ? CHECKPOINT_FULLNESS : URGENT_FULLNESS;
    bool is_behind = esk_journal_fullness(shard->journal) >= least;
    if (is_room_awaited(shard) || (count >= FEW_PARTITIONS && is_behind)) {
        return ESKI_SYNCS_OUT_MAX;
    }
    return is_behind && eski_shard_relies_on_compression(shard) ? COMPRESSED_SYNCS_MAX : 0;
}

/* Starts a checkpoint on another thread, if it has little to write and needs no order with the jobs
 * of the writer thread. */
static bool try_start_sync(struct esk_partition *partition) {
    struct esk_log_shard *shard = partition->shard;
    struct eski_segment_writer *writer = &shard->segment_writer;
    bool is_suitable =
        partition->machine == nullptr && partition->tail.bytes < shard->options.tail_flush_bytes;
    struct eski_tail_flush *flush = nullptr;
    if (is_suitable) {
        flush = eski_tail_flush_create_concurrent(partition);
    }
    if (flush == nullptr) {
        return false;
    }
    leave_queue(flush);
    writer->syncs_out++;
    eski_tail_flush_start(flush, eski_segment_writer_syncers(shard), sync_done);
    return true;
}

/* Starts the checkpoints of the oldest partitions, up to the first that is left to the writer
 * thread. */
static void start_syncs(struct esk_log_shard *shard) {
    struct eski_segment_writer *writer = &shard->segment_writer;
    const unsigned wanted = wanted_syncs(shard);
    while (writer->syncs_out < wanted && writer->oldest.count > 1 &&
           try_start_sync(ESK_CONTAINER(esk_deadlines_min(&writer->oldest), struct esk_partition,
                                        flush.oldest))) {
    }
}

/* Starts the requested checkpoints, up to the first that is left to the writer thread. */
static void start_requested_syncs(struct esk_log_shard *shard) {
    struct eski_segment_writer *writer = &shard->segment_writer;
    struct esk_link *link;
    while (writer->syncs_out < ESKI_SYNCS_OUT_MAX &&
           (link = esk_list_first(&writer->checkpoint_requests)) != nullptr) {
        struct esk_partition *partition =
            ESK_CONTAINER(link, struct esk_partition, flush.checkpoint_requests);
        if (partition->durable_index < partition->applied_index ||
            (eski_partition_dirty(partition) && !try_start_sync(partition))) {
            return;
        }
        esk_list_remove(link);
    }
}

void eski_segment_writer_kick(struct esk_log_shard *shard) {
    if (shard->failed || shard->segment_writer.stuck || shard->journal == nullptr ||
        shard->closing || shard->flushes_end) {
        return;
    }
    if (!would_exhaust_journal(shard)) {
        start_syncs(shard);
    }
    if (shard->replicas.installs > 1) { /* Each offered snapshot needs a checkpoint first. */
        start_requested_syncs(shard);
    }
    if (!shard->segment_writer.flushing) {
        start_flush(shard);
    }
}

static void segment_writer_timer(struct esk_timer *timer) {
    struct esk_log_shard *shard = ESK_CONTAINER(timer, struct esk_log_shard, segment_writer.timer);
    shard->segment_writer.stuck = false;
    eski_shard_advance(shard);
}

void eski_segment_writer_init(struct esk_log_shard *shard) {
    esk_deadlines_init(&shard->segment_writer.oldest);
    esk_list_init(&shard->segment_writer.full);
    esk_list_init(&shard->segment_writer.checkpoint_requests);
    shard->segment_writer.trim_job = eski_shard_job(shard);
    shard->segment_writer.timer.run = segment_writer_timer;
}
