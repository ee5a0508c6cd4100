/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the tokens of one OpenID Connect provider, and keeps that provider's keys up to date.
 *
 * The compute pool checks signatures and a separate thread fetches keys, so neither an event loop
 * nor a token whose key is known ever waits for the provider. Keys are fetched at the start, then
 * periodically, and whenever no known key verifies a token. A failed fetch keeps the known keys. */
#pragma once

#include "base/list.h"
#include "identity/jwt.h"
#include "observe/log.h"
#include "platform/compute_pool.h"

/* The texts are borrowed. */
struct esk_oidc_options {
    struct esk_platform *platform;
    const struct esk_log *log;
    struct esk_jwt_policy policy;
    const char *key_set;     /* The URL or the path of the provider's JSON Web Key Set. */
    const char *authorities; /* A PEM file with the CAs for the URL; nullptr for the system's. */
    const char *token_path;  /* A file with a bearer token for the URL, or nullptr. */
    uint64_t refresh_ms;
    const char *console_client; /* The console's client id at the provider, or nullptr. */
    const char *console_scope;
};

struct esk_oidc;

/* Starts the thread. A file must hold a usable key now, but a URL is fetched in the background, so
 * a broker can start before its provider. Returns ESK_ERR_UNSUPPORTED if a library is missing. */
enum esk_err esk_oidc_create(const struct esk_oidc_options *options, struct esk_oidc **oidc,
                             struct esk_error *error);
const struct esk_oidc_options *esk_oidc_options_of(const struct esk_oidc *oidc);
/* Stops fetching, so that waiting checks end soon. Any thread may call this. Accepts nullptr. */
void esk_oidc_close(struct esk_oidc *oidc);
/* Waits for the thread and frees everything. No check may be in progress. Accepts nullptr. */
void esk_oidc_destroy(struct esk_oidc *oidc);

struct esk_token_check {
    struct esk_slice token;        /* Must stay valid until the check has ended. */
    struct esk_loop *loop;         /* The calling loop, where `done` runs. */
    struct esk_compute_pool *pool; /* Must be the same for all checks. */
    uint64_t client_id;            /* The check runs in this client's turn. */
    void (*done)(struct esk_token_check *check, enum esk_err err);
    /* Outputs: */
    struct esk_jwt jwt; /* Always needs esk_jwt_fini. */
    struct esk_error error;
    /* Internal state: */
    struct esk_oidc *oidc;
    struct esk_mail mail;
    struct esk_link link;
    enum esk_err err;
    bool has_waited; /* A fetch that began after the check did has ended. */
};
/* Checks a token without blocking. `done` receives ESK_ERR_UNAUTHENTICATED for a token that is not
 * valid, and ESK_ERR_UNAVAILABLE if no known key verifies it and the provider cannot be reached. */
void esk_oidc_check(struct esk_oidc *oidc, struct esk_token_check *check);
/* Sets the user, groups and expiry of *jwt and returns true if the token has passed a check with
 * the current keys and has not expired. This costs one hash, and any thread may call it. */
bool esk_oidc_find_checked(struct esk_oidc *oidc, struct esk_slice token, struct esk_jwt *jwt);
/* Returns whether the provider still publishes the key that has signed a checked token. Any thread
 * may call it. */
bool esk_oidc_has_signer(struct esk_oidc *oidc, uint64_t signer);
