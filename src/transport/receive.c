/* SPDX-License-Identifier: Apache-2.0 */
/* Handles the frames that arrive at a shard's port. An inbound channel is registered when its hello
 * arrives. A frame that cannot be decoded ends its channel. */
#include "base/time_units.h"
#include "model/feature_level.h"
#include "transport/cluster_private.h"

#include <stdio.h>
#include <stdlib.h>

#define FOREIGN_NODE_NS (60000 * ESK_NS_PER_MS)
#define DUPLICATE_NS (60000 * ESK_NS_PER_MS)

/* --- Admitting and closing the channels that other nodes open --- */

static void close_inbound(struct esk_transport *transport, struct eski_inbound_channel *inbound) {
    eski_endpoint_close(transport->cluster, &inbound->endpoint);
    esk_list_remove(&inbound->link);
    esk_u64_map_remove(&transport->inbound_by_number, inbound->number);
    free(inbound);
}

void eski_inbound_channels_close(struct esk_transport *transport, uint32_t only_node) {
    for (struct esk_link *link = transport->inbound_channels.next;
         link != &transport->inbound_channels;) {
        struct eski_inbound_channel *inbound =
            ESK_CONTAINER(link, struct eski_inbound_channel, link);
        link = link->next;
        if (only_node == 0 || inbound->node == only_node) {
            close_inbound(transport, inbound);
        }
    }
}

/* Closes the previous channel of the hello's stream. A stream has one channel: the sender has
 * abandoned the older one, and further frames on it would be out of order. Returns false if the
 * hello's own channel is the older one. */
static bool take_stream(struct esk_transport *transport, const struct eski_hello *hello) {
    for (struct esk_link *link = transport->inbound_channels.next;
         link != &transport->inbound_channels; link = link->next) {
        struct eski_inbound_channel *inbound =
            ESK_CONTAINER(link, struct eski_inbound_channel, link);
        if (inbound->node != hello->sender || inbound->stream != hello->stream ||
            inbound->is_refused) {
            continue;
        }
        if (inbound->start == hello->start && inbound->hello_number > hello->number) {
            return false;
        }
        close_inbound(transport, inbound);
        break;
    }
    return true;
}

/* Reports a hello from another cluster, and logs it at most once a minute. */
static void report_foreign_node(struct esk_transport *transport, const struct eski_hello *hello) {
    struct esk_cluster *cluster = transport->cluster;
    uint64_t now_ns = esk_loop_now_ns(transport->loop);
    char address[ESK_ADDRESS_BYTES_MAX + 1];
    if (transport->port.index != 0) {
        return;
    }
    snprintf(address, sizeof(address), "%.*s", (int)hello->address.size,
             (const char *)hello->address.data);
    if (now_ns >= cluster->foreign_node_ns) {
        cluster->foreign_node_ns = now_ns + FOREIGN_NODE_NS;
        ESK_LOG(cluster->options.log, ESK_LOG_ERROR, "other-cluster",
                "a node of another cluster expects a member at this address. If that cluster was "
                "abandoned, stop that node. If this node lost its data and started empty, stop it, "
                "move its data directory away, and start it with an empty one and --join",
                esk_field_text("caller", address), esk_field_u64("expected_node", hello->receiver));
    }
    cluster->options.events->other_cluster_called(transport->shard, hello->uuid, address);
}

/* Logs the refusal of a second process of a node, at most once a minute, and returns the reason to
 * send. */
static enum eski_refusal refuse_duplicate(struct esk_transport *transport, uint32_t node) {
    struct esk_cluster *cluster = transport->cluster;
    uint64_t now_ns = esk_loop_now_ns(transport->loop);
    if (now_ns >= cluster->duplicate_ns) {
        cluster->duplicate_ns = now_ns + DUPLICATE_NS;
        ESK_LOG(cluster->options.log, ESK_LOG_ERROR, "duplicate-refused",
                "a second process with the identity of a node was refused; one of the two runs on "
                "a copy of the node's data directory",
                esk_field_u64("node", node),
                esk_field_text("accepted_address", eski_peer_info_find(transport, node)->address));
    }
    return ESKI_REFUSED_DUPLICATE;
}

