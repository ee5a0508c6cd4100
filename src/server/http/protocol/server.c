/* SPDX-License-Identifier: Apache-2.0 */
/* The HTTP callbacks for the connection layer. A connection serves one request at a time. Pipelined
 * requests wait in its input, so responses stay in order. The connection's data is nullptr between
 * requests, &head_mark while a head is incomplete, and otherwise the request.
 *
 * If a client disconnects while the broker executes its request, the request completes and the
 * response is discarded. Only a long poll and a wait for a permit are cancelled early. */
#include "server/http/protocol/access_private.h"
#include "server/http/protocol/reservation_private.h"

#include "model/limits.h"
#include "model/option_defaults.h"
#include "platform/read_memory.h"
#include "server/connection/description.h"

#include <stdlib.h>

#define HEAD_MS_DEFAULT 10000
#define BODY_MS_DEFAULT 30000
#define IDLE_MS_DEFAULT 75000
/* How long a connection accepted beyond the connection limit (an overflow connection) may take to
 * send its first byte. Health checks send at once. */
#define OVERFLOW_MS 250
/* The most pipelined requests served on one connection in a loop iteration. */
#define REQUESTS_PER_ITERATION 16

#define PLAIN_ANSWER                                                                               \
    "{\"error\":\"this port speaks TLS: use https\",\"code\":\"INVALID\",\"maybe_written\":false}"
#define PLAIN_HEAD                                                                                 \
    "HTTP/1.1 400 Bad Request\r\nContent-Type: application/json\r\nContent-Length: 82\r\n"         \
    "Connection: close\r\n"
static const char answer_without_tls[] = PLAIN_HEAD "\r\n" PLAIN_ANSWER;
/* Used when CORS origins are configured. The request is not parsed, so any origin is allowed. */
static const char answer_to_pages_without_tls[] =
    PLAIN_HEAD "Access-Control-Allow-Origin: *\r\n\r\n" PLAIN_ANSWER;
static_assert(sizeof PLAIN_ANSWER - 1 == 82, "the Content-Length above");

static char head_mark; /* Its address is the connection's data while a head is incomplete. */

static struct eski_http_shard *shard_of(const struct esk_connection *connection) {
    struct esk_http *http = esk_connection_protocol(connection)->context;
    return &http->shards[esk_connection_shard(connection)];
}

static struct esk_request *request_of(const struct esk_connection *connection) {
    void *data = esk_connection_data(connection);
    return data == &head_mark ? nullptr : data;
}

static const struct esk_http_options *options_of(const struct esk_connection *connection) {
    return &shard_of(connection)->http->options;
}

/* --- Reading a request's head --- */

/* Responds with an error when there is no valid request, and closes the connection. */
static void refuse_and_close(struct esk_connection *connection, enum esk_err err,
                             const char *text) {
    struct esk_request *request = eski_request_create(shard_of(connection), connection);
    esk_connection_set_data(connection, request);
    request->state = ESK_REQUEST_RUNNING;
    request->keep_alive = false;
    eski_cors_scan(request, esk_connection_input(connection));
    esk_respond_error_text(request, err, "%s", text);
}

/* Returns how long the client may be idle. */
static uint32_t idle_ms(const struct esk_connection *connection) {
    /* Few connections are accepted beyond the connection limit, so their timeout is short. */
    bool is_overflow = esk_connection_is_overflow(connection);
    return is_overflow ? OVERFLOW_MS : options_of(connection)->idle_ms;
}

/* Waits for a new request or, if has_begun, for the rest of its head. */
static void wait_for_head(struct esk_connection *connection, bool has_begun) {
    if (esk_connection_input_ended(connection) || esk_connection_stopping(connection)) {
        esk_connection_finish(connection);
        return;
    }
    esk_connection_want_input(connection, true);
    void *data = has_begun ? &head_mark : nullptr;
    if (!has_begun || esk_connection_data(connection) == nullptr) {
        const struct esk_http_options *options = options_of(connection);
        esk_connection_set_deadline(connection, has_begun ? options->head_ms : idle_ms(connection));
    }
    esk_connection_set_data(connection, data);
}

