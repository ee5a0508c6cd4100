/* SPDX-License-Identifier: Apache-2.0 */
/* CreateTopics (KIP-4) and CreatePartitions (KIP-195). Both respond once the new partitions are
 * ready, regardless of the request's timeout. */
#include "server/kafka/topics/configs_private.h"

#include "catalogue/placement/plan.h"
#include "model/limits.h"
#include "model/names.h"
#include "observe/log.h"

#define BROKER_CHOOSES (-1)
/* The most partitions that one request may create, as in Kafka. */
#define REQUEST_PARTITIONS_MAX 10000

typedef struct esk_kafka_create_topics_request_creatable_topic new_topic;
typedef struct esk_kafka_create_topics_response_creatable_topic_result creation_result;
typedef struct esk_kafka_create_partitions_request_create_partitions_topic growing_topic;
typedef struct esk_kafka_create_partitions_response_create_partitions_topic_result growth_result;

static struct eski_outcome require_allowance(struct eski_topic_series *series, int64_t partitions) {
    static_assert(REQUEST_PARTITIONS_MAX <= ESK_TOPIC_PARTITIONS_MAX, "it bounds a new topic too");
    if (series->partitions_made + series->partitions_begun + partitions <= REQUEST_PARTITIONS_MAX ||
        esk_kafka_entries_postpone(&series->entries)) {
        series->partitions_begun += partitions;
        return ESKI_ACCEPTED;
    }
    return eski_outcome_refused(series->call, ESK_KAFKA_ERR_POLICY_VIOLATION,
                                "one request may create at most %d partitions",
                                REQUEST_PARTITIONS_MAX);
}

/* --- Replication factors and replica assignments --- */

static struct eski_outcome check_factor(struct esk_kafka_call *call, int32_t factor, int16_t code) {
    uint32_t rounded = esk_replication_factor_rounded((uint32_t)factor);
    if (factor > 0 && rounded <= ESK_REPLICATION_FACTOR_MAX && rounded <= eski_node_count(call)) {
        return ESKI_ACCEPTED;
    }
    return eski_outcome_refused(call, code,
                                "the replication factor must be 1, 3 or 5, and at most the number "
                                "of nodes (%u), not %d; 2 counts as 3, and 4 as 5",
                                eski_node_count(call), factor);
}

void eski_log_rounded_factor(struct esk_kafka_call *call, struct esk_slice topic, uint32_t factor) {
    if (factor > 0 && factor != esk_replication_factor_rounded(factor)) {
        ESK_LOG(esk_broker_shard_options(call->broker)->log, ESK_LOG_INFO,
                "replication-factor-rounded",
                "an even replication factor was rounded up, because writes need a majority",
                esk_field_text("topic", esk_arena_text(&call->arena, topic)),
                esk_field_u64("requested", factor),
                esk_field_u64("replicas", esk_replication_factor_rounded(factor)));
    }
}

/* Prepares the operation's assignment for `count` partitions with `width` nodes each, and returns
 * the array for the nodes. With only one node there is nothing to choose, so the partitions are not
 * pinned and can gain replicas when the cluster grows. */
static uint32_t *begin_assignment(struct eski_topic_series *series, int32_t count, int32_t width) {
    if (width <= 0 || width > ESK_NODES_MAX) {
        width = 1; /* assign_nodes refuses such a width. */
    }
    uint32_t *nodes = esk_kafka_alloc(series->call, (size_t)count * (size_t)width, sizeof(*nodes));
    series->item->operation.assignment = (struct esk_replica_assignment){
        eski_node_count(series->call) > 1 ? nodes : nullptr, (uint32_t)count, (uint32_t)width};
    return nodes;
}

/* Validates the nodes of the new partition at `position`, and stores them in `assigned`. */
static struct eski_outcome assign_nodes(struct eski_topic_series *series, uint32_t *assigned,
                                        int32_t position, const int32_t *nodes, int32_t count) {
    uint32_t width = series->item->operation.assignment.width;
    struct esk_node_set set;
    struct eski_outcome outcome = eski_require_replicas(series->call, nodes, count, &set);
    if (outcome.code == 0 && set.count != width) {
        return eski_outcome_refused(series->call, ESK_KAFKA_ERR_INVALID_REPLICA_ASSIGNMENT,
                                    "every partition must be assigned the same number of nodes");
    }
    if (outcome.code == 0) {
        memcpy(assigned + (size_t)position * width, set.nodes, width * sizeof(*assigned));
    }
    return outcome;
}

