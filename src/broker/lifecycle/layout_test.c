/* SPDX-License-Identifier: Apache-2.0 */
/* Tests esker.meta: its bytes, which files are refused, and which journals a start removes. */
#include "support/platform/fake_disk.h"

#include "base/hash.h"
#include "broker/lifecycle/layout.h"
#include "model/feature_level.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define META "/data/esker.meta"
#define META_BYTES 36

static const struct eski_layout layout = {
    .layout = 0x0102030405060708, .journal_count = 3, .offset_partitions = 16, .node = 1};

static int setup(void **state) {
    struct fake_disk *disk = esk_alloc_zeroed(1, sizeof(*disk));
    fake_disk_init(disk);
    *state = disk;
    return 0;
}

static int teardown(void **state) {
    fake_disk_fini(*state);
    free(*state);
    return 0;
}

static enum esk_err load(struct fake_disk *disk, struct eski_layout *found) {
    struct esk_error error;
    enum esk_err err = eski_layout_load(&disk->platform, "/data", found, &error);
    if (err == ESK_ERR_CORRUPT || err == ESK_ERR_VERSION) {
        assert_non_null(strstr(error.text, "esker.meta"));
    }
    return err;
}

static void store(struct fake_disk *disk) {
    struct esk_error error;
    assert_int_equal(eski_layout_store(&disk->platform, "/data", &layout, &error), ESK_OK);
    assert_false(fake_disk_dirty(disk, "/data"));
}

/* Replaces the file's last four bytes by the checksum of the others. */
static void sign(struct fake_node *node) {
    esk_store_u32(node->bytes + node->size - 4, esk_crc32c(0, node->bytes, node->size - 4));
}

static void assert_loads(struct fake_disk *disk, uint32_t level) {
    struct eski_layout found;
    assert_int_equal(load(disk, &found), ESK_OK);
    assert_true(found.layout == layout.layout);
    assert_int_equal(found.journal_count, layout.journal_count);
    assert_int_equal(found.offset_partitions, layout.offset_partitions);
    assert_int_equal(found.node, layout.node);
    assert_int_equal(found.level, level);
}

static void an_identity_comes_back_and_has_its_golden_bytes(void **state) {
    struct fake_disk *disk = *state;
    static const char golden[] = "ESKM\0\0\0\3\1\2\3\4\5\6\7\10\0\0\0\3\0\0\0\20\0\0\0\1";
    store(disk);
    assert_loads(disk, ESK_FEATURE_LEVEL);
    const struct fake_node *node = fake_find(disk, META);
    assert_int_equal(node->size, META_BYTES);
    assert_memory_equal(node->bytes, golden, sizeof(golden) - 1);
    assert_int_equal(esk_load_u32(node->bytes + 28), ESK_FEATURE_LEVEL);
    assert_int_equal(esk_load_u32(node->bytes + 32), esk_crc32c(0, node->bytes, 32));
}

static void version_1_has_no_feature_level(void **state) {
    struct fake_disk *disk = *state;
    static const char golden[] = "ESKM\0\0\0\1\1\2\3\4\5\6\7\10\0\0\0\3\0\0\0\20\0\0\0\1....";
    assert_int_equal(
        esk_file_store(&disk->platform, META, esk_slice(golden, sizeof(golden) - 1), nullptr),
        ESK_OK);
    sign(fake_find(disk, META));
    assert_loads(disk, 0);
}

static void a_higher_feature_level_is_refused(void **state) {
    struct fake_disk *disk = *state;
    struct eski_layout found;
    store(disk);
    esk_store_u32(fake_find(disk, META)->bytes + 28, ESK_FEATURE_LEVEL + 1);
    sign(fake_find(disk, META));
    assert_int_equal(load(disk, &found), ESK_ERR_VERSION);
}

static void the_identity_of_a_node_names_its_cluster(void **state) {
    struct fake_disk *disk = *state;
    static const char golden[] = "ESKM\0\0\0\2\1\2\3\4\5\6\7\10\0\0\0\3\0\0\0\20\0\0\0\4"
                                 "\0\0\0\0\0\0\0\5\0\0\0\0\0\0\0\6\0\0\0\7\0\0\0\4\0\0\0\1";
    const struct eski_layout member = {layout.layout,  3,           16,   4,
                                       esk_uuid(5, 6), 0x700000004, true, 0};
    struct eski_layout found;
    struct esk_error error;
    assert_int_equal(eski_layout_store(&disk->platform, "/data", &member, &error), ESK_OK);
    assert_int_equal(fake_find(disk, META)->size, sizeof(golden) - 1 + 4);
    assert_memory_equal(fake_find(disk, META)->bytes, golden, sizeof(golden) - 1);
    assert_int_equal(load(disk, &found), ESK_OK);
    assert_memory_equal(&found.cluster, &member.cluster, sizeof(member.cluster));
    assert_int_equal(found.catalogue_replica, member.catalogue_replica);
    assert_true(found.is_refounding);
}

