/* SPDX-License-Identifier: Apache-2.0 */
/* Validates topic changes and builds their catalogue entries. A crash between an entry and its
 * effects leaves either a topic whose partitions the next start creates, or a tombstone that the
 * next start cleans up. */
#include "broker/topics/topics_private.h"

#include "base/assert.h"
#include "base/time_units.h"
#include "broker/cluster/placement/balancer_private.h"
#include "broker/metadata/change_batch.h"
#include "broker/metadata/replica_set.h"
#include "broker/topics/mirrored.h"
#include "model/limits.h"
#include "model/names.h"
#include "observe/limits.h"

#include <stdlib.h>

#define LEADERS_POLL_MS 2
/* The --memory required for each replica beyond ESK_TOPIC_PARTITIONS_MAX. */
#define REPLICA_BYTES (16u << 10)

struct topic_job;
/* Builds the entry or refuses the change. `topic` is the topic with the operation's name, and is
 * nullptr only for a creation. */
typedef enum esk_err decide_function(struct topic_job *job, const struct esk_topic *topic,
                                     struct esk_catalogue_change *entry, struct esk_error *error);

/* One topic operation. Shard 0 decides on a copy of it, which is copied back on completion. */
struct topic_job {
    struct esk_change change;
    struct esk_topic_operation *asked;
    struct esk_topic_operation operation;
    decide_function *decide;
    struct esk_broker_shard *home, *shard0;
    uint64_t next_group;
    /* The topic's groups after the change; the partitions from `led` on are new. */
    struct esk_topic_groups made;
    uint32_t led;
    struct esk_timer timer;
    uint64_t deadline_ns;
    struct esk_buffer settings, creation; /* Borrowed by the entry. */
};

/* --- Building the catalogue entry for each kind of topic change --- */

static enum esk_err check_partition_count(uint32_t count, struct esk_error *error) {
    return count >= 1 && count <= ESK_TOPIC_PARTITIONS_MAX
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "partitions must be from 1 to %d",
                          ESK_TOPIC_PARTITIONS_MAX);
}

static enum esk_err check_replicas(const struct topic_job *job, struct esk_error *error) {
    uint32_t nodes = esk_nodes_eligible_count(&job->shard0->catalogue.nodes);
    int64_t replicas = job->operation.resolved.replicas;
    return replicas <= nodes
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "replicas is %d, but there %s only %u node%s",
                          (int)replicas, nodes == 1 ? "is" : "are", nodes, nodes == 1 ? "" : "s");
}

uint64_t esk_broker_replicas_max(const struct esk_broker_shard *shard) {
    return ESK_TOPIC_PARTITIONS_MAX + shard->broker->options.memory_bytes / REPLICA_BYTES;
}

/* Refuses the change if it would raise the node's replica count, `held`, above the limit. */
static enum esk_err check_node_load(struct topic_job *job, uint32_t node, uint64_t held,
                                    struct esk_error *error) {
    uint64_t held_max = esk_broker_replicas_max(job->shard0);
    if (held <= held_max || held == esk_catalogue_node_load(&job->shard0->catalogue, node).held) {
        return ESK_OK;
    }
    if (esk_change_postpone(&job->change)) {
        return ESK_ERR_AGAIN;
    }
    esk_limit_refuse(ESK_LIMIT_PARTITIONS);
    return esk_fail(error, ESK_ERR_POLICY,
                    "too many partitions: %s would hold %llu, and --memory allows %llu; "
                    "delete topics, add nodes or raise --memory",
                    esk_broker_node_label(job->shard0, node).text, (unsigned long long)held,
                    (unsigned long long)held_max);
}

