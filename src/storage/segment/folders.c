/* SPDX-License-Identifier: Apache-2.0 */
/* Lists and removes the files in a Raft group's folder. A removal can always be repeated after a
 * crash or an error. */
#include "storage/repair/unopenable.h"
#include "storage/segment/segment_private.h"
#include "storage/space/leftovers.h"
#include "storage/space/pool.h"

#include <stdlib.h>

/* The context for removing files while listing a folder. */
struct sweep {
    const struct esk_storage *storage;
    const char *folder;
    struct esk_error *error;
};

static enum esk_err remove_named(const struct sweep *sweep, const char *name) {
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%s", sweep->folder, name);
    return eski_storage_path_remove(sweep->storage->platform, path, sweep->error);
}

static bool is_temporary(const char *name) {
    size_t length = strlen(name);
    size_t suffix = sizeof(ESK_FILE_TEMP_SUFFIX) - 1;
    return length >= suffix && strcmp(name + length - suffix, ESK_FILE_TEMP_SUFFIX) == 0;
}

static enum esk_err sweep_any(void *context, const char *name, bool) {
    return remove_named(context, name);
}

/* --- Listing and removing segment files --- */

struct listing {
    struct sweep sweep;
    bool sweeps;
    struct esk_segment_file *files;
    size_t count;
    size_t capacity;
};

static enum esk_err visit_file(void *context, const char *name, bool is_folder) {
    struct listing *listing = context;
    struct esk_segment_file file = {0};
    if (is_folder) {
        return ESK_OK;
    }
    if (is_temporary(name)) {
        if (listing->sweeps) {
            (void)remove_named(&listing->sweep, name); /* The next start tries again. */
        }
        return ESK_OK;
    }
    file.lone_index = eski_name_parse(name, 10, ESKI_INDEX_SUFFIX, &file.base_offset);
    if (!file.lone_index && !eski_name_parse(name, 10, ESKI_SEGMENT_SUFFIX, &file.base_offset) &&
        !eski_rewritten_name_parse(name, &file.base_offset, &file.revision)) {
        return ESK_OK;
    }
    if (listing->count == listing->capacity) {
        listing->capacity = listing->capacity == 0 ? 16 : listing->capacity * 2;
        listing->files = esk_realloc(listing->files, listing->capacity * sizeof(file));
    }
    listing->files[listing->count++] = file;
    return ESK_OK;
}

/* Orders by base offset, then by revision, with the index file after its segment files. */
static int compare_files(const void *a, const void *b) {
    const struct esk_segment_file *left = a;
    const struct esk_segment_file *right = b;
    if (left->base_offset != right->base_offset) {
        return left->base_offset < right->base_offset ? -1 : 1;
    }
    if (left->lone_index != right->lone_index) {
        return left->lone_index ? 1 : -1;
    }
    return left->revision < right->revision ? -1 : left->revision > right->revision;
}

static enum esk_err list_segments(const struct esk_storage *storage, uint64_t group_id, bool sweeps,
                                  struct esk_segment_file **files, size_t *count,
                                  struct esk_error *error) {
    char *folder = eski_raft_group_path(storage, group_id);
    struct listing listing = {.sweep = {storage, folder, error}, .sweeps = sweeps};
    enum esk_err err = esk_folder_list(storage->platform, folder, visit_file, &listing, error);
    free(folder);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND) {
        free(listing.files);
        return err;
    }
    size_t kept = 0;
    if (listing.count > 0) {
        qsort(listing.files, listing.count, sizeof(*listing.files), compare_files);
    }
    for (size_t i = 0; i < listing.count; i++) {
        const struct esk_segment_file *file = &listing.files[i];
        bool alone = kept == 0 || listing.files[kept - 1].base_offset != file->base_offset;
        if (!file->lone_index || alone) {
            listing.files[kept++] = *file;
        }
        listing.files[kept - 1].has_index = file->lone_index;
    }
    *files = listing.files;
    *count = kept;
    return ESK_OK;
}

enum esk_err esk_segment_list(const struct esk_storage *storage, uint64_t group_id,
                              struct esk_segment_file **files, size_t *count,
                              struct esk_error *error) {
    return list_segments(storage, group_id, false, files, count, error);
}

enum esk_err esk_segment_sweep_and_list(const struct esk_storage *storage, uint64_t group_id,
                                        struct esk_segment_file **files, size_t *count,
                                        struct esk_error *error) {
    return list_segments(storage, group_id, true, files, count, error);
}

