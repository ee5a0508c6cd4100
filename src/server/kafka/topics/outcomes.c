/* SPDX-License-Identifier: Apache-2.0 */
/* Checks and errors that several APIs share. */
#include "server/kafka/topics/topics_private.h"

#include "model/names.h"
#include "server/kafka/protocol/topic_lookup.h"

#include <stdarg.h>
#include <stdio.h>

struct eski_outcome eski_outcome_of(struct esk_kafka_call *call, enum esk_err err,
                                    const struct esk_error *error, int16_t invalid_code) {
    if (err == ESK_OK) {
        return ESKI_ACCEPTED;
    }
    struct esk_slice text = esk_slice_text(error->text);
    text.size = esk_utf8_valid_size(text); /* Truncation may have split a UTF-8 character. */
    struct eski_outcome outcome = {esk_kafka_fail(call, err, error->text),
                                   esk_arena_copy(&call->arena, text), err};
    if (err == ESK_ERR_INVALID) {
        outcome.code = invalid_code;
    }
    return outcome;
}

struct eski_outcome eski_outcome_refused(struct esk_kafka_call *call, int16_t code,
                                         const char *format, ...) {
    struct esk_error error;
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(error.text, sizeof error.text, format, arguments);
    va_end(arguments);
    return eski_outcome_of(call, ESK_ERR_INVALID, &error, code);
}

struct eski_outcome eski_require_cluster(struct esk_kafka_call *call) {
    struct esk_error error;
    enum esk_err err = esk_need_check_cluster(call->need, call->caller, &error);
    /* The APIs that alter configs need a login for the cluster's, but not for a topic's. */
    if (err == ESK_OK && (call->need->login || call->need->cluster == ESK_ACL_ALTER_CONFIGS)) {
        err = esk_caller_check_login(call->broker, call->caller, &error);
    }
    struct eski_outcome outcome = eski_outcome_of(call, err, &error, 0);
    if (outcome.code != 0) {
        outcome.code = ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED;
    }
    return outcome;
}

struct eski_outcome eski_require_topic(struct esk_kafka_call *call, struct esk_slice topic) {
    struct esk_error error;
    return eski_outcome_of(call, esk_kafka_authorize_topic(call, topic, &error), &error, 0);
}

enum esk_err eski_authorize_creation(const struct esk_kafka_call *call, struct esk_slice topic,
                                     struct esk_error *error) {
    return esk_need_check_topic(esk_need_find(ESK_NEED_KAFKA, "CreateTopics"), call->caller, topic,
                                error);
}

struct eski_outcome eski_require_partition(struct esk_kafka_call *call, struct esk_slice topic,
                                           int32_t partition) {
    struct esk_topic_view view;
    bool is_known = esk_kafka_find_topic(call, topic, &view);
    if (is_known && (uint32_t)partition < view.partition_count) {
        return ESKI_ACCEPTED;
    }
    const char *text = is_known ? "the topic has no such partition" : "the topic does not exist";
    return (struct eski_outcome){esk_kafka_fail(call, ESK_ERR_NOT_FOUND, text),
                                 esk_slice_text(text), ESK_ERR_NOT_FOUND};
}

struct eski_outcome eski_require_replicas(struct esk_kafka_call *call, const int32_t *nodes,
                                          int32_t count, struct esk_node_set *set) {
    struct esk_node_view views[ESK_NODES_MAX];
    uint32_t node_count = esk_broker_nodes(call->broker, views);
    set->count = 0;
    for (int32_t i = 0; i < count; i++) {
        for (uint32_t n = 0; n < node_count; n++) {
            if (views[n].id == (uint32_t)nodes[i]) {
                esk_node_set_add(set, views[n].id);
            }
        }
    }
    if (count > 0 && set->count == (uint32_t)count) {
        return ESKI_ACCEPTED;
    }
    return eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_REPLICA_ASSIGNMENT,
                                "a partition's replicas must be nodes of this cluster, each once");
}

uint32_t eski_node_count(const struct esk_kafka_call *call) {
    struct esk_node_view views[ESK_NODES_MAX];
    return esk_broker_nodes(call->broker, views);
}

int32_t eski_topic_operations(const struct esk_kafka_call *call, struct esk_slice topic,
                              bool is_asked) {
    return is_asked && topic.data != nullptr && esk_caller_may_describe(call->caller, topic)
               ? esk_caller_operations(call->caller, ESK_RESOURCE_TOPIC, topic, false)
               : INT32_MIN;
}

int32_t eski_cluster_operations(const struct esk_kafka_call *call, bool is_asked) {
    if (!is_asked) {
        return INT32_MIN;
    }
    return esk_authorize_cluster(call->caller, ESK_ACL_DESCRIBE, nullptr) == ESK_OK
               ? esk_caller_operations(call->caller, ESK_RESOURCE_CLUSTER, esk_slice(nullptr, 0),
                                       false)
               : 0;
}
