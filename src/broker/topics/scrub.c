/* SPDX-License-Identifier: Apache-2.0 */
/* Sends one RPC to each node, runs a scrub pass in each of its shards, and sums the results. */
#include "broker/topics/scrub.h"

#include "broker/core/visits_private.h"
#include "broker/rpc/rpc.h"

#include <stdlib.h>

#define WAIT_MS_MAX 3600000 /* The longest wait for a live node's scrub. */

struct scrub_rpc {
    struct esk_rpc rpc;
    struct esk_scrub_totals totals;
};

static void add_totals(struct esk_scrub_totals *sum, const struct esk_scrub_totals *part) {
    sum->files_checked += part->files_checked;
    sum->bytes_checked += part->bytes_checked;
    sum->files_repaired += part->files_repaired;
    sum->files_damaged += part->files_damaged;
}

/* --- The RPC that scrubs all shards of one node --- */

struct shard_scrub {
    struct esk_scrub_pass pass;
    struct eski_visits *visits;
    struct esk_broker_shard *shard; /* nullptr until the shard's pass is started. */
};

struct node_scrub {
    struct scrub_rpc *rpc;
    struct eski_visits visits;
    struct shard_scrub shards[];
};

static void shard_scrubbed(struct esk_scrub_pass *pass) {
    struct shard_scrub *part = ESK_CONTAINER(pass, struct shard_scrub, pass);
    eski_visit_resume(part->visits, part->shard);
}

static enum eski_visited scrub_shard(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct shard_scrub *part =
        &ESK_CONTAINER(visits, struct node_scrub, visits)->shards[shard->index];
    if (part->shard != nullptr) {
        return ESKI_VISIT_DONE;
    }
    *part = (struct shard_scrub){.pass.done = shard_scrubbed, .visits = visits, .shard = shard};
    esk_log_shard_run_scrub(shard->owned->log, &part->pass);
    return ESKI_VISIT_WAITS;
}

static void node_scrubbed(struct eski_visits *visits) {
    struct node_scrub *node = ESK_CONTAINER(visits, struct node_scrub, visits);
    struct scrub_rpc *rpc = node->rpc;
    bool is_complete = true;
    for (uint32_t i = 0; i < visits->home->broker->journal_count; i++) {
        add_totals(&rpc->totals, &node->shards[i].pass.totals);
        is_complete &= node->shards[i].pass.is_complete;
    }
    free(node);
    esk_rpc_respond(&rpc->rpc, is_complete ? ESK_OK : ESK_ERR_UNAVAILABLE);
}

static void serve_scrub(struct esk_rpc *rpc, struct esk_partition *) {
    struct node_scrub *node = esk_alloc_zeroed(
        1, sizeof(*node) + rpc->server->broker->journal_count * sizeof(struct shard_scrub));
    node->rpc = ESK_CONTAINER(rpc, struct scrub_rpc, rpc);
    node->visits.home = rpc->server;
    node->visits.visit = scrub_shard;
    node->visits.done = node_scrubbed;
    eski_visits_start(&node->visits);
}

static void serde_nothing(struct esk_serde *, struct esk_rpc *) {
}

static void serde_totals(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_scrub_totals *totals = &ESK_CONTAINER(rpc, struct scrub_rpc, rpc)->totals;
    ESK_SERDE(serde, totals->files_checked);
    ESK_SERDE(serde, totals->bytes_checked);
    ESK_SERDE(serde, totals->files_repaired);
    ESK_SERDE(serde, totals->files_damaged);
}

const struct esk_rpc_kind esk_scrub_rpc = {
    .number = ESK_RPC_SCRUB,
    .size = sizeof(struct scrub_rpc),
    .request = serde_nothing,
    .answer = serde_totals,
    .serve = serve_scrub,
};

/* --- Sending the scrub RPC to every node, and summing the results --- */

struct cluster_scrub {
    struct esk_rpc_round nodes;
    struct esk_scrub *scrub;
};

static bool prepare_node(struct esk_rpc_round *nodes, size_t index, struct esk_rpc *rpc) {
    rpc->wait_ms = WAIT_MS_MAX;
    return esk_rpc_round_each_node(nodes, index, rpc);
}

static void collect_node(struct esk_rpc_round *nodes, size_t, struct esk_rpc *rpc,
                         enum esk_err err) {
    struct esk_scrub *scrub = ESK_CONTAINER(nodes, struct cluster_scrub, nodes)->scrub;
    if (err == ESK_OK) {
        add_totals(&scrub->totals, &ESK_CONTAINER(rpc, struct scrub_rpc, rpc)->totals);
        scrub->nodes_checked++;
    } else {
        scrub->nodes_missed++;
    }
}

static void cluster_scrubbed(struct esk_rpc_round *nodes) {
    struct cluster_scrub *cluster = ESK_CONTAINER(nodes, struct cluster_scrub, nodes);
    struct esk_scrub *scrub = cluster->scrub;
    free(cluster);
    scrub->done(scrub);
}

void esk_broker_run_scrub(struct esk_broker_shard *shard, struct esk_scrub *scrub) {
    *scrub = (struct esk_scrub){.done = scrub->done};
    struct cluster_scrub *cluster = esk_alloc(sizeof(*cluster));
    cluster->scrub = scrub;
    cluster->nodes = (struct esk_rpc_round){.kind = &esk_scrub_rpc,
                                            .count = ESK_NODES_MAX,
                                            .prepare = prepare_node,
                                            .collect = collect_node,
                                            .done = cluster_scrubbed};
    esk_rpc_round_start(shard, &cluster->nodes);
}
