/* SPDX-License-Identifier: Apache-2.0 */
/* A wrapper platform that forwards every call, and lets the image preserve old data before a call
 * changes a file. */
#include "backup/watch_private.h"

#include "base/list.h"

#include <stdlib.h>

struct watched_file {
    struct esk_file file;
    struct esk_backups *backups;
};

static struct watched_file *watched(const struct esk_file *file) {
    return (struct watched_file *)(uintptr_t)file;
}

static struct esk_backups *backups_of(struct esk_platform *platform) {
    return ESK_CONTAINER(platform, struct esk_backups, platform);
}

/* --- Wrappers for calls that change a file's contents or size --- */

/* Copies aside the old contents of the bytes [from, to) if a backup is running. The caller holds
 * the backup service's lock. */
static void preserve(struct esk_file *file, uint64_t from, uint64_t to) {
    struct eski_image *image = atomic_load(&watched(file)->backups->image);
    if (image) {
        eski_image_preserve(image, esk_file_descriptor(file), from, to);
    }
}

static enum esk_err file_write(struct esk_file *file, const struct esk_slice *slices, size_t count,
                               uint64_t position, size_t *written, struct esk_error *error) {
    struct esk_backups *backups = watched(file)->backups;
    if (atomic_load(&backups->image)) {
        uint64_t end = position;
        for (size_t i = 0; i < count; i++) {
            end += slices[i].size;
        }
        pthread_rwlock_rdlock(&backups->lock);
        preserve(file, position, end);
        pthread_rwlock_unlock(&backups->lock);
    }
    return esk_file_write_some(file->inner, slices, count, position, written, error);
}

/* Declines asynchronous writes during a backup, because preserving old data can block and must run
 * on a worker. */
static bool file_write_begin(struct esk_file *file, struct esk_write *write) {
    return !atomic_load(&watched(file)->backups->image) && esk_file_write_begin(file->inner, write);
}

static enum esk_err file_truncate(struct esk_file *file, uint64_t size, struct esk_error *error) {
    pthread_rwlock_rdlock(&watched(file)->backups->lock);
    preserve(file, size, UINT64_MAX);
    enum esk_err err = esk_file_truncate(file->inner, size, error);
    pthread_rwlock_unlock(&watched(file)->backups->lock);
    return err;
}

static enum esk_err file_allocate(struct esk_file *file, uint64_t position, uint64_t size,
                                  struct esk_error *error) {
    pthread_rwlock_rdlock(&watched(file)->backups->lock);
    preserve(file, 0, 0); /* Records only the size. */
    enum esk_err err = esk_file_allocate(file->inner, position, size, error);
    pthread_rwlock_unlock(&watched(file)->backups->lock);
    return err;
}

static void file_close(struct esk_file *file) {
    esk_file_close(file->inner);
    free(watched(file));
}

/* An operation that is left out is forwarded unseen, which would corrupt a backup if it changed a
 * file. */
static_assert(sizeof(struct esk_file_ops) == 12 * sizeof(void *) &&
                  sizeof(struct esk_platform_ops) == 15 * sizeof(void *),
              "wrap the new operation here if it changes files, and then update the count");

static const struct esk_file_ops file_ops = {
    .write = file_write,
    .write_begin = file_write_begin,
    .truncate = file_truncate,
    .allocate = file_allocate,
    .close = file_close,
};

/* --- Wrappers for calls that create, rename or remove a file or folder --- */

/* Lets a running backup keep what `path` names. The caller holds the backup service's lock. */
static void keep(struct esk_backups *backups, const char *path) {
    struct eski_image *image = atomic_load(&backups->image);
    if (image) {
        eski_image_keep(image, path);
    }
}

static enum esk_err file_open(struct esk_platform *platform, const char *path, unsigned flags,
                              struct esk_file **file, struct esk_error *error) {
    struct esk_backups *backups = backups_of(platform);
    struct esk_file *inner;
    if (flags & ESK_FILE_CREATE) {
        pthread_rwlock_rdlock(&backups->lock);
    }
    enum esk_err err = esk_file_open(platform->inner, path, flags, &inner, error);
    if (flags & ESK_FILE_CREATE) {
        pthread_rwlock_unlock(&backups->lock);
    }
    if (err == ESK_OK) {
        struct watched_file *made = esk_alloc(sizeof(*made));
        *made = (struct watched_file){{&file_ops, inner}, backups};
        *file = &made->file;
    }
    return err;
}

static enum esk_err folder_make(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    struct esk_backups *backups = backups_of(platform);
    pthread_rwlock_rdlock(&backups->lock);
    enum esk_err err = esk_folder_make(platform->inner, path, error);
    pthread_rwlock_unlock(&backups->lock);
    return err;
}

static enum esk_err path_rename(struct esk_platform *platform, const char *from, const char *to,
                                struct esk_error *error) {
    struct esk_backups *backups = backups_of(platform);
    pthread_rwlock_rdlock(&backups->lock);
    keep(backups, from);
    keep(backups, to);
    enum esk_err err = esk_path_rename(platform->inner, from, to, error);
    pthread_rwlock_unlock(&backups->lock);
    return err;
}

static enum esk_err path_remove(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    struct esk_backups *backups = backups_of(platform);
    pthread_rwlock_rdlock(&backups->lock);
    keep(backups, path);
    enum esk_err err = esk_path_remove(platform->inner, path, error);
    pthread_rwlock_unlock(&backups->lock);
    return err;
}

const struct esk_platform_ops eski_watch_ops = {
    .file_open = file_open,
    .folder_make = folder_make,
    .path_rename = path_rename,
    .path_remove = path_remove,
};
