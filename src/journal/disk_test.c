/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the files of a running journal: rolling, recycling, limits, full and failing disks, and the
 * write modes other than O_DIRECT. */
#include "support/journal/journal_fixture.h"

#include "platform/disk_load.h"
#include "platform/disk_scheduler.h"

static struct fixture f;

static int setup(void **) {
    fixture_init(&f);
    return 0;
}

static int teardown(void **) {
    fixture_fini(&f);
    return 0;
}

static void start(void) {
    fixture_recover(&f);
    fixture_reopen(&f);
    fake_run_all(&f.fake);
}

/* Appends the entries `first` to `last` (inclusive) of group 7, each in a separate frame. */
static void append_many(uint64_t first, uint64_t last) {
    for (uint64_t i = first; i <= last; i++) {
        append_index(&f, 7, i);
        fake_run_all(&f.fake);
    }
}

static void assert_range(uint64_t first, uint64_t last) {
    struct esk_buffer expected;
    esk_buffer_init(&expected);
    for (uint64_t i = first; i <= last; i++) {
        esk_buffer_format(&expected, "7/%" PRIu64 ":%" PRIu64 " ", i, i);
    }
    esk_buffer_u8(&expected, 0);
    assert_entries(&f, (const char *)expected.data);
    esk_buffer_fini(&expected);
}

static void the_first_file_is_prepared_after_the_first_response(void **) {
    start();
    assert_null(f.journal->rotation.next);
    assert_int_equal(f.journal->rotation.current->prepared_bytes, 0);
    append_many(1, 1);
    assert_non_null(f.journal->rotation.next);
    assert_int_equal(f.journal->rotation.next->prepared_bytes, FILE_BYTES);
    append_many(2, 2);
    assert_int_equal(f.journal->rotation.current->prepared_bytes, FILE_BYTES);
}

/* Appends one entry every `ns` nanoseconds until `bytes` of the current file are used. */
static void fill(uint64_t *index, uint64_t bytes, uint64_t ns) {
    while (f.journal->rotation.current->position < bytes) {
        fake_advance(&f.fake, ns);
        append_many(*index, *index);
        (*index)++;
    }
}

static void the_next_file_is_made_in_time_for_the_pace(void **) {
    const uint64_t bytes = 16 * FILE_BYTES;
    uint64_t index = 2;
    f.options.file_bytes = bytes;
    f.options.held_bytes_max = 4 * bytes;
    start();
    append_many(1, 1);
    fill(&index, bytes / 4, 100000000);
    assert_int_equal(f.journal->rotation.current->prepared_bytes, bytes);
    /* At a slow pace, preparation waits until the file is half full. */
    assert_null(f.journal->rotation.next);
    fill(&index, bytes / 8 * 3, 1000000);
    assert_non_null(f.journal->rotation.next); /* At this pace, preparation starts early. */
}

/* Makes the disk's backlog large or small for the rest of the test. */
static void set_heavy(bool is_heavy) {
    esk_disk_load_of(f.options.scheduler)->heavy_until_ns = is_heavy ? UINT64_MAX : 0;
}

static void a_heavy_load_gets_allocated_files_without_zeros(void **) {
    uint64_t index = 2;
    f.options.file_bytes = 16 * FILE_BYTES;
    f.options.held_bytes_max = 4 * f.options.file_bytes;
    start();
    set_heavy(true);
    append_many(1, 1);
    fill(&index, f.options.file_bytes / 2, 1000);
    assert_int_equal(f.journal->rotation.current->filled_bytes, f.options.file_bytes);
    assert_int_equal(f.journal->rotation.next->prepared_bytes, f.options.file_bytes);
    assert_int_equal(f.journal->rotation.next->filled_bytes, 0);
    for (uint64_t number = f.journal->rotation.current->number;
         f.journal->rotation.current->number == number; index++) {
        append_many(index, index);
    }
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(1, index - 1);
}

/* Writes quickly until frames go to an unfilled file. Returns the next index. */
static uint64_t write_burst(void) {
    uint64_t index = 2;
    f.options.file_bytes = 16 * FILE_BYTES;
    f.options.held_bytes_max = 4 * f.options.file_bytes;
    start();
    set_heavy(true);
    append_many(1, 1);
    fill(&index, f.options.file_bytes, 1000);
    append_many(index, index + 1);
    assert_int_equal(f.journal->rotation.current->filled_bytes, 0);
    return index + 2;
}

