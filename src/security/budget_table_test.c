/* SPDX-License-Identifier: Apache-2.0 */
#include "security/budget_table.h"

#include "base/time_units.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define START_NS (100 * ESK_NS_PER_S)

static uint64_t wait_ms(struct esk_budget_table *table, uint64_t id, uint64_t rate, uint64_t bytes,
                        uint64_t now_ns) {
    return esk_budget_table_charge(table, id, rate, bytes, now_ns) / ESK_NS_PER_MS;
}

static void each_id_has_its_own_bucket_and_a_new_rate_refills_it(void **) {
    struct esk_budget_table *table = esk_budget_table_create();
    assert_int_equal(wait_ms(table, 1, 1000, 900, START_NS), 0);
    assert_int_equal(wait_ms(table, 1, 1000, 600, START_NS), 500);
    assert_int_equal(wait_ms(table, 2, 1000, 900, START_NS), 0);
    assert_int_equal(wait_ms(table, 1, 2000, 1900, START_NS), 0);
    esk_budget_table_destroy(table);
}

static void refilled_buckets_are_dropped_and_debts_are_kept(void **) {
    struct esk_budget_table *table = esk_budget_table_create();
    uint64_t now_ns = START_NS;
    assert_int_equal(wait_ms(table, 1, 1000, 201000, now_ns), 200000);
    for (uint64_t id = 2; id < 10002; id++) {
        now_ns += 10 * ESK_NS_PER_MS;
        assert_int_equal(wait_ms(table, id, 1000, 500, now_ns), 0);
        assert_true(esk_budget_table_count(table) < 2000);
    }
    assert_int_equal(wait_ms(table, 1, 1000, 0, now_ns), 100000);
    esk_budget_table_destroy(table);
}

static uint64_t window_wait_ms(struct esk_budget_table *table, uint64_t bytes, uint64_t after_ms) {
    return esk_budget_table_charge_in_window(table, 1, 1000, bytes,
                                             START_NS + after_ms * ESK_NS_PER_MS) /
           ESK_NS_PER_MS;
}

static void a_burst_is_forgotten_after_the_window(void **) {
    struct esk_budget_table *table = esk_budget_table_create();
    assert_int_equal(window_wait_ms(table, 201000, 0), 200000);
    assert_int_equal(window_wait_ms(table, 3000, 10000), 193000);
    assert_int_equal(window_wait_ms(table, 0, 11000), 2000);
    assert_int_equal(window_wait_ms(table, 0, 14000), 0);
    esk_budget_table_destroy(table);
}

static void senders_that_serve_their_waits_keep_to_the_rate(void **) {
    for (uint64_t bytes = 500; bytes <= 50000; bytes *= 10) {
        struct esk_budget_table *table = esk_budget_table_create();
        uint64_t now_ms = 0;
        for (int i = 0; i < 100; i++) {
            now_ms += window_wait_ms(table, bytes, now_ms);
        }
        assert_in_range(now_ms, 97 * bytes, 100 * bytes);
        esk_budget_table_destroy(table);
    }
}

static void a_hold_is_refused_in_debt_and_can_be_put_back(void **) {
    struct esk_budget_table *table = esk_budget_table_create();
    struct esk_budget_hold first = {.id = 1, .rate = 1000, .bytes = 3000}, second = first;
    uint64_t wait_ns;
    assert_true(esk_budget_table_exchange(table, nullptr, &first, 0, START_NS, &wait_ns));
    assert_false(esk_budget_table_exchange(table, nullptr, &second, 0, START_NS, &wait_ns));
    assert_int_equal(wait_ns / ESK_NS_PER_MS, 2000);
    second.bytes = 1500;
    assert_true(esk_budget_table_exchange(table, &first, &second, 0, START_NS, &wait_ns));
    assert_int_equal(wait_ns / ESK_NS_PER_MS, 500);
    /* A hold that the bucket has forgotten pays off no later debt. */
    assert_int_equal(window_wait_ms(table, 5000, 11000), 4000);
    first.bytes = 0;
    assert_false(esk_budget_table_exchange(table, &second, &first, 0, START_NS + 11 * ESK_NS_PER_S,
                                           &wait_ns));
    assert_int_equal(wait_ns / ESK_NS_PER_MS, 4000);
    esk_budget_table_destroy(table);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_id_has_its_own_bucket_and_a_new_rate_refills_it),
        cmocka_unit_test(refilled_buckets_are_dropped_and_debts_are_kept),
        cmocka_unit_test(a_burst_is_forgotten_after_the_window),
        cmocka_unit_test(senders_that_serve_their_waits_keep_to_the_rate),
        cmocka_unit_test(a_hold_is_refused_in_debt_and_can_be_put_back),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
