/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes the windows of named producers, both in the trailer after a sequenced entry's batch and
 * in a partition's snapshot. docs/internals/format-journal.md and
 * docs/internals/format-data-folder.md describe the bytes, and tests/golden has examples. The terms
 * are defined in windows.h. */
#include "partition/producers/producer_state.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "partition/producers/key_window.h"
#include "partition/producers/manifest.h"
#include "partition/producers/mirrored_state.h"

#define TRAILER_BYTES 17 /* The size in version 1. */
#define LONG_TRAILER_BYTES 25
#define WINDOW_KIND 1
#define EMPTY_STAYS_KIND 3
#define HOLES_KIND 116
#define UNREAD_KIND 117
#define EMPTY_STAYS_BYTES 10 /* The kind, version and offset fields. */
#define WINDOW_HEAD_BYTES 30 /* The kind, version, id, index, next and count fields. */
#define RUN_BYTES 16
#define SEQUENCE_END (UINT64_C(1) << 63) /* One more than the highest valid sequence. */

/* Version 2 of trailers and windows is written only when version 1 cannot represent the data: when
 * a produce reaches further back than ESK_SEQUENCE_WINDOW. */
size_t eski_sequence_trailer_write(struct esk_block *block,
                                   const struct eski_sequence_trailer *trailer,
                                   uint32_t record_count) {
    ESK_ASSERT(block->capacity - block->size >= ESK_SEQUENCE_TRAILER_BYTES);
    uint8_t *at = block->data + block->size;
    uint64_t end = trailer->first + record_count;
    bool low = eski_window_begin(trailer->low, end) < eski_window_begin(trailer->first, end);
    at[0] = low ? 2 : 1;
    esk_store_u64(at + 1, trailer->producer_id);
    esk_store_u64(at + 9, trailer->first);
    if (low) {
        esk_store_u64(at + TRAILER_BYTES, trailer->low);
    }
    return low ? LONG_TRAILER_BYTES : TRAILER_BYTES;
}

enum esk_err eski_sequence_trailer_read(struct esk_slice payload, size_t batch_bytes,
                                        uint32_t record_count,
                                        struct eski_sequence_trailer *trailer,
                                        struct esk_error *error) {
    if (payload.size <= batch_bytes) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a sequenced entry ends with its batch");
    }
    const uint8_t *at = payload.data + batch_bytes;
    uint8_t version = at[0];
    bool whole =
        payload.size - batch_bytes == (version == 1 ? TRAILER_BYTES : (size_t)LONG_TRAILER_BYTES);
    if (version != 1 && version != 2) {
        return esk_fail(error, ESK_ERR_VERSION,
                        "a sequenced entry has version %u; this program knows versions 1 and 2",
                        version);
    }
    trailer->producer_id = whole ? esk_load_u64(at + 1) : 0;
    trailer->first = whole ? esk_load_u64(at + 9) : 0;
    trailer->low = whole && version == 2 ? esk_load_u64(at + TRAILER_BYTES) : trailer->first;
    if (!whole || record_count == 0 || trailer->first > SEQUENCE_END - record_count ||
        trailer->low > trailer->first) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a sequenced entry's last %zu bytes are malformed",
                        payload.size - batch_bytes);
    }
    return ESK_OK;
}

/* --- Encoding and decoding windows in a snapshot --- */

