/* SPDX-License-Identifier: Apache-2.0 */
/* Measures the progress of the data channels, and finds links that pass only small packets.
 *
 * A ping queues behind a channel's messages, so its round trip is the delay that they have. If a
 * ping stays unanswered while heartbeats pass, the node tests its links: it pads heartbeats to more
 * than any MTU, and asks its peers to do the same. A link that drops large packets then passes no
 * heartbeats either, and is relayed or counts as dead like any broken link. The padding continues
 * until it gets through, so the link does not come and go. A link that was only busy passes the
 * test, and nothing changes.
 *
 * A link that loses packets answers most pings at once, and stalls only now and then under load. So
 * retransmitted heartbeats count as a delay too. They show the loss on an idle link as well, and a
 * lack of CPU does not cause them, because the kernel acknowledges packets for a busy process. */
#include "transport/cluster_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "base/time_units.h"

#define PING_PAUSE_NS (200 * ESK_NS_PER_MS)
#define ROUND_TRIP_VALID_NS (1000 * ESK_NS_PER_MS)
#define STUCK_MS 1000
#define PADDING_BYTES 9216 /* With its headers, this exceeds a jumbo frame. */
/* The plain heartbeats between two padded ones. They queue behind a padded one that is lost. */
#define PLAIN_BEATS 9
#define TEST_BEATS 20
#define RESPONDING_BEATS 3 /* A node responds if its last ack is at most this old. */
/* Each ack that follows a retransmission adds LOSS_MS, and every ack takes away one part in
 * LOSS_ACKS. The sum settles at 1 s if about one heartbeat in 20 is lost, and falls from its limit
 * to 1 s within 13 s. One outage counts only once. */
#define LOSS_MS 160
#define LOSS_ACKS 128
#define LOSS_MS_MAX 2800

/* --- Measuring the data channels --- */

void eski_ping_if_due(struct esk_transport *transport, struct eski_outbound_channel *peer) {
    static const struct eski_node_frame ping = {.type = ESKI_FRAME_PING};
    uint64_t now_ns = esk_loop_now_ns(transport->loop);
    if (atomic_load(&peer->ping_ns) == 0 && now_ns >= atomic_load(&peer->pong_ns) + PING_PAUSE_NS) {
        /* A ping behind large messages counts as sent when a sound link would have sent them. */
        atomic_store(&peer->ping_ns, now_ns + peer->excused_ns);
        peer->excused_ns = 0;
        eski_node_frame_send(transport->cluster->options.network, peer->endpoint.channel, &ping,
                             nullptr);
    }
}

void eski_pong_received(struct esk_transport *transport, struct eski_outbound_channel *peer) {
    uint64_t now_ns = esk_loop_now_ns(transport->loop);
    uint64_t ping_ns = atomic_load(&peer->ping_ns);
    if (ping_ns != 0) {
        atomic_store(&peer->round_trip_ns, now_ns - ESK_MIN(ping_ns, now_ns));
        atomic_store(&peer->pong_ns, now_ns);
        atomic_store(&peer->ping_ns, 0);
    }
}

static uint32_t delay_ms(const struct esk_cluster *cluster, size_t slot) {
    uint64_t now_ns = esk_loop_now_ns(cluster->transports[0].loop);
    uint64_t longest_ns = 0;
    for (uint32_t i = 0; i < cluster->options.shard_count; i++) {
        const struct eski_outbound_channel *peer = &cluster->transports[i].peers[slot];
        uint64_t ping_ns = atomic_load(&peer->ping_ns);
        uint64_t pong_ns = atomic_load(&peer->pong_ns);
        uint64_t last_ns = atomic_load(&peer->round_trip_ns);
        if (ping_ns != 0 && ping_ns + longest_ns < now_ns) {
            longest_ns = now_ns - ping_ns;
        }
        if ((ping_ns != 0 ? ping_ns : now_ns) < pong_ns + ROUND_TRIP_VALID_NS &&
            last_ns > longest_ns) {
            longest_ns = last_ns;
        }
    }
    return (uint32_t)(longest_ns / ESK_NS_PER_MS);
}

void eski_link_measure_loss(const struct esk_cluster *cluster,
                            struct eski_monitored_node *monitored) {
    uint32_t count = cluster->options.network->ops->retransmissions(monitored->endpoint.channel);
    uint32_t loss_ms = monitored->loss_ms * (LOSS_ACKS - 1) / LOSS_ACKS;
    if (monitored->has_acked && count != monitored->retransmissions) {
        loss_ms += LOSS_MS;
    }
    monitored->retransmissions = count;
    monitored->loss_ms = ESK_MIN(loss_ms, LOSS_MS_MAX);
}

uint32_t esk_cluster_data_delay_ms(const struct esk_cluster *cluster, uint32_t node) {
    for (size_t slot = 0; slot < ESKI_PEERS_MAX; slot++) {
        if (cluster->monitored[slot].peer_info.node == node) {
            uint32_t ping_ms = delay_ms(cluster, slot);
            uint32_t loss_ms = cluster->monitored[slot].loss_ms;
            return ESK_MAX(ping_ms, loss_ms);
        }
    }
    return 0;
}

bool esk_cluster_sends_large_reply(const struct esk_cluster *cluster) {
    return esk_loop_now_ns(cluster->transports[0].loop) <
           atomic_load(&cluster->large_reply_until_ns);
}

/* --- Testing links with padded heartbeats --- */

static bool responds(const struct eski_monitored_node *monitored) {
    return monitored->has_acked && monitored->silent_beats <= RESPONDING_BEATS;
}

void eski_link_test_begin(struct eski_monitored_node *monitored) {
    if (responds(monitored) && !ESK_MUTATED(LINKS_UNTESTED)) {
        monitored->padded_acks_left = TEST_BEATS;
    }
}

void eski_link_tests_begin(struct esk_cluster *cluster) {
    cluster->link_test_beats = PLAIN_BEATS;
    for (size_t slot = 0; slot < ESKI_PEERS_MAX; slot++) {
        eski_link_test_begin(&cluster->monitored[slot]);
    }
}

void eski_link_tests_beat(struct esk_cluster *cluster) {
    cluster->link_test_beats -= cluster->link_test_beats > 0;
    for (size_t slot = 0; slot < ESKI_PEERS_MAX; slot++) {
        if (responds(&cluster->monitored[slot]) && delay_ms(cluster, slot) >= STUCK_MS) {
            eski_link_tests_begin(cluster);
        }
    }
}

void eski_link_heartbeat(struct esk_cluster *cluster, struct eski_monitored_node *monitored,
                         const struct eski_endpoint *endpoint, bool is_first) {
    static const uint8_t zeros[PADDING_BYTES];
    const struct esk_message_body padding = {.head = {zeros, sizeof(zeros)}};
    const struct eski_node_frame heartbeat = {.type = ESKI_FRAME_HEARTBEAT,
                                              .wants_padding = cluster->link_test_beats > 0};
    bool is_due = is_first;
    if (monitored->padded_acks_left == 0) {
        /* A test begins with a plain heartbeat, so that its request for padding arrives. */
        monitored->plain_beats_left = 1;
        is_due = false;
    } else if (endpoint->role == ESKI_ENDPOINT_HEARTBEAT) {
        is_due |= monitored->plain_beats_left == 0;
        monitored->plain_beats_left = is_due ? PLAIN_BEATS : monitored->plain_beats_left - 1;
    }
    eski_node_frame_send(cluster->options.network, endpoint->channel, &heartbeat,
                         is_due ? &padding : nullptr);
}
