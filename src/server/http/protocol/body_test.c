/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the timeout for slow request bodies. */
#include "server/http/protocol/reservation_private.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

/* Returns whether a client that sends `bytes` every every_s seconds is still served after an hour
 * of virtual time. */
static bool is_served_for_an_hour(uint64_t bytes, uint64_t every_s) {
    const uint64_t second_ns = 1000000000;
    struct esk_request_pace pace = {0};
    uint64_t received = 0;
    for (uint64_t now_s = 1; now_s <= 3600; now_s += every_s) {
        uint32_t left_ms = eski_pace_left_ms(&pace, now_s * second_ns, received, 10000);
        if (left_ms < every_s * 1000) {
            return false;
        }
        received += bytes;
    }
    return true;
}

static void a_slow_body_is_served_as_long_as_it_goes_on(void **) {
    assert_true(is_served_for_an_hour(5000, 1));
    assert_true(is_served_for_an_hour(512, 1));
    assert_true(is_served_for_an_hour(ESK_REQUEST_PACE_BYTES, 9));
    assert_false(is_served_for_an_hour(1, 1));
    assert_false(is_served_for_an_hour(1, 60));
    assert_false(is_served_for_an_hour(ESK_REQUEST_PACE_BYTES, 60));
    assert_false(is_served_for_an_hour(0, 1));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_slow_body_is_served_as_long_as_it_goes_on),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
