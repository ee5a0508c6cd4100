/* SPDX-License-Identifier: Apache-2.0 */
/* Reconciles recovered partitions with tiered storage. A partition gets back the uploaded records
 * that it lacks, as with `esk tier restore`, and in any case continues above the uploaded offsets.
 * The object store is only read here. */
#include "broker/lifecycle/reconcile_private.h"

#include "base/min_max.h"
#include "broker/tier/manifest_rebuild.h"
#include "partition/gap.h"

static bool is_lost(const struct eski_reconciliation *work, const struct eski_reconciled_log *row) {
    return row->log.end_offset == 0 &&
           esk_u64_map_get(&work->lost, esk_partition_group_id(row->partition)) != nullptr;
}

static void extend_by_uploads(struct esk_recovered_log *log, const struct esk_recovered_log *stored,
                              const struct esk_manifest *manifest) {
    int32_t epoch = manifest->items.at[manifest->items.count - 1].last_epoch;
    log->start_offset = stored->start_offset;
    log->end_offset = ESK_MAX(stored->end_offset, log->end_offset);
    if (stored->markers_end_offset > log->markers_end_offset) {
        log->markers_end_offset = stored->markers_end_offset;
    }
    log->highest_epoch = ESK_MAX(epoch, log->highest_epoch);
}

/* Returns whether the uploads go on from the end of the partition's log. They do not if they are of
 * an earlier recovery, which has skipped that end. A mirror copies its later records again. */
static bool has_later_uploads(const struct eski_reconciled_log *row,
                              const struct esk_recovered_log *stored,
                              const struct esk_manifest *manifest) {
    const uint64_t end = row->log.end_offset;
    if (stored->end_offset <= ESK_MAX(end, stored->start_offset) ||
        row->topic->config.mirror_phase == ESK_MIRROR_FOLLOWING) {
        return false;
    }
    if (end <= stored->start_offset) {
        return true;
    }
    const struct esk_manifest_item *item = esk_manifest_item_at(manifest, end - 1);
    return item != nullptr && item->name.base_offset < end &&
           (item->end_offset == end || item->end_offset - item->name.base_offset < ESK_RESTORE_GAP);
}

static enum esk_err read_manifest(const struct eski_reconciliation *work, struct esk_tier *tier,
                                  struct eski_reconciled_log *row, struct esk_error *error) {
    const struct esk_remote_owner owner = {row->topic->uuid, row->number};
    struct esk_uploaded_manifest copy = {0};
    enum esk_err err = esk_manifest_fetch(tier, &work->broker->shards[0].catalogue.tier_state,
                                          &owner, &row->manifest, &copy, error);
    struct esk_recovered_log stored = {0};
    if (err == ESK_OK) {
        esk_manifest_describe(&copy, &stored);
    }
    if (stored.end_offset > row->log.highest_offset) {
        row->log.highest_offset = stored.end_offset;
    }
    row->is_damaged =
        err == ESK_OK && !is_lost(work, row) &&
        (esk_partition_lacks_uploads(row->partition, &copy) ||
         (work->takes_later_uploads && has_later_uploads(row, &stored, copy.manifest)) ||
         (stored.end_offset > stored.start_offset &&
          eski_plan_loses_any(work, row, stored.start_offset, stored.end_offset)));
    if (row->is_damaged || (is_lost(work, row) && stored.end_offset > stored.start_offset)) {
        extend_by_uploads(&row->log, &stored, copy.manifest);
    } else {
        esk_buffer_fini(&row->manifest);
        row->manifest = (struct esk_buffer){0};
    }
    if (stored.end_offset > stored.start_offset && stored.end_offset > row->log.end_offset) {
        ESK_LOG(tier->log, ESK_LOG_WARN, "tier-ahead",
                "tiered storage has records beyond the end of a recovered partition; they are not "
                "attached",
                esk_field_text("topic", row->topic->name), esk_field_u64("partition", row->number),
                esk_field_u64("end_offset", row->log.end_offset),
                esk_field_u64("stored_end_offset", stored.end_offset));
    }
    esk_manifest_destroy(copy.manifest);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

enum esk_err eski_reconcile_read_manifests(struct eski_reconciliation *work,
                                           struct esk_error *error) {
    const struct esk_broker_options *options = &work->broker->options;
    const struct esk_tier_state *tier_state = &work->broker->shards[0].catalogue.tier_state;
    struct esk_tier *tier = options->tier != nullptr
                                ? esk_tier_create(options->tier, options->platform, options->log)
                                : nullptr;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < work->log_count && err == ESK_OK; i++) {
        struct eski_reconciled_log *row = &work->logs[i];
        /* A topic's first upload may have followed the backup. */
        const bool has_uploads = esk_tier_state_find(tier_state, row->topic->uuid) != nullptr;
        if (tier != nullptr && (has_uploads || row->topic->config.tiered)) {
            err = read_manifest(work, tier, row, error);
        } else if (has_uploads && (is_lost(work, row) || options->plan != nullptr)) {
            err = esk_fail(
                error, ESK_ERR_CONFLICT,
                "its records may be in tiered storage. Give the old cluster's --tier, or an empty "
                "directory as --tier to give them up");
        }
        if (err != ESK_OK) {
            esk_wrap(error, "topic %s, partition %u", row->topic->name, row->number);
        }
    }
    esk_tier_destroy(tier);
    return err;
}

