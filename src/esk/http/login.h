/* SPDX-License-Identifier: Apache-2.0 */
/* A login with a password. The password goes only to POST /sessions, and other requests carry the
 * session's token. All connections of a command share the login, but only one thread may open its
 * session.
 *
 * A login with the cluster key works in the same way, but computes its token from a challenge. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "security/cluster_key/keys.h"

struct esk_http_client;

#define ESK_HTTP_TOKEN_BYTES 256

struct esk_http_login {
    char *basic; /* The credentials for HTTP Basic; nullptr with the cluster key. */
    struct esk_cluster_key cluster_key;
    bool is_opening; /* The next request asks for a session. */
    bool is_open;
    char token[ESK_HTTP_TOKEN_BYTES]; /* Empty if the broker has authentication off. */
};

void esk_http_login_init(struct esk_http_login *login, const char *user, struct esk_slice password);
void esk_http_login_fini(struct esk_http_login *login); /* Accepts a zeroed login. */

/* Opens a session through the client, unless its server has no login or the session is open.
 * Blocks. Returns ESK_ERR_FORBIDDEN if the broker refuses the login, or an error of the
 * connection. */
enum esk_err esk_http_login_open(struct esk_http_client *client, struct esk_error *error);
/* Replaces a session that has ended, and puts the new token into the client's last request. */
enum esk_err esk_http_login_renew(struct esk_http_client *client, struct esk_error *error);
