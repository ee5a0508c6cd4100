/* SPDX-License-Identifier: Apache-2.0 */
/* The index of ACLs. Each user or group of users has one name index for each resource type. A name
 * index finds the ACLs for a name with one lookup for the literal name, and one for each length
 * that its prefixes have. ACLs of other principal types are stored, but are in no index.
 * Clients repeat their requests, so recent decisions are cached until the ACLs change. */
#include "security/acl_table.h"

#include "base/assert.h"
#include "base/counted_by.h"
#include "base/map.h"
#include "identity/user_groups.h"
#include "security/removed_users.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdcountof.h>
#include <stdlib.h>

#define INDEXED_TYPES 5
#define CACHED_DECISIONS_MAX 4096
/* A full cache is emptied after this many misses, so that a long list does not keep refilling it.
 */
#define FULL_MISSES_MAX (16 * CACHED_DECISIONS_MAX)
#define CACHE_KEY_BYTES_MAX 256 /* A decision with longer names is not cached. */

enum place { IN_USER, IN_RESERVED, IN_ANYBODY, PLACE_COUNT };

struct stored_acl {
    struct esk_acl acl; /* Points into `encoded`. */
    struct esk_acl_network network;
    atomic_uint references;     /* One for the table, and one for each snapshot. */
    size_t places[PLACE_COUNT]; /* The positions in its buckets. */
    uint8_t encoded[];
};

/* The ACLs of one resource pattern. */
struct bucket {
    size_t count;
    struct stored_acl *acls[] ESK_COUNTED_BY(count);
};

struct prefix_size {
    size_t size;
    size_t acl_count;
};

struct name_index {
    struct esk_map literal; /* Maps a name to its bucket, like `prefixed`. */
    struct esk_map prefixed;
    struct esk_buffer prefix_sizes; /* An array of struct prefix_size. */
};

struct user {
    size_t acl_count, allow_count;
    bool is_removed; /* See removed_users.h. */
    struct name_index indexes[INDEXED_TYPES];
};

struct contents {
    struct esk_map all;    /* Maps an ACL's stored form to its struct stored_acl. */
    struct esk_map users;  /* Maps a name without "User:" to its struct user. */
    struct esk_map groups; /* The same for a name without "Group:". */
    struct user reserved;  /* The ACLs that give a name, or all names, to some user. */
    struct user anybody;   /* All ACLs, once esk_acl_table_is_open has needed them. */
    bool has_anybody;
    struct esk_map removed_super_users; /* A set of names; see removed_users.h. */
};

struct esk_acl_table {
    pthread_mutex_t lock; /* Held to change `contents`, and to read it from any thread. */
    struct contents contents;
    /* Maps the arguments of esk_acl_table_match to the deciding ACL, or to `no_acl`. It is read and
     * changed under the lock. */
    struct esk_map decisions;
    unsigned full_misses;
    atomic_size_t count;
    atomic_uint_fast64_t version;
    bool has_groups, is_open_by_default;
    struct esk_acl_snapshot *snapshot; /* nullptr until it is needed. */
};

/* --- Name indexes --- */

/* Returns the position of a resource type in struct user, or INDEXED_TYPES if it has no index. */
static size_t position_of(enum esk_acl_resource resource) {
    if (resource >= ESK_RESOURCE_TOPIC && resource <= ESK_RESOURCE_TRANSACTIONAL_ID) {
        return resource - ESK_RESOURCE_TOPIC;
    }
    return resource == ESK_RESOURCE_SUBJECT ? INDEXED_TYPES - 1 : INDEXED_TYPES;
}

static void count_prefix(struct name_index *index, size_t size, bool adds) {
    struct prefix_size *sizes = (void *)index->prefix_sizes.data;
    size_t count = index->prefix_sizes.size / sizeof *sizes;
    size_t at = 0;
    while (at < count && sizes[at].size != size) {
        at++;
    }
    if (at == count) {
        ESK_ASSERT(adds);
        esk_buffer_append(&index->prefix_sizes, &(struct prefix_size){size, 1}, sizeof *sizes);
    } else if (adds) {
        sizes[at].acl_count++;
    } else if (--sizes[at].acl_count == 0) {
        sizes[at] = sizes[count - 1];
        index->prefix_sizes.size -= sizeof *sizes;
    }
}

