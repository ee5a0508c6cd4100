/* SPDX-License-Identifier: Apache-2.0 */
/* The sparse index in memory. */
#include "storage/index/index.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/memory.h"
#include "base/mutation.h"
#include "model/record_batch.h"

#include <stdlib.h>

void esk_index_init(struct esk_index *index) {
    *index = (struct esk_index){.timestamp_ms = -1};
}

void esk_index_fini(struct esk_index *index) {
    free(index->entries);
    free(index->head_crcs);
    esk_index_init(index);
}

void esk_index_add(struct esk_index *index, uint64_t offset_delta, uint64_t position,
                   int64_t timestamp_ms) {
    if (timestamp_ms > index->timestamp_ms) {
        index->timestamp_ms = timestamp_ms;
    }
    if (index->count == 0 && offset_delta > UINT32_MAX) {
        /* The first batch needs an entry for the header checksum. Only a segment with gaps can have
         * such a large first delta, and its readers treat an entry's offset as a lower bound. */
        offset_delta = UINT32_MAX;
    }
    if (offset_delta > UINT32_MAX || position > UINT32_MAX) {
        return; /* Readers find the batch by scanning from the last entry. */
    }
    if (index->count > 0) {
        const struct esk_index_entry *last = &index->entries[index->count - 1];
        ESK_ASSERT(offset_delta > last->offset_delta);
        ESK_ASSERT(position > last->position);
        if (position - last->position < (uint64_t)ESK_INDEX_INTERVAL_BYTES << index->thinnings &&
            !index->ends_in_damage) {
            return;
        }
    }
    index->has_damage |= index->ends_in_damage;
    index->ends_in_damage = false;
    if (index->count == index->capacity) {
        index->capacity = index->capacity ? index->capacity * 2 : 16;
        index->entries = esk_realloc(index->entries, index->capacity * sizeof(*index->entries));
    }
    index->entries[index->count++] = (struct esk_index_entry){
        .offset_delta = (uint32_t)offset_delta,
        .position = (uint32_t)position,
        .timestamp_ms = index->timestamp_ms,
    };
}

void esk_index_add_batch(struct esk_index *index, uint64_t offset_delta, uint64_t position,
                         const uint8_t *head) {
    esk_index_add(index, offset_delta, position, esk_batch_largest_ms(head));
    index->last_position = position;
    index->last_head_crc = esk_index_head_crc(0, head);
}

size_t esk_index_bytes(const struct esk_index *index) {
    return index->capacity * (sizeof(*index->entries) +
                              (index->head_crcs != nullptr ? sizeof(*index->head_crcs) : 0));
}

bool esk_index_thin(struct esk_index *index) {
    if (index->head_crcs != nullptr || index->has_damage || index->count < 2) {
        return false;
    }
    index->count = (index->count + 1) / 2;
    for (size_t i = 0; i < index->count; i++) {
        index->entries[i] = index->entries[2 * i];
    }
    index->capacity = (index->capacity + 1) / 2;
    index->entries = esk_realloc(index->entries, index->capacity * sizeof(*index->entries));
    index->thinnings++;
    return true;
}

uint32_t esk_index_head_crc(uint32_t crc, const uint8_t *batch) {
    return esk_crc32c(crc, batch, ESK_BATCH_AT_BASE_TIMESTAMP);
}

void esk_index_add_head(struct esk_index *index, const uint8_t *batch) {
    ESK_ASSERT(index->count > 0);
    if (index->head_count < index->count) {
        index->head_crcs = esk_realloc(index->head_crcs, index->capacity * sizeof(uint32_t));
        index->head_crcs[index->head_count++] = 0;
    }
    ESK_ASSERT(index->head_count == index->count);
    uint32_t *crc = &index->head_crcs[index->count - 1];
    *crc = esk_index_head_crc(*crc, batch);
}

bool esk_index_heads_match(const struct esk_index *index, size_t entry, const uint8_t *bytes,
                           size_t size) {
    ESK_ASSERT(entry < index->head_count);
    struct esk_batch_header header;
    uint32_t crc = 0;
    for (size_t at = 0; at < size; at += header.size_bytes) {
        if (size - at < ESK_BATCH_HEADER_BYTES ||
            esk_batch_parse_stored(bytes + at, size - at, &header) != nullptr) {
            return false;
        }
        crc = esk_index_head_crc(crc, bytes + at);
    }
    return crc == index->head_crcs[entry] || ESK_MUTATED(HEADERS_UNCHECKED);
}

void esk_index_copy_part(const struct esk_index *index, size_t first, size_t count,
                         struct esk_index *part) {
    ESK_ASSERT(count > 0 && first + count <= index->count);
    part->entries = esk_alloc(count * sizeof(*part->entries));
    memcpy(part->entries, index->entries + first, count * sizeof(*part->entries));
    part->count = part->capacity = count;
    if (index->head_count > 0) {
        ESK_ASSERT(first + count <= index->head_count);
        part->head_crcs = esk_alloc(count * sizeof(*part->head_crcs));
        memcpy(part->head_crcs, index->head_crcs + first, count * sizeof(*part->head_crcs));
        part->head_count = count;
    }
}

size_t esk_index_count_up_to(const struct esk_index *index, uint64_t offset_delta) {
    size_t low = 0; /* Entries below `low` begin at or before the offset. */
    size_t high = index->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (index->entries[middle].offset_delta <= offset_delta) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct esk_index_entry esk_index_find(const struct esk_index *index, uint64_t offset_delta) {
    size_t count = esk_index_count_up_to(index, offset_delta);
    return count > 0 ? index->entries[count - 1] : (struct esk_index_entry){.timestamp_ms = -1};
}

uint64_t esk_index_find_time(const struct esk_index *index, int64_t timestamp_ms) {
    ESK_ASSERT(!index->has_clock_times);
    size_t low = 0; /* Entries below `low` have earlier timestamps. */
    size_t high = index->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (index->entries[middle].timestamp_ms < timestamp_ms) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 ? index->entries[low - 1].offset_delta : 0;
}
