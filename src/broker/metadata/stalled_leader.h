/* SPDX-License-Identifier: Apache-2.0 */
/* A stalled leader is elected, but cannot commit its first entry, because the majority needs a
 * voter without room to catch up. It serves only trims, which can make that room. RPCs and the
 * cluster's health count its partition as leaderless. Kafka's Metadata names it, because clients
 * send DeleteRecords only to a leader. Those clients then send it their other requests too, and
 * its refusals must not hold up their other partitions. */
#pragma once

#include <stdint.h>

struct esk_broker_shard;

/* Returns the live node that has announced itself as the group's stalled leader, or 0. Runs in the
 * shard's loop. */
uint32_t esk_broker_stalled_leader(const struct esk_broker_shard *shard, uint64_t group_id);
