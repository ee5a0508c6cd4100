/* SPDX-License-Identifier: Apache-2.0 */
/* Tests groups in which a majority of the disks is full. */
#include "support/partition/replicas_fixture.h"

#include "partition/log/raft/raft.h"
#include "partition/log/tier.h"
#include "partition/salvage.h"
#include "partition/trim.h"

#define WRITTEN 200

static bool is_full(uint32_t node) {
    return esk_counter_get(&on_node(node)->shard->metrics.is_full) != 0;
}

/* Runs the cluster, and tells each node whose disks are full, as heartbeats do. */
static void pass_with_heartbeats(unsigned ms) {
    for (unsigned passed = 0; passed < ms; passed += 100) {
        for (uint32_t node = 1; node <= NODES; node++) {
            net.is_full[node] = is_full(node);
        }
        notify_health();
        pass_ms(100);
    }
}

/* Fills the disks of the nodes 2 and 3 before node 1 hears of it, so that its log ends in a batch
 * that neither can store. A mute node keeps its room. Returns the number of committed records. */
static uint64_t block_the_log(struct write *blocked) {
    write_numbers(0, WRITTEN);
    pass_ms(3000);
    for (uint32_t node = 2; node <= NODES && !net.is_mute[node]; node++) {
        on_node(node)->fake.disk.capacity = on_node(node)->fake.disk.used;
    }
    for (uint64_t count = WRITTEN;; count++) {
        assert_true(count < 2000);
        write_begin(on_node(1), RECORDS, blocked, count, 400);
        for (int i = 0; i < 100 && records_at(1)->next_offset == count; i++) {
            pass_ms(10);
        }
        if (records_at(1)->next_offset == count) {
            return count;
        }
    }
}

static void a_trim_frees_a_majority_that_cannot_store_the_last_batch(void **) {
    static struct write blocked;
    uint64_t count = block_the_log(&blocked);
    pass_with_heartbeats(4000);
    assert_int_equal(outcome_of(&blocked), ESK_OK);
    assert_int_equal(leader_of(RECORDS), 1);
    trim_to(WRITTEN - 10);
    pass_with_heartbeats(5000);
    write_numbers(count + 1, count + 5);
    expect_everywhere(WRITTEN - 10, count + 5);
}

static void a_leader_refuses_what_a_majority_cannot_store(void **) {
    struct write write;
    net.is_full[2] = true;
    notify_health();
    write_numbers(0, 1);
    net.is_full[3] = true;
    notify_health();
    write_begin(on_node(1), RECORDS, &write, 1, 400);
    assert_int_equal(outcome_of(&write), ESK_ERR_NO_SPACE);
    assert_false(is_full(1));
    net.is_full[3] = false;
    set_dead(3, true);
    write_begin(on_node(1), RECORDS, &write, 1, 400);
    assert_int_equal(outcome_of(&write), ESK_ERR_NO_SPACE);
    set_dead(3, false);
    write_numbers(1, 2);
    expect_everywhere(0, 2);
}

static void retained(struct esk_retention_pass *pass) {
    pass->done = nullptr;
}

static void retention_frees_a_full_follower_beside_a_dead_one(void **) {
    static struct write blocked;
    static struct esk_retention_pass pass;
    set_dead(3, true);
    uint64_t count = block_the_log(&blocked);
    pass_with_heartbeats(15000);
    assert_int_equal(records_at(1)->next_offset, count + 1);
    records_at(1)->settings.retention_bytes = 1000;
    pass = (struct esk_retention_pass){.done = retained};
    esk_log_shard_run_retention(on_node(1)->shard, &pass);
    pass_with_heartbeats(8000);
    assert_null(pass.done);
    write_numbers(count + 1, count + 5);
}

static void a_trim_frees_a_full_follower_beside_a_dead_one(void **) {
    static struct write blocked, refused;
    set_dead(3, true);
    uint64_t count = block_the_log(&blocked);
    pass_with_heartbeats(15000);
    assert_true(esk_partition_leads(records_at(1)));
    assert_int_equal(records_at(1)->next_offset, count + 1);
    write_begin(on_node(1), RECORDS, &refused, count + 1, 400);
    assert_int_equal(outcome_of(&refused), ESK_ERR_NO_SPACE);
    trim_to(WRITTEN - 10);
    pass_with_heartbeats(5000);
    write_numbers(count + 1, count + 5);
    pass_ms(1500);
    expect_numbers(on_node(2), RECORDS, WRITTEN - 10, count + 5);
}

