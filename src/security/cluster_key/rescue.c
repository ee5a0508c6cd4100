/* SPDX-License-Identifier: Apache-2.0 */
/* Computes and checks proofs of the cluster key; see rescue.h. */
#include "security/cluster_key/rescue.h"

#include "base/assert.h"
#include "base/memory.h"

#include <gnutls/crypto.h>
#include <inttypes.h>
#include <stdio.h>

static void format_challenge(uint64_t challenge, char text[ESK_RESCUE_CHALLENGE_BYTES]) {
    (void)snprintf(text, ESK_RESCUE_CHALLENGE_BYTES, "%016" PRIx64, challenge);
}

void esk_rescue_challenge(const struct esk_rescue *rescue, char text[ESK_RESCUE_CHALLENGE_BYTES]) {
    format_challenge(rescue->challenge, text);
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

bool esk_rescue_accept(struct esk_rescue *rescue, struct esk_slice proof, uint64_t next) {
    uint_fast64_t challenge = rescue->challenge;
    char text[ESK_RESCUE_CHALLENGE_BYTES], expected[ESK_RESCUE_PROOF_BYTES];
    format_challenge(challenge, text);
    for (size_t i = 0; i < rescue->keys->count && proof.size == sizeof expected - 1; i++) {
        esk_rescue_prove(&rescue->keys->items[i], esk_slice_text(text), expected);
        if (gnutls_memcmp(expected, proof.data, proof.size) == 0) {
            return atomic_compare_exchange_strong(&rescue->challenge, &challenge, next);
        }
    }
    return false;
}
