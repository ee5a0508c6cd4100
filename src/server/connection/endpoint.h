/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves and binds addresses in the forms that server.h describes, for client listeners and for
 * connections between nodes. Resolving a host name blocks. */
#pragma once

#include "server/connection/server.h"

struct addrinfo;

/* Resolves `where`. The caller frees *found with freeaddrinfo(). Returns ESK_ERR_INVALID if the
 * address is malformed or does not resolve. */
enum esk_err esk_endpoint_look_up(const char *where, struct addrinfo **found,
                                  struct esk_error *error);
/* Parses a numeric address like esk_endpoint_look_up, without blocking. Returns false for a host
 * name or a malformed address. */
bool esk_endpoint_parse(const char *where, struct addrinfo **found);

struct esk_sockets {
    uint32_t count;
    int fds[ESK_SERVER_ADDRESSES_MAX];
};
enum esk_err esk_endpoint_listen(const char *where, struct esk_server_addresses *addresses,
                                 struct esk_sockets *sockets, struct esk_error *error);
void esk_sockets_close(struct esk_sockets *sockets);
