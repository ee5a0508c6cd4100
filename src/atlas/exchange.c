/* SPDX-License-Identifier: Apache-2.0 */
/* Reads both streams of a connection in file order, in which a response follows its request, and
 * pairs the frames. Frames are delimited by their size fields.
 *
 * When the frame boundary is lost, the code searches for a frame that it can verify ("prove"). A
 * request is verified if it parses exactly to its last byte and is followed by another request or
 * by nothing. A response is verified if it parses as the response to a pending request, or if its
 * size leads to such a response. */
#include "atlas/exchange_private.h"

#include "base/min_max.h"

#include <string.h>

#define WINDOW_BYTES 65536
/* How many bytes of a stream are examined to determine whether it carries requests. */
#define CLASSIFIED_BYTES (1 << 20)
/* A response is still paired with a request that follows it in the capture file by up to this many
 * bytes. */
#define DISORDER_BYTES 65536
/* A pending request is reported as unanswered once more than this many later requests have
 * responses. */
#define OVERTAKEN_MAX 16
/* After the frame boundary is lost, a request above this size is searched for only at the start of
 * a TCP segment. */
#define SMALL_BYTES 1024
/* This many consecutive frames with plausible sizes verify the first as a response. */
#define ANSWERS_IN_A_ROW 3
#define REQUEST_BYTES_MIN (ESKI_FRAME_SIZE_BYTES + ESKI_REQUEST_HEAD_BYTES)

struct side {
    struct eski_stream *stream;
    const char *name;
    bool is_client;
    bool is_sure;    /* A frame is known to begin at `at`. */
    bool has_tokens; /* Raw SASL tokens may follow instead of requests. */
    /* The stream is only being examined for whether it carries requests, so frames are searched for
     * only at the starts of TCP segments. */
    bool is_classified;
    uint64_t at;
};

struct exchange {
    struct eski_capture *capture;
    struct side client;
    struct side server;
    bool has_next; /* `next` holds a request that was read ahead. */
    struct eski_captured_frame next;
    void (*show)(struct eski_capture *c, struct eski_stream *client, struct eski_stream *server,
                 const struct eski_pair *pair);
};

static void show_oldest(struct exchange *e) {
    struct eski_pair pair = eski_pairs_take(&e->capture->pairs);
    e->show(e->capture, e->client.stream, e->server.stream, &pair);
}

/* Reports all answered pairs. Called before a note, to keep the output in order. */
static void show_answered(struct exchange *e) {
    while (e->capture->pairs.answered > 0)
        show_oldest(e);
}

/* --- Verifying that a frame begins at a position --- */

static void on_warning(void *context, const struct esk_kafka_scan_node *parent,
                       const struct esk_kafka_field *field, size_t position, const char *text) {
    (void)parent, (void)field, (void)position, (void)text;
    *(bool *)context = true;
}

/* Returns whether the captured bytes parse as exactly this message, without warnings. Records are
 * not parsed. */
static bool reads_as(struct eski_capture *c, struct eski_stream *stream, uint64_t position,
                     uint32_t size, struct esk_atlas_input input) {
    bool odd = false;
    struct esk_kafka_visitor visitor = {
        .context = &odd, .opaque_records = true, .warn = on_warning};
    if (size > c->effort_left || size > ESK_CAPTURE_FRAME_BYTES_MAX)
        return false;
    c->effort_left -= size;
    c->frame.size = 0;
    eski_stream_copy(stream, c->file.data, position, esk_buffer_grow(&c->frame, size), size);
    input.bytes = esk_slice(c->frame.data, size);
    esk_atlas_input_resolve_version(&input);
    return esk_atlas_walk(&input, &visitor, nullptr) && !odd;
}

static bool read_request_head(const uint8_t *head, struct esk_atlas_input *input) {
    return (int32_t)esk_load_u32(head) >= ESKI_REQUEST_HEAD_BYTES &&
           eski_request_named(head, input);
}

static bool proves_request(struct eski_capture *c, const struct side *side, uint64_t position,
                           uint64_t run_end, const uint8_t *head) {
    struct eski_stream *stream = side->stream;
    struct esk_atlas_input input;
    struct esk_atlas_input following;
    uint8_t next[REQUEST_BYTES_MIN];
    uint32_t size = esk_load_u32(head);
    if (!read_request_head(head, &input) || size > run_end - position - ESKI_FRAME_SIZE_BYTES)
        return false;
    if ((size > SMALL_BYTES || side->is_classified) && !eski_stream_is_segment(stream, position))
        return false;
    size += ESKI_FRAME_SIZE_BYTES;
    if (!reads_as(c, stream, position, size, input))
        return false;
    if (run_end - position - size < sizeof(next) ||
        input.message->api_key == ESKI_SASL_HANDSHAKE_KEY)
        return true;
    eski_stream_copy(stream, c->file.data, position + size, next, sizeof(next));
    return read_request_head(next, &following);
}

