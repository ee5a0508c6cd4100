/* SPDX-License-Identifier: Apache-2.0 */
#include "broker/cluster/health/stall_detector.h"

#include "base/time_units.h"
#include "transport/cluster.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define WRITE_NS (7000 * ESK_NS_PER_MS)

/* Returns the wait that a node reports for a write of this age, given its ping interval and
 * round-trip time. */
static uint64_t reported_ms(uint64_t age_ms, uint64_t interval_ms, uint64_t round_trip_ms) {
    struct eski_disk_wait wait = {.write_ns = WRITE_NS};
    for (uint64_t at = interval_ms; at + round_trip_ms <= age_ms; at += interval_ms) {
        wait.pinged_ns = WRITE_NS + at * ESK_NS_PER_MS;
        eski_disk_wait_count(&wait, wait.pinged_ns + round_trip_ms * ESK_NS_PER_MS);
    }
    return eski_disk_wait_ns(&wait, WRITE_NS, WRITE_NS + age_ms * ESK_NS_PER_MS) / ESK_NS_PER_MS;
}

static void a_responsive_node_reports_the_age_of_its_write(void **) {
    assert_int_equal(reported_ms(30, 50, 1), 30);
    assert_int_equal(reported_ms(1100, 50, 1), 1100);
}

static void a_node_that_is_short_of_cpu_is_not_stalled(void **) {
    assert_true(reported_ms(9000, 100, 60) < ESK_STALL_MS); /* The pinged shard is slow. */
    assert_true(reported_ms(5000, 400, 0) < ESK_STALL_MS);  /* Shard 0 is slow. */
}

static void a_loop_that_hangs_is_stalled_in_the_end(void **) {
    assert_int_equal(reported_ms(10000, 50, 20000), 10000);
}

static void an_earlier_write_does_not_count_for_the_next(void **) {
    const struct eski_disk_wait wait = {.write_ns = WRITE_NS, .counted_ns = 5000 * ESK_NS_PER_MS};
    assert_int_equal(eski_disk_wait_ns(&wait, 0, 2 * WRITE_NS), 0);
    assert_true(eski_disk_wait_ns(&wait, WRITE_NS + 5000 * ESK_NS_PER_MS, 2 * WRITE_NS) <
                ESK_STALL_MS * ESK_NS_PER_MS);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_responsive_node_reports_the_age_of_its_write),
        cmocka_unit_test(a_node_that_is_short_of_cpu_is_not_stalled),
        cmocka_unit_test(a_loop_that_hangs_is_stalled_in_the_end),
        cmocka_unit_test(an_earlier_write_does_not_count_for_the_next),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
