/* SPDX-License-Identifier: Apache-2.0 */
/* Tests damaged files on replicas: what readers get, how files are repaired, and what the scrubber
 * finds. Also tests a follower without space for a second copy. A segment holds eight records
 * here. */
#include "support/partition/damage_fixture.h"

/* --- Helpers that inspect segment files --- */

static void expect_same_batches(uint32_t node, uint32_t other, uint64_t offset) {
    uint64_t bytes = eski_segment_at(records_at(node), offset)->bytes;
    const struct fake_node *file = segment_file(node, offset);
    assert_true(file->size >= ESK_SEGMENT_HEADER_BYTES + bytes);
    assert_memory_equal(file->bytes + ESK_SEGMENT_HEADER_BYTES,
                        segment_file(other, offset)->bytes + ESK_SEGMENT_HEADER_BYTES, bytes);
    assert_false(file->dirty);
}

static uint64_t damaged_files(uint32_t node) {
    return esk_counter_get(&on_node(node)->shard->metrics.damaged_files);
}

static uint64_t repaired_files(uint32_t node) {
    return esk_counter_get(&on_node(node)->shard->metrics.repaired_files);
}

/* --- Helpers that write and check records --- */

static void fill(void) {
    write_numbers(0, COUNT);
    pass_ms(3000);
}

/* --- Repairing uncompacted segments --- */

enum harm { VALUE, OFFSET, LENGTH, HEADER, ZEROED, CUT, EMPTIED, MISSING, FOREIGN, HARM_COUNT };

static void do_harm(uint32_t node, uint64_t offset, enum harm harm) {
    static const size_t positions[] = {[VALUE] = PAYLOAD, [OFFSET] = 7, [LENGTH] = 10};
    struct fake_disk *disk = &on_node(node)->fake.disk;
    struct fake_node *file = segment_file(node, offset);
    if (harm <= LENGTH) {
        flip(node, offset, positions[harm]);
    } else if (harm == HEADER) {
        file->bytes[30] ^= 1;
    } else if (harm == ZEROED) {
        memset(stored_batch(node, offset) - 50, 0, 700);
    } else if (harm == CUT || harm == EMPTIED) {
        fake_resize(disk, file,
                    harm == CUT ? (uint64_t)(stored_batch(node, offset) - file->bytes) : 1);
    } else if (harm == MISSING) {
        assert_int_equal(esk_path_remove(&disk->platform, segment_path(node, offset), nullptr),
                         ESK_OK);
    } else {
        memcpy(file->bytes, segment_file(node, 0)->bytes, ESK_SEGMENT_HEADER_BYTES);
    }
    eski_segment_forget_file(on_node(node)->shard, eski_segment_at(records_at(node), offset));
}

static void a_reader_gets_every_record_and_the_segment_is_repaired(void **) {
    const uint64_t offsets[] = {18, 41}; /* One in a sealed segment, one in the active segment. */
    uint64_t repairs = 0;
    fill();
    for (enum harm harm = VALUE; harm < HARM_COUNT; harm++) {
        for (size_t i = 0; i < 2; i++) {
            do_harm(1, offsets[i], harm);
            assert_int_equal(offsets_at(1), first_bits(COUNT));
            assert_int_equal(repaired_files(1), ++repairs);
            assert_int_equal(damaged_files(1), 0);
            expect_same_batches(1, 2, offsets[i]);
        }
    }
    write_numbers(COUNT, 60);
    crash(1);
    expect_everywhere(0, 60);
}

static void two_replicas_with_damage_in_different_places_repair_each_other(void **) {
    fill();
    set_dead(3, true);
    flip(1, 13, 7);
    flip(1, 9, PAYLOAD);
    flip(2, 14, PAYLOAD);
    flip(2, 11, 10);
    (void)scrub(1);
    pass_ms(5000);
    assert_int_equal(damaged_files(1) + damaged_files(2), 0);
    expect_same_batches(1, 3, 8);
    expect_same_batches(2, 3, 8);
}