static void read_requests(struct exchange *e, uint64_t place);

static struct esk_atlas_input answer_to(const struct eski_captured_frame *request) {
    struct esk_atlas_input input = {.version = request->version};
    input.message = esk_kafka_message_find(ESK_KAFKA_RESPONSE, request->api_key, request->version);
    return input; /* input.message is nullptr for a version newer than the definitions. */
}

static bool proves_response(struct exchange *e, uint64_t position, uint64_t run_end) {
    struct eski_capture *c = e->capture;
    struct eski_stream *stream = e->server.stream;
    bool begins_run =
        eski_stream_run_end(stream, position) == run_end && stream->run_begin == position;
    for (unsigned i = 0; i < ANSWERS_IN_A_ROW; i++) {
        uint8_t head[ESKI_FRAME_SIZE_BYTES + ESKI_RESPONSE_HEAD_BYTES];
        if (run_end - position < sizeof(head))
            return position == run_end && (i > 1 || begins_run);
        eski_stream_copy(stream, c->file.data, position, head, sizeof(head));
        uint32_t size = esk_load_u32(head);
        if (size < ESKI_RESPONSE_HEAD_BYTES || size > run_end - position - ESKI_FRAME_SIZE_BYTES)
            return false;
        size += ESKI_FRAME_SIZE_BYTES;
        read_requests(e, eski_stream_file_position(stream, position + size - 1));
        const struct eski_pair *pair =
            eski_pairs_find(&c->pairs, (int32_t)esk_load_u32(head + ESKI_FRAME_SIZE_BYTES));
        struct esk_atlas_input input = {.message = nullptr};
        if (pair != nullptr)
            input = answer_to(&pair->request);
        if (input.message != nullptr)
            return reads_as(c, stream, position, size, input);
        position += size;
    }
    return true;
}

/* --- Searching for the next frame boundary --- */

static bool proves(struct exchange *e, const struct side *side, uint64_t position, uint64_t run_end,
                   const uint8_t *head) {
    if (side->is_client)
        return proves_request(e->capture, side, position, run_end, head);
    uint32_t size = esk_load_u32(head);
    return size >= ESKI_RESPONSE_HEAD_BYTES && size <= run_end - position - ESKI_FRAME_SIZE_BYTES &&
           proves_response(e, position, run_end);
}

/* Returns the first position at or after `at` where a frame can be verified, or `limit`. */
static uint64_t search(struct exchange *e, const struct side *side, uint64_t at, uint64_t limit) {
    struct eski_stream *stream = side->stream;
    size_t head = ESKI_FRAME_SIZE_BYTES +
                  (side->is_client ? ESKI_REQUEST_HEAD_BYTES : ESKI_RESPONSE_HEAD_BYTES);
    uint8_t window[WINDOW_BYTES];
    for (at = eski_stream_next(stream, at); at < limit;) {
        uint64_t run_end = eski_stream_run_end(stream, at);
        if (run_end - at < head) {
            at = eski_stream_next(stream, run_end);
            continue;
        }
        size_t size = run_end - at < sizeof(window) ? (size_t)(run_end - at) : sizeof(window);
        eski_stream_copy(stream, e->capture->file.data, at, window, size);
        eski_capture_read(e->capture, size);
        for (size_t i = 0; i + head <= size && at + i < limit; i++)
            if (proves(e, side, at + i, run_end, window + i))
                return at + i;
        at += size - head + 1;
    }
    return limit;
}

/* Reports the skipped bytes between two frames. A single byte at the start of a capture is not
 * reported, because it is a TCP keep-alive that repeats the previous byte. */
static void report_gap(struct exchange *e, const struct side *side, uint64_t from, uint64_t to) {
    struct eski_stream *stream = side->stream;
    unsigned long long bytes = to - from;
    unsigned long long at = from - stream->begin;
    unsigned long long missing = 0;
    bool is_first = at == 0 && !stream->has_begin;
    while (from < to) {
        uint64_t next = eski_stream_next(stream, from);
        missing += ESK_MIN(next, to) - from;
        from = next < to ? eski_stream_run_end(stream, next) : to;
    }
    if (is_first && bytes == 1 && to < stream->end)
        return;
    show_answered(e);
    if (to == stream->end)
        eski_capture_note(
            e->capture, true,
            "%s's stream: no message can be recognised in the %llu bytes from byte %llu on",
            side->name, bytes, at);
    else if (missing == bytes)
        eski_capture_note(e->capture, true,
                          "%s's stream: %llu bytes from byte %llu on were not captured", side->name,
                          bytes, at);
    else if (is_first && missing == 0)
        eski_capture_note(e->capture, true,
                          "%s's stream: the capture begins inside a message, of which %llu bytes "
                          "are passed over",
                          side->name, bytes);
    else
        eski_capture_note(e->capture, true,
                          "%s's stream: %llu bytes from byte %llu on are passed over, %llu of them "
                          "were not captured",
                          side->name, bytes, at, missing);
}

