/* SPDX-License-Identifier: Apache-2.0 */
/* Both bit sets come first, so they can be read without the times. */
#include "queues/chunk_times.h"

#include "base/assert.h"
#include "queues/window.h"

void esk_chunk_times_encode(const struct esk_chunk_times *times, uint64_t kept,
                            struct esk_buffer *out) {
    if ((times->timed & kept) == 0) {
        return;
    }
    esk_buffer_uvarint(out, times->timed & kept);
    esk_buffer_uvarint(out, times->postponed & kept);
    for (uint64_t bits = times->timed & kept; bits != 0; bits &= bits - 1) {
        const int at = __builtin_ctzll(bits);
        esk_buffer_uvarint(out, (uint64_t)times->due_ms[at]);
        if (times->postponed >> at & 1) {
            esk_buffer_u8(out, times->deliveries[at]);
        }
    }
}

bool esk_chunk_times_read(struct esk_reader *reader, struct esk_chunk_times *times) {
    *times = (struct esk_chunk_times){.timed = esk_read_uvarint(reader)};
    times->postponed = esk_read_uvarint(reader);
    for (uint64_t bits = times->timed; bits != 0; bits &= bits - 1) {
        const int at = __builtin_ctzll(bits);
        times->due_ms[at] = (int64_t)esk_read_uvarint(reader);
        times->deliveries[at] = times->postponed >> at & 1 ? esk_read_u8(reader) : 0;
        if (times->due_ms[at] < 0 || times->deliveries[at] > ESK_QUEUE_DELIVERIES_MAX) {
            return false;
        }
    }
    return !reader->failed && times->timed != 0 && (times->postponed & ~times->timed) == 0;
}

static struct esk_reader reader_of(const struct esk_block *encoded) {
    return esk_reader(esk_slice(encoded->data, encoded->size));
}

void esk_chunk_times_open(const struct esk_block *encoded, struct esk_chunk_times *times) {
    if (encoded == nullptr) {
        times->timed = times->postponed = 0;
        return;
    }
    struct esk_reader reader = reader_of(encoded);
    const bool is_valid = esk_chunk_times_read(&reader, times);
    ESK_ASSERT(is_valid);
}

uint64_t esk_chunk_times_timed(const struct esk_block *encoded) {
    if (encoded == nullptr) {
        return 0;
    }
    struct esk_reader reader = reader_of(encoded);
    return esk_read_uvarint(&reader);
}

uint64_t esk_chunk_times_postponed(const struct esk_block *encoded) {
    if (encoded == nullptr) {
        return 0;
    }
    struct esk_reader reader = reader_of(encoded);
    (void)esk_read_uvarint(&reader);
    return esk_read_uvarint(&reader);
}
