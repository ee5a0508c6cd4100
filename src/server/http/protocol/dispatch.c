/* SPDX-License-Identifier: Apache-2.0 */
/* Dispatches a request: routing, access checks, then the route's `read` and `run`. The shard's
 * parser handles bodies up to ESK_JSON_LOOP_BYTES_MAX in the loop. A larger body gets its own
 * parser on the helper thread. */
#include "server/http/protocol/access_private.h"
#include "server/http/protocol/browser_guard_private.h"
#include "server/http/protocol/decompress_private.h"
#include "server/http/protocol/reservation_private.h"
#include "server/http/protocol/rest_proxy_private.h"
#include "server/http/protocol/strict_private.h"

#include "base/min_max.h"
#include "broker/core/size_limits.h"
#include "broker/metadata/replica_set.h"
#include "broker/topics/topics.h"
#include "model/limits.h"
#include "model/option_defaults.h"
#include "observe/limits.h"
#include "server/connection/description.h"
#include "server/connection/listener.h"
#include "server/http/protocol/fields.h"
#include "wire/json/base64.h"
#include "wire/json/source.h"

#include <inttypes.h>

#define PARSER_BYTES_KEPT ((size_t)1024 * 1024)
#define PUBLIC_BODY_BYTES_MAX 4096
#define PARSER_FACTOR 14 /* A dedicated parser's memory for each byte of the document. */

/* --- Routing and access checks, once the head has arrived --- */

/* Returns whether the path matches no route and is not "/" or under /kafka. Only an authenticated
 * caller gets a 404 for such a path. */
static bool is_unknown_call(const struct esk_request *request) {
    static const char pages[] = "/kafka";
    size_t size = sizeof pages - 1;
    struct esk_slice path = request->path;
    bool is_page = path.size == 1 || (path.size >= size && memcmp(path.data, pages, size) == 0 &&
                                      (path.size == size || path.data[size] == '/'));
    return !request->route && !request->response.allow && !is_page;
}

/* Limits an overflow connection (accepted beyond the connection limit) to one request, which must
 * be for a public route such as a health check, for administration, metrics or the status.
 * Otherwise responds with 503 and returns false. */
static bool admit_or_refuse(struct esk_request *request) {
    if (!esk_connection_is_overflow(request->connection)) {
        return true;
    }
    request->keep_alive = false;
    const struct esk_route *route = request->route;
    if (route &&
        (route->access == ESK_ACCESS_NONE || route->access == ESK_ACCESS_ADMIN ||
         route->operation == ESK_OPERATION_METRICS || route->operation == ESK_OPERATION_STATUS)) {
        return true;
    }
    request->response.retry_after_s = 1;
    esk_respond_error_text(request, ESK_ERR_UNAVAILABLE,
                           "the broker has reached its connection limit; try again, or raise its "
                           "limit on open files (ulimit -Hn, LimitNOFILE=)");
    return false;
}

static bool is_guarded(const struct esk_request *request) {
    return request->route && request->route->access != ESK_ACCESS_NONE;
}

uint64_t eski_body_bytes_max(const struct esk_request *request) {
    const struct esk_route *route = request->route;
    uint64_t limit = request->shard->http->options.body_bytes_max;
    bool has_records = route != nullptr && (route->operation == ESK_OPERATION_PRODUCE ||
                                            route->operation == ESK_OPERATION_APPEND);
    return has_records ? limit : ESK_MIN(limit, ESK_CONTROL_BODY_BYTES_MAX);
}

/* An admin's import may carry the largest record of its topic as base64, unless the operator has
 * changed the limit for a body. */
static uint64_t content_length_max(struct esk_request *request) {
    uint64_t limit = eski_body_bytes_max(request);
    struct esk_slice query = request->query, value;
    struct esk_topic_view topic;
    if (request->content_length <= limit || limit != ESK_DEFAULT_MAX_REQUEST_BODY_BYTES ||
        request->route == nullptr || request->route->operation != ESK_OPERATION_PRODUCE ||
        !request->caller.admin || !esk_query_next_of(request, &query, "import", &value) ||
        !esk_slice_equal(value, esk_slice_text("true")) ||
        !esk_broker_topic_find(request->broker, request->parameters[0], &topic)) {
        return limit;
    }
    uint64_t other_bytes = ESK_DEFAULT_MAX_REQUEST_BODY_BYTES - ESK_DEFAULT_MAX_RECORD_BYTES;
    uint32_t record_bytes = esk_topic_record_bytes_max(request->broker, &topic.config);
    return ESK_MAX(limit, esk_base64_encoded_size(record_bytes) + other_bytes);
}

