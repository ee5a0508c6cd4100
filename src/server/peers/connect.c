/* SPDX-License-Identifier: Apache-2.0 */
/* Dials and accepts peer connections, up to the TLS handshake. A port here is one loop's attachment
 * to the network, not a TCP port. The dialling side first sends a preamble with its port index.
 * Port 0 accepts the socket, reads the preamble, and hands the socket to the loop of the matching
 * port.
 *
 * A host name is resolved for each new connection. At most one thread resolves a given name at a
 * time, and a stopping broker does not wait for it. If the lookup fails or is slow, the name's
 * previous addresses are dialled. A connection with a wrong preamble is closed without a
 * response. */
#include "server/peers/peers_private.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define MAGIC "ESP1"
#define MAGIC_BYTES 4
/* The most connections of one loop with an unfinished TLS handshake, which limits what
 * unauthenticated clients can hold. */
#define OPENING_MAX 64
#define LOOKUP_POLL_NS_MIN UINT64_C(1000000)
/* If a DNS lookup has not finished after this long, the addresses from the name's previous lookup
 * are dialled. */
#define STALE_AFTER_NS UINT64_C(200000000)
#define ACCEPTS_PER_ITERATION 16
#define ACCEPT_PAUSE_NS UINT64_C(100000000)

static struct eski_peer_connection *connection_of_handoff(struct esk_mail *mail) {
    return ESK_CONTAINER(mail, struct eski_peer_connection, handoff);
}

static void send_handoff(struct eski_peer_connection *connection, struct esk_executor *to,
                         void (*run)(struct esk_mail *mail)) {
    connection->handoff.run = run;
    esk_post(to, &connection->handoff);
}

/* --- Dialling another node --- */

static void on_connected(struct esk_poll *poll, uint32_t events);

/* Dials the next address, or ends the connection if none is left. `number` is the errno of the
 * previous attempt, or 0. */
