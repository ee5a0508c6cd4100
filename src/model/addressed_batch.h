/* SPDX-License-Identifier: Apache-2.0 */
/* An addressed batch has jobs for one queue, which all other queues skip. Only a redrive writes
 * one. The address is in fields of the batch's header that Kafka's clients ignore, and not in the
 * records. A job thus keeps its bytes, and a client that copies a job's headers to a new record
 * does not hide that record from a queue. The functions are pure. */
#pragma once

#include "base/hash.h"
#include "model/record_batch.h"

/* An attribute bit: the batch has no producer id, and its base sequence is a queue's address. */
#define ESK_BATCH_ADDRESSED 0x4000

/* An address is negative, so that nothing takes it for a sequence number. Two queues with the same
 * address get each other's redriven jobs, but lose none. */
static inline int32_t esk_queue_address(struct esk_slice queue) {
    return (int32_t)(esk_crc32c(0, queue.data, queue.size) | UINT32_C(1) << 31);
}

/* Addresses a finished batch of `size` bytes that has no producer id. */
static inline void esk_batch_address(uint8_t *batch, uint32_t size, struct esk_slice queue) {
    esk_store_u16(batch + ESK_BATCH_AT_ATTRIBUTES,
                  esk_load_u16(batch + ESK_BATCH_AT_ATTRIBUTES) | ESK_BATCH_ADDRESSED);
    esk_store_u32(batch + ESK_BATCH_AT_BASE_SEQUENCE, (uint32_t)esk_queue_address(queue));
    esk_batch_seal(batch, size);
}

static inline bool esk_batch_is_for_other_queue(const struct esk_batch_header *header,
                                                struct esk_slice queue) {
    return (header->attributes & ESK_BATCH_ADDRESSED) != 0 &&
           header->base_sequence != esk_queue_address(queue);
}
