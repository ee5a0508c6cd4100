/* SPDX-License-Identifier: Apache-2.0 */
/* Holds a share group's schedules of delayed jobs (queues/schedule.h), and encodes and applies the
 * field `schedules` of the entry queue_scheduled (docs/internals/format-groups.md).
 *
 * Invariant: the group's committed offset is its first unfinished job, whether that is in the
 * window or in the schedule. A partition with a schedule therefore keeps its window's start here.
 */
#pragma once

#include "groups/offsets/commits.h"
#include "queues/schedule.h"

struct esk_consumer_group_state;

struct esk_stored_schedule {
    uint64_t topic;
    uint32_t partition;
    uint64_t window_start;
    struct esk_queue_schedule schedule;
};

/* A zeroed struct is empty. */
struct esk_stored_schedules {
    struct esk_stored_schedule *items; /* Sorted by topic id, then by partition. */
    size_t count;
};
void esk_stored_schedules_fini(struct esk_stored_schedules *schedules);
size_t esk_stored_schedules_bytes(const struct esk_stored_schedules *schedules);
/* Returns nullptr if the partition has none. The pointer is valid until the next entry is applied.
 */
struct esk_stored_schedule *esk_stored_schedules_find(const struct esk_stored_schedules *schedules,
                                                      uint64_t topic, uint32_t partition);
void esk_stored_schedules_remove(struct esk_stored_schedules *schedules, uint64_t topic,
                                 uint32_t partition);
void esk_stored_schedules_drop_topic(struct esk_stored_schedules *schedules, uint64_t topic);

/* Notes the new start of a window, or ESK_NO_COMMIT, and returns the offset to commit. */
uint64_t esk_stored_schedules_move(struct esk_stored_schedules *schedules, uint64_t topic,
                                   uint32_t partition, uint64_t window_start);

/* Appends the row that stores an edit. Rows must be sorted by topic and partition. */
void esk_schedule_row_encode(uint64_t topic, uint32_t partition,
                             const struct esk_schedule_edit *edit, struct esk_buffer *out);
/* Like esk_queue_rows_decode, and also validates the rows' chunks. */
enum esk_err esk_schedule_rows_decode(struct esk_slice bytes, struct esk_buffer *rows,
                                      struct esk_error *error);
/* Applies decoded rows. A row for a partition without a committed offset is skipped. */
void esk_schedule_rows_apply(struct esk_consumer_group_state *group, const struct esk_buffer *rows);
/* Builds the payload of a queue_scheduled entry. The caller owns the block. */
struct esk_block *esk_queue_schedules_payload(struct esk_slice group, struct esk_slice patches,
                                              struct esk_slice totals, struct esk_slice schedules);
/* Emits the group's schedules into a snapshot, after its windows. */
void esk_stored_schedules_snapshot(const struct esk_consumer_group_state *group,
                                   void (*emit)(void *context, struct esk_slice payload),
                                   void *context);
