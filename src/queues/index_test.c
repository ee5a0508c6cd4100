/* SPDX-License-Identifier: Apache-2.0 */
#include "queues/index.h"

#include "queues/patch.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdlib.h>

#include <cmocka.h>

#define LOG_END 1000000
#define LOCK_MS 100000

/* A replica's stored copy of a window. */
struct replica {
    bool uses_index;
    uint64_t start;
    struct esk_buffer bytes, index;
    size_t decoded_count; /* Runs decoded by the last operation and by applying its patch. */
};

struct operation {
    struct esk_queue_limits rules;
    struct esk_queue_acquisition acquisition;
    uint64_t log_start;
    struct esk_queue_range range; /* An acquisition if it has no ack type. */
};

static struct esk_queue_encoded encoded_of(const struct replica *replica) {
    size_t count = replica->uses_index ? replica->index.size / sizeof(struct esk_queue_block) : 0;
    return (struct esk_queue_encoded){replica->start, esk_buffer_slice(&replica->bytes),
                                      (const void *)replica->index.data, count};
}

static void release(struct replica *replica) {
    esk_buffer_fini(&replica->bytes);
    esk_buffer_fini(&replica->index);
}

/* Stores the window the way a coordinator and its followers do. */
static void store(struct replica *replica, const struct esk_queue_window *window, uint32_t epoch) {
    const struct esk_queue_encoded old = encoded_of(replica);
    struct replica next = {.uses_index = replica->uses_index,
                           .start = esk_queue_window_start(window)};
    struct esk_buffer patch = {0}, patched = {0};
    esk_queue_window_encode(window, epoch, &next.bytes);
    const struct esk_slice bytes = esk_buffer_slice(&next.bytes);
    if (old.bytes.size > 0 && bytes.size > 0) {
        esk_queue_patch_make(&old, next.start, bytes, &patch);
        assert_true(esk_queue_patch_apply(old.bytes, esk_buffer_slice(&patch), &patched));
        assert_true(esk_slice_equal(esk_buffer_slice(&patched), bytes));
    }
    assert_int_equal(
        esk_queue_index_build(&old, next.start, bytes, &next.index, &next.decoded_count), ESK_OK);
    next.decoded_count += window->decoded_count;
    esk_buffer_fini(&patch);
    esk_buffer_fini(&patched);
    release(replica);
    *replica = next;
}

/* Performs the operation, and appends every result that a client could observe to `seen`. */
static void perform(struct replica *replica, struct operation operation, struct esk_buffer *seen) {
    const struct esk_queue_encoded stored = encoded_of(replica);
    const struct esk_queue_range range = operation.range;
    struct esk_queue_window window;
    struct esk_buffer taken = {0};
    esk_queue_window_open(&stored, operation.rules.epoch, &window);
    esk_queue_window_normalize(&window, &operation.rules);
    if (range.outcome == ESK_ACK_TYPE_NONE) {
        esk_queue_window_acquire(&window, &operation.rules, operation.log_start, LOG_END,
                                 &operation.acquisition, &taken);
    } else {
        esk_buffer_u8(seen, esk_queue_window_holds(&window, operation.acquisition.holder,
                                                   range.first, range.end));
        esk_buffer_u64(seen, esk_queue_window_acknowledge(&window, &operation.acquisition, range));
    }
    const struct esk_queue_range *ranges = (const void *)taken.data;
    for (size_t i = 0; i < taken.size / sizeof *ranges; i++) {
        for (uint64_t offset = ranges[i].first; offset < ranges[i].end; offset++) {
            esk_buffer_u64(seen, offset << 8 | ranges[i].deliveries);
        }
    }
    esk_queue_window_normalize(&window, &operation.rules);
    esk_buffer_u64(seen, esk_queue_window_start(&window));
    esk_buffer_u64(seen, esk_queue_window_pending(&window));
    esk_buffer_u64(seen, window.next_offset);
    esk_buffer_u64(seen, window.given_up);
    const struct esk_queue_counts counts = esk_queue_window_counts(&window);
    esk_buffer_append(seen, &counts, sizeof counts);
    esk_buffer_u64(seen, window.dead);
    esk_buffer_u64(seen, window.removed);
    taken.size = 0;
    esk_queue_window_list_archiving(&window, 200, &taken);
    ranges = (const void *)taken.data;
    for (size_t i = 0; i < taken.size / sizeof *ranges; i++) {
        for (uint64_t offset = ranges[i].first; offset < ranges[i].end; offset++) {
            esk_buffer_u64(seen, offset << 8 | ranges[i].outcome);
        }
    }
    store(replica, &window, operation.rules.epoch);
    esk_queue_window_fini(&window);
    esk_buffer_fini(&taken);
}

static struct esk_queue_limits first_rules(void) {
    return (struct esk_queue_limits){
        .now_ms = 1, .pending_max = ESK_QUEUE_PENDING_MAX, .deliveries_max = 4};
}

/* Fills the window so that holder 2 + n locks `length` offsets starting at n * length. */
static void fill(struct replica *replica, uint64_t holders, uint64_t length) {
    struct esk_queue_window window = {.next_offset = holders * length, .count = holders};
    window.runs = esk_alloc(holders * sizeof *window.runs);
    for (uint64_t i = 0; i < holders; i++) {
        window.runs[i] = (struct esk_queue_run){i * length, (i + 1) * length, 2 + i,
                                                LOCK_MS + i * 397 % LOCK_MS, .deliveries = 1};
    }
    store(replica, &window, 0);
    esk_queue_window_fini(&window);
}

