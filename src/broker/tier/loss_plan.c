/* SPDX-License-Identifier: Apache-2.0 */
/* Implements loss_plan.h. The callbacks stand for this code:
 *
 *   for each chosen partition, those of $offsets first:
 *       inspect its replicas                                      (integrity/accept_loss.c)
 *       if it has lost its majority: read its stored manifest     (restart.c)
 *           and ask a lost survivor what it has with that manifest
 *       else if it has uploads, and is damaged or named: look for its objects
 *       add what it keeps and loses to the plan
 *   if the request has the plan's id:
 *       for each partition of the plan: apply its remedy
 *
 * A plan is never stored. Its id covers each placement's version, which a remedy raises. */
#include "broker/tier/loss_plan.h"

#include "base/min_max.h"
#include "broker/tier/restart.h"
#include "broker/tier/tier_manager_private.h"
#include "model/offset_gaps.h"
#include "tier/lost_objects.h"

#include <stdlib.h>

struct job {
    struct esk_broker_shard *home;
    struct esk_loss_acceptance *acceptance;
    struct esk_buffer group_ids; /* The chosen partitions. */
    struct esk_buffer losses;    /* Of struct esk_partition_loss, one for each in the plan. */
    size_t next;                 /* The next partition to inspect, or the next loss to accept. */
    struct esk_restart current;
    struct esk_mail mail;
    enum esk_err err;
};

static struct job *job_of(struct esk_partition_loss *loss) {
    return ESK_CONTAINER(loss, struct job, current.loss);
}

static void answer(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_loss_acceptance *acceptance = job->acceptance;
    struct esk_partition_loss *losses = (void *)job->losses.data;
    const enum esk_err err = job->err;
    for (size_t i = 0; i < job->losses.size / sizeof(*losses); i++) {
        esk_partition_loss_fini(&losses[i]);
    }
    esk_buffer_fini(&job->losses);
    esk_buffer_fini(&job->group_ids);
    eski_operation_end(job->home);
    free(job);
    acceptance->done(acceptance, err);
}

static void finish(struct job *job, enum esk_err err) {
    job->err = err;
    eski_post(job->home, &job->mail, answer);
}

struct name {
    const struct esk_topic *topic; /* nullptr for an offset partition, or after a deletion. */
    const char *text;
    uint32_t partition;
};

static struct name name_of(const struct job *job, uint64_t group_id) {
    struct name name = {esk_catalogue_topic_of(&job->home->catalogue, group_id), ESK_OFFSETS_TOPIC,
                        (uint32_t)(group_id - ESK_FIRST_OFFSET_GROUP)};
    if (name.topic != nullptr) {
        name.text = name.topic->name;
        esk_group_partition(&name.topic->groups, group_id, &name.partition);
    }
    return name;
}

static void fail_at(struct job *job, const struct esk_partition_loss *loss, enum esk_err err) {
    const struct name name = name_of(job, loss->group_id);
    job->acceptance->error = loss->error;
    esk_wrap(&job->acceptance->error, "partition %u of %s", name.partition, name.text);
    finish(job, err);
}

/* --- Applying the plan --- */

static void accept_next(struct job *job);

static void on_accepted(struct esk_partition_loss *loss, enum esk_err err) {
    if (err == ESK_OK) {
        accept_next(job_of(loss));
    } else {
        fail_at(job_of(loss), loss, err);
    }
}

static void accept_next(struct job *job) {
    const struct esk_partition_loss *losses = (const void *)job->losses.data;
    if (job->next == job->losses.size / sizeof(*losses)) {
        finish(job, ESK_OK);
        return;
    }
    job->current = (struct esk_restart){.loss = losses[job->next++]};
    job->current.loss.done = on_accepted;
    if (job->current.loss.remedy == ESK_LOSS_RESTART) {
        esk_broker_restart(job->home, &job->current);
    } else {
        esk_broker_accept_loss(job->home, &job->current.loss);
    }
}

