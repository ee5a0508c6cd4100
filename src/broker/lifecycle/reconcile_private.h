/* SPDX-License-Identifier: Apache-2.0 */
/* Reconciliation: `esker recover`, or the first start after --restore, makes everything that
 * refers to a log agree with what is left of that log (docs/reference/failures.md).
 *
 * The recovery leaves the folder `reconcile` in the data directory, and the start removes it when
 * all steps are durable. Every step can be repeated, so a start that fails midway loses nothing.
 *
 * All functions block and run in the thread that starts the broker. That thread reads the state of
 * the partitions directly: until the reconciliation has ended, no coordinator, cleaner or client
 * runs, and the state changes only within eski_steps_run. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/tier/stored_catalogue.h"
#include "groups/offsets/recovered_logs.h"
#include "partition/gap.h"
#include "tier/manifest.h"

/* A partition of a topic. */
struct eski_reconciled_log {
    struct esk_recovered_log log;
    bool is_resumed; /* An interrupted attempt has moved the log to log.resume_offset. */
    const struct esk_topic *topic;
    uint32_t number;
    struct esk_partition *partition;
    enum esk_rebuilt_transactions rebuilt;
    /* The manifest from tiered storage, if the log is rebuilt from there. */
    struct esk_buffer manifest;
    bool is_damaged; /* The partition takes that manifest in addition to its remaining segments. */
    bool is_superseded;   /* The uploads have a later leader's records at the log's last offsets. */
    uint64_t own_end;     /* From here on, such a log has only later uploads. */
    uint64_t uploads_end; /* The end of the uploads of the cluster that this one takes over. */
};

struct eski_transaction_key {
    uint64_t producer_id, serial;
};

struct eski_source_catalogue {
    struct esk_uuid cluster;
    uint64_t revision;
};

struct eski_reconciliation {
    struct esk_broker *broker;
    struct eski_source_catalogue source;
    bool has_gap;
    bool takes_later_uploads;
    /* The ids of the Raft groups of which the restore or refounding found no replica. */
    struct esk_u64_map lost;
    struct esk_u64_map completed; /* The group ids of the logs that a restore has extended. */
    /* The struct eski_transaction_key of the transactions whose commit only an upload shows. */
    struct esk_buffer committed;
    struct esk_tier *tier; /* Exists only within eski_reconcile_logs, and only with --tier. */
    struct eski_reconciled_log *logs;
    size_t log_count;
    struct esk_u64_map by_group; /* Maps group ids to elements of `logs`. */
    struct esk_buffer steps;     /* Pointers to the steps that have not run yet. */
    enum esk_err ids_err;        /* The result of the last catalogue changes; set by shard 0. */
};

static inline struct esk_offsets *eski_reconciled_offsets(const struct eski_reconciliation *work,
                                                          uint32_t number) {
    return eski_owner(work->broker, ESK_FIRST_OFFSET_GROUP + (uint64_t)number)
        ->owned->offsets[number];
}

/* --- The folder `reconcile`, which requests a reconciliation (reconcile_request.c) --- */

/* Requests a reconciliation at the next start. */
enum esk_err eski_reconcile_request(struct esk_broker *broker, struct esk_error *error);
/* Records in the reconciliation request that the Raft group lost its data and begins empty. */
enum esk_err eski_reconcile_record_lost(struct esk_broker *broker, uint64_t group_id,
                                        struct esk_error *error);
/* Records likewise that the serial numbers of the group's open transactions may be unknown. */
enum esk_err eski_reconcile_record_completed(struct esk_broker *broker, uint64_t group_id,
                                             struct esk_error *error);
/* Adds a transaction to work->committed, and durably to the request. */
enum esk_err eski_reconcile_record_committed(struct eski_reconciliation *work,
                                             struct eski_transaction_key key,
                                             struct esk_error *error);
