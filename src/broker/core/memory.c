/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's share of a budget: one counter that any thread may change, and for each kind a queue of
 * waiting reservations that the shard's loop owns. Releasing memory while reservations wait posts a
 * mail, and the loop then retries the queues. */
#include "broker/core/memory.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "observe/limits.h"

bool esk_request_memory_acquire(struct esk_broker_shard *shard, enum esk_memory_budget budget,
                                uint64_t bytes) {
    struct esk_request_memory_share *share = &shard->request_memory[budget];
    uint64_t used = atomic_fetch_add_explicit(&share->used, bytes, memory_order_relaxed) + bytes;
    if (used > shard->broker->budgets.request_bytes &&
        used != bytes) { /* A sole request always fits. */
        esk_request_memory_release(shard, budget, bytes);
        esk_limit_refuse(ESK_LIMIT_REQUEST_MEMORY);
        return false;
    }
    return true;
}

bool esk_broker_memory_acquire(struct esk_broker_shard *shard, uint64_t bytes) {
    return esk_request_memory_acquire(shard, ESK_BUDGET_GENERAL, bytes);
}

bool esk_broker_memory_charge(struct esk_broker_shard *shard, uint64_t *charged_bytes,
                              uint64_t bytes) {
    uint64_t most = shard->broker->budgets.request_bytes / 4 * 3;
    uint64_t total = ESK_MIN(*charged_bytes + bytes, most);
    esk_broker_memory_release(shard, *charged_bytes);
    bool is_given = esk_broker_memory_acquire(shard, total);
    *charged_bytes = is_given ? total : 0;
    return is_given;
}

/* The counter is lowered before is_awaited is read, and a reservation sets is_awaited before it
 * reads the counter. At least one side sees the other, so no wake-up is lost. */
void esk_request_memory_release(struct esk_broker_shard *shard, enum esk_memory_budget budget,
                                uint64_t bytes) {
    struct esk_request_memory_share *share = &shard->request_memory[budget];
    atomic_fetch_sub(&share->used, bytes);
    if (atomic_load(&share->is_awaited) && !atomic_exchange(&share->is_posted, true)) {
        esk_post(&shard->loop->executor, &share->mail);
    }
}

void esk_broker_memory_release(struct esk_broker_shard *shard, uint64_t bytes) {
    esk_request_memory_release(shard, ESK_BUDGET_GENERAL, bytes);
}

bool esk_request_memory_acquire_spare(struct esk_broker_shard *shard, enum esk_memory_budget budget,
                                      uint64_t bytes) {
    if (atomic_fetch_add(&shard->request_memory[budget].used, bytes) + bytes >
        shard->broker->budgets.request_bytes / 4) {
        esk_request_memory_release(shard, budget, bytes);
        return false;
    }
    return true;
}

void esk_request_memory_count(struct esk_broker_shard *shard, enum esk_memory_budget budget,
                              uint64_t bytes) {
    atomic_fetch_add_explicit(&shard->request_memory[budget].used, bytes, memory_order_relaxed);
}

uint64_t esk_request_memory_used(const struct esk_broker_shard *shard,
                                 enum esk_memory_budget budget) {
    return atomic_load(&shard->request_memory[budget].used);
}

bool esk_request_memory_is_short(const struct esk_broker_shard *shard,
                                 enum esk_memory_budget budget) {
    return esk_request_memory_used(shard, budget) > shard->broker->budgets.request_bytes / 2;
}

static bool grant(struct esk_request_memory_share *share,
                  struct esk_memory_reservation *reservation) {
    uint64_t size = share->shard->broker->budgets.request_bytes;
    bool is_body = reservation->kind == ESK_MEMORY_BODY;
    uint64_t limit = is_body ? size / 2 : size / 4 * 3;
    uint64_t most = is_body ? size / 2 : size / 4;
    uint64_t bytes = ESK_MIN(reservation->bytes, most);
    uint64_t used = atomic_fetch_add(&share->used, bytes) + bytes;
    if (used > limit && atomic_load(&share->held[reservation->kind]) > 0) {
        atomic_fetch_sub(&share->used, bytes);
        return false;
    }
    reservation->bytes = bytes;
    reservation->is_granted = true;
    atomic_fetch_add(&share->held[reservation->kind], 1);
    return true;
}

static void update_waiting_flag(struct esk_request_memory_share *share) {
    bool awaited = false;
    for (size_t i = 0; i < ESK_MEMORY_KINDS; i++) {
        awaited |= !esk_list_empty(&share->queues[i]);
    }
    atomic_store(&share->is_awaited, awaited);
}

static void on_released(struct esk_mail *mail) {
    struct esk_request_memory_share *share =
        ESK_CONTAINER(mail, struct esk_request_memory_share, mail);
    atomic_store(&share->is_posted, false);
    /* Grant parsers' reservations first, because parsing releases request bodies. */
    for (size_t i = ESK_MEMORY_KINDS; i-- > 0;) {
        struct esk_link *first;
        while ((first = esk_list_first(&share->queues[i]))) {
            struct esk_memory_reservation *reservation =
                ESK_CONTAINER(first, struct esk_memory_reservation, link);
            if (!grant(share, reservation)) {
                break;
            }
            esk_list_remove(&reservation->link);
            reservation->granted(reservation);
        }
    }
    update_waiting_flag(share);
}

void eski_memory_start(struct esk_broker_shard *shard) {
    for (enum esk_memory_budget budget = 0; budget < ESK_BUDGETS; budget++) {
        struct esk_request_memory_share *share = &shard->request_memory[budget];
        for (size_t i = 0; i < ESK_MEMORY_KINDS; i++) {
            esk_list_init(&share->queues[i]);
        }
        share->shard = shard;
        share->mail.run = on_released;
    }
}

bool esk_broker_memory_reserve(struct esk_broker_shard *shard,
                               struct esk_memory_reservation *reservation) {
    ESK_ASSERT(esk_executor_is_current(&shard->loop->executor));
    struct esk_request_memory_share *share = &shard->request_memory[reservation->budget];
    struct esk_link *queue = &share->queues[reservation->kind];
    bool is_first = esk_list_empty(queue);
    reservation->is_granted = false;
    esk_list_init(&reservation->link);
    esk_list_append(queue, &reservation->link);
    atomic_store(&share->is_awaited, true);
    if (!is_first || !grant(share, reservation)) {
        return false;
    }
    esk_list_remove(&reservation->link);
    update_waiting_flag(share);
    return true;
}

bool esk_broker_memory_acquire_more(struct esk_broker_shard *shard,
                                    const struct esk_memory_reservation *reservation,
                                    uint64_t bytes) {
    struct esk_request_memory_share *share = &shard->request_memory[reservation->budget];
    uint64_t used = atomic_fetch_add(&share->used, bytes) + bytes;
    if (used > shard->broker->budgets.request_bytes &&
        atomic_load(&share->held[reservation->kind]) > 1) {
        esk_request_memory_release(shard, reservation->budget, bytes);
        esk_limit_refuse(ESK_LIMIT_REQUEST_MEMORY);
        return false;
    }
    return true;
}

void esk_broker_memory_unreserve(struct esk_broker_shard *shard,
                                 struct esk_memory_reservation *reservation) {
    struct esk_request_memory_share *share = &shard->request_memory[reservation->budget];
    if (reservation->is_granted) {
        reservation->is_granted = false;
        atomic_fetch_sub(&share->held[reservation->kind], 1);
        esk_request_memory_release(shard, reservation->budget, reservation->bytes);
    } else if (reservation->link.next) {
        esk_list_remove(&reservation->link);
        update_waiting_flag(share);
    }
}
