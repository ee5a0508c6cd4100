/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the scheduler with real threads and a clock that the test advances. */
#include "platform/disk_scheduler.h"

#include "base/time_units.h"
#include "platform/disk_window.h"

#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define WINDOW (ESK_DISK_WINDOW_UNITS_IDLE * ESK_DISK_UNIT_BYTES)
#define HALF (WINDOW / 2)

static atomic_uint_fast64_t now_ns;
static atomic_uint served_count;
static struct esk_disk_scheduler *scheduler;

static uint64_t read_clock(struct esk_platform *) {
    return now_ns;
}

/* Creates the scheduler, and fills its window with two permits. */
static void begin(struct esk_disk_permit permits[2]) {
    static const struct esk_platform_ops ops = {.monotonic_ns = read_clock};
    static struct esk_platform platform = {.ops = &ops};
    served_count = 0;
    scheduler = esk_disk_scheduler_create(&platform, nullptr);
    esk_disk_report_flush(scheduler, 4096, ESK_NS_PER_MS);
    for (int i = 0; i < 2; i++) {
        permits[i] = esk_disk_acquire(scheduler, ESK_DISK_READ, 100 * HALF);
        assert_true(permits[i].is_bounded);
        assert_int_equal(permits[i].bytes, HALF);
    }
}

struct job {
    enum esk_disk_work work;
    unsigned place;
    pthread_t thread;
};

static void *transfer(void *context) {
    struct job *job = context;
    const struct esk_disk_permit permit = esk_disk_acquire(scheduler, job->work, HALF);
    job->place = ++served_count;
    esk_disk_release(scheduler, permit);
    return nullptr;
}

static void start_waiting(struct job *job, enum esk_disk_work work) {
    size_t before = esk_disk_scheduler_stats(scheduler).waiting_count;
    job->work = work;
    assert_int_equal(pthread_create(&job->thread, nullptr, transfer, job), 0);
    while (esk_disk_scheduler_stats(scheduler).waiting_count == before) {
        assert_int_equal(served_count, 0);
        sched_yield();
    }
}

static void work_that_frees_room_overtakes_reads_and_produces(void **) {
    struct esk_disk_permit permits[2];
    struct job jobs[3];
    begin(permits);
    start_waiting(&jobs[0], ESK_DISK_PRODUCE);
    start_waiting(&jobs[1], ESK_DISK_READ);
    start_waiting(&jobs[2], ESK_DISK_BACKGROUND_WRITE);
    esk_disk_release(scheduler, permits[0]);
    for (unsigned i = 0; i < 3; i++) {
        pthread_join(jobs[i].thread, nullptr);
        assert_int_equal(jobs[i].place, 3 - i);
    }
    esk_disk_scheduler_destroy(scheduler);
}

static void a_whole_transfer_is_split_only_if_it_exceeds_the_window(void **) {
    struct esk_disk_permit permits[2];
    begin(permits);
    esk_disk_release(scheduler, permits[0]);
    esk_disk_release(scheduler, permits[1]);
    permits[0] = esk_disk_acquire_whole(scheduler, ESK_DISK_READ, WINDOW);
    assert_int_equal(permits[0].bytes, WINDOW);
    esk_disk_release(scheduler, permits[0]);
    permits[0] = esk_disk_acquire_whole(scheduler, ESK_DISK_READ, WINDOW + 1);
    assert_int_equal(permits[0].bytes, HALF);
    esk_disk_scheduler_destroy(scheduler);
}

static void a_stream_of_small_transfers_does_not_starve_a_large_one(void **) {
    struct esk_disk_permit permits[2];
    struct job job;
    begin(permits);
    esk_disk_release(scheduler, permits[0]);
    permits[0] = esk_disk_acquire(scheduler, ESK_DISK_READ, HALF / 2);
    start_waiting(&job, ESK_DISK_PRODUCE);
    /* Seven of these are within the share of reads, and an eighth must wait for the produce. */
    for (int i = 0; i < 7; i++) {
        esk_disk_release(scheduler, esk_disk_acquire(scheduler, ESK_DISK_READ, HALF / 2));
    }
    struct job later;
    start_waiting(&later, ESK_DISK_READ);
    esk_disk_release(scheduler, permits[0]);
    pthread_join(job.thread, nullptr);
    pthread_join(later.thread, nullptr);
    assert_int_equal(job.place, 1);
    esk_disk_scheduler_destroy(scheduler);
}

static void transfers_that_hang_hold_up_no_others(void **) {
    struct esk_disk_permit permits[2];
    struct job job;
    begin(permits);
    start_waiting(&job, ESK_DISK_READ);
    now_ns += ESK_NS_PER_S;
    pthread_join(job.thread, nullptr);
    assert_int_equal(esk_disk_scheduler_stats(scheduler).waited_ns, ESK_NS_PER_S);
    esk_disk_scheduler_destroy(scheduler);
}

static void the_window_is_unbounded_while_no_journal_flushes(void **) {
    struct esk_disk_permit permits[2];
    begin(permits);
    now_ns += 11 * ESK_NS_PER_S;
    const struct esk_disk_permit permit = esk_disk_acquire(scheduler, ESK_DISK_READ, 100 * HALF);
    assert_false(permit.is_bounded);
    assert_int_equal(permit.bytes, 100 * HALF);
    esk_disk_scheduler_destroy(scheduler);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(work_that_frees_room_overtakes_reads_and_produces),
        cmocka_unit_test(a_whole_transfer_is_split_only_if_it_exceeds_the_window),
        cmocka_unit_test(a_stream_of_small_transfers_does_not_starve_a_large_one),
        cmocka_unit_test(transfers_that_hang_hold_up_no_others),
        cmocka_unit_test(the_window_is_unbounded_while_no_journal_flushes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
