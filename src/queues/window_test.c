/* SPDX-License-Identifier: Apache-2.0 */
/* A window beside a model that keeps every record by itself. */
#include "queues/window.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define RECORDS 200
#define HOLDERS 4

struct scene {
    unsigned seed;
    struct esk_queue_rules rules;
    struct esk_queue_window window;
    struct record {
        bool is_done;
        uint8_t deliveries;
        uint64_t holder, until_ms;
    } records[RECORDS];
};

static uint32_t below(struct scene *scene, uint32_t bound) {
    return (uint32_t)rand_r(&scene->seed) % bound;
}

static size_t acquire(struct scene *scene, struct esk_queue_claim claim) {
    struct esk_buffer bytes = {0};
    size_t count = 0;
    size_t most = claim.records_left;
    esk_queue_window_acquire(&scene->window, &scene->rules, 0, RECORDS, &claim, &bytes);
    const struct esk_queue_range *ranges = (const void *)bytes.data;
    for (size_t i = 0; i < bytes.size / sizeof *ranges; i++) {
        for (uint64_t offset = ranges[i].first; offset < ranges[i].end; offset++, count++) {
            struct record *record = &scene->records[offset];
            assert_false(record->is_done || record->holder != 0);
            assert_int_equal(ranges[i].deliveries, ++record->deliveries);
            record->holder = claim.holder;
            record->until_ms = claim.until_ms;
            most = record->deliveries == scene->rules.deliveries_max ? 1 : most;
        }
    }
    assert_true(count <= most);
    esk_buffer_fini(&bytes);
    return count;
}

static void settle(struct scene *scene, struct esk_queue_claim claim,
                   struct esk_queue_range range) {
    uint64_t count = 0;
    for (struct record *record = scene->records + range.first; record < scene->records + range.end;
         record++) {
        if (record->holder == claim.holder) {
            count++;
            record->is_done =
                range.verdict == ESK_VERDICT_ACCEPT || range.verdict == ESK_VERDICT_REJECT;
            record->deliveries =
                (uint8_t)(record->deliveries - (range.verdict == ESK_VERDICT_UNSENT));
            record->until_ms = range.verdict == ESK_VERDICT_RENEW ? claim.until_ms : 0;
        } else if (range.verdict == ESK_VERDICT_UNSENT &&
                   record->deliveries > (record->holder != 0)) {
            record->deliveries--;
        }
    }
    assert_int_equal(esk_queue_window_holds(&scene->window, claim.holder, range.first, range.end),
                     count == range.end - range.first);
    assert_int_equal(esk_queue_window_settle(&scene->window, &claim, range), count);
}

/* Through its bytes, as between two turns. */
static void pass_time(struct scene *scene, uint32_t time_ms, bool changes_epoch) {
    struct esk_buffer bytes = {0};
    esk_queue_window_tidy(&scene->window, &scene->rules);
    esk_queue_window_encode(&scene->window, scene->rules.epoch, &bytes);
    uint64_t start = esk_queue_window_start(&scene->window);
    esk_queue_window_fini(&scene->window);
    scene->rules.now_ms += time_ms;
    scene->rules.epoch += changes_epoch;
    assert_int_equal(esk_queue_window_decode(start, esk_buffer_slice(&bytes), scene->rules.epoch,
                                             &scene->window),
                     ESK_OK);
    esk_queue_window_tidy(&scene->window, &scene->rules);
    esk_buffer_fini(&bytes);
    uint64_t left = 0;
    for (struct record *record = scene->records; record < scene->records + RECORDS; record++) {
        if (record->until_ms <= scene->rules.now_ms ||
            (changes_epoch && (record->holder & ESK_HOLDER_IS_SESSION))) {
            record->holder = 0;
            record->is_done |= record->deliveries == scene->rules.deliveries_max;
        }
        left += !record->is_done;
    }
    uint64_t pending = esk_queue_window_pending(&scene->window);
    assert_int_equal(RECORDS - scene->window.next_offset + pending, left);
    assert_true(pending <= scene->rules.pending_max);
}

static void every_record_has_one_holder_at_a_time_and_comes_to_an_end(void **state) {
    (void)state;
    for (unsigned seed = 0; seed < 100; seed++) {
        struct scene scene = {seed, .rules = {.pending_max = 30, .deliveries_max = 4}};
        for (unsigned step = 0; step < 200; step++) {
            const struct esk_queue_claim claim = {
                1 + below(&scene, HOLDERS), scene.rules.now_ms + 30, .records_left = 1 + step % 12};
            uint64_t first =
                (esk_queue_window_start(&scene.window) + below(&scene, 20)) % (RECORDS - 8);
            if (below(&scene, 3) == 0) {
                acquire(&scene, claim);
            } else {
                settle(&scene, claim,
                       (struct esk_queue_range){
                           first, first + 1 + step % 8,
                           .verdict = (uint8_t)(1 + below(&scene, ESK_VERDICT_UNSENT))});
            }
            pass_time(&scene, 1, below(&scene, 40) == 0);
        }
        do {
            pass_time(&scene, 100, false);
        } while (acquire(&scene, (struct esk_queue_claim){2, scene.rules.now_ms + 1,
                                                          .records_left = 50}) > 0);
        assert_int_equal(esk_queue_window_start(&scene.window), RECORDS);
        esk_queue_window_fini(&scene.window);
    }
}

static void a_gap_is_passed_only_from_where_the_window_has_come_to(void **state) {
    (void)state;
    struct esk_queue_window window = {.next_offset = 10};
    const struct esk_queue_claim claim = {.holder = 2};
    esk_queue_window_settle(&window, &claim,
                            (struct esk_queue_range){11, 99, .verdict = ESK_VERDICT_ABSENT});
    assert_int_equal(window.next_offset, 10);
    esk_queue_window_settle(&window, &claim,
                            (struct esk_queue_range){10, 99, .verdict = ESK_VERDICT_ABSENT});
    assert_int_equal(window.next_offset, 99);
}

static void reads_that_fail_after_their_locks_ran_out_cost_no_delivery(void **state) {
    (void)state;
    struct esk_queue_rules rules = {.pending_max = 1, .deliveries_max = 3, .last_lock_ms_min = 100};
    struct esk_queue_window window = {0};
    struct esk_buffer ranges = {0};
    for (uint64_t holder = 1; holder <= 5; holder++, rules.now_ms += 10) {
        esk_queue_window_acquire(
            &window, &rules, 0, 1,
            &(struct esk_queue_claim){holder, rules.now_ms + 1, .records_left = 1}, &ranges);
    }
    assert_int_equal(ranges.size, 3 * sizeof(struct esk_queue_range));
    for (uint64_t holder = 1; holder <= 3; holder++) {
        esk_queue_window_settle(&window, &(struct esk_queue_claim){.holder = holder},
                                (struct esk_queue_range){0, 1, .verdict = ESK_VERDICT_UNSENT});
    }
    esk_queue_window_tidy(&window, &rules);
    assert_true(window.count == 1 && window.runs[0].deliveries == 0);
    esk_queue_window_fini(&window);
    esk_buffer_fini(&ranges);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_record_has_one_holder_at_a_time_and_comes_to_an_end),
        cmocka_unit_test(reads_that_fail_after_their_locks_ran_out_cost_no_delivery),
        cmocka_unit_test(a_gap_is_passed_only_from_where_the_window_has_come_to),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
