/* SPDX-License-Identifier: Apache-2.0 */
/* Remembers and checks the data directory's mount point; see data_mount.h. A mount point is found
 * by its device, because systemd bind-mounts directories onto themselves in the service's view. */
#include "esker/data_mount.h"

#include "base/hash.h"
#include "base/memory.h"

#include <errno.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STATE_NAME "/esker-service"
#define FILE_BYTES_MAX 16384

/* Returns the file's path, which the caller frees, or nullptr outside the service. */
static char *find_service_file(void) {
    const char *list = getenv("STATE_DIRECTORY");
    for (const char *at = list; at != nullptr && *at != '\0'; at += strspn(at, ":")) {
        size_t size = strcspn(at, ":"), name_size = strlen(STATE_NAME);
        if (size >= name_size && memcmp(at + size - name_size, STATE_NAME, name_size) == 0) {
            return esk_text_format("%.*s/data-mount", (int)size, at);
        }
        at += size;
    }
    return nullptr;
}

/* Resolves no link, because the result must not depend on what is mounted. The caller frees it. */
static char *make_absolute(const char *path) {
    ESK_CLEANUP_FREE char *start = *path != '/' ? getcwd(nullptr, 0) : nullptr;
    ESK_CLEANUP_FREE char *whole = esk_text_format("%s/%s", start != nullptr ? start : "", path);
    char *result = esk_alloc_zeroed(strlen(whole) + 1, 1), *end = result, *rest = whole;
    for (const char *name; (name = strsep(&rest, "/")) != nullptr;) {
        if (*name != '\0' && strcmp(name, ".") != 0) {
            end = stpcpy(stpcpy(end, "/"), name);
        }
    }
    return result;
}

/* Returns the path of the user's file for this data directory, or nullptr without a home. */
static char *find_user_file(const char *data_folder) {
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    const bool has_state = state != nullptr && *state == '/';
    if (!has_state && (home == nullptr || *home != '/')) {
        return nullptr;
    }
    ESK_CLEANUP_FREE char *path = make_absolute(data_folder);
    return esk_text_format("%s%s/esker/data-mounts/%016" PRIx64, has_state ? state : home,
                           has_state ? "" : "/.local/state", esk_hash64(path, strlen(path)));
}

/* Returns the file's text, or "" if it cannot be read. The caller frees it. */
static char *load(struct esk_platform *platform, const char *file) {
    ESK_CLEANUP_FREE uint8_t *bytes = nullptr;
    size_t size = 0;
    (void)!esk_file_load(platform, file, FILE_BYTES_MAX, &bytes, &size, nullptr);
    return esk_text_format("%.*s", (int)size, size > 0 ? (const char *)bytes : "");
}

/* Returns whether both paths exist, on different devices. */
static bool are_apart(const char *one, const char *other) {
    struct stat first, second;
    return stat(one, &first) == 0 && stat(other, &second) == 0 && first.st_dev != second.st_dev;
}

static bool is_mount_point(const char *path) {
    ESK_CLEANUP_FREE char *parent = esk_folder_of(path);
    return are_apart(path, parent);
}

static bool is_within(const char *path, const char *top) {
    size_t size = strlen(top);
    return strncmp(path, top, size) == 0 && (path[size] == '\0' || path[size] == '/');
}

/* Without its file system, the folder may be missing, or be a link to nothing. */
static bool needs_mount(const char *data_folder, const char *mount, const char *last_folder) {
    ESK_CLEANUP_FREE char *real = realpath(data_folder, nullptr);
    return real != nullptr ? is_within(real, mount)
                           : is_within(data_folder, mount) ||
                                 (last_folder != nullptr && strcmp(data_folder, last_folder) == 0);
}

static bool has_data(const char *data_folder) {
    ESK_CLEANUP_FREE char *meta = esk_text_format("%s/esker.meta", data_folder);
    return access(meta, F_OK) == 0;
}

enum esk_err esk_data_mount_check(struct esk_platform *platform, const char *data_folder,
                                  struct esk_error *error) {
    ESK_CLEANUP_FREE char *file = find_service_file();
    const bool is_service = file != nullptr;
    if (!is_service && (has_data(data_folder) || (file = find_user_file(data_folder)) == nullptr)) {
        return ESK_OK;
    }
    ESK_CLEANUP_FREE char *text = load(platform, file);
    ESK_CLEANUP_FREE char *path = make_absolute(data_folder);
    char *rest = text;
    const char *mount = strsep(&rest, "\n"), *last_folder = strsep(&rest, "\n");
    if (*mount != '/' || is_mount_point(mount) ||
        !needs_mount(is_service ? data_folder : path, mount, last_folder)) {
        return ESK_OK;
    }
    return esk_fail(error, ESK_ERR_NOT_FOUND,
                    "the data directory was on a file system at %.150s, but none is mounted there; "
                    "mount it%s. To start without that file system and its records, run: %srm "
                    "%.200s",
                    mount, is_service ? ", and the service starts by itself" : "",
                    is_service ? "sudo " : "", file);
}

