/* SPDX-License-Identifier: Apache-2.0 */
#include "server/kafka/protocol/send_pattern.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#define DELAY_NS 2000000

/* Sends 100 rounds of `depth` requests, which are answered together. Returns how many may wait. */
static unsigned count_waits(struct esk_send_pattern *pattern, unsigned depth, uint64_t gap_us,
                            uint64_t pause_us) {
    unsigned count = 0;
    for (int round = 0; round < 100; round++) {
        uint64_t now_ns = pattern->answered_ns + pause_us * 1000;
        for (unsigned i = 0; i < depth; i++, now_ns += gap_us * 1000) {
            count += esk_send_pattern_request(pattern, 1, 100, now_ns, DELAY_NS);
        }
        for (unsigned i = 0; i < depth; i++) {
            esk_send_pattern_answer(pattern, now_ns);
        }
    }
    return count;
}

static void a_producer_that_sends_after_each_response_waits_only_at_first(void **) {
    for (unsigned depth = 1; depth < 8; depth++) {
        assert_int_equal(count_waits(&(struct esk_send_pattern){0}, depth, 50, 1000), 1);
    }
    assert_int_equal(count_waits(&(struct esk_send_pattern){0}, 1, 9000, 100),
                     1); /* A slow disk. */
}

static void a_producer_with_its_own_schedule_waits(void **) {
    assert_int_equal(count_waits(&(struct esk_send_pattern){0}, 1, 500, 45000), 100);
    assert_in_range(count_waits(&(struct esk_send_pattern){0}, 2, 1000, 100), 199, 200);
}

static void the_waits_end_when_a_producer_changes(void **) {
    struct esk_send_pattern pattern = {0};
    count_waits(&pattern, 2, 1000, 100);
    assert_in_range(count_waits(&pattern, 1, 50, 100), 1, 32);
}

static bool fifth_request_waits(uint64_t batch_count, uint64_t bytes) {
    struct esk_send_pattern pattern = {0};
    for (uint64_t ms = 1; ms < 5; ms++) {
        esk_send_pattern_request(&pattern, batch_count, bytes, ms * 1000000, DELAY_NS);
    }
    return esk_send_pattern_request(&pattern, batch_count, bytes, 5000000, DELAY_NS);
}

static void a_producer_at_its_limit_waits_only_if_its_batches_have_room(void **) {
    assert_true(fifth_request_waits(10, 11000));
    assert_false(fifth_request_waits(10, 160000));
    assert_false(fifth_request_waits(1, 100));
}

/* Sends 100 requests for two partitions, each after the response to the one before. Every second
 * request comes later by extra_us. Returns how many may wait. */
static unsigned count_distant_waits(uint64_t round_trip_us, uint64_t extra_us) {
    struct esk_send_pattern pattern = {.answered_ns = 1};
    unsigned count = 0;
    for (uint64_t i = 0; i < 100; i++) {
        uint64_t now_ns = pattern.answered_ns + (round_trip_us + i % 2 * extra_us) * 1000;
        count += esk_send_pattern_request(&pattern, 2, 200, now_ns, DELAY_NS);
        esk_send_pattern_answer(&pattern, now_ns + 300000);
    }
    return count;
}

static void a_round_trip_is_no_pause(void **) {
    for (uint64_t round_trip_us = 500; round_trip_us < 30000; round_trip_us *= 2) {
        assert_int_equal(count_distant_waits(round_trip_us, round_trip_us / 5), 0);
        assert_int_equal(count_distant_waits(round_trip_us, round_trip_us + 2000), 50);
    }
}

static unsigned count_expectations(struct esk_send_pattern *pattern, unsigned depth,
                                   uint64_t bytes) {
    unsigned count = 0;
    for (unsigned i = 0; i < depth; i++) {
        esk_send_pattern_request(pattern, 1, bytes, 1, DELAY_NS);
        count += pattern->expects_next;
    }
    for (unsigned i = 0; i < depth; i++) {
        esk_send_pattern_answer(pattern, 1);
    }
    return count;
}

static void only_a_producer_that_reached_its_limit_is_expected_to_send_more(void **) {
    struct esk_send_pattern pattern = {0};
    assert_int_equal(count_expectations(&pattern, 4, 200000), 0);
    assert_int_equal(count_expectations(&pattern, 5, 200000), 0);
    assert_int_equal(count_expectations(&pattern, 5, 200000), 4);
    assert_int_equal(count_expectations(&pattern, 5, 16000), 3);
    assert_false(pattern.expects_next);
    for (int i = 0; i < 6; i++) {
        assert_int_equal(count_expectations(&pattern, 1, 200000), i < 4);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_producer_that_sends_after_each_response_waits_only_at_first),
        cmocka_unit_test(a_producer_with_its_own_schedule_waits),
        cmocka_unit_test(the_waits_end_when_a_producer_changes),
        cmocka_unit_test(a_producer_at_its_limit_waits_only_if_its_batches_have_room),
        cmocka_unit_test(a_round_trip_is_no_pause),
        cmocka_unit_test(only_a_producer_that_reached_its_limit_is_expected_to_send_more),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
