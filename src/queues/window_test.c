/* SPDX-License-Identifier: Apache-2.0 */
/* Compares a window with a model that tracks every record individually. */
#include "queues/window.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>

#include <cmocka.h>

#define RECORDS 200
#define HOLDERS 4

struct fixture {
    unsigned seed;
    struct esk_queue_limits rules;
    struct esk_queue_window window;
    struct record {
        bool is_done;
        uint8_t deliveries;
        uint64_t holder, former_holder, until_ms;
    } records[RECORDS];
};

static uint32_t below(struct fixture *fixture, uint32_t bound) {
    return (uint32_t)rand_r(&fixture->seed) % bound;
}

static size_t acquire(struct fixture *fixture, struct esk_queue_acquisition acquisition) {
    struct esk_buffer bytes = {0};
    size_t count = 0;
    size_t most = acquisition.records_left;
    esk_queue_window_acquire(&fixture->window, &fixture->rules, 0, RECORDS, &acquisition, &bytes);
    const struct esk_queue_range *ranges = (const void *)bytes.data;
    for (size_t i = 0; i < bytes.size / sizeof *ranges; i++) {
        for (uint64_t offset = ranges[i].first; offset < ranges[i].end; offset++, count++) {
            struct record *record = &fixture->records[offset];
            assert_false(record->is_done || record->holder != 0);
            assert_int_equal(ranges[i].deliveries, ++record->deliveries);
            record->holder = acquisition.holder;
            record->former_holder = 0;
            record->until_ms = acquisition.until_ms;
            most = record->deliveries == fixture->rules.deliveries_max ? 1 : most;
        }
    }
    assert_true(count <= most);
    esk_buffer_fini(&bytes);
    return count;
}

static void acknowledge(struct fixture *fixture, struct esk_queue_acquisition acquisition,
                        struct esk_queue_range range) {
    uint64_t count = 0;
    for (struct record *record = fixture->records + range.first;
         record < fixture->records + range.end; record++) {
        const uint64_t last_holder = record->holder | record->former_holder;
        if (last_holder == acquisition.holder) {
            count++;
            record->holder = range.outcome == ESK_ACK_TYPE_RENEW ? last_holder : 0;
            record->former_holder = 0;
            record->is_done =
                range.outcome == ESK_ACK_TYPE_ACCEPT || range.outcome == ESK_ACK_TYPE_REJECT;
            record->deliveries =
                (uint8_t)(record->deliveries - (range.outcome == ESK_ACK_TYPE_UNSENT));
            record->until_ms = range.outcome == ESK_ACK_TYPE_RENEW ? acquisition.until_ms : 0;
        } else if (range.outcome == ESK_ACK_TYPE_UNSENT &&
                   record->deliveries > (last_holder != 0)) {
            record->deliveries--;
        }
    }
    assert_int_equal(
        esk_queue_window_holds(&fixture->window, acquisition.holder, range.first, range.end),
        count == range.end - range.first);
    assert_int_equal(esk_queue_window_acknowledge(&fixture->window, &acquisition, range), count);
}

/* Advances the time, and encodes and decodes the window as happens between two call batches. */
static void pass_time(struct fixture *fixture, uint32_t time_ms, bool changes_epoch) {
    struct esk_buffer bytes = {0};
    esk_queue_window_normalize(&fixture->window, &fixture->rules);
    esk_queue_window_encode(&fixture->window, fixture->rules.epoch, &bytes);
    uint64_t start = esk_queue_window_start(&fixture->window);
    esk_queue_window_fini(&fixture->window);
    fixture->rules.now_ms += time_ms;
    fixture->rules.epoch += changes_epoch;
    assert_int_equal(esk_queue_window_decode(start, esk_buffer_slice(&bytes), fixture->rules.epoch,
                                             &fixture->window),
                     ESK_OK);
    esk_queue_window_normalize(&fixture->window, &fixture->rules);
    esk_buffer_fini(&bytes);
    uint64_t left = 0;
    for (struct record *record = fixture->records; record < fixture->records + RECORDS; record++) {
        if (record->until_ms <= fixture->rules.now_ms ||
            (changes_epoch && (record->holder & ESK_HOLDER_IS_SESSION))) {
            record->is_done |= record->deliveries == fixture->rules.deliveries_max;
            record->former_holder = record->is_done ? 0 : record->holder | record->former_holder;
            record->holder = 0;
        }
        left += !record->is_done;
    }
    uint64_t pending = esk_queue_window_pending(&fixture->window);
    assert_int_equal(RECORDS - fixture->window.next_offset + pending, left);
    assert_true(pending <= fixture->rules.pending_max);
}

