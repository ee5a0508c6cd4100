/* SPDX-License-Identifier: Apache-2.0 */
/* A row is two big-endian numbers of 64 bits, so the order of the bytes is that of the tasks. */
#include "groups/server_assigned/task_offsets.h"

#include "base/min_max.h"

#include <stdlib.h>

#define TASK_BYTES 8
#define ROW_BYTES 16

static int compare_tasks(const void *a, const void *b) {
    return memcmp(a, b, TASK_BYTES);
}

void esk_task_offsets_add(struct esk_buffer *heap, struct esk_task_offset row) {
    if (row.offset >= 0) {
        esk_buffer_u64(heap, row.task);
        esk_buffer_u64(heap, (uint64_t)ESK_MIN(row.offset, ESK_TASK_OFFSET_LATEST));
    }
}

struct esk_slice esk_task_offsets_seal(struct esk_buffer *heap, struct esk_arena *arena) {
    if (heap->size > 0) {
        qsort(heap->data, heap->size / ROW_BYTES, ROW_BYTES, compare_tasks);
    }
    return esk_buffer_move_to_arena(heap, arena);
}

bool esk_task_offsets_next(struct esk_slice *report, struct esk_task_offset *row) {
    if (report->size == 0) {
        return false;
    }
    *row = (struct esk_task_offset){esk_load_u64(report->data),
                                    (int64_t)esk_load_u64(report->data + TASK_BYTES)};
    *report = esk_slice(report->data + ROW_BYTES, report->size - ROW_BYTES);
    return true;
}

int64_t esk_task_offsets_find(struct esk_slice report, uint64_t task) {
    uint8_t key[TASK_BYTES];
    esk_store_u64(key, task);
    const uint8_t *row = report.size > 0 ? bsearch(key, report.data, report.size / ROW_BYTES,
                                                   ROW_BYTES, compare_tasks)
                                         : nullptr;
    return row != nullptr ? (int64_t)esk_load_u64(row + TASK_BYTES) : ESK_TASK_OFFSET_NONE;
}

struct esk_slice esk_task_offsets_update(struct esk_slice before, struct esk_slice report,
                                         struct esk_slice assigned, struct esk_arena *arena) {
    struct esk_buffer heap = {0};
    esk_buffer_append(&heap, report.data, report.size);
    ESK_PARTITION_SET_EACH(at, assigned) {
        uint64_t task = at.topic_partition;
        if (esk_task_offsets_find(report, task) == ESK_TASK_OFFSET_NONE) {
            esk_task_offsets_add(
                &heap, (struct esk_task_offset){task, esk_task_offsets_find(before, task)});
        }
    }
    return esk_task_offsets_seal(&heap, arena);
}
