/* SPDX-License-Identifier: Apache-2.0 */
/* Parses server URLs and connects to a server, trying each of its resolved addresses in order. */
#include "esk/http/client.h"

#include "base/address.h"
#include "client/socket/socket.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define DEFAULT_PORT 9000

static enum esk_err refuse_url(struct esk_error *error, const char *url) {
    return esk_fail(error, ESK_ERR_INVALID,
                    "'%s' is not a server address; expected http://HOST:PORT or https://HOST:PORT, "
                    "such as http://127.0.0.1:9000 or https://[::1]:9000",
                    url);
}

enum esk_err esk_http_server_parse(struct esk_http_server *server, const char *url,
                                   struct esk_error *error) {
    bool is_secure = strncmp(url, "https://", 8) == 0;
    const char *at = is_secure ? url + 8 : strncmp(url, "http://", 7) == 0 ? url + 7 : url;
    const size_t size = strcspn(at, "/");
    const struct esk_address address = esk_address_split(esk_slice(at, size));
    const char *host = (const char *)address.host.data;
    bool is_odd = !address.is_valid || address.host.size == 0 || address.port == 0 ||
                  address.host.size >= sizeof(server->host) || at[size - 1] == ':' ||
                  strlen(at + size) > 1;
    for (size_t i = 0; i < address.host.size && !is_odd; i++) {
        is_odd = host[i] <= ' ' || host[i] >= 0x7f || strchr("@?#", host[i]) != nullptr;
    }
    if (is_odd) {
        return refuse_url(error, url);
    }
    memset(server, 0, sizeof(*server));
    server->is_secure = is_secure;
    snprintf(server->host, sizeof(server->host), "%.*s", (int)address.host.size, host);
    snprintf(server->port, sizeof(server->port), "%hu",
             (uint16_t)(address.port > 0 ? address.port : DEFAULT_PORT));
    snprintf(server->authority, sizeof(server->authority), "%.*s:%s", (int)address.written.size, at,
             server->port);
    return ESK_OK;
}

enum esk_err esk_http_servers_parse(struct esk_http_servers *servers, const char *list,
                                    struct esk_error *error) {
    char *copy = esk_text_copy(list);
    char *rest = copy;
    enum esk_err err = ESK_OK;
    servers->count = 0;
    while (rest && err == ESK_OK && servers->count < ESK_HTTP_SERVERS_MAX) {
        struct esk_http_server *server = &servers->items[servers->count++];
        err = esk_http_server_parse(server, strsep(&rest, ","), error);
        rest = rest ? rest + strspn(rest, " ") : nullptr;
        if (err == ESK_OK && server->is_secure != servers->items[0].is_secure) {
            err = esk_fail(error, ESK_ERR_INVALID, "the servers must be all http or all https");
        }
    }
    if (rest && err == ESK_OK) {
        err = esk_fail(error, ESK_ERR_INVALID, "the list has more than %d servers; name fewer",
                       ESK_HTTP_SERVERS_MAX);
    }
    for (size_t i = 0; servers->count > 1 && i < servers->count; i++) {
        servers->items[i].next = &servers->items[(i + 1) % servers->count];
    }
    free(copy);
    return err;
}

/* Connects to one address. Returns 0 or an errno. */
static int connect_to(const struct addrinfo *address, uint32_t timeout_ms, int *fd) {
    int number = esk_socket_connect(address, fd);
    while (number == EINPROGRESS) {
        struct pollfd poller = {.fd = *fd, .events = POLLOUT};
        number = poll(&poller, 1, (int)timeout_ms) == 0 ? ETIMEDOUT : esk_socket_connected(*fd);
    }
    if (number != 0 && *fd >= 0) {
        close(*fd);
        *fd = -1;
    }
    return number;
}

/* Opens a TCP connection to the first of the server's addresses that accepts it. */
static enum esk_err connect_plain(const struct esk_http_server *server, uint32_t timeout_ms,
                                  int *fd, struct esk_error *error) {
    struct addrinfo *addresses = nullptr;
    *fd = -1;
    int found = esk_socket_resolve(server->host, server->port, &addresses);
    if (found != 0) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "%s: %s", server->host, gai_strerror(found));
    }
    int number = EADDRNOTAVAIL;
    for (const struct addrinfo *at = addresses; at && *fd < 0; at = at->ai_next) {
        number = connect_to(at, timeout_ms, fd);
    }
    freeaddrinfo(addresses);
    return *fd >= 0 ? ESK_OK
                    : esk_fail_errno(error, ESK_ERR_UNAVAILABLE, number, "connect to %s",
                                     server->authority);
}

enum esk_err esk_http_connect(const struct esk_http_server *server, uint32_t timeout_ms,
                              struct esk_http_stream *stream, struct esk_error *error) {
    *stream = ESK_HTTP_STREAM_NONE;
    enum esk_err err = connect_plain(server, timeout_ms, &stream->fd, error);
    if (err == ESK_OK && server->is_secure) {
        err = esk_http_stream_secure(stream, server->tls, server->host, timeout_ms, error);
        if (err != ESK_OK) {
            esk_wrap(error, "connect to %s", server->authority);
            esk_http_stream_close(stream);
        }
    }
    return err;
}
