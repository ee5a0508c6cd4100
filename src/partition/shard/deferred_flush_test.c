/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which writes share a flush with write caching and one replica, and who starts that flush.
 * The clock stands still unless a test advances it, so only a deferred batch stays unapplied. */
#include "support/partition/shard_fixture.h"

#include "partition/span.h"
#include "partition/write_caching.h"

#define UNREAD_NS (11 * ESK_NS_PER_S) /* After this time, a partition has no recent reader. */

static struct world *world;
static struct esk_partition *cached; /* Partition 0. The others have no write caching. */
static uint64_t written;             /* The number of records in `cached`. */

static int setup(void **) {
    world = world_create(false);
    assert_int_equal(world_start(world), ESK_OK);
    cached = world->partitions[0];
    cached->settings.write_caching = true;
    cached->settings.flush_ms = INT64_MAX;
    written = 0;
    advance(world, ESK_NS_PER_S);
    return 0;
}

static int teardown(void **) {
    world_destroy(world);
    return 0;
}

/* Runs all that needs no time, and returns how many acknowledged records are not flushed. */
static uint64_t unflushed(void) {
    run_all(world);
    return written - esk_partition_end_offset(cached);
}

static uint64_t write_record(void) {
    assert_int_equal(write_number(world, 0, written++, 10), ESK_OK);
    return unflushed();
}

static void ignore_watch(struct esk_watch *) {
}

static void ignore_barrier(struct esk_read_barrier *, enum esk_err err) {
    assert_int_equal(err, ESK_OK);
}

/* A real loop may be late by another millisecond. */
static void unread_writes_share_one_flush_within_a_millisecond(void **) {
    const struct esk_counter *flushes = &world->shard->metrics.journal.flushes;
    for (int round = 0; round < 2; round++) {
        const uint64_t before = esk_counter_get(flushes);
        for (uint64_t count = 1; count <= 10; count++) {
            assert_int_equal(write_record(), count);
        }
        advance(world, ESK_NS_PER_MS);
        assert_int_equal(unflushed(), 0);
        assert_int_equal(esk_counter_get(flushes), before + 1);
    }
    assert_int_equal(world_crash(world), ESK_OK);
    expect_numbers(world, 0, 0, written);
}

static void a_durable_write_starts_the_flush_whatever_follows_it(void **) {
    struct write durable;
    assert_int_equal(write_record(), 1);
    write_begin(world, 1, &durable, 0, 10);
    assert_int_equal(write_record(), 0);
    assert_int_equal(durable.done, 1);
}

static void a_write_that_is_not_acknowledged_early_is_not_deferred(void **) {
    cached->settings.flush_ms = 1;
    assert_int_equal(write_record(), 0);
}

static void a_reader_starts_the_flush_and_the_next_ones(void **) {
    struct reading reading;
    assert_int_equal(write_record(), 1);
    read_begin(world, 0, &reading, 0, 1000, 0);
    assert_int_equal(unflushed(), 0);
    esk_read_release(&reading.read);
    assert_int_equal(write_record(), 0);
    advance(world, UNREAD_NS);
    assert_int_equal(write_record(), 1);
}

static void a_new_watch_a_barrier_and_a_stop_start_the_flush(void **) {
    struct esk_watch watch = {.changed = ignore_watch};
    struct esk_read_barrier barrier = {.done = ignore_barrier};
    assert_int_equal(write_record(), 1);
    assert_true(esk_partition_watch(cached, &watch));
    assert_int_equal(unflushed(), 0);
    advance(world, UNREAD_NS);
    assert_int_equal(write_record(), 1);
    esk_partition_await_early_batches(cached, &barrier);
    assert_int_equal(unflushed(), 0);
    assert_int_equal(write_record(), 1);
    esk_log_shard_end_waits(world->shard);
    assert_int_equal(unflushed(), 0);
}

static void a_watch_or_a_read_counts_however_long_it_has_waited(void **) {
    struct esk_watch watch = {.changed = ignore_watch};
    struct reading reading;
    assert_true(esk_partition_watch(cached, &watch));
    advance(world, UNREAD_NS);
    assert_int_equal(write_record(), 0);
    read_begin(world, 0, &reading, written, 1000, 60000);
    advance(world, UNREAD_NS);
    assert_int_equal(write_record(), 0);
    assert_int_equal(reading.done, 1);
    esk_read_release(&reading.read);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(unread_writes_share_one_flush_within_a_millisecond),
        TEST(a_durable_write_starts_the_flush_whatever_follows_it),
        TEST(a_write_that_is_not_acknowledged_early_is_not_deferred),
        TEST(a_reader_starts_the_flush_and_the_next_ones),
        TEST(a_new_watch_a_barrier_and_a_stop_start_the_flush),
        TEST(a_watch_or_a_read_counts_however_long_it_has_waited),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
