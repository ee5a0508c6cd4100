/* SPDX-License-Identifier: Apache-2.0 */
/* Plans the restore of one Raft group; see restore_plan.h.
 *
 * Two batches with the same offset and leader epoch are the same batch, and their logs agree up to
 * there (Raft thesis, 3.5). Where two logs conflict, the one with the later last term wins, as in
 * an election. A superseded batch is never taken over. It may be deleted if its replica is intact
 * and had not committed it, because it was then never acknowledged.
 *
 * Pieces come only from segments that were never compacted, and fill only such segments. A mixture
 * of two compactions could keep a value without its tombstone. */
#include "broker/cluster/copies/restore_plan.h"

#include "base/min_max.h"

/* An accepted loss raises the term by at least this much. */
#define GIVEN_UP_TERMS 1000
/* The epoch of offsets that are compacted or in tiered storage, and so were committed. */
#define ANY_EPOCH 0

struct span {
    uint64_t start_offset, end_offset, epoch;
};

/* NOLINTBEGIN(bugprone-macro-parentheses): `item` is declared here. */
#define EACH_IN(type, item, buffer)                                                                \
    for (const type *item = (const void *)(buffer)->data;                                          \
         item != nullptr && (const uint8_t *)item < (buffer)->data + (buffer)->size; item++)
/* NOLINTEND(bugprone-macro-parentheses) */

static void add_span(struct esk_buffer *spans, struct span span) {
    struct span *last =
        spans->size > 0 ? (void *)(spans->data + spans->size - sizeof(span)) : nullptr;
    if (last != nullptr && last->epoch == span.epoch && last->end_offset == span.start_offset) {
        last->end_offset = span.end_offset;
    } else {
        esk_buffer_append(spans, &span, sizeof(span));
    }
}

static struct span span_of(const struct esk_run *run) {
    return (struct span){run->start_offset, run->end_offset, run->epoch};
}

/* --- Comparing the logs --- */

/* Lists the log's epochs, and returns the last one. The last entry counts as an empty span at the
 * log's end, unless a salvage has made its term up. */
static uint64_t list_epochs(const struct esk_replica_audit *audit, struct esk_buffer *spans) {
    uint64_t last = 0;
    for (size_t i = 0; i < audit->run_count; i++) {
        if (esk_run_has_epoch(&audit->runs[i])) {
            add_span(spans, span_of(&audit->runs[i]));
            last = audit->runs[i].epoch;
        }
    }
    if (!audit->may_be_salvaged) {
        add_span(spans, (struct span){audit->end_offset, audit->end_offset, audit->last_term});
        last = audit->last_term;
    }
    return last;
}

/* Epochs never fall along a log, so two logs conflict if one has a batch of an earlier epoch at or
 * after the offset at which the other has a later epoch. What is superseded itself proves nothing.
 */
static uint64_t first_conflict(const struct esk_buffer *older, const struct esk_buffer *newer,
                               uint64_t newer_superseded_offset) {
    uint64_t offset = UINT64_MAX;
    EACH_IN (struct span, one, older) {
        EACH_IN (struct span, other, newer) {
            if (other->start_offset >= newer_superseded_offset) {
                continue;
            }
            if (other->epoch > one->epoch && other->start_offset < one->end_offset) {
                offset = ESK_MIN(offset, ESK_MAX(one->start_offset, other->start_offset));
            } else if (one->epoch > other->epoch && one->start_offset < other->end_offset) {
                offset = ESK_MIN(offset, one->start_offset);
            }
        }
    }
    return offset;
}

/* No checksum covers an epoch, so a salvaged log cannot outrank one that has committed as much. */
static bool is_refuted(const struct esk_replica_audit *const audits[ESKI_PLAN_REPLICAS_MAX],
                       const struct esk_replica_audit *audit, uint64_t last_epoch) {
    for (size_t i = 0; i < ESKI_PLAN_REPLICAS_MAX && audit->may_be_salvaged; i++) {
        if (audits[i] != nullptr && !audits[i]->may_be_salvaged &&
            audits[i]->last_term < last_epoch && audits[i]->committed_end >= audit->end_offset) {
            return true;
        }
    }
    return false;
}

/* Returns whether a trim or retention has set the log start. A node's salvage moves it past missing
 * segments, but never into a segment or an upload. */