static struct eski_outcome with_assignment_code(const struct eski_topic_series *series,
                                                struct eski_outcome outcome) {
    if (series->item->operation.has_bad_assignment && outcome.err == ESK_ERR_INVALID) {
        outcome.code = ESK_KAFKA_ERR_INVALID_REPLICA_ASSIGNMENT;
    }
    return outcome;
}

/* --- CreateTopics --- */

static struct eski_subject new_subject(const struct esk_kafka_call *call, int32_t index) {
    const struct esk_kafka_create_topics_request *request = call->request;
    return (struct eski_subject){0, request->topics.items[index].name};
}

static struct eski_outcome require_free_name(struct esk_kafka_call *call, struct esk_slice name) {
    struct esk_error error;
    struct esk_topic_view view;
    enum esk_err err = esk_topic_name_check(name, &error);
    if (err == ESK_OK && esk_broker_topic_find(call->broker, name, &view)) {
        /* Scripts search the output of kafka-topics for "already exists". */
        err = esk_fail(&error, ESK_ERR_CONFLICT, "topic '%.*s' already exists", (int)name.size,
                       (const char *)name.data);
    }
    if (err == ESK_OK && esk_slice_equal(name, esk_slice_text("__cluster_metadata"))) {
        return eski_outcome_refused(
            call, ESK_KAFKA_ERR_INVALID_REQUEST,
            "__cluster_metadata is the name of Kafka's metadata log; choose another name");
    }
    return eski_outcome_of(call, err, &error, ESK_KAFKA_ERR_INVALID_TOPIC_EXCEPTION);
}

/* Returns the replication factor as the client gave it, or BROKER_CHOOSES. */
static int32_t requested_factor(const new_topic *topic) {
    return topic->assignments.count > 0 ? topic->assignments.items[0].broker_ids.count
                                        : topic->replication_factor;
}

static struct eski_outcome read_assignments(struct eski_topic_series *series,
                                            const new_topic *topic) {
    struct esk_kafka_call *call = series->call;
    if (topic->num_partitions != BROKER_CHOOSES || topic->replication_factor != BROKER_CHOOSES) {
        return eski_outcome_refused(
            call, ESK_KAFKA_ERR_INVALID_REQUEST,
            "with assignments, partitions and replication factor must be -1");
    }
    int32_t count = topic->assignments.count;
    bool *is_assigned = esk_kafka_alloc(call, (size_t)count, sizeof(bool));
    uint32_t *nodes = begin_assignment(series, count, requested_factor(topic));
    struct eski_outcome outcome = ESKI_ACCEPTED;
    for (int32_t i = 0; i < count && outcome.code == 0; i++) {
        const struct esk_kafka_create_topics_request_creatable_replica_assignment *given =
            &topic->assignments.items[i];
        int32_t partition = given->partition_index;
        if (partition < 0 || partition >= count || is_assigned[partition]) {
            return eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_REPLICA_ASSIGNMENT,
                                        "assignments must name each of the partitions 0 to %d once",
                                        count - 1);
        }
        is_assigned[partition] = true;
        outcome = assign_nodes(series, nodes, partition, given->broker_ids.items,
                               given->broker_ids.count);
    }
    return outcome.code != 0 ? outcome
                             : check_factor(call, requested_factor(topic),
                                            ESK_KAFKA_ERR_INVALID_REPLICA_ASSIGNMENT);
}

static struct eski_outcome count_partitions(struct eski_topic_series *series,
                                            const new_topic *topic, uint32_t *count) {
    struct esk_kafka_call *call = series->call;
    if (topic->assignments.count > 0) {
        *count = (uint32_t)topic->assignments.count;
        return read_assignments(series, topic);
    }
    if (topic->replication_factor != BROKER_CHOOSES) {
        const struct eski_outcome outcome =
            check_factor(call, topic->replication_factor, ESK_KAFKA_ERR_INVALID_REPLICATION_FACTOR);
        if (outcome.code != 0) {
            return outcome;
        }
    }
    if (topic->num_partitions != BROKER_CHOOSES && topic->num_partitions < 1) {
        return eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_PARTITIONS,
                                    "partitions must be from 1 to %d, or -1",
                                    ESK_TOPIC_PARTITIONS_MAX);
    }
    *count =
        topic->num_partitions > 0 ? (uint32_t)topic->num_partitions : eski_default_partitions(call);
    return ESKI_ACCEPTED;
}

