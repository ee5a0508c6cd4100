/* SPDX-License-Identifier: Apache-2.0 */
#include "platform/disk_compression.h"

#include "base/time_units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>

#include <cmocka.h>

#define PERIOD_NS (100 * ESK_NS_PER_MS)

/* How a load behaves on a disk of 125 MB/s, without and with compression. */
struct load {
    double rate, wait_s, compressed_wait_s, stored_share;
    bool is_unlimited, is_written_twice;
    bool has_few_partitions;
};

static const struct load scattered = {80, 0.15, 0.02, 0.2, false, false, false};
static struct esk_disk_compression compression;
static uint64_t clock_ns;
static unsigned frame_count; /* The frames that were compressed. */

static int setup(void **) {
    compression = (struct esk_disk_compression){0};
    clock_ns = frame_count = 0;
    return 0;
}

/* Writes ten frames in each period, and returns how often compression began or ended. */
static int run_for(int seconds, struct load load) {
    int changes = 0;
    for (int period = 0; period < 10 * seconds; period++) {
        const bool was_on = compression.is_on;
        const double rate = load.rate * (period % 2 == 0 ? 0.7 : 1.3);
        for (int i = 0; i < 10; i++) {
            if (esk_disk_compression_take_turn(&compression)) {
                esk_disk_compression_note_frame(&compression, 1000,
                                                (uint64_t)(1000 * load.stored_share));
                frame_count++;
            }
        }
        const double wait_s = was_on ? load.compressed_wait_s : load.wait_s;
        const struct esk_disk_demand demand = {.duration_ns = PERIOD_NS,
                                               .backlog_bytes = (uint64_t)(rate * wait_s * 1e6),
                                               .accepted_rate = rate,
                                               .journal_rate = load.is_written_twice ? rate : 0,
                                               .is_limited = !load.is_unlimited,
                                               .limit_rate = 125};
        compression.has_many_waiting = !load.has_few_partitions;
        clock_ns += PERIOD_NS;
        esk_disk_compression_note_period(&compression, &demand, clock_ns);
        changes += was_on != compression.is_on;
    }
    return changes;
}

static void compression_lasts_as_long_as_its_load(void **) {
    struct load lower = scattered, light = scattered;
    lower.rate = 35;
    light.rate = 20;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(run_for(1, scattered), 1);
        assert_int_equal(run_for(600, scattered) + run_for(600, lower), 0);
        assert_int_equal(run_for(4, light), 1);
    }
}

static void a_load_that_needs_no_compression_is_not_even_sampled(void **state) {
    const struct load loads[] = {{20, 0.15, 0.02, 0.2, false, false, false},
                                 {80, 1, 0.02, 0.2, true, true, false},
                                 {80, 0.15, 0.02, 0.2, false, false, true},
                                 {33, 0.015, 0.02, 0.2, false, true, false}};
    for (size_t i = 0; i < countof(loads); i++) {
        setup(state);
        assert_int_equal(run_for(60, loads[i]), 0);
        assert_int_equal(frame_count, 0);
    }
}

/* Runs one period of a load that is written twice without any wait. */
static bool is_on_after(double rate) {
    if (esk_disk_compression_take_turn(&compression)) {
        esk_disk_compression_note_frame(&compression, 1000, 200);
    }
    const struct esk_disk_demand demand = {.duration_ns = PERIOD_NS,
                                           .accepted_rate = rate,
                                           .journal_rate = rate,
                                           .is_limited = true,
                                           .limit_rate = 125};
    esk_disk_compression_note_period(&compression, &demand, clock_ns += PERIOD_NS);
    return compression.is_on;
}

static void two_periods_at_a_high_rate_begin_it_before_any_wait(void **) {
    assert_false(is_on_after(60));
    assert_true(is_on_after(60));
    for (int i = 0; i < 600; i++) {
        assert_true(is_on_after(60));
    }
}

static void zeros_are_affordable_only_beside_a_moderate_load(void **) {
    assert_false(is_on_after(60));
    assert_int_equal(compression.affordable_percent, 0);
    assert_true(is_on_after(60));
    assert_in_range(compression.affordable_percent, 20, 25);
    assert_true(is_on_after(85));
    assert_in_range(compression.affordable_percent, 20, 25);
    assert_true(is_on_after(85));
    assert_int_equal(compression.affordable_percent, 0);
}

