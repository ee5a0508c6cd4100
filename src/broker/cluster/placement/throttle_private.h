/* SPDX-License-Identifier: Apache-2.0 */
/* Replication throttles (KIP-73), which limit how fast a node sends and receives snapshots. */
#pragma once

#include "partition/replicas.h"

/* Implements esk_peer_ops.throttle. `context` is the broker shard, in whose loop this runs. */
bool eski_throttle_catch_up(void *context, uint64_t group_id, bool is_leader, uint32_t bytes,
                            struct esk_copy_grant *grant);
