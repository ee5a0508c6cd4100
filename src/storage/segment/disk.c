/* SPDX-License-Identifier: Apache-2.0 */
/* The paths of a Raft group's files, and the disk operations that segments, indexes and snapshots
 * share. Keeps no state. A failed sync is reported as ESK_ERR_IO, whatever its cause. */
#include "storage/segment/segment_private.h"
#include "storage/space/disk_full.h"
#include "storage/space/leftovers.h"

#include "base/assert.h"
#include "base/mutation.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

static const char *folder_suffix(const struct esk_storage *storage) {
    return storage->is_incoming ? ".incoming" : "";
}

char *eski_raft_group_path(const struct esk_storage *storage, uint64_t group_id) {
    return esk_text_format("%s/%016" PRIx64 "%s", storage->folder, group_id,
                           folder_suffix(storage));
}

char *eski_file_path(const struct esk_storage *storage, uint64_t group_id, uint64_t number,
                     const char *suffix) {
    return esk_text_format("%s/%016" PRIx64 "%s/%020" PRIu64 "%s", storage->folder, group_id,
                           folder_suffix(storage), number, suffix);
}

char *eski_segment_path(const struct esk_storage *storage, uint64_t group_id, uint64_t base_offset,
                        uint32_t revision) {
    char suffix[32] = ESKI_SEGMENT_SUFFIX;
    if (revision > 0) {
        snprintf(suffix, sizeof(suffix), ".%08" PRIx32 ESKI_SEGMENT_SUFFIX, revision);
    }
    return eski_file_path(storage, group_id, base_offset, suffix);
}

bool eski_name_parse(const char *name, unsigned base, const char *suffix, uint64_t *number) {
    size_t digits = base == 16 ? 16 : 20;
    const char *allowed = base == 16 ? "0123456789abcdef" : "0123456789";
    if (strspn(name, allowed) != digits || strcmp(name + digits, suffix) != 0) {
        return false;
    }
    char text[24];
    memcpy(text, name, digits);
    text[digits] = '\0';
    errno = 0;
    *number = strtoull(text, nullptr, (int)base);
    return errno == 0;
}

bool eski_rewritten_name_parse(const char *name, uint64_t *base_offset, uint32_t *revision) {
    size_t digits = strspn(name, "0123456789");
    if (digits != 20 || name[20] != '.' || strspn(name + 21, "0123456789abcdef") != 8 ||
        strcmp(name + 29, ESKI_SEGMENT_SUFFIX) != 0) {
        return false;
    }
    char text[24];
    memcpy(text, name, 20);
    text[20] = '\0';
    if (!eski_name_parse(text, 10, "", base_offset)) {
        return false;
    }
    *revision = (uint32_t)strtoul(name + 21, nullptr, 16);
    return *revision > 0;
}

struct numbers {
    uint64_t *numbers;
    size_t count;
    size_t capacity;
    unsigned base;
    const char *suffix;
    bool folders;
    enum esk_err (*other)(void *context, const char *name);
    void *context;
};

static enum esk_err visit_number(void *context, const char *name, bool is_folder) {
    struct numbers *numbers = context;
    uint64_t number;
    if (is_folder != numbers->folders ||
        !eski_name_parse(name, numbers->base, numbers->suffix, &number)) {
        return numbers->other ? numbers->other(numbers->context, name) : ESK_OK;
    }
    if (numbers->count == numbers->capacity) {
        numbers->capacity = numbers->capacity ? numbers->capacity * 2 : 16;
        numbers->numbers =
            esk_realloc(numbers->numbers, numbers->capacity * sizeof(*numbers->numbers));
    }
    /* The names are sorted and have a fixed width, so the numbers ascend. */
    ESK_ASSERT(numbers->count == 0 || numbers->numbers[numbers->count - 1] < number);
    numbers->numbers[numbers->count++] = number;
    return ESK_OK;
}