/* A Kafka request begins with its small size, its API key and its version. It need not contain the
 * end of a line, for which the parser would wait. */
static bool begins_kafka_request(struct esk_slice input) {
    return input.size >= 8 && input.data[0] == 0 && esk_load_u32(input.data) >= 8 &&
           input.data[4] == 0 && input.data[6] == 0;
}

/* Begins the next request if its head is complete. Returns false if more input is needed. */
static bool begin_request(struct esk_connection *connection) {
    struct eski_http_shard *shard = shard_of(connection);
    struct esk_slice input = esk_connection_input(connection);
    if (input.size == 0) {
        const bool has_begun = false;
        wait_for_head(connection, has_begun);
        return false;
    }
    struct esk_error error;
    size_t scanned = 0; /* Rescanning at most 64 KiB is cheaper than storing the position. */
    enum esk_err err = esk_http_head_parse(input, &scanned, &shard->head, &error);
    if (err != ESK_OK && begins_kafka_request(input)) {
        err = esk_fail(&error, ESK_ERR_INVALID,
                       "the client speaks Kafka's protocol, but this listener expects HTTP");
    }
    if (err == ESK_ERR_AGAIN) {
        const bool has_begun = true;
        wait_for_head(connection, has_begun);
        return false;
    }
    esk_connection_want_input(connection, false);
    esk_connection_set_deadline(connection, 0);
    if (err) {
        refuse_and_close(connection, err, error.text);
        return true;
    }
    esk_connection_consume(connection, shard->head.size);
    struct esk_request *request = eski_request_create(shard, connection);
    esk_connection_set_data(connection, request);
    if (esk_connection_count_request(connection)) {
        esk_connection_set_software(connection, esk_http_header_find(&shard->head, "user-agent"));
    }
    eski_request_route(request, &shard->head);
    if (request->is_logging_in) {
        request->head_text =
            esk_arena_copy(&request->arena, esk_slice(input.data, shard->head.size));
    }
    return true;
}

/* --- Serving a connection --- */

static void leave(struct esk_request *request) {
    if (request->cancel) {
        void (*cancel)(struct esk_request *) = request->cancel;
        request->cancel = nullptr;
        cancel(request);
    }
}

static void leave_if_ending(struct esk_request *request) {
    if (esk_connection_input_ending(request->connection) ||
        esk_connection_stopping(request->connection) ||
        esk_request_authorize_again(request, nullptr) != ESK_OK) {
        leave(request);
    }
}

/* Beside a spill file, a response goes on only until it has released its read memory. */
static bool is_output_full(const struct esk_request *request) {
    if (esk_connection_has_spill(request->connection) &&
        (request->read_memory == nullptr || !esk_reservation_is_held(request->read_memory))) {
        return true;
    }
    return esk_connection_unspilled_bytes(request->connection) >= ESK_CONNECTION_OUTPUT_BYTES_MAX;
}

/* Sends the next piece of the response. Returns true if the request is finished and the next may
 * begin at once. */
static bool send_answer(struct esk_request *request, unsigned *served) {
    struct esk_connection *connection = request->connection;
    if (esk_connection_has_spill(connection) &&
        esk_request_authorize_again(request, nullptr) != ESK_OK) {
        esk_connection_abort(connection);
        return false;
    }
    if (is_output_full(request)) {
        return false;
    }
    if (!request->is_sent) {
        request->is_sent = eski_answer_continue(request);
        if (!request->is_sent) {
            if (!request->is_waiting) {
                esk_connection_wake(connection); /* Continue after the other ready connections. */
            }
            return false;
        }
        if (is_output_full(request)) {
            return false; /* The queued output is charged to the request, so keep the request. */
        }
    }
    if (esk_connection_has_spill(connection)) {
        /* Only the records are released, so that a revocation still ends the response. */
        request->clean(request);
        request->clean = nullptr;
        esk_buffer_fini(&request->text);
        return false;
    }
    bool keep_alive = request->keep_alive;
    esk_connection_set_data(connection, nullptr);
    esk_request_destroy(request);
    if (!keep_alive) {
        esk_connection_finish(connection);
        return false;
    }
    if (++*served == REQUESTS_PER_ITERATION) {
        esk_connection_want_input(connection, true);
        esk_connection_wake(connection);
        return false;
    }
    return true;
}

