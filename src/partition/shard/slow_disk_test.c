/* SPDX-License-Identifier: Apache-2.0 */
/* Tests who waits when batches arrive faster than the disk takes them. */
#include "support/partition/replicas_fixture.h"

#include "platform/disk_scheduler.h"

#define RANGE_BYTES 8000
#define VALUE_BYTES 4000
#define FLOOD 100 /* These batches are six times the disk's window. */

static struct write flood[FLOOD];

/* Partitions 0 to 2 belong to one topic, and partition 3 to another. */
static const char *topic_of(void *, uint64_t group_id, uint32_t *partition) {
    *partition = 0;
    return group_id < FIRST_GROUP + 3 ? "bulk" : "service";
}

static struct world *start(uint64_t range_bytes, uint64_t tail_bytes) {
    struct world *world = world_create(false);
    world->segment_bytes = 1u << 20;
    world->options.range_bytes_min = range_bytes;
    world->options.tail_bytes_max = tail_bytes;
    world->options.topic_of = topic_of;
    esk_ballast_destroy(world->storage.ballast);
    world->storage.ballast =
        esk_ballast_create(world->storage.platform, "/data/reserve", 1u << 20, 4u << 20);
    assert_int_equal(world_start(world), ESK_OK);
    for (unsigned i = 0; i < PARTITIONS_MAX; i++) { /* The first writes wait for the ballast. */
        assert_int_equal(write_number(world, i, 0, VALUE_BYTES), ESK_OK);
    }
    return world;
}

/* Submits the flood to partition 0 from one connection, while the disk does nothing. */
static void begin_flood(struct world *world) {
    world->connection_id = 1;
    for (unsigned i = 0; i < FLOOD; i++) {
        write_begin(world, 0, &flood[i], 1 + i, VALUE_BYTES);
    }
    world->connection_id = 2;
    fake_run_loop(&world->fake);
    assert_true(world->shard->admission.waiting_count > FLOOD / 3);
}

static void end_flood(struct world *world) {
    advance(world, ESK_NS_PER_S / 2);
    for (unsigned i = 0; i < FLOOD; i++) {
        assert_int_equal(flood[i].done, 1);
        assert_int_equal(flood[i].err, ESK_OK);
        assert_true(i == 0 || flood[i].submit.base_offset > flood[i - 1].submit.base_offset);
    }
    world_destroy(world);
}

static void another_topic_overtakes_a_flood_on_the_way_to_the_journal(void **) {
    struct world *world = start(0, 1u << 20);
    struct write light;
    begin_flood(world);
    write_begin(world, 3, &light, 1, 100);
    for (unsigned i = 0; light.done == 0; i++) {
        assert_true(i < 1000);
        (void)run_one(&world->fake.workers[i % world->fake.worker_count]);
        fake_run_loop(&world->fake);
    }
    assert_int_equal(flood[FLOOD / 5].done, 0);
    end_flood(world);
}

static void another_connection_overtakes_a_flood_of_its_partition(void **) {
    struct world *world = start(RANGE_BYTES, 1u << 20);
    struct write light;
    begin_flood(world);
    write_begin(world, 0, &light, 0, 100);
    end_flood(world);
    assert_in_range(light.submit.base_offset, 1, FLOOD / 2);
}

static void a_flood_leaves_memory_to_other_producers(void **) {
    struct world *world = start(0, 120000);
    struct write light;
    begin_flood(world);
    write_begin(world, 3, &light, 1, 100);
    assert_int_equal(world->partitions[3]->submit.offset, 2);
    end_flood(world);
}

static void batches_wait_for_a_disk_without_progress_and_need_no_timer_to_go_on(void **) {
    struct world *world = start(0, 120000);
    begin_flood(world);
    const size_t waiting_count = world->shard->admission.waiting_count;
    world->fake.now_ns += 2 * ESK_NS_PER_S;
    eski_shard_advance(world->shard);
    assert_int_equal(world->shard->admission.waiting_count, waiting_count);
    run_all(world);
    assert_int_equal(flood[FLOOD - 1].done, 1);
    end_flood(world);
}

static void removed(struct esk_partition_removal *removal) {
    removal->count = 0;
}

static void a_removal_fails_the_throttled_batches(void **) {
    struct world *world = start(0, 1u << 20);
    const uint64_t group_id = FIRST_GROUP;
    struct esk_partition_removal removal = {.group_ids = &group_id, .count = 1, .done = removed};
    begin_flood(world);
    esk_log_shard_remove_partitions(world->shard, &removal);
    run_all(world);
    assert_int_equal(removal.count, 0);
    assert_int_equal(flood[FLOOD - 1].err, ESK_ERR_NOT_FOUND);
    world_destroy(world);
}

