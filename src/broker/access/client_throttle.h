/* SPDX-License-Identifier: Apache-2.0 */
/* Enforces the quotas of Kafka's clients (client_quotas.h), by telling each request how long its
 * connection must be muted. All functions run in the shard's loop.
 *
 * Many connections may share a consume quota. If all of them read at once, each would be muted for
 * the bytes of all. A fetch therefore reserves the bytes that it expects before it reads, and the
 * others are refused until that debt is paid. A consumer that has caught up reserves nothing,
 * because its fetch mostly waits. If such a fetch finds records while the quota is deep in debt,
 * they are withheld, as in Kafka, and the consumer's next fetch reserves their size. */
#pragma once

#include "broker/access/quotas.h"
#include "security/budget_table.h"

/* Returns the bytes per second that the client may use, or 0 if it has no such quota. */
uint64_t esk_client_quota_rate(const struct esk_broker_shard *shard,
                               const struct esk_caller *caller, struct esk_slice client_id,
                               enum esk_quota quota);
/* Limits `bytes` to one second of the consume quota, so that one read cannot cause a long delay. */
uint32_t esk_client_quota_bound_consume(const struct esk_broker_shard *shard,
                                        const struct esk_caller *caller, struct esk_slice client_id,
                                        uint32_t bytes);
/* Charges produced `bytes`, as measured on the wire, even if the budget goes negative. Returns the
 * milliseconds until the budget recovers, or 0 if no delay is needed. */
uint32_t esk_client_quota_produce(const struct esk_broker_shard *shard,
                                  const struct esk_caller *caller, struct esk_slice client_id,
                                  uint64_t bytes);

/* The state of one connection, which runs one fetch at a time. It starts zeroed. */
struct esk_fetch_throttle {
    struct esk_budget_hold reserved;
    uint64_t expected_bytes; /* What the next fetch reserves. */
    uint32_t refusals;       /* How many fetches in a row were refused. */
};

/* What a fetch has read. */
struct esk_fetch_yield {
    uint64_t bytes;
    bool is_caught_up; /* The next fetch will probably wait for records. */
    bool is_acquired;  /* The records are locked for this client, so they are never withheld. */
};

/* Reserves the expected bytes and returns 0, or refuses the fetch and returns the delay in
 * milliseconds. Only a fetch that was not refused is settled. */
uint32_t esk_client_quota_reserve(const struct esk_broker_shard *shard,
                                  const struct esk_caller *caller, struct esk_slice client_id,
                                  struct esk_fetch_throttle *throttle);
/* Replaces the reservation with the bytes that were read, and sets *delay_ms. Returns false, and
 * charges nothing, if the records must be withheld. */
bool esk_client_quota_settle(const struct esk_broker_shard *shard, const struct esk_caller *caller,
                             struct esk_slice client_id, struct esk_fetch_throttle *throttle,
                             struct esk_fetch_yield yield, uint32_t *delay_ms);
