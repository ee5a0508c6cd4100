/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a replica's files follow the holes of its log (partition/holes.h), as a part of a
 * compaction pass. Adjacent segments that lie in a hole become one empty segment, without being
 * read. A damaged segment that reaches into a hole keeps its intact batches. Other segments stay
 * whole.
 *
 * An open or aborted transaction keeps all segments from its surviving records on. A rebuild
 * would otherwise take it for committed (note_removal_below in recovery/rebuild.c). */
#include "partition/cleaning/compact_private.h"

#include "partition/holes.h"
#include "partition/log/gaps.h"
#include "partition/log/tier.h"
#include "partition/transactions.h"

/* The segments to rewrite as one. */
struct work {
    size_t first, count;
    bool keeps_batches;
};

static bool lies_in_hole(const struct esk_partition *partition,
                         const struct eski_segment *segment) {
    return segment->end_offset > partition->log_start &&
           esk_offset_set_covers(&partition->producers.holes,
                                 ESK_MAX(segment->base_offset, partition->log_start),
                                 segment->end_offset);
}

/* An upload is retried from the same files, so a segment stays until its object exists. */
static bool may_empty(const struct esk_partition *partition, const struct eski_segment *segment) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    return lies_in_hole(partition, segment) && !eski_segment_is_gap(segment) &&
           (!eski_partition_uploads(partition) ||
            (manifest != nullptr && segment->end_offset <= manifest->end_offset));
}

static bool must_lose_damage(const struct esk_partition *partition,
                             const struct eski_segment *segment) {
    return !segment->has_other_damage &&
           esk_offset_set_count_in(&partition->producers.holes, segment->base_offset,
                                   segment->end_offset) > 0 &&
           partition->shard->repairer->is_damaged(partition, segment);
}

static bool find_work(const struct esk_partition *partition, struct work *work) {
    struct eski_segment *const *segments = partition->segments;
    const size_t count =
        partition->producers.holes.count > 0 ? eski_checkpointed_segments(partition) : 0;
    for (size_t i = 0; i < count; i++) {
        const bool may_begin =
            segments[i]->bytes == 0 || (i > 0 && segments[i - 1]->bytes == 0) ||
            (!esk_aborted_spans(esk_partition_aborted(partition), segments[i]->base_offset) &&
             esk_partition_stable_offset(partition) >= segments[i]->base_offset);
        size_t end = i;
        while (may_begin && end < count && may_empty(partition, segments[end]) &&
               segments[end]->end_offset - segments[i]->base_offset <= UINT32_MAX) {
            end++;
        }
        if (end > i + 1 || (end > i && segments[i]->bytes > 0)) {
            *work = (struct work){i, end - i, .keeps_batches = false};
            return true;
        }
        if (must_lose_damage(partition, segments[i])) {
            *work = (struct work){i, 1, .keeps_batches = true};
            return true;
        }
    }
    return false;
}

bool eski_holes_are_due(const struct esk_partition *partition) {
    return find_work(partition, &(struct work){0});
}

/* --- Rewriting the segments, one job after another --- */

static void finish(struct eski_compaction *compaction) {
    compaction->complete = compaction->store_cleaned = compaction->again = false;
    eski_compact_work(compaction, ESKI_COMPACT_FINISH); /* It removes the replaced files. */
}

void eski_holes_plan(struct eski_compaction *compaction) {
    struct esk_partition *partition = compaction->partition;
    struct work work;
    if (eski_is_removed(partition) || eski_cleaning_is_stopping(partition->shard) ||
        !find_work(partition, &work)) {
        finish(compaction);
        return;
    }
    const struct eski_segment *first = partition->segments[work.first],
                              *last = partition->segments[work.first + work.count - 1];
    for (size_t i = 0; i < work.count; i++) {
        partition->segments[work.first + i]->compacting = true;
    }
    compaction->group_count = work.count;
    compaction->written_ms = last->timestamp_ms;
    compaction->hole_input = (struct esk_compaction_input){
        .base_offset = first->base_offset,
        .end_offset = last->end_offset,
        .bytes = work.keeps_batches ? first->bytes : 0,
        .revision = first->revision,
    };
    compaction->marks_holes =
        work.keeps_batches &&
        eski_holes_need_marks(partition, first->base_offset, last->end_offset);
    esk_offset_set_add_all(&compaction->holes, &partition->producers.holes);
    esk_offset_set_add(&compaction->holes, 0, partition->log_start);
    eski_compact_work(compaction, ESKI_COMPACT_HOLE);
}