/* Advances to the next verifiable frame. Returns false at the end of the stream. */
static bool find_frame(struct exchange *e, struct side *side) {
    uint64_t from = side->at;
    side->at = search(e, side, from, side->stream->end);
    side->is_sure = true;
    if (side->at > from)
        report_gap(e, side, from, side->at);
    return side->at < side->stream->end;
}

/* --- Reading the frames of one stream --- */

/* Returns whether a known request, or the response to a pending request, begins at `position`. */
static bool probe_known_head(struct exchange *e, const struct side *side, uint64_t position) {
    struct eski_stream *stream = side->stream;
    uint8_t head[REQUEST_BYTES_MIN];
    struct esk_atlas_input input;
    size_t size = side->is_client ? sizeof(head) : ESKI_FRAME_SIZE_BYTES + ESKI_RESPONSE_HEAD_BYTES;
    if (position >= stream->end || eski_stream_run_end(stream, position) < position + size)
        return false;
    eski_stream_copy(stream, e->capture->file.data, position, head, size);
    if (side->is_client)
        return read_request_head(head, &input);
    read_requests(e, eski_stream_file_position(stream, position));
    return (int32_t)esk_load_u32(head) >= ESKI_RESPONSE_HEAD_BYTES &&
           eski_pairs_find(&e->capture->pairs, (int32_t)esk_load_u32(head + 4)) != nullptr;
}

/* Returns whether the frame at side->at has a plausible size. If not, reports the error and
 * advances so that the search for a frame resumes. */
static bool accept_or_skip_frame(struct exchange *e, struct side *side, uint64_t left, size_t head,
                                 const uint8_t *start) {
    int32_t size = (int32_t)esk_load_u32(start);
    unsigned long long at = side->at - side->stream->begin;
    if (left >= ESKI_FRAME_SIZE_BYTES + head && size >= (int32_t)head &&
        ((uint64_t)size <= left - ESKI_FRAME_SIZE_BYTES || probe_known_head(e, side, side->at)))
        return true;
    show_answered(e);
    if (left < ESKI_FRAME_SIZE_BYTES + head) {
        eski_capture_note(
            e->capture, true,
            "%s's stream, byte %llu: expected a frame of at least %zu bytes, %llu are "
            "there",
            side->name, at, ESKI_FRAME_SIZE_BYTES + head, (unsigned long long)left);
        side->at += left;
    } else {
        eski_capture_note(e->capture, true,
                          "%s's stream, byte %llu: expected a frame, its size says %d, %llu bytes "
                          "follow",
                          side->name, at, (int)size,
                          (unsigned long long)(left - ESKI_FRAME_SIZE_BYTES));
        side->at++;
    }
    side->is_sure = false;
    return false;
}

/* Fills in a client frame's API key, version and correlation id. After SaslHandshake v0, frames are
 * raw SASL tokens until one parses exactly as a request. */
static void name_request(struct exchange *e, struct side *side, const uint8_t *start,
                         struct eski_captured_frame *frame) {
    struct esk_atlas_input input;
    if (side->has_tokens) {
        frame->is_token =
            frame->captured < REQUEST_BYTES_MIN || !read_request_head(start, &input) ||
            (frame->captured == frame->size &&
             !reads_as(e->capture, side->stream, frame->position, frame->size, input));
        if (frame->is_token)
            return;
        side->has_tokens = false;
    }
    frame->api_key = (int16_t)esk_load_u16(start + 4);
    frame->version = (int16_t)esk_load_u16(start + 6);
    frame->correlation_id = (int32_t)esk_load_u32(start + 8);
    side->has_tokens = frame->api_key == ESKI_SASL_HANDSHAKE_KEY && frame->version == 0;
}

/* Consumes the frame at side->at. `left` is the number of contiguous captured bytes from there. */
static void take_frame(struct exchange *e, struct side *side, uint64_t left, const uint8_t *start,
                       struct eski_captured_frame *frame) {
    uint32_t size = esk_load_u32(start) + ESKI_FRAME_SIZE_BYTES;
    *frame = (struct eski_captured_frame){.position = side->at,
                                          .size = size,
                                          .captured = left < size ? (uint32_t)left : size,
                                          .correlation_id = (int32_t)esk_load_u32(start + 4)};
    if (side->is_client)
        name_request(e, side, start, frame);
    else
        frame->is_token = size < sizeof(uint64_t);
    side->at += size;
    if (left < size)
        side->is_sure = probe_known_head(e, side, side->at);
}

