/* SPDX-License-Identifier: Apache-2.0 */
/* A token bucket of bytes that refills at a constant rate and holds one second's worth. All shards
 * share the same bucket, which is a single word updated by compare-and-swap, so the quota is exact
 * across shards. Any thread may call these functions. Times must come from one monotonic clock; a
 * loop's cached iteration time is accurate enough. */
#pragma once

#include "base/bytes.h"

#include <stdatomic.h>

/* The bucket is stored as the time by which the refill will have covered all bytes taken so far.
 * The bucket is full if that time is not after now, empty if it is one second after now, and in
 * debt if it is later. The unit is 1/16 ns, because at 1 GB/s a byte costs only 1 ns. Each cost is
 * rounded up to a whole unit. */
struct esk_budget {
    atomic_uint_fast64_t paid_until;
};

/* Takes `bytes` from the bucket. `rate` is in bytes per second and must not be 0. If the bucket has
 * too little, takes nothing, returns false, and sets *wait_ns to the time until it has enough,
 * assuming no other takers. A request for more than one second's worth never succeeds. */
bool esk_budget_take(struct esk_budget *budget, uint64_t rate, uint64_t bytes, uint64_t now_ns,
                     uint64_t *wait_ns);
/* Puts back all or part of the bytes that were taken at this rate. Refund each take at most once.
 * Any refill that would have overflowed the bucket meanwhile is lost. */
void esk_budget_refund(struct esk_budget *budget, uint64_t rate, uint64_t bytes);
/* Takes `bytes` unconditionally, which may put the bucket into debt. */
void esk_budget_charge(struct esk_budget *budget, uint64_t rate, uint64_t bytes, uint64_t now_ns);
/* Like esk_budget_charge, but adds only the debt that is repaid within `within_ns`. */
void esk_budget_charge_within(struct esk_budget *budget, uint64_t rate, uint64_t bytes,
                              uint64_t now_ns, uint64_t within_ns);
/* Forgives all that is spent beyond `bytes`. No other thread may use the bucket meanwhile. */
void esk_budget_forgive_beyond(struct esk_budget *budget, uint64_t rate, uint64_t bytes,
                               uint64_t now_ns);
/* Returns the percentage of the bucket that is spent. A value above 100 means debt. */
uint64_t esk_budget_spent_percent(const struct esk_budget *budget, uint64_t now_ns);
/* Returns whether any budget is left. If not, sets *wait_ns to the time until some is available. */
bool esk_budget_has(const struct esk_budget *budget, uint64_t now_ns, uint64_t *wait_ns);
