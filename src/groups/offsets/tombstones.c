/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps one tombstone for each key, in the order of the deletions; see tombstones.h. */
#include "groups/offsets/tombstones.h"

#include "base/memory.h"

#include <stdlib.h>

enum { AT_PARTITION = 8, AT_GROUP = 12 }; /* Positions in a key, which begins with the topic. */

struct tombstone {
    struct esk_link link;
    struct esk_block *topic_name; /* nullptr while the topic exists. */
    size_t key_size;
    uint8_t key[] ESK_COUNTED_BY(key_size);
};

static struct tombstone *tombstone_of(struct esk_link *link) {
    return ESK_CONTAINER(link, struct tombstone, link);
}

static void remove_tombstone(struct esk_map *by_key, struct tombstone *tombstone) {
    (void)esk_map_remove(by_key, esk_slice(tombstone->key, tombstone->key_size));
    esk_list_remove(&tombstone->link);
    esk_block_release(tombstone->topic_name);
    free(tombstone);
}

void esk_tombstones_init(struct esk_tombstones *tombstones) {
    for (size_t kind = 0; kind < ESK_TOMBSTONE_KINDS; kind++) {
        esk_map_init(&tombstones->by_key[kind]);
        esk_list_init(&tombstones->oldest_first[kind]);
    }
}

void esk_tombstones_fini(struct esk_tombstones *tombstones) {
    for (size_t kind = 0; kind < ESK_TOMBSTONE_KINDS; kind++) {
        void *tombstone;
        for (size_t at = 0; esk_map_next(&tombstones->by_key[kind], &at, nullptr, &tombstone);) {
            esk_block_release(((struct tombstone *)tombstone)->topic_name);
            free(tombstone);
        }
        esk_map_fini(&tombstones->by_key[kind]);
    }
}

void esk_tombstones_add(struct esk_tombstones *tombstones,
                        const struct esk_offsets_tombstone_kept *added) {
    size_t kind = added->topic == 0 ? ESK_TOMBSTONE_OF_GROUP : ESK_TOMBSTONE_OF_COMMIT;
    struct esk_map *by_key = &tombstones->by_key[kind];
    struct tombstone *tombstone = esk_alloc(sizeof(*tombstone) + AT_GROUP + added->group.size);
    tombstone->topic_name =
        added->topic_name.size > 0 ? esk_block_copy(added->topic_name) : nullptr;
    tombstone->key_size = AT_GROUP + added->group.size;
    esk_store_u64(tombstone->key, added->topic);
    esk_store_u32(tombstone->key + AT_PARTITION, added->partition);
    memcpy(tombstone->key + AT_GROUP, added->group.data, added->group.size);
    const struct esk_slice key = esk_slice(tombstone->key, tombstone->key_size);
    struct tombstone *older = esk_map_get(by_key, key);
    esk_list_append(&tombstones->oldest_first[kind], &tombstone->link);
    if (older != nullptr) {
        remove_tombstone(by_key, older);
    } else if (by_key->count == ESK_TOMBSTONES_KEPT) {
        remove_tombstone(by_key, tombstone_of(tombstones->oldest_first[kind].next));
    }
    (void)esk_map_put(by_key, key, tombstone);
}

void esk_tombstones_name_topic(struct esk_tombstones *tombstones, uint64_t topic,
                               struct esk_slice name) {
    struct esk_link *head = &tombstones->oldest_first[ESK_TOMBSTONE_OF_COMMIT];
    struct esk_block *shared = name.size > 0 ? esk_block_copy(name) : nullptr;
    for (struct esk_link *link = head->next; link != head;) {
        struct tombstone *tombstone = tombstone_of(link);
        link = link->next;
        if (esk_load_u64(tombstone->key) != topic || tombstone->topic_name != nullptr) {
            continue;
        }
        if (shared != nullptr) {
            tombstone->topic_name = esk_block_retain(shared);
        } else {
            remove_tombstone(&tombstones->by_key[ESK_TOMBSTONE_OF_COMMIT], tombstone);
        }
    }
    esk_block_release(shared);
}

void esk_tombstones_each(const struct esk_tombstones *tombstones,
                         void (*visit)(void *context,
                                       const struct esk_offsets_tombstone_kept *kept),
                         void *context) {
    for (size_t kind = 0; kind < ESK_TOMBSTONE_KINDS; kind++) {
        const struct esk_link *head = &tombstones->oldest_first[kind];
        for (struct esk_link *link = head->next; link != head; link = link->next) {
            const struct tombstone *tombstone = tombstone_of(link);
            const struct esk_block *name = tombstone->topic_name;
            const struct esk_offsets_tombstone_kept kept = {
                .topic = esk_load_u64(tombstone->key),
                .partition = esk_load_u32(tombstone->key + AT_PARTITION),
                .group = esk_slice(tombstone->key + AT_GROUP, tombstone->key_size - AT_GROUP),
                .topic_name =
                    name != nullptr ? esk_slice(name->data, name->size) : esk_slice("", 0),
            };
            visit(context, &kept);
        }
    }
}

struct snapshot {
    void (*emit)(void *context, struct esk_slice payload);
    void *context;
    struct esk_buffer payload;
};

static void emit_tombstone(void *context, const struct esk_offsets_tombstone_kept *kept) {
    struct snapshot *snapshot = context;
    const struct esk_offsets_change change = {.kind = ESK_OFFSETS_TOMBSTONE_KEPT,
                                              .tombstone_kept = *kept};
    snapshot->payload.size = 0;
    esk_offsets_encode(&snapshot->payload, &change);
    snapshot->emit(snapshot->context, esk_buffer_slice(&snapshot->payload));
}

void esk_tombstones_snapshot(const struct esk_tombstones *tombstones,
                             void (*emit)(void *context, struct esk_slice payload), void *context) {
    struct snapshot snapshot = {.emit = emit, .context = context};
    esk_tombstones_each(tombstones, emit_tombstone, &snapshot);
    esk_buffer_fini(&snapshot.payload);
}
