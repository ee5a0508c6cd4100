/* SPDX-License-Identifier: Apache-2.0 */
/* Writes large batches once instead of twice. The entries of a partition that receives many bytes
 * are held back. A worker writes their batches to the active segment as one range and syncs it.
 * Only then does the journal get the entries, each with a reference in place of its batch.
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

#include "base/min_max.h"
#include "base/mutation.h"
#include "model/record_batch.h"
#include "partition/log/flush/tail_flush_private.h"
#include "partition/log/write/batch_reference.h"
#include "platform/huge_page.h"

/* The most bytes in one direct write, because its first batch is acknowledged only after its last
 * is written. */
#define RANGE_BYTES_MAX (4u << 20)
/* A batch smaller than range_bytes_min divided by this value does not begin a direct write. */
#define RANGE_BATCHES_MAX 16
/* Direct writes are used only if a segment can hold this many times range_bytes_min, because a
 * segment roll costs several syncs that producers wait for. */
#define SEGMENT_RANGES_MIN 4
/* Replaces RANGE_BATCHES_MAX while the journal is congested. */
#define GATHERED_BATCHES_MAX 128
/* A congested journal's window is the size of its largest frame divided by this value. */
#define WINDOWS_PER_FRAME 8

void eski_direct_writer_init(struct eski_direct_writer *direct_writer, uint32_t frame_bytes_max) {
    esk_list_init(&direct_writer->queue);
    esk_list_init(&direct_writer->gathering);
    direct_writer->congestion.window_bytes = frame_bytes_max / WINDOWS_PER_FRAME;
}

static uint64_t now_ns(const struct esk_partition *partition) {
    return esk_loop_now_ns(partition->shard->loop);
}

static struct eski_pending_entry *pending_at(const struct esk_partition *partition,
                                             struct esk_link *link) {
    return link == NULL || link == &partition->pending
               ? NULL
               : ESK_CONTAINER(link, struct eski_pending_entry, link);
}

static struct eski_pending_entry *first_held(const struct esk_partition *partition) {
    return pending_at(partition, partition->direct_write.held);
}

static struct eski_pending_entry *next_pending(const struct eski_pending_entry *pending) {
    return pending_at(pending->partition, pending->link.next);
}

/* --- Passing entries to the journal --- */

static void to_journal(struct eski_pending_entry *pending) {
    struct eski_direct_write_state *direct_write = &pending->partition->direct_write;
    if (direct_write->held == &pending->link) {
        direct_write->held = next_pending(pending) == NULL ? NULL : pending->link.next;
    }
    direct_write->journal_bytes += pending->batch_bytes;
    eski_congestion_append(&pending->partition->shard->direct_writer.congestion,
                           pending->append.entry.payload.size, now_ns(pending->partition));
    /* The commit index ensures that recovery applies the segment's roll before a reference into
     * it. */
    if (pending->partition->replica != NULL) {
        pending->append.commit_index = pending->partition->commit_index;
    }
    eski_partition_append(pending->partition, &pending->append);
}

void eski_direct_writer_drain(struct esk_partition *partition) {
    esk_list_remove(&partition->direct_write.queue_link);
    while (partition->direct_write.held != NULL) {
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
        return NULL;
    }
    return direct_writer->stage_count > 0 ? direct_writer->stages[--direct_writer->stage_count]
                                          : esk_huge_page_create();
}

void eski_stage_return(struct eski_direct_writer *direct_writer, uint8_t *stage) {
    if (stage != NULL) {
        ESK_ASSERT(direct_writer->stage_count < ESKI_STAGES_MAX);
        direct_writer->stages[direct_writer->stage_count++] = stage;
    }
}

void eski_direct_writer_trim(struct eski_direct_writer *direct_writer) {
    while (direct_writer->stage_count > 0) {
        esk_huge_page_destroy(direct_writer->stages[--direct_writer->stage_count]);
    }
}

/* --- Starting and completing direct writes --- */

static void serve_queue(struct esk_mail *mail);

/* Queues the partition if it holds entries. The queue is served after the mails that have already
 * arrived, so that the batches of one loop iteration share a range. */
