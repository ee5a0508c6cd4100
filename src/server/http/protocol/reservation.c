/* SPDX-License-Identifier: Apache-2.0 */
/* Memory reservations for large bodies. A body over ESK_JSON_LOOP_BYTES_MAX is reserved whole
 * before it is read, and the client is not read from until the reservation is granted. The parser's
 * memory is reserved once the body has arrived. If either reservation times out, the response is
 * 503, and the rest of the body is read and discarded so that the client receives it. A chunked
 * body has no known size, so it reserves the largest allowed size. */
#include "server/http/protocol/reservation_private.h"

#include "model/limits.h"

/* The most of a chunked body that is accepted without a reservation. */
#define CHUNKED_BYTES_FREE 16384

bool eski_reservation_is_needed(const struct esk_request *request, size_t input_bytes) {
    if (request->body_reservation.is_granted) {
        return false;
    }
    return request->chunks ? request->body.size + input_bytes > CHUNKED_BYTES_FREE
                           : request->content_length > ESK_JSON_LOOP_BYTES_MAX;
}

static void leave_queue(struct esk_request *request) {
    request->shard->queued_count -= request->is_queued;
    request->is_queued = false;
}

/* Cancels the reservation unless it is already granted. */
static void give_up(struct esk_request *request, struct esk_memory_reservation *reservation) {
    if (!reservation->is_granted) {
        esk_broker_memory_unreserve(request->broker, reservation);
    }
}

void eski_reservation_cancel(struct esk_request *request) {
    leave_queue(request);
    give_up(request, &request->body_reservation);
    give_up(request, &request->parser);
}

static void on_body_reserved(struct esk_memory_reservation *reservation) {
    struct esk_request *request = ESK_CONTAINER(reservation, struct esk_request, body_reservation);
    leave_queue(request);
    request->state = ESK_REQUEST_BODY;
    request->body_started_ns = 0; /* Restart the body's timeout. */
    request->pace.since_ns = 0;
    esk_connection_set_deadline(request->connection, 0);
    esk_connection_wake(request->connection);
}

/* Reserves `bytes` for the body. Returns false if the request was queued. */
static bool reserve_body(struct esk_request *request, uint64_t bytes,
                         void (*granted)(struct esk_memory_reservation *reservation)) {
    request->body_reservation.kind = ESK_MEMORY_BODY;
    request->body_reservation.bytes = bytes;
    request->body_reservation.granted = granted;
    if (esk_broker_memory_reserve(request->broker, &request->body_reservation)) {
        return true;
    }
    request->is_queued = true;
    request->shard->queued_count++;
    request->state = ESK_REQUEST_RESERVING_BODY;
    esk_connection_want_input(request->connection, false);
    esk_connection_set_deadline(request->connection, request->shard->http->options.body_ms);
    return false;
}

bool eski_reserve_body(struct esk_request *request) {
    uint64_t most = eski_body_bytes_max(request);
    uint64_t bytes = (request->chunks ? most : request->content_length) + ESK_JSON_PADDING;
    /* Include the decompressed size now, because the holder of a body reservation must not wait for
     * another. */
    if (request->coding) {
        bytes += most + ESK_JSON_PADDING;
    }
    return reserve_body(request, bytes, on_body_reserved);
}

static void on_decompress_reserved(struct esk_memory_reservation *reservation) {
    struct esk_request *request = ESK_CONTAINER(reservation, struct esk_request, body_reservation);
    leave_queue(request);
    esk_connection_set_deadline(request->connection, 0);
    request->granted(request);
}

void eski_reserve_decompressed(struct esk_request *request,
                               void (*granted)(struct esk_request *request)) {
    request->granted = granted;
    uint64_t bytes = eski_body_bytes_max(request) + ESK_JSON_PADDING;
    if (request->body_reservation.is_granted ||
        reserve_body(request, bytes, on_decompress_reserved)) {
        granted(request);
    }
}

static void on_parser(struct esk_memory_reservation *reservation) {
    struct esk_request *request = ESK_CONTAINER(reservation, struct esk_request, parser);
    esk_connection_set_deadline(request->connection, 0);
    request->granted(request);
}

void eski_reserve_parser(struct esk_request *request, uint64_t bytes,
                         void (*granted)(struct esk_request *request)) {
    request->granted = granted;
    request->parser.kind = ESK_MEMORY_PARSER;
    request->parser.bytes = bytes;
    request->parser.granted = on_parser;
    if (esk_broker_memory_reserve(request->broker, &request->parser)) {
        granted(request);
        return;
    }
    request->state = ESK_REQUEST_RESERVING_PARSER;
    esk_connection_set_deadline(request->connection, request->shard->http->options.body_ms);
}

void eski_reservation_release(struct esk_request *request) {
    leave_queue(request);
    esk_broker_memory_unreserve(request->broker, &request->parser);
    esk_broker_memory_unreserve(request->broker, &request->body_reservation);
}