static void on_planned(struct job *job) {
    struct esk_loss_acceptance *acceptance = job->acceptance;
    char id[ESK_PLAN_ID_BYTES];
    if (job->losses.size == 0 && acceptance->topic.size == 0 &&
        job->home->broker->tier_manager != nullptr) {
        esk_plan_note(&acceptance->plan,
                      "To look for lost objects in tiered storage too, name a topic.");
    }
    esk_plan_id(&acceptance->plan, id);
    job->next = 0;
    if (acceptance->plan_id.size == 0) {
        finish(job, ESK_OK);
    } else if (job->losses.size == 0) {
        finish(job, esk_fail(&acceptance->error, ESK_ERR_CONFLICT, "there is no loss to accept"));
    } else if (!esk_slice_equal(acceptance->plan_id, esk_slice_text(id))) {
        finish(job, esk_fail(&acceptance->error, ESK_ERR_CONFLICT,
                             "the current plan has another id, so nothing has changed; read it "
                             "with the same arguments"));
    } else {
        accept_next(job);
    }
}

/* --- Describing one partition's loss --- */

static void describe_holes(struct job *job, struct name name) {
    const struct esk_partition_loss *loss = &job->current.loss;
    struct esk_recovery_plan *plan = &job->acceptance->plan;
    struct esk_plan_partition *row = esk_plan_partition(plan, name.text, name.partition);
    esk_plan_keep(row, loss->extent.start_offset, ESK_PLAN_UNKNOWN_END); /* Producers may go on. */
    for (size_t i = 0; i < loss->damaged.count; i++) {
        esk_plan_lose(row, loss->damaged.at[i].first, loss->damaged.at[i].end);
    }
    if (loss->dead_node != 0) {
        esk_plan_note(plan, "The damaged records of %s may be intact on %s, which is down.",
                      name.text, esk_broker_node_label(job->home, loss->dead_node).text);
    }
}

/* Names the copies in lost/ that the plan uses, and those that may have what it gives up. */
static void describe_set_aside(struct job *job, struct name name) {
    const struct esk_partition_loss *loss = &job->current.loss;
    struct esk_recovery_plan *plan = &job->acceptance->plan;
    const bool has_holes = loss->remedy == ESK_LOSS_HOLES;
    for (size_t i = 0; i < loss->placement.count; i++) {
        const struct esk_set_aside_copy *copy = &loss->set_aside[i];
        const uint32_t node = loss->placement.replicas[i].node;
        const struct esk_offset_range *regained = copy->regained.at;
        for (size_t j = 0; has_holes && j < copy->regained.count; j++) {
            esk_plan_note(
                plan,
                "The damaged offsets %llu-%llu of partition %u of %s return from lost/ on %s.",
                (unsigned long long)regained[j].first, (unsigned long long)regained[j].end - 1,
                name.partition, name.text, esk_broker_node_label(job->home, node).text);
        }
        if (copy->folders != nullptr && (!has_holes || loss->damaged.count > 0)) {
            esk_plan_note(
                plan,
                "Lost records of partition %u of %s may be in %s on %s. See \"Reading the "
                "records in lost/\" in docs/guides/recovery.md.",
                name.partition, name.text, copy->folders,
                esk_broker_node_label(job->home, node).text);
        }
    }
}

