/* SPDX-License-Identifier: Apache-2.0 */
/* Derives and snapshots the former names of API keys; see former_names.h. */
#include "catalogue/access/former_names.h"

#include "security/principal.h"

#include <stdlib.h>

static void add_name(struct esk_buffer *names, struct esk_slice name) {
    for (struct esk_slice rest = esk_buffer_slice(names), each;
         esk_former_name_next(&rest, &each);) {
        if (esk_slice_equal(each, name)) {
            return;
        }
    }
    esk_buffer_append(names, name.data, name.size);
    esk_buffer_u8(names, 0);
}

static void add_id(struct esk_buffer *names, uint64_t id) {
    char text[ESK_KEY_ID_BYTES];
    esk_key_id_format(id, text);
    add_name(names, esk_slice_text(text));
}

void esk_former_names_stage(struct esk_keys *keys, uint64_t key_id, struct esk_slice names) {
    esk_block_release(esk_u64_map_remove(&keys->staged_names, key_id));
    esk_u64_map_put(&keys->staged_names, key_id, esk_block_copy(names));
}

void esk_former_names_inherit(struct esk_keys *keys,
                              const struct esk_catalogue_key_created *created) {
    const struct esk_key *replaced = esk_keys_find(keys, created->replaces);
    if (replaced == nullptr || esk_u64_map_get(&keys->staged_names, created->key_id) != nullptr) {
        return;
    }
    struct esk_buffer names = {0};
    esk_buffer_append(&names, replaced->about.former_names.data, replaced->about.former_names.size);
    add_name(&names, replaced->about.name);
    esk_former_names_stage(keys, created->key_id, esk_buffer_slice(&names));
    esk_buffer_fini(&names);
}

void esk_former_names_take(struct esk_keys *keys, const struct esk_catalogue_key_created *created,
                           struct esk_buffer *names) {
    struct esk_block *staged = esk_u64_map_remove(&keys->staged_names, created->key_id);
    if (staged != nullptr) {
        esk_buffer_append(names, staged->data, staged->size);
        esk_block_release(staged);
    }
    if (created->replaces != 0) {
        add_id(names, created->owner);
        add_id(names, created->replaces);
    }
}

void esk_former_names_drop_staged(struct esk_keys *keys) {
    void *staged;
    for (size_t position = 0; esk_u64_map_next(&keys->staged_names, &position, nullptr, &staged);) {
        esk_block_release(staged);
    }
    esk_u64_map_fini(&keys->staged_names);
    esk_u64_map_init(&keys->staged_names);
}

void esk_former_names_snapshot(const struct esk_keys *keys,
                               void (*emit)(void *context, struct esk_slice payload),
                               void *context) {
    size_t count;
    const struct esk_key **sorted = esk_keys_sorted(keys, &count);
    struct esk_buffer payload = {0};
    for (size_t i = 0; i < count; i++) {
        const struct esk_key_description *key = &sorted[i]->about;
        if (key->former_names.size > 0) {
            const struct esk_catalogue_change change = {
                .kind = ESK_CATALOGUE_KEY_FORMER_NAMES,
                .key_former_names = {key->id, key->former_names}};
            payload.size = 0;
            esk_catalogue_encode(&payload, &change);
            emit(context, esk_buffer_slice(&payload));
        }
    }
    esk_buffer_fini(&payload);
    free(sorted);
}
