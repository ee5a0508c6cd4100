/* SPDX-License-Identifier: Apache-2.0 */
/* Computes and checks proofs of the cluster key; see rescue.h. */
#include "security/cluster_key/rescue.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"

#include <gnutls/crypto.h>
#include <inttypes.h>
#include <stdio.h>

#define RESCUE_LABEL "esker rescue "
#define LOGIN_LABEL "esker login "
#define PREFIX_BYTES (sizeof ESK_CLUSTER_TOKEN_PREFIX - 1)

static void format_challenge(uint64_t seed, uint64_t second,
                             char text[ESK_RESCUE_CHALLENGE_BYTES]) {
    const uint64_t both[] = {seed, second};
    (void)snprintf(text, ESK_RESCUE_CHALLENGE_BYTES, "%016" PRIx64, esk_hash64(both, sizeof both));
}

void esk_rescue_challenge(const struct esk_rescue *rescue, uint64_t now_s,
                          char text[ESK_RESCUE_CHALLENGE_BYTES]) {
    format_challenge(rescue->seed, now_s, text);
}

static void sign(const struct esk_cluster_key *key, const char *label, struct esk_slice challenge,
                 char proof[ESK_RESCUE_PROOF_BYTES]) {
    uint8_t signature[ESK_RESCUE_PROOF_BYTES / 2];
    struct esk_buffer text = {0};
    esk_buffer_append_text(&text, label);
    esk_buffer_append(&text, challenge.data, challenge.size);
    int result = gnutls_hmac_fast(GNUTLS_MAC_SHA256, key->bytes, sizeof key->bytes, text.data,
                                  text.size, signature);
    ESK_ASSERT(result == GNUTLS_E_SUCCESS);
    esk_buffer_fini(&text);
    for (size_t i = 0; i < sizeof signature; i++) {
        (void)snprintf(proof + 2 * i, 3, "%02x", signature[i]);
    }
}

static bool is_signed(const struct esk_cluster_keys *keys, const char *label, uint64_t seed,
                      struct esk_slice proof, uint64_t now_s) {
    char text[ESK_RESCUE_CHALLENGE_BYTES], expected[ESK_RESCUE_PROOF_BYTES];
    for (uint64_t age_s = 0; age_s < ESK_RESCUE_LIFETIME_S && proof.size == sizeof expected - 1;
         age_s++) {
        format_challenge(seed, now_s - age_s, text);
        for (size_t i = 0; i < keys->count; i++) {
            sign(&keys->items[i], label, esk_slice_text(text), expected);
            if (gnutls_memcmp(expected, proof.data, proof.size) == 0) {
                return true;
            }
        }
    }
    return false;
}

void esk_rescue_prove(const struct esk_cluster_key *key, struct esk_slice challenge,
                      char proof[ESK_RESCUE_PROOF_BYTES]) {
    sign(key, RESCUE_LABEL, challenge, proof);
}

bool esk_rescue_accept(struct esk_rescue *rescue, struct esk_slice proof, uint64_t now_s,
                       uint64_t next) {
    uint_fast64_t seed = rescue->seed;
    return is_signed(rescue->keys, RESCUE_LABEL, seed, proof, now_s) &&
           atomic_compare_exchange_strong(&rescue->seed, &seed, next);
}

void esk_cluster_token_make(const struct esk_cluster_key *key, struct esk_slice challenge,
                            char token[ESK_CLUSTER_TOKEN_BYTES]) {
    memcpy(token, ESK_CLUSTER_TOKEN_PREFIX, sizeof ESK_CLUSTER_TOKEN_PREFIX);
    sign(key, LOGIN_LABEL, challenge, token + PREFIX_BYTES);
}

bool esk_cluster_token_has_shape(struct esk_slice secret) {
    return secret.size == ESK_CLUSTER_TOKEN_BYTES - 1 &&
           memcmp(secret.data, ESK_CLUSTER_TOKEN_PREFIX, PREFIX_BYTES) == 0;
}

bool esk_cluster_token_is_valid(const struct esk_rescue *rescue, struct esk_slice token,
                                uint64_t now_s) {
    return esk_cluster_token_has_shape(token) &&
           is_signed(rescue->keys, LOGIN_LABEL, rescue->seed,
                     esk_slice(token.data + PREFIX_BYTES, token.size - PREFIX_BYTES), now_s);
}
