/* SPDX-License-Identifier: Apache-2.0 */
/* Reconciles recovered partitions with tiered storage. A partition gets back the uploaded records
 * that it lacks, as with `esk tier restore`, and in any case continues above the uploaded offsets.
 * The object store is only read here. */
#include "broker/lifecycle/reconcile_private.h"

#include "base/min_max.h"
#include "broker/tier/manifest_rebuild.h"
#include "partition/gap.h"
#include "partition/span.h"
#include "partition/transactions.h"
#include "recovery/plan.h"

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

/* Returns the log start with which a partition takes its later uploads. --restore shows no plan, so
 * it does not repeat the trims and the retention since the backup, unless the objects are deleted.
 * The stored manifest has forgotten the aborts below its own start, which must therefore lie within
 * the partition's log. Otherwise that start stays. */
static uint64_t choose_start(const struct eski_reconciliation *work,
                             const struct eski_reconciled_log *row,
                             const struct esk_uploaded_manifest *copy) {
    const struct esk_manifest *manifest = copy->manifest;
    if (work->broker->options.plan != nullptr || copy->start_offset > row->log.end_offset) {
        return copy->start_offset;
    }
    const uint64_t listed = ESK_MAX(manifest->gone_offset, manifest->items.at[0].name.base_offset);
    return ESK_MIN(copy->start_offset, ESK_MAX(row->log.start_offset, listed));
}

/* The uploads that reach beyond a log replace its segments, so they must have all its records. Only
 * a plan may accept the loss of those below the stored log start. */
static enum esk_err check_later_uploads(const struct eski_reconciliation *work,
                                        const struct eski_reconciled_log *row,
                                        const struct esk_uploaded_manifest *copy,
                                        struct esk_error *error) {
    if (work->broker->options.plan != nullptr) {
        return esk_partition_check_uploads(row->partition, copy->manifest, copy->start_offset,
                                           error);
    }
    if (copy->start_offset > row->log.end_offset && row->log.end_offset > row->log.start_offset) {
        return esk_fail(error, ESK_ERR_NOT_FOUND,
                        "a trim or retention has since deleted all of the backup's records. To get "
                        "the later ones instead, give the backup to esker recover");
    }
    return esk_partition_check_uploads(row->partition, copy->manifest, 0, error);
}

/* Decides whether a partition that was not lost takes the stored manifest. If it leaves later
 * uploads out because they cannot replace its log, `refusal` says why. */
static enum esk_err choose_uploads(const struct eski_reconciliation *work,
                                   struct eski_reconciled_log *row,
                                   const struct esk_uploaded_manifest *copy,
                                   struct esk_recovered_log *stored, struct esk_error *refusal) {
    struct esk_recovery_plan *plan = work->broker->options.plan;
    row->uploads_start = copy->start_offset;
    row->is_damaged = esk_partition_lacks_uploads(row->partition, copy);
    if (row->is_damaged || stored->end_offset <= stored->start_offset) {
        return ESK_OK;
    }
    row->is_damaged =
        (work->takes_later_uploads && has_later_uploads(row, stored, copy->manifest)) ||
        eski_plan_loses_any(work, row, stored->start_offset, stored->end_offset);
    if (!row->is_damaged || stored->end_offset <= row->log.end_offset) {
        return ESK_OK;
    }
    enum esk_err err = check_later_uploads(work, row, copy, refusal);
    row->is_damaged = err == ESK_OK;
    if (err == ESK_OK) {
        *refusal = (struct esk_error){0};
        stored->start_offset = row->uploads_start = choose_start(work, row, copy);
    } else if (plan != nullptr && err != ESK_ERR_NOT_FOUND && err != ESK_ERR_CORRUPT) {
        return err; /* A plan must not depend on an outage. */
    } else if (plan != nullptr) {
        esk_plan_note(plan,
                      "Partition %u of %s keeps its own records and leaves out the later uploads, "
                      "because an object with those records is missing or damaged.",
                      row->number, row->topic->name);
    }
    return ESK_OK;
}

