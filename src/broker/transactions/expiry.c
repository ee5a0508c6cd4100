/* SPDX-License-Identifier: Apache-2.0 */
/* The memory budget of transactional ids, and the expiry of idle ids.
 *
 * An idle id has no driver and no timer. One timer per shard scans the idle ids of all its offset
 * partitions in small steps, and creates a driver for each expired id, which writes the entry that
 * removes the id. A failed removal is retried by the next scan. */
#include "broker/transactions/transaction_coordinator_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "broker/core/coordinator_term.h"
#include "model/option_defaults.h"

#define MEMORY_BYTES_MIN (1u << 20) /* The smallest budget per shard. */
/* Some frameworks take a new id for each transaction. Once CROWDED_PERCENT of the memory budget is
 * used, an idle id with at most one transaction expires after only this long. The others are then
 * kept for the default time at most. */
#define CROWDED_EXPIRY_MS 3600000
#define CROWDED_PERCENT 75
#define SCAN_INTERVAL_MS 600000
#define STEP_INTERVAL_MS 10
#define IDS_PER_STEP 500

struct esk_limit_usage eski_transactional_id_memory(const struct esk_broker_shard *shard) {
    const struct esk_broker_options *options = &shard->broker->options;
    uint64_t total = shard->broker->budgets.transactional_id_bytes;
    struct esk_limit_usage usage = {0};
    for (uint32_t i = 0; i < options->offset_partitions; i++) {
        if (shard->owned->offsets[i] != nullptr) {
            usage.used += esk_transaction_table_bytes(&shard->owned->offsets[i]->transactions);
            usage.max += total / options->offset_partitions;
        }
    }
    usage.max = ESK_MAX(usage.max, MEMORY_BYTES_MIN);
    return usage;
}

enum eski_id_expiry eski_id_expiry_of(const struct esk_broker_shard *shard, uint32_t partition,
                                      const struct esk_transaction *state) {
    int64_t idle_ms = esk_coordinator_term_time_ms(shard, partition) - state->changed_ms;
    if (idle_ms >= (int64_t)shard->broker->options.transactional_id_expiry_ms) {
        return ESKI_ID_EXPIRED;
    }
    int64_t assured_ms =
        state->serial > 1 ? (int64_t)ESK_DEFAULT_TRANSACTIONAL_ID_EXPIRY : CROWDED_EXPIRY_MS;
    if (idle_ms < assured_ms) {
        return ESKI_ID_KEPT;
    }
    struct esk_limit_usage usage = eski_transactional_id_memory(shard);
    return 100 * usage.used >= CROWDED_PERCENT * usage.max ? ESKI_ID_EVICTED : ESKI_ID_KEPT;
}

/* Creates a driver for an expired id. The driver runs later from its timer, because the table must
 * not change during the scan. */
static void expire_if_due(void *context, struct esk_slice id, const struct esk_transaction *state) {
    struct eski_transaction_coordinator *transaction_coordinator = context;
    struct esk_broker_shard *shard = transaction_coordinator->shard;
    uint32_t partition = transaction_coordinator->expiry_partition;
    if (eski_id_expiry_of(shard, partition, state) != ESKI_ID_KEPT &&
        esk_map_get(&transaction_coordinator->by_id, id) == nullptr) {
        struct eski_transaction_driver *driver =
            eski_transaction_driver_obtain(shard, partition, id);
        esk_timer_start(shard->loop, &driver->timer, esk_loop_now_ns(shard->loop));
    }
}

static void wait_for_step(struct eski_transaction_coordinator *transaction_coordinator,
                          uint64_t delay_ms) {
    struct esk_loop *loop = transaction_coordinator->shard->loop;
    esk_timer_start(loop, &transaction_coordinator->expiry_timer,
                    esk_loop_now_ns(loop) + delay_ms * ESK_NS_PER_MS);
}

static void run_expiry_step(struct esk_timer *timer) {
    struct eski_transaction_coordinator *transaction_coordinator =
        ESK_CONTAINER(timer, struct eski_transaction_coordinator, expiry_timer);
    struct esk_broker_shard *shard = transaction_coordinator->shard;
    uint32_t partition = transaction_coordinator->expiry_partition;
    size_t count = 0;
    if (esk_coordinator_term_is_active(shard, partition)) {
        count =
            esk_transaction_table_scan_idle(&shard->owned->offsets[partition]->transactions,
                                            &transaction_coordinator->expiry_cursor, IDS_PER_STEP,
                                            expire_if_due, transaction_coordinator);
    }
    bool is_scan_over = false;
    if (count < IDS_PER_STEP) {
        transaction_coordinator->expiry_cursor.size = 0;
        transaction_coordinator->expiry_partition =
            (partition + 1) % shard->broker->options.offset_partitions;
        is_scan_over = transaction_coordinator->expiry_partition == 0;
    }
    wait_for_step(transaction_coordinator, is_scan_over ? SCAN_INTERVAL_MS
                                           : count > 0  ? STEP_INTERVAL_MS
                                                        : 0);
}

void eski_id_expiry_start(struct esk_broker_shard *shard) {
    if (shard->owned->transaction_coordinator->expiry_timer.run == nullptr && !shard->stopping) {
        shard->owned->transaction_coordinator->expiry_timer.run = run_expiry_step;
        wait_for_step(shard->owned->transaction_coordinator, STEP_INTERVAL_MS);
    }
}
