/* SPDX-License-Identifier: Apache-2.0 */
/* Finds what one partition has lost, and lets it go on without that. broker/tier/loss_plan.h runs
 * these steps for an operator. Each is an operation as described in broker.h, and works on any
 * node.
 */
#pragma once

#include "broker/rpc/rpc.h"
#include "catalogue/placement/placement.h"
#include "partition/lost_uploads.h"

enum esk_loss_remedy {
    ESK_LOSS_NONE,
    ESK_LOSS_SURVIVOR, /* No intact majority is left, so the newest live log continues alone. */
    ESK_LOSS_RESTART,  /* A new replica continues from the uploads (broker/tier/restart.h). */
    ESK_LOSS_HOLES,    /* Some offsets are damaged on every live replica. */
};

struct esk_partition_loss {
    uint64_t group_id;
    bool without_uploads;
    void (*done)(struct esk_partition_loss *loss, enum esk_err err);
    /* The outputs of an inspection: */
    enum esk_loss_remedy remedy;
    struct esk_placement placement;
    uint32_t node;      /* The node that continues; 0 for a restart that has none yet. */
    uint32_t dead_node; /* A node of the placement that is down, or 0. */
    bool is_node_lost;  /* The replica that continues has lost data itself. */
    bool awaits_gap;    /* An interrupted restart has left that replica empty. */
    uint64_t term;
    uint64_t last_term; /* Of that replica's last entry; 0 if it is unknown. */
    struct esk_replica_extent extent;
    uint64_t end_offset;           /* For an offset partition, a Raft index. */
    struct esk_buffer uploads;     /* The stored manifest, if a lost survivor may need it. */
    struct esk_offset_set damaged; /* No live node has these offsets intact. */
    bool is_node_damaged;
    struct esk_offset_set unfillable; /* That replica's damage which no second plan may fill. */
    /* For each replica of the placement: */
    struct esk_offset_set intact[ESK_REPLICAS_MAX]; /* Its local offsets without known damage. */
    struct esk_set_aside_copy {
        struct esk_offset_set regained; /* The damage that only a node's lost/ can fill. */
        char *folders;                  /* Their pattern, or nullptr. */
    } set_aside[ESK_REPLICAS_MAX];
    struct esk_buffer transactions; /* Of struct esk_plan_transaction. */
    struct esk_error error;
};
void esk_partition_loss_fini(struct esk_partition_loss *loss);
/* Takes offsets off `damaged` and `regained`, because they need no plan. */
void esk_partition_loss_spare(struct esk_partition_loss *loss, uint64_t first, uint64_t end);
/* Returns whether `damaged` or any `regained` has an offset. */
bool esk_partition_loss_has_damage(const struct esk_partition_loss *loss);

/* Returns ESK_ERR_UNAVAILABLE with the remedy if this node's catalogue is lost. */
enum esk_err esk_broker_may_accept_loss(const struct esk_broker_shard *shard,
                                        struct esk_error *error);
/* Asks the live replicas, and changes nothing. Fails with ESK_ERR_UNAVAILABLE if one of them does
 * not respond, and with ESK_ERR_CONFLICT if a rebuild must end first. */
void esk_broker_inspect_loss(struct esk_broker_shard *shard, struct esk_partition_loss *loss);
/* Updates `extent` to what the survivor has with `uploads`, and changes nothing else. */
void esk_broker_weigh_uploads(struct esk_broker_shard *shard, struct esk_partition_loss *loss);
/* Applies ESK_LOSS_SURVIVOR or ESK_LOSS_HOLES. Fails with ESK_ERR_UNAVAILABLE if the placement has
 * changed since the inspection. */
void esk_broker_accept_loss(struct esk_broker_shard *shard, struct esk_partition_loss *loss);

/* Returns where the last gap in the partition's offsets ends, or 0. */
static inline uint64_t esk_placement_gap_end(const struct esk_placement *placement) {
    return placement->restart_offset > placement->gap_end_offset ? placement->restart_offset
                                                                 : placement->gap_end_offset;
}

/* The second RPC also reports damage and transactions, and replaces the first at ESK_LEVEL_HOLES.
 */
extern const struct esk_rpc_kind esk_replica_inspection_rpc, esk_replica_loss_rpc;