/* Records the catalogue's id and revision before a run of --restore adds its own changes. */
enum esk_err eski_reconcile_record_source(struct esk_broker *broker, struct esk_error *error);
/* Returns the id and the revision that the catalogue had in the recovery's sources. */
struct eski_source_catalogue eski_reconcile_source(const struct esk_broker *broker);
bool eski_reconcile_is_requested(const struct esk_broker *broker);
/* Returns whether the recovery has --without-uploads. */
bool eski_reconcile_leaves_uploads(const struct esk_broker *broker);
/* Reads the request into `work`. Returns ESK_ERR_NOT_FOUND if there is no request. */
enum esk_err eski_reconcile_request_read(struct eski_reconciliation *work, struct esk_error *error);
enum esk_err eski_reconcile_request_remove(struct esk_broker *broker, struct esk_error *error);

/* --- The folder `resumed`, with what an attempt's changes hide (reconcile_resumed.c) --- */

/* Gives each log that an interrupted attempt has resumed the offsets of that attempt. */
enum esk_err eski_resumed_logs_read(struct eski_reconciliation *work, struct esk_error *error);
/* Durably records the offsets of all logs, before any log changes. */
enum esk_err eski_resumed_logs_record(const struct eski_reconciliation *work,
                                      struct esk_error *error);
/* The function of a struct esk_loss_recorder, whose context is the broker. */
enum esk_err eski_resumed_loss_record(void *context, uint64_t group_id, uint64_t start_offset,
                                      uint64_t end_offset, struct esk_error *error);
/* Adds the recorded losses to the plan, if there is one. */
enum esk_err eski_resumed_losses_read(struct eski_reconciliation *work, struct esk_error *error);
/* Called once nothing repeats the recovery. */
void eski_resumed_logs_forget(struct esk_platform *platform, const char *data_folder);

/* --- The phases of a reconciliation, if one was requested (reconcile.c) --- */

/* Makes the partitions ignore the time since their data was stored (partition/gap.h), both in the
 * run of a recovery and at the first start. Called before the replay. */
void eski_reconcile_clocks(struct esk_broker *broker);
/* Raises leader epochs and skips the offsets that lost records may have had, before the journals
 * are opened. In the run of --restore itself, it only writes the
 * reconciliation request instead. */
enum esk_err eski_reconcile_logs(struct esk_broker *broker, struct esk_error *error);
/* Moves the segments that uploads have replaced to lost/, once esker.meta names the open journals.
 */
enum esk_err eski_reconcile_set_aside(struct esk_broker *broker, struct esk_error *error);
/* Submits the entries that correct manifests, transactions and committed offsets. Called once this
 * node leads the partitions, before anything else starts. */
enum esk_err eski_reconcile_state(struct esk_broker *broker, struct esk_error *error);
/* Skips the producer and schema ids that the lost data may have assigned, adopts borrowed objects,
 * and ends the reconciliation. Called once the catalogue can be changed. */
enum esk_err eski_reconcile_finish(struct esk_broker *broker, struct esk_error *error);
void eski_reconciliation_destroy(struct esk_broker *broker);

/* --- Steps that run in the shards' loops, in order per partition (reconcile_steps.c) --- */

/* Adds a step that submits an entry to an offset partition. Takes ownership of the payload. */
void eski_step_change_offsets(struct eski_reconciliation *work, uint32_t offset_partition,
                              struct esk_block *payload);
/* Adds a step that submits an encoded struct esk_manifest_entry. Takes ownership of the payload. */
void eski_step_change_manifest(struct eski_reconciliation *work, uint64_t group_id,
                               struct esk_block *payload);
/* Adds a step that writes a transaction marker to a topic partition or an offset partition. */
void eski_step_write_marker(struct eski_reconciliation *work, uint64_t group_id,
                            const struct esk_marker *marker);
/* Adds a step that sets *commits if the transaction marker at `offset` is a commit. */
void eski_step_read_marker(struct eski_reconciliation *work, uint64_t group_id, uint64_t offset,
                           bool *commits);
/* Adds a step that sets *commits if this replica has the transaction's commit marker below
 * end_offset. */
void eski_step_search_marker(struct eski_reconciliation *work, uint64_t group_id,
                             const struct esk_marker *wanted, uint64_t end_offset, bool *commits);
/* Runs the steps, waits for all of them, and returns the first error. */
enum esk_err eski_steps_run(struct eski_reconciliation *work, struct esk_error *error);

