/* SPDX-License-Identifier: Apache-2.0 */
/* The RPC by which a Raft group's leader describes the group's replicas. */
#pragma once

#include "broker/rpc/rpc.h"
#include "partition/replicas.h"

/* Queries the replication progress of a group's replicas. Pass it to esk_rpc_send with the kind
 * esk_quorum_rpc. */
struct esk_quorum {
    struct esk_rpc rpc;
    /* Outputs: */
    uint32_t leader;
    int32_t epoch;
    uint64_t commit_index;
    size_t count;
    struct esk_replica_progress replicas[ESK_REPLICAS_MAX];
};
extern const struct esk_rpc_kind esk_quorum_rpc;