static void a_record_without_a_sound_copy_is_kept_until_one_returns(void **) {
    uint64_t offsets;
    fill();
    set_dead(3, true);
    flip(1, 9, PAYLOAD);
    flip(2, 9, PAYLOAD + 1);
    assert_int_equal(read_log(1, 9, &offsets), ESK_ERR_CORRUPT);
    assert_int_equal(offsets_at(1), first_bits(9));
    assert_int_equal(read_log(1, 10, &offsets), ESK_OK);
    assert_int_equal(offsets, first_bits(COUNT) - first_bits(10));
    assert_int_equal(scrub(1).files_damaged, 1);
    assert_int_equal(damaged_files(1) + damaged_files(2), 2);
    set_dead(3, false);
    pass_ms(5000);
    assert_int_equal(damaged_files(1) + damaged_files(2), 0);
    expect_same_batches(1, 3, 8);
    expect_same_batches(2, 3, 8);
}

static void a_follower_whose_log_is_complete_gets_no_snapshot(void **) {
    leave_last_record_unapplied_on_follower();
    set_dead(3, false);
    pass_ms(5000);
    assert_int_equal(leader_of(RECORDS), 1);
    net.chunks = 0;
    set_dead(2, false);
    expect_everywhere(0, COUNT);
    assert_int_equal(net.chunks, 0);
}

static void the_last_intact_copy_may_be_an_entry_that_a_follower_has_not_applied(void **) {
    leave_last_record_unapplied_on_follower();
    flip(1, COUNT - 1, PAYLOAD);
    set_dead(3, false);
    pass_ms(10000);
    assert_int_equal(scrub(3).files_damaged, 1); /* Node 3 has copied the damage. */
    set_dead(2, false);
    pass_ms(0);
    write_numbers(COUNT, COUNT + 2); /* Lets the others drop the entries that node 2 lacks. */
    pass_ms(40000);
    for (uint32_t node = 1; node <= NODES; node++) {
        assert_int_equal(scrub(node).files_damaged, 0);
        assert_int_equal(offsets_at(node), first_bits(COUNT + 2));
    }
}

static void a_silent_replica_delays_a_reader_by_a_second(void **) {
    struct reading reading;
    fill();
    flip(1, 9, PAYLOAD);
    net.is_mute[2] = true;
    read_begin(on_node(1), RECORDS, &reading, 9, 1, 0);
    pass_ms(1100);
    assert_int_equal(reading.done, 1);
    assert_int_equal(reading.err, ESK_OK);
    esk_read_release(&reading.read);
}

static void a_failed_disk_read_that_no_replica_replaces_stays_an_io_error(void **) {
    struct reading reading;
    fill();
    net.is_mute[2] = net.is_mute[3] = true;
    fake_disk_fail(&on_node(1)->fake.disk, 1, FAKE_OTHER, ESK_ERR_IO);
    read_begin(on_node(1), RECORDS, &reading, 9, 1, 0);
    pass_ms(4100);
    assert_int_equal(reading.done, 1);
    assert_int_equal(reading.err, ESK_ERR_IO);
    esk_read_release(&reading.read);
}

static void damage_below_the_log_start_does_not_block_the_segment(void **) {
    fill();
    trim_to(12);
    pass_ms(3000);
    flip(1, 9, 10);
    assert_int_equal(scrub(1).files_repaired, 1);
    set_dead(2, true);
    set_dead(3, true);
    assert_int_equal(offsets_at(1), first_bits(COUNT) - first_bits(12));
}

/* --- Finding damage with the scrubber --- */

static void the_scrubber_repairs_a_follower_at_its_rate(void **) {
    fill();
    on_node(3)->options.scrub_bytes_per_second = 64u << 10; /* Scrubs one small file per second. */
    on_node(3)->options.scrub_interval_ms = 1000;
    flip(3, 33, PAYLOAD);
    crash(3);
    pass_ms(4000);
    assert_int_equal(repaired_files(3), 0);
    pass_ms(4000);
    assert_int_equal(repaired_files(3), 1);
    expect_same_batches(3, 1, 33);
    flip(3, 2, PAYLOAD);
    pass_ms(10000);
    assert_int_equal(repaired_files(3), 2);
}

