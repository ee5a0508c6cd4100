/* SPDX-License-Identifier: Apache-2.0 */
/* Changes files at random between the reads of a backup, and checks that the backup has their
 * original contents. */
#include "backup/backup.h"

#include "backup/image_private.h"
#include "runtime/platform.h"

#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#define FILES 5
#define FILE_BYTES_MAX (4 * ESKI_BLOCK_BYTES)

static const char *const names[FILES] = {"esker.meta", "journal/a", "journal/b", "groups/a",
                                         "groups/b"};
static const size_t sizes[FILES] = {0, FILE_BYTES_MAX, FILE_BYTES_MAX - 1, 700001, 5};
static uint8_t contents[FILES][FILE_BYTES_MAX];
static uint8_t unpacked[FILES][FILE_BYTES_MAX];
static sem_t is_back;

static void post_back(struct esk_executor *to, struct esk_mail *mail) {
    (void)to, (void)mail;
    sem_post(&is_back);
}

static enum esk_err unpack(struct esk_archive_reader *reader, const struct esk_archive_frame *frame,
                           struct esk_error *) {
    size_t file = reader->file_count - 1;
    if (frame->kind == ESK_ARCHIVE_FILE) {
        assert_true(file < FILES && esk_slice_equal(frame->bytes, esk_slice_text(names[file])));
        assert_int_equal(frame->number, sizes[file]);
    } else if (frame->kind == ESK_ARCHIVE_DATA) {
        memcpy(unpacked[file] + frame->number, frame->bytes.data, frame->bytes.size);
    }
    return ESK_OK;
}

static void change(struct esk_platform *platform, struct esk_file **files, unsigned *seed) {
    int file = rand_r(seed) % FILES;
    uint64_t position = (uint64_t)rand_r(seed) % FILE_BYTES_MAX;
    struct esk_slice bytes = esk_slice(contents[1], (size_t)rand_r(seed) % ESKI_BLOCK_BYTES + 1);
    const struct esk_slice twice[] = {bytes, bytes};
    struct esk_error error;
    switch (rand_r(seed) % 8) {
    case 0:
        assert_int_equal(esk_file_truncate(files[file], position, &error), ESK_OK);
        break;
    case 1:
        (void)esk_file_allocate(files[file], position, bytes.size, &error);
        break;
    case 3:
        (void)esk_path_remove(platform, names[file], &error);
        break;
    case 4: /* Moves a whole folder, or moves another file into this one's place. */
        (void)(file == 0 ? esk_path_rename(platform, "groups", "aside", &error)
                         : esk_path_rename(platform, "moved", names[file], &error));
        break;
    case 2: /* Replaces the previously moved file. The files stay open. */
        (void)esk_path_rename(platform, names[file], "moved", &error);
        break;
    default:
        assert_int_equal(esk_file_write(files[file], twice, 2, position, &error), ESK_OK);
    }
}

static void back_up_among_changes(struct esk_backups *backups, unsigned seed) {
    static const struct esk_executor_ops ops = {.post = post_back};
    static struct esk_loop loop = {.executor = {&ops}};
    struct esk_platform *platform = esk_backups_platform(backups);
    struct esk_file *files[FILES];
    struct esk_archive_reader reader;
    struct esk_error error;
    eski_tree_remove("aside");
    assert_int_equal(esk_folder_make(platform, "groups", &error), ESK_OK);
    for (int i = 0; i < FILES; i++) {
        (void)unlink(names[i]);
        assert_int_equal(
            esk_file_open(platform, names[i], ESK_FILE_WRITE | ESK_FILE_CREATE, &files[i], &error),
            ESK_OK);
        assert_int_equal(
            esk_file_write(files[i], &(struct esk_slice){contents[i], sizes[i]}, 1, 0, &error),
            ESK_OK);
    }
    memset(unpacked, 0, sizeof(unpacked));
    esk_archive_reader_init(&reader);
    reader.visit = unpack;
    struct esk_backup *backup =
        esk_backup_create(backups, &(struct esk_backup_scope){0}, &loop, nullptr, nullptr);
    for (int changes = 0; !backup->is_whole; changes = 4) {
        esk_backup_read(backup);
        for (int i = 0; i < changes; i++) { /* Runs concurrently with the worker's read. */
            change(platform, files, &seed);
        }
        sem_wait(&is_back);
        assert_int_equal(backup->err, ESK_OK);
        assert_int_equal(esk_archive_feed(&reader, esk_buffer_slice(&backup->bytes), &error),
                         ESK_OK);
    }
    assert_int_equal(memcmp(unpacked, contents, sizeof(contents)), 0);
    esk_backup_destroy(backup);
    esk_archive_reader_fini(&reader);
    for (int i = 0; i < FILES; i++) {
        esk_file_close(files[i]);
    }
}

static void a_backup_has_the_files_as_of_its_first_read(void **) {
    char folder[] = "/tmp/backup-XXXXXX";
    struct esk_error error;
    struct esk_platform *real = esk_runtime_platform_create();
    assert_true(mkdtemp(folder) && chdir(folder) == 0);
    assert_int_equal(esk_folder_make(real, "journal", &error), ESK_OK);
    for (int i = 0; i < FILES; i++) {
        esk_random_bytes(real, contents[i], sizes[i]);
    }
    sem_init(&is_back, 0, 0);
    struct esk_backups *backups = esk_backups_create(real, nullptr, ".");
    for (unsigned seed = 1; seed <= 20; seed++) {
        back_up_among_changes(backups, seed);
    }
    esk_backups_destroy(backups);
    esk_runtime_platform_destroy(real);
    eski_tree_remove(folder);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backup_has_the_files_as_of_its_first_read)};
    return cmocka_run_group_tests_name("backup.backup", tests, nullptr, nullptr);
}
