/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the limits on failed logins, in virtual time. */
#include "server/login/throttle_private.h"

#include "base/memory.h"
#include "base/time_units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static const uint8_t here[16] = {[10] = 0xff, 0xff, 192, 0, 2, 1};
static const uint8_t there[16] = {[10] = 0xff, 0xff, 192, 0, 2, 2};

static int setup(void **state) {
    struct eski_throttle *throttle = *state = esk_alloc_zeroed(1, sizeof *throttle);
    eski_digests_init(&throttle->known, &(struct eski_digest){{1}});
    return 0;
}

static int teardown(void **state) {
    eski_digests_fini(&((struct eski_throttle *)*state)->known);
    free(*state);
    return 0;
}

/* Makes 100 wrong attempts, and returns how many were admitted. Without a user, the names vary. */
static int guess(struct eski_throttle *throttle, const uint8_t *address, const char *user,
                 uint64_t now_s) {
    int admitted = 0;
    for (uint8_t i = 0; i < 100; i++) {
        const struct eski_login_source source =
            eski_throttle_source(throttle, address, user ? esk_slice_text(user) : esk_slice(&i, 1));
        if (eski_throttle_admits(throttle, &source, now_s * ESK_NS_PER_S)) {
            eski_throttle_record(throttle, &source, false, now_s * ESK_NS_PER_S);
            admitted++;
        }
    }
    return admitted;
}

static void one_name_is_limited_at_one_address_only(void **state) {
    assert_int_equal(guess(*state, here, "ann", 0), 10);
    assert_int_equal(guess(*state, here, "bob", 0), 10);
    assert_int_equal(guess(*state, there, "ann", 0), 10);
    assert_int_equal(guess(*state, here, "ann", 2), 2);
    assert_int_equal(guess(*state, here, "ann", 1000), 10);
}

static void many_names_limit_an_address_except_for_its_known_users(void **state) {
    const struct eski_login_source ann = eski_throttle_source(*state, here, esk_slice_text("ann"));
    eski_throttle_record(*state, &ann, true, 0);
    assert_int_equal(guess(*state, here, nullptr, 0), 30);
    assert_int_equal(guess(*state, here, "bob", 0), 0);
    assert_int_equal(guess(*state, here, "ann", 0), 10);
    assert_int_equal(guess(*state, here, nullptr, 1), 5);
}

static void names_that_keep_failing_leave_room_for_the_others(void **state) {
    const struct eski_login_source ann = eski_throttle_source(*state, here, esk_slice_text("ann"));
    int admitted = 0;
    for (uint64_t now_s = 0; now_s <= 60; now_s++) {
        for (char name[] = "a"; name[0] < 'a' + 12; name[0]++) {
            admitted += guess(*state, here, name, now_s);
        }
        assert_true(now_s == 0 || eski_throttle_admits(*state, &ann, now_s * ESK_NS_PER_S));
    }
    assert_int_equal(admitted + guess(*state, here, nullptr, 60), 30 + 60 * 5);
}

static void an_ipv6_network_is_one_address(void **state) {
    assert_int_equal(guess(*state, (uint8_t[16]){0xfd, [15] = 1}, "ann", 0), 10);
    assert_int_equal(guess(*state, (uint8_t[16]){0xfd, [8] = 1}, "ann", 0), 0);
    assert_int_equal(guess(*state, (uint8_t[16]){0xfd, [7] = 1}, "ann", 0), 10);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(one_name_is_limited_at_one_address_only, setup, teardown),
        cmocka_unit_test_setup_teardown(many_names_limit_an_address_except_for_its_known_users,
                                        setup, teardown),
        cmocka_unit_test_setup_teardown(names_that_keep_failing_leave_room_for_the_others, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(an_ipv6_network_is_one_address, setup, teardown),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
