/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's outbound channels. They follow the status that shard 0 publishes for each node: a
 * channel is open while the node responds, and is replaced when the node restarts. No channel is
 * opened before the node's first ack, because it could lead to an earlier run without that being
 * detected. */
#include "base/min_max.h"
#include "base/time_units.h"
#include "model/feature_level.h"
#include "model/limits.h"
#include "transport/cluster_private.h"

#include <stdlib.h>

#define RECONNECT_MS 50

static uint32_t stream_of_endpoint(const struct esk_transport *transport,
                                   const struct eski_endpoint *endpoint) {
    if (endpoint->role == ESKI_ENDPOINT_PROBE) {
        return ESKI_PROBE_STREAM;
    }
    return endpoint->role == ESKI_ENDPOINT_HEARTBEAT ? ESKI_HEARTBEAT_STREAM
                                                     : transport->port.index;
}

void eski_endpoint_connect(struct esk_transport *transport, struct eski_endpoint *endpoint,
                           const struct eski_peer_info *peer_info) {
    const struct esk_cluster_options *options = &transport->cluster->options;
    const struct eski_node_frame hello = {.type = ESKI_FRAME_HELLO,
                                          .level = esk_feature_level(),
                                          .hello = {
                                              .uuid = options->uuid,
                                              .sender = options->node,
                                              .receiver = peer_info->node,
                                              .stream = stream_of_endpoint(transport, endpoint),
                                              .start = options->start,
                                              .address = esk_slice_text(options->address),
                                              .number = ++transport->last_number,
                                          }};
    bool is_relayed = peer_info->route.relay != 0;
    endpoint->channel = options->network->ops->connect(options->network, &transport->port,
                                                       is_relayed ? peer_info->route.relay_address
                                                                  : peer_info->address);
    endpoint->channel->context = endpoint;
    if (is_relayed) {
        const struct eski_node_frame request = {
            .type = ESKI_FRAME_RELAY,
            .relay = {options->uuid, peer_info->node, transport->port.index}};
        eski_node_frame_send(options->network, endpoint->channel, &request, nullptr);
    }
    eski_node_frame_send(options->network, endpoint->channel, &hello, nullptr);
}

void eski_endpoint_close(const struct esk_cluster *cluster, struct eski_endpoint *endpoint) {
    if (endpoint->channel != nullptr) {
        cluster->options.network->ops->close(endpoint->channel);
        endpoint->channel = nullptr;
    }
}

static void connect_if_due(struct esk_transport *transport, struct eski_outbound_channel *peer) {
    if (peer->endpoint.channel == nullptr && peer->peer_info.status.liveness >= ESK_NODE_STALLED) {
        eski_endpoint_connect(transport, &peer->endpoint, &peer->peer_info);
        transport->cluster->options.events->connected(transport->shard, peer->peer_info.node);
    }
}

static void reconnect_all(struct esk_timer *timer) {
    struct esk_transport *transport = ESK_CONTAINER(timer, struct esk_transport, reconnect);
    timer->run = nullptr;
    for (size_t i = 0; i < ESKI_PEERS_MAX; i++) {
        connect_if_due(transport, &transport->peers[i]);
    }
}

void eski_outbound_ended(struct esk_transport *transport, struct eski_outbound_channel *peer) {
    atomic_store(&peer->ping_ns, 0);
    if (transport->reconnect.run == nullptr) {
        transport->reconnect.run = reconnect_all;
        esk_timer_start(transport->loop, &transport->reconnect,
                        esk_loop_now_ns(transport->loop) + RECONNECT_MS * ESK_NS_PER_MS);
    }
    transport->cluster->options.events->disconnected(transport->shard, peer->peer_info.node);
}

/* --- Applying the node status updates that shard 0 publishes --- */

struct peer_update {
    struct esk_mail mail;
    struct esk_transport *transport;
    size_t slot;
    struct eski_peer_info peer_info;
};

static void update_peer(struct esk_transport *transport, struct eski_outbound_channel *peer,
                        const struct eski_peer_info *peer_info) {
    const struct esk_cluster_events *events = transport->cluster->options.events;
    const struct esk_node_status before = peer->peer_info.status;
    uint32_t node = peer_info->node != 0 ? peer_info->node : peer->peer_info.node;
    bool is_dead = peer_info->status.liveness == ESK_NODE_DEAD;
    bool is_another = before.start != peer_info->status.start ||
                      peer->peer_info.route.relay != peer_info->route.relay ||
                      strcmp(peer->peer_info.address, peer_info->address) != 0;
    peer->peer_info = *peer_info;
    if (peer_info->node == 0 || (is_dead && before.liveness != ESK_NODE_DEAD)) {
        eski_inbound_channels_close(transport, node);
    }
    if ((is_dead || is_another) && peer->endpoint.channel != nullptr) {
        eski_endpoint_close(transport->cluster, &peer->endpoint);
        atomic_store(&peer->ping_ns, 0);
        events->disconnected(transport->shard, node);
    }
    connect_if_due(transport, peer);
    events->status_changed(transport->shard, node);
}