static bool next_frame(struct exchange *e, struct side *side, struct eski_captured_frame *frame) {
    struct eski_stream *stream = side->stream;
    for (;;) {
        uint8_t start[REQUEST_BYTES_MIN] = {0};
        if (side->at >= stream->end || (!side->is_sure && !find_frame(e, side)))
            return false;
        uint64_t left = eski_stream_run_end(stream, side->at) - side->at;
        if (left == 0) { /* The gap begins at a frame boundary. */
            side->is_sure = false;
            continue;
        }
        eski_stream_copy(stream, e->capture->file.data, side->at, start,
                         left < sizeof(start) ? (size_t)left : sizeof(start));
        if (!side->is_client)
            read_requests(e, eski_stream_file_position(stream, side->at));
        bool tokens = side->is_client ? side->has_tokens : e->capture->pairs.tokens > 0;
        size_t head = tokens            ? 0
                      : side->is_client ? ESKI_REQUEST_HEAD_BYTES
                                        : ESKI_RESPONSE_HEAD_BYTES;
        if (accept_or_skip_frame(e, side, left, head, start)) {
            take_frame(e, side, left, start, frame);
            return true;
        }
    }
}

/* --- Pairing requests with responses --- */

/* Returns the file offset of the frame's last captured byte. */
static uint64_t file_position_of(struct eski_stream *stream,
                                 const struct eski_captured_frame *frame) {
    return eski_stream_file_position(stream, frame->position + frame->captured - 1);
}

/* Queues the requests that were captured before the file offset `place`. */
static void read_requests(struct exchange *e, uint64_t place) {
    struct eski_pairs *pairs = &e->capture->pairs;
    struct eski_stream *stream = e->client.stream;
    for (;;) {
        uint64_t at = eski_stream_next(stream, e->client.at);
        /* Stop before next_frame, so that a gap in the later bytes is not reported too early. */
        if (!e->has_next && at < stream->end && eski_stream_file_position(stream, at) >= place)
            return;
        if (!e->has_next && !next_frame(e, &e->client, &e->next))
            return;
        e->has_next = true;
        if (file_position_of(stream, &e->next) >= place)
            return;
        if (pairs->count == ESKI_PAIRS_MAX)
            show_oldest(e);
        eski_pairs_add(pairs, &e->next);
        e->has_next = false;
    }
}

static void on_response(struct exchange *e, const struct eski_captured_frame *response) {
    struct eski_pairs *pairs = &e->capture->pairs;
    uint64_t place = file_position_of(e->server.stream, response);
    read_requests(e, place);
    struct eski_pair *pair =
        response->is_token ? nullptr : eski_pairs_find(pairs, response->correlation_id);
    if (pair == nullptr)
        pair = eski_pairs_find_token(pairs);
    if (pair == nullptr) {
        read_requests(e, place + DISORDER_BYTES);
        pair = eski_pairs_find(pairs, response->correlation_id);
    }
    if (pair == nullptr) {
        show_answered(e);
        eski_capture_note(e->capture, true,
                          "a response with correlation id %d to no captured request",
                          (int)response->correlation_id);
        return;
    }
    eski_pairs_answer(pairs, pair, response);
    while (pairs->answered > OVERTAKEN_MAX ||
           (pairs->count > 0 && pairs->slots[pairs->begin].is_answered))
        show_oldest(e);
}

void eski_exchange_each(struct eski_capture *c, struct eski_stream *client,
                        struct eski_stream *server,
                        void (*show)(struct eski_capture *c, struct eski_stream *client,
                                     struct eski_stream *server, const struct eski_pair *pair)) {
    struct exchange e = {.capture = c,
                         .client = {.stream = client,
                                    .name = "client",
                                    .is_client = true,
                                    .is_sure = client->has_begin,
                                    .at = client->begin},
                         .server = {.stream = server,
                                    .name = "server",
                                    .is_sure = server->has_begin,
                                    .at = server->begin},
                         .show = show};
    struct eski_captured_frame response;
    while (next_frame(&e, &e.server, &response))
        on_response(&e, &response);
    read_requests(&e, UINT64_MAX);
    while (c->pairs.count > 0)
        show_oldest(&e);
}

enum eski_stream_role eski_exchange_classify(struct eski_capture *c, struct eski_stream *stream) {
    struct exchange e = {.capture = c};
    struct side side = {.stream = stream, .is_client = true, .is_classified = true};
    uint64_t limit = ESK_MIN(stream->begin + CLASSIFIED_BYTES, stream->end);
    uint64_t found = search(&e, &side, stream->begin, limit);
    uint8_t head[REQUEST_BYTES_MIN];
    if (found == limit)
        return ESKI_NO_REQUEST;
    eski_stream_copy(stream, c->file.data, found, head, sizeof(head));
    return esk_load_u16(head + ESKI_FRAME_SIZE_BYTES) == 0 ? ESKI_MAYBE_REQUESTS : ESKI_REQUESTS;
}
