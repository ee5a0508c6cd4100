/* SPDX-License-Identifier: Apache-2.0 */
/* Compacts one partition in rounds. A round maps as many keys of the uncompacted part as fit in the
 * key map. It then rewrites the segments up to that point, a few at a time, each durable before the
 * next, and finally stores the cleaned offset. The terms are defined in compact_private.h and
 * log/segment_state.h.
 *
 * Invariants (storage/compaction/compaction.h explains why they suffice):
 * - Only checkpointed segments are changed: sealed, stored, and wholly below the last durable
 *   checkpoint.
 * - A segment is marked while a job rewrites it. Retention may advance the log start meanwhile, but
 *   drops the segment only after the job returns.
 * - A tombstone is removed only some time after every replica has compacted past it
 *   (compact_tombstones.c).
 * - The switch to a new file is durable before the loop sees it. Earlier reads finish on the old
 *   file, or find it deleted and restart on the new one.
 *
 * Failures: a segment whose surviving records do not fit on the disk is skipped. The rest of that
 * round keeps all tombstones, and another round follows if later segments freed space. A damaged
 * batch ends the work on the partition. ESK_ERR_IO terminates the broker. */
#include "partition/cleaning/compact_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "partition/transactions.h"

#include <stdlib.h>

/* Copying a smaller segment costs about as much as the syncs that any rewrite needs. */
#define SMALL_SEGMENT_BYTES (1u << 20)

/* Ends the round with a last job, which frees the key map and stores the cleaned offset. */
static void finish_round(struct eski_compaction *compaction, bool complete) {
    struct esk_partition *partition = compaction->partition;
    compaction->complete = complete;
    compaction->cleaned_offset = compaction->map_end;
    compaction->store_cleaned =
        complete && !eski_is_removed(partition) && compaction->map_end > partition->cleaned.offset;
    compaction->stored_history = partition->cleaned.history;
    partition->cleaned.swept_offset = complete ? compaction->tombstones_stay_from : 0;
    eski_compact_work(compaction, ESKI_COMPACT_FINISH);
}

/* Ends the work on a partition that needs no round, after storing its history if that has changed.
 */
static void finish_partition(struct eski_compaction *compaction) {
    struct eski_cleaned_state *cleaned = &compaction->partition->cleaned;
    compaction->stored_history = cleaned->history;
    if (!cleaned->is_history_unsaved || compaction->stored_history == nullptr) {
        eski_compact_partition_done(compaction);
        return;
    }
    cleaned->is_history_unsaved = compaction->complete = false;
    compaction->cleaned_offset = cleaned->offset;
    compaction->store_cleaned = true;
    eski_compact_work(compaction, ESKI_COMPACT_FINISH);
}

/* Returns whether records that compaction removed here exist nowhere else. Replicas must first
 * agree on that (replication/cleaned_offsets.c), and remote objects keep their records. */
static bool is_only_copy(const struct esk_partition *partition) {
    return partition->replica == nullptr && partition->producers.manifest == nullptr;
}

static void round_finished(struct eski_compaction *compaction) {
    struct esk_partition *partition = compaction->partition;
    bool complete = compaction->err == ESK_OK && compaction->complete;
    if (complete && compaction->map_end > partition->cleaned.offset) {
        partition->cleaned.offset = compaction->map_end;
        compaction->has_progressed = true;
        if (is_only_copy(partition)) {
            eski_producers_trim_aborted(&partition->producers, compaction->map_end);
        }
    }
    if (complete && compaction->map_end >= compaction->start_offset) {
        partition->cleaned.start_reached = compaction->start_offset;
    }
    /* After a round that changed nothing, the same round would be planned again. */
    if (((complete && compaction->has_progressed) || compaction->again) &&
        !eski_cleaning_is_stopping(compaction->pass.shard) && !eski_is_removed(partition)) {
        eski_compact_plan(compaction);
    } else {
        eski_compact_partition_done(compaction);
    }
}

/* --- Planning and running one compaction round --- */

/* A large segment is merged only in a round with new keys, which is likely to rewrite it anyway.
 * Otherwise the records that survive one round would at once be written again. */
static bool may_merge(const struct eski_compaction *compaction, size_t at) {
    return !compaction->is_short_of_space && (compaction->from < compaction->map_end ||
                                              compaction->inputs[at].bytes < SMALL_SEGMENT_BYTES);
}

