/* SPDX-License-Identifier: Apache-2.0 */
/* This node as a relay between two nodes that cannot reach each other. A channel whose first frame
 * is a relay request is paired with a new channel to the requested node, and frames are copied
 * between the two without being decoded. When one channel ends, the other is closed, so the two
 * nodes see an ordinary channel. A relay always dials directly: a route has at most two hops. */
#include "transport/cluster_private.h"

#include "model/limits.h"

#include <stdlib.h>

/* The sender cannot see the relay's queue. A pair is closed when that queue exceeds this multiple
 * of the size at which the sender itself would drop messages, plus the two large batches that the
 * sender may queue beyond that size. */
#define QUEUE_FACTOR 4

struct relayed_end {
    struct eski_endpoint endpoint;
    struct relayed_pair *pair;
};

struct relayed_pair {
    struct esk_link link;
    struct relayed_end ends[2];
};

static void close_pair(struct esk_transport *transport, struct relayed_pair *pair) {
    eski_endpoint_close(transport->cluster, &pair->ends[0].endpoint);
    eski_endpoint_close(transport->cluster, &pair->ends[1].endpoint);
    esk_list_remove(&pair->link);
    free(pair);
}

bool eski_relay_open(struct esk_transport *transport, struct esk_peer_channel *channel,
                     const struct eski_relay_request *request) {
    const struct esk_cluster_options *options = &transport->cluster->options;
    const struct eski_peer_info *target = eski_peer_info_find(transport, request->receiver);
    if (memcmp(&request->uuid, &options->uuid, sizeof(request->uuid)) != 0 || target->node == 0) {
        return false;
    }
    struct esk_peer_channel *onward = options->network->ops->connect_for(
        options->network, &transport->port, target->address, request->port);
    struct relayed_pair *pair = esk_alloc(sizeof(*pair));
    pair->ends[0] = (struct relayed_end){{ESKI_ENDPOINT_RELAYED, channel}, pair};
    pair->ends[1] = (struct relayed_end){{ESKI_ENDPOINT_RELAYED, onward}, pair};
    channel->context = &pair->ends[0].endpoint;
    onward->context = &pair->ends[1].endpoint;
    esk_list_append(&transport->relayed, &pair->link);
    return true;
}

void eski_relay_forward(struct esk_transport *transport, struct eski_endpoint *from,
                        struct esk_slice bytes) {
    const struct esk_cluster_options *options = &transport->cluster->options;
    struct relayed_pair *pair = ESK_CONTAINER(from, struct relayed_end, endpoint)->pair;
    struct esk_peer_channel *to = pair->ends[from == &pair->ends[0].endpoint].endpoint.channel;
    if (options->network->ops->queued_bytes(to) >
        QUEUE_FACTOR * options->queue_bytes_max + (size_t)2 * ESK_BATCH_ENTRY_BYTES_MAX) {
        esk_counter_add(&transport->metrics.dropped_messages, 1);
        close_pair(transport, pair);
        return;
    }
    options->network->ops->send(to, &(struct esk_frame){.heads = {bytes}});
    esk_counter_add(&transport->metrics.sent_bytes, bytes.size);
}

void eski_relay_ended(struct esk_transport *transport, struct eski_endpoint *endpoint) {
    close_pair(transport, ESK_CONTAINER(endpoint, struct relayed_end, endpoint)->pair);
}

void eski_relays_close(struct esk_transport *transport) {
    while (!esk_list_empty(&transport->relayed)) {
        close_pair(transport, ESK_CONTAINER(transport->relayed.next, struct relayed_pair, link));
    }
}
