/* SPDX-License-Identifier: Apache-2.0 */
/* Loads cache entries on a worker. A range gets one allocation for each block of the object, so
 * that a slow client pins little more memory than it was sent. Each block is verified on
 * arrival. */
#include "tier/cache_entry_private.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mutation.h"
#include "tier/object.h"

#include <inttypes.h>
#include <stdlib.h>

struct range_call {
    struct esk_store_call call;
    struct eski_cache_entry *entry;
    size_t sound_count; /* The number of valid blocks received. */
    uint32_t filled;    /* The bytes received of the next block. */
    bool is_damaged;
};

static size_t point_count(const struct eski_cache_entry *entry) {
    return entry->index.size / ESK_OBJECT_INDEX_ENTRY_BYTES;
}

/* Verifies a block's checksum and batch headers. Readers iterate over the batches without checks,
 * so the lengths must be validated even if the checksum matches. */
static bool accept_block(const struct eski_cache_entry *entry, struct esk_block *block,
                         const struct esk_object_index_entry *point) {
    struct esk_batch_header header = {0};
    if (esk_crc32c(0, block->data, block->size) != point->checksum &&
        !ESK_MUTATED(TIER_BLOCK_UNCHECKED)) {
        return false;
    }
    for (uint32_t at = 0; at < block->size; at += header.size_bytes) {
        if (block->size - at < ESK_BATCH_HEADER_BYTES ||
            esk_batch_parse_stored(block->data + at, block->size - at, &header) != nullptr) {
            return false;
        }
        if (entry->is_restored) { /* Terms restart after a restore, and epochs must not decrease. */
            esk_batch_patch(block->data + at, header.base_offset, 0);
        }
    }
    return esk_batch_end_offset(&header) == point->end_offset;
}

static bool receive_blocks(struct esk_store_call *call, struct esk_slice bytes) {
    struct range_call *range = (struct range_call *)call;
    struct eski_cache_entry *entry = range->entry;
    esk_tier_count(&entry->location.tier->metrics.downloaded_bytes, bytes.size);
    while (bytes.size > 0 && !range->is_damaged && range->sound_count < point_count(entry)) {
        const struct esk_object_index_entry point =
            esk_object_index_entry(esk_buffer_slice(&entry->index), range->sound_count);
        struct esk_block **block = &entry->blocks[range->sound_count];
        *block = *block != nullptr ? *block : esk_block_create(point.size);
        uint32_t size = point.size - range->filled;
        size = size < bytes.size ? size : (uint32_t)bytes.size;
        memcpy((*block)->data + range->filled, bytes.data, size);
        bytes = esk_slice(bytes.data + size, bytes.size - size);
        (*block)->size = range->filled += size;
        if (range->filled == point.size) {
            range->filled = 0;
            bool is_whole = range->sound_count > 0 || entry->lacking_bytes == 0;
            range->is_damaged = is_whole && !accept_block(entry, *block, &point);
            range->sound_count += !range->is_damaged;
        }
    }
    if (bytes.size > 0 && !range->is_damaged) {
        struct esk_block *overhang = entry->overhang;
        ESK_ASSERT(overhang != nullptr && bytes.size <= overhang->capacity - overhang->size);
        memcpy(overhang->data + overhang->size, bytes.data, bytes.size);
        overhang->size += (uint32_t)bytes.size;
    }
    return !range->is_damaged;
}

/* A range that has yielded valid blocks is not repeated: the next range starts after them. */
static bool rewind_range(struct esk_store_call *call) {
    struct range_call *range = (struct range_call *)call;
    range->filled = range->entry->lacking_bytes;
    return range->sound_count == 0 && !range->is_damaged;
}

static enum esk_err load_range(struct eski_cache_entry *entry, struct esk_error *error) {
    const struct esk_remote_path path = esk_remote_path(&entry->location.owner, &entry->item.name);
    struct range_call range;
    enum esk_err err;
    unsigned reads = 0;
    entry->blocks = esk_alloc_zeroed(point_count(entry), sizeof(struct esk_block *));
    entry->overhang = entry->overhang_bytes > 0 ? esk_block_create(entry->overhang_bytes) : nullptr;
    do {
        range = (struct range_call){.call = {.method = ESK_STORE_GET,
                                             .name = path.text,
                                             .object_bytes = entry->item.size,
                                             .position = entry->position,
                                             .size = entry->bytes,
                                             .receive = receive_blocks,
                                             .rewind = rewind_range,
                                             .is_urgent = true},
                                    .entry = entry,
                                    .filled = entry->lacking_bytes};
        err = esk_tier_call(entry->location.tier, &range.call, error);
    } while (range.sound_count == 0 &&
             esk_tier_rereads(range.is_damaged ? ESK_ERR_CORRUPT : err, &reads));
    if (range.sound_count == 0 && range.is_damaged) {
        ESK_REACHED(TIER_DAMAGE);
        err = esk_fail(error, ESK_ERR_CORRUPT,
                       "%s: damaged: the checksum of offsets %" PRIu64 " to %" PRIu64 " is wrong",
                       path.text, entry->base_offset,
                       esk_object_index_entry(esk_buffer_slice(&entry->index), 0).end_offset - 1);
    }
    if (err != ESK_OK) {
        esk_block_release(entry->overhang);
        entry->overhang = nullptr;
    }
    /* Keep the valid blocks before the failure. The next range starts at the failed block. */
    size_t kept = range.sound_count > 0 ? range.sound_count : 1;
    for (size_t i = kept; i < point_count(entry); i++) {
        esk_block_release(entry->blocks[i]);
    }
    entry->index.size = kept * ESK_OBJECT_INDEX_ENTRY_BYTES;
    return range.sound_count > 0 ? ESK_OK : err;
}

void eski_cache_entry_load(struct eski_cache_entry *entry) {
    struct esk_error error;
    enum esk_err err;
    if (entry->kind == ESKI_CACHE_PAGE) {
        err = esk_remote_get_page(&entry->location, &entry->item, &entry->objects, nullptr, &error);
    } else if (entry->kind == ESKI_CACHE_INDEX) {
        err = esk_remote_get_index(&entry->location, &entry->item, &entry->index, &error);
    } else {
        err = load_range(entry, &error);
    }
    esk_tier_record_read(entry->location.tier, err);
    if (err != ESK_OK) {
        entry->error = memcpy(esk_alloc(sizeof(error)), &error, sizeof(error));
        esk_tier_report_failure(entry->location.tier, &error);
    }
}

bool eski_range_join(struct eski_cache_entry *range) {
    const struct esk_object_index_entry point =
        esk_object_index_entry(esk_buffer_slice(&range->index), 0);
    ESK_ASSERT(range->state == ESKI_CACHE_READY);
    if (range->front != nullptr) {
        memcpy(range->blocks[0]->data, range->front->data, range->lacking_bytes);
    }
    bool is_sound = range->front != nullptr && accept_block(range, range->blocks[0], &point);
    range->base_offset = is_sound ? range->base_offset : point.end_offset;
    range->lacking_bytes = 0;
    esk_block_release(range->front);
    range->front = nullptr;
    return is_sound;
}

void eski_cache_entry_destroy(struct eski_cache_entry *entry) {
    for (size_t i = 0; entry->blocks != nullptr && i < point_count(entry); i++) {
        esk_block_release(entry->blocks[i]);
    }
    esk_block_release(entry->overhang);
    esk_block_release(entry->front);
    free(entry->blocks);
    free(entry->error);
    esk_buffer_fini(&entry->index);
    esk_manifest_items_fini(&entry->objects);
    free(entry);
}
