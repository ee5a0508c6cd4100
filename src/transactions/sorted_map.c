/* SPDX-License-Identifier: Apache-2.0 */
/* An entry of a page is: the length of the prefix that its key shares with the previous key, the
 * length of the rest of the key, that rest, the length of the value, and the value. Lengths are
 * varints. The first key of a page shares nothing. Pages exist in memory only. */
#include "transactions/sorted_map.h"

#include "base/assert.h"

#include <stdlib.h>

#define PAGE_ENTRIES_MAX 32
/* The allocator's overhead and the pointer to the page. */
#define PAGE_OVERHEAD_BYTES (sizeof(struct esk_block) + 32)

/* Reads a page's entries one after the other. */
struct page_cursor {
    struct esk_reader reader;
    struct esk_slice key; /* Points into key_bytes. */
    struct esk_slice value;
    uint8_t key_bytes[ESK_SORTED_KEY_BYTES_MAX];
};

struct page_writer {
    struct esk_buffer bytes;
    size_t count;
    size_t key_size; /* The size of the previous key. */
    uint8_t key_bytes[ESK_SORTED_KEY_BYTES_MAX];
};

static void cursor_open(struct page_cursor *cursor, const struct esk_block *page) {
    cursor->reader = esk_reader(esk_slice(page->data, page->size));
}

static bool cursor_next(struct page_cursor *cursor) {
    struct esk_reader *reader = &cursor->reader;
    if (esk_reader_left(reader) == 0) {
        return false;
    }
    size_t shared = esk_read_uvarint(reader);
    struct esk_slice rest = esk_read_bytes(reader, esk_read_uvarint(reader));
    memcpy(cursor->key_bytes + shared, rest.data, rest.size);
    cursor->key = esk_slice(cursor->key_bytes, shared + rest.size);
    cursor->value = esk_read_bytes(reader, esk_read_uvarint(reader));
    return true;
}

static void writer_open(struct page_writer *writer) {
    esk_buffer_init(&writer->bytes);
    writer->count = writer->key_size = 0;
}

static void writer_add(struct page_writer *writer, struct esk_slice key, struct esk_slice value) {
    size_t shared = 0;
    while (shared < writer->key_size && shared < key.size &&
           writer->key_bytes[shared] == key.data[shared]) {
        shared++;
    }
    esk_buffer_uvarint(&writer->bytes, shared);
    esk_buffer_uvarint(&writer->bytes, key.size - shared);
    esk_buffer_append(&writer->bytes, key.data + shared, key.size - shared);
    esk_buffer_uvarint(&writer->bytes, value.size);
    esk_buffer_append(&writer->bytes, value.data, value.size);
    memcpy(writer->key_bytes + shared, key.data + shared, key.size - shared);
    writer->key_size = key.size;
    writer->count++;
}

/* --- Finding, rewriting and splitting pages --- */

static struct esk_slice first_key(const struct esk_block *page) {
    struct esk_reader reader = esk_reader(esk_slice(page->data + 1, page->size - 1));
    return esk_read_bytes(&reader, esk_read_uvarint(&reader));
}

