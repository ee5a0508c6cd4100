/* SPDX-License-Identifier: Apache-2.0 */
/* The temporary port through which a node talks to other nodes while its data directory
 * may be a copy. The port carries no Raft messages. The starting
 * thread calls all these functions, and they block. */
#pragma once

#include "broker/cluster/copies/copy_message.h"
#include "broker/core/options.h"

struct eski_copy_port {
    /* The caller sets the members up to `own`, and zeroes the others. */
    const struct esk_broker_options *options;
    const char *declaration;       /* Empty if this node has none to carry out. */
    struct eski_copy_response own; /* Describes this node to the others. */

    char **addresses; /* Those of --join, except this node's own. */
    size_t address_count;
    bool is_renamed; /* The caller sets it at any time; see struct eski_copy_request. */
    /* The other nodes whose last request was without is_renamed, and when it came; 0 if unused. */
    struct eski_doubtful_asker {
        uint32_t node;
        uint64_t asked_ns;
    } doubtful_askers[ESK_NODES_MAX];

    struct esk_join_port *join_port; /* nullptr in a standalone broker. */
    struct esk_buffer reply;
    struct esk_error logged;
    uint64_t reminder_ns;
};

void eski_copy_port_open(struct eski_copy_port *port);
void eski_copy_port_close(struct eski_copy_port *port);

/* Sends a request with this node's declaration. The response's payload is valid until the next
 * call. A failure at the responder is an error too, and every error names the address. */
enum esk_err eski_copy_port_ask(struct eski_copy_port *port, const char *address,
                                struct eski_copy_request request,
                                struct eski_copy_response *response, struct esk_error *error);

/* Returns whether a node that may be a copy keeps sending requests to this one. */
bool eski_copy_port_has_doubtful_asker(const struct eski_copy_port *port);

/* Answers requests until the next attempt is due. Logs why the node waits if that has changed, and
 * otherwise every ten seconds. */
void eski_copy_port_wait(struct eski_copy_port *port, const struct esk_error *reason);