/* Node 2 lacks more than the leader has in memory, and the leader's files do not fit on its disk.
 */
static void a_trim_frees_a_full_follower_that_is_far_behind(void **) {
    static struct write blocked, trim;
    const uint64_t count = 5 * WRITTEN;
    write_numbers(0, WRITTEN);
    pass_ms(3000);
    on_node(2)->fake.disk.capacity = on_node(2)->fake.disk.used + 50000;
    write_numbers(WRITTEN, count);
    set_dead(3, true);
    write_begin(on_node(1), RECORDS, &blocked, count, 400);
    pass_with_heartbeats(15000);
    assert_int_equal(records_at(1)->next_offset, count);
    trim = (struct write){.submit.done = write_done};
    esk_partition_trim(records_at(1), count - 10, &trim.submit);
    assert_int_equal(outcome_of(&trim), ESK_ERR_OUTCOME_UNKNOWN);
    pass_with_heartbeats(20000);

    /* The repeated trim reaches the replica that was dead, too. */
    trim_to(count - 10);
    set_dead(3, false);
    write_numbers(count + 1, count + 5);
    pass_with_heartbeats(5000);
    assert_int_equal(records_at(3)->log_start, count - 10);
    expect_everywhere(count - 10, count + 5);
}

static void write_large(uint64_t from, uint64_t to) {
    for (uint64_t number = from; number < to; number++) {
        struct write write;
        write_begin(on_node(1), RECORDS, &write, number, 8000);
        assert_int_equal(outcome_of(&write), ESK_OK);
    }
}

/* Leaves node 2 with a full disk, and most of its records in the active segment. */
static void fill_the_active_segment(void) {
    for (uint32_t node = 1; node <= NODES; node++) {
        records_at(node)->settings.segment_bytes = 1u << 30;
    }
    write_large(0, 3 * WRITTEN);
    pass_ms(3000);
    /* The amounts exceed what the journal's files of 1 MiB take or give back. */
    esk_account_claim(on_node(2)->storage.account, (struct esk_space){8u << 20, 0});
    on_node(2)->fake.disk.capacity = on_node(2)->fake.disk.used + (6u << 20);
}

static void trim_at_blocked_leader(uint32_t node, uint64_t offset) {
    static struct write trim;
    pass_with_heartbeats(15000);
    assert_true(esk_partition_is_blocked_leader(records_at(node)));
    for (uint64_t beyond = 2; beyond-- > 0;) {
        assert_int_equal(records_at(node)->log_start, 0);
        trim = (struct write){.submit.done = write_done};
        esk_partition_trim(records_at(node),
                           beyond ? esk_partition_trim_end(records_at(node), ESK_TRIM_ANY_TIME) + 1
                                  : offset,
                           &trim.submit);
        assert_int_not_equal(outcome_of(&trim), ESK_OK);
        pass_with_heartbeats(10000);
    }
    assert_int_equal(leader_of(RECORDS), node);
    trim_to(offset);
}

static void a_new_leader_sends_only_the_untrimmed_part_of_its_active_segment(void **) {
    const uint64_t count = 4 * WRITTEN;
    fill_the_active_segment();
    write_large(3 * WRITTEN, count);
    set_dead(1, true);
    trim_at_blocked_leader(3, count - 10);
    assert_int_equal(records_at(2)->segments[0]->base_offset, count - 10);
    write_numbers(count, count + 5);
    crash(2);
    set_dead(1, false);
    pass_with_heartbeats(5000);
    expect_everywhere(count - 10, count + 5);
}

static void a_new_leader_frees_what_it_knows_to_be_committed_first(void **) {
    const uint64_t count = 4 * WRITTEN;
    fill_the_active_segment();
    write_large(3 * WRITTEN, count);
    set_dead(1, true);
    pass_with_heartbeats(5000);
    assert_true(records_at(3)->next_offset < count);
    assert_int_equal(esk_partition_trim_end(records_at(3), ESK_TRIM_ANY_TIME), count);
    assert_int_equal(esk_partition_blocking_node(records_at(3)), 2);
    trim_at_blocked_leader(3, count);
    assert_int_equal(records_at(3)->log_start, count);
}

