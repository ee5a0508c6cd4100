/* SPDX-License-Identifier: Apache-2.0 */
/* The periods go through disk_load.h, so that the tests see whether frames get compressed. */
#include "platform/disk_throttle.h"

#include "base/time_units.h"
#include "platform/disk_load.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>

#include <cmocka.h>

#define PERIOD_NS (100 * ESK_NS_PER_MS)
#define UNIT_BYTES (256u << 10)

/* What a disk with quick flushes does under a load of 80 MB/s. */
struct behaviour {
    uint64_t mb_per_second, flush_ms, late_ms;
};

static const struct behaviour calm = {90, 1, 1}, at_limit = {125, 15, 1};
static struct esk_disk_load load;
static uint64_t clock_ns;
static unsigned frame_count; /* The frames that were compressed. */

static int setup(void **) {
    load = (struct esk_disk_load){.unit_bytes = UNIT_BYTES};
    clock_ns = frame_count = 0;
    for (int i = 0; i < ESK_DISK_LOAD_FLUSHES_MIN; i++) {
        esk_disk_load_note_flush(&load, 200 * ESK_NS_PER_US, 0, 0);
    }
    return 0;
}

static void run(int periods, struct behaviour disk) {
    for (int i = 0; i < periods; i++) {
        esk_disk_load_note_backlog(&load, 0, 8000000, clock_ns);
        esk_disk_load_note_backlog(&load, 8000000, 0, clock_ns);
        if (esk_disk_compression_take_turn(&load.compression)) {
            esk_disk_compression_note_frame(&load.compression, 1000, 200);
            frame_count++;
        }
        for (int timer = 0; timer < 10 && load.throttle.wants_timers; timer++) {
            esk_disk_throttle_note_timer(&load.throttle, disk.late_ms * ESK_NS_PER_MS);
        }
        const struct esk_disk_period period = {.duration_ns = PERIOD_NS,
                                               .bytes = disk.mb_per_second * 100000,
                                               .flush_bytes = 6000000,
                                               .flush_count = 10,
                                               .flush_ns = 10 * disk.flush_ms * ESK_NS_PER_MS};
        esk_disk_load_note_period(&load, &period, clock_ns += PERIOD_NS);
    }
}

static void a_throttled_disk_is_treated_like_a_volume(void **) {
    run(6, calm);
    assert_int_equal(frame_count, 0);
    assert_int_equal(esk_disk_load_break_even_bytes(&load), UNIT_BYTES / 4);
    run(4, at_limit);
    assert_true(load.compression.is_on);
    assert_int_equal(esk_disk_load_break_even_bytes(&load), 3 * UNIT_BYTES);
    assert_false(esk_disk_load_is_fast_and_light(&load, clock_ns));
}

static void compression_outlasts_the_queues_that_it_removes(void **) {
    run(10, at_limit);
    for (int minute = 0; minute < 60; minute++) {
        run(600, calm);
        assert_true(load.compression.is_on);
    }
    assert_false(esk_disk_is_throttled(&load.throttle, clock_ns));
}

static void other_causes_of_slow_flushes_compress_nothing(void **state) {
    const struct behaviour saturated = {900, 15, 1}, stalled = {10, 300, 1}, shared = {60, 15, 1},
                           without_cpu = {125, 25, 20};
    const struct behaviour causes[] = {saturated, stalled, shared, without_cpu};
    for (size_t i = 0; i < countof(causes); i++) {
        setup(state);
        run(50, calm);
        run(100, causes[i]);
        run(50, calm);
        assert_int_equal(frame_count, 0);
    }
}

static void short_queues_compress_nothing(void **) {
    for (int i = 0; i < 100; i++) {
        run(5, calm);
        run(2, at_limit);
    }
    assert_int_equal(frame_count, 0);
}

static void a_higher_rate_rules_out_a_limit_for_a_while(void **) {
    run(50, (struct behaviour){200, 1, 1});
    assert_false(load.throttle.wants_timers);
    run(100, at_limit);
    assert_int_equal(frame_count, 0);
    run(600, at_limit);
    assert_true(load.compression.is_on);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_throttled_disk_is_treated_like_a_volume, setup),
        cmocka_unit_test_setup(compression_outlasts_the_queues_that_it_removes, setup),
        cmocka_unit_test_setup(other_causes_of_slow_flushes_compress_nothing, setup),
        cmocka_unit_test_setup(short_queues_compress_nothing, setup),
        cmocka_unit_test_setup(a_higher_rate_rules_out_a_limit_for_a_while, setup),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
