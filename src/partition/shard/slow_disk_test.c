/* SPDX-License-Identifier: Apache-2.0 */
/* Tests how a shard spares a slow disk by gathering direct writes. */
#include "support/partition/shard_fixture.h"

#define RANGE_BYTES 8000
#define VALUE_BYTES 4000 /* Two batches make a range, and three exceed the journal's window. */

static int setup(void **state) {
    struct world *world = *state = world_create(false);
    world->segment_bytes = 1u << 20;
    world->options.range_bytes_min = RANGE_BYTES;
    world->options.tail_bytes_max = 1u << 20;
    assert_int_equal(world_start(world), ESK_OK);
    return 0;
}

static int teardown(void **state) {
    world_destroy(*state);
    return 0;
}

/* Writes a batch to each of three partitions, and then `count` batches to partition 0. The disk
 * takes delay_ms. Returns the bytes that were written only once. */
static uint64_t write_round(struct world *world, unsigned count, uint64_t delay_ms) {
    struct write writes[5];
    uint64_t before = esk_counter_get(&world->shard->metrics.direct_bytes);
    uint64_t number = world->partitions[0]->next_offset;
    for (unsigned i = 0; i < 3 + count; i++) {
        write_begin(world, i < 3 ? i + 1 : 0, &writes[i], i < 3 ? 0 : number++, VALUE_BYTES);
    }
    world->fake.now_ns += delay_ms * ESK_NS_PER_MS;
    run_all(world);
    for (unsigned i = 0; i < 3 + count; i++) {
        assert_int_equal(writes[i].done, 1);
        assert_int_equal(writes[i].err, ESK_OK);
    }
    return esk_counter_get(&world->shard->metrics.direct_bytes) - before;
}

static void batches_are_gathered_only_while_the_journal_is_slow(void **state) {
    struct world *world = *state;
    assert_int_equal(write_round(world, 2, 1), 0);
    assert_int_equal(write_round(world, 2, 30), 0);
    assert_true(write_round(world, 2, 1) >= RANGE_BYTES);
    assert_int_equal(write_round(world, 1, 1), 0); /* A single batch still reaches the journal. */
    advance(world, ESK_NS_PER_S);
    assert_int_equal(write_round(world, 2, 1), 0);
    assert_int_equal(write_round(world, 2, 1), 0);
    assert_int_equal(world_crash(world), ESK_OK);
    expect_numbers(world, 0, 0, 11);
}

static void a_quiet_partition_does_not_gather(void **state) {
    struct world *world = *state;
    assert_int_equal(write_round(world, 0, 30), 0);
    assert_int_equal(write_round(world, 2, 30), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(batches_are_gathered_only_while_the_journal_is_slow),
        TEST(a_quiet_partition_does_not_gather),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
