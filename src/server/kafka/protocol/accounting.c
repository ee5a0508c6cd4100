/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the errors in responses, and counts them; see accounting.h. An error that many partitions
 * of a topic share counts once for the request. */
#include "server/kafka/protocol/accounting.h"

#include "broker/access/client_quotas.h"
#include "broker/report/clients/advice.h"
#include "server/connection/account.h"
#include "server/kafka/protocol/server_private.h"
#include "server/kafka/protocol/topic_lookup.h"

#include <inttypes.h>
#include <stdio.h>

#define PRODUCE_KEY 0
#define FETCH_KEY 1
#define METADATA_KEY 3
#define OFFSET_COMMIT_KEY 8
#define FIND_COORDINATOR_KEY 10
#define TXN_OFFSET_COMMIT_KEY 28
#define REFUSED_COMMITS_MAX 2 /* A rebalance explains so many refused commits in a row. */

/* --- Finding errors --- */

static void add_error(struct eski_kafka_errors *errors, const struct eski_kafka_error *error) {
    for (size_t i = 0; i < errors->count; i++) {
        struct eski_kafka_error *known = &errors->items[i];
        if (known->code == error->code && known->topic.data == error->topic.data &&
            known->topic_id == error->topic_id && known->group.data == error->group.data) {
            known->records += error->records;
            return;
        }
    }
    if (errors->count < ESKI_KAFKA_ERRORS_MAX) {
        errors->items[errors->count++] = *error;
    }
}

/* The structs around an error, from the innermost one outwards. */
struct scope {
    const struct scope *outer;
    const struct esk_kafka_layout *layout;
    const uint8_t *body;
};

static bool is_entity(const struct esk_kafka_op *op, const char *entity) {
    return op->field->entity_type != nullptr && strcmp(op->field->entity_type, entity) == 0;
}

/* Fills in what the error still lacks from the fields of the structs. */
static void describe_error(const struct scope *scope, struct eski_kafka_error *error) {
    for (; scope != nullptr; scope = scope->outer) {
        const struct esk_kafka_op *op = scope->layout->ops;
        for (; op < scope->layout->ops + scope->layout->plain_count; op++) {
            const void *member = scope->body + op->offset;
            struct esk_slice *text = nullptr;
            if (op->kind == ESK_KAFKA_STRING || op->kind == ESK_KAFKA_COMPACT_STRING) {
                text = is_entity(op, "topicName")                     ? &error->topic
                       : is_entity(op, "groupId")                     ? &error->group
                       : strcmp(op->field->name, "ErrorMessage") == 0 ? &error->text
                                                                      : nullptr;
            } else if (op->kind == ESK_KAFKA_UUID && strcmp(op->field->name, "TopicId") == 0) {
                error->topic_id = member;
            }
            if (text != nullptr && text->size == 0) {
                memcpy(text, member, sizeof *text);
            }
        }
    }
}

static void find_errors(const struct scope *scope, struct eski_kafka_errors *errors) {
    const struct esk_kafka_op *end = scope->layout->ops + scope->layout->plain_count;
    for (const struct esk_kafka_op *op = scope->layout->ops; op < end; op++) {
        const uint8_t *member = scope->body + op->offset;
        if (op->kind == ESK_KAFKA_INT16) {
            int16_t code;
            memcpy(&code, member, sizeof code);
            if (code != ESK_KAFKA_ERR_NONE && strstr(op->field->name, "ErrorCode") != nullptr) {
                struct eski_kafka_error error = {.code = code};
                describe_error(scope, &error);
                add_error(errors, &error);
            }
        } else if (op->layout != nullptr && op->kind != ESK_KAFKA_STRUCT) {
            struct esk_kafka_array array;
            memcpy(&array, member, sizeof array);
            for (int32_t i = 0; i < array.count; i++) {
                const uint8_t *item = (const uint8_t *)array.items + (size_t)i * op->stride;
                find_errors(&(struct scope){scope, op->layout, item}, errors);
            }
        }
    }
}

void eski_kafka_errors_find(const struct eski_kafka_request *request,
                            const struct esk_kafka_layout *layout, const void *response,
                            struct eski_kafka_errors *errors) {
    errors->count = 0;
    if (request->key != PRODUCE_KEY) {
        find_errors(&(struct scope){nullptr, layout, response}, errors);
    }
}

/* --- Counting errors --- */

