/* SPDX-License-Identifier: Apache-2.0 */
#include "security/scram.h"

#include "base/assert.h"
#include "platform/platform.h"
#include "security/secret.h"

#include <gnutls/crypto.h>

#define SALT_BYTES 24

static const struct {
    gnutls_mac_algorithm_t mac;
    gnutls_digest_algorithm_t digest;
    size_t bytes;
} hashes[ESK_SCRAM_HASHES] = {
    [ESK_SCRAM_SHA_256] = {GNUTLS_MAC_SHA256, GNUTLS_DIG_SHA256, 32},
    [ESK_SCRAM_SHA_512] = {GNUTLS_MAC_SHA512, GNUTLS_DIG_SHA512, 64},
};

size_t esk_scram_digest_bytes(enum esk_scram_hash hash) {
    return hashes[hash].bytes;
}

static void hmac_with(enum esk_scram_hash hash, struct esk_slice key, struct esk_slice text,
                      uint8_t *out) {
    int result = gnutls_hmac_fast(hashes[hash].mac, key.data, key.size, text.data, text.size, out);
    ESK_ASSERT(result == GNUTLS_E_SUCCESS);
}

static void hmac(enum esk_scram_hash hash, const uint8_t *key, struct esk_slice text,
                 uint8_t *out) {
    hmac_with(hash, esk_slice(key, hashes[hash].bytes), text, out);
}

/* Hashes the ClientKey into the StoredKey, and wipes the ClientKey, which is enough to log in. */
static void digest_and_wipe(enum esk_scram_hash hash, uint8_t *client_key, uint8_t *stored_key) {
    int result = gnutls_hash_fast(hashes[hash].digest, client_key, hashes[hash].bytes, stored_key);
    ESK_ASSERT(result == GNUTLS_E_SUCCESS);
    esk_secret_wipe(client_key, hashes[hash].bytes);
}

void esk_scram_from_salted(enum esk_scram_hash hash, struct esk_slice salted, struct esk_slice salt,
                           uint32_t iterations, struct esk_scram_verifier *verifier) {
    ESK_ASSERT(salt.size <= ESK_SCRAM_SALT_BYTES_MAX);
    uint8_t client_key[ESK_SCRAM_DIGEST_BYTES_MAX];
    *verifier =
        (struct esk_scram_verifier){.iterations = iterations, .salt_bytes = (uint8_t)salt.size};
    memcpy(verifier->salt, salt.data, salt.size);
    hmac_with(hash, salted, esk_slice_text("Client Key"), client_key);
    digest_and_wipe(hash, client_key, verifier->stored_key);
    hmac_with(hash, salted, esk_slice_text("Server Key"), verifier->server_key);
}

static struct esk_slice salt_password(enum esk_scram_hash hash, struct esk_slice password,
                                      struct esk_slice salt, uint32_t iterations, uint8_t *salted) {
    const gnutls_datum_t key = {(unsigned char *)password.data, (unsigned)password.size};
    const gnutls_datum_t seed = {(unsigned char *)salt.data, (unsigned)salt.size};
    size_t size = hashes[hash].bytes;
    int result = gnutls_pbkdf2(hashes[hash].mac, &key, &seed, iterations, salted, size);
    ESK_ASSERT(result == GNUTLS_E_SUCCESS);
    return esk_slice(salted, size);
}

static void derive(enum esk_scram_hash hash, struct esk_slice password, struct esk_slice salt,
                   uint32_t iterations, struct esk_scram_verifier *verifier) {
    uint8_t salted[ESK_SCRAM_DIGEST_BYTES_MAX];
    esk_scram_from_salted(hash, salt_password(hash, password, salt, iterations, salted), salt,
                          iterations, verifier);
    esk_secret_wipe(salted, sizeof(salted));
}

void esk_scram_from_password(struct esk_platform *platform, struct esk_slice password,
                             struct esk_scram_verifier verifiers[ESK_SCRAM_HASHES]) {
    for (unsigned hash = 0; hash < ESK_SCRAM_HASHES; hash++) {
        uint8_t salt[SALT_BYTES];
        esk_random_bytes(platform, salt, sizeof(salt));
        derive(hash, password, esk_slice(salt, sizeof(salt)), ESK_SCRAM_ITERATIONS_MIN,
               &verifiers[hash]);
    }
}

bool esk_scram_may_be_from_password(const struct esk_scram_verifier *verifier) {
    return !verifier->is_from_client && verifier->iterations == ESK_SCRAM_ITERATIONS_MIN &&
           verifier->salt_bytes == SALT_BYTES;
}

bool esk_scram_is_password(enum esk_scram_hash hash, const struct esk_scram_verifier *verifier,
                           struct esk_slice password) {
    struct esk_scram_verifier derived;
    if (verifier->iterations == 0) {
        return false;
    }
    derive(hash, password, esk_slice(verifier->salt, verifier->salt_bytes), verifier->iterations,
           &derived);
    return esk_secret_equal(derived.stored_key, verifier->stored_key, hashes[hash].bytes);
}

bool esk_scram_is_proof(enum esk_scram_hash hash, const struct esk_scram_verifier *verifier,
                        struct esk_slice transcript, struct esk_slice proof) {
    uint8_t client_key[ESK_SCRAM_DIGEST_BYTES_MAX];
    uint8_t stored_key[ESK_SCRAM_DIGEST_BYTES_MAX];
    if (verifier->iterations == 0 || proof.size != hashes[hash].bytes) {
        return false;
    }
    hmac(hash, verifier->stored_key, transcript, client_key);
    for (size_t i = 0; i < proof.size; i++) {
        client_key[i] ^= proof.data[i];
    }
    digest_and_wipe(hash, client_key, stored_key);
    return esk_secret_equal(stored_key, verifier->stored_key, proof.size);
}

void esk_scram_sign(enum esk_scram_hash hash, const struct esk_scram_verifier *verifier,
                    struct esk_slice transcript, uint8_t signature[ESK_SCRAM_DIGEST_BYTES_MAX]) {
    hmac(hash, verifier->server_key, transcript, signature);
}

void esk_scram_prove(enum esk_scram_hash hash, struct esk_slice password,
                     struct esk_slice transcript, struct esk_scram_verifier *verifier,
                     uint8_t proof[ESK_SCRAM_DIGEST_BYTES_MAX]) {
    const struct esk_scram_verifier given = *verifier;
    const struct esk_slice salt = esk_slice(given.salt, given.salt_bytes);
    uint8_t salted[ESK_SCRAM_DIGEST_BYTES_MAX];
    uint8_t signature[ESK_SCRAM_DIGEST_BYTES_MAX];
    esk_scram_from_salted(hash, salt_password(hash, password, salt, given.iterations, salted), salt,
                          given.iterations, verifier);
    hmac(hash, salted, esk_slice_text("Client Key"), proof);
    hmac(hash, verifier->stored_key, transcript, signature);
    for (size_t i = 0; i < hashes[hash].bytes; i++) {
        proof[i] ^= signature[i];
    }
    esk_secret_wipe(salted, sizeof(salted));
}