static struct eski_outcome prepare_creation(struct eski_topic_series *series) {
    const struct esk_kafka_create_topics_request *request = series->call->request;
    series->item->operation.is_dry_run = request->validate_only;
    return eski_prepare_creation(series, &request->topics.items[series->item->index]);
}

struct eski_outcome eski_prepare_creation(struct eski_topic_series *series,
                                          const new_topic *topic) {
    struct esk_kafka_call *call = series->call;
    series->item->operation.name = topic->name;
    eski_give_creation_defaults(call, &series->item->change.values);
    struct esk_error error;
    struct eski_outcome outcome =
        eski_outcome_of(call, eski_authorize_creation(call, topic->name, &error), &error, 0);
    if (outcome.code == 0) {
        outcome = require_free_name(call, topic->name);
    }
    for (int32_t i = 0; i < topic->configs.count && outcome.code == 0; i++) {
        outcome = eski_config_edit(call, topic->configs.items[i].name, ESKI_CONFIG_SET,
                                   topic->configs.items[i].value, &series->item->change);
    }
    if (outcome.code == 0) {
        outcome = count_partitions(series, topic, &series->item->operation.partition_count);
    }
    /* With fewer than three nodes, 1 is the only possible replication factor. It is not saved as a
     * topic setting, so that the topic can gain replicas when the cluster grows, unless the client
     * has chosen between two nodes. */
    if (outcome.code == 0 && requested_factor(topic) > 0 &&
        (eski_default_replicas(call) > 1 || series->item->operation.assignment.nodes != nullptr)) {
        esk_setting_give(&series->item->change.values, ESK_SETTING_REPLICAS,
                         esk_replication_factor_rounded((uint32_t)requested_factor(topic)));
    }
    if (outcome.code != 0) {
        return outcome;
    }
    return require_allowance(series, series->item->operation.partition_count);
}

static void record_creation(struct eski_topic_series *series, struct eski_outcome outcome) {
    struct esk_kafka_call *call = series->call;
    outcome = with_assignment_code(series, outcome);
    creation_result *result = (creation_result *)series->results + series->item->result_index;
    *result = (creation_result){
        .name = new_subject(call, series->item->index).name,
        .error_code = outcome.code,
        .error_message = outcome.message,
        .num_partitions = -1,
        .replication_factor = -1,
    };
    if (outcome.code != 0) {
        return;
    }
    memcpy(result->topic_id.bytes, series->item->operation.uuid.bytes, ESK_UUID_BYTES);
    if (esk_authorize_topic(call->caller, ESK_ACL_DESCRIBE_CONFIGS, result->name, nullptr) !=
        ESK_OK) {
        result->topic_config_error_code = ESK_KAFKA_ERR_TOPIC_AUTHORIZATION_FAILED;
        return;
    }
    result->num_partitions = (int32_t)series->item->operation.partition_count;
    const struct esk_kafka_create_topics_request *request = call->request;
    int32_t factor = requested_factor(&request->topics.items[series->item->index]);
    result->replication_factor = eski_default_replicas(call);
    if (factor != BROKER_CHOOSES) {
        result->replication_factor = (int16_t)esk_replication_factor_rounded((uint32_t)factor);
    }
    if (factor != BROKER_CHOOSES && !request->validate_only) {
        eski_log_rounded_factor(call, result->name, (uint32_t)factor);
    }
    const struct eski_configs configs = eski_topic_configs(call, &series->item->change.values);
    struct esk_kafka_create_topics_response_creatable_topic_configs *reported =
        ESK_KAFKA_ITEMS(call, result->configs, configs.count);
    for (int32_t i = 0; i < configs.count; i++) {
        reported[i].name = esk_slice_text(configs.items[i].name);
        reported[i].value = configs.items[i].value;
        reported[i].config_source = (int8_t)configs.items[i].source;
    }
}

static void answer_creations(struct eski_topic_series *series) {
    const struct esk_kafka_create_topics_response response = {
        .topics = {series->results, series->result_count}};
    esk_kafka_answer(series->call, &response);
}