static bool shows_deletion(const struct esk_replica_audit *audit) {
    return !audit->may_be_salvaged || audit->log_start < audit->files_start ||
           (audit->run_count > 0 && audit->runs[0].start_offset < audit->log_start);
}

void eski_restore_plan_init(struct eski_restore_plan *plan,
                            const struct esk_replica_audit *const audits[ESKI_PLAN_REPLICAS_MAX]) {
    struct esk_buffer epochs[ESKI_PLAN_REPLICAS_MAX] = {0};
    uint64_t last_epochs[ESKI_PLAN_REPLICAS_MAX] = {0};
    size_t newest_first[ESKI_PLAN_REPLICAS_MAX];
    *plan = (struct eski_restore_plan){0};
    for (size_t i = 0; i < ESKI_PLAN_REPLICAS_MAX; i++) {
        plan->replicas[i] =
            (struct eski_planned_replica){.audit = audits[i], .superseded_offset = UINT64_MAX};
        last_epochs[i] = audits[i] != nullptr ? list_epochs(audits[i], &epochs[i]) : 0;
        if (audits[i] != nullptr && is_refuted(audits, audits[i], last_epochs[i])) {
            last_epochs[i] = 0;
        }
        size_t rank = i;
        for (; rank > 0 && last_epochs[newest_first[rank - 1]] < last_epochs[i]; rank--) {
            newest_first[rank] = newest_first[rank - 1];
        }
        newest_first[rank] = i;
    }
    for (size_t rank = 0; rank < ESKI_PLAN_REPLICAS_MAX; rank++) {
        size_t i = newest_first[rank];
        struct eski_planned_replica *replica = &plan->replicas[i];
        for (size_t other = 0; audits[i] != nullptr && other < ESKI_PLAN_REPLICAS_MAX; other++) {
            if (last_epochs[other] > last_epochs[i]) {
                uint64_t offset = first_conflict(&epochs[i], &epochs[other],
                                                 plan->replicas[other].superseded_offset);
                replica->superseded_offset = ESK_MIN(replica->superseded_offset, offset);
                replica->is_given_up |= !audits[other]->may_be_salvaged &&
                                        last_epochs[other] >= audits[i]->term + GIVEN_UP_TERMS;
            }
        }
        if (audits[i] != nullptr && shows_deletion(audits[i]) && !replica->is_given_up) {
            plan->log_start = ESK_MAX(plan->log_start, audits[i]->log_start);
        }
    }
    for (size_t i = 0; i < ESKI_PLAN_REPLICAS_MAX; i++) {
        esk_buffer_fini(&epochs[i]);
    }
}

void eski_restore_plan_fini(struct eski_restore_plan *plan) {
    esk_buffer_fini(&plan->pieces);
    esk_buffer_fini(&plan->held);
}

/* --- Finding the pieces --- */

/* Finds the piece within `wanted` that begins first. */
static bool find_piece(const struct eski_restore_plan *plan, const struct esk_run *wanted,
                       uint32_t sources, struct eski_piece *piece) {
    bool is_found = false;
    for (size_t i = 0; i < ESKI_PLAN_REPLICAS_MAX; i++) {
        const struct eski_planned_replica *replica = &plan->replicas[i];
        size_t count =
            replica->audit != nullptr && (sources >> i & 1) ? replica->audit->run_count : 0;
        for (size_t r = 0; r < count; r++) {
            const struct esk_run *run = &replica->audit->runs[r];
            struct esk_run part;
            if (esk_run_has_epoch(run) && esk_run_intersect(run, wanted, &part) &&
                part.end_offset <= replica->superseded_offset &&
                (!is_found || part.start_offset < piece->part.start_offset)) {
                *piece = (struct eski_piece){i, part, wanted->kind != ESK_RUN_HOLE};
                is_found = true;
            }
        }
    }
    return is_found;
}

/* Finds a run that continues the missing segments `wanted`. The collector copies its whole file. */
static bool find_segment(const struct eski_restore_plan *plan, const struct esk_run *wanted,
                         uint32_t sources, struct eski_piece *piece) {
    for (size_t i = 0; i < ESKI_PLAN_REPLICAS_MAX; i++) {
        const struct esk_replica_audit *audit = plan->replicas[i].audit;
        for (size_t r = 0; audit != nullptr && (sources >> i & 1) && r < audit->run_count; r++) {
            piece->part = audit->runs[r];
            if (piece->part.kind == ESK_RUN_SEGMENT &&
                piece->part.start_offset == wanted->start_offset &&
                piece->part.end_offset <= wanted->end_offset) {
                return true;
            }
        }
    }
    return false;
}