static void a_log_start_that_was_raised_alone_is_committed(void **) {
    static struct write trim;
    const uint64_t count = 4 * WRITTEN;
    fill_the_active_segment();
    write_large(3 * WRITTEN, count);
    set_dead(1, true);
    pass_with_heartbeats(15000);
    trim = (struct write){.submit.done = write_done};
    esk_partition_trim(records_at(3), count - 10, &trim.submit);
    assert_int_equal(outcome_of(&trim), ESK_ERR_OUTCOME_UNKNOWN);
    pass_with_heartbeats(10000);
    assert_int_equal(records_at(2)->replica->committed_log_start, count - 10);
    set_dead(1, false);
    pass_with_heartbeats(5000);
    assert_int_equal(records_at(1)->log_start, count - 10);
}

/* Only node 2 has the raised log start, and only node 3 has the log to win the election. */
static void a_new_leader_serves_nothing_below_the_log_start_of_its_voter(void **) {
    write_numbers(0, WRITTEN);
    pass_ms(3000);
    set_dead(2, true);
    eski_segment_writer_request_checkpoint(records_at(2));
    write_numbers(WRITTEN, WRITTEN + 1);
    pass_ms(1000);
    eski_segment_writer_raise_log_start(records_at(2), WRITTEN - 10);
    pass_ms(1000);
    set_dead(1, true);
    crash(2);
    assert_int_equal(records_at(2)->log_start, WRITTEN - 10);
    assert_int_equal(records_at(3)->log_start, 0);
    set_dead(2, false);
    for (int left = 100000; !esk_partition_leads(records_at(3)); left--) {
        assert_true(left > 0);
        if (!happen()) {
            step_clocks();
        }
    }
    assert_int_equal(records_at(3)->log_start, WRITTEN - 10);
}

/* The batch exceeds the claim for blocked entries, and no trim of this log would make room. */
static void a_batch_that_both_followers_refuse_is_given_up(void **) {
    static struct write blocked;
    write_numbers(0, 10);
    pass_ms(3000);
    for (uint32_t node = 2; node <= NODES; node++) {
        esk_account_claim(on_node(node)->storage.account, (struct esk_space){8u << 20, 0});
        on_node(node)->fake.disk.capacity = on_node(node)->fake.disk.used + (6u << 20);
        (void)esk_account_measure(&on_node(node)->storage);
    }
    write_begin(on_node(1), RECORDS, &blocked, 10, 70000);
    pass_with_heartbeats(3000);
    assert_true(esk_partition_is_blocked_leader(records_at(1)));
    pass_with_heartbeats(10000);
    assert_int_equal(outcome_of(&blocked), ESK_ERR_OUTCOME_UNKNOWN);
    trim_to(5);
    pass_with_heartbeats(2000);
    expect_everywhere(5, 10);
}

static void block_with_a_large_batch(void) {
    static struct write blocked;
    set_dead(3, true);
    fill_the_active_segment();
    write_begin(on_node(1), RECORDS, &blocked, 3 * WRITTEN, 70000);
}

static void a_follower_in_sync_drops_its_active_segment_for_a_blocked_batch(void **) {
    block_with_a_large_batch();
    trim_at_blocked_leader(1, 3 * WRITTEN);
    const struct eski_segment *whole = eski_active_segment(records_at(1));
    const struct eski_segment *rest = eski_active_segment(records_at(2));
    assert_int_equal(rest->limit_bytes - rest->bytes, whole->limit_bytes - whole->bytes);
    crash(2);
    set_dead(3, false);
    pass_with_heartbeats(5000);
    expect_everywhere(3 * WRITTEN, 3 * WRITTEN + 1);
}

static void a_follower_refuses_a_blocked_batch_that_it_could_not_flush(void **) {
    static struct write blocked;
    set_dead(3, true);
    fill_the_active_segment();
    (void)esk_account_measure(&on_node(2)->storage);
    write_begin(on_node(1), RECORDS, &blocked, 3 * WRITTEN, 24000);
    pass_ms(3000); /* Node 2 frees what it can, and another program then takes that. */
    assert_int_equal(esk_ballast_spend(on_node(2)->storage.ballast, nullptr), ESK_OK);
    on_node(2)->fake.disk.capacity = on_node(2)->fake.disk.used + 20000;
    esk_account_release(on_node(2)->storage.account, (struct esk_space){8u << 20, 0});
    pass_ms(500);
    trim_at_blocked_leader(1, 3 * WRITTEN);
    pass_with_heartbeats(5000);
    assert_int_equal(records_at(2)->segments[0]->base_offset, 3 * WRITTEN);
    expect_numbers(on_node(2), RECORDS, 3 * WRITTEN, 3 * WRITTEN + 1);
}

