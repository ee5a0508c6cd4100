/* SPDX-License-Identifier: Apache-2.0 */
/* The name by which a client of TLS knows this server (SNI). */
#ifndef ESK_SERVER_CONNECTION_SERVER_NAME_H
#define ESK_SERVER_CONNECTION_SERVER_NAME_H

#include "server/connection/connection.h"

/* After a handshake that succeeded. Leaves `name` as it is when the client gave none that fits. */
void esk_connection_server_name(const struct esk_connection *connection, char *name, size_t size);

#endif
