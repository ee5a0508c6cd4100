/* SPDX-License-Identifier: Apache-2.0 */
/* Runs takes, searches, reviews and cancellations on a log with delayed jobs in random order, and
 * stores the window and its schedule between some of the steps. */
#include "queues/parking.h"

#include "base/min_max.h"
#include "queues/job.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define JOBS 700
#define HOLDER 2

struct fixture {
    unsigned seed;
    struct esk_queue_limits rules;
    struct esk_queue_window window;
    struct esk_queue_schedule stored;
    int64_t due_ms[JOBS];
    bool is_done[JOBS];
    bool fails; /* Workers postpone or release some jobs. */
    uint8_t attempts[JOBS];
    int64_t resumes_ms[JOBS]; /* Of a job that was given back; 0 if it was never delivered. */
    struct esk_queue_turn turn;
    /* A scan whose findings are applied late. */
    struct esk_queue_scan scan;
    struct esk_queue_chunk found[JOBS / ESK_CHUNK_OFFSETS + 1];
    struct esk_job_time times[JOBS];
};

static uint32_t below(struct fixture *fixture, uint32_t bound) {
    return (uint32_t)rand_r(&fixture->seed) % bound;
}

static bool is_due(const struct fixture *fixture, uint64_t offset) {
    return fixture->due_ms[offset] <= (int64_t)fixture->rules.now_ms;
}

static void store(struct fixture *fixture) {
    struct esk_schedule_edit *edit = &fixture->window.schedule;
    struct esk_buffer bytes = {0};
    esk_queue_window_normalize(&fixture->window, &fixture->rules);
    if (fixture->window.has_postponed && !fixture->rules.is_ordered) {
        esk_queue_turn_note_postponement(&fixture->turn);
        esk_queue_window_park_postponed(&fixture->window, &fixture->rules);
    }
    fixture->window.has_postponed = false;
    uint64_t left = 0, first = JOBS;
    for (uint64_t offset = JOBS; offset-- > 0;) {
        left += !fixture->is_done[offset];
        first = fixture->is_done[offset] ? first : offset;
    }
    assert_int_equal(left, JOBS - fixture->window.next_offset +
                               esk_queue_window_pending(&fixture->window) + edit->next.due_count +
                               edit->next.parked_count - edit->next.cancelled_count -
                               esk_schedule_edit_parked_from(edit, fixture->window.next_offset));
    esk_queue_schedule_encode(&edit->next, false, SIZE_MAX, &(size_t){0}, &bytes);
    assert_int_equal(esk_queue_schedule_apply(&fixture->stored, esk_buffer_slice(&bytes)), ESK_OK);
    assert_int_equal(fixture->stored.parked_count, edit->next.parked_count);
    assert_int_equal(fixture->stored.due_count, edit->next.due_count);
    assert_int_equal(fixture->stored.cancelled_count, edit->next.cancelled_count);
    assert_int_equal(first, ESK_MIN(esk_queue_schedule_first(&fixture->stored),
                                    esk_queue_window_start(&fixture->window)));
    fixture->stored.scanned_offset = edit->next.scanned_offset;
    esk_queue_schedule_fini(&edit->next);
    *edit = esk_schedule_edit(&fixture->stored);
    esk_buffer_fini(&bytes);
}

static void work_on(struct fixture *fixture, uint64_t offset, uint8_t deliveries) {
    struct esk_queue_range job = {offset, offset + 1, .outcome = ESK_ACK_TYPE_ACCEPT};
    const uint64_t resumes_ms = fixture->rules.now_ms + 20 * below(fixture, 3);
    assert_int_equal(deliveries, fixture->attempts[offset] + 1);
    assert_true(fixture->resumes_ms[offset] <= (int64_t)fixture->rules.now_ms);
    for (uint64_t other = 0; other < JOBS && fixture->rules.is_ordered; other++) {
        const bool is_passable = other > offset || fixture->due_ms[other] > 0;
        assert_true(other == offset || fixture->is_done[other] ||
                    (is_passable && fixture->resumes_ms[other] == 0));
    }
    if (fixture->fails && below(fixture, 2) == 0) {
        job.outcome = below(fixture, 3) == 0 ? ESK_ACK_TYPE_RELEASE : ESK_ACK_TYPE_POSTPONE;
        fixture->attempts[offset] =
            job.outcome == ESK_ACK_TYPE_RELEASE ? deliveries : fixture->attempts[offset];
        fixture->resumes_ms[offset] = (int64_t)resumes_ms;
    }
    fixture->is_done[offset] = job.outcome == ESK_ACK_TYPE_ACCEPT;
    esk_queue_window_acknowledge(
        &fixture->window, &(struct esk_queue_acquisition){HOLDER, .available_ms = resumes_ms}, job);
}

