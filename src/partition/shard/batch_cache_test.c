/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the batch cache: which writes bypass the page cache, which reads need no file, and when the
 * memory is given back. */
#include "support/partition/shard_fixture.h"

#include "platform/disk_scheduler.h"

#define VALUE_BYTES 2000

static int setup_with(void **state, uint64_t range_bytes_min) {
    struct world *world = *state = world_create(false);
    world->segment_bytes = 1u << 20;
    world->options.range_bytes_min = range_bytes_min;
    const struct esk_disk_sizes sizes = {.unit_bytes = 16u << 10, .chunk_bytes = 8192};
    esk_disk_scheduler_destroy(world->storage.scheduler);
    world->storage.scheduler = esk_disk_scheduler_create(world->storage.platform, &sizes);
    assert_int_equal(world_start(world), ESK_OK);
    return 0;
}

/* Each batch is large enough for a direct write. */
static int setup_direct(void **state) {
    return setup_with(state, VALUE_BYTES);
}

/* The batches go through the journal, and tail flushes write several at once. */
static int setup_flushed(void **state) {
    return setup_with(state, 4 * VALUE_BYTES);
}

static int teardown(void **state) {
    world_destroy(*state);
    return 0;
}

static uint64_t uncached_writes(const struct world *world) {
    uint64_t count = 0;
    for (size_t i = 0; i < world->fake.disk.count; i++) {
        const struct fake_node *node = world->fake.disk.nodes[i];
        count += node->path != nullptr && strstr(node->path, "/groups/") ? node->direct_writes : 0;
    }
    return count;
}

static void write_numbers(struct world *world, uint64_t count) {
    uint64_t first = world->partitions[0]->next_offset;
    for (uint64_t number = first; number < first + count; number++) {
        assert_int_equal(write_number(world, 0, number, VALUE_BYTES), ESK_OK);
    }
}

/* Reads from `offset` to the log end. Returns whether the read needed no file. */
static bool read_is_from_memory(struct world *world, uint64_t offset) {
    struct reading reading;
    uint64_t numbers[256];
    world->fake.disk.uncached = true;
    read_begin(world, 0, &reading, offset, UINT64_MAX, 0);
    bool is_from_memory = reading.done == 1;
    run_all(world);
    assert_int_equal(reading.err, ESK_OK);
    size_t count = read_numbers(&reading, numbers);
    assert_int_equal(offset + count, world->partitions[0]->next_offset);
    for (size_t i = 0; i < count; i++) {
        assert_int_equal(numbers[i], offset + i);
    }
    esk_read_release(&reading.read);
    return is_from_memory;
}

static void a_consumer_near_the_end_needs_no_file_and_no_page_cache(void **state) {
    struct world *world = *state;
    assert_true(read_is_from_memory(world, 0));
    write_numbers(world, 20);
    assert_true(world->partitions[0]->flush.offset >= 16);
    assert_true(uncached_writes(world) >= 2);
    for (uint64_t offset = 0; offset < 20; offset++) {
        assert_true(read_is_from_memory(world, offset));
    }
    assert_int_equal(world_crash(world), ESK_OK);
    expect_numbers(world, 0, 0, 20);
}

static void a_batch_that_waited_long_for_its_direct_write_is_cached(void **state) {
    struct world *world = *state;
    struct write write;
    assert_true(read_is_from_memory(world, 0));
    write_begin(world, 0, &write, 0, VALUE_BYTES);
    world->fake.now_ns += ESK_NS_PER_S;
    run_all(world);
    assert_int_equal(world->partitions[0]->flush.offset, 1);
    assert_true(read_is_from_memory(world, 0));
}

static void a_partition_that_nobody_reads_caches_nothing(void **state) {
    struct world *world = *state;
    write_numbers(world, 20);
    assert_true(world->partitions[0]->flush.offset >= 16);
    assert_int_equal(world->shard->batch_cache.bytes, 0);
    assert_false(read_is_from_memory(world, 0));
}

static void tail_flushes_use_the_page_cache_until_a_consumer_starts(void **state) {
    struct world *world = *state;
    write_numbers(world, 20);
    assert_int_equal(uncached_writes(world), 0);
}

static void cached_batches_expire_and_are_then_read_from_the_file(void **state) {
    struct world *world = *state;
    assert_true(read_is_from_memory(world, 0));
    write_numbers(world, 20);
    assert_true(esk_counter_get(&world->shard->metrics.cached_bytes) >= 16 * VALUE_BYTES);
    advance(world, ESK_NS_PER_S);
    assert_int_equal(esk_counter_get(&world->shard->metrics.cached_bytes), 0);
    assert_false(read_is_from_memory(world, 0));
}

static void the_cache_and_the_tails_share_one_limit(void **state) {
    struct world *world = *state;
    const struct esk_log_shard *shard = world->shard;
    assert_true(read_is_from_memory(world, 0));
    for (int i = 0; i < 100; i++) {
        write_numbers(world, 1);
        assert_true(shard->batch_cache.bytes + shard->admission.tail_bytes <=
                    shard->options.tail_bytes_max);
    }
    assert_true(read_is_from_memory(world, 80));
    assert_false(read_is_from_memory(world, 0));
}

static void writes_use_the_page_cache_only_while_a_consumer_lags(void **state) {
    struct world *world = *state;
    write_numbers(world, 20);
    assert_false(read_is_from_memory(world, 0));
    uint64_t before = uncached_writes(world);
    write_numbers(world, 20);
    assert_true(uncached_writes(world) > before); /* The consumer would get direct reads. */
    world->fake.disk.uncached = true;
    expect_numbers(world, 0, 0, 40); /* Short reads use up the readahead's only buffer. */
    before = uncached_writes(world);
    write_numbers(world, 20);
    assert_int_equal(uncached_writes(world), before);
    assert_true(read_is_from_memory(world, 40));
    advance(world, ESK_NS_PER_S);
    write_numbers(world, 20);
    assert_true(uncached_writes(world) > before);
    expect_numbers(world, 0, 0, 80);
}

#define TEST_FLUSHED(name) cmocka_unit_test_setup_teardown(name, setup_flushed, teardown)
#define TEST_BOTH(name)                                                                            \
    cmocka_unit_test_setup_teardown(name, setup_direct, teardown), TEST_FLUSHED(name)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST_BOTH(a_consumer_near_the_end_needs_no_file_and_no_page_cache),
        cmocka_unit_test_setup_teardown(a_batch_that_waited_long_for_its_direct_write_is_cached,
                                        setup_direct, teardown),
        TEST_BOTH(a_partition_that_nobody_reads_caches_nothing),
        TEST_FLUSHED(tail_flushes_use_the_page_cache_until_a_consumer_starts),
        TEST_BOTH(cached_batches_expire_and_are_then_read_from_the_file),
        TEST_BOTH(the_cache_and_the_tails_share_one_limit),
        TEST_BOTH(writes_use_the_page_cache_only_while_a_consumer_lags),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
