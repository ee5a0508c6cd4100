/* SPDX-License-Identifier: Apache-2.0 */
/* A streams member's report of the task state on its disk (TaskOffsets in KIP-1071). A report is a
 * byte string of rows in ascending order, each with a task and the sum of its changelog offsets.
 * Reports only guide the assignor, and are never stored. The functions are pure. */
#pragma once

#include "groups/partition_set.h"

#define ESK_TASK_OFFSET_NONE (-1)
#define ESK_TASK_OFFSET_LATEST (INT64_MAX / 2) /* The state is up to date. No offset is higher. */

struct esk_task_offset {
    uint64_t task; /* Packed as in a partition set. */
    int64_t offset;
};

/* Adds a row to `heap`, which accepts any order. Ignores a row with a negative offset. */
void esk_task_offsets_add(struct esk_buffer *heap, struct esk_task_offset row);
/* Turns `heap` into a report whose data is never nullptr, and frees `heap`. */
struct esk_slice esk_task_offsets_seal(struct esk_buffer *heap, struct esk_arena *arena);
/* Removes the report's first row and stores it in *row. Returns false at the end. */
bool esk_task_offsets_next(struct esk_slice *report, struct esk_task_offset *row);
/* Returns the task's offset, or ESK_TASK_OFFSET_NONE. */
int64_t esk_task_offsets_find(struct esk_slice report, uint64_t task);
/* Returns `report` plus the rows of `before` that it omits for tasks in the partition set
 * `assigned`, because a member need not report a task that it runs. */
struct esk_slice esk_task_offsets_update(struct esk_slice before, struct esk_slice report,
                                         struct esk_slice assigned, struct esk_arena *arena);
