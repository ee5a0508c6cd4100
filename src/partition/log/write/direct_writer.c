/* SPDX-License-Identifier: Apache-2.0 */
/* Writes large batches once instead of twice. The entries of a partition that receives many bytes
 * are held back. A worker writes their batches to the active segment as one range and syncs it.
 * Only then does the journal get the entries, each with a reference in place of its batch. The
 * terms are defined in direct_writer.h.
 *
 * The journal writes in order, so its queue has a window too. While that is full, the topics that
 * receive the most hold their entries and take turns (flow_queue.h). A partition that gathers
 * enough meanwhile makes a direct write, which spares a slow disk half of the bytes. If the
 * records compress well, a compressed journal does that with fewer operations
 * (platform/disk_compression.h).
 *
 * Invariants:
 * - A reference in the journal proves that its batch and all earlier batches are durable in
 *   segments, including the directory entries. Recovery ignores bytes that have no reference.
 * - A direct write is a tail flush (tail_flush.c), so a partition's files have one writer at a
 *   time.
 * - Entries reach the journal in index order.
 * - A batch has the same position in its segment on either path. So held entries can always fall
 *   back to the journal: when they are too small, when the segment writer is flushing the
 *   partition, or when the direct write finds no space.
 * - With several replicas, directly written entries may be truncated. Their bytes are overwritten
 *   only after the journal has durably dropped its references to them. */
#include "partition/log/log.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"
#include "model/record_batch.h"
#include "partition/log/flush/tail_flush_private.h"
#include "partition/log/name.h"
#include "partition/log/write/batch_reference.h"
#include "platform/disk_load.h"
#include "platform/disk_scheduler.h"
#include "platform/disk_window.h"
#include "platform/huge_page.h"

/* The most bytes in one direct write, because its first batch is acknowledged only after its last
 * is written. */
#define RANGE_BYTES_MAX (4u << 20)
/* A batch smaller than range_bytes_min divided by this value does not begin a direct write. Many
 * small producers of one partition would otherwise wait for two syncs instead of one. */
#define RANGE_BATCHES_MAX 16
/* Direct writes are used only if a segment can hold this many times range_bytes_min, because a
 * segment roll costs several syncs that producers wait for. */
#define SEGMENT_RANGES_MIN 4
/* A topic whose backlog in one shard exceeds this many of the disk scheduler's units (1.5 MiB) has
 * bulk producers, for the next second. */
#define BULK_BACKLOG_UNITS 6
/* The least window of the journal while a thread for direct writes is idle: 1 MiB. */
#define IDLE_THREAD_UNITS 4
/* A tail of this many times tail_flush_bytes (4 MiB) shows that the segment writer is behind. A
 * producer whose batches grow would otherwise stay far below a slow disk's bandwidth. */
#define LAGGING_TAIL_FLUSHES 8
/* With more partitions that hold entries, each waits for several direct writes of others. */
#define MANY_HOLDING (2 * ESKI_RANGES_OUT_MAX)
/* A compressed journal that is fuller shows the same of all partitions together. */
#define COMPRESSED_FULLNESS_MAX 0.75
#define LATENESS_TIMER_NS (5 * ESK_NS_PER_MS)

void eski_direct_writer_init(struct eski_direct_writer *direct_writer, uint64_t allowance_bytes) {
    esk_list_init(&direct_writer->queue);
    eski_flow_queue_init(&direct_writer->journal_turns, allowance_bytes);
    eski_flow_queue_init(&direct_writer->range_turns, 0);
}

void eski_direct_writer_fini(struct eski_direct_writer *direct_writer) {
    eski_direct_writer_trim(direct_writer);
    eski_flow_queue_fini(&direct_writer->journal_turns);
    eski_flow_queue_fini(&direct_writer->range_turns);
}

uint64_t eski_disk_window_bytes(const struct esk_log_shard *shard) {
    return esk_disk_window_bytes(shard->options.storage->scheduler);
}

