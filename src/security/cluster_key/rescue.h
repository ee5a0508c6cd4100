/* SPDX-License-Identifier: Apache-2.0 */
/* The proof with which a holder of the cluster key gets a new admin key. That gives the holder no
 * new power, because the cluster key also admits a node. The proof signs a challenge, so the key is
 * never sent, and a proof works only once, on one node and for a minute.
 *
 * The holder can also log in as an admin, with a token that signs the same challenge under another
 * label. That token works on one node and for a minute too, but for any number of requests.
 *
 * Any thread may call these functions. */
#pragma once

#include "security/cluster_key/keys.h"

#include <stdatomic.h>

#define ESK_RESCUE_CHALLENGE_BYTES 17 /* 16 hex digits and a NUL. */
#define ESK_RESCUE_PROOF_BYTES 65     /* 64 hex digits and a NUL. */
#define ESK_CLUSTER_TOKEN_PREFIX "cluster-key."
#define ESK_CLUSTER_TOKEN_BYTES (sizeof ESK_CLUSTER_TOKEN_PREFIX - 1 + ESK_RESCUE_PROOF_BYTES)

#define ESK_RESCUE_LIFETIME_S 60

/* Each second has its own challenge, so a client that asks for many cannot displace another's. */
struct esk_rescue {
    const struct esk_cluster_keys *keys; /* Borrowed. */
    atomic_uint_fast64_t seed;           /* Must start as a random number. */
};

/* `now_s` is monotonic time in seconds. */
void esk_rescue_challenge(const struct esk_rescue *rescue, uint64_t now_s,
                          char text[ESK_RESCUE_CHALLENGE_BYTES]);
void esk_rescue_prove(const struct esk_cluster_key *key, struct esk_slice challenge,
                      char proof[ESK_RESCUE_PROOF_BYTES]);
/* Returns whether the proof is valid. If so, the random number `next` becomes the seed, which ends
 * all challenges. */
bool esk_rescue_accept(struct esk_rescue *rescue, struct esk_slice proof, uint64_t now_s,
                       uint64_t next);

void esk_cluster_token_make(const struct esk_cluster_key *key, struct esk_slice challenge,
                            char token[ESK_CLUSTER_TOKEN_BYTES]);
bool esk_cluster_token_has_shape(struct esk_slice secret);
bool esk_cluster_token_is_valid(const struct esk_rescue *rescue, struct esk_slice token,
                                uint64_t now_s);
