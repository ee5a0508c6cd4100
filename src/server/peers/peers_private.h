/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of the peer network, from the bottom up: cipher.c converts between frames and TLS
 * records, connection.c moves the records through a socket, connect.c dials and accepts, and
 * peers.c implements the ports. */
#pragma once

#include "base/list.h"
#include "runtime/poll.h"
#include "security/cluster_key/keys.h"
#include "server/connection/endpoint.h"
#include "server/connection/resolver.h"
#include "server/peers/peers.h"

#include <gnutls/gnutls.h>

#define ESKI_PEER_IO_BYTES (256u << 10) /* The size of one read or write. */
#define ESKI_PREAMBLE_BYTES 8

struct eski_peer_listener {
    struct esk_poll poll;
    struct eski_peer_network *peers;
};

struct eski_peer_network {
    struct esk_network network;
    struct esk_platform *platform;
    struct esk_resolver *resolver;
    struct esk_cluster_keys keys;
    gnutls_priority_t priority;
    gnutls_psk_client_credentials_t client;
    gnutls_psk_server_credentials_t server;
    struct esk_server_addresses addresses;
    struct esk_sockets listeners;
    /* Owned by shard 0's port, as is accept_pause. */
    struct eski_peer_listener listener_polls[ESK_SERVER_ADDRESSES_MAX];
    struct esk_timer accept_pause;
    struct eski_peer_port *ports;
    uint32_t port_count;
};

/* One shard's attachment to the peer network (an esk_port, not a TCP port), used only in that
 * shard's loop. */
struct eski_peer_port {
    struct eski_peer_network *peers;
    struct esk_loop *loop;
    struct esk_port *user;
    bool is_open;
    /* One reference while open, and one for each connection and poll. The port has closed when this
     * is 0. */
    size_t holds;
    size_t opening; /* The connections whose handshake is not complete. */
    struct esk_link connections;
    struct esk_mail closed;
    uint8_t *scratch; /* The buffer for reads. */
};

struct eski_cipher {
    gnutls_session_t session;
    const struct esk_cluster_keys *keys;
    bool is_open;
    struct esk_link pieces; /* Parts of frames that wait to be encrypted. */
    size_t piece_bytes;
    struct esk_buffer sealed; /* Encrypted bytes that wait to be sent. */
    struct esk_slice arrived; /* Received bytes that wait to be decrypted. Borrowed. */
    struct esk_buffer plain;  /* Decrypted bytes. */
    size_t taken;             /* The bytes of `plain` that were already returned as frames. */
};

/* The connection that implements a channel. Its own mail frees it, so it outlives the callback that
 * closes it. */
struct eski_peer_connection {
    struct esk_peer_channel channel;
    struct eski_peer_port *port;
    struct esk_link link;
    int fd;
    struct esk_poll poll;
    struct eski_cipher cipher;
    size_t sent; /* The bytes of cipher.sealed that were already sent. */
    struct esk_mail process_mail;
    struct esk_timer deadline; /* Limits the time until the handshake is complete. */
    bool is_posted, is_running, is_closed;
    /* Used by connect.c. */
    /* The connection is being handed to another loop, which has the `handoff` mail. */
    bool is_away;
    struct esk_mail handoff;
    char *address;
    /* The index of the remote loop to connect to, which is sent in the preamble. */
    uint32_t port_index;
    struct esk_timer lookup; /* Polls the resolver until the address's host name is resolved. */
    uint64_t dialled_ns;
    uint64_t lookup_id;
    struct esk_host_addresses found;
    uint32_t first_address; /* See struct esk_port. */
    size_t tried;           /* How many addresses of `found` were tried. */
    uint8_t preamble[ESKI_PREAMBLE_BYTES];
    size_t preamble_size;
};

/* --- cipher.c; an int result is a GnuTLS code --- */

int eski_peers_make_credentials(struct eski_peer_network *peers);
void eski_cipher_init(struct eski_cipher *cipher);
void eski_cipher_fini(struct eski_cipher *cipher);
int eski_cipher_begin(struct eski_cipher *cipher, const struct eski_peer_network *peers,
                      bool is_client);
void eski_cipher_queue(struct eski_cipher *cipher, const struct esk_frame *frame);
/* Encrypts queued frames, about enough for one write. */
int eski_cipher_seal(struct eski_cipher *cipher);
/* Returns the next received frame in *frame, borrowed until the next call. GNUTLS_E_AGAIN means
 * that more input is needed. */
int eski_cipher_next(struct eski_cipher *cipher, struct esk_slice *frame);
/* Returns the size of that frame, or 0 if it is not known yet. */
size_t eski_cipher_next_size(const struct eski_cipher *cipher);

/* --- connection.c --- */

void eski_peer_port_release(struct eski_peer_port *port);
struct eski_peer_connection *eski_peer_connection_create(struct eski_peer_port *port);
/* Gives the connection ownership of the socket, and closes its previous socket. */
void eski_peer_connection_attach(struct eski_peer_connection *connection, int fd);
/* Calls `ready` while the socket has one of epoll's `events`. Returns 0 or an errno value. */
int eski_peer_connection_watch(struct eski_peer_connection *connection, uint32_t events,
                               void (*ready)(struct esk_poll *poll, uint32_t events));
void eski_peer_connection_run(struct eski_peer_connection *connection, bool is_client);
/* Schedules a mail that sends the queued frames, or frees a closed connection, after the loop's
 * current work. */
void eski_peer_connection_post(struct eski_peer_connection *connection);
void eski_peer_connection_close(struct eski_peer_connection *connection);
/* Closes the connection and calls the port's `ended` callback. */
void eski_peer_connection_end(struct eski_peer_connection *connection, enum esk_channel_end why,
                              const char *detail);

/* --- connect.c --- */

struct eski_peer_connection *eski_peer_connection_dial(struct eski_peer_port *port,
                                                       const char *address, uint32_t port_index);
void eski_peers_start_accepting(struct eski_peer_network *peers);
void eski_peers_stop_accepting(struct eski_peer_network *peers);
