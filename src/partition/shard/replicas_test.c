/* SPDX-License-Identifier: Apache-2.0 */
/* Tests replication on three nodes: elections, leadership transfer, read barriers, snapshot
 * installation and membership changes. */
#include "support/partition/replicas_fixture.h"

static void all_replicas_get_a_record_and_then_rest(void **) {
    write_numbers(0, 30);
    expect_everywhere(0, 30);
    assert_int_equal(esk_counter_get(&on_node(3)->shard->metrics.direct_bytes) > 10000,
                     range_bytes_min > 0);
    pass_ms(3000);
    net.messages = 0;
    pass_ms(10000);
    assert_int_equal(net.messages, 0);
    for (uint32_t node = 1; node <= NODES; node++) {
        assert_false(on_node(node)->shard->replicas.timer_runs);
        assert_int_equal(records_at(node)->replica->backlog.count, 0);
    }
}

static void a_dead_leader_is_replaced_without_a_wait(void **) {
    write_numbers(0, 5);
    set_dead(1, true);
    pass_ms(0);
    assert_int_equal(leader_of(RECORDS), 2);
    write_numbers(5, 10);
    set_dead(1, false);
    expect_everywhere(0, 10);
    assert_int_equal(esk_partition_leader(records_at(1)), 2);
    assert_int_equal(net.chunks, 0);
}

static void a_follower_that_returns_counts_without_a_wait(void **) {
    set_dead(3, true);
    write_numbers(0, 5);
    pass_ms(3000);
    /* Node 3 queries the leader before the leader considers it alive again. */
    net.is_dead[3] = false;
    esk_log_shard_set_node_health(on_node(3)->shard, 1,
                                  (struct esk_node_health){true, true, 1, false, false});
    pass_ms(0);
    notify_health();
    pass_ms(0);
    assert_int_equal(records_at(3)->durable_index, records_at(1)->durable_index);
}

static void a_start_applies_nothing_that_is_not_committed(void **) {
    struct write write;
    write_numbers(0, 5);
    net.is_mute[1] = true;
    write_begin(on_node(1), RECORDS, &write, 999, 10);
    pass_ms(0);
    set_dead(1, true);
    crash(1);
    assert_int_equal(write.err, ESK_ERR_OUTCOME_UNKNOWN);
    expect_numbers(on_node(1), RECORDS, 0, 5);
    pass_ms(500);
    write_numbers(5, 8);
    net.is_mute[1] = false;
    set_dead(1, false);
    expect_everywhere(0, 8);
    crash(1);
    expect_everywhere(0, 8);
}

static void without_a_majority_writes_end_and_reads_go_on(void **) {
    struct write sent, waiting, later;
    write_numbers(0, 3);
    write_begin(on_node(1), RECORDS, &sent, 3, 10);
    set_dead(2, true);
    set_dead(3, true);
    write_begin(on_node(1), RECORDS, &waiting, 998, 10);
    pass_ms(2200);
    write_begin(on_node(1), RECORDS, &later, 999, 10);
    pass_ms(0);
    assert_int_equal(sent.err, ESK_ERR_OUTCOME_UNKNOWN);
    assert_int_equal(waiting.err, ESK_ERR_NO_QUORUM);
    assert_int_equal(later.err, ESK_ERR_NO_QUORUM);
    assert_int_equal(esk_partition_leader(records_at(1)), 1);
    expect_numbers(on_node(1), RECORDS, 0, 3);
    set_dead(2, false);
    pass_ms(1000);
    write_numbers(4, 6);
    set_dead(3, false);
    expect_everywhere(0, 6);
}

static void a_leadership_transfer_leaves_no_outcome_unknown(void **) {
    struct write before, after;
    write_begin(on_node(1), RECORDS, &before, 0, 10);
    assert_true(esk_partition_transfer_leadership(records_at(1), 3));
    write_begin(on_node(1), RECORDS, &after, 999, 10);
    assert_int_equal(outcome_of(&before), ESK_OK);
    assert_int_equal(outcome_of(&after), ESK_ERR_NOT_LEADER);
    assert_int_equal(leader_of(RECORDS), 3);
    expect_everywhere(0, 1);
}

static void a_failed_leadership_transfer_admits_the_waiting_submits(void **) {
    struct write write;
    net.is_mute[1] = true;
    assert_true(esk_partition_transfer_leadership(records_at(1), 3));
    write_begin(on_node(1), RECORDS, &write, 0, 10);
    pass_ms(2200);
    net.is_mute[1] = false;
    assert_int_equal(outcome_of(&write), ESK_OK);
}