/* Checks the nodes that were assigned to one new partition. */
static enum esk_err check_assigned_nodes(const struct topic_job *job, const uint32_t *nodes,
                                         uint32_t count, struct esk_error *error) {
    bool has_live_node = false;
    for (uint32_t i = 0; i < count; i++) {
        const struct esk_node *node = esk_nodes_find(&job->shard0->catalogue.nodes, nodes[i]);
        if (node == nullptr || node->state != ESK_NODE_ACTIVE) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "%s cannot receive replicas, because it is not active",
                            esk_broker_node_label(job->shard0, nodes[i]).text);
        }
        has_live_node |= esk_broker_status(job->shard0, nodes[i]).liveness != ESK_NODE_DEAD;
    }
    return has_live_node ? ESK_OK
                         : esk_fail(error, ESK_ERR_INVALID,
                                    "all nodes assigned to a partition are dead; start one of "
                                    "them, or assign other nodes");
}

static enum esk_err place_as_assigned(struct topic_job *job, struct esk_plan *plan,
                                      const struct esk_topic_config *config,
                                      struct esk_error *error) {
    const struct esk_replica_assignment *assignment = &job->operation.assignment;
    uint32_t voters = esk_plan_topic_voter_count(plan->catalogue, config);
    /* In a cluster of two nodes, clients see the non-voting copy as a second replica. */
    bool names_copy = assignment->width == 2 && config->replicas != 1 &&
                      esk_nodes_eligible_count(&plan->catalogue->nodes) == 2;
    if (assignment->partition_count != job->made.count - job->led) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the request has %u assignments for %u new partitions; give one for each",
                        assignment->partition_count, job->made.count - job->led);
    }
    if (esk_replication_factor_rounded(assignment->width) != voters && !names_copy) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the topic's replication factor is %u, but the assignments have %u nodes",
                        voters, assignment->width);
    }
    for (uint32_t i = 0; i < assignment->partition_count; i++) {
        const uint32_t *nodes = assignment->nodes + (size_t)i * assignment->width;
        if (check_assigned_nodes(job, nodes, assignment->width, error) != ESK_OK) {
            return ESK_ERR_INVALID;
        }
        esk_plan_assigned_partition(plan, esk_partition_group(&job->made, job->led + i), config,
                                    nodes, assignment->width, job->change.placements);
    }
    return ESK_OK;
}

/* Chooses nodes for the new partitions, and refuses if one of them would hold too many. */
static enum esk_err place_partitions(struct topic_job *job, const struct esk_topic_config *config,
                                     struct esk_error *error) {
    const struct esk_catalogue *catalogue = &job->shard0->catalogue;
    if (catalogue->nodes.next_id <= ESK_FIRST_NODE + 1) {
        uint64_t held = esk_catalogue_node_load(catalogue, ESK_FIRST_NODE).held +
                        job->change.batch->partition_count;
        return check_node_load(job, ESK_FIRST_NODE, held + job->made.count - job->led, error);
    }
    struct esk_plan plan;
    enum esk_err err = ESK_OK;
    eski_plan_init(&plan, job->shard0);
    esk_change_batch_copy_loads(job->change.batch, &plan);
    if (job->operation.assignment.nodes != nullptr) {
        err = place_as_assigned(job, &plan, config, error);
        job->operation.has_bad_assignment = err != ESK_OK;
    } else {
        esk_plan_new_partitions(&plan, &job->made, job->led, config, job->change.placements);
    }
    for (uint32_t i = 0; i < plan.count && err == ESK_OK; i++) {
        err = check_node_load(job, plan.nodes[i].member->id, plan.nodes[i].held, error);
    }
    return err;
}

/* Nodes of an older release could not read the name of a newer setting. */
static enum esk_err check_setting_levels(const struct topic_job *job, struct esk_error *error) {
    const struct esk_topic_config_change *change = job->operation.config;
    for (enum esk_setting_id id = 0; change != nullptr && id < ESK_SETTING_COUNT; id++) {
        const struct esk_setting *setting = &esk_topic_settings[id];
        if ((change->values.given & ESK_SETTING_BIT(id)) &&
            esk_require_level(job->shard0->broker, setting->level, setting->name, ESK_ERR_CONFLICT,
                              error) != ESK_OK) {
            return ESK_ERR_CONFLICT;
        }
    }
    return ESK_OK;
}