void esk_kafka_create_topics(struct esk_kafka_call *call) {
    static const struct eski_topic_series_ops ops = {
        .subject_of = new_subject,
        .prepare = prepare_creation,
        .operate = esk_broker_topic_create,
        .invalid_code = ESK_KAFKA_ERR_INVALID_CONFIG,
        .record = record_creation,
        .result_bytes = sizeof(creation_result),
        .finish = answer_creations,
    };
    const struct esk_kafka_create_topics_request *request = call->request;
    eski_topic_series_run(call, &ops, request->topics.count);
}

/* --- CreatePartitions --- */

static struct eski_subject growing_subject(const struct esk_kafka_call *call, int32_t index) {
    const struct esk_kafka_create_partitions_request *request = call->request;
    return (struct eski_subject){0, request->topics.items[index].name};
}

static struct eski_outcome prepare_growth(struct eski_topic_series *series) {
    struct esk_kafka_call *call = series->call;
    const struct esk_kafka_create_partitions_request *request = call->request;
    const growing_topic *topic = &request->topics.items[series->item->index];
    struct esk_topic_view view;
    series->item->operation.name = topic->name;
    series->item->operation.partition_count = topic->count > 0 ? (uint32_t)topic->count : 0;
    series->item->operation.is_dry_run = request->validate_only;
    struct eski_outcome outcome = eski_require_topic(call, topic->name);
    if (outcome.code != 0 || !esk_broker_topic_find(call->broker, topic->name, &view) ||
        topic->count <= (int32_t)view.partition_count) {
        return outcome; /* The operation itself detects a missing topic or too low a count. */
    }
    int32_t more = topic->count - (int32_t)view.partition_count;
    if (topic->assignments.count >= 0 && topic->assignments.count != more) {
        return eski_outcome_refused(
            call, ESK_KAFKA_ERR_INVALID_REPLICA_ASSIGNMENT,
            "the request has %d assignments for %d new partitions; give one for each",
            topic->assignments.count, more);
    }
    uint32_t *nodes = nullptr;
    if (topic->assignments.count > 0) {
        nodes = begin_assignment(series, more, topic->assignments.items[0].broker_ids.count);
    }
    for (int32_t i = 0; i < topic->assignments.count && outcome.code == 0; i++) {
        outcome = assign_nodes(series, nodes, i, topic->assignments.items[i].broker_ids.items,
                               topic->assignments.items[i].broker_ids.count);
    }
    if (outcome.code != 0) {
        return outcome;
    }
    return require_allowance(series, more);
}

static void record_growth(struct eski_topic_series *series, struct eski_outcome outcome) {
    const struct esk_topic_operation *operation = &series->item->operation;
    outcome = with_assignment_code(series, outcome);
    if (outcome.code == 0 && operation->partition_count == operation->partition_count_before) {
        outcome = eski_outcome_refused(series->call, ESK_KAFKA_ERR_INVALID_PARTITIONS,
                                       "the topic already has %u partitions; give a higher total",
                                       operation->partition_count);
    }
    if (outcome.code == 0 && !operation->is_dry_run && eski_default_replicas(series->call) > 1) {
        eski_log_rounded_factor(series->call, operation->name, operation->assignment.width);
    }
    ((growth_result *)series->results)[series->item->result_index] = (growth_result){
        .name = growing_subject(series->call, series->item->index).name,
        .error_code = outcome.code,
        .error_message = outcome.message,
    };
}

static void answer_growths(struct eski_topic_series *series) {
    const struct esk_kafka_create_partitions_response response = {
        .results = {series->results, series->result_count}};
    esk_kafka_answer(series->call, &response);
}

void esk_kafka_create_partitions(struct esk_kafka_call *call) {
    static const struct eski_topic_series_ops ops = {
        .subject_of = growing_subject,
        .prepare = prepare_growth,
        .operate = esk_broker_topic_grow,
        .invalid_code = ESK_KAFKA_ERR_INVALID_PARTITIONS,
        .record = record_growth,
        .result_bytes = sizeof(growth_result),
        .finish = answer_growths,
    };
    const struct esk_kafka_create_partitions_request *request = call->request;
    eski_topic_series_run(call, &ops, request->topics.count);
}