/* Quickly writes three files' worth of frames, and returns how many frames met unfilled blocks. */
static unsigned count_unfilled_frames(size_t frame_bytes) {
    static const uint8_t payload[8 * ESKI_BLOCK_BYTES];
    unsigned count = 0;
    f.options.file_bytes = 16 * FILE_BYTES;
    f.options.held_bytes_max = 4 * f.options.file_bytes;
    start();
    append_many(1, 1);
    for (uint64_t i = 0; i < 3 * f.options.file_bytes / frame_bytes; i++) {
        fake_advance(&f.fake, 1000);
        append_bytes(&f, 7, i + 2, esk_slice(payload, frame_bytes - ESKI_BLOCK_BYTES / 2));
        fake_run_all(&f.fake);
        count += f.journal->rotation.current->position > f.journal->rotation.current->filled_bytes;
    }
    return count;
}

static void one_record_at_a_time_gets_filled_files_at_any_pace(void **) {
    assert_int_equal(count_unfilled_frames(ESKI_BLOCK_BYTES), 0);
}

static void large_frames_at_that_pace_get_no_zeros(void **) {
    assert_true(count_unfilled_frames(8 * ESKI_BLOCK_BYTES) > 32);
}

static void a_light_load_leaves_the_unfilled_files_of_a_burst(void **) {
    uint64_t index = write_burst();
    const struct eski_file *unfilled = f.journal->rotation.current;
    for (int i = 0; i < 8; i++, index++) {
        fake_advance(&f.fake, 500000000);
        append_many(index, index);
    }
    assert_int_equal(f.journal->rotation.current->filled_bytes, f.options.file_bytes);
    assert_int_equal(numbered_file(&f, unfilled->number)->size,
                     unfilled->position + ESKI_BLOCK_BYTES);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(1, index - 1);
}

static void an_idle_journal_leaves_them_too(void **) {
    (void)write_burst();
    for (int i = 0; i < 8; i++) {
        fake_advance(&f.fake, 500000000);
    }
    assert_int_equal(f.journal->rotation.current->filled_bytes, f.options.file_bytes);
}

static void a_disk_too_slow_to_fill_a_file_causes_no_further_rolls(void **) {
    uint64_t index = write_burst();
    const uint64_t number = f.journal->rotation.next->number;
    /* A step of these small files has no whole slice, so the load still counts as light. */
    f.journal->rotation.fastest_slice_ns = UINT64_C(100000000000);
    for (int i = 0; i < 30; i++, index++) {
        fake_advance(&f.fake, 500000000);
        append_many(index, index);
    }
    assert_int_equal(f.journal->rotation.current->number, number);
}

static void a_file_that_was_left_early_is_no_damage_if_it_stays_the_last(void **) {
    uint64_t index = write_burst();
    f.journal->evidence.is_enabled = true;
    for (int i = 0; i < 2; i++) { /* The evidence then names the file's full size. */
        fake_advance(&f.fake, 400000000);
        fake_run_all(&f.fake);
    }
    f.journal->evidence.is_enabled = false;
    esk_file_close(f.journal->evidence.file);
    f.journal->evidence.file = nullptr;
    const uint64_t number = f.journal->rotation.current->number;
    f.fake.now_ns += 400000000;
    append_index(&f, 7, index);
    fake_run_loop(&f.fake);
    assert_true(run_one(&f.fake.workers[f.options.writes_max])); /* Only the helper runs. */
    fake_run_loop(&f.fake);
    assert_true(numbered_file(&f, number)->size < f.options.file_bytes);
    fixture_kill(&f);
    fixture_recover(&f);
    assert_range(1, index - 1);
}

static void a_light_load_gets_small_files_that_are_filled_slowly(void **) {
    uint64_t index = 2;
    f.options.file_bytes = 64 << 20;
    f.options.held_bytes_max = 256 << 20;
    start();
    append_many(1, 1);
    fill(&index, 5 << 20, 100000000);
    assert_int_equal(f.journal->rotation.current->prepared_bytes, 8 << 20);
    assert_int_equal(f.journal->rotation.next->prepared_bytes, 16 << 20);
    assert_true(f.journal->rotation.fill_pause_ns > 10000000);
}

