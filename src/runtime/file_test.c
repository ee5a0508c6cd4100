/* SPDX-License-Identifier: Apache-2.0 */
/* Tests files on the real file system of the temporary folder. */
#include "platform/file.h"

#include "base/memory.h"
#include "runtime/platform.h"

#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cmocka.h>

static struct esk_platform *platform;
static char folder[64];
static char path_memory[4][128];

static const char *path(const char *name) {
    static unsigned next;
    char *memory = path_memory[next++ % 4];
    snprintf(memory, sizeof(path_memory[0]), "%s/%s", folder, name);
    return memory;
}

static int set_up(void **) {
    platform = esk_runtime_platform_create();
    strcpy(folder, "/tmp/esker-file-test-XXXXXX");
    return mkdtemp(folder) ? 0 : -1;
}

static enum esk_err remove_entry(void *, const char *name, bool) {
    return esk_path_remove(platform, path(name), nullptr);
}

static int tear_down(void **) {
    int failed = esk_folder_list(platform, folder, remove_entry, nullptr, nullptr) ||
                 esk_path_remove(platform, folder, nullptr);
    esk_runtime_platform_destroy(platform);
    return failed;
}

static struct esk_file *open_file(const char *name, unsigned flags) {
    struct esk_file *file = nullptr;
    struct esk_error error = {0};
    if (esk_file_open(platform, path(name), flags, &file, &error) != ESK_OK) {
        fail_msg("%s", error.text);
    }
    return file;
}

static void write_text(struct esk_file *file, const char *text, uint64_t position) {
    struct esk_slice slice = esk_slice_text(text);
    assert_int_equal(esk_file_write(file, &slice, 1, position, nullptr), ESK_OK);
}

static void what_was_written_reads_back(void **) {
    struct esk_file *file = open_file("a", ESK_FILE_READ | ESK_FILE_WRITE | ESK_FILE_CREATE);
    struct esk_slice slices[300];
    for (size_t i = 0; i < 300; i++) {
        slices[i] = esk_slice(&"0123456789"[i % 10], i % 10 == 3 ? 0 : 1);
    }
    assert_int_equal(esk_file_write(file, slices, 300, 5, nullptr), ESK_OK);
    assert_int_equal(esk_file_sync(file, nullptr), ESK_OK);
    uint64_t size = 0;
    assert_int_equal(esk_file_size(file, &size, nullptr), ESK_OK);
    assert_int_equal(size, 275);
    char got[300];
    size_t count = 0;
    assert_int_equal(esk_file_read(file, got, sizeof(got), 0, 0, &count, nullptr), ESK_OK);
    assert_int_equal(count, 275);
    assert_memory_equal(got,
                        "\0\0\0\0\0"
                        "012456789012",
                        17);
    assert_memory_equal(got + 266, "012456789", 9);
    assert_int_equal(esk_file_read(file, got, sizeof(got), 275, 0, &count, nullptr), ESK_OK);
    assert_int_equal(count, 0);
    assert_int_equal(esk_file_truncate(file, 7, nullptr), ESK_OK);
    assert_int_equal(esk_file_allocate(file, 0, 100, nullptr), ESK_OK);
    assert_int_equal(esk_file_size(file, &size, nullptr), ESK_OK);
    assert_int_equal(size, 100);
    esk_file_close(file);
}

static void direct_durable_writes_and_reads_to_the_end(void **) {
    struct esk_file *file = nullptr;
    enum esk_err err = esk_file_open(platform, path("d"),
                                     ESK_FILE_READ | ESK_FILE_WRITE | ESK_FILE_CREATE |
                                         ESK_FILE_DIRECT | ESK_FILE_DSYNC,
                                     &file, nullptr);
    if (err == ESK_ERR_UNSUPPORTED) {
        skip(); /* This file system lacks O_DIRECT, so the journal would use buffered writes. */
    }
    assert_int_equal(err, ESK_OK);
    uint8_t *block = aligned_alloc(4096, 8192);
    memset(block, 'x', 8192);
    struct esk_slice slice = {block, 8192};
    assert_int_equal(esk_file_write(file, &slice, 1, 0, nullptr), ESK_OK);
    assert_int_equal(esk_file_truncate(file, 5000, nullptr), ESK_OK);
    size_t got = 0;
    assert_int_equal(esk_file_read(file, block, 8192, 0, 0, &got, nullptr), ESK_OK);
    assert_int_equal(got, 5000);
    /* An unaligned write must fail with a code that lets the caller fall back to buffered I/O. */
    struct esk_error error = {0};
    slice = (struct esk_slice){block + 1, 512};
    err = esk_file_write(file, &slice, 1, 4096, &error);
    assert_true(err == ESK_ERR_UNSUPPORTED || err == ESK_OK);
    free(block);
    esk_file_close(file);
}