void eski_contested_channels_decide(struct esk_transport *transport, uint32_t node,
                                    uint64_t start) {
    for (struct esk_link *link = transport->inbound_channels.next;
         link != &transport->inbound_channels;) {
        struct eski_inbound_channel *inbound =
            ESK_CONTAINER(link, struct eski_inbound_channel, link);
        link = link->next;
        if (!inbound->is_contested || inbound->node != node) {
            continue;
        }
        if (inbound->start == start) { /* The node has restarted. Its next hello is admitted. */
            close_inbound(transport, inbound);
            continue;
        }
        const struct eski_node_frame verdict = {.type = ESKI_FRAME_REFUSAL,
                                                .refusal = refuse_duplicate(transport, node)};
        inbound->is_contested = false;
        eski_node_frame_send(transport->cluster->options.network, inbound->endpoint.channel,
                             &verdict, nullptr);
    }
}

/* Returns the reason to refuse the hello, or 0 if it is accepted or contested. */
static enum eski_refusal admit_node(struct esk_transport *transport, const struct eski_hello *hello,
                                    bool *is_contested) {
    const struct esk_cluster_options *options = &transport->cluster->options;
    if (memcmp(&hello->uuid, &options->uuid, sizeof(hello->uuid)) != 0) {
        report_foreign_node(transport, hello);
        return ESKI_REFUSED_CLUSTER;
    }
    if (hello->receiver != options->node || hello->sender == options->node) {
        return ESKI_REFUSED_NODE;
    }
    if (hello->stream != ESKI_HEARTBEAT_STREAM || transport->port.index != 0) {
        return 0;
    }
    enum eski_admission admission = eski_liveness_on_hello(transport->cluster, hello);
    *is_contested = admission == ESKI_SENDER_CONTESTED;
    if (admission == ESKI_SENDER_REPLACED) {
        return refuse_duplicate(transport, hello->sender);
    }
    return admission == ESKI_SENDER_REMOVED ? ESKI_REFUSED_REMOVED : 0;
}

/* An outdated node gets no refusal, for which it would log a wrong cause. This node reports it when
 * it acknowledges a heartbeat. */
static void add_inbound(struct esk_transport *transport, struct esk_peer_channel *channel,
                        const struct eski_node_frame *frame) {
    const struct eski_hello *hello = &frame->hello;
    bool is_contested = false;
    bool is_outdated =
        hello->sender != 0 &&
        memcmp(&hello->uuid, &transport->cluster->options.uuid, sizeof(hello->uuid)) == 0 &&
        frame->level < ESK_BASELINE_LEVEL;
    if (is_outdated && hello->stream == ESKI_HEARTBEAT_STREAM && transport->port.index == 0 &&
        eski_peer_info_find(transport, hello->sender)->node == 0) {
        /* A joining node has no catalogue, and so learns only here whom to send heartbeats. */
        bool is_ignored;
        admit_node(transport, hello, &is_ignored);
    }
    const struct eski_node_frame verdict = {
        .type = ESKI_FRAME_REFUSAL,
        .refusal =
            hello->sender != 0 && !is_outdated ? admit_node(transport, hello, &is_contested) : 0};
    bool is_refused = verdict.refusal != 0 || is_contested || is_outdated ||
                      (hello->sender != 0 && !take_stream(transport, hello));
    struct eski_inbound_channel *inbound = esk_alloc(sizeof(*inbound));
    *inbound = (struct eski_inbound_channel){.endpoint = {ESKI_ENDPOINT_IN, channel},
                                             .number = ++transport->last_number,
                                             .node = hello->sender,
                                             .stream = hello->stream,
                                             .start = hello->start,
                                             .hello_number = hello->number,
                                             .is_refused = is_refused,
                                             .is_contested = is_contested};
    channel->context = &inbound->endpoint;
    esk_list_append(&transport->inbound_channels, &inbound->link);
    esk_u64_map_put(&transport->inbound_by_number, inbound->number, inbound);
    if (verdict.refusal != 0) {
        eski_node_frame_send(transport->cluster->options.network, channel, &verdict, nullptr);
    }
}

