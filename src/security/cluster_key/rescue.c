/* SPDX-License-Identifier: Apache-2.0 */
/* Computes and checks proofs of the cluster key; see rescue.h. */
#include "security/cluster_key/rescue.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"

#include <gnutls/crypto.h>
#include <inttypes.h>
#include <stdio.h>

static void format_challenge(uint64_t seed, uint64_t second,
                             char text[ESK_RESCUE_CHALLENGE_BYTES]) {
    const uint64_t both[] = {seed, second};
    (void)snprintf(text, ESK_RESCUE_CHALLENGE_BYTES, "%016" PRIx64, esk_hash64(both, sizeof both));
}

void esk_rescue_challenge(const struct esk_rescue *rescue, uint64_t now_s,
                          char text[ESK_RESCUE_CHALLENGE_BYTES]) {
    format_challenge(rescue->seed, now_s, text);
}

void esk_rescue_prove(const struct esk_cluster_key *key, struct esk_slice challenge,
                      char proof[ESK_RESCUE_PROOF_BYTES]) {
    uint8_t signature[ESK_RESCUE_PROOF_BYTES / 2];
    struct esk_buffer text = {0};
    esk_buffer_append_text(&text, "esker rescue ");
    esk_buffer_append(&text, challenge.data, challenge.size);
    int result = gnutls_hmac_fast(GNUTLS_MAC_SHA256, key->bytes, sizeof key->bytes, text.data,
                                  text.size, signature);
    ESK_ASSERT(result == GNUTLS_E_SUCCESS);
    esk_buffer_fini(&text);
    for (size_t i = 0; i < sizeof signature; i++) {
        (void)snprintf(proof + 2 * i, 3, "%02x", signature[i]);
    }
}

bool esk_rescue_accept(struct esk_rescue *rescue, struct esk_slice proof, uint64_t now_s,
                       uint64_t next) {
    uint_fast64_t seed = rescue->seed;
    char text[ESK_RESCUE_CHALLENGE_BYTES], expected[ESK_RESCUE_PROOF_BYTES];
    for (uint64_t age_s = 0; age_s < ESK_RESCUE_LIFETIME_S && proof.size == sizeof expected - 1;
         age_s++) {
        format_challenge(seed, now_s - age_s, text);
        for (size_t i = 0; i < rescue->keys->count; i++) {
            esk_rescue_prove(&rescue->keys->items[i], esk_slice_text(text), expected);
            if (gnutls_memcmp(expected, proof.data, proof.size) == 0) {
                return atomic_compare_exchange_strong(&rescue->seed, &seed, next);
            }
        }
    }
    return false;
}