static bool serve_request(struct esk_request *request, unsigned *served) {
    switch (request->state) {
    case ESK_REQUEST_BODY:
        return eski_body_collect(request);
    case ESK_REQUEST_ANSWERING:
        if (!request->is_waiting) {
            return send_answer(request, served);
        }
        leave_if_ending(request);
        return false;
    case ESK_REQUEST_RESERVING_BODY:
        if (esk_connection_stopping(request->connection)) {
            eski_respond_busy(request);
            return true;
        }
        return false;
    case ESK_REQUEST_RESERVING_PARSER:
        return false;
    case ESK_REQUEST_READING:
    case ESK_REQUEST_RUNNING:
        leave_if_ending(request);
        return false;
    }
    return false;
}

static void on_serve(struct esk_connection *connection) {
    struct eski_http_shard *shard = shard_of(connection);
    unsigned served = 0;
    shard->serving = connection;
    for (bool goes_on = true; goes_on;) {
        struct esk_request *request = request_of(connection);
        goes_on = request ? serve_request(request, &served) : begin_request(connection);
    }
    shard->serving = nullptr;
}

static void on_opened(struct esk_connection *connection) {
    esk_connection_set_deadline(connection, idle_ms(connection));
}

static void on_expired(struct esk_connection *connection) {
    if (esk_connection_data(connection) == nullptr) {
        if (esk_connection_is_overflow(connection)) {
            /* Nothing was exchanged, so close at once to make room for another overflow
             * connection. */
            esk_connection_abort(connection);
        } else {
            esk_connection_finish(connection);
        }
        return;
    }
    struct esk_request *request = request_of(connection);
    if (!request) {
        refuse_and_close(
            connection, ESK_ERR_TIMEOUT,
            "the request's headers took too long to arrive; send the headers without a pause");
    } else if (request->state == ESK_REQUEST_BODY) {
        request->keep_alive = false;
        esk_respond_error_text(request, ESK_ERR_TIMEOUT,
                               "the request's body took too long to arrive");
    } else if (request->state == ESK_REQUEST_RESERVING_BODY ||
               request->state == ESK_REQUEST_RESERVING_PARSER) {
        eski_respond_busy(request);
    }
}

/* Handles input that was lost because there was no memory to keep it. */
static void on_overloaded(struct esk_connection *connection) {
    struct esk_request *request = request_of(connection);
    if (!request) {
        refuse_and_close(connection, ESK_ERR_UNAVAILABLE,
                         "the broker's memory for requests is in use; try again");
        request = request_of(connection);
        request->response.retry_after_s = 1;
    } else if (request->state == ESK_REQUEST_RESERVING_BODY || request->state == ESK_REQUEST_BODY) {
        eski_respond_busy(request);
    } else {
        /* Pipelined requests were lost, so close after this response. */
        request->keep_alive = false;
    }
}

static void on_closed(struct esk_connection *connection) {
    struct esk_request *request = request_of(connection);
    if (!request) {
        return;
    }
    if (request->is_waiting || request->state == ESK_REQUEST_READING ||
        request->state == ESK_REQUEST_RUNNING) {
        leave(request); /* The request is destroyed when its operation completes. */
        return;
    }
    esk_request_destroy(request);
}

/* Other threads use the reservation while the request is still reading. */
static uint64_t awaited_bytes(struct esk_connection *connection) {
    const struct esk_request *request = request_of(connection);
    return request != nullptr && request->state == ESK_REQUEST_ANSWERING && !request->is_waiting &&
                   request->read_memory != nullptr
               ? esk_reservation_awaited_bytes(request->read_memory)
               : 0;
}

/* Responses without records may hold a permit or a backup that other clients wait for. */
static bool may_pause(struct esk_connection *connection) {
    const struct esk_request *request = request_of(connection);
    return request == nullptr ||
           (request->state == ESK_REQUEST_ANSWERING && request->read_memory != nullptr);
}

