/* SPDX-License-Identifier: Apache-2.0 */
/* Finds and cancels a single job in a normalized window (window.h) and its schedule. Neither knows
 * the log, so a job that was never delivered may be a delayed one, or no record at all. */
#pragma once

#include "queues/window.h"

/* These values are sent between nodes. */
enum esk_job_state : uint8_t {
    ESK_JOB_DELAYED,
    ESK_JOB_WAITING,
    ESK_JOB_RUNNING,
    ESK_JOB_FINISHED, /* Even if its dead letter is not written yet. */
};

struct esk_job_status {
    enum esk_job_state state;
    uint8_t attempts; /* Including the running one. */
    /* When a delayed job is due, since 1970; 0 if only its record has the time. */
    int64_t next_attempt_ms;
};

struct esk_job_status esk_queue_window_find_job(struct esk_queue_window *window,
                                                const struct esk_queue_limits *rules,
                                                uint64_t offset);
/* Finishes a job that is delayed or waiting. The window must then be normalized again. */
void esk_queue_window_cancel_job(struct esk_queue_window *window, uint64_t offset);
/* Returns whether cancelling the job would add a chunk to the schedule. */
bool esk_queue_window_cancel_needs_memory(const struct esk_queue_window *window, uint64_t offset);
