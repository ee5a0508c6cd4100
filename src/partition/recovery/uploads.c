/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the records that a damaged replica has only in tiered storage. Its own manifest may be old
 * or gone, so it takes the stored one: in `esker recover` before its shard starts, and in
 * `esk cluster accept-loss` while it is lost (partition/lost_uploads.h). */
#include "base/min_max.h"
#include "partition/gap.h"
#include "partition/holes.h"
#include "partition/log/tier.h"
#include "partition/lost_uploads.h"
#include "partition/recovery/recovery.h"
#include "partition/salvage.h"

/* Makes the manifest responsible for all offsets below the first local segment. Reads pass those
 * for which it has no object, and eski_rebuild_unlisted_offset finds them again. */
static void release_missing(struct esk_manifest *manifest, uint64_t local_start) {
    manifest->end_offset = ESK_MAX(manifest->end_offset, local_start);
    manifest->released_offset = ESK_MAX(manifest->released_offset, local_start);
    /* These uploads may have completed, and the manifest in the object store may list them. As
     * abandoned uploads they would be deleted. */
    manifest->begun_count = 0;
}

void eski_rebuild_log_start(struct esk_partition *partition) {
    struct eski_partition_recovery *recovery = partition->recovery;
    struct esk_manifest *manifest = eski_manifest_of(partition);
    uint64_t local_start = partition->segments[0]->base_offset;
    /* A lost replica may get the stored manifest later, and must then still know its log start. */
    const bool awaits_uploads = partition->settings.tiered && esk_partition_is_lost(partition) &&
                                !eski_keeps_all(partition->shard);
    if (awaits_uploads && manifest == nullptr && local_start > 0) {
        manifest = partition->producers.manifest = esk_alloc_zeroed(1, sizeof(*manifest));
        recovery->has_rebuilt_state = true;
    }
    if (local_start <= eski_files_start(partition)) {
        return;
    }
    recovery->has_rebuilt_state = true;
    if (eski_keeps_all(partition->shard) && !partition->shard->options.salvage->accepts_loss) {
        /* This is one source of a recovery, and another may have the segments. */
        eski_segment_prepend_missing(partition, eski_files_start(partition));
        return;
    }
    if (manifest != nullptr &&
        (awaits_uploads || esk_manifest_item_at(manifest, partition->log_start) != nullptr)) {
        release_missing(manifest, local_start);
        return;
    }
    recovery->true_log_start = ESK_MAX(recovery->true_log_start, partition->log_start);
    recovery->has_raised_log_start = true;
    partition->log_start = local_start;
    if (esk_partition_is_lost(partition)) { /* See esk_state_may_be_salvaged. */
        partition->recovered.configuration.index = partition->durable_index;
    }
}

/* Without a manifest, a salvage may have moved the log start up to the first segment. */
static uint64_t known_start(const struct esk_partition *partition) {
    return eski_manifest_of(partition) != nullptr ||
                   partition->log_start > partition->segments[0]->base_offset
               ? partition->log_start
               : 0;
}

uint64_t eski_listed_end(const struct esk_manifest *manifest, uint64_t start) {
    if (manifest == nullptr) {
        return start;
    }
    const struct esk_manifest_items *items = &manifest->items;
    const uint64_t end = items->count > 0 ? items->at[items->count - 1].end_offset : 0;
    return ESK_MAX(ESK_MAX(end, manifest->restored_offset), start);
}

static uint64_t unlisted_offset(const struct esk_manifest *manifest, uint64_t log_start,
                                uint64_t local_start) {
    const uint64_t start = manifest != nullptr ? eski_listed_end(manifest, log_start) : local_start;
    /* An earlier recovery has skipped at least ESK_RESTORE_GAP offsets, which had no records. */
    return start < local_start && local_start - start != ESK_RESTORE_GAP ? start : local_start;
}

uint64_t eski_rebuild_unlisted_offset(const struct esk_partition *partition) {
    return unlisted_offset(eski_manifest_of(partition), partition->log_start,
                           partition->segments[0]->base_offset);
}

/* Only decided transactions are uploaded, and the stored ranges name the aborted ones. A stored
 * range replaces one with the same marker, whose beginning a scan of the local segments may have
 * missed, and the uploads need no guess. */
