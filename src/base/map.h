/* SPDX-License-Identifier: Apache-2.0 */
/* Hash maps from byte strings or 64-bit integers to pointers, with open addressing and XXH3. String
 * keys are copied. Values are borrowed and must not be nullptr. The maps are not thread-safe.
 * Iteration order is unspecified but deterministic: the seed is 0, so the order depends only on the
 * operations performed. */
#pragma once

#include "base/bytes.h"

struct esk_map_slot;
struct esk_map {
    struct esk_map_slot *slots;
    size_t count;
    size_t capacity; /* The number of slots: 0 or a power of two. */
    size_t used;     /* The number of slots that are occupied or marked as removed. */
};
void esk_map_init(struct esk_map *map);
void esk_map_fini(struct esk_map *map);
void *esk_map_get(const struct esk_map *map, struct esk_slice key); /* Returns nullptr if absent. */
/* Inserts or replaces an entry. Returns the previous value, or nullptr. */
void *esk_map_put(struct esk_map *map, struct esk_slice key, void *value);
/* Returns the removed value, or nullptr if the key was absent. */
void *esk_map_remove(struct esk_map *map, struct esk_slice key);
/* Gets the next entry, or returns false at the end. *position must start at 0. `key` may be
 * nullptr. Entries may be removed during the iteration, but not added. */
bool esk_map_next(const struct esk_map *map, size_t *position, struct esk_slice *key, void **value);

struct esk_u64_map_slot;
struct esk_u64_map {
    struct esk_u64_map_slot *slots;
    size_t count;
    size_t capacity;
    size_t used;
};
void esk_u64_map_init(struct esk_u64_map *map);
void esk_u64_map_fini(struct esk_u64_map *map);
void *esk_u64_map_get(const struct esk_u64_map *map, uint64_t key);
void *esk_u64_map_put(struct esk_u64_map *map, uint64_t key, void *value);
void *esk_u64_map_remove(struct esk_u64_map *map, uint64_t key);
bool esk_u64_map_next(const struct esk_u64_map *map, size_t *position, uint64_t *key, void **value);