static void update_user(struct user *user, enum place place, struct stored_acl *stored, bool adds) {
    const struct esk_acl *acl = &stored->acl;
    struct name_index *index = &user->indexes[position_of(acl->resource)];
    struct esk_map *map = acl->pattern == ESK_PATTERN_LITERAL ? &index->literal : &index->prefixed;
    struct bucket *bucket = esk_map_get(map, acl->name);
    size_t count = bucket != nullptr ? bucket->count : 0;
    if (acl->pattern == ESK_PATTERN_PREFIXED) {
        count_prefix(index, acl->name.size, adds);
    }
    user->acl_count = adds ? user->acl_count + 1 : user->acl_count - 1;
    if (acl->permission == ESK_ACL_ALLOW) {
        user->allow_count = adds ? user->allow_count + 1 : user->allow_count - 1;
        user->is_removed &= user->allow_count > 0;
    }
    if (adds) {
        bucket = esk_realloc(bucket, sizeof *bucket + (count + 1) * sizeof(struct stored_acl *));
        bucket->count = count + 1;
        bucket->acls[count] = stored;
        stored->places[place] = count;
        esk_map_put(map, acl->name, bucket);
        return;
    }
    ESK_ASSERT(bucket != nullptr);
    size_t at = stored->places[place];
    bucket->acls[at] = bucket->acls[count - 1];
    bucket->acls[at]->places[place] = at;
    if (--bucket->count == 0) {
        free(esk_map_remove(map, acl->name));
    }
}

static void free_values(struct esk_map *map) {
    void *value;
    for (size_t position = 0; esk_map_next(map, &position, nullptr, &value);) {
        free(value);
    }
    esk_map_fini(map);
}

static void fini_user(struct user *user) {
    for (size_t type = 0; type < INDEXED_TYPES; type++) {
        free_values(&user->indexes[type].literal);
        free_values(&user->indexes[type].prefixed);
        esk_buffer_fini(&user->indexes[type].prefix_sizes);
    }
}

static bool reserves_name(const struct esk_acl *acl) {
    return acl->permission == ESK_ACL_ALLOW &&
           ((acl->resource == ESK_RESOURCE_GROUP && esk_acl_has_operation(acl, ESK_ACL_READ)) ||
            (acl->resource == ESK_RESOURCE_TRANSACTIONAL_ID &&
             esk_acl_has_operation(acl, ESK_ACL_WRITE)));
}

/* Removes the type from a principal. Returns false if it has another type, or no name. */
static bool take_type(struct esk_slice *principal, const char *type) {
    const size_t size = strlen(type);
    if (principal->size <= size || memcmp(principal->data, type, size) != 0) {
        return false;
    }
    *principal = esk_slice(principal->data + size, principal->size - size);
    return true;
}

static void update_anybody(struct contents *contents, struct stored_acl *stored, bool adds) {
    if (contents->has_anybody && position_of(stored->acl.resource) != INDEXED_TYPES) {
        update_user(&contents->anybody, IN_ANYBODY, stored, adds);
    }
}

static void update_indexes(struct contents *contents, struct stored_acl *stored, bool adds) {
    update_anybody(contents, stored, adds);
    struct esk_slice name = stored->acl.principal;
    struct esk_map *users = take_type(&name, ESK_USER_PREFIX)         ? &contents->users
                            : take_type(&name, ESK_USER_GROUP_PREFIX) ? &contents->groups
                                                                      : nullptr;
    if (position_of(stored->acl.resource) == INDEXED_TYPES || users == nullptr) {
        return;
    }
    struct user *user = esk_map_get(users, name);
    if (user == nullptr) {
        user = esk_alloc_zeroed(1, sizeof *user);
        esk_map_put(users, name, user);
    }
    update_user(user, IN_USER, stored, adds);
    if (user->acl_count == 0) {
        fini_user(user);
        free(esk_map_remove(users, name));
    }
    if (reserves_name(&stored->acl)) {
        update_user(&contents->reserved, IN_RESERVED, stored, adds);
    }
}

/* --- Changing and listing a table --- */

static void release_acl(struct stored_acl *stored) {
    if (stored != nullptr && atomic_fetch_sub(&stored->references, 1) == 1) {
        free(stored);
    }
}