static void files_are_recycled_once_checkpoints_pass(void **) {
    start();
    append_state(&f, 7, 1, 0);
    append_state(&f, 9, 5, 0); /* Never stored again, so this state must be relocated. */
    for (uint64_t i = 0; i < 20; i++) {
        append_many(i * 20 + 1, i * 20 + 20);
        append_state(&f, 7, 1, i * 20 + 15);
        fake_run_all(&f.fake);
        fake_advance(&f.fake, 20000000);
    }
    assert_true(f.journal->rotation.current->number > 15);
    assert_true(count_files(&f, ".journal") <= 4);
    assert_true(count_files(&f, ".spare") <= ESKI_SPARES_MAX);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(396, 400);
    assert_int_equal(esk_journal_recovery_find(f.recovery, 9)->term, 5);
}

static void without_room_for_a_spares_name_the_file_goes(void **) {
    start();
    f.fake.disk.spare_result = ESK_ERR_NO_SPACE;
    append_state(&f, 7, 1, 0);
    for (uint64_t i = 0; i < 20; i++) {
        append_many(i * 20 + 1, i * 20 + 20);
        append_state(&f, 7, 1, i * 20 + 15);
        fake_run_all(&f.fake);
        fake_advance(&f.fake, 20000000);
    }
    assert_true(f.journal->rotation.current->number > 15);
    assert_true(count_files(&f, ".journal") <= 4);
    assert_int_equal(count_files(&f, ".spare"), 0);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(396, 400);
}

static void an_entry_above_its_checkpoint_holds_its_file(void **) {
    f.options.held_bytes_max = UINT64_MAX;
    start();
    append(&f, 3, 1, "held");
    fake_run_all(&f.fake);
    for (uint64_t i = 0; i < 5; i++) {
        append_many(i * 20 + 1, i * 20 + 20);
        append_state(&f, 7, 1, i * 20 + 20);
        fake_run_all(&f.fake);
    }
    assert_true(count_files(&f, ".journal") >= 6);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "3/1:held ");
    fixture_reopen(&f);
    append_state(&f, 3, 1, 1);
    fake_run_all(&f.fake);
    fake_advance(&f.fake, 100000000);
    assert_true(count_files(&f, ".journal") <= 3);
}

static void room_ends_at_the_bound_and_comes_back_with_a_checkpoint(void **) {
    enum esk_err err;
    start();
    uint64_t i = 0;
    while (esk_journal_has_room(f.journal, &err)) {
        append_many(i + 1, i + 1);
        i++;
    }
    assert_int_equal(err, ESK_ERR_AGAIN);
    assert_true(esk_journal_fullness(f.journal) >= 1);
    assert_true(i > 4 * 14 && i < 5 * 16);
    append_many(i + 1, i + 1); /* An append that was already admitted is still written. */
    assert_int_equal(f.rooms, 0);
    append_state(&f, 7, 1, i + 1);
    fake_run_all(&f.fake);
    assert_int_equal(f.rooms, 1);
    assert_true(esk_journal_has_room(f.journal, &err));
    assert_true(esk_journal_fullness(f.journal) == 0);
}

static void a_full_disk_stalls_appends_until_there_is_room(void **) {
    enum esk_err err;
    start();
    f.fake.disk.refuses_growth = true;
    struct entry *entry = append(&f, 7, 1, "waits");
    fake_run_all(&f.fake);
    append(&f, 7, 2, "waits too");
    fake_run_all(&f.fake);
    assert_false(esk_journal_has_room(f.journal, &err));
    assert_int_equal(err, ESK_ERR_NO_SPACE);
    fake_advance(&f.fake, 1000000000);
    assert_int_equal(entry->callbacks, 0);
    assert_int_equal(f.failed, ESK_OK);
    f.fake.disk.refuses_growth = false;
    fake_advance(&f.fake, 1000000000);
    assert_int_equal(f.told_durable, 2);
    assert_true(esk_journal_has_room(f.journal, &err));
    assert_int_equal(f.rooms, 1);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:waits 7/2:waits too ");
}

