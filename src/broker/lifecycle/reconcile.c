/* SPDX-License-Identifier: Apache-2.0 */
/* The order of a reconciliation, and its work on logs, committed offsets and id counters.
 * Transactions are ended before commits are examined, because a transaction that commits brings its
 * offsets with it. */
#include "broker/lifecycle/reconcile_private.h"
#include "broker/lifecycle/start_private.h"

#include "base/min_max.h"
#include "observe/progress.h"
#include "partition/gap.h"
#include "partition/span.h"
#include "partition/transactions.h"
#include "queues/window.h"
#include "recovery/plan.h"
#include "tier/tier.h"

#include <stdlib.h>

/* The most committed offsets in one log entry. With the longest metadata, such an entry has 4
 * MiB. */
#define COMMITS_PER_ENTRY 1000

void eski_reconcile_clocks(struct esk_broker *broker) {
    if (broker->options.is_restored || broker->options.plan != nullptr ||
        eski_reconcile_is_requested(broker)) {
        for (uint32_t i = 0; i < broker->journal_count; i++) {
            esk_log_shard_ignore_downtime(broker->shards[i].owned->log);
        }
    }
}

/* --- Choosing the offset and epoch at which each partition's log resumes --- */

/* An intact snapshot may list aborted transactions beyond the end of a truncated log. A following
 * mirror needs no such bound, because it copies the same records to those offsets. */
static uint64_t markers_end_offset(const struct eski_reconciled_log *row) {
    const struct esk_aborted *aborted = esk_partition_aborted(row->partition);
    return aborted->count == 0 || row->topic->config.mirror_phase == ESK_MIRROR_FOLLOWING
               ? 0
               : aborted->ranges[aborted->count - 1].marker_offset + 1;
}

static void list_logs(struct eski_reconciliation *work) {
    const struct esk_catalogue *catalogue = &work->broker->shards[0].catalogue;
    struct esk_buffer rows = {0};
    size_t position = 0;
    for (void *value; esk_map_next(&catalogue->by_name, &position, nullptr, &value);) {
        struct eski_reconciled_log row = {.topic = value};
        for (; row.number < row.topic->groups.count; row.number++) {
            uint64_t id = esk_partition_group(&row.topic->groups, row.number);
            row.partition = esk_log_shard_find(eski_owner(work->broker, id)->owned->log, id);
            ESK_ASSERT(row.partition != nullptr);
            row.rebuilt = esk_u64_map_get(&work->completed, id) != nullptr
                              ? ESK_TRANSACTIONS_FROM_PART_OF_LOG
                              : esk_partition_rebuilt_transactions(row.partition);
            row.log.start_offset = esk_partition_start_offset(row.partition);
            row.own_end = row.log.end_offset = esk_partition_end_offset(row.partition);
            row.log.markers_end_offset = markers_end_offset(&row);
            esk_buffer_append(&rows, &row, sizeof(row));
        }
    }
    work->logs = (void *)rows.data;
    work->log_count = rows.size / sizeof(*work->logs);
    for (size_t i = 0; i < work->log_count; i++) {
        esk_u64_map_put(&work->by_group, esk_partition_group_id(work->logs[i].partition),
                        &work->logs[i]);
    }
}

/* Returns the log that the commit refers to, or nullptr if the catalogue lacks that partition. */
static struct eski_reconciled_log *log_of(const struct eski_reconciliation *work,
                                          const struct esk_committed *commit) {
    const struct esk_topic *topic =
        esk_catalogue_topic(&work->broker->shards[0].catalogue, commit->topic);
    return topic == nullptr || topic->deleted || commit->partition >= topic->groups.count
               ? nullptr
               : esk_u64_map_get(&work->by_group,
                                 esk_partition_group(&topic->groups, commit->partition));
}

static void record_commits(const struct eski_reconciliation *work,
                           const struct esk_commits *commits) {
    for (size_t i = 0; i < commits->count; i++) {
        struct eski_reconciled_log *row = log_of(work, &commits->items[i]);
        if (row != nullptr) {
            esk_recovered_log_record_commit(&row->log, &commits->items[i]);
        }
    }
}

static void record_group(void *work, const struct esk_consumer_group_state *group) {
    record_commits(work, &group->commits);
}

static void record_all_commits(struct eski_reconciliation *work) {
    for (uint32_t i = 0; i < work->broker->options.offset_partitions; i++) {
        const struct esk_offsets *offsets = eski_reconciled_offsets(work, i);
        const struct esk_link *stages = &offsets->staged.stages;
        esk_offsets_each(offsets, record_group, work);
        for (struct esk_link *link = stages->next; link != stages; link = link->next) {
            record_commits(work, &ESK_CONTAINER(link, struct esk_staged_commits, link)->commits);
        }
    }
}

