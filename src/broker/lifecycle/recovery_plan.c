/* SPDX-License-Identifier: Apache-2.0 */
/* The steps that only a run of `esker recover` takes, and what they add to its plan, which a
 * restore also logs. They block, and run in the starting thread. */
#include "broker/lifecycle/reconcile_private.h"
#include "broker/lifecycle/start_private.h"

#include "partition/audit.h"
#include "partition/salvage.h"
#include "partition/span.h"
#include "recovery/plan.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define NOTE_BYTES 1024

void eski_plan_note(const struct esk_broker *broker, const char *format, ...) {
    char text[NOTE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    if (broker->options.plan != nullptr) {
        esk_plan_note(broker->options.plan, "%s", text);
    } else {
        ESK_LOG(broker->options.log, ESK_LOG_WARN, "restore-plan", "the restore applies this plan",
                esk_field_text("line", text));
    }
}

static bool has_no_catalogue(const struct esk_broker *broker) {
    const struct esk_catalogue *catalogue = &broker->shards[0].catalogue;
    return esk_uuid_is_none(catalogue->uuid.bytes) && catalogue->tier_state.clusters.size == 0 &&
           catalogue->next_group == catalogue->first_topic_group;
}

void eski_plan_lost_entries(const struct esk_broker *broker,
                            const struct esk_partition *partition) {
    const uint64_t group_id = esk_partition_group_id(partition);
    if (broker->options.salvages_source || !esk_partition_lacks_entries(partition)) {
        return;
    }
    const bool lacks_all = esk_partition_lacks_all_entries(partition);
    const char *extent = lacks_all ? "all" : "the latest";
    if (group_id == ESK_CATALOGUE_GROUP && !lacks_all) { /* eski_plan_cluster reports the other. */
        esk_plan_note(broker->options.plan, "The catalogue has lost the latest changes of topics, "
                                            "keys, ACLs and schemas, if it had any.");
    } else if (group_id - ESK_FIRST_OFFSET_GROUP < broker->options.offset_partitions) {
        esk_plan_note(broker->options.plan,
                      "Partition %" PRIu64 " of $offsets has lost %s commits of its "
                      "groups and transactions, if it had any.",
                      group_id - ESK_FIRST_OFFSET_GROUP, extent);
    }
}

void eski_plan_unknown_group(const struct esk_broker *broker, uint64_t group_id) {
    if (broker->options.plan != nullptr && !broker->options.salvages_source &&
        !has_no_catalogue(broker)) {
        esk_plan_note(broker->options.plan,
                      "Raft group %" PRIu64 " belongs to no known topic, and goes to lost/.",
                      group_id);
    }
}

enum esk_err eski_replicas_complete(struct esk_broker *broker, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (uint32_t i = 0; i < broker->journal_count; i++) {
        struct esk_log_shard *log = broker->shards[i].owned->log;
        size_t position = 0;
        if (esk_log_shard_is_salvaged(log) && !broker->options.salvages_source) {
            esk_plan_note(broker->options.plan,
                          "Journal %u is damaged, and is copied to lost/. The latest commits and "
                          "changes of topics, keys, ACLs and schemas may be lost with its end.",
                          i);
        }
        for (struct esk_partition *partition;
             err == ESK_OK &&
             (partition = esk_log_shard_next_partition(log, &position)) != nullptr;) {
            eski_plan_lost_entries(broker, partition);
            err = esk_partition_complete(partition, nullptr, error);
        }
    }
    return err;
}

void eski_plan_cluster(const struct eski_reconciliation *work) {
    const struct esk_broker *broker = work->broker;
    const struct esk_catalogue *catalogue = &broker->shards[0].catalogue;
    struct esk_recovery_plan *plan = broker->options.plan;
    esk_plan_bind(plan, &catalogue->uuid, sizeof(catalogue->uuid));
    if (has_no_catalogue(broker)) {
        esk_plan_note(
            plan, "The catalogue is lost, so every topic, key, ACL and schema will be gone, and "
                  "the topics' files go to lost/. To bring them back, name a backup as a "
                  "source, or give the --tier that the broker has used.");
    } else if (work->log_count == 0 && broker->options.tier != nullptr) {
        esk_plan_note(plan, "This cluster has no topics. To restore another one from tiered "
                            "storage, use an empty directory.");
    }
    if (broker->is_refounding) {
        esk_plan_note(plan,
                      "This directory begins a new cluster, which other nodes join with empty "
                      "directories. Keys that were revoked after the sources' last changes are "
                      "valid again.");
    }
    if (catalogue->nodes.count > 1 && !broker->options.is_restored) {
        esk_plan_note(plan,
                      "The cluster had %u nodes, whose other directories are no sources and may "
                      "have later records.",
                      catalogue->nodes.count);
    }
    for (uint32_t i = 0; i < broker->options.offset_partitions; i++) {
        if (esk_u64_map_get(&work->lost, ESK_FIRST_OFFSET_GROUP + (uint64_t)i) != nullptr) {
            esk_plan_note(plan, "No source has partition %u of $offsets, with its groups' commits.",
                          i);
        }
    }
}

bool eski_plan_loses_any(const struct eski_reconciliation *work,
                         const struct eski_reconciled_log *row, uint64_t start_offset,
                         uint64_t end_offset) {
    struct esk_recovery_plan *plan = work->broker->options.plan;
    if (plan == nullptr) {
        return false;
    }
    const struct esk_buffer *lost = &esk_plan_partition(plan, row->topic->name, row->number)->lost;
    const struct esk_plan_range *ranges = (const void *)lost->data;
    for (size_t i = 0; i < lost->size / sizeof(*ranges); i++) {
        if (ranges[i].start_offset < end_offset && ranges[i].end_offset > start_offset) {
            return true;
        }
    }
    return false;
}

static void plan_kept(struct esk_recovery_plan *plan, const struct eski_reconciled_log *row) {
    esk_partition_plan_kept(
        row->partition,
        row->manifest.size > 0 ? row->log.start_offset : esk_partition_start_offset(row->partition),
        row->log.end_offset, esk_plan_partition(plan, row->topic->name, row->number));
    eski_reconcile_plan_uploads(plan, row);
}

enum esk_err eski_plan_log(const struct eski_reconciliation *work,
                           const struct eski_reconciled_log *row, struct esk_error *error) {
    const struct esk_broker_options *options = &work->broker->options;
    struct esk_plan_partition *planned =
        esk_plan_partition(options->plan, row->topic->name, row->number);
    const bool is_verified = options->is_restored; /* The collector has audited it. */
    const struct esk_loss_recorder recorder = {eski_resumed_loss_record, work->broker};
    enum esk_err err = esk_partition_mend(row->partition, !is_verified, &recorder, planned, error);
    plan_kept(options->plan, row);
    return err;
}

enum esk_err eski_plan_check(const struct esk_broker *broker, struct esk_error *error) {
    const struct esk_recovery_plan *plan = broker->options.plan;
    char id[ESK_PLAN_ID_BYTES];
    if (plan == nullptr || plan->required_id == nullptr) {
        return ESK_OK;
    }
    esk_plan_id(plan, id);
    return strcmp(id, plan->required_id) == 0
               ? ESK_OK
               : esk_fail(error, ESK_ERR_CONFLICT,
                          "the recovery has stopped, because its result would differ from the "
                          "accepted plan; check the disks and tiered storage, and repeat the "
                          "command, which prints a new plan if the difference remains");
}

/* Each partition is logged at once, because a repeated start cannot tell what it has taken. */
void eski_plan_report(const struct eski_reconciliation *work,
                      const struct eski_reconciled_log *row) {
    ESK_CLEANUP(esk_plan_fini) struct esk_recovery_plan plan = {0};
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer text = {0};
    plan_kept(&plan, row);
    esk_plan_write_text(&plan, &text);
    esk_buffer_u8(&text, '\0');
    char *rest = (char *)text.data;
    if (row != work->logs) { /* The table has one head. */
        strsep(&rest, "\n");
    }
    while (*rest != '\0') {
        eski_plan_note(work->broker, "%s", strsep(&rest, "\n"));
    }
}
