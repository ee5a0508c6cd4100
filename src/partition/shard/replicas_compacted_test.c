/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a follower that returns after its leader has compacted the records that it lacks. */
#include "support/partition/damage_fixture.h"

#include "partition/replication/snapshot_plan.h"

#define END 60
#define BATCH_BYTES 480 /* At least the size of one record's batch. */
#define LATE_TOMBSTONE 50

/* Offsets 32 to 47 share two keys, so their segments shrink and are merged. */
static uint8_t key_at(unsigned offset) {
    if (offset == LATE_TOMBSTONE) {
        return DELETED;
    }
    return (uint8_t)(offset >= 32 && offset < 48 ? 100 + offset % 2 : offset);
}

static uint64_t survivors(void) {
    return first_bits(END) - (first_bits(46) - first_bits(32)) - (UINT64_C(1) << DELETED);
}

/* Node 3 misses the records from `end_3` on, and node 2 gets all. */
static void compact_without_node_3(unsigned end_3) {
    for (uint32_t node = 1; node <= NODES; node++) {
        on_node(node)->compaction = true;
        records_at(node)->settings.cleanup_policy |= ESK_CLEANUP_COMPACT;
    }
    for (unsigned offset = 0; offset < END; offset++) {
        if (offset == end_3) {
            pass_ms(3000);
            set_dead(3, true);
        }
        write_keyed(key_at(offset), offset == LATE_TOMBSTONE ? 0 : 408);
    }
    pass_ms(3000);
    for (unsigned turn = 0; turn < 4; turn++) {
        compact(1 + turn % 2);
    }
    assert_int_equal(offsets_at(1), survivors());
    crash(2); /* No node keeps the entries in memory. */
    crash(1);
    pass_ms(3000);
    net.chunk_bytes = 0;
}

static void catch_up(uint32_t node) {
    set_dead(node, false);
    for (uint64_t deadline_ms = net.now_ms + 30000; records_at(node)->next_offset < END;) {
        assert_true(net.now_ms < deadline_ms);
        pass_ms(STEP_MS);
    }
    pass_ms(100);
}

static void expect_continued(unsigned end_3) {
    uint64_t expected = first_bits(end_3) | survivors();
    assert_int_equal(offsets_at(3), expected);
    crash(3);
    assert_int_equal(offsets_at(3), expected);
    assert_int_equal(scrub(3).files_damaged, 0);
}

static void a_follower_copies_only_what_it_lacks_wherever_its_log_ends(void **state) {
    for (unsigned end_3 = 1; end_3 < 56; end_3 += end_3 < 30 ? 7 : 1) {
        start_three(state);
        compact_without_node_3(end_3);
        catch_up(3);
        uint64_t lacked = (uint64_t)__builtin_popcountll(survivors() >> end_3);
        assert_in_range(net.chunk_bytes, 1, lacked * BATCH_BYTES + 400); /* With the description. */
        expect_continued(end_3);
        stop_nodes(state);
    }
}

static void expect_compacted_to(uint64_t offsets) {
    for (unsigned turn = 0; turn < 3 * NODES; turn++) {
        compact(1 + turn % NODES);
    }
    for (uint32_t node = 1; node <= NODES; node++) {
        assert_int_equal(offsets_at(node), offsets);
    }
}

static void the_follower_removes_a_record_whose_tombstone_it_missed(void **) {
    compact_without_node_3(36);
    catch_up(3);
    expect_compacted_to(survivors() - (UINT64_C(1) << LATE_TOMBSTONE));
}

static void a_tombstone_stays_for_its_time_after_the_last_replica_lost_the_value(void **) {
    for (uint32_t node = 1; node <= NODES; node++) {
        on_node(node)->tombstone_retention_ms = records_at(node)->settings.tombstone_retention_ms =
            30000;
    }
    compact_without_node_3(36);
    pass_ms(31000); /* The delete horizon passes. */
    catch_up(3);
    assert_true(offsets_at(3) & UINT64_C(1) << DELETED);
    expect_compacted_to(survivors());
    pass_ms(18000);
    crash(3); /* A restart neither ends the wait nor begins it again. */
    expect_compacted_to(survivors());
    pass_ms(12000);
    expect_compacted_to(survivors() - (UINT64_C(1) << LATE_TOMBSTONE));
}

