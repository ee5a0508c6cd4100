/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a follower that holds the last intact copy of a record, and needs a snapshot in which that
 * record is damaged. */
#include "support/partition/damage_fixture.h"

#include "partition/log/raft/raft.h"

static void expect_repaired(uint64_t offsets) {
    pass_ms(45000);
    for (uint32_t node = 1; node <= NODES; node++) {
        assert_int_equal(scrub(node).files_damaged, 0);
        assert_int_equal(offsets_at(node) & offsets, offsets);
    }
}

/* Leaves node 2 in need of a snapshot, with the only intact copy in an unapplied entry. */
static void damage_all_but_unapplied_entry(void) {
    leave_last_record_unapplied_on_follower();
    flip(1, COUNT - 1, PAYLOAD);
    set_dead(3, false);
    pass_ms(10000);
    write_numbers(COUNT, COUNT + 2);
    pass_ms(3000);
    crash(1); /* Nodes 1 and 3 drop the entries that node 2 lacks. */
    crash(3);
    pass_ms(5000);
    assert_int_equal(scrub(3).files_damaged, 1);
}

static void a_damaged_snapshot_does_not_destroy_an_unapplied_entry(void **) {
    damage_all_but_unapplied_entry();
    net.chunks = 0;
    set_dead(2, false);
    expect_repaired(first_bits(COUNT + 2));
    assert_true(net.chunks > 0);
}

static void a_damaged_snapshot_waits_for_room_to_copy_the_followers_records(void **) {
    damage_all_but_unapplied_entry();
    struct fake_disk *disk = &on_node(2)->fake.disk;
    uint64_t capacity = disk->capacity;
    disk->capacity = disk->used + 4000; /* Enough for the snapshot, but not for a segment. */
    set_dead(2, false);
    pass_ms(20000);
    assert_int_equal(records_at(2)->next_offset, COUNT - 1);
    disk->capacity = capacity;
    expect_repaired(first_bits(COUNT + 2));
}

static void erase_batch(uint32_t node, uint64_t offset) {
    uint8_t *batch = stored_batch(node, offset);
    memset(batch, 0, ESK_BATCH_LENGTH_BYTES + esk_load_u32(batch + ESK_BATCH_AT_LENGTH));
}

/* Does what a backlog over its memory limit does. */
static void drop_applied_entries(uint32_t node) {
    records_at(node)->replica->shared_index = records_at(node)->applied_index;
    eski_backlog_trim(records_at(node)->replica);
}

/* Node 2 has the only copy of a batch, in an unapplied entry that later_count entries of the same
 * term follow in the leader's log. Nothing is left of the batch to compare that copy with. */
static void expect_erased_batch_repaired(uint64_t later_count) {
    write_numbers(0, COUNT);
    set_dead(2, true);
    crash(2);
    write_numbers(COUNT, COUNT + later_count);
    pass_ms(3000);
    for (uint32_t node = 1; node <= NODES; node += 2) {
        crash(node);
        erase_batch(node, COUNT - 1);
    }
    pass_ms(5000);
    write_numbers(COUNT + later_count, COUNT + 2);
    pass_ms(3000);
    drop_applied_entries(1);
    drop_applied_entries(3);
    assert_int_equal(records_at(2)->next_offset, COUNT - 1);
    set_dead(2, false);
    expect_repaired(first_bits(COUNT + 2));
    expect_everywhere(0, COUNT + 2);
}

static void an_unapplied_entry_at_the_end_of_its_term_repairs_an_erased_batch(void **) {
    expect_erased_batch_repaired(0);
}

static void an_unapplied_entry_within_its_term_repairs_an_erased_batch(void **) {
    expect_erased_batch_repaired(1);
}

