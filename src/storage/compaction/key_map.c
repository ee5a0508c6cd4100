/* SPDX-License-Identifier: Apache-2.0 */
/* The key map uses linear probing at a load of at most 3/4, so a lookup costs one cache miss,
 * rarely two. The slot is the high half of hash times capacity. The capacity therefore need not be
 * a power of two, and all allowed memory is usable. */
#include "storage/compaction/key_map.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "platform/huge_page.h"

#include <stdlib.h>

#define ENTRIES_MIN 16
/* Once one slot in this many is used, nearly every page of the map has been touched, so huge pages
 * cost no more memory. In a map of hundreds of MB, they save most of a lookup's time. */
#define DENSE_SHARE 64

static_assert(sizeof(struct esk_key_map_entry) == ESK_KEY_MAP_ENTRY_BYTES, "no padding");

uint64_t esk_key_map_bytes(uint64_t keys_max) {
    uint64_t keys = ESK_MIN(keys_max, UINT32_MAX);
    return (keys / 3 * 4 + 8) * ESK_KEY_MAP_ENTRY_BYTES;
}

void esk_key_map_init(struct esk_key_map *map, uint64_t bytes_max, uint64_t keys_max,
                      uint64_t seed) {
    uint64_t needed = esk_key_map_bytes(keys_max);
    uint64_t capacity = ESK_MIN(bytes_max, needed) / ESK_KEY_MAP_ENTRY_BYTES;
    capacity = ESK_MAX(capacity, ENTRIES_MIN);
    *map = (struct esk_key_map){
        .entries = esk_alloc_zeroed((size_t)capacity, sizeof(struct esk_key_map_entry)),
        .capacity = (size_t)capacity,
        .count_max = (size_t)(capacity / 4 * 3),
        .seed = seed,
    };
}

void esk_key_map_fini(struct esk_key_map *map) {
    free(map->entries);
    *map = (struct esk_key_map){0};
}

static inline size_t place_of(const struct esk_key_map *map, struct esk_hash128 hash) {
    return (size_t)(((unsigned __int128)hash.high * map->capacity) >> 64);
}

struct esk_hash128 esk_key_map_hash(const struct esk_key_map *map, struct esk_slice key) {
    struct esk_hash128 hash = esk_hash128(key.data, key.size, map->seed);
    __builtin_prefetch(&map->entries[place_of(map, hash)]);
    return hash;
}

/* Returns the key's slot, or the free slot where it would be inserted. */
static struct esk_key_map_entry *find_slot(const struct esk_key_map *map, struct esk_hash128 hash) {
    size_t place = place_of(map, hash);
    for (;;) {
        struct esk_key_map_entry *entry = &map->entries[place];
        if (entry->offset == 0 ||
            (entry->hash_low == hash.low && entry->hash_high == (uint32_t)hash.high)) {
            return entry;
        }
        place = place + 1 == map->capacity ? 0 : place + 1;
    }
}

bool esk_key_map_put(struct esk_key_map *map, struct esk_hash128 hash, uint64_t offset) {
    if (map->count == 0) {
        map->base_offset = offset;
    }
    ESK_ASSERT(offset >= map->base_offset);
    if (offset - map->base_offset >= UINT32_MAX) {
        return false;
    }
    struct esk_key_map_entry *entry = find_slot(map, hash);
    if (entry->offset == 0) {
        if (map->count == map->count_max) {
            return false;
        }
        if (++map->count == map->capacity / DENSE_SHARE) {
            esk_huge_page_collapse(map->entries, map->capacity * sizeof *entry);
        }
        entry->hash_low = hash.low;
        entry->hash_high = (uint32_t)hash.high;
    }
    entry->offset = (uint32_t)(offset - map->base_offset) + 1;
    return true;
}

bool esk_key_map_has_newer(const struct esk_key_map *map, struct esk_hash128 hash,
                           uint64_t offset) {
    uint32_t found = map->count > 0 ? find_slot(map, hash)->offset : 0;
    return found != 0 && map->base_offset + found - 1 > offset;
}
