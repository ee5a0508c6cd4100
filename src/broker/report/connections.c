/* SPDX-License-Identifier: Apache-2.0 */
/* Lists client connections by asking one shard after another, node by node. Each shard filters its
 * own connections and responds with the busiest, and the caller keeps the busiest of all. */
#include "broker/report/connections.h"

#include "base/min_max.h"
#include "broker/core/broker_private.h"

#include <stdlib.h>

void esk_broker_set_connection_source(struct esk_broker_shard *shard,
                                      struct esk_connection_source *source) {
    shard->connection_source = source;
}

static uint64_t byte_rate(const struct esk_connection_row *row) {
    return row->per_1000_s[ESK_TRAFFIC_BYTES_RECEIVED] + row->per_1000_s[ESK_TRAFFIC_BYTES_SENT];
}

/* Orders rows by falling byte rate, and then by rising idle time. */
static int compare_rows(const void *left, const void *right) {
    const struct esk_connection_row *a = left, *b = right;
    if (byte_rate(a) != byte_rate(b)) {
        return byte_rate(a) > byte_rate(b) ? -1 : 1;
    }
    return (a->idle_ms > b->idle_ms) - (a->idle_ms < b->idle_ms);
}

/* Replaces the rows with copies of the `limit` busiest, whose texts are in `arena` too. Returns
 * their count. */
static size_t keep_busiest(struct esk_connection_row **rows, size_t count, size_t limit,
                           struct esk_arena *arena) {
    if (count == 0) {
        *rows = nullptr;
        return 0;
    }
    qsort(*rows, count, sizeof(**rows), compare_rows);
    count = ESK_MIN(count, limit);
    struct esk_connection_row *kept = esk_arena_alloc_array(arena, count, sizeof(*kept));
    for (size_t i = 0; i < count; i++) {
        kept[i] = (*rows)[i];
        for (unsigned t = 0; t < ESK_CONNECTION_TEXT_COUNT; t++) {
            kept[i].texts[t] = esk_arena_text(arena, esk_slice_text(kept[i].texts[t]));
        }
    }
    *rows = kept;
    return count;
}

/* --- The RPC that lists one shard's connections --- */

/* It is sent to a node, with the shard's number as the group id. */
struct shard_rpc {
    struct esk_rpc rpc;
    struct esk_connection_query query;
    uint32_t shard_count; /* The responding node's number of shards. */
    uint64_t total;
    struct esk_connection_row *rows;
    size_t count;
};

static void serde_query(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_connection_query *query = &((struct shard_rpc *)rpc)->query;
    for (unsigned t = 0; t < ESK_CONNECTION_TEXT_COUNT; t++) {
        esk_serde_bytes(serde, &query->texts[t]);
    }
    ESK_SERDE(serde, query->limit);
    esk_serde_require(serde, query->limit > 0 && query->limit <= ESK_CONNECTION_ROWS_MAX);
}

static void serde_rows(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct shard_rpc *call = (struct shard_rpc *)rpc;
    ESK_SERDE(serde, call->shard_count);
    ESK_SERDE(serde, call->total);
    ESK_SERDE_ARRAY(serde, call->rows, call->count);
    for (size_t i = 0; i < call->count; i++) {
        struct esk_connection_row *row = &call->rows[i];
        ESK_SERDE(serde, row->node);
        for (unsigned t = 0; t < ESK_CONNECTION_TEXT_COUNT; t++) {
            esk_serde_text(serde, &row->texts[t]);
        }
        ESK_SERDE(serde, row->port);
        ESK_SERDE(serde, row->is_tls);
        ESK_SERDE(serde, row->open_ms);
        ESK_SERDE(serde, row->idle_ms);
        for (unsigned t = 0; t < ESK_TRAFFIC_COUNT; t++) {
            ESK_SERDE(serde, row->totals[t]);
            ESK_SERDE(serde, row->per_1000_s[t]);
        }
    }
}

static bool matches(const struct esk_connection_query *query,
                    const struct esk_connection_row *row) {
    for (unsigned t = 0; t < ESK_CONNECTION_TEXT_COUNT; t++) {
        if (query->texts[t].data != nullptr &&
            !esk_slice_equal(query->texts[t], esk_slice_text(row->texts[t]))) {
            return false;
        }
    }
    return true;
}