/* Marks a new topic if nobody has chosen its partitioner. */
static void allow_adoption(struct topic_job *job) {
    const struct esk_topic_operation *operation = &job->operation;
    const bool is_given = operation->resolved.given & ESK_SETTING_BIT(ESK_SETTING_PARTITIONER);
    if ((operation->config != nullptr && operation->config->values.adopts_partitioner) ||
        !is_given) {
        esk_buffer_format(&job->settings, ESK_ADOPTION_LINE "\n");
    }
}

void esk_broker_give_seal_expired(struct esk_setting_values *values) {
    if ((values->given & ESK_SETTING_BIT(ESK_SETTING_RETENTION_MS)) &&
        values->of[ESK_SETTING_RETENTION_MS].number != ESK_UNLIMITED) {
        esk_setting_give(values, ESK_SETTING_SEAL_EXPIRED, true);
    }
}

/* Returns whether the change lifts the topic's built-in retention. `topic` is nullptr if it is new.
 */
static bool keeps_everything(const struct topic_job *job, const struct esk_topic *topic,
                             const struct esk_setting_values *values) {
    const enum esk_setting_id letters = ESK_SETTING_ERRORS_DEADLETTERQUEUE_GROUP_ENABLE;
    bool begins_letters =
        (values->given & ESK_SETTING_BIT(letters)) && values->of[letters].number != 0 &&
        job->operation.mirror_id == 0 &&
        (topic == nullptr ||
         (!topic->config.errors_deadletterqueue_group_enable && !esk_topic_is_following(topic)));
    return (job->operation.keeps_everything || begins_letters) &&
           !(values->given & ESK_SETTING_BIT(ESK_SETTING_DEFAULT_RETENTION_MS));
}

/* Applies the operation's change to the stored settings of `topic`, which is nullptr if it is new.
 * Sets job->settings, and the effective configuration under the cluster's defaults. */
static enum esk_err change_settings(struct topic_job *job, const struct esk_topic *topic,
                                    struct esk_error *error) {
    struct esk_topic_operation *operation = &job->operation;
    const struct esk_slice before =
        topic ? esk_topic_stored_settings(topic) : esk_slice(nullptr, 0);
    struct esk_topic_config_change change =
        operation->config ? *operation->config : (struct esk_topic_config_change){0};
    if (keeps_everything(job, topic, &change.values)) {
        esk_setting_give(&change.values, ESK_SETTING_DEFAULT_RETENTION_MS, ESK_UNLIMITED);
    }
    if (topic != nullptr && topic->config.seal_expired &&
        !((change.values.given | change.reset) & ESK_SETTING_BIT(ESK_SETTING_SEAL_EXPIRED))) {
        /* A topic with its own retention no longer inherits the setting from the cluster. */
        esk_broker_give_seal_expired(&change.values);
    }
    enum esk_err err = esk_topic_config_apply(topic ? &before : nullptr, &change, &job->settings,
                                              &operation->resolved, error);
    if (err != ESK_OK) {
        return err;
    }
    esk_topic_config_resolve(&operation->resolved,
                             esk_topic_defaults(&job->shard0->catalogue.broker_settings),
                             esk_buffer_slice(&job->settings));
    return esk_topic_config_check(&operation->resolved, error);
}

