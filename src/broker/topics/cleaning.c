/* SPDX-License-Identifier: Apache-2.0 */
/* Runs a cleaning pass in every shard of every node, and sums the results. */
#include "broker/topics/cleaning.h"

#include "broker/core/visits_private.h"
#include "broker/rpc/rpc.h"

#include <stdlib.h>

/* The longest wait for another live node to finish its cleaning pass. */
#define PASS_MS_MAX 3600000

struct share {
    struct round *round;
    struct esk_broker_shard *shard;
    bool is_done;
    struct esk_retention_pass retention;
    struct esk_compaction_pass compaction;
};

struct round {
    struct esk_cleaning *cleaning;
    struct eski_visits visits;
    struct share shares[];
};

static void share_done(struct share *share) {
    share->is_done = true;
    eski_visit_resume(&share->round->visits, share->shard);
}

static void retained(struct esk_retention_pass *pass) {
    share_done(ESK_CONTAINER(pass, struct share, retention));
}

static void compacted(struct esk_compaction_pass *pass) {
    share_done(ESK_CONTAINER(pass, struct share, compaction));
}

static struct share *share_of(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct round *round = ESK_CONTAINER(visits, struct round, visits);
    struct share *share = &round->shares[shard->index];
    share->round = round;
    share->shard = shard;
    return share;
}

static enum eski_visited retain(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct share *share = share_of(visits, shard);
    if (share->is_done) {
        return ESKI_VISIT_DONE;
    }
    if (eski_visit_await_early_batches(visits, shard, nullptr) == ESK_ERR_AGAIN) {
        return ESKI_VISIT_WAITS;
    }
    share->retention.done = retained;
    share->retention.everything = true;
    esk_log_shard_run_retention(shard->owned->log, &share->retention);
    return ESKI_VISIT_WAITS;
}

static enum eski_visited compact(struct eski_visits *visits, struct esk_broker_shard *shard) {
    struct share *share = share_of(visits, shard);
    if (share->is_done) {
        return ESKI_VISIT_DONE;
    }
    if (eski_visit_await_early_batches(visits, shard, nullptr) == ESK_ERR_AGAIN) {
        return ESKI_VISIT_WAITS;
    }
    share->compaction.done = compacted;
    share->compaction.everything = true;
    esk_log_shard_run_compaction(shard->owned->log, &share->compaction);
    return ESKI_VISIT_WAITS;
}

static void add_up(struct eski_visits *visits) {
    struct round *round = ESK_CONTAINER(visits, struct round, visits);
    struct esk_cleaning *cleaning = round->cleaning;
    *cleaning = (struct esk_cleaning){.done = cleaning->done};
    for (uint32_t i = 0; i < visits->home->broker->journal_count; i++) {
        const struct esk_retention_pass *retention = &round->shares[i].retention;
        const struct esk_compaction_pass *compaction = &round->shares[i].compaction;
        cleaning->segments += retention->segments_deleted + compaction->segments_compacted;
        cleaning->records_removed += compaction->records_removed;
        cleaning->open_segments += retention->open_segments;
        cleaning->bytes_freed += retention->bytes_freed + compaction->bytes_freed;
    }
    free(round);
    cleaning->done(cleaning);
}

static void start_round(struct esk_broker_shard *shard, struct esk_cleaning *cleaning,
                        enum eski_visited (*pass)(struct eski_visits *visits,
                                                  struct esk_broker_shard *shard)) {
    struct round *round =
        esk_alloc_zeroed(1, sizeof(*round) + shard->broker->journal_count * sizeof(struct share));
    round->cleaning = cleaning;
    round->visits.home = shard;
    round->visits.visit = pass;
    round->visits.done = add_up;
    eski_visits_start(&round->visits);
}

/* --- Running a cleaning pass on every node of a cluster --- */

struct cleaning_rpc {
    struct esk_rpc rpc;
    bool compacts;
    struct esk_cleaning cleaning;
};

