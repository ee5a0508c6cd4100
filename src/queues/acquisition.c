/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the records that a worker gets: first the window's available records, then the due jobs
 * of the schedule, and then records that were never delivered.
 *
 * A worker that fails on one record usually fails its whole batch. Suspects, which are records that
 * have failed twice, therefore travel apart from the others, in batches that shrink with each
 * failure until the bad record is alone. After an outage all records are suspects, so each accepted
 * suspect lets the next batch grow by one, as in TCP's slow start.
 *
 * Stubborn records have failed five times. Enough of them would keep all workers busy for ever, so
 * they go in rounds, and each one that travels alone is followed by a batch of the other records.
 *
 * A postponement counts no delivery, so postponed jobs may return for ever. While workers postpone,
 * all available and due jobs therefore go in rounds, and each of their batches is followed by a
 * batch of new jobs. A round includes only the offsets that were delivered or passed when it began.
 *
 * An ordered window delivers only its first job, and admits another only when it is empty. */
#include "queues/window_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "queues/index.h"

#define LONE_DELIVERIES_MIN 4 /* So the last of Kafka's five deliveries is alone. */
#define STUBBORN_DELIVERIES_MIN 5
#define ROUNDS_AFTER_POSTPONEMENT 2 /* The rest of the current round, and a whole one. */

uint64_t esk_queue_window_room(const struct esk_queue_window *window,
                               const struct esk_queue_limits *rules) {
    const struct esk_queue_counts counts = esk_queue_window_counts(window);
    uint64_t used = esk_queue_counts_sum(counts) - ESK_MIN(counts.delayed, rules->delayed_max);
    return rules->pending_max - ESK_MIN(rules->pending_max, used);
}

static void lock_run(struct esk_queue_run *run, const struct esk_queue_limits *rules,
                     struct esk_queue_acquisition *acquisition, struct esk_buffer *ranges) {
    run->deliveries = (uint8_t)ESK_MIN(run->deliveries + 1, ESK_QUEUE_DELIVERIES_MAX);
    run->holder = acquisition->holder;
    run->former_holder = 0;
    run->is_postponed = false;
    run->until_ms = acquisition->until_ms;
    if (run->deliveries >= rules->deliveries_max &&
        run->until_ms < rules->now_ms + rules->last_lock_ms_min) {
        run->until_ms = rules->now_ms + rules->last_lock_ms_min;
    }
    acquisition->records_left -= (uint32_t)(run->end - run->first);
    acquisition->record_count += (uint32_t)(run->end - run->first);
    const struct esk_queue_range range = {run->first, run->end, .deliveries = run->deliveries};
    esk_buffer_append(ranges, &range, sizeof range);
}

/* Returns the size of the largest batch in which a suspect may be delivered. */
static uint32_t batch_size_of(uint8_t deliveries, const struct esk_queue_limits *rules,
                              const struct esk_queue_acquisition *acquisition) {
    if (deliveries + 1 >= rules->deliveries_max) {
        return 1;
    }
    const uint32_t asked = acquisition->records_left + acquisition->record_count;
    const uint32_t shrunk = deliveries >= LONE_DELIVERIES_MIN ? 0 : asked >> (2 * deliveries - 2);
    return ESK_MAX(ESK_MAX(shrunk, acquisition->accepted_suspects), 1u);
}

/* Returns how many records of an available run may join the acquisition. */
static uint32_t admit_run(const struct esk_queue_run *run, const struct esk_queue_limits *rules,
                          struct esk_queue_acquisition *acquisition) {
    const bool is_suspect = run->deliveries >= ESK_QUEUE_SUSPECT_DELIVERIES;
    if (acquisition->record_count > 0 && is_suspect != acquisition->has_suspects) {
        return 0;
    }
    if (is_suspect) {
        const uint32_t size = batch_size_of(run->deliveries, rules, acquisition);
        if (size <= acquisition->record_count) {
            return 0;
        }
        acquisition->has_suspects = true;
        acquisition->records_left =
            ESK_MIN(acquisition->records_left, size - acquisition->record_count);
    }
    return acquisition->records_left;
}

enum choice { CHOICE_ALL, CHOICE_OTHERS, CHOICE_REST_OF_ROUND };

static bool is_chosen(const struct esk_queue_run *run, enum choice choice, uint64_t retry_offset) {
    return run->deliveries >= STUBBORN_DELIVERIES_MIN
               ? choice == CHOICE_ALL || (choice == CHOICE_REST_OF_ROUND && run->end > retry_offset)
               : choice != CHOICE_REST_OF_ROUND;
}

static void acquire_available(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                              uint64_t log_end, enum choice choice,
                              struct esk_queue_acquisition *acquisition,
                              struct esk_buffer *ranges) {
    for (size_t at = 0, block = 0;
         acquisition->records_left > 0 && eski_window_reach_run(window, at, &block); at++) {
        const struct esk_queue_run run = window->runs[at];
        const uint32_t most = run.holder == 0 && run.until_ms == 0 && run.first < log_end &&
                                      is_chosen(&run, choice, acquisition->turn.retry_offset)
                                  ? admit_run(&run, rules, acquisition)
                                  : 0;
        if (most > 0) {
            (void)eski_window_split_at(window,
                                       ESK_MIN(ESK_MIN(run.end, log_end), run.first + most));
            lock_run(&window->runs[at], rules, acquisition, ranges);
        }
    }
}