static void route_authenticated(struct esk_request *request, const struct esk_http_head *head) {
    if (is_guarded(request) || is_unknown_call(request)) {
        esk_connection_set_user(request->connection, esk_caller_name(&request->caller));
    }
    uint64_t limit = content_length_max(request);
    esk_limit_record_peak(ESK_LIMIT_REQUEST_SIZE, request->content_length, limit);
    if (request->content_length > limit) {
        request->keep_alive = false;
        esk_respond_error_text(request, ESK_ERR_TOO_LARGE,
                               "the body is over %" PRIu64 " bytes; send less%s", limit,
                               limit < request->shard->http->options.body_bytes_max
                                   ? ""
                                   : ", or raise --max-request-body-bytes");
        return;
    }
    if (is_guarded(request) && !eski_access_authorize(request)) {
        return;
    }
    if (head->is_coded && !eski_decompress_begin(request, head)) {
        return;
    }
    if (!request->route && head->expects_continue) { /* Respond without asking for the body. */
        request->keep_alive = false;
        eski_request_dispatch(request, esk_slice(nullptr, 0));
        return;
    }
    if (head->is_chunked) {
        request->chunks = esk_http_chunks_create();
    }
    if (request->unverified_host.size) {
        eski_guard_look_up_host(request);
    }
}

void eski_request_route(struct esk_request *request, const struct esk_http_head *head) {
    request->is_head = head->method == ESK_HTTP_HEAD;
    request->is_http_1_0 = head->is_http_1_0;
    request->keep_alive = head->keep_alive;
    request->expects_continue = head->expects_continue;
    request->content_length = head->content_length;
    request->is_chunked = head->is_chunked;
    request->state = ESK_REQUEST_BODY;
    request->path = esk_arena_copy(&request->arena, head->path);
    request->query = esk_arena_copy(&request->arena, head->query);
    request->route =
        eski_router_find(request->shard->http->routes, head->method, request->path,
                         request->parameters, &request->arena, &request->response.allow);
    if (request->route && request->route->operation == ESK_OPERATION_TAIL) {
        request->last_event_id =
            esk_arena_copy(&request->arena, esk_http_header_find(head, "last-event-id"));
    }
    if (request->route && request->route->operation == ESK_OPERATION_CONSOLE) {
        request->accept = esk_arena_copy(&request->arena, esk_http_header_find(head, "accept"));
    }
    if (request->route && request->route->access == ESK_ACCESS_WRITE) {
        request->proxy_encoding =
            eski_rest_proxy_encoding(esk_http_header_find(head, "content-type"));
        const struct esk_slice key = esk_http_header_find(head, "idempotency-key");
        request->idempotency_key = key.data != nullptr ? esk_arena_copy(&request->arena, key) : key;
    }
    request->accepts_gzip = request->route && request->route->operation == ESK_OPERATION_METRICS &&
                            esk_http_accepts_gzip(head);
    request->is_from_console =
        esk_slice_equal(esk_http_header_find(head, "x-requested-with"), esk_slice_text("console"));
    if (eski_path_is_registry(request->path)) {
        eski_registry_identify_client(request, head);
    }
    if (!eski_access_check_certificate(request, head)) {
        return;
    }
    if (eski_cors_begin(request, head)) {
        eski_cors_preflight(request);
        return;
    }
    bool needs_no_key = !esk_broker_auth_required(request->broker) ||
                        esk_connection_listener(request->connection)->allows_anonymous;
    if (!admit_or_refuse(request) || !eski_guard_admits_host(request, head->host, needs_no_key)) {
        return;
    }
    if (needs_no_key && !eski_guard_admits(request, head)) {
        return;
    }
    if (*request->path.data == '*') {
        eski_options_answer(request);
        return;
    }
    if ((is_guarded(request) || is_unknown_call(request)) &&
        !eski_access_authenticate(request, head)) {
        return;
    }
    route_authenticated(request, head);
}

void eski_request_route_after_login(struct esk_request *request) {
    struct esk_http_head *head = &request->shard->head;
    size_t scanned = 0;
    if (request->head_text.data == nullptr ||
        esk_http_head_parse(request->head_text, &scanned, head, &request->error) != ESK_OK) {
        eski_respond_busy(request); /* The request's arena had no room for the copy. */
        return;
    }
    route_authenticated(request, head);
}

/* --- Parsing and running the request, once the body has arrived --- */

/* Returns whether the route reports what this node's copy of the catalogue holds or lacks. The
 * exceptions describe the node's own state, which needs no leader to confirm it. */