static void an_uncommitted_batch_of_the_same_offset_and_size_repairs_nothing(void **) {
    struct write uncommitted;
    write_numbers(0, COUNT - 1);
    pass_ms(3000);
    net.is_mute[1] = true;
    write_begin(on_node(1), RECORDS, &uncommitted, 999, 400);
    pass_ms(50);
    set_dead(1, true);
    assert_int_not_equal(outcome_of(&uncommitted), ESK_OK);
    net.is_mute[1] = false;
    pass_ms(3000);
    write_numbers(COUNT - 1, COUNT + 2);
    pass_ms(3000);
    crash(3);
    for (uint32_t node = 2; node <= NODES; node++) {
        erase_batch(node, COUNT - 1);
        drop_applied_entries(node);
    }
    assert_non_null(records_at(1)->unapplied);
    set_dead(1, false);
    pass_ms(20000);
    assert_int_equal(records_at(1)->next_offset, COUNT + 2);
    assert_int_equal(scrub(1).files_damaged, 1);
}

/* Leaves node 3 with the only intact copy of `offset`, and in need of a full snapshot. */
static void damage_all_but_follower(uint64_t offset) {
    fill_keyed();
    set_dead(3, true);
    records_at(3)->replica->needs_replacement = true;
    for (uint8_t i = 0; i < 19; i++) {
        write_keyed(REPLACED + 1, 408);
    }
    pass_ms(3000);
    for (uint32_t node = 1; node <= 2; node++) {
        compact(node);
        crash(node);
        flip(node, offset, PAYLOAD);
    }
    pass_ms(5000);
}

static enum esk_err find_in_lost(void *context, const char *name, bool is_folder) {
    const struct fake_node **file = context;
    char path[200];
    assert_true(is_folder);
    snprintf(path, sizeof(path), "/data/lost/%s/%020d.00000001.segment", name, 16);
    *file = find_file(3, path);
    return ESK_OK;
}

/* Node 3 compacts the segment when the others ask it for the record, so its copy is revision 1. */
static void a_damaged_full_snapshot_leaves_the_replaced_segment_in_lost(void **) {
    const struct fake_node *copy = nullptr;
    damage_all_but_follower(17);
    size_t size = (size_t)(stored_batch(3, REPLACED) - stored_batch(3, 16));
    uint8_t *batches = esk_alloc(size);
    memcpy(batches, stored_batch(3, 16), size);
    set_dead(3, false);
    pass_ms(20000);
    assert_int_equal(records_at(3)->next_offset, COUNT + 19);
    crash(3);
    assert_int_equal(esk_folder_list(&on_node(3)->fake.disk.platform, "/data/lost", find_in_lost,
                                     &copy, nullptr),
                     ESK_OK);
    assert_non_null(copy);
    assert_true(copy->size > ESK_SEGMENT_HEADER_BYTES + size);
    assert_memory_equal(copy->bytes + ESK_SEGMENT_HEADER_BYTES, batches, size);
    free(batches);
    expect_repaired(UINT64_C(1) << 17);
}

static void a_segment_that_a_damaged_full_snapshot_replaced_repairs_all_replicas(void **) {
    damage_all_but_follower(9);
    assert_int_equal(eski_segment_at(records_at(1), 9)->revision, 0);
    for (unsigned i = 0; i < 8; i++) { /* Failed repairs are retried after ever longer pauses. */
        assert_int_equal(scrub(1).files_damaged + scrub(2).files_damaged, 2);
    }
    set_dead(3, false);
    expect_repaired(UINT64_C(1) << 9);
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(a_damaged_snapshot_does_not_destroy_an_unapplied_entry),
        ON_THREE(a_damaged_snapshot_waits_for_room_to_copy_the_followers_records),
        ON_THREE(an_unapplied_entry_at_the_end_of_its_term_repairs_an_erased_batch),
        ON_THREE(an_unapplied_entry_within_its_term_repairs_an_erased_batch),
        ON_THREE(an_uncommitted_batch_of_the_same_offset_and_size_repairs_nothing),
        ON_THREE(a_damaged_full_snapshot_leaves_the_replaced_segment_in_lost),
        ON_THREE(a_segment_that_a_damaged_full_snapshot_replaced_repairs_all_replicas),
    };
    int failed = cmocka_run_group_tests_name("through the journal", tests, nullptr, nullptr);
    return failed + cmocka_run_group_tests_name("written once", tests, enable_direct_writes,
                                                disable_direct_writes);
}
