/* SPDX-License-Identifier: Apache-2.0 */
/* Applies what readers of the log have found out about delayed jobs to a window and its schedule.
 * Such findings may be late or repeated. They only move a job that is still unfinished, so they
 * never bring back a finished one. */
#include "queues/parking.h"

#include "base/min_max.h"
#include "queues/window_private.h"

static void pass_to(struct esk_queue_window *window, uint64_t first, uint64_t end) {
    if (first <= window->next_offset && window->next_offset < end) {
        eski_window_pass_to(window, end);
    }
}

void esk_queue_window_park(struct esk_queue_window *window, uint64_t holder,
                           struct esk_queue_range range) {
    eski_window_decode_range(window, 0, range.first, range.end);
    size_t at = eski_window_split_at(window, range.first);
    for (size_t end = eski_window_split_at(window, range.end); at < end; at++) {
        struct esk_queue_run *run = &window->runs[at];
        /* No worker can have got a job that is not due, so lost takes do not count either. */
        if (eski_run_is_acknowledged(run, holder, ESK_ACK_TYPE_GAP)) {
            esk_schedule_edit_park(&window->schedule, run->first, run->end, range.time_ms);
            *run = (struct esk_queue_run){run->first, run->end, .deliveries = ESK_QUEUE_RUN_DONE};
            window->is_changed = true;
        }
    }
    esk_schedule_edit_park(&window->schedule, ESK_MAX(range.first, window->next_offset), range.end,
                           range.time_ms);
    pass_to(window, range.first, range.end);
}

void esk_queue_window_park_postponed(struct esk_queue_window *window,
                                     const struct esk_queue_limits *rules) {
    for (size_t i = 0; i < window->count; i++) {
        struct esk_queue_run *run = &window->runs[i];
        if (!run->is_postponed || run->holder != 0 || esk_queue_run_is_archiving(run)) {
            continue;
        }
        const int64_t due_ms =
            run->until_ms != 0 ? rules->wall_ms + (int64_t)(run->until_ms - rules->now_ms) : 0;
        for (uint64_t offset = run->first; offset < run->end; offset++) {
            esk_schedule_edit_postpone(&window->schedule, offset, due_ms, run->deliveries);
        }
        *run = (struct esk_queue_run){run->first, run->end, .deliveries = ESK_QUEUE_RUN_DONE};
    }
    esk_queue_window_normalize(window, rules);
}

/* If the jobs have become due since they were read, those in the window may be waiting for a retry.
 * They stay there, because a take checks their time anyway. */
static void park_found(struct esk_queue_window *window, const struct esk_queue_chunk *found,
                       int64_t now_ms) {
    const uint64_t lowest = found->earliest_ms <= now_ms ? window->next_offset : 0;
    for (uint64_t bits = found->parked & esk_chunk_bits(found->base, lowest, UINT64_MAX);
         bits != 0;) {
        const uint64_t first = found->base + (uint64_t)__builtin_ctzll(bits);
        const uint64_t others = ~bits & esk_chunk_bits(found->base, first, UINT64_MAX);
        const uint64_t end =
            found->base + (others != 0 ? (uint64_t)__builtin_ctzll(others) : ESK_CHUNK_OFFSETS);
        esk_queue_window_park(window, 0,
                              (struct esk_queue_range){first, end, .time_ms = found->earliest_ms});
        bits &= ~esk_chunk_bits(found->base, first, end);
    }
}

static void apply_search(struct esk_queue_window *window, const struct esk_queue_scan *scan,
                         int64_t now_ms) {
    struct esk_queue_schedule *next = &window->schedule.next;
    /* After a seek, the scan may no longer continue the earlier ones. */
    if (scan->first <= ESK_MAX(next->scanned_offset, window->next_offset) &&
        scan->end > next->scanned_offset) {
        next->scanned_offset = scan->end;
        window->schedule.is_changed = true;
    }
    if (scan->ends_catching_up && next->is_catching_up) {
        next->is_catching_up = false;
        window->schedule.is_changed = true;
    }
    for (size_t i = 0; i < scan->found_count; i++) {
        park_found(window, &scan->found[i], now_ms);
    }
    if (scan->found_count > 0 || next->parked_count > 0) {
        pass_to(window, scan->first, scan->due_offset);
    }
}

/* Adds the scan's times from number *at on that belong to the chunk, and advances *at. */
static void keep_times(struct esk_schedule_edit *schedule, const struct esk_queue_scan *scan,
                       const struct esk_queue_chunk *chunk, struct esk_chunk_times *times,
                       size_t *at) {
    const uint64_t timed_before = times->timed;
    for (; *at < scan->time_count && esk_chunk_base(scan->times[*at].offset) == chunk->base;
         ++*at) {
        const uint64_t index = scan->times[*at].offset - chunk->base;
        if ((chunk->parked & ~times->timed) >> index & 1) {
            times->timed |= UINT64_C(1) << index;
            times->due_ms[index] = scan->times[*at].due_ms;
        }
    }
    if (times->timed != timed_before) {
        esk_schedule_edit_put_times(schedule, chunk->base, times);
    }
}

/* A job with a time in the schedule is judged by that time, and any other by what was read. */
static void review_chunk(struct esk_queue_window *window, const struct esk_queue_scan *scan,
                         const struct esk_queue_chunk *found, int64_t now_ms, size_t *time_at) {
    struct esk_queue_chunk chunk = esk_schedule_edit_get(&window->schedule, found->base);
    struct esk_chunk_times times;
    esk_schedule_edit_get_times(&window->schedule, chunk.base, &times);
    keep_times(&window->schedule, scan, &chunk, &times, time_at);
    const uint64_t untimed = chunk.parked & ~times.timed;
    const uint64_t examined =
        scan->needs_no_read ? 0 : untimed & esk_chunk_bits(chunk.base, scan->first, scan->end);
    uint64_t due = examined & ~found->parked;
    int64_t earliest_ms = untimed != due ? found->earliest_ms : INT64_MAX;
    for (uint64_t bits = chunk.parked & times.timed; bits != 0; bits &= bits - 1) {
        const int index = __builtin_ctzll(bits);
        if (times.due_ms[index] <= now_ms) {
            due |= UINT64_C(1) << index;
        } else {
            earliest_ms = ESK_MIN(earliest_ms, times.due_ms[index]);
        }
    }
    if (examined == untimed) {
        chunk.earliest_ms = earliest_ms;
    }
    chunk.parked &= ~due;
    chunk.due |= due & esk_chunk_bits(chunk.base, 0, window->next_offset);
    esk_schedule_edit_put(&window->schedule, chunk);
}

static void apply_review(struct esk_queue_window *window, const struct esk_queue_scan *scan,
                         int64_t now_ms) {
    size_t at = 0, time_at = 0;
    for (uint64_t base = esk_chunk_base(scan->first); base < scan->end; base += ESK_CHUNK_OFFSETS) {
        const struct esk_queue_chunk found =
            at < scan->found_count && scan->found[at].base == base
                ? scan->found[at++]
                : (struct esk_queue_chunk){base, .earliest_ms = INT64_MAX};
        review_chunk(window, scan, &found, now_ms, &time_at);
    }
}

void esk_queue_window_apply_scan(struct esk_queue_window *window,
                                 const struct esk_queue_limits *rules,
                                 const struct esk_queue_scan *scan) {
    esk_queue_window_drop_removed(window, 0, 0, scan->log_start);
    if (scan->is_review) {
        apply_review(window, scan, rules->wall_ms);
    } else {
        apply_search(window, scan, rules->wall_ms);
    }
}