struct esk_acl_snapshot *esk_acl_table_snapshot(struct esk_acl_table *table) {
    if (table->snapshot == nullptr) {
        struct esk_acl_snapshot *made = esk_alloc_zeroed(
            1, sizeof *made + table->contents.all.count * sizeof(struct esk_acl *));
        made->count = table->contents.all.count;
        void *value;
        for (size_t at = 0, i = 0; esk_map_next(&table->contents.all, &at, nullptr, &value); i++) {
            struct stored_acl *stored = value;
            atomic_fetch_add(&stored->references, 1);
            made->acls[i] = &stored->acl;
        }
        made->references = 1;
        table->snapshot = made;
    }
    atomic_fetch_add(&table->snapshot->references, 1);
    return table->snapshot;
}

void esk_acl_snapshot_release(struct esk_acl_snapshot *snapshot) {
    if (snapshot != nullptr && atomic_fetch_sub(&snapshot->references, 1) == 1) {
        for (size_t i = 0; i < snapshot->count; i++) {
            release_acl((struct stored_acl *)(uintptr_t)snapshot->acls[i]);
        }
        free(snapshot);
    }
}

struct esk_acl_table *esk_acl_table_create(void) {
    struct esk_acl_table *table = esk_alloc_zeroed(1, sizeof *table);
    pthread_mutex_init(&table->lock, nullptr);
    return table;
}

void esk_acl_table_destroy(struct esk_acl_table *table) {
    if (table == nullptr) {
        return;
    }
    void *user;
    for (size_t position = 0; esk_map_next(&table->contents.groups, &position, nullptr, &user);) {
        fini_user(user);
    }
    free_values(&table->contents.groups);
    for (size_t position = 0; esk_map_next(&table->contents.users, &position, nullptr, &user);) {
        fini_user(user);
    }
    fini_user(&table->contents.reserved);
    fini_user(&table->contents.anybody);
    free_values(&table->contents.users);
    void *stored;
    for (size_t position = 0; esk_map_next(&table->contents.all, &position, nullptr, &stored);) {
        release_acl(stored);
    }
    esk_map_fini(&table->contents.all);
    esk_map_fini(&table->contents.removed_super_users);
    esk_acl_snapshot_release(table->snapshot);
    esk_map_fini(&table->decisions);
    pthread_mutex_destroy(&table->lock);
    free(table);
}

/* Ends a change of the contents, for which the caller has taken the lock. The cached decisions and
 * the snapshot are dropped, because they describe the old contents. */
static void publish_and_unlock(struct esk_acl_table *table) {
    esk_map_fini(&table->decisions);
    atomic_store(&table->count, table->contents.all.count);
    atomic_fetch_add(&table->version, 1);
    pthread_mutex_unlock(&table->lock);
    esk_acl_snapshot_release(table->snapshot);
    table->snapshot = nullptr;
}

void esk_acl_table_add(struct esk_acl_table *table, const struct esk_acl *acl) {
    struct esk_buffer key = {0};
    esk_acl_encode(acl, &key);
    if (esk_map_get(&table->contents.all, esk_buffer_slice(&key)) == nullptr) {
        struct stored_acl *stored = esk_alloc(sizeof *stored + key.size);
        atomic_init(&stored->references, 1);
        memcpy(stored->encoded, key.data, key.size);
        struct esk_reader reader = esk_reader(esk_slice(stored->encoded, key.size));
        bool is_valid = esk_acl_decode(&reader, &stored->acl);
        ESK_ASSERT(is_valid);
        stored->network = esk_acl_network_parse(acl->host);
        pthread_mutex_lock(&table->lock);
        esk_map_put(&table->contents.all, esk_buffer_slice(&key), stored);
        const bool adds = true;
        update_indexes(&table->contents, stored, adds);
        publish_and_unlock(table);
    }
    esk_buffer_fini(&key);
}

void esk_acl_table_remove(struct esk_acl_table *table, const struct esk_acl *acl) {
    struct esk_buffer key = {0};
    esk_acl_encode(acl, &key);
    pthread_mutex_lock(&table->lock);
    struct stored_acl *stored = esk_map_remove(&table->contents.all, esk_buffer_slice(&key));
    if (stored != nullptr) {
        const bool adds = false;
        update_indexes(&table->contents, stored, adds);
    }
    publish_and_unlock(table);
    release_acl(stored);
    esk_buffer_fini(&key);
}

void esk_acl_table_replace(struct esk_acl_table *table, struct esk_acl_table **source) {
    pthread_mutex_lock(&table->lock);
    const struct contents old = table->contents;
    table->contents = (*source)->contents;
    publish_and_unlock(table);
    (*source)->contents = old;
    esk_acl_table_destroy(*source);
    *source = nullptr;
}