static void a_nowait_read_gives_cached_bytes_or_says_again(void **) {
    struct esk_file *file = open_file("n", ESK_FILE_READ | ESK_FILE_WRITE | ESK_FILE_CREATE);
    write_text(file, "cached", 0);
    char got[16];
    size_t count = 0;
    enum esk_err err = esk_file_read(file, got, 16, 0, ESK_READ_NOWAIT, &count, nullptr);
    if (err == ESK_OK) {
        assert_int_equal(count, 6);
        assert_memory_equal(got, "cached", 6);
        assert_int_equal(esk_file_sync(file, nullptr), ESK_OK);
        assert_int_equal(esk_file_drop_cache(file, nullptr), ESK_OK);
        err = esk_file_read(file, got, 16, 0, ESK_READ_NOWAIT, &count, nullptr);
    }
    /* Dropped pages may stay cached, and some file systems do not support NOWAIT reads. */
    assert_true(err == ESK_OK || err == ESK_ERR_AGAIN);
    assert_int_equal(esk_file_read(file, got, 16, 0, 0, &count, nullptr), ESK_OK);
    assert_memory_equal(got, "cached", 6);
    esk_file_close(file);
}

static void a_file_over_its_size_limit_is_no_space(void **) {
    signal(SIGXFSZ, SIG_IGN);
    struct rlimit before;
    getrlimit(RLIMIT_FSIZE, &before);
    struct rlimit small = {4096, before.rlim_max};
    struct esk_file *file = open_file("big", ESK_FILE_WRITE | ESK_FILE_CREATE);
    setrlimit(RLIMIT_FSIZE, &small);
    uint8_t *bytes = esk_alloc_zeroed(1, 8192);
    struct esk_slice slice = {bytes, 8192};
    struct esk_error error = {0};
    enum esk_err err = esk_file_write(file, &slice, 1, 0, &error);
    struct esk_error store_error = {0};
    enum esk_err stored = esk_file_store(platform, path("store"), slice, &store_error);
    setrlimit(RLIMIT_FSIZE, &before);
    assert_int_equal(err, ESK_ERR_NO_SPACE);
    assert_non_null(strstr(error.text, "big at position 4096: File too large"));
    uint64_t size = 0;
    assert_int_equal(esk_file_size(file, &size, nullptr), ESK_OK);
    assert_int_equal(size, 4096); /* The bytes of the short write remain. */
    assert_int_equal(stored, ESK_ERR_NO_SPACE);
    assert_int_equal(access(path("store"), F_OK), -1);
    assert_int_equal(access(path("store.new"), F_OK), -1);
    free(bytes);
    esk_file_close(file);
}

static void errors_name_the_path_and_the_kind(void **) {
    struct esk_file *file = nullptr;
    struct esk_error error = {0};
    assert_int_equal(esk_file_open(platform, path("none"), ESK_FILE_READ, &file, &error),
                     ESK_ERR_NOT_FOUND);
    assert_non_null(strstr(error.text, path("none")));
    esk_file_close(open_file("there", ESK_FILE_WRITE | ESK_FILE_CREATE));
    unsigned exclusive = ESK_FILE_WRITE | ESK_FILE_CREATE | ESK_FILE_EXCLUSIVE;
    assert_int_equal(esk_file_open(platform, path("there"), exclusive, &file, &error),
                     ESK_ERR_CONFLICT);
    assert_int_equal(esk_folder_make(platform, path("there"), &error), ESK_ERR_CONFLICT);
    assert_int_equal(esk_folder_make(platform, path("none/deeper"), &error), ESK_ERR_NOT_FOUND);
}

