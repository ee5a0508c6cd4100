/* SPDX-License-Identifier: Apache-2.0 */
/* Reconciles recovered partitions with tiered storage. A partition gets back the uploaded records
 * that it lacks, and in any case continues above the uploaded offsets.
 * The object store is only read here. */
#include "broker/lifecycle/reconcile_private.h"

#include "base/min_max.h"
#include "broker/tier/manifest_rebuild.h"
#include "observe/progress.h"
#include "partition/gap.h"
#include "partition/span.h"
#include "partition/transactions.h"
#include "recovery/plan.h"
#include "tier/lost_objects.h"

#include <inttypes.h>
#include <stdlib.h>

#define DOWNLOADS_MAX 32 /* So many partitions wait for the store at once, each in a thread. */

static bool is_lost(const struct eski_reconciliation *work, const struct eski_reconciled_log *row) {
    return row->log.end_offset == 0 &&
           esk_u64_map_get(&work->lost, esk_partition_group_id(row->partition)) != nullptr;
}

/* Returns the end of the last records that the manifest, which may be absent, still needs. */
static uint64_t listed_end(const struct esk_uploaded_manifest *copy) {
    for (size_t i = copy->manifest != nullptr ? copy->manifest->items.count : 0; i-- > 0;) {
        const struct esk_manifest_item *item = &copy->manifest->items.at[i];
        if (item->end_offset > copy->start_offset && esk_manifest_item_has_records(item)) {
            return item->end_offset;
        }
    }
    return 0;
}

