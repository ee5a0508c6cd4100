/* SPDX-License-Identifier: Apache-2.0 */
/* Reports the messages of a capture to a visitor, one connection at a time. */
#include "atlas/capture.h"
#include "atlas/exchange_private.h"

#include <arpa/inet.h>
#include <stdarg.h>
#include <stdio.h>

#define RELEASE_BYTES (16U << 20)
#define EFFORT_BYTES_MIN (4U << 20)
#define TLS_HEAD_BYTES 5
#define TLS_RECORD_BYTES_MAX (16384 + 2048)
#define API_VERSIONS_KEY 18
#define PRODUCE_KEY 0 /* Responses can look like Produce requests; see eski_exchange_classify. */

void eski_capture_note(const struct eski_capture *c, bool problem, const char *format, ...) {
    char text[240];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    c->visitor->note(c->visitor->context, text, problem);
}

void eski_capture_read(struct eski_capture *c, uint64_t bytes) {
    c->read_bytes += bytes;
    if (c->read_bytes < RELEASE_BYTES)
        return;
    c->read_bytes = 0;
    if (c->visitor->release != nullptr)
        c->visitor->release(c->visitor->context);
}

bool eski_request_named(const uint8_t *frame, struct esk_atlas_input *input) {
    int16_t key = (int16_t)esk_load_u16(frame + ESKI_FRAME_SIZE_BYTES);
    input->version = (int16_t)esk_load_u16(frame + ESKI_FRAME_SIZE_BYTES + 2);
    input->message = esk_kafka_message_find(ESK_KAFKA_REQUEST, key, input->version);
    return input->message != nullptr;
}

/* --- Reporting a request and its response --- */

static void show(struct eski_capture *c, struct eski_stream *stream,
                 const struct eski_captured_frame *frame, struct esk_atlas_input *input) {
    char title[80];
    if (frame->captured < frame->size) {
        esk_atlas_input_title(input, title, sizeof(title));
        eski_capture_note(c, true, "%s, correlation id %d: only %u of its %u bytes were captured",
                          title, (int)frame->correlation_id, frame->captured, frame->size);
        return;
    }
    if (frame->size > ESK_CAPTURE_FRAME_BYTES_MAX) {
        eski_capture_note(c, true, "a frame of %u bytes is skipped, because the limit is %u",
                          frame->size, ESK_CAPTURE_FRAME_BYTES_MAX);
        return;
    }
    c->frame.size = 0;
    eski_stream_copy(stream, c->file.data, frame->position, esk_buffer_grow(&c->frame, frame->size),
                     frame->size);
    c->frame.size = frame->size;
    eski_capture_read(c, frame->size);
    input->bytes = esk_buffer_slice(&c->frame);
    esk_atlas_input_resolve_version(input);
    c->visitor->message(c->visitor->context, input);
}

static void report_unknown(const struct eski_capture *c, int key, int version, int correlation_id) {
    eski_capture_note(c, true, "a request of unknown API key %d, version %d, correlation id %d",
                      key, version, correlation_id);
}

static void report_token(const struct eski_capture *c, const char *who, uint32_t frame_size) {
    eski_capture_note(c, false, "SASL token of the %s, %u bytes", who,
                      frame_size - ESKI_FRAME_SIZE_BYTES);
}

static void show_pair(struct eski_capture *c, struct eski_stream *client,
                      struct eski_stream *server, const struct eski_pair *pair) {
    const struct eski_captured_frame *request = &pair->request;
    struct esk_atlas_input input = {.version = request->version};
    if (request->is_token) {
        report_token(c, "client", request->size);
        if (pair->is_answered)
            report_token(c, "server", pair->response.size);
        return;
    }
    input.message = esk_kafka_message_find(ESK_KAFKA_REQUEST, request->api_key, request->version);
    if (input.message == nullptr)
        report_unknown(c, request->api_key, request->version, request->correlation_id);
    else
        show(c, client, request, &input);
    input.message = esk_kafka_message_find(ESK_KAFKA_RESPONSE, request->api_key, request->version);
    if (input.message == nullptr && request->api_key == API_VERSIONS_KEY) {
        /* A server that does not know the request's version responds in version 0. */
        input.version = 0;
        input.message = esk_kafka_message_find(ESK_KAFKA_RESPONSE, API_VERSIONS_KEY, 0);
    }
    if (pair->is_answered && input.message != nullptr)
        show(c, server, &pair->response, &input);
}

