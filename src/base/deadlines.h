/* SPDX-License-Identifier: Apache-2.0 */
/* An intrusive min-heap of deadlines. Equal deadlines are popped in the order in which they were
 * pushed, so the firing order is deterministic. The heap is not thread-safe and reads no clock: the
 * caller passes the current time. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* A heap node, embedded in the struct that it schedules. A zeroed node is not queued. */
struct esk_deadline {
    uint64_t due_ns;
    size_t position; /* The position in the heap, counted from 1; 0 if not queued. */
};

struct esk_deadlines_entry;
struct esk_deadlines {
    struct esk_deadlines_entry *entries;
    size_t count;
    size_t capacity;
    uint64_t sequence; /* The sequence number of the next push, which breaks ties. */
};

void esk_deadlines_init(struct esk_deadlines *deadlines);
/* Frees the heap. Deadlines that are still queued must not be used with the heap afterwards. */
void esk_deadlines_fini(struct esk_deadlines *deadlines);

static inline bool esk_deadline_queued(const struct esk_deadline *deadline) {
    return deadline->position != 0;
}

/* Queues a deadline for due_ns. A deadline that is already queued is rescheduled, and counts as
 * newly pushed when ties are broken. */
void esk_deadlines_push(struct esk_deadlines *deadlines, struct esk_deadline *deadline,
                        uint64_t due_ns);
/* Removes the deadline from the heap. Does nothing if it is not queued. */
void esk_deadlines_remove(struct esk_deadlines *deadlines, struct esk_deadline *deadline);
/* Returns the earliest deadline without removing it, or nullptr if the heap is empty. */
struct esk_deadline *esk_deadlines_min(const struct esk_deadlines *deadlines);
/* Returns one of the deadlines, for an index below `count`. The first is the earliest. */
struct esk_deadline *esk_deadlines_at(const struct esk_deadlines *deadlines, size_t index);
/* Removes and returns the earliest deadline if it is due at or before now_ns, and otherwise returns
 * nullptr. With a now_ns of UINT64_MAX, every deadline is due. */
struct esk_deadline *esk_deadlines_pop(struct esk_deadlines *deadlines, uint64_t now_ns);