static struct esk_disk_load *load_of(const struct esk_log_shard *shard) {
    return esk_disk_load_of(shard->options.storage->scheduler);
}

bool eski_shard_relies_on_compression(const struct esk_log_shard *shard) {
    return load_of(shard)->compression.is_on &&
           esk_journal_fullness(shard->journal) < COMPRESSED_FULLNESS_MAX;
}

uint64_t eski_topic_flow(struct esk_partition *partition) {
    if (partition->direct_write.topic_flow == 0) {
        const char *topic = eski_partition_name(partition->shard, partition->group_id).topic;
        partition->direct_write.topic_flow = esk_hash64(topic, strlen(topic)) | 1;
    }
    return partition->direct_write.topic_flow;
}

static struct eski_pending_entry *pending_at(const struct esk_partition *partition,
                                             struct esk_link *link) {
    return link == nullptr || link == &partition->pending
               ? nullptr
               : ESK_CONTAINER(link, struct eski_pending_entry, link);
}

static struct eski_pending_entry *first_held(const struct esk_partition *partition) {
    return pending_at(partition, partition->direct_write.held);
}

static struct eski_pending_entry *next_pending(const struct eski_pending_entry *pending) {
    return pending_at(pending->partition, pending->link.next);
}

/* Returns whether the entry may stay unflushed until the journal's next periodic sync. Such an
 * entry takes no part of the window, gets no direct write, and nothing waits until it is durable.
 */
static bool is_relaxed(const struct eski_pending_entry *pending) {
    return !pending->append.strict &&
           pending->partition->shard->options.journal.flush_every_records != 1;
}

/* Returns whether the entry waits only for the held entries before it. */
static bool passes_freely(const struct eski_pending_entry *pending) {
    return pending->batch_bytes == 0 || is_relaxed(pending);
}

/* --- Passing entries to the journal --- */

/* The journal's window shrinks when its writes are slow, so that more batches are written only
 * once. While the direct writes leave a thread idle and the disk can write the load twice, a small
 * window would only keep a backlog alive. */
static bool journal_has_room(const struct esk_log_shard *shard) {
    const struct esk_disk_scheduler *scheduler = shard->options.storage->scheduler;
    uint64_t most = esk_disk_journal_window_bytes(scheduler);
    if (shard->options.range_bytes_min == 0) { /* A smaller window would only cost operations. */
        most = eski_disk_window_bytes(shard) / ESK_JOURNAL_WINDOW_DIVISOR;
    } else if (shard->direct_writer.out < ESKI_RANGES_OUT_MAX &&
               !esk_disk_load_needs_single_writes(load_of(shard), esk_loop_now_ns(shard->loop))) {
        most = ESK_MAX(most, IDLE_THREAD_UNITS * (uint64_t)esk_disk_sizes(scheduler).unit_bytes);
    }
    return shard->direct_writer.journal_bytes < most;
}

/* Returns true, and charges the topic, if the journal may have the entry now. */
static bool try_enter_journal(const struct eski_pending_entry *pending, bool has_turn) {
    struct esk_partition *partition = pending->partition;
    struct eski_flow_queue *turns = &partition->shard->direct_writer.journal_turns;
    if (journal_has_room(partition->shard) &&
        (has_turn || eski_flow_queue_first(turns) == nullptr)) {
        eski_flow_charge(turns, eski_topic_flow(partition), pending->batch_bytes);
        return true;
    }
    return eski_flow_try_pass(turns, eski_topic_flow(partition), pending->batch_bytes);
}

static void to_journal(struct eski_pending_entry *pending) {
    struct eski_direct_writer *direct_writer = &pending->partition->shard->direct_writer;
    struct eski_direct_write_state *direct_write = &pending->partition->direct_write;
    if (direct_write->held == &pending->link) {
        direct_write->held = next_pending(pending) == nullptr ? nullptr : pending->link.next;
        direct_writer->own_held_bytes -= pending->is_own ? pending->batch_bytes : 0;
        direct_writer->holding_count -= direct_write->held == nullptr;
        eski_admission_wake(pending->partition->shard);
    }
    if (is_relaxed(pending)) {
        direct_write->relaxed_index = pending->append.entry.index;
    } else {
        direct_write->journal_bytes += pending->batch_bytes;
        direct_writer->journal_bytes += pending->append.entry.payload.size;
    }
    /* The commit index ensures that recovery applies the segment's roll before a reference into
     * it. */
    if (pending->partition->replica != nullptr) {
        pending->append.commit_index = pending->partition->commit_index;
    }
    eski_partition_append(pending->partition, &pending->append);
}

