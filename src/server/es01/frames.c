/* SPDX-License-Identifier: Apache-2.0 */
/* Splits the input into frames. A small frame is parsed in place once it is complete. A larger
 * frame is collected in a request, and is refused as soon as its topic has arrived if the client
 * has no grant for that topic. The rest of a refused frame is skipped. */
#include "server/es01/es01_private.h"

#include "base/min_max.h"
#include "observe/limits.h"
#include "server/connection/description.h"

#include <stdio.h>

/* The most bytes allocated for a frame's payload before they arrive, and the most read from the
 * socket into it at once. */
#define COLLECT_AT_ONCE_BYTES (256 * 1024)
/* A payload of at least this size is read from the socket directly into the request's buffer. */
#define DIRECT_BYTES_MIN (32 * 1024)

void eski_es01_frames_end(struct eski_es01_client *client, uint32_t id, enum esk_err err,
                          const char *text) {
    client->is_ending = true;
    eski_es01_answer_error(client, id, 0, err, text);
}

/* Responds to a frame with an error, and destroys `request` unless it is nullptr. */
static void refuse_frame(struct eski_es01_client *client, uint32_t id, enum esk_es01_opcode opcode,
                         struct eski_es01_request *request, bool is_malformed, enum esk_err err,
                         const char *text) {
    client->is_ending |= is_malformed;
    eski_es01_answer_error(client, id, opcode, err, text);
    if (request) {
        eski_es01_request_destroy(request);
    }
}

/* --- Handling a complete frame --- */

/* Passes a compressed frame that is too large to inflate in the loop to its run_compressed handler.
 * Its last rest_bytes are not inflated yet. */
static void continue_compressed(struct eski_es01_client *client, uint32_t id,
                                enum esk_es01_opcode opcode, struct esk_slice payload,
                                size_t rest_bytes, struct eski_es01_request *request) {
    if (!request) {
        request = eski_es01_request_create(client, id, opcode);
        request->payload_bytes = (uint32_t)payload.size;
        esk_buffer_append(&request->body, payload.data, payload.size);
    }
    request->compressed =
        esk_slice(request->body.data + request->body.size - rest_bytes, rest_bytes);
    eski_es01_call(opcode)->run_compressed(request);
}

/* Authorises a frame that is not compressed. */
static enum esk_err check_topic(struct eski_es01_client *client, enum esk_es01_opcode opcode,
                                struct esk_slice payload, bool *is_malformed,
                                struct esk_error *error) {
    struct esk_slice topic = esk_slice(nullptr, 0);
    if (eski_es01_call(opcode)->has_topic && esk_es01_topic_parse(payload, &topic) != ESK_OK) {
        *is_malformed = true;
        return esk_fail(error, ESK_ERR_INVALID, "topic_len goes beyond the payload");
    }
    return eski_es01_authorise(client, opcode, topic, error);
}

static void whole(struct eski_es01_client *client, uint32_t id, enum esk_es01_opcode opcode,
                  struct esk_slice payload, struct eski_es01_request *request) {
    const struct eski_es01_call *call = eski_es01_call(opcode);
    struct esk_error error;
    bool is_malformed = false;
    client->partial_since_ns = 0;
    esk_connection_note_request(client->connection, call->name);
    if (!client->gzip || payload.size == 0) {
        if (check_topic(client, opcode, payload, &is_malformed, &error) != ESK_OK) {
            refuse_frame(client, id, opcode, request, is_malformed, error.code, error.text);
            return;
        }
        call->run(client, id, opcode, payload, request);
        return;
    }
    struct esk_slice rest = payload;
    switch (eski_es01_inflate(client, opcode, &rest, &is_malformed, &error)) {
    case ESKI_ES01_INFLATED_REFUSED:
        refuse_frame(client, id, opcode, request, is_malformed, error.code, error.text);
        return;
    case ESKI_ES01_INFLATED_PART:
        continue_compressed(client, id, opcode, payload, rest.size, request);
        return;
    case ESKI_ES01_INFLATED:
        call->run(client, id, opcode,
                  opcode == ESK_ES01_PING ? payload : esk_buffer_slice(&client->shard->inflated),
                  request);
        return;
    }
}

/* --- Collecting a frame that arrives in pieces --- */

static void record_partial(struct eski_es01_client *client, uint64_t bytes) {
    if (client->partial_since_ns == 0) {
        client->partial_since_ns = esk_loop_now_ns(client->shard->loop);
    }
    client->partial_bytes = bytes;
}

static bool skip(struct eski_es01_client *client) {
    size_t size = esk_connection_input(client->connection).size;
    size = ESK_MIN(size, client->skip_bytes);
    esk_connection_consume(client->connection, size);
    client->skip_bytes -= size;
    if (client->skip_bytes == 0) {
        client->partial_since_ns = 0;
    }
    return size > 0;
}

