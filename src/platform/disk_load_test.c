/* SPDX-License-Identifier: Apache-2.0 */
#include "platform/disk_load.h"

#include "base/time_units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define KIB UINT64_C(1024)

static struct esk_disk_load load;
static uint64_t clock_ns;

static void begin(uint64_t flush_us) {
    load = (struct esk_disk_load){.unit_bytes = 256 * KIB};
    clock_ns = 0;
    for (int i = 0; i < ESK_DISK_LOAD_FLUSHES_MIN; i++) {
        assert_false(esk_disk_load_favours_latency(&load, 0));
        esk_disk_load_note_flush(&load, i == 3 ? flush_us * 1000 : ESK_NS_PER_S, 4 * KIB, 0);
    }
}

/* Lets the backlog rise by `kib` and fall again. */
static bool favours_latency_after(uint64_t kib, uint64_t ms) {
    esk_disk_load_note_backlog(&load, 0, kib * KIB, ms * ESK_NS_PER_MS);
    esk_disk_load_note_backlog(&load, kib * KIB, 0, ms * ESK_NS_PER_MS);
    return esk_disk_load_favours_latency(&load, ms * ESK_NS_PER_MS);
}

static void one_fast_flush_shows_a_fast_disk(void **) {
    begin(200);
    assert_false(favours_latency_after(0, 1));
}

static void a_fast_disk_is_lightly_loaded_up_to_one_unit(void **) {
    begin(200);
    (void)favours_latency_after(200, 1);
    assert_true(esk_disk_load_is_fast_and_light(&load, 2 * ESK_NS_PER_MS));
    (void)favours_latency_after(400, 3);
    assert_false(esk_disk_load_is_fast_and_light(&load, 4 * ESK_NS_PER_MS));
    assert_true(esk_disk_load_is_fast_and_light(&load, 100 * ESK_NS_PER_MS));
    begin(2000);
    assert_false(esk_disk_load_is_fast_and_light(&load, 100 * ESK_NS_PER_MS));
}

/* Reports ten flushes a second, and returns how often the verdict on the disk has changed. */
static int flush_for(int seconds, uint64_t flush_us, uint64_t queued_kib) {
    int changes = 0;
    for (int i = 0; i < 10 * seconds; i++) {
        bool was_slow = esk_disk_load_favours_latency(&load, clock_ns);
        clock_ns += 100 * ESK_NS_PER_MS;
        esk_disk_load_note_flush(&load, flush_us * 1000, queued_kib * KIB, clock_ns);
        changes += was_slow != esk_disk_load_favours_latency(&load, clock_ns);
    }
    return changes;
}

static void seconds_of_another_speed_change_nothing(void **) {
    static const uint64_t speeds_us[] = {100, 2000};
    for (int usual = 0; usual < 2; usual++) {
        begin(speeds_us[usual]);
        for (int i = 0; i < 20; i++) {
            assert_int_equal(flush_for(41, speeds_us[usual], 4), 0);
            assert_int_equal(flush_for(2, speeds_us[1 - usual], 4), 0);
        }
    }
    assert_int_equal(esk_disk_load_break_even_bytes(&load), 640 * KIB);
}

static void a_lasting_change_shows_within_half_a_minute(void **) {
    begin(100);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(flush_for(30, 2000, 4), 1);
        assert_int_equal(esk_disk_load_break_even_bytes(&load), 640 * KIB);
        assert_int_equal(flush_for(3600, 2000, 4), 0);
        assert_int_equal(flush_for(30, 100, 1024), 1);
        assert_int_equal(flush_for(3600, 100, 4), 0);
    }
}

static void a_disk_near_the_limit_keeps_its_verdict(void **) {
    begin(450);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(flush_for(60, 600, 4) + flush_for(60, 450, 4), 0);
    }
}

static void a_saturated_fast_disk_stays_fast(void **) {
    begin(200);
    assert_int_equal(flush_for(60, 200, 4), 0);
    assert_int_equal(flush_for(3600, 5000, 2048), 0);
    assert_int_equal(flush_for(60, 200, 4), 0);
}