static void enqueue(struct esk_partition *partition) {
    struct eski_direct_writer *direct_writer = &partition->shard->direct_writer;
    struct eski_direct_write_state *direct_write = &partition->direct_write;
    if (direct_write->held != NULL && !direct_write->out &&
        esk_list_empty(&direct_write->queue_link)) {
        esk_list_append(&direct_writer->queue, &direct_write->queue_link);
    }
    if (!direct_writer->posted && !esk_list_empty(&direct_writer->queue) &&
        direct_writer->out < ESKI_RANGES_OUT_MAX) {
        direct_writer->posted = true;
        direct_writer->mail.run = serve_queue;
        esk_post(&partition->shard->loop->executor, &direct_writer->mail);
    }
}

static void range_done(struct esk_mail *mail) {
    struct eski_tail_flush *flush = eski_tail_flush_of_mail(mail);
    struct esk_partition *partition = flush->partition;
    struct esk_log_shard *shard = partition->shard;
    uint64_t reference_index = flush->reference_index;
    ESK_ASSERT(partition->direct_write.out);
    partition->direct_write.out = false;
    shard->direct_writer.out--;
    eski_segment_writer_resume_removals(partition);
    if (ESK_MUTATED(RANGE_WITHOUT_ROOM_COUNTS) && flush->err == ESK_ERR_NO_SPACE) {
        flush->err = ESK_OK;
    }
    if (eski_segment_writer_complete(flush) != ESK_OK && !shard->failed) {
        ESK_REACHED(RANGE_GIVEN_UP);
        eski_direct_writer_drain(partition);
    }
    struct eski_pending_entry *pending;
    while (!shard->failed && (pending = first_held(partition)) != NULL &&
           pending->entry.entry.index <= reference_index) {
        ESK_REACHED(BATCH_PLACED);
        make_reference(pending, eski_active_segment(partition));
        to_journal(pending);
    }
    enqueue(partition);
    eski_partition_release(partition);
    eski_shard_advance(shard);
}

static void start_range(struct esk_partition *partition, const struct eski_pending_entry *last) {
    struct esk_log_shard *shard = partition->shard;
    if (shard->direct_writer.workers == NULL) {
        shard->direct_writer.workers =
            esk_worker_create(shard->platform, "direct writer", ESKI_RANGES_OUT_MAX);
    }
    partition->direct_write.out = true;
    partition->direct_write.held_ns = now_ns(partition);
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
    while ((*bytes < RANGE_BYTES_MAX || *bytes < partition->shard->options.range_bytes_min) &&
           (next = next_pending(last)) != NULL && next->batch_bytes > 0) {
        last = next;
        *bytes += last->batch_bytes;
    }
    return last;
}

/* Returns whether the partition should gather a direct write while its batches would otherwise
 * queue for the journal. */
static bool should_gather(const struct esk_partition *partition) {
    return now_ns(partition) < partition->direct_write.inflow.high_until_ns &&
           eski_congestion_is_full(&partition->shard->direct_writer.congestion, now_ns(partition));
}

/* Starts a direct write of the held entries, or passes them to the journal. If entries stay held
 * without a direct write, the journal is writing other entries, and the partition is queued again
 * when one of those is durable. */
static void write_held_entries(struct esk_partition *partition) {
    struct eski_direct_write_state *direct_write = &partition->direct_write;
    uint64_t least = partition->shard->options.range_bytes_min;
    while (direct_write->held != NULL) {
        if (first_held(partition)->batch_bytes == 0) {
            to_journal(first_held(partition));
            continue;
        }
        uint64_t bytes;
        const struct eski_pending_entry *last = select_range(partition, &bytes);
        if (bytes < least && next_pending(last) == NULL && direct_write->journal_bytes >= least) {
            return; /* More batches are likely to arrive while the journal is writing. */
        }
        if (bytes < least && next_pending(last) == NULL && should_gather(partition) &&
            now_ns(partition) < direct_write->held_ns + ESKI_GATHER_NS) {
            esk_list_append(&partition->shard->direct_writer.gathering, &direct_write->queue_link);
            return;
        }
        bool is_wanted =
            bytes >= least && !partition->shard->segment_writer.stuck && !partition->is_repairing;
        direct_write->needs_index = is_wanted && !eski_partition_is_indexed(partition);
        if (is_wanted && !direct_write->needs_index &&
            (!partition->flush.is_running || ESK_MUTATED(RANGE_BESIDE_MOVE))) {
            if (is_caught_up(partition)) {
                start_range(partition, last);
            }
            /* With several replicas, do not wait: committing the earlier entries may need the held
             * ones. */
            if (direct_write->out || partition->replica == NULL) {
                return;
            }
        }
        while (first_held(partition) != next_pending(last)) {
            to_journal(first_held(partition));
        }
    }
}

