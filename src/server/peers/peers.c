/* SPDX-License-Identifier: Apache-2.0 */
/* Creates and destroys the peer network, and implements its esk_network_ops. */
#include "server/peers/peers_private.h"

#include "base/assert.h"
#include "security/secret.h"

#include <netinet/tcp.h>
#include <stdlib.h>

#define KEY_FILE_BYTES_MAX 65536

static struct eski_peer_port *own_port(struct esk_network *network, const struct esk_port *user) {
    struct eski_peer_network *peers = (struct eski_peer_network *)network;
    ESK_ASSERT(user->index < peers->port_count);
    ESK_ASSERT(esk_executor_is_current(&peers->ports[user->index].loop->executor));
    return &peers->ports[user->index];
}

static void open_port(struct esk_network *network, struct esk_port *user) {
    struct eski_peer_port *port = own_port(network, user);
    ESK_ASSERT(port->holds == 0);
    port->user = user;
    port->is_open = true;
    port->holds = 1;
    if (user->index == 0) {
        eski_peers_start_accepting(port->peers);
    }
}

static void close_port(struct esk_network *network, struct esk_port *user) {
    struct eski_peer_port *port = own_port(network, user);
    struct esk_link *link;
    ESK_ASSERT(port->is_open);
    port->is_open = false;
    if (user->index == 0) {
        eski_peers_stop_accepting(port->peers);
    }
    while ((link = esk_list_first(&port->connections)) != nullptr) {
        eski_peer_connection_close(ESK_CONTAINER(link, struct eski_peer_connection, link));
    }
    eski_peer_port_release(port);
}

static struct esk_peer_channel *connect_channel(struct esk_network *network, struct esk_port *user,
                                                const char *address) {
    return &eski_peer_connection_dial(own_port(network, user), address, user->index)->channel;
}

static struct esk_peer_channel *connect_channel_for(struct esk_network *network,
                                                    struct esk_port *user, const char *address,
                                                    uint32_t index) {
    return &eski_peer_connection_dial(own_port(network, user), address, index)->channel;
}

static void send_frame(struct esk_peer_channel *channel, const struct esk_frame *frame) {
    struct eski_peer_connection *connection = (struct eski_peer_connection *)channel;
    eski_cipher_queue(&connection->cipher, frame);
    eski_peer_connection_post(connection);
}

static size_t queued_bytes(const struct esk_peer_channel *channel) {
    const struct eski_peer_connection *connection = (const struct eski_peer_connection *)channel;
    return connection->cipher.piece_bytes + connection->cipher.sealed.size - connection->sent;
}

static size_t arriving_bytes(const struct esk_peer_channel *channel) {
    return eski_cipher_next_size(&((const struct eski_peer_connection *)channel)->cipher);
}

static uint32_t retransmissions(const struct esk_peer_channel *channel) {
    const struct eski_peer_connection *connection = (const struct eski_peer_connection *)channel;
    struct tcp_info info = {0};
    socklen_t size = sizeof(info);
    (void)getsockopt(connection->fd, IPPROTO_TCP, TCP_INFO, &info, &size);
    return info.tcpi_total_retrans;
}

static void close_channel(struct esk_peer_channel *channel) {
    eski_peer_connection_close((struct eski_peer_connection *)channel);
}

static const struct esk_network_ops peers_ops = {
    .port_open = open_port,
    .port_close = close_port,
    .connect = connect_channel,
    .send = send_frame,
    .queued_bytes = queued_bytes,
    .arriving_bytes = arriving_bytes,
    .retransmissions = retransmissions,
    .close = close_channel,
    .connect_for = connect_channel_for,
};

static enum esk_err load_keys(struct eski_peer_network *peers, const char *path,
                              struct esk_error *error) {
    uint8_t *text;
    size_t size;
    enum esk_err err =
        esk_file_load(peers->platform, path, KEY_FILE_BYTES_MAX, &text, &size, error);
    if (err == ESK_OK) {
        err = esk_cluster_keys_parse(esk_slice(text, size), &peers->keys, error);
        esk_secret_wipe(text, size);
        free(text);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "--cluster-key %s", path);
        return err;
    }
    int code = eski_peers_make_credentials(peers);
    return code == 0 ? ESK_OK
                     : esk_fail(error, ESK_ERR_UNSUPPORTED, "TLS between nodes: %s",
                                gnutls_strerror(code));
}

enum esk_err esk_peers_create(const struct esk_peers_options *options, struct esk_network **network,
                              struct esk_error *error) {
    struct eski_peer_network *peers = esk_alloc_zeroed(1, sizeof *peers);
    peers->network.ops = &peers_ops;
    peers->platform = options->platform;
    enum esk_err err = load_keys(peers, options->key_file, error);
    if (err == ESK_OK) {
        err = esk_endpoint_listen(options->bind, &peers->addresses, &peers->listeners, error);
    }
    if (err != ESK_OK) {
        esk_peers_destroy(&peers->network);
        return err;
    }
    peers->resolver = esk_resolver_create(esk_endpoint_look_up);
    peers->port_count = options->loop_count;
    peers->ports = esk_alloc_zeroed(peers->port_count, sizeof *peers->ports);
    for (uint32_t i = 0; i < peers->port_count; i++) {
        peers->ports[i] =
            (struct eski_peer_port){.peers = peers,
                                    .loop = options->loops[i],
                                    .scratch = esk_alloc_uninitialized(ESKI_PEER_IO_BYTES)};
        esk_list_init(&peers->ports[i].connections);
    }
    *network = &peers->network;
    return ESK_OK;
}

const struct esk_cluster_keys *esk_peers_keys(const struct esk_network *network) {
    return &((const struct eski_peer_network *)network)->keys;
}

const char *esk_peers_address(const struct esk_network *network) {
    return ((const struct eski_peer_network *)network)->addresses.texts[0];
}

void esk_peers_destroy(struct esk_network *network) {
    struct eski_peer_network *peers = (struct eski_peer_network *)network;
    if (peers == nullptr) {
        return;
    }
    for (uint32_t i = 0; i < peers->port_count; i++) {
        ESK_ASSERT(peers->ports[i].holds == 0);
        free(peers->ports[i].scratch);
    }
    if (peers->resolver != nullptr) {
        esk_resolver_release(peers->resolver);
    }
    if (peers->client != nullptr) {
        gnutls_psk_free_client_credentials(peers->client);
    }
    if (peers->server != nullptr) {
        gnutls_psk_free_server_credentials(peers->server);
    }
    if (peers->priority != nullptr) {
        gnutls_priority_deinit(peers->priority);
    }
    esk_sockets_close(&peers->listeners);
    esk_secret_wipe(&peers->keys, sizeof peers->keys);
    free(peers->ports);
    free(peers);
}