/* Returns the index of the last page that begins at or before the key, or 0 if there is none. */
static size_t find_page(const struct esk_sorted_map *map, struct esk_slice key) {
    size_t low = 0;
    for (size_t high = map->page_count; low + 1 < high;) {
        size_t middle = low + (high - low) / 2;
        if (esk_slice_compare(first_key(map->pages[middle]), key) <= 0) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Inserts a slot for a page at the index. The slot is nullptr until store_page fills it. */
static void insert_page(struct esk_sorted_map *map, size_t index) {
    if (map->page_count == map->page_capacity) {
        map->page_capacity = 2 * map->page_capacity + 4;
        map->pages = esk_realloc(map->pages, map->page_capacity * sizeof(struct esk_block *));
    }
    memmove(map->pages + index + 1, map->pages + index,
            (map->page_count++ - index) * sizeof(struct esk_block *));
    map->pages[index] = nullptr;
}

/* Replaces the page with the writer's entries, or removes it if there are none. Frees the writer's
 * buffer. */
static void store_page(struct esk_sorted_map *map, size_t index, struct page_writer *writer) {
    if (map->pages[index] != nullptr) {
        map->bytes -= map->pages[index]->size + PAGE_OVERHEAD_BYTES;
        esk_block_release(map->pages[index]);
    }
    if (writer->count > 0) {
        map->pages[index] = esk_block_copy(esk_buffer_slice(&writer->bytes));
        map->bytes += writer->bytes.size + PAGE_OVERHEAD_BYTES;
    } else {
        memmove(map->pages + index, map->pages + index + 1,
                (--map->page_count - index) * sizeof(struct esk_block *));
    }
    esk_buffer_fini(&writer->bytes);
}

static void split_page(struct esk_sorted_map *map, size_t index) {
    struct page_cursor cursor;
    struct page_writer low, high;
    writer_open(&low);
    writer_open(&high);
    for (cursor_open(&cursor, map->pages[index]); cursor_next(&cursor);) {
        writer_add(low.count < PAGE_ENTRIES_MAX / 2 ? &low : &high, cursor.key, cursor.value);
    }
    insert_page(map, index + 1);
    store_page(map, index + 1, &high);
    store_page(map, index, &low);
}

/* Rewrites the key's page with the key set to *value, or without the key if value is nullptr. */
static void rewrite_page(struct esk_sorted_map *map, struct esk_slice key,
                         const struct esk_slice *value) {
    size_t index = find_page(map, key);
    struct page_cursor cursor;
    struct page_writer writer;
    writer_open(&writer);
    if (map->page_count == 0) {
        insert_page(map, 0);
        cursor.reader = esk_reader(esk_slice_text(""));
    } else {
        cursor_open(&cursor, map->pages[index]);
    }
    map->count += value != nullptr;
    map->key_bytes += value != nullptr ? key.size : 0;
    while (cursor_next(&cursor)) {
        int order = esk_slice_compare(cursor.key, key);
        if (order >= 0 && value != nullptr) {
            writer_add(&writer, key, *value);
            value = nullptr;
        }
        if (order == 0) {
            map->count--;
            map->key_bytes -= key.size;
        } else {
            writer_add(&writer, cursor.key, cursor.value);
        }
    }
    if (value != nullptr) {
        writer_add(&writer, key, *value);
    }
    store_page(map, index, &writer);
    if (writer.count > PAGE_ENTRIES_MAX) {
        split_page(map, index);
    }
}

/* --- The sorted map's public operations --- */

void esk_sorted_map_fini(struct esk_sorted_map *map) {
    for (size_t i = 0; i < map->page_count; i++) {
        esk_block_release(map->pages[i]);
    }
    free(map->pages);
    *map = (struct esk_sorted_map){0};
}

void esk_sorted_map_put(struct esk_sorted_map *map, struct esk_slice key, struct esk_slice value) {
    ESK_ASSERT(key.size > 0);
    ESK_ASSERT(key.size <= ESK_SORTED_KEY_BYTES_MAX);
    rewrite_page(map, key, &value);
}

void esk_sorted_map_remove(struct esk_sorted_map *map, struct esk_slice key) {
    struct esk_slice value;
    if (esk_sorted_map_get(map, key, &value)) {
        rewrite_page(map, key, nullptr);
    }
}

bool esk_sorted_map_get(const struct esk_sorted_map *map, struct esk_slice key,
                        struct esk_slice *value) {
    struct page_cursor cursor;
    if (map->page_count == 0) {
        return false;
    }
    for (cursor_open(&cursor, map->pages[find_page(map, key)]); cursor_next(&cursor);) {
        if (esk_slice_equal(cursor.key, key)) {
            *value = cursor.value;
            return true;
        }
    }
    return false;
}

size_t
esk_sorted_map_scan(const struct esk_sorted_map *map, struct esk_slice after, size_t count_max,
                    void (*visit)(void *context, struct esk_slice key, struct esk_slice value),
                    void *context) {
    size_t count = 0;
    struct page_cursor cursor;
    for (size_t i = find_page(map, after); i < map->page_count && count < count_max; i++) {
        for (cursor_open(&cursor, map->pages[i]); count < count_max && cursor_next(&cursor);) {
            if (count > 0 || esk_slice_compare(cursor.key, after) > 0) {
                visit(context, cursor.key, cursor.value);
                count++;
            }
        }
    }
    return count;
}