enum esk_err eski_folder_numbers(struct esk_platform *platform, const char *folder, unsigned base,
                                 const char *suffix, bool folders, uint64_t **numbers,
                                 size_t *count,
                                 enum esk_err (*other)(void *context, const char *name),
                                 void *context, struct esk_error *error) {
    struct numbers found = {
        .base = base, .suffix = suffix, .folders = folders, .other = other, .context = context};
    enum esk_err err = esk_folder_list(platform, folder, visit_number, &found, error);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND) {
        free(found.numbers);
        return err;
    }
    *numbers = found.numbers;
    *count = found.count;
    return ESK_OK;
}

static enum esk_err sync_result(enum esk_err err, const char *path, struct esk_error *error) {
    if (err == ESK_OK) {
        return ESK_OK;
    }
    esk_wrap(error, "sync %s", path);
    if (err == ESK_ERR_LIMIT) { /* The sync never began, so a retry is safe. */
        return err;
    }
    if (error) {
        error->code = ESK_ERR_IO;
    }
    return ESK_ERR_IO;
}

enum esk_err eski_file_sync(struct esk_file *file, const char *path, struct esk_error *error) {
    return sync_result(esk_file_sync(file, error), path, error);
}

enum esk_err eski_file_write_back(struct esk_file *file, const char *path, uint64_t position,
                                  uint64_t size, uint64_t lag, struct esk_error *error) {
    return sync_result(esk_file_write_back(file, position, size, lag, error), path, error);
}

enum esk_err eski_storage_folder_sync(struct esk_platform *platform, const char *path,
                                      struct esk_error *error) {
    if (ESK_MUTATED(NO_FOLDER_SYNC)) {
        return ESK_OK;
    }
    return sync_result(esk_folder_sync(platform, path, error), path, error);
}

enum esk_err eski_raft_group_folder_make(const struct esk_storage *storage, uint64_t group_id,
                                         struct esk_error *error) {
    char *path = eski_raft_group_path(storage, group_id);
    enum esk_err err = esk_folder_make(storage->platform, path, error);
    if (err == ESK_OK) {
        eski_pool_folder_made(storage->pool);
    }
    free(path);
    return err;
}

struct group_replacement {
    struct esk_replacement file;
    const struct esk_storage *storage;
    uint64_t group_id;
    bool has_folder;
};

static bool make_folder_or_room(struct esk_replacement *file, unsigned *tries, enum esk_err *err,
                                struct esk_error *error) {
    struct group_replacement *replacement = ESK_CONTAINER(file, struct group_replacement, file);
    if (*err == ESK_ERR_NOT_FOUND && !replacement->has_folder) {
        *err = eski_raft_group_folder_make(replacement->storage, replacement->group_id, error);
        replacement->has_folder = *err == ESK_OK;
    }
    return *err == ESK_OK || esk_storage_retry_no_space(replacement->storage, tries, err, error);
}

static enum esk_err sync_replacement(struct esk_file *file, const char *path,
                                     struct esk_error *error) {
    return ESK_MUTATED(CHECKPOINT_UNSYNCED_SNAPSHOT) ? ESK_OK : eski_file_sync(file, path, error);
}

enum esk_err eski_file_replace(const struct esk_storage *storage, uint64_t group_id,
                               const char *path, const struct esk_slice *slices, size_t count,
                               struct esk_error *error) {
    struct group_replacement replacement = {
        .file = {path, slices, count, .recover = make_folder_or_room, .sync = sync_replacement},
        .storage = storage,
        .group_id = group_id,
    };
    enum esk_err err = esk_file_replace(storage->platform, &replacement.file, error);
    if (err != ESK_OK) {
        esk_wrap(error, "write %s", path);
    }
    return err;
}

enum esk_err eski_storage_path_remove(struct esk_platform *platform, const char *path,
                                      struct esk_error *error) {
    enum esk_err err = esk_path_remove(platform, path, error);
    return err == ESK_ERR_NOT_FOUND ? ESK_OK : eski_removal_result(err, error);
}