/* Returns how many input segments from inputs[at] on fit into one rewritten segment. */
static size_t group_size(const struct eski_compaction *compaction, size_t at) {
    const struct esk_compaction_input *first = &compaction->inputs[at];
    uint64_t bytes = first->bytes;
    size_t end = at + 1;
    while (end < compaction->input_count && may_merge(compaction, at) &&
           may_merge(compaction, end) &&
           compaction->inputs[end].base_offset < compaction->map_end &&
           compaction->inputs[end].base_offset == compaction->inputs[end - 1].end_offset &&
           bytes + compaction->inputs[end].bytes <= compaction->partition->settings.segment_bytes &&
           compaction->inputs[end].end_offset - first->base_offset <= UINT32_MAX) {
        bytes += compaction->inputs[end].bytes;
        end++;
    }
    return end - at;
}

static void take_inputs(struct eski_compaction *compaction, int64_t now_ms) {
    const struct esk_partition *partition = compaction->partition;
    size_t checkpointed = eski_checkpointed_segments(partition);
    uint64_t stable_offset =
        ESK_MUTATED(COMPACTION_BEYOND_STABLE) ? UINT64_MAX : esk_partition_stable_offset(partition);
    int64_t lag_ms = partition->settings.min_compaction_lag_ms;
    compaction->inputs =
        esk_realloc(compaction->inputs, (checkpointed + 1) * sizeof(*compaction->inputs));
    compaction->input_count = 0;
    for (size_t i = 0; i < checkpointed; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (segment->end_offset > stable_offset ||
            (lag_ms > 0 && now_ms - segment->timestamp_ms < lag_ms)) {
            break;
        }
        if (segment->end_offset > partition->log_start) {
            compaction->inputs[compaction->input_count++] = (struct esk_compaction_input){
                .base_offset = segment->base_offset,
                .end_offset = segment->end_offset,
                .bytes = segment->bytes,
                .horizon_ms = segment->horizon_ms,
                .revision = segment->revision,
            };
        }
    }
}

bool eski_compaction_is_urgent(const struct esk_log_shard *shard) {
    return esk_counter_get(&shard->metrics.is_full) != 0 ||
           esk_account_is_short(shard->options.storage->account);
}

/* Returns whether the uncompacted part of the log is large enough or old enough to compact. A
 * sealed segment loaded at startup counts as very old. */
static bool is_dirty(const struct eski_compaction *compaction, int64_t now_ms) {
    const struct esk_partition *partition = compaction->partition;
    uint64_t cleaned_offset = partition->cleaned.offset;
    int64_t waited_ms = now_ms - eski_segment_at(partition, cleaned_offset)->begun_ms;
    uint64_t bytes = 0;
    uint64_t dirty_bytes = 0;
    for (size_t i = 0; i < compaction->input_count; i++) {
        const struct esk_compaction_input *input = &compaction->inputs[i];
        bytes += input->bytes;
        dirty_bytes += input->end_offset > cleaned_offset ? input->bytes : 0;
    }
    return compaction->inputs[compaction->input_count - 1].end_offset > cleaned_offset &&
           (compaction->pass.everything || waited_ms > partition->settings.max_compaction_lag_ms ||
            eski_compaction_is_urgent(partition->shard) ||
            cleaned_offset < partition->cleaned.offset_wanted ||
            (double)dirty_bytes >= (double)bytes * partition->settings.min_cleanable_dirty_ratio);
}

void eski_compaction_count_backlog(struct esk_partition *partition) {
    struct esk_counter *total = &partition->shard->metrics.compaction_backlog_bytes;
    uint64_t bytes = 0;
    if (eski_is_serving(partition) && partition->cleaned.is_known &&
        (partition->settings.cleanup_policy & ESK_CLEANUP_COMPACT) != 0) {
        struct eski_compaction plan = {.pass.shard = partition->shard, .partition = partition};
        int64_t now_ms = esk_partition_time_ms(partition);
        take_inputs(&plan, now_ms);
        size_t count = plan.input_count > 0 && is_dirty(&plan, now_ms) ? plan.input_count : 0;
        for (size_t i = 0; i < count; i++) {
            bytes +=
                plan.inputs[i].end_offset > partition->cleaned.offset ? plan.inputs[i].bytes : 0;
        }
        free(plan.inputs);
    }
    esk_counter_set(total, esk_counter_get(total) - partition->cleaned.backlog_bytes + bytes);
    partition->cleaned.backlog_bytes = bytes;
}

