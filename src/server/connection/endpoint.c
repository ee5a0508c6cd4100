/* SPDX-License-Identifier: Apache-2.0 */
/* Parses and resolves address strings, and opens listening sockets for them. */
#include "server/connection/endpoint.h"

#include "base/address.h"
#include "base/memory.h"

#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <unistd.h>

#define BACKLOG 4096 /* The kernel caps it at net.core.somaxconn. */
#define PORT_TRIES 16

/* Copies the host of "HOST:PORT" or "[HOST]:PORT", and points at the port. */
static bool split(const char *where, char *host, size_t host_bytes, const char **port) {
    const struct esk_address address = esk_address_of(where);
    if (!address.is_valid || address.port == ESK_ADDRESS_NO_PORT || address.host.size == 0 ||
        address.host.size >= host_bytes) {
        return false;
    }
    snprintf(host, host_bytes, "%.*s", (int)address.host.size, (const char *)address.host.data);
    *port = where + address.written.size + 1;
    return true;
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

/* Opens a listening socket for one address. On failure, *number is the errno. */
static enum esk_err bind_to(const struct addrinfo *info, const char *where, int *fd, int *number,
                            struct esk_error *error) {
    *fd = socket(info->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, info->ai_protocol);
    if (*fd < 0) {
        *number = errno;
        return esk_fail_errno(error, esk_err_from_errno(errno), errno,
                              "cannot open a socket for %s", where);
    }
    int on = 1;
    (void)setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (*where == ':' && info->ai_family == AF_INET6) { /* Overrides net.ipv6.bindv6only. */
        (void)setsockopt(*fd, IPPROTO_IPV6, IPV6_V6ONLY, &(int){0}, sizeof(int));
    }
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
    return esk_fail_errno(error, err, *number, "cannot listen at %s", where);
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

/* Binds all addresses of a name to one port. An address that the machine lacks (for example with
 * IPv6 disabled) is an error only if no other address can be bound. */
static enum esk_err bind_all(struct addrinfo *found, const char *where, bool picks_port,
                             struct esk_sockets *sockets, struct esk_error *error) {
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
            esk_sockets_close(sockets);
            return err;
        }
    }
    return sockets->count > 0 ? ESK_OK : missing;
}

void esk_sockets_close(struct esk_sockets *sockets) {
    while (sockets->count > 0) {
        close(sockets->fds[--sockets->count]);
    }
}

bool esk_endpoint_parse(const char *where, struct addrinfo **found) {
    char host[256];
    const char *port;
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM,
                                   .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    return split(where, host, sizeof host, &port) && getaddrinfo(host, port, &hints, found) == 0;
}

enum esk_err esk_endpoint_look_up(const char *where, struct addrinfo **found,
                                  struct esk_error *error) {
    char host[256];
    const char *port;
    if (!split(where, host, sizeof host, &port)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "'%s' is not an address: it must be ADDR:PORT or [ADDR]:PORT", where);
    }
    struct addrinfo hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE | AI_NUMERICSERV};
    int result = getaddrinfo(host, port, &hints, found);
    if (result != 0 && strcasecmp(host, "localhost") == 0) {
        /* Minimal systems have no hosts file, but RFC 6761 reserves this name for loopback. */
        hints.ai_flags = AI_NUMERICSERV;
        result = getaddrinfo(nullptr, port, &hints, found);
    }
    return result == 0 ? ESK_OK
                       : esk_fail(error, ESK_ERR_INVALID, "'%s' is not an address: %s", where,
                                  gai_strerror(result));
}

/* Returns the host for which an empty host stands. One IPv6 socket serves both families. */
static const char *any_host(void) {
    int fd = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return "0.0.0.0";
    }
    close(fd);
    return "[::]";
}

enum esk_err esk_endpoint_listen(const char *where, struct esk_server_addresses *addresses,
                                 struct esk_sockets *sockets, struct esk_error *error) {
    struct addrinfo *found = nullptr;
    char *whole = esk_text_format("%s%s", *where == ':' ? any_host() : "", where);
    enum esk_err err = esk_endpoint_look_up(whole, &found, error);
    free(whole);
    if (err) {
        return err;
    }
    bool picks_port = esk_address_of(where).port == 0;
    int tries = picks_port ? PORT_TRIES : 1;
    do { /* The port picked for one address may be in use on the next address. */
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