static void every_record_has_one_holder_at_a_time_and_comes_to_an_end(void **) {
    for (unsigned seed = 0; seed < 100; seed++) {
        struct fixture fixture = {seed, .rules = {.pending_max = 30, .deliveries_max = 4}};
        for (unsigned step = 0; step < 200; step++) {
            const struct esk_queue_acquisition acquisition = {1 + below(&fixture, HOLDERS),
                                                              fixture.rules.now_ms + 30,
                                                              .records_left = 1 + step % 12};
            uint64_t first =
                (esk_queue_window_start(&fixture.window) + below(&fixture, 20)) % (RECORDS - 8);
            if (below(&fixture, 3) == 0) {
                acquire(&fixture, acquisition);
            } else {
                acknowledge(&fixture, acquisition,
                            (struct esk_queue_range){
                                first, first + 1 + step % 8,
                                .outcome = (uint8_t)(1 + below(&fixture, ESK_ACK_TYPE_UNSENT))});
            }
            pass_time(&fixture, 1, below(&fixture, 40) == 0);
        }
        do {
            pass_time(&fixture, 100, false);
        } while (acquire(&fixture, (struct esk_queue_acquisition){2, fixture.rules.now_ms + 1,
                                                                  .records_left = 50}) > 0);
        assert_int_equal(esk_queue_window_start(&fixture.window), RECORDS);
        esk_queue_window_fini(&fixture.window);
    }
}

static void a_gap_is_skipped_only_if_it_covers_the_next_offset(void **) {
    struct esk_queue_window window = {.next_offset = 10};
    const struct esk_queue_acquisition acquisition = {.holder = 2};
    esk_queue_window_acknowledge(&window, &acquisition,
                                 (struct esk_queue_range){11, 99, .outcome = ESK_ACK_TYPE_GAP});
    assert_int_equal(window.next_offset, 10);
    esk_queue_window_acknowledge(&window, &acquisition,
                                 (struct esk_queue_range){10, 99, .outcome = ESK_ACK_TYPE_GAP});
    assert_int_equal(window.next_offset, 99);
}

static void reads_that_fail_after_their_locks_ran_out_cost_no_delivery(void **) {
    struct esk_queue_limits rules = {
        .pending_max = 1, .deliveries_max = 3, .last_lock_ms_min = 100};
    struct esk_queue_window window = {0};
    struct esk_buffer ranges = {0};
    for (uint64_t holder = 1; holder <= 5; holder++, rules.now_ms += 10) {
        esk_queue_window_acquire(
            &window, &rules, 0, 1,
            &(struct esk_queue_acquisition){holder, rules.now_ms + 1, .records_left = 1}, &ranges);
    }
    assert_int_equal(ranges.size, 3 * sizeof(struct esk_queue_range));
    for (uint64_t holder = 1; holder <= 3; holder++) {
        esk_queue_window_acknowledge(
            &window, &(struct esk_queue_acquisition){.holder = holder},
            (struct esk_queue_range){0, 1, .outcome = ESK_ACK_TYPE_UNSENT});
    }
    esk_queue_window_normalize(&window, &rules);
    assert_true(window.count == 1 && window.runs[0].deliveries == 0);
    esk_queue_window_fini(&window);
    esk_buffer_fini(&ranges);
}

/* Acquires up to `count` records for holder 2, and returns how many it got. */
static uint32_t take(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                     uint32_t count) {
    struct esk_queue_acquisition acquisition = {2, rules->now_ms + 10, .records_left = count};
    struct esk_buffer ranges = {0};
    esk_queue_window_acquire(window, rules, 0, RECORDS, &acquisition, &ranges);
    esk_buffer_fini(&ranges);
    return acquisition.record_count;
}

