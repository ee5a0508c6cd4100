/* SPDX-License-Identifier: Apache-2.0 */
/* Moves files that cannot be opened to <data-dir>/lost. They are never deleted, because the error
 * may be temporary and the file may hold the last copy of a record. */
#include "storage/repair/unopenable.h"

#include "storage/segment/segment_private.h"

#include <stdlib.h>

enum esk_err eski_io_error_as_damage(const struct esk_storage *storage, enum esk_err err,
                                     struct esk_error *error) {
    if (err != ESK_ERR_IO || storage->keeps_io_errors) {
        return err;
    }
    if (error != nullptr) {
        error->code = ESK_ERR_CORRUPT;
    }
    return ESK_ERR_CORRUPT;
}

static enum esk_err move_to_lost(const struct esk_storage *storage, const char *data,
                                 const char *label, const char *path, struct esk_error *error) {
    struct esk_platform *platform = storage->platform;
    char *lost = esk_text_format("%s/lost", data);
    char *folder = esk_text_format("%s/%s-%" PRId64, lost, label, esk_wall_ms(platform));
    char *target = esk_text_format("%s%s", folder, strrchr(path, '/'));
    enum esk_err err = esk_folder_make(platform, lost, error);
    err = err == ESK_OK ? esk_folder_make(platform, folder, error) : err;
    err = eski_io_error_as_damage(storage, err, error);
    err = err == ESK_OK ? eski_storage_folder_sync(platform, data, error) : err;
    err = err == ESK_OK ? eski_storage_folder_sync(platform, lost, error) : err;
    if (err == ESK_OK) {
        err =
            eski_io_error_as_damage(storage, esk_path_rename(platform, path, target, error), error);
    }
    if (err == ESK_OK) {
        err = eski_storage_folder_sync(platform, folder, error);
    } else { /* Leave no empty folder behind for each attempt. */
        (void)esk_path_remove(platform, folder, nullptr);
    }
    free(target);
    free(folder);
    free(lost);
    return err;
}

bool eski_is_unopenable(const struct esk_storage *storage, const char *path,
                        struct esk_error *cause) {
    struct esk_file *file = nullptr;
    /* A directory can be opened for reading, but not for writing. */
    enum esk_err err =
        esk_file_open(storage->platform, path, ESK_FILE_READ | ESK_FILE_WRITE, &file, cause);
    esk_file_close(file);
    return err == ESK_ERR_IO;
}

static bool has_unreadable_start(struct esk_platform *platform, const char *path,
                                 struct esk_error *cause) {
    struct esk_file *file = nullptr;
    bool is_unreadable = esk_file_open(platform, path, ESK_FILE_READ, &file, nullptr) == ESK_OK &&
                         esk_file_is_unreadable_at(file, 0, cause);
    esk_file_close(file);
    return is_unreadable;
}

static enum esk_err set_aside(const struct esk_storage *storage, const char *data,
                              const char *label, const char *path, const struct esk_error *cause,
                              struct esk_error *error) {
    enum esk_err err = move_to_lost(storage, data, label, path, error);
    if (err == ESK_OK) {
        ESK_LOG(storage->log, ESK_LOG_ERROR, "file-set-aside",
                "a file cannot be opened or read, and is moved to lost/",
                esk_field_text("detail", cause->text));
    }
    return err;
}

enum esk_err eski_unopenable_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                       const char *path, struct esk_error *error) {
    ESK_CLEANUP_FREE char *data = esk_folder_of(storage->folder);
    ESK_CLEANUP_FREE char *label = esk_text_format("%016" PRIx64, group_id);
    struct esk_error cause;
    return eski_is_unopenable(storage, path, &cause)
               ? set_aside(storage, data, label, path, &cause, error)
               : ESK_OK;
}

enum esk_err esk_unopenable_file_set_aside(struct esk_platform *platform, const struct esk_log *log,
                                           const char *data_folder, const char *label,
                                           const char *path, bool *was_moved,
                                           struct esk_error *error) {
    const struct esk_storage storage = {.platform = platform, .log = log, .keeps_io_errors = true};
    struct esk_error cause;
    *was_moved =
        eski_is_unopenable(&storage, path, &cause) || has_unreadable_start(platform, path, &cause);
    return *was_moved ? set_aside(&storage, data_folder, label, path, &cause, error) : ESK_OK;
}

static enum esk_err set_numbered_aside(const struct esk_storage *storage, uint64_t group_id,
                                       uint64_t number, const char *suffix,
                                       struct esk_error *error) {
    ESK_CLEANUP_FREE char *path = eski_file_path(storage, group_id, number, suffix);
    return eski_unopenable_set_aside(storage, group_id, path, error);
}

enum esk_err eski_unopenable_index_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                             uint64_t base_offset, struct esk_error *error) {
    return set_numbered_aside(storage, group_id, base_offset, ESKI_INDEX_SUFFIX, error);
}

enum esk_err esk_unopenable_snapshot_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                               uint64_t index, struct esk_error *error) {
    return set_numbered_aside(storage, group_id, index, ESKI_SNAPSHOT_SUFFIX, error);
}