static void log_recovered(const struct eski_reconciliation *work,
                          const struct eski_reconciled_log *row) {
    ESK_LOG(work->broker->options.log, ESK_LOG_WARN, "partition-from-tier",
            "a partition has recovered the records that it had uploaded to tiered storage",
            esk_field_text("topic", row->topic->name), esk_field_u64("partition", row->number),
            esk_field_u64("end_offset", row->log.end_offset));
}

enum esk_err eski_reconcile_take_uploads(const struct eski_reconciliation *work,
                                         struct eski_reconciled_log *row, struct esk_error *error) {
    struct esk_uploaded_manifest copy = {0};
    enum esk_err err = esk_uploaded_manifest_decode(esk_buffer_slice(&row->manifest), &copy, error);
    if (err == ESK_OK) {
        copy.manifest->is_borrowed |=
            work->broker->shards[0].catalogue.tier_state.phase != ESK_TIER_STATE_OWN;
        err = esk_partition_take_uploads(row->partition, &copy, row->log.resume_offset, error);
    }
    if (err == ESK_OK) {
        log_recovered(work, row);
    }
    esk_manifest_destroy(copy.manifest);
    esk_buffer_fini(&row->manifest);
    row->manifest = (struct esk_buffer){0};
    return err;
}

struct attachment {
    struct eski_reconciliation *work;
    uint64_t group_id;
};

static enum esk_err add_manifest_step(void *context, struct esk_block *payload) {
    const struct attachment *attachment = context;
    eski_step_change_manifest(attachment->work, attachment->group_id, payload);
    return ESK_OK;
}

static enum esk_err attach_manifest(struct eski_reconciliation *work,
                                    const struct eski_reconciled_log *row,
                                    struct esk_error *error) {
    struct attachment attachment = {work, esk_partition_group_id(row->partition)};
    struct esk_uploaded_manifest copy = {0};
    enum esk_err err = esk_uploaded_manifest_decode(esk_buffer_slice(&row->manifest), &copy, error);
    err = err ? err : esk_manifest_inherit(&copy, row->log.resume_offset, error);
    err = err ? err : esk_manifest_entries(copy, add_manifest_step, &attachment, error);
    enum esk_err steps_err = eski_steps_run(work, err == ESK_OK ? error : &(struct esk_error){0});
    esk_manifest_destroy(copy.manifest);
    if (err == ESK_OK && steps_err == ESK_OK) {
        log_recovered(work, row);
    }
    return err ? err : steps_err;
}

enum esk_err eski_reconcile_attach_manifests(struct eski_reconciliation *work,
                                             struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < work->log_count && err == ESK_OK; i++) {
        if (work->logs[i].manifest.size > 0) {
            err = attach_manifest(work, &work->logs[i], error);
        }
    }
    return err;
}
