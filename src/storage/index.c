/* SPDX-License-Identifier: Apache-2.0 */
/* The sparse index in memory. */
#include "storage/index.h"

#include "base/assert.h"
#include "base/memory.h"

#include <stdlib.h>

void esk_index_init(struct esk_index *index) {
    *index = (struct esk_index){.timestamp_ms = -1};
}

void esk_index_fini(struct esk_index *index) {
    free(index->entries);
    esk_index_init(index);
}

void esk_index_add(struct esk_index *index, uint64_t offset_delta, uint64_t position,
                   int64_t timestamp_ms) {
    if (timestamp_ms > index->timestamp_ms) {
        index->timestamp_ms = timestamp_ms;
    }
    if (offset_delta > UINT32_MAX || position > UINT32_MAX) {
        return; /* found from the last entry on, only slower */
    }
    if (index->count > 0) {
        const struct esk_index_entry *last = &index->entries[index->count - 1];
        ESK_ASSERT(offset_delta > last->offset_delta);
        ESK_ASSERT(position > last->position);
        if (position - last->position < ESK_INDEX_INTERVAL_BYTES && !index->ends_in_damage) {
            return;
        }
    }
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

struct esk_index_entry esk_index_find(const struct esk_index *index, uint64_t offset_delta) {
    size_t low = 0; /* entries below it begin at or before the offset */
    size_t high = index->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (index->entries[middle].offset_delta <= offset_delta) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low > 0 ? index->entries[low - 1] : (struct esk_index_entry){.timestamp_ms = -1};
}

uint64_t esk_index_find_time(const struct esk_index *index, int64_t timestamp_ms) {
    ESK_ASSERT(!index->has_clock_times);
    size_t low = 0; /* entries below it are earlier */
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
