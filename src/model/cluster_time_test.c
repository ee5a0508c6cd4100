/* SPDX-License-Identifier: Apache-2.0 */
#include "model/cluster_time.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void expect_bounds(const int64_t *wall_ms, uint32_t count, uint32_t members,
                          int64_t earliest_ms, int64_t latest_ms) {
    struct esk_time_bounds bounds;
    assert_true(esk_time_bounds_find(wall_ms, count, members, &bounds));
    assert_int_equal(bounds.earliest_ms, earliest_ms);
    assert_int_equal(bounds.latest_ms, latest_ms);
}

static void a_minority_confirms_nothing(void **) {
    struct esk_time_bounds bounds;
    const int64_t wall_ms[] = {100, 100};
    assert_false(esk_time_bounds_find(wall_ms, 1, 2, &bounds));
    assert_false(esk_time_bounds_find(wall_ms, 1, 3, &bounds));
    assert_false(esk_time_bounds_find(wall_ms, 2, 4, &bounds));
    expect_bounds(wall_ms, 1, 1, 100, 100);
}

static void the_bounds_enclose_a_right_clock(void **) {
    expect_bounds((const int64_t[]){900, 100}, 2, 3, 100, 900);
    expect_bounds((const int64_t[]){900, 100, 101}, 3, 3, 101, 101);
    expect_bounds((const int64_t[]){101, 1, 100}, 3, 3, 100, 100);
    expect_bounds((const int64_t[]){900, 900, 100, 101}, 4, 4, 101, 900);
    expect_bounds((const int64_t[]){900, 900, 100, 101, 102}, 5, 5, 102, 102);
}

static void only_the_wrong_one_of_three_clocks_has_a_large_skew(void **) {
    const int64_t wall_ms[] = {900, 100, 101};
    assert_int_equal(esk_clock_skew_ms(900, wall_ms, 3), 799);
    assert_int_equal(esk_clock_skew_ms(100, wall_ms, 3), -1);
    assert_int_equal(esk_clock_skew_ms(101, wall_ms, 3), 1);
    assert_int_equal(esk_clock_skew_ms(100, wall_ms, 2), -800);
    assert_int_equal(esk_clock_skew_ms(900, wall_ms, 1), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_minority_confirms_nothing),
        cmocka_unit_test(the_bounds_enclose_a_right_clock),
        cmocka_unit_test(only_the_wrong_one_of_three_clocks_has_a_large_skew),
    };
    return cmocka_run_group_tests_name("model.cluster_time", tests, nullptr, nullptr);
}