bool esk_acl_table_has(const struct esk_acl_table *table, const struct esk_acl *acl) {
    struct esk_buffer key = {0};
    esk_acl_encode(acl, &key);
    bool has = esk_map_get(&table->contents.all, esk_buffer_slice(&key)) != nullptr;
    esk_buffer_fini(&key);
    return has;
}

const struct esk_acl *esk_acl_table_next(const struct esk_acl_table *table, size_t *position) {
    void *stored;
    return esk_map_next(&table->contents.all, position, nullptr, &stored)
               ? &((const struct stored_acl *)stored)->acl
               : nullptr;
}

size_t esk_acl_table_count(const struct esk_acl_table *table) {
    return table != nullptr ? atomic_load(&table->count) : 0;
}

uint64_t esk_acl_table_version(const struct esk_acl_table *table) {
    return table != nullptr ? atomic_load(&table->version) : 0;
}

/* --- Removed users --- */

bool esk_acl_table_allows_user(const struct esk_acl_table *table, struct esk_slice name) {
    const struct user *user = esk_map_get(&table->contents.users, name);
    return user != nullptr && user->allow_count > 0;
}

void esk_acl_table_mark_removed_user(struct esk_acl_table *table, struct esk_slice name) {
    struct user *user = esk_map_get(&table->contents.users, name);
    if (user != nullptr) {
        user->is_removed = user->allow_count > 0;
    }
}

bool esk_acl_table_is_user_removed(const struct esk_acl_table *table, struct esk_slice name) {
    const struct user *user = esk_map_get(&table->contents.users, name);
    return user != nullptr && user->is_removed;
}

void esk_acl_table_list_removed_users(const struct esk_acl_table *table, struct esk_buffer *names) {
    struct esk_slice name;
    void *user;
    for (size_t position = 0; esk_map_next(&table->contents.users, &position, &name, &user);) {
        if (((const struct user *)user)->is_removed) {
            esk_buffer_append(names, &name, sizeof name);
        }
    }
}

void esk_acl_table_mark_removed_super_user(struct esk_acl_table *table, struct esk_slice name) {
    esk_map_put(&table->contents.removed_super_users, name, table);
}

bool esk_acl_table_is_super_user_removed(const struct esk_acl_table *table, struct esk_slice name) {
    return esk_map_get(&table->contents.removed_super_users, name) != nullptr;
}

void esk_acl_table_list_removed_super_users(const struct esk_acl_table *table,
                                            struct esk_buffer *names) {
    struct esk_slice name;
    void *value;
    for (size_t at = 0; esk_map_next(&table->contents.removed_super_users, &at, &name, &value);) {
        esk_buffer_append(names, &name, sizeof name);
    }
}

/* --- Matching --- */

static const struct esk_acl no_acl; /* Stands in the cache for a search that found no ACL. */

struct search {
    const struct esk_acl_client *client; /* nullptr matches every ACL. */
    enum esk_acl_operation operation;
    bool skips_allows;
    bool (*visit)(void *context, const struct esk_acl *acl);
    void *context;
    bool is_over;
};

static bool is_match(const struct search *search, const struct stored_acl *stored) {
    static const uint8_t unknown[ESK_CLIENT_ADDRESS_BYTES];
    if (search->client == nullptr) {
        return true;
    }
    bool is_allow = stored->acl.permission == ESK_ACL_ALLOW;
    if ((is_allow && search->skips_allows) ||
        !esk_acl_has_operation(&stored->acl, search->operation)) {
        return false;
    }
    if (memcmp(search->client->address, unknown, sizeof unknown) == 0) {
        return stored->network.is_valid && (!is_allow || stored->network.prefix_bits == 0);
    }
    return esk_acl_network_contains(&stored->network, search->client->address);
}

static void search_bucket(struct search *search, const struct bucket *bucket) {
    for (size_t i = 0; bucket != nullptr && i < bucket->count && !search->is_over; i++) {
        search->is_over = is_match(search, bucket->acls[i]) &&
                          !search->visit(search->context, &bucket->acls[i]->acl);
    }
}

