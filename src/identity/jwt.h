/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a JSON Web Token (RFC 7519) and checks everything except its signature, following the
 * advice of RFC 8725. Nothing that is read may be trusted until key_set.h has checked the
 * signature. The functions do no I/O, and any thread may call them. */
#pragma once

#include "base/bytes.h"
#include "base/error.h"
#include "identity/user_groups.h"

#define ESK_JWT_BYTES_MAX 16384

/* What a token's claims must say. */
struct esk_jwt_policy {
    const char *issuer;
    const char *audiences; /* Separated by commas; the token must name one of them. */
    const char *user_claim;
    const char *user_prefix; /* Put in front of the claim's value. */
    const char *audience_claim;
    const char *groups_claim; /* nullptr if tokens give no groups. */
};

/* A signature algorithm with public keys, and the kind of key that it needs. */
struct esk_jwt_algorithm {
    const char *name;
    const char *key_kind; /* "RSA", or the name of an elliptic curve. */
};

struct esk_jwt {
    const struct esk_jwt_algorithm *algorithm;
    char *key_id; /* The header's `kid`, or nullptr. */
    char *user;
    char *groups;       /* A list as in user_groups.h, or nullptr. */
    int64_t expires_ms; /* Milliseconds since 1970. */
    uint64_t signer;    /* After the check of the signature: the key, as in key_set.h. */
};

/* Returns whether the text has three parts that are separated by dots. No API key's secret has. */
bool esk_jwt_has_shape(struct esk_slice text);
/* Fills in *jwt, which needs esk_jwt_fini even after an error. Returns ESK_ERR_UNAUTHENTICATED if
 * the token is malformed or breaks the policy at now_ms. The message repeats nothing of the token.
 */
enum esk_err esk_jwt_read(struct esk_slice token, const struct esk_jwt_policy *policy,
                          int64_t now_ms, struct esk_jwt *jwt, struct esk_error *error);
void esk_jwt_fini(struct esk_jwt *jwt);
