/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies stored batches. A stream buffers each header, and computes the CRC across chunks. */
#include "model/batch_cursor.h"

#include "base/hash.h"
#include "base/min_max.h"

const char *esk_batch_cursor_peek(struct esk_batch_cursor *cursor, const uint8_t *head) {
    struct esk_batch_header *header = &cursor->header;
    if (cursor->position + ESK_BATCH_HEADER_BYTES > cursor->end_position) {
        return "a truncated batch";
    }
    const char *fault =
        esk_batch_parse_stored(head, cursor->end_position - cursor->position, header);
    if (fault != nullptr) {
        return fault;
    }
    if (!cursor->allows_gaps &&
        cursor->next_offset + (uint64_t)header->last_offset_delta < cursor->wanted_offset) {
        header->base_offset = (int64_t)cursor->next_offset;
    }
    uint64_t base = (uint64_t)header->base_offset;
    bool follows = cursor->allows_gaps ? base >= cursor->next_offset : base == cursor->next_offset;
    return follows && esk_batch_end_offset(header) <= cursor->end_offset
               ? nullptr
               : "a batch with an unexpected offset";
}

void esk_batch_cursor_skip(struct esk_batch_cursor *cursor) {
    cursor->position += cursor->header.size_bytes;
    cursor->next_offset = esk_batch_end_offset(&cursor->header);
}

static const char *end_batch(struct esk_batch_cursor *cursor, bool is_crc_valid) {
    if (!is_crc_valid) {
        return "a batch whose checksum is wrong";
    }
    esk_batch_cursor_skip(cursor);
    return nullptr;
}

const char *esk_batch_cursor_take(struct esk_batch_cursor *cursor, const uint8_t *batch) {
    return end_batch(cursor, esk_batch_crc_valid(batch, &cursor->header));
}

void esk_batch_stream_feed(struct esk_batch_stream *stream, struct esk_slice chunk) {
    const struct esk_batch_header *header = &stream->cursor.header;
    while (chunk.size > 0 && stream->fault == nullptr) {
        bool is_in_head = stream->fed_bytes < ESK_BATCH_HEADER_BYTES;
        size_t size =
            (is_in_head ? ESK_BATCH_HEADER_BYTES : header->size_bytes) - stream->fed_bytes;
        size = ESK_MIN(size, chunk.size);
        if (is_in_head) {
            memcpy(stream->head + stream->fed_bytes, chunk.data, size);
        } else {
            stream->crc = esk_crc32c(stream->crc, chunk.data, size);
        }
        chunk = esk_slice(chunk.data + size, chunk.size - size);
        stream->fed_bytes += (uint32_t)size;
        if (stream->fed_bytes == ESK_BATCH_HEADER_BYTES) {
            stream->fault = esk_batch_cursor_peek(&stream->cursor, stream->head);
            stream->crc = esk_crc32c(0, stream->head + ESK_BATCH_AT_ATTRIBUTES,
                                     ESK_BATCH_HEADER_BYTES - ESK_BATCH_AT_ATTRIBUTES);
        }
        if (stream->fault == nullptr && stream->fed_bytes == header->size_bytes) {
            stream->fault = end_batch(&stream->cursor, stream->crc == header->crc);
            stream->fed_bytes = 0;
        }
    }
}
