/* SPDX-License-Identifier: Apache-2.0 */
/* Implements folder and path operations with system calls. The functions keep no state. */
#include "base/memory.h"
#include "observe/progress.h"
#include "runtime/data_directory.h"
#include "runtime/runtime_private.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

static enum esk_err fail(const char *what, const char *path, int number, struct esk_error *error) {
    return esk_fail_errno(error, esk_err_from_errno(number), number, "%s %s", what, path);
}

enum esk_err eski_runtime_folder_make(struct esk_platform *, const char *path,
                                      struct esk_error *error) {
    if (esk_path_mkdir(path, 0750) == 0) {
        return ESK_OK;
    }
    int number = errno;
    struct stat status;
    if (number == EEXIST && esk_path_stat(path, &status) == 0 && S_ISDIR(status.st_mode)) {
        return ESK_OK;
    }
    /* The link's disk may still be mounted. The code stays, because no stored file is lost. */
    if (number == EEXIST && esk_path_stat(path, &status) != 0 && errno == ENOENT) {
        return esk_fail_errno(error, esk_err_from_errno(EEXIST), ENOENT,
                              "%s is a link to a missing folder", path);
    }
    return fail("make folder", path, number, error);
}

enum esk_err eski_sync_code(int number) {
    enum esk_err err = esk_err_from_errno(number);
    return err == ESK_ERR_LIMIT ? ESK_ERR_IO : err;
}

/* Opens the path and syncs it with `call`. Returns ESK_ERR_LIMIT only if the open failed, in which
 * case no sync has started. */
static enum esk_err sync_path(const char *what, const char *path, int flags, int call(int fd),
                              struct esk_error *error) {
    int fd = esk_path_open(path, O_RDONLY | O_CLOEXEC | flags, 0);
    if (fd < 0) {
        return fail(what, path, errno, error);
    }
    int failed;
    do {
        failed = call(fd);
    } while (failed && errno == EINTR);
    int number = errno;
    close(fd);
    if (failed && number == EINVAL) { /* squashfs, EROFS and autofs have no fsync. */
        return esk_fail(error, ESK_ERR_UNSUPPORTED, "%s %s: the file system cannot sync", what,
                        path);
    }
    return failed ? esk_fail_errno(error, eski_sync_code(number), number, "%s %s", what, path)
                  : ESK_OK;
}

enum esk_err eski_runtime_folder_sync(struct esk_platform *platform, const char *path,
                                      struct esk_error *error) {
    return eski_platform_skips_syncs(platform)
               ? ESK_OK
               : sync_path("sync folder", path, O_DIRECTORY, fsync, error);
}

enum esk_err eski_runtime_path_sync_all(struct esk_platform *platform, const char *path,
                                        struct esk_error *error) {
    return eski_platform_skips_syncs(platform)
               ? ESK_OK
               : sync_path("sync the file system of", path, 0, syncfs, error);
}

struct entry {
    char *name;
    bool is_folder;
};

struct entries {
    struct entry *items;
    size_t count;
    size_t capacity;
};

static int by_name(const void *a, const void *b) {
    return strcmp(((const struct entry *)a)->name, ((const struct entry *)b)->name);
}

static bool entry_is_folder(DIR *folder, const struct dirent *found) {
    if (found->d_type != DT_UNKNOWN) {
        return found->d_type == DT_DIR;
    }
    struct stat status;
    return fstatat(dirfd(folder), found->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
           S_ISDIR(status.st_mode);
}

static void add_entry(struct entries *entries, DIR *folder, const struct dirent *found) {
    if (strcmp(found->d_name, ".") == 0 || strcmp(found->d_name, "..") == 0) {
        return;
    }
    if (entries->count == entries->capacity) {
        entries->capacity = entries->capacity ? entries->capacity * 2 : 32;
        entries->items = esk_realloc(entries->items, entries->capacity * sizeof(struct entry));
    }
    entries->items[entries->count++] =
        (struct entry){esk_text_copy(found->d_name), entry_is_folder(folder, found)};
}

/* Reads all names in advance, so that the visitor may change the folder. */
static enum esk_err read_entries(const char *path, struct entries *entries,
                                 struct esk_error *error) {
    DIR *folder = esk_path_opendir(path);
    if (!folder) {
        return fail("list", path, errno, error);
    }
    errno = 0;
    for (struct dirent *found; (found = readdir(folder)); errno = 0) {
        add_entry(entries, folder, found);
    }
    int number = errno;
    closedir(folder);
    return number ? fail("list", path, number, error) : ESK_OK;
}

enum esk_err eski_runtime_folder_list(struct esk_platform *, const char *path,
                                      enum esk_err (*visit)(void *context, const char *name,
                                                            bool is_folder),
                                      void *context, struct esk_error *error) {
    struct entries entries = {0};
    enum esk_err err = read_entries(path, &entries, error);
    if (err == ESK_OK && entries.count > 0) {
        qsort(entries.items, entries.count, sizeof(struct entry), by_name);
    }
    for (size_t i = 0; i < entries.count; i++) {
        if (err == ESK_OK) {
            err = visit(context, entries.items[i].name, entries.items[i].is_folder);
        }
        free(entries.items[i].name);
    }
    free(entries.items);
    return err;
}

enum esk_err eski_runtime_path_rename(struct esk_platform *, const char *from, const char *to,
                                      struct esk_error *error) {
    const struct esk_path_at old = esk_path_at(from), new = esk_path_at(to);
    if (renameat(old.folder, old.name, new.folder, new.name) == 0) {
        esk_progress_count(0, 0);
        return ESK_OK;
    }
    int number = errno;
    return esk_fail_errno(error, esk_err_from_errno(number), number, "rename %s to %s", from, to);
}

enum esk_err eski_runtime_path_remove(struct esk_platform *, const char *path,
                                      struct esk_error *error) {
    if (esk_path_unlink(path) != 0) {
        return fail("remove", path, errno, error);
    }
    esk_progress_count(0, 0);
    return ESK_OK;
}

enum esk_err eski_runtime_path_space(struct esk_platform *, const char *path, uint64_t *free_bytes,
                                     uint64_t *total_bytes, struct esk_error *error) {
    struct statvfs status;
    int failed;
    do {
        failed = esk_path_statvfs(path, &status);
    } while (failed && errno == EINTR);
    if (failed) {
        return fail("space of", path, errno, error);
    }
    const uint64_t reserved =
        status.f_bfree > status.f_bavail ? status.f_bfree - status.f_bavail : 0;
    *total_bytes = status.f_blocks > reserved ? (status.f_blocks - reserved) * status.f_frsize : 0;
    *free_bytes =
        status.f_blocks > 0 ? (uint64_t)status.f_bavail * status.f_frsize : ESK_SPACE_UNKNOWN;
    return ESK_OK;
}
