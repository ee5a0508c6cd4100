/* SPDX-License-Identifier: Apache-2.0 */
/* Presents a group's settings as the configs of Kafka's GROUP resource (KIP-848). */
#include "server/kafka/topics/configs_private.h"

#include "base/list.h"
#include "broker/groups/settings.h"

struct eski_group_edits {
    struct esk_consumer_group_configuration configuration;
    struct esk_topic_operation *operation; /* The item's operation, which receives the result. */
};

/* Returns the name under which Kafka lists the default: that of a broker config, if there is one.
 */
static const char *synonym_of(struct esk_kafka_call *call, enum esk_group_setting_id id) {
    const char *name = esk_group_setting_rows[id].name;
    switch (id) {
    case ESK_GROUP_SHARE_AUTO_OFFSET_RESET:
    case ESK_GROUP_SHARE_ISOLATION_LEVEL:
    case ESK_GROUP_SHARE_RENEW_ACKNOWLEDGE_ENABLE:
    case ESK_GROUP_STREAMS_ASSIGNOR_NAME:
    case ESK_GROUP_ERRORS_DEADLETTERQUEUE_TOPIC_NAME:
    case ESK_GROUP_ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE:
        return name;
    default:
        return id < ESK_GROUP_KAFKA_SETTING_COUNT
                   ? esk_arena_text(&call->arena, esk_kafka_format(call, "group.%s", name))
                   : name;
    }
}

struct eski_configs eski_group_configs(struct esk_kafka_call *call, struct esk_slice group,
                                       bool has_synonyms) {
    static const enum eski_config_type types[] = {
        [ESK_GROUP_SETTING_INT] = ESKI_CONFIG_INT,
        [ESK_GROUP_SETTING_LONG] = ESKI_CONFIG_LONG,
        [ESK_GROUP_SETTING_FLAG] = ESKI_CONFIG_BOOLEAN,
        [ESK_GROUP_SETTING_ISOLATION] = ESKI_CONFIG_STRING,
        [ESK_GROUP_SETTING_START] = ESKI_CONFIG_STRING,
        [ESK_GROUP_SETTING_TEXT] = ESKI_CONFIG_STRING,
        [ESK_GROUP_SETTING_LIST] = ESKI_CONFIG_LIST,
        [ESK_GROUP_SETTING_DECIMAL] = ESKI_CONFIG_DOUBLE,
    };
    struct eski_configs configs = {0};
    ESK_KAFKA_NEW(call, configs.items, ESK_GROUP_SETTING_COUNT);
    for (enum esk_group_setting_id id = 0; id < ESK_GROUP_SETTING_COUNT; id++) {
        const struct esk_group_setting_row *row = &esk_group_setting_rows[id];
        struct esk_slice text =
            esk_group_setting_text(esk_broker_group_settings(call->broker), group, id);
        if (id >= ESK_GROUP_KAFKA_SETTING_COUNT && text.data == nullptr) {
            continue;
        }
        /* Without dead letters, no limit applies unless one is set. */
        const struct esk_slice preset =
            id == ESK_GROUP_SHARE_DELIVERY_COUNT_LIMIT &&
                    esk_broker_dead_letter_topic(call->broker, group).size == 0
                ? esk_slice(nullptr, 0)
                : esk_slice_text(row->preset);
        configs.items[configs.count++] = (struct eski_config){
            .name = row->name,
            .type = types[row->type],
            .value = text.data != nullptr ? text : preset,
            .about = row->about,
            .synonym = has_synonyms ? synonym_of(call, id) : nullptr,
            .preset = preset,
            .source = text.data != nullptr ? ESKI_SOURCE_GROUP : ESKI_SOURCE_DEFAULT,
        };
    }
    return configs;
}

static struct eski_outcome refuse_group(struct esk_kafka_call *call, struct esk_slice group,
                                        const struct esk_error *error) {
    struct eski_outcome outcome = eski_outcome_of(call, ESK_ERR_FORBIDDEN, error, 0);
    esk_kafka_note_refused(call, group);
    outcome.code = ESK_KAFKA_ERR_GROUP_AUTHORIZATION_FAILED;
    return outcome;
}

struct eski_outcome eski_require_group(struct esk_kafka_call *call, struct esk_slice group) {
    struct esk_error error;
    if (group.size == 0) {
        return eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                    "the group has no name; give a group id as the resource name");
    }
    enum esk_rule rule = esk_broker_authorize(call->broker, call->caller, call->need->group,
                                              ESK_RESOURCE_GROUP, group, nullptr);
    if (!esk_rule_refuses(rule)) {
        return ESKI_ACCEPTED;
    }
    error.code = esk_rule_refuse(rule, call->caller, call->need->group, ESK_RESOURCE_GROUP, &error);
    return refuse_group(call, group, &error);
}

