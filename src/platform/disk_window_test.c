/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the window against models of disks that always have bulk work. */
#include "platform/disk_window.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "platform/disk_scheduler.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MS ESK_NS_PER_MS

struct disk {
    uint64_t bytes_per_ms, latency_ns;
    uint64_t cpu_ns; /* What busy processors add to each of the journal's flushes. */
    bool has_only_bulk_producers;
};

/* Returns the latency of the last period. */
static uint64_t run(struct esk_disk_window *window, struct disk disk, unsigned periods) {
    uint64_t latency_ns = 0;
    while (periods-- > 0) {
        latency_ns = ESK_MAX(window->bytes * MS / disk.bytes_per_ms, disk.latency_ns);
        const struct esk_disk_period period = {.duration_ns = 100 * MS,
                                               .bytes = window->bytes * 100 * MS / latency_ns,
                                               .flush_count = 1,
                                               .flush_ns = latency_ns + disk.cpu_ns,
                                               .has_only_bulk_producers =
                                                   disk.has_only_bulk_producers};
        esk_disk_window_adapt(window, &period);
    }
    return latency_ns;
}

static const struct disk cloud = {.bytes_per_ms = 125000, .latency_ns = 2 * MS};

static void the_window_keeps_each_disk_busy_with_a_short_queue(void **) {
    const struct disk disks[] = {cloud,
                                 {.bytes_per_ms = 5000000, .latency_ns = MS / 10},
                                 {.bytes_per_ms = 150000, .latency_ns = 20 * MS}};
    for (size_t i = 0; i < 3; i++) {
        struct esk_disk_window window = esk_disk_window_idle(ESK_DISK_UNIT_BYTES);
        (void)run(&window, disks[i], 200);
        for (int k = 0; k < 1000; k++) {
            assert_in_range(run(&window, disks[i], 1), disks[i].latency_ns + 1,
                            3 * disks[i].latency_ns + 6 * MS);
        }
    }
}

static void an_idle_disk_does_not_widen_the_window(void **) {
    struct esk_disk_window window = esk_disk_window_idle(ESK_DISK_UNIT_BYTES);
    for (int i = 0; i < 100; i++) {
        esk_disk_window_adapt(&window, &(struct esk_disk_period){.duration_ns = 100 * MS,
                                                                 .bytes = 200000,
                                                                 .flush_count = 1,
                                                                 .flush_ns = MS});
    }
    assert_int_equal(window.bytes, 1u << 20);
}

static void a_stall_before_bulk_work_does_not_lengthen_the_queue(void **) {
    struct esk_disk_window window = esk_disk_window_idle(ESK_DISK_UNIT_BYTES);
    for (int i = 0; i < 33; i++) {
        const struct esk_disk_period period = {.duration_ns = 100 * MS,
                                               .bytes = 200000,
                                               .flush_count = 1,
                                               .flush_ns = i < 30 ? 2 * MS : 30 * MS};
        esk_disk_window_adapt(&window, &period);
    }
    (void)run(&window, cloud, 10);
    for (int i = 0; i < 100; i++) {
        assert_in_range(run(&window, cloud, 1), 2 * MS, 7 * MS);
    }
}

static void busy_processors_do_not_close_the_window(void **) {
    struct esk_disk_window window = esk_disk_window_idle(ESK_DISK_UNIT_BYTES);
    struct disk fast = {.bytes_per_ms = 1000000, .latency_ns = MS};
    (void)run(&window, fast, 20);
    fast.cpu_ns = 8 * MS;
    for (int i = 0; i < 200; i++) {
        assert_true(run(&window, fast, 1) > 4 * MS);
    }
}

static void bulk_producers_get_a_wide_window_until_a_service_writes(void **) {
    struct esk_disk_window window = esk_disk_window_idle(ESK_DISK_UNIT_BYTES);
    struct disk bulk = cloud;
    bulk.has_only_bulk_producers = true;
    assert_true(run(&window, bulk, 20) > 30 * MS);
    assert_true(window.journal_bytes < 256 * 1024);
    assert_true(run(&window, cloud, 2) < 12 * MS);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_window_keeps_each_disk_busy_with_a_short_queue),
        cmocka_unit_test(an_idle_disk_does_not_widen_the_window),
        cmocka_unit_test(a_stall_before_bulk_work_does_not_lengthen_the_queue),
        cmocka_unit_test(busy_processors_do_not_close_the_window),
        cmocka_unit_test(bulk_producers_get_a_wide_window_until_a_service_writes),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
