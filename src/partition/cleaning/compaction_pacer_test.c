/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the pacer against a model of a disk that compaction shares with a journal. */
#include "partition/cleaning/compaction_pacer.h"

#include "base/time_units.h"
#include "storage/segment/segment.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MB UINT64_C(1000000)
#define UPDATES_PER_SECOND 20
#define SECONDS 60
#define UNPACED_RATE (1000 * MB)

/* Returns compaction's average bytes per second. Above spare_rate, flushes take ten times as long.
 */
static uint64_t average_rate(uint64_t spare_rate, uint64_t arrival_rate) {
    struct eski_compaction_load load = {0};
    struct eski_compaction_pacer pacer;
    eski_compaction_pacer_init(&pacer, &load);
    for (unsigned i = 0; i < SECONDS * UPDATES_PER_SECOND; i++) {
        uint64_t write_ns = ESK_SEGMENT_WRITE_BYTES * ESK_NS_PER_S / UNPACED_RATE;
        uint64_t rate = ESK_SEGMENT_WRITE_BYTES * ESK_NS_PER_S / (write_ns + pacer.pause_ns);
        load.io_bytes += rate / UPDATES_PER_SECOND;
        load.compactable_bytes += arrival_rate / UPDATES_PER_SECOND;
        load.now_ns += ESK_NS_PER_S / UPDATES_PER_SECOND;
        load.flush_count += 10;
        load.flush_ns += ESK_NS_PER_MS * (rate > spare_rate ? 100 : 10);
        eski_compaction_pacer_update(&pacer, &load);
    }
    return load.io_bytes / SECONDS;
}

static void a_disk_with_room_to_spare_is_used_fully(void **state) {
    (void)state;
    assert_true(average_rate(2 * UNPACED_RATE, 0) > UNPACED_RATE * 9 / 10);
}

static void compaction_yields_when_flushes_slow_down(void **state) {
    (void)state;
    assert_in_range(average_rate(150 * MB, MB), 75 * MB, 150 * MB);
    assert_in_range(average_rate(40 * MB, MB), 30 * MB, 50 * MB);
}

static void a_growing_backlog_outweighs_slow_flushes(void **state) {
    (void)state;
    assert_in_range(average_rate(40 * MB, 50 * MB), 295 * MB, 330 * MB);
}

/* Returns the pause after five flushes a second, of which every other takes `slow_ms`. */
static uint64_t pause_with_rare_writes(uint64_t slow_ms) {
    struct eski_compaction_load load = {0};
    struct eski_compaction_pacer pacer;
    eski_compaction_pacer_init(&pacer, &load);
    for (unsigned i = 0; i < 20; i++) {
        load.now_ns += ESK_NS_PER_S / 5;
        load.flush_count++;
        load.flush_ns += ESK_NS_PER_MS * (i % 2 == 0 ? 1 : slow_ms);
        eski_compaction_pacer_update(&pacer, &load);
    }
    return pacer.pause_ns;
}

static void rare_writes_tolerate_a_few_milliseconds(void **state) {
    (void)state;
    assert_int_equal(pause_with_rare_writes(4), 0);
    assert_int_equal(pause_with_rare_writes(10), ESKI_COMPACTION_PAUSE_NS_MAX);
}

static void the_pause_stays_while_no_journal_flushes(void **state) {
    (void)state;
    const struct eski_compaction_load load = {0};
    struct eski_compaction_pacer pacer;
    eski_compaction_pacer_init(&pacer, &load);
    eski_compaction_pacer_update(&pacer, &load);
    assert_int_equal(pacer.pause_ns, ESKI_COMPACTION_PAUSE_NS_MAX);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_disk_with_room_to_spare_is_used_fully),
        cmocka_unit_test(compaction_yields_when_flushes_slow_down),
        cmocka_unit_test(a_growing_backlog_outweighs_slow_flushes),
        cmocka_unit_test(rare_writes_tolerate_a_few_milliseconds),
        cmocka_unit_test(the_pause_stays_while_no_journal_flushes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
