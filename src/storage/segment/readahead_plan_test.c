/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the readahead's decisions, without files or threads. */
#include "storage/segment/readahead_plan_private.h"

#include "base/time_units.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define CHUNK (UINT64_C(2) << 20)
#define SMALL (CHUNK / 64)
#define LARGE (CHUNK / 2)
#define BUFFERS 8

static struct eski_readahead_plan plan;
static struct esk_segment segment;
static const struct eski_segment_reading consumer = {
    .segment = &segment, .bytes_end = 100 * CHUNK, .flags = ESK_READ_ONCE};

static int begin(void **) {
    eski_readahead_plan_init(&plan, CHUNK, BUFFERS * CHUNK);
    segment = (struct esk_segment){.group_id = 7};
    esk_list_init(&segment.chunks);
    return 0;
}

static int end(void **) {
    eski_readahead_plan_drop_all(&plan);
    eski_readahead_plan_fini(&plan);
    return plan.chunk_count > 0 || plan.buffer_count > 0;
}

/* Does the work of the chunk's mail. */
static struct eski_chunk *loaded(struct eski_chunk *chunk, enum esk_err err) {
    assert_non_null(chunk);
    eski_readahead_plan_end_load(&plan, chunk, err);
    eski_readahead_plan_release(&plan, chunk);
    return chunk;
}

static bool was_direct; /* Whether the last miss was read directly. */

/* Does the work of a reader that misses the page cache, and returns the chunk to read ahead. */
static struct eski_chunk *miss(uint64_t position, size_t size) {
    const struct eski_miss plans = eski_readahead_plan_note_miss(&plan, &consumer, position, size);
    was_direct = plans.direct_read != nullptr;
    if (was_direct) {
        assert_non_null(plans.direct_read->buffer);
        assert_in_range(position, plans.direct_read->start, plans.direct_read->end - size);
        (void)loaded(plans.direct_read, ESK_OK);
    }
    return plans.next;
}

static struct eski_chunk *start_at(uint64_t position) {
    segment.missed_position = 0;
    segment.missed_end = position - LARGE; /* An earlier miss makes this one sequential. */
    return loaded(miss(position - LARGE, LARGE), ESK_OK);
}

/* Takes all buffers that the readahead may have, in chunks below the returned position. */
static uint64_t use_up_buffers(void) {
    for (uint64_t i = 1; i < BUFFERS; i++) {
        assert_null(miss(2 * i * CHUNK, SMALL));
        assert_non_null(loaded(miss(2 * i * CHUNK + SMALL, SMALL), ESK_OK)->buffer);
    }
    return 2 * CHUNK * BUFFERS;
}

static void small_reads_start_a_readahead_only_if_they_are_sequential(void **) {
    assert_null(miss(0, SMALL));
    assert_null(miss(CHUNK, SMALL));
    assert_int_equal(loaded(miss(CHUNK + SMALL, SMALL), ESK_OK)->start, CHUNK + 2 * SMALL);
}

static void a_long_read_reuses_three_buffers(void **) {
    struct eski_chunk *chunk = start_at(CHUNK);
    while (chunk->end < consumer.bytes_end) {
        chunk = loaded(eski_readahead_plan_follow(&plan, &consumer, chunk, chunk->start), ESK_OK);
        assert_non_null(chunk->buffer);
    }
    assert_null(eski_readahead_plan_follow(&plan, &consumer, chunk, chunk->start));
    assert_int_equal(plan.direct_bytes, LARGE + 99 * CHUNK);
    assert_int_equal(plan.buffer_count, 3);
}

static void large_reads_stay_direct_without_a_readahead(void **) {
    for (uint64_t at = use_up_buffers() + 1; at < 50 * CHUNK; at += LARGE + SMALL) {
        assert_null(miss(at, LARGE));
        assert_true(was_direct);
        assert_null(miss(at + LARGE, SMALL));
    }
    assert_int_equal(plan.buffer_count, BUFFERS);
}

static void only_the_first_reader_of_a_position_reads_it_directly(void **) {
    assert_null(miss(0, LARGE));
    assert_true(was_direct);
    (void)loaded(miss(0, LARGE), ESK_OK);
    assert_false(was_direct);
}

static void a_read_that_exceeds_a_buffer_is_not_direct(void **) {
    (void)loaded(miss(1, CHUNK), ESK_OK);
    assert_false(was_direct);
}

static void small_reads_use_the_page_cache_until_the_other_readers_stop(void **) {
    uint64_t at = use_up_buffers();
    assert_null(miss(at, SMALL));
    assert_null(loaded(miss(at + SMALL, SMALL), ESK_OK)->buffer);
    assert_false(eski_readahead_plan_is_direct(&plan, segment.group_id));
    plan.now_ns += 30 * ESK_NS_PER_S;
    eski_readahead_plan_trim(&plan);
    assert_int_equal(plan.buffer_count, 0);
    assert_non_null(start_at(CHUNK)->buffer);
}