/* Works on the jobs that are due, and parks the others. Returns how many were acquired. */
static uint32_t take(struct fixture *fixture, uint32_t most) {
    struct esk_queue_acquisition acquisition = {HOLDER, UINT32_MAX, .records_left = most,
                                                .turn = fixture->turn};
    struct esk_buffer bytes = {0};
    esk_queue_window_acquire(&fixture->window, &fixture->rules, 0, JOBS, &acquisition, &bytes);
    fixture->turn = acquisition.turn;
    const struct esk_queue_range *ranges = (const void *)bytes.data;
    for (size_t i = 0; i < bytes.size / sizeof *ranges; i++) {
        assert_true(i == 0 || ranges[i - 1].end <= ranges[i].first);
        for (uint64_t offset = ranges[i].first; offset < ranges[i].end; offset++) {
            assert_false(fixture->is_done[offset]);
            if (is_due(fixture, offset)) {
                work_on(fixture, offset, ranges[i].deliveries);
            } else {
                esk_queue_window_park(&fixture->window, HOLDER,
                                      (struct esk_queue_range){offset, offset + 1,
                                                               .time_ms = fixture->due_ms[offset]});
            }
        }
    }
    esk_buffer_fini(&bytes);
    return acquisition.record_count;
}

static void check_and_cancel(struct fixture *fixture, uint64_t offset, bool cancels) {
    esk_queue_window_normalize(&fixture->window, &fixture->rules);
    const struct esk_job_status status =
        esk_queue_window_find_job(&fixture->window, &fixture->rules, offset);
    assert_int_equal(status.state == ESK_JOB_FINISHED, fixture->is_done[offset]);
    if (!fixture->is_done[offset]) {
        assert_int_equal(status.attempts, fixture->attempts[offset]);
        if (fixture->resumes_ms[offset] > (int64_t)fixture->rules.now_ms) {
            assert_int_equal(status.next_attempt_ms, fixture->resumes_ms[offset]);
        }
        if (cancels) {
            esk_queue_window_cancel_job(&fixture->window, offset);
            fixture->is_done[offset] = true;
        }
    }
}

static void set_time(struct fixture *fixture, uint64_t now_ms) {
    fixture->rules.now_ms = now_ms;
    fixture->rules.wall_ms = (int64_t)now_ms;
}

/* Applies the previous scan, and makes the next one. */
static void scan(struct fixture *fixture, bool is_review, uint64_t first, uint64_t end) {
    struct esk_queue_scan *made = &fixture->scan;
    esk_queue_window_apply_scan(&fixture->window, &fixture->rules, made);
    end = ESK_MIN(end, (uint64_t)JOBS);
    *made = (struct esk_queue_scan){.is_review = is_review,
                                    .first = first,
                                    .end = end,
                                    .due_offset = end,
                                    .found = fixture->found,
                                    .times = fixture->times};
    const bool keeps_times = is_review && below(fixture, 2) == 0;
    for (uint64_t offset = first; offset < end; offset++) {
        if (is_due(fixture, offset)) {
            made->due_offset = ESK_MIN(made->due_offset, offset);
            continue;
        }
        if (keeps_times) {
            made->times[made->time_count++] =
                (struct esk_job_time){offset, fixture->due_ms[offset]};
        }
        const uint64_t base = esk_chunk_base(offset);
        if (made->found_count == 0 || made->found[made->found_count - 1].base != base) {
            made->found[made->found_count++] =
                (struct esk_queue_chunk){base, .earliest_ms = INT64_MAX};
        }
        struct esk_queue_chunk *chunk = &made->found[made->found_count - 1];
        chunk->parked |= esk_chunk_bits(base, offset, offset + 1);
        chunk->earliest_ms = ESK_MIN(chunk->earliest_ms, fixture->due_ms[offset]);
    }
}

/* Returns the number of chunks whose time has come. */
static size_t review(struct fixture *fixture, size_t most, uint64_t span) {
    struct esk_buffer bytes = {0};
    esk_queue_schedule_list_reviews(&fixture->stored, (int64_t)fixture->rules.now_ms, most, &bytes);
    const struct esk_queue_chunk *chunks = (const void *)bytes.data;
    const size_t count = bytes.size / sizeof *chunks;
    for (size_t i = 0; i < count; i++) {
        scan(fixture, true, chunks[i].base, chunks[i].base + span);
    }
    esk_buffer_fini(&bytes);
    return count;
}

static void assert_due_jobs_come(struct fixture *fixture) {
    do {
        scan(fixture, true, 0, 0);
        store(fixture);
    } while (review(fixture, 3, ESK_CHUNK_OFFSETS) + take(fixture, 30) > 0);
    for (uint64_t offset = 0; offset < JOBS; offset++) {
        assert_true(fixture->is_done[offset] || !is_due(fixture, offset));
    }
}

