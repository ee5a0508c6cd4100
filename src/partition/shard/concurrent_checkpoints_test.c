/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the checkpoints that run beside the writer thread while writes wait for memory. */
#include "support/partition/shard_fixture.h"

#define VALUE_BYTES 15000 /* Four such tails fit in memory, and none is flushed for its size. */

static struct write waiting;

/* Leaves a write waiting, and the checkpoints that it needs posted but not yet run. */
static int setup(void **state) {
    struct world *world = *state = world_create(false);
    world->segment_bytes = 1u << 20;
    world->options.tail_bytes_max = 96u << 10;
    assert_int_equal(world_start(world), ESK_OK);
    for (unsigned i = 0; i < PARTITIONS_MAX; i++) {
        assert_int_equal(write_number(world, i, 0, VALUE_BYTES), ESK_OK);
    }
    assert_int_equal(esk_counter_get(&world->shard->metrics.checkpoints), 0);
    write_begin(world, PARTITIONS_MAX - 1, &waiting, 1, 3 * VALUE_BYTES);
    fake_run_loop(&world->fake);
    assert_int_equal(waiting.done, 0);
    assert_int_equal(world->shard->segment_writer.syncs_out, PARTITIONS_MAX - 1);
    return 0;
}

static int teardown(void **state) {
    world_destroy(*state);
    return 0;
}

static void expect_all_checkpointed(struct world *world) {
    advance(world, 5 * ESK_NS_PER_S);
    assert_int_equal(waiting.done, 1);
    for (size_t i = 0; i < world->fake.disk.count; i++) { /* An active index is never synced. */
        const char *path = world->fake.disk.nodes[i]->path;
        assert_false(path != nullptr && strstr(path, ".segment") != nullptr &&
                     world->fake.disk.nodes[i]->dirty);
    }
    for (unsigned i = 0; i < PARTITIONS_MAX; i++) {
        assert_int_equal(world->partitions[i]->checkpoint.next_offset,
                         world->partitions[i]->next_offset);
    }
    assert_int_equal(world_crash(world), ESK_OK);
    for (unsigned i = 0; i + 1 < PARTITIONS_MAX; i++) {
        expect_numbers(world, i, 0, 1);
    }
}

static void the_waiting_write_follows_the_checkpoints(void **state) {
    expect_all_checkpointed(*state);
    assert_int_equal(waiting.err, ESK_OK);
}

static void a_checkpoint_without_a_descriptor_is_repeated(void **state) {
    struct world *world = *state;
    world->fake.disk.descriptors_lack = true;
    run_all(world);
    assert_int_equal(esk_counter_get(&world->shard->metrics.checkpoints), 0);
    world->fake.disk.descriptors_lack = false;
    expect_all_checkpointed(world);
}

static void a_failed_sync_fails_the_shard(void **state) {
    struct world *world = *state;
    fake_disk_fail(&world->fake.disk, 1, FAKE_SYNC, ESK_ERR_IO);
    assert_true(run_one((struct executor *)world->shard->segment_writer.syncers));
    run_all(world);
    assert_int_equal(world->failed, 1);
    assert_int_equal(world->partitions[0]->checkpoint.next_offset, 0);
}

static void removed(struct esk_partition_removal *removal) {
    removal->done = nullptr;
}

static void a_removal_waits_for_the_checkpoint_that_creates_its_files(void **state) {
    struct world *world = *state;
    const uint64_t group_id = FIRST_GROUP;
    struct esk_partition_removal removal = {.group_ids = &group_id, .count = 1, .done = removed};
    esk_log_shard_remove_partitions(world->shard, &removal);
    while (run_one((struct executor *)world->shard->writer)) {
        fake_run_loop(&world->fake);
    }
    assert_non_null(removal.done);
    advance(world, 0);
    assert_null(removal.done);
    assert_false(fake_disk_has(&world->fake.disk, "/data/groups/0000000000000064"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(the_waiting_write_follows_the_checkpoints),
        TEST(a_checkpoint_without_a_descriptor_is_repeated),
        TEST(a_failed_sync_fails_the_shard),
        TEST(a_removal_waits_for_the_checkpoint_that_creates_its_files),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