/* --- Reporting one TCP connection --- */

static void put_address(char *text, size_t size, const uint8_t *key, unsigned side) {
    char address[INET6_ADDRSTRLEN] = "?";
    inet_ntop(key[0] == 4 ? AF_INET : AF_INET6, key + 1 + side * 16, address, sizeof(address));
    snprintf(text, size, key[0] == 4 ? "%s:%u" : "[%s]:%u", address,
             esk_load_u16(key + 33 + side * 2));
}

/* Returns the index of the client's stream. Without a SYN, the client is the side that sends
 * requests or, if that is unclear, the side with the higher port. */
static unsigned client_of(struct eski_capture *c, struct eski_connection *connection) {
    struct eski_stream *streams = connection->streams;
    if (connection->client >= 0)
        return (unsigned)connection->client;
    enum eski_stream_role a = eski_exchange_classify(c, &streams[0]);
    enum eski_stream_role b = eski_exchange_classify(c, &streams[1]);
    bool both_sent = streams[0].pieces.size > 0 && streams[1].pieces.size > 0;
    if ((a == ESKI_REQUESTS) != (b == ESKI_REQUESTS))
        return b == ESKI_REQUESTS;
    if (a != b && both_sent)
        return b == ESKI_MAYBE_REQUESTS;
    return esk_load_u16(connection->key + 33) < esk_load_u16(connection->key + 35);
}

static bool is_encrypted(const struct eski_capture *c, struct eski_stream *stream) {
    uint8_t head[TLS_HEAD_BYTES];
    if (eski_stream_run_end(stream, stream->begin) < stream->begin + sizeof(head))
        return false;
    eski_stream_copy(stream, c->file.data, stream->begin, head, sizeof(head));
    return head[0] >= 0x14 && head[0] <= 0x17 && head[1] == 3 && head[2] <= 4 &&
           esk_load_u16(head + 3) <= TLS_RECORD_BYTES_MAX;
}

static void show_connection(struct eski_capture *c, struct eski_connection *connection) {
    char from[64];
    char to[64];
    eski_stream_sort(&connection->streams[0]);
    eski_stream_sort(&connection->streams[1]);
    unsigned client = client_of(c, connection);
    put_address(from, sizeof(from), connection->key, client);
    put_address(to, sizeof(to), connection->key, !client);
    eski_capture_note(c, false, "connection %s -> %s", from, to);
    if (is_encrypted(c, &connection->streams[0]) || is_encrypted(c, &connection->streams[1]))
        eski_capture_note(c, true, "it is encrypted (TLS): nothing in it can be read");
    else
        eski_exchange_each(c, &connection->streams[client], &connection->streams[!client],
                           show_pair);
}

/* --- Reading a whole capture --- */

struct packets {
    struct eski_capture *capture;
    struct eski_connections connections;
    struct esk_buffer notes; /* NUL-terminated notes, which are reported at the end. */
    const uint8_t *at;       /* How far the file has been read. */
};

static void on_segment(void *context, const struct eski_tcp_segment *segment) {
    struct packets *packets = context;
    eski_connections_add(&packets->connections, segment);
    eski_capture_read(packets->capture, (uint64_t)(segment->payload.data - packets->at));
    packets->at = segment->payload.data;
}

static void on_note(void *context, const char *text) {
    struct packets *packets = context;
    esk_buffer_append(&packets->notes, text, strlen(text) + 1);
}

bool esk_capture_is(struct esk_slice bytes) {
    return eski_packets_are(bytes);
}

