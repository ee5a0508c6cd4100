/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the consensus interface one rule at a time. tests/sim/group_scenario.c exercises the rules
 * in random order. */
#include "consensus/consensus.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

static const struct esk_configuration one = {.count = 1, .replicas = {1}};
static const struct esk_configuration three = {.count = 3, .replicas = {1, 2, 3}};

/* Creates replica 1 in term 4, with 10 entries applied. */
static struct esk_raft_group *create_in(const struct esk_configuration *configuration) {
    const struct esk_raft_group_state state = {
        .replica = 1, .term = 4, .configuration = *configuration};
    return esk_raft_group_create(
        &(struct esk_raft_group_start){.state = &state, .applied_index = 10, .applied_term = 4});
}

static struct esk_raft_update update_of(struct esk_raft_group *group) {
    struct esk_raft_update update;
    esk_raft_group_update(group, &update);
    return update;
}

static struct esk_raft_group *lead_alone(void) {
    struct esk_raft_group *group = create_in(&one);
    esk_raft_group_campaign(group);
    assert_true(update_of(group).store_state);
    assert_int_equal(esk_raft_group_leader(group), 0);
    esk_raft_group_state_stored(group);
    struct esk_raft_update update = update_of(group);
    assert_true(update.append_term_entry);
    assert_int_equal(update.append_index, 11);
    esk_raft_group_entry_stored(group);
    assert_false(esk_raft_group_can_submit(group));
    esk_raft_group_applied(group, update_of(group).apply_index);
    return group;
}

static void a_sole_member_commits_what_it_has_stored(void **) {
    struct esk_raft_group *group = lead_alone();
    assert_int_equal(esk_raft_group_term(group), 5);
    assert_int_equal(esk_raft_group_submit(group), 12);
    assert_int_equal(esk_raft_group_submit(group), 13);
    assert_int_equal(update_of(group).apply_index, 11);
    esk_raft_group_entry_stored(group);
    assert_int_equal(update_of(group).apply_index, 12);
    assert_true(esk_raft_group_is_alone(group));
    esk_raft_group_destroy(group);
}

static void a_sole_member_adds_a_learner_and_keeps_term_and_entries(void **) {
    struct esk_raft_group *group = lead_alone();
    struct esk_configuration next;
    esk_raft_group_submit(group);
    assert_true(esk_raft_group_step_membership(group, &three, 1, &next));
    assert_int_equal(next.index, 13);
    assert_int_equal(next.learners, 2);
    assert_int_equal(esk_raft_group_submit(group), 14);
    esk_raft_group_entry_stored(group);
    esk_raft_group_entry_stored(group);
    assert_int_equal(update_of(group).apply_index, 13);
    esk_raft_group_apply_configuration(group, &next);
    assert_true(update_of(group).store_state);
    assert_int_equal(esk_raft_group_term(group), 5);
    assert_true(esk_raft_group_can_submit(group));
    esk_raft_group_destroy(group);
}

static void a_follower_answers_when_term_and_entries_are_stored(void **) {
    struct esk_raft_group *group = create_in(&three);
    const struct esk_entry entries[] = {{.term = 5}, {.term = 5}};
    struct esk_raft_message message = {
        2, 1, 5, 10, 4, .commit_index = 12, .count = 2, .kind = ESK_RAFT_APPEND};
    esk_raft_group_receive(group, &message, entries);
    struct esk_raft_update update = update_of(group);
    assert_true(update.store_state);
    assert_int_equal(update.append_count, 2);
    assert_int_equal(update.apply_index, 10);
    esk_raft_group_state_stored(group);
    esk_raft_group_entry_stored(group);
    assert_false(esk_raft_group_next_message(group, &message));
    esk_raft_group_entry_stored(group);
    assert_true(esk_raft_group_next_message(group, &message));
    assert_int_equal(message.index, 12);
    assert_int_equal(update_of(group).apply_index, 12);
    esk_raft_group_destroy(group);
}

static void a_replica_that_lacks_what_it_confirmed_is_lost(void **) {
    struct esk_raft_group *group = create_in(&three);
    struct esk_raft_message message = {2, 1, 4, .commit_index = 11, .kind = ESK_RAFT_HEARTBEAT};
    esk_raft_group_receive(group, &message, nullptr);
    assert_true(esk_raft_group_is_lost(group));
    esk_raft_group_campaign(group);
    assert_false(esk_raft_group_next_message(group, &message));
    esk_raft_group_destroy(group);
}