static void a_shard_that_leaves_leads_nothing(void **) {
    esk_log_shard_transfer_leaderships(on_node(1)->shard, on_started, on_node(1));
    pass_ms(100);
    assert_int_equal(on_node(1)->started, 2);
    for (unsigned i = 0; i < PARTITIONS_MAX; i++) {
        assert_in_range(leader_of(i), 2, 3);
    }
}

/* Produces `sequence`, asserts that its record is at `offset`, and returns true for a duplicate. */
static bool is_duplicate(uint32_t node, int64_t sequence, uint64_t offset) {
    static struct produce produce;
    begin(on_node(node), RECORDS, &produce, 7, &sequence, 1);
    pass_ms(0);
    assert_int_equal(produce.done, 1);
    assert_int_equal(produce.err, ESK_OK);
    assert_int_equal(produce.verdict, ESK_SEQUENCE_FITS);
    assert_int_equal(offset_of(&produce, 0), offset);
    return produce.items[0].duplicate;
}

static void lead_at(uint32_t node) {
    pass_ms(1500);
    assert_true(esk_partition_transfer_leadership(records_at(leader_of(RECORDS)), node));
    pass_ms(0);
    assert_int_equal(leader_of(RECORDS), node);
}

static void a_sequence_that_was_cut_is_new_again(void **) {
    static struct produce cut;
    assert_false(is_duplicate(1, 0, 0));
    begin(on_node(1), RECORDS, &cut, 7, &(int64_t){1}, 1);
    set_dead(1, true);
    pass_ms(100);
    write_numbers(1, 2);
    set_dead(1, false);
    lead_at(1);
    assert_int_equal(cut.err, ESK_ERR_OUTCOME_UNKNOWN);
    assert_true(is_duplicate(1, 0, 0));
    assert_false(is_duplicate(1, 1, 2));
}

static void a_follower_obeys_a_window_that_begins_anew(void **) {
    assert_false(is_duplicate(1, 0, 0));
    assert_true(esk_log_shard_forget_producer(on_node(1)->shard, 7, &(size_t){1}));
    assert_false(is_duplicate(1, 50, 1));
    lead_at(2);
    assert_true(is_duplicate(2, 50, 1));
}

static void a_start_applies_as_far_as_the_windows_of_its_checkpoint(void **) {
    assert_false(is_duplicate(1, 0, 0));
    struct eski_tail_flush *flush = eski_tail_flush_create(records_at(1), 1u << 20, true);
    assert_false(is_duplicate(1, 1, 1));
    assert_true(eski_tail_flush_encode(flush, SIZE_MAX));
    assert_int_equal(eski_tail_flush_execute(flush), ESK_OK);
    assert_int_equal(eski_segment_writer_complete(flush), ESK_OK);
    pass_ms(0);
    crash(1);
    assert_int_equal(records_at(1)->checkpoint.next_offset, 1);
    assert_int_equal(records_at(1)->next_offset, 2);
}

static void a_follower_flushes_whatever_its_option_says(void **) {
    on_node(2)->options.journal.flush_every_records = 0;
    crash(2);
    write_numbers(0, 1); /* This batch may share a direct write with the restart's records. */
    pass_ms(2000);
    write_numbers(1, 2);
    assert_int_equal(records_at(2)->durable_index, records_at(1)->applied_index);
}

static void a_group_has_one_clock(void **) {
    int64_t time_ms = esk_partition_time_ms(records_at(1));
    for (uint32_t node = 2; node <= NODES; node++) {
        set_dead(node, true);
        crash(node);
        assert_in_range(esk_partition_time_ms(records_at(node)), time_ms, time_ms + 1000);
    }
}

static void a_deposed_leader_calls_no_offset_out_of_range(void **) {
    struct write stale = {.submit.done = write_done};
    struct write beyond = stale;
    set_dead(1, true);
    pass_ms(0);
    write_numbers(0, 2);
    esk_partition_trim(records_at(1), 1, &stale.submit);
    esk_partition_trim(records_at(2), 3, &beyond.submit);
    assert_int_equal(outcome_of(&stale), ESK_ERR_NO_QUORUM);
    assert_int_equal(outcome_of(&beyond), ESK_ERR_OUT_OF_RANGE);
}

