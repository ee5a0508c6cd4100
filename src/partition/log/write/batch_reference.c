/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes references to directly written batches. */
#include "partition/log/write/batch_reference.h"

#include "base/assert.h"
#include "model/entry.h"
#include "model/record_batch.h"
#include "platform/file.h"

#include <string.h>

#define FIXED_BYTES 19 /* The kind (1), segment offset (8), position (8) and edge size (2). */

static void put(struct esk_block *block, struct esk_slice bytes) {
    if (bytes.size > 0) {
        memcpy(block->data + block->size, bytes.data, bytes.size);
        block->size += (uint32_t)bytes.size;
    }
}

struct esk_block *eski_batch_reference_encode(const struct eski_batch_reference *reference) {
    ESK_ASSERT(reference->head.size == ESK_BATCH_HEADER_BYTES);
    ESK_ASSERT(reference->edge.size < ESK_FILE_ALIGNMENT);
    size_t size =
        FIXED_BYTES + reference->edge.size + reference->head.size + reference->trailer.size;
    struct esk_block *block = esk_block_create((uint32_t)size);
    block->data[0] = reference->kind;
    esk_store_u64(block->data + 1, reference->segment_offset);
    esk_store_u64(block->data + 9, reference->position);
    esk_store_u16(block->data + 17, (uint16_t)reference->edge.size);
    block->size = FIXED_BYTES;
    put(block, reference->edge);
    put(block, reference->head);
    put(block, reference->trailer);
    return block;
}

enum esk_err eski_batch_reference_decode(struct esk_slice payload,
                                         struct eski_batch_reference *reference,
                                         struct esk_error *error) {
    struct esk_reader reader = esk_reader(payload);
    struct esk_batch_header header;
    reference->kind = esk_read_u8(&reader);
    reference->segment_offset = esk_read_u64(&reader);
    reference->position = esk_read_u64(&reader);
    reference->edge = esk_read_bytes(&reader, esk_read_u16(&reader));
    reference->head = esk_read_bytes(&reader, ESK_BATCH_HEADER_BYTES);
    reference->trailer = esk_read_bytes(&reader, esk_reader_left(&reader));
    if (reader.failed ||
        esk_batch_parse_stored(reference->head.data, UINT32_MAX, &header) != nullptr ||
        reference->edge.size >= ESK_FILE_ALIGNMENT || reference->edge.size > header.size_bytes) {
        return esk_fail(error, ESK_ERR_CORRUPT, "a reference of %zu bytes does not parse",
                        payload.size);
    }
    if (!esk_entry_has_batch(reference->kind)) {
        return esk_fail(
            error, ESK_ERR_VERSION,
            "a reference names an entry of unknown kind %u; a newer release may have written it",
            reference->kind);
    }
    return ESK_OK;
}
