/* SPDX-License-Identifier: Apache-2.0 */
/* Tests recovery from disk faults: torn tails are cut off, damage is refused, and frames of an old
 * generation never become part of a new generation. */
#include "support/journal/journal_fixture.h"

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

static void append_durable(uint64_t index) {
    append_index(&f, 7, index);
    fake_run_all(&f.fake);
}

static void assert_refused(enum esk_err err, const char *file, size_t position) {
    char at[64];
    snprintf(at, sizeof(at), "%s at %zu", file, position);
    fake_disk_drop_caches(&f.fake.disk);
    assert_int_equal(try_recover(&f), err);
    if (!strstr(f.error.text, at)) {
        fail_msg("%s: not named in: %s", at, f.error.text);
    }
}

static void a_tail_torn_at_any_sector_is_cut(void **) {
    append_durable(1);
    uint8_t payload[9000];
    memset(payload, 'x', sizeof(payload));
    append_bytes(&f, 7, 2, esk_slice(payload, sizeof(payload)));
    fake_run_all(&f.fake);
    fixture_crash(&f);
    struct fake_node *file = newest_file(&f);
    size_t at = last_frame_with_records(file);
    uint8_t intact[3 * ESKI_BLOCK_BYTES];
    memcpy(intact, file->device.data + at, sizeof(intact));
    for (size_t kept = 0; kept < sizeof(intact); kept += 512) {
        memcpy(file->device.data + at, intact, kept);
        memset(file->device.data + at + kept, kept % 1024 ? 0 : 0xa5, sizeof(intact) - kept);
        fake_disk_drop_caches(&f.fake.disk);
        fixture_recover(&f);
        bool whole = kept >= ESKI_FRAME_HEADER_BYTES + 32 + sizeof(payload) && kept % 1024;
        assert_entries(&f,
                       whole ? "7/1:1 7/2:xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx " : "7/1:1 ");
    }
    fixture_reopen(&f);
    append_durable(2);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:1 7/2:2 ");
}

static void a_flipped_bit_below_a_later_frame_is_damage_anywhere(void **) {
    append_durable(1);
    append_durable(2);
    append_durable(3);
    append_durable(4);
    fixture_crash(&f);
    struct fake_node *file = newest_file(&f);
    for (size_t block = 0; block < 3; block++) {
        for (size_t at = 0; at < ESKI_BLOCK_BYTES; at += at < 256 ? 1 : 61) {
            size_t position = block * ESKI_BLOCK_BYTES + at;
            flip(file, position);
            assert_refused(ESK_ERR_CORRUPT, file->path, block * ESKI_BLOCK_BYTES);
            flip(file, position);
        }
    }
    fixture_recover(&f);
    assert_entries(&f, "7/1:1 7/2:2 7/3:3 7/4:4 ");
}

static void a_flipped_bit_in_the_last_frame_is_a_torn_tail(void **) {
    append_durable(1);
    append_durable(2);
    append_durable(3);
    fixture_crash(&f);
    struct fake_node *file = newest_file(&f);
    size_t at = last_frame_with_records(file);
    for (size_t i = 0; i < ESKI_BLOCK_BYTES; i += 7) {
        flip(file, at + i);
        fixture_recover(&f);
        assert_entries(&f, "7/1:1 7/2:2 ");
        flip(file, at + i);
    }
}

