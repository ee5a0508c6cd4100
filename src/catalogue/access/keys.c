/* SPDX-License-Identifier: Apache-2.0 */
/* Applies, looks up and snapshots API keys; see keys.h. */
#include "catalogue/access/keys.h"

#include "catalogue/access/former_names.h"
#include "catalogue/kinds_private.h"
#include "model/names.h"
#include "security/principal.h"

#include <stdlib.h>

#define FROM_CLIENT 0x80 /* The flag for is_from_client in the hash of a stored verifier. */

void esk_keys_init(struct esk_keys *keys) {
    *keys = (struct esk_keys){0};
    esk_u64_map_init(&keys->by_id);
    esk_u64_map_init(&keys->by_hash);
    esk_map_init(&keys->by_name);
}

void esk_keys_fini(struct esk_keys *keys) {
    size_t position = 0;
    void *key;
    while (esk_u64_map_next(&keys->by_id, &position, nullptr, &key)) {
        ((struct esk_key *)key)->revoked = true;
        esk_key_release(key);
    }
    for (position = 0;
         esk_u64_map_next(&keys->owners_in_keyless_range, &position, nullptr, &key);) {
        free(key);
    }
    esk_u64_map_fini(&keys->owners_in_keyless_range);
    esk_former_names_drop_staged(keys);
    esk_u64_map_fini(&keys->by_id);
    esk_u64_map_fini(&keys->by_hash);
    esk_map_fini(&keys->by_name);
    if (!keys->shares_usages) {
        esk_usage_registry_destroy(keys->usages);
    }
}

void esk_keys_share(struct esk_keys *keys, struct esk_usage_registry *usages) {
    keys->usages = usages;
    keys->shares_usages = true;
}

/* --- Looking up API keys --- */

static uint64_t hash_prefix(const uint8_t hash[ESK_SECRET_HASH_BYTES]) {
    return esk_load_u64(hash);
}

struct esk_key *esk_keys_find(const struct esk_keys *keys, uint64_t id) {
    return esk_u64_map_get(&keys->by_id, id);
}

struct esk_key *esk_keys_find_hash(const struct esk_keys *keys,
                                   const uint8_t hash[ESK_SECRET_HASH_BYTES]) {
    struct esk_key *key = esk_u64_map_get(&keys->by_hash, hash_prefix(hash));
    return key != nullptr && esk_secret_equal(key->about.hash, hash, ESK_SECRET_HASH_BYTES)
               ? key
               : nullptr;
}

enum esk_err esk_keys_find_user(const struct esk_keys *keys, struct esk_slice user,
                                struct esk_key **key, struct esk_error *error) {
    uint64_t id;
    *key = esk_key_id_parse(user, &id) ? esk_keys_find(keys, id) : nullptr;
    if (*key != nullptr) {
        return ESK_OK;
    }
    struct esk_key *named = esk_map_get(&keys->by_name, user);
    if (named == nullptr) {
        return esk_fail(error, ESK_ERR_NOT_FOUND,
                        "no key has this name or id; `esk key list` shows the keys");
    }
    if (!esk_list_empty(&named->same_name_link)) {
        return esk_fail(error, ESK_ERR_CONFLICT, "several keys have this name: use the key's id");
    }
    *key = named;
    return ESK_OK;
}

static struct esk_key *next_namesake(const struct esk_key *key) {
    return ESK_CONTAINER(key->same_name_link.next, struct esk_key, same_name_link);
}

struct esk_usage *esk_keys_find_quota(const struct esk_keys *keys, struct esk_slice name,
                                      bool produces) {
    const struct esk_key *first = esk_map_get(&keys->by_name, name);
    struct esk_usage *found = nullptr;
    uint64_t lowest = 0;
    for (const struct esk_key *key = first; key != nullptr;
         key = next_namesake(key) != first ? next_namesake(key) : nullptr) {
        uint64_t rate =
            produces ? key->about.produce_bytes_per_sec : key->about.consume_bytes_per_sec;
        /* The id breaks a tie, so that all shards charge the same budget. */
        if (rate != 0 && (found == nullptr || rate < lowest ||
                          (rate == lowest && key->about.id < found->key_id))) {
            found = key->usage;
            lowest = rate;
        }
    }
    return found;
}

bool esk_keys_is_keyless_owner(const struct esk_keys *keys, uint64_t owner) {
    return esk_owner_is_keyless(owner) &&
           esk_u64_map_get(&keys->owners_in_keyless_range, owner) == nullptr;
}