static enum esk_err decide_creation(struct topic_job *job, const struct esk_topic *topic,
                                    struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_topic_operation *operation = &job->operation;
    enum esk_err err = esk_topic_name_check(operation->name, error);
    if (err == ESK_OK) {
        err = check_partition_count(operation->partition_count, error);
    }
    if (err == ESK_OK) {
        err = change_settings(job, nullptr, error);
    }
    err = err == ESK_OK ? check_setting_levels(job, error) : err;
    if (err == ESK_OK && topic != nullptr) {
        operation->is_taken = true;
        err = esk_fail(error, ESK_ERR_CONFLICT, "topic '%s' exists", topic->name);
    }
    err = err == ESK_OK ? check_replicas(job, error) : err;
    allow_adoption(job);
    job->made = (struct esk_topic_groups){job->next_group, 0, operation->partition_count,
                                          operation->partition_count};
    entry->kind = ESK_CATALOGUE_TOPIC_DEFINED;
    entry->topic_defined = (struct esk_catalogue_topic_defined){
        .topic_id = job->next_group,
        .partition_count = operation->partition_count,
        .uuid_high = esk_uuid_high(operation->uuid),
        .uuid_low = esk_uuid_low(operation->uuid),
        .name = operation->name,
        .settings = esk_buffer_slice(&job->settings),
        .automatic = operation->is_automatic,
    };
    return err;
}

/* Removes the replication factors that reassignments gave to single partitions, so that the topic's
 * setting applies to all partitions. */
static void clear_partition_factors(struct topic_job *job, const struct esk_topic *topic) {
    for (uint32_t p = 0; p < topic->groups.count; p++) {
        struct esk_placement placement = esk_catalogue_placement(
            &job->shard0->catalogue, esk_partition_group(&topic->groups, p));
        if (placement.replication_factor != 0) {
            placement.replication_factor = 0;
            placement.serial++;
            esk_placement_write(&placement, job->change.placements);
        }
    }
}

/* Refuses to end tiering by resetting the setting, as a request does that replaces all configs
 * without knowing this one. Kafka too accepts that only if the remote records are to be deleted. */
static enum esk_err check_tiering_is_kept(const struct topic_job *job,
                                          const struct esk_topic *topic, struct esk_error *error) {
    const struct esk_topic_config *wanted = &job->operation.resolved;
    if (!topic->config.tiered || (wanted->given & ESK_SETTING_BIT(ESK_SETTING_TIERED)) ||
        wanted->remote_log_delete_on_disable) {
        return ESK_OK;
    }
    return esk_fail(error, ESK_ERR_INVALID,
                    "the change would turn off tiered storage for topic '%s'; include "
                    "remote.storage.enable=true to keep it, or set it to false",
                    topic->name);
}

static enum esk_err decide_configuration(struct topic_job *job, const struct esk_topic *topic,
                                         struct esk_catalogue_change *entry,
                                         struct esk_error *error) {
    enum esk_err err = change_settings(job, topic, error);
    err = err == ESK_OK ? check_setting_levels(job, error) : err;
    err = err == ESK_OK ? check_tiering_is_kept(job, topic, error) : err;
    if (err == ESK_OK && job->operation.resolved.replicas != topic->config.replicas) {
        err = check_replicas(job, error);
    }
    const struct esk_topic_config_change *change = job->operation.config;
    if ((change->values.given | change->reset) & ESK_SETTING_BIT(ESK_SETTING_REPLICAS)) {
        clear_partition_factors(job, topic);
    }
    *entry = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_TOPIC_SETTINGS,
        .topic_settings = {topic->topic_id, esk_buffer_slice(&job->settings)}};
    return err;
}

static enum esk_err decide_growth(struct topic_job *job, const struct esk_topic *topic,
                                  struct esk_catalogue_change *entry, struct esk_error *error) {
    uint32_t count = job->operation.partition_count;
    if (count < topic->groups.count) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "topic '%s' has %u partitions, and the number cannot be reduced",
                        topic->name, topic->groups.count);
    }
    if (count > topic->groups.count) {
        uint64_t added = topic->groups.added != 0 ? topic->groups.added : job->next_group;
        job->made =
            (struct esk_topic_groups){topic->topic_id, added, topic->groups.first_count, count};
        job->led = topic->groups.count;
        const struct esk_broker *broker = job->shard0->broker;
        const int64_t time_ms = esk_broker_has_level(broker, ESK_LEVEL_TIMED_GROWTH)
                                    ? eski_catalogue_time_ms(broker)
                                    : 0;
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_PARTITIONS_ADDED,
            .partitions_added = {topic->topic_id, added, count, time_ms}};
    }
    return check_partition_count(count, error);
}

