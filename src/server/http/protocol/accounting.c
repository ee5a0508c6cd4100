/* SPDX-License-Identifier: Apache-2.0 */
/* Counts a request's records and its error in the client's account. A topic's bytes are those of
 * the JSON that carries the records. */
#include "server/http/protocol/server_private.h"

#include "broker/topics/topics.h"
#include "server/connection/account.h"

static bool writes_records(const struct esk_route *route) {
    return route != nullptr &&
           (route->operation == ESK_OPERATION_PRODUCE || route->operation == ESK_OPERATION_APPEND);
}

static bool consumes_records(const struct esk_route *route) {
    return route != nullptr &&
           (route->operation == ESK_OPERATION_CONSUME || route->operation == ESK_OPERATION_TAIL ||
            route->operation == ESK_OPERATION_GROUP_CONSUME ||
            route->operation == ESK_OPERATION_TAKE);
}

static bool browses_records(const struct esk_route *route) {
    return route->operation == ESK_OPERATION_RECORDS ||
           route->operation == ESK_OPERATION_RECORDS_MORE ||
           route->operation == ESK_OPERATION_RECORD_VALUE;
}

/* On the routes of the registry, request->topic is a subject. */
static struct esk_slice topic_of(const struct esk_request *request) {
    const struct esk_route *route = request->route;
    const char *first = route != nullptr && route->segment_count > 1 ? route->segments[0] : nullptr;
    if (first != nullptr && strcmp(first, "topics") == 0 && route->segments[1] == nullptr) {
        return request->parameters[0];
    }
    return request->group.data != nullptr ? request->topic : esk_slice("", 0);
}

void eski_account_records(struct esk_request *request, size_t piece_bytes) {
    const struct esk_route *route = request->route;
    if (route == nullptr || request->response.status != 200) {
        return;
    }
    if (writes_records(route) && !request->is_head_sent) {
        esk_connection_count_topic(request->connection, request->parameters[0],
                                   ESK_CLIENTS_PRODUCED, request->body_bytes);
    } else if (consumes_records(route) || browses_records(route)) {
        esk_connection_count_topic(request->connection, topic_of(request), ESK_CLIENTS_CONSUMED,
                                   piece_bytes);
    }
}

/* Some clients look for a group, a schema or a feature all the time, and expect not to find it. */
static bool needs_missing_thing(const struct esk_request *request, struct esk_slice topic) {
    struct esk_topic_view view;
    if (request->route == nullptr) {
        return request->content_length > 0 && !eski_path_is_registry(request->path);
    }
    return (writes_records(request->route) || consumes_records(request->route)) && topic.size > 0 &&
           !esk_broker_topic_find(request->broker, topic, &view);
}

void esk_request_count_error(struct esk_request *request, enum esk_err err, const char *text) {
    const struct esk_route *route = request->route;
    bool is_public = route != nullptr ? route->access == ESK_ACCESS_NONE
                                      : request->content_length == 0 && request->path.size > 0;
    if (is_public && err != ESK_ERR_UNAUTHENTICATED) {
        return;
    }
    bool has_user = request->caller.admin || request->caller.acls != nullptr;
    if (err == ESK_ERR_THROTTLED && has_user) {
        esk_connection_count_throttle(request->connection,
                                      (uint64_t)request->response.retry_after_s * 1000, text);
        return;
    }
    struct esk_clients_error error = esk_clients_error_of(
        err, esk_operation_names[route != nullptr ? route->operation : ESK_OPERATION_NONE], text);
    if (err != ESK_ERR_UNAUTHENTICATED) {
        error.topic = topic_of(request);
        error.group = request->group;
    }
    error.records = request->record_count;
    error.is_of_write = writes_records(route);
    if (err == ESK_ERR_NOT_FOUND) {
        error.is_transient = !needs_missing_thing(request, error.topic);
    }
    if (route != nullptr && route->operation == ESK_OPERATION_COMMIT) {
        error.is_transient &= err != ESK_ERR_CONFLICT && err != ESK_ERR_NOT_FOUND;
    }
    /* Many clients send a password only after the broker has asked for one. */
    error.is_transient |= request->is_challenged;
    /* The console has shown the error to the person who caused it. */
    error.is_transient |=
        request->is_from_console && err != ESK_ERR_UNAUTHENTICATED && err != ESK_ERR_FORBIDDEN;
    esk_connection_count_error(request->connection, &error);
}
