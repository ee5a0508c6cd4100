/* SPDX-License-Identifier: Apache-2.0 */
/* Tests replicas with full disks, journal recycling without a quorum, compaction, and a change of
 * the shard layout. */
#include "support/partition/replicas_fixture.h"

static bool is_full(uint32_t node) {
    return esk_counter_get(&on_node(node)->shard->metrics.is_full) != 0;
}

/* Fills the node's disk and returns the number of records written. */
static uint64_t fill_disk(uint32_t node) {
    struct fake_disk *disk = &on_node(node)->fake.disk;
    uint64_t count = 200;
    write_numbers(0, count);
    pass_ms(3000);
    disk->capacity = disk->used;
    while (!is_full(node)) {
        struct write write;
        assert_true(count < 2000);
        write_begin(on_node(1), RECORDS, &write, count, 400);
        count += outcome_of(&write) == ESK_OK;
    }
    return count;
}

static void a_full_follower_makes_room_by_the_leaders_log_start(void **) {
    uint64_t count = fill_disk(3);
    write_numbers(count, count + 5);
    assert_true(records_at(3)->next_offset < count + 5);
    trim_to(190);
    pass_ms(10000);
    expect_everywhere(190, count + 5);
}

static void a_leader_with_a_full_disk_transfers_leadership(void **) {
    uint64_t count = fill_disk(1);
    assert_in_range(leader_of(RECORDS), 2, 3);
    write_numbers(count, count + 5);
    on_node(1)->fake.disk.capacity = 1u << 30;
    pass_ms(3000);
    expect_everywhere(0, count + 5);
}

static void a_leader_with_a_stalled_journal_transfers_leadership(void **) {
    struct write write;
    write_numbers(0, 3);
    pass_ms(3000);
    on_node(1)->fake.disk.refuses_writes = true;
    write_begin(on_node(1), RECORDS, &write, 3, 400);
    assert_int_not_equal(outcome_of(&write), ESK_OK);
    pass_ms(500);
    assert_in_range(leader_of(RECORDS), 2, 3);
    write_numbers(4, 8);
    on_node(1)->fake.disk.refuses_writes = false;
    pass_ms(3000);
    expect_everywhere(0, 8);
}

static void a_slow_leader_resigns_only_to_a_sound_voter_that_has_caught_up(void **) {
    net.is_on_probation[2] = net.is_mute[3] = true;
    notify_health();
    write_numbers(0, 200);
    esk_log_shard_set_slow(on_node(1)->shard, true);
    pass_ms(10000);
    write_numbers(200, 201);
    assert_int_equal(leader_of(RECORDS), 1);
    net.is_mute[3] = false;
    pass_ms(10000);
    assert_int_equal(leader_of(RECORDS), 3);
    expect_everywhere(0, 201);
}

static void a_slow_leader_that_gets_no_acknowledgements_steps_down(void **) {
    struct write write;
    net.is_mute[2] = net.is_mute[3] = true;
    write_begin(on_node(1), RECORDS, &write, 0, 400);
    esk_log_shard_set_slow(on_node(1)->shard, true);
    pass_ms(5100);
    assert_int_equal(write.err, ESK_ERR_OUTCOME_UNKNOWN);
    net.is_mute[2] = net.is_mute[3] = false;
    expect_everywhere(0, 1);
    assert_in_range(leader_of(RECORDS), 2, 3);
}

static void a_follower_that_needs_no_snapshot_has_remaining_bytes(void **) {
    struct esk_replica_progress progress[ESK_REPLICAS_MAX];
    net.is_mute[3] = true;
    write_numbers(0, 5);
    assert_int_equal(esk_partition_progress(records_at(1), progress), NODES);
    for (size_t i = 0; i < NODES; i++) {
        assert_false(progress[i].needs_snapshot);
        assert_int_equal(progress[i].copy_bytes > 0, progress[i].node == 3);
    }
}