struct cluster_pass {
    struct esk_rpc_round nodes;
    bool compacts;
    struct esk_cleaning *cleaning;
};

static struct cleaning_rpc *pass_of(struct esk_rpc *rpc) {
    return ESK_CONTAINER(rpc, struct cleaning_rpc, rpc);
}

static void serde_pass(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, pass_of(rpc)->compacts);
}

static void serde_sums(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, pass_of(rpc)->cleaning.segments);
    if (pass_of(rpc)->compacts) {
        ESK_SERDE(serde, pass_of(rpc)->cleaning.records_removed);
    } else {
        ESK_SERDE(serde, pass_of(rpc)->cleaning.open_segments);
    }
    ESK_SERDE(serde, pass_of(rpc)->cleaning.bytes_freed);
}

static void node_cleaned(struct esk_cleaning *cleaning) {
    esk_rpc_respond(&ESK_CONTAINER(cleaning, struct cleaning_rpc, cleaning)->rpc, ESK_OK);
}

static void serve_pass(struct esk_rpc *rpc, struct esk_partition *) {
    pass_of(rpc)->cleaning.done = node_cleaned;
    start_round(rpc->server, &pass_of(rpc)->cleaning, pass_of(rpc)->compacts ? compact : retain);
}

const struct esk_rpc_kind esk_cleaning_rpc = {
    .number = ESK_RPC_CLEANING,
    .size = sizeof(struct cleaning_rpc),
    .request = serde_pass,
    .answer = serde_sums,
    .serve = serve_pass,
};

static bool prepare_pass(struct esk_rpc_round *nodes, size_t index, struct esk_rpc *rpc) {
    pass_of(rpc)->compacts = ESK_CONTAINER(nodes, struct cluster_pass, nodes)->compacts;
    rpc->wait_ms = PASS_MS_MAX;
    return esk_rpc_round_each_node(nodes, index, rpc);
}

static void collect_sums(struct esk_rpc_round *nodes, size_t, struct esk_rpc *rpc,
                         enum esk_err err) {
    struct esk_cleaning *sums = ESK_CONTAINER(nodes, struct cluster_pass, nodes)->cleaning;
    if (err == ESK_OK) {
        sums->segments += pass_of(rpc)->cleaning.segments;
        sums->records_removed += pass_of(rpc)->cleaning.records_removed;
        sums->open_segments += pass_of(rpc)->cleaning.open_segments;
        sums->bytes_freed += pass_of(rpc)->cleaning.bytes_freed;
    }
}

static void end_cluster_pass(struct esk_rpc_round *nodes) {
    struct cluster_pass *cluster_pass = ESK_CONTAINER(nodes, struct cluster_pass, nodes);
    struct esk_cleaning *cleaning = cluster_pass->cleaning;
    free(cluster_pass);
    cleaning->done(cleaning);
}

static void start_cluster_pass(struct esk_broker_shard *shard, struct esk_cleaning *cleaning,
                               bool compacts) {
    struct cluster_pass *cluster_pass = esk_alloc(sizeof(*cluster_pass));
    *cleaning = (struct esk_cleaning){.done = cleaning->done};
    cluster_pass->cleaning = cleaning;
    cluster_pass->compacts = compacts;
    cluster_pass->nodes = (struct esk_rpc_round){.kind = &esk_cleaning_rpc,
                                                 .count = ESK_NODES_MAX,
                                                 .prepare = prepare_pass,
                                                 .collect = collect_sums,
                                                 .done = end_cluster_pass};
    esk_rpc_round_start(shard, &cluster_pass->nodes);
}

void esk_broker_run_retention(struct esk_broker_shard *shard, struct esk_cleaning *cleaning) {
    start_cluster_pass(shard, cleaning, false);
}

void esk_broker_run_compaction(struct esk_broker_shard *shard, struct esk_cleaning *cleaning) {
    start_cluster_pass(shard, cleaning, true);
}
