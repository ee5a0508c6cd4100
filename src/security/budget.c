/* SPDX-License-Identifier: Apache-2.0 */
#include "security/budget.h"
#include "base/min_max.h"
#include "base/time_units.h"

#define UNITS_PER_NS 16 /* With this unit, 64 bits hold 36 years of monotonic time. */
#define SECOND (ESK_NS_PER_S * UNITS_PER_NS)
/* A bucket's debt is capped at one hour of refill, which is more than any single read should
 * cause. */
#define DEBT_MAX (3600 * SECOND)

/* Returns the time needed to refill `bytes` at this rate, in budget units and rounded up. */
static uint64_t cost(uint64_t rate, uint64_t bytes) {
    if (bytes < UINT64_C(1) << 30) { /* Fast path: the product fits 64 bits. */
        uint64_t product = bytes * SECOND;
        uint64_t units = product / rate + (product % rate != 0);
        return ESK_MIN(units, DEBT_MAX);
    }
    unsigned __int128 units = ((unsigned __int128)bytes * SECOND + rate - 1) / rate;
    return units < DEBT_MAX ? (uint64_t)units : DEBT_MAX;
}

static uint64_t in_ns(uint64_t units) {
    return (units + UNITS_PER_NS - 1) / UNITS_PER_NS;
}

bool esk_budget_take(struct esk_budget *budget, uint64_t rate, uint64_t bytes, uint64_t now_ns,
                     uint64_t *wait_ns) {
    uint64_t now = now_ns * UNITS_PER_NS;
    uint64_t price = cost(rate, bytes);
    uint64_t paid = atomic_load_explicit(&budget->paid_until, memory_order_relaxed);
    uint64_t end;
    do {
        end = ESK_MAX(paid, now) + price;
        if (end > now + SECOND) {
            *wait_ns = in_ns(end - now - SECOND);
            return false;
        }
    } while (!atomic_compare_exchange_weak_explicit(&budget->paid_until, &paid, end,
                                                    memory_order_relaxed, memory_order_relaxed));
    return true;
}

/* The subtraction stops at zero, because the rate may have changed since the bytes were taken. */
void esk_budget_refund(struct esk_budget *budget, uint64_t rate, uint64_t bytes) {
    uint64_t price = cost(rate, bytes);
    uint64_t paid = atomic_load_explicit(&budget->paid_until, memory_order_relaxed);
    uint64_t end;
    do {
        end = ESK_MAX(paid, price) - price;
    } while (!atomic_compare_exchange_weak_explicit(&budget->paid_until, &paid, end,
                                                    memory_order_relaxed, memory_order_relaxed));
}

void esk_budget_charge_within(struct esk_budget *budget, uint64_t rate, uint64_t bytes,
                              uint64_t now_ns, uint64_t within_ns) {
    uint64_t now = now_ns * UNITS_PER_NS;
    uint64_t end_max = now + within_ns * UNITS_PER_NS;
    uint64_t price = cost(rate, bytes);
    uint64_t paid = atomic_load_explicit(&budget->paid_until, memory_order_relaxed);
    uint64_t end;
    do {
        end = ESK_MAX(paid, now) + price;
        end = end < end_max ? end : ESK_MAX(paid, end_max);
    } while (!atomic_compare_exchange_weak_explicit(&budget->paid_until, &paid, end,
                                                    memory_order_relaxed, memory_order_relaxed));
}

void esk_budget_charge(struct esk_budget *budget, uint64_t rate, uint64_t bytes, uint64_t now_ns) {
    esk_budget_charge_within(budget, rate, bytes, now_ns, DEBT_MAX / UNITS_PER_NS);
}

void esk_budget_forgive_beyond(struct esk_budget *budget, uint64_t rate, uint64_t bytes,
                               uint64_t now_ns) {
    uint64_t end_max = now_ns * UNITS_PER_NS + cost(rate, bytes);
    if (atomic_load_explicit(&budget->paid_until, memory_order_relaxed) > end_max) {
        atomic_store_explicit(&budget->paid_until, end_max, memory_order_relaxed);
    }
}

uint64_t esk_budget_spent_percent(const struct esk_budget *budget, uint64_t now_ns) {
    uint64_t now = now_ns * UNITS_PER_NS;
    uint64_t paid = atomic_load_explicit(&budget->paid_until, memory_order_relaxed);
    return (ESK_MAX(paid, now) - now) / (SECOND / 100);
}

bool esk_budget_has(const struct esk_budget *budget, uint64_t now_ns, uint64_t *wait_ns) {
    uint64_t empty = (now_ns * UNITS_PER_NS) + SECOND;
    uint64_t paid = atomic_load_explicit(&budget->paid_until, memory_order_relaxed);
    if (paid < empty) {
        return true;
    }
    *wait_ns = in_ns(paid - empty + 1);
    return false;
}
