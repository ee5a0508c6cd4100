/* SPDX-License-Identifier: Apache-2.0 */
/* Derives and snapshots the names of removed keys; see removed_names.h. A mark counts only while no
 * key has the name, so the creation of a key need not clear it. */
#include "catalogue/access/removed_names.h"

#include "security/principal.h"
#include "security/removed_users.h"

#include <stdlib.h>

enum esk_err esk_removed_names_apply(struct esk_keys *keys, struct esk_acls *acls,
                                     const struct esk_catalogue_change *change, bool inherits_names,
                                     struct esk_error *error) {
    struct esk_acl_table *table = acls->incoming != nullptr ? acls->incoming : acls->table;
    const struct esk_catalogue_key_former_names *marks = &change->key_former_names;
    if (change->kind == ESK_CATALOGUE_KEY_FORMER_NAMES &&
        (marks->key_id == 0 || marks->key_id == ESK_REMOVED_SUPER_USERS)) {
        for (struct esk_slice rest = marks->names, name; esk_former_name_next(&rest, &name);) {
            if (marks->key_id == 0) {
                esk_acl_table_mark_removed_user(table, name);
            } else {
                esk_acl_table_mark_removed_super_user(table, name);
            }
        }
        return ESK_OK;
    }
    const struct esk_key *revoked = change->kind == ESK_CATALOGUE_KEY_REVOKED
                                        ? esk_keys_find(keys, change->key_revoked.key_id)
                                        : nullptr;
    if (revoked != nullptr && esk_list_empty(&revoked->same_name_link)) {
        esk_acl_table_mark_removed_user(table, revoked->about.name);
    }
    return esk_keys_apply(keys, change, inherits_names, error);
}

static int compare_names(const void *a, const void *b) {
    return esk_slice_compare(*(const struct esk_slice *)a, *(const struct esk_slice *)b);
}

/* Sorts and empties `list`, which is an array of struct esk_slice. */
static void emit_marks(uint64_t key_id, struct esk_buffer *list,
                       void (*emit)(void *context, struct esk_slice payload), void *context) {
    struct esk_buffer names = {0}, payload = {0};
    struct esk_slice *sorted = (void *)list->data;
    const size_t count = list->size / sizeof *sorted;
    if (count > 1) {
        qsort(sorted, count, sizeof *sorted, compare_names);
    }
    for (size_t i = 0; i < count; i++) {
        esk_buffer_append(&names, sorted[i].data, sorted[i].size);
        esk_buffer_u8(&names, 0);
        if (names.size >= ESK_ACL_ENTRY_BYTES || i == count - 1) {
            const struct esk_catalogue_change change = {
                .kind = ESK_CATALOGUE_KEY_FORMER_NAMES,
                .key_former_names = {key_id, esk_buffer_slice(&names)}};
            esk_catalogue_encode(&payload, &change);
            emit(context, esk_buffer_slice(&payload));
            names.size = payload.size = 0;
        }
    }
    list->size = 0;
    esk_buffer_fini(&names);
    esk_buffer_fini(&payload);
}

void esk_removed_names_snapshot(const struct esk_acls *acls,
                                void (*emit)(void *context, struct esk_slice payload),
                                void *context) {
    struct esk_buffer list = {0};
    esk_acl_table_list_removed_users(acls->table, &list);
    emit_marks(0, &list, emit, context);
    esk_acl_table_list_removed_super_users(acls->table, &list);
    emit_marks(ESK_REMOVED_SUPER_USERS, &list, emit, context);
    esk_buffer_fini(&list);
}
