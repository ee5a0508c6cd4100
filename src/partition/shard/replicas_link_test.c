/* SPDX-License-Identifier: Apache-2.0 */
/* Tests partitions that catch up together over a link with 2 MB/s and a round trip of 30 ms. All
 * times are virtual. */
#include "support/partition/replicas_fixture.h"

#include "partition/log/log.h"
#include "partition/replication/flow_private.h"

#define COUNT 200
#define RECORD_BYTES 3000
#define SEGMENT_BYTES (1u << 20)
#define MISSED_BYTES ((PARTITIONS_MAX - RECORDS) * COUNT * RECORD_BYTES)
#define BYTES_PER_MS 2000
#define COPY_MS (MISSED_BYTES / BYTES_PER_MS)
#define ENTRIES_FIT_BYTES (64u << 20) /* With this much memory, the backlogs keep all entries. */

static void write_next(unsigned partition) {
    struct write write;
    struct world *leader = on_node(leader_of(partition));
    write_begin(leader, partition, &write, leader->partitions[partition]->next_offset,
                RECORD_BYTES);
    assert_int_equal(outcome_of(&write), ESK_OK);
}

static void return_after_writes(uint64_t tail_bytes_max) {
    for (uint32_t node = 1; node <= NODES; node++) {
        on_node(node)->shard->options.tail_bytes_max = tail_bytes_max;
        on_node(node)->segment_bytes = SEGMENT_BYTES;
        for (unsigned i = RECORDS; i < PARTITIONS_MAX; i++) {
            on_node(node)->partitions[i]->settings.segment_bytes = SEGMENT_BYTES;
        }
    }
    set_dead(3, true);
    for (unsigned i = 0; i < COUNT * (PARTITIONS_MAX - RECORDS); i++) {
        write_next(RECORDS + i % (PARTITIONS_MAX - RECORDS));
    }
    net.link.bytes_per_ms = BYTES_PER_MS;
    net.link.delay_ms = 30;
    set_dead(3, false);
}

/* Waits until node 3 has the missed records from first_partition on, while a client writes. */
static uint64_t catch_up_ms(unsigned first_partition) {
    uint64_t begun_ms = net.now_ms;
    for (unsigned i = first_partition; i < PARTITIONS_MAX; i++) {
        while (on_node(3)->partitions[i]->next_offset < COUNT) {
            assert_true(net.now_ms < begun_ms + 20000);
            write_next(PARTITIONS_MAX - 1);
            pass_ms(50);
        }
    }
    return net.now_ms - begun_ms;
}

static void expect_equal_replicas(void) {
    pass_ms(2000);
    for (unsigned i = RECORDS; i < PARTITIONS_MAX; i++) {
        expect_numbers(on_node(3), i, 0, on_node(1)->partitions[i]->next_offset);
        assert_null(on_node(1)->partitions[i]->replica->entry_senders);
    }
}

static bool reports_catch_up(uint32_t node) {
    const struct esk_log_shard *shard = on_node(node)->shard;
    return esk_loop_now_ns(shard->loop) < esk_counter_get(&shard->metrics.catching_up_until_ns);
}

static void missed_entries_travel_once_and_keep_the_queue_short(void **) {
    return_after_writes(ENTRIES_FIT_BYTES);
    assert_in_range(catch_up_ms(RECORDS), COPY_MS, COPY_MS * 4 / 3);
    assert_in_range(net.link.queue_ms_max, 0, 90);
    assert_in_range(net.link.bytes, MISSED_BYTES, MISSED_BYTES * 11 / 10);
    assert_int_equal(net.chunks, 0);
    assert_true(reports_catch_up(3));
    assert_false(reports_catch_up(2));
    expect_equal_replicas();
    assert_false(reports_catch_up(3));
}

static void snapshots_keep_the_queue_short(void **) {
    return_after_writes(2u << 20);
    assert_in_range(catch_up_ms(RECORDS), COPY_MS, COPY_MS * 3 / 2);
    assert_in_range(net.link.queue_ms_max, 0, 90);
    assert_int_not_equal(net.chunks, 0);
    expect_equal_replicas();
}

static void lost_pieces_and_responses_cost_little(void **) {
    return_after_writes(ENTRIES_FIT_BYTES);
    for (uint32_t node = 1; node <= 3; node += 2) {
        pass_ms(400);
        net.is_mute[node] = true;
        pass_ms(150);
        net.is_mute[node] = false;
    }
    catch_up_ms(RECORDS);
    assert_in_range(net.link.bytes, MISSED_BYTES, MISSED_BYTES * 5 / 4);
    expect_equal_replicas();
}

