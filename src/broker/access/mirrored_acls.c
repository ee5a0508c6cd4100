/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the ACLs for a mirror; see mirrored_acls.h. */
#include "broker/access/mirrored_acls.h"

#include "broker/core/broker_private.h"
#include "security/principal.h"

#include <stdlib.h>

/* One of the keys that a DENY for some id or former name applies to. */
struct alias {
    const struct esk_key *key;
    struct alias *next;
};

static void add_alias(struct esk_map *aliases, struct esk_slice name, const struct esk_key *key,
                      struct esk_arena *arena) {
    if (!esk_slice_equal(name, key->about.name)) {
        struct alias *alias = esk_arena_alloc(arena, sizeof *alias);
        *alias = (struct alias){key, esk_map_put(aliases, name, alias)};
    }
}

static struct esk_map list_aliases(const struct esk_keys *keys, struct esk_arena *arena) {
    struct esk_map aliases = {0};
    void *value;
    for (size_t at = 0; esk_u64_map_next(&keys->by_id, &at, nullptr, &value);) {
        const struct esk_key *key = value;
        char id[ESK_KEY_ID_BYTES];
        esk_key_id_format(key->about.id, id);
        add_alias(&aliases, esk_slice_text(id), key, arena);
        for (struct esk_slice rest = key->about.former_names, name;
             esk_former_name_next(&rest, &name);) {
            add_alias(&aliases, name, key, arena);
        }
    }
    return aliases;
}

static void repeat_denial(struct esk_buffer *rows, struct esk_acl acl, const struct esk_key *key,
                          struct esk_arena *arena) {
    char *principal = esk_text_format(ESK_USER_PREFIX "%.*s", (int)key->about.name.size,
                                      (const char *)key->about.name.data);
    acl.principal = esk_arena_copy(arena, esk_slice_text(principal));
    free(principal);
    esk_buffer_append(rows, &(struct esk_acl_row){.acl = acl}, sizeof(struct esk_acl_row));
}

struct esk_acl_rows esk_broker_acls_for_mirror(struct esk_broker_shard *shard,
                                               struct esk_acl_rows rows, struct esk_arena *arena) {
    const struct esk_keys *keys = &shard->catalogue.keys;
    const size_t skip = strlen(ESK_USER_PREFIX);
    struct esk_map aliases = list_aliases(keys, arena);
    struct esk_buffer added = {0};
    for (struct esk_acl_row *row = rows.items; row < rows.items + rows.count; row++) {
        const struct esk_slice principal = row->acl.principal;
        if (principal.size <= skip || memcmp(principal.data, ESK_USER_PREFIX, skip) != 0) {
            continue;
        }
        const struct esk_slice user = esk_slice(principal.data + skip, principal.size - skip);
        const struct esk_key *named = esk_map_get(&keys->by_name, user);
        if (row->acl.permission == ESK_ACL_DENY) {
            for (const struct alias *alias = esk_map_get(&aliases, user); alias;
                 alias = alias->next) {
                repeat_denial(&added, row->acl, alias->key, arena);
            }
        } else if (named != nullptr && atomic_load(&named->shares_name)) {
            row->key_id = named->about.id;
        }
    }
    if (added.size > 0) {
        size_t count = rows.count + added.size / sizeof *rows.items;
        struct esk_acl_row *all = esk_arena_alloc_array(arena, count, sizeof *all);
        memcpy(all, rows.items, rows.count * sizeof *all);
        memcpy(all + rows.count, added.data, added.size);
        rows = (struct esk_acl_rows){all, count};
    }
    esk_buffer_fini(&added);
    esk_map_fini(&aliases);
    return rows;
}