static void group_configured(struct esk_group_request *request, enum esk_err err) {
    struct esk_topic_operation *operation =
        ESK_CONTAINER(request, struct eski_group_edits, configuration.request)->operation;
    operation->error = request->error;
    operation->done(operation, err);
}

struct eski_outcome eski_group_edits_begin(struct eski_topic_series *series) {
    struct esk_kafka_call *call = series->call;
    const struct esk_slice group = series->item->operation.name;
    const struct esk_group_access access =
        esk_broker_group_access(call->broker, call->caller, call->need->group, group, nullptr);
    if (series->item->group_edits == nullptr) {
        ESK_KAFKA_NEW(call, series->item->group_edits, 1);
    }
    *series->item->group_edits = (struct eski_group_edits){
        .configuration.request = {group, access.owner, access.admin, .done = group_configured},
        .configuration.caller = call->caller,
        .configuration.is_dry_run = series->item->operation.is_dry_run,
        .operation = &series->item->operation,
    };
    if (access.admin || esk_broker_group_owner(call->broker, group) == access.owner) {
        return ESKI_ACCEPTED;
    }
    struct esk_error error;
    esk_error_set(&error, ESK_ERR_FORBIDDEN,
                  "changing a group's settings needs an admin key, the group's owner or an ACL");
    return refuse_group(call, group, &error);
}

/* Refuses the values that Kafka refuses, but that a group may have from an earlier release. */
static struct eski_outcome check_new_value(struct esk_kafka_call *call,
                                           enum esk_group_setting_id id, struct esk_slice text) {
    const struct esk_group_setting_row *row = &esk_group_setting_rows[id];
    if (id == ESK_GROUP_STREAMS_ASSIGNOR_NAME &&
        !esk_slice_equal(text, esk_slice_text(row->preset))) {
        return eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_CONFIG, "%s must be %s", row->name,
                                    row->preset);
    }
    bool has_items = row->type == ESK_GROUP_SETTING_LIST && text.size > 0;
    for (struct esk_slice item; has_items && esk_setting_split(&text, ',', &item);) {
        if (eski_trimmed(item).size == 0) {
            return eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_CONFIG,
                                        "%s must not have an empty item", row->name);
        }
    }
    return ESKI_ACCEPTED;
}

struct eski_outcome eski_group_edits_add(struct eski_topic_series *series, struct esk_slice name,
                                         int8_t edit, struct esk_slice text) {
    struct esk_consumer_group_configuration *configuration =
        &series->item->group_edits->configuration;
    enum esk_group_setting_id id = esk_group_setting_find(name);
    if (id == ESK_GROUP_SETTING_COUNT) {
        if (edit == ESKI_CONFIG_DELETE) {
            return ESKI_ACCEPTED;
        }
        return eski_outcome_refused(series->call, ESK_KAFKA_ERR_INVALID_CONFIG,
                                    "a group has no config '%.*s'", eski_shown_size(name),
                                    (const char *)name.data);
    }
    if (configuration->is_named[id]) {
        return eski_outcome_refused(series->call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                    "%s is named more than once", esk_group_setting_rows[id].name);
    }
    if (edit != ESKI_CONFIG_SET && edit != ESKI_CONFIG_DELETE) {
        return eski_outcome_refused(series->call, ESK_KAFKA_ERR_INVALID_CONFIG,
                                    "%s can only be set or deleted",
                                    esk_group_setting_rows[id].name);
    }
    configuration->is_named[id] = true;
    configuration->values[id] =
        edit == ESKI_CONFIG_SET ? eski_trimmed(text) : esk_slice(nullptr, 0);
    if (edit == ESKI_CONFIG_SET) {
        return check_new_value(series->call, id, configuration->values[id]);
    }
    return ESKI_ACCEPTED;
}

void eski_group_edits_submit(struct eski_topic_series *series, bool resets_others) {
    struct esk_consumer_group_configuration *configuration =
        &series->item->group_edits->configuration;
    for (size_t id = 0; id < ESK_GROUP_SETTING_COUNT; id++) {
        /* A tool for Kafka does not know Esker's own settings, such as the retry delays, without
         * which a job uses up its deliveries at once. */
        configuration->is_named[id] |= resets_others && id < ESK_GROUP_KAFKA_SETTING_COUNT;
    }
    esk_broker_group_configure(series->call->broker, configuration);
}