/* Encodes only the applied sequences that are within the producer's window. */
void eski_window_encode(struct esk_buffer *buffer, const struct eski_producer *producer) {
    if (!producer->applied || producer->forgotten) {
        return;
    }
    uint64_t end = producer->applied_next;
    uint64_t low = eski_window_begin(producer->applied_low, end);
    const struct eski_sequence_run *runs = producer->runs + producer->head;
    uint32_t from = 0;
    while (from + 1 < producer->count && runs[from + 1].sequence <= low) {
        from++;
    }
    uint32_t to = from;
    while (to < producer->count && runs[to].sequence < end) {
        to++;
    }
    esk_buffer_u32(buffer, WINDOW_HEAD_BYTES + (to - from) * RUN_BYTES);
    esk_buffer_u8(buffer, WINDOW_KIND);
    esk_buffer_u8(buffer, end - low > ESK_SEQUENCE_WINDOW ? 2 : 1);
    esk_buffer_u64(buffer, producer->id);
    esk_buffer_u64(buffer, producer->applied_index);
    esk_buffer_u64(buffer, end);
    esk_buffer_u32(buffer, to - from);
    for (uint32_t i = from; i < to; i++) {
        uint64_t sequence = ESK_MAX(runs[i].sequence, low);
        esk_buffer_u64(buffer, sequence);
        esk_buffer_u64(buffer, runs[i].offset + (sequence - runs[i].sequence));
    }
}

static void offsets_encode(uint8_t kind, const struct esk_offset_set *offsets,
                           struct esk_buffer *buffer) {
    const size_t start = buffer->size;
    if (offsets->count > 0) {
        esk_buffer_u32(buffer, 0);
        esk_buffer_u8(buffer, kind);
        esk_buffer_u8(buffer, 1);
        esk_offset_set_encode(offsets, buffer);
        esk_store_u32(buffer->data + start, (uint32_t)(buffer->size - start - 4));
    }
}

void eski_producers_begin_snapshot(struct eski_producers *producers, struct esk_buffer *buffer) {
    producers->cursor = producers->list.next;
    producers->state_cursor = producers->states.next;
    eski_keys_begin_snapshot(producers);
    eski_transactions_encode(&producers->transactions, buffer);
    eski_manifest_encode(producers, buffer);
    eski_mirrored_encode(producers->copy, buffer);
    offsets_encode(HOLES_KIND, &producers->holes, buffer);
    offsets_encode(UNREAD_KIND, &producers->transactions.unread, buffer);
    if (producers->empty_stays_from != UINT64_MAX) {
        esk_buffer_u32(buffer, EMPTY_STAYS_BYTES);
        esk_buffer_u8(buffer, EMPTY_STAYS_KIND);
        esk_buffer_u8(buffer, 1);
        esk_buffer_u64(buffer, producers->empty_stays_from);
    }
}

bool eski_producers_encode(struct eski_producers *producers, struct esk_buffer *buffer,
                           size_t size) {
    while (producers->cursor != nullptr) {
        if (producers->cursor == &producers->list) {
            producers->cursor = nullptr;
        } else if (buffer->size >= size) {
            return false;
        } else {
            const struct eski_producer *producer =
                ESK_CONTAINER(producers->cursor, struct eski_producer, link);
            producers->cursor = producers->cursor->next;
            eski_window_encode(buffer, producer);
        }
    }
    return eski_keys_encode(producers, buffer, size) &&
           eski_producer_state_encode(producers, buffer, size);
}

static enum esk_err malformed(struct esk_error *error, uint64_t id) {
    return esk_fail(error, ESK_ERR_CORRUPT, "the window of producer %llu is malformed",
                    (unsigned long long)id);
}