static void adopt(struct eski_compaction *compaction, size_t first) {
    struct esk_partition *partition = compaction->partition;
    struct esk_log_shard_metrics *metrics = &partition->shard->metrics;
    uint64_t bytes = 0;
    for (size_t i = 0; i < compaction->group_count; i++) {
        const struct eski_segment *old = partition->segments[first + i];
        eski_compact_remove_later(
            compaction, (struct eski_compact_file){old->base_offset, old->revision, i > 0});
        bytes += old->bytes;
        if (old->bytes > 0 && compaction->hole_input.bytes == 0) {
            esk_counter_add(&metrics->cleanup_records, old->end_offset - old->base_offset);
        }
    }
    const struct eski_segment *segment =
        eski_segments_adopt(partition, first, compaction->group_count, &compaction->result);
    esk_counter_add(&metrics->cleanup_bytes, bytes - segment->bytes);
    eski_claims_update(partition);
    eski_summaries_update(partition);
    eski_timeline_compacted(partition, segment->end_offset);
    eski_partition_check(partition);
}

void eski_holes_rewritten(struct eski_compaction *compaction) {
    struct esk_partition *partition = compaction->partition;
    size_t first = 0;
    /* The segments' `compacting` flags kept retention from dropping them. */
    while (partition->segments[first]->base_offset != compaction->hole_input.base_offset) {
        first++;
    }
    for (size_t i = 0; i < compaction->group_count; i++) {
        partition->segments[first + i]->compacting = false;
    }
    partition->segments[first]->has_other_damage = compaction->err == ESK_ERR_CORRUPT;
    if (compaction->err == ESK_OK && !eski_is_removed(partition)) {
        adopt(compaction, first);
    }
    esk_segment_release(compaction->result.file);
    esk_index_fini(&compaction->result.index);
    esk_offset_set_fini(&compaction->holes);
    if (!eski_is_removed(partition)) {
        eski_log_start_applied(partition);
    }
    if (compaction->err == ESK_OK) {
        eski_holes_plan(compaction);
    } else {
        finish(compaction);
    }
}

/* --- Requesting a pass --- */

static void request_pass(struct eski_cleaning *cleaning, struct esk_log_shard *shard);

static void pass_done(struct esk_compaction_pass *pass) {
    struct eski_cleaning *cleaning = ESK_CONTAINER(pass, struct eski_cleaning, hole_pass);
    struct esk_log_shard *shard = cleaning->shard_with_new_holes;
    pass->done = nullptr;
    if (shard != nullptr) {
        request_pass(cleaning, shard);
    }
}

static void request_pass(struct eski_cleaning *cleaning, struct esk_log_shard *shard) {
    const bool is_requested = cleaning->hole_pass.done != nullptr;
    cleaning->shard_with_new_holes = is_requested ? shard : nullptr;
    if (!is_requested && !eski_cleaning_is_stopping(shard)) {
        cleaning->hole_pass.done = pass_done;
        esk_log_shard_run_compaction(shard, &cleaning->hole_pass);
    }
}

void eski_holes_check(struct esk_partition *partition) {
    const struct esk_offset_set *holes = &partition->producers.holes;
    struct esk_log_shard *shard = partition->shard;
    if (holes->count == 0 || !shard->started || !eski_is_serving(partition) ||
        eski_cleaning_is_stopping(shard)) {
        return;
    }
    const struct eski_segment *oldest = partition->segments[eski_checkpointed_segments(partition)];
    if (oldest->sealed && oldest->base_offset < holes->at[holes->count - 1].end) {
        eski_segment_writer_request_checkpoint(partition);
    }
    if (eski_holes_are_due(partition)) {
        request_pass(shard->cleaning, shard);
    }
}
