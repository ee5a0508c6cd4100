/* SPDX-License-Identifier: Apache-2.0 */
/* The quota budgets and traffic counters of one API key, across all shards and protocols. The
 * shards' copies of a key share one reference-counted esk_usage, which a registry finds by key id.
 * Any thread may call these functions. A lock is held briefly when a copy of a key is created or
 * freed, but never to count traffic. */
#pragma once

#include "security/budget.h"

struct esk_usage_registry;

#define ESK_REFUSAL_COUNT 5 /* The number of kinds of refusal in broker/access/refusals.h. */

struct esk_usage {
    uint64_t key_id;
    atomic_uint_fast64_t produce_rate; /* Bytes per second; 0 means no quota. */
    atomic_uint_fast64_t consume_rate;
    struct esk_budget produce;
    struct esk_budget consume;
    atomic_uint_fast64_t produced_bytes; /* This counter and the next two use relaxed ordering. */
    atomic_uint_fast64_t consumed_bytes;
    atomic_uint_fast64_t throttled; /* Requests that a quota refused or delayed. */
    atomic_uint_fast64_t refused[ESK_REFUSAL_COUNT];
    atomic_int_fast64_t used_ms;     /* When this node last saw the key in use; 0 if never. */
    atomic_uint_fast64_t used_bytes; /* The traffic that used_ms accounts for. */
    unsigned references;             /* Protected by the registry's lock. */
    struct esk_usage_registry *registry;
};

struct esk_usage_registry *esk_usage_registry_create(void);
/* Destroys the registry, whose usages must all have been released. Does nothing for nullptr. */
void esk_usage_registry_destroy(struct esk_usage_registry *registry);

/* Returns a new reference to the key's usage, and creates the usage if it does not exist. */
struct esk_usage *esk_usage_find(struct esk_usage_registry *registry, uint64_t key_id,
                                 uint64_t produce_rate, uint64_t consume_rate);
void esk_usage_release(struct esk_usage *usage);
/* Sets the quota rates. A budget whose rate changes is reset to full. */
void esk_usage_set_rates(struct esk_usage *usage, uint64_t produce_rate, uint64_t consume_rate);
