/* SPDX-License-Identifier: Apache-2.0 */
/* Tells which parts of a log a queue still needs. Plain values without clock or disk. */
#pragma once

#include "model/offset_set.h"
#include "queues/window.h"

/* Sets is_held[i] if ranges[i] has a job that is in the window, in the schedule or not delivered
 * yet. The ranges ascend. `schedule` may be nullptr. */
void esk_queue_mark_unfinished(const struct esk_queue_encoded *window,
                               const struct esk_queue_schedule *schedule,
                               const struct esk_offset_range *ranges, size_t count, bool *is_held);
