/* SPDX-License-Identifier: Apache-2.0 */
/* Creates, revokes and lists API keys. A secret is generated on a helper thread. Only its hash and
 * its SCRAM verifiers are stored in the catalogue. */
#include "broker/access/keys_private.h"

#include "broker/access/namesakes.h"
#include "catalogue/access/removed_names.h"
#include "observe/limits.h"
#include "security/removed_users.h"

#include <stdckdint.h>
#include <stdlib.h>

static enum esk_err unknown_key(uint64_t id, struct esk_error *error) {
    char text[ESK_KEY_ID_BYTES];
    esk_key_id_format(id, text);
    return esk_fail(error, ESK_ERR_NOT_FOUND, "key '%s' does not exist", text);
}

/* --- Creating an API key --- */

enum esk_err eski_keys_check_room(const struct esk_keys *keys,
                                  const struct esk_key_description *description,
                                  struct esk_error *error) {
    if (keys->by_id.count >= ESK_KEYS_MAX) {
        esk_limit_refuse(ESK_LIMIT_KEYS);
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the limit of %d keys is reached; revoke unused keys", ESK_KEYS_MAX);
    }
    /* Two random ids or hashes could collide, although that is practically impossible. */
    if (esk_keys_find(keys, description->id) != nullptr ||
        esk_keys_hash_taken(keys, description->hash)) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "the generated key collides with an existing one; try again");
    }
    return ESK_OK;
}

/* The grants are copied, because the replaced key may be revoked before `done` runs. */
static void inherit_grants(struct esk_key_creation *creation,
                           const struct esk_key_description *old) {
    struct esk_arena *arena = &creation->inherited;
    struct esk_grant *grants = esk_arena_alloc_array(arena, old->grant_count + 1, sizeof *grants);
    for (uint32_t i = 0; i < old->grant_count; i++) {
        grants[i] =
            (struct esk_grant){old->grants[i].action, esk_arena_copy(arena, old->grants[i].prefix)};
    }
    creation->grants = grants;
    creation->grant_count = old->grant_count;
}

static void inherit_limits(struct esk_key_creation *creation,
                           const struct esk_key_description *old) {
    if (creation->inherits.grants) {
        inherit_grants(creation, old);
    }
    if (creation->inherits.produce_quota) {
        creation->produce_bytes_per_sec = old->produce_bytes_per_sec;
    }
    if (creation->inherits.consume_quota) {
        creation->consume_bytes_per_sec = old->consume_bytes_per_sec;
    }
    if (creation->inherits.expiry && old->expires_ms != 0 &&
        ckd_add(&creation->expires_ms, creation->created_ms, old->expires_ms - old->created_ms)) {
        creation->expires_ms = INT64_MAX;
    }
}

