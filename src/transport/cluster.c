/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, opens, closes and destroys the shards' transports; see cluster.h. */
#include "transport/cluster_private.h"

#include "base/assert.h"

#include <stdlib.h>

static void port_closed(struct esk_port *port) {
    atomic_fetch_sub(&ESK_CONTAINER(port, struct esk_transport, port)->cluster->references, 1);
}

struct esk_cluster *esk_cluster_create(const struct esk_cluster_options *options) {
    ESK_ASSERT(options->node != 0);
    ESK_ASSERT(options->start != 0);
    ESK_ASSERT(strlen(options->address) <= ESK_ADDRESS_BYTES_MAX);
    struct esk_cluster *cluster =
        esk_alloc_zeroed(1, sizeof(*cluster) + options->shard_count * sizeof(struct esk_transport));
    cluster->options = *options;
    for (uint32_t i = 0; i < options->shard_count; i++) {
        struct esk_transport *transport = &cluster->transports[i];
        transport->port = (struct esk_port){i, eski_port_received, eski_port_ended, port_closed, 0};
        transport->cluster = cluster;
        transport->loop = options->loops[i];
        esk_list_init(&transport->inbound_channels);
        esk_list_init(&transport->relayed);
        esk_u64_map_init(&transport->inbound_by_number);
    }
    return cluster;
}

bool esk_cluster_is_quiet(const struct esk_cluster *cluster) {
    return atomic_load(&cluster->references) == 0;
}

bool esk_cluster_uses_relay(const struct esk_cluster *cluster) {
    return atomic_load(&cluster->uses_relay);
}

void esk_cluster_destroy(struct esk_cluster *cluster) {
    if (cluster == nullptr) {
        return;
    }
    ESK_ASSERT(esk_cluster_is_quiet(cluster));
    for (uint32_t i = 0; i < cluster->options.shard_count; i++) {
        esk_u64_map_fini(&cluster->transports[i].inbound_by_number);
    }
    free(cluster);
}

struct esk_transport *esk_cluster_transport(struct esk_cluster *cluster, uint32_t shard) {
    return &cluster->transports[shard];
}

const struct esk_transport_metrics *esk_transport_metrics(const struct esk_transport *transport) {
    return &transport->metrics;
}

void esk_transport_open(struct esk_transport *transport, void *shard) {
    struct esk_cluster *cluster = transport->cluster;
    ESK_ASSERT(esk_executor_is_current(&transport->loop->executor));
    transport->shard = shard;
    transport->is_open = true;
    atomic_fetch_add(&cluster->references, 1);
    cluster->options.network->ops->port_open(cluster->options.network, &transport->port);
    if (transport->port.index == 0) {
        eski_liveness_start(cluster);
    }
}

void esk_transport_close(struct esk_transport *transport) {
    struct esk_cluster *cluster = transport->cluster;
    ESK_ASSERT(transport->is_open);
    transport->is_open = false;
    esk_timer_stop(transport->loop, &transport->reconnect);
    if (transport->port.index == 0) {
        esk_timer_stop(transport->loop, &cluster->beat);
    }
    for (size_t i = 0; i < ESKI_PEERS_MAX; i++) {
        struct eski_outbound_channel *peer = &transport->peers[i];
        memset(&peer->endpoint, 0, sizeof peer->endpoint);
        memset(&peer->peer_info, 0, sizeof peer->peer_info);
        /* Shard 0 may still be reading the times. */
        atomic_store(&peer->ping_ns, 0);
        atomic_store(&peer->pong_ns, 0);
        atomic_store(&peer->round_trip_ns, 0);
    }
    eski_inbound_channels_close(transport, 0);
    eski_relays_close(transport);
    cluster->options.network->ops->port_close(cluster->options.network, &transport->port);
}
