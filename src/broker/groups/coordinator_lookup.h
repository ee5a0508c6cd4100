/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the nodes that coordinate a list of groups or transactional ids, for FindCoordinator. A
 * node is reported only after it has confirmed that it is the coordinator, because the last
 * announced leader of an offset partition may have lost its quorum or may not have loaded the
 * partition yet. The operation follows the conventions of broker.h. */
#pragma once

#include "broker/rpc/rpc.h"

struct esk_coordinator_lookup {
    const struct esk_slice *names; /* The names and the arena are borrowed until `done`. */
    size_t count;
    struct esk_arena *arena;
    /* May be called before esk_coordinator_lookup_begin returns. */
    void (*done)(struct esk_coordinator_lookup *lookup);
    /* Internal state: */
    struct esk_broker_shard *home;
    struct esk_rpc_round round;
    uint32_t *nodes; /* The coordinating node of each offset partition. */
};
void esk_coordinator_lookup_begin(struct esk_broker_shard *home,
                                  struct esk_coordinator_lookup *lookup);
/* Returns the node that coordinates `name`, or 0 if no node does at present. `name` must be one of
 * the lookup's names. Valid once `done` has been called. */
uint32_t esk_coordinator_lookup_node(const struct esk_coordinator_lookup *lookup,
                                     struct esk_slice name);
