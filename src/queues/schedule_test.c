/* SPDX-License-Identifier: Apache-2.0 */
/* Runs takes, searches and reviews of a log with delayed jobs in random order, and stores the
 * window and its schedule between some of the steps. */
#include "queues/window.h"

#include "base/min_max.h"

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
    /* A scan whose findings are applied late. */
    struct esk_queue_scan scan;
    struct esk_queue_chunk found[JOBS / ESK_CHUNK_OFFSETS + 1];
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
    uint64_t left = 0, first = JOBS;
    for (uint64_t offset = JOBS; offset-- > 0;) {
        left += !fixture->is_done[offset];
        first = fixture->is_done[offset] ? first : offset;
    }
    assert_int_equal(left, JOBS - fixture->window.next_offset +
                               esk_queue_window_pending(&fixture->window) + edit->next.due_count +
                               edit->next.parked_count -
                               esk_schedule_edit_parked_from(edit, fixture->window.next_offset));
    esk_queue_chunks_encode(edit->next.chunks, edit->next.count, &bytes);
    assert_int_equal(esk_queue_schedule_apply(&fixture->stored, esk_buffer_slice(&bytes)), ESK_OK);
    assert_int_equal(fixture->stored.parked_count, edit->next.parked_count);
    assert_int_equal(fixture->stored.due_count, edit->next.due_count);
    assert_int_equal(first, ESK_MIN(esk_queue_schedule_first(&fixture->stored),
                                    esk_queue_window_start(&fixture->window)));
    fixture->stored.scanned_offset = edit->next.scanned_offset;
    esk_queue_schedule_fini(&edit->next);
    *edit = esk_schedule_edit(&fixture->stored);
    esk_buffer_fini(&bytes);
}

/* Finishes the jobs that are due, and parks the others. Returns how many were acquired. */
static uint32_t take(struct fixture *fixture, uint32_t most) {
    struct esk_queue_acquisition acquisition = {HOLDER, UINT32_MAX, .records_left = most};
    struct esk_buffer bytes = {0};
    esk_queue_window_acquire(&fixture->window, &fixture->rules, 0, JOBS, &acquisition, &bytes);
    const struct esk_queue_range *ranges = (const void *)bytes.data;
    for (size_t i = 0; i < bytes.size / sizeof *ranges; i++) {
        assert_true(ranges[i].deliveries == 1 && (i == 0 || ranges[i - 1].end <= ranges[i].first));
        for (uint64_t offset = ranges[i].first; offset < ranges[i].end; offset++) {
            const struct esk_queue_range job = {offset, offset + 1, .outcome = ESK_ACK_TYPE_ACCEPT,
                                                .time_ms = fixture->due_ms[offset]};
            assert_false(fixture->is_done[offset]);
            fixture->is_done[offset] = is_due(fixture, offset);
            if (fixture->is_done[offset]) {
                esk_queue_window_acknowledge(&fixture->window, &acquisition, job);
            } else {
                esk_queue_window_park(&fixture->window, HOLDER, job);
            }
        }
    }
    esk_buffer_fini(&bytes);
    return acquisition.record_count;
}

/* Applies the previous scan, and makes the next one. */
static void scan(struct fixture *fixture, bool is_review, uint64_t first, uint64_t end) {
    struct esk_queue_scan *made = &fixture->scan;
    esk_queue_window_apply_scan(&fixture->window, made);
    end = ESK_MIN(end, (uint64_t)JOBS);
    *made = (struct esk_queue_scan){.is_review = is_review,
                                    .first = first,
                                    .end = end,
                                    .due_offset = end,
                                    .found = fixture->found};
    for (uint64_t offset = first; offset < end; offset++) {
        if (is_due(fixture, offset)) {
            made->due_offset = ESK_MIN(made->due_offset, offset);
            continue;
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

static void every_job_comes_once_when_it_is_due(void **) {
    for (unsigned seed = 0; seed < 60; seed++) {
        struct fixture fixture = {seed,
                                  .rules = {.now_ms = 100, .pending_max = 20, .deliveries_max = 5}};
        for (size_t i = 0; i < JOBS; i++) {
            fixture.due_ms[i] = below(&fixture, 1 + seed % 4) == 0 ? below(&fixture, 600) : 0;
        }
        for (unsigned step = 0; step < 200; step++) {
            const uint64_t searched =
                ESK_MAX(fixture.window.next_offset, fixture.window.schedule.next.scanned_offset);
            const uint32_t choice = below(&fixture, 10);
            if (choice < 3) {
                take(&fixture, 1 + below(&fixture, 9));
            } else if (choice < 4) {
                scan(&fixture, false, searched, searched + below(&fixture, 150));
            } else if (choice < 6) {
                review(&fixture, 2, 32 + 32 * below(&fixture, 2));
            } else {
                store(&fixture);
                fixture.rules.now_ms += below(&fixture, 14) - UINT64_C(3); /* It also goes back. */
            }
        }
        assert_due_jobs_come(&fixture);
        fixture.rules.now_ms = 1000;
        assert_due_jobs_come(&fixture);
        assert_int_equal(fixture.stored.count, 0);
        esk_queue_window_fini(&fixture.window);
        esk_queue_schedule_fini(&fixture.stored);
    }
}

static void a_trim_counts_each_delayed_job_once(void **) {
    struct fixture fixture = {.rules = {.pending_max = 9, .deliveries_max = 5}};
    esk_queue_window_park(&fixture.window, 0, (struct esk_queue_range){0, 70, .time_ms = 5});
    esk_queue_window_park(&fixture.window, 0, (struct esk_queue_range){80, 200, .time_ms = 5});
    store(&fixture);
    esk_queue_window_drop_removed(&fixture.window, 0, 0, 100);
    assert_int_equal(fixture.window.removed, 100);
    assert_int_equal(fixture.window.schedule.next.parked_count, 100);
    esk_queue_window_fini(&fixture.window);
    esk_queue_schedule_fini(&fixture.stored);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_job_comes_once_when_it_is_due),
        cmocka_unit_test(a_trim_counts_each_delayed_job_once),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
