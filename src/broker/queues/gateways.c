/* SPDX-License-Identifier: Apache-2.0 */
/* Ends the locks of Kafka consumers whose node has crashed. A consumer's gateway is the broker
 * process that has its connection. That process releases the locks when the connection closes,
 * which it cannot do after a crash. The coordinator therefore numbers the gateways, and stores the
 * number in each lock's holder id (queues/window.h).
 *
 * A gateway that is only silent keeps its locks, because its workers may still acknowledge them.
 * The numbers are not stored, because a change of coordinator ends all sessions' locks anyway. */
#include "broker/queues/queue_private.h"

#include "base/time_units.h"

/* A firewall that rejects connections looks like an exit until a relay reaches the node. This is
 * the time for trying two relays (transport/routes.c). */
#define RELAY_SEARCH_NS (2 * ESK_NS_PER_S)

static bool has_ended(const struct esk_broker_shard *shard, struct eski_gateway gateway) {
    const struct esk_node_status status = esk_broker_status(shard, gateway.node);
    return status.start != gateway.start ||
           (status.has_exited &&
            esk_loop_now_ns(shard->loop) >= status.silent_since_ns + RELAY_SEARCH_NS);
}

/* Returns the gateway's number, or 0 if none is free. The oldest number is reused first. */
static uint64_t number_of(const struct esk_broker_shard *shard, struct eski_gateway gateway) {
    struct eski_group_coordinator *coordinator = shard->owned->coordinator;
    struct eski_gateway *known = coordinator->gateways;
    for (uint32_t number = 1; number < ESK_QUEUE_GATEWAYS; number++) {
        if (known[number].node == gateway.node && known[number].start == gateway.start) {
            return number;
        }
    }
    for (uint32_t tries = 1; tries < ESK_QUEUE_GATEWAYS; tries++) {
        uint32_t number = coordinator->newest_gateway % (ESK_QUEUE_GATEWAYS - 1) + 1;
        coordinator->newest_gateway = number;
        if (known[number].node == 0 || has_ended(shard, known[number])) {
            known[number] = gateway;
            return number;
        }
    }
    return 0;
}

void eski_queue_gateway_mark(struct esk_queue_call *call) {
    const struct eski_gateway caller = {call->rpc.caller_node, call->rpc.caller_start};
    call->holder = esk_holder_identity(call->holder);
    /* A caller that seems to have ended has just started, or is behind a firewall that rejects
     * connections. Its locks get no gateway, because they would end at once. */
    if ((call->holder & ESK_HOLDER_IS_SESSION) && caller.node != 0 &&
        !has_ended(call->rpc.server, caller)) {
        call->holder |= number_of(call->rpc.server, caller) << ESK_HOLDER_GATEWAY_SHIFT;
    }
}

uint64_t eski_queue_gateways_ended(const struct esk_broker_shard *shard) {
    const struct eski_gateway *known = shard->owned->coordinator->gateways;
    uint64_t ended = 0;
    for (uint32_t number = 1; number < ESK_QUEUE_GATEWAYS && known[number].node != 0; number++) {
        ended |= (uint64_t)has_ended(shard, known[number]) << number;
    }
    return ended;
}