/* Detaches and returns the request being collected, and stops direct reads into its buffer. */
static struct eski_es01_request *take_incoming(struct eski_es01_client *client) {
    struct eski_es01_request *request = client->incoming;
    client->incoming = nullptr;
    request->body.size += esk_connection_read_count(client->connection);
    esk_connection_read_into(client->connection, nullptr, 0);
    return request;
}

void eski_es01_frames_refuse(struct eski_es01_client *client, enum esk_err err, const char *text) {
    struct eski_es01_request *request = take_incoming(client);
    client->skip_bytes = request->payload_bytes - request->body.size;
    refuse_frame(client, request->id, request->opcode, request, false, err, text);
}

/* Makes room for `more` payload bytes. The buffer doubles, up to the frame's size, and the growth
 * is charged to the memory budget. If the budget is exhausted, refuses the frame and returns
 * false. */
static bool reserve(struct eski_es01_client *client, struct eski_es01_request *request,
                    size_t more) {
    struct esk_buffer *body = &request->body;
    if (body->capacity - body->size >= more) {
        return true;
    }
    size_t capacity = ESK_MAX(body->capacity * 2, COLLECT_AT_ONCE_BYTES);
    capacity = ESK_MAX(capacity, body->size + more);
    capacity = ESK_MIN(capacity, request->payload_bytes);
    size_t before = body->capacity;
    body->data = esk_realloc(body->data, capacity);
    body->capacity = capacity;
    if (request->reservation.is_granted || eski_es01_request_charge(request, capacity - before)) {
        return true;
    }
    struct esk_error error;
    enum esk_err err = eski_es01_out_of_memory(&error);
    eski_es01_frames_refuse(client, err, error.text);
    return false;
}

/* Directs further reads into the buffer of a large, partly received frame. Returns false if the
 * frame was refused for lack of memory. */
static bool read_rest(struct eski_es01_client *client, struct eski_es01_request *request) {
    struct esk_buffer *body = &request->body;
    if (request->payload_bytes < DIRECT_BYTES_MIN || body->size == 0) {
        return true;
    }
    if (!reserve(client, request, 1)) {
        return false;
    }
    size_t room = body->capacity - body->size;
    esk_connection_read_into(client->connection, body->data + body->size,
                             ESK_MIN(room, COLLECT_AT_ONCE_BYTES));
    return true;
}

/* Authorises an incomplete frame as soon as its topic has arrived, so that a forbidden frame is not
 * buffered. Returns false if the frame was refused. */
static bool check_beginning(struct eski_es01_client *client, struct eski_es01_request *request) {
    if (request->is_authorised || !eski_es01_call(request->opcode)->has_topic) {
        return true;
    }
    struct esk_slice topic;
    struct esk_error error;
    enum esk_err err =
        eski_es01_peek_topic(client, esk_buffer_slice(&request->body), &topic, &error);
    if (err == ESK_OK) {
        err = eski_es01_authorise(client, request->opcode, topic, &error);
        if (err != ESK_OK) {
            eski_es01_frames_refuse(client, err, error.text);
            return false;
        }
    }
    /* Invalid gzip is reported when the frame is complete. */
    request->is_authorised = err != ESK_ERR_AGAIN;
    return true;
}

/* Moves payload bytes from the input to the request. Returns false if more input is needed. */
static bool collect(struct eski_es01_client *client) {
    struct eski_es01_request *request = client->incoming;
    struct esk_slice input = esk_connection_input(client->connection);
    size_t direct = esk_connection_read_count(client->connection);
    request->body.size += direct;
    size_t missing = request->payload_bytes - request->body.size;
    size_t size = ESK_MIN(input.size, missing);
    if (size) {
        if (!reserve(client, request, size)) {
            return true;
        }
        esk_buffer_append(&request->body, input.data, size);
        esk_connection_consume(client->connection, size);
    }
    if (size < missing) {
        if ((size || direct) && !check_beginning(client, request)) {
            return true; /* The frame was refused; continue with the input after it. */
        }
        return !read_rest(client, request);
    }
    (void)take_incoming(client);
    whole(client, request->id, request->opcode, esk_buffer_slice(&request->body), request);
    return true;
}

/* --- starting a frame --- */

static void on_granted(struct esk_memory_reservation *reservation) {
    struct eski_es01_request *request =
        ESK_CONTAINER(reservation, struct eski_es01_request, reservation);
    struct eski_es01_client *client = request->client;
    request->state = ESKI_ES01_COLLECTING;
    /* Restart the frame's timeout. */
    client->partial_since_ns = esk_loop_now_ns(request->shard->loop);
    eski_es01_client_wake(client);
}

