/* SPDX-License-Identifier: Apache-2.0 */
/* A session token stands for a user's password, so that a browser need not keep the password. It
 * holds a key's id and an expiry time, and a signature that also covers the key's passwords. No
 * node stores it. The cluster key signs it, so every node accepts it, and a backup is not enough to
 * forge one. A single broker signs with a random key, so its sessions end when it stops. */
#pragma once

#include "security/cluster_key/keys.h"
#include "server/login/login.h"

#define ESK_SESSION_TOKEN_BYTES 68

struct esk_session_token {
    uint8_t text[ESK_SESSION_TOKEN_BYTES];
    int64_t expires_ms; /* Milliseconds since 1970. */
};

/* Derives the signing keys from the cluster's keys. Call it before any login. */
void esk_logins_share_sessions(struct esk_logins *logins, const struct esk_cluster_keys *keys);
/* Returns a token for a caller with a key or from the listener's file, in the connection's loop. A
 * token of the second kind is valid only in this process. */
struct esk_session_token esk_logins_open_session(const struct esk_logins *logins,
                                                 const struct esk_connection *connection,
                                                 const struct esk_caller *caller);