/* Returns whether an input must be rewritten although no new key supersedes its records. */
static bool needs_rewrite(const struct eski_compaction *compaction,
                          const struct esk_compaction_input *input, int64_t now_ms) {
    uint64_t start = ESK_MAX(input->base_offset, compaction->partition->cleaned.start_reached);
    return start < compaction->start_offset || eski_tombstones_are_due(compaction, input, now_ms);
}

/* Keeps only the inputs that are already compacted. Returns whether they need another round,
 * because a segment is due or small segments can be merged. */
static bool keep_clean_inputs(struct eski_compaction *compaction, int64_t now_ms) {
    const struct esk_compaction_input *inputs = compaction->inputs;
    size_t count = compaction->input_count;
    while (count > 0 && inputs[count - 1].end_offset > compaction->partition->cleaned.offset) {
        count--;
    }
    compaction->input_count = count;
    compaction->map_end = compaction->from = count == 0 ? 0 : inputs[count - 1].end_offset;
    for (size_t i = 0; i < count; i++) {
        if (needs_rewrite(compaction, &inputs[i], now_ms) || group_size(compaction, i) > 1) {
            return true;
        }
    }
    return false;
}

/* Chooses the range whose keys the round maps and the segments that it rewrites. Returns false if
 * there is nothing to do. */
static bool choose_range(struct eski_compaction *compaction, int64_t now_ms) {
    take_inputs(compaction, now_ms);
    if (compaction->input_count == 0) {
        return false;
    }
    eski_tombstones_plan(compaction, now_ms);
    if (!is_dirty(compaction, now_ms)) {
        return keep_clean_inputs(compaction, now_ms);
    }
    uint64_t first = compaction->inputs[0].base_offset;
    uint64_t cleaned = compaction->partition->cleaned.offset;
    compaction->from = ESK_MAX(cleaned, first);
    compaction->map_end = compaction->inputs[compaction->input_count - 1].end_offset;
    return true;
}

void eski_compact_plan(struct eski_compaction *compaction) {
    struct esk_log_shard *shard = compaction->pass.shard;
    int64_t now_ms = esk_partition_time_ms(compaction->partition);
    compaction->again = compaction->is_short_of_space = compaction->has_skipped = false;
    compaction->has_progressed = false;
    compaction->start_offset =
        ESK_MIN(compaction->partition->cleaned.start_wanted, compaction->partition->log_start);
    eski_compaction_count_backlog(compaction->partition);
    if (!choose_range(compaction, now_ms)) {
        finish_partition(compaction);
        return;
    }
    compaction->now_ms = now_ms;
    compaction->tombstone_retention_ms = compaction->partition->settings.tombstone_retention_ms;
    compaction->empty_stays_from = compaction->partition->producers.empty_stays_from;
    /* Records after the checkpoint could still be lost. */
    compaction->log_end = compaction->partition->checkpoint.next_offset;
    if (esk_partition_stable_offset(compaction->partition) < compaction->log_end) {
        compaction->log_end = esk_partition_stable_offset(compaction->partition);
    }
    compaction->aborted = esk_aborted_view(esk_partition_aborted(compaction->partition), 0);
    compaction->at = 0;
    compaction->group_count = 0;
    compaction->seed = 0;
    esk_random_bytes(shard->platform, &compaction->seed, sizeof(compaction->seed));
    eski_compact_work(compaction, ESKI_COMPACT_MAP);
}

/* Finds the current group, the adjacent segments that are rewritten as one. Sets *first to the
 * position of the first of them in partition->segments. Returns false if any of them was dropped or
 * changed. */
static bool find_group(const struct eski_compaction *compaction, size_t *first) {
    const struct esk_partition *partition = compaction->partition;
    const struct esk_compaction_input *inputs = compaction->inputs + compaction->at;
    size_t i = 0;
    while (i < partition->segment_count &&
           partition->segments[i]->base_offset < inputs[0].base_offset) {
        i++;
    }
    *first = i;
    for (size_t k = 0; k < compaction->group_count; k++, i++) {
        if (i + 1 >= partition->segment_count ||
            partition->segments[i]->base_offset != inputs[k].base_offset ||
            partition->segments[i]->revision != inputs[k].revision) {
            return false;
        }
    }
    return true;
}

static void set_group_compacting(struct eski_compaction *compaction, size_t first,
                                 bool compacting) {
    for (size_t i = first; i < first + compaction->group_count; i++) {
        compaction->partition->segments[i]->compacting = compacting;
    }
}

