/* SPDX-License-Identifier: Apache-2.0 */
/* One shard's copy of an API key. The copy belongs to the shard's loop. While a reference is held,
 * any thread may read the id, owner and name and call esk_key_allows. The counters that all shards
 * share are in `usage`. */
#pragma once

#include "base/list.h"
#include "security/grants.h"
#include "security/scram.h"
#include "security/secret.h"

#include <stdatomic.h>

struct esk_usage;

struct esk_key_description {
    uint64_t id; /* Random and never 0. */
    /* The owner id: the id of the first key in this key's chain of rotations, or its own id if it
     * replaces no key. */
    uint64_t owner;
    uint64_t replaces; /* The id of the key that this key replaces; 0 if none. */
    int64_t created_ms;
    int64_t expires_ms;             /* The key is refused from this time on; 0 means never. */
    int64_t used_ms;                /* The last use that the catalogue has recorded; 0 if none. */
    uint64_t produce_bytes_per_sec; /* 0 means no quota. */
    uint64_t consume_bytes_per_sec;
    struct esk_slice name;
    struct esk_slice former_names; /* See esk_former_name_next; the catalogue derives them. */
    const struct esk_grant *grants;
    uint32_t grant_count;
    uint8_t hash[ESK_SECRET_HASH_BYTES];
    struct esk_scram_verifier verifiers[ESK_SCRAM_HASHES];
};

struct esk_key {
    struct esk_key_description about; /* The key owns copies of the names and the grants. */
    _Atomic(struct eski_grant_set *) grant_set;
    struct esk_link same_name_link; /* Links the catalogue's keys that have the same name. */
    /* Another key has this name, and neither key is a rotation of the other. */
    atomic_bool shares_name;
    bool admin;
    bool revoked;  /* Revoked or expired. The struct lives until its last release. */
    uint32_t uses; /* The reference count: one for the catalogue, plus connections and requests. */
    struct esk_link watches;
    struct esk_usage *usage;
};

/* Creates a key with one reference. Takes over the caller's reference to `usage`. */
struct esk_key *esk_key_create(const struct esk_key_description *description,
                               struct esk_usage *usage);
static inline struct esk_key *esk_key_retain(struct esk_key *key) {
    key->uses++;
    return key;
}
void esk_key_release(struct esk_key *key); /* Does nothing for nullptr. */

static inline bool esk_key_has_expired(const struct esk_key *key, int64_t now_ms) {
    return key->about.expires_ms != 0 && now_ms >= key->about.expires_ms;
}
/* Returns the last use that this node has seen or the catalogue has recorded; 0 if none. */
int64_t esk_key_last_used_ms(const struct esk_key *key);

/* Returns a grant that allows the action on the topic, or nullptr. It lives as long as the key. */
const struct esk_grant *esk_key_find_grant(const struct esk_key *key, enum esk_action action,
                                           struct esk_slice topic);
static inline bool esk_key_allows(const struct esk_key *key, enum esk_action action,
                                  struct esk_slice topic) {
    return esk_key_find_grant(key, action, topic) != nullptr;
}

/* Returns whether the key can be updated in place, without disturbing its current users. The new
 * description must keep every existing grant, in order, and must neither make the key an admin nor
 * give it a new password. A verifier from Kafka's API ends no login, as in Kafka. */
bool esk_key_can_update(const struct esk_key *key, const struct esk_key_description *description);
/* Updates the grants, quotas and SCRAM verifiers from a description that esk_key_can_update
 * accepts. */
void esk_key_update(struct esk_key *key, const struct esk_key_description *description);

/* Notifies a waiting request that its key was revoked, so that the wait can end. The struct must be
 * zeroed before its first use. */
struct esk_key_watch {
    struct esk_link link;
    /* Called once, after the watch has been removed. */
    void (*revoked)(struct esk_key_watch *watch);
};
/* Watches the key until esk_key_watch_end or the revocation. If the key is already revoked, calls
 * the callback immediately. The caller must hold a reference to the key meanwhile. */
void esk_key_watch(struct esk_key *key, struct esk_key_watch *watch);
void esk_key_watch_end(struct esk_key_watch *watch); /* Does nothing if the watch is not active. */
/* Marks the key as revoked and calls the callbacks of its watches. */
void esk_key_revoke(struct esk_key *key);

#define ESK_KEY_ID_BYTES 20 /* "k_", 16 hexadecimal digits and a NUL. */
void esk_key_id_format(uint64_t id, char text[ESK_KEY_ID_BYTES]);
bool esk_key_id_parse(struct esk_slice text, uint64_t *id);