/* Returns the group that the whole request is about, if there is one. */
static struct esk_slice group_of_request(const struct eski_kafka_request *request) {
    const struct esk_kafka_call *call = &request->call;
    struct eski_kafka_error found = {0};
    if (call->request == nullptr) {
        return found.group;
    }
    if (request->key == FIND_COORDINATOR_KEY) {
        const struct esk_kafka_find_coordinator_request *find = call->request;
        return find->key_type != 0                 ? found.group
               : find->coordinator_keys.count == 1 ? find->coordinator_keys.items[0]
                                                   : find->key;
    }
    const struct esk_kafka_message *message =
        esk_kafka_message_find(ESK_KAFKA_REQUEST, request->key, call->version);
    describe_error(
        &(struct scope){nullptr, esk_kafka_layout_of(message, call->version), call->request},
        &found);
    return found.group;
}

static bool is_commit(const struct eski_kafka_request *request) {
    return request->key == OFFSET_COMMIT_KEY || request->key == TXN_OFFSET_COMMIT_KEY;
}

/* Returns whether the same commit would be refused again, although healthy clients meet the error.
 */
static bool refuses_commit(int code) {
    return code == ESK_KAFKA_ERR_UNKNOWN_MEMBER_ID || code == ESK_KAFKA_ERR_ILLEGAL_GENERATION ||
           code == ESK_KAFKA_ERR_STALE_MEMBER_EPOCH || code == ESK_KAFKA_ERR_FENCED_MEMBER_EPOCH ||
           code == ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION ||
           code == ESK_KAFKA_ERR_GROUP_ID_NOT_FOUND;
}

/* A member recovers by joining again. A client that commits without a member id never does. */
static bool commits_keep_failing(const struct eski_kafka_request *request) {
    const struct esk_kafka_offset_commit_request *commit =
        request->key == OFFSET_COMMIT_KEY ? request->call.request : nullptr;
    return request->client->refused_commit_count > REFUSED_COMMITS_MAX ||
           (commit != nullptr && commit->member_id.size == 0);
}

static bool is_transient(const struct eski_kafka_request *request,
                         const struct esk_kafka_error *kind, struct esk_slice topic) {
    struct esk_topic_view view;
    if (is_commit(request) && refuses_commit(kind->code)) {
        return !commits_keep_failing(request);
    }
    if (kind->code == ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION) {
        /* Clients wait for a missing topic forever. Other APIs only test whether it exists. */
        bool needs_topic = request->key == PRODUCE_KEY || request->key == FETCH_KEY ||
                           request->key == METADATA_KEY;
        return !needs_topic || topic.size == 0 ||
               esk_kafka_find_topic(&request->call, topic, &view);
    }
    return (kind->code == ESK_KAFKA_ERR_UNSUPPORTED_VERSION &&
            request->key == ESKI_KAFKA_API_VERSIONS_KEY) ||
           esk_clients_error_is_transient(
               kind->name, kind->retriable && kind->code != ESK_KAFKA_ERR_CORRUPT_MESSAGE);
}

static struct esk_slice text_of(const struct eski_kafka_request *request,
                                const struct eski_kafka_error *error,
                                const struct esk_kafka_error *kind) {
    if (error->text.size > 0) {
        return error->text;
    }
    /* Most APIs have no field for a message, and the authorizer's says the most. */
    if (request->forbidden_text.size > 0 && strstr(kind->name, "AUTHORIZATION") != nullptr) {
        return request->forbidden_text;
    }
    return request->close_reason.size > 0 ? request->close_reason : esk_slice_text(kind->about);
}

void eski_kafka_errors_count(struct eski_kafka_request *request,
                             const struct eski_kafka_errors *errors) {
    struct esk_kafka_call *call = &request->call;
    if (is_commit(request) && errors->count == 0) {
        request->client->refused_commit_count = 0;
    } else if (is_commit(request)) {
        request->client->refused_commit_count += refuses_commit(errors->items[0].code);
    }
    for (size_t i = 0; i < errors->count; i++) {
        const struct eski_kafka_error *error = &errors->items[i];
        const struct esk_kafka_error *kind = esk_kafka_error_of(error->code);
        struct esk_topic_view view = {.name = error->topic};
        if (error->topic.size == 0 && error->topic_id != nullptr) {
            (void)esk_kafka_find_topic_uuid(call, error->topic_id->bytes, &view);
        }
        if (kind == nullptr) {
            kind = esk_kafka_error_of(ESK_KAFKA_ERR_UNKNOWN_SERVER_ERROR);
        }
        const struct esk_clients_error counted = {
            .kind = kind->name,
            .operation = request->client->shard->kafka->by_key[request->key]->name,
            .topic = view.name,
            .group = error->group.size > 0 ? error->group : group_of_request(request),
            .text = text_of(request, error, kind),
            .records = error->records,
            .is_of_write = request->key == PRODUCE_KEY,
            .is_transient = is_transient(request, kind, view.name),
        };
        esk_connection_count_error(call->session->connection, &counted);
        request->has_counted_error = true;
    }
}

