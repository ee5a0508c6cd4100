/* SPDX-License-Identifier: Apache-2.0 */
/* Sends an empty RPC to the leader of each offset partition concerned. Only a node that is acting
 * as the partition's coordinator serves such an RPC. */
#include "broker/groups/coordinator_lookup.h"

#include "base/time_units.h"
#include "broker/groups/forward_private.h"

/* How long a lookup retries an offset partition's leader, which gives a new leader time to begin
 * its coordinator term. After that, the lookup reports no coordinator and the client retries. */
#define RETRY_MS 200

static size_t partition_of_name(const struct esk_coordinator_lookup *lookup,
                                struct esk_slice name) {
    return eski_coordinator_raft_group(lookup->home, name) - ESK_FIRST_OFFSET_GROUP;
}

static bool prepare_check(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc) {
    rpc->group_id = ESK_FIRST_OFFSET_GROUP + index;
    rpc->ignores_catalogue = true;
    rpc->deadline_ns = esk_loop_now_ns(round->home->loop) + RETRY_MS * ESK_NS_PER_MS;
    return ESK_CONTAINER(round, struct esk_coordinator_lookup, round)->nodes[index] != 0;
}

static void collect_check(struct esk_rpc_round *round, size_t index, struct esk_rpc *rpc,
                          enum esk_err err) {
    ESK_CONTAINER(round, struct esk_coordinator_lookup, round)->nodes[index] =
        err == ESK_OK ? esk_broker_leader(round->home, rpc->group_id) : 0;
}

static void checks_done(struct esk_rpc_round *round) {
    struct esk_coordinator_lookup *lookup =
        ESK_CONTAINER(round, struct esk_coordinator_lookup, round);
    lookup->done(lookup);
}

void esk_coordinator_lookup_begin(struct esk_broker_shard *home,
                                  struct esk_coordinator_lookup *lookup) {
    uint32_t partitions = home->broker->options.offset_partitions;
    lookup->home = home;
    lookup->nodes = esk_arena_alloc(lookup->arena, partitions * sizeof(*lookup->nodes));
    for (size_t i = 0; i < lookup->count; i++) {
        lookup->nodes[partition_of_name(lookup, lookup->names[i])] =
            esk_broker_coordinator(home, lookup->names[i]);
    }
    if (esk_broker_is_standalone(home)) {
        lookup->done(lookup);
        return;
    }
    lookup->round = (struct esk_rpc_round){.kind = &esk_empty_rpc,
                                           .count = partitions,
                                           .prepare = prepare_check,
                                           .collect = collect_check,
                                           .done = checks_done};
    esk_rpc_round_start(home, &lookup->round);
}

uint32_t esk_coordinator_lookup_node(const struct esk_coordinator_lookup *lookup,
                                     struct esk_slice name) {
    return lookup->nodes[partition_of_name(lookup, name)];
}