/* --- Handling received frames, and delivering messages to their shards --- */

struct forwarded_message {
    struct esk_mail mail;
    struct esk_transport *owner;
    struct esk_delivery delivery;
    uint8_t bytes[];
};

static void on_forwarded_message(struct esk_mail *mail) {
    struct forwarded_message *forwarded = ESK_CONTAINER(mail, struct forwarded_message, mail);
    struct esk_transport *owner = forwarded->owner;
    if (owner->is_open) {
        owner->cluster->options.events->received(owner->shard, &forwarded->delivery);
    }
    atomic_fetch_sub(&owner->mailed_bytes, sizeof(*forwarded) + forwarded->delivery.body.size);
    free(forwarded);
    atomic_fetch_sub(&owner->cluster->references, 1);
}

static void forward_to_owner(struct esk_transport *transport, struct esk_transport *owner,
                             const struct esk_delivery *delivery) {
    if (atomic_load(&owner->mailed_bytes) > transport->cluster->options.queue_bytes_max) {
        esk_counter_add(&transport->metrics.dropped_messages, 1);
        return;
    }
    size_t size = sizeof(struct forwarded_message) + delivery->body.size;
    struct forwarded_message *forwarded = esk_alloc_uninitialized(size);
    *forwarded = (struct forwarded_message){{.run = on_forwarded_message}, owner, *delivery};
    memcpy(forwarded->bytes, delivery->body.data, delivery->body.size);
    forwarded->delivery.body.data = forwarded->bytes;
    forwarded->delivery.channel = 0;
    atomic_fetch_add(&owner->mailed_bytes, size);
    atomic_fetch_add(&transport->cluster->references, 1);
    esk_post(&owner->loop->executor, &forwarded->mail);
}

/* Delivers a message in the shard that owns its group. The caller has set the sender's fields of
 * `delivery`. */
static void deliver(struct esk_transport *transport, const struct eski_node_frame *frame,
                    struct esk_delivery delivery) {
    struct esk_cluster *cluster = transport->cluster;
    delivery.kind = frame->message.kind;
    delivery.group_id = frame->message.group_id;
    delivery.body = frame->message.body;
    struct esk_transport *owner =
        &cluster->transports[delivery.group_id % cluster->options.owner_count];
    if (delivery.group_id == ESK_ANY_SHARD || owner == transport) {
        cluster->options.events->received(transport->shard, &delivery);
    } else {
        forward_to_owner(transport, owner, &delivery);
    }
}

/* Handles a frame on an inbound channel. Returns false if the frame is not allowed there. */
static bool serve_inbound(struct esk_transport *transport,
                          const struct eski_inbound_channel *inbound,
                          const struct eski_node_frame *frame) {
    const struct esk_cluster_options *options = &transport->cluster->options;
    if (inbound->is_refused) {
        return true;
    }
    if (frame->type == ESKI_FRAME_HEARTBEAT && transport->port.index == 0) {
        struct eski_node_frame ack = {
            .type = ESKI_FRAME_HEARTBEAT_ACK,
            .level = esk_feature_level(),
            .ack = {options->start, options->events->stats(transport->shard)}};
        ack.ack.stats.data_ms = esk_cluster_data_delay_ms(transport->cluster, inbound->node);
        eski_node_frame_send(options->network, inbound->endpoint.channel, &ack, nullptr);
        eski_liveness_on_heartbeat(transport->cluster, inbound->node, frame->wants_padding);
        return true;
    }
    if (frame->type == ESKI_FRAME_PING) {
        static const struct eski_node_frame pong = {.type = ESKI_FRAME_PONG};
        eski_node_frame_send(options->network, inbound->endpoint.channel, &pong, nullptr);
        return true;
    }
    if (frame->type != ESKI_FRAME_MESSAGE ||
        (inbound->node == 0) != (frame->message.kind == ESK_DELIVERY_JOIN)) {
        return false;
    }
    deliver(transport, frame,
            (struct esk_delivery){.node = inbound->node,
                                  .shard = inbound->stream,
                                  .start = inbound->start,
                                  .channel = inbound->number});
    return true;
}

