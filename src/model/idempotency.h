/* SPDX-License-Identifier: Apache-2.0 */
/* What the broker keeps of a record with an idempotency key. The hashes are stored, and choose
 * partitions, so their definition must never change. The functions are pure. */
#pragma once

#include "base/hash.h"

#define ESK_IDEMPOTENCY_KEY_BYTES_MAX 200

struct esk_idempotency_hash {
    /* 96 bits of the idempotency key's hash. Owners are compared exactly, so a user who constructs
     * a collision affects only their own records. */
    uint64_t low;
    uint32_t high;
    uint32_t contents; /* The hash of the record's key and value. */
};

/* Hashes a record as its client sent it. nullptr data means a null key or value. */
static inline struct esk_idempotency_hash esk_idempotency_hash(struct esk_slice idempotency_key,
                                                               struct esk_slice key,
                                                               struct esk_slice value) {
    const struct esk_hash128 id = esk_hash128(idempotency_key.data, idempotency_key.size, 0);
    uint64_t of_key = key.data != nullptr ? esk_hash64(key.data, key.size) : 0;
    uint64_t of_value = value.data != nullptr ? esk_hash64(value.data, value.size) : 0;
    return (struct esk_idempotency_hash){id.low, (uint32_t)id.high,
                                         (uint32_t)(of_key >> 32) ^ (uint32_t)of_value};
}

static inline bool esk_idempotency_keys_equal(const struct esk_idempotency_hash *one,
                                              const struct esk_idempotency_hash *other) {
    return one->low == other->low && one->high == other->high;
}

/* Returns a salt that clients cannot guess, from a precise reading of the monotonic clock. */
static inline uint64_t esk_idempotency_salt(uint64_t now_ns) {
    return esk_hash64(&now_ns, sizeof now_ns);
}

/* Returns one of 2^bits buckets of a hash table, where bits is 1 to 32. The salt keeps clients
 * from choosing keys that share a bucket. */
static inline uint32_t esk_idempotency_bucket(const struct esk_idempotency_hash *hash,
                                              uint64_t salt, unsigned bits) {
    uint64_t mixed = (hash->low ^ salt) * (salt | 1);
    return (uint32_t)((mixed ^ mixed >> 32 ^ hash->high) * UINT64_C(0x9e3779b97f4a7c15) >>
                      (64 - bits));
}
