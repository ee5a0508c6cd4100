/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves an offset to its block through the manifest, a page, the object's index and a range. The
 * manifest is in memory and pages are local, so the first record takes two round trips. Only the
 * manifest, the index and the holes define gaps. Data that cannot be loaded is never skipped.
 *
 * Object stores keep objects in chunks, and read every chunk that a range touches in full:
 * SeaweedFS does twice the work for an unaligned 8 MiB. Ranges therefore meet at multiples of their
 * maximum size, even inside a block. If the two halves of such a block cannot be joined, the block
 * is loaded again. */
#include "tier/cache_entry_private.h"

#include "base/align.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "model/offset_set.h"
#include "observe/limits.h"
#include "tier/object.h"

#define RANGE_BYTES_MIN (UINT64_C(1) << 20)
#define RANGE_BYTES_MAX (UINT64_C(8) << 20)
/* A byte range is at most the range pool's size divided by this, so that this many fit in the
 * cache. */
#define RANGES_MIN 4

struct descent {
    struct esk_tier_cache *cache;
    struct esk_tier_cache_lookup *lookup;
    uint64_t range_bytes; /* The size of the byte range to load; 0 loads only the object's index. */
    bool is_ahead;
    /* The leading bytes of the wanted block that the previous range loads. */
    uint32_t lacking_bytes;
    /* The last entry reached; nullptr if the cache refused to queue it. */
    struct eski_cache_entry *entry;
};

static struct eski_cache_entry *new_entry(const struct descent *descent,
                                          const struct esk_manifest_item *item,
                                          enum eski_cache_entry_kind kind) {
    struct eski_cache_entry *entry = esk_alloc(sizeof(*entry));
    *entry = (struct eski_cache_entry){
        .kind = kind,
        .location = descent->lookup->location,
        .item = *item,
        .base_offset = item->name.base_offset,
        .end_offset = item->end_offset,
        .position = ESK_OBJECT_HEAD_BYTES,
        .is_restored = item->end_offset <= descent->lookup->manifest->restored_offset,
        .is_ahead = descent->is_ahead,
    };
    return entry;
}

static bool is_ready(const struct eski_cache_entry *entry) {
    return entry != nullptr && entry->state == ESKI_CACHE_READY;
}

/* Finds or queues the cache entry for the item's manifest page or object index, and returns whether
 * it is loaded. */
static bool open_item(struct descent *descent, const struct esk_manifest_item *item) {
    enum eski_cache_entry_kind kind = item->name.is_page ? ESKI_CACHE_PAGE : ESKI_CACHE_INDEX;
    descent->entry = eski_cache_get(descent->cache, item, kind, item->name.base_offset);
    if (descent->entry == nullptr) {
        struct eski_cache_entry *entry = new_entry(descent, item, kind);
        entry->bytes = item->name.is_page ? item->object_count * sizeof(*item) : item->index_size;
        descent->entry = eski_cache_add(descent->cache, entry);
    } else if (is_ready(descent->entry)) {
        eski_cache_unpin(descent->entry);
    }
    return is_ready(descent->entry);
}

static bool is_too_early(const struct esk_tier_cache_lookup *lookup, int64_t largest_ms) {
    return lookup->since_ms > 0 && largest_ms < lookup->since_ms;
}

static bool lies_in_hole(const struct esk_tier_cache_lookup *lookup,
                         const struct esk_manifest_item *item) {
    return lookup->holes != nullptr && lookup->holes->count > 0 &&
           esk_offset_set_covers(lookup->holes, ESK_MAX(item->name.base_offset, lookup->log_start),
                                 item->end_offset);
}

/* Advances the offset to the next manifest item that may have matching records, and returns that
 * item. If there is none, advances to `end_offset` and returns nullptr. */
static const struct esk_manifest_item *seek_item(struct esk_tier_cache_lookup *lookup,
                                                 const struct esk_manifest_items *items,
                                                 uint64_t end_offset) {
    size_t i = esk_manifest_items_find(items, lookup->offset);
    while (i < items->count &&
           (is_too_early(lookup, items->at[i].largest_ms) || lies_in_hole(lookup, &items->at[i]))) {
        i++;
    }
    uint64_t offset = i < items->count ? items->at[i].name.base_offset : end_offset;
    lookup->offset = ESK_MAX(offset, lookup->offset);
    return i < items->count && lookup->offset < lookup->end_offset ? &items->at[i] : nullptr;
}

