/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what a leader proposes when its own limit or its followers' grants are used up. */
#include "support/partition/replicas_fixture.h"

#include "partition/transactions.h"

#define VALUE_BYTES 400

static struct write writes[3];

/* Does what the acknowledgement of a heartbeat does. */
static void grant_with_room(uint32_t node, uint64_t bytes, uint64_t room_bytes) {
    struct esk_account *account = on_node(1)->storage.account;
    esk_room_grants_renew(esk_account_grants(account), node, bytes, room_bytes);
    esk_waiters_wake(esk_account_waiters(account));
    pass_ms(0);
}

static void grant(uint32_t node, uint64_t bytes) {
    grant_with_room(node, bytes, 0);
}

/* Leaves record 1 committed, and two further records waiting for a grant. */
static void use_up_the_grants(void) {
    write_numbers(0, 1);
    pass_ms(1000);
    grant(2, VALUE_BYTES);
    grant(3, VALUE_BYTES);
    for (unsigned i = 0; i < 3; i++) {
        write_begin(on_node(1), RECORDS, &writes[i], 1 + i, VALUE_BYTES);
    }
    pass_ms(500);
    assert_int_equal(writes[0].done, 1);
    assert_int_equal(records_at(1)->submit.offset, 2);
}

static void the_grant_of_one_follower_wakes_the_waiting_batches(void **) {
    use_up_the_grants();
    grant(2, VALUE_BYTES);
    assert_int_equal(records_at(1)->submit.offset, 3);
    grant(3, 100 * VALUE_BYTES);
    assert_int_equal(records_at(1)->submit.offset, 4);
    assert_int_equal(outcome_of(&writes[2]), ESK_OK);
    expect_everywhere(0, 4);
}

static void uncommitted_batches_count_against_the_next_grant(void **) {
    use_up_the_grants();
    net.is_mute[2] = net.is_mute[3] = true;
    grant(2, VALUE_BYTES);
    grant(2, VALUE_BYTES);
    assert_int_equal(records_at(1)->submit.offset, 3);
    net.is_mute[2] = net.is_mute[3] = false;
    assert_int_equal(outcome_of(&writes[1]), ESK_OK);
    grant(2, VALUE_BYTES);
    assert_int_equal(outcome_of(&writes[2]), ESK_OK);
}

static void the_grant_of_a_dead_node_does_not_count(void **) {
    use_up_the_grants();
    set_dead(3, true);
    grant(3, 0);
    assert_int_equal(records_at(1)->submit.offset, 2);
    grant(2, 0);
    assert_int_equal(outcome_of(&writes[2]), ESK_OK);
}

static void markers_and_trims_need_no_grant(void **) {
    static struct write marker;
    use_up_the_grants();
    marker = (struct write){.submit.done = write_done};
    esk_partition_write_marker(records_at(1), &(struct esk_marker){.serial = 1}, &marker.submit);
    assert_int_equal(outcome_of(&marker), ESK_OK);
    trim_to(2);
    assert_int_equal(records_at(1)->log_start, 2);
    assert_int_equal(writes[1].done, 0);
    grant(2, 0);
    assert_int_equal(outcome_of(&writes[2]), ESK_OK);
}

static void batches_that_wait_for_a_grant_are_refused_when_the_followers_are_full(void **) {
    use_up_the_grants();
    net.is_full[2] = net.is_full[3] = true;
    notify_health();
    assert_int_equal(outcome_of(&writes[2]), ESK_ERR_NO_SPACE);
}

static void a_batch_beyond_the_grants_needs_a_majority_with_room_for_all_of_it(void **) {
    write_numbers(0, 1);
    grant_with_room(2, VALUE_BYTES, 19000);
    grant_with_room(3, VALUE_BYTES, 1);
    write_begin(on_node(1), RECORDS, &writes[0], 1, 20000);
    assert_int_equal(outcome_of(&writes[0]), ESK_ERR_NO_SPACE);
    assert_int_equal(records_at(1)->submit.offset, 1);
    grant_with_room(2, VALUE_BYTES, 21000);
    write_begin(on_node(1), RECORDS, &writes[0], 1, 20000);
    assert_int_equal(outcome_of(&writes[0]), ESK_OK);

    grant_with_room(2, VALUE_BYTES, 1);
    write_numbers(2, 3); /* A small batch fits in the followers' claims. */
}

/* Lets node 1 propose one batch at a time. */
static void shrink_the_limit(void) {
    on_node(1)->shard->options.journal.held_bytes_max = 2 * VALUE_BYTES;
}

static void keep_on_two_nodes(unsigned partition, uint32_t other) {
    const struct esk_configuration two = {.count = 2, .replicas = {1, other}};
    esk_partition_change_membership(on_node(1)->partitions[partition], &two);
    pass_ms(1000);
    assert_true(esk_partition_has_membership(on_node(1)->partitions[partition]));
}

static void a_group_without_a_majority_leaves_the_limit_to_the_others(void **) {
    struct esk_ballast *ballast = on_node(1)->storage.ballast;
    keep_on_two_nodes(RECORDS, 3);
    keep_on_two_nodes(2, 2);
    shrink_the_limit();
    net.is_mute[3] = true;
    write_begin(on_node(1), RECORDS, &writes[0], 0, 150000);
    pass_ms(100);
    write_begin(on_node(1), 2, &writes[1], 0, VALUE_BYTES);
    pass_ms(100);
    assert_int_equal(writes[1].done, 0);
    set_dead(3, true);
    assert_int_equal(outcome_of(&writes[1]), ESK_OK);
    assert_int_equal(esk_ballast_proposed_eighths(ballast), 0);
    set_dead(3, false);
    assert_int_equal(esk_ballast_proposed_eighths(ballast), 1);
    net.is_mute[3] = false;
    pass_ms(5000);
    assert_int_equal(on_node(1)->shard->replicas.proposed_bytes, 0);
}

static void a_group_with_a_backlog_takes_turns_with_one_that_waits_for_the_limit(void **) {
    static struct write backlog[20];
    write_numbers(0, 1);
    shrink_the_limit();
    for (unsigned i = 0; i < 20; i++) {
        write_begin(on_node(1), RECORDS, &backlog[i], 1 + i, VALUE_BYTES);
    }
    write_begin(on_node(1), 2, &writes[0], 0, VALUE_BYTES);
    while (writes[0].done == 0) {
        assert_true(happen());
    }
    assert_in_range(records_at(1)->submit.offset, 2, 4);
    assert_int_equal(outcome_of(&backlog[19]), ESK_OK);
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(the_grant_of_one_follower_wakes_the_waiting_batches),
        ON_THREE(uncommitted_batches_count_against_the_next_grant),
        ON_THREE(the_grant_of_a_dead_node_does_not_count),
        ON_THREE(a_batch_beyond_the_grants_needs_a_majority_with_room_for_all_of_it),
        ON_THREE(markers_and_trims_need_no_grant),
        ON_THREE(batches_that_wait_for_a_grant_are_refused_when_the_followers_are_full),
        ON_THREE(a_group_without_a_majority_leaves_the_limit_to_the_others),
        ON_THREE(a_group_with_a_backlog_takes_turns_with_one_that_waits_for_the_limit),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