static void a_tiered_log_start_moves_only_with_a_commit(void **) {
    static struct write manifest, trim;
    manifest = trim = (struct write){.submit.done = write_done};
    esk_partition_forget_remote(records_at(1), &manifest.submit); /* Leaves an empty manifest. */
    assert_int_equal(outcome_of(&manifest), ESK_OK);
    block_with_a_large_batch();
    pass_with_heartbeats(15000);
    assert_true(esk_partition_is_blocked_leader(records_at(1)));
    esk_partition_trim(records_at(1), 3 * WRITTEN, &trim.submit);
    assert_int_equal(outcome_of(&trim), ESK_ERR_OUTCOME_UNKNOWN);
    pass_with_heartbeats(10000);
    for (uint32_t node = 1; node <= 2; node++) {
        assert_non_null(eski_manifest_of(records_at(node)));
        assert_int_equal(records_at(node)->log_start, 0);
    }
    set_dead(3, false);
    pass_with_heartbeats(10000);
    trim_to(3 * WRITTEN);
    pass_with_heartbeats(1000);
    assert_int_equal(records_at(3)->log_start, 3 * WRITTEN);
}

static void commit_a_manifest_entry(void) {
    struct write write = {.submit.done = write_done};
    struct esk_manifest_entry entry = {.verb = ESK_MANIFEST_ADOPTED};
    esk_partition_submit_manifest_entry(records_at(1), &entry, &write.submit);
    assert_int_equal(outcome_of(&write), ESK_OK);
}

/* The leader's files would not fit on node 2, but the few entries that it lacks do. */
static void a_full_follower_that_has_all_releases_catches_up_from_entries(void **) {
    uint64_t count = WRITTEN;
    commit_a_manifest_entry();
    write_numbers(0, count);
    pass_ms(3000);
    for (uint32_t node = 1; node <= NODES; node++) {
        struct esk_manifest *manifest = eski_manifest_of(records_at(node));
        manifest->released_offset = manifest->end_offset = 1;
    }
    on_node(2)->fake.disk.capacity = on_node(2)->fake.disk.used;
    for (; esk_partition_stored_end(records_at(2)) + 2 > count; count++) {
        assert_true(count < 2000);
        write_numbers(count, count + 1);
        pass_ms(20);
    }
    commit_a_manifest_entry();
    pass_with_heartbeats(3000);
    assert_true(esk_partition_stored_end(records_at(2)) < count);
    set_dead(3, true);
    trim_to(WRITTEN - 10);
}

static void a_restarted_leader_learns_from_its_full_voter_what_is_committed(void **) {
    static struct write last, blocked;
    set_dead(3, true);
    fill_the_active_segment();
    write_begin(on_node(1), RECORDS, &last, 3 * WRITTEN, 400);
    on_node(1)->shard->options.tail_bytes_max = 1u << 20; /* Both batches are in flight at once. */
    net.is_mute[2] = true;
    write_begin(on_node(1), RECORDS, &blocked, 3 * WRITTEN + 1, 70000);
    pass_ms(100);
    net.is_mute[2] = false;
    for (int left = 1000; records_at(2)->next_offset == 3 * WRITTEN; left--) {
        assert_true(left > 0);
        pass_ms(STEP_MS);
    }
    crash(1);
    assert_int_equal(records_at(1)->next_offset, 3 * WRITTEN);
    trim_at_blocked_leader(1, 3 * WRITTEN + 1);
}

static void retention_frees_an_active_segment_only_if_it_would_seal_it(void **) {
    static struct esk_retention_pass pass;
    block_with_a_large_batch();
    pass_with_heartbeats(15000);
    records_at(1)->settings.retention_ms = 1000;
    records_at(1)->settings.segment_ms = 3600000;
    for (unsigned seals = 0; seals <= 1; seals++) {
        records_at(1)->settings.seal_expired = seals;
        pass = (struct esk_retention_pass){.done = retained};
        esk_log_shard_run_retention(on_node(1)->shard, &pass);
        pass_with_heartbeats(10000);
        assert_int_equal(records_at(2)->next_offset, 3 * WRITTEN + seals);
    }
    assert_int_equal(records_at(2)->log_start, 3 * WRITTEN);
}

