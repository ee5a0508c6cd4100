/* SPDX-License-Identifier: Apache-2.0 */
/* Finds what a salvaged partition keeps and loses, and turns its damage into holes. The load and
 * the completion leave a segment without bytes where a file is missing, so that the neighbours
 * stay. Blocks. */
#include "partition/salvage.h"

#include "base/min_max.h"
#include "partition/log/gaps.h"
#include "partition/log/tier.h"
#include "partition/recovery/recovery.h"
#include "recovery/plan.h"
#include "storage/repair/audit.h"

void eski_segment_add_missing(struct esk_partition *partition, uint64_t base_offset,
                              uint64_t end_offset) {
    const struct esk_segment_summary summary = {
        .base_offset = base_offset,
        .end_offset = end_offset,
        .timestamp_ms =
            partition->segment_count > 0 ? eski_active_segment(partition)->timestamp_ms : -1,
        .horizon_ms = ESK_HORIZON_NONE,
        .largest_ms = -1};
    eski_segment_add_stored(partition, &summary);
}

/* Describes the segment that follows the loaded ones, and returns whether it has an index. A file
 * of unknown size cannot be repaired in place, so it counts as rewritten. */
static bool describe_next(struct esk_partition *partition, uint64_t end_offset,
                          struct esk_segment_summary *summary) {
    const struct eski_segment *last = eski_active_segment(partition);
    if (last->end_offset == last->base_offset) {
        *summary = eski_segment_summary(last);
        summary->end_offset = end_offset;
        eski_segments_forget(partition, partition->segment_count - 1);
        return false;
    }
    if (esk_segment_load(partition->shard->options.storage, partition->group_id, last->end_offset,
                         summary, nullptr, &(struct esk_error){}) == ESK_OK &&
        summary->end_offset > last->end_offset && summary->end_offset <= end_offset) {
        return true;
    }
    *summary = (struct esk_segment_summary){.base_offset = last->end_offset,
                                            .end_offset = end_offset,
                                            .bytes = ESK_PLACEHOLDER_BYTES,
                                            .timestamp_ms = last->timestamp_ms,
                                            .horizon_ms = ESK_HORIZON_NONE,
                                            .revision = 1};
    return false;
}

enum esk_err eski_mend_up_to(struct esk_partition *partition, uint64_t offset,
                             struct esk_error *error) {
    enum esk_err err = ESK_OK;
    partition->recovery->is_padded = true;
    while (err == ESK_OK && eski_active_segment(partition)->end_offset < offset) {
        struct esk_segment_summary summary;
        struct esk_segment *file = nullptr;
        const bool has_index = describe_next(partition, offset, &summary);
        err = eski_segment_pad(partition, summary.base_offset, summary.revision, summary.bytes,
                               error);
        if (err == ESK_OK && !has_index) {
            err = esk_segment_open_revision(partition->shard->options.storage, partition->group_id,
                                            summary.base_offset, summary.revision, &file, error);
            err = err ? err : eski_segment_seal_file(partition, file, &summary, error);
            esk_segment_release(file);
        }
        eski_segment_add_stored(partition, &summary);
    }
    return err;
}

/* The batches behind a damaged file header are intact. */
static enum esk_err mend_header(const struct esk_partition *partition, uint64_t base_offset,
                                uint32_t revision, struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    const struct esk_run run = {.segment_offset = base_offset, .revision = revision};
    struct esk_segment *opened = nullptr;
    struct esk_file *file = nullptr;
    enum esk_err err = esk_segment_open_revision(storage, partition->group_id, run.segment_offset,
                                                 run.revision, &opened, error);
    esk_segment_release(opened);
    if (err != ESK_ERR_CORRUPT && err != ESK_ERR_VERSION) {
        return ESK_OK; /* The search for damage meets any other failure. */
    }
    err = esk_run_file_mend(storage, partition->group_id, &run, &file, error);
    if (file == nullptr) {
        return err == ESK_ERR_IO ? ESK_OK : err;
    }
    err = err ? err : esk_file_sync(file, error);
    esk_file_close(file);
    return err;
}