static void the_scrubber_repairs_indexes_and_snapshots(void **) {
    struct write write;
    char snapshot[100];
    write_entry(on_node(1), &write, 7);
    assert_int_equal(outcome_of(&write), ESK_OK);
    fill();
    snprintf(snapshot, sizeof(snapshot), "/data/groups/0000000000000064/%020llu.snapshot",
             (unsigned long long)on_node(2)->partitions[0]->checkpoint.snapshot_index);
    find_file(2, snapshot)->bytes[50] ^= 1;
    find_file(2, FOLDER "00000000000000000008.index")->bytes[30] ^= 1;
    assert_int_equal(scrub(2).files_repaired, 2);
    struct esk_scrub_totals again = scrub(2);
    assert_int_equal(again.files_repaired + again.files_damaged, 0);
    crash(2);
    assert_int_equal(on_node(2)->numbers.items[0], 7);
    expect_everywhere(0, COUNT);
}

/* --- Repairing compacted segments --- */

static void compact_all(void) {
    for (uint32_t node = 1; node <= NODES; node++) {
        compact(node);
    }
}

static void remove_tombstones_everywhere(void) {
    compact_all();
    compact_all();
}

/* Compacts like release 0.2, which removed tombstones without waiting for other replicas. */
static void compact_before_upgrade(uint32_t node) {
    struct eski_replica *replica = records_at(node)->replica;
    const uint64_t before = replica->all_cleaned_offset;
    replica->all_cleaned_offset = UINT64_MAX;
    compact(node);
    replica->all_cleaned_offset = before;
}

static uint64_t own_offsets_at(uint32_t node) {
    set_dead(node, true);
    return offsets_at(node);
}

static void a_batch_that_a_flipped_bit_moves_into_a_gap_is_noticed(void **) {
    fill_keyed();
    remove_tombstones_everywhere();
    flip(1, REPLACED + 1, 7);
    assert_int_equal(offsets_at(1), SURVIVORS);
    assert_int_equal(repaired_files(1), 1);
    crash(1);
    assert_int_equal(own_offsets_at(1), SURVIVORS);
}

static void compaction_does_not_copy_a_moved_batch_and_has_it_repaired(void **) {
    fill_keyed();
    remove_tombstones_everywhere();
    flip(1, REPLACED + 1, 7);
    for (uint8_t key = 0; key < 10; key++) {
        write_keyed(100 + key, 408);
    }
    compact(1);
    assert_int_equal(repaired_files(1), 1);
    assert_int_equal(own_offsets_at(1) & first_bits(COUNT), SURVIVORS);
}

/* Runs one of the node's timers without advancing its clock. Returns false if none is due. */
static bool run_due_timer(uint32_t node) {
    struct esk_deadline *due = esk_deadlines_min(&on_node(node)->fake.timers);
    if (due == nullptr || due->due_ns > on_node(node)->fake.now_ns) {
        return false;
    }
    struct esk_timer *timer = ESK_CONTAINER(due, struct esk_timer, deadline);
    esk_deadlines_remove(&on_node(node)->fake.timers, due);
    timer->run(timer);
    return true;
}

static void a_repair_begins_when_the_compaction_that_it_waited_for_ends(void **) {
    fill_keyed();
    flip(1, COUNT - 1, PAYLOAD); /* Compaction does not read this segment. */
    struct esk_partition *partition = records_at(1);
    struct esk_compaction_pass pass = {.done = compacted, .everything = true};
    esk_log_shard_run_compaction(partition->shard, &pass);
    while (!eski_file_lock_has(partition, ESKI_USE_COMPACTION)) {
        assert_true(happen());
    }
    partition->shard->repairer->suspect(partition, COUNT - 1);
    while (run_due_timer(1)) {
    }
    assert_true(eski_file_lock_has(partition, ESKI_USE_COMPACTION));
    assert_false(eski_file_lock_has(partition, ESKI_USE_REPAIR));
    while (run_due_timer(1) || happen()) { /* No time passes, so polling would not succeed. */
    }
    assert_null(pass.done);
    assert_int_equal(repaired_files(1), 1);
}

