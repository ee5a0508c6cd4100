/* SPDX-License-Identifier: Apache-2.0 */
/* Tests a running journal on an in-memory disk: callback order, files, limits and failures. */
#include "support/journal/journal_fixture.h"

#include "journal/deferral.h"

static struct fixture f;

static int setup(void **) {
    fixture_open(&f, nullptr, 0);
    fake_run_all(&f.fake);
    return 0;
}

static int teardown(void **) {
    fixture_fini(&f);
    return 0;
}

static void an_append_is_reported_once_durable_and_replayed(void **) {
    struct entry *entry = append(&f, 7, 1, "hello");
    fake_run_loop(&f.fake);
    assert_int_equal(entry->callbacks, 0);
    fake_run_all(&f.fake);
    assert_int_equal(entry->callbacks, PERSISTED | DURABLE);
    assert_true(entry->append.position > 0);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:hello ");
}

static void appends_of_one_iteration_share_a_write(void **) {
    uint64_t before = f.fake.disk.writes;
    for (uint64_t i = 1; i <= 10; i++) {
        append(&f, i, 1, "x");
    }
    fake_run_loop(&f.fake);
    while (run_one(&f.fake.workers[0]) || run_one(&f.fake.workers[1])) {
    }
    assert_int_equal(f.fake.disk.writes, before + 1);
    fake_run_loop(&f.fake);
    assert_int_equal(f.told_durable, 10);
    assert_int_equal(esk_counter_get(&f.metrics.flushes), 1);
}

static void deferred_appends_wait_until_they_are_worth_a_write(void **) {
    static const uint8_t payload[ESKI_SECOND_WRITE_BYTES / 4];
    for (uint64_t i = 1; i <= 4; i++) {
        assert_int_equal(f.told_durable, 0);
        struct entry *entry = append_bytes(&f, 7, i, esk_slice(payload, sizeof(payload)));
        esk_journal_defer(f.journal, &entry->append);
        fake_run_all(&f.fake);
    }
    assert_int_equal(f.told_durable, 4);
}

static void appends_gather_while_all_slots_are_busy(void **) {
    for (uint64_t i = 1; i <= 5; i++) {
        append(&f, 7, i, "x");
        fake_run_loop(&f.fake);
    }
    assert_non_null(f.fake.workers[0].first);
    assert_non_null(f.fake.workers[1].first);
    uint64_t before = f.fake.disk.writes;
    while (run_one(&f.fake.workers[0]) || run_one(&f.fake.workers[1])) {
    }
    fake_run_loop(&f.fake);
    assert_int_equal(f.told_durable, 2);
    while (run_one(&f.fake.workers[0]) || run_one(&f.fake.workers[1])) {
    }
    fake_run_loop(&f.fake);
    assert_int_equal(f.told_durable, 5);
    assert_int_equal(f.fake.disk.writes, before + 3); /* The last three appends shared one write. */
}

static void a_later_write_acknowledges_nothing_while_an_earlier_one_is_out(void **) {
    struct entry *first = append(&f, 7, 1, "first");
    fake_run_loop(&f.fake);
    struct entry *second = append(&f, 7, 2, "second");
    fake_run_loop(&f.fake);
    assert_true(run_one(&f.fake.workers[1])); /* Runs the second write's flusher. */
    fake_run_loop(&f.fake);
    assert_int_equal(second->callbacks, 0);
    assert_true(run_one(&f.fake.workers[0]));
    fake_run_loop(&f.fake);
    assert_int_equal(first->callbacks, PERSISTED | DURABLE);
    assert_int_equal(second->callbacks, PERSISTED | DURABLE);
    assert_true(first->order < second->order);
}

static void a_write_without_its_earlier_one_is_cut(void **) {
    append(&f, 7, 1, "kept");
    fake_run_all(&f.fake);
    append(&f, 7, 2, "lost");
    fake_run_loop(&f.fake);
    append(&f, 7, 3, "behind it");
    fake_run_loop(&f.fake);
    assert_true(run_one(&f.fake.workers[1])); /* Only the later write reaches the disk. */
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:kept ");
    fixture_reopen(&f);
    append(&f, 7, 2, "anew");
    fake_run_all(&f.fake);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:kept 7/2:anew ");
}

static void an_entry_larger_than_a_file_is_written_and_its_buffer_given_back(void **) {
    size_t size = 5u << 20;
    uint8_t *payload = esk_alloc(size);
    memset(payload, 'p', size);
    struct entry *entry = append_bytes(&f, 7, 1, esk_slice(payload, size));
    append(&f, 7, 2, "small");
    fake_run_all(&f.fake);
    assert_int_equal(entry->callbacks, PERSISTED | DURABLE);
    for (unsigned i = 0; i < f.options.writes_max; i++) {
        assert_true(f.journal->commit.slots[i].capacity <= 128u << 10);
    }
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:pppppppppppppppppppppppppppppppppppppppp 7/2:small ");
    free(payload);
}

static void an_idle_journal_vouches_for_its_last_frame_and_frees_its_buffers(void **) {
    fake_advance(&f.fake, 1000000000); /* At this pace, the next file is filled, and is not left. */
    append(&f, 7, 1, "x");
    fake_run_all(&f.fake);
    uint64_t before = f.fake.disk.writes;
    fake_advance(&f.fake, 20000000);
    uint64_t last = f.journal->commit.sequence_next - 1;
    assert_int_equal(f.journal->commit.recorded_durable_sequence, last - 1);
    assert_int_equal(f.journal->commit.content_sequence, last - 1);
    assert_true(f.fake.disk.writes > before);
    before = f.fake.disk.writes;
    fake_advance(&f.fake, 10000000000);
    assert_int_equal(f.fake.disk.writes, before);
    assert_null(f.journal->commit.slots[0].buffer);
    assert_null(esk_deadlines_min(&f.fake.timers));
}

