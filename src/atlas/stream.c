/* SPDX-License-Identifier: Apache-2.0 */
/* Reassembles TCP streams from segments that may be late, duplicated, overlapping or missing. A
 * segment with the same addresses and ports starts a new connection if it is a SYN with a different
 * sequence number, follows the stream's FIN or RST, or is far from the previous bytes. */
#include "atlas/stream_private.h"

#include "base/min_max.h"

#include <stdlib.h>
#include <string.h>

/* The low bits of place_and_size hold a piece's size, and the high bits its file offset. */
#define SIZE_BITS 20
#define PIECE_BYTES_MAX ((1U << SIZE_BITS) - 1)
/* A larger jump in TCP sequence numbers is taken to be a new connection, not a gap. */
#define FAR_BYTES (1 << 28)

struct piece {
    uint64_t position;
    uint64_t place_and_size;
};

static uint64_t size_of(const struct piece *piece) {
    return piece->place_and_size & PIECE_BYTES_MAX;
}

static uint64_t end_of(const struct piece *piece) {
    return piece->position + size_of(piece);
}

static uint64_t file_position_of(const struct piece *piece) {
    return piece->place_and_size >> SIZE_BITS;
}

/* --- Assigning TCP segments to connections --- */

void eski_connections_init(struct eski_connections *connections, const uint8_t *file) {
    connections->file = file;
    esk_map_init(&connections->by_key);
    esk_list_init(&connections->order);
}

void eski_connection_destroy(struct eski_connection *connection) {
    esk_list_remove(&connection->link);
    esk_buffer_fini(&connection->streams[0].pieces);
    esk_buffer_fini(&connection->streams[1].pieces);
    free(connection);
}

void eski_connections_fini(struct eski_connections *connections) {
    while (!esk_list_empty(&connections->order))
        eski_connection_destroy(
            ESK_CONTAINER(esk_list_first(&connections->order), struct eski_connection, link));
    esk_map_fini(&connections->by_key);
}

static struct eski_connection *begin_connection(struct eski_connections *connections,
                                                const struct eski_tcp_segment *segment) {
    struct eski_connection *connection = esk_alloc_zeroed(1, sizeof(*connection));
    memcpy(connection->key, segment->key, ESKI_KEY_BYTES);
    connection->client = -1;
    esk_buffer_init(&connection->streams[0].pieces);
    esk_buffer_init(&connection->streams[1].pieces);
    esk_map_remove(&connections->by_key, esk_slice(segment->reverse, ESKI_KEY_BYTES));
    esk_map_put(&connections->by_key, esk_slice(segment->key, ESKI_KEY_BYTES), connection);
    esk_list_append(&connections->order, &connection->link);
    return connection;
}

/* Converts a sequence number, which wraps, to the stream position nearest to the latest bytes. */
static uint64_t position_of(const struct eski_stream *stream, uint32_t sequence) {
    return stream->next_position + (uint64_t)(int64_t)(int32_t)(sequence - stream->next_sequence);
}

static bool begins_another(const struct eski_connection *old, unsigned side,
                           const struct eski_tcp_segment *segment) {
    const struct eski_stream *stream = &old->streams[side];
    bool has_other = old->streams[!side].pieces.size > 0;
    uint64_t position = position_of(stream, segment->sequence + (segment->syn ? 1 : 0));
    if (!stream->is_started || (segment->syn && stream->pieces.size == 0 && !stream->has_begin))
        return segment->syn && !segment->ack && has_other;
    /* A SYN at the stream's known beginning is retransmitted or late, and starts no new
     * connection. */
    if (segment->syn)
        return position != stream->begin;
    int64_t step = (int64_t)(position - stream->next_position);
    return segment->payload.size > 0 &&
           (step > FAR_BYTES || step < -FAR_BYTES ||
            (stream->is_closed && position >= stream->closed_position));
}

static void on_syn(struct eski_stream *stream, uint32_t sequence) {
    if (stream->pieces.size == 0) {
        stream->is_started = true;
        stream->next_sequence = sequence;
        stream->next_position = stream->begin = ESKI_STREAM_BEGIN;
    }
    stream->has_begin = true;
}

static void add_piece(struct eski_stream *stream, uint64_t position, uint64_t place, size_t size) {
    stream->is_disordered |= position < stream->end;
    while (size > 0) {
        size_t part = ESK_MIN(size, PIECE_BYTES_MAX);
        struct piece piece = {position, place << SIZE_BITS | part};
        esk_buffer_append(&stream->pieces, &piece, sizeof(piece));
        position += part;
        place += part;
        size -= part;
    }
    if (position > stream->end)
        stream->end = position;
}