static enum esk_err create_decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                                  struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_key_creation *creation = ESK_CONTAINER(change, struct esk_key_creation, change);
    const struct esk_keys *keys = &catalogue->keys;
    const struct esk_key *replaced = esk_keys_find(keys, creation->replaces);
    if (replaced != nullptr) {
        inherit_limits(creation, &replaced->about);
    } else if (creation->replaces != 0) {
        return unknown_key(creation->replaces, error);
    }
    struct esk_key_description description = {
        .id = creation->key_id,
        .owner = replaced != nullptr ? replaced->about.owner : creation->key_id,
        .replaces = creation->replaces,
        .created_ms = creation->created_ms,
        .expires_ms = creation->expires_ms,
        .produce_bytes_per_sec = creation->produce_bytes_per_sec,
        .consume_bytes_per_sec = creation->consume_bytes_per_sec,
        .name = creation->name,
        .grants = creation->grants,
        .grant_count = creation->grant_count,
    };
    memcpy(description.hash, creation->hash, sizeof(description.hash));
    memcpy(description.verifiers, creation->verifiers, sizeof(description.verifiers));
    if (creation->expires_ms != 0 && creation->expires_ms <= creation->created_ms) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "expires_ms must be in the future, in milliseconds since 1970");
    }
    const struct esk_key *namesake = esk_map_get(&keys->by_name, creation->name);
    creation->namesake_id = namesake != nullptr ? namesake->about.id : 0;
    creation->takes_name = namesake != nullptr &&
                           (namesake->shares_name || namesake->about.owner != description.owner);
    creation->loses_allows = replaced != nullptr && !replaced->shares_name &&
                             !esk_slice_equal(replaced->about.name, creation->name) &&
                             esk_acl_table_allows_user(catalogue->acls.table, replaced->about.name);
    if (namesake != nullptr && creation->needs_new_name) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "a key with this name exists; choose another name, or replace that key");
    }
    enum esk_err err = eski_keys_check_room(keys, &description, error);
    if (err == ESK_OK && creation->checks_name) {
        err = esk_namesakes_check(catalogue, creation->shard->broker->options.super_users,
                                  &description, creation->inherits_acls, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    *entry = esk_keys_create_change(&description, &creation->grant_bytes);
    /* Point the entry at the creation's hash, because `description` is a local variable. */
    if (entry->kind == ESK_CATALOGUE_KEY_CREATED) {
        entry->key_created.hash = esk_slice(creation->hash, sizeof(creation->hash));
    }
    return ESK_OK;
}

static void finish_creation(struct esk_key_creation *creation, enum esk_err err) {
    if (err != ESK_OK) {
        esk_secret_wipe(creation->secret, sizeof(creation->secret));
    }
    struct esk_arena inherited = creation->inherited; /* `done` may free the creation. */
    creation->done(creation, err);
    esk_arena_fini(&inherited);
}

static void create_done(struct esk_change *change, enum esk_err err) {
    struct esk_key_creation *creation = ESK_CONTAINER(change, struct esk_key_creation, change);
    esk_buffer_fini(&creation->grant_bytes);
    creation->error = change->error;
    if (err == ESK_OK && creation->replaces != 0) {
        eski_key_copy_allows(creation, finish_creation);
    } else {
        finish_creation(creation, err);
    }
}

/* Derives the verifiers of the secret. One that is set already keeps its salt and iterations. */
static void derive_verifiers(struct esk_platform *platform, struct esk_key_creation *creation) {
    const struct esk_slice secret = esk_slice_text(creation->secret);
    struct esk_scram_verifier fresh[ESK_SCRAM_HASHES];
    esk_scram_from_password(platform, secret, fresh);
    for (unsigned hash = 0; hash < ESK_SCRAM_HASHES; hash++) {
        uint8_t proof[ESK_SCRAM_DIGEST_BYTES_MAX];
        if (creation->verifiers[hash].iterations == 0) {
            creation->verifiers[hash] = fresh[hash];
        } else {
            esk_scram_prove(hash, secret, esk_slice("", 0), &creation->verifiers[hash], proof);
            esk_secret_wipe(proof, sizeof proof);
        }
    }
}

void eski_key_creation_prepare(struct esk_broker_shard *shard, struct esk_key_creation *creation) {
    struct esk_platform *platform = shard->broker->options.platform;
    uint8_t bits[ESK_SECRET_RANDOM_BYTES];
    esk_random_bytes(platform, bits, sizeof(bits));
    esk_secret_format(bits, creation->secret);
    esk_secret_wipe(bits, sizeof(bits));
    esk_secret_hash(esk_slice_text(creation->secret), creation->hash);
    derive_verifiers(platform, creation);
    do {
        esk_random_bytes(platform, &creation->key_id, sizeof(creation->key_id));
    } while (creation->key_id == 0 || esk_owner_is_keyless(creation->key_id));
    creation->created_ms = esk_wall_ms(platform);
    esk_buffer_init(&creation->grant_bytes);
    creation->inherited = (struct esk_arena){0};
    creation->change = (struct esk_change){.decide = create_decide, .done = create_done};
}

/* Replaces create_decide when the fields are invalid, so that the change fails with the validation
 * error. */
static enum esk_err refuse_decide(struct esk_change *change, const struct esk_catalogue *,
                                  struct esk_catalogue_change *, struct esk_error *error) {
    const struct esk_key_creation *creation =
        ESK_CONTAINER(change, struct esk_key_creation, change);
    return esk_key_creation_check(creation, error);
}

static void submit_creation(struct esk_mail *mail) {
    struct esk_key_creation *creation = ESK_CONTAINER(mail, struct esk_key_creation, mail);
    if (esk_key_creation_check(creation, &creation->error) != ESK_OK) {
        creation->change.decide = refuse_decide;
    }
    eski_operation_end(creation->shard);
    esk_change_submit(creation->shard, &creation->change);
}

static void prepare_on_helper(struct esk_mail *mail) {
    struct esk_key_creation *creation = ESK_CONTAINER(mail, struct esk_key_creation, mail);
    eski_key_creation_prepare(creation->shard, creation);
    eski_post(creation->shard, mail, submit_creation);
}

void esk_broker_key_create(struct esk_broker_shard *shard, struct esk_key_creation *creation) {
    /* With the same salts, the holders of all keys with this name can log in by name. */
    for (unsigned hash = 0; hash < ESK_SCRAM_HASHES; hash++) {
        const struct esk_key *namesake = esk_namesakes_find_login(shard, creation->name, hash);
        creation->verifiers[hash] =
            namesake != nullptr ? namesake->about.verifiers[hash] : (struct esk_scram_verifier){0};
    }
    creation->shard = shard;
    creation->mail.run = prepare_on_helper;
    eski_operation_begin(shard);
    esk_compute_pool_post(shard->broker->compute, ESK_WORK_ADMIN, ESK_NO_CLIENT, &creation->mail);
}

/* --- Revoking an API key --- */

enum esk_err eski_keys_check_other_admin(const struct esk_keys *keys, const struct esk_key *key,
                                         int64_t now_ms, struct esk_error *error) {
    return !key->admin || esk_keys_have_admin(keys, key, now_ms)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_CONFLICT,
                          "it is the last admin key: create another one first");
}