static void hold(struct eski_restore_plan *plan, struct span span, uint64_t from) {
    span.start_offset = ESK_MAX(span.start_offset, from);
    if (span.start_offset < span.end_offset) {
        add_span(&plan->held, span);
    }
}

/* Takes the piece, and removes from `wanted` all that precedes the piece's end. */
static void take_piece(struct eski_restore_plan *plan, const struct eski_piece *piece,
                       struct esk_run *wanted) {
    uint64_t end_position = piece->part.position + piece->part.bytes;
    esk_buffer_append(&plan->pieces, piece, sizeof(*piece));
    hold(plan, span_of(&piece->part), plan->replicas[plan->base].audit->log_start);
    wanted->bytes -= piece->extends ? 0 : end_position - wanted->position;
    wanted->start_offset = piece->part.end_offset;
    wanted->segment_offset = piece->part.segment_offset;
    wanted->position = end_position;
}

void eski_restore_plan_build(struct eski_restore_plan *plan, size_t base, uint32_t fillers,
                             uint32_t extenders) {
    const struct esk_replica_audit *audit = plan->replicas[base].audit;
    uint64_t superseded_offset = plan->replicas[base].superseded_offset;
    struct eski_piece piece;
    plan->base = base;
    plan->pieces.size = plan->held.size = 0;
    hold(plan, (struct span){audit->log_start, audit->files_start, ANY_EPOCH}, 0);
    for (size_t i = 0; i < audit->run_count; i++) {
        struct esk_run run = audit->runs[i];
        if (run.kind == ESK_RUN_JOURNAL) {
            hold(plan, span_of(&run), ESK_MAX(audit->log_start, audit->written_end));
        } else if (!esk_run_is_damage(&run)) {
            hold(plan, span_of(&run), audit->log_start);
        }
        while (esk_run_is_placeholder(&run) && find_segment(plan, &run, fillers, &piece)) {
            hold(plan, span_of(&piece.part), audit->log_start);
            run.start_offset = piece.part.end_offset;
        }
        while (run.kind == ESK_RUN_HOLE && run.end_offset < superseded_offset &&
               find_piece(plan, &run, fillers, &piece)) {
            take_piece(plan, &piece, &run);
        }
    }
    /* A mirror's batches have trailers that cannot be derived. It copies the records again. */
    bool is_extensible = audit->end_offset <= superseded_offset;
    for (size_t i = 0; i < ESKI_PLAN_REPLICAS_MAX; i++) {
        is_extensible &=
            plan->replicas[i].audit == nullptr || !plan->replicas[i].audit->is_mirrored;
    }
    struct esk_run end = {.start_offset = audit->end_offset,
                          .segment_offset = audit->end_segment_offset,
                          .position = audit->end_position};
    while (is_extensible && find_piece(plan, &end, extenders, &piece)) {
        take_piece(plan, &piece, &end);
    }
}

/* --- Finding what is left --- */

/* Appends the range, or extends the last one if they are adjacent. */
static void add_range(struct esk_buffer *ranges, struct eski_record_range range) {
    struct eski_record_range *last =
        ranges->size > 0 ? (void *)(ranges->data + ranges->size - sizeof(range)) : nullptr;
    if (last != nullptr && last->end_offset == range.start_offset) {
        last->end_offset = range.end_offset;
    } else {
        esk_buffer_append(ranges, &range, sizeof(range));
    }
}

/* Appends the parts of `span` that the restored log lacks. */
static void list_unheld(const struct eski_restore_plan *plan, size_t index, struct span span,
                        struct esk_buffer *ranges) {
    const struct eski_planned_replica *replica = &plan->replicas[index];
    while (span.start_offset < span.end_offset) {
        struct span next = {span.end_offset, span.end_offset, 0};
        EACH_IN (struct span, held, &plan->held) {
            bool is_same = held->epoch == ANY_EPOCH || span.epoch == ANY_EPOCH
                               ? !replica->is_given_up
                               : held->epoch == span.epoch;
            if (is_same && held->end_offset > span.start_offset &&
                held->start_offset < next.start_offset) {
                next = *held;
            }
        }
        if (next.start_offset > span.start_offset) {
            add_range(ranges, (struct eski_record_range){replica->audit->group_id,
                                                         span.start_offset, next.start_offset});
        }
        span.start_offset = next.end_offset;
    }
}

