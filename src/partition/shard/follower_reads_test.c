/* SPDX-License-Identifier: Apache-2.0 */
/* Tests when a follower may serve consumers, and how soon it learns of commits. */
#include "support/partition/replicas_fixture.h"

#include "partition/follower_reads.h"
#include "partition/salvage.h"
#include "partition/span.h"

static void write_without_waiting(uint64_t number) {
    struct write write;
    write_begin(on_node(1), RECORDS, &write, number, 10);
    pass_ms(0);
    assert_int_equal(outcome_of(&write), ESK_OK);
}

static void only_a_follower_with_consumers_learns_of_a_commit_at_once(void **) {
    assert_true(esk_partition_admit_follower_read(records_at(2)));
    pass_ms(1000);
    write_without_waiting(0);
    assert_int_equal(esk_partition_end_offset(records_at(2)), 1);
    assert_int_equal(esk_partition_end_offset(records_at(3)), 0);
    assert_true(esk_partition_delegate_read(records_at(1), 3));
    pass_ms(0);
    assert_int_equal(esk_partition_end_offset(records_at(3)), 1);
    pass_ms(61000);
    write_without_waiting(1);
    assert_int_equal(esk_partition_end_offset(records_at(2)), 1);
}

static void a_follower_subscribes_again_at_a_new_leader(void **) {
    assert_true(esk_partition_admit_follower_read(records_at(2)));
    assert_true(esk_partition_transfer_leadership(records_at(1), 3));
    pass_ms(1000);
    assert_true(esk_partition_admit_follower_read(records_at(2)));
    pass_ms(0);
    struct write write;
    write_begin(on_node(3), RECORDS, &write, 0, 10);
    pass_ms(0);
    assert_int_equal(outcome_of(&write), ESK_OK);
    assert_int_equal(esk_partition_end_offset(records_at(2)), 1);
}

static void a_follower_hides_an_uncommitted_record_and_gives_up_when_it_is_stuck(void **) {
    struct write write;
    net.is_mute[2] = net.is_mute[3] = true;
    write_begin(on_node(1), RECORDS, &write, 0, 10);
    pass_ms(500);
    assert_true(esk_partition_admit_follower_read(records_at(2)));
    assert_int_equal(esk_partition_stored_end(records_at(2)), 1);
    assert_int_equal(esk_partition_end_offset(records_at(2)), 0);
    pass_ms(2000);
    assert_false(esk_partition_admit_follower_read(records_at(2)));
    assert_false(esk_partition_delegate_read(records_at(1), 2));
    net.is_mute[2] = net.is_mute[3] = false;
    assert_int_equal(outcome_of(&write), ESK_OK);
    pass_ms(2000);
    assert_true(esk_partition_admit_follower_read(records_at(2)));
    assert_true(esk_partition_delegate_read(records_at(1), 2));
}

static void a_follower_that_is_cut_off_gets_no_consumers(void **) {
    set_dead(2, true);
    pass_ms(0);
    assert_false(esk_partition_admit_follower_read(records_at(2)));
    assert_false(esk_partition_delegate_read(records_at(1), 2));
}

static void a_lost_replica_gets_no_consumers(void **) {
    pass_ms(1000);
    esk_partition_mark_lost(records_at(2));
    assert_false(esk_partition_admit_follower_read(records_at(2)));
    (void)esk_partition_delegate_read(records_at(1), 2); /* Sends the unanswered heartbeat. */
    pass_ms(300);
    assert_false(esk_partition_delegate_read(records_at(1), 2));
    assert_true(esk_partition_delegate_read(records_at(1), 3));
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(only_a_follower_with_consumers_learns_of_a_commit_at_once),
        ON_THREE(a_follower_subscribes_again_at_a_new_leader),
        ON_THREE(a_follower_hides_an_uncommitted_record_and_gives_up_when_it_is_stuck),
        ON_THREE(a_follower_that_is_cut_off_gets_no_consumers),
        ON_THREE(a_lost_replica_gets_no_consumers),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
