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

static struct eski_readahead_plan plan;
static struct esk_segment segment;
static const struct eski_segment_reading consumer = {
    .segment = &segment, .bytes_end = 100 * CHUNK, .flags = ESK_READ_ONCE};

static int begin(void **state) {
    (void)state;
    eski_readahead_plan_init(&plan, CHUNK, 3 * CHUNK);
    segment = (struct esk_segment){.group_id = 7};
    esk_list_init(&segment.chunks);
    return 0;
}

static int end(void **state) {
    (void)state;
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

static struct eski_chunk *start_at(uint64_t position) {
    return loaded(eski_readahead_plan_note_miss(&plan, &consumer, position - CHUNK, CHUNK), ESK_OK);
}

static void small_reads_start_a_readahead_only_if_they_are_sequential(void **state) {
    (void)state;
    assert_null(eski_readahead_plan_note_miss(&plan, &consumer, 0, SMALL));
    assert_null(eski_readahead_plan_note_miss(&plan, &consumer, CHUNK, SMALL));
    const struct eski_chunk *chunk =
        loaded(eski_readahead_plan_note_miss(&plan, &consumer, CHUNK + SMALL, SMALL), ESK_OK);
    assert_int_equal(chunk->start, CHUNK + 2 * SMALL);
}

static void a_long_read_reuses_three_buffers(void **state) {
    (void)state;
    struct eski_chunk *chunk = start_at(CHUNK);
    while (chunk->end < consumer.bytes_end) {
        chunk = loaded(eski_readahead_plan_follow(&plan, &consumer, chunk, chunk->start), ESK_OK);
        assert_non_null(chunk->buffer);
    }
    assert_null(eski_readahead_plan_follow(&plan, &consumer, chunk, chunk->start));
    assert_int_equal(plan.direct_bytes, 99 * CHUNK);
}

static void further_readers_use_the_page_cache_until_the_others_stop(void **state) {
    (void)state;
    for (uint64_t i = 1; i <= 4; i++) {
        assert_int_equal(start_at(10 * i * CHUNK)->buffer != NULL, i <= 3);
    }
    assert_false(eski_readahead_plan_is_direct(&plan, segment.group_id));
    plan.now_ns += 30 * ESK_NS_PER_S;
    eski_readahead_plan_trim(&plan);
    assert_int_equal(plan.buffer_count, 0);
    assert_non_null(start_at(CHUNK)->buffer);
}

static void a_saturated_disk_reads_to_the_page_cache(void **state) {
    (void)state;
    plan.is_disk_saturated = true;
    assert_null(start_at(CHUNK)->buffer);
}

static void a_failed_load_ends_the_readahead(void **state) {
    (void)state;
    struct eski_chunk *chunk =
        loaded(eski_readahead_plan_note_miss(&plan, &consumer, 0, CHUNK), ESK_ERR_IO);
    assert_null(chunk->buffer);
    assert_null(eski_readahead_plan_follow(&plan, &consumer, chunk, chunk->start));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(small_reads_start_a_readahead_only_if_they_are_sequential),
        TEST(a_long_read_reuses_three_buffers),
        TEST(further_readers_use_the_page_cache_until_the_others_stop),
        TEST(a_saturated_disk_reads_to_the_page_cache),
        TEST(a_failed_load_ends_the_readahead),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