static void describe_log(struct job *job, struct name name) {
    const struct esk_restart *uploads = &job->current;
    const struct esk_partition_loss *loss = &uploads->loss;
    const struct esk_plan_transaction *open = (const void *)loss->transactions.data;
    struct esk_recovery_plan *plan = &job->acceptance->plan;
    struct esk_plan_partition *row = esk_plan_partition(plan, name.text, name.partition);
    const bool has_records = loss->extent.start_offset < loss->end_offset;
    esk_plan_keep(row, loss->extent.start_offset, loss->end_offset);
    esk_plan_lose(row, has_records ? loss->end_offset : loss->extent.start_offset,
                  ESK_PLAN_UNKNOWN_END);
    if (loss->is_node_lost && loss->remedy == ESK_LOSS_SURVIVOR) {
        /* Its files do not tell a missing first segment from a trim. */
        esk_plan_lose(row, 0, loss->extent.start_offset);
        esk_plan_lose(row, loss->extent.missing.first, loss->extent.missing.end);
    }
    for (size_t i = 0; i < loss->transactions.size / sizeof(*open); i++) {
        if (open[i].first_offset >= loss->extent.uploaded_end) {
            esk_plan_add_transaction(row, open[i]);
        }
    }
    if (uploads->start_offset < uploads->end_offset && uploads->end_offset > loss->end_offset) {
        esk_plan_note(plan,
                      "The uploads of partition %u of %s reach to offset %llu. They stay in the "
                      "object store, but are not served.",
                      name.partition, name.text, (unsigned long long)uploads->end_offset - 1);
    }
    if (uploads->stale_count > 0) {
        esk_plan_note(plan,
                      "Partition %u of %s keeps a former leader's log. At least from offset %llu "
                      "on, its records were never acknowledged, and the store lists others.",
                      name.partition, name.text,
                      (unsigned long long)(loss->end_offset - uploads->stale_count));
    }
    if (name.topic == nullptr) {
        esk_plan_note(plan, "Groups in these partitions of $offsets may return to older commits, "
                            "and their transactional producers must restart.");
    } else if (!esk_broker_has_level(job->home->broker, ESK_LEVEL_HOLES)) {
        esk_plan_note(plan, "Until all nodes are upgraded, a plan shows neither undecided "
                            "transactions nor where a log starts.");
    }
    for (size_t i = 0; loss->remedy == ESK_LOSS_RESTART && i < loss->damaged.count; i++) {
        esk_plan_lose(row, loss->damaged.at[i].first, loss->damaged.at[i].end);
    }
    if (loss->remedy == ESK_LOSS_SURVIVOR && loss->is_node_damaged) {
        for (size_t i = 0; i < loss->damaged.count; i++) { /* An object repairs its damage. */
            esk_plan_lose(row, ESK_MAX(loss->damaged.at[i].first, uploads->end_offset),
                          loss->damaged.at[i].end);
        }
        esk_plan_note(plan, "Partition %u of %s may need a second plan, for its damaged records.",
                      name.partition, name.text);
    }
    if (loss->awaits_gap && loss->remedy == ESK_LOSS_SURVIVOR) {
        esk_plan_note(plan, "Partition %u of %s needs a second plan, which ends its restart.",
                      name.partition, name.text);
    }
}

/* The uploads show all gaps of earlier recoveries, and the placement shows the last one. */
static void omit_gaps(const struct esk_restart *current, struct esk_plan_partition *row) {
    const uint64_t gap_end = esk_placement_gap_end(&current->loss.placement);
    const struct esk_replica_extent *extent = &current->loss.extent;
    const uint64_t remote_end = ESK_MIN(extent->uploaded_end, extent->local_offset);
    for (size_t i = 0; i < current->gaps.count; i++) {
        esk_plan_omit(row, current->gaps.at[i].first, ESK_MIN(current->gaps.at[i].end, remote_end));
    }
    if (gap_end >= ESK_RESTORE_GAP && gap_end <= current->loss.end_offset) {
        esk_plan_omit(row, gap_end - ESK_RESTORE_GAP, gap_end);
    }
}

static void add_to_plan(struct job *job, struct name name) {
    struct esk_partition_loss *loss = &job->current.loss;
    struct esk_recovery_plan *plan = &job->acceptance->plan;
    const uint64_t version[] = {loss->group_id, loss->placement.serial, loss->remedy,
                                loss->without_uploads};
    esk_plan_bind(plan, version, sizeof(version));
    (loss->remedy == ESK_LOSS_HOLES ? describe_holes : describe_log)(job, name);
    describe_set_aside(job, name);
    omit_gaps(&job->current, esk_plan_partition(plan, name.text, name.partition));
    esk_plan_partition(plan, name.text, name.partition)->revives_values =
        name.topic != nullptr && (name.topic->config.cleanup_policy & ESK_CLEANUP_COMPACT) &&
        loss->extent.start_offset < loss->end_offset &&
        (loss->remedy != ESK_LOSS_HOLES || loss->damaged.count > 0);
    esk_buffer_append(&job->losses, loss, sizeof(*loss));
}

/* --- Inspecting the chosen partitions --- */

static void inspect_next(struct job *job);