/* Reserves memory for a large frame. Returns false if reading must wait for the reservation. */
static bool reservation(struct eski_es01_request *request) {
    if (request->payload_bytes <= ESKI_ES01_UNRESERVED_BYTES_MAX) {
        return true;
    }
    request->reservation.kind = ESK_MEMORY_BODY;
    request->reservation.bytes = request->payload_bytes;
    request->reservation.granted = on_granted;
    if (esk_broker_memory_reserve(request->shard->broker, &request->reservation)) {
        return true;
    }
    request->state = ESKI_ES01_RESERVING;
    return false;
}

/* Begins the frame at the front of the input. Returns false if more input is needed. */
static bool begin_frame(struct eski_es01_client *client) {
    struct esk_connection *connection = client->connection;
    struct esk_slice input = esk_connection_input(connection);
    if (input.size == 0) {
        client->partial_since_ns = 0;
        return false;
    }
    struct esk_es01_frame frame;
    struct esk_error error;
    uint64_t length_max = esk_es01_length_max(client->shard->es01->options.body_bytes_max);
    enum esk_err err = esk_es01_frame_parse(input, length_max, &frame, &error);
    if (err == ESK_ERR_AGAIN) {
        record_partial(client, 0);
        return false;
    }
    if (err != ESK_OK) {
        eski_es01_frames_end(client, frame.request_id, err, error.text);
        return true;
    }
    size_t payload_bytes = esk_es01_payload_bytes(&frame);
    size_t there = input.size - ESK_ES01_FRAME_HEAD_BYTES;
    esk_limit_record_peak(ESK_LIMIT_REQUEST_SIZE, payload_bytes,
                          client->shard->es01->options.body_bytes_max);
    if (there >= payload_bytes || payload_bytes > ESKI_ES01_SMALL_BYTES) {
        /* Count each frame once: a small frame is parsed again until it is complete. */
        (void)esk_connection_count_request(connection);
    }
    if (!eski_es01_call(frame.opcode)->run) {
        char text[64];
        (void)snprintf(text, sizeof text, "unknown opcode 0x%02x", frame.opcode);
        esk_connection_consume(connection, ESK_ES01_FRAME_HEAD_BYTES);
        client->skip_bytes = payload_bytes;
        eski_es01_answer_error(client, frame.request_id, frame.opcode, ESK_ERR_INVALID, text);
        return true;
    }
    if (there >= payload_bytes) {
        whole(client, frame.request_id, frame.opcode,
              esk_slice(input.data + ESK_ES01_FRAME_HEAD_BYTES, payload_bytes), nullptr);
        esk_connection_consume(connection, ESK_ES01_FRAME_HEAD_BYTES + payload_bytes);
        return true;
    }
    record_partial(client, payload_bytes);
    if (payload_bytes <= ESKI_ES01_SMALL_BYTES) {
        return false; /* The frame stays in the input until it is complete. */
    }
    client->incoming = eski_es01_request_create(client, frame.request_id, frame.opcode);
    client->incoming->payload_bytes = (uint32_t)payload_bytes;
    esk_connection_consume(connection, ESK_ES01_FRAME_HEAD_BYTES);
    if (!reservation(client->incoming)) {
        return true;
    }
    return collect(client);
}

bool eski_es01_frames_may_take(const struct eski_es01_client *client) {
    const struct esk_connection *connection = client->connection;
    if (esk_connection_output_bytes(connection) >= ESK_CONNECTION_OUTPUT_BYTES_MAX) {
        return false;
    }
    if (client->incoming) {
        return client->incoming->state != ESKI_ES01_RESERVING;
    }
    return client->in_flight < ESK_CONNECTION_REQUESTS_MAX;
}

static void drop_incoming(struct eski_es01_client *client) {
    client->partial_since_ns = 0;
    if (client->incoming) {
        eski_es01_request_destroy(take_incoming(client));
    }
}

/* Skips, collects or begins the next frame. Returns false if more input is needed. */
static bool take_next(struct eski_es01_client *client) {
    if (client->skip_bytes) {
        return skip(client);
    }
    if (client->incoming) {
        return collect(client);
    }
    return begin_frame(client);
}

static bool keeps_reading(const struct eski_es01_client *client) {
    return !client->is_ending && !esk_connection_stopping(client->connection);
}

void eski_es01_frames_take(struct eski_es01_client *client) {
    struct esk_connection *connection = client->connection;
    for (unsigned taken = 0; keeps_reading(client); taken++) {
        /* Wait until requests complete, output drains or memory is granted. */
        if (!eski_es01_frames_may_take(client)) {
            if (!client->incoming) {
                client->partial_since_ns = 0;
            }
            esk_connection_want_input(connection, false);
            return;
        }
        if (taken == ESKI_ES01_FRAMES_PER_ITERATION) {
            esk_connection_wake(connection);
            return;
        }
        if (!take_next(client)) {
            client->is_ending |= esk_connection_input_ended(connection);
            break;
        }
    }
    esk_connection_want_input(connection, keeps_reading(client));
    if (!keeps_reading(client)) {
        drop_incoming(client);
    }
}