void eski_direct_writer_drain(struct esk_partition *partition) {
    esk_list_remove(&partition->direct_write.queue_link);
    while (partition->direct_write.held != nullptr) {
        to_journal(first_held(partition));
    }
}

static void make_reference(struct eski_pending_entry *pending, const struct eski_segment *segment) {
    const struct esk_slice payload = pending->entry.entry.payload;
    const uint8_t *behind = payload.data + pending->batch_bytes;
    uint64_t last_block = segment->direct_end - segment->direct_end % ESK_FILE_ALIGNMENT;
    uint64_t end = pending->position + pending->batch_bytes;
    uint64_t edge = end > last_block ? end - last_block : 0;
    edge = ESK_MIN(edge, pending->batch_bytes);
    pending->reference = eski_batch_reference_encode(&(struct eski_batch_reference){
        .kind = pending->entry.entry.kind,
        .segment_offset = segment->base_offset,
        .position = pending->position,
        .edge = esk_slice(behind - edge, edge),
        .head = esk_slice(payload.data, ESK_BATCH_HEADER_BYTES),
        .trailer = esk_slice(behind, payload.size - pending->batch_bytes),
    });
    pending->append.entry.kind = ESK_ENTRY_BATCH_REFERENCE;
    pending->append.entry.payload = esk_slice(pending->reference->data, pending->reference->size);
    esk_counter_add(&pending->partition->shard->metrics.direct_bytes, pending->batch_bytes);
}

/* --- Choosing between cached and uncached writes --- */

uint8_t *eski_stage_take(struct esk_partition *partition) {
    struct eski_direct_writer *direct_writer = &partition->shard->direct_writer;
    if (eski_partition_has_lagging_reader(partition)) {
        return nullptr;
    }
    if (direct_writer->stage_count == 0) {
        return esk_huge_page_create();
    }
    uint8_t *stage = direct_writer->stages[--direct_writer->stage_count];
    ESK_UNPOISON(stage, ESK_HUGE_PAGE_BYTES);
    return stage;
}

void eski_stage_return(struct eski_direct_writer *direct_writer, uint8_t *stage) {
    if (stage != nullptr) {
        ESK_ASSERT(direct_writer->stage_count < ESKI_STAGES_MAX);
        ESK_POISON(stage, ESK_HUGE_PAGE_BYTES);
        direct_writer->stages[direct_writer->stage_count++] = stage;
    }
}

void eski_direct_writer_trim(struct eski_direct_writer *direct_writer) {
    while (direct_writer->stage_count > 0) {
        esk_huge_page_destroy(direct_writer->stages[--direct_writer->stage_count]);
    }
}

/* --- Starting and completing direct writes --- */

static void serve_queue(struct eski_job *job);

/* Returns the link of the next partition that can go on, or nullptr. Sets *turns to the flow queue
 * whose turn it has, or to nullptr. */
static struct esk_link *next_to_serve(struct esk_log_shard *shard, struct eski_flow_queue **turns) {
    struct eski_direct_writer *direct_writer = &shard->direct_writer;
    struct esk_link *link = esk_list_first(&direct_writer->queue);
    *turns = nullptr;
    if (link == nullptr && direct_writer->out < ESKI_RANGES_OUT_MAX) {
        *turns = &direct_writer->range_turns;
        link = eski_flow_queue_first(*turns);
    }
    if (link == nullptr && journal_has_room(shard)) {
        *turns = &direct_writer->journal_turns;
        link = eski_flow_queue_first(*turns);
    }
    return link;
}

