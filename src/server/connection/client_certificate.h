/* SPDX-License-Identifier: Apache-2.0 */
/* What a client's certificate says about the user of a connection. */
#pragma once

#include "security/certificates.h"

struct esk_connection;

/* Returns nullptr unless the connection's TLS handshake has succeeded on a listener where
 * certificates name users. The result lives as long as the connection. Call it in the connection's
 * loop. */
const struct esk_client_certificate *
esk_connection_certificate(const struct esk_connection *connection);
/* Makes the connection end with the TLS alert access_denied, for a protocol that has no response
 * for a refused certificate. Does nothing without TLS. */
void esk_connection_deny_certificate(struct esk_connection *connection);
