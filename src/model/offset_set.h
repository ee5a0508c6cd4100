/* SPDX-License-Identifier: Apache-2.0 */
/* A set of offsets, kept as ranges. It is a plain value that does no I/O. */
#pragma once

#include "base/bytes.h"
#include "base/memory.h"

struct esk_offset_range {
    uint64_t first, end; /* The end is exclusive. */
};

/* A zeroed struct is empty. The ranges ascend, and neither overlap nor touch. */
struct esk_offset_set {
    struct esk_offset_range *at;
    size_t count;
};

void esk_offset_set_fini(struct esk_offset_set *set); /* Leaves the set empty. */
/* These three functions ignore empty ranges. */
void esk_offset_set_add(struct esk_offset_set *set, uint64_t first, uint64_t end);
void esk_offset_set_add_all(struct esk_offset_set *set, const struct esk_offset_set *more);
void esk_offset_set_remove(struct esk_offset_set *set, uint64_t first, uint64_t end);

/* Returns how many offsets of [first, end) are in the set. */
uint64_t esk_offset_set_count_in(const struct esk_offset_set *set, uint64_t first, uint64_t end);
/* Returns the first offset from `offset` on that is not in the set. */
uint64_t esk_offset_set_skip(const struct esk_offset_set *set, uint64_t offset);
static inline bool esk_offset_set_covers(const struct esk_offset_set *set, uint64_t first,
                                         uint64_t end) {
    return esk_offset_set_skip(set, first) >= end;
}

/* Each range is two unsigned varints: its distance from the previous end, and its length. */
void esk_offset_set_encode(const struct esk_offset_set *set, struct esk_buffer *out);
/* Adds the encoded ranges to the set. Returns false at a malformed range. */
bool esk_offset_set_decode(struct esk_slice bytes, struct esk_offset_set *set);
