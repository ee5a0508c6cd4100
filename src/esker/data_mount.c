/* SPDX-License-Identifier: Apache-2.0 */
/* Remembers and checks the data directory's mount point; see data_mount.h. A mount point is found
 * by its device, because systemd bind-mounts directories onto themselves in the service's view. */
#include "esker/data_mount.h"

#include "base/memory.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define STATE_NAME "/esker-service"
#define FILE_BYTES_MAX 16384

/* Returns the file's path, which the caller frees, or nullptr outside the service. */
static char *find_file(void) {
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

enum esk_err esk_data_mount_check(struct esk_platform *platform, const char *data_folder,
                                  struct esk_error *error) {
    char *file = find_file();
    if (file == nullptr) {
        return ESK_OK;
    }
    char *text = load(platform, file), *rest = text;
    const char *mount = strsep(&rest, "\n"), *last_folder = strsep(&rest, "\n");
    enum esk_err err = ESK_OK;
    if (*mount == '/' && !is_mount_point(mount) && needs_mount(data_folder, mount, last_folder)) {
        err = esk_fail(error, ESK_ERR_NOT_FOUND,
                       "the data directory was on a file system at %.150s, but none is mounted "
                       "there; mount it, and the service starts by itself. To start without that "
                       "file system and its records, run: sudo rm %.150s",
                       mount, file);
    }
    free(text);
    free(file);
    return err;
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

void esk_data_mount_remember(struct esk_platform *platform, const char *data_folder,
                             const struct esk_log *log) {
    char *file = find_file();
    if (file == nullptr) {
        return;
    }
    char *state = esk_folder_of(file), *mount = find_mount_point(data_folder);
    struct esk_error error;
    if (mount != nullptr && are_apart(mount, state) &&
        store(platform, file, mount, data_folder, &error) != ESK_OK) {
        ESK_LOG(log, ESK_LOG_WARN, "mount-not-remembered",
                "the service cannot remember the data directory's mount point, so it would start "
                "empty without that file system; correct the error, and restart the service",
                esk_field_text("error", error.text));
    }
    free(mount);
    free(state);
    free(file);
}
