/* SPDX-License-Identifier: Apache-2.0 */
/* A marker is one record. Key: version 0 and type, 16 bits each. Value: version 0 and the
 * coordinator's epoch, which stays 0: serials do its job. */
#include "model/transaction.h"

#include "base/assert.h"
#include "base/hash.h"
#include "model/record_batch.h"

#define MARKER_BYTES 78
#define AT_TYPE (ESK_BATCH_HEADER_BYTES + 7) /* behind five bytes of the record and the version */
#define TYPE_COMMIT 1

struct esk_block *esk_marker_batch(const struct esk_marker *marker, int64_t timestamp_ms) {
    const uint8_t key[4] = {0, 0, 0, marker->commits ? TYPE_COMMIT : 0};
    const uint8_t value[6] = {0};
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, timestamp_ms, MARKER_BYTES);
    builder.producer_id = (int64_t)marker->producer_id;
    builder.producer_epoch = marker->epoch;
    ESK_ASSERT(esk_batch_builder_add(&builder, esk_slice(key, sizeof(key)),
                                     esk_slice(value, sizeof(value)), NULL, 0) == ESK_OK);
    struct esk_block *block = esk_batch_builder_finish(&builder);
    uint8_t *covered = block->data + ESK_BATCH_AT_ATTRIBUTES;
    ESK_ASSERT(block->size == MARKER_BYTES);
    esk_store_u16(covered, ESK_BATCH_TRANSACTIONAL | ESK_BATCH_CONTROL);
    esk_store_u32(block->data + ESK_BATCH_AT_CRC,
                  esk_crc32c(0, covered, MARKER_BYTES - ESK_BATCH_AT_ATTRIBUTES));
    return block;
}

bool esk_marker_batch_commits(struct esk_slice batch) {
    return batch.size == MARKER_BYTES && esk_load_u16(batch.data + AT_TYPE) == TYPE_COMMIT;
}