static void on_peer_update(struct esk_mail *mail) {
    struct peer_update *peer_update = ESK_CONTAINER(mail, struct peer_update, mail);
    struct esk_transport *transport = peer_update->transport;
    if (transport->is_open) {
        update_peer(transport, &transport->peers[peer_update->slot], &peer_update->peer_info);
    }
    free(peer_update);
    atomic_fetch_sub(&transport->cluster->references, 1);
}

void eski_peer_info_broadcast(struct esk_cluster *cluster,
                              const struct eski_monitored_node *monitored) {
    for (uint32_t i = 0; i < cluster->options.shard_count; i++) {
        struct peer_update *peer_update = esk_alloc(sizeof(*peer_update));
        *peer_update = (struct peer_update){.mail = {.run = on_peer_update},
                                            .transport = &cluster->transports[i],
                                            .slot = (size_t)(monitored - cluster->monitored),
                                            .peer_info = monitored->peer_info};
        atomic_fetch_add(&cluster->references, 1);
        esk_post(&peer_update->transport->loop->executor, &peer_update->mail);
    }
}

/* --- Looking up a node's status, and sending messages --- */

static const struct eski_outbound_channel *find_peer(const struct esk_transport *transport,
                                                     uint32_t node) {
    static const struct eski_outbound_channel nobody;
    for (size_t i = 0; i < ESKI_PEERS_MAX; i++) {
        if (transport->peers[i].peer_info.node == node) {
            return &transport->peers[i];
        }
    }
    return &nobody;
}

const struct eski_peer_info *eski_peer_info_find(const struct esk_transport *transport,
                                                 uint32_t node) {
    return &find_peer(transport, node)->peer_info;
}

uint32_t esk_transport_relay(const struct esk_transport *transport, uint32_t node) {
    return find_peer(transport, node)->peer_info.route.relay;
}

struct esk_node_status esk_transport_status(const struct esk_transport *transport, uint32_t node) {
    return find_peer(transport, node)->peer_info.status;
}

size_t esk_transport_arriving_bytes(const struct esk_transport *transport, uint32_t node) {
    const struct esk_peer_channel *channel = find_peer(transport, node)->endpoint.channel;
    return channel != nullptr ? transport->cluster->options.network->ops->arriving_bytes(channel)
                              : 0;
}

static size_t send_message(struct esk_transport *transport, struct esk_peer_channel *channel,
                           enum esk_delivery_kind kind, uint64_t group_id,
                           const struct esk_message_body *body) {
    const struct eski_node_frame frame = {.type = ESKI_FRAME_MESSAGE,
                                          .message = {.kind = kind, .group_id = group_id}};
    size_t size = eski_node_frame_send(transport->cluster->options.network, channel, &frame, body);
    esk_counter_add(&transport->metrics.sent_bytes, size);
    return size;
}

bool esk_transport_send(struct esk_transport *transport, uint32_t node, enum esk_delivery_kind kind,
                        uint64_t group_id, const struct esk_message_body *body) {
    const struct esk_cluster_options *options = &transport->cluster->options;
    const struct eski_outbound_channel *found = find_peer(transport, node);
    struct esk_peer_channel *channel = found->endpoint.channel;
    if (channel == nullptr) {
        return false;
    }
    struct eski_outbound_channel *peer = &transport->peers[found - transport->peers];
    size_t queued_bytes = options->network->ops->queued_bytes(channel);
    /* One large message does not count, so that other groups' messages can queue behind it. */
    peer->large_bytes = ESK_MIN(peer->large_bytes, queued_bytes);
    if (queued_bytes - peer->large_bytes > options->queue_bytes_max) {
        esk_counter_add(&transport->metrics.dropped_messages, 1);
        return false;
    }
    size_t size = send_message(transport, channel, kind, group_id, body);
    if (size > ESK_LARGE_ENTRY_BYTES) {
        peer->large_bytes = ESK_MAX(size, peer->large_bytes);
        peer->excused_ns += esk_transfer_ns(size);
    }
    eski_ping_if_due(transport, peer);
    return true;
}

void esk_transport_announce(struct esk_transport *transport, uint32_t only_node,
                            enum esk_delivery_kind kind, struct esk_slice bytes) {
    const struct esk_message_body body = {.head = bytes};
    for (size_t i = 0; i < ESKI_PEERS_MAX; i++) {
        const struct eski_outbound_channel *peer = &transport->peers[i];
        if (peer->endpoint.channel != nullptr &&
            (only_node == 0 || only_node == peer->peer_info.node)) {
            send_message(transport, peer->endpoint.channel, kind, ESK_ANY_SHARD, &body);
        }
    }
}

bool esk_transport_reply(struct esk_transport *transport, uint64_t channel,
                         enum esk_delivery_kind kind, const struct esk_message_body *body) {
    const struct eski_inbound_channel *inbound =
        esk_u64_map_get(&transport->inbound_by_number, channel);
    if (inbound == nullptr) {
        return false;
    }
    size_t size = send_message(transport, inbound->endpoint.channel, kind, ESK_ANY_SHARD, body);
    if (size > ESK_LARGE_ENTRY_BYTES) {
        atomic_store(&transport->cluster->large_reply_until_ns,
                     esk_loop_now_ns(transport->loop) + esk_transfer_ns(size));
    }
    return true;
}