bool esk_keys_hash_taken(const struct esk_keys *keys, const uint8_t hash[ESK_SECRET_HASH_BYTES]) {
    return esk_u64_map_get(&keys->by_hash, hash_prefix(hash)) != nullptr;
}

bool esk_keys_have_admin(const struct esk_keys *keys, const struct esk_key *except,
                         int64_t now_ms) {
    void *value;
    for (size_t position = 0; esk_u64_map_next(&keys->by_id, &position, nullptr, &value);) {
        const struct esk_key *key = value;
        if (key->admin && key != except && !esk_key_has_expired(key, now_ms)) {
            return true;
        }
    }
    return false;
}

static int compare_ids(const void *a, const void *b) {
    const struct esk_key *const *left = a;
    const struct esk_key *const *right = b;
    return (*left)->about.id < (*right)->about.id ? -1 : 1; /* Ids are never equal. */
}

const struct esk_key **esk_keys_sorted(const struct esk_keys *keys, size_t *count) {
    const struct esk_key **sorted = esk_alloc((keys->by_id.count + 1) * sizeof(*sorted));
    size_t position = 0;
    void *key;
    *count = 0;
    while (esk_u64_map_next(&keys->by_id, &position, nullptr, &key)) {
        sorted[(*count)++] = key;
    }
    qsort(sorted, *count, sizeof(*sorted), compare_ids);
    return sorted;
}

/* --- Building and applying the catalogue entries of API keys --- */

static void write_verifiers(const struct esk_scram_verifier *verifiers, struct esk_buffer *room) {
    for (uint8_t hash = 0; hash < ESK_SCRAM_HASHES; hash++) {
        const struct esk_scram_verifier *verifier = &verifiers[hash];
        if (verifier->iterations != 0) {
            esk_buffer_u8(room, verifier->is_from_client ? hash | FROM_CLIENT : hash);
            esk_buffer_u32(room, verifier->iterations);
            esk_buffer_u8(room, verifier->salt_bytes);
            esk_buffer_append(room, verifier->salt, verifier->salt_bytes);
            esk_buffer_append(room, verifier->stored_key, esk_scram_digest_bytes(hash));
            esk_buffer_append(room, verifier->server_key, esk_scram_digest_bytes(hash));
        }
    }
}

struct esk_catalogue_change esk_keys_edit_change(const struct esk_key_description *description,
                                                 struct esk_buffer *room) {
    room->size = 0;
    /* Allocates the buffer even for a key without grants or verifiers. */
    (void)esk_buffer_grow(room, 1);
    for (uint32_t i = 0; i < description->grant_count; i++) {
        const struct esk_grant *grant = &description->grants[i];
        esk_buffer_u8(room, grant->action);
        esk_buffer_u16(room, (uint16_t)grant->prefix.size);
        esk_buffer_append(room, grant->prefix.data, grant->prefix.size);
    }
    size_t grant_bytes = room->size;
    write_verifiers(description->verifiers, room);
    return (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_KEY_EDITED,
        .key_edited = {.key_id = description->id,
                       .produce_bytes_per_sec = description->produce_bytes_per_sec,
                       .consume_bytes_per_sec = description->consume_bytes_per_sec,
                       .grants = esk_slice(room->data, grant_bytes),
                       .verifiers = esk_slice(room->data + grant_bytes, room->size - grant_bytes)},
    };
}

struct esk_catalogue_change esk_keys_create_change(const struct esk_key_description *description,
                                                   struct esk_buffer *room) {
    const struct esk_catalogue_key_edited terms =
        esk_keys_edit_change(description, room).key_edited;
    const struct esk_catalogue_change created = {
        .kind = ESK_CATALOGUE_KEY_CREATED,
        .key_created =
            {
                .key_id = description->id,
                .owner = description->owner,
                .replaces = description->replaces,
                .created_ms = description->created_ms,
                .produce_bytes_per_sec = description->produce_bytes_per_sec,
                .consume_bytes_per_sec = description->consume_bytes_per_sec,
                .name = description->name,
                .hash = esk_slice(description->hash, ESK_SECRET_HASH_BYTES),
                .grants = terms.grants,
                .verifiers = terms.verifiers,
            },
    };
    if (description->expires_ms == 0) {
        return created;
    }
    struct esk_buffer payload = {0};
    esk_catalogue_encode(&payload, &created);
    esk_buffer_fini(room);
    *room = payload;
    return (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_EXPIRING_KEY_CREATED,
        .expiring_key_created = {description->expires_ms, esk_buffer_slice(room)}};
}

