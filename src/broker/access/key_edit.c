/* SPDX-License-Identifier: Apache-2.0 */
/* Edits API keys. An edit is applied to the key's state at the moment the change reaches the front
 * of the change queue, and the log entry stores the result. Concurrent edits therefore cannot
 * overwrite each other. */
#include "broker/access/key_edit.h"

#include "broker/access/keys_private.h"
#include "broker/access/namesakes.h"
#include "broker/access/quotas.h"
#include "broker/metadata/change_batch.h"
#include "model/names.h"

/* Afterwards, key->grants points at the array `kept`. */
static void remove_grants(const struct esk_key_edit *edit, struct esk_key_description *key,
                          struct esk_grant *kept) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < key->grant_count; i++) {
        bool is_removed = false;
        for (size_t r = 0; r < edit->grant_count; r++) {
            is_removed |= esk_grant_equal(&key->grants[i], &edit->grants[r]);
        }
        if (!is_removed) {
            kept[count++] = key->grants[i];
        }
    }
    key->grants = kept;
    key->grant_count = count;
}

static void set_verifiers(const struct esk_key_editing *editing, struct esk_key_description *key) {
    const struct esk_key_edit *edit = editing->edit;
    if (edit->kind != ESK_KEY_SET_VERIFIER) {
        memcpy(key->verifiers, edit->verifier, sizeof key->verifiers);
        return;
    }
    /* The broker's own verifiers stand for one password, which this edit replaces. */
    for (unsigned hash = 0; hash < ESK_SCRAM_HASHES; hash++) {
        if (esk_scram_may_be_from_password(&key->verifiers[hash])) {
            key->verifiers[hash].iterations = 0;
        }
    }
    key->verifiers[edit->hash] = *edit->verifier;
    key->verifiers[edit->hash].is_from_client = true;
}

static enum esk_err edit_description(const struct esk_key_editing *editing,
                                     struct esk_key_description *key, struct esk_grant *grants,
                                     struct esk_error *error) {
    const struct esk_key_edit *edit = editing->edit;
    switch (edit->kind) {
    case ESK_KEY_REMOVE_GRANT:
        remove_grants(edit, key, grants);
        break;
    case ESK_KEY_SET_QUOTAS:
        if (edit->rates[ESK_QUOTA_PRODUCE] != ESK_QUOTA_UNCHANGED) {
            key->produce_bytes_per_sec = edit->rates[ESK_QUOTA_PRODUCE];
        }
        if (edit->rates[ESK_QUOTA_CONSUME] != ESK_QUOTA_UNCHANGED) {
            key->consume_bytes_per_sec = edit->rates[ESK_QUOTA_CONSUME];
        }
        break;
    case ESK_KEY_SET_VERIFIER:
    case ESK_KEY_CREATE_USER:
    case ESK_KEY_SET_PASSWORD:
        set_verifiers(editing, key);
        break;
    case ESK_KEY_REMOVE_VERIFIER:
        if (key->verifiers[edit->hash].iterations == 0) {
            return esk_fail(error, ESK_ERR_NOT_FOUND,
                            "the key has no such credential; kafka-configs --describe "
                            "--entity-type users lists its SCRAM mechanisms");
        }
        key->verifiers[edit->hash].iterations = 0;
        break;
    }
    return ESK_OK;
}

static enum esk_err decide_new_key(struct esk_key_editing *editing,
                                   const struct esk_catalogue *catalogue,
                                   struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_keys *keys = &catalogue->keys;
    const struct esk_key_edit *edit = editing->edit;
    struct esk_key_description *key = &editing->key;
    if (esk_change_postpone_at_limit(&editing->change, keys->by_id.count, ESK_KEYS_MAX)) {
        return ESK_ERR_AGAIN;
    }
    *key = (struct esk_key_description){.name = edit->user,
                                        .created_ms = esk_wall_ms(editing->platform)};
    while (key->id == 0 || esk_owner_is_keyless(key->id)) {
        esk_random_bytes(editing->platform, &key->id, sizeof(key->id));
    }
    key->owner = key->id;
    /* No known secret has this hash. */
    esk_random_bytes(editing->platform, key->hash, sizeof(key->hash));
    set_verifiers(editing, key);
    enum esk_err err = esk_id_check(key->name, "name", error);
    /* Kafka's API has no way to ask for a removed user's rights, and grants them as Kafka does. */
    if (err == ESK_OK && edit->kind == ESK_KEY_CREATE_USER) {
        err = esk_namesakes_check(catalogue, editing->broker->options.super_users, key,
                                  editing->inherits_acls, error);
    }
    if (err == ESK_OK) {
        err = eski_keys_check_room(keys, key, error);
    }
    if (err == ESK_OK && !edit->is_dry_run) {
        *entry = esk_keys_create_change(key, &editing->room);
    }
    return err;
}