/* Queues the partition if it holds entries. The queue is served after the mails that have already
 * arrived, so that the batches of one loop iteration share a range. */
static void enqueue(struct esk_partition *partition) {
    struct eski_direct_writer *direct_writer = &partition->shard->direct_writer;
    struct eski_direct_write_state *direct_write = &partition->direct_write;
    if (direct_write->held != nullptr && !eski_file_lock_has(partition, ESKI_USE_DIRECT_WRITE) &&
        esk_list_empty(&direct_write->queue_link)) {
        esk_list_append(&direct_writer->queue, &direct_write->queue_link);
    }
    struct eski_flow_queue *turns;
    if (!direct_writer->posted && direct_writer->holding_count > 0 &&
        next_to_serve(partition->shard, &turns) != nullptr) {
        direct_writer->posted = true;
        direct_writer->job = eski_shard_job(partition->shard);
        eski_job_defer(&direct_writer->job, serve_queue);
    }
}

static void range_done(struct eski_job *job) {
    struct eski_tail_flush *flush = ESK_CONTAINER(job, struct eski_tail_flush, job);
    struct esk_partition *partition = flush->partition;
    struct esk_log_shard *shard = partition->shard;
    uint64_t reference_index = flush->reference_index;
    shard->direct_writer.out--;
    if (ESK_MUTATED(RANGE_WITHOUT_ROOM_COUNTS) && flush->err == ESK_ERR_NO_SPACE) {
        flush->err = ESK_OK;
    }
    if (eski_segment_writer_complete(flush) != ESK_OK && !shard->failed) {
        ESK_REACHED(RANGE_GIVEN_UP);
        eski_direct_writer_drain(partition);
    }
    struct eski_pending_entry *pending;
    while (!shard->failed && (pending = first_held(partition)) != nullptr &&
           pending->entry.entry.index <= reference_index) {
        ESK_REACHED(BATCH_PLACED);
        make_reference(pending, eski_active_segment(partition));
        to_journal(pending);
    }
    enqueue(partition);
    eski_shard_advance(shard);
}

static void start_range(struct esk_partition *partition, const struct eski_pending_entry *last) {
    struct esk_log_shard *shard = partition->shard;
    if (shard->direct_writer.workers == nullptr) {
        shard->direct_writer.workers =
            esk_worker_create(shard->platform, "direct writer", ESKI_RANGES_OUT_MAX);
    }
    shard->direct_writer.out++;
    struct eski_tail_flush *flush = eski_tail_flush_create_range(partition, last);
    flush->is_large = true;
    flush->stage = eski_stage_take(partition);
    eski_tail_flush_start(flush, shard->direct_writer.workers, range_done);
}

/* --- Deciding which held entries get a direct write --- */

/* Returns whether the held batches belong to the active segment and the whole tail can be written
 * before them. This ensures that a segment file is created only after its roll entry is durable. */
static bool is_caught_up(const struct esk_partition *partition) {
    const struct eski_pending_entry *pending = pending_at(partition, partition->unapplied);
    for (; pending != first_held(partition); pending = next_pending(pending)) {
        if (pending->batch_bytes == 0 && !ESK_MUTATED(RANGE_BEFORE_ROLL)) {
            return false;
        }
    }
    return partition->durable_index >= partition->applied_index &&
           partition->durable_index >= partition->direct_write.cut_index;
}

/* Returns the last held entry that fits in one direct write, and sets *bytes to that write's
 * size. */
static struct eski_pending_entry *select_range(const struct esk_partition *partition,
                                               uint64_t *bytes) {
    struct eski_pending_entry *last = first_held(partition);
    struct eski_pending_entry *next;
    *bytes = last->batch_bytes;
    uint64_t most = ESK_MIN(eski_disk_window_bytes(partition->shard), RANGE_BYTES_MAX);
    if (esk_disk_load_favours_latency(load_of(partition->shard),
                                      esk_loop_now_ns(partition->shard->loop))) {
        most = RANGE_BYTES_MAX; /* The window would split a producer's requests in flight. */
    }
    while ((*bytes < most || *bytes < partition->shard->options.range_bytes_min) &&
           (next = next_pending(last)) != nullptr && !passes_freely(next)) {
        last = next;
        *bytes += last->batch_bytes;
    }
    return last;
}

