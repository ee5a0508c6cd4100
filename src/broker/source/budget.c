/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/source/budget.h"

#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "broker/core/memory.h"
#include "model/limits.h"

#define RESPONSE_BYTES_MIN (2u << 20) /* Accepted however small --memory is. */
#define RESPONSE_BUDGETS 3 /* A larger response may exceed the shard's budget by this factor. */

uint64_t esk_source_budget_bytes(const struct esk_broker_shard *shard) {
    return shard->broker->budgets.source_bytes;
}

uint64_t esk_source_response_bytes_max(const struct esk_broker_shard *shard) {
    uint64_t bytes = RESPONSE_BUDGETS * esk_source_budget_bytes(shard) + ESK_BATCH_FRAMING_BYTES;
    return ESK_MAX(bytes, RESPONSE_BYTES_MIN);
}

bool esk_source_budget_has_room(const struct esk_broker_shard *shard) {
    return shard->source_record_bytes < esk_source_budget_bytes(shard);
}

static uint64_t charge_of_each(const struct esk_broker_shard *shard) {
    uint64_t most = esk_source_budget_bytes(shard);
    return ESK_MIN(shard->source_bytes, most) / shard->broker->shard_count;
}

void esk_source_budget_add(struct esk_broker_shard *shard, int64_t bytes, bool are_records) {
    uint64_t before = charge_of_each(shard);
    shard->source_bytes += (uint64_t)bytes;
    shard->source_record_bytes += are_records ? (uint64_t)bytes : 0;
    uint64_t after = charge_of_each(shard);
    for (uint32_t i = 0; i < shard->broker->shard_count; i++) {
        if (after > before) {
            esk_request_memory_count(&shard->broker->shards[i], ESK_BUDGET_GENERAL, after - before);
        } else if (after < before) {
            esk_broker_memory_release(&shard->broker->shards[i], before - after);
        }
    }
}