static void created(struct esk_partition_creation *creation) {
    creation->specs = nullptr;
}

static void a_new_group_does_not_wait_for_a_dead_first_leader(void **) {
    struct esk_partition *made[NODES + 1];
    for (uint32_t node = 2; node <= NODES; node++) {
        const struct esk_partition_spec spec = {
            .group_id = 7, .replica = node, .initial_members = all_nodes()};
        struct esk_partition_creation creation = {.specs = &spec, .count = 1, .done = created};
        esk_log_shard_create_partitions(on_node(node)->shard, &creation);
        pass_ms(500);
        assert_null(creation.specs);
        made[node] = esk_log_shard_find(on_node(node)->shard, 7);
    }
    assert_int_equal(esk_partition_leader(made[2]), 0);
    set_dead(1, true);
    pass_ms(300);
    assert_true(esk_partition_leads(made[2]) || esk_partition_leads(made[3]));
}

static void confirmed(struct esk_read_barrier *read_barrier, enum esk_err err) {
    read_barrier->done = nullptr;
    assert_int_equal(read_barrier->err, err);
}

static void a_deposed_leader_confirms_no_read(void **) {
    struct esk_read_barrier read = {.done = confirmed};
    esk_partition_read_barrier(records_at(1), &read);
    pass_ms(0);
    assert_null(read.done);
    assert_int_equal(read.err, ESK_OK);
    set_dead(1, true);
    read.done = confirmed;
    esk_partition_read_barrier(records_at(1), &read);
    pass_ms(2200);
    assert_null(read.done);
    assert_int_equal(read.err, ESK_ERR_NO_QUORUM);
}

static void a_replica_that_lost_its_disk_is_given_up(void **) {
    write_numbers(0, 3);
    world_destroy(on_node(3));
    start_node(3, all_nodes());
    notify_health();
    pass_ms(1000);
    assert_int_equal(net.lost, 1);
    write_numbers(3, 4);
}

static void a_survivor_goes_on_alone_with_all_that_it_stored(void **) {
    write_numbers(0, 3);
    set_dead(1, true);
    set_dead(2, true);
    on_node(3)->membership.survives_alone = true;
    crash(3);
    on_node(3)->membership.survives_alone = false;
    write_numbers(3, 5);
    crash(3);
    expect_numbers(on_node(3), RECORDS, 0, 5);
}

/* --- Catching up followers by snapshot installation --- */

static void a_follower_far_behind_gets_only_later_batches(void **) {
    write_numbers(0, 100);
    pass_ms(500);
    uint64_t bytes = records_at(1)->bytes_in;
    set_dead(3, true);
    write_numbers(100, 200);
    set_dead(3, false);
    expect_everywhere(0, 200);
    assert_in_range(net.chunk_bytes, bytes, bytes + 1000);
    assert_false(fake_disk_dirty(&on_node(3)->fake.disk,
                                 "/data/groups/0000000000000065/00000000000000000192.segment"));
    write_numbers(200, 220);
    crash(3);
    expect_everywhere(0, 220);
}

static void what_is_written_during_an_install_follows_as_entries(void **) {
    set_dead(3, true);
    write_numbers(0, 100);
    uint64_t bytes = records_at(1)->bytes_in;
    set_dead(3, false);
    while (net.chunks == 0) {
        if (!happen()) {
            step_clocks();
        }
    }
    net.is_mute[3] = true;
    write_numbers(100, 110);
    net.is_mute[3] = false;
    expect_everywhere(0, 110);
    assert_in_range(net.chunk_bytes, bytes, bytes + 1000);
}

static void an_install_brings_the_windows_of_producers(void **) {
    set_dead(3, true);
    assert_false(is_duplicate(1, 0, 0));
    write_numbers(1, 100);
    set_dead(3, false);
    lead_at(3);
    assert_true(net.chunks > 0);
    assert_true(is_duplicate(3, 0, 0));
    assert_false(is_duplicate(3, 1, 100));
}

/* Crashes a follower `events` steps into a snapshot installation. Returns true if the installation
 * was still in progress. */