static struct eski_topic_backlog *backlog_of(struct esk_partition *partition) {
    return &partition->shard->direct_writer
                .backlogs[eski_topic_flow(partition) % ESKI_BACKLOG_SLOTS];
}

/* While all threads are busy, a bulk producer's batches gather instead of being written twice. */
static bool should_gather(struct esk_partition *partition) {
    return partition->shard->direct_writer.out == ESKI_RANGES_OUT_MAX &&
           esk_loop_now_ns(partition->shard->loop) < backlog_of(partition)->bulk_until_ns &&
           !eski_shard_relies_on_compression(partition->shard);
}

static bool allows_ranges(const struct esk_partition *partition) {
    uint64_t least = partition->shard->options.range_bytes_min;
    return least > 0 && partition->direct_write.lone_roll_offset == 0 &&
           partition->durable_index >= partition->direct_write.relaxed_index &&
           eski_active_segment(partition)->limit_bytes >= SEGMENT_RANGES_MIN * least;
}

/* Returns whether the partition's batches are written twice up to the disk's break-even size,
 * because the journal alone answers sooner. */
static bool prefers_journal(const struct esk_partition *partition) {
    const struct esk_log_shard *shard = partition->shard;
    return shard->options.adapts_range_bytes &&
           (esk_disk_load_favours_latency(load_of(shard), esk_loop_now_ns(shard->loop)) ||
            eski_shard_relies_on_compression(shard)) &&
           partition->tail.bytes < LAGGING_TAIL_FLUSHES * shard->options.tail_flush_bytes;
}

/* The batches that the journal is writing count too, but not references: a small remainder that
 * follows a direct write joins its references, and so is acknowledged with them. */
static bool is_worth_a_range(const struct esk_partition *partition, uint64_t bytes) {
    const struct esk_log_shard *shard = partition->shard;
    uint64_t journal_bytes =
        ESK_MIN(partition->direct_write.journal_bytes, shard->direct_writer.journal_bytes);
    return bytes >= shard->options.range_bytes_min &&
           (!prefers_journal(partition) ||
            bytes + journal_bytes >= esk_disk_load_break_even_bytes(load_of(shard)));
}

/* Starts a direct write of the held entries, or passes them to the journal. `turns` is the queue
 * whose turn the partition has, or nullptr. If entries stay held outside of a queue, the journal is
 * writing other entries, and the partition is queued again when one of those is durable. */
