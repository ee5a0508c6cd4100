/* SPDX-License-Identifier: Apache-2.0 */
/* Makes a group's leader prove that a majority still follows it. A leader relies on node liveness,
 * so it does not detect by itself that replicas on live nodes are lost. A leader that fails the
 * check steps down, and the group is then reported as leaderless. */
#pragma once

#include "base/map.h"
#include "broker/rpc/rpc.h"
#include "catalogue/placement/placement.h"

/* A shard's majority checks. Only the shard's loop uses them. */
struct eski_majority_checks {
    struct esk_broker_shard *shard;
    struct esk_u64_map by_group;
};

/* Returns whether a majority check has succeeded for this placement. If not, a check is in flight
 * after the call, and its success makes the leader reconciler examine the Raft group again. */
bool eski_majority_check_poll(struct eski_majority_checks *checks,
                              const struct esk_placement *placement);
/* Discards the result of the group's check, even if the check is still in flight. */
void eski_majority_check_forget(struct eski_majority_checks *checks, uint64_t group_id);
/* Frees the checks. The shard must have no operation in flight. */
void eski_majority_checks_fini(struct eski_majority_checks *checks);

extern const struct esk_rpc_kind eski_majority_check_rpc;
