/* SPDX-License-Identifier: Apache-2.0 */
/* Listening sockets, all in shard 0's epoll set. Connections go round the shards, which spreads few
 * of them evenly (SO_REUSEPORT would hash them). Beyond the bound for connections a few more are
 * let in, for health checks and administration; the door tells all others to come again. Out of
 * descriptors, or with those few in use, a listener leaves the epoll set, so nothing spins; it
 * returns when a connection has closed, or on a tick. */
#include "server/connection/listener_private.h"

#include "base/assert.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define BACKLOG 4096 /* the kernel cuts it to net.core.somaxconn */
#define ACCEPTS_PER_TURN 64
#define PORT_TRIES 16

/* --- opening --- */

/* Splits "HOST:PORT" or "[HOST]:PORT". */
static bool split(const char *where, char *host, size_t host_bytes, const char **port) {
    const char *colon = strrchr(where, ':');
    if (!colon || colon == where) {
        return false;
    }
    const char *start = where;
    size_t size = (size_t)(colon - where);
    if (*start == '[') {
        if (size < 3 || start[size - 1] != ']') {
            return false;
        }
        start++;
        size -= 2;
    } else if (memchr(start, ':', size)) {
        return false; /* an IPv6 address needs brackets */
    }
    if (size >= host_bytes) {
        return false;
    }
    memcpy(host, start, size);
    host[size] = '\0';
    char *end;
    *port = colon + 1;
    unsigned long number = strtoul(*port, &end, 10);
    return **port >= '0' && **port <= '9' && *end == '\0' && number <= 65535;
}

static void describe(int fd, char address[ESK_SERVER_ADDRESS_BYTES]) {
    struct sockaddr_storage bound = {0};
    socklen_t size = sizeof bound;
    char host[NI_MAXHOST] = "?";
    char port[NI_MAXSERV] = "?";
    if (getsockname(fd, (struct sockaddr *)&bound, &size) == 0) {
        (void)getnameinfo((struct sockaddr *)&bound, size, host, sizeof host, port, sizeof port,
                          NI_NUMERICHOST | NI_NUMERICSERV);
    }
    (void)snprintf(address, ESK_SERVER_ADDRESS_BYTES,
                   bound.ss_family == AF_INET6 ? "[%.60s]:%.5s" : "%.60s:%.5s", host, port);
}

/* *number is what the system said. */
static enum esk_err bind_to(const struct addrinfo *info, const char *where, int *fd, int *number,
                            struct esk_error *error) {
    *fd = socket(info->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, info->ai_protocol);
    if (*fd < 0) {
        *number = errno;
        return esk_fail_errno(error, esk_err_from_errno(errno), errno, "open a socket for %s",
                              where);
    }
    int on = 1;
    (void)setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(*fd, info->ai_addr, info->ai_addrlen) == 0 && listen(*fd, BACKLOG) == 0) {
        return ESK_OK;
    }
    *number = errno;
    close(*fd);
    *fd = -1;
    enum esk_err err = *number == EADDRINUSE      ? ESK_ERR_CONFLICT
                       : *number == EACCES        ? ESK_ERR_PERMISSION
                       : *number == EADDRNOTAVAIL ? ESK_ERR_INVALID
                                                  : ESK_ERR_IO;
    return esk_fail_errno(error, err, *number, "listen at %s", where);
}

static void set_port(struct addrinfo *info, in_port_t port) {
    if (info->ai_family == AF_INET6) {
        ((struct sockaddr_in6 *)(void *)info->ai_addr)->sin6_port = port;
    } else if (info->ai_family == AF_INET) {
        ((struct sockaddr_in *)(void *)info->ai_addr)->sin_port = port;
    }
}

static in_port_t port_of(int fd) {
    struct sockaddr_storage bound = {0};
    socklen_t size = sizeof bound;
    (void)getsockname(fd, (struct sockaddr *)&bound, &size);
    return bound.ss_family == AF_INET6 ? ((struct sockaddr_in6 *)&bound)->sin6_port
                                       : ((struct sockaddr_in *)&bound)->sin_port;
}

/* Binds all addresses of a name, to one port. One that the machine lacks, IPv6 turned off say, does
 * not count while there is another. */
static enum esk_err bind_all(struct addrinfo *found, const char *where, bool picks_port,
                             struct eski_sockets *sockets, struct esk_error *error) {
    enum esk_err missing = ESK_OK;
    sockets->count = 0;
    for (struct addrinfo *at = found; at && sockets->count < ESK_SERVER_ADDRESSES_MAX;
         at = at->ai_next) {
        if (picks_port) {
            set_port(at, sockets->count > 0 ? port_of(sockets->fds[0]) : 0);
        }
        int number = 0;
        enum esk_err err = bind_to(at, where, &sockets->fds[sockets->count], &number, error);
        if (err == ESK_OK) {
            sockets->count++;
        } else if (number == EADDRNOTAVAIL || number == EAFNOSUPPORT) {
            missing = err;
        } else {
            eski_sockets_close(sockets);
            return err;
        }
    }
    return sockets->count > 0 ? ESK_OK : missing;
}

void eski_sockets_close(struct eski_sockets *sockets) {
    while (sockets->count > 0) {
        close(sockets->fds[--sockets->count]);
    }
}