/* Visits the matching ACLs that apply to *name, or those for all names if `name` is nullptr. */
static void search_user(struct search *search, const struct user *user,
                        enum esk_acl_resource resource, const struct esk_slice *name) {
    if (user == nullptr || position_of(resource) == INDEXED_TYPES) {
        return;
    }
    const struct name_index *index = &user->indexes[position_of(resource)];
    if (name == nullptr) {
        void *bucket;
        for (size_t at = 0;
             !search->is_over && esk_map_next(&index->literal, &at, nullptr, &bucket);) {
            search_bucket(search, bucket);
        }
        for (size_t at = 0;
             !search->is_over && esk_map_next(&index->prefixed, &at, nullptr, &bucket);) {
            search_bucket(search, bucket);
        }
        return;
    }
    if (name->size > 0) {
        search_bucket(search, esk_map_get(&index->literal, *name));
    }
    const struct prefix_size *sizes = (const void *)index->prefix_sizes.data;
    for (size_t i = 0; i < index->prefix_sizes.size / sizeof *sizes; i++) {
        if (sizes[i].size <= name->size) {
            search_bucket(search,
                          esk_map_get(&index->prefixed, esk_slice(name->data, sizes[i].size)));
        }
    }
    search_bucket(search, esk_map_get(&index->literal, esk_slice_text("*")));
}

static void search_client(struct search *search, const struct contents *contents,
                          enum esk_acl_resource resource, const struct esk_slice *name) {
    const struct esk_acl_client *client = search->client;
    search->skips_allows = true;
    for (struct esk_slice rest = client->former_names, former;
         esk_former_name_next(&rest, &former);) {
        search_user(search, esk_map_get(&contents->users, former), resource, name);
    }
    search->skips_allows = client->is_name_ambiguous;
    search_user(search, esk_map_get(&contents->users, client->name), resource, name);
    search->skips_allows = false;
    if (client->key_id.size > 0) {
        search_user(search, esk_map_get(&contents->users, client->key_id), resource, name);
    }
    search_user(search, esk_map_get(&contents->users, esk_slice_text("*")), resource, name);
    for (struct esk_slice groups = client->groups, group;
         contents->groups.count > 0 && esk_user_groups_next(&groups, &group);) {
        search_user(search, esk_map_get(&contents->groups, group), resource, name);
    }
}

/* Keeps the first ALLOW until a DENY ends the search. */
static bool keep_deciding(void *context, const struct esk_acl *acl) {
    const struct esk_acl **deciding = context;
    if (*deciding == nullptr || acl->permission == ESK_ACL_DENY) {
        *deciding = acl;
    }
    return acl->permission != ESK_ACL_DENY;
}

static bool keep_first(void *context, const struct esk_acl *acl) {
    *(const struct esk_acl **)context = acl;
    return false;
}

static bool keep_first_of_user(void *context, const struct esk_acl *acl) {
    struct esk_slice principal = acl->principal;
    return !take_type(&principal, ESK_USER_PREFIX) || keep_first(context, acl);
}

/* Reports the deciding ACL, and then releases the lock that keeps that ACL valid. */
static enum esk_acl_permission end_search(struct esk_acl_table *table,
                                          const struct esk_acl *deciding, struct esk_buffer *rule) {
    enum esk_acl_permission permission = deciding != nullptr ? deciding->permission : 0;
    if (deciding != nullptr && rule != nullptr) {
        esk_acl_encode(deciding, rule);
    }
    pthread_mutex_unlock(&table->lock);
    return permission;
}

/* Writes everything that a decision depends on into `key`. Returns the size of the key, or 0 if it
 * does not fit. */
static size_t make_cache_key(uint8_t key[CACHE_KEY_BYTES_MAX], const struct search *search,
                             enum esk_acl_resource resource, struct esk_slice name) {
    const struct esk_acl_client *client = search->client;
    const uint8_t head[] = {(uint8_t)search->operation,   (uint8_t)resource,
                            client->is_name_ambiguous,    (uint8_t)client->name.size,
                            (uint8_t)client->key_id.size, (uint8_t)client->groups.size};
    const struct esk_slice parts[] = {esk_slice(head, sizeof head),
                                      esk_slice(client->address, ESK_CLIENT_ADDRESS_BYTES),
                                      client->name,
                                      client->key_id,
                                      client->groups,
                                      name};
    size_t size = 0;
    for (size_t i = 0; i < countof(parts); i++) {
        if (parts[i].size > CACHE_KEY_BYTES_MAX - size) {
            return 0;
        }
        if (parts[i].size > 0) {
            memcpy(key + size, parts[i].data, parts[i].size);
            size += parts[i].size;
        }
    }
    return size;
}

