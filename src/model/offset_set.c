/* SPDX-License-Identifier: Apache-2.0 */
/* Implements offset_set.h with a sorted array. */
#include "model/offset_set.h"

#include "base/min_max.h"

#include <stdckdint.h>
#include <stdlib.h>

void esk_offset_set_fini(struct esk_offset_set *set) {
    free(set->at);
    *set = (struct esk_offset_set){0};
}

/* Returns the index of the first range that ends after `offset`. */
static size_t find(const struct esk_offset_set *set, uint64_t offset) {
    size_t low = 0;
    for (size_t high = set->count; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (set->at[middle].end <= offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

/* Replaces the ranges with the indexes [from, to) by `count` others. */
static void splice(struct esk_offset_set *set, size_t from, size_t to,
                   const struct esk_offset_range *ranges, size_t count) {
    const size_t total = set->count - (to - from) + count;
    if (total > set->count) {
        set->at = esk_realloc(set->at, total * sizeof(*set->at));
    }
    memmove(set->at + from + count, set->at + to, (set->count - to) * sizeof(*set->at));
    memcpy(set->at + from, ranges, count * sizeof(*set->at));
    set->count = total;
}

void esk_offset_set_add(struct esk_offset_set *set, uint64_t first, uint64_t end) {
    if (first >= end) {
        return;
    }
    struct esk_offset_range range = {first, end};
    const size_t from = first > 0 ? find(set, first - 1) : 0;
    size_t to = from;
    for (; to < set->count && set->at[to].first <= end; to++) {
        range.first = ESK_MIN(range.first, set->at[to].first);
        range.end = ESK_MAX(range.end, set->at[to].end);
    }
    splice(set, from, to, &range, 1);
}

void esk_offset_set_add_all(struct esk_offset_set *set, const struct esk_offset_set *more) {
    for (size_t i = 0; i < more->count; i++) {
        esk_offset_set_add(set, more->at[i].first, more->at[i].end);
    }
}

void esk_offset_set_remove(struct esk_offset_set *set, uint64_t first, uint64_t end) {
    struct esk_offset_range rests[2];
    const size_t from = find(set, first);
    size_t to = from, count = 0;
    while (first < end && to < set->count && set->at[to].first < end) {
        to++;
    }
    if (to == from) {
        return;
    }
    if (set->at[from].first < first) {
        rests[count++] = (struct esk_offset_range){set->at[from].first, first};
    }
    if (set->at[to - 1].end > end) {
        rests[count++] = (struct esk_offset_range){end, set->at[to - 1].end};
    }
    splice(set, from, to, rests, count);
}

uint64_t esk_offset_set_count_in(const struct esk_offset_set *set, uint64_t first, uint64_t end) {
    uint64_t count = 0;
    for (size_t i = find(set, first); first < end && i < set->count && set->at[i].first < end;
         i++) {
        count += ESK_MIN(set->at[i].end, end) - ESK_MAX(set->at[i].first, first);
    }
    return count;
}

uint64_t esk_offset_set_skip(const struct esk_offset_set *set, uint64_t offset) {
    const size_t i = find(set, offset);
    return i < set->count && set->at[i].first <= offset ? set->at[i].end : offset;
}

void esk_offset_set_encode(const struct esk_offset_set *set, struct esk_buffer *out) {
    uint64_t end = 0;
    for (size_t i = 0; i < set->count; end = set->at[i++].end) {
        esk_buffer_uvarint(out, set->at[i].first - end);
        esk_buffer_uvarint(out, set->at[i].end - set->at[i].first);
    }
}

bool esk_offset_set_decode(struct esk_slice bytes, struct esk_offset_set *set) {
    struct esk_reader reader = esk_reader(bytes);
    for (uint64_t first, end = 0; esk_reader_left(&reader) > 0;) {
        if (ckd_add(&first, end, esk_read_uvarint(&reader)) ||
            ckd_add(&end, first, esk_read_uvarint(&reader)) || reader.failed || end == first ||
            end > INT64_MAX) {
            return false;
        }
        esk_offset_set_add(set, first, end);
    }
    return true;
}
