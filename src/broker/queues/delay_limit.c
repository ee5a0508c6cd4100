/* SPDX-License-Identifier: Apache-2.0 */
/* Bounds the memory of schedules by refusing produces. A job that was accepted is always indexed,
 * or it would hold up others, so the limit can be exceeded by the jobs of about a second.
 *
 * Only a group's coordinator knows the size of its schedules. While they are too large, it tells
 * every node once a second to refuse the delayed jobs of the group's topics for a few seconds. */
#include "broker/queues/scheduler_private.h"

#include "broker/groups/coordinator_private.h"

#include <stdlib.h>

struct refusal {
    struct esk_rpc rpc;
    uint64_t topic;
};

static void serde_refusal(struct esk_serde *serde, struct esk_rpc *rpc) {
    ESK_SERDE(serde, ESK_CONTAINER(rpc, struct refusal, rpc)->topic);
}

static void serve_refusal(struct esk_rpc *rpc, struct esk_partition *) {
    esk_delays_refuse(rpc->server->broker, ESK_CONTAINER(rpc, struct refusal, rpc)->topic);
    esk_rpc_respond(rpc, ESK_OK);
}

const struct esk_rpc_kind esk_delay_refusal_rpc = {
    .number = ESK_RPC_DELAY_REFUSAL,
    .size = sizeof(struct refusal),
    .is_idempotent = true,
    .names_shard = true,
    .ignores_catalogue = true,
    .request = serde_refusal,
    .serve = serve_refusal,
};

static void on_sent(struct esk_rpc *rpc, enum esk_err err) {
    (void)err; /* The next round tries again. */
    free(ESK_CONTAINER(rpc, struct refusal, rpc));
}

static void send_refusal(struct esk_broker_shard *shard, uint32_t node, uint64_t topic) {
    struct refusal *refusal = esk_alloc(sizeof *refusal);
    *refusal = (struct refusal){{&esk_delay_refusal_rpc, .node = node, .done = on_sent}, topic};
    esk_rpc_send(shard, &refusal->rpc);
}

void eski_delay_limit_enforce(struct esk_broker_shard *shard,
                              const struct esk_consumer_group_state *state) {
    const struct esk_nodes *nodes = &shard->catalogue.nodes;
    const size_t own = esk_stored_schedules_bytes(&state->schedules);
    if (own == 0 || own <= esk_limit_holder_max(eski_delayed_job_memory(shard), own)) {
        return;
    }
    for (size_t i = 0; i < state->schedules.count; i++) {
        const uint64_t topic = state->schedules.items[i].topic;
        if (i > 0 && topic == state->schedules.items[i - 1].topic) {
            continue;
        }
        send_refusal(shard, esk_broker_node(shard), topic);
        for (uint32_t n = 0; n < nodes->count; n++) {
            if (nodes->all[n].id != esk_broker_node(shard)) {
                send_refusal(shard, nodes->all[n].id, topic);
            }
        }
    }
}