static void on_handshake_ended(struct esk_connection *connection, bool succeeded) {
    struct eski_http_shard *shard = shard_of(connection);
    esk_counter_add(succeeded ? &shard->handshakes_done : &shard->handshakes_failed, 1);
}

static const struct esk_protocol_ops ops = {on_opened, on_serve, on_expired, on_closed};

/* --- Creating and destroying the HTTP server --- */

void esk_http_options_init(struct esk_http_options *options) {
    *options = (struct esk_http_options){.body_bytes_max = ESK_DEFAULT_MAX_REQUEST_BODY_BYTES,
                                         .head_ms = HEAD_MS_DEFAULT,
                                         .body_ms = BODY_MS_DEFAULT,
                                         .idle_ms = IDLE_MS_DEFAULT,
                                         .hosts_path = "/etc/hosts"};
}

static void init_permits(struct eski_http_shard *shard) {
    struct esk_executor *loop = &esk_broker_shard_loop(shard->broker)->executor;
    for (size_t i = 0; i < ESK_ROUTE_COUNT; i++) {
        const struct esk_route *route = &shard->http->routes[i];
        esk_semaphore_init(&shard->monitor_permits[route->operation], loop, route->concurrency);
        esk_semaphore_init(&shard->client_permits[route->operation], loop, route->concurrency);
    }
}

struct esk_http *esk_http_create_with_routes(const struct esk_http_options *options,
                                             const struct esk_route *routes) {
    struct esk_http *http = esk_alloc_zeroed(1, sizeof *http);
    http->options = *options;
    http->routes = routes;
    for (size_t operation = 0; operation < ESK_OPERATION_COUNT; operation++) {
        if (operation != ESK_OPERATION_NONE) {
            http->needs[operation] = esk_need_find(ESK_NEED_HTTP, esk_operation_names[operation]);
        }
    }
    http->protocol.ops = &ops;
    http->protocol.context = http;
    http->protocol.overloaded = on_overloaded;
    http->protocol.awaited_bytes = awaited_bytes;
    http->protocol.may_pause = may_pause;
    http->protocol.handshake_ended = on_handshake_ended;
    http->protocol.serves_probes = true;
    http->protocol.alpn = "http/1.1";
    http->protocol.answer_without_tls =
        options->cors_origin_count ? answer_to_pages_without_tls : answer_without_tls;
    http->cors_origins =
        esk_alloc_zeroed(options->cors_origin_count + 1, sizeof *http->cors_origins);
    for (size_t i = 0; i < options->cors_origin_count; i++) {
        if (!esk_http_origin_read(esk_slice_text(options->cors_origins[i]),
                                  &http->cors_origins[i])) {
            /* An origin that cannot be parsed is zeroed, so that it matches no request. */
            http->cors_origins[i] = (struct esk_http_origin){0};
        }
    }
    http->shards = esk_alloc_zeroed(options->shard_count, sizeof *http->shards);
    for (uint32_t i = 0; i < options->shard_count; i++) {
        struct eski_http_shard *shard = &http->shards[i];
        shard->http = http;
        shard->broker = esk_broker_shard(options->broker, i);
        shard->number = i;
        shard->document = esk_json_document_create();
        esk_buffer_init(&shard->out);
        esk_buffer_init(&shard->decompressed);
        init_permits(shard);
        eski_metrics_register(shard);
    }
    return http;
}

void esk_http_destroy(struct esk_http *http) {
    for (uint32_t i = 0; i < http->options.shard_count; i++) {
        struct eski_http_shard *shard = &http->shards[i];
        while (shard->pool) {
            struct esk_request *next = shard->pool->next;
            esk_arena_fini(&shard->pool->arena);
            esk_buffer_fini(&shard->pool->text);
            free(shard->pool);
            shard->pool = next;
        }
        esk_json_document_destroy(shard->document);
        esk_buffer_fini(&shard->out);
        esk_buffer_fini(&shard->decompressed);
        esk_metrics_destroy(shard->metrics);
    }
    free(http->shards);
    free(http->cors_origins);
    free(http);
}

struct esk_protocol_server *esk_http_server_of(struct esk_http *http) {
    return &http->protocol;
}