void esk_kafka_count_refused_batches(struct esk_kafka_call *call,
                                     const struct esk_kafka_produce_response *response,
                                     uint32_t *const *record_counts) {
    struct eski_kafka_errors errors;
    errors.count = 0;
    for (int32_t t = 0; t < response->responses.count; t++) {
        const struct esk_kafka_produce_response_topic_produce_response *topic =
            &response->responses.items[t];
        for (int32_t p = 0; p < topic->partition_responses.count; p++) {
            const struct esk_kafka_produce_response_partition_produce_response *result =
                &topic->partition_responses.items[p];
            if (result->error_code != ESK_KAFKA_ERR_NONE) {
                add_error(&errors, &(struct eski_kafka_error){.code = result->error_code,
                                                              .topic = topic->name,
                                                              .topic_id = &topic->topic_id,
                                                              .text = result->error_message,
                                                              .records = record_counts[t][p]});
            }
        }
    }
    eski_kafka_errors_count(eski_kafka_request_of(call), &errors);
}

void eski_kafka_count_disconnect(struct eski_kafka_client *client, enum esk_err err,
                                 const char *operation, const char *reason) {
    const struct esk_clients_error error = esk_clients_error_of(err, operation, reason);
    esk_connection_count_error(client->session.connection, &error);
}

/* --- Counting records and throttling --- */

void esk_kafka_count_consumed(struct esk_kafka_call *call, struct esk_slice topic,
                              const struct esk_kafka_uuid *id, uint64_t bytes) {
    struct esk_topic_view view;
    view.name = topic;
    if (bytes > 0 && (topic.size > 0 || esk_kafka_find_topic_uuid(call, id->bytes, &view))) {
        esk_connection_count_topic(call->session->connection, view.name, ESK_CLIENTS_CONSUMED,
                                   bytes);
    }
}

void esk_kafka_count_fetched(struct esk_kafka_call *call,
                             const struct esk_kafka_fetch_response *response) {
    for (int32_t t = 0; t < response->responses.count; t++) {
        const struct esk_kafka_fetch_response_fetchable_topic_response *topic =
            &response->responses.items[t];
        uint64_t bytes = 0;
        for (int32_t p = 0; p < topic->partitions.count; p++) {
            bytes += topic->partitions.items[p].records.size;
        }
        esk_kafka_count_consumed(call, topic->topic, &topic->topic_id, bytes);
    }
}

void eski_kafka_count_throttle(struct esk_kafka_call *call, enum esk_quota quota,
                               uint32_t delay_ms) {
    static const char *const owners[ESK_QUOTA_MATCH_COUNT][2] = {
        [ESK_QUOTA_MATCH_NAME] = {"its user", "its client id"},
        [ESK_QUOTA_MATCH_DEFAULT] = {"the default user", "the default client id"},
        [ESK_QUOTA_MATCH_NONE] = {"", ""},
    };
    const struct esk_client_quota *found =
        esk_client_quota_find(call->broker, call->caller, call->client_id, quota);
    const char *direction = quota == ESK_QUOTA_PRODUCE ? "produce" : "consume";
    char reason[160];
    if (found == nullptr) {
        (void)snprintf(reason, sizeof reason, "it is over the %s quota of its user", direction);
    } else {
        const char *user = owners[found->entity.user_match][0];
        const char *id = owners[found->entity.client_match][1];
        (void)snprintf(reason, sizeof reason,
                       "it is over the %s quota of %s%s%s, which is %" PRIu64 " bytes per second",
                       direction, user, *user && *id ? " and " : "", id, found->rates[quota]);
    }
    esk_connection_count_throttle(call->session->connection, delay_ms, reason);
}
