/* SPDX-License-Identifier: Apache-2.0 */
/* Request memory: the budgets for the requests of all protocol servers. The records that consumers
 * read have their own memory (platform/read_memory.h). esk_broker_memory_acquire is for small
 * amounts and refuses at once. A large amount is reserved as a whole before any of it is used, and
 * reservations are granted in arrival order.
 *
 * Small requests may fill a shard's whole share, bodies half of it, and bodies together with their
 * parsers three quarters. So large bodies cannot starve small requests, and bodies that are being
 * received cannot starve the parsers that would release them. The first reservation of each kind is
 * always granted, however large, and counts as at most half a share (a body) or a quarter (a
 * parser). One body can therefore always be received and one parsed, which rules out deadlock. */
#pragma once

#include "base/list.h"
#include "broker/core/shards.h"
#include "platform/executor.h"

#include <stdatomic.h>

/* Each shard has a share of both budgets, which have the same size and the same rules. A function
 * without a `budget` parameter uses the general one. */
enum esk_memory_budget {
    ESK_BUDGET_GENERAL,
    /* Fetches and takes. They keep state for each partition while they wait for records or for read
     * memory, and a crowd of them must not hold back other requests. */
    ESK_BUDGET_FETCHES,
    ESK_BUDGETS,
};

/* Acquires a small amount of request memory, from any loop. Returns false if the budget is
 * exceeded; the caller then answers with HTTP status 503 or waits. */
bool esk_broker_memory_acquire(struct esk_broker_shard *shard, uint64_t bytes);
bool esk_request_memory_acquire(struct esk_broker_shard *shard, enum esk_memory_budget budget,
                                uint64_t bytes);
/* Adds `bytes` to a request's charge, which the caller later releases. A request counts as at most
 * three quarters of the share, so one of any size can run, and small requests are still served
 * while its client reads slowly. If the charge does not fit, releases all of it and returns false.
 */
bool esk_broker_memory_charge(struct esk_broker_shard *shard, uint64_t *charged_bytes,
                              uint64_t bytes);
/* Acquires memory for one piece of a large job. Succeeds only if three quarters of the shard's
 * share stay free. */
bool esk_request_memory_acquire_spare(struct esk_broker_shard *shard, enum esk_memory_budget budget,
                                      uint64_t bytes);
/* Accounts for memory that is already allocated, even if that exceeds the budget. */
void esk_request_memory_count(struct esk_broker_shard *shard, enum esk_memory_budget budget,
                              uint64_t bytes);
void esk_broker_memory_release(struct esk_broker_shard *shard, uint64_t bytes);
void esk_request_memory_release(struct esk_broker_shard *shard, enum esk_memory_budget budget,
                                uint64_t bytes);
uint64_t esk_request_memory_used(const struct esk_broker_shard *shard,
                                 enum esk_memory_budget budget);
/* Returns whether more than half of the shard's share is in use. Waits should then end sooner. */
bool esk_request_memory_is_short(const struct esk_broker_shard *shard,
                                 enum esk_memory_budget budget);

enum esk_memory_kind {
    ESK_MEMORY_BODY, /* A request body, during and after its reception. */
    /* The extra memory for parsing a request body. A request that holds such a reservation must not
     * wait for anything else. */
    ESK_MEMORY_PARSER,
};
#define ESK_MEMORY_KINDS 2

struct esk_memory_reservation {
    enum esk_memory_kind kind;
    uint64_t bytes; /* The requested size; after the grant, the size that is accounted. */
    void (*granted)(struct esk_memory_reservation *reservation);
    struct esk_link link; /* In the shard's queue while the reservation waits. */
    bool is_granted;
    enum esk_memory_budget budget;
};

/* A shard's share of one budget. Only memory.c uses the members. */
struct esk_request_memory_share {
    struct esk_broker_shard *shard;
    atomic_uint_fast64_t used;
    struct esk_link queues[ESK_MEMORY_KINDS];
    atomic_uint held[ESK_MEMORY_KINDS]; /* The number of granted reservations. */
    atomic_bool is_awaited;             /* At least one reservation is waiting. */
    atomic_bool is_posted;              /* `mail` is posted and has not run yet. */
    struct esk_mail mail;
};

/* Requests a reservation, in the shard's loop. Returns true if it is granted at once. Otherwise
 * `granted` is called later from the loop, never from inside another call, unless the reservation
 * is unreserved first. */
bool esk_broker_memory_reserve(struct esk_broker_shard *shard,
                               struct esk_memory_reservation *reservation);
/* Acquires `bytes` more for the holder of a reservation, from any thread. Returns false if that
 * exceeds the share while other reservations of the same kind are held; a sole holder always
 * succeeds. The bytes are returned with esk_broker_memory_release. */
bool esk_broker_memory_acquire_more(struct esk_broker_shard *shard,
                                    const struct esk_memory_reservation *reservation,
                                    uint64_t bytes);
/* Releases a granted reservation or cancels a waiting one, in the shard's loop. Does nothing for a
 * zeroed reservation. */
void esk_broker_memory_unreserve(struct esk_broker_shard *shard,
                                 struct esk_memory_reservation *reservation);