static enum esk_err window_decode(struct eski_producers *producers, struct esk_slice bytes,
                                  struct esk_error *error) {
    struct esk_reader reader = esk_reader(bytes);
    uint8_t kind = esk_read_u8(&reader);
    uint8_t version = esk_read_u8(&reader);
    if (!reader.failed && (kind != WINDOW_KIND || version < 1 || version > 2)) {
        return esk_fail(error, ESK_ERR_VERSION,
                        "a snapshot has kind %u, version %u, which is unknown; a newer release may "
                        "have written it",
                        kind, version);
    }
    uint64_t id = esk_read_u64(&reader);
    uint64_t index = esk_read_u64(&reader);
    uint64_t end = esk_read_u64(&reader);
    uint32_t count = esk_read_u32(&reader);
    uint64_t length_max = version == 1 ? ESK_SEQUENCE_WINDOW : SEQUENCE_END;
    if (reader.failed || count == 0 || count > length_max || end == 0 || end > SEQUENCE_END ||
        esk_reader_left(&reader) != count * (size_t)RUN_BYTES ||
        eski_producer_find(producers, id) != nullptr) {
        return malformed(error, id);
    }
    struct eski_producer *producer = eski_producer_obtain(producers, id);
    struct eski_sequence_run run = {esk_read_u64(&reader), esk_read_u64(&reader)};
    uint64_t low = run.sequence;
    bool fits = low < end && end - low <= length_max;
    for (uint32_t i = 0; i < count && fits; i++) {
        struct eski_sequence_run next = {end, 0};
        if (i + 1 < count) {
            next.sequence = esk_read_u64(&reader);
            next.offset = esk_read_u64(&reader);
        }
        fits = run.sequence < next.sequence && next.sequence <= end && run.offset <= INT64_MAX;
        if (fits) {
            eski_producer_accept(producer, run.sequence, next.sequence - run.sequence, run.offset);
        }
        run = next;
    }
    producer->applied = true;
    producer->applied_next = producer->next;
    producer->applied_low = producer->low = low;
    producer->applied_index = index;
    if (index > producers->applied_index) {
        producers->applied_index = index;
    }
    return fits ? ESK_OK : malformed(error, id);
}

static enum esk_err part_decode(struct eski_producers *producers, struct esk_slice bytes,
                                struct esk_error *error) {
    bool is_first_version = bytes.size >= 2 && bytes.data[1] == 1;
    if (is_first_version && bytes.data[0] == ESKI_PRODUCER_STATE_KIND) {
        return eski_producer_state_decode(producers, bytes, error);
    }
    if (is_first_version && bytes.data[0] == ESKI_TRANSACTIONS_KIND) {
        enum esk_err err = eski_transactions_decode(&producers->transactions, bytes, error);
        eski_producers_count_aborted(producers);
        if (producers->transactions.index > producers->applied_index) {
            producers->applied_index = producers->transactions.index;
        }
        return err;
    }
    if (bytes.size >= 2 && bytes.data[0] == ESKI_MANIFEST_KIND && bytes.data[1] >= 1 &&
        bytes.data[1] <= ESKI_MANIFEST_VERSION_MAX) {
        return eski_manifest_decode(producers, bytes, error);
    }
    if (is_first_version && bytes.data[0] == ESKI_KEYS_KIND) {
        return eski_keys_decode(producers, bytes, error);
    }
    if (is_first_version && bytes.data[0] == ESKI_COPY_KIND) {
        return eski_mirrored_decode(producers, bytes, error);
    }
    if (is_first_version && (bytes.data[0] == HOLES_KIND || bytes.data[0] == UNREAD_KIND)) {
        struct esk_offset_set *offsets =
            bytes.data[0] == HOLES_KIND ? &producers->holes : &producers->transactions.unread;
        return esk_offset_set_decode(esk_slice(bytes.data + 2, bytes.size - 2), offsets)
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_CORRUPT, "its ranges of offsets are malformed");
    }
    if (!is_first_version || bytes.data[0] != EMPTY_STAYS_KIND) {
        return window_decode(producers, bytes, error);
    }
    if (bytes.size != EMPTY_STAYS_BYTES) {
        return esk_fail(error, ESK_ERR_CORRUPT, "its flag for empty values is malformed");
    }
    producers->empty_stays_from = esk_load_u64(bytes.data + 2);
    return ESK_OK;
}

enum esk_err eski_producers_decode(struct eski_producers *producers, struct esk_slice payload,
                                   struct esk_error *error) {
    struct esk_reader reader = esk_reader(payload);
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_reader_left(&reader) > 0) {
        struct esk_slice window = esk_read_bytes(&reader, esk_read_u32(&reader));
        err = reader.failed
                  ? esk_fail(error, ESK_ERR_CORRUPT, "it ends within a producer's sequence window")
                  : part_decode(producers, window, error);
    }
    return err;
}
