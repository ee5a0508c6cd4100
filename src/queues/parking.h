/* SPDX-License-Identifier: Apache-2.0 */
/* Moves jobs that are not due from a window (window.h) into its schedule, and marks them there when
 * they have become due. */
#pragma once

#include "queues/window.h"

/* Applies a range of ESK_ACK_TYPE_PARK to the holder's records, to records without a holder, and to
 * those from next_offset on. */
void esk_queue_window_park(struct esk_queue_window *window, uint64_t holder,
                           struct esk_queue_range range);

/* Moves the jobs that were just postponed from a normalized window into the schedule. */
void esk_queue_window_park_postponed(struct esk_queue_window *window,
                                     const struct esk_queue_limits *rules);

struct esk_job_time {
    uint64_t offset;
    int64_t due_ms;
};

/* The result of reading the offsets [first, end) of a partition. A search looks for new delayed
 * jobs, and a review checks parked ones. */
struct esk_queue_scan {
    uint64_t topic;
    uint32_t partition;
    bool is_review;
    bool starts_topic; /* Reads nothing, but starts the group in a topic that it has awaited. */
    uint64_t first, end;
    uint64_t due_offset; /* Of the first record that is due, or else `end`. */
    uint64_t log_start;
    struct esk_queue_chunk *found; /* Ascending. The jobs that are not due are `parked`. */
    size_t found_count;
    /* Only for a review: */
    bool needs_no_read;         /* The schedule had the times of all parked jobs. */
    struct esk_job_time *times; /* Ascending. The times that the schedule should keep. */
    size_t time_count;
    bool ends_catching_up; /* A search has reached what was the log's end. */
};
void esk_queue_window_apply_scan(struct esk_queue_window *window,
                                 const struct esk_queue_limits *rules,
                                 const struct esk_queue_scan *scan);
