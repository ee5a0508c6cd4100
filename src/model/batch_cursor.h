/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies consecutive stored batches: their lengths, their offsets and their CRCs. A CRC covers
 * neither the length nor the base offset, so these are checked against the batch's neighbours. The
 * records are not examined, and a batch may have fewer records than offsets.
 *
 * The caller supplies the bytes, on any thread. A check returns nullptr or describes the fault, and
 * the cursor then stays at the damaged batch. */
#pragma once

#include "model/record_batch.h"

struct esk_batch_cursor {
    uint64_t position, end_position;  /* The bytes that remain. */
    uint64_t next_offset, end_offset; /* The offsets that these bytes may hold. */
    bool allows_gaps; /* A batch may begin above next_offset, as in a compacted segment. */
    /* The first offset that the caller will use, or 0. Without gaps, the offsets of earlier batches
     * are counted, so that a damaged base offset there does not hide the later batches. */
    uint64_t wanted_offset;
    struct esk_batch_header header; /* Output: the header that was checked last. */
};

/* Checks the header at the cursor's position, without advancing. `head` is not read if fewer than
 * ESK_BATCH_HEADER_BYTES remain. */
const char *esk_batch_cursor_peek(struct esk_batch_cursor *cursor, const uint8_t *head);
/* After a successful peek, checks the CRC of the whole batch and advances past it. */
const char *esk_batch_cursor_take(struct esk_batch_cursor *cursor, const uint8_t *batch);
/* After a successful peek, advances past the batch without checking its CRC. */
void esk_batch_cursor_skip(struct esk_batch_cursor *cursor);

/* A cursor over bytes that arrive in chunks of any size. Set `cursor`, and zero the rest. */
struct esk_batch_stream {
    struct esk_batch_cursor cursor;
    const char *fault;       /* The first fault. Input after a fault is ignored. */
    uint32_t fed_bytes, crc; /* Of the batch at the cursor's position. */
    uint8_t head[ESK_BATCH_HEADER_BYTES];
};
void esk_batch_stream_feed(struct esk_batch_stream *stream, struct esk_slice chunk);
