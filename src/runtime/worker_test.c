/* SPDX-License-Identifier: Apache-2.0 */
#include "base/list.h"
#include "base/memory.h"
#include "runtime/platform.h"

#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { COUNT = 2000 };

struct job {
    struct esk_mail mail;
    struct esk_executor *worker;
    atomic_uint *counter;
    unsigned order; /* The job's position in the order of execution, counted from 1. */
    bool current;
    unsigned again; /* How many more times the job posts itself. */
};

static void work(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    job->order = atomic_fetch_add(job->counter, 1) + 1;
    job->current = esk_executor_is_current(job->worker);
    if (job->again > 0) {
        job->again--;
        esk_post(job->worker, mail);
    }
}

static void post_jobs(unsigned threads, struct job *jobs, atomic_uint *counter) {
    struct esk_platform *platform = esk_runtime_platform_create();
    struct esk_executor *worker = esk_worker_create(platform, "worker", threads);
    assert_false(esk_executor_is_current(worker));
    for (unsigned i = 0; i < COUNT; i++) {
        jobs[i] = (struct job){.mail.run = work, .worker = worker, .counter = counter};
        jobs[i].again = i == COUNT - 1 ? 5 : 0;
        esk_post(worker, &jobs[i].mail);
    }
    esk_worker_destroy(platform, worker);
    esk_runtime_platform_destroy(platform);
}

static void one_thread_runs_mails_in_order_and_all_before_it_ends(void **) {
    struct job *jobs = esk_alloc_zeroed(COUNT, sizeof(*jobs));
    atomic_uint counter = 0;
    post_jobs(1, jobs, &counter);
    for (unsigned i = 0; i < COUNT - 1; i++) {
        assert_int_equal(jobs[i].order, i + 1);
        assert_true(jobs[i].current);
    }
    assert_int_equal(jobs[COUNT - 1].order, COUNT + 5);
    free(jobs);
}

static void several_threads_run_each_mail_once(void **) {
    struct job *jobs = esk_alloc_zeroed(COUNT, sizeof(*jobs));
    atomic_uint counter = 0;
    post_jobs(3, jobs, &counter);
    assert_int_equal(atomic_load(&counter), COUNT + 5);
    for (unsigned i = 0; i < COUNT; i++) {
        assert_true(jobs[i].order > 0);
    }
    free(jobs);
}

/* Sets the default stack size. An impossibly large size makes thread creation fail, as it does at
 * the process limit. */
static void set_stacks(size_t bytes) {
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    assert_int_equal(pthread_attr_setstacksize(&attributes, bytes), 0);
    assert_int_equal(pthread_setattr_default_np(&attributes), 0);
    pthread_attr_destroy(&attributes);
}

static char logged[ESK_LOG_LINE_BYTES];

static int64_t no_time(void *) {
    return 0;
}

static void keep_line(void *, enum esk_log_level, const char *line, size_t size) {
    memcpy(logged, line, size);
    logged[size] = '\0';
}

/* Two workers share the fallback. Each keeps its order, and is the current executor for its
 * mails. */
static void without_a_thread_of_its_own_a_worker_is_served_by_another(void **) {
    const struct esk_log log = {.level = ESK_LOG_INFO, .wall_ms = no_time, .write = keep_line};
    struct esk_platform *platform = esk_runtime_platform_create();
    struct esk_error error;
    assert_int_equal(esk_runtime_platform_prepare(platform, &log, &error), ESK_OK);
    set_stacks((size_t)1 << 50);
    struct esk_executor *workers[2];
    for (int i = 0; i < 2; i++) {
        workers[i] = esk_worker_create(platform, "cleaner", 1 + i);
    }
    set_stacks((size_t)1 << 20);
    assert_non_null(strstr(logged, "thread-refused"));
    assert_non_null(strstr(logged, "'cleaner'"));
    struct job *jobs = esk_alloc_zeroed(2 * COUNT, sizeof(*jobs));
    atomic_uint counters[2] = {0};
    for (unsigned i = 0; i < 2 * COUNT; i++) {
        jobs[i] =
            (struct job){.mail.run = work, .worker = workers[i % 2], .counter = &counters[i % 2]};
        jobs[i].again = i >= 2 * COUNT - 2 ? 5 : 0;
        esk_post(workers[i % 2], &jobs[i].mail);
    }
    esk_worker_destroy(platform, workers[0]);
    esk_worker_destroy(platform, workers[1]);
    for (unsigned i = 0; i < 2 * COUNT; i++) {
        assert_int_equal(jobs[i].order, i / 2 + (i < 2 * COUNT - 2 ? 1 : 6));
        assert_true(jobs[i].current);
    }
    free(jobs);
    esk_runtime_platform_destroy(platform);
}

static void clocks_run_and_random_bytes_differ(void **) {
    struct esk_platform *platform = esk_runtime_platform_create();
    uint64_t before = esk_monotonic_ns(platform);
    esk_pause(platform, 1000);
    assert_true(esk_monotonic_ns(platform) >= before + 1000);
    assert_true(esk_wall_ms(platform) > 1700000000000);
    uint8_t bytes[2][1000] = {0};
    esk_random_bytes(platform, bytes[0], sizeof(bytes[0]));
    esk_random_bytes(platform, bytes[1], sizeof(bytes[1]));
    assert_memory_not_equal(bytes[0], bytes[1], 16);
    assert_memory_not_equal(bytes[0] + 984, bytes[1] + 984, 16);
    esk_runtime_platform_destroy(platform);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_thread_runs_mails_in_order_and_all_before_it_ends),
        cmocka_unit_test(several_threads_run_each_mail_once),
        cmocka_unit_test(without_a_thread_of_its_own_a_worker_is_served_by_another),
        cmocka_unit_test(clocks_run_and_random_bytes_differ),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