/* Appends the replica's ranges below `end_offset` that the restored log lacks. */
static void list_below(const struct eski_restore_plan *plan, size_t index, uint64_t end_offset,
                       struct esk_buffer *ranges) {
    const struct eski_planned_replica *replica = &plan->replicas[index];
    const struct esk_replica_audit *audit = replica->audit;
    uint64_t start_offset = ESK_MAX(audit->files_start, replica->is_given_up ? 0 : plan->log_start);
    for (size_t i = 0; i < audit->run_count; i++) {
        const struct esk_run *run = &audit->runs[i];
        if (run->kind != ESK_RUN_HOLE) {
            list_unheld(plan, index,
                        (struct span){ESK_MAX(run->start_offset, start_offset),
                                      ESK_MIN(run->end_offset, end_offset), run->epoch},
                        ranges);
        }
    }
}

void eski_restore_plan_list_left(const struct eski_restore_plan *plan, size_t index,
                                 struct esk_buffer *ranges) {
    const struct eski_planned_replica *replica = &plan->replicas[index];
    if (replica->audit != nullptr) {
        bool may_be_acknowledged = replica->audit->is_lost || replica->is_given_up ||
                                   replica->superseded_offset < replica->audit->committed_end;
        list_below(plan, index, may_be_acknowledged ? UINT64_MAX : replica->superseded_offset,
                   ranges);
    }
}

/* --- Choosing the base --- */

/* Counts the offsets that a replica has and the restored log would lack, except superseded ones.
 * Several replicas may have the same offset, so only the replica with the most counts. The count is
 * doubled, so that a base that needs a salvage loses a tie. */
static uint64_t count_left(struct eski_restore_plan *plan, size_t base) {
    struct esk_buffer ranges = {0};
    uint64_t most = 0;
    eski_restore_plan_build(plan, base, UINT32_MAX, UINT32_MAX);
    for (size_t i = 0; i < ESKI_PLAN_REPLICAS_MAX; i++) {
        uint64_t count = 0;
        ranges.size = 0;
        if (plan->replicas[i].audit != nullptr && !plan->replicas[i].is_given_up) {
            list_below(plan, i, plan->replicas[i].superseded_offset, &ranges);
        }
        EACH_IN (struct eski_record_range, range, &ranges) {
            count += range->end_offset - range->start_offset;
        }
        most = ESK_MAX(most, count);
    }
    esk_buffer_fini(&ranges);
    return 2 * most + !plan->replicas[base].audit->is_loadable;
}

/* An intact replica knows its producers and transactions better than a salvaged one. */
static bool wins_tie(const struct esk_replica_audit *one, const struct esk_replica_audit *other) {
    if (one->may_be_salvaged != other->may_be_salvaged) {
        return other->may_be_salvaged;
    }
    if (one->last_term != other->last_term) {
        return one->last_term > other->last_term;
    }
    /* A state machine has no offsets, and a salvage makes the index up. */
    return one->may_be_salvaged && one->end_offset != other->end_offset
               ? one->end_offset > other->end_offset
               : one->last_index > other->last_index;
}

size_t eski_restore_plan_choose(struct eski_restore_plan *plan, size_t preferred) {
    size_t best = preferred;
    uint64_t fewest = count_left(plan, preferred);
    for (size_t i = 0; i < ESKI_PLAN_REPLICAS_MAX && (fewest > 0 || best != preferred); i++) {
        const struct eski_planned_replica *replica = &plan->replicas[i];
        if (i == preferred || replica->audit == nullptr || replica->is_given_up ||
            replica->superseded_offset < replica->audit->end_offset) {
            continue;
        }
        uint64_t count = count_left(plan, i);
        if (count < fewest || (count == fewest && best != preferred &&
                               wins_tie(replica->audit, plan->replicas[best].audit))) {
            best = i;
            fewest = count;
        }
    }
    return best;
}
