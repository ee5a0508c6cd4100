/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes the state of Kafka's idempotent producers, both in the trailer after a batch in the
 * journal and in a partition's snapshot. docs/internals/format-journal.md and
 * docs/internals/format-data-folder.md describe the bytes, and tests/golden has examples. */
#include "partition/producers/producer_state.h"

#include "base/assert.h"
#include "base/mutation.h"

#define VERSION 1
#define TRAILER_BYTES 18
#define TRANSACTION_VERSION 2 /* The trailer version that adds a transaction serial. */
#define TRANSACTION_TRAILER_BYTES 26
#define WINDOW_HEAD_BYTES 57
#define BATCH_BYTES 16

static_assert(TRANSACTION_TRAILER_BYTES <= ESK_SEQUENCE_TRAILER_BYTES,
              "submitters leave room for it");

size_t eski_producer_state_trailer_write(struct esk_block *block,
                                         const struct eski_producer_state_trailer *trailer) {
    size_t size = trailer->serial > 0 ? TRANSACTION_TRAILER_BYTES : TRAILER_BYTES;
    ESK_ASSERT(block->capacity - block->size >= size);
    uint8_t *at = block->data + block->size;
    at[0] = VERSION;
    at[1] = trailer->begins_anew || trailer->commits;
    esk_store_u64(at + 2, (uint64_t)trailer->used_ms);
    esk_store_u64(at + 10, trailer->owner);
    if (trailer->serial > 0) {
        at[0] = TRANSACTION_VERSION;
        esk_store_u64(at + TRAILER_BYTES, trailer->serial);
    }
    return size;
}

enum esk_err eski_producer_state_entry_read(struct esk_slice payload, size_t batch_bytes,
                                            struct esk_batch_header *header,
                                            struct eski_producer_state_trailer *trailer,
                                            struct esk_error *error) {
    if (batch_bytes < ESK_BATCH_HEADER_BYTES || batch_bytes > payload.size ||
        esk_batch_parse_stored(payload.data, UINT32_MAX, header) != nullptr) {
        return esk_fail(error, ESK_ERR_CORRUPT, "an idempotent producer's entry has no batch");
    }
    const uint8_t *at = payload.data + batch_bytes;
    size_t size = payload.size - batch_bytes;
    bool has_serial = size > 0 && at[0] == TRANSACTION_VERSION;
    bool is_marker = has_serial && (header->attributes & ESK_BATCH_CONTROL);
    if (size > 0 && at[0] != VERSION && !has_serial) {
        return esk_fail(
            error, ESK_ERR_VERSION,
            "an idempotent producer's entry has version %u; this program knows versions 1 and 2",
            at[0]);
    }
    if (size != (has_serial ? TRANSACTION_TRAILER_BYTES : TRAILER_BYTES) || at[1] > 1 ||
        header->producer_id < 0 || (header->base_sequence < 0 && !is_marker)) {
        return esk_fail(error, ESK_ERR_CORRUPT, "an idempotent producer's entry is malformed");
    }
    *trailer = (struct eski_producer_state_trailer){
        .begins_anew = !is_marker && at[1] == 1,
        .commits = is_marker && at[1] == 1,
        .serial = has_serial ? esk_load_u64(at + TRAILER_BYTES) : 0,
        .used_ms = (int64_t)esk_load_u64(at + 2),
        .owner = esk_load_u64(at + 10),
    };
    return ESK_OK;
}

static void encode_window(struct esk_buffer *buffer, const struct eski_producer_state *window) {
    const struct eski_last_batches *last = &window->applied;
    if (last->count == 0 || ESK_MUTATED(PRODUCER_NOT_IN_SNAPSHOT)) {
        return;
    }
    esk_buffer_u32(buffer, WINDOW_HEAD_BYTES + (uint32_t)last->count * BATCH_BYTES);
    esk_buffer_u8(buffer, ESKI_PRODUCER_STATE_KIND);
    esk_buffer_u8(buffer, VERSION);
    esk_buffer_u64(buffer, window->id);
    esk_buffer_u64(buffer, window->index);
    esk_buffer_u64(buffer, window->owner);
    esk_buffer_u64(buffer, (uint64_t)window->used_ms);
    esk_buffer_u64(buffer, (uint64_t)window->timestamp_ms);
    esk_buffer_u64(buffer, UINT64_MAX); /* This field and the next are reserved. */
    esk_buffer_u32(buffer, UINT32_MAX);
    esk_buffer_u16(buffer, (uint16_t)last->epoch);
    esk_buffer_u8(buffer, last->count);
    for (uint8_t i = 0; i < last->count; i++) {
        esk_buffer_u32(buffer, (uint32_t)last->batches[i].first_sequence);
        esk_buffer_u32(buffer, (uint32_t)last->batches[i].last_sequence);
        esk_buffer_u64(buffer, last->batches[i].base_offset);
    }
}

bool eski_producer_state_encode(struct eski_producers *producers, struct esk_buffer *buffer,
                                size_t size) {
    struct esk_link *link = producers->state_cursor;
    for (; link != nullptr && link != &producers->states; link = link->next) {
        if (buffer->size >= size) {
            producers->state_cursor = link;
            return false;
        }
        encode_window(buffer, ESK_CONTAINER(link, struct eski_producer_state, in_partition));
    }
    producers->state_cursor = nullptr;
    return true;
}

static bool read_batches(struct esk_reader *reader, struct eski_last_batches *last) {
    last->epoch = (int16_t)esk_read_u16(reader);
    last->count = esk_read_u8(reader);
    bool fits = last->count > 0 && last->count <= ESKI_PRODUCER_STATE_BATCHES;
    for (uint8_t i = 0; fits && i < last->count; i++) {
        struct eski_last_batch *batch = &last->batches[i];
        batch->first_sequence = (int32_t)esk_read_u32(reader);
        batch->last_sequence = (int32_t)esk_read_u32(reader);
        batch->base_offset = esk_read_u64(reader);
        fits = batch->first_sequence >= 0 && batch->last_sequence >= 0 &&
               batch->base_offset <= INT64_MAX;
    }
    return fits && !reader->failed && esk_reader_left(reader) == 0;
}

/* A state that was used while the snapshot was being encoded appears again. The later copy wins. */
enum esk_err eski_producer_state_decode(struct eski_producers *producers, struct esk_slice bytes,
                                        struct esk_error *error) {
    struct esk_reader reader = esk_reader(bytes);
    esk_read_u16(&reader); /* Skips the kind and version. */
    struct eski_producer_state *window = eski_producer_state_use(producers, esk_read_u64(&reader));
    window->index = esk_read_u64(&reader);
    window->owner = esk_read_u64(&reader);
    window->used_ms = (int64_t)esk_read_u64(&reader);
    window->timestamp_ms = (int64_t)esk_read_u64(&reader);
    uint64_t transaction_offset = esk_read_u64(&reader);
    uint32_t coordinator_epoch = esk_read_u32(&reader);
    if (!read_batches(&reader, &window->applied)) {
        window->applied.count = 0;
        return esk_fail(error, ESK_ERR_CORRUPT, "the window of producer %llu is malformed",
                        (unsigned long long)window->id);
    }
    if (transaction_offset != UINT64_MAX || coordinator_epoch != UINT32_MAX) {
        return esk_fail(error, ESK_ERR_VERSION,
                        "the window of producer %llu has fields that this program does not know",
                        (unsigned long long)window->id);
    }
    if (window->index > producers->applied_index) {
        producers->applied_index = window->index;
    }
    eski_producer_state_loaded(window);
    return ESK_OK;
}
