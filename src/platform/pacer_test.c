/* SPDX-License-Identifier: Apache-2.0 */
#include "platform/pacer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

static uint64_t clock_ns, timer_ns;
static struct esk_pace pace;
static struct esk_pacer pacer;
static struct esk_mail mails[600];
static size_t given, run, posted;
static struct esk_mail *mailbox;
static bool is_local;

static uint64_t now_ns(struct esk_loop *) {
    return clock_ns;
}

static void timer_start(struct esk_loop *, struct esk_timer *, uint64_t due_ns) {
    timer_ns = due_ns;
}

static void timer_stop(struct esk_loop *loop, struct esk_timer *timer) {
    timer_start(loop, timer, 0);
}

static void post(struct esk_executor *, struct esk_mail *mail) {
    assert_null(mailbox);
    mailbox = mail;
    posted++;
}

static bool is_current(const struct esk_executor *) {
    return is_local;
}

/* Returns the number of mails that still wait. */
static size_t deliver(void) {
    for (struct esk_mail *mail; (mail = mailbox) != nullptr;) {
        mailbox = nullptr;
        mail->run(mail);
    }
    return given - run;
}

static void run_in_order(struct esk_mail *mail) {
    assert_ptr_equal(mail, &mails[run++]);
}

static void begin(uint32_t interval_ms) {
    static const struct esk_loop_ops ops = {now_ns, timer_start, timer_stop};
    static const struct esk_executor_ops executor_ops = {post, is_current};
    static struct esk_loop loop = {{&executor_ops}, &ops};
    given = run = posted = 0;
    is_local = false;
    pace = (struct esk_pace){.interval_ms_min = interval_ms, .interval_ms_max = interval_ms};
    esk_pacer_init(&pacer, &loop, &pace);
}

static void add(uint64_t bytes, bool may_wait) {
    mails[given].run = run_in_order;
    esk_pacer_run(&pacer, &mails[given++], bytes, may_wait ? ESK_WAIT_FOR_INTERVAL : ESK_WAIT_NOT);
}

static size_t give(uint64_t time_us, uint64_t bytes, bool may_wait) {
    clock_ns = time_us * 1000;
    add(bytes, may_wait);
    return deliver();
}

static void work_runs_once_in_each_interval(void **) {
    begin(2);
    add(1, true);
    assert_int_equal(give(10500, 1, true), 0);
    assert_int_equal(give(10600, 1, true), 1);
    assert_int_equal(give(11900, 1, true), 2);
    assert_int_equal(timer_ns, 12000000);
    clock_ns = timer_ns;
    pacer.timer.run(&pacer.timer);
    assert_int_equal(deliver(), 0);
    assert_int_equal(give(14000, 1, true), 0);
    assert_int_equal(timer_ns, 0);
}

static void work_that_joins_waiting_work_does_not_wake_the_loop(void **) {
    begin(2);
    give(10000, 1, true);
    give(10001, 1, true);
    posted = 0;
    for (size_t waiting = 2; waiting < 590; waiting++) {
        assert_int_equal(give(10002, 1, true), waiting);
    }
    assert_int_equal(posted, 0);
    add(1, false);
    pacer.timer.run(&pacer.timer); /* The timer fires before the pacer's mail arrives. */
    assert_int_equal(deliver(), 0);
}

static void urgent_work_bypasses_an_idle_pacer(void **) {
    begin(2);
    add(1, false);
    assert_ptr_equal(mailbox, &mails[0]);
    deliver();
    is_local = true;
    add(1, false);
    assert_int_equal(run, 2);
}

static void urgent_or_large_work_releases_what_waits(void **) {
    begin(2);
    give(10000, 1, true);
    assert_int_equal(give(10001, 1, true), 1);
    assert_int_equal(give(10002, 1, false), 0);
    assert_int_equal(give(10003, ESK_PACER_BYTES_MAX - 1, true), 1);
    assert_int_equal(give(10004, 1, true), 0);
}

static void nothing_waits_without_an_interval(void **) {
    begin(0);
    give(10000, 1, true);
    assert_int_equal(give(10001, 1, true), 0);
}

/* Returns the interval after many writes that each took write_us. */
static uint64_t interval_ms_after(uint64_t write_us) {
    uint64_t time_us = (clock_ns / 1000 / 60000 + 1) * 60000; /* A multiple of every interval. */
    for (int i = 0; i < 200; i++, time_us += 60000) {
        given = run = 0;
        give(time_us, 1, true);
        esk_pacer_report(&pacer, write_us * 1000);
    }
    give(time_us, 1, true);
    assert_int_equal(give(time_us, 1, true), 1);
    uint64_t interval_ns = timer_ns - clock_ns;
    give(time_us, 1, false);
    return interval_ns / 1000000;
}

static void the_interval_follows_the_duration_of_writes(void **) {
    begin(5);
    pace.interval_ms_min = 1;
    assert_int_equal(interval_ms_after(200), 1);
    assert_int_equal(interval_ms_after(700), 3);
    assert_int_equal(interval_ms_after(20000), 5);
    assert_int_equal(interval_ms_after(200), 1);
}

static size_t give_first_of_several(uint64_t time_us) {
    clock_ns = time_us * 1000;
    mails[given].run = run_in_order;
    esk_pacer_run(&pacer, &mails[given++], ESK_PACER_BYTES_MAX, ESK_WAIT_FOR_NEXT);
    return deliver();
}

static size_t fire_timer(void) {
    clock_ns = timer_ns;
    pacer.timer.run(&pacer.timer);
    return deliver();
}

static void work_waits_briefly_for_the_next_of_its_sender(void **) {
    begin(5);
    assert_int_equal(give_first_of_several(10000), 1);
    assert_int_equal(give_first_of_several(10100), 2);
    assert_int_equal(give(10200, 1, false), 0);
    assert_int_equal(give_first_of_several(10300), 1);
    assert_int_equal(fire_timer(), 0);
    assert_int_equal(clock_ns, 11300000);
}

static void such_waits_end_with_the_longest_interval(void **) {
    begin(5);
    give_first_of_several(10000);
    for (uint64_t ms = 10; ms < 15; ms++) {
        size_t waiting = give_first_of_several(ms * 1000 + 500);
        assert_int_equal(fire_timer(), ms < 14 ? waiting : 0);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(work_runs_once_in_each_interval),
        cmocka_unit_test(urgent_or_large_work_releases_what_waits),
        cmocka_unit_test(work_that_joins_waiting_work_does_not_wake_the_loop),
        cmocka_unit_test(urgent_work_bypasses_an_idle_pacer),
        cmocka_unit_test(nothing_waits_without_an_interval),
        cmocka_unit_test(the_interval_follows_the_duration_of_writes),
        cmocka_unit_test(work_waits_briefly_for_the_next_of_its_sender),
        cmocka_unit_test(such_waits_end_with_the_longest_interval),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