static void slow_nodes_on_probation_still_elect_a_leader(void **) {
    for (uint32_t node = 2; node <= NODES; node++) {
        net.is_on_probation[node] = true;
        esk_log_shard_set_slow(on_node(node)->shard, true);
    }
    set_dead(1, true);
    pass_ms(3000);
    assert_in_range(leader_of(RECORDS), 2, 3);
}

static void a_leader_is_stuck_while_a_live_majority_commits_nothing(void **) {
    const struct esk_counter *stuck = &on_node(1)->shard->metrics.stuck_leaders;
    struct write write;
    net.is_mute[2] = net.is_mute[3] = true;
    write_begin(on_node(1), RECORDS, &write, 0, 400);
    pass_ms(4000);
    assert_int_equal(esk_counter_get(stuck), 0);
    pass_ms(2000);
    assert_int_equal(esk_counter_get(stuck), 1);
    pass_ms(10000);
    assert_int_equal(write.err, ESK_ERR_OUTCOME_UNKNOWN);
    assert_int_equal(esk_counter_get(stuck), 1);
    net.is_mute[2] = false;
    pass_ms(2000);
    assert_int_equal(esk_counter_get(stuck), 0);
}

static void no_group_waits_behind_the_missing_majority_of_another(void **) {
    static struct write stuck[300];
    net.mute_group = FIRST_GROUP + 2;
    for (uint64_t i = 0; i < 300; i++) {
        /* In total, more than the ballast's maximum size. */
        write_begin(on_node(1), 2, &stuck[i], i, 4000);
    }
    for (uint64_t i = 0; i < 2500; i += 100) { /* In total, more than the journal may hold. */
        write_numbers(i, i + 100);
        trim_to(i);
        pass_ms(500);
    }
    assert_int_equal(stuck[0].err, ESK_ERR_OUTCOME_UNKNOWN);
    assert_int_equal(stuck[1].err, ESK_ERR_OUTCOME_UNKNOWN);
    assert_int_equal(stuck[2].err, ESK_ERR_NO_QUORUM);
    assert_true(esk_journal_fullness(on_node(1)->shard->journal) < 0.5);
    crash(1);
    set_dead(3, true);
    net.mute_group = 0;
    pass_ms(3000);
    expect_numbers(on_node(2), 2, 0, 2);
}

/* Restarts the node with a new journal, as a change in the number of shards does. */
static void change_layout(struct world *world) {
    struct esk_buffer entries = {0};
    struct esk_raft_group_state *states;
    size_t count;
    world_stop(world);
    assert_int_equal(world_recover(world), ESK_OK);
    assert_int_equal(esk_log_shard_checkpoint_all(world->shard, &states, &count, &world->error),
                     ESK_OK);
    esk_log_shard_pack_open_entries(world->shard, &entries);
    esk_log_shard_destroy(world->shard);
    world->stopped = 0;
    world->options.journal.folder = JOURNAL "-2";
    assert_int_equal(esk_log_shard_recover(&world->options, &world->shard, &world->error), ESK_OK);
    for (size_t i = 0; i < count; i++) {
        const struct esk_partition_spec spec = {.group_id = states[i].group_id};
        assert_int_equal(esk_log_shard_recover_partition(world->shard, &spec, &states[i], nullptr,
                                                         &world->error),
                         ESK_OK);
    }
    assert_int_equal(
        esk_log_shard_unpack_open_entries(world->shard, esk_buffer_slice(&entries), &world->error),
        ESK_OK);
    assert_int_equal(esk_log_shard_open(world->shard, &world->error), ESK_OK);
    esk_buffer_fini(&entries);
    free(states);
}

static void a_change_of_layout_keeps_what_a_follower_confirmed(void **) {
    set_dead(3, true);
    write_numbers(0, 3);
    assert_int_equal(records_at(2)->next_offset, 2);
    set_dead(1, true);
    change_layout(on_node(2));
    crash(2);
    set_dead(3, false);
    pass_ms(2000);
    expect_numbers(on_node(3), RECORDS, 0, 3);
}

