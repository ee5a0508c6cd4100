/* SPDX-License-Identifier: Apache-2.0 */
/* Compresses the batches that the broker has built with their topic's codec. That happens before
 * they are sent to their leaders. A batch that does not shrink stays as it is, so compression
 * cannot fail a produce or take it beyond a limit. */
#include "broker/produce/produce_private.h"

#include "model/limits.h"

void eski_batch_compress(struct esk_block **batch, enum esk_codec codec, uint32_t trailer_bytes) {
    const struct esk_slice records =
        esk_slice((*batch)->data + ESK_BATCH_HEADER_BYTES, (*batch)->size - ESK_BATCH_HEADER_BYTES);
    struct esk_buffer packed = {0};
    struct esk_error ignored;
    if (codec != ESK_CODEC_NONE && records.size <= ESK_INFLATED_BYTES_MAX &&
        esk_compress(codec, records, &packed, &ignored) == ESK_OK && packed.size < records.size) {
        uint32_t size = ESK_BATCH_HEADER_BYTES + (uint32_t)packed.size;
        struct esk_block *block = esk_block_create(size + trailer_bytes);
        uint8_t *attributes = block->data + ESK_BATCH_AT_ATTRIBUTES;
        memcpy(block->data, (*batch)->data, ESK_BATCH_HEADER_BYTES);
        memcpy(block->data + ESK_BATCH_HEADER_BYTES, packed.data, packed.size);
        esk_store_u16(attributes, (uint16_t)(esk_load_u16(attributes) | codec));
        block->size = size;
        esk_batch_seal(block->data, size);
        esk_block_release(*batch);
        *batch = block;
    }
    esk_buffer_fini(&packed);
}

void eski_produce_compress(struct eski_produce_job *job) {
    for (uint32_t i = 0; job->codec != ESK_CODEC_NONE && i < job->part_count; i++) {
        struct eski_produce_part *part = &job->parts[i];
        eski_batch_compress(&part->submit.block, job->codec,
                            job->has_idempotency_keys ? esk_key_trailer_bytes(part->keyed.new_count)
                                                      : ESK_SEQUENCE_TRAILER_BYTES);
    }
}
