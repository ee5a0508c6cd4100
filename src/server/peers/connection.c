/* SPDX-License-Identifier: Apache-2.0 */
/* A peer connection's socket, from the handshake to the close. Each loop iteration reads and writes
 * a bounded amount; the poll is level-triggered, so the rest follows in later iterations. */
#include "server/peers/peers_private.h"

#include "base/assert.h"
#include "runtime/loop.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define OPENING_NS UINT64_C(5000000000)
#define TRANSFERS_PER_ITERATION 4

/* --- Reference counting of a loop's port --- */

static void notify_closed(struct esk_mail *mail) {
    struct esk_port *user = ESK_CONTAINER(mail, struct eski_peer_port, closed)->user;
    user->closed(user);
}

void eski_peer_port_release(struct eski_peer_port *port) {
    ESK_ASSERT(port->holds > 0);
    if (--port->holds == 0) {
        port->closed.run = notify_closed;
        esk_post(&port->loop->executor, &port->closed);
    }
}

/* --- Closing a peer connection --- */

void eski_peer_connection_post(struct eski_peer_connection *connection) {
    if (!connection->is_posted) {
        connection->is_posted = true;
        esk_post(&connection->port->loop->executor, &connection->process_mail);
    }
}

static void end_opening(struct eski_peer_connection *connection) {
    if (connection->deadline.run != nullptr) {
        esk_timer_stop(connection->port->loop, &connection->deadline);
        connection->deadline.run = nullptr;
        connection->port->opening--;
    }
}

void eski_peer_connection_close(struct eski_peer_connection *connection) {
    connection->is_closed = true;
    end_opening(connection);
    esk_timer_stop(connection->port->loop, &connection->lookup);
    esk_list_remove(&connection->link);
    esk_poll_stop(connection->port->loop, &connection->poll);
    eski_peer_connection_post(connection);
}

void eski_peer_connection_end(struct eski_peer_connection *connection, enum esk_channel_end why,
                              const char *detail) {
    ESK_ASSERT(!connection->is_closed);
    eski_peer_connection_close(connection);
    connection->port->user->ended(connection->port->user, &connection->channel, why, detail);
}

static void free_connection(struct eski_peer_connection *connection) {
    if (connection->fd >= 0) {
        close(connection->fd);
    }
    eski_cipher_fini(&connection->cipher);
    eski_peer_port_release(connection->port);
    free(connection->address);
    free(connection);
}

/* --- Reading and writing the socket --- */

static void on_socket(struct esk_poll *poll, uint32_t events);

static void write_queued(struct eski_peer_connection *connection) {
    struct esk_buffer *sealed = &connection->cipher.sealed;
    for (int writes = 0;; writes++) {
        int code = connection->sent == 0 ? eski_cipher_seal(&connection->cipher) : 0;
        if (code != 0) {
            eski_peer_connection_end(connection, ESK_CHANNEL_BROKEN, gnutls_strerror(code));
            return;
        }
        if (sealed->size == 0 || writes == TRANSFERS_PER_ITERATION) {
            break;
        }
        ssize_t size = send(connection->fd, sealed->data + connection->sent,
                            sealed->size - connection->sent, MSG_NOSIGNAL);
        if (size < 0 && errno != EAGAIN && errno != EINTR) {
            eski_peer_connection_end(connection, ESK_CHANNEL_BROKEN, strerror(errno));
            return;
        }
        connection->sent += size > 0 ? (size_t)size : 0;
        if (connection->sent < sealed->size) {
            break;
        }
        connection->sent = sealed->size = 0;
    }
    if (eski_peer_connection_watch(connection, EPOLLIN | (sealed->size > 0 ? EPOLLOUT : 0),
                                   on_socket) != 0) {
        eski_peer_connection_end(connection, ESK_CHANNEL_BROKEN, "its socket cannot be watched");
    }
}

static void deliver_frames(struct eski_peer_connection *connection) {
    struct esk_slice frame;
    int code = 0;
    while (!connection->is_closed && (code = eski_cipher_next(&connection->cipher, &frame)) == 0) {
        connection->port->user->received(connection->port->user, &connection->channel, frame);
    }
    if (connection->cipher.is_open) {
        end_opening(connection);
    }
    if (connection->is_closed || code == GNUTLS_E_AGAIN) {
        return;
    }
    write_queued(connection); /* Sends the TLS alert. */
    if (!connection->is_closed) {
        eski_peer_connection_end(
            connection, connection->cipher.is_open ? ESK_CHANNEL_BROKEN : ESK_CHANNEL_DENIED,
            gnutls_strerror(code));
    }
}

