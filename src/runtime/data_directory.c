/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves paths from the held data directory; see data_directory.h. Callers build their paths from
 * the text of --data-dir, so a comparison of the first bytes finds them. The state is global, like
 * the working directory. */
#include "runtime/data_directory.h"

#include "base/assert.h"
#include "base/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>

static struct {
    char *path;          /* nullptr if no directory is held. */
    size_t prefix_bytes; /* The size of `path` without its final slashes. */
    int fd;
    char first_place[PATH_MAX]; /* The result of find_place when the directory was opened. */
} held;

/* Gets the kernel's present name for the held directory, or "" without /proc. */
static void find_place(char place[PATH_MAX]) {
    char link[40];
    snprintf(link, sizeof link, "/proc/self/fd/%d", held.fd);
    ssize_t size = readlink(link, place, PATH_MAX - 1);
    place[size > 0 ? size : 0] = '\0';
}

enum esk_err esk_data_directory_hold(const char *path, struct esk_error *error) {
    ESK_ASSERT(held.path == nullptr);
    held.fd = open(path, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (held.fd < 0) {
        return esk_fail_errno(error, esk_err_from_errno(errno), errno, "open %s", path);
    }
    held.path = esk_text_copy(path);
    held.prefix_bytes = strlen(path);
    while (held.prefix_bytes > 0 && path[held.prefix_bytes - 1] == '/') {
        held.prefix_bytes--;
    }
    find_place(held.first_place);
    return ESK_OK;
}

/* --- Noticing that the path names another directory --- */

static bool is_same(const struct stat *one, const struct stat *other) {
    return one->st_dev == other->st_dev && one->st_ino == other->st_ino;
}

static char *describe_place(const struct stat *own) {
    char place[PATH_MAX];
    struct stat there;
    find_place(place);
    if (own->st_nlink == 0) {
        return esk_text_copy("were deleted with its directory");
    }
    if (stat(place, &there) == 0 && is_same(own, &there)) {
        return esk_text_format("are in %.200s", place);
    }
    if (*place != '\0' && strcmp(place, held.first_place) == 0) {
        return esk_text_format("are in %.150s beneath a new mount; to reach them, unmount it or "
                               "bind-mount a directory above it elsewhere",
                               place);
    }
    return esk_text_format("are in the directory with inode %llu on device %u:%u, which is no "
                           "longer mounted there",
                           (unsigned long long)own->st_ino, major(own->st_dev), minor(own->st_dev));
}

enum esk_err esk_data_directory_check(struct esk_error *error) {
    struct stat own, named;
    if (held.path == nullptr || stat(held.path, &named) != 0 || !S_ISDIR(named.st_mode) ||
        fstat(held.fd, &own) != 0 || is_same(&own, &named)) {
        return ESK_OK;
    }
    char *place = describe_place(&own);
    esk_error_set(
        error, ESK_ERR_CONFLICT,
        "--data-dir %.120s now names another directory, which this broker has not touched. "
        "The records that it has written since its start %s",
        held.path, place);
    free(place);
    return ESK_ERR_CONFLICT;
}

/* --- Operations on paths --- */

struct esk_path_at esk_path_at(const char *path) {
    if (held.path == nullptr || *path == '\0' || strncmp(path, held.path, held.prefix_bytes) != 0 ||
        (path[held.prefix_bytes] != '/' && path[held.prefix_bytes] != '\0')) {
        return (struct esk_path_at){AT_FDCWD, path};
    }
    const char *name = path + held.prefix_bytes;
    name += strspn(name, "/");
    return (struct esk_path_at){held.fd, *name != '\0' ? name : "."};
}

int esk_path_open(const char *path, int flags, mode_t mode) {
    const struct esk_path_at at = esk_path_at(path);
    return openat(at.folder, at.name, flags, mode);
}

DIR *esk_path_opendir(const char *path) {
    int fd = esk_path_open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
    DIR *folder = fd >= 0 ? fdopendir(fd) : nullptr;
    if (fd >= 0 && folder == nullptr) {
        int number = errno;
        close(fd);
        errno = number;
    }
    return folder;
}

int esk_path_stat(const char *path, struct stat *status) {
    const struct esk_path_at at = esk_path_at(path);
    return fstatat(at.folder, at.name, status, 0);
}

int esk_path_statvfs(const char *path, struct statvfs *status) {
    const struct esk_path_at at = esk_path_at(path);
    if (at.folder == AT_FDCWD) {
        return statvfs(path, status);
    }
    int fd = openat(at.folder, at.name, O_PATH | O_CLOEXEC);
    if (fd < 0 && (errno == EMFILE || errno == ENFILE)) { /* The free space must stay known. */
        char link[PATH_MAX];
        snprintf(link, sizeof link, "/proc/self/fd/%d/%s", at.folder, at.name);
        return statvfs(link, status) == 0 ? 0 : fstatvfs(at.folder, status);
    }
    if (fd < 0) {
        return -1;
    }
    int failed = fstatvfs(fd, status), number = errno;
    close(fd);
    errno = number;
    return failed;
}

int esk_path_mkdir(const char *path, mode_t mode) {
    const struct esk_path_at at = esk_path_at(path);
    return mkdirat(at.folder, at.name, mode);
}

int esk_path_unlink(const char *path) {
    const struct esk_path_at at = esk_path_at(path);
    int failed = unlinkat(at.folder, at.name, 0);
    return failed && errno == EISDIR ? unlinkat(at.folder, at.name, AT_REMOVEDIR) : failed;
}
