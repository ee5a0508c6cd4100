/* SPDX-License-Identifier: Apache-2.0 */
/* A job below next_offset is finished unless the window or the schedule has it. A later job is
 * unfinished unless the schedule has it as cancelled. */
#include "queues/job.h"

#include "queues/window_private.h"

/* Returns the run that has only this offset, or nullptr. */
static struct esk_queue_run *isolate_run(struct esk_queue_window *window, uint64_t offset) {
    eski_window_decode_range(window, 0, offset, offset + 1);
    const size_t at = eski_window_split_at(window, offset);
    return eski_window_split_at(window, offset + 1) > at ? &window->runs[at] : nullptr;
}

static struct esk_job_status status_of_run(const struct esk_queue_run *run,
                                           const struct esk_queue_limits *rules) {
    if (esk_queue_run_is_archiving(run)) {
        return (struct esk_job_status){.state = ESK_JOB_FINISHED};
    }
    if (run->holder != 0 || run->until_ms == 0) {
        return (struct esk_job_status){run->holder != 0 ? ESK_JOB_RUNNING : ESK_JOB_WAITING,
                                       .attempts = run->deliveries};
    }
    return (struct esk_job_status){ESK_JOB_DELAYED, run->deliveries,
                                   rules->wall_ms + (int64_t)(run->until_ms - rules->now_ms)};
}

struct esk_job_status esk_queue_window_find_job(struct esk_queue_window *window,
                                                const struct esk_queue_limits *rules,
                                                uint64_t offset) {
    const struct esk_queue_run *run = isolate_run(window, offset);
    if (run != nullptr) {
        return status_of_run(run, rules);
    }
    const uint64_t base = esk_chunk_base(offset), index = offset - base;
    const struct esk_queue_chunk chunk = esk_schedule_edit_get(&window->schedule, base);
    if (((chunk.parked | chunk.due) >> index & 1) == 0) {
        const bool is_finished = offset < window->next_offset || (chunk.cancelled >> index & 1);
        return (struct esk_job_status){.state = is_finished ? ESK_JOB_FINISHED : ESK_JOB_WAITING};
    }
    struct esk_chunk_times times;
    esk_schedule_edit_get_times(&window->schedule, base, &times);
    const bool is_timed = times.timed >> index & 1;
    struct esk_job_status status = {
        ESK_JOB_WAITING, .attempts = times.postponed >> index & 1 ? times.deliveries[index] : 0};
    if ((chunk.parked >> index & 1) && (!is_timed || times.due_ms[index] > rules->wall_ms)) {
        status.state = ESK_JOB_DELAYED;
        status.next_attempt_ms = is_timed ? times.due_ms[index] : 0;
    }
    return status;
}

void esk_queue_window_cancel_job(struct esk_queue_window *window, uint64_t offset) {
    struct esk_schedule_edit *schedule = &window->schedule;
    struct esk_queue_run *run = isolate_run(window, offset);
    if (run != nullptr) {
        *run = (struct esk_queue_run){run->first, run->end, .deliveries = ESK_QUEUE_RUN_DONE};
        window->is_changed = true;
        return;
    }
    (void)esk_schedule_edit_remove(schedule, offset);
    if (offset >= window->next_offset) {
        struct esk_queue_chunk chunk = esk_schedule_edit_get(schedule, esk_chunk_base(offset));
        chunk.cancelled |= esk_chunk_bits(chunk.base, offset, offset + 1);
        esk_schedule_edit_put(schedule, chunk);
        /* Otherwise, the next job would seem to wait for a worker even if it is parked. */
        eski_window_pass_to(
            window, esk_schedule_edit_find(schedule, false, window->next_offset, INT64_MAX));
    }
}

bool esk_queue_window_cancel_needs_memory(const struct esk_queue_window *window, uint64_t offset) {
    const struct esk_queue_chunk chunk =
        esk_schedule_edit_get(&window->schedule, esk_chunk_base(offset));
    return offset > window->next_offset && (chunk.parked | chunk.due | chunk.cancelled) == 0;
}