static void small_batches_that_wait_for_the_journal_are_written_once(void **) {
    static struct write small[300];
    struct world *world = start(RANGE_BYTES, 1u << 20);
    for (unsigned i = 0; i < 300; i++) {
        write_begin(world, i / 180, &small[i], 1 + i % 180, 400);
    }
    run_all(world);
    assert_true(esk_counter_get(&world->shard->metrics.direct_bytes) > 120 * 400);
    assert_int_equal(world_crash(world), ESK_OK);
    expect_numbers(world, 0, 0, 181);
    expect_numbers(world, 1, 0, 121);
    world_destroy(world);
}

static void a_small_backlog_goes_to_the_journal_while_direct_writes_are_idle(void **) {
    struct world *world = start(RANGE_BYTES, 1u << 20);
    const uint64_t window_bytes = esk_disk_journal_window_bytes(world->storage.scheduler);
    for (unsigned i = 0; i < FLOOD; i++) {
        write_begin(world, i % 3, &flood[i], 1 + i / 3, 400);
    }
    assert_true(world->shard->direct_writer.journal_bytes > 2 * window_bytes);
    run_all(world);
    world_destroy(world);
}

static void batches_of_other_leaders_do_not_hold_back_a_producer(void **state) {
    enable_direct_writes(state);
    start_nodes(true);
    struct world *slow = on_node(2);
    struct write followed, own;
    write_numbers(0, 1);
    assert_true(esk_partition_transfer_leadership(on_node(1)->partitions[2], 2));
    pass_ms(100);
    assert_int_equal(leader_of(2), 2);
    write_begin(on_node(1), RECORDS, &followed, 1, 1000);
    do {
        run_all(on_node(1));
        fake_run_loop(&slow->fake);
    } while (deliver_one());
    uint64_t held_bytes = 0;
    for (const struct esk_link *link = records_at(2)->direct_write.held;
         link != nullptr && link != &records_at(2)->pending; link = link->next) {
        held_bytes += ESK_CONTAINER(link, struct eski_pending_entry, link)->batch_bytes;
    }
    assert_true(held_bytes > 1000);
    slow->shard->admission.batches.allowance_bytes = 0;
    struct esk_disk_scheduler *usual = slow->storage.scheduler;
    const struct esk_disk_sizes sizes = {.unit_bytes = 25}; /* The window has 100 bytes. */
    slow->storage.scheduler = esk_disk_scheduler_create(slow->storage.platform, &sizes);
    write_begin(slow, 2, &own, 0, 100);
    esk_disk_scheduler_destroy(slow->storage.scheduler);
    slow->storage.scheduler = usual;
    assert_int_equal(slow->partitions[2]->submit.offset, 1);
    assert_int_equal(outcome_of(&own), ESK_OK);
    assert_int_equal(outcome_of(&followed), ESK_OK);
    stop_nodes(state);
}

static void a_flood_of_another_leader_does_not_starve_a_producer(void **state) {
    disable_direct_writes(state);
    start_nodes(true);
    struct world *slow = on_node(2);
    struct write own;
    write_numbers(0, 1);
    assert_true(esk_partition_transfer_leadership(on_node(1)->partitions[2], 2));
    pass_ms(100);
    write_begin(slow, 2, &own, 0, 100);
    assert_int_equal(outcome_of(&own), ESK_OK);
    slow->shard->admission.batches.allowance_bytes = 0;
    /* These bytes stand for the entries that other leaders send as soon as there is room. */
    const uint64_t followed_bytes = slow->options.tail_bytes_max / 16 * 15;
    slow->shard->admission.tail_bytes += followed_bytes;
    write_begin(slow, 2, &own, 1, 1000);
    pass_ms(100);
    assert_int_equal(own.done, 0);
    write_numbers(1, 7);
    pass_ms(100);
    const unsigned done = own.done;
    slow->shard->admission.tail_bytes -= followed_bytes;
    assert_int_equal(outcome_of(&own), ESK_OK);
    assert_int_equal(done, 1);
    stop_nodes(state);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(another_topic_overtakes_a_flood_on_the_way_to_the_journal),
        cmocka_unit_test(another_connection_overtakes_a_flood_of_its_partition),
        cmocka_unit_test(a_flood_leaves_memory_to_other_producers),
        cmocka_unit_test(batches_wait_for_a_disk_without_progress_and_need_no_timer_to_go_on),
        cmocka_unit_test(a_removal_fails_the_throttled_batches),
        cmocka_unit_test(small_batches_that_wait_for_the_journal_are_written_once),
        cmocka_unit_test(a_small_backlog_goes_to_the_journal_while_direct_writes_are_idle),
        cmocka_unit_test(batches_of_other_leaders_do_not_hold_back_a_producer),
        cmocka_unit_test(a_flood_of_another_leader_does_not_starve_a_producer),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