static void dial_next(struct eski_peer_connection *connection, int number) {
    while (connection->tried < connection->found.count) {
        size_t at = (connection->first_address + connection->tried++) % connection->found.count;
        const struct esk_host_address *to = &connection->found.items[at];
        int fd = socket(to->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (fd >= 0) {
            eski_peer_connection_attach(connection, fd);
        }
        if (fd >= 0 && (connect(fd, &to->any, to->size) == 0 || errno == EINPROGRESS) &&
            eski_peer_connection_watch(connection, EPOLLOUT, on_connected) == 0) {
            return;
        }
        number = number == ECONNREFUSED ? number : errno;
    }
    eski_peer_connection_end(connection,
                             number == ECONNREFUSED ? ESK_CHANNEL_REFUSED : ESK_CHANNEL_BROKEN,
                             number == 0 ? "no such name or address" : strerror(number));
}

static void on_connected(struct esk_poll *poll, uint32_t events) {
    struct eski_peer_connection *connection =
        ESK_CONTAINER(poll, struct eski_peer_connection, poll);
    int number = 0;
    socklen_t size = sizeof number;
    (void)getsockopt(connection->fd, SOL_SOCKET, SO_ERROR, &number, &size);
    if (number != 0 || (events & EPOLLERR)) {
        dial_next(connection, number != 0 ? number : EIO);
        return;
    }
    esk_buffer_append_text(&connection->cipher.sealed, MAGIC);
    esk_buffer_u32(&connection->cipher.sealed, connection->port_index);
    eski_peer_connection_run(connection, true);
}

/* Polls the resolver, at intervals that grow with the time already waited. A lookup's thread may
 * outlive this loop, and so cannot post to it. */
static void await_addresses(struct esk_timer *timer) {
    struct eski_peer_connection *connection =
        ESK_CONTAINER(timer, struct eski_peer_connection, lookup);
    uint64_t now_ns = esk_loop_now_ns(connection->port->loop);
    uint64_t waited_ns = now_ns - connection->dialled_ns;
    if (esk_resolver_poll(connection->port->peers->resolver, connection->address,
                          &connection->lookup_id, waited_ns >= STALE_AFTER_NS,
                          &connection->found)) {
        dial_next(connection, 0);
    } else {
        esk_timer_start(connection->port->loop, timer, now_ns + LOOKUP_POLL_NS_MIN + waited_ns / 4);
    }
}

struct eski_peer_connection *eski_peer_connection_dial(struct eski_peer_port *port,
                                                       const char *address, uint32_t port_index) {
    struct eski_peer_connection *connection = eski_peer_connection_create(port);
    connection->address = esk_text_copy(address);
    connection->port_index = port_index;
    connection->first_address = port->user->first_address;
    connection->dialled_ns = esk_loop_now_ns(port->loop);
    connection->lookup.run = await_addresses;
    esk_timer_start(port->loop, &connection->lookup, connection->dialled_ns);
    return connection;
}

/* --- Accepting connections from other nodes --- */

/* Creates a connection for an accepted socket. At the limit, the oldest unauthenticated inbound
 * connection is closed, so that idle connections cannot lock a node out. */
static struct eski_peer_connection *admit_socket(struct eski_peer_port *port, int fd) {
    struct esk_link *link = port->connections.next;
    while (port->opening >= OPENING_MAX && link != &port->connections) {
        struct eski_peer_connection *older = ESK_CONTAINER(link, struct eski_peer_connection, link);
        link = link->next;
        if (older->address == nullptr && !older->cipher.is_open) {
            eski_peer_connection_close(older);
        }
    }
    struct eski_peer_connection *connection = eski_peer_connection_create(port);
    eski_peer_connection_attach(connection, fd);
    return connection;
}

static struct eski_peer_port *port_meant(const struct eski_peer_connection *connection) {
    const struct eski_peer_network *peers = connection->port->peers;
    return &peers->ports[esk_load_u32(connection->preamble + MAGIC_BYTES) % peers->port_count];
}

static void on_handoff_returned(struct esk_mail *mail) {
    struct eski_peer_connection *connection = connection_of_handoff(mail);
    connection->is_away = false;
    eski_peer_connection_post(connection);
}

static void adopt_socket(struct esk_mail *mail) {
    struct eski_peer_connection *first = connection_of_handoff(mail);
    if (port_meant(first)->is_open) {
        struct eski_peer_connection *connection = admit_socket(port_meant(first), first->fd);
        first->fd = -1;
        eski_peer_connection_run(connection, false);
    }
    send_handoff(first, &first->port->loop->executor, on_handoff_returned);
}

static void on_preamble(struct esk_poll *poll, uint32_t events) {
    struct eski_peer_connection *connection =
        ESK_CONTAINER(poll, struct eski_peer_connection, poll);
    ssize_t size = recv(connection->fd, connection->preamble + connection->preamble_size,
                        ESKI_PREAMBLE_BYTES - connection->preamble_size, 0);
    connection->preamble_size += size > 0 ? (size_t)size : 0;
    bool is_whole = connection->preamble_size == ESKI_PREAMBLE_BYTES;
    if (!is_whole && !(events & EPOLLERR) && (size > 0 || (size < 0 && errno == EAGAIN))) {
        return;
    }
    eski_peer_connection_close(connection);
    if (is_whole && memcmp(connection->preamble, MAGIC, MAGIC_BYTES) == 0) {
        connection->is_away = true;
        send_handoff(connection, &port_meant(connection)->loop->executor, adopt_socket);
    }
}

static void resume_accepting(struct esk_timer *timer) {
    eski_peers_start_accepting(ESK_CONTAINER(timer, struct eski_peer_network, accept_pause));
}

/* Stops accepting for a moment. While descriptors are exhausted, the listener would stay readable
 * and the loop would spin. */
static void pause_accepting(struct eski_peer_network *peers) {
    struct esk_loop *loop = peers->ports[0].loop;
    eski_peers_stop_accepting(peers);
    peers->accept_pause.run = resume_accepting;
    esk_timer_start(loop, &peers->accept_pause, esk_loop_now_ns(loop) + ACCEPT_PAUSE_NS);
}

static void on_listener(struct esk_poll *poll, uint32_t events) {
    struct eski_peer_network *peers = ESK_CONTAINER(poll, struct eski_peer_listener, poll)->peers;
    for (int i = 0; i < ACCEPTS_PER_ITERATION; i++) {
        int fd = accept4(poll->fd, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd < 0) {
            if ((events & EPOLLERR) || (errno != EAGAIN && errno != ECONNABORTED)) {
                pause_accepting(peers);
            }
            return;
        }
        struct eski_peer_connection *connection = admit_socket(&peers->ports[0], fd);
        if (eski_peer_connection_watch(connection, EPOLLIN, on_preamble) != 0) {
            eski_peer_connection_close(connection);
        }
    }
}

void eski_peers_start_accepting(struct eski_peer_network *peers) {
    for (uint32_t i = 0; i < peers->listeners.count; i++) {
        struct eski_peer_listener *listener = &peers->listener_polls[i];
        listener->poll.ready = on_listener;
        listener->peers = peers;
        if (esk_poll_start(peers->ports[0].loop, &listener->poll, peers->listeners.fds[i],
                           EPOLLIN) != 0) {
            pause_accepting(peers);
            return;
        }
    }
}

void eski_peers_stop_accepting(struct eski_peer_network *peers) {
    esk_timer_stop(peers->ports[0].loop, &peers->accept_pause);
    for (uint32_t i = 0; i < peers->listeners.count; i++) {
        esk_poll_stop(peers->ports[0].loop, &peers->listener_polls[i].poll);
    }
}