static bool dispatch_frame(struct esk_transport *transport, struct esk_peer_channel *channel,
                           const struct eski_node_frame *frame) {
    struct eski_endpoint *endpoint = channel->context;
    if (endpoint == nullptr && frame->type == ESKI_FRAME_RELAY) {
        return eski_relay_open(transport, channel, &frame->relay);
    }
    if (endpoint == nullptr) {
        if (frame->type == ESKI_FRAME_HELLO) {
            add_inbound(transport, channel, frame);
        }
        return frame->type == ESKI_FRAME_HELLO;
    }
    if (endpoint->role == ESKI_ENDPOINT_IN) {
        return serve_inbound(transport,
                             ESK_CONTAINER(endpoint, struct eski_inbound_channel, endpoint), frame);
    }
    if (endpoint->role == ESKI_ENDPOINT_HEARTBEAT) {
        eski_liveness_received(transport->cluster,
                               ESK_CONTAINER(endpoint, struct eski_monitored_node, endpoint),
                               frame);
        return true;
    }
    if (endpoint->role == ESKI_ENDPOINT_PROBE) {
        eski_probe_received(transport->cluster,
                            ESK_CONTAINER(endpoint, struct eski_monitored_node, probe.endpoint),
                            frame);
        return true;
    }
    struct eski_outbound_channel *peer =
        ESK_CONTAINER(endpoint, struct eski_outbound_channel, endpoint);
    const struct eski_peer_info *peer_info = &peer->peer_info;
    if (frame->type == ESKI_FRAME_PONG) {
        eski_pong_received(transport, peer);
        return true;
    }
    if (frame->type == ESKI_FRAME_MESSAGE) {
        deliver(transport, frame,
                (struct esk_delivery){.node = peer_info->node, .start = peer_info->status.start});
    }
    return frame->type == ESKI_FRAME_MESSAGE;
}

static void endpoint_ended(struct esk_transport *transport, struct eski_endpoint *endpoint,
                           enum esk_channel_end why, const char *detail) {
    if (endpoint == nullptr) {
        return;
    }
    endpoint->channel = nullptr;
    switch (endpoint->role) {
    case ESKI_ENDPOINT_IN:
        close_inbound(transport, ESK_CONTAINER(endpoint, struct eski_inbound_channel, endpoint));
        break;
    case ESKI_ENDPOINT_OUT:
        eski_outbound_ended(transport,
                            ESK_CONTAINER(endpoint, struct eski_outbound_channel, endpoint));
        break;
    case ESKI_ENDPOINT_HEARTBEAT:
        eski_liveness_ended(transport->cluster,
                            ESK_CONTAINER(endpoint, struct eski_monitored_node, endpoint), why,
                            detail);
        break;
    case ESKI_ENDPOINT_PROBE: /* The next probe begins when this probe's time has run out. */
        break;
    case ESKI_ENDPOINT_RELAYED:
        eski_relay_ended(transport, endpoint);
        break;
    }
}

void eski_port_received(struct esk_port *port, struct esk_peer_channel *channel,
                        struct esk_slice bytes) {
    struct esk_transport *transport = ESK_CONTAINER(port, struct esk_transport, port);
    struct eski_node_frame frame;
    esk_counter_add(&transport->metrics.received_bytes, bytes.size);
    struct eski_endpoint *endpoint = channel->context;
    if (endpoint != nullptr && endpoint->role == ESKI_ENDPOINT_RELAYED) {
        eski_relay_forward(transport, endpoint, bytes);
    } else if (!eski_node_frame_decode(bytes, &frame) ||
               !dispatch_frame(transport, channel, &frame)) {
        transport->cluster->options.network->ops->close(channel);
        endpoint_ended(transport, endpoint, ESK_CHANNEL_BROKEN,
                       "it sent a message that this program cannot read; check that both nodes run "
                       "the same release");
    }
}

void eski_port_ended(struct esk_port *port, struct esk_peer_channel *channel,
                     enum esk_channel_end why, const char *detail) {
    endpoint_ended(ESK_CONTAINER(port, struct esk_transport, port), channel->context, why, detail);
}