static void the_break_even_size_follows_the_latency_up_to_a_limit(void **) {
    begin(1000);
    assert_int_equal(esk_disk_load_break_even_bytes(&load), 320 * KIB);
    begin(10000);
    assert_int_equal(esk_disk_load_break_even_bytes(&load), 768 * KIB);
}

static void a_backlog_between_the_limits_changes_nothing(void **) {
    begin(2000);
    assert_true(favours_latency_after(1000, 0));
    assert_false(favours_latency_after(2000, 1));
    for (uint64_t ms = 500; ms <= 5000; ms += 500) {
        assert_false(favours_latency_after(1000, ms));
    }
    assert_false(favours_latency_after(500, 5900));
    assert_true(favours_latency_after(500, 6100));
    assert_true(favours_latency_after(1000, 6200));
}

static void the_backlogs_of_the_shards_add_up(void **) {
    begin(2000);
    for (uint64_t kib = 0; kib < 1000; kib++) {
        esk_disk_load_note_backlog(&load, kib * KIB, (kib + 1) * KIB, 0);
    }
    assert_false(favours_latency_after(1000, 0));
    esk_disk_load_note_backlog(&load, 1000 * KIB, 0, 0);
    assert_int_equal(load.backlog_bytes, 0);
}

/* Reports a second that ends at `ms`, in which every flush took 10 ms. */
static void note_slow_second(uint64_t mb, uint64_t ms) {
    const struct esk_disk_period period = {.duration_ns = 100 * ESK_NS_PER_MS,
                                           .bytes = mb * 100000,
                                           .flush_count = 1,
                                           .flush_ns = 10 * ESK_NS_PER_MS};
    for (int i = 0; i < 10; i++) {
        esk_disk_load_note_period(&load, &period, ms * ESK_NS_PER_MS);
    }
}

static void a_disk_at_its_limit_takes_no_backlog_above_the_break_even_size(void **) {
    begin(2000);
    note_slow_second(5, 1000);
    assert_true(favours_latency_after(1000, 1000));
    note_slow_second(125, 2000);
    assert_true(favours_latency_after(500, 2000));
    assert_false(favours_latency_after(1000, 2000));
}

static void a_low_limit_lowers_the_break_even_size_for_a_minute(void **) {
    begin(2000);
    note_slow_second(50, 1000);
    note_slow_second(1, 60000);
    assert_int_equal(esk_disk_load_break_even_bytes(&load), 256 * KIB);
    note_slow_second(1, 61000);
    assert_int_equal(esk_disk_load_break_even_bytes(&load), 640 * KIB);
}

static void only_a_load_above_half_of_the_bandwidth_needs_single_writes(void **) {
    const struct esk_disk_period period = {.duration_ns = 100 * ESK_NS_PER_MS};
    for (uint64_t mb = 40; mb <= 80; mb += 40) {
        begin(2000);
        for (uint64_t ms = 100; ms <= 3000; ms += 100) {
            assert_false(favours_latency_after(mb * 100, ms));
            esk_disk_load_note_period(&load, &period, ms * ESK_NS_PER_MS);
        }
        assert_int_equal(esk_disk_load_needs_single_writes(&load, 3 * ESK_NS_PER_S), mb == 80);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_fast_flush_shows_a_fast_disk),
        cmocka_unit_test(a_fast_disk_is_lightly_loaded_up_to_one_unit),
        cmocka_unit_test(seconds_of_another_speed_change_nothing),
        cmocka_unit_test(a_lasting_change_shows_within_half_a_minute),
        cmocka_unit_test(a_disk_near_the_limit_keeps_its_verdict),
        cmocka_unit_test(a_saturated_fast_disk_stays_fast),
        cmocka_unit_test(the_break_even_size_follows_the_latency_up_to_a_limit),
        cmocka_unit_test(a_backlog_between_the_limits_changes_nothing),
        cmocka_unit_test(the_backlogs_of_the_shards_add_up),
        cmocka_unit_test(a_disk_at_its_limit_takes_no_backlog_above_the_break_even_size),
        cmocka_unit_test(a_low_limit_lowers_the_break_even_size_for_a_minute),
        cmocka_unit_test(only_a_load_above_half_of_the_bandwidth_needs_single_writes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