/* The survivor replaces all other replicas. Only `esker recover` can join them. */
static enum esk_err check_replaced(struct job *job) {
    struct esk_partition_loss *loss = &job->current.loss;
    struct esk_offset_set *lacking = &loss->unfillable;
    if (loss->is_node_lost) {
        esk_offset_set_add(lacking, 0, loss->extent.start_offset);
        esk_offset_set_add(lacking, loss->extent.missing.first, loss->extent.missing.end);
    }
    if (job->current.start_offset < job->current.end_offset) { /* Uploaded, or trimmed. */
        esk_offset_set_remove(lacking, 0, ESK_MIN(job->current.end_offset, loss->end_offset));
    }
    for (size_t i = 0; i < loss->placement.count; i++) {
        const uint32_t node = loss->placement.replicas[i].node;
        uint64_t count = 0;
        for (size_t j = 0; j < lacking->count; j++) {
            count +=
                esk_offset_set_count_in(&loss->intact[i], lacking->at[j].first, lacking->at[j].end);
        }
        if (count > 0) {
            return esk_fail(&loss->error, ESK_ERR_CONFLICT,
                            "%s has %llu offsets that the newest log lacks. To keep them, "
                            "stop all nodes, and run esker recover on their data directories. To "
                            "give them up, stop only that node",
                            esk_broker_node_label(job->home, node).text, (unsigned long long)count);
        }
    }
    return ESK_OK;
}

static void on_examined(struct esk_partition_loss *loss, enum esk_err err) {
    struct job *job = job_of(loss);
    err = err == ESK_OK && loss->remedy == ESK_LOSS_SURVIVOR ? check_replaced(job) : err;
    const struct name name = name_of(job, loss->group_id);
    const bool is_deleted =
        name.topic == nullptr && loss->group_id >= job->home->catalogue.first_topic_group;
    if (err == ESK_OK && loss->remedy != ESK_LOSS_NONE && !is_deleted) {
        add_to_plan(job, name);
        esk_offset_set_fini(&job->current.gaps);
        inspect_next(job);
        return;
    }
    esk_offset_set_fini(&job->current.gaps);
    esk_partition_loss_fini(loss);
    if (err == ESK_ERR_CONFLICT && !is_deleted) {
        esk_plan_note(&job->acceptance->plan, "Partition %u of %s is left out: %s.", name.partition,
                      name.text, loss->error.text);
    } else if (err != ESK_OK && !is_deleted) {
        fail_at(job, loss, err);
        return;
    }
    inspect_next(job);
}

static void on_objects_searched(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_partition_loss *loss = &job->current.loss;
    loss->remedy = esk_partition_loss_has_damage(loss) ? ESK_LOSS_HOLES : ESK_LOSS_NONE;
    on_examined(loss, job->err != ESK_OK ? ESK_ERR_CONFLICT : ESK_OK);
}

/* An object repairs the damage in its local segments, and a lost object without any is damage. */
static enum esk_err weigh_objects(struct eski_tier_manager *tier_manager,
                                  struct esk_uploaded_manifest *copy,
                                  struct esk_partition_loss *loss) {
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set lost = {0};
    struct esk_manifest *manifest = copy->manifest;
    const struct esk_remote_location location = {tier_manager->tier, manifest->owner,
                                                 &tier_manager->shard0->broker->storage,
                                                 loss->group_id, nullptr};
    enum esk_err err = esk_remote_remove_lost(
        &location, &manifest->items, (struct esk_offset_range){copy->start_offset, UINT64_MAX},
        &lost, &loss->error);
    for (size_t i = 0; i < manifest->items.count; i++) {
        esk_partition_loss_spare(loss, manifest->items.at[i].name.base_offset,
                                 manifest->items.at[i].end_offset);
    }
    esk_offset_set_remove(&lost, manifest->released_offset, UINT64_MAX);
    esk_offset_set_add_all(&loss->damaged, &lost);
    return err;
}

/* Runs in a thread of the tier manager. */
static void search_objects(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct eski_tier_manager *tier_manager = job->home->broker->tier_manager;
    struct esk_partition_loss *loss = &job->current.loss;
    struct esk_uploaded_manifest copy = {0};
    struct esk_arena arena = {0};
    struct eski_tier_rpc rpc = {.rpc = {.group_id = loss->group_id, .arena = &arena},
                                .request = ESKI_TIER_RPC_MANIFEST};
    job->err = eski_tier_manager_call(tier_manager, &rpc, &loss->error);
    if (job->err == ESK_OK && rpc.answer.size > 0) {
        job->err = esk_uploaded_manifest_decode(rpc.answer, &copy, &loss->error);
        job->err = job->err ? job->err : weigh_objects(tier_manager, &copy, loss);
    }
    esk_manifest_destroy(copy.manifest);
    esk_arena_fini(&arena);
    eski_post(job->home, mail, on_objects_searched);
}

