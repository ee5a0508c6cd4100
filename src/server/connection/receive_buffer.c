/* SPDX-License-Identifier: Apache-2.0 */
/* Fixes and frees the size of a socket's receive buffer; see receive_buffer.h. */
#include "server/connection/receive_buffer.h"

#include "server/connection/connection_private.h"

#include <sys/socket.h>

void esk_connection_fix_receive_buffer(struct esk_connection *connection, int bytes) {
    /* SO_BUF_LOCK takes the set of buffers whose sizes stay fixed, which is empty here. */
    (void)setsockopt(connection->fd, SOL_SOCKET, bytes > 0 ? SO_RCVBUF : SO_BUF_LOCK, &bytes,
                     sizeof bytes);
}
