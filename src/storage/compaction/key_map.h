/* SPDX-License-Identifier: Apache-2.0 */
/* Maps each key to its newest offset in bounded memory, for compaction. The map is an
 * open-addressing table with 16 bytes per entry. If it fills up, the caller compacts only up to the
 * offset reached. Keys are compared by hash alone. An entry holds 96 bits of the hash, and the
 * other 32 bits choose the slot. With a random seed, the chance of a false match in 10^9 lookups is
 * below 10^-18. Not thread-safe. */
#pragma once

#include "base/bytes.h"
#include "base/hash.h"

#define ESK_KEY_MAP_ENTRY_BYTES 16

struct esk_key_map_entry {
    uint64_t hash_low;
    uint32_t hash_high; /* The low half of the hash's `high`. */
    uint32_t offset;    /* The offset minus base_offset, plus 1; 0 marks a free slot. */
};

struct esk_key_map {
    /* Untouched memory pages of this array use no physical memory. */
    struct esk_key_map_entry *entries;
    size_t capacity;
    size_t count;
    size_t count_max;
    uint64_t seed;
    uint64_t base_offset; /* The first offset that was added. */
};

/* Returns the size of a map that holds keys_max keys. */
uint64_t esk_key_map_bytes(uint64_t keys_max);
/* Allocates a map for keys_max keys, limited to bytes_max, but with at least 16 slots. */
void esk_key_map_init(struct esk_key_map *map, uint64_t bytes_max, uint64_t keys_max,
                      uint64_t seed);
void esk_key_map_fini(struct esk_key_map *map);

/* Returns a key's hash and prefetches its slot. Call this several keys before the hash is used. */
struct esk_hash128 esk_key_map_hash(const struct esk_key_map *map, struct esk_slice key);
/* Records `offset`, which must exceed all earlier offsets, as the key's newest. Returns false and
 * changes nothing if the map is full, or if its offsets would span 2^32 - 1 or more. */
bool esk_key_map_put(struct esk_key_map *map, struct esk_hash128 hash, uint64_t offset);
/* Returns whether the map has an offset above `offset` for this key. */
bool esk_key_map_has_newer(const struct esk_key_map *map, struct esk_hash128 hash, uint64_t offset);
