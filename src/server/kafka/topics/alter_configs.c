/* SPDX-License-Identifier: Apache-2.0 */
/* AlterConfigs (KIP-133), which replaces all of a resource's configs, and IncrementalAlterConfigs
 * (KIP-339), which edits individual configs. The edits of one resource are applied atomically. */
#include "server/kafka/topics/configs_private.h"

#include "broker/offsets/offsets_view.h"

#include "base/list.h"

static bool is_about_group(const struct eski_topic_series *series) {
    return series->ops->subject_of(series->call, series->item->index).kind == ESKI_CONFIG_OF_GROUP;
}

static bool is_about_subscription(const struct eski_topic_series *series) {
    return series->ops->subject_of(series->call, series->item->index).kind ==
           ESKI_CONFIG_OF_CLIENT_METRICS;
}

static bool is_about_broker(const struct eski_topic_series *series) {
    return series->ops->subject_of(series->call, series->item->index).kind == ESKI_CONFIG_OF_BROKER;
}

static void configure_resource(struct esk_broker_shard *shard,
                               struct esk_topic_operation *operation) {
    struct eski_topic_series *series =
        ESK_CONTAINER(operation, struct eski_topic_item, operation)->series;
    if (is_about_group(series)) {
        eski_group_edits_submit(series, series->replaces_configs);
    } else if (is_about_subscription(series)) {
        eski_subscription_edits_submit(series, series->replaces_configs);
    } else if (is_about_broker(series)) {
        eski_broker_edits_submit(series, series->replaces_configs);
    } else {
        esk_broker_topic_configure(shard, operation);
    }
}

/* A broker's configs include the defaults of topics, so they change in a round of their own. */
static bool postpone_around_broker(struct eski_topic_series *series) {
    bool followed_broker = series->follows_broker;
    series->follows_broker = is_about_broker(series);
    return (followed_broker || is_about_broker(series)) &&
           esk_kafka_entries_postpone(&series->entries);
}

static struct eski_outcome begin_resource(struct eski_topic_series *series, bool is_dry_run) {
    const struct eski_subject resource = series->ops->subject_of(series->call, series->item->index);
    if (resource.kind == ESKI_CONFIG_OF_TOPIC || is_about_group(series) ||
        is_about_broker(series) || is_about_subscription(series)) {
        series->item->operation.name = resource.name;
        series->item->operation.is_dry_run = is_dry_run;
    }
    if (is_about_subscription(series)) {
        eski_subscription_edits_begin(series);
    }
    if (is_about_broker(series)) {
        eski_broker_edits_begin(series, resource.name.size == 0);
    }
    struct eski_outcome outcome = eski_require_resource(series->call, resource);
    if (outcome.code == 0 && is_about_group(series)) {
        return eski_group_edits_begin(series);
    }
    return outcome;
}

static struct eski_outcome add_edit(struct eski_topic_series *series, struct esk_slice name,
                                    int8_t edit, struct esk_slice value) {
    struct esk_kafka_call *call = series->call;
    struct esk_topic_config_change *change = &series->item->change;
    const int16_t invalid = ESK_KAFKA_ERR_INVALID_REQUEST;
    enum esk_setting_id id;
    if (edit < ESKI_CONFIG_SET || edit > ESKI_CONFIG_SUBTRACT) {
        return eski_outcome_refused(call, invalid, "%d is not a valid config operation", edit);
    }
    if (edit != ESKI_CONFIG_DELETE && value.data == nullptr) {
        return eski_outcome_refused(call, invalid, "a config's value cannot be null");
    }
    if (is_about_group(series)) {
        return eski_group_edits_add(series, name, edit, value);
    }
    if (is_about_subscription(series)) {
        return eski_subscription_edits_add(series, name, edit, value);
    }
    if (is_about_broker(series)) {
        return eski_broker_edits_add(series, name, edit, value);
    }
    /* A logger has no configs, so a delete succeeds. */
    if (series->item->operation.name.data == nullptr) {
        if (edit == ESKI_CONFIG_DELETE) {
            return ESKI_ACCEPTED;
        }
        return eski_outcome_refused(call, invalid,
                                    "there are no logger configs; change the log level with "
                                    "esk debug log-level");
    }
    if (eski_config_find(name, &id) &&
        ((change->values.given | change->reset) & ESK_SETTING_BIT(id))) {
        return eski_outcome_refused(call, invalid, "%s is named more than once",
                                    esk_topic_settings[id].kafka_name);
    }
    return eski_config_edit(call, name, edit, value, change);
}

/* Finishes the edits of a resource. The offsets view stores no configs, but accepts the throttles
 * that reassignment tools set and delete on every topic of their plan. */
static struct eski_outcome end_resource(struct eski_topic_series *series,
                                        struct eski_outcome outcome) {
    const struct eski_subject resource = series->ops->subject_of(series->call, series->item->index);
    if (outcome.code != 0 || resource.kind != ESKI_CONFIG_OF_TOPIC ||
        esk_offsets_view_groups(series->call->broker, resource.name).count == 0) {
        return outcome;
    }
    series->item->operation.name = esk_slice(nullptr, 0);
    if (series->item->change.values.given &
        ~(ESK_SETTING_BIT(ESK_SETTING_LEADER_REPLICATION_THROTTLED_REPLICAS) |
          ESK_SETTING_BIT(ESK_SETTING_FOLLOWER_REPLICATION_THROTTLED_REPLICAS))) {
        return eski_outcome_refused(series->call, ESK_KAFKA_ERR_INVALID_CONFIG,
                                    "the configs of " ESK_OFFSETS_VIEW_NAME " cannot be changed");
    }
    return outcome;
}