static enum esk_err fail_inconsistent(struct esk_error *error, const char *what, uint64_t id) {
    return esk_fail(error, ESK_ERR_CORRUPT,
                    "the catalogue entry is inconsistent: %s (key id k_%016llx)", what,
                    (unsigned long long)id);
}

/* Decodes grants into `grants`, and points the description at them. Returns false if they are
 * invalid. */
static bool read_grants(struct esk_slice bytes, struct esk_grant grants[ESK_KEY_GRANTS_MAX],
                        struct esk_key_description *description) {
    struct esk_reader reader = esk_reader(bytes);
    uint32_t count = 0;
    while (esk_reader_left(&reader) > 0 && count < ESK_KEY_GRANTS_MAX) {
        enum esk_action action = esk_read_u8(&reader);
        struct esk_grant *grant = &grants[count++];
        grant->prefix = esk_read_bytes(&reader, esk_read_u16(&reader));
        grant->action = action;
        if (reader.failed || action > ESK_ACTION_ADMIN ||
            esk_grant_check(grant, nullptr) != ESK_OK) {
            return false;
        }
    }
    description->grants = grants;
    description->grant_count = count;
    return esk_reader_left(&reader) == 0;
}

static bool read_verifiers(struct esk_slice bytes, struct esk_key_description *description) {
    struct esk_reader reader = esk_reader(bytes);
    memset(description->verifiers, 0, sizeof(description->verifiers));
    while (esk_reader_left(&reader) > 0) {
        uint8_t first = esk_read_u8(&reader), hash = first & (FROM_CLIENT - 1);
        uint32_t iterations = esk_read_u32(&reader);
        struct esk_slice salt = esk_read_bytes(&reader, esk_read_u8(&reader));
        if (hash >= ESK_SCRAM_HASHES || iterations < ESK_SCRAM_ITERATIONS_MIN ||
            salt.size > ESK_SCRAM_SALT_BYTES_MAX) {
            return false;
        }
        size_t size = esk_scram_digest_bytes(hash);
        struct esk_slice both = esk_read_bytes(&reader, 2 * size);
        if (reader.failed) {
            return false;
        }
        struct esk_scram_verifier *verifier = &description->verifiers[hash];
        verifier->iterations = iterations;
        verifier->is_from_client = (first & FROM_CLIENT) != 0;
        verifier->salt_bytes = (uint8_t)salt.size;
        memcpy(verifier->salt, salt.data, salt.size);
        memcpy(verifier->stored_key, both.data, size);
        memcpy(verifier->server_key, both.data + size, size);
    }
    return true;
}

static struct esk_key *make_key(struct esk_keys *keys, const struct esk_key_description *about) {
    if (keys->usages == nullptr) {
        keys->usages = esk_usage_registry_create();
    }
    return esk_key_create(about,
                          esk_usage_find(keys->usages, about->id, about->produce_bytes_per_sec,
                                         about->consume_bytes_per_sec));
}

static void count_owner(struct esk_keys *keys, uint64_t owner, bool adds) {
    if (!esk_owner_is_keyless(owner)) {
        return;
    }
    uint32_t *count = esk_u64_map_get(&keys->owners_in_keyless_range, owner);
    if (count == nullptr) {
        count = esk_alloc_zeroed(1, sizeof *count);
        esk_u64_map_put(&keys->owners_in_keyless_range, owner, count);
    }
    *count = adds ? *count + 1 : *count - 1;
    if (*count == 0) {
        free(esk_u64_map_remove(&keys->owners_in_keyless_range, owner));
    }
}

/* Updates `shares_name` of all keys with the name of `first`, which has the old value. A key and
 * its replacement have one owner, and count as one user. */
static void mark_namesakes(struct esk_key *first) {
    struct esk_key *key = next_namesake(first);
    while (key != first && key->about.owner == first->about.owner) {
        key = next_namesake(key);
    }
    bool is_shared = key != first;
    for (key = first; key->shares_name != is_shared; key = next_namesake(key)) {
        key->shares_name = is_shared;
    }
}

static void enter_key(struct esk_keys *keys, struct esk_key *key) {
    struct esk_key *namesake = esk_map_get(&keys->by_name, key->about.name);
    if (namesake != nullptr) {
        esk_list_append(&namesake->same_name_link, &key->same_name_link);
        key->shares_name = atomic_load(&namesake->shares_name);
        mark_namesakes(key);
    } else {
        esk_map_put(&keys->by_name, key->about.name, key);
    }
    esk_u64_map_put(&keys->by_id, key->about.id, key);
    esk_u64_map_put(&keys->by_hash, hash_prefix(key->about.hash), key);
    keys->admins += key->admin;
    count_owner(keys, key->about.owner, true);
}

