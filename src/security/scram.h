/* SPDX-License-Identifier: Apache-2.0 */
/* The cryptography of SCRAM (RFC 5802 and RFC 7677). A verifier is enough to check a client's
 * proof, but not to create one. Any thread may call these functions. */
#pragma once

#include "base/bytes.h"

struct esk_platform;

enum esk_scram_hash { ESK_SCRAM_SHA_256, ESK_SCRAM_SHA_512 };

#define ESK_SCRAM_HASHES 2
#define ESK_SCRAM_DIGEST_BYTES_MAX 64
#define ESK_SCRAM_SALT_BYTES_MAX 128
#define ESK_SCRAM_ITERATIONS_MIN 4096  /* Clients refuse fewer iterations. */
#define ESK_SCRAM_ITERATIONS_MAX 16384 /* The same limit as in Kafka. */

struct esk_scram_verifier {
    uint32_t iterations; /* 0 if the verifier is not set. */
    bool is_from_client; /* A Kafka client has derived it. */
    uint8_t salt_bytes;
    uint8_t salt[ESK_SCRAM_SALT_BYTES_MAX];
    uint8_t stored_key[ESK_SCRAM_DIGEST_BYTES_MAX];
    uint8_t server_key[ESK_SCRAM_DIGEST_BYTES_MAX];
};

size_t esk_scram_digest_bytes(enum esk_scram_hash hash);

/* Derives a verifier from the RFC's SaltedPassword, which a client has computed. */
void esk_scram_from_salted(enum esk_scram_hash hash, struct esk_slice salted, struct esk_slice salt,
                           uint32_t iterations, struct esk_scram_verifier *verifier);
/* Derives a verifier for each hash, with random salts and the minimum number of iterations. This
 * takes milliseconds, so do not call it on an event loop. */
void esk_scram_from_password(struct esk_platform *platform, struct esk_slice password,
                             struct esk_scram_verifier verifiers[ESK_SCRAM_HASHES]);

/* Returns whether esk_scram_from_password may have made the verifier. Without `is_from_client`,
 * only the iterations and the size of the salt can show that it has not. */
bool esk_scram_may_be_from_password(const struct esk_scram_verifier *verifier);

/* Returns whether the verifier is set and was derived from `password`. This takes milliseconds, so
 * do not call it on an event loop. */
bool esk_scram_is_password(enum esk_scram_hash hash, const struct esk_scram_verifier *verifier,
                           struct esk_slice password);
/* Returns whether the client's proof is valid. `transcript` is the RFC's AuthMessage. */
bool esk_scram_is_proof(enum esk_scram_hash hash, const struct esk_scram_verifier *verifier,
                        struct esk_slice transcript, struct esk_slice proof);
void esk_scram_sign(enum esk_scram_hash hash, const struct esk_scram_verifier *verifier,
                    struct esk_slice transcript, uint8_t signature[ESK_SCRAM_DIGEST_BYTES_MAX]);
/* Computes a client's proof with the verifier's salt and iterations, and fills in the verifier's
 * keys. This takes milliseconds, so do not call it on an event loop. */
void esk_scram_prove(enum esk_scram_hash hash, struct esk_slice password,
                     struct esk_slice transcript, struct esk_scram_verifier *verifier,
                     uint8_t proof[ESK_SCRAM_DIGEST_BYTES_MAX]);
