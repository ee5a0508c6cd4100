/* SPDX-License-Identifier: Apache-2.0 */
/* Token buckets (see budget.h) that are found by a 64-bit id and shared by all threads. A bucket
 * is created when it is first charged. A bucket that has refilled is the same as a new one, so such
 * buckets are dropped, and the table's size follows the number of active clients. Each call holds a
 * lock briefly. */
#pragma once

#include "base/bytes.h"

/* How long Kafka counts a request against a quota, with its default of 11 samples of 1 s. */
#define ESK_BUDGET_WINDOW_S 11

struct esk_budget_table;

struct esk_budget_table *esk_budget_table_create(void);
void esk_budget_table_destroy(struct esk_budget_table *table); /* Does nothing for nullptr. */

/* Takes `bytes` from the bucket `id`, which refills at `rate` bytes per second and may go into
 * debt. A bucket whose rate has changed starts full. Returns the nanoseconds until the bucket is
 * out of debt, or 0 if it has none. */
uint64_t esk_budget_table_charge(struct esk_budget_table *table, uint64_t id, uint64_t rate,
                                 uint64_t bytes, uint64_t now_ns);
/* Like esk_budget_table_charge, but the bucket forgets the bytes after ESK_BUDGET_WINDOW_S. The
 * sender must still serve the whole wait. A bucket is used with only one of the two functions. */
uint64_t esk_budget_table_charge_in_window(struct esk_budget_table *table, uint64_t id,
                                           uint64_t rate, uint64_t bytes, uint64_t now_ns);

/* Bytes that are taken from a bucket that forgets, and that may be put back. */
struct esk_budget_hold {
    uint64_t id;
    uint64_t rate;
    uint64_t bytes;
    uint64_t second; /* Internal: when the bytes were taken. */
};
/* In one step, puts back `returned`, which may be nullptr, and then takes `taken` as
 * esk_budget_table_charge_in_window does. If the bucket's debt exceeds debt_max_ns in between,
 * takes nothing and returns false. Sets *wait_ns to the debt that remains. */
bool esk_budget_table_exchange(struct esk_budget_table *table,
                               const struct esk_budget_hold *returned,
                               struct esk_budget_hold *taken, uint64_t debt_max_ns, uint64_t now_ns,
                               uint64_t *wait_ns);
size_t esk_budget_table_count(struct esk_budget_table *table); /* The buckets in memory. */