/* --- Reconciling partitions with tiered storage (reconcile_tier.c) --- */

/* Called after the catalogue's replay, before the partitions are loaded (reconcile_catalogue.c). */
enum esk_err eski_reconcile_catalogue(struct esk_broker *broker, struct esk_error *error);
/* Downloads the catalogue of the cluster that has claimed the store last, which may be an ancestor.
 */
enum esk_err eski_reconcile_fetch_catalogue(const struct esk_catalogue *own, struct esk_tier *tier,
                                            struct esk_stored_catalogue *stored,
                                            struct esk_error *error);
/* Adds the steps that store the commits which only work->tier has (reconcile_commits.c). */
enum esk_err eski_reconcile_stored_commits(struct eski_reconciliation *work,
                                           struct esk_error *error);
/* Reads the manifests in work->tier, and adds their offsets to work->logs. */
enum esk_err eski_reconcile_read_manifests(struct eski_reconciliation *work,
                                           struct esk_error *error);
/* Gives a damaged partition its stored manifest, after the resume offset is chosen. */
enum esk_err eski_reconcile_take_uploads(struct eski_reconciliation *work,
                                         struct eski_reconciled_log *row, struct esk_error *error);
/* Notes the uploads that the partition's part of the plan, which is complete, does not keep. */
void eski_reconcile_plan_uploads(struct esk_recovery_plan *plan,
                                 const struct eski_reconciled_log *row);
/* Attaches to each lost partition the records that it has in tiered storage. */
enum esk_err eski_reconcile_attach_manifests(struct eski_reconciliation *work,
                                             struct esk_error *error);

/* --- Comparing the catalogue with the store's copy (reconcile_differences.c) --- */

enum eski_copy_age { ESKI_COPY_UNKNOWN, ESKI_COPY_OLDER, ESKI_COPY_NEWER };

struct eski_comparison {
    struct esk_broker *broker;
    struct esk_catalogue *own;
    const struct esk_catalogue *stored;
    enum eski_copy_age age; /* A copy with the same revision counts as older. */
    bool follows;           /* A mirror copies topics, and may own some ACLs. */
    bool may_be_undone;     /* A recovery of the own catalogue may have left the copy out. */
    bool has_changed;       /* The own catalogue has. */
};

/* Keeps the own topic with this uuid, if any, from deleting what the copy's topic keeps. */
void eski_reconcile_retention(struct eski_comparison *both, const struct esk_topic *stored);
/* Deletes the topics and schemas whose deletion the copy shows. */
void eski_reconcile_deletions(struct eski_comparison *both);
void eski_reconcile_acls(struct eski_comparison *both);

/* --- Filling the plan of `esker recover` (recovery_plan.c) --- */

#define ESKI_UNDO "To undo that, recover or restore with --without-uploads."

/* Adds a note to the plan. A restore has none, and logs the note instead. */
[[gnu::format(printf, 2, 3)]]
void eski_plan_note(const struct esk_broker *broker, const char *format, ...);
void eski_plan_cluster(const struct eski_reconciliation *work);
/* Turns the partition's damage into holes, and adds what it keeps and loses. */
enum esk_err eski_plan_log(const struct eski_reconciliation *work,
                           const struct eski_reconciled_log *row, struct esk_error *error);
/* Returns ESK_ERR_CONFLICT if the run on the disk has arrived at another plan than it was to apply.
 */
enum esk_err eski_plan_check(const struct esk_broker *broker, struct esk_error *error);
/* Logs the partition's part of the plan that the first start after --restore has just applied. */
void eski_plan_report(const struct eski_reconciliation *work,
                      const struct eski_reconciled_log *row);
/* Returns whether there is a plan, and the partition has lost some of these offsets so far. */
bool eski_plan_loses_any(const struct eski_reconciliation *work,
                         const struct eski_reconciled_log *row, uint64_t start_offset,
                         uint64_t end_offset);

/* --- Ending open transactions (reconcile_transactions.c) --- */

/* Commits or aborts every transaction that is open in any partition or coordinator. */
enum esk_err eski_reconcile_transactions(struct eski_reconciliation *work, struct esk_error *error);
