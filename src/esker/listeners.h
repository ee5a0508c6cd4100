/* SPDX-License-Identifier: Apache-2.0 */
/* Opens the client listeners, logs their addresses, and publishes the addresses to the other nodes
 * of a cluster. For the main thread only. */
#pragma once

#include "esker/tls.h"

struct esk_listeners {
    const struct esk_listener_plans *plans;
    const struct esk_tls *tls;
    struct esk_server *server;
    struct esk_protocol_server
        *protocols[ESK_PROTOCOL_COUNT]; /* nullptr for one without listeners. */
    struct esk_broker *broker;
    const char *node_address; /* nullptr for a standalone broker. */
    bool requires_auth;
    const struct esk_log *log;
    /* Output: for each protocol, the bound address of its main listener, which the caller frees. */
    char **bound;
};

/* Opens all listeners, and in a cluster blocks like esk_broker_advertise. The plans are borrowed
 * until the server stops. Returns the errors of esk_server_listen. */
enum esk_err esk_listeners_open(const struct esk_listeners *listeners, struct esk_error *error);
