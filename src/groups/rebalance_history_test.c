/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which sequences of joins and departures count as troubling, and the history's bounds. */
#include "groups/rebalance_history.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

static struct esk_rebalance_budget budget;
static struct esk_rebalance_history history;
static int64_t now_ms;
static uint32_t member_count;

static int set_up(void **) {
    esk_rebalance_budget_init(&budget, 1 << 20);
    esk_rebalance_history_init(&history, &budget);
    member_count = 0;
    return 0;
}

static int tear_down(void **) {
    esk_rebalance_history_fini(&history);
    return budget.bytes != 0;
}

/* All members share a host and a client id. */
static void add(enum esk_rebalance_cause cause, unsigned member, uint64_t connection) {
    char id[16];
    snprintf(id, sizeof(id), "m%u", member);
    member_count += cause == ESK_REBALANCE_JOINED;
    member_count -= cause != ESK_REBALANCE_JOINED && cause != ESK_REBALANCE_REQUESTED;
    now_ms += 1000;
    esk_rebalance_history_add(&history,
                              &(struct esk_rebalance_event){.cause = cause,
                                                            .time_ms = now_ms,
                                                            .member_id = esk_slice_text(id),
                                                            .client_id = esk_slice_text("app"),
                                                            .connection = connection,
                                                            .member_count = member_count});
}

static uint32_t repeats(void) {
    const struct esk_rebalance_event *event = nullptr;
    while ((event = esk_rebalance_history_before(&history, event)) && event->repeat_count == 0) {
    }
    return event != nullptr ? event->repeat_count : 0;
}

static void restart(unsigned old, unsigned next, enum esk_rebalance_cause cause) {
    add(cause, old, old + 1);
    add(ESK_REBALANCE_JOINED, next, next + 1);
}

static void start(unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        add(ESK_REBALANCE_JOINED, i, i + 1);
    }
}

static void rolling_restarts_are_not_troubling(void **) {
    start(20);
    for (unsigned i = 0; i < 400; i++) {
        /* The first two rounds kill the members, and a cooperative assignor follows each up. */
        restart(i, i + 20, i < 40 ? ESK_REBALANCE_SESSION_EXPIRED : ESK_REBALANCE_LEFT);
        add(ESK_REBALANCE_REQUESTED, i + 20, i + 21);
        assert_int_equal(repeats(), 0);
        assert_true(i >= 40 || esk_rebalance_history_restarts(&history).count == 0);
    }
    assert_int_equal(history.count, ESK_REBALANCE_EVENTS_MAX);
}

static void restarts_are_troubling_only_if_another_member_stays(void **) {
    start(1);
    for (unsigned i = 0; i < 10; i++) {
        restart(i, i + 1, ESK_REBALANCE_LEFT);
    }
    assert_int_equal(repeats(), 0);
    add(ESK_REBALANCE_JOINED, 100, 101);
    for (unsigned i = 100; i < 105; i++) {
        assert_int_equal(repeats(), 0);
        restart(i, i + 1, ESK_REBALANCE_LEFT);
    }
    assert_int_equal(repeats(), 5);
}

static void three_timeouts_in_a_series_are_troubling(void **) {
    start(1);
    restart(0, 1, ESK_REBALANCE_SESSION_EXPIRED);
    now_ms += ESK_REBALANCE_GAP_MS_MAX;
    for (unsigned i = 1; i < 4; i++) {
        assert_int_equal(repeats(), 0);
        restart(i, i + 1, ESK_REBALANCE_TOO_SLOW);
    }
    assert_int_equal(repeats(), 3);
}

static void a_process_that_keeps_coming_back_is_troubling(void **) {
    start(1);
    for (unsigned i = 0; i < 3; i++) {
        add(ESK_REBALANCE_LEFT, i, 1);
        assert_int_equal(repeats(), 0);
        add(ESK_REBALANCE_JOINED, i + 1, 1);
    }
    assert_int_equal(repeats(), 3);
}

static void eight_requests_in_a_row_are_troubling(void **) {
    start(1);
    for (unsigned i = 0; i < 20; i++) {
        now_ms += i < 13 ? 600000 : 0;
        assert_int_equal(repeats(), 0);
        add(ESK_REBALANCE_REQUESTED, 0, 1);
    }
    assert_int_equal(repeats(), 8);
}

static void the_oldest_events_of_any_group_give_way(void **) {
    static char text[5000];
    struct esk_rebalance_history other;
    memset(text, 'x', sizeof(text));
    budget.bytes_max = 4000;
    esk_rebalance_history_init(&other, &budget);
    esk_rebalance_history_add(
        &other, &(struct esk_rebalance_event){.reason = esk_slice(text, sizeof(text))});
    assert_int_equal(esk_rebalance_history_before(&other, nullptr)->reason.size, 200);
    start(100);
    assert_int_equal(other.count, 0);
    assert_in_range(budget.bytes, 3000, 4000);
    esk_rebalance_history_fini(&other);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(rolling_restarts_are_not_troubling),
        TEST(restarts_are_troubling_only_if_another_member_stays),
        TEST(three_timeouts_in_a_series_are_troubling),
        TEST(a_process_that_keeps_coming_back_is_troubling),
        TEST(eight_requests_in_a_row_are_troubling),
        TEST(the_oldest_events_of_any_group_give_way),
    };
    return cmocka_run_group_tests_name("groups.rebalance_history", tests, nullptr, nullptr);
}
