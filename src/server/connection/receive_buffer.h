/* SPDX-License-Identifier: Apache-2.0 */
/* The size of a socket's receive buffer, which Linux otherwise grows with the traffic. */
#pragma once

struct esk_connection;

/* Fixes the size as SO_RCVBUF does. A size of 0 lets the buffer grow again, from Linux 5.14 on.
 * Call this in the connection's loop. */
void esk_connection_fix_receive_buffer(struct esk_connection *connection, int bytes);