static bool crash_within_install(uint64_t log_start, unsigned events) {
    struct write cut;
    start_nodes(true);
    write_numbers(0, 12);
    lead_at(3);
    /* This batch ends on a block boundary, so its batch reference carries none of its bytes. */
    uint64_t left = ESK_FILE_ALIGNMENT - eski_active_segment(records_at(3))->bytes;
    write_begin(on_node(3), RECORDS, &cut, 999, left - (records_at(3)->bytes_in / 12 - 400));
    set_dead(3, true);
    pass_ms(0);
    write_numbers(12, 50);
    trim_to(log_start);
    set_dead(3, false);
    while (net.chunks == 0 || events-- > 0) {
        if (!happen()) {
            step_clocks();
        }
    }
    bool was_within = records_at(3)->replica->install != nullptr;
    crash(3);
    write_numbers(50, 60);
    expect_everywhere(log_start, 60);
    assert_null(fake_find(&on_node(3)->fake.disk, "/data/groups/0000000000000065.incoming"));
    stop_nodes(nullptr);
    return was_within;
}

static void an_install_bears_a_crash_at_each_step(void **) {
    /* With log start 0 the snapshot extends the follower's files; with 40 it replaces them. */
    for (uint64_t log_start = 0; log_start <= 40; log_start += 40) {
        unsigned events = 0;
        while (crash_within_install(log_start, events)) {
            events++;
        }
        assert_true(events > 10);
    }
}

static void followers_drop_segments_behind_the_log_start(void **) {
    write_numbers(0, 40);
    pass_ms(3000);
    trim_to(33);
    pass_ms(500);
    assert_int_equal(records_at(3)->segment_count, 1);
    crash(3);
    expect_everywhere(33, 40);
}

static void a_group_grows_from_one_voter_and_shrinks_to_another(void **state) {
    struct write write;
    start_nodes(false);
    write_numbers(0, 30);
    write_entry(on_node(1), &write, 42);
    const struct esk_configuration all = all_nodes();
    for (unsigned i = 0; i < PARTITIONS_MAX; i++) {
        esk_partition_change_membership(on_node(1)->partitions[i], &all);
    }
    write_numbers(30, 40);
    expect_everywhere(0, 40);
    assert_int_equal(net.membership_changed, PARTITIONS_MAX);
    assert_int_equal(on_node(3)->numbers.count, 1);
    assert_int_equal(on_node(3)->numbers.items[0], 42);

    const struct esk_configuration last = esk_configuration_of_one(3);
    esk_partition_change_membership(records_at(1), &last);
    esk_partition_change_membership(records_at(3), &last);
    pass_ms(1000);
    assert_true(esk_partition_has_membership(records_at(3)));
    set_dead(1, true);
    set_dead(2, true);
    write_numbers(40, 45);
    crash(3);
    write_numbers(45, 50);
    expect_numbers(on_node(3), RECORDS, 0, 50);
    assert_int_equal(on_node(3)->numbers.count, 1);
    stop_nodes(state);
}

/* Kills `victim` after `events` steps of a change from three voters to one. Returns true if the
 * change was still in progress. */
static bool lose_node_while_three_become_one(uint32_t victim, unsigned events) {
    const struct esk_configuration alone = esk_configuration_of_one(1);
    start_nodes(true);
    esk_partition_change_membership(records_at(1), &alone);
    while (events-- > 0 && happen()) {
    }
    bool was_changing = esk_raft_group_configuration(records_at(1)->group).count == NODES;
    set_dead(victim, true);
    write_numbers(0, 2);
    pass_ms(500);
    assert_true(esk_partition_has_membership(records_at(1)));
    stop_nodes(nullptr);
    return was_changing;
}

static void three_voters_become_one_whenever_another_dies(void **) {
    for (unsigned events = 0; lose_node_while_three_become_one(2 + events % 2, events);
         events += 3) {
        assert_true(events < 1000);
    }
}

/* Requests a transfer to node 3 after `events` steps of a change that removes that node. Returns
 * false if node 3 was no voter by then. Counts the transfers that the leader cancelled. */
static bool transfer_to_leaving_voter(unsigned events, unsigned *cancelled) {
    const struct esk_configuration alone = esk_configuration_of_one(1);
    struct write write;
    start_nodes(true);
    esk_partition_change_membership(records_at(1), &alone);
    while (events-- > 0 && happen()) {
    }
    bool has_begun = esk_partition_transfer_leadership(records_at(1), 3);
    write_begin(on_node(1), RECORDS, &write, 0, 10);
    pass_ms(500); /* A transfer times out only after 2 s. */
    assert_int_equal(write.done, 1);
    assert_int_equal(write.err, leader_of(RECORDS) == 1 ? ESK_OK : ESK_ERR_NOT_LEADER);
    *cancelled += has_begun && leader_of(RECORDS) == 1;
    stop_nodes(nullptr);
    return has_begun;
}

