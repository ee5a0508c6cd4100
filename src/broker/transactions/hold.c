/* SPDX-License-Identifier: Apache-2.0 */
/* Delays transaction decisions during a backup; see hold.h. A transaction driver whose entry is
 * held back stays busy, so it makes no other decision during the hold. */
#include "broker/transactions/hold.h"

#include "base/time_units.h"
#include "broker/core/coordinator_term.h"
#include "broker/transactions/transaction_coordinator_private.h"

#include <stdlib.h>

struct eski_decision_hold {
    struct esk_broker_shard *shard;
    uint32_t partition;
    uint64_t token;
    struct esk_timer timer;
    struct esk_buffer waiting; /* Pointers to the deferred struct esk_submit, oldest first. */
};

static struct eski_decision_hold *find_hold(const struct esk_broker_shard *shard,
                                            uint32_t partition) {
    return esk_u64_map_get(&shard->owned->transaction_coordinator->holds, partition);
}

void eski_hold_end(struct esk_broker_shard *shard, uint32_t partition) {
    struct eski_decision_hold *hold =
        esk_u64_map_remove(&shard->owned->transaction_coordinator->holds, partition);
    if (hold == nullptr) {
        return;
    }
    struct esk_submit **submits = (void *)hold->waiting.data;
    for (size_t i = 0; i < hold->waiting.size / sizeof(struct esk_submit *); i++) {
        esk_coordinator_term_submit(shard, partition, submits[i]);
    }
    esk_timer_stop(shard->loop, &hold->timer);
    esk_buffer_fini(&hold->waiting);
    free(hold);
}

static void on_hold_expired(struct esk_timer *timer) {
    const struct eski_decision_hold *hold = ESK_CONTAINER(timer, struct eski_decision_hold, timer);
    eski_hold_end(hold->shard, hold->partition);
}

enum esk_err esk_decisions_hold(struct esk_broker_shard *shard, uint32_t partition,
                                uint64_t token) {
    struct eski_decision_hold *hold = find_hold(shard, partition);
    if (!esk_coordinator_term_is_active(shard, partition) || shard->stopping) {
        return ESK_ERR_NOT_LEADER;
    }
    if (hold != nullptr) {
        return hold->token == token ? ESK_OK : ESK_ERR_CONFLICT;
    }
    hold = esk_alloc(sizeof(*hold));
    *hold = (struct eski_decision_hold){
        .shard = shard, .partition = partition, .token = token, .timer.run = on_hold_expired};
    esk_u64_map_put(&shard->owned->transaction_coordinator->holds, partition, hold);
    esk_timer_start(shard->loop, &hold->timer,
                    esk_loop_now_ns(shard->loop) + ESK_HOLD_MS * ESK_NS_PER_MS);
    return ESK_OK;
}

bool esk_decisions_release(struct esk_broker_shard *shard, uint32_t partition, uint64_t token) {
    const struct eski_decision_hold *hold = find_hold(shard, partition);
    if (hold == nullptr || hold->token != token) {
        return false;
    }
    eski_hold_end(shard, partition);
    return esk_coordinator_term_is_active(shard, partition);
}

void eski_hold_submit(struct esk_broker_shard *shard, uint32_t partition,
                      struct esk_submit *submit) {
    struct eski_decision_hold *hold = find_hold(shard, partition);
    if (hold != nullptr) {
        esk_buffer_append(&hold->waiting, &submit, sizeof(struct esk_submit *));
    } else {
        esk_coordinator_term_submit(shard, partition, submit);
    }
}