static void withdraw_key(struct esk_keys *keys, struct esk_key *key) {
    struct esk_key *namesake = next_namesake(key);
    esk_list_remove(&key->same_name_link);
    esk_map_remove(&keys->by_name, key->about.name);
    if (namesake != key) {
        esk_map_put(&keys->by_name, namesake->about.name, namesake);
        mark_namesakes(namesake);
    }
    esk_u64_map_remove(&keys->by_id, key->about.id);
    esk_u64_map_remove(&keys->by_hash, hash_prefix(key->about.hash));
    keys->admins -= key->admin;
    count_owner(keys, key->about.owner, false);
    esk_key_revoke(key);
    esk_key_release(key);
}

static enum esk_err apply_edited(struct esk_keys *keys,
                                 const struct esk_catalogue_key_edited *edited,
                                 struct esk_error *error) {
    struct esk_key *key = esk_keys_find(keys, edited->key_id);
    if (key == nullptr) {
        return fail_inconsistent(error, "the key to edit does not exist", edited->key_id);
    }
    struct esk_grant grants[ESK_KEY_GRANTS_MAX];
    struct esk_key_description description = key->about;
    description.produce_bytes_per_sec = edited->produce_bytes_per_sec;
    description.consume_bytes_per_sec = edited->consume_bytes_per_sec;
    if (!read_grants(edited->grants, grants, &description) ||
        !read_verifiers(edited->verifiers, &description)) {
        return fail_inconsistent(error, "no valid grants or verifiers", edited->key_id);
    }
    esk_usage_set_rates(key->usage, edited->produce_bytes_per_sec, edited->consume_bytes_per_sec);
    if (esk_key_can_update(key, &description)) {
        esk_key_update(key, &description);
    } else {
        struct esk_key *successor = make_key(keys, &description);
        withdraw_key(keys, key);
        enter_key(keys, successor);
    }
    return ESK_OK;
}

static enum esk_err apply_created(struct esk_keys *keys,
                                  const struct esk_catalogue_key_created *created,
                                  int64_t expires_ms, bool inherits_names,
                                  struct esk_error *error) {
    uint64_t id = created->key_id;
    if (esk_u64_map_remove(&keys->unconfirmed, id) != nullptr) {
        const struct esk_catalogue_key_edited edited = {
            .key_id = id,
            .produce_bytes_per_sec = created->produce_bytes_per_sec,
            .consume_bytes_per_sec = created->consume_bytes_per_sec,
            .grants = created->grants,
            .verifiers = created->verifiers,
        };
        return apply_edited(keys, &edited, error);
    }
    if (id == 0 || created->owner == 0 || esk_keys_find(keys, id) != nullptr) {
        return fail_inconsistent(error, "the id is missing or already in use", id);
    }
    if (created->hash.size != ESK_SECRET_HASH_BYTES ||
        esk_keys_hash_taken(keys, created->hash.data)) {
        return fail_inconsistent(error, "the hash is missing or already in use", id);
    }
    if (esk_id_check(created->name, "name", nullptr) != ESK_OK) {
        return fail_inconsistent(error, "the key name is invalid", id);
    }
    struct esk_grant grants[ESK_KEY_GRANTS_MAX];
    struct esk_key_description description = {
        .id = id,
        .owner = created->owner,
        .replaces = created->replaces,
        .created_ms = created->created_ms,
        .expires_ms = expires_ms,
        .produce_bytes_per_sec = created->produce_bytes_per_sec,
        .consume_bytes_per_sec = created->consume_bytes_per_sec,
        .name = created->name,
    };
    memcpy(description.hash, created->hash.data, ESK_SECRET_HASH_BYTES);
    if (!read_grants(created->grants, grants, &description) ||
        !read_verifiers(created->verifiers, &description)) {
        return fail_inconsistent(error, "no valid grants or verifiers", id);
    }
    struct esk_buffer former_names = {0};
    if (inherits_names) {
        esk_former_names_inherit(keys, created);
    }
    esk_former_names_take(keys, created, &former_names);
    description.former_names = esk_buffer_slice(&former_names);
    enter_key(keys, make_key(keys, &description));
    esk_buffer_fini(&former_names);
    return ESK_OK;
}