static void a_source_that_has_compacted_less_brings_no_deleted_key_back(void **) {
    fill_keyed();
    compact_before_upgrade(1);
    flip(1, DELETED - 1, PAYLOAD);
    (void)scrub(1);
    pass_ms(3000);
    assert_int_equal(repaired_files(1), 1);
    assert_int_equal(own_offsets_at(1), SURVIVORS);
}

static void a_source_that_has_compacted_more_leaves_no_deleted_key_behind(void **) {
    fill_keyed();
    compact_before_upgrade(2);
    compact_before_upgrade(3);
    flip(1, TOMBSTONE, ESK_BATCH_HEADER_BYTES);
    assert_int_equal(scrub(1).files_repaired, 1);
    crash(1);
    assert_int_equal(own_offsets_at(1), SURVIVORS);
}

static void a_reader_gets_no_deleted_key_from_a_source_that_has_compacted_less(void **) {
    fill_keyed();
    compact(1);
    flip(1, DELETED - 1, PAYLOAD);
    uint64_t offsets = offsets_at(1);
    assert_true((offsets >> DELETED & 1) <= (offsets >> TOMBSTONE & 1));
}

static void a_reader_misses_no_tombstone_at_a_source_that_has_compacted_more(void **) {
    fill_keyed();
    compact(2);
    compact(3);
    flip(1, TOMBSTONE, ESK_BATCH_HEADER_BYTES);
    uint64_t offsets = offsets_at(1);
    assert_true((offsets >> DELETED & 1) <= (offsets >> TOMBSTONE & 1));
}

static bool has_tombstone(uint32_t node) {
    return (offsets_at(node) >> TOMBSTONE & 1) != 0;
}

static void a_tombstone_stays_until_a_dead_replica_has_returned_and_compacted(void **) {
    fill_keyed();
    set_dead(3, true);
    for (uint32_t turn = 0; turn < 4; turn++) {
        compact(1 + turn % 2);
    }
    assert_int_equal(offsets_at(1), SURVIVORS | 1u << TOMBSTONE);
    assert_true(has_tombstone(2));
    uint32_t revision = eski_segment_at(records_at(1), TOMBSTONE)->revision;
    compact(1);
    assert_int_equal(eski_segment_at(records_at(1), TOMBSTONE)->revision, revision);
    set_dead(3, false);
    remove_tombstones_everywhere();
    for (uint32_t node = 1; node <= NODES; node++) {
        assert_int_equal(offsets_at(node), SURVIVORS);
    }
}

static void a_restarted_leader_learns_again_how_far_all_have_compacted(void **) {
    fill_keyed();
    compact_all();
    compact(2);
    compact(3);
    crash(1);
    pass_ms(3000);
    (void)esk_partition_transfer_leadership(records_at(leader_of(RECORDS)), 1);
    pass_ms(500);
    assert_int_equal(leader_of(RECORDS), 1);
    assert_true(has_tombstone(1));
    remove_tombstones_everywhere();
    assert_false(has_tombstone(1));
}

static void compact_if_due(uint32_t node) {
    struct esk_compaction_pass pass = {.done = compacted};
    records_at(node)->settings.min_cleanable_dirty_ratio = 0.9;
    esk_log_shard_run_compaction(on_node(node)->shard, &pass);
    pass_ms(300);
    assert_null(pass.done);
}

static void an_expired_tombstone_makes_replicas_with_little_new_data_compact(void **) {
    fill_keyed();
    remove_tombstones_everywhere();
    write_keyed(0, 0);
    for (uint8_t key = 100; key < 108; key++) {
        write_keyed(key, 408);
    }
    pass_ms(3000);
    compact_if_due(3);
    assert_int_equal(offsets_at(3) & 1, 1);
    compact(2);
    compact_if_due(1);
    compact_if_due(3);
    compact_if_due(2);
    assert_int_equal(offsets_at(2) >> COUNT & 1, 0);
}

