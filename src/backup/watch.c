/* SPDX-License-Identifier: Apache-2.0 */
/* A wrapper platform that forwards every call, and lets the image preserve old data before a call
 * changes a file. */
#include "backup/watch_private.h"

#include "base/list.h"

#include <stdlib.h>

struct watched_file {
    struct esk_file file;
    struct esk_file *inner;
    struct esk_backups *backups;
};

static struct watched_file *watched(const struct esk_file *file) {
    return (struct watched_file *)(uintptr_t)file;
}

static struct esk_backups *backups_of(struct esk_platform *platform) {
    return ESK_CONTAINER(platform, struct esk_backups, platform);
}

static int file_descriptor(const struct esk_file *file) {
    return watched(file)->inner->ops->descriptor(watched(file)->inner);
}

/* --- Wrappers for calls that change a file's contents or size --- */

/* Copies aside the old contents of the bytes [from, to) if a backup is running. The caller holds
 * the backup service's lock. */
static void preserve(struct esk_file *file, uint64_t from, uint64_t to) {
    struct eski_image *image = atomic_load(&watched(file)->backups->image);
    if (image) {
        eski_image_preserve(image, file_descriptor(file), from, to);
    }
}

static enum esk_err file_write(struct esk_file *file, const struct esk_slice *slices, size_t count,
                               uint64_t position, size_t *written, struct esk_error *error) {
    struct esk_backups *backups = watched(file)->backups;
    struct esk_file *inner = watched(file)->inner;
    if (atomic_load(&backups->image)) {
        uint64_t end = position;
        for (size_t i = 0; i < count; i++) {
            end += slices[i].size;
        }
        pthread_rwlock_rdlock(&backups->lock);
        preserve(file, position, end);
        pthread_rwlock_unlock(&backups->lock);
    }
    return inner->ops->write(inner, slices, count, position, written, error);
}

/* Declines asynchronous writes during a backup, because preserving old data can block and must run
 * on a worker. */
static bool file_write_begin(struct esk_file *file, struct esk_write *write) {
    return !atomic_load(&watched(file)->backups->image) &&
           esk_file_write_begin(watched(file)->inner, write);
}

static enum esk_err file_truncate(struct esk_file *file, uint64_t size, struct esk_error *error) {
    pthread_rwlock_rdlock(&watched(file)->backups->lock);
    preserve(file, size, UINT64_MAX);
    enum esk_err err = esk_file_truncate(watched(file)->inner, size, error);
    pthread_rwlock_unlock(&watched(file)->backups->lock);
    return err;
}

static enum esk_err file_allocate(struct esk_file *file, uint64_t position, uint64_t size,
                                  struct esk_error *error) {
    pthread_rwlock_rdlock(&watched(file)->backups->lock);
    preserve(file, 0, 0); /* Records only the size. */
    enum esk_err err = esk_file_allocate(watched(file)->inner, position, size, error);
    pthread_rwlock_unlock(&watched(file)->backups->lock);
    return err;
}

/* --- Wrappers for file calls that change no contents --- */

static enum esk_err file_read(struct esk_file *file, void *buffer, size_t size, uint64_t position,
                              unsigned flags, size_t *got, struct esk_error *error) {
    return esk_file_read(watched(file)->inner, buffer, size, position, flags, got, error);
}

static enum esk_err file_write_back(struct esk_file *file, uint64_t position, uint64_t size,
                                    uint64_t lag, struct esk_error *error) {
    return esk_file_write_back(watched(file)->inner, position, size, lag, error);
}

static enum esk_err file_size(struct esk_file *file, uint64_t *size, struct esk_error *error) {
    return esk_file_size(watched(file)->inner, size, error);
}

static enum esk_err file_sync(struct esk_file *file, struct esk_error *error) {
    return esk_file_sync(watched(file)->inner, error);
}

static enum esk_err file_drop_cache(struct esk_file *file, struct esk_error *error) {
    return esk_file_drop_cache(watched(file)->inner, error);
}

static enum esk_err file_lock(struct esk_file *file, struct esk_error *error) {
    return esk_file_lock(watched(file)->inner, error);
}