static enum esk_err revoke_decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                                  struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_key_revocation *revocation =
        ESK_CONTAINER(change, struct esk_key_revocation, change);
    uint64_t id = revocation->key_id;
    const struct esk_key *key = esk_keys_find(&catalogue->keys, id);
    if (key == nullptr) {
        return unknown_key(id, error);
    }
    if (eski_keys_check_other_admin(&catalogue->keys, key, revocation->now_ms, error) != ESK_OK) {
        return ESK_ERR_CONFLICT;
    }
    const bool is_last = esk_list_empty(&key->same_name_link);
    revocation->leaves_allows =
        is_last && esk_acl_table_allows_user(catalogue->acls.table, key->about.name);
    revocation->leaves_super_user =
        is_last &&
        esk_is_named_super_user(revocation->shard->broker->options.super_users, key->about.name);
    *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_KEY_REVOKED, .key_revoked = {id}};
    return ESK_OK;
}

static void revoke_done(struct esk_change *change, enum esk_err err) {
    struct esk_key_revocation *revocation =
        ESK_CONTAINER(change, struct esk_key_revocation, change);
    revocation->done(revocation, err);
}

/* A mark counts only while no key has the name, so it does no harm if the revocation fails. */
static enum esk_err mark_decide(struct esk_change *change, const struct esk_catalogue *catalogue,
                                struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_key_revocation *revocation =
        ESK_CONTAINER(change, struct esk_key_revocation, change);
    const struct esk_key *key = esk_keys_find(&catalogue->keys, revocation->key_id);
    if (key == nullptr) {
        return unknown_key(revocation->key_id, error);
    }
    struct esk_buffer *name = &revocation->marked_name;
    name->size = 0;
    esk_buffer_append(name, key->about.name.data, key->about.name.size);
    esk_buffer_u8(name, 0);
    if (esk_is_named_super_user(revocation->shard->broker->options.super_users, key->about.name)) {
        *entry = (struct esk_catalogue_change){
            .kind = ESK_CATALOGUE_KEY_FORMER_NAMES,
            .key_former_names = {ESK_REMOVED_SUPER_USERS, esk_buffer_slice(name)}};
    }
    return ESK_OK;
}

static void submit_revocation(struct esk_key_revocation *revocation) {
    revocation->change = (struct esk_change){.decide = revoke_decide,
                                             .done = revoke_done,
                                             .frees_room = true,
                                             .reach = ESK_REACH_ALL_NODES};
    esk_change_submit(revocation->shard, &revocation->change);
}

static void mark_done(struct esk_change *change, enum esk_err err) {
    struct esk_key_revocation *revocation =
        ESK_CONTAINER(change, struct esk_key_revocation, change);
    esk_buffer_fini(&revocation->marked_name);
    if (err == ESK_OK) {
        submit_revocation(revocation);
    } else {
        revocation->done(revocation, err);
    }
}

void esk_broker_key_revoke(struct esk_broker_shard *shard, struct esk_key_revocation *revocation) {
    const char *super_users = shard->broker->options.super_users;
    const struct esk_key *key = esk_keys_find(&shard->catalogue.keys, revocation->key_id);
    revocation->shard = shard;
    revocation->now_ms = esk_wall_ms(shard->broker->options.platform);
    /* This shard may not know a new key yet. */
    if (super_users == nullptr || !esk_broker_has_level(shard->broker, ESK_LEVEL_REMOVED_NAMES) ||
        (key != nullptr && !esk_is_named_super_user(super_users, key->about.name))) {
        submit_revocation(revocation);
        return;
    }
    revocation->marked_name = (struct esk_buffer){0};
    revocation->change = (struct esk_change){
        .decide = mark_decide, .done = mark_done, .frees_room = true, .reach = ESK_REACH_THIS_NODE};
    esk_change_submit(shard, &revocation->change);
}

/* --- Finding and listing API keys --- */

enum esk_err esk_broker_key_find(const struct esk_broker_shard *shard, struct esk_slice user,
                                 struct esk_key **key, struct esk_error *error) {
    return esk_keys_find_user(&shard->catalogue.keys, user, key, error);
}

static int compare_names(const void *a, const void *b) {
    const struct esk_key *const *left = a;
    const struct esk_key *const *right = b;
    int order = esk_slice_compare((*left)->about.name, (*right)->about.name);
    if (order != 0) {
        return order;
    }
    return (*left)->about.id < (*right)->about.id ? -1 : 1; /* Ids are never equal. */
}

void esk_broker_key_list(struct esk_broker_shard *shard, struct esk_key_list *list) {
    const struct esk_u64_map *keys = &shard->catalogue.keys.by_id;
    size_t position = 0;
    void *key;
    list->keys = esk_alloc((keys->count + 1) * sizeof(*list->keys));
    list->count = 0;
    while (esk_u64_map_next(keys, &position, nullptr, &key)) {
        list->keys[list->count++] = esk_key_retain(key);
    }
    qsort(list->keys, list->count, sizeof(*list->keys), compare_names);
}

void esk_key_list_fini(struct esk_key_list *list) {
    for (size_t i = 0; i < list->count; i++) {
        esk_key_release(list->keys[i]);
    }
    free(list->keys);
    *list = (struct esk_key_list){0};
}