static void serve_rows(struct esk_rpc *rpc, struct esk_partition *) {
    struct shard_rpc *call = (struct shard_rpc *)rpc;
    struct esk_connection_source *source = rpc->server->connection_source;
    struct esk_arena scratch = {0};
    struct esk_buffer all = {0};
    if (source != nullptr) {
        source->list(source, &scratch, &all);
    }
    size_t count = 0;
    call->rows = (struct esk_connection_row *)(void *)all.data;
    for (size_t i = 0; i < all.size / sizeof(*call->rows); i++) {
        if (matches(&call->query, &call->rows[i])) {
            call->rows[count] = call->rows[i];
            call->rows[count++].node = rpc->server->broker->node;
        }
    }
    call->shard_count = rpc->server->broker->shard_count;
    call->total = count;
    call->count = keep_busiest(&call->rows, count, call->query.limit, rpc->arena);
    esk_buffer_fini(&all);
    esk_arena_fini(&scratch);
    esk_rpc_respond(rpc, ESK_OK);
}

const struct esk_rpc_kind esk_connections_rpc = {
    .number = ESK_RPC_CONNECTIONS,
    .size = sizeof(struct shard_rpc),
    .names_shard = true,
    .ignores_catalogue = true,
    .request = serde_query,
    .answer = serde_rows,
    .serve = serve_rows,
};

/* --- Asking all shards of all nodes --- */

struct walk {
    struct shard_rpc call;
    struct esk_arena response; /* Holds the current RPC's response. */
    struct esk_broker_shard *home;
    struct esk_connection_listing *listing;
    struct esk_node_set nodes;
    uint32_t node_index;
};

/* Merges a shard's rows into the listing. The listing moves to a new arena, so that it never holds
 * more rows than its limit. */
static void merge_rows(struct walk *walk) {
    struct esk_connection_listing *listing = walk->listing;
    size_t count = listing->count + walk->call.count;
    struct esk_connection_row *both = esk_arena_alloc_array(&walk->response, count, sizeof(*both));
    for (size_t i = 0; i < count; i++) {
        both[i] = i < listing->count ? listing->rows[i] : walk->call.rows[i - listing->count];
    }
    struct esk_arena arena = {0};
    listing->count = keep_busiest(&both, count, listing->query.limit, &arena);
    listing->rows = both;
    listing->total += walk->call.total;
    esk_arena_fini(&listing->arena);
    listing->arena = arena;
}

static void ask_shard(struct walk *walk, uint64_t shard_index);

static void on_shard_listed(struct esk_rpc *rpc, enum esk_err err) {
    struct walk *walk = ESK_CONTAINER(rpc, struct walk, call.rpc);
    struct esk_connection_listing *listing = walk->listing;
    if (err != ESK_OK) {
        esk_node_set_add(&listing->missed, rpc->node);
    } else if (walk->call.count > 0) {
        merge_rows(walk);
    }
    esk_arena_fini(&walk->response);
    if (err == ESK_OK && rpc->group_id + 1 < walk->call.shard_count) {
        ask_shard(walk, rpc->group_id + 1);
    } else if (++walk->node_index < walk->nodes.count) {
        ask_shard(walk, 0);
    } else {
        free(walk);
        listing->done(listing);
    }
}

static void ask_shard(struct walk *walk, uint64_t shard_index) {
    walk->response = (struct esk_arena){0};
    walk->call = (struct shard_rpc){.rpc = {.kind = &esk_connections_rpc,
                                            .group_id = shard_index,
                                            .node = walk->nodes.nodes[walk->node_index],
                                            .arena = &walk->response,
                                            .done = on_shard_listed},
                                    .query = walk->listing->query};
    esk_rpc_send(walk->home, &walk->call.rpc);
}

void esk_broker_list_connections(struct esk_broker_shard *shard,
                                 struct esk_connection_listing *listing) {
    struct walk *walk = esk_alloc_zeroed(1, sizeof(*walk));
    walk->home = shard;
    walk->listing = listing;
    struct esk_node_view nodes[ESK_NODES_MAX];
    uint32_t count = esk_broker_nodes(shard, nodes);
    for (uint32_t i = 0; i < count; i++) {
        bool can_ask = nodes[i].id == esk_broker_node(shard) || nodes[i].is_alive;
        esk_node_set_add(can_ask ? &walk->nodes : &listing->missed, nodes[i].id);
    }
    if (walk->nodes.count == 0) { /* This node was removed from the cluster and is about to stop. */
        esk_node_set_add(&walk->nodes, esk_broker_node(shard));
    }
    ask_shard(walk, 0);
}
