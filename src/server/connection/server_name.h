/* SPDX-License-Identifier: Apache-2.0 */
/* The server name that a TLS client requested (SNI). */
#pragma once

#include "server/connection/connection.h"

/* Copies the requested name to `name`, which is left unchanged if the client sent no name or it
 * does not fit. The handshake must have succeeded. */
void esk_connection_server_name(const struct esk_connection *connection, char *name, size_t size);
