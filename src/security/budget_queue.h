/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps small requests from starving a large one of a budget. A refused request is recognised by
 * its size when it is repeated. Once it has been refused for a second, younger requests must leave
 * its bytes in the budget. That ends when it succeeds, or is no longer repeated. Any thread may
 * call these functions. A lock is taken only while requests are being refused. */
#pragma once

#include "security/budget.h"

#include <pthread.h>

/* Requests are classed by their size, so that many of one class cannot take all places. */
#define ESK_BUDGET_QUEUE_CLASSES 4
#define ESK_BUDGET_QUEUE_PLACES 8 /* In each class. */

struct esk_budget_queue {
    pthread_mutex_t lock;
    atomic_uint_fast64_t empty_ns; /* When the last waiter expires. */
    struct esk_budget_waiter {
        uint64_t bytes;
        uint64_t first_ns, last_ns; /* The first and the last refusal. */
        uint64_t expires_ns;        /* The place is free from then on. */
    } waiters[ESK_BUDGET_QUEUE_CLASSES * ESK_BUDGET_QUEUE_PLACES];
};

void esk_budget_queue_init(struct esk_budget_queue *queue);
void esk_budget_queue_fini(struct esk_budget_queue *queue);
/* Works like esk_budget_take. *wait_ns leaves out the time for the requests that go first. */
bool esk_budget_queue_take(struct esk_budget_queue *queue, struct esk_budget *budget, uint64_t rate,
                           uint64_t bytes, uint64_t now_ns, uint64_t *wait_ns);

struct esk_usage;
/* Returns the queue of a key's produce budget (usage.c). */
struct esk_budget_queue *esk_usage_produce_queue(struct esk_usage *usage);