static void two_compacted_replicas_repair_each_other(void **) {
    fill_keyed();
    remove_tombstones_everywhere();
    set_dead(3, true);
    flip(1, 17, PAYLOAD);
    flip(2, 21, PAYLOAD);
    (void)scrub(1);
    pass_ms(3000);
    assert_int_equal(repaired_files(1) + repaired_files(2), 2);
    assert_int_equal(own_offsets_at(1), SURVIVORS);
    assert_int_equal(own_offsets_at(2), SURVIVORS);
}

static void a_compacted_segment_stays_while_one_record_has_no_sound_copy(void **) {
    fill_keyed();
    remove_tombstones_everywhere();
    set_dead(3, true);
    flip(1, 17, PAYLOAD);
    flip(1, 21, PAYLOAD);
    flip(2, 21, PAYLOAD);
    assert_int_equal(scrub(1).files_damaged, 1);
    flip(2, 21, PAYLOAD);
    pass_ms(3000);
    assert_int_equal(own_offsets_at(1), SURVIVORS);
}

/* Repeats a repair that rewrites four segments, interrupting it after more events each time. */
static void interrupt_repairs(void (*interrupt)(void)) {
    for (unsigned events = 0;; events += 7) {
        fill_keyed();
        compact_before_upgrade(2);
        flip(1, TOMBSTONE, ESK_BATCH_HEADER_BYTES);
        records_at(1)->shard->repairer->suspect(records_at(1), TOMBSTONE);
        for (unsigned i = 0; i < events; i++) {
            if (!run_due_timer(1)) {
                (void)happen();
            }
        }
        assert_true(events < 1000);
        if (repaired_files(1) > 0) {
            return;
        }
        interrupt();
        stop_nodes(nullptr);
        start_nodes(true);
    }
}

static void crash_and_scrub(void) {
    crash(1);
    pass_ms(500);
    (void)scrub(1);
    pass_ms(2000);
    assert_int_equal(own_offsets_at(1), SURVIVORS);
}

static void a_crash_during_a_repair_loses_nothing(void **) {
    interrupt_repairs(crash_and_scrub);
}

static void removed(struct esk_partition_removal *removal) {
    removal->done = nullptr;
}

static void remove_partition(void) {
    const uint64_t group_id = FIRST_GROUP + RECORDS;
    struct esk_partition_removal removal = {.group_ids = &group_id, .count = 1, .done = removed};
    esk_log_shard_remove_partitions(on_node(1)->shard, &removal);
    pass_ms(1500);
    assert_null(removal.done);
    assert_false(fake_disk_has(&on_node(1)->fake.disk, "/data/groups/0000000000000065"));
    assert_int_equal(damaged_files(1), 0);
}

static void a_partition_can_be_removed_during_a_repair(void **) {
    interrupt_repairs(remove_partition);
}

/* --- Installing a snapshot without disk space for a second copy of the files --- */

/* Leaves node 3 without the last records. The leader has compacted those records and no longer has
 * them in memory. Node 2 still has them, but is dead. */
static void leave_follower_behind(void) {
    fill_keyed();
    set_dead(3, true);
    for (uint8_t i = 0; i < 19; i++) {
        write_keyed(REPLACED + 1, 408);
    }
    pass_ms(3000);
    compact(1);
    set_dead(2, true);
    on_node(1)->shard->options.tail_bytes_max = 16u << 10;
}

/* Makes node 3 ask for all the leader's files, and leaves it enough space for them only if it
 * discards its own files. */
static void limit_disk_of_follower(void) {
    struct fake_disk *disk = &on_node(3)->fake.disk;
    disk->capacity = disk->used + esk_account_watermark(&on_node(3)->storage).bytes + 18000;
    records_at(3)->replica->needs_replacement = true;
}

static void run_until_discarded(void) {
    set_dead(3, false);
    for (unsigned steps = 0; records_at(3)->log_start == 0; steps++) {
        assert_true(steps < 10000);
        if (!happen()) {
            step_clocks();
        }
    }
}

static void a_follower_catches_up_without_room_for_a_second_copy(void **) {
    leave_follower_behind();
    limit_disk_of_follower();
    run_until_discarded();
    pass_ms(3000);
    assert_int_equal(records_at(3)->log_start, 0);
    assert_int_equal(offsets_at(3), offsets_at(1));
    crash(3);
    assert_int_equal(offsets_at(3), offsets_at(1));
}

