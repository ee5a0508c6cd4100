/* SPDX-License-Identifier: Apache-2.0 */
/* Implements budget_queue.h. A request that finds no place is not remembered, and competes again
 * when it is repeated. */
#include "security/budget_queue.h"

#include "base/min_max.h"
#include "base/time_units.h"

#include <stdcountof.h>

#define STARVED_NS (ESK_NS_PER_S * 9 / 10) /* The least Retry-After, less a timer's error. */
/* A waiter may return this long after its wait is over. Retry-After rounds up to whole seconds. */
#define GRACE_NS (3 * ESK_NS_PER_S)

void esk_budget_queue_init(struct esk_budget_queue *queue) {
    *queue = (struct esk_budget_queue){0};
    pthread_mutex_init(&queue->lock, nullptr);
}

void esk_budget_queue_fini(struct esk_budget_queue *queue) {
    pthread_mutex_destroy(&queue->lock);
}

/* Returns the request's place, or else a free one of its class, or nullptr. The first class is for
 * over a quarter of the budget, the second for over a sixteenth, and so on. */
static struct esk_budget_waiter *find_place(struct esk_budget_queue *queue, uint64_t rate,
                                            uint64_t bytes, uint64_t now_ns) {
    size_t class = 0;
    while (class + 1 < ESK_BUDGET_QUEUE_CLASSES && bytes <= rate >> (2 * class + 2)) {
        class++;
    }
    struct esk_budget_waiter *unused = nullptr;
    for (size_t i = 0; i < ESK_BUDGET_QUEUE_PLACES; i++) {
        struct esk_budget_waiter *waiter = &queue->waiters[class * ESK_BUDGET_QUEUE_PLACES + i];
        if (waiter->expires_ns <= now_ns) {
            unused = waiter;
        } else if (waiter->bytes == bytes) {
            return waiter;
        }
    }
    if (unused != nullptr) {
        *unused = (struct esk_budget_waiter){.bytes = bytes, .first_ns = now_ns};
    }
    return unused;
}

/* Returns the bytes of the starved requests that were first refused before `since_ns`. */
static uint64_t reserved_bytes(const struct esk_budget_queue *queue, uint64_t rate,
                               uint64_t since_ns, uint64_t now_ns) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < countof(queue->waiters); i++) {
        const struct esk_budget_waiter *waiter = &queue->waiters[i];
        if (waiter->expires_ns > now_ns && waiter->first_ns < since_ns &&
            waiter->last_ns >= waiter->first_ns + STARVED_NS) {
            bytes += ESK_MIN(waiter->bytes, rate - bytes);
        }
    }
    return bytes;
}

bool esk_budget_queue_take(struct esk_budget_queue *queue, struct esk_budget *budget, uint64_t rate,
                           uint64_t bytes, uint64_t now_ns, uint64_t *wait_ns) {
    if (atomic_load_explicit(&queue->empty_ns, memory_order_relaxed) <= now_ns &&
        esk_budget_take(budget, rate, bytes, now_ns, wait_ns)) {
        return true;
    }
    pthread_mutex_lock(&queue->lock);
    struct esk_budget_waiter *own = find_place(queue, rate, bytes, now_ns);
    const uint64_t reserved =
        reserved_bytes(queue, rate, own != nullptr ? own->first_ns : now_ns, now_ns);
    const bool is_taken = esk_budget_take(budget, rate, bytes + reserved, now_ns, wait_ns);
    if (is_taken) {
        esk_budget_refund(budget, rate, reserved);
    } else {
        *wait_ns -= ESK_MIN(*wait_ns, (uint64_t)((double)reserved / (double)rate * ESK_NS_PER_S));
    }
    if (own != nullptr) {
        own->last_ns = now_ns;
        own->expires_ns = is_taken ? 0 : now_ns + *wait_ns + GRACE_NS;
        queue->empty_ns = ESK_MAX((uint64_t)queue->empty_ns, own->expires_ns);
    }
    pthread_mutex_unlock(&queue->lock);
    return is_taken;
}
