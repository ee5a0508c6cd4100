/* SPDX-License-Identifier: Apache-2.0 */
/* The list and its views share a reference-counted array. The array is append-only, so the ranges
 * that a view covers never change. When the array is full, the list is copied to a new array. */
#include "model/aborted.h"

#include "base/assert.h"
#include "base/counted_by.h"
#include "base/min_max.h"

#include <stdlib.h>

struct eski_aborted_store {
    atomic_uint references;
    size_t used, capacity;
    struct esk_aborted_range ranges[] ESK_COUNTED_BY(capacity);
};

void esk_aborted_fini(struct esk_aborted *aborted) {
    if (aborted->store != nullptr && atomic_fetch_sub(&aborted->store->references, 1) == 1) {
        free(aborted->store);
    }
    *aborted = (struct esk_aborted){0};
}

static void move_to_new_store(struct esk_aborted *aborted) {
    size_t count = aborted->count;
    size_t capacity = count + count / 2 + 4;
    struct eski_aborted_store *store =
        esk_alloc(sizeof(*store) + capacity * sizeof(store->ranges[0]));
    atomic_init(&store->references, 1);
    store->used = count;
    store->capacity = capacity;
    if (count > 0) {
        memcpy(store->ranges, aborted->ranges, count * sizeof(store->ranges[0]));
    }
    esk_aborted_fini(aborted);
    *aborted = (struct esk_aborted){store, store->ranges, count};
}

static void append_range(struct esk_aborted *aborted, const struct esk_aborted_range *range) {
    if (aborted->store == nullptr || aborted->store->used == aborted->store->capacity) {
        move_to_new_store(aborted);
    }
    struct eski_aborted_store *store = aborted->store;
    ESK_ASSERT(aborted->ranges + aborted->count == store->ranges + store->used);
    store->ranges[store->used++] = *range;
    aborted->count++;
}

static struct esk_aborted_range with_stable_up_to(struct esk_aborted_range range, uint64_t offset) {
    range.stable_offset = ESK_MIN(range.stable_offset, offset);
    return range;
}

/* Builds a new list, because views may share the old one. */
static void insert_range(struct esk_aborted *aborted, struct esk_aborted_range range) {
    struct esk_aborted sorted = {0};
    size_t place = aborted->count;
    for (; place > 0 && aborted->ranges[place - 1].marker_offset > range.marker_offset; place--) {
        range = with_stable_up_to(range, aborted->ranges[place - 1].first_offset);
    }
    for (size_t i = 0; i < place; i++) {
        const struct esk_aborted_range earlier =
            with_stable_up_to(aborted->ranges[i], range.first_offset);
        append_range(&sorted, &earlier);
    }
    append_range(&sorted, &range);
    for (size_t i = place; i < aborted->count; i++) {
        append_range(&sorted, &aborted->ranges[i]);
    }
    esk_aborted_fini(aborted);
    *aborted = sorted;
}

void esk_aborted_add(struct esk_aborted *aborted, const struct esk_aborted_range *range) {
    const struct esk_aborted_range *last =
        aborted->count > 0 ? &aborted->ranges[aborted->count - 1] : nullptr;
    if (last != nullptr &&
        (last->marker_offset > range->marker_offset || last->stable_offset > range->first_offset)) {
        insert_range(aborted, *range);
    } else {
        append_range(aborted, range);
    }
}

static size_t count_ended_before(const struct esk_aborted *aborted, uint64_t offset) {
    size_t low = 0;
    for (size_t high = aborted->count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (aborted->ranges[middle].marker_offset < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

struct esk_aborted esk_aborted_view(const struct esk_aborted *aborted, uint64_t from_offset) {
    size_t passed = count_ended_before(aborted, from_offset);
    if (passed == aborted->count) {
        return (struct esk_aborted){0};
    }
    atomic_fetch_add(&aborted->store->references, 1);
    return (struct esk_aborted){aborted->store, aborted->ranges + passed, aborted->count - passed};
}

void esk_aborted_trim(struct esk_aborted *aborted, uint64_t start_offset) {
    size_t passed = count_ended_before(aborted, start_offset);
    if (passed == aborted->count) {
        esk_aborted_fini(aborted);
    } else {
        aborted->ranges += passed;
        aborted->count -= passed;
        if (aborted->count < aborted->store->capacity / 4) {
            move_to_new_store(aborted);
        }
    }
}

size_t esk_aborted_bytes(const struct esk_aborted *aborted) {
    return aborted->store == nullptr ? 0 : aborted->store->capacity * sizeof(*aborted->ranges);
}

bool esk_aborted_has_batch(const struct esk_aborted *aborted,
                           const struct esk_batch_header *batch) {
    uint64_t offset = (uint64_t)batch->base_offset;
    if (!(batch->attributes & ESK_BATCH_TRANSACTIONAL)) {
        return false;
    }
    for (size_t i = count_ended_before(aborted, offset); i < aborted->count; i++) {
        const struct esk_aborted_range *range = &aborted->ranges[i];
        if (range->producer_id == (uint64_t)batch->producer_id && range->first_offset <= offset) {
            return true;
        }
        if (range->stable_offset > offset) {
            break;
        }
    }
    return false;
}

bool esk_aborted_spans(const struct esk_aborted *aborted, uint64_t offset) {
    for (size_t i = count_ended_before(aborted, offset); i < aborted->count; i++) {
        if (aborted->ranges[i].first_offset < offset) {
            return true;
        }
        if (aborted->ranges[i].stable_offset >= offset) {
            break;
        }
    }
    return false;
}

bool esk_aborted_has_marker_in(const struct esk_aborted *aborted, uint64_t from, uint64_t to) {
    size_t first = count_ended_before(aborted, from);
    return first < aborted->count && aborted->ranges[first].marker_offset < to;
}

void esk_aborted_collect(const struct esk_aborted *aborted, uint64_t from, uint64_t to,
                         bool takes_earlier, struct esk_buffer *ranges) {
    for (size_t i = count_ended_before(aborted, from); i < aborted->count; i++) {
        const struct esk_aborted_range *range = &aborted->ranges[i];
        if (range->first_offset < to && (takes_earlier || range->first_offset >= from)) {
            esk_buffer_append(ranges, range, sizeof(*range));
        }
        if (range->stable_offset >= to) {
            break;
        }
    }
}