static void an_operation_on_a_full_window_decodes_a_few_blocks(void **) {
    static const struct esk_queue_range ranges[] = {
        {5000, 5001, .outcome = ESK_ACK_TYPE_ACCEPT},
        {0, INT64_MAX, .outcome = ESK_ACK_TYPE_RELEASE}, /* Releases the whole lease. */
        {0, 0, .outcome = ESK_ACK_TYPE_NONE}, /* Acquires the released record and a new one. */
        {0, INT64_MAX, .outcome = ESK_ACK_TYPE_RENEW},
        {0, 1, .outcome = ESK_ACK_TYPE_REJECT},
    };
    static const uint64_t holders[] = {5002, 7002, 20000, 20000, 2};
    struct replica replica = {.uses_index = true};
    struct esk_buffer seen = {0};
    fill(&replica, ESK_QUEUE_PENDING_MAX, 1);
    for (size_t i = 0; i < countof(ranges); i++) {
        perform(&replica,
                (struct operation){
                    first_rules(), {holders[i], LOCK_MS + i, .records_left = 2}, 0, ranges[i]},
                &seen);
        assert_in_range(replica.decoded_count, 1, 10 * ESK_QUEUE_BLOCK_RUNS_MAX);
    }
    assert_int_equal(replica.start, 1);
    esk_buffer_fini(&seen);
    release(&replica);
}

static struct operation random_operation(const struct replica *replica,
                                         struct esk_queue_limits rules, unsigned *seed) {
    struct operation operation = {.rules = rules,
                                  .acquisition = {.holder = 2 + (uint64_t)rand_r(seed) % 999,
                                                  .until_ms = rules.now_ms + LOCK_MS,
                                                  .records_left = 1 + (uint32_t)rand_r(seed) % 9},
                                  .log_start = rand_r(seed) % 50 == 0 ? replica->start + 20 : 0};
    struct esk_queue_window window;
    assert_int_equal(
        esk_queue_window_decode(replica->start, esk_buffer_slice(&replica->bytes), 0, &window),
        ESK_OK);
    if (window.count > 0 && rand_r(seed) % 3 != 0) {
        const struct esk_queue_run *run = &window.runs[(size_t)rand_r(seed) % window.count];
        operation.acquisition.holder =
            run->holder != 0 ? run->holder : operation.acquisition.holder;
        operation.range.first = run->first + (uint64_t)rand_r(seed) % 2;
        operation.range.end = operation.range.first + 1 + (uint64_t)rand_r(seed) % 5;
        operation.range.outcome = (uint8_t)(1 + rand_r(seed) % ESK_ACK_TYPE_ARCHIVED);
        if (operation.range.outcome <= ESK_ACK_TYPE_RENEW && rand_r(seed) % 4 == 0) {
            operation.range.first = 0;
            operation.range.end = INT64_MAX;
        }
    }
    if (operation.acquisition.holder & ESK_HOLDER_IS_SESSION) {
        operation.acquisition.holder ^= (uint64_t)rand_r(seed) % 4 << ESK_HOLDER_GATEWAY_SHIFT;
    }
    esk_queue_window_fini(&window);
    return operation;
}

static void an_indexed_window_behaves_like_a_decoded_one(void **) {
    for (unsigned first_seed = 1; first_seed <= 4; first_seed++) {
        struct replica plain = {0}, indexed = {.uses_index = true};
        struct esk_queue_limits rules = first_rules();
        unsigned seed = first_seed;
        fill(&plain, 300, 3);
        fill(&indexed, 300, 3);
        for (size_t step = 1; step <= 700; step++) {
            struct esk_buffer expected = {0}, seen = {0};
            rules.now_ms += (uint64_t)rand_r(&seed) % 600;
            rules.epoch += step % 250 == 0;
            rules.ended_gateways = step % 90 == 0 ? 1 << 2 : 0;
            rules.deliveries_max = step > 600 ? 2 : 4;
            rules.has_dead_letters = first_seed > 2 && step % 300 != 0;
            rules.backoff = (struct esk_queue_backoff){first_seed % 2 * 5000, 2000, LOCK_MS, 0};
            const struct operation operation = random_operation(&plain, rules, &seed);
            perform(&plain, operation, &expected);
            perform(&indexed, operation, &seen);
            assert_true(esk_slice_equal(esk_buffer_slice(&seen), esk_buffer_slice(&expected)));
            esk_buffer_fini(&expected);
            esk_buffer_fini(&seen);
        }
        assert_true(indexed.index.size > 0);
        release(&plain);
        release(&indexed);
    }
}

static void unchanged_blocks_count_towards_the_limit_of_records(void **) {
    struct replica replica = {.uses_index = true};
    struct esk_buffer longer = {0}, index = {0};
    size_t decoded_count;
    fill(&replica, 100, ESK_QUEUE_TRACKED_MAX / 100);
    const struct esk_queue_encoded old = encoded_of(&replica);
    esk_buffer_append(&longer, old.bytes.data, old.bytes.size);
    esk_buffer_append(&longer, "\1\0\1\0\0", 5); /* Append a run of one available record. */
    assert_int_equal(
        esk_queue_index_build(&old, 0, esk_buffer_slice(&longer), &index, &decoded_count),
        ESK_ERR_CORRUPT);
    assert_int_equal(decoded_count, 1);
    esk_buffer_fini(&longer);
    esk_buffer_fini(&index);
    release(&replica);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_operation_on_a_full_window_decodes_a_few_blocks),
        cmocka_unit_test(an_indexed_window_behaves_like_a_decoded_one),
        cmocka_unit_test(unchanged_blocks_count_towards_the_limit_of_records),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
