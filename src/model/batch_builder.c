/* SPDX-License-Identifier: Apache-2.0 */
/* Builds record batches. Each record is measured first and then written once, directly into the
 * block. The block doubles when it is full, so there is no allocation per record. */
#include "model/record_batch.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "model/limits.h"

#define FIRST_BLOCK_BYTES 256

void esk_batch_builder_begin(struct esk_batch_builder *builder, int64_t timestamp_ms,
                             size_t size_hint) {
    size_hint = ESK_MAX(size_hint, FIRST_BLOCK_BYTES);
    size_hint = ESK_MIN(size_hint, ESK_BATCH_BYTES_MAX);
    *builder = (struct esk_batch_builder){
        .block = esk_block_create((uint32_t)size_hint),
        .timestamp_ms = timestamp_ms,
        .delta_ms_max = INT64_MIN,
        .producer_id = -1,
        .producer_epoch = -1,
        .base_sequence = -1,
    };
    builder->block->size = ESK_BATCH_HEADER_BYTES;
}

/* Returns the encoded size of nullable bytes, including their length prefix. */
static inline uint64_t sized_bytes_size(struct esk_slice bytes) {
    return bytes.data ? esk_uvarint_size((uint64_t)bytes.size << 1) + (uint64_t)bytes.size : 1;
}

static inline uint8_t *store_sized_bytes(uint8_t *at, struct esk_slice bytes) {
    if (!bytes.data) {
        *at++ = 1; /* The zig-zag encoding of -1. */
        return at;
    }
    at = esk_store_uvarint(at, (uint64_t)bytes.size << 1);
    memcpy(at, bytes.data, bytes.size);
    return at + bytes.size;
}

/* Returns the header's name. A name cannot be null, so a nullptr pointer means an empty name. */
static inline struct esk_slice name_of(const struct esk_record_header *header) {
    return header->name.data ? header->name : esk_slice("", 0);
}

static void make_room(struct esk_batch_builder *builder, uint64_t needed) {
    uint64_t capacity = (uint64_t)builder->block->capacity * 2;
    capacity = ESK_MAX(capacity, needed);
    capacity = ESK_MIN(capacity, ESK_BATCH_BYTES_MAX);
    builder->block = esk_block_grow(builder->block, (uint32_t)capacity);
}

enum esk_err esk_batch_builder_add(struct esk_batch_builder *builder, struct esk_slice key,
                                   struct esk_slice value, const struct esk_record_header *headers,
                                   int32_t header_count) {
    uint64_t delta = (uint64_t)(uint32_t)(builder->record_count + builder->skipped_offsets) << 1;
    uint64_t count = (uint64_t)(uint32_t)header_count << 1;
    uint64_t time = ((uint64_t)builder->delta_ms << 1) ^ (uint64_t)(builder->delta_ms >> 63);
    uint64_t size = 1 + esk_uvarint_size(time) + esk_uvarint_size(delta) + sized_bytes_size(key) +
                    sized_bytes_size(value) + esk_uvarint_size(count);
    for (int32_t i = 0; i < header_count; i++) {
        size += sized_bytes_size(name_of(&headers[i])) + sized_bytes_size(headers[i].value);
    }
    uint64_t needed = builder->block->size + esk_uvarint_size(size << 1) + size;
    if (needed > builder->block->capacity) {
        if (needed > ESK_BATCH_BYTES_MAX) {
            return ESK_ERR_TOO_LARGE;
        }
        make_room(builder, needed);
    }
    uint8_t *at = builder->block->data + builder->block->size;
    at = esk_store_uvarint(at, size << 1);
    *at++ = 0; /* attributes */
    at = esk_store_uvarint(at, time);
    at = esk_store_uvarint(at, delta);
    at = store_sized_bytes(at, key);
    at = store_sized_bytes(at, value);
    at = esk_store_uvarint(at, count);
    for (int32_t i = 0; i < header_count; i++) {
        at = store_sized_bytes(at, name_of(&headers[i]));
        at = store_sized_bytes(at, headers[i].value);
    }
    builder->block->size = (uint32_t)(at - builder->block->data);
    builder->record_count++;
    if (builder->delta_ms > builder->delta_ms_max) {
        builder->delta_ms_max = builder->delta_ms;
    }
    return ESK_OK;
}

void esk_batch_seal(uint8_t *batch, uint32_t size) {
    esk_store_u32(batch + ESK_BATCH_AT_LENGTH, size - ESK_BATCH_LENGTH_BYTES);
    esk_store_u32(batch + ESK_BATCH_AT_CRC,
                  esk_crc32c(0, batch + ESK_BATCH_AT_ATTRIBUTES, size - ESK_BATCH_AT_ATTRIBUTES));
}

void esk_batch_write_empty(uint8_t batch[ESK_BATCH_HEADER_BYTES], uint64_t offset_count) {
    memset(batch, 0, ESK_BATCH_HEADER_BYTES);
    /* The timestamps and the producer's fields are -1. */
    memset(batch + ESK_BATCH_AT_BASE_TIMESTAMP, 0xff,
           ESK_BATCH_AT_RECORD_COUNT - ESK_BATCH_AT_BASE_TIMESTAMP);
    batch[ESK_BATCH_AT_MAGIC] = ESK_BATCH_MAGIC;
    esk_store_u32(batch + ESK_BATCH_AT_LAST_DELTA, (uint32_t)(offset_count - 1));
    esk_batch_seal(batch, ESK_BATCH_HEADER_BYTES);
}

struct esk_block *esk_batch_builder_finish(struct esk_batch_builder *builder) {
    ESK_ASSERT(builder->block != nullptr);
    bool is_empty = builder->record_count == 0; /* An empty batch still takes one offset. */
    struct esk_block *block = builder->block;
    uint8_t *at = block->data;
    esk_batch_patch(at, 0, -1);
    at[ESK_BATCH_AT_MAGIC] = ESK_BATCH_MAGIC;
    esk_store_u16(at + ESK_BATCH_AT_ATTRIBUTES, 0);
    esk_store_u32(at + ESK_BATCH_AT_LAST_DELTA,
                  is_empty ? 0 : (uint32_t)(builder->record_count - 1 + builder->skipped_offsets));
    esk_store_u64(at + ESK_BATCH_AT_BASE_TIMESTAMP, (uint64_t)builder->timestamp_ms);
    esk_store_u64(at + ESK_BATCH_AT_MAX_TIMESTAMP,
                  (uint64_t)(builder->timestamp_ms + (is_empty ? 0 : builder->delta_ms_max)));
    esk_store_u64(at + ESK_BATCH_AT_PRODUCER_ID, (uint64_t)builder->producer_id);
    esk_store_u16(at + ESK_BATCH_AT_PRODUCER_EPOCH, (uint16_t)builder->producer_epoch);
    esk_store_u32(at + ESK_BATCH_AT_BASE_SEQUENCE, (uint32_t)builder->base_sequence);
    esk_store_u32(at + ESK_BATCH_AT_RECORD_COUNT, (uint32_t)builder->record_count);
    esk_batch_seal(at, block->size);
    builder->block = nullptr;
    return block;
}

void esk_batch_builder_abandon(struct esk_batch_builder *builder) {
    esk_block_release(builder->block);
    builder->block = nullptr;
}

void esk_batch_builder_mark(struct esk_batch_builder *builder, uint32_t position,
                            uint8_t attributes) {
    ESK_ASSERT(position >= ESK_BATCH_HEADER_BYTES && position < builder->block->size);
    uint8_t *length = builder->block->data + position;
    while (*length & 0x80) {
        length++;
    }
    length[1] = attributes;
}