static enum esk_err choose_offsets(struct eski_reconciliation *work, struct esk_error *error) {
    list_logs(work);
    record_all_commits(work);
    /* A merge's holes precede the choice of the uploads, and all others follow it. */
    const bool is_merged = work->broker->options.is_restored;
    enum esk_err err = is_merged ? eski_resumed_losses_read(work, error) : ESK_OK;
    err = err ? err : eski_reconcile_read_manifests(work, error);
    err = err || is_merged ? err : eski_resumed_losses_read(work, error);
    err = err ? err : eski_resumed_logs_read(work, error);
    err = err ? err : eski_reconcile_stored_commits(work, error);
    for (size_t i = 0; i < work->log_count; i++) {
        struct eski_reconciled_log *row = &work->logs[i];
        if (!row->is_resumed) { /* A mirror copies the lost records again, at the same offsets. */
            esk_recovered_log_choose_resume(&row->log,
                                            work->has_gap && row->topic->config.mirror_phase !=
                                                                 ESK_MIRROR_FOLLOWING);
        }
    }
    return err || work->broker->options.only_plans ? err : eski_resumed_logs_record(work, error);
}

static enum esk_err resume_log(struct eski_reconciliation *work, struct eski_reconciled_log *row,
                               bool reports, struct esk_error *error) {
    esk_partition_raise_epoch(row->partition, row->log.highest_epoch);
    /* A repeated plan salvages what it finds, but a repeated start needs every file. */
    if (work->broker->options.plan == nullptr && (row->is_damaged || row->is_resumed)) {
        esk_partition_keep_replaced(row->partition);
    }
    enum esk_err err = row->is_damaged ? eski_reconcile_take_uploads(work, row, error) : ESK_OK;
    if (err == ESK_OK && work->broker->options.plan != nullptr) {
        err = eski_plan_log(work, row, error);
    } else if (err == ESK_OK && reports) {
        eski_plan_report(work, row);
    }
    /* A log that is rebuilt from a manifest gets its offset gap from that manifest. */
    if (err == ESK_OK && row->manifest.size == 0 && !work->broker->options.only_plans &&
        row->log.resume_offset > esk_partition_end_offset(row->partition)) {
        err = esk_partition_skip_to(row->partition, row->log.resume_offset, error);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "topic %s, partition %u", row->topic->name, row->number);
    }
    return err;
}

/* Returns whether the recovery ends a restore that a release up to 0.11 has left unadopted. */
static bool adopts(const struct esk_broker *broker) {
    const struct esk_broker_options *options = &broker->options;
    return options->plan != nullptr && options->tier != nullptr && !options->tier->is_rehearsal &&
           broker->shards[0].catalogue.tier_state.phase != ESK_TIER_STATE_OWN;
}

enum esk_err eski_reconcile_logs(struct esk_broker *broker, struct esk_error *error) {
    const bool has_plan = broker->options.plan != nullptr;
    enum esk_err err =
        has_plan || broker->options.is_restored ? eski_reconcile_request(broker, error) : ESK_OK;
    /* A run with --restore may lack the cluster's usual options, so it leaves the reconciliation to
     * the next start. */
    if (err != ESK_OK || (broker->options.founds_new_cluster && !has_plan)) {
        return err;
    }
    struct eski_reconciliation *work = broker->reconciliation = esk_alloc_zeroed(1, sizeof(*work));
    work->broker = broker;
    esk_u64_map_init(&work->lost);
    esk_u64_map_init(&work->completed);
    esk_u64_map_init(&work->by_group);
    err = eski_reconcile_request_read(work, error);
    if (err == ESK_ERR_NOT_FOUND) {
        eski_reconciliation_destroy(broker);
        return ESK_OK;
    }
    if (err == ESK_OK && !has_plan && broker->shards[0].catalogue.nodes.count > 1) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%s/reconcile is left from a recovery, but other nodes have joined since; "
                        "remove that folder",
                        broker->data_folder);
    }
    if (err == ESK_OK) {
        const struct esk_broker_options *options = &broker->options;
        if (options->tier != nullptr) {
            work->tier = esk_tier_create(options->tier, options->platform, options->log);
        }
        err = choose_offsets(work, error);
    }
    if (has_plan) {
        esk_progress_begin("verifying its segments", 0);
        eski_plan_cluster(work);
    }
    if (adopts(broker)) {
        esk_plan_note(broker->options.plan,
                      "This unadopted restore takes over its original's objects in tiered storage, "
                      "and deletes those of the records that it has deleted.");
    }
    bool takes_uploads = false;
    for (size_t i = 0; i < work->log_count; i++) {
        takes_uploads |= work->logs[i].manifest.size > 0;
    }
    for (size_t i = 0; i < work->log_count && err == ESK_OK; i++) {
        err = resume_log(work, &work->logs[i], takes_uploads, error);
        esk_partition_lend_tier(work->logs[i].partition, nullptr);
    }
    esk_tier_destroy(work->tier);
    work->tier = nullptr;
    return err ? err : eski_plan_check(broker, error);
}