static void a_second_lock_is_a_conflict_until_the_first_closes(void **) {
    struct esk_file *first = open_file("lock", ESK_FILE_WRITE | ESK_FILE_CREATE);
    struct esk_file *second = open_file("lock", ESK_FILE_WRITE);
    struct esk_error error = {0};
    assert_int_equal(esk_file_lock(first, nullptr), ESK_OK);
    assert_int_equal(esk_file_lock(second, &error), ESK_ERR_CONFLICT);
    assert_non_null(strstr(error.text, "in use by another process"));
    esk_file_close(first);
    assert_int_equal(esk_file_lock(second, nullptr), ESK_OK);
    esk_file_close(second);
}

static void a_store_replaces_the_whole_file(void **) {
    uint8_t *bytes = nullptr;
    size_t size = 0;
    assert_int_equal(esk_file_store(platform, path("s"), esk_slice_text("long text"), nullptr), 0);
    assert_int_equal(esk_file_store(platform, path("s"), esk_slice_text("short"), nullptr), 0);
    assert_int_equal(access(path("s.new"), F_OK), -1);
    assert_int_equal(esk_file_load(platform, path("s"), 5, &bytes, &size, nullptr), ESK_OK);
    assert_int_equal(size, 5);
    assert_memory_equal(bytes, "short", 5);
    free(bytes);
    struct esk_error error = {0};
    assert_int_equal(esk_file_load(platform, path("s"), 4, &bytes, &size, &error),
                     ESK_ERR_TOO_LARGE);
}

static char listed[64];
static enum esk_err note_entry(void *, const char *name, bool is_folder) {
    strcat(listed, name);
    strcat(listed, is_folder ? "/ " : " ");
    return strcmp(name, "c") == 0 ? ESK_ERR_CORRUPT : ESK_OK;
}

static void folders_are_closed_to_others(void **) {
    struct stat status;
    mode_t before = umask(0);
    assert_int_equal(esk_folder_make(platform, path("closed"), nullptr), ESK_OK);
    umask(before);
    assert_int_equal(stat(path("closed"), &status), 0);
    assert_int_equal(status.st_mode & 0777, 0750);
}

static void folders_list_sorted_and_stop_at_an_error(void **) {
    listed[0] = '\0';
    assert_int_equal(esk_folder_make(platform, path("list"), nullptr), ESK_OK);
    assert_int_equal(esk_folder_make(platform, path("list"), nullptr), ESK_OK);
    const char *names[] = {"list/d", "list/c", "list/a"};
    for (size_t i = 0; i < 3; i++) {
        esk_file_close(open_file(names[i], ESK_FILE_WRITE | ESK_FILE_CREATE));
    }
    assert_int_equal(esk_folder_make(platform, path("list/b"), nullptr), ESK_OK);
    assert_int_equal(esk_folder_list(platform, path("list"), note_entry, nullptr, nullptr),
                     ESK_ERR_CORRUPT);
    assert_string_equal(listed, "a b/ c ");
    assert_int_equal(esk_path_rename(platform, path("list/c"), path("list/e"), nullptr), ESK_OK);
    assert_int_equal(esk_folder_sync(platform, path("list"), nullptr), ESK_OK);
    assert_int_equal(esk_path_remove(platform, path("list/c"), nullptr), ESK_ERR_NOT_FOUND);
    const char *left[] = {"list/a", "list/b", "list/d", "list/e", "list"};
    for (size_t i = 0; i < 5; i++) {
        assert_int_equal(esk_path_remove(platform, path(left[i]), nullptr), ESK_OK);
    }
    uint64_t free_bytes = 0;
    uint64_t total_bytes = 0;
    assert_int_equal(esk_path_space(platform, folder, &free_bytes, &total_bytes, nullptr), ESK_OK);
    assert_true(free_bytes > 0 && free_bytes <= total_bytes);
}

/* Overrides the C library's sync_file_range, to fail as it does on a full disk or a failed
 * device. */
static int range_errno;
static unsigned range_flags; /* Only calls with these flags fail. */

