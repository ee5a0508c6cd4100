/* SPDX-License-Identifier: Apache-2.0 */
/* Join requests, the only messages that a broker exchanges before it is a node. The broker sends
 * them from a temporary port, at which it also answers the requests of other such brokers.
 *
 * One thread calls all these functions. They block, so that thread must not be a loop. */
#pragma once

#include "base/error.h"
#include "platform/network.h"
#include "platform/platform.h"

struct esk_join_port_options {
    struct esk_platform *platform;
    struct esk_network *network; /* Must have no open port. */
    struct esk_loop *loop;       /* Shard 0's loop. */
    /* Appends the response to another broker's request. Runs in the calling thread, inside
     * esk_join_port_request and esk_join_port_wait, and may block. */
    void (*answer)(void *context, struct esk_slice request, struct esk_buffer *response);
    void *context;
};

struct esk_join_port;
struct esk_join_port *esk_join_port_open(const struct esk_join_port_options *options);
/* Closes and frees the port. Requests that were not answered are dropped. */
void esk_join_port_close(struct esk_join_port *port);

/* Sends an ESK_DELIVERY_JOIN message and appends the response to `response`. Returns
 * ESK_ERR_PERMISSION if the cluster keys differ, and ESK_ERR_UNAVAILABLE if no response arrived. */
enum esk_err esk_join_port_request(struct esk_join_port *port, const char *address,
                                   struct esk_slice request, uint32_t timeout_ms,
                                   struct esk_buffer *response, struct esk_error *error);
/* Answers requests for this long. */
void esk_join_port_wait(struct esk_join_port *port, uint32_t duration_ms);