static enum esk_err apply_expiring(struct esk_keys *keys,
                                   const struct esk_catalogue_expiring_key_created *entry,
                                   bool inherits_names, struct esk_error *error) {
    struct esk_catalogue_change inner;
    if (esk_catalogue_decode(entry->key, &inner, error) != ESK_OK ||
        inner.kind != ESK_CATALOGUE_KEY_CREATED) {
        return fail_inconsistent(error, "it sets the expiry of an unknown key", 0);
    }
    return apply_created(keys, &inner.key_created, entry->expires_ms, inherits_names, error);
}

static enum esk_err apply_used(struct esk_keys *keys, struct esk_slice uses,
                               struct esk_error *error) {
    for (struct esk_reader reader = esk_reader(uses); esk_reader_left(&reader) > 0;) {
        uint64_t id = esk_read_u64(&reader), used_ms = esk_read_u64(&reader);
        struct esk_key *key = esk_keys_find(keys, id);
        if (reader.failed || key == nullptr || used_ms > INT64_MAX) {
            return fail_inconsistent(error, "it records an invalid use of a key", id);
        }
        key->about.used_ms = (int64_t)used_ms;
    }
    return ESK_OK;
}

static enum esk_err apply_revoked(struct esk_keys *keys, uint64_t id, struct esk_error *error) {
    struct esk_key *key = esk_keys_find(keys, id);
    if (key == nullptr) {
        return fail_inconsistent(error, "the key to revoke does not exist", id);
    }
    withdraw_key(keys, key);
    return ESK_OK;
}

enum esk_err esk_keys_apply(struct esk_keys *keys, const struct esk_catalogue_change *change,
                            bool inherits_names, struct esk_error *error) {
    switch (change->kind) {
    case ESK_CATALOGUE_KEY_FORMER_NAMES:
        esk_former_names_stage(keys, change->key_former_names.key_id,
                               change->key_former_names.names);
        return ESK_OK;
    case ESK_CATALOGUE_KEY_CREATED:
        return apply_created(keys, &change->key_created, 0, inherits_names, error);
    case ESK_CATALOGUE_EXPIRING_KEY_CREATED:
        return apply_expiring(keys, &change->expiring_key_created, inherits_names, error);
    case ESK_CATALOGUE_KEY_EDITED:
        return apply_edited(keys, &change->key_edited, error);
    case ESK_CATALOGUE_KEYS_USED:
        return apply_used(keys, change->keys_used.uses, error);
    case ESK_CATALOGUE_KEY_REVOKED:
        return apply_revoked(keys, change->key_revoked.key_id, error);
    case ESK_CATALOGUE_NOT_OF_KEYS:
        break;
    }
    eski_kind_misrouted(change);
}

void esk_keys_install_snapshot_begin(struct esk_keys *keys) {
    size_t position = 0;
    uint64_t id;
    void *key;
    while (esk_u64_map_next(&keys->by_id, &position, &id, &key)) {
        esk_u64_map_put(&keys->unconfirmed, id, key);
    }
}

void esk_keys_install_snapshot_end(struct esk_keys *keys) {
    size_t position = 0;
    void *key;
    while (esk_u64_map_next(&keys->unconfirmed, &position, nullptr, &key)) {
        withdraw_key(keys, key);
    }
    esk_u64_map_fini(&keys->unconfirmed);
    esk_u64_map_init(&keys->unconfirmed);
    esk_former_names_drop_staged(keys);
}

void esk_keys_snapshot(const struct esk_keys *keys,
                       void (*emit)(void *context, struct esk_slice payload), void *context) {
    size_t count;
    const struct esk_key **sorted = esk_keys_sorted(keys, &count);
    struct esk_buffer grants;
    struct esk_buffer payload;
    esk_buffer_init(&grants);
    esk_buffer_init(&payload);
    for (size_t i = 0; i < count; i++) {
        grants.size = 0;
        payload.size = 0;
        const struct esk_catalogue_change change =
            esk_keys_create_change(&sorted[i]->about, &grants);
        esk_catalogue_encode(&payload, &change);
        emit(context, esk_buffer_slice(&payload));
        if (sorted[i]->about.used_ms != 0) {
            uint8_t use[2 * sizeof(uint64_t)];
            esk_store_u64(use, sorted[i]->about.id);
            esk_store_u64(use + sizeof(uint64_t), (uint64_t)sorted[i]->about.used_ms);
            const struct esk_catalogue_change used = {.kind = ESK_CATALOGUE_KEYS_USED,
                                                      .keys_used = {esk_slice(use, sizeof use)}};
            payload.size = 0;
            esk_catalogue_encode(&payload, &used);
            emit(context, esk_buffer_slice(&payload));
        }
    }
    esk_buffer_fini(&grants);
    esk_buffer_fini(&payload);
    free(sorted);
}
