/* SPDX-License-Identifier: Apache-2.0 */
/* Reassembles the TCP connections of a capture into the captured bytes of each direction. It needs
 * 16 bytes per segment; the payload stays in the file. A "run" is a range of a stream that was
 * captured without a gap. */
#pragma once

#include "atlas/packet_private.h"
#include "base/list.h"
#include "base/map.h"
#include "base/memory.h"

/* The stream position that is given to the first captured byte. It is far above 0 to leave room for
 * earlier bytes that were captured out of order. */
#define ESKI_STREAM_BEGIN (1ULL << 32)

struct eski_stream {
    bool is_started;
    bool has_begin; /* The stream's SYN was captured. */
    bool is_closed;
    bool is_disordered;
    uint32_t next_sequence;
    uint64_t next_position;
    /* The position after the SYN or, without a SYN, of the earliest captured byte. */
    uint64_t begin;
    uint64_t end;
    uint64_t closed_position;
    struct esk_buffer pieces;
    /* The index in `pieces` of the piece read last. run_begin and run_end cache the last gapless
     * run of captured bytes that was found. */
    size_t cursor;
    uint64_t run_begin;
    uint64_t run_end;
};

struct eski_connection {
    struct esk_link link;
    uint8_t key[ESKI_KEY_BYTES]; /* The key of the direction that streams[0] carries. */
    int client; /* The index of the client's stream, or -1 if no SYN was captured. */
    struct eski_stream streams[2];
};

struct eski_connections {
    const uint8_t *file;
    struct esk_map by_key; /* The latest connection for each pair of addresses and ports. */
    struct esk_link order;
};

void eski_connections_init(struct eski_connections *connections, const uint8_t *file);
void eski_connections_fini(struct eski_connections *connections);
void eski_connections_add(struct eski_connections *connections,
                          const struct eski_tcp_segment *segment);
void eski_connection_destroy(struct eski_connection *connection);

/* Sorts the stream's TCP segments and removes overlaps. Call it before reading the stream. */
void eski_stream_sort(struct eski_stream *stream);
/* Returns the position after the last byte of the gapless run of captured bytes that contains
 * `position`, or `position` itself if that byte was not captured. */
uint64_t eski_stream_run_end(struct eski_stream *stream, uint64_t position);
/* Returns the first captured position at or after `position`, or the stream's end. */
uint64_t eski_stream_next(struct eski_stream *stream, uint64_t position);
/* Copies a range of bytes, all of which must have been captured. */
void eski_stream_copy(struct eski_stream *stream, const uint8_t *file, uint64_t position,
                      uint8_t *out, size_t size);
/* Returns whether a TCP segment begins at this position, as it does for most messages. */
bool eski_stream_is_segment(struct eski_stream *stream, uint64_t position);
/* Returns a captured byte's offset in the file, which orders the bytes of both directions in
 * time. */
uint64_t eski_stream_file_position(struct eski_stream *stream, uint64_t position);
