/* SPDX-License-Identifier: Apache-2.0 */
/* Indexes a batch's records and copies slices of them; see indexed_batch.h. */
#include "model/indexed_batch.h"

#include "base/assert.h"

#include <stdlib.h>

#define RECORDS_PER_ENTRY 16

struct index_entry {
    uint32_t offset_delta;
    uint32_t position;
};

struct esk_indexed_batch {
    uint8_t header_bytes[ESK_BATCH_HEADER_BYTES];
    struct esk_batch_header header;
    struct esk_buffer records;
    struct esk_buffer index; /* Entry i describes record number i * RECORDS_PER_ENTRY. */
};

/* Returns false unless the batch has records, and their offsets ascend within its range. */
static bool build_index(struct esk_indexed_batch *batch) {
    struct esk_record_iterator iterator =
        esk_record_iterator(esk_buffer_slice(&batch->records), batch->header.record_count);
    struct esk_record record;
    int32_t count = 0, last_delta = -1;
    for (const uint8_t *start = iterator.at; esk_record_next(&iterator, &record);
         start = iterator.at) {
        if (record.offset_delta <= last_delta) {
            return false;
        }
        last_delta = record.offset_delta;
        if (count++ % RECORDS_PER_ENTRY == 0) {
            const struct index_entry entry = {(uint32_t)last_delta,
                                              (uint32_t)(start - batch->records.data)};
            esk_buffer_append(&batch->index, &entry, sizeof entry);
        }
    }
    return !iterator.failed && count > 0 && last_delta <= batch->header.last_offset_delta;
}

struct esk_indexed_batch *esk_indexed_batch_create(struct esk_slice batch, size_t limit_bytes) {
    struct esk_indexed_batch *made = esk_alloc_zeroed(1, sizeof *made);
    if (esk_batch_parse(batch, &made->header, nullptr) != ESK_OK ||
        esk_batch_inflate(batch, limit_bytes, &made->records, nullptr) != ESK_OK ||
        !build_index(made)) {
        esk_indexed_batch_destroy(made);
        return nullptr;
    }
    memcpy(made->header_bytes, batch.data, ESK_BATCH_HEADER_BYTES);
    made->records.data = esk_realloc(made->records.data, made->records.size);
    made->records.capacity = made->records.size;
    return made;
}

void esk_indexed_batch_destroy(struct esk_indexed_batch *batch) {
    if (batch != nullptr) {
        esk_buffer_fini(&batch->records);
        esk_buffer_fini(&batch->index);
        free(batch);
    }
}

size_t esk_indexed_batch_bytes(const struct esk_indexed_batch *batch) {
    return sizeof *batch + batch->records.capacity + batch->index.capacity;
}

/* Returns an iterator at the last indexed record that is not after `delta`, or at the first. */
static struct esk_record_iterator seek(const struct esk_indexed_batch *batch, uint64_t delta) {
    const struct index_entry *entries = (const void *)batch->index.data;
    size_t low = 0;
    for (size_t high = batch->index.size / sizeof *entries; low + 1 < high;) {
        size_t middle = low + (high - low) / 2;
        if (entries[middle].offset_delta <= delta) {
            low = middle;
        } else {
            high = middle;
        }
    }
    uint32_t position = entries[low].position;
    return esk_record_iterator(
        esk_slice(batch->records.data + position, batch->records.size - position),
        batch->header.record_count - (int32_t)(low * RECORDS_PER_ENTRY));
}

struct esk_batch_slice esk_indexed_batch_slice(const struct esk_indexed_batch *batch,
                                               uint64_t offset, uint32_t records_max,
                                               uint64_t bytes_max) {
    ESK_ASSERT(records_max > 0);
    const uint64_t base = (uint64_t)batch->header.base_offset;
    const uint64_t delta = offset > base ? offset - base : 0;
    struct esk_record_iterator iterator = seek(batch, delta);
    struct esk_record record = {0};
    const uint8_t *start = iterator.at;
    uint32_t count = 0;
    uint64_t bytes = 0;
    while (count < records_max && bytes <= bytes_max && esk_record_next(&iterator, &record)) {
        if ((uint64_t)record.offset_delta < delta) {
            start = iterator.at;
        } else {
            count++;
            bytes += esk_record_size(&record);
        }
    }
    const uint32_t size = (uint32_t)(iterator.at - start);
    struct esk_block *block = esk_block_create(ESK_BATCH_HEADER_BYTES + size);
    block->size = ESK_BATCH_HEADER_BYTES + size;
    memcpy(block->data, batch->header_bytes, ESK_BATCH_HEADER_BYTES);
    memcpy(block->data + ESK_BATCH_HEADER_BYTES, start, size);
    esk_store_u16(block->data + ESK_BATCH_AT_ATTRIBUTES,
                  (uint16_t)(batch->header.attributes & ~ESK_BATCH_CODEC_MASK));
    esk_store_u32(block->data + ESK_BATCH_AT_RECORD_COUNT, count);
    if (iterator.left > 0) {
        esk_store_u32(block->data + ESK_BATCH_AT_LAST_DELTA, (uint32_t)record.offset_delta);
    }
    esk_batch_seal(block->data, block->size);
    return (struct esk_batch_slice){block, count, .has_more = iterator.left > 0};
}