/* Kafka reports a refused change of a broker's configs as INVALID_REQUEST. */
static int16_t code_of(const struct eski_topic_series *series, struct eski_outcome outcome) {
    return outcome.code == ESK_KAFKA_ERR_INVALID_CONFIG && is_about_broker(series)
               ? ESK_KAFKA_ERR_INVALID_REQUEST
               : outcome.code;
}

/* --- AlterConfigs --- */

typedef struct esk_kafka_alter_configs_request_alter_configs_resource replaced_resource;
typedef struct esk_kafka_alter_configs_response_alter_configs_resource_response replaced_result;

static struct eski_subject replaced_subject(const struct esk_kafka_call *call, int32_t index) {
    const struct esk_kafka_alter_configs_request *request = call->request;
    const replaced_resource *resource = &request->resources.items[index];
    return (struct eski_subject){resource->resource_type, resource->resource_name};
}

static struct eski_outcome prepare_replacement(struct eski_topic_series *series) {
    const struct esk_kafka_alter_configs_request *request = series->call->request;
    const replaced_resource *resource = &request->resources.items[series->item->index];
    series->replaces_configs = true;
    if (postpone_around_broker(series)) {
        return ESKI_ACCEPTED;
    }
    struct eski_outcome outcome = begin_resource(series, request->validate_only);
    for (int32_t i = 0; i < resource->configs.count && outcome.code == 0; i++) {
        outcome = add_edit(series, resource->configs.items[i].name, ESKI_CONFIG_SET,
                           resource->configs.items[i].value);
    }
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        series->item->change.reset |= esk_topic_settings[id].kafka_name ? ESK_SETTING_BIT(id) : 0;
    }
    return end_resource(series, outcome);
}

static void record_replacement(struct eski_topic_series *series, struct eski_outcome outcome) {
    const struct eski_subject resource = replaced_subject(series->call, series->item->index);
    ((replaced_result *)series->results)[series->item->result_index] = (replaced_result){
        code_of(series, outcome), outcome.message, resource.kind, resource.name, nullptr};
}

static void answer_replacements(struct eski_topic_series *series) {
    const struct esk_kafka_alter_configs_response response = {
        .responses = {series->results, series->result_count}};
    esk_kafka_answer(series->call, &response);
}

void esk_kafka_alter_configs(struct esk_kafka_call *call) {
    static const struct eski_topic_series_ops ops = {
        .subject_of = replaced_subject,
        .prepare = prepare_replacement,
        .operate = configure_resource,
        .invalid_code = ESK_KAFKA_ERR_INVALID_CONFIG,
        .record = record_replacement,
        .result_bytes = sizeof(replaced_result),
        .finish = answer_replacements,
    };
    const struct esk_kafka_alter_configs_request *request = call->request;
    eski_topic_series_run(call, &ops, request->resources.count);
}

/* --- IncrementalAlterConfigs --- */

typedef struct esk_kafka_incremental_alter_configs_request_alter_configs_resource edited_resource;
typedef struct esk_kafka_incremental_alter_configs_response_alter_configs_resource_response
    edited_result;

static struct eski_subject edited_subject(const struct esk_kafka_call *call, int32_t index) {
    const struct esk_kafka_incremental_alter_configs_request *request = call->request;
    const edited_resource *resource = &request->resources.items[index];
    return (struct eski_subject){resource->resource_type, resource->resource_name};
}

static struct eski_outcome prepare_edits(struct eski_topic_series *series) {
    const struct esk_kafka_incremental_alter_configs_request *request = series->call->request;
    const edited_resource *resource = &request->resources.items[series->item->index];
    if (postpone_around_broker(series)) {
        return ESKI_ACCEPTED;
    }
    struct eski_outcome outcome = begin_resource(series, request->validate_only);
    for (int32_t i = 0; i < resource->configs.count && outcome.code == 0; i++) {
        const struct esk_kafka_incremental_alter_configs_request_alterable_config *config =
            &resource->configs.items[i];
        outcome = add_edit(series, config->name, config->config_operation, config->value);
    }
    return end_resource(series, outcome);
}

static void record_edits(struct eski_topic_series *series, struct eski_outcome outcome) {
    const struct eski_subject resource = edited_subject(series->call, series->item->index);
    ((edited_result *)series->results)[series->item->result_index] = (edited_result){
        code_of(series, outcome), outcome.message, resource.kind, resource.name, nullptr};
}

static void answer_edits(struct eski_topic_series *series) {
    const struct esk_kafka_incremental_alter_configs_response response = {
        .responses = {series->results, series->result_count}};
    esk_kafka_answer(series->call, &response);
}

void esk_kafka_incremental_alter_configs(struct esk_kafka_call *call) {
    static const struct eski_topic_series_ops ops = {
        .subject_of = edited_subject,
        .prepare = prepare_edits,
        .operate = configure_resource,
        .invalid_code = ESK_KAFKA_ERR_INVALID_CONFIG,
        .record = record_edits,
        .result_bytes = sizeof(edited_result),
        .finish = answer_edits,
    };
    const struct esk_kafka_incremental_alter_configs_request *request = call->request;
    eski_topic_series_run(call, &ops, request->resources.count);
}