static void run_step(struct fixture *fixture) {
    const uint64_t searched =
        ESK_MAX(fixture->window.next_offset, fixture->window.schedule.next.scanned_offset);
    const uint32_t choice = below(fixture, fixture->fails ? 13 : 10);
    if (choice < 3) {
        take(fixture, 1 + below(fixture, 9));
    } else if (choice < 4) {
        scan(fixture, false, searched, searched + below(fixture, 150));
    } else if (choice < 6) {
        review(fixture, 2, 32 + 32 * below(fixture, 2));
    } else if (choice < 10) {
        store(fixture);
        /* The time also goes back, unless it has to show that no retry is early. */
        set_time(fixture, fixture->rules.now_ms + below(fixture, 14) - (fixture->fails ? 0 : 3));
    } else {
        const uint64_t first = below(fixture, JOBS - 20);
        for (uint64_t offset = first; offset < first + 20; offset++) {
            check_and_cancel(fixture, offset, choice == 10 && below(fixture, 3) > 0);
        }
    }
}

static void run_seed(unsigned seed, bool fails, bool is_ordered) {
    struct fixture fixture = {seed, .fails = fails,
                              .rules = {.pending_max = is_ordered ? 1 : 20,
                                        .deliveries_max = ESK_QUEUE_UNLIMITED,
                                        .is_ordered = is_ordered}};
    set_time(&fixture, 100);
    for (size_t i = 0; i < JOBS; i++) {
        fixture.due_ms[i] = below(&fixture, 1 + seed % 4) == 0 ? below(&fixture, 600) : 0;
    }
    for (unsigned step = 0; step < 200; step++) {
        run_step(&fixture);
    }
    fixture.fails = false;
    set_time(&fixture, fixture.rules.now_ms + (fails ? 40 : 0));
    assert_due_jobs_come(&fixture);
    set_time(&fixture, fixture.rules.now_ms + 1000);
    assert_due_jobs_come(&fixture);
    assert_int_equal(esk_queue_schedule_first(&fixture.stored), ESK_SCHEDULE_NO_OFFSET);
    assert_int_equal(fixture.stored.count + fixture.stored.times.count, 0);
    assert_int_equal(fixture.stored.times_bytes + fixture.stored.postponed_count, 0);
    esk_queue_window_fini(&fixture.window);
    esk_queue_schedule_fini(&fixture.stored);
}

static void every_job_comes_once_when_it_is_due(void **) {
    for (unsigned seed = 0; seed < 60; seed++) {
        run_seed(seed, false, false);
    }
}

static void jobs_keep_their_attempts_and_times_and_cancelled_ones_never_come(void **) {
    for (unsigned seed = 0; seed < 100; seed++) {
        run_seed(seed, true, false);
    }
}

static void an_ordered_window_passes_only_delayed_jobs_that_were_never_delivered(void **) {
    for (unsigned seed = 0; seed < 40; seed++) {
        run_seed(seed, true, true);
    }
}

/* Every job is postponed at once, and is due again at the next take. The log keeps growing. */
static void postponed_jobs_take_turns_with_each_other_and_with_new_ones(void **) {
    for (unsigned parks = 0; parks < 2; parks++) {
        struct fixture fixture = {.rules = {.pending_max = JOBS, .deliveries_max = 5}};
        set_time(&fixture, 100);
        unsigned last_steps[JOBS] = {0};
        for (unsigned step = 1; step <= 1000; step++) {
            struct esk_queue_acquisition acquisition = {HOLDER, UINT32_MAX, .records_left = 1,
                                                        .turn = fixture.turn, .available_ms = 100};
            struct esk_buffer bytes = {0};
            esk_queue_window_acquire(&fixture.window, &fixture.rules, 0, JOBS, &acquisition,
                                     &bytes);
            fixture.turn = acquisition.turn;
            struct esk_queue_range job = *(const struct esk_queue_range *)(void *)bytes.data;
            esk_buffer_fini(&bytes);
            job.outcome = ESK_ACK_TYPE_POSTPONE;
            esk_queue_window_acknowledge(&fixture.window, &acquisition, job);
            last_steps[job.first] = step;
            if (parks) {
                store(&fixture);
            }
        }
        assert_in_range(fixture.window.next_offset, 499, 501);
        for (uint64_t offset = 0; offset < fixture.window.next_offset; offset++) {
            assert_true(last_steps[offset] > 250);
        }
        esk_queue_window_fini(&fixture.window);
        esk_queue_schedule_fini(&fixture.stored);
    }
}

