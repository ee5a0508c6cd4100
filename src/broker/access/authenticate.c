/* SPDX-License-Identifier: Apache-2.0 */
/* Turns a token into a caller. Each shard caches recently seen tokens with their keys, so that a
 * busy client's requests need no hashing. Cached tokens are compared in constant time. */
#include "broker/access/caller.h"

#include "broker/access/keys_private.h"

#include <stdlib.h>

#define TOKENS 128     /* 2^7 slots; tokens that map to the same slot evict each other. */
#define TOKEN_BYTES 56 /* Esker's secrets have 47 bytes; tokens over this limit are not cached. */

struct slot {
    struct esk_key *key; /* A retained reference; nullptr if the slot is empty. */
    uint32_t size;
    uint8_t token[TOKEN_BYTES];
};

struct eski_token_cache {
    struct slot slots[TOKENS];
};

/* Returns the slot for a token, chosen by its last 8 bytes. Those bytes are random in a real
 * secret, and invalid tokens are never cached. */
static struct slot *slot_of(struct eski_token_cache *cache, struct esk_slice token) {
    uint64_t last = esk_load_u64(token.data + token.size - 8);
    return &cache->slots[last * UINT64_C(0x9e3779b97f4a7c15) >> 57];
}

static void slot_clear(struct slot *slot) {
    esk_key_release(slot->key);
    slot->key = nullptr;
    esk_secret_wipe(slot->token, sizeof(slot->token));
}

void eski_token_cache_destroy(struct eski_token_cache *cache) {
    for (unsigned i = 0; cache != nullptr && i < TOKENS; i++) {
        slot_clear(&cache->slots[i]);
    }
    free(cache);
}

static struct esk_key *find_key(struct esk_broker_shard *shard, struct esk_slice token) {
    struct slot *slot = nullptr;
    if (token.size >= 8 && token.size <= TOKEN_BYTES) {
        if (shard->token_cache == nullptr) {
            shard->token_cache = esk_alloc_zeroed(1, sizeof(*shard->token_cache));
        }
        slot = slot_of(shard->token_cache, token);
        if (slot->key != nullptr && slot->size == token.size &&
            esk_secret_equal(slot->token, token.data, token.size)) {
            if (!slot->key->revoked) {
                return slot->key;
            }
            slot_clear(slot); /* The same secret may still be valid, with different grants. */
        }
    }
    uint8_t hash[ESK_SECRET_HASH_BYTES];
    esk_secret_hash(token, hash);
    struct esk_key *key = esk_keys_find_hash(&shard->catalogue.keys, hash);
    if (key != nullptr && slot != nullptr) {
        slot_clear(slot);
        slot->key = esk_key_retain(key);
        slot->size = (uint32_t)token.size;
        memcpy(slot->token, token.data, token.size);
    }
    return key;
}

bool esk_broker_auth_required(const struct esk_broker_shard *shard) {
    return shard->broker->options.auth_required;
}

enum esk_err esk_broker_authenticate(struct esk_broker_shard *shard, struct esk_slice token,
                                     struct esk_caller *caller, struct esk_error *error) {
    *caller = (struct esk_caller){0};
    struct esk_key *key =
        token.size > 0 && token.size <= ESK_TOKEN_BYTES_MAX ? find_key(shard, token) : nullptr;
    if (!shard->broker->options.auth_required) {
        caller->admin = true;
        caller->proved_key_id = key != nullptr ? key->about.id : 0;
        return ESK_OK;
    }
    if (token.size == 0) {
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED, "a key is required");
    }
    if (key == nullptr) {
        return esk_caller_revoked_error(error);
    }
    *caller = esk_broker_caller_of(shard, key);
    return ESK_OK;
}

struct esk_caller esk_broker_caller_of(const struct esk_broker_shard *shard, struct esk_key *key) {
    if (!shard->broker->options.auth_required) {
        return (struct esk_caller){.admin = true, .proved_key_id = key->about.id};
    }
    return eski_caller_of_key(shard, key);
}
