/* SPDX-License-Identifier: Apache-2.0 */
/* A set of keyed digests; see digests_private.h. */
#include "server/login/digests_private.h"

#define MEMBERS_MAX 32768 /* More than two passwords for each of ESK_KEYS_MAX users. */

void eski_digests_init(struct eski_digests *set, const struct eski_digest *random_key) {
    set->key = *random_key;
    pthread_mutex_init(&set->lock, nullptr);
    esk_map_init(&set->members);
}

void eski_digests_fini(struct eski_digests *set) {
    esk_map_fini(&set->members);
    pthread_mutex_destroy(&set->lock);
}

struct eski_digest eski_digest_of(const struct eski_digests *set, struct esk_slice first,
                                  struct esk_slice second) {
    struct eski_digest inner, digest;
    esk_secret_sign(set->key.bytes, first, inner.bytes);
    esk_secret_sign(inner.bytes, second, digest.bytes);
    return digest;
}

bool eski_digests_have(struct eski_digests *set, const struct eski_digest *digest) {
    pthread_mutex_lock(&set->lock);
    bool has = esk_map_get(&set->members, esk_slice(digest, sizeof *digest)) != nullptr;
    pthread_mutex_unlock(&set->lock);
    return has;
}

void eski_digests_add(struct eski_digests *set, const struct eski_digest *digest) {
    pthread_mutex_lock(&set->lock);
    if (set->members.count == MEMBERS_MAX) {
        esk_map_fini(&set->members);
        esk_map_init(&set->members);
    }
    esk_map_put(&set->members, esk_slice(digest, sizeof *digest), set);
    pthread_mutex_unlock(&set->lock);
}