void eski_connections_add(struct eski_connections *connections,
                          const struct eski_tcp_segment *segment) {
    unsigned side = 0;
    struct eski_connection *connection =
        esk_map_get(&connections->by_key, esk_slice(segment->key, ESKI_KEY_BYTES));
    if (connection == nullptr) {
        connection = esk_map_get(&connections->by_key, esk_slice(segment->reverse, ESKI_KEY_BYTES));
        side = 1;
    }
    if (connection == nullptr || begins_another(connection, side, segment)) {
        connection = begin_connection(connections, segment);
        side = 0;
    }
    struct eski_stream *stream = &connection->streams[side];
    uint32_t sequence = segment->sequence + (segment->syn ? 1 : 0);
    if (segment->syn) {
        connection->client = (int)(segment->ack ? !side : side);
        on_syn(stream, sequence);
    } else if (!stream->is_started) {
        stream->is_started = true;
        stream->next_sequence = sequence;
        stream->next_position = ESKI_STREAM_BEGIN;
    }
    uint64_t position = position_of(stream, sequence);
    size_t size = segment->payload.size;
    if (segment->end && !stream->is_closed) {
        stream->is_closed = true;
        stream->closed_position = position + size;
    }
    size_t skip = stream->has_begin && position < stream->begin ? stream->begin - position : 0;
    if (size <= skip) /* The segment is empty, or is a keep-alive that repeats the previous byte. */
        return;
    if (!stream->has_begin && (stream->pieces.size == 0 || position < stream->begin))
        stream->begin = position;
    add_piece(stream, position + skip, (uint64_t)(segment->payload.data - connections->file) + skip,
              size - skip);
    if (position + size > stream->next_position) {
        stream->next_position = position + size;
        stream->next_sequence = sequence + (uint32_t)size;
    }
}

/* --- Reading a reassembled stream --- */

static int by_position(const void *left, const void *right) {
    const struct piece *a = left;
    const struct piece *b = right;
    if (a->position != b->position)
        return a->position < b->position ? -1 : 1;
    return a->place_and_size < b->place_and_size ? -1 : a->place_and_size > b->place_and_size;
}

void eski_stream_sort(struct eski_stream *stream) {
    struct piece *pieces = (struct piece *)(void *)stream->pieces.data;
    size_t count = stream->pieces.size / sizeof(struct piece);
    size_t kept = 0;
    uint64_t end = 0;
    if (!stream->is_disordered || count == 0)
        return;
    qsort(pieces, count, sizeof(pieces[0]), by_position);
    for (size_t i = 0; i < count; i++) {
        if (end_of(&pieces[i]) <= end)
            continue;
        uint64_t skip = pieces[i].position < end ? end - pieces[i].position : 0;
        end = end_of(&pieces[i]);
        pieces[kept++] = (struct piece){pieces[i].position + skip,
                                        (file_position_of(&pieces[i]) + skip) << SIZE_BITS |
                                            (size_of(&pieces[i]) - skip)};
    }
    stream->pieces.size = kept * sizeof(struct piece);
    stream->is_disordered = false;
}

/* Returns the last piece that begins at or before `position`, or the first piece if there is
 * none. */
static const struct piece *piece_at(struct eski_stream *stream, uint64_t position) {
    const struct piece *pieces = (const struct piece *)(const void *)stream->pieces.data;
    size_t count = stream->pieces.size / sizeof(struct piece);
    size_t low = stream->cursor;
    /* Search the piece that was read last and its successor first, because reads are nearly always
     * sequential. */
    size_t high = ESK_MIN(low + 2, count);
    if (pieces[low].position > position || (high < count && pieces[high].position <= position)) {
        low = 0;
        high = count;
    }
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (pieces[middle].position <= position)
            low = middle;
        else
            high = middle;
    }
    stream->cursor = low;
    return &pieces[low];
}

uint64_t eski_stream_run_end(struct eski_stream *stream, uint64_t position) {
    if (position >= stream->run_begin && position < stream->run_end)
        return stream->run_end;
    if (stream->pieces.size == 0)
        return position;
    const struct piece *piece = piece_at(stream, position);
    const struct piece *last =
        (const struct piece *)(const void *)(stream->pieces.data + stream->pieces.size) - 1;
    if (position < piece->position || position >= end_of(piece))
        return position;
    stream->run_begin = piece->position;
    while (piece < last && piece[1].position == end_of(piece))
        piece++;
    return stream->run_end = end_of(piece);
}

uint64_t eski_stream_next(struct eski_stream *stream, uint64_t position) {
    if (stream->pieces.size == 0 || position >= stream->end)
        return stream->end;
    const struct piece *piece = piece_at(stream, position);
    if (position < piece->position)
        return piece->position;
    return position < end_of(piece) ? position : piece[1].position;
}

void eski_stream_copy(struct eski_stream *stream, const uint8_t *file, uint64_t position,
                      uint8_t *out, size_t size) {
    for (const struct piece *piece = piece_at(stream, position); size > 0; piece++) {
        size_t skip = (size_t)(position - piece->position);
        size_t part = (size_t)size_of(piece) - skip;
        part = ESK_MIN(part, size);
        memcpy(out, file + file_position_of(piece) + skip, part);
        out += part;
        position += part;
        size -= part;
    }
}

bool eski_stream_is_segment(struct eski_stream *stream, uint64_t position) {
    return piece_at(stream, position)->position == position;
}

uint64_t eski_stream_file_position(struct eski_stream *stream, uint64_t position) {
    const struct piece *piece = piece_at(stream, position);
    return file_position_of(piece) + (position - piece->position);
}
