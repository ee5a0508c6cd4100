/* SPDX-License-Identifier: Apache-2.0 */
/* Serves the election RPC. Every leader other than the preferred one refuses it, so the RPC's own
 * retries wait for the leadership transfer. */
#include "broker/topics/leaders.h"

static void serve_election(struct esk_rpc *rpc, struct esk_partition *partition) {
    uint32_t preferred = esk_broker_replica_set(rpc->server, rpc->group_id).replicas.nodes[0];
    bool is_elected = preferred == esk_broker_node(rpc->server);
    if (!is_elected) {
        (void)esk_partition_transfer_leadership(partition, preferred);
    }
    esk_rpc_respond(rpc, is_elected ? ESK_OK : ESK_ERR_NOT_LEADER);
}

const struct esk_rpc_kind esk_election_rpc = {
    .number = ESK_RPC_ELECTION,
    .size = sizeof(struct esk_rpc),
    .is_idempotent = true,
    .serve = serve_election,
};
