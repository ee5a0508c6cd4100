/* SPDX-License-Identifier: Apache-2.0 */
#include "platform/pacer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static uint64_t clock_ns, timer_ns;
static struct esk_pacer pacer;
static struct esk_mail mails[8];
static size_t given, run;

static uint64_t now_ns(struct esk_loop *loop) {
    (void)loop;
    return clock_ns;
}

static void timer_start(struct esk_loop *loop, struct esk_timer *timer, uint64_t due_ns) {
    (void)loop;
    (void)timer;
    timer_ns = due_ns;
}

static void timer_stop(struct esk_loop *loop, struct esk_timer *timer) {
    timer_start(loop, timer, 0);
}

static void run_in_order(struct esk_mail *mail) {
    assert_ptr_equal(mail, &mails[run++]);
}

static void begin(uint32_t interval_ms) {
    static const struct esk_loop_ops ops = {now_ns, timer_start, timer_stop};
    static struct esk_loop loop = {.ops = &ops};
    given = run = 0;
    esk_pacer_init(&pacer, &loop, interval_ms);
}

/* Returns the number of mails that wait afterwards. */
static size_t give(uint64_t time_us, uint64_t bytes, bool may_wait) {
    clock_ns = time_us * 1000;
    mails[given].run = run_in_order;
    esk_pacer_run(&pacer, &mails[given++], bytes, may_wait);
    return given - run;
}

static void work_runs_once_in_each_interval(void **state) {
    (void)state;
    begin(2);
    assert_int_equal(give(10500, 1, true), 0);
    assert_int_equal(give(10500, 1, true), 0);
    assert_int_equal(give(10600, 1, true), 1);
    assert_int_equal(give(11900, 1, true), 2);
    assert_int_equal(timer_ns, 12000000);
    clock_ns = timer_ns;
    pacer.timer.run(&pacer.timer);
    assert_int_equal(give(12100, 1, true), 1);
    assert_int_equal(give(14000, 1, true), 0);
    assert_int_equal(timer_ns, 0);
}

static void urgent_or_large_work_releases_what_waits(void **state) {
    (void)state;
    begin(2);
    give(10000, 1, true);
    assert_int_equal(give(10001, 1, true), 1);
    assert_int_equal(give(10002, 1, false), 0);
    assert_int_equal(give(10003, ESK_PACER_BYTES_MAX - 1, true), 1);
    assert_int_equal(give(10004, 1, true), 0);
}

static void nothing_waits_without_an_interval(void **state) {
    (void)state;
    begin(0);
    give(10000, 1, true);
    assert_int_equal(give(10001, 1, true), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(work_runs_once_in_each_interval),
        cmocka_unit_test(urgent_or_large_work_releases_what_waits),
        cmocka_unit_test(nothing_waits_without_an_interval),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
