/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the journal features that replicated groups use: partial states, snapshot installation and
 * relocated entries. */
#include "support/journal/journal_fixture.h"

static struct fixture f;

static int setup(void **) {
    fixture_open(&f, nullptr, 0);
    append_state(&f, 7, 1, 0);
    append(&f, 7, 1, "a");
    append(&f, 7, 2, "b");
    append(&f, 7, 3, "c");
    fake_run_all(&f.fake);
    return 0;
}

static int teardown(void **) {
    fixture_fini(&f);
    return 0;
}

static void append_part(enum esk_state_part part, uint64_t term, uint64_t applied) {
    struct entry *entry = entry_create(&f, 7);
    entry->state = (struct esk_raft_group_state){
        .group_id = 7, .term = term, .checkpoint.applied_index = applied};
    entry->append.state = &entry->state;
    entry->append.part = (uint8_t)part;
    esk_journal_append(f.journal, &entry->append);
}

static const struct esk_raft_group_state *crash_and_find(void) {
    fake_run_all(&f.fake);
    fixture_crash(&f);
    fixture_recover(&f);
    return esk_journal_recovery_find(f.recovery, 7);
}

/* Fills several files with another group's states, which pin none of the files. */
static void pass_files(void) {
    for (int i = 0; i < 80; i++) {
        append_state(&f, 8, 1, 0);
        fake_advance(&f.fake, 100000000);
    }
}

static void a_partial_state_leaves_the_other_part_unchanged(void **) {
    append_part(ESK_STATE_CONSENSUS, 5, 0);
    append_part(ESK_STATE_CHECKPOINT, 1, 3);
    assert_int_equal(crash_and_find()->term, 5);
    fixture_reopen(&f);
    append_part(ESK_STATE_CONSENSUS, 6, 0);
    pass_files();
    const struct esk_raft_group_state *state = crash_and_find();
    assert_int_equal(state->term, 6);
    assert_int_equal(state->checkpoint.applied_index, 3);
}

static void an_entry_brings_a_commit_index_below_its_own(void **) {
    append(&f, 7, 4, "d")->append.commit_index = 9;
    append_part(ESK_STATE_CONSENSUS, 2, 0);
    pass_files();
    assert_int_equal(crash_and_find()->commit_index, 3);
}

static void an_install_voids_entries_above_its_index_too(void **) {
    append(&f, 8, 1, "holds the file");
    append_part(ESK_STATE_INSTALL_SNAPSHOT, 2, 1);
    assert_int_equal(crash_and_find()->term, 2);
    assert_entries(&f, "8/1:holds the file ");
}

static void a_forgotten_group_comes_back_empty(void **) {
    esk_journal_forget(f.journal, 7);
    append_part(ESK_STATE_CHECKPOINT, 1, 2);
    fake_run_all(&f.fake);
    assert_null(esk_journal_state(f.journal, 7));
    append_state(&f, 7, 1, 0);
    append(&f, 7, 1, "A");
    crash_and_find();
    assert_entries(&f, "7/1:A ");
}

static void relocated_entries_release_old_files(void **) {
    const struct esk_entry entries[] = {{2, 1, ESK_ENTRY_BATCH, esk_slice_text("b")},
                                        {3, 1, ESK_ENTRY_BATCH, esk_slice_text("c")}};
    enum esk_err err;
    assert_false(esk_journal_should_relocate(f.journal, 7, 2));
    append_part(ESK_STATE_CHECKPOINT, 1, 1);
    pass_files();
    assert_false(esk_journal_has_room(f.journal, &err));
    assert_true(esk_journal_should_relocate(f.journal, 7, 2));
    assert_true(esk_journal_relocate(f.journal, 7, entries, 2));
    assert_false(esk_journal_should_relocate(f.journal, 7, 2));
    fake_run_all(&f.fake);
    assert_true(esk_journal_has_room(f.journal, &err));
    pass_files();
    assert_null(numbered_file(&f, 1));
    crash_and_find();
    assert_entries(&f, "7/2:b 7/3:c ");
}

static void relocation_rolls_a_file_that_outgrew_the_bound(void **) {
    static const uint8_t large[1u << 20];
    const struct esk_entry entry = {1, 1, ESK_ENTRY_BATCH, esk_slice_text("open")};
    enum esk_err err;
    append(&f, 9, 1, "open");
    append_bytes(&f, 7, 4, esk_slice(large, sizeof(large)));
    append_part(ESK_STATE_CHECKPOINT, 1, 4);
    fake_run_all(&f.fake);
    assert_false(esk_journal_has_room(f.journal, &err));
    assert_true(esk_journal_should_relocate(f.journal, 9, 1));
    assert_true(esk_journal_relocate(f.journal, 9, &entry, 1));
    fake_run_all(&f.fake);
    assert_true(esk_journal_has_room(f.journal, &err));
}

/* Seven groups have uncommitted entries that fill more than a file. */
static void entries_that_fill_several_files_are_not_copied_without_end(void **) {
    static const uint8_t payload[FILE_BYTES / 8];
    const struct esk_entry entry = {1, 1, ESK_ENTRY_BATCH, esk_slice(payload, sizeof(payload))};
    unsigned copies = 0;
    append_part(ESK_STATE_CHECKPOINT, 1, 3);
    for (uint64_t group_id = 10; group_id < 17; group_id++) {
        append_bytes(&f, group_id, 1, entry.payload);
        fake_advance(&f.fake, 100000000);
    }
    for (int tick = 0; tick < 100; tick++) {
        for (uint64_t group_id = 10; group_id < 17; group_id++) {
            if (esk_journal_should_relocate(f.journal, group_id, 1)) {
                copies += esk_journal_relocate(f.journal, group_id, &entry, 1);
            }
        }
        fake_advance(&f.fake, 50000000);
    }
    assert_in_range(copies, 1, 28);
    assert_null(numbered_file(&f, 1));
}

static void entries_of_another_journal_are_there_after_the_open(void **) {
    static const uint8_t large[300000] = "large";
    const struct esk_raft_group_state state = {.group_id = 9, .checkpoint.applied_index = 4};
    crash_and_find();
    for (uint64_t index = 5; index <= 7; index++) {
        const struct esk_entry entry = {index, 1, ESK_ENTRY_BATCH,
                                        esk_slice(large, index == 6 ? sizeof(large) : 1)};
        esk_journal_recovery_add(f.recovery, 9, &entry);
    }
    fixture_open_recovered(&f, &state, 1);
    pass_files();
    crash_and_find();
    assert_entries(&f, "9/5:l 9/6:large 9/7:l ");
}

static void a_write_that_hangs_is_seen(void **) {
    fake_advance(&f.fake, 100000000);
    assert_int_equal(esk_journal_unfinished_since_ns(f.journal), 0);
    append(&f, 7, 4, "d");
    run_one(&f.fake.loop);
    assert_int_equal(esk_journal_unfinished_since_ns(f.journal), esk_loop_now_ns(f.options.loop));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_partial_state_leaves_the_other_part_unchanged),
        TEST(an_entry_brings_a_commit_index_below_its_own),
        TEST(an_install_voids_entries_above_its_index_too),
        TEST(a_forgotten_group_comes_back_empty),
        TEST(relocated_entries_release_old_files),
        TEST(relocation_rolls_a_file_that_outgrew_the_bound),
        TEST(entries_that_fill_several_files_are_not_copied_without_end),
        TEST(entries_of_another_journal_are_there_after_the_open),
        TEST(a_write_that_hangs_is_seen),
    };
    return cmocka_run_group_tests_name("replicas", tests, nullptr, nullptr);
}