static bool reads_catalogue(const struct esk_route *route) {
    static const bool is_about_node[ESK_OPERATION_COUNT] = {
        [ESK_OPERATION_STATUS] = true,           [ESK_OPERATION_HISTORY] = true,
        [ESK_OPERATION_METRICS] = true,          [ESK_OPERATION_WHOAMI] = true,
        [ESK_OPERATION_CLUSTER] = true,          [ESK_OPERATION_RAFT] = true,
        [ESK_OPERATION_READY_PARTITIONS] = true, [ESK_OPERATION_MAY_STOP_PARTITIONS] = true,
        [ESK_OPERATION_CONNECTION_LIST] = true,  [ESK_OPERATION_DIAGNOSTICS] = true,
        [ESK_OPERATION_LOG_LEVEL_GET] = true,    [ESK_OPERATION_TRACE] = true,
        [ESK_OPERATION_CLIENT_LIST] = true,
    };
    return (route->method == ESK_HTTP_GET || route->access == ESK_ACCESS_READ) &&
           route->access != ESK_ACCESS_NONE && !is_about_node[route->operation];
}

static void run(struct esk_request *request, enum esk_err err, const struct esk_error *error) {
    struct esk_error refusal;
    eski_request_note(request);
    /* The key may have been revoked during parsing, or the ACLs may have changed. */
    if ((err == ESK_OK || esk_caller_is_revoked(&request->caller)) &&
        eski_access_authorize_run(request, &refusal) != ESK_OK) {
        err = refusal.code;
        error = &refusal;
    }
    if (err) {
        esk_respond_error(request, err, error);
        return;
    }
    request->state = ESK_REQUEST_RUNNING;
    request->response.is_unconfirmed =
        reads_catalogue(request->route) && esk_broker_is_isolated(request->broker);
    request->route->run(request);
}

static void on_read(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    run(request, request->read_result, &request->error);
}

/* A value lies within an acknowledgement, its `records` and a record. In the body of a take, the
 * acknowledgement lies within that body and its `ack`. */
static const int job_value_depths[ESK_OPERATION_COUNT] = {[ESK_OPERATION_ACK] = 3,
                                                          [ESK_OPERATION_TAKE] = 5};

/* A worker may send the response of a take as an acknowledgement. The jobs' values in it may have
 * repeated keys or be nested too deeply for the parser, and none of them is needed. */
