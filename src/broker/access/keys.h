/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, revokes and lists API keys. The asynchronous operations follow broker.h: the struct must
 * stay valid until `done` has run, in the loop that started the operation. */
#pragma once

#include "broker/access/caller.h"
#include "broker/metadata/changes.h"
#include "security/acl.h"

#define ESK_COLON_IN_NAME_WARNING                                                                  \
    "HTTP Basic cannot carry a name with a colon; log in there with the key's id"

struct esk_key_creation {
    struct esk_slice name; /* 1 to 200 bytes of UTF-8 without control characters */
    const struct esk_grant *grants;
    uint32_t grant_count;           /* 1 to ESK_KEY_GRANTS_MAX */
    uint64_t produce_bytes_per_sec; /* 0 means no quota. */
    uint64_t consume_bytes_per_sec;
    /* The id of a key whose groups and producer ids the new key shares; 0 if none. */
    uint64_t replaces;
    int64_t expires_ms; /* A time in the future, or 0 for never. */
    /* The limits to take from the replaced key. They overwrite the members above, and `grants` is
     * then valid until `done` returns. Of an expiry, the new key takes the length. */
    struct {
        bool grants, produce_quota, consume_quota, expiry;
    } inherits;
    bool needs_new_name; /* Fail with ESK_ERR_CONFLICT if a key has the name. */
    bool checks_name;    /* Apply esk_namesakes_check, with `inherits_acls`. */
    bool inherits_acls;
    /* May be nullptr. Called before `done` for each ALLOW that was copied to the new key's id. */
    void (*allowed)(struct esk_key_creation *creation, const struct esk_acl *acl);
    void (*done)(struct esk_key_creation *creation, enum esk_err err);
    /* Outputs: */
    uint64_t namesake_id; /* An earlier key with the same name; 0 if none. */
    bool loses_allows;    /* ALLOWs name the replaced key, and the new key has another name. */
    bool takes_name;      /* Not all such keys are rotations of this key, so ALLOWs match none. */
    uint64_t key_id;
    int64_t created_ms;
    char secret[ESK_SECRET_BYTES]; /* The only copy; the secret cannot be retrieved later. */
    struct esk_error error;
    /* Internal state: */
    uint8_t hash[ESK_SECRET_HASH_BYTES];
    struct esk_scram_verifier verifiers[ESK_SCRAM_HASHES];
    struct esk_broker_shard *shard;
    struct esk_mail mail;
    struct esk_buffer grant_bytes;
    struct esk_arena inherited; /* Holds the inherited grants. */
    struct esk_change change;
};
/* Creates an API key. A replacement's id gets a copy of each ALLOW for the replaced key's id.
 * `done` receives ESK_ERR_INVALID for an invalid field (the message names it),
 * ESK_ERR_NOT_FOUND if the key to replace does not exist, and ESK_ERR_CONFLICT if ESK_KEYS_MAX keys
 * exist already or the name is refused. */
void esk_broker_key_create(struct esk_broker_shard *shard, struct esk_key_creation *creation);
/* Validates the name and grants of a new key. Any thread may call this. */
enum esk_err esk_key_creation_check(const struct esk_key_creation *creation,
                                    struct esk_error *error);

struct esk_key_revocation {
    uint64_t key_id;
    void (*done)(struct esk_key_revocation *revocation, enum esk_err err);
    /* Outputs: no key has the name any more, and it still has these rights. */
    bool leaves_allows, leaves_super_user;
    /* Internal state, except for the outputs of `change`: */
    struct esk_broker_shard *shard;
    struct esk_buffer marked_name; /* With a zero byte at its end. */
    int64_t now_ms;
    struct esk_change change;
};
/* Revokes an API key. When `done` runs, all nodes except those in change.missing refuse the key.
 * Fails with ESK_ERR_NOT_FOUND, or with ESK_ERR_CONFLICT for the last admin key. */
void esk_broker_key_revoke(struct esk_broker_shard *shard, struct esk_key_revocation *revocation);

/* Looks up a key by id or name (see esk_keys_find_user) in this shard's copy of the catalogue. *key
 * is valid for the current loop iteration. */
enum esk_err esk_broker_key_find(const struct esk_broker_shard *shard, struct esk_slice user,
                                 struct esk_key **key, struct esk_error *error);

/* Records that a client has logged in with the key, and ends the key's sessions in this shard when
 * it expires. Returns ESK_ERR_UNAUTHENTICATED if it has expired. The key must have been found in
 * this loop iteration. */
enum esk_err esk_broker_key_use(struct esk_broker_shard *shard, struct esk_key *key,
                                struct esk_error *error);

/* All keys in this shard's copy of the catalogue, sorted by name and then id. Each key is retained
 * until esk_key_list_fini, which must run in the same loop. */
struct esk_key_list {
    struct esk_key **keys;
    size_t count;
};
void esk_broker_key_list(struct esk_broker_shard *shard, struct esk_key_list *list);
void esk_key_list_fini(struct esk_key_list *list);
