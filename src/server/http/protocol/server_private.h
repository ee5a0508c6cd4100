/* SPDX-License-Identifier: Apache-2.0 */
/* The state of the HTTP server and its shards, and the internal steps of a request. */
#pragma once

#include "broker/access/refusals.h"
#include "server/http/protocol/request.h"
#include "server/http/protocol/respond.h"
#include "wire/http/authority.h"
#include "wire/http/head.h"

/* A cached Host header that passed the browser guard. */
struct eski_known_host {
    uint16_t port; /* The port of the listener that accepted the Host. */
    uint8_t text[256];
    size_t size;
    uint64_t until_ns;
};

/* The Date header, formatted once a second. */
struct eski_date {
    char text[ESK_HTTP_DATE_BYTES];
    uint64_t until_ns;
};

struct eski_http_shard {
    struct esk_http *http;
    struct esk_broker_shard *broker;
    uint32_t number;
    struct esk_http_head head; /* Scratch space for the head being parsed. */
    struct esk_json_document *document;
    struct esk_buffer out;          /* Scratch space for the response piece being built. */
    struct esk_buffer decompressed; /* Scratch space for a small decompressed body. */
    uint32_t queued_count;          /* The number of requests that wait for a body reservation. */
    /* The connection whose `serve` is running, which needs no wake. */
    struct esk_connection *serving;
    struct esk_request *pool;
    uint32_t pool_count;
    /* The routes' concurrency limits. Callers that may see the broker's metrics have their own. */
    struct esk_semaphore monitor_permits[ESK_OPERATION_COUNT];
    struct esk_semaphore client_permits[ESK_OPERATION_COUNT];
    struct eski_known_host known_host;
    struct eski_date date;
    struct esk_metrics *metrics;
    struct esk_counter requests[ESK_OPERATION_COUNT];
    struct esk_counter errors[ESK_OPERATION_COUNT];
    struct esk_histogram durations[ESK_OPERATION_COUNT];
    struct esk_counter connections; /* Set on shard 0 only, by a metrics scrape. */
    struct esk_counter handshakes_done;
    struct esk_counter handshakes_failed;
    struct esk_refusals refusals;
};

struct esk_http {
    const struct esk_route *routes;
    const struct esk_need *needs[ESK_OPERATION_COUNT];
    struct esk_http_options options;
    struct esk_protocol_server protocol;
    struct eski_http_shard *shards;
    struct esk_http_origin *cors_origins; /* options.cors_origins, parsed. */
};

/* metrics.c */
void eski_metrics_register(struct eski_http_shard *shard);

/* accounting.c: counts the records of a successful request, before each piece of its response. */
void eski_account_records(struct esk_request *request, size_t piece_bytes);

/* audit.c */
/* Writes an audit log line if the answered request is an administrative action, or was
 * refused by the authorizer. */
void eski_audit(struct esk_request *request);

/* request.c */
struct esk_request *eski_request_create(struct eski_http_shard *shard,
                                        struct esk_connection *connection);

/* dispatch.c */
/* Routes the request and runs the checks that need only its head. Responds if a check fails. */
void eski_request_route(struct esk_request *request, const struct esk_http_head *head);
/* Runs the remaining checks from request->head_text, once the request's token has been accepted. */
void eski_request_route_after_login(struct esk_request *request);
/* Runs the route's `read` and then its `run`, once the body is complete. */
void eski_request_dispatch(struct esk_request *request, struct esk_slice body);

/* body.c: takes the body bytes that have arrived. Returns false if the request must wait for more
 * input or for memory. */
bool eski_body_collect(struct esk_request *request);

/* router.c: returns the matching route, or nullptr. If only the method is wrong, *allow is set to
 * the path's methods (a static or arena string). `parameters` receives the path parameters, still
 * percent-encoded. */
const struct esk_route *eski_router_find(const struct esk_route *routes,
                                         enum esk_http_method method, struct esk_slice path,
                                         struct esk_slice parameters[ESK_ROUTE_PARAMETERS_MAX],
                                         struct esk_arena *arena, const char **allow);

/* respond.c */
/* Responds with 503 for lack of memory, and closes the connection. */
void eski_respond_busy(struct esk_request *request);
/* Sends the next piece of the response. Returns true when the response is complete. */
bool eski_answer_continue(struct esk_request *request);

/* registry.c: returns whether the path's first segment belongs to the schema registry, even if no
 * route matches. */
bool eski_path_is_registry(struct esk_slice path);
/* Sets the request's is_registry_client, is_from_broker, is_from_console and accepts_all_fields. */
void eski_registry_identify_client(struct esk_request *request, const struct esk_http_head *head);

/* dispatch.c: returns the size limit for the body of a routed request. */
uint64_t eski_body_bytes_max(const struct esk_request *request);

/* Attributes the running callback to the request, in case it holds up the loop. */
void eski_request_note(const struct esk_request *request);
