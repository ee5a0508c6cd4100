/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's share of the request memory: one counter that any thread may change, and for each kind
 * a queue of waiting reservations that the shard's loop owns. Releasing memory while reservations
 * wait posts a mail, and the loop then retries the queues. */
#include "broker/core/memory.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "broker/core/broker_private.h"
#include "observe/limits.h"

bool esk_broker_memory_acquire(struct esk_broker_shard *shard, uint64_t bytes) {
    uint64_t used =
        atomic_fetch_add_explicit(&shard->memory_used, bytes, memory_order_relaxed) + bytes;
    if (used > shard->broker->budgets.request_bytes &&
        used != bytes) { /* A sole request always fits. */
        esk_broker_memory_release(shard, bytes);
        esk_limit_refuse(ESK_LIMIT_REQUEST_MEMORY);
        return false;
    }
    return true;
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

/* The counter is lowered before memory_awaited is read, and a reservation sets memory_awaited
 * before it reads the counter. At least one side sees the other, so no wake-up is lost. */
void esk_broker_memory_release(struct esk_broker_shard *shard, uint64_t bytes) {
    atomic_fetch_sub(&shard->memory_used, bytes);
    if (atomic_load(&shard->memory_awaited) && !atomic_exchange(&shard->memory_posted, true)) {
        esk_post(&shard->loop->executor, &shard->memory_mail);
    }
}

bool esk_broker_memory_acquire_spare(struct esk_broker_shard *shard, uint64_t bytes) {
    if (atomic_fetch_add(&shard->memory_used, bytes) + bytes >
        shard->broker->budgets.request_bytes / 4) {
        esk_broker_memory_release(shard, bytes);
        return false;
    }
    return true;
}

void esk_broker_memory_count(struct esk_broker_shard *shard, uint64_t bytes) {
    atomic_fetch_add_explicit(&shard->memory_used, bytes, memory_order_relaxed);
}

static bool grant(struct esk_broker_shard *shard, struct esk_memory_reservation *reservation) {
    uint64_t share = shard->broker->budgets.request_bytes;
    bool is_body = reservation->kind == ESK_MEMORY_BODY;
    uint64_t limit = is_body ? share / 2 : share / 4 * 3;
    uint64_t most = is_body ? share / 2 : share / 4;
    uint64_t bytes = ESK_MIN(reservation->bytes, most);
    uint64_t used = atomic_fetch_add(&shard->memory_used, bytes) + bytes;
    if (used > limit && atomic_load(&shard->memory_held[reservation->kind]) > 0) {
        atomic_fetch_sub(&shard->memory_used, bytes);
        return false;
    }
    reservation->bytes = bytes;
    reservation->is_granted = true;
    atomic_fetch_add(&shard->memory_held[reservation->kind], 1);
    return true;
}

static void update_waiting_flag(struct esk_broker_shard *shard) {
    bool awaited = false;
    for (size_t i = 0; i < ESK_MEMORY_KINDS; i++) {
        awaited |= !esk_list_empty(&shard->memory_queues[i]);
    }
    atomic_store(&shard->memory_awaited, awaited);
}

static void on_released(struct esk_mail *mail) {
    struct esk_broker_shard *shard = ESK_CONTAINER(mail, struct esk_broker_shard, memory_mail);
    atomic_store(&shard->memory_posted, false);
    /* Grant parsers' reservations first, because parsing releases request bodies. */
    for (size_t i = ESK_MEMORY_KINDS; i-- > 0;) {
        struct esk_link *first;
        while ((first = esk_list_first(&shard->memory_queues[i]))) {
            struct esk_memory_reservation *reservation =
                ESK_CONTAINER(first, struct esk_memory_reservation, link);
            if (!grant(shard, reservation)) {
                break;
            }
            esk_list_remove(&reservation->link);
            reservation->granted(reservation);
        }
    }
    update_waiting_flag(shard);
}

void eski_memory_start(struct esk_broker_shard *shard) {
    for (size_t i = 0; i < ESK_MEMORY_KINDS; i++) {
        esk_list_init(&shard->memory_queues[i]);
    }
    shard->memory_mail.run = on_released;
}

bool esk_broker_memory_reserve(struct esk_broker_shard *shard,
                               struct esk_memory_reservation *reservation) {
    ESK_ASSERT(esk_executor_is_current(&shard->loop->executor));
    struct esk_link *queue = &shard->memory_queues[reservation->kind];
    bool is_first = esk_list_empty(queue);
    reservation->is_granted = false;
    esk_list_init(&reservation->link);
    esk_list_append(queue, &reservation->link);
    atomic_store(&shard->memory_awaited, true);
    if (!is_first || !grant(shard, reservation)) {
        return false;
    }
    esk_list_remove(&reservation->link);
    update_waiting_flag(shard);
    return true;
}

bool esk_broker_memory_acquire_more(struct esk_broker_shard *shard,
                                    const struct esk_memory_reservation *reservation,
                                    uint64_t bytes) {
    uint64_t used = atomic_fetch_add(&shard->memory_used, bytes) + bytes;
    if (used > shard->broker->budgets.request_bytes &&
        atomic_load(&shard->memory_held[reservation->kind]) > 1) {
        esk_broker_memory_release(shard, bytes);
        esk_limit_refuse(ESK_LIMIT_REQUEST_MEMORY);
        return false;
    }
    return true;
}

void esk_broker_memory_unreserve(struct esk_broker_shard *shard,
                                 struct esk_memory_reservation *reservation) {
    if (reservation->is_granted) {
        reservation->is_granted = false;
        atomic_fetch_sub(&shard->memory_held[reservation->kind], 1);
        esk_broker_memory_release(shard, reservation->bytes);
    } else if (reservation->link.next) {
        esk_list_remove(&reservation->link);
        update_waiting_flag(shard);
    }
}
