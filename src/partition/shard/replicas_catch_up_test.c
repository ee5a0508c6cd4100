/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a follower that copies its leader's files over a link with a delay. */
#include "support/partition/replicas_fixture.h"

#include "partition/log/log.h"

#define COUNT 400 /* A segment holds 8 of these records. */

static uint64_t log_bytes;

/* Runs until node 3, which has missed all records, has been sent its first batches. */
static void begin_copy(uint64_t delay_ms) {
    set_dead(3, true);
    write_numbers(0, COUNT);
    pass_ms(3000);
    log_bytes = records_at(1)->bytes_in;
    net.chunk_delay_ms = delay_ms;
    set_dead(3, false);
    while (net.chunks < 2) {
        assert_true(net.now_ms < 60000);
        pass_ms(STEP_MS);
    }
}

static uint64_t finish_copy_ms(void) {
    uint64_t begun_ms = net.now_ms;
    while (records_at(3)->next_offset < COUNT) {
        assert_true(net.now_ms < 120000);
        pass_ms(STEP_MS);
    }
    return net.now_ms - begun_ms;
}

static void expect_copied_once(uint64_t log_start) {
    assert_in_range(net.chunk_bytes, log_bytes, log_bytes + 2000); /* With the description. */
    expect_everywhere(log_start, COUNT);
}

static void compacted(struct esk_compaction_pass *pass) {
    pass->done = nullptr;
}

static uint64_t cleaned_offset_after_pass(void) {
    struct esk_compaction_pass pass = {.done = compacted, .everything = true};
    records_at(1)->settings.cleanup_policy = ESK_CLEANUP_COMPACT;
    esk_log_shard_run_compaction(on_node(1)->shard, &pass);
    pass_ms(2000);
    assert_null(pass.done);
    return records_at(1)->cleaned.offset;
}

static void chunks_travel_together(void **) {
    begin_copy(30);
    uint64_t taken_ms = finish_copy_ms();
    assert_in_range(taken_ms, 1, net.chunks * 30 / 4);
    expect_copied_once(0);
}

static void a_follower_counts_its_running_copies(void **) {
    const struct esk_counter *copies = &on_node(3)->shard->metrics.unthrottled_copies;
    begin_copy(30);
    assert_int_equal(esk_counter_get(copies), 1);
    finish_copy_ms();
    assert_int_equal(esk_counter_get(copies), 0);
}

static void late_chunks_are_not_sent_twice(void **) {
    begin_copy(30);
    net.chunk_delay_ms = 900;
    finish_copy_ms();
    expect_copied_once(0);
}

static void a_lost_chunk_costs_one_window(void **) {
    net.lost_chunk = 30;
    begin_copy(30);
    assert_in_range(finish_copy_ms(), 1, 1000);
    assert_in_range(net.chunk_bytes, log_bytes + 1000, log_bytes + 20000);
    expect_everywhere(0, COUNT);
}

static void a_lost_window_is_sent_again(void **) {
    begin_copy(30);
    pass_ms(200);
    net.is_mute[1] = true;
    pass_ms(100);
    net.is_mute[1] = false;
    assert_in_range(finish_copy_ms(), 1, 1500);
    assert_in_range(net.chunk_bytes, log_bytes + 1000, log_bytes + 20000);
    expect_everywhere(0, COUNT);
}

static void a_leader_says_when_its_majority_waits(void **) {
    begin_copy(30);
    assert_int_equal(net.leader_load, ESKI_LEADER_IDLE);
    set_dead(2, true);
    finish_copy_ms();
    assert_int_equal(net.leader_load, ESKI_LEADER_BLOCKED);
}

static void a_leader_keeps_expired_segments_until_they_are_copied(void **) {
    begin_copy(200);
    trim_to(64);
    pass_ms(100);
    assert_int_equal(records_at(1)->segments[0]->base_offset, 0);
    pass_ms(1500);
    assert_non_null(records_at(3)->replica->install);
    assert_int_equal(records_at(1)->segments[0]->base_offset, 64);
    finish_copy_ms();
    expect_copied_once(64);
}

static void beyond_the_bound_the_copy_continues_from_the_log_start(void **) {
    begin_copy(200);
    trim_to(COUNT / 2);
    pass_ms(100);
    assert_int_equal(records_at(1)->segments[0]->base_offset, COUNT / 2);
    finish_copy_ms();
    assert_in_range(net.chunk_bytes, log_bytes / 2, log_bytes / 2 + 20000);
    expect_everywhere(COUNT / 2, COUNT);
}

static void compaction_waits_for_a_stuck_follower_until_the_log_has_doubled(void **) {
    begin_copy(30);
    net.is_mute[3] = true;
    assert_int_equal(cleaned_offset_after_pass(), 0);
    write_numbers(COUNT, COUNT + 300);
    assert_int_equal(cleaned_offset_after_pass(), 0);
    write_numbers(COUNT + 300, COUNT + 420);
    assert_true(cleaned_offset_after_pass() > 0);
    assert_true(eski_partition_is_sending_snapshot(records_at(1)));
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(chunks_travel_together),
        ON_THREE(a_follower_counts_its_running_copies),
        ON_THREE(late_chunks_are_not_sent_twice),
        ON_THREE(a_lost_chunk_costs_one_window),
        ON_THREE(a_lost_window_is_sent_again),
        ON_THREE(a_leader_says_when_its_majority_waits),
        ON_THREE(a_leader_keeps_expired_segments_until_they_are_copied),
        ON_THREE(beyond_the_bound_the_copy_continues_from_the_log_start),
        ON_THREE(compaction_waits_for_a_stuck_follower_until_the_log_has_doubled),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
