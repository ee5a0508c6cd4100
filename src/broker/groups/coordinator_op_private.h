/* SPDX-License-Identifier: Apache-2.0 */
/* A coordinator op is an RPC to the shard that coordinates a group. There, the coordinator reads
 * and fills the request, and resolves topic names with its own copy of the catalogue. An op waits
 * while its group is being deleted or converted, and never runs for a group of another API key.
 *
 * Ops of an ordered RPC kind, which are the commits, are submitted in the order of their arrival.
 * While one of them waits for anything, the later ones for its group queue behind it. */
#pragma once

#include "broker/groups/coordinator_private.h"
#include "broker/groups/request.h"
#include "broker/rpc/rpc_private.h"
#include "partition/replicas.h"

struct eski_coordinator_op {
    /* The sender may set `kind`, and must set it for an op that can be forwarded. A sender that
     * sets `done` frees the op itself. By default, the op is freed and the request's `done` is
     * called, so the op must be at the start of its allocation. */
    struct esk_rpc rpc;
    /* The request that the op serves. For an op from another node, the RPC kind sets this and the
     * next three members before the op is served. */
    struct esk_group_request *request;
    /* Runs in the coordinator's loop, and must lead to eski_coordinator_op_complete, immediately or
     * later. If eski_coordinator_op_ensure_owner returns false, `run` may be called again from the
     * start. */
    void (*run)(struct eski_coordinator_op *op);
    /* For a read: a quorum must first confirm that this node is still the coordinator. */
    bool needs_read_barrier;
    /* The op does not wait for the group's deletion or its conversion from classic to
     * server-assigned, because `run` queues its changes. */
    bool is_never_deferred;
    /* The coordinator's shard; set when the op is served. */
    struct esk_broker_shard *coordinator;
    uint32_t partition; /* The group's offset partition. */
    /* Internal state: */
    struct eski_rpc_dispatch dispatch; /* Used if the op cannot be forwarded. */
    struct esk_mail mail;
    struct eski_owner_assignment owner_assignment;
    struct esk_read_barrier read_barrier;
    bool is_blocking;
    struct esk_link blocked; /* If is_blocking, the ops that queue behind this one. */
    struct esk_link link;    /* In another op's `blocked`, or in a list of suspended ops. */
};

static inline uint64_t eski_coordinator_raft_group(const struct esk_broker_shard *shard,
                                                   struct esk_slice name) {
    return ESK_FIRST_OFFSET_GROUP +
           esk_offsets_partition(name, shard->broker->options.offset_partitions);
}

/* Sends the op to the coordinator. It stays on this node if the request has `no_forwarding`, if
 * the op's kind cannot be encoded, or if there is no cluster. */
void eski_coordinator_op_send(struct esk_broker_shard *home, struct eski_coordinator_op *op);
/* Implements `serve` for the RPC kind of an op. */
void eski_coordinator_op_serve(struct esk_rpc *rpc, struct esk_partition *partition);
void eski_coordinator_op_complete(struct eski_coordinator_op *op, enum esk_err err);
/* Ensures that the group has an owning API key. Call this before anything that may create the group
 * or make it the caller's. If it returns false, the op is assigning the owner or has failed, and
 * the caller must not touch the op again. */
bool eski_coordinator_op_ensure_owner(struct eski_coordinator_op *op);
/* Makes the caller the owner of the unowned group, and then runs the op again or fails it. */
void eski_coordinator_op_assign_owner(struct eski_coordinator_op *op);

/* Makes a running op wait in `list`, until the second function runs all of these again. */
void eski_coordinator_op_suspend(struct eski_coordinator_op *op, struct esk_link *list);
void eski_coordinator_ops_resume(struct esk_link *list);
/* Runs the ops that queue behind an ordered op. Call this when the op has submitted its entry. */
void eski_coordinator_op_unblock(struct eski_coordinator_op *op);

/* Returns the group's replicated state, or nullptr if it has none. */
static inline const struct esk_consumer_group_state *
eski_coordinator_op_group_state(const struct eski_coordinator_op *op) {
    return esk_offsets_group(op->coordinator->owned->offsets[op->partition], op->request->group);
}
