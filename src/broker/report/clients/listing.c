/* SPDX-License-Identifier: Apache-2.0 */
/* Asks all nodes at once for their clients, and the shards of each node one after another. The
 * listing therefore holds only one response of each node, and waits only once for silent nodes. */
#include "broker/report/clients/listing.h"

#include "base/time_units.h"
#include "broker/core/broker_private.h"

#include <stdlib.h>

uint64_t esk_broker_client_table_bytes(const struct esk_broker_shard *shard) {
    return shard->broker->budgets.client_table_bytes;
}

struct esk_referrals *esk_broker_referrals(const struct esk_broker_shard *shard) {
    return shard->broker->referrals;
}

/* --- The RPC that lists one shard's clients --- */

/* It is sent to a node, with the shard's number as the group id. */
struct shard_rpc {
    struct esk_rpc rpc;
    struct esk_clients_query query;
    uint32_t shard_count; /* The responding node's number of shards. */
    struct esk_clients_rows clients;
    struct esk_referral_report report; /* From the last shard; otherwise its node is 0. */
};

static void serde_query(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_clients_query *query = &((struct shard_rpc *)rpc)->query;
    for (unsigned f = 0; f < ESK_CLIENTS_FILTER_COUNT; f++) {
        esk_serde_bytes(serde, &query->filters[f]);
    }
    ESK_SERDE(serde, query->only_troubled);
    ESK_SERDE(serde, query->with_topics);
    ESK_SERDE(serde, query->limit);
    esk_serde_require(serde, query->limit > 0 && query->limit <= ESK_CLIENTS_ROWS_MAX);
}

static void serde_answer(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct shard_rpc *call = (struct shard_rpc *)rpc;
    ESK_SERDE(serde, call->shard_count);
    esk_clients_rows_serde(serde, &call->clients);
    esk_clients_attempts_serde(serde, &call->clients);
    esk_referral_report_serde(serde, &call->report);
}

static void report_referrals(struct shard_rpc *call) {
    const struct esk_broker_shard *shard = call->rpc.server;
    const struct esk_broker *broker = shard->broker;
    uint64_t uptime_ns = esk_monotonic_ns(broker->options.platform) - broker->started_ns;
    call->report =
        esk_referrals_report(broker->referrals, uptime_ns / ESK_NS_PER_MS,
                             esk_loop_now_ns(shard->loop) / ESK_NS_PER_MS, call->rpc.arena);
    call->report.node = esk_broker_node(shard);
}

static void serve(struct esk_rpc *rpc, struct esk_partition *) {
    struct shard_rpc *call = (struct shard_rpc *)rpc;
    const struct esk_connection_source *source = rpc->server->connection_source;
    call->shard_count = rpc->server->broker->shard_count;
    if (source != nullptr) {
        call->clients = esk_clients_table_read(source->clients, &call->query,
                                               esk_loop_now_ns(rpc->server->loop), rpc->arena);
    }
    if (source != nullptr && rpc->server->index + 1 == call->shard_count &&
        !esk_clients_query_selects_errors(&call->query)) {
        report_referrals(call);
    }
    esk_rpc_respond(rpc, ESK_OK);
}

const struct esk_rpc_kind esk_clients_rpc = {
    .number = ESK_RPC_CLIENTS,
    .size = sizeof(struct shard_rpc),
    .names_shard = true,
    .ignores_catalogue = true,
    .request = serde_query,
    .answer = serde_answer,
    .serve = serve,
};

/* --- Asking all shards of all nodes --- */

struct job {
    struct esk_broker_shard *home;
    struct esk_clients_listing *listing;
    uint32_t node_count,
        walk_count; /* All nodes that are asked, and those that have not finished. */
    struct esk_referral_report reports[ESK_NODES_MAX]; /* They point into the last responses. */
    size_t report_count;
    struct node_walk {
        struct shard_rpc call;
        struct esk_arena response;
        struct job *job;
    } walks[];
};

static void ask_shard(struct node_walk *walk, uint32_t node, uint64_t shard_index);

static void end_job(struct job *job) {
    struct esk_clients_listing *listing = job->listing;
    if (listing->clients.count > listing->query.limit) {
        listing->clients.count = listing->query.limit;
        listing->clients.is_truncated = true;
    }
    listing->unreached = esk_unreached_find(job->reports, job->report_count, &listing->arena);
    for (uint32_t i = 0; i < job->node_count; i++) {
        esk_arena_fini(&job->walks[i].response);
    }
    free(job);
    listing->done(listing);
}

static void on_shard_listed(struct esk_rpc *rpc, enum esk_err err) {
    struct node_walk *walk = ESK_CONTAINER(rpc, struct node_walk, call.rpc);
    struct esk_clients_listing *listing = walk->job->listing;
    if (err != ESK_OK) {
        esk_node_set_add(&listing->missed, rpc->node);
    } else if (walk->call.clients.count > 0) {
        struct esk_arena arena = {0};
        listing->clients = esk_clients_rows_merge(&listing->clients, &walk->call.clients,
                                                  ESK_CLIENTS_ROWS_MAX, &arena);
        esk_arena_fini(&listing->arena);
        listing->arena = arena;
    }
    if (err == ESK_OK && rpc->group_id + 1 < walk->call.shard_count) {
        esk_arena_fini(&walk->response);
        ask_shard(walk, rpc->node, rpc->group_id + 1);
        return;
    }
    if (err == ESK_OK && walk->call.report.node != 0) {
        walk->job->reports[walk->job->report_count++] = walk->call.report;
    }
    if (--walk->job->walk_count == 0) {
        end_job(walk->job);
    }
}

static void ask_shard(struct node_walk *walk, uint32_t node, uint64_t shard_index) {
    walk->response = (struct esk_arena){0};
    walk->call = (struct shard_rpc){.rpc = {.kind = &esk_clients_rpc,
                                            .group_id = shard_index,
                                            .node = node,
                                            .arena = &walk->response,
                                            .done = on_shard_listed},
                                    .query = walk->job->listing->query};
    /* A client's part in one shard may be small although its sum is among the largest. */
    walk->call.query.limit = ESK_CLIENTS_ROWS_MAX;
    esk_rpc_send(walk->job->home, &walk->call.rpc);
}

void esk_broker_list_clients(struct esk_broker_shard *shard, struct esk_clients_listing *listing) {
    struct esk_node_view nodes[ESK_NODES_MAX];
    struct esk_node_set asked = {0};
    uint32_t count = esk_broker_nodes(shard, nodes);
    esk_node_set_add(&asked, esk_broker_node(shard));
    for (uint32_t i = 0; i < count; i++) {
        bool can_ask = nodes[i].id == esk_broker_node(shard) || nodes[i].is_alive;
        esk_node_set_add(can_ask ? &asked : &listing->missed, nodes[i].id);
    }
    struct job *job = esk_alloc_zeroed(1, sizeof *job + asked.count * sizeof *job->walks);
    job->home = shard;
    job->listing = listing;
    job->node_count = job->walk_count = asked.count;
    for (uint32_t i = 0; i < asked.count; i++) {
        job->walks[i].job = job;
        ask_shard(&job->walks[i], asked.nodes[i], 0);
    }
}
