/* SPDX-License-Identifier: Apache-2.0 */
/* Applies what readers of the log have found out about delayed jobs to a window and its schedule.
 * Such findings may be late or repeated. They only move a job that is still unfinished, so they
 * never bring back a finished one. */
#include "queues/window_private.h"

#include "base/min_max.h"

static void pass_to(struct esk_queue_window *window, uint64_t first, uint64_t end) {
    if (first <= window->next_offset && window->next_offset < end) {
        window->next_offset = end;
        window->is_changed = true;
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

static void park_found(struct esk_queue_window *window, const struct esk_queue_chunk *found) {
    for (uint64_t bits = found->parked; bits != 0;) {
        const uint64_t first = found->base + (uint64_t)__builtin_ctzll(bits);
        const uint64_t others = ~bits & esk_chunk_bits(found->base, first, UINT64_MAX);
        const uint64_t end =
            found->base + (others != 0 ? (uint64_t)__builtin_ctzll(others) : ESK_CHUNK_OFFSETS);
        esk_queue_window_park(window, 0,
                              (struct esk_queue_range){first, end, .time_ms = found->earliest_ms});
        bits &= ~esk_chunk_bits(found->base, first, end);
    }
}

static void apply_search(struct esk_queue_window *window, const struct esk_queue_scan *scan) {
    struct esk_queue_schedule *next = &window->schedule.next;
    /* After a seek, the scan may no longer continue the earlier ones. */
    if (scan->first <= ESK_MAX(next->scanned_offset, window->next_offset) &&
        scan->end > next->scanned_offset) {
        next->scanned_offset = scan->end;
        window->schedule.is_changed = true;
    }
    for (size_t i = 0; i < scan->found_count; i++) {
        park_found(window, &scan->found[i]);
    }
    if (scan->found_count > 0 || next->parked_count > 0) {
        pass_to(window, scan->first, scan->due_offset);
    }
}

static void apply_review(struct esk_queue_window *window, const struct esk_queue_scan *scan) {
    size_t at = 0;
    for (uint64_t base = esk_chunk_base(scan->first); base < scan->end; base += ESK_CHUNK_OFFSETS) {
        const struct esk_queue_chunk found =
            at < scan->found_count && scan->found[at].base == base
                ? scan->found[at++]
                : (struct esk_queue_chunk){.earliest_ms = INT64_MAX};
        struct esk_queue_chunk chunk = esk_schedule_edit_get(&window->schedule, base);
        const uint64_t examined = chunk.parked & esk_chunk_bits(base, scan->first, scan->end);
        const uint64_t due = examined & ~found.parked;
        if (examined == chunk.parked) {
            chunk.earliest_ms = found.earliest_ms;
        }
        chunk.parked &= ~due;
        chunk.due |= due & esk_chunk_bits(base, 0, window->next_offset);
        esk_schedule_edit_put(&window->schedule, chunk);
    }
}

void esk_queue_window_apply_scan(struct esk_queue_window *window,
                                 const struct esk_queue_scan *scan) {
    esk_queue_window_drop_removed(window, 0, 0, scan->log_start);
    if (scan->is_review) {
        apply_review(window, scan);
    } else {
        apply_search(window, scan);
    }
}