/* Moves a job from the schedule into the window. */
static void admit_job(struct esk_queue_window *window, uint64_t offset, uint64_t until_ms) {
    const struct esk_queue_run run = {offset, offset + 1, .until_ms = until_ms,
                                      .deliveries =
                                          esk_schedule_edit_remove(&window->schedule, offset)};
    eski_window_decode_range(window, 0, offset, offset + 1);
    const size_t at = eski_window_split_at(window, offset);
    if (at == window->count || window->runs[at].first > offset) {
        eski_window_insert_run(window, at, run);
    }
    window->is_changed = true;
}

/* Makes up to `count` due jobs in [first, end) available, if the window has room. Returns the
 * offset after the last one if others may remain, and otherwise `end`. */
static uint64_t admit_due_jobs(struct esk_queue_window *window,
                               const struct esk_queue_limits *rules, uint64_t first, uint64_t end,
                               uint64_t count) {
    count = ESK_MIN(count, esk_queue_window_room(window, rules));
    uint64_t admitted_end = end;
    for (; count > 0; count--) {
        const uint64_t offset =
            esk_schedule_edit_find_due(&window->schedule, first, ESK_MIN(end, window->next_offset));
        if (offset == ESK_SCHEDULE_NO_OFFSET) {
            admitted_end = end;
            break;
        }
        admit_job(window, offset, 0);
        admitted_end = first = offset + 1;
    }
    esk_queue_window_normalize(window, rules);
    return admitted_end;
}

void esk_queue_window_acquire_new(struct esk_queue_window *window,
                                  const struct esk_queue_limits *rules, uint64_t log_end,
                                  uint64_t room, struct esk_queue_acquisition *acquisition,
                                  struct esk_buffer *ranges) {
    uint64_t left = acquisition->has_suspects ? 0 : acquisition->records_left;
    left = ESK_MIN(left, room);
    while (window->next_offset < log_end) {
        const uint64_t first =
            esk_schedule_edit_find(&window->schedule, false, window->next_offset, log_end);
        const uint64_t end =
            esk_schedule_edit_find(&window->schedule, true, first, ESK_MIN(log_end, first + left));
        eski_window_pass_to(window, end);
        if (first == end) {
            return;
        }
        eski_window_insert_run(window, window->count,
                               (struct esk_queue_run){.first = first, .end = end});
        lock_run(&window->runs[window->count - 1], rules, acquisition, ranges);
        left -= end - first;
    }
}

static void acquire_new(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                        uint64_t log_end, struct esk_queue_acquisition *acquisition,
                        struct esk_buffer *ranges) {
    esk_queue_window_acquire_new(window, rules, log_end, esk_queue_window_room(window, rules),
                                 acquisition, ranges);
}

/* --- The three orders of delivery --- */

/* After a larger batch the turn stays, so that the search for a bad record goes on. */
static void advance_turn(struct esk_queue_acquisition *acquisition,
                         const struct esk_queue_range *first) {
    struct esk_queue_turn *turn = &acquisition->turn;
    const bool is_stubborn = first->deliveries > STUBBORN_DELIVERIES_MIN;
    turn->is_for_others = is_stubborn && acquisition->record_count == 1;
    if (is_stubborn) {
        turn->retry_offset = turn->is_for_others ? first->end : first->first;
    }
}

static void acquire_oldest(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                           uint64_t log_end, struct esk_queue_acquisition *acquisition,
                           struct esk_buffer *ranges) {
    const size_t size_before = ranges->size;
    const struct esk_queue_turn turn = acquisition->turn;
    if (window->schedule.next.due_count > 0) {
        const uint32_t available =
            turn.is_for_others ? 0 : esk_queue_window_counts(window).available;
        (void)admit_due_jobs(window, rules, 0, log_end,
                             acquisition->records_left -
                                 ESK_MIN(acquisition->records_left, available));
    }
    if (turn.is_for_others) {
        acquire_available(window, rules, log_end, CHOICE_OTHERS, acquisition, ranges);
        acquire_new(window, rules, log_end, acquisition, ranges);
    }
    if (ranges->size == size_before && turn.retry_offset > 0) {
        acquire_available(window, rules, log_end, CHOICE_REST_OF_ROUND, acquisition, ranges);
    }
    if (ranges->size == size_before) {
        acquire_available(window, rules, log_end, CHOICE_ALL, acquisition, ranges);
    }
    acquire_new(window, rules, log_end, acquisition, ranges);
}

void esk_queue_turn_note_postponement(struct esk_queue_turn *turn) {
    turn->rounds_left = ROUNDS_AFTER_POSTPONEMENT;
}

/* Stops at a job that may not join the batch, so that it keeps its turn. Returns false if no job of
 * the round is left. */