static void decide_transactions(struct eski_producers *producers,
                                const struct esk_uploaded_manifest *copy) {
    eski_rebuild_drop_open(producers, copy->manifest->end_offset);
    const struct esk_aborted *all = &producers->transactions.aborted;
    const struct esk_slice stored = copy->aborted;
    struct esk_aborted own = {0}, merged = {0};
    for (size_t i = 0; i < all->count; i++) {
        const struct esk_aborted_range *range = &all->ranges[i];
        if (range->stable_offset != ESKI_STABLE_OFFSET_OF_GUESS ||
            range->first_offset < copy->start_offset ||
            range->first_offset >= copy->manifest->end_offset) {
            esk_aborted_add(&own, range);
        }
    }
    esk_aborted_fini(&producers->transactions.aborted);
    size_t taken = 0;
    for (size_t i = 0; i < esk_manifest_aborted_count(stored); i++) {
        const struct esk_aborted_range range = esk_manifest_aborted_at(stored, i);
        for (; taken < own.count && own.ranges[taken].marker_offset <= range.marker_offset;
             taken++) {
            if (own.ranges[taken].marker_offset < range.marker_offset) {
                esk_aborted_add(&merged, &own.ranges[taken]);
            }
        }
        esk_aborted_add(&merged, &range);
    }
    for (; taken < own.count; taken++) {
        esk_aborted_add(&merged, &own.ranges[taken]);
    }
    esk_aborted_fini(&own);
    producers->transactions.aborted = merged;
    eski_producers_count_aborted(producers);
}

static void replace_manifest(struct esk_partition *partition, struct esk_uploaded_manifest *stored,
                             uint64_t start_offset) {
    struct eski_producers *producers = &partition->producers;
    struct esk_manifest *manifest = stored->manifest;
    manifest->released_offset = 0; /* The next release reads each object's index again. */
    release_missing(manifest, partition->segments[0]->base_offset);
    manifest->index = partition->applied_index;
    if (producers->transactions.aborted.count > 0) {
        producers->transactions.index = partition->applied_index;
    }
    esk_manifest_destroy(producers->manifest);
    producers->manifest = manifest;
    stored->manifest = nullptr;
    partition->log_start = ESK_MIN(start_offset, partition->next_offset);
}

bool esk_partition_lacks_uploads(const struct esk_partition *partition,
                                 const struct esk_uploaded_manifest *stored) {
    const struct esk_manifest *own = eski_manifest_of(partition);
    if (esk_manifest_item_at(stored->manifest, stored->start_offset) == nullptr) {
        return false;
    }
    if (own == nullptr) {
        return partition->recovery->is_salvaged || partition->log_start > stored->start_offset;
    }
    /* An earlier salvage may have released missing segments that only the stored manifest lists. */
    const uint64_t local_start = partition->segments[0]->base_offset;
    const uint64_t unlisted = eski_rebuild_unlisted_offset(partition);
    const struct esk_manifest_item *item = esk_manifest_item_at(stored->manifest, unlisted);
    return (unlisted < local_start && item != nullptr && item->name.base_offset < local_start) ||
           (partition->recovery->is_salvaged && own->index < stored->manifest->index);
}

/* Gives up the local segments, all of whose records are in tiered storage, and continues at
 * `offset`. The files become strays, which go to lost/. */
static void restart_log_at(struct esk_partition *partition, uint64_t offset) {
    struct esk_checkpoint checkpoint = partition->checkpoint;
    if (partition->recovery->keeps_replaced) {
        checkpoint.applied_index++; /* The stored checkpoint also keeps its snapshot. */
    }
    checkpoint.next_offset = checkpoint.segment_offset = offset;
    checkpoint.segment_bytes = 0;
    checkpoint.segment_timestamp_ms = -1;
    eski_segments_forget(partition, 0);
    eski_partition_reset_to(partition, &checkpoint);
    eski_segment_add(partition, offset)->begun_ms = esk_partition_time_ms(partition);
    esk_deadlines_remove(&partition->shard->segment_writer.oldest, &partition->flush.oldest);
    partition->recovery->has_strays = true;
    partition->recovery->is_salvaged = true;
}

/* Uploads that reach beyond the log replace its segments. If an object of those is gone, the log
 * stays, and the manifest ends with it. */
static enum esk_err keep_last_copies(struct esk_partition *partition, struct esk_manifest *manifest,
                                     uint64_t start_offset, struct esk_error *error) {
    struct esk_manifest_items *items = &manifest->items;
    enum esk_err err = manifest->end_offset > partition->next_offset
                           ? esk_partition_check_uploads(partition, manifest, start_offset, error)
                           : ESK_OK;
    if (err != ESK_ERR_NOT_FOUND && err != ESK_ERR_CORRUPT) {
        return err;
    }
    items->count = esk_manifest_items_find(items, partition->next_offset);
    manifest->end_offset = items->count > 0 ? items->at[items->count - 1].end_offset : 0;
    partition->recovery->has_left_uploads = true;
    return ESK_OK;
}

