/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a connection's totals and rates, in virtual time. */
#include "server/connection/meter_private.h"

#include "base/time_units.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define START_MS 1234

static uint64_t at(uint64_t ms) {
    return (START_MS + ms) * ESK_NS_PER_MS;
}

static struct esk_connection_row read_at(struct eski_meter *meter, uint64_t ms) {
    struct esk_connection_row row = {0};
    eski_meter_read(meter, at(ms), &row);
    return row;
}

static void a_steady_rate_is_reported_at_any_time(void **) {
    struct eski_meter meter;
    eski_meter_init(&meter, at(0));
    for (uint64_t ms = 0; ms < 30000; ms += 100) {
        if (ms >= 1000) {
            assert_int_equal(read_at(&meter, ms).per_1000_s[ESK_TRAFFIC_BYTES_SENT], 500 * 1000);
        }
        eski_meter_add(&meter, ESK_TRAFFIC_BYTES_SENT, 50, at(ms));
    }
    const struct esk_connection_row row = read_at(&meter, 30000);
    assert_int_equal(row.totals[ESK_TRAFFIC_BYTES_SENT], 15000);
    assert_int_equal(row.per_1000_s[ESK_TRAFFIC_BYTES_RECEIVED], 0);
    assert_int_equal(row.open_ms, 30000);
    assert_int_equal(row.idle_ms, 100);
}

static void a_burst_counts_for_at_most_two_periods(void **) {
    struct eski_meter meter;
    eski_meter_init(&meter, at(0));
    eski_meter_add(&meter, ESK_TRAFFIC_REQUESTS, 8, at(1));
    struct eski_meter unread = meter;
    assert_int_equal(read_at(&meter, 2).per_1000_s[ESK_TRAFFIC_REQUESTS], 8000);
    assert_int_equal(read_at(&meter, 8000).per_1000_s[ESK_TRAFFIC_REQUESTS], 1000);
    assert_int_equal(read_at(&meter, 10000).per_1000_s[ESK_TRAFFIC_REQUESTS], 0);
    assert_int_equal(read_at(&unread, 10000).per_1000_s[ESK_TRAFFIC_REQUESTS], 0);
    assert_int_equal(read_at(&unread, 10000).totals[ESK_TRAFFIC_REQUESTS], 8);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_steady_rate_is_reported_at_any_time),
        cmocka_unit_test(a_burst_counts_for_at_most_two_periods),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