/* Advances the offset to the entry's next block that may have matching records, and sets *number to
 * it. If there is none, advances to the entry's end and returns false. */
static bool seek_point(struct esk_tier_cache_lookup *lookup, const struct eski_cache_entry *entry,
                       size_t *number) {
    for (*number = 0; *number < entry->index.size / ESK_OBJECT_INDEX_ENTRY_BYTES; ++*number) {
        struct esk_object_index_entry point =
            esk_object_index_entry(esk_buffer_slice(&entry->index), *number);
        if (point.end_offset > lookup->offset && !is_too_early(lookup, point.largest_ms)) {
            return true;
        }
        lookup->offset = ESK_MAX(point.end_offset, lookup->offset);
    }
    lookup->offset = entry->end_offset;
    return false;
}

/* Returns the size limit for a new range. It shrinks with more readers, which would otherwise wait
 * for memory and evict each other's ranges. */
static uint64_t fair_range_bytes(const struct esk_tier_cache *cache) {
    uint64_t share = cache->ranges.bytes_max / (eski_cache_count_unread(cache) * 3 / 2 + 1);
    uint64_t most = cache->ranges.bytes_max / RANGES_MIN + 1;
    share = ESK_MAX(share, RANGE_BYTES_MIN);
    return ESK_MIN(share, most);
}

static struct eski_cache_entry *add_range(const struct descent *descent,
                                          const struct eski_cache_entry *index, size_t first) {
    struct eski_cache_entry *range = new_entry(descent, &index->item, ESKI_CACHE_RANGE);
    uint64_t most = fair_range_bytes(descent->cache);
    most = ESK_MIN(descent->range_bytes, most);
    const struct esk_slice points = esk_buffer_slice(&index->index);
    size_t end = 0;
    for (; end < first; end++) {
        struct esk_object_index_entry point = esk_object_index_entry(points, end);
        range->position += point.size;
        range->base_offset = point.end_offset;
    }
    uint64_t at = range->position, first_end = at + esk_object_index_entry(points, first).size;
    uint64_t border = ESK_ALIGN_UP(first_end, RANGE_BYTES_MAX);
    range->lacking_bytes = descent->lacking_bytes;
    range->position += range->lacking_bytes;
    ESK_ASSERT(range->position < first_end);
    for (; end < points.size / ESK_OBJECT_INDEX_ENTRY_BYTES && at < range->position + most; end++) {
        struct esk_object_index_entry point = esk_object_index_entry(points, end);
        if (at + point.size > border) {
            range->overhang_bytes = (uint32_t)(border - at);
            break;
        }
        at += point.size;
        range->end_offset = point.end_offset;
    }
    range->bytes = at + range->overhang_bytes - range->position;
    esk_buffer_append(&range->index, index->index.data + first * ESK_OBJECT_INDEX_ENTRY_BYTES,
                      (end - first) * ESK_OBJECT_INDEX_ENTRY_BYTES);
    range->planned_bytes = descent->range_bytes;
    return eski_cache_add(descent->cache, range);
}

/* Finds the block in this object, or advances the offset. Returns false if descent->entry is not
 * loaded yet. */
static bool descend_into(struct descent *descent, const struct esk_manifest_item *object) {
    struct esk_tier_cache_lookup *lookup = descent->lookup;
    uint64_t offset = lookup->offset;
    size_t number;
    descent->entry = eski_cache_get(descent->cache, object, ESKI_CACHE_RANGE, offset);
    if (is_ready(descent->entry) && seek_point(lookup, descent->entry, &number)) {
        bool joins = number == 0 && descent->entry->lacking_bytes > 0 && !descent->is_ahead;
        if (!joins || eski_range_join(descent->entry)) {
            lookup->block = descent->entry->blocks[number];
        }
    }
    if (descent->entry != nullptr) {
        return is_ready(descent->entry);
    }
    if (!open_item(descent, object) || descent->range_bytes == 0) {
        return false;
    }
    if (!seek_point(lookup, descent->entry, &number) || lookup->offset > offset) {
        return true;
    }
    descent->entry = add_range(descent, descent->entry, number);
    return false;
}