/* Starts rewriting the next group of adjacent input segments that may change, or ends the round. */
static void next_group(struct eski_compaction *compaction) {
    size_t first;
    bool mapped = compaction->map.count > 0 ||
                  (compaction->aborted.count > 0 && compaction->from < compaction->map_end);
    for (; compaction->at < compaction->input_count; compaction->at += compaction->group_count) {
        if (compaction->inputs[compaction->at].base_offset >= compaction->map_end) {
            break;
        }
        compaction->group_count = group_size(compaction, compaction->at);
        bool wanted =
            compaction->group_count > 1 || mapped ||
            needs_rewrite(compaction, &compaction->inputs[compaction->at], compaction->now_ms);
        if (wanted && find_group(compaction, &first)) {
            struct eski_segment *const *segments = compaction->partition->segments;
            set_group_compacting(compaction, first, true);
            compaction->written_ms = segments[first + compaction->group_count - 1]->timestamp_ms;
            eski_compact_work(compaction, ESKI_COMPACT_REWRITE);
            return;
        }
        /* Retention dropped the first of the segments to merge, so skip only that one. */
        if (wanted) {
            compaction->group_count = 1;
        }
    }
    compaction->again =
        compaction->has_skipped && compaction->bytes_freed > compaction->freed_at_skip;
    finish_round(compaction, !compaction->has_skipped);
}

/* Skips the current input. If it keeps aborted records, nothing may be removed between them and
 * their marker (note_removal_below in rebuild.c), so the inputs up to there are skipped too. */
static void skip_input(struct eski_compaction *compaction) {
    uint64_t end;
    do {
        end = compaction->inputs[compaction->at++].end_offset;
    } while (compaction->at < compaction->input_count &&
             end > compaction->partition->cleaned.offset &&
             esk_aborted_spans(&compaction->aborted, end));
}

/* Continues after a rewrite ran out of disk space. Input segments that were being merged are
 * retried one by one. A single input is skipped, because later inputs may free the space that it
 * needs. */
static void continue_without_space(struct eski_compaction *compaction) {
    compaction->is_short_of_space = true;
    if (compaction->group_count == 1) {
        compaction->freed_at_skip =
            compaction->has_skipped ? compaction->freed_at_skip : compaction->bytes_freed;
        compaction->has_skipped = true;
        skip_input(compaction);
    }
    next_group(compaction);
}

static void swap(struct eski_compaction *compaction, size_t first) {
    struct esk_partition *partition = compaction->partition;
    struct esk_log_shard *shard = compaction->pass.shard;
    struct esk_compaction_result *result = &compaction->result;
    const struct esk_segment_summary *summary = &result->summary;
    uint64_t freed =
        result->bytes_before > summary->bytes ? result->bytes_before - summary->bytes : 0;
    for (size_t i = 0; i < compaction->group_count; i++) {
        const struct esk_compaction_input *input = &compaction->inputs[compaction->at + i];
        eski_compact_remove_later(
            compaction, (struct eski_compact_file){input->base_offset, input->revision, i > 0});
        /* A later round may merge a rewritten segment with others, but the segment is counted only
         * once. */
        compaction->segments_compacted += !partition->segments[first + i]->compacted;
    }
    eski_segments_adopt(partition, first, compaction->group_count, result)->compacted = true;
    compaction->records_removed += result->records_removed;
    compaction->bytes_freed += freed;
    compaction->has_progressed = true;
    eski_claims_update(partition);
    esk_counter_add(&shard->metrics.compaction_records, result->records_removed);
    esk_counter_add(&shard->metrics.compaction_bytes, freed);
    ESK_REACHED(COMPACTION);
    if (compaction->group_count > 1) {
        ESK_REACHED(COMPACTION_MERGE);
    }
}

static void finish_rewrite(struct eski_compaction *compaction) {
    struct esk_partition *partition = compaction->partition;
    size_t first;
    /* The segments' `compacting` flags kept retention from dropping them. */
    ESK_ASSERT(find_group(compaction, &first));
    set_group_compacting(compaction, first, false);
    if (compaction->err == ESK_OK && compaction->result.rewritten && !eski_is_removed(partition)) {
        swap(compaction, first);
        eski_summaries_update(partition);
        eski_timeline_compacted(partition, partition->segments[first]->end_offset);
        eski_partition_check(partition);
    }
    esk_segment_release(compaction->result.file);
    esk_index_fini(&compaction->result.index);
    if (!eski_is_removed(partition)) {
        eski_log_start_applied(partition); /* Drop the segments that expired during the rewrite. */
    }
    if ((compaction->err != ESK_OK && compaction->err != ESK_ERR_NO_SPACE) ||
        eski_is_removed(partition) || eski_cleaning_is_stopping(compaction->pass.shard)) {
        const bool complete = false;
        finish_round(compaction, complete);
    } else if (compaction->err == ESK_ERR_NO_SPACE) {
        continue_without_space(compaction);
    } else {
        compaction->at += compaction->group_count;
        next_group(compaction);
    }
}

