/* SPDX-License-Identifier: Apache-2.0 */
/* Recognises the header of the PROXY protocol, which a load balancer may send before a client's
 * bytes. No listener accepts it, and without its name the refusal would look like a client's fault.
 */
#pragma once

#include "server/connection/connection.h"

/* Returns whether the bytes begin with a header of version 1 or 2. */
bool esk_is_proxy_header(struct esk_slice head);

/* If a connection's first bytes are such a header, logs that and counts it in the client's account.
 * The caller still refuses the bytes. Runs in the connection's loop. */
void esk_connection_report_proxy_header(struct esk_connection *connection, struct esk_slice head);
