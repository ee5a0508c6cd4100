/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the cursor over stored batches. The first four bytes choose whether gaps are allowed, the
 * end offset, the wanted offset and a chunk size. Accepted batches must ascend within the bounds,
 * and a stream must stop where the cursor stops. */
#include "fuzz.h"

#include "base/assert.h"
#include "model/batch_cursor.h"

#define CHOICE_BYTES 4

static const char *walk(struct esk_batch_cursor *cursor, const uint8_t *bytes) {
    while (cursor->position < cursor->end_position) {
        const uint8_t *batch = bytes + cursor->position;
        uint64_t due = cursor->next_offset;
        const char *fault = esk_batch_cursor_peek(cursor, batch);
        fault = fault == nullptr ? esk_batch_cursor_take(cursor, batch) : fault;
        if (fault != nullptr) {
            ESK_ASSERT(bytes + cursor->position == batch);
            return fault;
        }
        uint64_t base = esk_load_u64(batch);
        ESK_ASSERT(cursor->allows_gaps
                       ? base >= due
                       : base == due || cursor->next_offset <= cursor->wanted_offset);
        ESK_ASSERT(cursor->next_offset > due);
        ESK_ASSERT(cursor->next_offset <= cursor->end_offset);
        ESK_ASSERT(cursor->position <= cursor->end_position);
    }
    return nullptr;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < CHOICE_BYTES) {
        return 0;
    }
    struct esk_batch_cursor cursor = {.position = CHOICE_BYTES,
                                      .end_position = size,
                                      .allows_gaps = data[0] & 1,
                                      .end_offset = data[1] == 0 ? UINT64_MAX : data[1],
                                      .wanted_offset = data[2]};
    struct esk_batch_stream stream = {.cursor = cursor};
    const char *fault = walk(&cursor, data);
    for (size_t at = CHOICE_BYTES, chunk = data[3] + 1u; at < size; at += chunk) {
        esk_batch_stream_feed(&stream, esk_slice(data + at, chunk < size - at ? chunk : size - at));
    }
    ESK_ASSERT(stream.cursor.position == cursor.position);
    ESK_ASSERT(stream.cursor.next_offset == cursor.next_offset);
    /* A stream still waits for the rest of an incomplete header. */
    bool has_header = size - cursor.position >= ESK_BATCH_HEADER_BYTES;
    ESK_ASSERT((stream.fault != nullptr) == (fault != nullptr && has_header));
    return 0;
}