/* Returns the folder's mount point, which the caller frees, or nullptr on the root file system. */
static char *find_mount_point(const char *folder) {
    char *path = realpath(folder, nullptr);
    while (path != nullptr && !is_mount_point(path)) {
        char *parent = strcmp(path, "/") != 0 ? esk_folder_of(path) : nullptr;
        free(path);
        path = parent;
    }
    return path;
}

static enum esk_err store(struct esk_platform *platform, const char *file, const char *mount,
                          const char *data_folder, struct esk_error *error) {
    char *old = load(platform, file), *text = esk_text_format("%s\n%s\n", mount, data_folder);
    enum esk_err err = strcmp(old, text) != 0
                           ? esk_file_store(platform, file, esk_slice_text(text), error)
                           : ESK_OK;
    free(text);
    free(old);
    return err;
}

/* Returns whether the folder is in a directory for temporary files, on no volume of its own. */
static bool is_temporary(const char *data_folder, const char *mount) {
    const char *const tops[] = {getenv("TMPDIR"), "/tmp", "/var/tmp", "/dev/shm", "/run"};
    ESK_CLEANUP_FREE char *folder = realpath(data_folder, nullptr);
    for (size_t i = 0; folder != nullptr && i < countof(tops); i++) {
        ESK_CLEANUP_FREE char *top = tops[i] != nullptr ? realpath(tops[i], nullptr) : nullptr;
        if (top != nullptr && is_within(folder, top) && is_within(top, mount)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the file would be on another file system, although its folders may be missing. */
static bool outlasts(const char *file, const char *mount) {
    ESK_CLEANUP_FREE char *parent = esk_folder_of(file);
    return access(parent, F_OK) == 0 || strcmp(parent, "/") == 0 ? are_apart(parent, mount)
                                                                 : outlasts(parent, mount);
}

static void make_parents(const char *path) {
    ESK_CLEANUP_FREE char *parent = esk_folder_of(path);
    if (access(parent, F_OK) != 0 && strcmp(parent, "/") != 0) {
        make_parents(parent);
        (void)mkdir(parent, 0700); /* After a failure, storing the file fails too. */
    }
}

struct pruning {
    struct esk_platform *platform;
    const char *folder;
    const char *mount; /* Only the data directories of this mounted file system are examined. */
};

static enum esk_err forget_if_deleted(void *context, const char *name, bool) {
    const struct pruning *pruning = context;
    ESK_CLEANUP_FREE char *file = esk_text_format("%s/%s", pruning->folder, name);
    ESK_CLEANUP_FREE char *text = load(pruning->platform, file);
    char *rest = text;
    const char *mount = strsep(&rest, "\n"), *data_folder = strsep(&rest, "\n");
    /* Looking at another mount could block, as on a dead file server. */
    if (rest != nullptr && strcmp(mount, pruning->mount) == 0 && access(data_folder, F_OK) != 0 &&
        errno == ENOENT) {
        (void)unlink(file); /* A file that stays only takes space. */
    }
    return ESK_OK;
}

static void remember_for_user(struct esk_platform *platform, const char *data_folder,
                              const char *mount, const struct esk_log *log) {
    ESK_CLEANUP_FREE char *file = find_user_file(data_folder);
    if (file == nullptr) {
        return;
    }
    if (mount == nullptr || is_temporary(data_folder, mount) || !outlasts(file, mount)) {
        (void)unlink(file); /* There is one only if the data has been moved here. */
        return;
    }
    ESK_CLEANUP_FREE char *folder = esk_folder_of(file);
    ESK_CLEANUP_FREE char *path = make_absolute(data_folder);
    struct esk_error error;
    make_parents(file);
    /* Without this, each deleted data directory would leave a file for good. */
    (void)esk_folder_list(platform, folder, forget_if_deleted,
                          &(struct pruning){platform, folder, mount}, &error);
    /* A container's home is often read-only, and its runtime mounts the volume or fails. */
    if (store(platform, file, mount, path, &error) != ESK_OK) {
        ESK_LOG(log, ESK_LOG_DEBUG, "mount-not-remembered",
                "the broker cannot remember the data directory's mount point",
                esk_field_text("error", error.text));
    }
}

void esk_data_mount_remember(struct esk_platform *platform, const char *data_folder,
                             const struct esk_log *log) {
    ESK_CLEANUP_FREE char *file = find_service_file();
    ESK_CLEANUP_FREE char *mount = find_mount_point(data_folder);
    struct esk_error error;
    if (file == nullptr) {
        remember_for_user(platform, data_folder, mount, log);
    } else if (mount != nullptr && outlasts(file, mount) &&
               store(platform, file, mount, data_folder, &error) != ESK_OK) {
        ESK_LOG(log, ESK_LOG_WARN, "mount-not-remembered",
                "the service cannot remember the data directory's mount point, so it would start "
                "empty without that file system; correct the error, and restart the service",
                esk_field_text("error", error.text));
    }
}