static void serve_queue(struct esk_mail *mail) {
    struct esk_log_shard *shard = ESK_CONTAINER(mail, struct esk_log_shard, direct_writer.mail);
    struct esk_link *link;
    shard->direct_writer.posted = false;
    while (!shard->failed && shard->direct_writer.out < ESKI_RANGES_OUT_MAX &&
           (link = esk_list_first(&shard->direct_writer.queue)) != NULL) {
        esk_list_remove(link);
        write_held_entries(ESK_CONTAINER(link, struct esk_partition, direct_write.queue_link));
    }
    eski_shard_step_stop(shard);
}

static bool may_begin_range(const struct eski_pending_entry *pending) {
    const struct esk_partition *partition = pending->partition;
    const struct eski_direct_write_state *direct_write = &partition->direct_write;
    uint64_t least = partition->shard->options.range_bytes_min;
    uint64_t bytes = pending->batch_bytes;
    bool is_large =
        bytes * RANGE_BATCHES_MAX >= least && direct_write->journal_bytes + bytes >= least;
    return least > 0 && eski_is_serving(partition) &&
           (is_large || (bytes * GATHERED_BATCHES_MAX >= least && should_gather(partition))) &&
           eski_active_segment(partition)->limit_bytes >= SEGMENT_RANGES_MIN * least &&
           !partition->shard->stopping && !eski_is_removed(partition);
}

void eski_direct_writer_take(struct eski_pending_entry *pending) {
    struct eski_direct_write_state *direct_write = &pending->partition->direct_write;
    eski_inflow_add(&direct_write->inflow, pending->batch_bytes,
                    pending->partition->shard->options.range_bytes_min, now_ns(pending->partition));
    if (direct_write->held == NULL && !may_begin_range(pending)) {
        to_journal(pending);
        return;
    }
    if (direct_write->held == NULL) {
        direct_write->held = &pending->link;
        direct_write->held_ns = now_ns(pending->partition);
    }
    enqueue(pending->partition);
}

void eski_direct_writer_on_durable(struct eski_pending_entry *pending) {
    struct eski_direct_writer *direct_writer = &pending->partition->shard->direct_writer;
    eski_congestion_complete(&direct_writer->congestion, pending->append.entry.payload.size,
                             now_ns(pending->partition));
    for (struct esk_link *link; (link = esk_list_first(&direct_writer->gathering)) != NULL;) {
        esk_list_remove(link);
        esk_list_append(&direct_writer->queue, link);
    }
    pending->partition->direct_write.journal_bytes -= pending->batch_bytes;
    if (pending->reference != NULL) {
        esk_block_release(pending->reference);
        pending->reference = NULL;
        eski_tail_drop_direct_writes(pending->partition);
    }
    enqueue(pending->partition);
}

void eski_direct_writer_cut(struct esk_partition *partition, uint64_t index) {
    ESK_ASSERT(!partition->direct_write.out || eski_is_removed(partition));
    const struct eski_pending_entry *pending = pending_at(partition, partition->unapplied);
    eski_direct_writer_drain(partition);
    while (pending != NULL && pending->batch_bytes > 0 && pending->entry.entry.index < index) {
        pending = next_pending(pending);
    }
    if (pending != NULL && pending->batch_bytes > 0 &&
        pending->position < eski_active_segment(partition)->direct_end &&
        !ESK_MUTATED(CUT_RANGE_COUNTS)) {
        ESK_REACHED(RANGE_REPLACED);
        eski_active_segment(partition)->direct_end = pending->position;
    }
    partition->direct_write.cut_index = index;
}
