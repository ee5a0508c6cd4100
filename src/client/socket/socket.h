/* SPDX-License-Identifier: Apache-2.0 */
/* The non-blocking TCP sockets of libesker and of the command-line tools. Only resolving blocks. */
#pragma once

#include "client/tls/session.h"

#include <netdb.h>

/* Returns 0 and addresses for freeaddrinfo, or an error for gai_strerror. */
int esk_socket_resolve(const char *host, const char *port, struct addrinfo **addresses);
/* Starts to connect, and returns 0, EINPROGRESS or the errno of a failure. The caller closes *fd
 * unless it is -1. After EINPROGRESS, esk_socket_connected gives the result in the same way. */
int esk_socket_connect(const struct addrinfo *address, int *fd);
int esk_socket_connected(int fd);
/* Works like recv(2), through `tls` unless that is nullptr, and never fails with EINTR. If TLS
 * fails, errno is EPROTO and tls->failure has the GnuTLS error. */
ssize_t esk_socket_receive(int fd, struct esk_tls_client *tls, void *memory, size_t size);
/* Returns for how long no byte has been received, and no sent byte has been acknowledged. Returns
 * UINT64_MAX if the system does not tell. */
uint64_t esk_socket_quiet_ms(int fd);
/* Returns whether the peer's host has yet to acknowledge bytes that were written. */
bool esk_socket_has_unacknowledged(int fd);