enum esk_err eski_mend_headers(const struct esk_partition *partition,
                               const struct esk_checkpoint *checkpoint, struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    ESK_CLEANUP_FREE struct esk_segment_file *files = nullptr;
    size_t count = 0;
    enum esk_err err = ESK_OK;
    if (esk_segment_list(storage, partition->group_id, &files, &count, nullptr) != ESK_OK) {
        return ESK_OK; /* The load reports it. */
    }
    /* A later file may still have the valid header and the batches of its earlier use. */
    const uint64_t end = checkpoint->segment_offset + (checkpoint->segment_bytes > 0);
    for (size_t i = 0; i < count && err == ESK_OK; i++) {
        const struct esk_run run = {.segment_offset = files[i].base_offset,
                                    .revision = files[i].revision};
        if (!files[i].lone_index &&
            (run.segment_offset < end ||
             esk_run_header_is_damaged(storage, partition->group_id, &run))) {
            err = mend_header(partition, files[i].base_offset, files[i].revision, error);
        }
    }
    return err;
}

static enum esk_err find_lost(const struct esk_partition *partition, bool verifies,
                              struct esk_offset_set *lost, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < partition->segment_count && err == ESK_OK; i++) {
        const struct eski_segment *segment = partition->segments[i];
        const struct esk_compaction_input input = eski_segment_written_part(partition, segment);
        if (eski_segment_is_missing(segment)) {
            esk_offset_set_add(lost, segment->base_offset, segment->end_offset);
        } else if (verifies && input.bytes > 0 && input.end_offset > partition->log_start &&
                   !esk_offset_set_covers(&partition->recovery->verified, input.base_offset,
                                          input.base_offset + 1)) {
            err = mend_header(partition, segment->base_offset, segment->revision, error);
            err = err ? err
                      : esk_segment_find_lost(partition->shard->options.storage,
                                              partition->group_id, &input, lost, error);
        }
    }
    esk_offset_set_remove(lost, 0, partition->log_start);
    return err;
}

/* Returns the number of segments up to the last of the first `limit` that is damaged and listed. */
static size_t count_replaceable(const struct esk_partition *partition,
                                const struct esk_offset_set *damaged, size_t limit) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    size_t count = 0;
    for (size_t i = 0; i < limit; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (segment->end_offset <= manifest->end_offset &&
            esk_manifest_item_at(manifest, segment->base_offset) != nullptr &&
            esk_offset_set_count_in(damaged, segment->base_offset, segment->end_offset) > 0) {
            count = i + 1;
        }
    }
    return count;
}

/* Gives up the local segments up to the last damaged one that tiered storage has. A segment whose
 * object is missing stays with all later ones, whose damage holes.c then fills from their objects.
 */
static enum esk_err leave_to_store(struct esk_partition *partition,
                                   const struct esk_plan_partition *planned,
                                   struct esk_offset_set *lost, struct esk_error *error) {
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    if (manifest == nullptr || partition->recovery->tier == nullptr) {
        return ESK_OK;
    }
    const struct esk_plan_range *holes = (const void *)planned->lost.data;
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set all = {0};
    esk_offset_set_add_all(&all, lost);
    for (size_t i = 0; i < planned->lost.size / sizeof(*holes); i++) { /* A merge has made these. */
        esk_offset_set_add(&all, holes[i].start_offset, holes[i].end_offset);
    }
    size_t count = count_replaceable(partition, &all, partition->segment_count - 1);
    enum esk_err err = eski_objects_check(partition, manifest, partition->log_start, &count, error);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND && err != ESK_ERR_CORRUPT) {
        return err;
    }
    count = count_replaceable(partition, &all, count);
    if (count > 0) {
        eski_segments_drop(partition, count);
        partition->recovery->is_salvaged = partition->recovery->has_strays = true;
        eski_rebuild_log_start(partition);
        esk_offset_set_remove(lost, 0, partition->segments[0]->base_offset);
    }
    return ESK_OK;
}

