/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the route to each node: direct, or through a third node (relay.c). Runs in shard 0.
 *
 * A probe is a second heartbeat channel that tries a route that is not in use. While a node is
 * silent, probes go through each other node in turn. While a node is relayed, they go directly.
 * The route changes once a probe has been answered for a while. That closes the node's channels, so
 * requests in flight have an unknown outcome; but it usually happens before the node counts as
 * dead, so no leader changes. */
#include "transport/cluster_private.h"

#include "base/mutation.h"
#include "model/feature_level.h"

/* The heartbeat intervals without an ack on the direct route before relays are probed. */
#define SILENT_BEATS 6
/* The heartbeat intervals for which a probe of a route waits for its first or next ack. */
#define ATTEMPT_BEATS 10
/* The heartbeat acks that a probe needs before the route switches to its relay. The direct route
 * gets one more attempt meanwhile. */
#define TO_RELAY_ACKS 4
/* The heartbeat acks that a probe needs before the route switches back to direct. This is higher
 * than TO_RELAY_ACKS, so that an unsteady link does not flap. */
#define TO_DIRECT_ACKS 20

static bool can_relay(const struct eski_monitored_node *node) {
    return node->peer_info.node != 0 && node->peer_info.route.relay == 0 && node->has_acked &&
           node->silent_beats < SILENT_BEATS;
}

/* Selects the next relay to probe. Returns false if no other node responds directly. */
static bool choose_next_relay(const struct esk_cluster *cluster, struct eski_probe *probe) {
    for (size_t i = 0; i < ESKI_PEERS_MAX; i++) {
        probe->relay_slot = (probe->relay_slot + 1) % ESKI_PEERS_MAX;
        const struct eski_monitored_node *relay = &cluster->monitored[probe->relay_slot];
        if (can_relay(relay)) {
            probe->route.relay = relay->peer_info.node;
            memcpy(probe->route.relay_address, relay->peer_info.address,
                   sizeof(probe->route.relay_address));
            return true;
        }
    }
    return false;
}

static void begin_probe(struct esk_cluster *cluster, struct eski_monitored_node *monitored) {
    struct eski_probe *probe = &monitored->probe;
    probe->route = (struct eski_node_route){0};
    if (monitored->peer_info.route.relay == 0 && !choose_next_relay(cluster, probe)) {
        return;
    }
    struct eski_peer_info peer_info = monitored->peer_info;
    peer_info.route = probe->route;
    probe->endpoint.role = ESKI_ENDPOINT_PROBE;
    probe->beats_left = ATTEMPT_BEATS;
    probe->acks = 0;
    eski_endpoint_connect(&cluster->transports[0], &probe->endpoint, &peer_info);
}

static bool needs_probe(const struct eski_monitored_node *monitored) {
    return monitored->peer_info.route.relay != 0 ||
           (monitored->silent_beats >= SILENT_BEATS + monitored->grace_ms / ESK_HEARTBEAT_MS &&
            !ESK_MUTATED(NEVER_RELAYED));
}

void eski_route_beat(struct esk_cluster *cluster, struct eski_monitored_node *monitored) {
    struct eski_probe *probe = &monitored->probe;
    bool is_first = probe->beats_left == 0;
    if (!needs_probe(monitored)) {
        eski_endpoint_close(cluster, &probe->endpoint);
        probe->beats_left = 0;
    } else if (is_first) {
        eski_endpoint_close(cluster, &probe->endpoint);
        begin_probe(cluster, monitored);
    } else {
        probe->beats_left--;
    }
    if (probe->endpoint.channel != nullptr) {
        eski_link_heartbeat(cluster, monitored, &probe->endpoint, is_first);
    }
}

void eski_route_set(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                    const struct eski_node_route *route) {
    monitored->peer_info.route = *route;
    monitored->probe.beats_left = 0;
    eski_endpoint_close(cluster, &monitored->probe.endpoint);
    eski_peer_info_broadcast(cluster, monitored);
    eski_liveness_reconnect(cluster, monitored);
}

void eski_probe_received(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                         const struct eski_node_frame *frame) {
    struct eski_probe *probe = &monitored->probe;
    bool is_relayed = probe->route.relay != 0;
    if (frame->type != ESKI_FRAME_HEARTBEAT_ACK || frame->level < ESK_BASELINE_LEVEL ||
        !needs_probe(monitored)) {
        eski_endpoint_close(cluster, &probe->endpoint);
        return;
    }
    monitored->heard_beats_left = ESKI_HEARD_BEATS;
    if (probe->acks > 0 && probe->beats_left == ATTEMPT_BEATS) {
        return; /* Acks within one interval count once. */
    }
    probe->beats_left = ATTEMPT_BEATS;
    if (++probe->acks == 1 && is_relayed) {
        /* Retries the direct route: the node may just have come back. */
        eski_liveness_reconnect(cluster, monitored);
    } else if (probe->acks >= (is_relayed ? TO_RELAY_ACKS : TO_DIRECT_ACKS)) {
        ESK_LOG(cluster->options.log, is_relayed ? ESK_LOG_WARN : ESK_LOG_INFO,
                is_relayed ? "node-relayed" : "node-direct",
                is_relayed ? "a node cannot be reached directly; another node relays its traffic; "
                             "check the network between the two nodes"
                           : "a node can be reached directly again",
                esk_field_u64("node", monitored->peer_info.node),
                esk_field_text("name", monitored->name[0] != '\0' ? monitored->name
                                                                  : monitored->peer_info.address),
                esk_field_u64("relay", probe->route.relay));
        monitored->silent_beats = 0;
        eski_route_set(cluster, monitored, &probe->route);
    }
}