static void every_flipped_bit_and_every_other_length_is_refused(void **state) {
    struct fake_disk *disk = *state;
    struct eski_layout found;
    store(disk);
    struct fake_node *node = fake_find(disk, META);
    for (unsigned bit = 0; bit < 8 * META_BYTES; bit++) {
        node->bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        bool version = bit / 8 >= 4 && bit / 8 < 8 && esk_load_u32(node->bytes + 4) > 3;
        assert_int_equal(load(disk, &found), version ? ESK_ERR_VERSION : ESK_ERR_CORRUPT);
        node->bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    fake_resize(disk, node, META_BYTES + 1);
    assert_int_equal(load(disk, &found), ESK_ERR_CORRUPT);
    for (uint64_t size = META_BYTES; size-- > 1;) {
        fake_resize(disk, node, size);
        assert_int_equal(load(disk, &found), ESK_ERR_CORRUPT);
    }
}

static void numbers_that_would_divide_by_zero_are_refused(void **state) {
    struct fake_disk *disk = *state;
    struct eski_layout found;
    store(disk);
    struct fake_node *node = fake_find(disk, META);
    for (unsigned at = 16; at <= 20; at += 4) {
        uint32_t before = esk_load_u32(node->bytes + at);
        esk_store_u32(node->bytes + at, 0);
        sign(node);
        assert_int_equal(load(disk, &found), ESK_ERR_CORRUPT);
        esk_store_u32(node->bytes + at, before);
    }
}

static void a_folder_without_identity_is_new_only_when_it_is_empty(void **state) {
    struct fake_disk *disk = *state;
    struct eski_layout found;
    assert_int_equal(load(disk, &found), ESK_ERR_NOT_FOUND);
    assert_int_equal(esk_folder_make(&disk->platform, "/data/groups/0000000000000011", nullptr),
                     ESK_OK);
    assert_int_equal(load(disk, &found), ESK_ERR_CORRUPT);
}

static void make_journal(struct fake_disk *disk, const char *folder) {
    struct esk_file *file;
    char path[100];
    assert_int_equal(esk_folder_make(&disk->platform, folder, nullptr), ESK_OK);
    snprintf(path, sizeof(path), "%s/0000000000000001.journal", folder);
    assert_int_equal(
        esk_file_open(&disk->platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &file, nullptr),
        ESK_OK);
    esk_file_close(file);
}

static void journals_of_other_layouts_go_and_nothing_else(void **state) {
    struct fake_disk *disk = *state;
    struct esk_error error;
    assert_int_equal(esk_folder_make(&disk->platform, "/data/journal", nullptr), ESK_OK);
    make_journal(disk, "/data/journal/2-0");
    make_journal(disk, "/data/journal/2-1");
    make_journal(disk, "/data/journal/1-0");
    make_journal(disk, "/data/journal/3-7");
    make_journal(disk, "/data/journal/mine");
    assert_int_equal(eski_layout_clean(&disk->platform, "/data", 2, &error), ESK_OK);
    assert_true(fake_disk_has(disk, "/data/journal/2-0/0000000000000001.journal"));
    assert_true(fake_disk_has(disk, "/data/journal/2-1/0000000000000001.journal"));
    assert_true(fake_disk_has(disk, "/data/journal/mine/0000000000000001.journal"));
    assert_false(fake_disk_has(disk, "/data/journal/1-0"));
    assert_false(fake_disk_has(disk, "/data/journal/3-7"));
    char *path = eski_layout_journal("/data", 2, 1);
    assert_string_equal(path, "/data/journal/2-1");
    free(path);
}

static void store_text(struct fake_disk *disk, const char *path) {
    assert_int_equal(esk_file_store(&disk->platform, path, esk_slice_text("text"), nullptr),
                     ESK_OK);
}

/* The next start would take the evidence of a missing journal file for a loss. */
static void a_failure_never_leaves_half_of_a_first_journal(void **state) {
    struct fake_disk *disk = *state;
    struct esk_error error;
    assert_int_equal(esk_folder_make(&disk->platform, "/data/journal", nullptr), ESK_OK);
    for (uint64_t call = 1; disk->fail_in == 0; call++) {
        make_journal(disk, "/data/journal/1-0");
        store_text(disk, "/data/journal/1-0/evidence");
        fake_disk_fail(disk, call, FAKE_ANY, ESK_ERR_IO);
        (void)eski_layout_clean(&disk->platform, "/data", 0, &error);
        assert_int_equal(fake_disk_has(disk, "/data/journal/1-0/0000000000000001.journal"),
                         fake_disk_has(disk, "/data/journal/1-0/evidence"));
    }
    disk->fail_in = 0;
    assert_false(fake_disk_has(disk, "/data/journal/1-0"));
    assert_false(fake_disk_has(disk, "/data/journal/0-0"));
}

static void a_half_removed_journal_leaves_the_folder_new(void **state) {
    struct fake_disk *disk = *state;
    struct esk_error error;
    assert_int_equal(esk_folder_make(&disk->platform, "/data/journal", nullptr), ESK_OK);
    make_journal(disk, "/data/journal/0-0");
    store_text(disk, "/data/journal/0-0/0000000000000002.journal");
    assert_int_equal(eski_layout_check_fresh(&disk->platform, "/data", &error), ESK_OK);
    assert_int_equal(
        esk_path_rename(&disk->platform, "/data/journal/0-0", "/data/journal/1-0", nullptr),
        ESK_OK);
    assert_int_equal(eski_layout_check_fresh(&disk->platform, "/data", &error), ESK_ERR_CORRUPT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_identity_comes_back_and_has_its_golden_bytes),
        TEST(version_1_has_no_feature_level),
        TEST(a_higher_feature_level_is_refused),
        TEST(the_identity_of_a_node_names_its_cluster),
        TEST(every_flipped_bit_and_every_other_length_is_refused),
        TEST(numbers_that_would_divide_by_zero_are_refused),
        TEST(a_folder_without_identity_is_new_only_when_it_is_empty),
        TEST(journals_of_other_layouts_go_and_nothing_else),
        TEST(a_failure_never_leaves_half_of_a_first_journal),
        TEST(a_half_removed_journal_leaves_the_folder_new),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
