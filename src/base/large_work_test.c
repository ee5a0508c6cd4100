/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the turns of large work with real threads. */
#include "base/large_work.h"

#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdint.h>

#include <cmocka.h>

#define TURNS 2
#define SMALL_BYTES 1000
#define WORKERS 6
#define JOBS 20

static atomic_uint working, excess_count, done_count;

static void *work_small(void *context) {
    esk_large_work_enlist();
    esk_large_work_begin(SMALL_BYTES);
    esk_large_work_end();
    return context;
}

static void *work_large(void *context) {
    esk_large_work_enlist();
    for (int job = 0; job < JOBS; job++) {
        esk_large_work_begin(SMALL_BYTES + 1);
        esk_large_work_begin(SIZE_MAX / 2); /* A job needs no second turn. */
        excess_count += ++working > TURNS;
        sched_yield();
        working--;
        done_count++;
        esk_large_work_end();
    }
    return context;
}

static void *work_outside_a_worker(void *context) {
    esk_large_work_begin(SIZE_MAX / 2);
    return context;
}

static void large_jobs_take_turns_and_all_finish(void **) {
    pthread_t threads[WORKERS];
    esk_large_work_configure(&(struct esk_large_work_options){TURNS, SMALL_BYTES, SIZE_MAX});
    for (int i = 0; i < WORKERS; i++) {
        assert_int_equal(pthread_create(&threads[i], nullptr, work_large, nullptr), 0);
    }
    for (int i = 0; i < WORKERS; i++) {
        pthread_join(threads[i], nullptr);
    }
    assert_int_equal(excess_count, 0);
    assert_int_equal(done_count, WORKERS * JOBS);
}

static void small_jobs_and_event_loops_go_on_while_all_turns_are_taken(void **) {
    void *(*const works[])(void *) = {work_small, work_outside_a_worker};
    esk_large_work_configure(&(struct esk_large_work_options){1, SMALL_BYTES, SIZE_MAX});
    esk_large_work_enlist();
    esk_large_work_begin(SMALL_BYTES + 1);
    assert_true(esk_large_work_allowance() == SIZE_MAX);
    for (size_t i = 0; i < 2; i++) {
        pthread_t thread;
        assert_int_equal(pthread_create(&thread, nullptr, works[i], nullptr), 0);
        pthread_join(thread, nullptr);
    }
    esk_large_work_end();
    assert_int_equal(esk_large_work_allowance(), SMALL_BYTES);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(large_jobs_take_turns_and_all_finish),
        cmocka_unit_test(small_jobs_and_event_loops_go_on_while_all_turns_are_taken),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