/* An existing key is claimed by its id, because `user` may be either its id or its name. */
static bool claim_key(struct esk_change *change, struct esk_slice user, const struct esk_key *key) {
    return esk_change_claim(change, ESK_CLAIM_KEY,
                            key != nullptr ? esk_slice(&key->about.id, sizeof key->about.id)
                                           : user);
}

static enum esk_err decide_edit(struct esk_change *change, const struct esk_catalogue *catalogue,
                                struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_key_editing *editing = ESK_CONTAINER(change, struct esk_key_editing, change);
    const struct esk_key_edit *edit = editing->edit;
    struct esk_key *key;
    enum esk_err err = esk_keys_find_user(&catalogue->keys, edit->user, &key, error);
    if (!claim_key(change, edit->user, key)) {
        return ESK_ERR_AGAIN;
    }
    if (err == ESK_ERR_NOT_FOUND &&
        (edit->kind == ESK_KEY_SET_VERIFIER || edit->kind == ESK_KEY_CREATE_USER)) {
        return decide_new_key(editing, catalogue, entry, error);
    }
    if (edit->kind == ESK_KEY_CREATE_USER) {
        if (key == nullptr) {
            key = esk_map_get(&catalogue->keys.by_name, edit->user);
        }
        editing->existing_id = key->about.id;
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "a user or key with this name exists; set its password instead");
    }
    if (err != ESK_OK) {
        return err;
    }
    if (key->admin && editing->spares_admins) {
        return esk_fail(error, ESK_ERR_FORBIDDEN, "only an admin key may change an admin key");
    }
    struct esk_grant grants[ESK_KEY_GRANTS_MAX];
    struct esk_key_description edited = key->about;
    err = edit_description(editing, &edited, grants, error);
    bool is_admin = esk_grants_have_admin(edited.grants, edited.grant_count);
    if (is_admin != key->admin && !esk_change_claim(change, ESK_CLAIM_ADMINS, esk_slice_text(""))) {
        return ESK_ERR_AGAIN;
    }
    if (err == ESK_OK && !is_admin) {
        err = eski_keys_check_other_admin(&catalogue->keys, key, esk_wall_ms(editing->platform),
                                          error);
    }
    if (err == ESK_OK && !edit->is_dry_run) {
        *entry = esk_keys_edit_change(&edited, &editing->room);
    }
    return err;
}

static void edit_done(struct esk_change *change, enum esk_err err) {
    struct esk_key_editing *editing = ESK_CONTAINER(change, struct esk_key_editing, change);
    esk_buffer_fini(&editing->room);
    editing->done(editing, err);
}

void esk_broker_key_edit(struct esk_broker_shard *shard, struct esk_key_editing *editing) {
    enum esk_key_edit_kind kind = editing->edit->kind;
    editing->broker = shard->broker;
    editing->existing_id = editing->key.id = 0;
    editing->platform = shard->broker->options.platform;
    esk_buffer_init(&editing->room);
    editing->change = (struct esk_change){
        .decide = decide_edit,
        .done = edit_done,
        .may_batch = true,
        /* As with a revocation, removing access must work even when the disk is full. */
        .frees_room = kind == ESK_KEY_REMOVE_GRANT || kind == ESK_KEY_REMOVE_VERIFIER,
        .reach = kind == ESK_KEY_SET_PASSWORD ? ESK_REACH_ALL_NODES : editing->reach,
    };
    esk_change_submit(shard, &editing->change);
}