static void a_follower_that_discarded_its_segments_continues_only_by_a_snapshot(void **) {
    uint64_t offsets;
    leave_follower_behind();
    limit_disk_of_follower();
    run_until_discarded();
    set_dead(1, true);
    crash(3);
    assert_int_equal(read_log(3, 0, &offsets), ESK_ERR_UNAVAILABLE);
    set_dead(2, false);
    pass_ms(10000);
    assert_int_equal(leader_of(RECORDS), 2);
    assert_int_equal(offsets_at(3), offsets_at(2));
}

static void a_follower_without_room_keeps_the_last_intact_copy_of_a_record(void **) {
    leave_follower_behind();
    flip(1, 17, PAYLOAD);
    limit_disk_of_follower();
    set_dead(3, false);
    pass_ms(30000);
    assert_int_equal(own_offsets_at(3) >> 17 & 1, 1);
    flip(1, 17, PAYLOAD);
    set_dead(3, false);
    pass_ms(10000);
    assert_int_equal(own_offsets_at(3), offsets_at(1));
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(a_reader_gets_every_record_and_the_segment_is_repaired),
        ON_THREE(two_replicas_with_damage_in_different_places_repair_each_other),
        ON_THREE(a_record_without_a_sound_copy_is_kept_until_one_returns),
        ON_THREE(a_follower_whose_log_is_complete_gets_no_snapshot),
        ON_THREE(the_last_intact_copy_may_be_an_entry_that_a_follower_has_not_applied),
        ON_THREE(a_silent_replica_delays_a_reader_by_a_second),
        ON_THREE(a_failed_disk_read_that_no_replica_replaces_stays_an_io_error),
        ON_THREE(damage_below_the_log_start_does_not_block_the_segment),
        ON_THREE(the_scrubber_repairs_a_follower_at_its_rate),
        ON_THREE(the_scrubber_repairs_indexes_and_snapshots),
        ON_THREE(a_batch_that_a_flipped_bit_moves_into_a_gap_is_noticed),
        ON_THREE(compaction_does_not_copy_a_moved_batch_and_has_it_repaired),
        ON_THREE(a_repair_begins_when_the_compaction_that_it_waited_for_ends),
        ON_THREE(a_source_that_has_compacted_less_brings_no_deleted_key_back),
        ON_THREE(a_source_that_has_compacted_more_leaves_no_deleted_key_behind),
        ON_THREE(a_reader_gets_no_deleted_key_from_a_source_that_has_compacted_less),
        ON_THREE(a_reader_misses_no_tombstone_at_a_source_that_has_compacted_more),
        ON_THREE(a_tombstone_stays_until_a_dead_replica_has_returned_and_compacted),
        ON_THREE(a_restarted_leader_learns_again_how_far_all_have_compacted),
        ON_THREE(an_expired_tombstone_makes_replicas_with_little_new_data_compact),
        ON_THREE(two_compacted_replicas_repair_each_other),
        ON_THREE(a_compacted_segment_stays_while_one_record_has_no_sound_copy),
        ON_THREE(a_follower_catches_up_without_room_for_a_second_copy),
        ON_THREE(a_follower_that_discarded_its_segments_continues_only_by_a_snapshot),
        ON_THREE(a_follower_without_room_keeps_the_last_intact_copy_of_a_record),
    };
    const struct CMUnitTest interrupted[] = {
        ON_THREE(a_crash_during_a_repair_loses_nothing),
        ON_THREE(a_partition_can_be_removed_during_a_repair),
    };
    int failed = cmocka_run_group_tests_name("through the journal", tests, nullptr, nullptr);
    failed += cmocka_run_group_tests_name("written once", tests, enable_direct_writes,
                                          disable_direct_writes);
#ifndef ESK_MUTATIONS /* These tests are the slowest, and no mutation depends on them. */
    failed += cmocka_run_group_tests_name("interrupted", interrupted, enable_direct_writes,
                                          disable_direct_writes);
#else
    (void)interrupted;
#endif
    return failed;
}