static void a_transfer_ends_when_the_transferee_loses_its_vote(void **) {
    unsigned cancelled = 0;
    for (unsigned events = 0; transfer_to_leaving_voter(events, &cancelled); events += 3) {
        assert_true(events < 1000);
    }
    assert_true(cancelled > 0);
}

static void no_vote_is_given_up_in_favour_of_a_silent_one(void **) {
    const uint32_t leader = leader_of(RECORDS);
    const struct esk_configuration alone = esk_configuration_of_one(leader);
    write_numbers(0, 5);
    /* A joint configuration needs only the leader and one other voter. */
    net.is_mute[leader == 3 ? 2 : 3] = true;
    esk_partition_change_membership(records_at(leader), &alone);
    pass_ms(500);
    assert_true(esk_partition_has_membership(records_at(leader)));
    write_numbers(5, 10);
}

static void two_voters_are_not_formed_with_a_silent_one(void **) {
    const uint32_t leader = leader_of(RECORDS), silent = leader == 3 ? 2 : 3;
    struct esk_configuration pair = esk_configuration_of_one(leader);
    esk_configuration_put(&pair, silent, true);
    write_numbers(0, 5);
    net.is_mute[silent] = true;
    esk_partition_change_membership(records_at(leader), &pair);
    pass_ms(500);
    assert_false(esk_partition_has_membership(records_at(leader)));
    write_numbers(5, 10);
}

static void a_machine_that_others_act_on_never_goes_back(void **) {
    struct write write;
    write_entry(on_node(1), &write, 42);
    while (on_node(2)->numbers.count == 0) {
        assert_true(happen());
    }
    set_dead(2, true);
    crash(2);
    assert_int_equal(on_node(2)->numbers.count, 1);
    assert_int_equal(outcome_of(&write), ESK_OK);
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(all_replicas_get_a_record_and_then_rest),
        ON_THREE(a_dead_leader_is_replaced_without_a_wait),
        ON_THREE(a_follower_that_returns_counts_without_a_wait),
        ON_THREE(a_start_applies_nothing_that_is_not_committed),
        ON_THREE(without_a_majority_writes_end_and_reads_go_on),
        ON_THREE(a_leadership_transfer_leaves_no_outcome_unknown),
        ON_THREE(no_vote_is_given_up_in_favour_of_a_silent_one),
        ON_THREE(two_voters_are_not_formed_with_a_silent_one),
        ON_THREE(a_failed_leadership_transfer_admits_the_waiting_submits),
        ON_THREE(a_shard_that_leaves_leads_nothing),
        ON_THREE(a_sequence_that_was_cut_is_new_again),
        ON_THREE(a_follower_obeys_a_window_that_begins_anew),
        ON_THREE(a_start_applies_as_far_as_the_windows_of_its_checkpoint),
        ON_THREE(a_follower_flushes_whatever_its_option_says),
        ON_THREE(what_is_written_during_an_install_follows_as_entries),
        ON_THREE(a_group_has_one_clock),
        ON_THREE(a_new_group_does_not_wait_for_a_dead_first_leader),
        ON_THREE(a_deposed_leader_calls_no_offset_out_of_range),
        ON_THREE(a_deposed_leader_confirms_no_read),
        ON_THREE(a_replica_that_lost_its_disk_is_given_up),
        ON_THREE(a_survivor_goes_on_alone_with_all_that_it_stored),
        ON_THREE(a_follower_far_behind_gets_only_later_batches),
        ON_THREE(an_install_brings_the_windows_of_producers),
        cmocka_unit_test(an_install_bears_a_crash_at_each_step),
        ON_THREE(followers_drop_segments_behind_the_log_start),
        cmocka_unit_test(three_voters_become_one_whenever_another_dies),
        cmocka_unit_test(a_transfer_ends_when_the_transferee_loses_its_vote),
        cmocka_unit_test(a_group_grows_from_one_voter_and_shrinks_to_another),
        ON_THREE(a_machine_that_others_act_on_never_goes_back),
    };
    int failed = cmocka_run_group_tests_name("through the journal", tests, nullptr, nullptr);
    return failed + cmocka_run_group_tests_name("written once", tests, enable_direct_writes,
                                                disable_direct_writes);
}