/* --- Continuing after a job on the compaction thread --- */

/* Returns whether the mapping failed because retention dropped a segment while its keys were being
 * read. */
static bool are_dropped(const struct eski_compaction *compaction) {
    return compaction->step == ESKI_COMPACT_MAP && compaction->err == ESK_ERR_NOT_FOUND &&
           compaction->partition->segments[0]->base_offset > compaction->inputs[0].base_offset;
}

static void notify(struct eski_compaction *compaction, enum esk_err err,
                   const struct esk_error *error) {
    struct esk_log_shard *shard = compaction->pass.shard;
    if (err == ESK_ERR_IO) {
        eski_shard_fail(shard, error);
    } else if (err != ESK_OK && err != ESK_ERR_UNAVAILABLE &&
               !eski_is_removed(compaction->partition)) {
        ESK_LOG(shard->options.log, ESK_LOG_WARN, "not-compacted",
                "a partition could not be compacted, or its old files could not be removed yet",
                esk_field_u64("group", compaction->partition->group_id),
                esk_field_text("detail", error->text));
    }
}

/* Reports to the repairer the segments that the failed step was reading. */
static void report_damage(const struct eski_compaction *compaction) {
    struct esk_partition *partition = compaction->partition;
    const struct eski_repairer *repairer = partition->shard->repairer;
    if (compaction->step == ESKI_COMPACT_MAP) {
        repairer->suspect(partition, compaction->map_end);
    }
    for (size_t i = 0; compaction->step == ESKI_COMPACT_REWRITE && i < compaction->group_count;
         i++) {
        repairer->suspect(partition, compaction->inputs[compaction->at + i].base_offset);
    }
}

void eski_compact_done(struct eski_compaction *compaction) {
    struct esk_log_shard *shard = compaction->pass.shard;
    struct esk_partition *partition = compaction->partition;
    compaction->again =
        are_dropped(compaction) || (compaction->again && compaction->step == ESKI_COMPACT_FINISH);
    bool is_notified = compaction->err == ESK_ERR_NO_SPACE && compaction->is_short_of_space;
    partition->cleaned.has_failed |= compaction->err != ESK_OK && !are_dropped(compaction);
    if (compaction->err == ESK_ERR_UNSUPPORTED) {
        esk_counter_set(&shard->metrics.uncompactable_group, partition->group_id);
    }
    if (!is_notified && !are_dropped(compaction)) {
        notify(compaction, compaction->err, &compaction->error);
    }
    notify(compaction, compaction->remove_err, &compaction->remove_error);
    compaction->remove_err = ESK_OK;
    if (!eski_is_removed(partition) && eski_is_damage(compaction->err)) {
        report_damage(compaction);
    }
    switch (compaction->step) {
    case ESKI_COMPACT_LOAD:
        if (compaction->err == ESK_OK) {
            partition->cleaned.is_known = true;
            partition->cleaned.start_reached = 0;
            partition->cleaned.offset = compaction->cleaned_offset;
        }
        if (compaction->err == ESK_OK && !eski_is_removed(partition) &&
            !eski_cleaning_is_stopping(shard)) {
            eski_compact_plan(compaction);
        } else {
            eski_compact_partition_done(compaction);
        }
        break;
    case ESKI_COMPACT_MAP:
        esk_counter_set(&shard->metrics.key_map_bytes,
                        compaction->map.capacity * sizeof(struct esk_key_map_entry));
        if (compaction->err != ESK_OK || eski_is_removed(partition) ||
            eski_cleaning_is_stopping(shard)) {
            const bool complete = false;
            finish_round(compaction, complete);
            break;
        }
        if (compaction->map_end < compaction->inputs[compaction->input_count - 1].end_offset) {
            ESK_REACHED(COMPACTION_MAP_FULL);
        }
        next_group(compaction);
        break;
    case ESKI_COMPACT_REWRITE:
        finish_rewrite(compaction);
        break;
    case ESKI_COMPACT_HOLE:
        eski_holes_rewritten(compaction);
        break;
    case ESKI_COMPACT_FINISH:
        esk_counter_set(&shard->metrics.key_map_bytes, 0);
        round_finished(compaction);
        break;
    }
}