/* A listing for each partition takes long, so a plan for all topics looks only at damaged ones. */
static bool needs_objects(const struct job *job) {
    const struct esk_partition_loss *loss = &job->current.loss;
    const struct esk_topic *topic = name_of(job, loss->group_id).topic;
    return topic != nullptr && esk_broker_has_level(job->home->broker, ESK_LEVEL_HOLES) &&
           esk_tier_state_find(&job->home->catalogue.tier_state, topic->uuid) != nullptr &&
           (esk_partition_loss_has_damage(loss) || job->acceptance->topic.size > 0);
}

static void on_manifest_read(struct esk_partition_loss *loss, enum esk_err err) {
    if (err == ESK_OK && loss->uploads.size > 0) {
        loss->done = on_examined;
        esk_broker_weigh_uploads(job_of(loss)->home, loss);
    } else {
        on_examined(loss, err);
    }
}

static void on_inspected(struct esk_partition_loss *loss, enum esk_err err) {
    if (err == ESK_OK && (loss->remedy == ESK_LOSS_SURVIVOR || loss->remedy == ESK_LOSS_RESTART)) {
        loss->done = on_manifest_read;
        esk_broker_plan_restart(job_of(loss)->home, &job_of(loss)->current);
    } else if (err != ESK_OK || !needs_objects(job_of(loss))) {
        on_examined(loss, err);
    } else if (job_of(loss)->home->broker->tier_manager == nullptr) {
        on_examined(loss,
                    esk_fail(&loss->error, ESK_ERR_CONFLICT,
                             "it has records in tiered storage; ask a node that runs with --tier"));
    } else {
        job_of(loss)->mail.run = search_objects;
        esk_post(job_of(loss)->home->broker->tier_manager->query_workers, &job_of(loss)->mail);
    }
}

static void inspect_next(struct job *job) {
    const uint64_t *group_ids = (const void *)job->group_ids.data;
    if (job->next == job->group_ids.size / sizeof(*group_ids)) {
        on_planned(job);
        return;
    }
    job->current =
        (struct esk_restart){.loss = {.group_id = group_ids[job->next++],
                                      .without_uploads = job->acceptance->without_uploads,
                                      .done = on_inspected}};
    esk_broker_inspect_loss(job->home, &job->current.loss);
}

/* `topic` is nullptr for $offsets. */
static void choose_in(struct job *job, const struct esk_topic *topic) {
    const uint32_t count =
        topic != nullptr ? topic->partition_count : job->home->broker->options.offset_partitions;
    for (uint32_t i = 0; i < count; i++) {
        const uint64_t group_id =
            topic != nullptr ? esk_partition_group(&topic->groups, i) : ESK_FIRST_OFFSET_GROUP + i;
        if (job->acceptance->partition == ESK_EVERY_PARTITION || job->acceptance->partition == i) {
            esk_buffer_append(&job->group_ids, &group_id, sizeof(group_id));
        }
    }
}

static enum esk_err choose_partitions(struct job *job) {
    struct esk_loss_acceptance *acceptance = job->acceptance;
    const struct esk_slice name = acceptance->topic;
    const struct esk_topic *topic = eski_serving_topic(job->home, name);
    if (topic == nullptr && name.size > 0 &&
        !esk_slice_equal(name, esk_slice_text(ESK_OFFSETS_TOPIC))) {
        return eski_unknown_topic(name, &acceptance->error);
    }
    choose_in(job, topic);
    void *other;
    for (size_t position = 0; name.size == 0 && esk_map_next(&job->home->catalogue.by_name,
                                                             &position, nullptr, &other);) {
        choose_in(job, other);
    }
    return job->group_ids.size > 0
               ? ESK_OK
               : eski_unknown_partition(name, acceptance->partition, &acceptance->error);
}

void esk_broker_plan_loss(struct esk_broker_shard *shard, struct esk_loss_acceptance *acceptance) {
    struct job *job = esk_alloc(sizeof(*job));
    *job = (struct job){.home = shard, .acceptance = acceptance};
    eski_operation_begin(shard);
    enum esk_err err = esk_broker_may_accept_loss(shard, &acceptance->error);
    err = err ? err : choose_partitions(job);
    if (err == ESK_OK) {
        inspect_next(job);
    } else {
        finish(job, err);
    }
}