static enum esk_err look_up(const char *where, const char *host, const char *port,
                            struct addrinfo **found, struct esk_error *error) {
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
    int result = getaddrinfo(host, port, &hints, found);
    if (result != 0 && strcasecmp(host, "localhost") == 0) {
        /* Minimal systems have no hosts file; RFC 6761 gives the name to loopback all the same. */
        hints.ai_flags = AI_NUMERICSERV;
        result = getaddrinfo(NULL, port, &hints, found);
    }
    return result == 0 ? ESK_OK
                       : esk_fail(error, ESK_ERR_INVALID, "'%s' is no address: %s", where,
                                  gai_strerror(result));
}

enum esk_err eski_listener_open(const char *where, struct esk_server_addresses *addresses,
                                struct eski_sockets *sockets, struct esk_error *error) {
    char host[256];
    const char *port;
    if (!split(where, host, sizeof host, &port)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "'%s' is no address: it must be ADDR:PORT or [ADDR]:PORT", where);
    }
    struct addrinfo *found = NULL;
    enum esk_err err = look_up(where, host, port, &found, error);
    if (err) {
        return err;
    }
    bool picks_port = strtoul(port, NULL, 10) == 0;
    int tries = picks_port ? PORT_TRIES : 1;
    do { /* the port picked for one address may be in use at the next */
        err = bind_all(found, where, picks_port, sockets, error);
    } while (err == ESK_ERR_CONFLICT && --tries > 0);
    freeaddrinfo(found);
    if (err == ESK_OK && addresses) {
        addresses->count = sockets->count;
        for (uint32_t i = 0; i < sockets->count; i++) {
            describe(sockets->fds[i], addresses->texts[i]);
        }
    }
    return err;
}

/* --- accepting --- */

static int watch(struct eski_listener *listener, int operation) {
    struct epoll_event event = {.events = EPOLLIN,
                                .data.u64 = (uintptr_t)listener + ESKI_LISTENER_TAG};
    int epoll_fd = listener->server->shards[0].epoll_fd;
    return epoll_ctl(epoll_fd, operation, listener->fd, &event) < 0 ? errno : 0;
}

int eski_listener_watch(struct eski_listener *listener) {
    return watch(listener, EPOLL_CTL_ADD);
}

static void pause_listener(struct eski_listener *listener) {
    listener->is_paused = true;
    atomic_store(&listener->server->is_paused, true);
    (void)watch(listener, EPOLL_CTL_DEL);
    eski_deadlines_start(&listener->server->shards[0]);
}

/* Says once that there is no more room, and once that there is again: when a sixteenth has gone. */
static void note_room(struct esk_server *server, const char *error) {
    uint32_t open = atomic_load(&server->sockets);
    if (error != NULL && server->full_at == 0) {
        server->full_at = open > 0 ? open : 1;
        ESK_LOG(server->options.log, ESK_LOG_WARN, "accept-paused",
                "no room for new connections but a few for health checks and administration",
                esk_field_text("error", error), esk_field_u64("connections", open),
                esk_field_u64("connections_max", server->connections_max));
    } else if (error == NULL && open <= server->full_at - (server->full_at + 15) / 16) {
        server->full_at = 0;
        ESK_LOG(server->options.log, ESK_LOG_INFO, "accept-resumed",
                "there is room for new connections again", esk_field_u64("connections", open));
    }
}

static void hand_over(struct eski_listener *listener, int fd, const struct esk_peer *peer) {
    struct esk_server *server = listener->server;
    int on = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    bool is_extra = atomic_fetch_add(&server->sockets, 1) >= server->connections_max;
    atomic_fetch_add(&server->connections, 1);
    struct eski_shard *shard = &server->shards[server->shard_next];
    server->shard_next = (server->shard_next + 1) % server->options.shard_count;
    (void)eski_connection_create(shard, listener->door, fd, peer, is_extra);
}

void eski_listener_accept(struct eski_listener *listener) {
    struct esk_server *server = listener->server;
    for (int i = 0; i < ACCEPTS_PER_TURN; i++) {
        uint32_t open = atomic_load(&server->sockets);
        if (open >= server->connections_max + server->extra_max) {
            pause_listener(listener);
            return;
        }
        struct sockaddr_storage address = {0};
        socklen_t size = sizeof address;
        int fd =
            accept4(listener->fd, (struct sockaddr *)&address, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            if (open >= server->connections_max) {
                note_room(server, "as many connections as there may be");
            } else if (server->full_at > 0) {
                note_room(server, NULL);
            }
            struct esk_peer peer = eski_peer_of(&address);
            hand_over(listener, fd, &peer);
        } else if (errno == EAGAIN) {
            return;
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            note_room(server, strerror(errno));
            pause_listener(listener);
            return;
        } /* else: that client has gone already */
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
            eski_listener_accept(listener);
            if (!listener->is_paused) {
                (void)watch(listener, EPOLL_CTL_ADD);
            }
        }
    }
}

void eski_listener_descriptor_freed(struct esk_server *server) {
    atomic_fetch_sub(&server->sockets, 1);
    if (atomic_load(&server->is_paused) && !atomic_exchange(&server->is_resuming, true)) {
        esk_post(&server->shards[0].loop->executor, &server->resume);
    }
}

void eski_listener_close_all(struct esk_server *server) {
    for (struct eski_listener *listener = server->listeners; listener; listener = listener->next) {
        close(listener->fd);
        listener->fd = -1;
    }
}
