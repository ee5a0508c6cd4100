/* SPDX-License-Identifier: Apache-2.0 */
/* Waits until other nodes have a catalogue change. A shard serves an RPC only after it has finished
 * the caller's revision, and by then all shards of its node have that revision in their copies. An
 * empty RPC is therefore enough. */
#include "base/time_units.h"
#include "broker/metadata/changes_private.h"
#include "broker/rpc/rpc.h"

#include <stdlib.h>

#define RETRY_MS 100

struct query {
    struct esk_rpc rpc;
    struct propagation *propagation;
};

/* Queries the nodes in change->missing, in rounds. */
struct propagation {
    struct esk_broker_shard *home;
    struct esk_change *change;
    uint64_t deadline_ns;
    struct esk_timer timer;
    uint32_t waiting;
    struct query queries[];
};

static void serve_query(struct esk_rpc *rpc, struct esk_partition *) {
    esk_rpc_respond(rpc, ESK_OK);
}

const struct esk_rpc_kind esk_empty_rpc = {.number = ESK_RPC_REVISION,
                                           .size = sizeof(struct query),
                                           .is_idempotent = true,
                                           .serve = serve_query};

static void query_answered(struct esk_rpc *rpc, enum esk_err err) {
    struct propagation *propagation = ESK_CONTAINER(rpc, struct query, rpc)->propagation;
    struct esk_broker_shard *home = propagation->home;
    struct esk_change *change = propagation->change;
    uint64_t now_ns = esk_loop_now_ns(home->loop);
    if (err != ESK_OK) {
        esk_node_set_add(&change->missing, rpc->node);
    }
    if (--propagation->waiting > 0) {
        return;
    }
    if (change->reach == ESK_REACH_ALL_NODES && change->missing.count > 0 &&
        now_ns < propagation->deadline_ns && !home->stopping) {
        esk_timer_start(home->loop, &propagation->timer, now_ns + RETRY_MS * ESK_NS_PER_MS);
        return;
    }
    free(propagation);
    eski_operation_end(home);
    change->done(change, ESK_OK);
}

static void query_missing_nodes(struct esk_timer *timer) {
    struct propagation *propagation = ESK_CONTAINER(timer, struct propagation, timer);
    struct esk_node_set *missing = &propagation->change->missing;
    propagation->waiting = missing->count;
    for (uint32_t i = 0; i < missing->count; i++) {
        propagation->queries[i] = (struct query){
            {.kind = &esk_empty_rpc, .node = missing->nodes[i], .done = query_answered},
            propagation};
        esk_rpc_send(propagation->home, &propagation->queries[i].rpc);
    }
    missing->count = 0;
}

static bool is_awaited(const struct esk_broker_shard *home, enum esk_change_reach reach,
                       const struct esk_node *node) {
    if (node->id == home->broker->node || reach == ESK_REACH_THIS_NODE) {
        return false;
    }
    const struct esk_node_status status = esk_broker_status(home, node->id);
    bool can_store = status.liveness == ESK_NODE_ALIVE && !status.is_full;
    return reach == ESK_REACH_ALL_NODES || (node->state != ESK_NODE_JOINING && can_store);
}

void eski_change_await_propagation(struct esk_broker_shard *home, struct esk_change *change) {
    const struct esk_nodes *nodes = &home->catalogue.nodes;
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (is_awaited(home, change->reach, &nodes->all[i])) {
            esk_node_set_add(&change->missing, nodes->all[i].id);
        }
    }
    if (change->missing.count == 0) {
        change->done(change, ESK_OK);
        return;
    }
    struct propagation *propagation =
        esk_alloc(sizeof(*propagation) + change->missing.count * sizeof(struct query));
    *propagation = (struct propagation){.home = home,
                                        .change = change,
                                        .deadline_ns = esk_loop_now_ns(home->loop) +
                                                       ESKI_CHANGE_TIMEOUT_MS * ESK_NS_PER_MS,
                                        .timer = {.run = query_missing_nodes}};
    eski_operation_begin(home);
    query_missing_nodes(&propagation->timer);
}