static enum esk_err decide_deletion(struct topic_job *, const struct esk_topic *topic,
                                    struct esk_catalogue_change *entry, struct esk_error *) {
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_TOPIC_DELETED,
                                           .topic_deleted = {topic->topic_id}};
    return ESK_OK;
}

/* --- Running a topic operation for a protocol server --- */

static bool is_meant(const struct esk_topic *topic, const struct esk_uuid *uuid) {
    return topic != nullptr && topic->serving &&
           (esk_uuid_is_none(uuid->bytes) || memcmp(uuid, &topic->uuid, sizeof(*uuid)) == 0);
}

/* Checks the change against tiered storage. A topic with records in the object store must not be
 * compacted, because compaction would drop tombstones whose older records are still there. */
static enum esk_err check_tiered_storage(const struct topic_job *job,
                                         const struct esk_tier_state *tier_state,
                                         const struct esk_topic *topic, struct esk_error *error) {
    const struct esk_topic_config *wanted = &job->operation.resolved;
    bool configures = job->decide == decide_creation || job->decide == decide_configuration;
    if (configures && wanted->tiered && job->shard0->broker->tier_manager == nullptr &&
        (topic == nullptr || !topic->config.tiered)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "the setting tiered needs tiered storage, but this broker runs without --tier");
    }
    if (configures && (wanted->cleanup_policy & ESK_CLEANUP_COMPACT) && topic != nullptr &&
        esk_tier_state_find(tier_state, topic->uuid) != nullptr) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "a topic with records in tiered storage cannot be compacted; see esk tier forget");
    }
    return ESK_OK;
}

static void count_in_batch(const struct topic_job *job, struct esk_change_batch *batch) {
    if (job->made.count == 0) {
        batch->partition_count += job->operation.partition_count_before;
        return;
    }
    batch->partition_count += job->made.count - job->led;
    if (job->made.first == batch->next_group) {
        batch->next_group += job->made.count;
    } else if (job->made.added == batch->next_group) {
        batch->next_group += ESK_ADDED_GROUPS;
    }
}

static enum esk_err decide_job(struct esk_change *change, const struct esk_catalogue *catalogue,
                               struct esk_catalogue_change *entry, struct esk_error *error) {
    struct topic_job *job = ESK_CONTAINER(change, struct topic_job, change);
    struct esk_topic_operation *operation = &job->operation;
    const struct esk_topic *topic = esk_catalogue_find(catalogue, operation->name);
    if (!esk_change_claim(change, ESK_CLAIM_TOPIC, operation->name)) {
        return ESK_ERR_AGAIN;
    }
    if (job->decide != decide_creation) {
        if (!is_meant(topic, &operation->uuid)) {
            return eski_unknown_topic(operation->name, error);
        }
        operation->uuid = topic->uuid;
        operation->partition_count_before = topic->groups.count;
    }
    job->next_group = change->batch->next_group;
    job->settings.size = 0;
    job->made.count = 0;
    enum esk_err err = job->decide(job, topic, entry, error);
    if (err == ESK_OK) {
        err = check_tiered_storage(job, &catalogue->tier_state, topic, error);
    }
    if (err == ESK_OK) {
        err = esk_mirrored_topic_decide(catalogue, operation, entry, &job->creation, error);
    }
    if (err == ESK_OK && job->made.count > 0) {
        err =
            place_partitions(job, topic != nullptr ? &topic->config : &operation->resolved, error);
    }
    if (operation->is_dry_run) {
        entry->kind = 0;
        job->made.count = 0;
        change->placements->size = 0;
    } else if (err == ESK_OK && entry->kind != 0) {
        count_in_batch(job, change->batch);
    }
    return err;
}