static void read_arrived(struct eski_peer_connection *connection) {
    ssize_t size = ESKI_PEER_IO_BYTES;
    for (int i = 0;
         i < TRANSFERS_PER_ITERATION && size == ESKI_PEER_IO_BYTES && !connection->is_closed; i++) {
        uint8_t *scratch = connection->port->scratch;
        ESK_UNPOISON(scratch, ESKI_PEER_IO_BYTES);
        size = recv(connection->fd, scratch, ESKI_PEER_IO_BYTES, 0);
        if (size > 0) {
            ESK_POISON(scratch + size, ESKI_PEER_IO_BYTES - (size_t)size);
            connection->cipher.arrived = esk_slice(scratch, (size_t)size);
            deliver_frames(connection);
        } else if (size == 0 || (errno != EAGAIN && errno != EINTR)) {
            eski_peer_connection_end(connection, ESK_CHANNEL_BROKEN,
                                     size == 0 ? "closed by the other end" : strerror(errno));
        }
    }
}

static void on_socket(struct esk_poll *poll, uint32_t events) {
    struct eski_peer_connection *connection =
        ESK_CONTAINER(poll, struct eski_peer_connection, poll);
    if (events & (EPOLLIN | EPOLLERR | EPOLLHUP)) { /* After an error, the read finds the cause. */
        read_arrived(connection);
    }
    if (connection->cipher.sealed.size + connection->cipher.piece_bytes > 0) {
        eski_peer_connection_post(connection);
    }
}

static void process_connection(struct esk_mail *mail) {
    struct eski_peer_connection *connection =
        ESK_CONTAINER(mail, struct eski_peer_connection, process_mail);
    connection->is_posted = false;
    if (connection->is_closed && !connection->is_away) {
        free_connection(connection);
    } else if (connection->is_running) {
        write_queued(connection);
    }
}

/* --- Opening a peer connection --- */

static void give_up_opening(struct esk_timer *timer) {
    eski_peer_connection_end(ESK_CONTAINER(timer, struct eski_peer_connection, deadline),
                             ESK_CHANNEL_BROKEN, "no handshake within 5 s");
}

struct eski_peer_connection *eski_peer_connection_create(struct eski_peer_port *port) {
    ESK_ASSERT(esk_executor_is_current(&port->loop->executor) && port->is_open);
    struct eski_peer_connection *connection = esk_alloc(sizeof *connection);
    *connection = (struct eski_peer_connection){.port = port,
                                                .fd = -1,
                                                .process_mail.run = process_connection,
                                                .deadline.run = give_up_opening};
    eski_cipher_init(&connection->cipher);
    esk_list_append(&port->connections, &connection->link);
    esk_timer_start(port->loop, &connection->deadline, esk_loop_now_ns(port->loop) + OPENING_NS);
    port->holds++;
    port->opening++;
    return connection;
}

void eski_peer_connection_attach(struct eski_peer_connection *connection, int fd) {
    esk_poll_stop(connection->port->loop, &connection->poll);
    if (connection->fd >= 0) {
        close(connection->fd);
    }
    connection->fd = fd;
}

int eski_peer_connection_watch(struct eski_peer_connection *connection, uint32_t events,
                               void (*ready)(struct esk_poll *poll, uint32_t events)) {
    connection->poll.ready = ready;
    return esk_poll_start(connection->port->loop, &connection->poll, connection->fd, events);
}

void eski_peer_connection_run(struct eski_peer_connection *connection, bool is_client) {
    const int on = 1;
    /* An accepted connection may never send, but must still detect a dead peer. */
    const int idle_seconds = 10;
    (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    (void)setsockopt(connection->fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_seconds, sizeof idle_seconds);
    (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_KEEPINTVL, &idle_seconds,
                     sizeof idle_seconds);
    /* One connection may be lost in the network while heartbeats pass on another. Without this
     * limit, TCP would retransmit for a quarter of an hour before the connection is replaced. */
    const unsigned unacknowledged_ms = 10000;
    (void)setsockopt(connection->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &unacknowledged_ms,
                     sizeof unacknowledged_ms);
    int code = eski_cipher_begin(&connection->cipher, connection->port->peers, is_client);
    if (code != 0) {
        eski_peer_connection_end(connection, ESK_CHANNEL_BROKEN, gnutls_strerror(code));
        return;
    }
    connection->is_running = true;
    write_queued(connection);
}
