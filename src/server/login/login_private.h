/* SPDX-License-Identifier: Apache-2.0 */
/* The state that logins share, and the steps of a login. */
#pragma once

#include "platform/platform.h"
#include "security/cluster_key/keys.h"
#include "server/login/audit_private.h"
#include "server/login/throttle_private.h"

#define ESKI_PENDING_SLOTS 1024

struct esk_logins {
    struct esk_platform *platform;
    struct esk_oidc *oidc;
    struct eski_digests passwords; /* The pairs of verifiers and password that have matched. */
    struct eski_digests mistakes;  /* The pairs of source and such a pair that have not matched. */
    /* The passwords that wait for the worker, counted by a hash of their source. */
    atomic_uint pending[ESKI_PENDING_SLOTS];
    /* The first key signs session tokens, and each verifies them. An unused key is random. */
    uint8_t session_keys[ESK_CLUSTER_KEYS_MAX][ESK_SECRET_HASH_BYTES];
    struct eski_login_audit audit;
    struct eski_throttle throttle;
};

/* The two kinds of login that may wait for a worker. After ESK_ERR_AGAIN, they end with
 * eski_login_complete. */
enum esk_err eski_login_password(const struct esk_login *login);
enum esk_err eski_login_token(const struct esk_login *login);

bool eski_login_is_session(struct esk_slice secret);
enum esk_err eski_login_session(const struct esk_login *login); /* Never waits. */

/* Sets the login's caller to a user that a certificate or a token names. */
enum esk_err eski_login_keyless(const struct esk_login *login, enum esk_principal_source source,
                                const char *user);

/* --- The end of every login (outcome.c) --- */

struct eski_login_source eski_login_source_of(const struct esk_login *login);
enum esk_err eski_login_throttled_error(const struct esk_login *login);
/* Completes the caller or counts the failure, and writes the audit line. A failure with a user name
 * must have been counted where its password was checked. Returns the result for the client, or
 * ESK_ERR_AGAIN if `done` receives it after a delay. */
enum esk_err eski_login_finish(const struct esk_login *login, enum esk_err err);
/* Like eski_login_finish, but always passes the result to `done`. */
void eski_login_complete(const struct esk_login *login, enum esk_err err);