static void a_second_consumer_uses_the_page_cache_and_the_buffers_expire(void **) {
    eski_readahead_plan_note_copy(&plan, &segment, 0, 98 * CHUNK);
    struct eski_chunk *chunk = start_at(99 * CHUNK);
    assert_null(start_at(CHUNK)->buffer);
    plan.now_ns += 2 * ESK_NS_PER_S;
    assert_null(eski_readahead_plan_follow(&plan, &consumer, chunk, chunk->start));
    plan.now_ns += 2 * ESK_NS_PER_S;
    eski_readahead_plan_trim(&plan);
    assert_null(eski_readahead_plan_find(&segment, 99 * CHUNK));
}

static void a_second_pass_over_more_than_the_memory_stays_direct(void **) {
    eski_readahead_plan_note_copy(&plan, &segment, 0, 10 * CHUNK);
    plan.direct_bytes += 100 * CHUNK * BUFFERS;
    assert_non_null(start_at(CHUNK)->buffer);
    assert_true(was_direct);
}

static void two_consumers_at_the_same_position_use_the_page_cache(void **) {
    const uint64_t at = use_up_buffers();
    assert_null(miss(at, LARGE));
    assert_null(miss(at, LARGE));
    assert_null(miss(at + LARGE, LARGE));
    assert_null(loaded(miss(at + LARGE, LARGE), ESK_OK)->buffer);
}

static void a_look_at_the_end_leaves_a_later_replay_direct(void **) {
    (void)start_at(99 * CHUNK);
    assert_non_null(start_at(CHUNK)->buffer);
}

static void a_failed_load_ends_the_readahead(void **) {
    assert_null(miss(0, LARGE));
    struct eski_chunk *chunk = loaded(miss(LARGE, LARGE), ESK_ERR_IO);
    assert_null(chunk->buffer);
    assert_null(eski_readahead_plan_follow(&plan, &consumer, chunk, chunk->start));
}

static struct eski_chunk *expect_at(uint64_t position) {
    return eski_readahead_plan_expect(&plan, &segment, position, position + LARGE);
}

static void expected_reads_share_one_buffer(void **) {
    assert_null(expect_at(LARGE)); /* The page cache may have the segment. */
    assert_null(miss(0, LARGE));
    for (uint64_t at = LARGE; at < 10 * LARGE; at += LARGE) {
        struct eski_chunk *chunk = loaded(expect_at(at), ESK_OK);
        assert_null(expect_at(at));
        assert_null(eski_readahead_plan_follow(&plan, &consumer, chunk, at));
        eski_readahead_plan_note_copy(&plan, &segment, at, LARGE);
        eski_readahead_plan_end_copy(&plan, chunk, at + LARGE);
    }
    assert_null(expect_at(LARGE)); /* A second consumer must miss, or it would go unnoticed. */
    assert_int_equal(plan.direct_bytes, 10 * LARGE);
    assert_int_equal(plan.buffer_count, 1);
}

static void no_read_is_expected_beside_producers(void **) {
    assert_null(miss(0, LARGE));
    plan.has_producers = true;
    assert_null(expect_at(LARGE));
    plan.has_producers = false;
    (void)loaded(expect_at(LARGE), ESK_OK);
}

static void an_expected_read_ends_the_readahead(void **) {
    struct eski_chunk *chunk = start_at(CHUNK);
    assert_null(expect_at(CHUNK));
    assert_null(eski_readahead_plan_follow(&plan, &consumer, chunk, CHUNK));
    eski_readahead_plan_note_copy(&plan, &segment, CHUNK, LARGE + SMALL);
    assert_int_equal(loaded(expect_at(CHUNK + LARGE + SMALL), ESK_OK)->start, chunk->end);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(small_reads_start_a_readahead_only_if_they_are_sequential),
        TEST(a_long_read_reuses_three_buffers),
        TEST(large_reads_stay_direct_without_a_readahead),
        TEST(only_the_first_reader_of_a_position_reads_it_directly),
        TEST(a_read_that_exceeds_a_buffer_is_not_direct),
        TEST(small_reads_use_the_page_cache_until_the_other_readers_stop),
        TEST(a_second_consumer_uses_the_page_cache_and_the_buffers_expire),
        TEST(a_second_pass_over_more_than_the_memory_stays_direct),
        TEST(two_consumers_at_the_same_position_use_the_page_cache),
        TEST(a_look_at_the_end_leaves_a_later_replay_direct),
        TEST(a_failed_load_ends_the_readahead),
        TEST(expected_reads_share_one_buffer),
        TEST(no_read_is_expected_beside_producers),
        TEST(an_expected_read_ends_the_readahead),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
