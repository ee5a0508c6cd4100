/* SPDX-License-Identifier: Apache-2.0 */
/* Accepts connections. All listening sockets are in shard 0's epoll set. Connections are assigned
 * to shards round-robin, which spreads even a few of them evenly (SO_REUSEPORT would hash them).
 *
 * Beyond the connection limit, a few overflow connections are accepted for health checks and
 * administration; other requests on them get a retriable error. When those are in use too, or
 * descriptors run out, the listener leaves the epoll set to avoid a busy loop. It resumes when a
 * connection closes, or on the next tick. */
#include "server/connection/listener_private.h"

#include "base/assert.h"
#include "observe/limits.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define ACCEPTS_PER_ITERATION 64

static void accept_clients(struct eski_listener *listener);

static void on_readable(struct esk_poll *poll, uint32_t) {
    accept_clients(ESK_CONTAINER(poll, struct eski_listener, poll));
}

int eski_listener_watch(struct eski_listener *listener) {
    listener->poll.ready = on_readable;
    return esk_poll_start(listener->server->shards[0].loop, &listener->poll, listener->fd, EPOLLIN);
}

static void pause_listener(struct eski_listener *listener) {
    listener->is_paused = true;
    atomic_store(&listener->server->is_paused, true);
    esk_poll_stop(listener->server->shards[0].loop, &listener->poll);
    eski_deadlines_start(&listener->server->shards[0]);
}

/* Logs once when connections begin to be refused (`error` is not nullptr), and once more when their
 * number has fallen by a sixteenth. */
static void log_capacity(struct esk_server *server, const char *error) {
    uint32_t open = atomic_load(&server->sockets);
    if (error != nullptr && server->full_at == 0) {
        server->full_at = open > 0 ? open : 1;
        ESK_LOG(server->options.log, ESK_LOG_WARN, "accept-paused",
                "the connection limit is reached; only a few connections for health checks and "
                "administration are accepted",
                esk_field_text("error", error), esk_field_u64("connections", open),
                esk_field_u64("connections_max", server->connections_max));
    } else if (error == nullptr && open <= server->full_at - (server->full_at + 15) / 16) {
        server->full_at = 0;
        ESK_LOG(server->options.log, ESK_LOG_INFO, "accept-resumed",
                "there is room for new connections again", esk_field_u64("connections", open));
    }
}

static void hand_over(struct eski_listener *listener, int fd,
                      const struct sockaddr_storage *address) {
    struct esk_server *server = listener->server;
    int on = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    /* The host's net.ipv4.tcp_keepalive_* settings time the probes. */
    (void)setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    eski_send_buffer_limit(fd, server->options.unsent_bytes_max);
    bool is_overflow = atomic_fetch_add(&server->sockets, 1) >= server->connections_max;
    esk_limit_set(ESK_LIMIT_CONNECTIONS, atomic_load(&server->sockets), server->connections_max);
    atomic_fetch_add(&server->connections, 1);
    struct eski_shard *shard = &server->shards[server->shard_next];
    server->shard_next = (server->shard_next + 1) % server->options.shard_count;
    (void)eski_connection_create(shard, listener, fd, address, is_overflow);
}

static void accept_clients(struct eski_listener *listener) {
    struct esk_server *server = listener->server;
    for (int i = 0; i < ACCEPTS_PER_ITERATION; i++) {
        uint32_t open = atomic_load(&server->sockets);
        if (open >= server->connections_max + server->overflow_max) {
            pause_listener(listener);
            return;
        }
        struct sockaddr_storage address = {0};
        socklen_t size = sizeof address;
        int fd =
            accept4(listener->fd, (struct sockaddr *)&address, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            if (open >= server->connections_max) {
                esk_limit_refuse(ESK_LIMIT_CONNECTIONS);
                log_capacity(server, "the connection limit is reached");
            } else if (server->full_at > 0) {
                log_capacity(server, nullptr);
            }
            hand_over(listener, fd, &address);
        } else if (errno == EAGAIN) {
            return;
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            esk_limit_refuse(ESK_LIMIT_CONNECTIONS);
            log_capacity(server, strerror(errno));
            pause_listener(listener);
            return;
        } /* Any other error means that this client has already disconnected. */
    }
}

void eski_listener_resume_all(struct esk_server *server) {
    if (!atomic_load(&server->is_paused)) {
        return;
    }
    atomic_store(&server->is_paused, false);
    for (struct eski_listener *listener = server->listeners; listener; listener = listener->next) {
        if (listener->is_paused && listener->fd >= 0) {
            listener->is_paused = false;
            accept_clients(listener);
            if (!listener->is_paused) {
                (void)eski_listener_watch(listener);
            }
        }
    }
}

void eski_listener_descriptor_freed(struct esk_server *server) {
    uint32_t open = atomic_fetch_sub(&server->sockets, 1) - 1;
    esk_limit_set(ESK_LIMIT_CONNECTIONS, open, server->connections_max);
    if (atomic_load(&server->is_paused) && !atomic_exchange(&server->is_resuming, true)) {
        esk_post(&server->shards[0].loop->executor, &server->resume);
    }
}

void eski_listener_close_all(struct esk_server *server) {
    for (struct eski_listener *listener = server->listeners; listener; listener = listener->next) {
        esk_poll_stop(server->shards[0].loop, &listener->poll);
        close(listener->fd);
        listener->fd = -1;
    }
}
