/* SPDX-License-Identifier: Apache-2.0 */
#include "model/offset_gaps.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define STEP (10 + ESK_RESTORE_GAP) /* Ten records and a gap. */

static void more_gaps_than_the_list_holds_are_left_out(void **) {
    struct esk_offset_gaps gaps = {0};
    for (uint64_t i = 0; i < 7; i++) {
        esk_offset_gaps_add(
            &gaps, (struct esk_offset_gap){i * STEP + 10, (i + 1) * STEP, ESK_RESTORE_GAP});
    }
    for (uint64_t i = 0; i < 7; i++) {
        assert_int_equal(esk_offset_distance(&gaps, i * STEP + 4, 7 * STEP + 1), 67 - 10 * i);
    }
    assert_int_equal(esk_offset_before(&gaps, 7 * STEP + 1, 1), 7 * STEP);
    assert_int_equal(esk_offset_before(&gaps, 7 * STEP + 1, 12), 5 * STEP + 9);
    assert_int_equal(esk_offset_before(&gaps, 7 * STEP + 1, 100), 0);
}

static void billions_of_records_are_no_gap(void **) {
    assert_int_equal(esk_offset_distance(&(struct esk_offset_gaps){0}, 0, STEP), STEP);
}

static void an_estimate_that_begins_inside_a_gap_is_small(void **) {
    assert_int_equal(esk_offset_distance_estimate(4, STEP), 6);
    assert_int_equal(esk_offset_distance_estimate(500, STEP), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(more_gaps_than_the_list_holds_are_left_out),
        cmocka_unit_test(billions_of_records_are_no_gap),
        cmocka_unit_test(an_estimate_that_begins_inside_a_gap_is_small),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
