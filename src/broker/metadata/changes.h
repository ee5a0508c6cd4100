/* SPDX-License-Identifier: Apache-2.0 */
/* Changes to the catalogue, from any node. A change waits in a queue in shard 0, is decided against
 * this node's catalogue, and is proposed to the leader of Raft group 0 as the next revision. If
 * another node's change takes that revision, the change is decided again. */
#pragma once

#include "broker/core/shards.h"
#include "broker/metadata/replica_set.h"
#include "catalogue/catalogue.h"

/* The nodes that must have a change before it completes, in addition to all shards of this node. */
enum esk_change_reach {
    /* All live nodes, because the client's next request may go to any of them. */
    ESK_REACH_LIVE_NODES,
    /* All nodes, including dead ones. Nodes that do not confirm in time are listed in `missing`. */
    ESK_REACH_ALL_NODES,
    ESK_REACH_THIS_NODE,
};

/* Owned by the caller, and must stay valid until `done`. Any shard may submit a change. */
struct esk_change {
    /* Fills *entry or refuses the change. Runs in shard 0's loop when the change is first in the
     * queue or may join a batch, possibly several times. Of the data that the caller's loop owns,
     * it may use only what was set before the submit and stays unchanged until `done`. The entry's
     * slices are borrowed until the call has returned and the payload is built. ESK_OK with
     * entry->kind 0 and no placements means that nothing needs to be written. */
    enum esk_err (*decide)(struct esk_change *change, const struct esk_catalogue *catalogue,
                           struct esk_catalogue_change *entry, struct esk_error *error);
    /* Valid during `decide`, which appends the placements that go with the entry. */
    struct esk_buffer *placements;
    /* `decide` follows the rules of change_batch.h, so the change may share an entry with others.
     */
    bool may_batch;
    struct esk_change_batch *batch; /* Valid during `decide`. */
    /* Runs in shard 0's loop right after the entry is applied there. May be nullptr. */
    void (*applied)(struct esk_change *change, struct esk_catalogue *catalogue);
    /* Called once in the caller's loop, never inside the starting call, when the change is durable
     * and has propagated as `reach` requires, or has failed. ESK_ERR_AGAIN means that the disk
     * filled up during the write, and the change may still be written once there is room. In a
     * cluster, ESK_ERR_NO_QUORUM and ESK_ERR_OUTCOME_UNKNOWN are possible too. */
    void (*done)(struct esk_change *change, enum esk_err err);
    /* The change is allowed even when the disk is full, whether or not it frees space. */
    bool frees_room;
    /* A refusal, or a decision to write nothing, is normally reported only after a read barrier.
     * This flag skips the barrier, for decisions that are equally valid on an old copy of the
     * catalogue. */
    bool is_decided_locally;
    enum esk_change_reach reach;
    struct esk_node_set missing; /* Output: the awaited nodes that did not confirm the change. */
    struct esk_error error;      /* Output. */
};
void esk_change_submit(struct esk_broker_shard *shard, struct esk_change *change);
/* How many changes can share an entry. A request submits no more at a time, so that it delays
 * neither other changes nor a stop. */
#define ESK_BATCHED_CHANGES_MAX 256u
