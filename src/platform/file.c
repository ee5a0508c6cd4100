/* SPDX-License-Identifier: Apache-2.0 */
/* File functions that all platforms share, built on their operation tables: continuing short
 * writes, loading small files, and atomic replacement. The functions keep no state. */
#include "platform/file.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "platform/platform.h"

#include <stdlib.h>

#define SLICES_MAX 1024              /* IOV_MAX on Linux. */
#define SHRINK_STEP_BYTES (8u << 20) /* One step occupies a disk for at most 10 ms. */
#define SHRINK_PAUSE_NS 20000000u

enum esk_err esk_file_open(struct esk_platform *platform, const char *path, unsigned flags,
                           struct esk_file **file, struct esk_error *error) {
    ESK_ASSERT(flags & (ESK_FILE_READ | ESK_FILE_WRITE));
    ESKI_FIND_LAYER(platform, file_open);
    return platform->ops->file_open(platform, path, flags, file, error);
}

void esk_file_close(struct esk_file *file) {
    if (file) {
        ESKI_FIND_LAYER(file, close);
        file->ops->close(file);
    }
}

static enum esk_err read_blocks(struct esk_file *file, uint8_t *buffer, size_t size,
                                uint64_t position, size_t *got, struct esk_error *error) {
    uint64_t file_size = 0;
    enum esk_err err = esk_file_size(file, &file_size, error);
    uint64_t end = ESK_MIN(position + size, file_size);
    *got = 0;
    while (err == ESK_OK && position < end) {
        size_t part = ESK_MIN(end - position, ESK_FILE_ALIGNMENT - position % ESK_FILE_ALIGNMENT);
        size_t part_got = 0;
        err = file->ops->read(file, buffer + *got, part, position, 0, &part_got, error);
        if (err == ESK_ERR_IO) {
            memset(buffer + *got, 0xff, part);
            part_got = part;
            err = ESK_OK;
        }
        *got += part_got;
        position = part_got == part ? position + part : end;
    }
    return err;
}

enum esk_err esk_file_read(struct esk_file *file, void *buffer, size_t size, uint64_t position,
                           unsigned flags, size_t *got, struct esk_error *error) {
    ESKI_FIND_LAYER(file, read);
    enum esk_err err = file->ops->read(file, buffer, size, position,
                                       flags & ~(unsigned)ESK_READ_FILL_UNREADABLE, got, error);
    return err == ESK_ERR_IO && (flags & ESK_READ_FILL_UNREADABLE)
               ? read_blocks(file, buffer, size, position, got, error)
               : err;
}

bool esk_file_is_unreadable_at(struct esk_file *file, uint64_t position, struct esk_error *cause) {
    uint8_t byte;
    size_t got;
    return esk_file_read(file, &byte, 1, position, 0, &got, nullptr) == ESK_ERR_IO &&
           esk_file_read(file, &byte, 1, position, 0, &got, cause) == ESK_ERR_IO;
}

enum esk_err esk_file_read_exactly(struct esk_file *file, void *buffer, size_t size,
                                   uint64_t position, struct esk_error *error) {
    size_t got = 0;
    enum esk_err err = esk_file_read(file, buffer, size, position, 0, &got, error);
    if (err == ESK_OK && got < size) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "the file ends early: %zu of %zu bytes at position %llu", got, size,
                        (unsigned long long)position);
    }
    return err;
}

/* Makes one write call for the slices, skipping the first `skip` bytes of the first slice. */
static enum esk_err write_from(struct esk_file *file, const struct esk_slice *slices, size_t count,
                               size_t skip, uint64_t position, size_t *written,
                               struct esk_error *error) {
    if (skip == 0) {
        return esk_file_write_some(file, slices, count, position, written, error);
    }
    /* A partly written slice is rare, so its remainder is written in a separate call. */
    struct esk_slice rest = {slices->data + skip, slices->size - skip};
    return esk_file_write_some(file, &rest, 1, position, written, error);
}

enum esk_err esk_file_write(struct esk_file *file, const struct esk_slice *slices, size_t count,
                            uint64_t position, struct esk_error *error) {
    ESK_ASSERT(count <= SLICES_MAX);
    size_t first = 0;
    size_t skip = 0;
    for (;;) {
        while (first < count && slices[first].size == skip) {
            first++;
            skip = 0;
        }
        if (first == count) {
            return ESK_OK;
        }
        size_t written = 0;
        enum esk_err err =
            write_from(file, slices + first, count - first, skip, position, &written, error);
        if (err != ESK_OK) {
            return err;
        }
        ESK_ASSERT(written > 0);
        position += written;
        while (written > 0) {
            ESK_ASSERT(first < count);
            size_t left = slices[first].size - skip;
            size_t taken = ESK_MIN(written, left);
            skip += taken;
            written -= taken;
            if (skip == slices[first].size) {
                first++;
                skip = 0;
            }
        }
    }
}