void esk_capture_walk(struct esk_slice bytes, const struct esk_capture_visitor *visitor) {
    struct eski_capture c = {
        .visitor = visitor, .file = bytes, .effort_left = EFFORT_BYTES_MIN + 4 * bytes.size};
    struct packets packets = {.capture = &c, .at = bytes.data};
    struct eski_packet_visitor each = {&packets, on_segment, on_note};
    esk_buffer_init(&c.frame);
    esk_buffer_init(&packets.notes);
    eski_connections_init(&packets.connections, bytes.data);
    eski_packets_each(bytes, &each);
    struct esk_link *link;
    while ((link = esk_list_first(&packets.connections.order)) != nullptr) {
        struct eski_connection *connection = ESK_CONTAINER(link, struct eski_connection, link);
        if (connection->streams[0].pieces.size + connection->streams[1].pieces.size > 0)
            show_connection(&c, connection);
        eski_connection_destroy(connection);
    }
    for (size_t at = 0; at < packets.notes.size;) {
        const char *text = (const char *)packets.notes.data + at;
        eski_capture_note(&c, true, "%s", text);
        at += strlen(text) + 1;
    }
    eski_connections_fini(&packets.connections);
    eski_pairs_fini(&c.pairs);
    esk_buffer_fini(&packets.notes);
    esk_buffer_fini(&c.frame);
}

static void append_payload(void *context, const struct eski_tcp_segment *segment) {
    esk_buffer_append(context, segment->payload.data, segment->payload.size);
}

static void ignore_note(void *context, const char *text) {
    (void)context, (void)text;
}

void esk_capture_payload(struct esk_buffer *capture) {
    struct esk_buffer payload;
    esk_buffer_init(&payload);
    struct eski_packet_visitor visitor = {&payload, append_payload, ignore_note};
    eski_packets_each(esk_buffer_slice(capture), &visitor);
    esk_buffer_fini(capture);
    *capture = payload;
}

void esk_capture_requests(struct esk_slice bytes, const struct esk_capture_visitor *visitor) {
    struct eski_capture c = {.visitor = visitor};
    bool tokens = false; /* Raw SASL tokens may follow instead of requests. */
    size_t at = 0;
    while (bytes.size - at >= ESKI_FRAME_SIZE_BYTES + ESKI_REQUEST_HEAD_BYTES ||
           (tokens && bytes.size - at >= ESKI_FRAME_SIZE_BYTES)) {
        struct esk_atlas_input input = {.message = nullptr};
        const uint8_t *frame = bytes.data + at;
        size_t left = bytes.size - at;
        int32_t size = (int32_t)esk_load_u32(frame);
        bool has_head = left >= ESKI_FRAME_SIZE_BYTES + ESKI_REQUEST_HEAD_BYTES;
        if (!has_head || !eski_request_named(frame, &input)) {
            if (tokens && size >= 0 && (size_t)size <= left - ESKI_FRAME_SIZE_BYTES) {
                report_token(&c, "client", (uint32_t)size + ESKI_FRAME_SIZE_BYTES);
                at += (size_t)size + ESKI_FRAME_SIZE_BYTES;
                continue;
            }
            if (!has_head)
                break;
            report_unknown(&c, (int16_t)esk_load_u16(frame + 4), (int16_t)esk_load_u16(frame + 6),
                           (int32_t)esk_load_u32(frame + 8));
            return;
        }
        /* If the size field is implausible, pass on all remaining bytes, so that the decoder
         * reports the wrong size. */
        bool whole = size >= ESKI_REQUEST_HEAD_BYTES && (size_t)size <= left - 4;
        input.bytes = esk_slice(frame, whole ? (size_t)size + 4 : left);
        visitor->message(visitor->context, &input);
        if (at == 0 && input.message->api_key == PRODUCE_KEY &&
            !esk_atlas_walk(&input, nullptr, nullptr))
            eski_capture_note(&c, true,
                              "if this is a response, its name and version are needed to read it");
        tokens = input.message->api_key == ESKI_SASL_HANDSHAKE_KEY && input.version == 0;
        at += input.bytes.size;
    }
    if (at < bytes.size)
        eski_capture_note(&c, true,
                          "offset 0x%04zx: expected a request of at least 12 bytes, %zu are left",
                          at, bytes.size - at);
}