/* Kafka's CreatePartitions has no place for a warning, so the log has it. */
static void warn_of_sequences(const struct topic_job *job) {
    const struct esk_topic *topic = eski_serving_topic(job->home, job->operation.name);
    if (topic != nullptr && job->home->catalogue.producers.by_name.count > 0) {
        ESK_LOG(job->home->broker->options.log, ESK_LOG_WARN, "keys-moved",
                "partitions were added; an HTTP or ES01 producer that sends sequence numbers must "
                "name each record's partition, or new records can be refused",
                esk_field_text("topic", topic->name));
    }
}

static void answer_job(struct esk_change *change, enum esk_err err) {
    struct topic_job *job = ESK_CONTAINER(change, struct topic_job, change);
    struct esk_topic_operation *operation = job->asked;
    if (err == ESK_OK && job->decide == decide_growth && job->made.count > 0) {
        warn_of_sequences(job);
    }
    *operation = job->operation;
    operation->error = change->error;
    esk_buffer_fini(&job->settings);
    esk_buffer_fini(&job->creation);
    free(job);
    operation->done(operation, err);
}

/* Delays the completion until each new partition has a leader or is deleted, or the deadline
 * passes. */
static void await_leaders(struct esk_timer *timer) {
    struct topic_job *job = ESK_CONTAINER(timer, struct topic_job, timer);
    struct esk_broker_shard *home = job->home;
    uint64_t now_ns = esk_loop_now_ns(home->loop);
    for (; job->led < job->made.count; job->led++) {
        uint64_t group_id = esk_partition_group(&job->made, job->led);
        if (esk_broker_leader(home, group_id) == 0 && esk_broker_has_raft_group(home, group_id)) {
            break;
        }
    }
    job->operation.is_pending = job->led < job->made.count;
    if (job->operation.is_pending && now_ns < job->deadline_ns && !home->stopping) {
        esk_timer_start(home->loop, timer, now_ns + LEADERS_POLL_MS * ESK_NS_PER_MS);
        return;
    }
    eski_operation_end(home);
    answer_job(&job->change, ESK_OK);
}

static void job_changed(struct esk_change *change, enum esk_err err) {
    struct topic_job *job = ESK_CONTAINER(change, struct topic_job, change);
    if (err != ESK_OK) {
        answer_job(change, err);
        return;
    }
    job->deadline_ns = esk_loop_now_ns(job->home->loop) + ESKI_CHANGE_TIMEOUT_MS * ESK_NS_PER_MS;
    job->timer.run = await_leaders;
    eski_operation_begin(job->home);
    await_leaders(&job->timer);
}

static void submit_job(struct esk_broker_shard *shard, struct esk_topic_operation *operation,
                       decide_function *decide) {
    struct topic_job *job = esk_alloc(sizeof(*job));
    *job = (struct topic_job){
        .change = {.decide = decide_job,
                   .done = job_changed,
                   .may_batch = true,
                   .frees_room = decide == decide_deletion || decide == decide_configuration},
        .home = shard,
        .shard0 = &shard->broker->shards[0],
        .asked = operation,
        .operation = *operation,
        .decide = decide,
    };
    esk_buffer_init(&job->settings);
    esk_change_submit(shard, &job->change);
}

void esk_broker_topic_create(struct esk_broker_shard *shard,
                             struct esk_topic_operation *operation) {
    operation->uuid = eski_uuid_generate(shard);
    submit_job(shard, operation, decide_creation);
}

void esk_broker_topic_configure(struct esk_broker_shard *shard,
                                struct esk_topic_operation *operation) {
    ESK_ASSERT(operation->config != nullptr);
    submit_job(shard, operation, decide_configuration);
}

void esk_broker_topic_grow(struct esk_broker_shard *shard, struct esk_topic_operation *operation) {
    submit_job(shard, operation, decide_growth);
}

void esk_broker_topic_delete(struct esk_broker_shard *shard,
                             struct esk_topic_operation *operation) {
    submit_job(shard, operation, decide_deletion);
}
