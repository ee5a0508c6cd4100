/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/compaction/cleaned_history.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* In these tests, the offset of each step equals its time. */
static void add_at(struct esk_cleaned_history *history, int64_t now_ms, int64_t retention_ms) {
    esk_cleaned_history_add(history, (struct esk_cleaned_step){(uint64_t)now_ms, now_ms},
                            retention_ms);
}

static void constant_compaction_delays_the_expiry_by_at_most_a_tenth(void **) {
    struct esk_cleaned_history history = {0};
    for (int64_t now_ms = 1; now_ms < 10000; now_ms++) {
        add_at(&history, now_ms, 1000);
        assert_in_range(esk_cleaned_history_expired(&history, now_ms, 1000),
                        now_ms > 1100 ? now_ms - 1100 : 0, now_ms > 1000 ? now_ms - 1000 : 0);
    }
}

static void a_raised_retention_expires_nothing_early(void **) {
    struct esk_cleaned_history history = {0};
    for (int64_t now_ms = 1; now_ms < 5000; now_ms++) {
        add_at(&history, now_ms, now_ms < 1000 ? 100 : 10000);
    }
    assert_int_equal(esk_cleaned_history_expired(&history, 5000, 10000), 0);
    assert_int_equal(esk_cleaned_history_expired(&history, 5000, INT64_MAX), 0);
    assert_int_equal(esk_cleaned_history_expired(&history, 14999, 10000), 4999);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(constant_compaction_delays_the_expiry_by_at_most_a_tenth),
        cmocka_unit_test(a_raised_retention_expires_nothing_early),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
