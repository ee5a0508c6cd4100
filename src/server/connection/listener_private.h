/* SPDX-License-Identifier: Apache-2.0 */
/* Listening sockets. Shard 0 owns all of them. */
#pragma once

#include "server/connection/connection_private.h"
#include "server/connection/endpoint.h"

/* One socket of a listener. A host name can resolve to several addresses, each with a socket. */
struct eski_listener {
    struct eski_listener *next;
    struct esk_server *server;
    struct esk_listener settings;
    struct esk_certificates
        *certificates; /* A reference, for new connections; nullptr without TLS. */
    int fd;
    struct esk_poll poll;
    /* Removed from the epoll set, because descriptors ran out or the connection limit was
     * reached. */
    bool is_paused;
};

/* The next three functions run in shard 0's loop. */
/* Adds the listener to the epoll set. Returns 0 or an errno value. */
int eski_listener_watch(struct eski_listener *listener);
void eski_listener_resume_all(struct esk_server *server);
void eski_listener_close_all(struct esk_server *server);
/* Records that a client socket was closed, and resumes paused listeners. Any loop may call it. */
void eski_listener_descriptor_freed(struct esk_server *server);