enum esk_err eski_reconcile_set_aside(struct esk_broker *broker, struct esk_error *error) {
    const struct eski_reconciliation *work = broker->reconciliation;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; work != nullptr && i < work->log_count && err == ESK_OK; i++) {
        err = esk_partition_set_replaced_aside(work->logs[i].partition, error);
    }
    return err;
}

/* --- Correcting committed offsets to match the recovered logs --- */

struct commit_fitting {
    struct eski_reconciliation *work;
    uint32_t offset_partition;
    uint64_t moved_count;
};

/* Returns whether a share group's window treats as delivered some offsets that new records will
 * get. */
static bool window_covers_new_records(const struct esk_consumer_group_state *group,
                                      const struct esk_committed *commit,
                                      const struct esk_recovered_log *log) {
    const struct esk_committed *row =
        esk_commits_find(&group->windows, commit->topic, commit->partition);
    struct esk_queue_window window = {0};
    bool covers = row != nullptr &&
                  esk_queue_window_decode(row->offset, row->metadata, 0, &window) == ESK_OK &&
                  window.next_offset > log->resume_offset;
    esk_queue_window_fini(&window);
    const struct esk_stored_schedule *delayed =
        esk_stored_schedules_find(&group->schedules, commit->topic, commit->partition);
    return covers || (delayed != nullptr &&
                      (delayed->window_start > log->resume_offset ||
                       esk_queue_schedule_end(&delayed->schedule) > log->resume_offset));
}

/* Corrects one consumer group's commits. Storing a commit again also resets a share group's window.
 * A commit for a partition that the catalogue has lost is removed, because a new topic may get that
 * partition's id. */
static void fit_group(void *context, const struct esk_consumer_group_state *group) {
    struct commit_fitting *fitting = context;
    struct esk_committed *changes = esk_alloc((group->commits.count + 1) * sizeof(*changes));
    size_t count = 0;
    for (size_t i = 0; i < group->commits.count; i++) {
        struct esk_committed commit = group->commits.items[i];
        const struct eski_reconciled_log *row = log_of(fitting->work, &commit);
        if (row == nullptr) {
            changes[count++] = (struct esk_committed){.topic = commit.topic,
                                                      .partition = commit.partition,
                                                      .leader_epoch = -1,
                                                      .offset = ESK_NO_COMMIT};
        } else if (group->is_queue && commit.offset == row->log.end_offset &&
                   row->log.resume_offset - commit.offset > ESK_RESTORE_GAP) {
            /* Retention would otherwise report the offsets of lost records as unfinished jobs. */
            commit.offset = row->log.resume_offset;
            changes[count++] = commit;
        } else if (esk_recovered_log_fit_commit(&row->log, &commit) ||
                   window_covers_new_records(group, &commit, &row->log)) {
            changes[count++] = commit;
        }
    }
    for (size_t at = 0; at < count; at += COMMITS_PER_ENTRY) {
        size_t part = ESK_MIN(count - at, COMMITS_PER_ENTRY);
        eski_step_change_offsets(
            fitting->work, fitting->offset_partition,
            esk_offsets_commit_payload(esk_consumer_group_name(group), changes + at, part));
    }
    fitting->moved_count += count;
    free(changes);
}

enum esk_err eski_reconcile_state(struct esk_broker *broker, struct esk_error *error) {
    struct commit_fitting fitting = {.work = broker->reconciliation};
    if (fitting.work == nullptr) {
        return ESK_OK;
    }
    esk_progress_begin("ending transactions and correcting offsets after a recovery", 0);
    enum esk_err err = eski_reconcile_attach_manifests(fitting.work, error);
    err = err ? err : eski_reconcile_transactions(fitting.work, error);
    for (; !err && fitting.offset_partition < broker->options.offset_partitions;
         fitting.offset_partition++) {
        esk_offsets_each(eski_reconciled_offsets(fitting.work, fitting.offset_partition), fit_group,
                         &fitting);
    }
    err = err ? err : eski_steps_run(fitting.work, error);
    esk_progress_end();
    if (err == ESK_OK) {
        ESK_LOG(
            broker->options.log, ESK_LOG_WARN, "reconciled",
            fitting.work->has_gap
                ? "after the recovery, each partition continues 2^32 above its highest known "
                  "offset"
                : "after the recovery, each partition continues at its end; the offsets of lost "
                  "records are used again",
            esk_field_u64("partitions", fitting.work->log_count),
            esk_field_u64("commits_changed", fitting.moved_count));
    }
    return err;
}