bool esk_file_write_begin(struct esk_file *file, struct esk_write *write) {
    write->file = file;
    ESKI_FIND_LAYER(file, write_begin);
    return file->ops->write_begin && file->ops->write_begin(file, write);
}

enum esk_err esk_file_write_back(struct esk_file *file, uint64_t position, uint64_t size,
                                 uint64_t lag, struct esk_error *error) {
    ESK_ASSERT(lag <= position);
    ESKI_FIND_LAYER(file, write_back);
    return file->ops->write_back ? file->ops->write_back(file, position, size, lag, error) : ESK_OK;
}

enum esk_err esk_file_sync(struct esk_file *file, struct esk_error *error) {
    ESKI_FIND_LAYER(file, sync);
    return file->ops->sync(file, error);
}

enum esk_err esk_file_truncate(struct esk_file *file, uint64_t size, struct esk_error *error) {
    ESKI_FIND_LAYER(file, truncate);
    return file->ops->truncate(file, size, error);
}

enum esk_err esk_file_shrink(struct esk_platform *platform, struct esk_file *file, uint64_t from,
                             uint64_t to, const atomic_bool *stop, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && from > to &&
           (stop == nullptr || !atomic_load_explicit(stop, memory_order_relaxed))) {
        from = from - to > SHRINK_STEP_BYTES ? from - SHRINK_STEP_BYTES : to;
        err = esk_file_truncate(file, from, error);
        if (from > to) {
            esk_pause(platform, SHRINK_PAUSE_NS);
        }
    }
    return err;
}

enum esk_err esk_file_allocate(struct esk_file *file, uint64_t position, uint64_t size,
                               struct esk_error *error) {
    ESKI_FIND_LAYER(file, allocate);
    return file->ops->allocate(file, position, size, error);
}

enum esk_err esk_file_size(struct esk_file *file, uint64_t *size, struct esk_error *error) {
    ESKI_FIND_LAYER(file, size);
    return file->ops->size(file, size, error);
}

enum esk_err esk_file_drop_cache(struct esk_file *file, struct esk_error *error) {
    ESKI_FIND_LAYER(file, drop_cache);
    return file->ops->drop_cache(file, error);
}

enum esk_err esk_file_lock(struct esk_file *file, struct esk_error *error) {
    ESKI_FIND_LAYER(file, lock);
    return file->ops->lock(file, error);
}

int esk_file_descriptor(const struct esk_file *file) {
    ESKI_FIND_LAYER(file, descriptor);
    return file->ops->descriptor(file);
}

enum esk_err esk_file_write_some(struct esk_file *file, const struct esk_slice *slices,
                                 size_t count, uint64_t position, size_t *written,
                                 struct esk_error *error) {
    ESKI_FIND_LAYER(file, write);
    return file->ops->write(file, slices, count, position, written, error);
}

static void close_local(struct esk_file **file) {
    esk_file_close(*file);
}

enum esk_err esk_file_load(struct esk_platform *platform, const char *path, size_t limit_bytes,
                           uint8_t **bytes, size_t *size, struct esk_error *error) {
    ESK_CLEANUP(close_local) struct esk_file *file = nullptr;
    uint64_t file_size = 0;
    enum esk_err err = esk_file_open(platform, path, ESK_FILE_READ, &file, error);
    if (err != ESK_OK || (err = esk_file_size(file, &file_size, error)) != ESK_OK) {
        return err;
    }
    if (file_size > limit_bytes) {
        return esk_fail(error, ESK_ERR_TOO_LARGE, "%s: %llu bytes, more than the %zu allowed", path,
                        (unsigned long long)file_size, limit_bytes);
    }
    uint8_t *memory = esk_alloc_uninitialized((size_t)file_size);
    err = esk_file_read_exactly(file, memory, (size_t)file_size, 0, error);
    if (err != ESK_OK) {
        free(memory);
        esk_wrap(error, "%s", path);
        return err;
    }
    *bytes = memory;
    *size = (size_t)file_size;
    return ESK_OK;
}

static size_t without_slashes(const char *path, size_t size) {
    while (size > 1 && path[size - 1] == '/') {
        size--;
    }
    return size;
}

char *esk_folder_of(const char *path) {
    size_t size = without_slashes(path, strlen(path));
    while (size > 0 && path[size - 1] != '/') {
        size--;
    }
    return size == 0 ? esk_text_copy(".")
                     : esk_text_format("%.*s", (int)without_slashes(path, size), path);
}

static enum esk_err write_temporary(struct esk_platform *platform, const char *temporary,
                                    const struct esk_replacement *replacement,
                                    struct esk_file **file, struct esk_error *error) {
    unsigned flags = ESK_FILE_WRITE | ESK_FILE_CREATE | replacement->flags;
    enum esk_err err = esk_file_open(platform, temporary, flags, file, error);
    if (err != ESK_OK) {
        return err;
    }
    err = esk_file_truncate(*file, 0, error);
    if (err == ESK_OK) {
        err = esk_file_write(*file, replacement->slices, replacement->count, 0, error);
    }
    if (err != ESK_OK) {
        esk_file_close(*file);
    }
    return err;
}

