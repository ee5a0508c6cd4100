/* SPDX-License-Identifier: Apache-2.0 */
/* Turns what a client presents into a caller, in the same way for all three protocols. The first of
 * these that applies decides:
 *
 *   1. An API key's secret gives that key, whatever else the client presents.
 *   2. With a user name (SASL PLAIN), any other secret is that user's chosen password.
 *   3. Without a user name, a JWT gives the user that its claims name, until the token expires.
 *   4. Without any secret, the client's certificate gives the user that its subject maps to.
 *   5. Without either, a listener that is left open gives User:ANONYMOUS.
 *
 * A wrong secret is refused, and never falls back to the certificate. */
#ifndef ESK_SERVER_LOGIN_LOGIN_H
#define ESK_SERVER_LOGIN_LOGIN_H

#include "broker/access/caller.h"

struct esk_connection;
struct esk_oidc;
struct esk_platform;

/* What the logins of one process share. */
struct esk_logins;
/* Borrows `oidc`, which is NULL if tokens are not accepted. */
struct esk_logins *esk_logins_create(struct esk_platform *platform, struct esk_oidc *oidc);
void esk_logins_destroy(struct esk_logins *logins); /* No login may be waiting. Accepts NULL. */

struct esk_login {
    struct esk_logins *logins; /* If NULL, neither passwords nor tokens are accepted. */
    struct esk_broker_shard *shard;
    struct esk_connection *connection;
    struct esk_slice secret; /* Empty if the client has sent none. */
    bool has_user;
    struct esk_slice user;
    /* The user that a token must name (the authzid of RFC 7628), or empty. It is not copied. */
    struct esk_slice acts_as;
    struct esk_caller *caller; /* Output; release it with esk_caller_release. */
    struct esk_error *error;   /* Output of esk_login_start; `done` receives its own. */
    void (*done)(void *context, enum esk_err err, const struct esk_error *error);
    void *context;
};
/* Authenticates a client, in the connection's loop and without blocking. Returns
 * ESK_ERR_UNAUTHENTICATED for a refusal, and ESK_ERR_UNAVAILABLE if a later attempt may succeed.
 *
 * A password or a new token is checked on a worker. The function then returns ESK_ERR_AGAIN, and
 * `done` later receives the result in the same loop. The connection and *caller must live until
 * then; the struct and its slices are copied. A login without a secret never waits. */
enum esk_err esk_login_start(const struct esk_login *login);

/* Returns whether the client has a certificate that takes the place of a secret. */
bool esk_login_has_certificate(const struct esk_connection *connection);
/* Returns whether the client may do without a secret, by its certificate or by its listener. */
bool esk_login_needs_no_secret(const struct esk_connection *connection);

#endif
