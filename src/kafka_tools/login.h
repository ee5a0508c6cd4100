/* SPDX-License-Identifier: Apache-2.0 */
/* The TLS and SASL settings of a Java client's properties. */
#pragma once

#include "client/tls/session.h"

struct esk_tool_login {
    struct esk_tls_client_options tls; /* tls.credentials is nullptr without TLS. */
    const char *mechanism;             /* nullptr without SASL. */
    const char *user, *password;
};

/* Reads the properties and the stores that they name. `protocol` applies if they name none. */
struct esk_tool_login esk_tool_login_read(const char *protocol);
