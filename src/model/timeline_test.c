/* SPDX-License-Identifier: Apache-2.0 */
#include "model/timeline.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define START_MS INT64_C(1700000000000)
#define BATCHES 20000

/* Writes `count` records of 100 bytes. */
static void add(struct esk_timeline *timeline, uint64_t count, int64_t time_ms, int64_t producer) {
    uint64_t first = timeline->end_offset;
    const struct esk_timeline_span span = {first,   first + count, count,   100 * count,
                                           time_ms, time_ms,       producer};
    esk_timeline_add(timeline, span, 0, time_ms);
}

static void end(struct esk_timeline *timeline, int64_t producer, bool commits) {
    esk_timeline_end_transaction(timeline, producer, commits);
    timeline->end_offset++;
}

static struct esk_unread unread(const struct esk_timeline *timeline, uint64_t offset,
                                int64_t now_ms) {
    struct esk_backlog *backlog = esk_backlog_create(timeline, offset, now_ms);
    struct esk_unread found = esk_backlog_unread(backlog, &(struct esk_offset_gaps){0}, offset);
    free(backlog);
    return found;
}

static void the_error_of_an_age_is_a_part_of_that_age(void **) {
    static int64_t times_ms[BATCHES];
    static uint64_t offsets[BATCHES];
    struct esk_timeline timeline = {0};
    int64_t now_ms = START_MS;
    uint32_t random = 1;
    for (size_t i = 0; i < BATCHES;
         i++) { /* Bursts and pauses of up to half an hour, for a week. */
        random = random * 1664525 + 1013904223;
        now_ms += (random >> 8) % 32 == 0 ? (random >> 13) % 1800 * 1000 : (random >> 13) % 2000;
        times_ms[i] = now_ms;
        offsets[i] = timeline.end_offset;
        add(&timeline, 1 + (random >> 20) % 1000, now_ms, -1);
    }
    assert_int_equal(timeline.count, ESK_TIMELINE_SPANS_MAX);
    for (size_t i = 0; i < BATCHES; i++) {
        const struct esk_unread found = unread(&timeline, offsets[i], now_ms);
        int64_t age_ms = now_ms - times_ms[i];
        assert_int_equal(found.records, timeline.end_offset - offsets[i]);
        assert_in_range(llabs(found.age_ms - age_ms), 0, 1000 + age_ms / 5);
    }
    esk_timeline_fini(&timeline);
}

static void markers_and_aborted_records_are_not_unread(void **) {
    struct esk_timeline timeline = {0};
    add(&timeline, 3, START_MS, 7);
    add(&timeline, 2, START_MS, 8);
    end(&timeline, 7, true);
    assert_int_equal(unread(&timeline, 3, START_MS).records, 2);
    end(&timeline, 8, false);
    assert_int_equal(unread(&timeline, 0, START_MS).records, 3);
    assert_int_equal(unread(&timeline, 3, START_MS + 5000).age_ms, 0);
    assert_int_equal(esk_timeline_records_end(&timeline, 7), 3);
    add(&timeline, 1, START_MS + 9000, -1);
    assert_false(timeline.is_end_unsure);
    assert_int_equal(unread(&timeline, 3, START_MS + 9500).age_ms, 500);
    esk_timeline_fini(&timeline);
}

static void merged_spans_never_count_fewer_records_than_are_unread(void **) {
    struct esk_timeline timeline = {0};
    uint64_t offsets[400];
    for (size_t i = 0; i < 400; i++) {
        offsets[i] = timeline.end_offset;
        add(&timeline, 1, START_MS, 7);
        end(&timeline, 7, true);
        add(&timeline, i % 20 == 0 ? 500 : 1, START_MS, 7);
        end(&timeline, 7, false);
    }
    for (size_t i = 0; i < 400; i++) {
        assert_in_range(unread(&timeline, offsets[i], START_MS).records, 400 - i,
                        timeline.end_offset - offsets[i]);
    }
    assert_int_equal(unread(&timeline, offsets[399] + 1, START_MS).records, 0);
    esk_timeline_fini(&timeline);
}

static void the_rate_covers_the_last_window(void **) {
    struct esk_timeline timeline = {0};
    for (int64_t ms = 0; ms <= 600000; ms += 100) {
        add(&timeline, ms < 500000 ? 1000 : 5, START_MS + ms, -1);
    }
    assert_in_range(esk_timeline_rate(&timeline, START_MS + 600000), 49, 51);
    assert_in_range(esk_timeline_rate(&timeline, START_MS + 615000), 24, 26);
    assert_int_equal(esk_timeline_rate(&timeline, START_MS + 630000), 0);
    esk_timeline_fini(&timeline);
}

static void the_nearer_retention_limit_counts(void **) {
    struct esk_timeline timeline = {0};
    const struct esk_offset_gaps gaps = {0};
    add(&timeline, 10, START_MS, -1);
    struct esk_backlog *backlog = esk_backlog_create(&timeline, 0, START_MS + 3000);
    backlog->retention_ms = 10000;
    backlog->retention_bytes = 1000;
    assert_int_equal(esk_backlog_unread(backlog, &gaps, 5).retention_percent, 50);
    assert_int_equal(esk_backlog_unread(backlog, &gaps, 9).retention_percent, 30);
    assert_int_equal(esk_backlog_unread(backlog, &gaps, 10).retention_percent, 0);
    free(backlog);
    esk_timeline_fini(&timeline);
}

static void the_file_matches_its_golden_copy_and_any_damage_empties_it(void **) {
    struct esk_timeline timeline = {0};
    struct esk_buffer bytes = {0};
    uint8_t golden[256];
    FILE *file = fopen("tests/golden/timeline-v1.bin", "rb");
    assert_non_null(file);
    const struct esk_slice stored = esk_slice(golden, fread(golden, 1, sizeof(golden), file));
    fclose(file);
    add(&timeline, 3, START_MS, -1);
    add(&timeline, 2, START_MS + 5000, 7);
    struct esk_timeline versions[] = {timeline, esk_timeline_decode(stored, 17)};
    for (size_t i = 0; i < 2; i++) {
        bytes.size = 0;
        esk_timeline_encode(&versions[i], 17, &bytes);
        assert_true(esk_slice_equal(esk_buffer_slice(&bytes), stored));
        esk_timeline_fini(&versions[i]);
    }
    assert_int_equal(esk_timeline_decode(stored, 18).count, 0);
    for (size_t bit = 0; bit < 8 * stored.size; bit++) {
        assert_int_equal(esk_timeline_decode(esk_slice(golden, bit / 8), 17).count, 0);
        golden[bit / 8] ^= (uint8_t)(1 << bit % 8);
        assert_int_equal(esk_timeline_decode(stored, 17).count, 0);
        golden[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    esk_buffer_fini(&bytes);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_error_of_an_age_is_a_part_of_that_age),
        cmocka_unit_test(markers_and_aborted_records_are_not_unread),
        cmocka_unit_test(merged_spans_never_count_fewer_records_than_are_unread),
        cmocka_unit_test(the_rate_covers_the_last_window),
        cmocka_unit_test(the_nearer_retention_limit_counts),
        cmocka_unit_test(the_file_matches_its_golden_copy_and_any_damage_empties_it),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
