/* SPDX-License-Identifier: Apache-2.0 */
/* Lets an operator recover a partition that has no majority of intact replicas. The partition
 * continues from the longest log among its replicas on live nodes. This is an operation as
 * described in broker.h, and works on any node. */
#pragma once

#include "broker/rpc/rpc.h"

struct esk_loss_acceptance {
    struct esk_slice topic; /* A topic name or ESK_OFFSETS_TOPIC. */
    uint32_t partition;
    /* The partition is to start empty, so only check that it has no replica to continue from, and
     * change nothing. See broker/tier/restart.h. */
    bool is_empty;
    void (*done)(struct esk_loss_acceptance *acceptance, enum esk_err err);
    uint32_t node;             /* Output: the node whose replica was chosen. */
    uint64_t end_offset;       /* Output: that replica's end offset; 0 for an offset partition. */
    uint64_t next_offset;      /* Output: the offset that the next record gets. */
    uint64_t kept_offsets;     /* Output of a restart: the offsets that tiered storage still has. */
    uint32_t placement_serial; /* Output: the version of the placement that was inspected. */
    uint64_t restart_offset;   /* Output: where that placement's last gap ends, or 0. */
    struct esk_error error;
};
/* Starts the operation. `done` may receive these errors:
 * - ESK_ERR_NOT_FOUND: the topic or partition does not exist.
 * - ESK_ERR_CONFLICT: the partition has an intact majority, or has no replica on a live node.
 * - ESK_ERR_UNAVAILABLE: a live node or the catalogue does not respond. */
void esk_broker_accept_loss(struct esk_broker_shard *shard, struct esk_loss_acceptance *acceptance);

extern const struct esk_rpc_kind esk_replica_inspection_rpc;
