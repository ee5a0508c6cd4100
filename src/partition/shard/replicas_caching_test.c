/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the receipts and early responses of write caching. Most tests run no worker, so that no
 * flush completes, and every response is an early one. */
#include "support/partition/replicas_fixture.h"

#include "partition/write_caching.h"

struct wait {
    struct esk_read_barrier barrier;
    unsigned done;
    enum esk_err err;
};

static void wait_done(struct esk_read_barrier *barrier, enum esk_err err) {
    struct wait *wait = ESK_CONTAINER(barrier, struct wait, barrier);
    wait->done++;
    wait->err = err;
}

static void begin_wait(struct wait *wait, uint32_t node) {
    *wait = (struct wait){.barrier.done = wait_done};
    esk_partition_await_early_batches(records_at(node), &wait->barrier);
}

static void enable_caching(uint32_t node) {
    records_at(node)->settings.write_caching = true;
    records_at(node)->settings.flush_ms = INT64_MAX;
    on_node(node)->shard->options.start = 1 + net.starts[node];
}

static int start_caching(void **state) {
    start_three(state);
    for (uint32_t node = 1; node <= NODES; node++) {
        enable_caching(node);
    }
    write_numbers(0, 1);
    pass_ms(1000);
    return 0;
}

static void run_loops(void) {
    for (uint32_t node = 1; node <= NODES; node++) {
        fake_run_loop(&on_node(node)->fake);
    }
}

static void run_without_disks(void) {
    do {
        run_loops();
    } while (deliver_one());
}

static void write_without_disks(struct write *write, uint64_t number) {
    write_begin(on_node(leader_of(RECORDS)), RECORDS, write, number, 10);
    run_without_disks();
}

/* Delivers the receipt that `node` would send for the leader's whole log. */
static void deliver_receipt(uint32_t node, uint64_t term, uint64_t start) {
    const struct eski_replica_message receipt = {
        .kind = ESKI_REPLICA_RECEIPT,
        .raft = {.from = node, .to = 1, .term = term},
        .last_index = esk_raft_group_last_index(records_at(1)->group),
        .session = start};
    struct esk_buffer bytes = {0};
    eski_replica_message_write(&bytes, &receipt, nullptr);
    esk_log_shard_receive(on_node(1)->shard, node, FIRST_GROUP + RECORDS, esk_buffer_slice(&bytes));
    esk_buffer_fini(&bytes);
    run_loops();
}

static uint64_t term_of(uint32_t node) {
    return esk_raft_group_term(records_at(node)->group);
}

static void finish(struct write *write, uint64_t end) {
    net.is_mute[2] = net.is_mute[3] = false;
    assert_int_equal(outcome_of(write), ESK_OK);
    expect_everywhere(0, end);
}

static void a_batch_is_acknowledged_once_every_voter_has_it(void **) {
    struct write write;
    struct wait wait;
    const uint64_t commit_index = esk_raft_group_commit_index(records_at(1)->group);
    write_without_disks(&write, 1);
    assert_int_equal(write.done, 1);
    assert_true(write.submit.is_early);
    assert_int_equal(write.submit.base_offset, 1);
    assert_int_equal(esk_raft_group_commit_index(records_at(1)->group), commit_index);
    begin_wait(&wait, 1);
    run_without_disks();
    assert_int_equal(wait.done, 0);
    finish(&write, 2);
    assert_int_equal(wait.done, 1);
    assert_int_equal(wait.err, ESK_OK);
}

static void a_silent_voter_makes_the_response_wait_for_the_commit(void **) {
    struct write write;
    net.is_mute[3] = true;
    write_without_disks(&write, 1);
    assert_int_equal(write.done, 0);
    assert_int_equal(outcome_of(&write), ESK_OK);
    assert_false(write.submit.is_early);
}

static void a_topic_without_the_setting_sends_no_receipts(void **) {
    struct write write;
    const unsigned before = net.messages;
    write_begin(on_node(1), RECORDS + 1, &write, 0, 10);
    run_without_disks();
    assert_int_equal(write.done, 0);
    assert_int_equal(net.messages - before, NODES - 1);
    assert_int_equal(outcome_of(&write), ESK_OK);
}

static void a_receipt_of_another_term_or_process_does_not_count(void **) {
    struct write write;
    net.is_mute[3] = true;
    write_without_disks(&write, 1);
    deliver_receipt(3, term_of(1) - 1, 1);
    deliver_receipt(3, term_of(1), 2);
    assert_int_equal(write.done, 0);
    deliver_receipt(3, term_of(1), 1);
    assert_int_equal(write.done, 1);
    finish(&write, 2);
}

static void a_receipt_lapses_when_its_node_restarts_dies_or_is_disconnected(void **) {
    for (uint64_t number = 1; number <= 3; number++) {
        struct write write;
        net.is_mute[3] = true;
        write_without_disks(&write, number);
        if (number == 1) {
            esk_log_shard_void_receipts(on_node(1)->shard, 2);
        } else if (number == 2) {
            net.starts[2]++;
            enable_caching(2);
            notify_health();
        } else {
            set_dead(2, true);
            set_dead(2, false);
        }
        deliver_receipt(3, term_of(1), 1);
        assert_int_equal(write.done, 0);
        finish(&write, number + 1);
    }
}