static struct esk_offset_range lost_beginning(const struct esk_partition *partition) {
    const struct eski_partition_recovery *recovery = partition->recovery;
    if (recovery->was_lost) { /* Its files do not tell a missing first segment from a trim. */
        return (struct esk_offset_range){0, partition->log_start};
    }
    return recovery->has_raised_log_start || recovery->is_from_files
               ? (struct esk_offset_range){recovery->true_log_start, partition->log_start}
               : (struct esk_offset_range){0};
}

enum esk_err esk_partition_mend(struct esk_partition *partition, bool verifies,
                                const struct esk_loss_recorder *recorder,
                                struct esk_plan_partition *planned, struct esk_error *error) {
    struct eski_partition_recovery *recovery = partition->recovery;
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set lost = {0};
    enum esk_err err = find_lost(partition, verifies, &lost, error);
    err = err ? err : leave_to_store(partition, planned, &lost, error);
    err = err ? err : eski_objects_drop_lost(partition, error);
    err = err || lost.count == 0 ? err : eski_holes_make(partition, recorder, &lost, error);
    const struct esk_offset_range beginning = lost_beginning(partition);
    err = err ? err : eski_holes_record(partition, recorder, beginning, error);
    if (err != ESK_OK) {
        return err;
    }
    for (size_t i = 0; i < lost.count; i++) {
        esk_plan_lose(planned, lost.at[i].first, lost.at[i].end);
        /* A producer that repeats a lost record must not be told that it is stored. */
        recovery->has_rebuilt_state |=
            eski_producers_forget_lost(&partition->producers, lost.at[i].first, lost.at[i].end);
        planned->revives_values |= (partition->settings.cleanup_policy & ESK_CLEANUP_COMPACT) != 0;
    }
    esk_plan_lose(planned, beginning.first, beginning.end);
    const struct esk_plan_transaction *undecided = (const void *)recovery->undecided.data;
    for (size_t i = 0; i < recovery->undecided.size / sizeof(*undecided); i++) {
        esk_plan_add_transaction(planned, undecided[i]);
    }
    return ESK_OK;
}

void esk_partition_plan_kept(struct esk_partition *partition, uint64_t start_offset,
                             uint64_t end_offset, struct esk_plan_partition *planned) {
    struct esk_offset_gaps gaps = {0};
    const uint64_t local_start = partition->segments[0]->base_offset;
    end_offset = partition->recovery->has_left_uploads ? partition->next_offset : end_offset;
    eski_gaps_find(partition, &gaps);
    esk_plan_regain(planned, start_offset, ESK_MIN(local_start, end_offset));
    struct eski_partition_recovery *recovery = partition->recovery;
    esk_offset_set_add(&recovery->lost_objects, eski_rebuild_unlisted_offset(partition),
                       local_start);
    for (size_t i = 0; i < recovery->lost_objects.count; i++) {
        const struct esk_offset_range lost = recovery->lost_objects.at[i];
        esk_plan_lose(planned, lost.first, lost.end);
        recovery->has_rebuilt_state |=
            eski_producers_forget_lost(&partition->producers, lost.first, lost.end);
    }
    esk_plan_add_partial(planned, recovery->later_uploads.first, recovery->later_uploads.end);
    /* A partition that no source has is still empty here. */
    esk_plan_add_partial(planned, ESK_MAX(start_offset, partition->next_offset), end_offset);
    esk_plan_keep(planned, start_offset, end_offset);
    for (uint32_t i = 0; i < gaps.count; i++) {
        if (gaps.at[i].skipped == gaps.at[i].end - gaps.at[i].first) {
            esk_plan_omit(planned, gaps.at[i].first, gaps.at[i].end);
        }
    }
    esk_plan_lose(planned, end_offset, ESK_PLAN_UNKNOWN_END);
    ESK_PARTICIPANTS_EACH(open, &partition->producers.transactions.participants.open) {
        if (open->first_offset < end_offset) {
            esk_plan_add_transaction(
                planned, (struct esk_plan_transaction){open->producer_id, open->first_offset});
        }
    }
}