static void single_bursts_do_not_begin_it(void **) {
    for (int i = 0; i < 600; i++) {
        assert_false(is_on_after(i % 5 == 0 ? 90 : 5));
    }
}

static void long_waits_begin_it_at_a_lower_rate(void **) {
    assert_int_equal(run_for(60, (struct load){41, 0.015, 0.02, 0.2, false, true, false}), 0);
    assert_int_equal(run_for(60, (struct load){41, 0.15, 0.02, 0.2, false, false, false}), 1);
}

static void records_that_do_not_shrink_cost_one_sample_in_a_period(void **) {
    struct load random = scattered;
    random.stored_share = 1;
    assert_int_equal(run_for(60, random), 0);
    assert_in_range(frame_count, 1, 600);
}

static void a_load_at_the_disks_rate_keeps_its_direct_writes(void **) {
    struct load full = scattered;
    full.rate = 120;
    assert_int_equal(run_for(60, full), 0);
}

static void compression_that_does_not_help_is_tried_once_a_minute(void **) {
    struct load closed_loop = scattered;
    closed_loop.compressed_wait_s = closed_loop.wait_s;
    assert_int_equal(run_for(60, closed_loop), 2);
    assert_false(compression.is_on);
    assert_int_equal(run_for(60, closed_loop), 2);
}

static void waits_that_direct_writes_would_lengthen_do_not_end_it(void **) {
    struct load busy = scattered;
    busy.compressed_wait_s = 0.08;
    assert_int_equal(run_for(600, busy), 1);
}

static void producers_that_speed_up_do_not_make_it_oscillate(void **) {
    struct load faster = scattered;
    faster.rate = 105;
    int changes = 0;
    for (int i = 0; i < 60; i++) {
        changes += run_for(1, compression.is_on ? faster : scattered);
    }
    assert_int_equal(changes, 2);
}

static void a_burst_of_random_records_ends_it_only_meanwhile(void **) {
    struct load random = scattered;
    random.stored_share = 1;
    random.compressed_wait_s = random.wait_s;
    assert_int_equal(run_for(5, scattered) + run_for(3, random) + run_for(1, scattered), 3);
}

static void the_sample_of_an_earlier_load_does_not_count(void **) {
    const struct esk_disk_demand unsampled = {.duration_ns = PERIOD_NS,
                                              .backlog_bytes = 10000000,
                                              .accepted_rate = 80,
                                              .is_limited = true,
                                              .limit_rate = 125};
    assert_int_equal(run_for(5, scattered) + run_for(10, (struct load){0}), 2);
    for (int i = 0; i < 50; i++) {
        compression.has_many_waiting = true;
        esk_disk_compression_note_period(&compression, &unsampled, clock_ns += PERIOD_NS);
        assert_false(compression.is_on);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(compression_lasts_as_long_as_its_load, setup),
        cmocka_unit_test_setup(a_load_that_needs_no_compression_is_not_even_sampled, setup),
        cmocka_unit_test_setup(two_periods_at_a_high_rate_begin_it_before_any_wait, setup),
        cmocka_unit_test_setup(zeros_are_affordable_only_beside_a_moderate_load, setup),
        cmocka_unit_test_setup(single_bursts_do_not_begin_it, setup),
        cmocka_unit_test_setup(long_waits_begin_it_at_a_lower_rate, setup),
        cmocka_unit_test_setup(records_that_do_not_shrink_cost_one_sample_in_a_period, setup),
        cmocka_unit_test_setup(a_load_at_the_disks_rate_keeps_its_direct_writes, setup),
        cmocka_unit_test_setup(compression_that_does_not_help_is_tried_once_a_minute, setup),
        cmocka_unit_test_setup(waits_that_direct_writes_would_lengthen_do_not_end_it, setup),
        cmocka_unit_test_setup(producers_that_speed_up_do_not_make_it_oscillate, setup),
        cmocka_unit_test_setup(a_burst_of_random_records_ends_it_only_meanwhile, setup),
        cmocka_unit_test_setup(the_sample_of_an_earlier_load_does_not_count, setup),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
