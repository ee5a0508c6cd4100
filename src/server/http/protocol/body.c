/* SPDX-License-Identifier: Apache-2.0 */
/* Collects a request's body from the connection's input, within its time and memory limits, and
 * then dispatches the request. A bad body gets an error response, after which the connection
 * closes. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "server/http/protocol/reservation_private.h"
#include "server/http/protocol/server_private.h"

/* A body that holds a memory reservation may block other bodies, so the time that it may take for
 * each ESK_REQUEST_PACE_BYTES is divided by this. */
#define HOLDERS_TIME_SHARE 3

uint32_t eski_pace_left_ms(struct esk_request_pace *pace, uint64_t now_ns, uint64_t received_bytes,
                           uint32_t window_ms) {
    if (pace->since_ns == 0 || received_bytes >= pace->bytes + ESK_REQUEST_PACE_BYTES) {
        *pace = (struct esk_request_pace){now_ns, received_bytes};
    }
    uint64_t passed_ms = (now_ns - pace->since_ns) / ESK_NS_PER_MS;
    return passed_ms < window_ms ? (uint32_t)(window_ms - passed_ms) : 1;
}

/* Returns the time left to receive the body. As for an ES01 frame, the allowance grows with the
 * bytes received. A slower body may continue while each ESK_REQUEST_PACE_BYTES arrive in time,
 * unless it holds a reservation while other requests wait for memory. */
static uint32_t time_left_ms(struct esk_request *request) {
    uint32_t body_ms = request->shard->http->options.body_ms;
    uint64_t now_ns = esk_monotonic_ns(request->shard->http->options.platform);
    bool holds_reservation = request->body_reservation.is_granted;
    if (request->body_started_ns == 0) {
        request->body_started_ns = now_ns;
    }
    uint32_t left_ms = esk_connection_receive_ms(now_ns - request->body_started_ns, body_ms,
                                                 holds_reservation, request->body.size);
    uint32_t pace_ms = eski_pace_left_ms(&request->pace, now_ns, request->body.size,
                                         body_ms / (holds_reservation ? HOLDERS_TIME_SHARE : 1));
    bool is_awaited = holds_reservation && request->shard->queued_count > 0;
    return pace_ms > left_ms && !is_awaited ? pace_ms : left_ms;
}

/* Waits for more of the body and returns false. If the input has ended, responds with an error and
 * returns true. */
static bool wait_for_body(struct esk_request *request) {
    struct esk_connection *connection = request->connection;
    if (esk_connection_input_ended(connection)) {
        request->keep_alive = false;
        esk_respond_error_text(request, ESK_ERR_INVALID, "malformed request: its body ends early");
        return true;
    }
    if (request->expects_continue) {
        request->expects_continue = false;
        esk_connection_write(connection, ESK_HTTP_CONTINUE, sizeof ESK_HTTP_CONTINUE - 1);
    }
    esk_connection_set_deadline(connection, time_left_ms(request));
    esk_connection_want_input(connection, true);
    return false;
}

static void body_is_whole(struct esk_request *request, struct esk_slice body) {
    esk_connection_want_input(request->connection, false);
    esk_connection_set_deadline(request->connection, 0);
    size_t readable = request->body.size + ESK_JSON_PADDING;
    if (request->body.capacity > readable) {
        ESK_POISON(request->body.data + readable, request->body.capacity - readable);
    }
    eski_request_dispatch(request, body);
}

/* Makes room for `more` bytes and padding. The growth is charged to the budget unless the body has
 * a reservation. If the charge fails, responds with 503 and returns false. */
static bool reserve(struct esk_request *request, size_t more) {
    struct esk_buffer *body = &request->body;
    size_t before = body->capacity;
    (void)esk_buffer_grow(body, more + ESK_JSON_PADDING);
    return body->capacity == before || request->body_reservation.is_granted ||
           esk_request_charge(request, body->capacity - before);
}

static bool collect_chunks(struct esk_request *request, struct esk_slice input) {
    struct esk_connection *connection = request->connection;
    if (!reserve(request, input.size)) {
        return true;
    }
    struct esk_error error;
    size_t consumed;
    enum esk_err err = esk_http_chunks_feed(request->chunks, input, eski_body_bytes_max(request),
                                            &request->body, &consumed, &error);
    esk_connection_consume(connection, consumed);
    if (err == ESK_ERR_AGAIN) {
        return wait_for_body(request);
    }
    if (err) {
        request->keep_alive = false;
        if (err == ESK_ERR_TOO_LARGE) {
            esk_wrap(&error, "--max-request-body-bytes");
        }
        esk_respond_error(request, err, &error);
        return true;
    }
    body_is_whole(request, esk_buffer_slice(&request->body));
    return true;
}

bool eski_body_collect(struct esk_request *request) {
    struct esk_connection *connection = request->connection;
    struct esk_slice input = esk_connection_input(connection);
    if (eski_reservation_is_needed(request, input.size) && !eski_reserve_body(request)) {
        return false;
    }
    if (request->chunks) {
        return collect_chunks(request, input);
    }
    size_t missing = request->content_length - request->body.size;
    if (request->body.size == 0 && input.size >= missing) {
        ESK_UNPOISON(input.data, input.size > 0 ? missing + ESK_JSON_PADDING : 0);
        body_is_whole(request, esk_slice(input.data, missing)); /* Parse the body in place. */
        esk_connection_consume(connection, missing);
        return true;
    }
    size_t size = ESK_MIN(input.size, missing);
    if (size) {
        if (!reserve(request, request->body_reservation.is_granted ? missing : size)) {
            return true;
        }
        esk_buffer_append(&request->body, input.data, size);
        esk_connection_consume(connection, size);
    }
    if (size < missing) {
        return wait_for_body(request);
    }
    body_is_whole(request, esk_buffer_slice(&request->body));
    return true;
}