static void a_silent_partition_does_not_block_the_others(void **) {
    return_after_writes(ENTRIES_FIT_BYTES);
    pass_ms(30);
    net.mute_group = FIRST_GROUP + RECORDS;
    catch_up_ms(RECORDS + 1);
    assert_int_equal(records_at(3)->next_offset, 0);
    net.mute_group = 0;
    expect_equal_replicas();
}

static void a_write_that_needs_the_follower_does_not_wait_for_other_partitions(void **) {
    return_after_writes(ENTRIES_FIT_BYTES);
    pass_ms(100);
    set_dead(2, true);
    write_next(RECORDS);
    assert_in_range(on_node(3)->partitions[RECORDS + 1]->next_offset, 0, COUNT / 2);
    expect_equal_replicas();
}

static void a_lag_does_not_grow_while_the_window_is_taken(void **) {
    struct eski_flow other;
    return_after_writes(ENTRIES_FIT_BYTES);
    eski_flow_open(&other, on_node(1)->shard, 3, ESKI_FLOW_OUTBOUND, nullptr);
    assert_true(eski_flow_begin_piece(&other, ESKI_WINDOW_BYTES_MAX, 1));
    for (unsigned i = 0; i < 20; i++) {
        write_next(RECORDS);
    }
    pass_ms(200);
    assert_in_range(records_at(3)->next_offset, 19, 20); /* Not every entry has a record. */
    eski_flow_close(&other);                             /* The nodes stop with pieces in flight. */
}

static void a_catch_up_survives_a_new_leader_and_a_crash(void **) {
    return_after_writes(ENTRIES_FIT_BYTES);
    pass_ms(200);
    assert_true(esk_partition_transfer_leadership(records_at(1), 2));
    pass_ms(200);
    crash(3);
    catch_up_ms(RECORDS);
    expect_equal_replicas();
}

/* More appends would fit in a round trip than Raft keeps in flight, so node 3 always lags. */
static void a_distant_follower_ends_its_catch_up_under_steady_writes(void **) {
    return_after_writes(ENTRIES_FIT_BYTES);
    net.link.bytes_per_ms = 10 * BYTES_PER_MS;
    net.link.delay_ms = 200;
    for (unsigned ms = 0; ms < 3000; ms += STEP_MS) {
        write_next(RECORDS);
        write_next(RECORDS);
        pass_ms(STEP_MS);
        assert_false(ms > 2500 && reports_catch_up(3));
    }
    assert_true(records_at(3)->next_offset + COUNT > records_at(1)->next_offset);
}

static void begin_one_piece(struct eski_flow *flow) {
    assert_true(eski_flow_begin_piece(flow, ESKI_WINDOW_BYTES_MAX, 1));
}

/* The shards of nodes 1 and 2 stand in for two shards of one node. */
static void shards_take_turns_in_one_window(void **) {
    struct eski_flow flows[2], elsewhere;
    on_node(2)->shard->options.links = on_node(1)->options.links;
    for (uint32_t i = 0; i < 2; i++) {
        eski_flow_open(&flows[i], on_node(1 + i)->shard, 3, ESKI_FLOW_INBOUND, begin_one_piece);
    }
    begin_one_piece(&flows[0]);
    eski_flow_open(&elsewhere, on_node(1)->shard, 4, ESKI_FLOW_INBOUND, nullptr);
    begin_one_piece(&elsewhere);
    eski_flow_close(&elsewhere);
    assert_false(eski_flow_begin_piece(&flows[1], ESKI_WINDOW_BYTES_MAX, 1));
    for (unsigned turn = 0; turn < 4; turn++) {
        eski_flow_acknowledge(&flows[turn % 2], 1, true);
        assert_false(eski_flow_begin_piece(&flows[turn % 2], 1, 1));
        pass_ms(STEP_MS);
        assert_int_equal(flows[turn % 2].piece_count, 0);
        assert_int_equal(flows[1 - turn % 2].piece_count, 1);
    }
    eski_flow_close(&flows[1]);
    eski_flow_close(&flows[0]);
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(missed_entries_travel_once_and_keep_the_queue_short),
        ON_THREE(snapshots_keep_the_queue_short),
        ON_THREE(lost_pieces_and_responses_cost_little),
        ON_THREE(a_silent_partition_does_not_block_the_others),
        ON_THREE(a_write_that_needs_the_follower_does_not_wait_for_other_partitions),
        ON_THREE(a_lag_does_not_grow_while_the_window_is_taken),
        ON_THREE(a_catch_up_survives_a_new_leader_and_a_crash),
        ON_THREE(a_distant_follower_ends_its_catch_up_under_steady_writes),
        ON_THREE(shards_take_turns_in_one_window),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