static void a_crash_at_any_step_of_the_installation_loses_nothing(void **state) {
    bool is_installed = false;
    for (unsigned steps = 0; !is_installed; steps += 2) {
        start_three(state);
        compact_without_node_3(36);
        set_dead(3, false);
        while (records_at(3)->state != ESKI_PARTITION_INSTALLING) {
            if (!happen()) {
                step_clocks();
            }
        }
        for (unsigned i = 0; i < steps; i++) {
            if (!happen()) {
                step_clocks();
            }
        }
        is_installed = records_at(3)->next_offset == END;
        crash(3);
        catch_up(3);
        expect_continued(36);
        stop_nodes(state);
    }
}

static void replicas_with_different_segments_repair_each_other(void **) {
    compact_without_node_3(36);
    catch_up(3);
    set_dead(2, true);
    flip(1, 48, PAYLOAD);
    flip(3, 47, PAYLOAD);
    for (uint32_t node = 1; node <= NODES; node += 2) {
        scrub(node);
        pass_ms(20000);
    }
    for (uint32_t node = 1; node <= NODES; node += 2) {
        assert_int_equal(scrub(node).files_damaged, 0);
        assert_int_equal(offsets_at(node) >> 36, survivors() >> 36);
    }
}

/* With five replicas, node 3 may lead a follower that has more of the segment that it sealed. */
static void a_segment_that_was_sealed_early_does_not_extend_a_longer_one(void **) {
    struct eski_partition_snapshot snapshot = {0};
    compact_without_node_3(36);
    catch_up(3);
    const struct eski_segment *sealed = eski_segment_at(records_at(3), 32);
    const struct eski_replica_message pull = {.kind = ESKI_REPLICA_SNAPSHOT_PULL_FROM,
                                              .segment_offset = 32,
                                              .segment_bytes = sealed->bytes * 6 / 4,
                                              .offset = 38};
    assert_int_equal(sealed->end_offset, 36);
    assert_ptr_equal(eski_snapshot_plan(records_at(3), &pull, &snapshot),
                     eski_segment_at(records_at(3), 36));
    eski_snapshot_plan_continuation(&pull, 0, &snapshot);
    assert_int_equal(snapshot.segments[0].bytes, snapshot.held_bytes);
    assert_int_equal(snapshot.segments[1].base_offset, 38);
    free(snapshot.segments);
}

static void expect_replaced(void) {
    catch_up(3);
    assert_int_equal(offsets_at(3), survivors());
}

static void a_follower_that_started_below_level_2_has_its_files_replaced(void **) {
    static atomic_uint level;
    compact_without_node_3(36);
    level = ESK_LEVEL_AWAITED_TOMBSTONES - 1;
    on_node(3)->options.feature_level = &level;
    crash(3);
    level = ESK_FEATURE_LEVEL;
    expect_replaced();
}

static void a_follower_without_room_for_what_it_lacks_discards_its_files(void **) {
    struct fake_disk *disk = &on_node(3)->fake.disk;
    compact_without_node_3(44);
    disk->capacity =
        disk->used + esk_account_watermark(&on_node(3)->storage).bytes + 10 * BATCH_BYTES;
    set_dead(3, false);
    while (records_at(3)->log_start == 0) {
        assert_true(net.now_ms < 60000);
        if (!happen()) {
            step_clocks();
        }
    }
    disk->capacity += 8 * ESK_SEGMENT_HEADER_BYTES;
    expect_replaced();
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_follower_copies_only_what_it_lacks_wherever_its_log_ends),
        ON_THREE(the_follower_removes_a_record_whose_tombstone_it_missed),
        ON_THREE(a_tombstone_stays_for_its_time_after_the_last_replica_lost_the_value),
        cmocka_unit_test(a_crash_at_any_step_of_the_installation_loses_nothing),
        ON_THREE(a_follower_without_room_for_what_it_lacks_discards_its_files),
        ON_THREE(replicas_with_different_segments_repair_each_other),
        ON_THREE(a_segment_that_was_sealed_early_does_not_extend_a_longer_one),
        ON_THREE(a_follower_that_started_below_level_2_has_its_files_replaced),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