static void file_close(struct esk_file *file) {
    esk_file_close(watched(file)->inner);
    free(watched(file));
}

/* This table and the platform's table use positional initializers, so that a new operation fails to
 * compile until it is wrapped. */
static const struct esk_file_ops file_ops = {
    file_read,     file_write, file_write_begin, file_write_back, file_sync,  file_truncate,
    file_allocate, file_size,  file_drop_cache,  file_lock,       file_close, file_descriptor,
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
    enum esk_err err = esk_file_open(backups->inner, path, flags, &inner, error);
    if (flags & ESK_FILE_CREATE) {
        pthread_rwlock_unlock(&backups->lock);
    }
    if (err == ESK_OK) {
        struct watched_file *made = esk_alloc(sizeof(*made));
        *made = (struct watched_file){{&file_ops}, inner, backups};
        *file = &made->file;
    }
    return err;
}

static enum esk_err folder_make(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    struct esk_backups *backups = backups_of(platform);
    pthread_rwlock_rdlock(&backups->lock);
    enum esk_err err = esk_folder_make(backups->inner, path, error);
    pthread_rwlock_unlock(&backups->lock);
    return err;
}

static enum esk_err path_rename(struct esk_platform *platform, const char *from, const char *to,
                                struct esk_error *error) {
    struct esk_backups *backups = backups_of(platform);
    pthread_rwlock_rdlock(&backups->lock);
    keep(backups, from);
    keep(backups, to);
    enum esk_err err = esk_path_rename(backups->inner, from, to, error);
    pthread_rwlock_unlock(&backups->lock);
    return err;
}

static enum esk_err path_remove(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    struct esk_backups *backups = backups_of(platform);
    pthread_rwlock_rdlock(&backups->lock);
    keep(backups, path);
    enum esk_err err = esk_path_remove(backups->inner, path, error);
    struct eski_image *image = atomic_load(&backups->image);
    if (image) {
        eski_image_on_removal(image);
    }
    pthread_rwlock_unlock(&backups->lock);
    return err;
}

/* --- Wrappers for the remaining platform calls, which are only forwarded --- */

static enum esk_err folder_sync(struct esk_platform *platform, const char *path,
                                struct esk_error *error) {
    return esk_folder_sync(backups_of(platform)->inner, path, error);
}

static enum esk_err folder_list(struct esk_platform *platform, const char *path,
                                enum esk_err (*visit)(void *context, const char *name,
                                                      bool is_folder),
                                void *context, struct esk_error *error) {
    return esk_folder_list(backups_of(platform)->inner, path, visit, context, error);
}

static enum esk_err path_space(struct esk_platform *platform, const char *path,
                               uint64_t *free_bytes, uint64_t *total_bytes,
                               struct esk_error *error) {
    return esk_path_space(backups_of(platform)->inner, path, free_bytes, total_bytes, error);
}

static enum esk_err path_sync_all(struct esk_platform *platform, const char *path,
                                  struct esk_error *error) {
    return esk_path_sync_all(backups_of(platform)->inner, path, error);
}

static uint64_t monotonic_ns(struct esk_platform *platform) {
    return esk_monotonic_ns(backups_of(platform)->inner);
}

static int64_t wall_ms(struct esk_platform *platform) {
    return esk_wall_ms(backups_of(platform)->inner);
}

static void random_bytes(struct esk_platform *platform, void *bytes, size_t size) {
    esk_random_bytes(backups_of(platform)->inner, bytes, size);
}

static struct esk_executor *worker_create(struct esk_platform *platform, const char *name,
                                          unsigned threads) {
    return esk_worker_create(backups_of(platform)->inner, name, threads);
}

static void worker_destroy(struct esk_platform *platform, struct esk_executor *worker) {
    esk_worker_destroy(backups_of(platform)->inner, worker);
}

static void pause_ns(struct esk_platform *platform, uint64_t ns) {
    esk_pause(backups_of(platform)->inner, ns);
}

const struct esk_platform_ops eski_watch_ops = {
    monotonic_ns, wall_ms,     random_bytes, worker_create, worker_destroy,
    pause_ns,     file_open,   folder_make,  folder_sync,   folder_list,
    path_rename,  path_remove, path_space,   path_sync_all,
};
