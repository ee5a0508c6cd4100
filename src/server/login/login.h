/* SPDX-License-Identifier: Apache-2.0 */
/* Turns what a client presents into a caller, in the same way for all three protocols. The first of
 * these that applies decides:
 *
 *   1. An API key's secret gives that key, whatever else the client presents.
 *   2. With a user name (SASL PLAIN, HTTP Basic), any other secret is that user's password.
 *   3. Without a user name, a JWT gives the user that its claims name, until the token expires.
 *      A session token (session.h) gives its key in the same way. Over HTTP, a token that proves
 *      the cluster key (rescue.h) gives an admin.
 *   4. Without any secret, the client's certificate gives the user that its subject maps to.
 *   5. Without either, a listener that is left open gives User:ANONYMOUS.
 *
 * A wrong secret is refused, and never falls back to the certificate. Logins are written to the
 * audit trail, and failures are throttled by address. */
#pragma once

#include "broker/access/caller.h"

struct esk_connection;
struct esk_log;
struct esk_oidc;
struct esk_platform;
struct esk_rescue;

/* What the logins of one process share. */
struct esk_logins;
/* Borrows `oidc`, which is nullptr if tokens are not accepted. */
struct esk_logins *esk_logins_create(struct esk_platform *platform, struct esk_oidc *oidc,
                                     const struct esk_log *log);
void esk_logins_destroy(struct esk_logins *logins); /* No login may be waiting. Accepts nullptr. */
/* Logs the counts of repeated logins. Call it every second, from any thread. Accepts nullptr. */
void esk_logins_tick(struct esk_logins *logins);
/* Returns whether a secret that may be a password or a token is a token. Accepts nullptr. */
bool esk_logins_is_token(const struct esk_logins *logins, struct esk_slice secret);

struct esk_login {
    struct esk_logins *logins;       /* If nullptr, neither passwords nor tokens are accepted. */
    const struct esk_rescue *rescue; /* If nullptr, the cluster key's tokens are not accepted. */
    struct esk_broker_shard *shard;
    struct esk_connection *connection;
    struct esk_slice secret; /* Empty if the client has sent none. */
    const char *mechanism;   /* A static name for the audit trail; nullptr if there is no secret. */
    bool has_user;
    bool is_refused_token; /* Internal: *error says why, and stays if the password is wrong too. */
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
 * ESK_ERR_THROTTLED means that a password was not checked, because too many logins have failed.
 *
 * A password or a new token is checked on a worker, and a refusal may be delayed. The function then
 * returns ESK_ERR_AGAIN, and `done` later receives the result in the same loop. The connection and
 * *caller must live until then; the struct and its slices are copied. A login without a secret
 * never waits. */
enum esk_err esk_login_start(const struct esk_login *login);
/* Like esk_login_start, for a SASL exchange that has reached the result `err` by itself. *caller is
 * set after a success, and is zeroed otherwise, when *error is set. Even a success may be refused.
 */
enum esk_err esk_login_conclude(const struct esk_login *login, enum esk_err err);

/* Returns whether the client has a certificate that takes the place of a secret. */
bool esk_login_has_certificate(const struct esk_connection *connection);
/* Returns whether the client may do without a secret, by its certificate or by its listener. */
bool esk_login_needs_no_secret(const struct esk_connection *connection);