static void write_held_entries(struct esk_partition *partition, struct eski_flow_queue *turns) {
    struct eski_direct_writer *direct_writer = &partition->shard->direct_writer;
    struct eski_direct_write_state *direct_write = &partition->direct_write;
    uint64_t least = partition->shard->options.range_bytes_min;
    while (direct_write->held != nullptr) {
        if (passes_freely(first_held(partition))) {
            to_journal(first_held(partition));
            continue;
        }
        if (should_gather(partition)) {
            eski_flow_wait(&direct_writer->range_turns, eski_topic_flow(partition),
                           &direct_write->queue_link);
            return;
        }
        uint64_t bytes;
        const struct eski_pending_entry *last = select_range(partition, &bytes);
        if (bytes < least && next_pending(last) == nullptr &&
            direct_write->journal_bytes >= least && !prefers_journal(partition)) {
            return; /* More batches are likely to arrive while the journal is writing. */
        }
        bool is_wanted = is_worth_a_range(partition, bytes) && allows_ranges(partition) &&
                         !partition->shard->segment_writer.stuck &&
                         !eski_file_lock_has(partition, ESKI_USE_REPAIR);
        direct_write->needs_index = is_wanted && !eski_partition_is_indexed(partition);
        direct_write->needs_files = is_wanted && !direct_write->needs_index &&
                                    eski_file_lock_has(partition, ESKI_USE_FLUSH);
        if (is_wanted && !direct_write->needs_index &&
            (eski_file_lock_allows(partition, ESKI_USE_DIRECT_WRITE) ||
             ESK_MUTATED(RANGE_BESIDE_MOVE))) {
            if (turns != &direct_writer->range_turns) {
                eski_flow_wait(&direct_writer->range_turns, eski_topic_flow(partition),
                               &direct_write->queue_link);
                return;
            }
            if (is_caught_up(partition)) {
                eski_flow_charge(turns, eski_topic_flow(partition), bytes);
                start_range(partition, last);
            }
            /* With several replicas, do not wait: committing the earlier entries may need the held
             * ones. */
            if (eski_file_lock_has(partition, ESKI_USE_DIRECT_WRITE) ||
                partition->replica == nullptr) {
                return;
            }
        }
        while (first_held(partition) != next_pending(last)) {
            if (!try_enter_journal(first_held(partition), turns != nullptr)) {
                ESK_REACHED(JOURNAL_WINDOW_FULL);
                eski_flow_wait(&direct_writer->journal_turns, eski_topic_flow(partition),
                               &direct_write->queue_link);
                return;
            }
            to_journal(first_held(partition));
        }
    }
}

static void serve_queue(struct eski_job *job) {
    struct esk_log_shard *shard = job->shard;
    struct eski_flow_queue *turns;
    struct esk_link *link;
    shard->direct_writer.posted = false;
    while (!shard->failed && (link = next_to_serve(shard, &turns)) != nullptr) {
        esk_list_remove(link);
        write_held_entries(ESK_CONTAINER(link, struct esk_partition, direct_write.queue_link),
                           turns);
    }
}

/* Returns whether no direct write should begin, because the disk would spend the second flush's
 * time idle. */
static bool is_light_for_fast_disk(const struct esk_log_shard *shard) {
    return shard->options.adapts_range_bytes &&
           esk_disk_load_is_fast_and_light(load_of(shard), esk_loop_now_ns(shard->loop));
}

static bool must_hold(const struct eski_pending_entry *pending) {
    struct esk_partition *partition = pending->partition;
    uint64_t least = partition->shard->options.range_bytes_min;
    uint64_t bytes = pending->batch_bytes;
    if (passes_freely(pending) || !eski_is_serving(partition) || partition->shard->stopping) {
        return false;
    }
    bool is_large = !is_light_for_fast_disk(partition->shard) &&
                    bytes * RANGE_BATCHES_MAX >= least &&
                    partition->direct_write.journal_bytes + bytes >= least;
    if (prefers_journal(partition)) { /* Batches that arrive together must stay together. */
        is_large =
            bytes * RANGE_BATCHES_MAX >= esk_disk_load_break_even_bytes(load_of(partition->shard));
    }
    return ((is_large || should_gather(partition)) && allows_ranges(partition)) ||
           !try_enter_journal(pending, false);
}

static void set_backlog(struct esk_log_shard *shard, uint64_t bytes) {
    esk_disk_load_note_backlog(load_of(shard), shard->direct_writer.backlog_bytes, bytes,
                               esk_loop_now_ns(shard->loop));
    shard->direct_writer.backlog_bytes = bytes;
}

static void report_lateness(struct esk_timer *timer) {
    struct esk_log_shard *shard =
        ESK_CONTAINER(timer, struct esk_log_shard, direct_writer.lateness_timer);
    esk_disk_throttle_note_timer(&load_of(shard)->throttle,
                                 esk_loop_now_ns(shard->loop) -
                                     shard->direct_writer.lateness_due_ns);
    shard->direct_writer.lateness_due_ns = 0;
}

