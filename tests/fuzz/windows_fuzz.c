/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the producer state in a partition's snapshot, the entry of an idempotent Kafka
 * producer, and a trailer of idempotency keys. The resulting state must be encodable and decodable
 * again. */
#include "fuzz.h"

#include "base/assert.h"
#include "partition/producers/key_window.h"
#include "partition/producers/mirrored_state.h"
#include "partition/producers/producer_state.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct esk_counter counter = {0};
    struct eski_producer_index index;
    struct eski_producers first, second;
    struct esk_batch_header header;
    struct eski_producer_state_trailer trailer;
    struct esk_buffer again;
    esk_buffer_init(&again);
    eski_producer_index_init(&index, 4000, &counter);
    eski_producers_init(&first, &index, 1);
    eski_producers_init(&second, &index, 2);
    bool is_entry = esk_batch_parse(esk_slice(data, size), &header, nullptr) == ESK_OK &&
                    eski_producer_state_entry_read(esk_slice(data, size), header.size_bytes,
                                                   &header, &trailer, nullptr) == ESK_OK &&
                    header.base_offset >= 0;
    if (is_entry) {
        eski_producer_state_apply(&first, &header, &trailer, 1);
    }
    if (is_entry || eski_producers_decode(&first, esk_slice(data, size), nullptr) == ESK_OK) {
        eski_producers_begin_snapshot(&first, &again);
        ESK_ASSERT(eski_producers_encode(&first, &again, SIZE_MAX));
        ESK_ASSERT(again.size == 0 ||
                   eski_producers_decode(&second, esk_buffer_slice(&again), nullptr) == ESK_OK);
    }
    const struct esk_entry entry = {.index = UINT64_MAX, .payload = esk_slice(data, size)};
    (void)eski_mirrored_apply_batch(&first, &entry, ESK_BATCH_HEADER_BYTES, nullptr);
    (void)eski_mirrored_apply_state(&first, &entry, &(uint64_t){0}, nullptr);
    struct eski_sequenced keyed = {esk_slice(data, size), .index = UINT64_MAX, .record_count = 100};
    (void)eski_keys_apply(&second, &keyed, nullptr);
    eski_producers_fini(&first);
    eski_producers_fini(&second);
    ESK_ASSERT(index.bytes == 0);
    eski_producer_index_fini(&index);
    esk_buffer_fini(&again);
    return 0;
}
