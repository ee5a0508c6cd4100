/* SPDX-License-Identifier: Apache-2.0 */
/* Serves the quorum RPC; see quorum.h. */
#include "broker/cluster/health/quorum.h"

static void serde_quorum(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_quorum *quorum = ESK_CONTAINER(rpc, struct esk_quorum, rpc);
    ESK_SERDE(serde, quorum->leader);
    ESK_SERDE(serde, quorum->epoch);
    ESK_SERDE(serde, quorum->commit_index);
    ESK_SERDE(serde, quorum->count);
    for (size_t i = 0; i < quorum->count && esk_serde_require(serde, i < ESK_REPLICAS_MAX); i++) {
        ESK_SERDE(serde, quorum->replicas[i].node);
        ESK_SERDE(serde, quorum->replicas[i].votes);
        ESK_SERDE(serde, quorum->replicas[i].is_in_sync);
        ESK_SERDE(serde, quorum->replicas[i].match_index);
    }
}

static void serve_quorum(struct esk_rpc *rpc, struct esk_partition *partition) {
    struct esk_quorum *quorum = ESK_CONTAINER(rpc, struct esk_quorum, rpc);
    struct esk_partition_stats stats;
    esk_partition_stats(partition, &stats);
    quorum->leader = esk_broker_node(rpc->server);
    quorum->epoch = esk_partition_leader_epoch(partition);
    quorum->commit_index = stats.commit_index;
    quorum->count = esk_partition_progress(partition, quorum->replicas);
    esk_rpc_respond(rpc, ESK_OK);
}

const struct esk_rpc_kind esk_quorum_rpc = {
    .number = ESK_RPC_QUORUM,
    .size = sizeof(struct esk_quorum),
    .is_idempotent = true,
    .answer = serde_quorum,
    .serve = serve_quorum,
};
