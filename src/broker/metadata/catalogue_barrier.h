/* SPDX-License-Identifier: Apache-2.0 */
/* A read barrier for the catalogue (ReadIndex; Raft thesis, 6.4), usable from any shard of any
 * node. A node that is cut off keeps an old copy, so "exists" or "does not exist" is a definite
 * answer to a change only after this barrier. */
#pragma once

#include "broker/rpc/rpc.h"

/* Owned by the caller, and must stay valid until `done`. */
struct esk_catalogue_barrier {
    struct esk_rpc rpc; /* Internal, as are all fields except `done`. */
    /* Called once, never inside the starting call. ESK_OK means that this shard's copy has every
     * change that was committed before the call. ESK_ERR_NO_QUORUM means that this could not be
     * confirmed within 5 s. */
    void (*done)(struct esk_catalogue_barrier *barrier, enum esk_err err);
    struct esk_broker_shard *home;
    /* The catalogue revision that the leader reported, which this shard must reach. */
    uint64_t revision;
    struct esk_timer timer;
};

/* Returns false for a standalone broker or a cluster of one node, and while a node starts or
 * stops. */
bool esk_catalogue_barrier_is_needed(const struct esk_broker_shard *shard);
void esk_catalogue_barrier_begin(struct esk_broker_shard *home,
                                 struct esk_catalogue_barrier *barrier);

extern const struct esk_rpc_kind esk_catalogue_barrier_rpc;
