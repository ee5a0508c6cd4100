/* SPDX-License-Identifier: Apache-2.0 */
/* Reconciles recovered partitions with tiered storage. A lost or damaged partition gets back the
 * records that it had uploaded, as with `esk tier restore`. Any other partition continues above the
 * uploaded offsets. The object store is only read here. */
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
        err == ESK_OK && !is_lost(work, row) && esk_partition_lacks_uploads(row->partition, &copy);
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
        if (esk_tier_state_find(tier_state, row->topic->uuid) == nullptr) {
            continue;
        }
        if (tier != nullptr) {
            err = read_manifest(work, tier, row, error);
        } else if (is_lost(work, row)) {
            err = esk_fail(
                error, ESK_ERR_CONFLICT,
                "it was lost, and its records may be in tiered storage. Start with the old "
                "cluster's --tier, or with an empty directory as --tier to give them up");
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