static bool continue_round(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                           uint64_t log_end, struct esk_queue_acquisition *acquisition,
                           struct esk_buffer *ranges) {
    struct esk_queue_turn *turn = &acquisition->turn;
    const uint64_t first = turn->round_first;
    const uint64_t end = admit_due_jobs(window, rules, first, ESK_MIN(turn->round_end, log_end),
                                        acquisition->records_left);
    bool has_jobs = false;
    for (size_t at = 0, block = 0;
         first < end && eski_window_reach_run(window, at, &block) && window->runs[at].first < end;
         at++) {
        const struct esk_queue_run run = window->runs[at];
        if (run.holder != 0 || run.until_ms != 0 || run.end <= first) {
            continue;
        }
        if (run.first < first) {
            (void)eski_window_split_at(window, first);
            continue;
        }
        const uint32_t most = admit_run(&run, rules, acquisition);
        if (most == 0) {
            return true;
        }
        turn->round_first = ESK_MIN(ESK_MIN(run.end, end), run.first + most);
        (void)eski_window_split_at(window, turn->round_first);
        lock_run(&window->runs[at], rules, acquisition, ranges);
        has_jobs = true;
    }
    return has_jobs;
}

static void acquire_in_rounds(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                              uint64_t log_end, struct esk_queue_acquisition *acquisition,
                              struct esk_buffer *ranges) {
    struct esk_queue_turn *turn = &acquisition->turn;
    const size_t size_before = ranges->size;
    if (turn->is_for_new) {
        acquire_new(window, rules, log_end, acquisition, ranges);
    }
    if (ranges->size == size_before && acquisition->records_left > 0 &&
        !continue_round(window, rules, log_end, acquisition, ranges)) {
        turn->round_first = 0;
        turn->round_end = window->next_offset;
        turn->rounds_left--;
        (void)continue_round(window, rules, log_end, acquisition, ranges);
    }
    acquire_new(window, rules, log_end, acquisition, ranges);
}

/* A job that was postponed before the queue became ordered still precedes the later ones. */
static void recall_postponed_job(struct esk_queue_window *window,
                                 const struct esk_queue_limits *rules) {
    const uint64_t offset =
        esk_schedule_edit_find_postponed(&window->schedule, 0, esk_queue_window_start(window));
    if (offset == ESK_SCHEDULE_NO_OFFSET ||
        esk_queue_window_pending(window) >= ESK_QUEUE_TRACKED_MAX) {
        return;
    }
    struct esk_chunk_times times;
    esk_schedule_edit_get_times(&window->schedule, esk_chunk_base(offset), &times);
    const int64_t delay_ms = times.due_ms[offset % ESK_CHUNK_OFFSETS] - rules->wall_ms;
    admit_job(window, offset,
              delay_ms > 0 ? rules->now_ms + (uint64_t)ESK_MIN(delay_ms, ESK_QUEUE_DELAY_MS_MAX)
                           : 0);
}

static void acquire_in_order(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                             uint64_t log_end, struct esk_queue_acquisition *acquisition,
                             struct esk_buffer *ranges) {
    ESK_ASSERT(rules->pending_max == 1);
    ESK_ASSERT(rules->delayed_max == 0);
    recall_postponed_job(window, rules);
    (void)admit_due_jobs(window, rules, 0, log_end, acquisition->records_left);
    const uint64_t start = esk_queue_window_start(window);
    eski_window_decode_range(window, 0, start, start + 1);
    if (window->count > 0 && start < log_end && esk_queue_window_counts(window).held == 0 &&
        window->runs[0].until_ms == 0 && admit_run(&window->runs[0], rules, acquisition) > 0) {
        (void)eski_window_split_at(window, start + 1);
        lock_run(&window->runs[0], rules, acquisition, ranges);
    }
    acquire_new(window, rules, log_end, acquisition, ranges);
}

void esk_queue_window_acquire(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                              uint64_t log_start, uint64_t log_end,
                              struct esk_queue_acquisition *acquisition,
                              struct esk_buffer *ranges) {
    ESK_ASSERT(acquisition->holder != 0);
    ESK_ASSERT(rules->pending_max <= ESK_QUEUE_PENDING_MAX);
    ESK_ASSERT(rules->delayed_max <= ESK_QUEUE_DELAYED_MAX);
    const size_t size_before = ranges->size;
    esk_queue_window_drop_removed(window, 0, 0, log_start);
    esk_queue_window_normalize(window, rules);
    const uint64_t next_offset = window->next_offset;
    if (window->has_postponed) {
        esk_queue_turn_note_postponement(&acquisition->turn);
    }
    if (rules->is_ordered) {
        acquire_in_order(window, rules, log_end, acquisition, ranges);
    } else if (acquisition->turn.rounds_left > 0) {
        acquire_in_rounds(window, rules, log_end, acquisition, ranges);
    } else {
        acquire_oldest(window, rules, log_end, acquisition, ranges);
    }
    if (ranges->size > size_before) {
        const struct esk_queue_range *first = (const void *)(ranges->data + size_before);
        advance_turn(acquisition, first);
        acquisition->turn.is_for_new = first->first < next_offset;
        window->is_changed = true;
    }
}