static void a_rejected_append_gets_no_receipt(void **) {
    struct write write;
    write_without_disks(&write, 1);
    const uint64_t term = term_of(2) + 1;
    const struct esk_entry entry = {.kind = ESK_ENTRY_TERM, .term = term};
    const struct eski_replica_message append = {
        .kind = ESKI_REPLICA_RAFT,
        .raft = {.kind = ESK_RAFT_APPEND,
                 .from = 1,
                 .to = 2,
                 .term = term,
                 .index = esk_raft_group_last_index(records_at(2)->group),
                 .log_term = term,
                 .count = 1}};
    struct esk_buffer bytes = {0};
    eski_replica_message_write(&bytes, &append, &entry);
    esk_log_shard_receive(on_node(2)->shard, 1, FIRST_GROUP + RECORDS, esk_buffer_slice(&bytes));
    esk_buffer_fini(&bytes);
    assert_int_equal(term_of(2), term);
    for (struct esk_link *link = net.packets.next; link != &net.packets; link = link->next) {
        assert_int_not_equal(ESK_CONTAINER(link, struct packet, link)->bytes.data[1],
                             ESKI_REPLICA_RECEIPT);
    }
    pass_ms(5000);
}

static void a_replica_with_a_full_disk_takes_no_part(void **) {
    for (uint32_t node = 2; node <= NODES; node++) {
        struct write write;
        on_node(node)->shard->segment_writer.stuck = true;
        write_without_disks(&write, node - 1);
        on_node(node)->shard->segment_writer.stuck = false;
        assert_int_equal(write.done, 0);
        finish(&write, node);
    }
}

static void responses_wait_for_the_commit_while_a_replica_is_added(void **state) {
    const struct esk_configuration all = all_nodes();
    struct write write;
    start_nodes(false);
    for (uint32_t node = 1; node <= NODES; node++) {
        enable_caching(node);
    }
    net.is_mute[2] = net.is_mute[3] = true;
    esk_partition_change_membership(records_at(1), &all);
    pass_ms(500);
    write_without_disks(&write, 0);
    assert_int_equal(write.done, 0);
    finish(&write, 1);
    assert_true(esk_partition_has_membership(records_at(1)));
    write_without_disks(&write, 1);
    assert_int_equal(write.done, 1);
    finish(&write, 2);
    stop_nodes(state);
}

static void early_responses_stop_after_100_ms_without_a_flush(void **) {
    struct write writes[4];
    write_without_disks(&writes[0], 1);
    on_node(1)->fake.now_ns += 99 * ESK_NS_PER_MS;
    write_without_disks(&writes[1], 2);
    on_node(1)->fake.now_ns += ESK_NS_PER_MS;
    write_without_disks(&writes[2], 3);
    assert_int_equal(writes[0].done + writes[1].done, 2);
    assert_int_equal(writes[2].done, 0);
    finish(&writes[2], 4);
    write_without_disks(&writes[3], 4);
    assert_int_equal(writes[3].done, 1);
    finish(&writes[3], 5);
}

static void a_former_leader_reports_no_end_before_its_early_batches(void **) {
    struct write write;
    struct wait waits[3];
    write_without_disks(&write, 1);
    begin_wait(&waits[0], 1);
    set_dead(1, true);
    pass_ms(3000);
    assert_false(esk_partition_leads(records_at(1)));
    assert_int_equal(waits[0].err, ESK_ERR_NO_QUORUM);
    begin_wait(&waits[1], 1);
    pass_ms(0);
    assert_int_equal(waits[1].err, ESK_ERR_NO_QUORUM);
    set_dead(1, false);
    expect_everywhere(0, 2);
    begin_wait(&waits[2], 1);
    pass_ms(0);
    assert_int_equal(waits[2].done, 1);
    assert_int_equal(waits[2].err, ESK_OK);
}

static void a_wait_fails_when_the_commit_is_overdue(void **) {
    struct write write;
    struct wait wait;
    write_without_disks(&write, 1);
    net.is_mute[2] = net.is_mute[3] = true;
    begin_wait(&wait, 1);
    pass_ms(4900);
    assert_int_equal(wait.done, 0);
    pass_ms(700);
    assert_int_equal(wait.err, ESK_ERR_NO_QUORUM);
    assert_true(esk_partition_leads(records_at(1)));
    finish(&write, 2);
}

#define CACHING(test) cmocka_unit_test_setup_teardown(test, start_caching, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        CACHING(a_batch_is_acknowledged_once_every_voter_has_it),
        CACHING(a_silent_voter_makes_the_response_wait_for_the_commit),
        CACHING(a_topic_without_the_setting_sends_no_receipts),
        CACHING(a_receipt_of_another_term_or_process_does_not_count),
        CACHING(a_receipt_lapses_when_its_node_restarts_dies_or_is_disconnected),
        CACHING(a_rejected_append_gets_no_receipt),
        CACHING(a_replica_with_a_full_disk_takes_no_part),
        cmocka_unit_test(responses_wait_for_the_commit_while_a_replica_is_added),
        CACHING(early_responses_stop_after_100_ms_without_a_flush),
        CACHING(a_former_leader_reports_no_end_before_its_early_batches),
        CACHING(a_wait_fails_when_the_commit_is_overdue),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