static void truncation_frees_space_on_a_copy_on_write_disk(void **) {
    enum esk_err err;
    start();
    append_many(1, 2); /* These go to a file that was prepared at full size. */
    uint64_t prepared = f.journal->rotation.current->prepared_bytes;
    assert_int_equal(prepared, FILE_BYTES);
    f.fake.disk.copies_on_write = true;
    f.fake.disk.room = 0;
    append_many(3, 3);
    /* The retry is immediate, before other writers take the freed space. */
    assert_int_equal(f.told_durable, 3);
    assert_true(f.journal->rotation.current->prepared_bytes < prepared);
    assert_true(esk_journal_has_room(f.journal, &err));
    append_many(4, 5);
    assert_int_equal(f.told_durable, 5);
    fixture_crash(&f);
    f.fake.disk.copies_on_write = false;
    fixture_recover(&f);
    assert_range(1, 5);
}

static bool is_anywhere(const char *text) {
    for (size_t i = 0; i < f.fake.disk.count; i++) {
        const struct fake_node *file = f.fake.disk.nodes[i];
        if (file->size > 0 && memmem(file->bytes, file->size, text, strlen(text)) != nullptr) {
            return true;
        }
    }
    return false;
}

static void a_forgotten_groups_data_is_erased(void **) {
    f.options.erase_interval_ms = 6000;
    start();
    append_state(&f, 7, 1, 0);
    append_state(&f, 8, 1, 0);
    append_many(1, 40); /* Spans several files. */
    append(&f, 8, 1, "find me");
    fake_run_all(&f.fake);
    append_many(41, 45);
    append_state(&f, 7, 1, 40);
    fake_run_all(&f.fake);
    esk_journal_forget(f.journal, 8);
    fake_run_all(&f.fake);
    assert_true(is_anywhere("find me"));
    /* Runs for 3 s; the journal requests a checkpoint and gets one. */
    for (int i = 0; i < 30; i++) {
        fake_advance(&f.fake, 100000000);
        if (i == 20) {
            assert_true(esk_journal_fullness(f.journal) > 0.4);
            append_state(&f, 7, 1, 45);
            fake_run_all(&f.fake);
        }
    }
    assert_false(is_anywhere("find me"));
    assert_int_equal(f.failed, ESK_OK);
    append_many(46, 50);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(46, 50);
    assert_null(esk_journal_recovery_find(f.recovery, 8));
}

/* Appends entries of group 7 up to `last`, each with the checkpoint of the one before. */
static void append_and_checkpoint(uint64_t *index, uint64_t last) {
    for (; *index <= last; ++*index) {
        append_many(*index, *index);
        append_state(&f, 7, 1, *index);
        fake_advance(&f.fake, 1000000);
    }
}

static size_t count_all_files(void) {
    return count_files(&f, ".journal") + count_files(&f, ".spare");
}

static void an_erasure_removes_only_the_file_that_has_the_groups_data(void **) {
    f.options.erase_interval_ms = 6000;
    start();
    append_state(&f, 7, 1, 0);
    append_state(&f, 8, 1, 0);
    append_many(1, 24);
    append(&f, 8, 1, "find me");
    append_many(25, 50);
    esk_journal_forget(f.journal, 8);
    append_state(&f, 7, 1, 50);
    fake_advance(&f.fake, 500000000);
    const uint64_t current = f.journal->rotation.current->number;
    const size_t count = count_all_files();
    f.journal->rotation.current->filled_bytes = FILE_BYTES; /* An unfilled file would be left. */
    assert_true(is_anywhere("find me"));
    fake_advance(&f.fake, 3000000000);
    assert_false(is_anywhere("find me"));
    assert_int_equal(count_all_files(), count - 1);
    assert_int_equal(f.journal->rotation.current->number, current);
}

/* The data lies at each place of a file in turn, and each run deletes it at another stage of that
 * file's reuse. */
static void data_is_erased_wherever_the_reuse_of_its_file_has_left_it(void **unused) {
    for (uint64_t before = 10; before < 26; before++) {
        for (uint64_t after = 0; after < 60; after += 3) {
            uint64_t index = 1;
            f.options.erase_interval_ms = 6000;
            start();
            append_state(&f, 7, 1, 0);
            append_state(&f, 8, 1, 0);
            append_and_checkpoint(&index, before);
            append(&f, 8, 1, "find me");
            append_state(&f, 8, 1, 1);
            append_and_checkpoint(&index, before + after);
            esk_journal_forget(f.journal, 8);
            for (int i = 0; i < 30; i++) {
                fake_advance(&f.fake, 100000000);
            }
            assert_false(is_anywhere("find me"));
            teardown(unused);
            setup(unused);
        }
    }
}