static void extend_by_uploads(struct esk_recovered_log *log,
                              const struct esk_recovered_log *stored) {
    log->start_offset = stored->start_offset;
    log->end_offset = ESK_MAX(stored->end_offset, log->end_offset);
    if (stored->markers_end_offset > log->markers_end_offset) {
        log->markers_end_offset = stored->markers_end_offset;
    }
    log->highest_epoch = ESK_MAX(stored->highest_epoch, log->highest_epoch);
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

/* Decides whether a partition that was not lost takes the stored manifest. If it leaves later
 * uploads out because they cannot replace its log, `refusal` says why. */
static enum esk_err choose_uploads(const struct eski_reconciliation *work,
                                   struct eski_reconciled_log *row,
                                   const struct esk_uploaded_manifest *copy,
                                   const struct esk_recovered_log *stored,
                                   struct esk_error *refusal) {
    struct esk_recovery_plan *plan = work->broker->options.plan;
    const bool has_records = stored->end_offset > stored->start_offset;
    enum esk_err err =
        has_records && work->takes_later_uploads &&
                row->topic->config.mirror_phase != ESK_MIRROR_FOLLOWING
            ? esk_partition_compare_epochs(row->partition, copy->manifest, plan == nullptr,
                                           &row->is_superseded, refusal)
            : ESK_OK;
    row->is_damaged =
        err == ESK_OK && !row->is_superseded && esk_partition_lacks_uploads(row->partition, copy);
    if (err != ESK_OK || row->is_damaged || !has_records) {
        return err;
    }
    row->is_damaged =
        row->is_superseded ||
        (work->takes_later_uploads && has_later_uploads(row, stored, copy->manifest)) ||
        eski_plan_loses_any(work, row, stored->start_offset, stored->end_offset);
    if (!row->is_damaged || (stored->end_offset <= row->log.end_offset && !row->is_superseded)) {
        return ESK_OK;
    }
    /* These uploads replace the log's segments, so they must have all its records. */
    err = esk_partition_check_uploads(row->partition, copy->manifest, copy->start_offset, refusal);
    row->is_damaged = err == ESK_OK;
    if (err == ESK_OK) {
        *refusal = (struct esk_error){0};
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

/* --- Downloading the manifests --- */

struct download {
    struct esk_mail mail;
    const struct eski_reconciliation *work;
    struct eski_reconciled_log *row;
    struct esk_uploaded_manifest copy;
    struct esk_remote_path unlisted; /* An object beyond the manifest of a lost partition. */
    struct esk_offset_set lost;      /* The offsets of such a partition's missing objects. */
    uint64_t trimmed_offset; /* A later log start, if the recovered cluster itself has stored it. */
    bool is_unclaimed;
    enum esk_err err;
    struct esk_error error;
};

/* The cluster may have been lost between an object's upload and that of the manifest. */
static enum esk_err find_unlisted(struct download *download, const struct esk_tier_state *lineage) {
    const struct esk_manifest *manifest = download->copy.manifest;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer names = {0};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < esk_tier_state_cluster_count(lineage) && err == ESK_OK; i++) {
        const struct esk_uuid cluster = esk_tier_state_cluster(lineage, i);
        struct esk_remote_path prefix = esk_remote_topic_path(cluster, download->row->topic->uuid);
        esk_remote_path_append(&prefix, "%" PRIu32 "/", download->row->number);
        if (manifest != nullptr && manifest->end_offset > 0) {
            esk_remote_path_append(&prefix, "%020" PRIu64, manifest->end_offset);
        }
        err = esk_tier_absent_if_unclaimed(
            download->work->tier, cluster,
            esk_tier_list(download->work->tier, prefix.text, &names, &download->error));
        err = err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
        const struct esk_remote_path *paths = (const void *)names.data;
        for (size_t j = 0; j < names.size / sizeof(*paths); j++) {
            if (strstr(paths[j].text, ".records") != nullptr) {
                download->unlisted = paths[j];
                return ESK_OK;
            }
        }
    }
    return err;
}

static enum esk_err remove_lost(struct download *download) {
    struct esk_uploaded_manifest *copy = &download->copy;
    const struct esk_remote_location location = {.tier = download->work->tier,
                                                 .owner = copy->manifest->owner};
    enum esk_err err =
        esk_remote_remove_lost(&location, &copy->manifest->items,
                               (struct esk_offset_range){copy->start_offset, UINT64_MAX},
                               &download->lost, &download->error);
    if (err != ESK_OK || download->lost.count == 0) {
        return err;
    }
    struct esk_buffer bytes = {0};
    esk_uploaded_manifest_encode(copy, &bytes);
    esk_manifest_destroy(copy->manifest);
    esk_buffer_fini(&download->row->manifest);
    download->row->manifest = bytes;
    *copy = (struct esk_uploaded_manifest){0};
    return esk_uploaded_manifest_decode(esk_buffer_slice(&bytes), copy, &download->error);
}

/* An unadopted restore has manifests of its own, while its original may have gone on. */
static enum esk_err find_original_end(struct download *download, struct esk_tier_state lineage,
                                      const struct esk_remote_owner *owner) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    struct esk_uploaded_manifest copy = {0};
    lineage.clusters.data += ESK_UUID_BYTES;
    lineage.clusters.size -= ESK_UUID_BYTES;
    enum esk_err err =
        esk_manifest_fetch(download->work->tier, &lineage, owner, &bytes, &copy, &download->error);
    err = esk_tier_absent_if_unclaimed(download->work->tier, esk_tier_state_cluster(&lineage, 0),
                                       err);
    download->row->uploads_end = listed_end(&copy);
    esk_manifest_destroy(copy.manifest);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

/* An ancestor's manifest may show a trim that a restore has undone since. */
static enum esk_err find_later_start(struct download *download,
                                     const struct esk_remote_owner *owner) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer bytes = {0};
    const struct esk_uuid cluster = download->work->source.cluster;
    struct esk_tier *tier = download->work->tier;
    uint64_t serial;
    const enum esk_err err = esk_tier_absent_if_unclaimed(
        tier, cluster,
        esk_tier_get_manifest(tier, esk_remote_manifest_path(cluster, owner), &serial, &bytes,
                              &download->error));
    download->trimmed_offset = err == ESK_OK ? download->copy.start_offset : 0;
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
}

static void download_manifest(struct esk_mail *mail) {
    struct download *download = ESK_CONTAINER(mail, struct download, mail);
    const struct eski_reconciliation *work = download->work;
    struct eski_reconciled_log *row = download->row;
    const struct esk_tier_state *lineage = &work->broker->shards[0].catalogue.tier_state;
    const struct esk_remote_owner owner = {row->topic->uuid, row->number};
    const bool has_plan = work->broker->options.plan != nullptr;
    enum esk_err err = esk_manifest_fetch(work->tier, lineage, &owner, &row->manifest,
                                          &download->copy, &download->error);
    download->is_unclaimed = (err == ESK_ERR_NOT_FOUND || err == ESK_ERR_UNAVAILABLE) &&
                             esk_tier_state_find(lineage, owner.topic) != nullptr &&
                             esk_tier_is_unclaimed(work->tier, esk_tier_state_cluster(lineage, 0));
    if (download->is_unclaimed && err == ESK_ERR_UNAVAILABLE) {
        esk_error_set(&download->error, err,
                      "%s has nothing of this cluster; mount it, or if its contents are lost, run "
                      "esker recover with the same options",
                      work->tier->options.store->location);
    }
    err = err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
    row->uploads_end = listed_end(&download->copy);
    if (err == ESK_OK && has_plan && is_lost(work, row)) {
        err = find_unlisted(download, lineage);
        err = err || download->copy.manifest == nullptr ? err : remove_lost(download);
    }
    if (err == ESK_OK && work->takes_later_uploads && !is_lost(work, row) &&
        download->copy.start_offset > row->log.start_offset) {
        err = find_later_start(download, &owner);
    }
    if (err == ESK_OK && has_plan && lineage->phase != ESK_TIER_STATE_OWN &&
        esk_tier_state_cluster_count(lineage) > 1) {
        err = find_original_end(download, *lineage, &owner);
    }
    download->err = err;
}

/* --- Deciding what each partition takes --- */

/* Says which of the partition's records the uploads show to be trimmed or expired. */
static void plan_trim(const struct esk_broker *broker, const struct eski_reconciled_log *row,
                      uint64_t start_offset) {
    const uint64_t end_offset = ESK_MIN(start_offset, row->log.end_offset);
    if (broker->options.plan != nullptr) {
        esk_plan_regain(esk_plan_partition(broker->options.plan, row->topic->name, row->number), 0,
                        start_offset);
    }
    if (row->log.start_offset < end_offset) {
        eski_plan_note(broker,
                       "The offsets %" PRIu64 "-%" PRIu64 " of partition %u of %s were trimmed or "
                       "have expired since, and stay deleted. " ESKI_UNDO,
                       row->log.start_offset, end_offset - 1, row->number, row->topic->name);
    }
}

/* Says which of the records after the partition's log have been deleted. No restore undoes that. */
static void plan_later_trim(const struct esk_broker *broker, const struct eski_reconciled_log *row,
                            uint64_t start_offset) {
    if (row->log.end_offset < start_offset) {
        eski_plan_note(broker,
                       "The later offsets %" PRIu64 "-%" PRIu64 " of partition %u of %s were "
                       "trimmed or have expired, and do not return.",
                       row->log.end_offset, start_offset - 1, row->number, row->topic->name);
    }
}

/* The log still resumes above its own end, like a log with aborted transactions there, because its
 * files have those offsets until they are moved. */
static void give_up_tail(const struct esk_broker *broker, struct eski_reconciled_log *row,
                         uint64_t uploads_end) {
    eski_plan_note(broker,
                   "Partition %u of %s ends with records that a former leader has not committed. "
                   "The uploads replace them, and its segments go to lost/.",
                   row->number, row->topic->name);
    row->log.markers_end_offset = row->log.end_offset + 1;
    row->log.end_offset = ESK_MIN(row->log.end_offset, uploads_end);
    row->own_end = row->log.start_offset;
}

/* Logs the objects beyond the partition's end, which `esk tier verify` reports as abandoned. */
static void log_abandoned(const struct eski_reconciliation *work, const struct download *download,
                          const struct esk_recovered_log *stored) {
    const struct eski_reconciled_log *row = download->row;
    const struct esk_manifest *manifest = download->copy.manifest;
    const bool has_records = stored->end_offset > stored->start_offset;
    if (manifest == nullptr ||
        (has_records ? stored->end_offset <= row->log.end_offset
                     : esk_manifest_item_at(manifest, row->log.end_offset) == nullptr)) {
        return;
    }
    const char *reason =
        download->error.text[0] != '\0' ? download->error.text
        : !has_records ? "they were trimmed or have expired, but their objects are not yet deleted"
        : !work->takes_later_uploads ? "--without-uploads leaves them out"
        : row->topic->config.mirror_phase == ESK_MIRROR_FOLLOWING
            ? "the mirror copies them again"
            : "they follow the gap of an earlier recovery, so they do not continue this log";
    ESK_LOG(work->tier->log, ESK_LOG_WARN, "tier-ahead",
            "tiered storage has records beyond the end of a recovered partition; they are not "
            "attached",
            esk_field_text("topic", row->topic->name), esk_field_u64("partition", row->number),
            esk_field_u64("end_offset", row->log.end_offset), esk_field_text("detail", reason));
}

static enum esk_err use_manifest(const struct eski_reconciliation *work,
                                 struct download *download) {
    struct esk_recovery_plan *plan = work->broker->options.plan;
    struct eski_reconciled_log *row = download->row;
    const struct esk_uploaded_manifest *copy = &download->copy;
    struct esk_recovered_log stored = {0};
    struct esk_error *refusal = &download->error;
    enum esk_err err = download->err;
    if (err == ESK_OK && copy->manifest != nullptr) {
        *refusal = (struct esk_error){0};
        esk_manifest_describe(copy, &stored);
        row->log.highest_offset = ESK_MAX(stored.end_offset, row->log.highest_offset);
        err = is_lost(work, row) ? ESK_OK : choose_uploads(work, row, copy, &stored, refusal);
    }
    for (size_t i = 0; i < download->lost.count; i++) {
        esk_plan_lose(esk_plan_partition(plan, row->topic->name, row->number),
                      download->lost.at[i].first, download->lost.at[i].end);
    }
    if (row->is_damaged && row->is_superseded) {
        give_up_tail(work->broker, row, stored.end_offset);
    }
    if (row->is_damaged) {
        plan_trim(work->broker, row, copy->start_offset);
    } else if (err == ESK_OK && download->trimmed_offset > 0) {
        plan_trim(work->broker, row, ESK_MIN(download->trimmed_offset, row->log.end_offset));
        err = esk_partition_raise_start(row->partition, download->trimmed_offset, &download->error);
        row->log.start_offset = esk_partition_start_offset(row->partition);
    }
    if (err == ESK_OK) {
        plan_later_trim(work->broker, row, download->trimmed_offset);
    }
    const bool takes_manifest =
        row->is_damaged || (is_lost(work, row) && stored.end_offset > stored.start_offset);
    if (takes_manifest) {
        extend_by_uploads(&row->log, &stored);
        row->own_end = row->is_damaged ? row->own_end : row->log.end_offset;
    }
    log_abandoned(work, download, &stored);
    if (!takes_manifest) {
        esk_buffer_fini(&row->manifest);
        row->manifest = (struct esk_buffer){0};
    }
    if (download->is_unclaimed && plan != nullptr) {
        esk_plan_note(plan,
                      "The store has nothing of this cluster, so all records that were only there "
                      "are lost. Check that --tier is right and mounted. If it is, run esk tier "
                      "claim after the start.");
    }
    if (download->unlisted.text[0] != '\0') {
        esk_plan_note(plan,
                      "No manifest lists the object %s, so its records of partition %u of %s do "
                      "not return.",
                      download->unlisted.text, row->number, row->topic->name);
    }
    return err;
}

static bool has_uploads(const struct eski_reconciliation *work,
                        const struct eski_reconciled_log *row) {
    return esk_tier_state_find(&work->broker->shards[0].catalogue.tier_state, row->topic->uuid) !=
           nullptr;
}

/* A topic that had no uploads at the time of the backup needs no object, so after a failure the
 * start goes on, and `failure` keeps it from waiting again. */
static enum esk_err read_manifest(const struct eski_reconciliation *work, struct download *download,
                                  struct esk_error *failure, struct esk_error *error) {
    const struct eski_reconciled_log *row = download->row;
    const bool has_plan = work->broker->options.plan != nullptr;
    if (work->tier == nullptr) {
        const bool needs_store = has_uploads(work, row) && (is_lost(work, row) || has_plan);
        const bool may_have_later =
            work->takes_later_uploads && (has_uploads(work, row) || row->topic->config.tiered);
        return needs_store || may_have_later
                   ? esk_fail(error, ESK_ERR_CONFLICT,
                              "its records may be in tiered storage. Give the old cluster's "
                              "--tier. To give them up, %s",
                              needs_store ? "run esker recover with an empty directory as --tier"
                              : has_plan  ? "add --without-uploads"
                                          : "restore again with --without-uploads")
                   : ESK_OK;
    }
    if (download->work != nullptr) {
        const enum esk_err err = use_manifest(work, download);
        if (err == ESK_OK || has_plan || has_uploads(work, row)) {
            return err ? esk_fail(error, err, "%s", download->error.text) : ESK_OK;
        }
        esk_error_set(failure, err, "%s", download->error.text);
    }
    if (row->topic->config.tiered) {
        ESK_LOG(work->tier->log, ESK_LOG_WARN, "tier-ahead",
                "tiered storage cannot be read, so any records that a partition has uploaded since "
                "the backup are not attached; to get them, restore again once the store works",
                esk_field_text("topic", row->topic->name), esk_field_u64("partition", row->number),
                esk_field_u64("end_offset", row->log.end_offset),
                esk_field_text("detail", failure->text));
    }
    return ESK_OK;
}

static enum esk_err read_some(const struct eski_reconciliation *work,
                              struct eski_reconciled_log *rows, size_t count,
                              struct esk_error *failure, struct esk_error *error) {
    struct esk_platform *platform = work->broker->options.platform;
    ESK_CLEANUP_FREE struct download *downloads = esk_alloc_zeroed(count, sizeof(*downloads));
    struct esk_executor *threads = nullptr;
    for (size_t i = 0; i < count; i++) {
        downloads[i].row = &rows[i];
        esk_partition_lend_tier(rows[i].partition, work->tier);
        if (work->tier != nullptr && (has_uploads(work, &rows[i]) ||
                                      (rows[i].topic->config.tiered && failure->code == ESK_OK))) {
            threads = threads ? threads : esk_worker_create(platform, "manifests", (unsigned)count);
            downloads[i].work = work;
            downloads[i].mail.run = download_manifest;
            esk_post(threads, &downloads[i].mail);
        }
    }
    if (threads != nullptr) {
        esk_worker_destroy(platform, threads); /* This waits for all downloads. */
    }
    enum esk_err err = ESK_OK;
    for (size_t i = 0; i < count; i++) {
        if (err == ESK_OK && (err = read_manifest(work, &downloads[i], failure, error)) != ESK_OK) {
            esk_wrap(error, "topic %s, partition %u", rows[i].topic->name, rows[i].number);
        }
        esk_manifest_destroy(downloads[i].copy.manifest);
        esk_offset_set_fini(&downloads[i].lost);
    }
    return err;
}

enum esk_err eski_reconcile_read_manifests(struct eski_reconciliation *work,
                                           struct esk_error *error) {
    struct esk_error failure = {0};
    enum esk_err err = ESK_OK;
    esk_progress_begin("reading the manifests in tiered storage", 0);
    for (size_t at = 0; at < work->log_count && err == ESK_OK; at += DOWNLOADS_MAX) {
        err = read_some(work, work->logs + at, ESK_MIN(work->log_count - at, (size_t)DOWNLOADS_MAX),
                        &failure, error);
    }
    return err;
}

/* A lost partition does not have its manifest yet, which shows the gaps of earlier restores. */
static void omit_gaps(const struct eski_reconciled_log *row, struct esk_plan_partition *planned) {
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set gaps = {0};
    struct esk_uploaded_manifest copy = {0};
    if (row->manifest.size > 0 &&
        esk_uploaded_manifest_decode(esk_buffer_slice(&row->manifest), &copy, nullptr) == ESK_OK) {
        esk_manifest_find_gaps(copy.manifest, &gaps);
    }
    for (size_t i = 0; i < gaps.count; i++) {
        esk_plan_omit(planned, gaps.at[i].first, gaps.at[i].end);
    }
    esk_manifest_destroy(copy.manifest);
}

void eski_reconcile_plan_uploads(struct esk_recovery_plan *plan,
                                 const struct eski_reconciled_log *row) {
    struct esk_plan_partition *planned = esk_plan_partition(plan, row->topic->name, row->number);
    omit_gaps(row, planned);
    const struct esk_buffer *kept = &planned->kept;
    const struct esk_plan_range *ranges = (const void *)kept->data;
    bool is_kept = row->uploads_end <= row->log.start_offset;
    for (size_t i = 0; i < kept->size / sizeof(*ranges); i++) {
        is_kept |=
            ranges[i].start_offset < row->uploads_end && row->uploads_end <= ranges[i].end_offset;
    }
    if (!is_kept && row->topic->config.mirror_phase != ESK_MIRROR_FOLLOWING) {
        esk_plan_note(plan,
                      "The store has later records of partition %u of %s, up to offset %" PRIu64
                      ", which this plan gives up.",
                      row->number, row->topic->name, row->uploads_end - 1);
    }
}

/* --- Giving the partitions their manifests --- */

static void log_recovered(const struct eski_reconciliation *work,
                          const struct eski_reconciled_log *row) {
    ESK_LOG(work->broker->options.log, ESK_LOG_WARN, "partition-from-tier",
            "a partition has recovered the records that it had uploaded to tiered storage",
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

enum esk_err eski_reconcile_take_uploads(struct eski_reconciliation *work,
                                         struct eski_reconciled_log *row, struct esk_error *error) {
    struct esk_uploaded_manifest copy = {0};
    enum esk_err err = esk_uploaded_manifest_decode(esk_buffer_slice(&row->manifest), &copy, error);
    /* A superseded log may have open transactions of which the uploads have no record. */
    err = err || row->is_superseded ? err : record_commits(work, row, &copy, error);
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
    esk_manifest_destroy(copy.manifest);
    if (err == ESK_OK) {
        log_recovered(work, row);
    }
    return err;
}

enum esk_err eski_reconcile_attach_manifests(struct eski_reconciliation *work,
                                             struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t i = 0, count = 0; i < work->log_count && err == ESK_OK; i++) {
        if (work->logs[i].manifest.size > 0) {
            err = attach_manifest(work, &work->logs[i], error);
            err = err || ++count % DOWNLOADS_MAX > 0 ? err : eski_steps_run(work, error);
        }
    }
    return err ? err : eski_steps_run(work, error);
}