enum esk_err esk_segment_remove_revision(const struct esk_storage *storage, uint64_t group_id,
                                         uint64_t base_offset, uint32_t revision,
                                         struct esk_error *error) {
    char *path = eski_segment_path(storage, group_id, base_offset, revision);
    enum esk_err err = esk_pool_give(storage->pool, path, group_id, base_offset, revision, error);
    if (err == ESK_ERR_CONFLICT && eski_is_unopenable(storage, path, nullptr)) {
        err = eski_unopenable_set_aside(storage, group_id, path, error);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "remove %s", path);
        esk_leftovers_add_group(esk_pool_leftovers(storage->pool), group_id);
    }
    free(path);
    return err;
}

enum esk_err esk_segment_remove(const struct esk_storage *storage, uint64_t group_id,
                                uint64_t base_offset, uint32_t revision, struct esk_error *error) {
    char *index = eski_file_path(storage, group_id, base_offset, ESKI_INDEX_SUFFIX);
    /* Remove the index first, so that an interrupted removal is recognizable by the missing
     * index. */
    enum esk_err err = eski_storage_path_remove(storage->platform, index, error);
    if (err == ESK_OK) {
        err = esk_segment_remove_revision(storage, group_id, base_offset, revision, error);
    } else {
        esk_wrap(error, "remove %s", index);
        esk_leftovers_add_group(esk_pool_leftovers(storage->pool), group_id);
    }
    free(index);
    return err;
}

/* --- Removing, listing and setting aside the folders of Raft groups --- */

enum esk_err esk_raft_group_files_remove(const struct esk_storage *storage, uint64_t group_id,
                                         struct esk_error *error) {
    char *folder = eski_raft_group_path(storage, group_id);
    struct esk_segment_file *files = nullptr;
    size_t count = 0;
    struct sweep sweep = {storage, folder, error};
    enum esk_err err = esk_segment_list(storage, group_id, &files, &count, error);
    for (size_t i = 0; err == ESK_OK && i < count; i++) {
        char *path = eski_segment_path(storage, group_id, files[i].base_offset, files[i].revision);
        err = esk_pool_discard(storage->pool, path, group_id, files[i].base_offset,
                               files[i].revision, error);
        free(path);
    }
    if (err == ESK_OK) {
        err = esk_folder_list(storage->platform, folder, sweep_any, &sweep, error);
        err = err == ESK_ERR_NOT_FOUND ? ESK_OK : err;
    }
    if (err == ESK_OK) {
        err = eski_storage_path_remove(storage->platform, folder, error);
    }
    if (err != ESK_OK) { /* Nothing was synced so far, so no error is fatal. */
        err = eski_leftovers_move_in(esk_pool_leftovers(storage->pool), folder, error);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "remove %s", folder);
    } else { /* Sync even if the folder was missing, since a crash may have preceded the sync. */
        esk_pool_erase_group(storage->pool, group_id);
        err = eski_storage_folder_sync(storage->platform, storage->folder, error);
    }
    free(files);
    free(folder);
    return err;
}

struct report {
    void (*foreign)(void *context, const char *name);
    void *context;
};

static enum esk_err report_foreign(void *context, const char *name) {
    const struct report *report = context;
    if (report->foreign) {
        report->foreign(report->context, name);
    }
    return ESK_OK;
}

enum esk_err esk_raft_group_files_list(const struct esk_storage *storage, uint64_t **ids,
                                       size_t *count,
                                       void (*foreign)(void *context, const char *name),
                                       void *context, struct esk_error *error) {
    struct report report = {foreign, context};
    return eski_folder_numbers(storage->platform, storage->folder, 16, "", true, ids, count,
                               report_foreign, &report, error);
}

enum esk_err esk_raft_group_files_set_aside(const struct esk_storage *storage, uint64_t group_id,
                                            struct esk_error *error) {
    struct esk_platform *platform = storage->platform;
    char *folder = eski_raft_group_path(storage, group_id);
    char *data = esk_folder_of(storage->folder);
    char *lost = esk_text_format("%s/lost", data);
    /* The timestamp keeps the name unique if a folder is copied back by hand and set aside
     * again. */
    char *target =
        esk_text_format("%s/%016" PRIx64 "-%" PRId64, lost, group_id, esk_wall_ms(platform));
    enum esk_err err = esk_folder_make(platform, lost, error);
    if (err == ESK_OK) {
        err = eski_storage_folder_sync(platform, data, error);
    }
    if (err == ESK_OK) {
        err = esk_path_rename(platform, folder, target, error);
    }
    if (err == ESK_OK) {
        err = eski_storage_folder_sync(platform, lost, error);
    }
    if (err == ESK_OK) {
        err = eski_storage_folder_sync(platform, storage->folder, error);
    }
    if (err != ESK_OK) {
        esk_wrap(error, "set %s aside", folder);
    }
    free(target);
    free(lost);
    free(data);
    free(folder);
    return err;
}
