/* SPDX-License-Identifier: Apache-2.0 */
/* A provider's public keys, read from a JSON Web Key Set (RFC 7517). The JOSE library cjose imports
 * the keys and checks signatures. It is loaded at run time, so that a broker without OIDC needs
 * neither cjose nor OpenSSL. One thread at a time may use a set, and never an event loop. */
#pragma once

#include "identity/jwt.h"

struct esk_key_set;

/* Keys that cannot check signatures are skipped: those for encryption, shared secrets, unknown
 * types, and RSA keys under 2,048 bits. Returns ESK_ERR_INVALID if the text is not a key set, and
 * ESK_ERR_UNSUPPORTED if cjose is not installed. */
enum esk_err esk_key_set_create(struct esk_slice text, struct esk_key_set **set,
                                struct esk_error *error);
void esk_key_set_destroy(struct esk_key_set *set); /* Does nothing for nullptr. */
size_t esk_key_set_count(const struct esk_key_set *set);

/* Returns whether a key of the set has signed the token, from which esk_jwt_read has read `jwt`.
 * The key must be of the kind that the algorithm needs, and must have the token's key id. Sets
 * jwt->signer to that key's hash. */
bool esk_key_set_verifies(const struct esk_key_set *set, struct esk_slice token,
                          struct esk_jwt *jwt);
/* Returns a hash of a key's id and public numbers, which is the same in every set that has it. */
uint64_t esk_key_set_signer(const struct esk_key_set *set, size_t index);

/* Returns ESK_ERR_UNSUPPORTED unless cjose can be loaded. */
enum esk_err esk_key_set_check_library(struct esk_error *error);
