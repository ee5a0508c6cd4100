/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the memory of unread fetch responses, and sizes the next response. */
#include "broker/core/fetch_memory.h"

#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "model/limits.h"

/* Once half of the budget is used, a response may take this part of the rest. Responses so shrink
 * gradually, and a fast reader gets about as much as each slow one. */
#define FREE_PART 4
#define BYTES_MIN (32 * ESK_KIB)

struct esk_limit_usage esk_fetch_memory(const struct esk_broker *broker) {
    return (struct esk_limit_usage){atomic_load(&broker->fetch_bytes), broker->budgets.fetch_bytes};
}

uint64_t esk_fetch_memory_allowance(const struct esk_broker_shard *shard) {
    const struct esk_limit_usage usage = esk_fetch_memory(shard->broker);
    if (usage.used <= usage.max / 2) {
        return UINT64_MAX;
    }
    uint64_t bytes = usage.used < usage.max ? (usage.max - usage.used) / FREE_PART : 0;
    return ESK_MAX(bytes, BYTES_MIN);
}

bool esk_fetch_memory_count(struct esk_broker_shard *shard, uint64_t bytes) {
    return bytes == 0 || atomic_fetch_add(&shard->broker->fetch_bytes, bytes) + bytes <=
                             shard->broker->budgets.fetch_bytes;
}

void esk_fetch_memory_release(struct esk_broker_shard *shard, uint64_t bytes) {
    if (bytes > 0) {
        atomic_fetch_sub(&shard->broker->fetch_bytes, bytes);
    }
}
