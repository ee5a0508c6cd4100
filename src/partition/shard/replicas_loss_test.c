/* SPDX-License-Identifier: Apache-2.0 */
/* Tests replicas after a loss of acknowledged records: a replica whose committed entries the group
 * no longer has, and a replica that continues alone when an operator accepts the loss. */
#include "support/partition/replicas_fixture.h"

#include "partition/salvage.h"

/* Nodes 1 and 2 commit records 3 to 9. Node 2 then loses its disk while node 1 is down, and elects
 * node 3, which never had them, nor the trim to `log_start`. */
static void lose_records_unnoticed(uint64_t log_start) {
    write_numbers(0, 3);
    pass_ms(500);
    set_dead(3, true);
    write_numbers(3, 10);
    trim_to(log_start);
    pass_ms(1500);
    set_dead(1, true);
    crash(1);
    world_destroy(on_node(2));
    start_node(2, all_nodes());
    net.starts[2]++;
    set_dead(3, false);
    pass_ms(5000);
    assert_int_equal(leader_of(RECORDS), 3);
}

static void expect_only_node_1_contradicted(void) {
    set_dead(1, false);
    pass_ms(3000);
    assert_true(esk_partition_is_contradicted(records_at(1)));
    assert_int_equal(esk_partition_stored_end(records_at(1)), 10);
    assert_false(esk_partition_is_lost(records_at(2)));
    assert_false(esk_partition_is_lost(records_at(3)));
    write_numbers(100, 101);
}

static void the_log_start_of_a_contradicted_replica_deletes_nothing(void **) {
    lose_records_unnoticed(8);
    write_numbers(3, 20);
    expect_only_node_1_contradicted();
    assert_int_equal(records_at(3)->log_start, 0);
}

static void a_replica_notices_other_entries_in_place_of_its_committed_ones(void **) {
    lose_records_unnoticed(0);
    write_numbers(20, 40);
    expect_only_node_1_contradicted();
}

static void a_replica_is_told_that_it_has_committed_beyond_the_leaders_log(void **) {
    lose_records_unnoticed(0);
    expect_only_node_1_contradicted();
}

static void an_accepted_loss_keeps_all_stored_records_and_reuses_no_epoch(void **) {
    write_numbers(0, 3);
    pass_ms(500);
    net.is_mute[3] = true;
    write_numbers(3, 4);
    set_dead(3, true);
    assert_int_equal(records_at(3)->next_offset, 3); /* Node 3 has not learnt of the commit. */
    for (uint32_t node = 2; node > 0; node--) {
        assert_true(esk_partition_transfer_leadership(records_at(leader_of(RECORDS)), node));
        pass_ms(500);
    }
    int32_t lost_epoch = esk_partition_leader_epoch(records_at(1));
    set_dead(1, true);
    set_dead(2, true);
    set_dead(3, false);
    esk_partition_mark_lost(records_at(3));
    pass_ms(500);
    assert_true(esk_partition_resume_alone(records_at(3), esk_replica_id(3, 1), 0));
    pass_ms(500);
    assert_true(esk_partition_leader_epoch(records_at(3)) > lost_epoch);
    expect_numbers(on_node(3), RECORDS, 0, 4);
    write_numbers(4, 6);
    expect_numbers(on_node(3), RECORDS, 0, 6);
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(a_replica_notices_other_entries_in_place_of_its_committed_ones),
        ON_THREE(the_log_start_of_a_contradicted_replica_deletes_nothing),
        ON_THREE(a_replica_is_told_that_it_has_committed_beyond_the_leaders_log),
        ON_THREE(an_accepted_loss_keeps_all_stored_records_and_reuses_no_epoch),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