/* --- The last changes of the catalogue --- */

/* The lost data may have assigned further producer ids and schema ids. */
enum last_change { SKIP_PRODUCER_IDS, SKIP_SCHEMA_IDS, ADOPT };

struct finish {
    struct esk_change change;
    struct esk_broker_shard *shard0;
    enum last_change step;
};

static enum esk_err decide_last(struct esk_change *change, const struct esk_catalogue *catalogue,
                                struct esk_catalogue_change *entry, struct esk_error *) {
    const struct finish *finish = ESK_CONTAINER(change, struct finish, change);
    const struct esk_broker *broker = finish->shard0->broker;
    uint64_t schema_id = (uint64_t)catalogue->schemas.next_id + ESK_RECOVERY_SCHEMA_ID_GAP;
    uint64_t producer_id = catalogue->producers.next_block + ESK_RECOVERY_PRODUCER_ID_GAP;
    if (finish->step == SKIP_PRODUCER_IDS) {
        *entry =
            (struct esk_catalogue_change){.kind = ESK_CATALOGUE_PRODUCER_IDS,
                                          .producer_ids = {producer_id, producer_id, producer_id}};
    } else if (finish->step == SKIP_SCHEMA_IDS && broker->reconciliation->has_gap &&
               catalogue->schemas.next_id > 1 && schema_id <= INT32_MAX) {
        *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_SCHEMA_NEXT_ID,
                                               .schema_next_id = {(uint32_t)schema_id}};
    } else if (finish->step == ADOPT && adopts(broker)) {
        /* Without its own id in front, the cluster asks its ancestors before its next claim. */
        const struct esk_tier_state *state = &catalogue->tier_state;
        struct esk_reader clusters = esk_reader(esk_buffer_slice(&state->clusters));
        if (esk_tier_state_cluster_count(state) > 1 &&
            esk_tier_same_uuid(esk_tier_state_cluster(state, 0), catalogue->uuid)) {
            (void)esk_read_bytes(&clusters, ESK_UUID_BYTES);
        }
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_TIER_STATE,
            .tier_state = {ESK_TIER_STATE_OWN,
                           esk_read_bytes(&clusters, esk_reader_left(&clusters))}};
    }
    return ESK_OK;
}

static void on_changed(struct esk_change *change, enum esk_err err) {
    struct finish *finish = ESK_CONTAINER(change, struct finish, change);
    struct esk_broker_shard *shard0 = finish->shard0;
    if (err == ESK_OK && finish->step++ < ADOPT) {
        finish->change = (struct esk_change){.decide = decide_last, .done = on_changed};
        esk_change_submit(shard0, &finish->change);
        return;
    }
    shard0->broker->reconciliation->ids_err = err;
    free(finish);
    eski_shard_step_done(shard0);
}

static void finish_run(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, mail);
    if (shard->index != 0) {
        eski_shard_step_done(shard);
        return;
    }
    struct finish *finish = esk_alloc(sizeof(*finish));
    *finish =
        (struct finish){.change = {.decide = decide_last, .done = on_changed}, .shard0 = shard};
    esk_change_submit(shard, &finish->change);
}

enum esk_err eski_reconcile_finish(struct esk_broker *broker, struct esk_error *error) {
    if (broker->reconciliation == nullptr) {
        return ESK_OK;
    }
    if (!eski_run_in_shards(broker, finish_run)) {
        return esk_fail(error, ESK_ERR_IO, "%s", broker->failure.text);
    }
    enum esk_err err = broker->reconciliation->ids_err;
    eski_reconciliation_destroy(broker);
    return err != ESK_OK ? eski_explain(err, error) : eski_reconcile_request_remove(broker, error);
}

void eski_reconciliation_destroy(struct esk_broker *broker) {
    struct eski_reconciliation *work = broker->reconciliation;
    if (work == nullptr) {
        return;
    }
    for (size_t i = 0; i < work->log_count; i++) {
        esk_buffer_fini(&work->logs[i].manifest);
    }
    esk_u64_map_fini(&work->lost);
    esk_u64_map_fini(&work->completed);
    esk_u64_map_fini(&work->by_group);
    esk_buffer_fini(&work->committed);
    esk_buffer_fini(&work->steps);
    free(work->logs);
    free(work);
    broker->reconciliation = nullptr;
}
