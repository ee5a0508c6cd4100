/* SPDX-License-Identifier: Apache-2.0 */
/* API keys: the part of the catalogue that the key_* entries build. Each copy is used by one thread
 * only, but the copies share the keys' usage counters (security/usage.h). */
#pragma once

#include "base/map.h"
#include "base/memory.h"
#include "model/entries.h"
#include "security/key.h"
#include "security/usage.h"

/* The most API keys at a time. The limit keeps lists, snapshots and scrapes short. */
#define ESK_KEYS_MAX 10000

struct esk_keys {
    struct esk_u64_map by_id;
    struct esk_u64_map by_hash; /* Keyed by the first 8 bytes of the hash, which are unique. */
    struct esk_map by_name;     /* One key for each name; keys with equal names form a ring. */
    /* During a snapshot installation: the keys not yet found in the snapshot. */
    struct esk_u64_map unconfirmed;
    struct esk_u64_map staged_names; /* Maps key ids to blocks; see former_names.h. */
    /* The owner ids that keys of earlier releases have in the range of esk_owner_is_keyless. Each
     * maps to the number of such keys. */
    struct esk_u64_map owners_in_keyless_range;
    uint32_t admins;
    struct esk_usage_registry *usages;
    bool shares_usages;
};

void esk_keys_init(struct esk_keys *keys);
void esk_keys_fini(struct esk_keys *keys);
/* Sets the usage registry that all copies share, which is borrowed. Call it before the first entry;
 * otherwise the copy creates its own registry. */
void esk_keys_share(struct esk_keys *keys, struct esk_usage_registry *usages);

/* Returns nullptr if the key does not exist or was revoked. */
struct esk_key *esk_keys_find(const struct esk_keys *keys, uint64_t id);
struct esk_key *esk_keys_find_hash(const struct esk_keys *keys,
                                   const uint8_t hash[ESK_SECRET_HASH_BYTES]);
/* Finds the key whose id is `user`, or else the only key with that name. Returns ESK_ERR_NOT_FOUND
 * if there is none, and ESK_ERR_CONFLICT if several keys have the name. */
enum esk_err esk_keys_find_user(const struct esk_keys *keys, struct esk_slice user,
                                struct esk_key **key, struct esk_error *error);
/* Returns the usage of the key that has the lowest produce or consume quota among the keys with
 * this name, or nullptr if none of them has such a quota. */
struct esk_usage *esk_keys_find_quota(const struct esk_keys *keys, struct esk_slice name,
                                      bool produces);
/* Returns whether an owner id is in the range of principals without a key, and no key has it. */
bool esk_keys_is_keyless_owner(const struct esk_keys *keys, uint64_t owner);
/* Returns whether an existing key's hash has the same first 8 bytes. */
bool esk_keys_hash_taken(const struct esk_keys *keys, const uint8_t hash[ESK_SECRET_HASH_BYTES]);
/* Returns whether an admin key other than `except`, which may be nullptr, is unexpired at now_ms.
 */
bool esk_keys_have_admin(const struct esk_keys *keys, const struct esk_key *except, int64_t now_ms);
/* Returns all keys, sorted by id. The caller frees the array. */
const struct esk_key **esk_keys_sorted(const struct esk_keys *keys, size_t *count);

/* Returns the entry that creates this key. The entry borrows from the description and from the
 * caller's buffer `room`. */
struct esk_catalogue_change esk_keys_create_change(const struct esk_key_description *description,
                                                   struct esk_buffer *room);
/* Returns the entry that gives an existing key these grants, quotas and verifiers. It borrows from
 * `room` too. */
struct esk_catalogue_change esk_keys_edit_change(const struct esk_key_description *description,
                                                 struct esk_buffer *room);

/* Applies an entry about keys. Returns ESK_ERR_CORRUPT if it is invalid or inconsistent with the
 * state. If an edited key cannot be updated in place (esk_key_can_update), its current users see it
 * as revoked, and later authentications get a new struct. Thus no request in flight keeps a grant
 * that was withdrawn. `inherits_names` is true from ESK_LEVEL_FORMER_KEY_NAMES on; see
 * former_names.h. */
enum esk_err esk_keys_apply(struct esk_keys *keys, const struct esk_catalogue_change *change,
                            bool inherits_names, struct esk_error *error);
/* Call these before and after a snapshot's payloads. In between, creating an existing key edits it.
 * At the end, the keys that the snapshot lacks are revoked. */
void esk_keys_install_snapshot_begin(struct esk_keys *keys);
void esk_keys_install_snapshot_end(struct esk_keys *keys);
/* Emits the payloads that recreate the keys, in id order. */
void esk_keys_snapshot(const struct esk_keys *keys,
                       void (*emit)(void *context, struct esk_slice payload), void *context);