enum esk_acl_permission esk_acl_table_match(struct esk_acl_table *table,
                                            const struct esk_acl_client *client,
                                            enum esk_acl_operation operation,
                                            enum esk_acl_resource resource, struct esk_slice name,
                                            struct esk_buffer *rule) {
    if (esk_acl_table_count(table) == 0) {
        return 0;
    }
    const struct esk_acl *deciding = nullptr;
    struct search search = {client, operation, .visit = keep_deciding, .context = &deciding};
    uint8_t bytes[CACHE_KEY_BYTES_MAX];
    const struct esk_slice key = esk_slice(bytes, make_cache_key(bytes, &search, resource, name));
    pthread_mutex_lock(&table->lock);
    const struct esk_acl *cached = key.size > 0 ? esk_map_get(&table->decisions, key) : nullptr;
    if (cached != nullptr) {
        return end_search(table, cached != &no_acl ? cached : nullptr, rule);
    }
    search_client(&search, &table->contents, resource, &name);
    if (table->decisions.count == CACHED_DECISIONS_MAX &&
        ++table->full_misses % FULL_MISSES_MAX == 0) {
        esk_map_fini(&table->decisions);
    }
    if (key.size > 0 && table->decisions.count < CACHED_DECISIONS_MAX) {
        esk_map_put(&table->decisions, key,
                    (void *)(uintptr_t)(deciding != nullptr ? deciding : &no_acl));
    }
    return end_search(table, deciding, rule);
}

void esk_acl_table_each_match(struct esk_acl_table *table, const struct esk_acl_client *client,
                              enum esk_acl_operation operation, enum esk_acl_resource resource,
                              bool (*visit)(void *context, const struct esk_acl *acl),
                              void *context) {
    if (esk_acl_table_count(table) > 0) {
        struct search search = {client, operation, .visit = visit, .context = context};
        pthread_mutex_lock(&table->lock);
        search_client(&search, &table->contents, resource, nullptr);
        pthread_mutex_unlock(&table->lock);
    }
}

void esk_acl_table_enable_groups(struct esk_acl_table *table) {
    table->has_groups = true;
}

static bool find_given(struct esk_acl_table *table, enum esk_acl_resource resource,
                       struct esk_slice name, bool counts_wildcard, struct esk_buffer *rule) {
    if (esk_acl_table_count(table) == 0) {
        return false;
    }
    const struct esk_acl *deciding = nullptr;
    struct search search = {.visit = table->has_groups ? keep_first : keep_first_of_user,
                            .context = &deciding};
    pthread_mutex_lock(&table->lock);
    search_user(&search, &table->contents.reserved, resource, &name);
    /* A search visits the wildcard last. */
    if (deciding != nullptr && !counts_wildcard && esk_acl_is_wildcard(deciding)) {
        deciding = nullptr;
    }
    return end_search(table, deciding, rule) == ESK_ACL_ALLOW;
}

bool esk_acl_table_is_reserved(struct esk_acl_table *table, enum esk_acl_resource resource,
                               struct esk_slice name, struct esk_buffer *rule) {
    return find_given(table, resource, name, false, rule);
}

bool esk_acl_table_allows_somebody(struct esk_acl_table *table, enum esk_acl_resource resource,
                                   struct esk_slice name) {
    return find_given(table, resource, name, true, nullptr);
}

void esk_acl_table_open_by_default(struct esk_acl_table *table) {
    table->is_open_by_default = true;
}

bool esk_acl_table_is_open(struct esk_acl_table *table, enum esk_acl_resource resource,
                           struct esk_slice name) {
    if (table == nullptr || !table->is_open_by_default || position_of(resource) == INDEXED_TYPES) {
        return false;
    }
    struct contents *contents = &table->contents;
    const struct esk_acl *found = nullptr;
    struct search search = {.visit = keep_first, .context = &found};
    pthread_mutex_lock(&table->lock);
    if (!contents->has_anybody) {
        void *stored;
        contents->has_anybody = true;
        for (size_t at = 0; esk_map_next(&contents->all, &at, nullptr, &stored);) {
            update_anybody(contents, stored, true);
        }
    }
    search_user(&search, &contents->anybody, resource, &name);
    return end_search(table, found, nullptr) == 0;
}
