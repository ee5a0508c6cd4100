/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the records of a source's Fetch response. The input is one byte each for the fetch offset,
 * an aborted producer and its first offset, and then the records. Their CRCs are corrected, so that
 * mutations reach the records. */
#include "fuzz.h"

#include "base/assert.h"
#include "broker/mirror/records/batches.h"

#include <zlib.h>

static void correct_crcs(uint8_t *at, size_t left) {
    for (size_t size; left > ESK_BATCH_AT_MAGIC; at += size, left -= size) {
        size = (size_t)esk_load_u32(at + ESK_BATCH_AT_LENGTH) + ESK_BATCH_LENGTH_BYTES;
        if (size > left || size <= ESK_BATCH_AT_ATTRIBUTES) {
            return;
        }
        if (at[ESK_BATCH_AT_MAGIC] == ESK_BATCH_MAGIC) {
            esk_batch_seal(at, (uint32_t)size);
        } else {
            esk_store_u32(at + ESK_BATCH_LENGTH_BYTES,
                          (uint32_t)crc32_z(0, at + ESK_BATCH_AT_MAGIC, size - ESK_BATCH_AT_MAGIC));
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size < 3) {
        return 0;
    }
    struct esk_block *records = esk_block_copy(esk_slice(data + 3, size - 3));
    const struct esk_kafka_fetch_response_aborted_transaction aborted = {data[1], data[2], nullptr};
    const struct esk_kafka_fetch_response_partition_data response = {
        .last_stable_offset = ESK_MIRRORED_OFFSET_MAX,
        .aborted_transactions = {&aborted, 1},
        .records = esk_slice(records->data, records->size)};
    struct esk_mirror_batches batches = {0};
    struct esk_error error;
    uint64_t end_offset = 0, fault_offset;
    correct_crcs(records->data, records->size);
    (void)esk_mirror_batches_read(&response, data[0], &batches, &error);
    for (size_t i = 0; i < batches.count; i++) {
        const struct esk_batch_header header = esk_mirror_batch_header(&batches, i);
        ESK_ASSERT((uint64_t)header.base_offset >= end_offset);
        ESK_ASSERT(esk_batch_crc_valid(batches.at[i].block->data, &header));
        end_offset = esk_batch_end_offset(&header);
        ESK_ASSERT(end_offset > data[0]);
    }
    struct esk_mirror_comparison comparison = {
        .end_offset = end_offset, .fault_offsets = &fault_offset, .faults_max = 1};
    esk_mirror_compare(&batches, &batches, &comparison);
    ESK_ASSERT(comparison.fault_count == 0);
    struct esk_mirror_keys keys = {.count_max = 2, .redo_offset = UINT64_MAX};
    comparison.keys = &keys;
    esk_mirror_compare(&batches, &(struct esk_mirror_batches){0}, &comparison);
    esk_mirror_compare_end(&comparison);
    ESK_ASSERT(keys.open.count <= keys.count_max);
    esk_u64_map_fini(&keys.open);
    esk_mirror_batches_fini(&batches);
    esk_block_release(records);
    return 0;
}
