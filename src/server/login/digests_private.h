/* SPDX-License-Identifier: Apache-2.0 */
/* A bounded set that remembers pairs of byte strings without storing them. It keeps only digests
 * under a random key, so clients can neither predict digests nor cause collisions. A full set
 * forgets everything. Any thread may call these functions, which hold a lock briefly. */
#pragma once

#include "base/map.h"
#include "security/secret.h"

#include <pthread.h>

struct eski_digest {
    uint8_t bytes[ESK_SECRET_HASH_BYTES];
};

struct eski_digests {
    struct eski_digest key;
    pthread_mutex_t lock;
    struct esk_map members;
};

void eski_digests_init(struct eski_digests *set, const struct eski_digest *random_key);
void eski_digests_fini(struct eski_digests *set);
struct eski_digest eski_digest_of(const struct eski_digests *set, struct esk_slice first,
                                  struct esk_slice second);
bool eski_digests_have(struct eski_digests *set, const struct eski_digest *digest);
void eski_digests_add(struct eski_digests *set, const struct eski_digest *digest);