static void no_file_is_prepared_after_a_failed_release(void **) {
    uint64_t last = 0;
    start();
    append_state(&f, 7, 1, 0);
    while (f.journal->rotation.next == nullptr || f.journal->rotation.next->previous_number == 0) {
        last++;
        append_many(last, last);
        append_state(&f, 7, 1, last - 1);
        fake_run_all(&f.fake);
        fake_advance(&f.fake, 20000000);
    }
    f.fake.disk.spare_result = ESK_ERR_IO;
    eski_files_replace(f.journal);
    eski_journal_advance(f.journal);
    /* Runs the helper's jobs before the loop sees any result. */
    while (run_one(&f.fake.workers[f.fake.worker_count - 1])) {
    }
    fake_run_all(&f.fake);
    assert_int_equal(f.failed, ESK_ERR_IO);
    f.fake.disk.spare_result = ESK_OK;
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(last, last);
}

static void without_descriptors_it_goes_on_in_the_file_it_has(void **) {
    enum esk_err err;
    start();
    append_many(1, 1);
    f.fake.disk.descriptors_lack = true;
    append_many(2, 9); /* The next file cannot be created. */
    append_state(&f, 7, 1, 5);
    fake_advance(&f.fake, 1000000000);
    assert_int_equal(f.failed, ESK_OK);
    assert_int_equal(f.told_durable, 10);
    f.fake.disk.descriptors_lack = false;
    f.fake.disk.syncs_lack = 3; /* Fails the folder syncs that follow successful renames. */
    for (uint64_t i = 0; i < 10; i++) {
        append_many(i * 20 + 10, i * 20 + 29);
        append_state(&f, 7, 1, i * 20 + 25);
        fake_run_all(&f.fake);
        fake_advance(&f.fake, 200000000);
    }
    assert_int_equal(f.failed, ESK_OK);
    assert_int_equal(f.fake.disk.syncs_lack, 0);
    assert_true(esk_journal_has_room(f.journal, &err));
    assert_true(count_files(&f, ".journal") <= 4);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(206, 209);
}

static void a_stop_on_a_full_disk_ends(void **) {
    start();
    f.fake.disk.refuses_growth = true;
    append(&f, 7, 1, "a");
    fake_run_loop(&f.fake);
    append(&f, 7, 2, "b");
    fake_run_loop(&f.fake);
    append(&f, 7, 3, "c");
    fixture_close(&f);
    assert_int_equal(f.told_durable, 0);
    assert_int_equal(f.failed, ESK_OK);
}

static void a_full_disk_leaves_room_for_checkpoints_which_free_files(void **) {
    enum esk_err err;
    start();
    append_many(1, 20);
    /* The journal is in its third file and cannot create another. */
    f.fake.disk.refuses_growth = true;
    uint64_t i = 20;
    while (esk_journal_has_room(f.journal, &err)) {
        i++;
        append_many(i, i);
    }
    assert_int_equal(err, ESK_ERR_NO_SPACE);
    assert_int_equal(f.told_durable, i);
    append_state(&f, 7, 1, i - 1);
    fake_run_all(&f.fake);
    fake_advance(&f.fake, 1000000000);
    assert_true(esk_journal_has_room(f.journal, &err));
    append_many(i + 1, i + 10);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(i, i + 10);
}

static void a_start_needs_no_room_when_a_prepared_file_is_left(void **) {
    start();
    append_many(1, 12);
    fixture_crash(&f);
    f.fake.disk.refuses_growth = f.fake.disk.no_free_bytes = true;
    start();
    append_many(13, 14);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(1, 14);
}

static void a_file_is_not_begun_without_room_to_finish_it(void **) {
    start();
    f.fake.disk.no_free_bytes = true;
    append_many(1, 3);
    uint64_t writes = f.fake.disk.writes;
    fake_advance(&f.fake, 1000000000);
    assert_true(f.fake.disk.writes <= writes + 1); /* Allows for the empty frame. */
    assert_null(f.journal->rotation.next);
    f.fake.disk.no_free_bytes = false;
    fake_advance(&f.fake, 1000000000);
    assert_non_null(f.journal->rotation.next);
}