static enum esk_err parse_body(const struct esk_request *request,
                               struct esk_json_document *document, struct esk_slice text,
                               struct esk_json_value *body, struct esk_error *error) {
    const int depth = job_value_depths[request->route->operation];
    enum esk_err err = esk_json_document_parse(document, text, body, error);
    if (err != ESK_ERR_INVALID || depth == 0) {
        return err;
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer pruned = {0};
    esk_buffer_append(&pruned, text.data, text.size);
    memset(esk_buffer_grow(&pruned, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    esk_json_source_prune(pruned.data, pruned.size, depth);
    return esk_json_document_parse(document, esk_buffer_slice(&pruned), body, error);
}

/* Parses the body on the helper thread, touching only the request. */
static void on_helper(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, mail);
    request->document = esk_json_document_create();
    struct esk_json_value body;
    request->source = esk_buffer_slice(&request->body);
    request->read_result =
        parse_body(request, request->document, request->source, &body, &request->error);
    if (request->read_result == ESK_OK) {
        request->read_result = eski_request_read(request, &body, &request->error);
    }
    esk_buffer_fini(&request->body);
    esk_buffer_init(&request->body);
    request->mail.run = on_read;
    esk_post(&esk_broker_shard_loop(request->broker)->executor, &request->mail);
}

static void read_on_helper(struct esk_request *request) {
    request->state = ESK_REQUEST_READING;
    request->keeps_document = true;
    request->mail.run = on_helper;
    esk_request_to_helper(request, ESK_WORK_RECORDS, &request->mail);
}

static void read_here(struct esk_request *request, struct esk_slice text) {
    struct esk_json_document *document = request->shard->document;
    struct esk_json_value body;
    struct esk_error error;
    error.text[0] = '\0';
    enum esk_err err = parse_body(request, document, text, &body, &error);
    if (err == ESK_OK) {
        request->source = text;
        err = eski_request_read(request, &body, &error);
    }
    esk_json_document_trim(document, PARSER_BYTES_KEPT);
    run(request, err, &error);
}

static void run_without_body(struct esk_request *request) {
    struct esk_error error;
    error.text[0] = '\0';
    enum esk_err err = eski_request_read(request, nullptr, &error);
    run(request, err, &error);
}

static void on_permit_granted(struct esk_mail *mail) {
    struct esk_request *request = ESK_CONTAINER(mail, struct esk_request, permit.granted);
    request->cancel = nullptr;
    if (esk_connection_is_open(request->connection)) {
        run_without_body(request);
    } else {
        esk_request_destroy(request);
    }
}

/* Refuses a waiting request, so that a client that has left does not keep its connection. */
static void stop_waiting(struct esk_request *request) {
    if (!esk_permit_cancel(&request->permit)) {
        return;
    }
    struct esk_error error;
    enum esk_err err = esk_request_authorize_again(request, &error);
    if (err) {
        esk_respond_error(request, err, &error);
    } else {
        esk_limit_refuse(ESK_LIMIT_REQUEST_MEMORY);
        eski_respond_busy(request);
    }
    if (esk_connection_is_open(request->connection)) {
        esk_connection_wake(request->connection);
    }
}

/* Returns false if the request must wait for earlier requests of its route. The request keeps the
 * permit while its response is sent, because the response occupies memory until then. */
static bool acquire_permit(struct esk_request *request) {
    struct esk_semaphore *permits = esk_caller_sees_broker_metrics(&request->caller)
                                        ? request->shard->monitor_permits
                                        : request->shard->client_permits;
    request->state = ESK_REQUEST_RUNNING;
    if (esk_semaphore_acquire(&permits[request->route->operation], &request->permit,
                              on_permit_granted)) {
        return true;
    }
    request->cancel = stop_waiting;
    /* The few connections beyond the connection limit must stay free for health checks. */
    if (esk_connection_is_overflow(request->connection)) {
        stop_waiting(request);
    }
    return false;
}

static bool inject_failure(struct esk_request *request) {
#ifdef ESK_TEST_HOOKS
    const char *name = request->shard->http->options.failing_operation;
    if (name && (strcmp(name, "all") == 0 ||
                 strcmp(name, esk_operation_names[request->route->operation]) == 0)) {
        esk_respond_error_text(request, ESK_ERR_INTERNAL, "made to fail by a test: secret detail");
        return true;
    }
#endif
    (void)request;
    return false;
}

static void refuse_without_route(struct esk_request *request) {
    const char *route = eski_rest_proxy_replacement(request->path);
    const char *advice = route ? "; instead of the API of Confluent's REST Proxy, use " : "";
    route = route ? route : "";
    if (request->response.allow) {
        esk_respond_error_text(request, ESK_ERR_METHOD, "method not allowed; allowed: %s%s%s",
                               request->response.allow, advice, route);
    } else {
        request->error_resource = "path";
        esk_respond_error_text(request, ESK_ERR_NOT_FOUND, "no such path%s%s", advice, route);
    }
}

void eski_request_dispatch(struct esk_request *request, struct esk_slice body) {
    const struct esk_route *route = request->route;
    request->body_bytes = request->body_bytes > 0 ? request->body_bytes : body.size;
    if (request->refusal) {
        esk_respond_error(request, request->refusal, &request->error);
        return;
    }
    if (!route) {
        refuse_without_route(request);
        return;
    }
    if (inject_failure(request)) {
        return;
    }
    /* The body of a route without a login must be cheap to parse. */
    bool is_public = route->has_body && route->access == ESK_ACCESS_NONE;
    if (is_public && (request->coding || body.size > PUBLIC_BODY_BYTES_MAX)) {
        esk_respond_error_text(request, ESK_ERR_TOO_LARGE,
                               "this route takes an uncompressed body of at most %d bytes",
                               PUBLIC_BODY_BYTES_MAX);
        return;
    }
    const bool is_strict = eski_route_is_strict(route);
    if (!route->has_body && (body.size == 0 || !is_strict)) {
        if (route->concurrency == 0 || acquire_permit(request)) {
            run_without_body(request);
        }
        return;
    }
    if (body.size == 0 && is_strict) {
        static const char empty[sizeof "{}" + ESK_JSON_PADDING] = "{}";
        read_here(request, esk_slice_text(empty));
        return;
    }
    if (request->coding && body.size) {
        eski_decompress(request, body, eski_request_dispatch);
        return;
    }
    if (body.size > ESK_JSON_LOOP_BYTES_MAX) {
        /* A body larger than the input window was collected in the request. */
        ESK_ASSERT(body.data == request->body.data);
        eski_reserve_parser(request, body.size * PARSER_FACTOR, read_on_helper);
    } else if (esk_request_charge(request, body.size)) {
        read_here(request, body);
    }
}