static void acknowledge_all(struct esk_queue_window *window, const struct esk_queue_limits *rules,
                            uint64_t holder, uint8_t outcome) {
    esk_queue_window_acknowledge(
        window, &(struct esk_queue_acquisition){.holder = holder},
        (struct esk_queue_range){0, window->next_offset, .outcome = outcome});
    esk_queue_window_normalize(window, rules);
}

static void the_back_off_grows_to_its_maximum_after_releases_and_expiries(void **) {
    static const uint64_t delays_ms[] = {100, 150, 225, 300, 300};
    struct esk_queue_limits rules = {
        .now_ms = 1, .pending_max = 1, .deliveries_max = 100, .backoff = {100, 1500, 300, 0}};
    struct esk_queue_window window = {0};
    assert_int_equal(take(&window, &rules, 1), 1);
    for (size_t i = 0; i < countof(delays_ms); i++) {
        if (i % 2 == 0) {
            acknowledge_all(&window, &rules, 2, ESK_ACK_TYPE_RELEASE);
        } else {
            rules.now_ms += 10; /* The lock expires. */
        }
        rules.now_ms += delays_ms[i] - 1;
        assert_int_equal(take(&window, &rules, 1), 0);
        rules.now_ms++;
        assert_int_equal(take(&window, &rules, 1), 1);
    }
    esk_queue_window_fini(&window);
}

static void without_a_limit_pauses_begin_after_five_deliveries_and_the_count_stops(void **) {
    struct esk_queue_limits rules = {.now_ms = 1,
                                     .pending_max = 1,
                                     .deliveries_max = ESK_QUEUE_UNLIMITED,
                                     .backoff = {1000, 2000, 300000, 4}};
    struct esk_queue_window window = {0};
    for (int failures = 1; failures <= 300; failures++) {
        const uint64_t pause_ms = failures < 5    ? 0
                                  : failures < 14 ? 1000u << (failures - 5)
                                                  : 300000;
        assert_int_equal(take(&window, &rules, 1), 1);
        acknowledge_all(&window, &rules, 2, ESK_ACK_TYPE_RELEASE);
        assert_int_equal(window.runs[0].until_ms, pause_ms > 0 ? rules.now_ms + pause_ms : 0);
        rules.now_ms += pause_ms;
    }
    assert_true(window.dead == 0 && window.runs[0].deliveries == ESK_QUEUE_DELIVERIES_MAX);
    esk_queue_window_fini(&window);
}

static void a_lapsed_run_stores_its_former_holder(void **) {
    static const char stored[] = "\0\0\0\7\1\0\1\2\x80\x80\x80\x80\x80\x80\x80\x80\x40";
    struct esk_queue_limits rules = {.epoch = 7, .pending_max = 1, .deliveries_max = 5};
    struct esk_queue_window window = {0};
    struct esk_buffer bytes = {0};
    assert_int_equal(take(&window, &rules, 1), 1);
    rules.now_ms = 10;
    esk_queue_window_normalize(&window, &rules);
    esk_queue_window_encode(&window, 7, &bytes);
    assert_true(esk_slice_equal(esk_buffer_slice(&bytes), esk_slice(stored, sizeof stored - 1)));
    esk_queue_window_fini(&window);
    assert_int_equal(esk_queue_window_decode(0, esk_buffer_slice(&bytes), 7, &window), ESK_OK);
    assert_int_equal(esk_queue_window_counts(&window).available, 1);
    assert_true(esk_queue_window_holds(&window, 2, 0, 1) &&
                !esk_queue_window_holds(&window, 4, 0, 1));
    esk_queue_window_fini(&window);
    esk_buffer_fini(&bytes);
}

