/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a share group's schedules (queues/schedule.h) up to date, in the group's coordinator and
 * whether or not a worker runs. A scheduler has two loops, so that a long search delays no job:
 *
 *   every second:  ask the leaders where the last batch with delayed jobs ends
 *                  read from the windows' ends up to there, and park the jobs that are not due
 *   every 100 ms:  read the chunks whose time has come, unless they have their jobs' times,
 *                  and mark the jobs that are due
 *
 * A scheduler stores nothing itself, and a failed step is simply left to a later round. A take
 * checks each job that it reads (delayed_jobs.c), so a late or failed scan makes no job early. */
#pragma once

#include "broker/consume/consume.h"
#include "broker/queues/call.h"
#include "queues/parking.h"

/* --- The schedulers of a shard (scheduler.c) --- */

/* Makes sure that a group has a scheduler, which lives as long as the group and the coordinator's
 * term. With has_parked, it begins to look for due jobs at once. */
void eski_scheduler_watch(struct esk_broker_shard *shard, struct esk_slice group, bool has_parked);
/* Ends the schedulers of an offset partition, or all if the shard is stopping. Returns false while
 * one of them is still in a round. */
bool eski_schedulers_end(struct esk_broker_shard *shard, uint32_t partition);

/* --- Reading the log for a scheduler (scanner.c) --- */

struct eski_scanner {
    struct esk_broker_shard *shard;
    bool shows_uncommitted;
    bool keeps_times; /* A review that is costly also reports the times of the jobs. */
    /* The struct esk_queue_scan to make, each with its partition, its offsets and is_review. The
     * caller frees the buffer. */
    struct esk_buffer scans;
    size_t next;            /* The first scan that has not been made. */
    struct esk_arena arena; /* Holds the findings. The caller resets it. */
    void (*done)(struct eski_scanner *scanner);
    bool is_cut_short; /* Output: a scan has made progress, but has not reached its end. */
    bool has_failed;   /* Output: a scan has made no progress. */
    /* Internal state: */
    uint64_t cursor, deadline_ns;
    uint64_t read_bytes; /* Of the current scan. */
    struct esk_buffer found, times;
    struct esk_consume consume;
};
/* Makes some of the remaining scans, and advances `next`. A scan that fails or takes
 * long gets a lower `end`. `done` may be called before the function returns. */
void eski_scanner_run(struct eski_scanner *scanner);

/* --- The limit on the schedules' memory (delay_limit.c) --- */

struct esk_partition_note;

/* Makes all nodes refuse delayed jobs for the group's topics, if its schedules are too large. */
void eski_delay_limit_enforce(struct esk_broker_shard *shard,
                              const struct esk_consumer_group_state *state);
/* Returns whether the group's schedules may grow by this many bytes for something optional. */
bool eski_schedules_have_room(const struct esk_broker_shard *shard,
                              const struct esk_consumer_group_state *state, size_t bytes);
/* Returns whether reviews may store the times of delayed jobs. */
bool eski_schedules_may_keep_times(const struct esk_broker_shard *shard);
/* Returns the offset up to which a take may acquire records. It is below log_end if the queue has
 * paused, because it lacks the memory for its backlog's delayed jobs. */
uint64_t eski_schedule_limit_end(const struct esk_broker_shard *shard,
                                 const struct esk_queue_window *window, uint64_t log_end);
/* Returns whether such a pause rules out the scan. `stored` may be nullptr. */
bool eski_scan_must_pause(const struct esk_broker_shard *shard,
                          const struct esk_queue_schedule *stored,
                          const struct esk_queue_scan *scan);
/* Completes a normalized window's changes to its schedule, before both are stored. `state` and
 * `note` may be nullptr. */
void eski_schedule_prepare(const struct esk_broker_shard *shard,
                           const struct esk_consumer_group_state *state,
                           const struct esk_queue_limits *rules, struct esk_partition_note *note,
                           struct esk_queue_window *window);
