/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes transaction markers. A marker is one record. Its key is version 0 and the type, 16 bits
 * each. Its value is version 0 and the coordinator's epoch. Esker uses transaction serials in place
 * of that epoch, so the field holds the serial, or 0. */
#include "model/transaction.h"

#include "base/assert.h"
#include "base/hash.h"
#include "model/record_batch.h"

#define MARKER_BYTES 78
/* The position of the marker's type, which follows the record's first five bytes and the key's
 * version. */
#define AT_TYPE (ESK_BATCH_HEADER_BYTES + 7)
/* The position of the 4-byte serial, which only the record's header count follows. */
#define AT_SERIAL (MARKER_BYTES - 5)
#define TYPE_COMMIT 1

static void store_checksum(struct esk_block *batch) {
    esk_store_u32(batch->data + ESK_BATCH_AT_CRC,
                  esk_crc32c(0, batch->data + ESK_BATCH_AT_ATTRIBUTES,
                             MARKER_BYTES - ESK_BATCH_AT_ATTRIBUTES));
}

struct esk_block *esk_marker_batch(const struct esk_marker *marker, int64_t timestamp_ms) {
    const uint8_t key[4] = {0, 0, 0, marker->commits ? TYPE_COMMIT : 0};
    const uint8_t value[6] = {0};
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, timestamp_ms, MARKER_BYTES);
    builder.producer_id = (int64_t)marker->producer_id;
    builder.producer_epoch = marker->epoch;
    ESK_ASSERT(esk_batch_builder_add(&builder, esk_slice(key, sizeof(key)),
                                     esk_slice(value, sizeof(value)), nullptr, 0) == ESK_OK);
    struct esk_block *block = esk_batch_builder_finish(&builder);
    ESK_ASSERT(block->size == MARKER_BYTES);
    esk_store_u16(block->data + ESK_BATCH_AT_ATTRIBUTES,
                  ESK_BATCH_TRANSACTIONAL | ESK_BATCH_CONTROL);
    store_checksum(block);
    return block;
}

void esk_marker_batch_set_serial(struct esk_block *batch, uint64_t serial) {
    esk_store_u32(batch->data + AT_SERIAL, (uint32_t)(serial & INT32_MAX));
    store_checksum(batch);
}

uint32_t esk_marker_batch_serial(struct esk_slice batch) {
    return batch.size == MARKER_BYTES ? esk_load_u32(batch.data + AT_SERIAL) : 0;
}

bool esk_marker_batch_commits(struct esk_slice batch) {
    return batch.size == MARKER_BYTES && esk_load_u16(batch.data + AT_TYPE) == TYPE_COMMIT;
}
