/* SPDX-License-Identifier: Apache-2.0 */
/* The two RPCs for orphaned transactions: one lists a coordinator's open transactions, and the
 * other lists the orphans that a shard has found. */
#include "broker/transactions/orphans_private.h"

#include "broker/core/coordinator_term.h"

#include <stdlib.h>

/* Moves the buffer's bytes into the arena. */
static void *move_to_arena(struct esk_arena *arena, struct esk_buffer *buffer) {
    void *items = buffer->size == 0
                      ? nullptr
                      : memcpy(esk_arena_alloc(arena, buffer->size), buffer->data, buffer->size);
    esk_buffer_fini(buffer);
    return items;
}

/* --- The RPC that lists a coordinator's open transactions --- */

static void serde_known(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct eski_known_rpc *call = (struct eski_known_rpc *)rpc;
    ESK_SERDE_ARRAY(serde, call->known, call->count);
    for (size_t i = 0; i < call->count; i++) {
        ESK_SERDE(serde, call->known[i].producer_id);
        ESK_SERDE(serde, call->known[i].serial);
    }
}

static void answer_known(struct esk_read_barrier *barrier, enum esk_err err) {
    struct eski_known_rpc *call = ESK_CONTAINER(barrier, struct eski_known_rpc, barrier);
    struct esk_broker_shard *shard = call->rpc.server;
    uint32_t partition = (uint32_t)(call->rpc.group_id - ESK_FIRST_OFFSET_GROUP);
    if (err != ESK_OK || !esk_coordinator_term_is_active(shard, partition)) {
        esk_rpc_respond(&call->rpc, ESK_ERR_NOT_LEADER);
        return;
    }
    const struct esk_map *open = &shard->owned->offsets[partition]->transactions.open;
    struct esk_buffer known = {0};
    size_t position = 0;
    for (void *value; esk_map_next(open, &position, nullptr, &value);) {
        const struct esk_transaction *state = value;
        /* A producer whose epochs are exhausted gets a new id when its transaction ends, while the
         * markers still have the old id. */
        int64_t producer_id =
            esk_transaction_is_ending(state->phase) ? state->marked.id : state->producer.id;
        const struct eski_known_transaction row = {(uint64_t)producer_id, state->serial};
        esk_buffer_append(&known, &row, sizeof(row));
    }
    call->count = known.size / sizeof(*call->known);
    call->known = move_to_arena(call->rpc.arena, &known);
    esk_rpc_respond(&call->rpc, ESK_OK);
}

static void serve_known(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct eski_known_rpc *call = (struct eski_known_rpc *)rpc;
    if (partition == nullptr ||
        rpc->group_id - ESK_FIRST_OFFSET_GROUP >= rpc->server->broker->options.offset_partitions) {
        esk_rpc_respond(rpc, ESK_ERR_INVALID);
        return;
    }
    call->barrier = (struct esk_read_barrier){.done = answer_known};
    esk_partition_read_barrier(partition, &call->barrier);
}

const struct esk_rpc_kind eski_transactions_known_rpc = {
    .number = ESK_RPC_TRANSACTIONS_KNOWN,
    .size = sizeof(struct eski_known_rpc),
    .is_idempotent = true,
    .answer = serde_known,
    .serve = serve_known,
};

/* --- The RPC that lists the orphans that a shard has found --- */

/* The RPC that lists one shard's orphans. It is sent to a node, with the shard's number as the
 * group id. */
struct listing_rpc {
    struct esk_rpc rpc;
    struct esk_orphan *orphans;
    size_t count;
    uint32_t shard_count; /* The responding node's number of shards that own partitions. */
};

static void serde_orphans(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct listing_rpc *call = (struct listing_rpc *)rpc;
    ESK_SERDE(serde, call->shard_count);
    ESK_SERDE_ARRAY(serde, call->orphans, call->count);
    for (size_t i = 0; i < call->count; i++) {
        ESK_SERDE(serde, call->orphans[i].group_id);
        ESK_SERDE(serde, call->orphans[i].producer_id);
        ESK_SERDE(serde, call->orphans[i].serial);
        ESK_SERDE(serde, call->orphans[i].epoch);
        ESK_SERDE(serde, call->orphans[i].age_ms);
    }
}

static void serve_orphans(struct esk_rpc *rpc, struct esk_partition *) {
    struct listing_rpc *call = (struct listing_rpc *)rpc;
    struct esk_buffer found = {0};
    eski_orphans_collect(rpc->server, &found);
    call->shard_count = rpc->server->broker->journal_count;
    call->count = found.size / sizeof(*call->orphans);
    call->orphans = move_to_arena(rpc->arena, &found);
    esk_rpc_respond(rpc, ESK_OK);
}

const struct esk_rpc_kind eski_orphan_listing_rpc = {
    .number = ESK_RPC_ORPHANS,
    .size = sizeof(struct listing_rpc),
    .ignores_catalogue = true,
    .answer = serde_orphans,
    .serve = serve_orphans,
};

/* Queries the shards sequentially, node by node. */
struct orphan_walk {
    struct listing_rpc call;
    struct esk_broker_shard *home;
    struct esk_orphan_listing *listing;
    struct esk_node_set nodes;
    uint32_t node_index;
    struct esk_buffer found;
};

static void query_shard(struct orphan_walk *walk, uint64_t shard_index);

static void on_shard_listed(struct esk_rpc *rpc, enum esk_err err) {
    struct orphan_walk *walk = ESK_CONTAINER(rpc, struct orphan_walk, call.rpc);
    struct esk_orphan_listing *listing = walk->listing;
    if (err == ESK_OK && walk->call.count > 0) {
        esk_buffer_append(&walk->found, walk->call.orphans,
                          walk->call.count * sizeof(*walk->call.orphans));
    }
    if (err == ESK_OK && rpc->group_id + 1 < walk->call.shard_count) {
        query_shard(walk, rpc->group_id + 1);
    } else if (++walk->node_index < walk->nodes.count) {
        query_shard(walk, 0);
    } else {
        listing->count = walk->found.size / sizeof(*listing->orphans);
        listing->orphans = move_to_arena(listing->arena, &walk->found);
        free(walk);
        listing->done(listing);
    }
}

static void query_shard(struct orphan_walk *walk, uint64_t shard_index) {
    walk->call = (struct listing_rpc){.rpc = {.kind = &eski_orphan_listing_rpc,
                                              .group_id = shard_index,
                                              .node = walk->nodes.nodes[walk->node_index],
                                              .arena = walk->listing->arena,
                                              .done = on_shard_listed}};
    esk_rpc_send(walk->home, &walk->call.rpc);
}

void esk_broker_list_orphans(struct esk_broker_shard *shard, struct esk_orphan_listing *listing) {
    struct orphan_walk *walk = esk_alloc_zeroed(1, sizeof(*walk));
    struct esk_node_view nodes[ESK_NODES_MAX];
    uint32_t count = esk_broker_nodes(shard, nodes);
    walk->home = shard;
    walk->listing = listing;
    esk_node_set_add(&walk->nodes, esk_broker_node(shard));
    for (uint32_t i = 0; i < count; i++) {
        if (nodes[i].is_alive) {
            esk_node_set_add(&walk->nodes, nodes[i].id);
        }
    }
    query_shard(walk, 0);
}