static void cancelling_a_million_delayed_jobs_takes_no_more_memory(void **) {
    const uint64_t end = 1000001;
    struct esk_queue_window window = {0};
    struct esk_queue_schedule stored[2] = {0};
    esk_queue_window_park(&window, 0, (struct esk_queue_range){1, end, .time_ms = 5});
    for (size_t i = 0; i < 2; i++) {
        struct esk_buffer bytes = {0};
        esk_queue_schedule_encode(&window.schedule.next, false, SIZE_MAX, &(size_t){0}, &bytes);
        assert_int_equal(esk_queue_schedule_apply(&stored[i], esk_buffer_slice(&bytes)), ESK_OK);
        esk_buffer_fini(&bytes);
        for (uint64_t offset = 1; offset < end && i == 0; offset++) {
            esk_queue_window_cancel_job(&window, offset);
        }
    }
    assert_int_equal(stored[1].cancelled_count, end - 1);
    assert_int_equal(esk_queue_schedule_bytes(&stored[1]), esk_queue_schedule_bytes(&stored[0]));
    esk_queue_window_cancel_job(&window, 0);
    assert_int_equal(window.next_offset, end);
    assert_int_equal(window.schedule.next.cancelled_count, 0);
    esk_queue_window_fini(&window);
    esk_queue_schedule_fini(&stored[0]);
    esk_queue_schedule_fini(&stored[1]);
}

/* Offset 65 is delayed until 1000, 66 is postponed until 300 after 2 attempts, and 67 is cancelled.
 */
static void the_stored_form_of_times_and_cancellations_stays_the_same(void **) {
    static const uint8_t golden[] = {0x01, 0x0e, 0x08, 0xac, 0x82, 0x80, 0x80, 0x80, 0x80, 0x80,
                                     0x80, 0x80, 0x01, 0x06, 0x04, 0xe8, 0x07, 0xac, 0x02, 0x02};
    struct esk_queue_schedule stored = {0};
    for (size_t size = 1; size < sizeof golden; size++) {
        assert_int_equal(esk_queue_schedule_apply(nullptr, esk_slice(golden, size)),
                         ESK_ERR_CORRUPT);
    }
    assert_int_equal(esk_queue_schedule_apply(&stored, esk_slice(golden, sizeof golden)), ESK_OK);
    struct esk_queue_window window = {.schedule = esk_schedule_edit(&stored)};
    const struct esk_queue_limits rules = {0};
    assert_int_equal(esk_queue_window_find_job(&window, &rules, 65).next_attempt_ms, 1000);
    assert_int_equal(esk_queue_window_find_job(&window, &rules, 66).next_attempt_ms, 300);
    assert_int_equal(esk_queue_window_find_job(&window, &rules, 66).attempts, 2);
    assert_int_equal(esk_queue_window_find_job(&window, &rules, 67).state, ESK_JOB_FINISHED);
    struct esk_buffer bytes = {0};
    esk_queue_schedule_encode(&stored, true, SIZE_MAX, &(size_t){0}, &bytes);
    assert_true(esk_slice_equal(esk_buffer_slice(&bytes), esk_slice(golden, sizeof golden)));
    esk_buffer_fini(&bytes);
    esk_queue_window_fini(&window);
    esk_queue_schedule_fini(&stored);
}

static void a_trim_counts_each_delayed_job_once(void **) {
    struct fixture fixture = {.rules = {.pending_max = 9, .deliveries_max = 5}};
    esk_queue_window_park(&fixture.window, 0, (struct esk_queue_range){0, 70, .time_ms = 5});
    esk_queue_window_park(&fixture.window, 0, (struct esk_queue_range){80, 200, .time_ms = 5});
    for (uint64_t offset = 98; offset < 102; offset++) {
        check_and_cancel(&fixture, offset, true);
    }
    store(&fixture);
    esk_queue_window_drop_removed(&fixture.window, 0, 0, 100);
    assert_int_equal(fixture.window.removed, 98);
    assert_int_equal(fixture.window.schedule.next.parked_count, 98);
    esk_queue_window_fini(&fixture.window);
    esk_queue_schedule_fini(&fixture.stored);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_job_comes_once_when_it_is_due),
        cmocka_unit_test(jobs_keep_their_attempts_and_times_and_cancelled_ones_never_come),
        cmocka_unit_test(an_ordered_window_passes_only_delayed_jobs_that_were_never_delivered),
        cmocka_unit_test(postponed_jobs_take_turns_with_each_other_and_with_new_ones),
        cmocka_unit_test(cancelling_a_million_delayed_jobs_takes_no_more_memory),
        cmocka_unit_test(the_stored_form_of_times_and_cancellations_stays_the_same),
        cmocka_unit_test(a_trim_counts_each_delayed_job_once),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