static bool descend(struct descent *descent) {
    struct esk_tier_cache_lookup *lookup = descent->lookup;
    lookup->block = nullptr;
    while (lookup->block == nullptr && lookup->offset < lookup->end_offset) {
        const struct esk_manifest_item *item =
            seek_item(lookup, &lookup->manifest->items, lookup->end_offset);
        if (item != nullptr && item->name.is_page) {
            if (!open_item(descent, item)) {
                return false;
            }
            item = seek_item(lookup, &descent->entry->objects, item->end_offset);
        }
        if (item != nullptr && !descend_into(descent, item)) {
            return false;
        }
    }
    if (lookup->offset >= lookup->end_offset) {
        lookup->offset = lookup->end_offset;
        lookup->block = nullptr;
    }
    return true;
}

static void load_next_range(const struct eski_cache_entry *range,
                            struct esk_tier_cache_lookup lookup, uint64_t bytes) {
    struct descent descent = {range->cache, &lookup, bytes, .is_ahead = true,
                              .lacking_bytes = range->overhang_bytes};
    lookup.offset = range->end_offset;
    descend(&descent);
    struct eski_cache_entry *next = descent.entry;
    if (is_ready(range) && range->overhang != nullptr && next != nullptr &&
        next->front == nullptr && next->lacking_bytes == range->overhang->size) {
        next->front = esk_block_retain(range->overhang);
    }
}

/* Prefetches the byte range after `range` and, near the object's end, the next object's index. */
static void load_behind(const struct eski_cache_entry *range,
                        const struct esk_tier_cache_lookup *lookup) {
    uint64_t bytes = 2 * range->planned_bytes;
    bytes = ESK_MIN(bytes, RANGE_BYTES_MAX);
    load_next_range(range, *lookup, bytes);
    if (range->position + range->bytes + bytes >= range->item.index_position) {
        struct esk_tier_cache_lookup further = *lookup;
        further.offset = range->item.end_offset;
        descend(&(struct descent){range->cache, &further, .is_ahead = true});
    }
}

/* Prefetches for a sequential reader, and unpins a finished range. Reading only a range's first
 * block does not start a prefetch. */
static void track_read(struct eski_cache_entry *range, const struct esk_tier_cache_lookup *lookup) {
    bool is_last =
        lookup->block == range->blocks[range->index.size / ESK_OBJECT_INDEX_ENTRY_BYTES - 1];
    if (lookup->since_ms <= 0 &&
        (range->is_ahead || is_last || lookup->block != range->blocks[0])) {
        load_behind(range, lookup);
    }
    if (is_last || lookup->since_ms > 0) {
        eski_cache_unpin(range);
    }
}

enum esk_err esk_tier_cache_find(struct esk_tier_cache *cache, struct esk_tier_cache_lookup *lookup,
                                 struct esk_error *error) {
    struct descent descent = {.cache = cache, .lookup = lookup, .range_bytes = RANGE_BYTES_MIN};
    if (descend(&descent)) {
        if (lookup->block != nullptr) {
            track_read(descent.entry, lookup);
        }
        return ESK_OK;
    }
    if (descent.entry == nullptr) {
        esk_limit_refuse(ESK_LIMIT_COLD_STORAGE_READS);
        return esk_fail(error, ESK_ERR_COLD_STORAGE,
                        "tiered storage: too many reads are waiting; try again");
    }
    if (descent.entry->state != ESKI_CACHE_FAILED) {
        if (descent.entry->kind == ESKI_CACHE_RANGE && descent.entry->is_ahead &&
            lookup->since_ms <= 0) {
            /* The reader has caught up with the prefetch, so load the next range in parallel. */
            load_behind(descent.entry, lookup);
        }
        lookup->waiters = &descent.entry->waiters;
        return ESK_ERR_AGAIN;
    }
    if (ESK_MUTATED(TIER_READER_SKIPS)) {
        lookup->offset = descent.entry->end_offset;
        return ESK_OK;
    }
    return esk_fail(error, ESK_ERR_COLD_STORAGE, "tiered storage: %s", descent.entry->error->text);
}