static void a_clean_stop_writes_what_is_queued_and_vouches_for_it(void **) {
    append(&f, 7, 1, "last words");
    fixture_close(&f);
    assert_int_equal(f.told_durable, 1);
    fixture_recover(&f);
    assert_entries(&f, "7/1:last words ");
    struct fake_node *file = newest_file(&f);
    flip(file, last_frame_with_records(file) + 100);
    assert_int_equal(try_recover(&f), ESK_ERR_CORRUPT);
}

static void states_are_kept_and_the_newest_counts(void **) {
    append_state(&f, 7, 3, 0);
    append_state(&f, 8, 1, 0);
    append_state(&f, 7, 4, 0);
    assert_null(esk_journal_state(f.journal, 7));
    fake_run_all(&f.fake);
    assert_int_equal(esk_journal_state(f.journal, 7)->term, 4);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_int_equal(esk_journal_recovery_count(f.recovery), 2);
    assert_int_equal(esk_journal_recovery_state(f.recovery, 0)->group_id, 7);
    assert_int_equal(esk_journal_recovery_find(f.recovery, 7)->term, 4);
    assert_null(esk_journal_recovery_find(f.recovery, 9));
}

static void a_checkpoint_hides_what_it_covers(void **) {
    append(&f, 7, 1, "a");
    append(&f, 7, 2, "b");
    append(&f, 7, 3, "c");
    append_state(&f, 7, 1, 2);
    fake_run_all(&f.fake);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/3:c ");
}

static void an_entry_replaces_later_ones_of_its_group(void **) {
    append(&f, 7, 1, "a");
    append(&f, 7, 2, "b");
    append(&f, 8, 1, "other");
    append(&f, 7, 3, "c");
    fake_run_all(&f.fake);
    append(&f, 7, 2, "B");
    append(&f, 7, 3, "C");
    append(&f, 7, 3, "D");
    fake_run_all(&f.fake);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:a 8/1:other 7/2:B 7/3:D ");
}

static void a_forgotten_group_is_gone_and_holds_nothing(void **) {
    append_state(&f, 7, 1, 0);
    append(&f, 7, 1, "a");
    append(&f, 8, 1, "b");
    fake_run_all(&f.fake);
    esk_journal_forget(f.journal, 7);
    fake_run_all(&f.fake);
    assert_null(esk_journal_state(f.journal, 7));
    uint64_t held = 0;
    for (struct esk_link *link = f.journal->rotation.files.next; link != &f.journal->rotation.files;
         link = link->next) {
        held += ESK_CONTAINER(link, struct eski_file, link)->held;
    }
    assert_int_equal(held, 1);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_int_equal(esk_journal_recovery_count(f.recovery), 0);
    assert_entries(&f, "8/1:b ");
}

static void open_forgets_groups_without_a_state(void **) {
    append_state(&f, 7, 1, 0);
    append_state(&f, 8, 1, 0);
    append(&f, 7, 1, "a");
    append(&f, 8, 1, "b");
    fake_run_all(&f.fake);
    fixture_crash(&f);
    fixture_recover(&f);
    const struct esk_raft_group_state kept = *esk_journal_recovery_find(f.recovery, 8);
    fixture_open_recovered(&f, &kept, 1);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_int_equal(esk_journal_recovery_count(f.recovery), 1);
    assert_entries(&f, "8/1:b ");
}

static void callbacks_of_a_large_commit_are_spread_over_iterations(void **) {
    for (uint64_t i = 1; i <= 300; i++) {
        append(&f, 7, i, "");
    }
    run_one(&f.fake.loop);
    while (run_one(&f.fake.workers[0]) || run_one(&f.fake.workers[1])) {
    }
    assert_true(run_one(&f.fake.loop));
    assert_true(f.told_durable > 0 && f.told_durable < 300);
    fake_run_loop(&f.fake);
    assert_int_equal(f.told_durable, 300);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_append_is_reported_once_durable_and_replayed),
        TEST(appends_of_one_iteration_share_a_write),
        TEST(deferred_appends_wait_until_they_are_worth_a_write),
        TEST(appends_gather_while_all_slots_are_busy),
        TEST(a_later_write_acknowledges_nothing_while_an_earlier_one_is_out),
        TEST(a_write_without_its_earlier_one_is_cut),
        TEST(an_entry_larger_than_a_file_is_written_and_its_buffer_given_back),
        TEST(an_idle_journal_vouches_for_its_last_frame_and_frees_its_buffers),
        TEST(a_clean_stop_writes_what_is_queued_and_vouches_for_it),
        TEST(states_are_kept_and_the_newest_counts),
        TEST(a_checkpoint_hides_what_it_covers),
        TEST(an_entry_replaces_later_ones_of_its_group),
        TEST(a_forgotten_group_is_gone_and_holds_nothing),
        TEST(open_forgets_groups_without_a_state),
        TEST(callbacks_of_a_large_commit_are_spread_over_iterations),
    };
    return cmocka_run_group_tests_name("journal", tests, nullptr, nullptr);
}
