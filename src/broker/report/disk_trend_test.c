/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the prediction of a full disk. */
#include "broker/report/disk_trend.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define GIB (UINT64_C(1) << 30)

static void steady_growth_warns_four_hours_ahead(void **) {
    struct esk_disk_trend trend = {0};
    for (uint64_t minute = 0; minute < 600; minute++) {
        assert_int_equal(esk_disk_trend_add(&trend, minute, (600 - minute) * GIB), minute > 360);
    }
}

static void steps_of_retention_are_no_growth(void **) {
    struct esk_disk_trend trend = {0};
    for (uint64_t minute = 0; minute < 600; minute++) {
        assert_false(esk_disk_trend_add(&trend, minute, (20 - minute % 5) * GIB));
    }
}

static void freed_space_ends_the_warning_at_once(void **) {
    struct esk_disk_trend trend = {0};
    for (uint64_t minute = 0; minute < 40; minute++) {
        assert_int_equal(esk_disk_trend_add(&trend, minute, (100 - minute) * GIB), minute >= 9);
    }
    assert_false(esk_disk_trend_add(&trend, 39, 100 * GIB));
}

static void a_long_pause_begins_a_new_history(void **) {
    struct esk_disk_trend trend = {0};
    for (uint64_t minute = 0; minute < 40; minute++) {
        (void)esk_disk_trend_add(&trend, minute, (100 - minute) * GIB);
    }
    assert_false(esk_disk_trend_add(&trend, 1000, GIB));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(steady_growth_warns_four_hours_ahead),
        cmocka_unit_test(steps_of_retention_are_no_growth),
        cmocka_unit_test(freed_space_ends_the_warning_at_once),
        cmocka_unit_test(a_long_pause_begins_a_new_history),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