int sync_file_range(int fd, off_t from, off_t to, unsigned flags) {
    if (range_errno && flags == range_flags) {
        errno = range_errno;
        return -1;
    }
    return (int)syscall(SYS_sync_file_range, fd, from, to, flags);
}

/* Overrides the C library's pwritev, so that the next poor_writes calls fail for lack of memory. */
static unsigned poor_writes;

ssize_t pwritev(int fd, const struct iovec *slices, int count, off_t position) {
    if (poor_writes > 0) {
        poor_writes--;
        errno = ENOMEM;
        return -1;
    }
    return syscall(SYS_pwritev, fd, slices, count, position, 0);
}

static void a_write_that_lacks_memory_is_made_again(void **) {
    struct esk_file *file = open_file("poor", ESK_FILE_READ | ESK_FILE_WRITE | ESK_FILE_CREATE);
    poor_writes = 3;
    write_text(file, "written in the end", 0);
    assert_int_equal(poor_writes, 0);
    char text[18];
    assert_int_equal(esk_file_read_exactly(file, text, sizeof(text), 0, nullptr), ESK_OK);
    assert_memory_equal(text, "written in the end", sizeof(text));
    esk_file_close(file);
}

static void a_failed_write_back_is_reported(void **) {
    struct esk_file *file = open_file("back", ESK_FILE_WRITE | ESK_FILE_CREATE);
    write_text(file, "some bytes", 0);
    assert_int_equal(esk_file_write_back(file, 4096, 4096, 4096, nullptr), ESK_OK);
    const struct {
        int number;
        enum esk_err err;
    } cases[] = {{ENOSPC, ESK_ERR_NO_SPACE}, {EIO, ESK_ERR_IO}, {EINVAL, ESK_OK}, {ENOMEM, ESK_OK}};
    for (size_t i = 0; i < countof(cases); i++) {
        range_errno = cases[i].number;
        range_flags = SYNC_FILE_RANGE_WRITE;
        assert_int_equal(esk_file_write_back(file, 4096, 4096, 0, nullptr), cases[i].err);
        range_flags = SYNC_FILE_RANGE_WAIT_BEFORE;
        assert_int_equal(esk_file_write_back(file, 4096, 4096, 0, nullptr), ESK_OK);
        assert_int_equal(esk_file_write_back(file, 4096, 4096, 4096, nullptr), cases[i].err);
    }
    range_errno = 0;
    esk_file_close(file);
}

static void lack_of_descriptors_is_a_limit_error(void **) {
    struct rlimit before;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    struct rlimit none = {0, before.rlim_max};
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &none), 0);
    struct esk_file *file = nullptr;
    struct esk_error error = {0};
    enum esk_err opened =
        esk_file_open(platform, path("more"), ESK_FILE_WRITE | ESK_FILE_CREATE, &file, &error);
    enum esk_err synced = esk_folder_sync(platform, folder, nullptr);
    enum esk_err listed_none = esk_folder_list(platform, folder, note_entry, nullptr, nullptr);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    assert_int_equal(opened, ESK_ERR_LIMIT);
    assert_non_null(strstr(error.text, "/more: Too many open files"));
    assert_int_equal(synced, ESK_ERR_LIMIT);
    assert_int_equal(listed_none, ESK_ERR_LIMIT);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_written_reads_back),
        cmocka_unit_test(direct_durable_writes_and_reads_to_the_end),
        cmocka_unit_test(a_nowait_read_gives_cached_bytes_or_says_again),
        cmocka_unit_test(a_file_over_its_size_limit_is_no_space),
        cmocka_unit_test(errors_name_the_path_and_the_kind),
        cmocka_unit_test(a_write_that_lacks_memory_is_made_again),
        cmocka_unit_test(a_failed_write_back_is_reported),
        cmocka_unit_test(lack_of_descriptors_is_a_limit_error),
        cmocka_unit_test(a_second_lock_is_a_conflict_until_the_first_closes),
        cmocka_unit_test(a_store_replaces_the_whole_file),
        cmocka_unit_test(folders_are_closed_to_others),
        cmocka_unit_test(folders_list_sorted_and_stop_at_an_error),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