static void a_failed_write_ends_the_journal(void **) {
    start();
    f.fake.disk.write_result = ESK_ERR_IO;
    struct entry *entry = append(&f, 7, 1, "lost");
    fake_run_all(&f.fake);
    assert_int_equal(f.failed, ESK_ERR_IO);
    f.fake.disk.write_result = ESK_OK;
    append(&f, 7, 2, "too late");
    fake_run_all(&f.fake);
    fake_advance(&f.fake, 1000000000);
    assert_int_equal(entry->callbacks, 0);
    assert_int_equal(f.told_durable, 0);
    fixture_close(&f);
    assert_int_equal(f.told_durable, 0);
}

static void without_direct_access_each_write_is_synced(void **) {
    f.fake.disk.direct_refused = true;
    start();
    assert_int_equal(f.journal->mode, ESKI_MODE_SYNC);
    append_many(1, 40);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(1, 40);
}

static void a_failed_sync_ends_the_journal_even_for_want_of_room(void **) {
    f.fake.disk.direct_refused = true;
    start();
    f.fake.disk.sync_result = ESK_ERR_NO_SPACE;
    append(&f, 7, 1, "lost");
    fake_run_all(&f.fake);
    assert_int_equal(f.failed, ESK_ERR_NO_SPACE);
    assert_int_equal(f.told_durable, 0);
    f.fake.disk.sync_result = ESK_OK;
}

static void relaxed_entries_are_persisted_when_written_and_durable_when_synced(void **) {
    f.options.flush_every_records = 3;
    start();
    struct entry *first = append(&f, 7, 1, "a");
    fake_run_all(&f.fake);
    assert_int_equal(first->callbacks, PERSISTED);
    append(&f, 7, 2, "b");
    fake_run_all(&f.fake);
    assert_int_equal(f.told_durable, 0);
    append(&f, 7, 3, "c"); /* The third record triggers the sync. */
    fake_run_all(&f.fake);
    assert_int_equal(f.told_durable, 3);
    append(&f, 7, 4, "d");
    fake_run_all(&f.fake);
    assert_int_equal(f.told_durable, 3);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:a 7/2:b 7/3:c ");
}