static void an_old_write_after_the_cut_does_not_join_the_new_generation(void **) {
    append_durable(1);
    append_durable(2);
    append_durable(3);
    fixture_crash(&f);
    struct fake_node *file = newest_file(&f);
    size_t at = last_frame_with_records(file);
    uint8_t late[ESKI_BLOCK_BYTES];
    memcpy(late, file->device.data + at, sizeof(late));
    memset(file->device.data + at, 0, sizeof(late));
    fake_disk_drop_caches(&f.fake.disk);
    fixture_recover(&f);
    fixture_reopen(&f);
    memcpy(file->device.data + at, late, sizeof(late)); /* The old write reaches the disk late. */
    fake_disk_drop_caches(&f.fake.disk);
    append(&f, 7, 3, "new");
    fake_run_all(&f.fake);
    fixture_crash(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:1 7/2:2 7/3:new ");
}

static void damage_below_the_recorded_cut_is_refused(void **) {
    append_durable(1);
    append_durable(2);
    fixture_crash(&f);
    struct fake_node *file = newest_file(&f);
    /* No later frame of the same generation records this frame as durable. */
    size_t at = last_frame_with_records(file);
    fixture_recover(&f);
    fixture_reopen(&f);
    fixture_crash(&f);
    flip(file, at + 200);
    assert_refused(ESK_ERR_CORRUPT, file->path, at);
}

static void a_frame_at_another_place_is_not_taken(void **) {
    append_durable(1);
    append_durable(2);
    append_durable(3);
    append_durable(4);
    fixture_crash(&f);
    struct fake_node *file = newest_file(&f);
    uint8_t *blocks = file->device.data;
    memcpy(blocks + 2 * ESKI_BLOCK_BYTES, blocks + ESKI_BLOCK_BYTES, ESKI_BLOCK_BYTES);
    assert_refused(ESK_ERR_CORRUPT, file->path, 2 * ESKI_BLOCK_BYTES);
}

static void a_missing_file_is_named(void **) {
    for (uint64_t i = 1; i <= 40; i++) {
        append_durable(i);
    }
    fixture_crash(&f);
    uint64_t newest = strtoull(strrchr(newest_file(&f)->path, '/') + 1, nullptr, 16);
    assert_true(newest >= 3);
    for (uint64_t number = 1; number < newest; number++) {
        struct fake_node *file = numbered_file(&f, number);
        char *name = esk_text_format("%016" PRIx64, number);
        file->path[strlen(file->path) - 1] ^= 1;
        assert_int_equal(try_recover(&f), ESK_ERR_CORRUPT);
        assert_non_null(strstr(f.error.text, name));
        assert_non_null(strstr(f.error.text, "is missing"));
        file->path[strlen(file->path) - 1] ^= 1;
        free(name);
    }
    fixture_recover(&f);
}

static void newer_formats_are_refused(void **) {
    append_durable(1);
    fixture_crash(&f);
    struct fake_node *file = newest_file(&f);
    uint8_t header[ESKI_BLOCK_BYTES];
    memcpy(header, file->device.data, sizeof(header));
    esk_store_u32(file->device.data + 8, ESKI_FORMAT_VERSION + 1);
    reseal_file_header(file->device.data);
    assert_refused(ESK_ERR_VERSION, file->path, 0);
    memcpy(file->device.data, header, sizeof(header));

    uint8_t *frame = file->device.data + last_frame_with_records(file);
    esk_store_u32(frame + 16, 2); /* Sets an unknown flag. */
    eski_frame_seal(frame, ESKI_BLOCK_BYTES);
    assert_refused(ESK_ERR_VERSION, file->path, (size_t)(frame - file->device.data));
    esk_store_u32(frame + 16, 0);
    frame[ESKI_FRAME_HEADER_BYTES + 4] = 99; /* Sets an unknown record kind. */
    eski_frame_seal(frame, ESKI_BLOCK_BYTES);
    assert_refused(ESK_ERR_VERSION, file->path, (size_t)(frame - file->device.data));
}

static void a_numbered_file_without_a_header_is_damage(void **) {
    for (uint64_t i = 1; i <= 12; i++) {
        append_durable(i); /* Fills over half a file, so the next file is prepared. */
    }
    fixture_crash(&f);
    struct fake_node *file = numbered_file(&f, 3);
    memset(file->device.data, 0, ESKI_BLOCK_BYTES);
    assert_refused(ESK_ERR_CORRUPT, file->path, 0);
}

static void recovery_without_direct_access_reads_no_cache(void **) {
    append_durable(1);
    append_durable(2);
    fixture_kill(&f);
    f.fake.disk.direct_refused = true;
    struct fake_node *file = newest_file(&f);
    size_t at = last_frame_with_records(file);
    /* The frame is now only in the page cache, not on the device. */
    memset(file->device.data + at, 0, ESKI_BLOCK_BYTES);
    f.fake.disk.sync_lies = true;
    fixture_recover(&f);
    assert_entries(&f, "7/1:1 ");
    f.fake.disk.sync_lies = false;
}

static void recovery_syncs_what_it_accepts(void **) {
    append_durable(1);
    fixture_crash(&f);
    uint64_t before = f.fake.disk.syncs;
    fixture_recover(&f);
    assert_true(f.fake.disk.syncs > before);
    f.fake.disk.sync_result = ESK_ERR_IO;
    assert_int_equal(try_recover(&f), ESK_ERR_IO);
    f.fake.disk.sync_result = ESK_OK;
}

static void recovery_changes_nothing_until_open(void **) {
    append_durable(1);
    fixture_crash(&f);
    uint64_t writes = f.fake.disk.writes;
    fixture_recover(&f);
    fixture_recover(&f);
    assert_entries(&f, "7/1:1 ");
    assert_int_equal(f.fake.disk.writes, writes);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_tail_torn_at_any_sector_is_cut),
        TEST(a_flipped_bit_below_a_later_frame_is_damage_anywhere),
        TEST(a_flipped_bit_in_the_last_frame_is_a_torn_tail),
        TEST(an_old_write_after_the_cut_does_not_join_the_new_generation),
        TEST(damage_below_the_recorded_cut_is_refused),
        TEST(a_frame_at_another_place_is_not_taken),
        TEST(a_missing_file_is_named),
        TEST(newer_formats_are_refused),
        TEST(a_numbered_file_without_a_header_is_damage),
        TEST(recovery_without_direct_access_reads_no_cache),
        TEST(recovery_syncs_what_it_accepts),
        TEST(recovery_changes_nothing_until_open),
    };
    return cmocka_run_group_tests_name("recovery", tests, nullptr, nullptr);
}