/* Lets a timer show whether slow flushes are due to the disk or to the processor. */
static void measure_lateness(struct esk_log_shard *shard, uint64_t now_ns) {
    struct eski_direct_writer *direct_writer = &shard->direct_writer;
    if (direct_writer->lateness_due_ns == 0 && load_of(shard)->throttle.wants_timers &&
        !shard->stopping) {
        direct_writer->lateness_due_ns = now_ns + LATENESS_TIMER_NS;
        direct_writer->lateness_timer.run = report_lateness;
        esk_timer_start(shard->loop, &direct_writer->lateness_timer,
                        direct_writer->lateness_due_ns);
    }
}

static void report_batch(const struct eski_pending_entry *pending) {
    struct esk_log_shard *shard = pending->partition->shard;
    struct esk_disk_scheduler *scheduler = shard->options.storage->scheduler;
    struct eski_topic_backlog *backlog = backlog_of(pending->partition);
    uint64_t now_ns = esk_loop_now_ns(shard->loop);
    set_backlog(shard, shard->direct_writer.backlog_bytes + pending->batch_bytes);
    backlog->bytes += pending->batch_bytes;
    if (backlog->bytes > BULK_BACKLOG_UNITS * (uint64_t)esk_disk_sizes(scheduler).unit_bytes) {
        ESK_REACHED(BULK_PRODUCER);
        backlog->bulk_until_ns = now_ns + ESK_NS_PER_S;
    }
    esk_disk_report_batch(scheduler, now_ns < backlog->bulk_until_ns, now_ns);
    measure_lateness(shard, now_ns);
}

void eski_direct_writer_take(struct eski_pending_entry *pending) {
    if (pending->batch_bytes > 0) {
        report_batch(pending);
        pending->partition->direct_write.has_relaxed_batches = is_relaxed(pending);
    }
    struct esk_log_shard *shard = pending->partition->shard;
    struct eski_direct_write_state *direct_write = &pending->partition->direct_write;
    if (direct_write->held == nullptr && !must_hold(pending)) {
        direct_write->needs_files = false;
        to_journal(pending);
        return;
    }
    if (direct_write->held == nullptr) {
        direct_write->held = &pending->link;
        if (++shard->direct_writer.holding_count > MANY_HOLDING) {
            load_of(shard)->compression.has_many_waiting = true;
        }
    }
    pending->is_own = eski_is_leading(pending->partition);
    shard->direct_writer.own_held_bytes += pending->is_own ? pending->batch_bytes : 0;
    enqueue(pending->partition);
}

void eski_direct_writer_on_durable(struct eski_pending_entry *pending) {
    struct esk_log_shard *shard = pending->partition->shard;
    if (!is_relaxed(pending)) {
        shard->direct_writer.journal_bytes -= pending->append.entry.payload.size;
        pending->partition->direct_write.journal_bytes -= pending->batch_bytes;
    }
    if (pending->batch_bytes > 0) {
        set_backlog(shard, shard->direct_writer.backlog_bytes - pending->batch_bytes);
        backlog_of(pending->partition)->bytes -= pending->batch_bytes;
    }
    if (pending->reference != nullptr) {
        esk_block_release(pending->reference);
        pending->reference = nullptr;
        eski_tail_drop_direct_writes(pending->partition);
    }
    enqueue(pending->partition);
}

void eski_direct_writer_cut(struct esk_partition *partition, uint64_t index) {
    ESK_ASSERT(!eski_file_lock_has(partition, ESKI_USE_DIRECT_WRITE) || eski_is_removed(partition));
    const struct eski_pending_entry *pending = pending_at(partition, partition->unapplied);
    eski_direct_writer_drain(partition);
    while (pending != nullptr && pending->batch_bytes > 0 && pending->entry.entry.index < index) {
        pending = next_pending(pending);
    }
    if (pending != nullptr && pending->batch_bytes > 0 &&
        pending->position < eski_active_segment(partition)->direct_end &&
        !ESK_MUTATED(CUT_RANGE_COUNTS)) {
        ESK_REACHED(RANGE_REPLACED);
        eski_active_segment(partition)->direct_end = pending->position;
    }
    partition->direct_write.cut_index = index;
}