/* Node 3 counts as alive and not full, but acknowledges nothing. */
static void a_trim_frees_a_full_follower_beside_a_stalled_one(void **) {
    static struct write blocked, refused;
    net.is_mute[3] = true;
    uint64_t count = block_the_log(&blocked);
    pass_with_heartbeats(8000);
    assert_int_equal(outcome_of(&blocked), ESK_OK);
    write_begin(on_node(1), RECORDS, &refused, count + 1, 400);
    assert_int_equal(outcome_of(&refused), ESK_ERR_NO_SPACE);
    trim_to(WRITTEN - 10);
    pass_with_heartbeats(5000);
    write_numbers(count + 1, count + 5);

    /* Once it has caught up, node 3 counts again. */
    net.is_mute[3] = false;
    pass_with_heartbeats(10000);
    net.is_full[2] = true;
    notify_health();
    write_numbers(count + 5, count + 6);
}

/* Node 3 is so full that it can store nothing at all. */
static void one_of_two_full_followers_suffices_for_the_last_batch(void **) {
    static struct write blocked, refused;
    net.is_mute[3] = true;
    uint64_t count = block_the_log(&blocked);
    net.is_full[2] = net.is_full[3] = true;
    notify_health();
    pass_ms(25000);
    assert_int_equal(records_at(1)->next_offset, count + 1);
    write_begin(on_node(1), RECORDS, &refused, count + 1, 400);
    assert_int_equal(outcome_of(&refused), ESK_ERR_NO_SPACE);
    trim_to(WRITTEN - 10);
    pass_with_heartbeats(5000);
    write_numbers(count + 1, count + 5);
}

/* Node 1 is alone in the new set, but the batch needs the old set too. */
static void a_joint_configuration_ends_although_the_old_majority_is_full(void **) {
    static struct write blocked;
    struct esk_configuration alone = all_nodes();
    alone.count = 1;
    block_the_log(&blocked);
    pass_with_heartbeats(4000);
    net.is_full[2] = net.is_full[3] = false;
    notify_health();
    esk_partition_change_membership(records_at(1), &alone);
    while (records_at(1)->unapplied == nullptr) {
        if (!happen()) {
            step_clocks();
        }
    }
    write_begin(on_node(1), RECORDS, &blocked, records_at(1)->next_offset, 400);
    pass_with_heartbeats(5000);
    assert_true(esk_partition_has_membership(records_at(1)));
}

#define ON_THREE(test) cmocka_unit_test_setup_teardown(test, start_three, stop_nodes)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_THREE(a_trim_frees_a_majority_that_cannot_store_the_last_batch),
        ON_THREE(a_leader_refuses_what_a_majority_cannot_store),
        ON_THREE(retention_frees_a_full_follower_beside_a_dead_one),
        ON_THREE(a_trim_frees_a_full_follower_beside_a_dead_one),
        ON_THREE(a_trim_frees_a_full_follower_that_is_far_behind),
        ON_THREE(a_trim_frees_a_full_follower_beside_a_stalled_one),
        ON_THREE(a_new_leader_sends_only_the_untrimmed_part_of_its_active_segment),
        ON_THREE(a_new_leader_frees_what_it_knows_to_be_committed_first),
        ON_THREE(a_log_start_that_was_raised_alone_is_committed),
        ON_THREE(a_new_leader_serves_nothing_below_the_log_start_of_its_voter),
        ON_THREE(a_batch_that_both_followers_refuse_is_given_up),
        ON_THREE(a_follower_in_sync_drops_its_active_segment_for_a_blocked_batch),
        ON_THREE(a_follower_refuses_a_blocked_batch_that_it_could_not_flush),
        ON_THREE(a_tiered_log_start_moves_only_with_a_commit),
        ON_THREE(a_full_follower_that_has_all_releases_catches_up_from_entries),
        ON_THREE(a_restarted_leader_learns_from_its_full_voter_what_is_committed),
        ON_THREE(retention_frees_an_active_segment_only_if_it_would_seal_it),
        ON_THREE(one_of_two_full_followers_suffices_for_the_last_batch),
        ON_THREE(a_joint_configuration_ends_although_the_old_majority_is_full),
    };
    int failed = cmocka_run_group_tests_name("through the journal", tests, nullptr, nullptr);
    return failed + cmocka_run_group_tests_name("written once", tests, enable_direct_writes,
                                                disable_direct_writes);
}
