/* SPDX-License-Identifier: Apache-2.0 */
/* Implements batch_order_private.h. A row is packed into the map's value, so that a batch costs no
 * allocation: the second at which the row expires, and below it the sequence. */
#include "server/kafka/records/batch_order_private.h"

#include "base/hash.h"
#include "base/time_units.h"
#include "model/record_batch.h"

/* How long a refused batch may take to be retried. The producer may also have given it up, or have
 * written it at another leader. */
#define RETRY_S 60
#define ROWS_MAX 8192
#define IDLE_SLOTS_MAX 256 /* An empty map with more slots is freed. */

struct eski_batch_order eski_batch_order_of(struct esk_slice topic, int32_t partition,
                                            struct esk_slice records) {
    const uint8_t *head = records.data;
    if (records.size < ESK_BATCH_HEADER_BYTES || head[ESK_BATCH_AT_MAGIC] != ESK_BATCH_MAGIC ||
        (int64_t)esk_load_u64(head + ESK_BATCH_AT_PRODUCER_ID) < 0) {
        return (struct eski_batch_order){0};
    }
    const uint64_t parts[] = {esk_hash64(topic.data, topic.size), (uint32_t)partition,
                              esk_load_u64(head + ESK_BATCH_AT_PRODUCER_ID),
                              esk_load_u16(head + ESK_BATCH_AT_PRODUCER_EPOCH)};
    return (struct eski_batch_order){esk_hash64(parts, sizeof(parts)) | 1,
                                     esk_load_u32(head + ESK_BATCH_AT_BASE_SEQUENCE)};
}

bool eski_batch_order_arrive(struct esk_kafka_call *call, struct eski_batch_order batch) {
    if (batch.key == 0 || batch.sequence > INT32_MAX) {
        return false;
    }
    struct esk_u64_map *rows = &call->session->unwritten_batches;
    uint64_t now_s = esk_loop_now_ns(esk_broker_shard_loop(call->broker)) / ESK_NS_PER_S;
    uint64_t row = (uintptr_t)esk_u64_map_get(rows, batch.key);
    uint32_t ahead = (batch.sequence - (uint32_t)row) & INT32_MAX; /* Sequences wrap at 2^31. */
    if (row >> 32 > now_s && ahead > 0 && ahead < INT32_MAX / 2) {
        return true;
    }
    esk_u64_map_put(rows, batch.key, (void *)(uintptr_t)((now_s + RETRY_S) << 32 | batch.sequence));
    return false;
}

void eski_batch_order_written(struct esk_kafka_call *call, struct eski_batch_order batch) {
    struct esk_u64_map *rows = &call->session->unwritten_batches;
    if (batch.key != 0 && esk_u64_map_remove(rows, batch.key) != nullptr && rows->count == 0 &&
        rows->capacity > IDLE_SLOTS_MAX) {
        esk_u64_map_fini(rows);
    }
}

void eski_batch_order_limit(struct esk_kafka_call *call) {
    if (call->session->unwritten_batches.count > ROWS_MAX) {
        esk_kafka_close_after_response(call, "too many batches were refused to keep their order");
    }
}