static enum esk_err read_manifest(const struct eski_reconciliation *work,
                                  struct eski_reconciled_log *row, struct esk_error *error) {
    const struct esk_remote_owner owner = {row->topic->uuid, row->number};
    struct esk_uploaded_manifest copy = {0};
    struct esk_recovered_log stored = {0};
    struct esk_error refusal = {0};
    enum esk_err err = esk_manifest_fetch(work->tier, &work->broker->shards[0].catalogue.tier_state,
                                          &owner, &row->manifest, &copy, error);
    if (err == ESK_OK) {
        esk_manifest_describe(&copy, &stored);
    }
    if (stored.end_offset > row->log.highest_offset) {
        row->log.highest_offset = stored.end_offset;
    }
    if (err == ESK_OK && !is_lost(work, row)) {
        err = choose_uploads(work, row, &copy, &stored, &refusal);
        if (err != ESK_OK) {
            (void)esk_fail(error, err, "%s", refusal.text);
        }
    }
    if (row->is_damaged || (is_lost(work, row) && stored.end_offset > stored.start_offset)) {
        extend_by_uploads(&row->log, &stored, copy.manifest);
    } else {
        esk_buffer_fini(&row->manifest);
        row->manifest = (struct esk_buffer){0};
    }
    if (stored.end_offset > stored.start_offset && stored.end_offset > row->log.end_offset) {
        ESK_LOG(work->tier->log, ESK_LOG_WARN, "tier-ahead",
                "tiered storage has records beyond the end of a recovered partition; they are not "
                "attached",
                esk_field_text("topic", row->topic->name), esk_field_u64("partition", row->number),
                esk_field_u64("end_offset", row->log.end_offset),
                esk_field_u64("stored_end_offset", stored.end_offset),
                esk_field_text("detail", refusal.text));
    }
    esk_manifest_destroy(copy.manifest);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

/* Looks for the uploads of a topic that had none at the time of the backup. The restored log needs
 * no object, so after a failure the start goes on, and `failure` keeps it from waiting again. */
static void try_manifest(const struct eski_reconciliation *work, struct eski_reconciled_log *row,
                         struct esk_error *failure) {
    if (failure->code == ESK_OK && read_manifest(work, row, failure) == ESK_OK) {
        *failure = (struct esk_error){0};
        return;
    }
    ESK_LOG(work->tier->log, ESK_LOG_WARN, "tier-ahead",
            "tiered storage cannot be read, so any records that a partition has uploaded since the "
            "backup are not attached; to get them, restore again once the store works",
            esk_field_text("topic", row->topic->name), esk_field_u64("partition", row->number),
            esk_field_u64("end_offset", row->log.end_offset),
            esk_field_text("detail", failure->text));
}

enum esk_err eski_reconcile_read_manifests(struct eski_reconciliation *work,
                                           struct esk_error *error) {
    const bool has_plan = work->broker->options.plan != nullptr;
    const struct esk_tier_state *tier_state = &work->broker->shards[0].catalogue.tier_state;
    struct esk_error failure = {0};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < work->log_count && err == ESK_OK; i++) {
        struct eski_reconciled_log *row = &work->logs[i];
        const bool has_uploads = esk_tier_state_find(tier_state, row->topic->uuid) != nullptr;
        esk_partition_lend_tier(row->partition, work->tier);
        if (work->tier != nullptr && (has_uploads || (row->topic->config.tiered && has_plan))) {
            err = read_manifest(work, row, error);
        } else if (work->tier != nullptr && row->topic->config.tiered) {
            try_manifest(work, row, &failure);
        } else if (has_uploads && (is_lost(work, row) || has_plan)) {
            err = esk_fail(
                error, ESK_ERR_CONFLICT,
                "its records may be in tiered storage. Give the old cluster's --tier, or an empty "
                "directory as --tier to give them up");
        }
        if (err != ESK_OK) {
            esk_wrap(error, "topic %s, partition %u", row->topic->name, row->number);
        }
    }
    return err;
}

static void log_recovered(const struct eski_reconciliation *work,
                          const struct eski_reconciled_log *row) {
    ESK_LOG(work->broker->options.log, ESK_LOG_WARN, "partition-from-tier",
            "a partition has recovered the records that it had uploaded to tiered storage; a "
            "transaction that wrote after the backup may return in only some of its partitions, "
            "which a restore with --without-uploads avoids",
            esk_field_text("topic", row->topic->name), esk_field_u64("partition", row->number),
            esk_field_u64("end_offset", row->log.end_offset));
}

/* Returns whether the stored manifest shows the commit of a transaction that the partition has
 * open. Only decided transactions are uploaded, and the manifest lists the aborted ones whose
 * markers are not below its log start. */
static bool shows_commit(const struct eski_reconciled_log *row,
                         const struct esk_uploaded_manifest *copy,
                         const struct esk_participant *open) {
    const bool is_whole = row->rebuilt == ESK_TRANSACTIONS_AS_STORED;
    const uint64_t earliest_marker =
        is_whole ? esk_partition_end_offset(row->partition) : open->first_offset;
    if (open->first_offset >= copy->manifest->end_offset || earliest_marker < copy->start_offset ||
        open->is_rebuilt || (!is_whole && open->serial == ESK_REBUILT_SERIAL)) {
        return false;
    }
    for (size_t i = 0; i < esk_manifest_aborted_count(copy->aborted); i++) {
        const struct esk_aborted_range range = esk_manifest_aborted_at(copy->aborted, i);
        if (range.producer_id == open->producer_id && range.first_offset <= open->first_offset &&
            range.marker_offset >= open->first_offset) {
            return false;
        }
    }
    return true;
}

/* The partition forgets the transactions that its uploads decide, so their commits are recorded
 * first, for the other partitions. */
static enum esk_err record_commits(struct eski_reconciliation *work,
                                   const struct eski_reconciled_log *row,
                                   const struct esk_uploaded_manifest *copy,
                                   struct esk_error *error) {
    enum esk_err err = ESK_OK;
    ESK_PARTICIPANTS_EACH(open, &esk_partition_participants(row->partition)->open) {
        if (err == ESK_OK && shows_commit(row, copy, open)) {
            const struct eski_transaction_key key = {open->producer_id, open->serial};
            err = eski_reconcile_record_committed(work, key, error);
        }
    }
    return err;
}

/* A mark above the log start would let the objects below that mark be deleted. */
static void lower_start(struct esk_uploaded_manifest *copy, uint64_t start_offset) {
    struct esk_manifest *manifest = copy->manifest;
    copy->start_offset = start_offset;
    while (manifest->mark_count > 0 &&
           manifest->marks[manifest->mark_count - 1].offset > start_offset) {
        manifest->mark_count--;
    }
}

enum esk_err eski_reconcile_take_uploads(struct eski_reconciliation *work,
                                         struct eski_reconciled_log *row, struct esk_error *error) {
    struct esk_uploaded_manifest copy = {0};
    enum esk_err err = esk_uploaded_manifest_decode(esk_buffer_slice(&row->manifest), &copy, error);
    err = err ? err : record_commits(work, row, &copy, error);
    if (err == ESK_OK) {
        lower_start(&copy, row->uploads_start);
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