static void a_killed_process_loses_no_relaxed_entry_that_was_written(void **) {
    f.options.flush_every_records = 0;
    start();
    struct entry *entry = append(&f, 7, 1, "written");
    fake_run_all(&f.fake);
    assert_int_equal(entry->callbacks, PERSISTED);
    fixture_kill(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:written ");
    fixture_reopen(&f); /* Recovery has made the entry durable. */
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:written ");
}

static void relaxed_entries_are_durable_after_the_interval(void **) {
    f.options.flush_every_records = 0;
    start();
    struct entry *entry = append(&f, 7, 1, "a");
    fake_advance(&f.fake, 900000000);
    assert_int_equal(entry->callbacks, PERSISTED);
    fake_advance(&f.fake, 200000000);
    assert_int_equal(entry->callbacks, PERSISTED | DURABLE);
}

static void a_strict_entry_is_synced_at_once_in_relaxed_mode(void **) {
    f.options.flush_every_records = 0;
    start();
    struct entry *relaxed = append(&f, 7, 1, "a");
    fake_run_all(&f.fake);
    struct entry *strict = append_state(&f, 7, 1, 0);
    while (run_one(&f.fake.loop) || run_one(&f.fake.workers[0])) {
        assert_true(strict->callbacks == 0 || strict->callbacks == (PERSISTED | DURABLE));
    }
    fake_run_all(&f.fake);
    assert_int_equal(strict->callbacks, PERSISTED | DURABLE);
    assert_int_equal(relaxed->callbacks, PERSISTED | DURABLE);
}

static void a_strict_entry_after_durable_ones_needs_no_sync_in_relaxed_mode(void **) {
    f.options.flush_every_records = 0;
    start();
    append(&f, 7, 1, "a");
    fake_advance(&f.fake, 2000000000);
    const uint64_t syncs = f.fake.disk.syncs;
    struct entry *strict = append_state(&f, 7, 1, 0);
    fake_run_all(&f.fake);
    assert_int_equal(strict->callbacks, PERSISTED | DURABLE);
    struct entry *relaxed = append(&f, 7, 2, "b");
    fake_run_all(&f.fake);
    assert_int_equal(relaxed->callbacks, PERSISTED);
    assert_int_equal(f.fake.disk.syncs, syncs);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:a ");
}

static void relaxed_mode_rolls_only_with_one_file_unsynced(void **) {
    f.options.flush_every_records = 0;
    f.options.held_bytes_max = UINT64_MAX;
    start();
    append_many(1, 100);
    fake_advance(&f.fake, 2000000000);
    assert_int_equal(f.told_durable, 100);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(1, 100);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

static void a_slow_disk_gets_filled_files_unless_its_bandwidth_is_short(void **) {
    uint64_t index = write_burst();
    struct esk_disk_load *load = esk_disk_load_of(f.options.scheduler);
    for (int is_short = 1; is_short >= 0; is_short--) {
        load->short_until_ns = is_short ? UINT64_MAX : 0;
        for (int i = 0; i < 8; i++, index++) {
            load->fastest_flush_ns = 2000000;
            append_index(&f, 7, index);
            fake_run_loop(&f.fake);
            while (run_one(&f.fake.workers[f.options.writes_max])) { /* The helper runs first. */
                fake_run_loop(&f.fake);
            }
            fake_run_all(&f.fake);
        }
        assert_int_equal(f.journal->rotation.current->filled_bytes,
                         is_short ? 0 : f.options.file_bytes);
    }
    fixture_crash(&f);
    fixture_recover(&f);
    assert_range(1, index - 1);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(the_first_file_is_prepared_after_the_first_response),
        TEST(the_next_file_is_made_in_time_for_the_pace),
        TEST(a_heavy_load_gets_allocated_files_without_zeros),
        TEST(one_record_at_a_time_gets_filled_files_at_any_pace),
        TEST(large_frames_at_that_pace_get_no_zeros),
        TEST(a_light_load_leaves_the_unfilled_files_of_a_burst),
        TEST(an_idle_journal_leaves_them_too),
        TEST(a_disk_too_slow_to_fill_a_file_causes_no_further_rolls),
        TEST(a_file_that_was_left_early_is_no_damage_if_it_stays_the_last),
        TEST(a_light_load_gets_small_files_that_are_filled_slowly),
        TEST(files_are_recycled_once_checkpoints_pass),
        TEST(without_room_for_a_spares_name_the_file_goes),
        TEST(an_entry_above_its_checkpoint_holds_its_file),
        TEST(room_ends_at_the_bound_and_comes_back_with_a_checkpoint),
        TEST(a_full_disk_stalls_appends_until_there_is_room),
        TEST(truncation_frees_space_on_a_copy_on_write_disk),
        TEST(a_forgotten_groups_data_is_erased),
        TEST(an_erasure_removes_only_the_file_that_has_the_groups_data),
        TEST(data_is_erased_wherever_the_reuse_of_its_file_has_left_it),
        TEST(no_file_is_prepared_after_a_failed_release),
        TEST(without_descriptors_it_goes_on_in_the_file_it_has),
        TEST(a_stop_on_a_full_disk_ends),
        TEST(a_full_disk_leaves_room_for_checkpoints_which_free_files),
        TEST(a_start_needs_no_room_when_a_prepared_file_is_left),
        TEST(a_file_is_not_begun_without_room_to_finish_it),
        TEST(a_failed_write_ends_the_journal),
        TEST(without_direct_access_each_write_is_synced),
        TEST(a_failed_sync_ends_the_journal_even_for_want_of_room),
        TEST(relaxed_entries_are_persisted_when_written_and_durable_when_synced),
        TEST(a_killed_process_loses_no_relaxed_entry_that_was_written),
        TEST(relaxed_entries_are_durable_after_the_interval),
        TEST(a_strict_entry_is_synced_at_once_in_relaxed_mode),
        TEST(a_strict_entry_after_durable_ones_needs_no_sync_in_relaxed_mode),
        TEST(relaxed_mode_rolls_only_with_one_file_unsynced),
        TEST(a_slow_disk_gets_filled_files_unless_its_bandwidth_is_short),
    };
    return cmocka_run_group_tests_name("disk", tests, nullptr, nullptr);
}