/* Writes one keyed record; a size of 0 writes a tombstone. */
static void write_keyed(uint8_t key, size_t size) {
    static const uint8_t value[400];
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, fake_wall_ms(&on_node(NODES)->fake), 64);
    assert_int_equal(esk_batch_builder_add(&builder, esk_slice(&key, 1),
                                           esk_slice(size == 0 ? nullptr : value, size), nullptr,
                                           0),
                     ESK_OK);
    struct write write = {.submit = {.kind = ESK_ENTRY_BATCH,
                                     .block = esk_batch_builder_finish(&builder),
                                     .record_count = 1,
                                     .done = write_done}};
    esk_partition_submit(records_at(1), &write.submit);
    assert_int_equal(outcome_of(&write), ESK_OK);
}

static void compacted(struct esk_compaction_pass *pass) {
    pass->done = nullptr;
}

static uint64_t first_offset_at(uint32_t node) {
    struct reading reading;
    read_begin(on_node(node), RECORDS, &reading, 0, 1, 0);
    pass_ms(0);
    assert_int_equal(reading.err, ESK_OK);
    uint64_t offset = esk_load_u64(reading.read.parts->block->data + reading.read.parts->position);
    esk_read_release(&reading.read);
    return offset;
}

/* Only release 0.2 removed a tombstone while a replica was dead. */
static void a_follower_that_missed_a_tombstone_loses_the_record_too(void **) {
    records_at(1)->replica->all_cleaned_offset = records_at(2)->replica->all_cleaned_offset =
        UINT64_MAX;
    write_keyed('a', 400);
    for (int i = 0; i < 80; i++) {
        set_dead(3, i >= 20);
        write_keyed(i == 30 ? 'a' : 'b', i == 30 ? 0 : 400);
    }
    for (uint32_t turn = 0; turn < 4; turn++) {
        struct esk_compaction_pass pass = {.done = compacted, .everything = true};
        struct esk_partition *partition = records_at(1 + turn % 2);
        partition->settings.cleanup_policy = ESK_CLEANUP_COMPACT;
        esk_log_shard_run_compaction(partition->shard, &pass);
        pass_ms(1000);
        assert_null(pass.done);
    }
    assert_true(first_offset_at(1) > 31);
    assert_true(first_offset_at(2) > 31);
    assert_int_equal(first_offset_at(3), 0);
    set_dead(3, false);
    pass_ms(1000);
    assert_int_equal(first_offset_at(3), first_offset_at(1));
    crash(3);
    assert_int_equal(first_offset_at(3), first_offset_at(1));
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(a_full_follower_makes_room_by_the_leaders_log_start),
        ON_THREE(a_leader_with_a_full_disk_transfers_leadership),
        ON_THREE(a_leader_with_a_stalled_journal_transfers_leadership),
        ON_THREE(a_slow_leader_resigns_only_to_a_sound_voter_that_has_caught_up),
        ON_THREE(a_slow_leader_that_gets_no_acknowledgements_steps_down),
        ON_THREE(a_follower_that_needs_no_snapshot_has_remaining_bytes),
        ON_THREE(slow_nodes_on_probation_still_elect_a_leader),
        ON_THREE(a_leader_is_stuck_while_a_live_majority_commits_nothing),
        ON_THREE(no_group_waits_behind_the_missing_majority_of_another),
        ON_THREE(a_change_of_layout_keeps_what_a_follower_confirmed),
        ON_THREE(a_follower_that_missed_a_tombstone_loses_the_record_too),
    };
    int failed = cmocka_run_group_tests_name("through the journal", tests, nullptr, nullptr);
    return failed + cmocka_run_group_tests_name("written once", tests, enable_direct_writes,
                                                disable_direct_writes);
}