static bool try_recover(struct esk_replacement *replacement, unsigned *tries, enum esk_err *err,
                        struct esk_error *error) {
    return *err != ESK_OK && replacement->recover &&
           replacement->recover(replacement, tries, err, error);
}

enum esk_err esk_file_replace(struct esk_platform *platform, struct esk_replacement *replacement,
                              struct esk_error *error) {
    char *temporary = esk_text_format("%s" ESK_FILE_TEMP_SUFFIX, replacement->path);
    struct esk_file *file = nullptr;
    unsigned tries = 0;
    enum esk_err err;
    bool is_written;
    do {
        err = write_temporary(platform, temporary, replacement, &file, error);
        is_written = err == ESK_OK;
    } while (try_recover(replacement, &tries, &err, error));
    if (is_written) {
        err = replacement->sync ? replacement->sync(file, temporary, error)
                                : esk_file_sync(file, error);
        esk_file_close(file);
    }
    if (err == ESK_OK) {
        tries = 0;
        do {
            err = esk_path_rename(platform, temporary, replacement->path, error);
        } while (try_recover(replacement, &tries, &err, error));
    }
    if (err != ESK_OK) {
        /* If the removal fails, the next replacement overwrites the file. */
        (void)esk_path_remove(platform, temporary, nullptr);
    }
    free(temporary);
    return err;
}

static enum esk_err store(struct esk_platform *platform, const char *path, struct esk_slice bytes,
                          unsigned flags, struct esk_error *error) {
    struct esk_replacement replacement = {
        .path = path, .slices = &bytes, .count = 1, .flags = flags};
    enum esk_err err = esk_file_replace(platform, &replacement, error);
    if (err == ESK_OK) {
        char *folder = esk_folder_of(path);
        err = esk_folder_sync(platform, folder, error);
        free(folder);
    }
    return err;
}

enum esk_err esk_file_store(struct esk_platform *platform, const char *path, struct esk_slice bytes,
                            struct esk_error *error) {
    return store(platform, path, bytes, 0, error);
}

enum esk_err esk_file_store_private(struct esk_platform *platform, const char *path,
                                    struct esk_slice bytes, struct esk_error *error) {
    char *temporary = esk_text_format("%s" ESK_FILE_TEMP_SUFFIX, path);
    /* Remove any leftover temporary file, which other users might be able to read. */
    enum esk_err err = esk_path_remove(platform, temporary, error);
    free(temporary);
    return err == ESK_OK || err == ESK_ERR_NOT_FOUND
               ? store(platform, path, bytes, ESK_FILE_EXCLUSIVE | ESK_FILE_PRIVATE, error)
               : err;
}

enum esk_err esk_folder_make(struct esk_platform *platform, const char *path,
                             struct esk_error *error) {
    ESKI_FIND_LAYER(platform, folder_make);
    return platform->ops->folder_make(platform, path, error);
}

enum esk_err esk_folder_sync(struct esk_platform *platform, const char *path,
                             struct esk_error *error) {
    ESKI_FIND_LAYER(platform, folder_sync);
    return platform->ops->folder_sync(platform, path, error);
}

enum esk_err esk_folder_sync_own_name(struct esk_platform *platform, const char *path,
                                      struct esk_error *error) {
    char *parent = esk_folder_of(path);
    enum esk_err err = esk_folder_sync(platform, parent, error);
    free(parent);
    return err == ESK_ERR_PERMISSION || err == ESK_ERR_UNSUPPORTED ? ESK_OK : err;
}

enum esk_err esk_folder_list(struct esk_platform *platform, const char *path,
                             enum esk_err (*visit)(void *context, const char *name, bool is_folder),
                             void *context, struct esk_error *error) {
    ESKI_FIND_LAYER(platform, folder_list);
    return platform->ops->folder_list(platform, path, visit, context, error);
}

enum esk_err esk_path_rename(struct esk_platform *platform, const char *from, const char *to,
                             struct esk_error *error) {
    ESKI_FIND_LAYER(platform, path_rename);
    return platform->ops->path_rename(platform, from, to, error);
}

enum esk_err esk_path_remove(struct esk_platform *platform, const char *path,
                             struct esk_error *error) {
    ESKI_FIND_LAYER(platform, path_remove);
    return platform->ops->path_remove(platform, path, error);
}

enum esk_err esk_path_space(struct esk_platform *platform, const char *path, uint64_t *free_bytes,
                            uint64_t *total_bytes, struct esk_error *error) {
    ESKI_FIND_LAYER(platform, path_space);
    return platform->ops->path_space(platform, path, free_bytes, total_bytes, error);
}

enum esk_err esk_path_sync_all(struct esk_platform *platform, const char *path,
                               struct esk_error *error) {
    ESKI_FIND_LAYER(platform, path_sync_all);
    return platform->ops->path_sync_all(platform, path, error);
}
