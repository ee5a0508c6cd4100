/* SPDX-License-Identifier: Apache-2.0 */
/* An ordered map from byte strings to short byte strings that needs little more memory than its
 * values. Entries are packed into small sorted pages, and a key stores only the bytes in which it
 * differs from the key before it: "sink-0-1041" after "sink-0-1040" takes one byte.
 *
 * A look-up is a binary search for the page and a scan of it. A change rewrites that page. One
 * owner, no threads. */
#pragma once

#include "base/memory.h"

#define ESK_SORTED_KEY_BYTES_MAX 1024

/* A zeroed struct is an empty map. */
struct esk_sorted_map {
    /* In-memory blocks of packed entries, in key order. No page is empty. */
    struct esk_block **pages;
    size_t page_count;
    size_t page_capacity;
    size_t count;     /* The number of entries. */
    size_t key_bytes; /* The total size of the keys, without prefix compression. */
    size_t bytes;     /* The memory of the pages, including the allocator's overhead. */
};
void esk_sorted_map_fini(struct esk_sorted_map *map);

/* Inserts or replaces an entry, copying key and value. The key must have 1 to
 * ESK_SORTED_KEY_BYTES_MAX bytes. */
void esk_sorted_map_put(struct esk_sorted_map *map, struct esk_slice key, struct esk_slice value);
void esk_sorted_map_remove(struct esk_sorted_map *map, struct esk_slice key);
/* Looks up a key, and returns false if it is absent. The value is borrowed until the next
 * change. */
bool esk_sorted_map_get(const struct esk_sorted_map *map, struct esk_slice key,
                        struct esk_slice *value);

/* Visits, in order, up to `count_max` entries whose keys are greater than `after`, and returns how
 * many. An empty `after` starts at the first entry. `visit` must not change the map, and its
 * arguments are borrowed for the call. */
size_t
esk_sorted_map_scan(const struct esk_sorted_map *map, struct esk_slice after, size_t count_max,
                    void (*visit)(void *context, struct esk_slice key, struct esk_slice value),
                    void *context);