enum esk_err esk_partition_take_uploads(struct esk_partition *partition,
                                        struct esk_uploaded_manifest *stored,
                                        uint64_t resume_offset, struct esk_error *error) {
    struct eski_producers *producers = &partition->producers;
    struct eski_partition_recovery *recovery = partition->recovery;
    struct esk_manifest *manifest = stored->manifest;
    bool is_start_true = (recovery->is_salvaged || producers->manifest != nullptr) &&
                         !recovery->has_raised_log_start;
    uint64_t start = ESK_MAX(ESK_MAX(stored->start_offset, recovery->true_log_start),
                             is_start_true ? partition->log_start : 0);
    struct esk_raft_group_state state;
    enum esk_err err = keep_last_copies(partition, manifest, start, error);
    recovery->uploaded_start = start;
    recovery->uploaded_end = manifest->end_offset;
    err = err ? err : eski_partition_ready(partition, error);
    err = err ? err : eski_partition_checkpoint_all(partition, &state, error);
    if (err != ESK_OK) {
        return err;
    }
    const bool is_superseded = recovery->is_superseded && !recovery->has_left_uploads;
    if (is_superseded) { /* Nothing shows from which offset on the log was wrong. */
        recovery->later_uploads = (struct esk_offset_range){start, manifest->end_offset};
        (void)eski_producers_forget_lost(producers, start, UINT64_MAX); /* It is stored below. */
        esk_aborted_fini(&producers->transactions.aborted);
    } else if (manifest->end_offset > partition->next_offset) {
        recovery->later_uploads = (struct esk_offset_range){
            ESK_MAX(start, eski_transactions_stable_offset(&producers->transactions,
                                                           partition->next_offset)),
            manifest->end_offset};
    }
    decide_transactions(producers, stored);
    if (is_superseded || manifest->end_offset > partition->next_offset) {
        restart_log_at(partition, resume_offset);
    }
    replace_manifest(partition, stored, start);
    recovery->has_rebuilt_state = true;
    return eski_partition_ready(partition, error);
}

/* --- Giving the stored manifest to a lost replica of a running node --- */

/* Returns whether the replica lacks objects of `stored`. The next upload begins at the manifest's
 * end, so no segment may reach across it. */
static bool fit_uploads(const struct esk_partition *partition,
                        struct esk_uploaded_manifest *stored) {
    struct esk_manifest *manifest = stored->manifest;
    for (; manifest->items.count > 0; manifest->items.count--) {
        manifest->end_offset = manifest->items.at[manifest->items.count - 1].end_offset;
        if (eski_segment_at(partition, manifest->end_offset)->base_offset >= manifest->end_offset) {
            const uint64_t start = ESK_MAX(stored->start_offset, known_start(partition));
            return manifest->end_offset > eski_listed_end(eski_manifest_of(partition), start);
        }
    }
    return false;
}

struct esk_replica_extent esk_partition_extent(const struct esk_partition *partition,
                                               struct esk_uploaded_manifest *stored) {
    const uint64_t local_start = partition->segments[0]->base_offset;
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    struct esk_replica_extent extent = {partition->log_start, .local_offset = local_start};
    if (!esk_partition_is_lost(partition)) {
        return extent;
    }
    if (stored != nullptr && fit_uploads(partition, stored)) {
        manifest = stored->manifest;
        extent.start_offset = ESK_MAX(stored->start_offset, known_start(partition));
        extent.uploaded_end = manifest->end_offset;
    }
    extent.missing = (struct esk_offset_range){
        unlisted_offset(manifest, extent.start_offset, local_start), local_start};
    return extent;
}

/* A timeline that lacks the log's beginning is derived again, from the objects and segments. */
static void describe_uploads(struct esk_partition *partition) {
    struct esk_timeline *timeline = &partition->times.timeline;
    if (timeline->count == 0 || timeline->spans[0].first_offset > partition->log_start) {
        esk_timeline_cut(timeline, 0);
        timeline->end_offset = 0;
    }
}

bool esk_partition_regain_uploads(struct esk_partition *partition,
                                  struct esk_uploaded_manifest *stored) {
    if (!esk_partition_is_idle(partition) || !esk_partition_flush(partition) ||
        eski_file_lock_has(partition, ESKI_USE_ANY_FLUSH | ESKI_USE_CHECKPOINT)) {
        return false;
    }
    const struct esk_replica_extent extent = esk_partition_extent(partition, stored);
    if (extent.uploaded_end > 0) {
        decide_transactions(&partition->producers, stored);
        replace_manifest(partition, stored, extent.start_offset);
        eski_producers_trim_aborted(&partition->producers, partition->log_start);
        eski_producers_mark_changed(&partition->producers, partition->applied_index);
        describe_uploads(partition);
    }
    if (partition->producers.changed && esk_partition_is_lost(partition)) {
        eski_segment_writer_request_checkpoint(partition);
        return false;
    }
    return true;
}