static void only_its_dead_letter_finishes_an_archiving_record(void **) {
    const struct esk_queue_limits rules = {
        .now_ms = 1, .pending_max = 3, .deliveries_max = 1, .has_dead_letters = true};
    struct esk_queue_window window = {0};
    struct esk_buffer ranges = {0};
    assert_int_equal(take(&window, &rules, 1), 1);
    acknowledge_all(&window, &rules, 2, ESK_ACK_TYPE_REJECT);
    assert_int_equal(take(&window, &rules, 9), 2);
    acknowledge_all(&window, &rules, 2, ESK_ACK_TYPE_RELEASE);
    for (uint8_t outcome = ESK_ACK_TYPE_ACCEPT; outcome <= (uint8_t)ESK_ACK_TYPE_GAP; outcome++) {
        acknowledge_all(&window, &rules, 2, outcome);
    }
    esk_queue_window_drop_removed(&window, 0, 0, 3);
    assert_int_equal(take(&window, &rules, 9), 0);
    esk_queue_window_list_archiving(&window, 2, &ranges);
    const struct esk_queue_range *listed = (const void *)ranges.data;
    assert_int_equal(ranges.size, 2 * sizeof *listed);
    assert_true(listed[0].end == 1 && listed[0].outcome == ESK_ACK_TYPE_REJECT);
    assert_true(listed[1].end == 2 && listed[1].outcome == ESK_ACK_TYPE_RELEASE);
    assert_int_equal(window.dead + window.removed, 0);
    acknowledge_all(&window, &rules, 0, ESK_ACK_TYPE_ARCHIVED);
    assert_true(window.dead == 3 && esk_queue_window_start(&window) == 3);
    esk_buffer_fini(&ranges);
    esk_queue_window_fini(&window);
}

static void only_an_archiving_run_stores_its_reason(void **) {
    /* The epoch, a rejected record with its reason, and a released record without one. */
    static const char stored[] = "\0\0\0\7"
                                 "\1\0\x81\0\xff\xff\xff\xff\xff\xff\xff\xff\xff\1\3bad"
                                 "\1\0\1\0\0";
    const struct esk_queue_limits rules = {
        .now_ms = 1, .epoch = 7, .pending_max = 9, .deliveries_max = 5, .has_dead_letters = true};
    struct esk_queue_acquisition acquisition = {2, 1000, .records_left = 2,
                                                .reason = esk_slice_text("bad")};
    struct esk_queue_window window = {0};
    struct esk_buffer bytes = {0};
    esk_queue_window_acquire(&window, &rules, 0, 2, &acquisition, &bytes);
    esk_queue_window_acknowledge(&window, &acquisition,
                                 (struct esk_queue_range){0, 1, .outcome = ESK_ACK_TYPE_REJECT});
    esk_queue_window_acknowledge(&window, &acquisition,
                                 (struct esk_queue_range){1, 2, .outcome = ESK_ACK_TYPE_RELEASE});
    esk_queue_window_normalize(&window, &rules);
    bytes.size = 0;
    esk_queue_window_encode(&window, 7, &bytes);
    assert_int_equal(bytes.size, sizeof stored - 1);
    assert_memory_equal(bytes.data, stored, bytes.size);
    esk_queue_window_fini(&window);
    assert_int_equal(esk_queue_window_decode(0, esk_buffer_slice(&bytes), 7, &window), ESK_OK);
    assert_true(esk_slice_equal(esk_queue_window_reason(&window, 0), acquisition.reason));
    assert_int_equal(window.runs[0].deliveries, 1);
    esk_queue_window_fini(&window);
    assert_int_equal(esk_queue_window_decode(0, esk_slice(stored, 21), 7, &window),
                     ESK_ERR_CORRUPT);
    esk_queue_window_fini(&window);
    esk_buffer_fini(&bytes);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_record_has_one_holder_at_a_time_and_comes_to_an_end),
        cmocka_unit_test(reads_that_fail_after_their_locks_ran_out_cost_no_delivery),
        cmocka_unit_test(the_back_off_grows_to_its_maximum_after_releases_and_expiries),
        cmocka_unit_test(without_a_limit_pauses_begin_after_five_deliveries_and_the_count_stops),
        cmocka_unit_test(a_lapsed_run_stores_its_former_holder),
        cmocka_unit_test(only_its_dead_letter_finishes_an_archiving_record),
        cmocka_unit_test(only_an_archiving_run_stores_its_reason),
        cmocka_unit_test(a_gap_is_skipped_only_if_it_covers_the_next_offset),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