static void a_panic_of_the_library_loses_the_replica_only(void **) {
    const struct esk_raft_group_state state = {
        .replica = 1, .term = 4, .commit_index = 9, .configuration = three};
    struct esk_raft_group *group =
        esk_raft_group_create(&(struct esk_raft_group_start){.state = &state});
    assert_true(esk_raft_group_is_lost(group));
    assert_int_equal(update_of(group).apply_index, 0);
    esk_raft_group_destroy(group);
}

static void all_configurations_but_the_newest_are_committed_at_a_start(void **) {
    const struct esk_raft_group_state state = {.replica = 1, .term = 4, .configuration = three};
    const struct esk_entry entries[] = {{.term = 4},
                                        {.term = 4, .kind = ESK_ENTRY_CONFIGURATION},
                                        {.term = 4, .kind = ESK_ENTRY_CONFIGURATION}};
    struct esk_raft_group *group =
        esk_raft_group_create(&(struct esk_raft_group_start){&state, 0, 0, entries, 3});
    assert_int_equal(update_of(group).apply_index, 2);
    esk_raft_group_destroy(group);
}

/* The golden file has the old voters 1, 2 and 3, the new voters 1 and 4, and the learner 5. */
static void a_joint_configuration_has_the_golden_bytes(void **) {
    uint8_t golden[256], bytes[256];
    FILE *file = fopen("tests/golden/configuration-joint-v1.bin", "rb");
    assert_non_null(file);
    size_t size = fread(golden, 1, sizeof(golden), file);
    fclose(file);
    struct esk_configuration joint;
    struct esk_reader reader = esk_reader(esk_slice(golden, size));
    esk_configuration_read(&reader, &joint);
    assert_false(reader.failed);
    assert_int_equal(esk_configuration_voter_count(&joint), 4);
    assert_int_equal(esk_configuration_old(&joint).learners, 0x18);
    assert_int_equal(esk_configuration_new(&joint).learners, 0x16);
    struct esk_writer writer = esk_writer(bytes, sizeof(bytes));
    esk_configuration_write(&writer, &joint);
    assert_int_equal(esk_writer_size(&writer), size);
    assert_memory_equal(bytes, golden, size);

    golden[17] = golden[26] = golden[35] = 2; /* Leaves no voter in the old set. */
    reader = esk_reader(esk_slice(golden, size));
    esk_configuration_read(&reader, &joint);
    assert_true(reader.failed);
}

static void messages_have_the_golden_bytes(void **) {
    uint8_t golden[256], bytes[256];
    FILE *file = fopen("tests/golden/consensus-v1.bin", "rb");
    assert_non_null(file);
    size_t size = fread(golden, 1, sizeof(golden), file);
    fclose(file);
    struct esk_raft_message message = {1,
                                       0x500000002,
                                       6,
                                       300,
                                       5,
                                       299,
                                       .configuration_index = 90,
                                       .count = 3,
                                       .kind = ESK_RAFT_APPEND};
    const struct esk_raft_snapshot_metadata snapshot = {
        1, 6, 300, 5, {90, 2, 2, 0, {1, 0x500000002}}};
    struct esk_writer writer = esk_writer(bytes, sizeof(bytes));
    esk_raft_message_write(&writer, &message);
    esk_raft_snapshot_metadata_write(&writer, &snapshot);
    assert_int_equal(esk_writer_size(&writer), size);
    assert_memory_equal(bytes, golden, size);
    struct esk_raft_snapshot_metadata read;
    for (size_t part = 0; part <= size; part++) {
        struct esk_reader reader = esk_reader(esk_slice(golden, part));
        esk_raft_message_read(&reader, &message);
        esk_raft_snapshot_metadata_read(&reader, &read);
        assert_int_equal(reader.failed, part < size);
    }
    assert_memory_equal(&read, &snapshot, sizeof(read));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_sole_member_commits_what_it_has_stored),
        cmocka_unit_test(a_sole_member_adds_a_learner_and_keeps_term_and_entries),
        cmocka_unit_test(a_follower_answers_when_term_and_entries_are_stored),
        cmocka_unit_test(a_replica_that_lacks_what_it_confirmed_is_lost),
        cmocka_unit_test(a_panic_of_the_library_loses_the_replica_only),
        cmocka_unit_test(all_configurations_but_the_newest_are_committed_at_a_start),
        cmocka_unit_test(a_joint_configuration_has_the_golden_bytes),
        cmocka_unit_test(messages_have_the_golden_bytes),
    };
    return cmocka_run_group_tests_name("group", tests, nullptr, nullptr);
}
