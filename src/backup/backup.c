/* SPDX-License-Identifier: Apache-2.0 */
/* Turns an image into an archive on the backup worker. There is no read-ahead, so the client sets
 * the pace. */
#include "backup/watch_private.h"

#include "backup/cluster.h"
#include "base/assert.h"
#include "base/list.h"

#include <inttypes.h>
#include <stdlib.h>

/* The most file blocks or folders that one esk_backup_read adds to the archive. */
#define STEPS_MAX 4

struct job {
    struct esk_backup backup;
    struct esk_backups *backups;
    struct esk_loop *loop;
    struct esk_mail mail;
    void (*done)(void *context);
    void *context;
    struct eski_image *image; /* nullptr before the image is taken and after it is dropped. */
    size_t next;              /* The next image entry to read. */
    uint8_t *block;
    struct esk_backup_scope scope;
    struct esk_buffer missing, group_ids; /* The storage for the scope's pointers. */
    /* The part's folder in the archive; nullptr unless this is part of a cluster backup. */
    char *part_folder;
    bool has_begun; /* The frame for part_folder was written. */
};

/* --- On the backup worker: taking the image and writing the archive --- */

static void put_frame(struct job *job, enum esk_archive_kind kind, uint64_t number,
                      struct esk_slice bytes) {
    esk_archive_write(&(struct esk_archive_frame){kind, number, bytes}, &job->backup.checksum,
                      &job->backup.bytes);
}

/* Appends the frame of a folder or file. `name` is relative to the data directory. */
static void put_name(struct job *job, enum esk_archive_kind kind, uint64_t number,
                     const char *name) {
    char *path = job->part_folder != nullptr ? esk_text_format("%s/%s", job->part_folder, name)
                                             : esk_text_copy(name);
    put_frame(job, kind, number, esk_slice_text(path));
    free(path);
}

/* Appends a folder frame for every Raft group in the part, even if all its records are still in the
 * journal. A restore finds the part's groups by these folders. */
static void put_group_folders(struct job *job) {
    for (size_t i = 0; i < job->scope.group_count; i++) {
        char *name = esk_text_format("groups/%016" PRIx64, job->scope.group_ids[i]);
        put_name(job, ESK_ARCHIVE_FOLDER, 0, name);
        free(name);
    }
}

static enum esk_err take_image(struct job *job) {
    struct esk_backups *backups = job->backups;
    if (atomic_load(&backups->image)) {
        return esk_fail(&job->backup.error, ESK_ERR_CONFLICT,
                        "another backup is running; try again when it has ended");
    }
    job->backup.total_bytes = eski_image_prepare(backups->data_folder, &job->scope);
    pthread_rwlock_wrlock(&backups->lock);
    enum esk_err err = eski_image_create(backups->platform.inner, backups->data_folder, &job->scope,
                                         &job->image, &job->backup.error);
    atomic_store(&backups->image, err ? nullptr : job->image); /* The backup's instant. */
    pthread_rwlock_unlock(&backups->lock);
    if (job->part_folder != nullptr) {
        return err;
    }
    esk_archive_begin(ESK_ARCHIVE_VERSION_FOLDER, job->backup.total_bytes,
                      esk_wall_ms(backups->platform.inner), &job->backup.checksum,
                      &job->backup.bytes);
    if (job->missing.size > 0) {
        esk_archive_write_file(ESK_ARCHIVE_MISSING_FILE, esk_buffer_slice(&job->missing),
                               &job->backup.checksum, &job->backup.bytes);
    }
    return err;
}

static void drop_image(struct job *job) {
    if (job->image) {
        atomic_store(&job->backups->image, nullptr);
        pthread_rwlock_wrlock(&job->backups->lock); /* Waits for the image's remaining users. */
        pthread_rwlock_unlock(&job->backups->lock);
        eski_image_destroy(job->image);
        job->image = nullptr;
    }
}

/* Returns the block without its trailing zeros. Preallocated journals are largely zeros, which the
 * archive omits. */
static struct esk_slice without_last_zeros(const uint8_t *block, size_t size) {
    if (size > 0 && block[0] == 0 && memcmp(block, block + 1, size - 1) == 0) {
        return esk_slice(block, 0); /* A fast path for the common all-zero block. */
    }
    while (size >= sizeof(uint64_t) && esk_load_u64(block + size - sizeof(uint64_t)) == 0) {
        size -= sizeof(uint64_t);
    }
    return esk_slice(block, size);
}

static enum esk_err put_next(struct job *job) {
    if (job->next == job->image->count) {
        if (job->part_folder != nullptr) {
            put_group_folders(job);
        } else {
            put_frame(job, ESK_ARCHIVE_END, 0, esk_slice(nullptr, 0));
        }
        job->backup.is_whole = true;
        return ESK_OK;
    }
    struct eski_image_entry *entry = &job->image->entries[job->next];
    if (entry->is_folder) {
        put_name(job, ESK_ARCHIVE_FOLDER, 0, entry->name);
        job->next++;
        return ESK_OK;
    }
    uint64_t position = entry->read_upto;
    size_t size;
    /* The permit comes before the entry's lock, for which the journals may wait. */
    const struct esk_disk_permit permit =
        esk_disk_acquire(job->backups->scheduler, ESK_DISK_READ, ESKI_BLOCK_BYTES);
    enum esk_err err = eski_image_read(job->image, entry, job->block, &size, &job->backup.error);
    esk_disk_release(job->backups->scheduler, permit);
    if (err) {
        return err;
    }
    if (position == 0) {
        put_name(job, ESK_ARCHIVE_FILE, entry->size, entry->name);
    }
    if (size) {
        put_frame(job, ESK_ARCHIVE_DATA, position, without_last_zeros(job->block, size));
    }
    job->next += entry->read_upto == entry->size;
    return ESK_OK;
}

static void on_read_done(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    job->done(job->context);
}

static void on_read(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    struct esk_backup *backup = &job->backup;
    backup->bytes.size = 0;
    int steps = job->image == nullptr && job->part_folder != nullptr ? 0 : STEPS_MAX;
    backup->err = job->image ? ESK_OK : take_image(job);
    if (steps > 0 && job->part_folder != nullptr && !job->has_begun) {
        put_frame(job, ESK_ARCHIVE_FOLDER, 0, esk_slice_text(job->part_folder));
        job->has_begun = true;
    }
    for (int i = 0; i < steps && !backup->err && !backup->is_whole; i++) {
        backup->err = put_next(job);
    }
    if (backup->err || backup->is_whole) {
        drop_image(job);
    }
    mail->run = on_read_done;
    esk_post(&job->loop->executor, mail);
}

static void on_destroy(struct esk_mail *mail) {
    struct job *job = ESK_CONTAINER(mail, struct job, mail);
    drop_image(job);
    esk_buffer_fini(&job->backup.bytes);
    esk_buffer_fini(&job->missing);
    esk_buffer_fini(&job->group_ids);
    free(job->part_folder);
    free(job->block);
    free(job);
}

static void on_tidy(struct esk_mail *mail) {
    const struct esk_backups *backups = ESK_CONTAINER(mail, struct esk_backups, tidying);
    char *path = esk_text_format("%s/" ESKI_IMAGE_FOLDER, backups->data_folder);
    eski_tree_remove(path);
    free(path);
}

/* --- In the reader's loop: creating, reading and destroying a backup --- */

static void post_to_worker(struct esk_backup *backup, void (*run)(struct esk_mail *mail)) {
    struct job *job = ESK_CONTAINER(backup, struct job, backup);
    job->mail.run = run;
    esk_post(job->backups->worker, &job->mail);
}

static void read_job(struct esk_backup *backup) {
    ESK_ASSERT(!backup->err);
    ESK_ASSERT(!backup->is_whole);
    post_to_worker(backup, on_read);
}

static void destroy_job(struct esk_backup *backup) {
    post_to_worker(backup, on_destroy);
}

struct esk_backup *esk_backup_create(struct esk_backups *backups,
                                     const struct esk_backup_scope *scope, struct esk_loop *loop,
                                     void (*done)(void *context), void *context) {
    struct job *job = esk_alloc(sizeof(*job));
    *job = (struct job){.backup = {.read = read_job, .destroy = destroy_job},
                        .backups = backups,
                        .loop = loop,
                        .done = done,
                        .context = context};
    job->block = eski_block_create();
    esk_buffer_init(&job->backup.bytes);
    esk_buffer_append(&job->missing, scope->missing.data, scope->missing.size);
    esk_buffer_append(&job->group_ids, scope->group_ids, scope->group_count * sizeof(uint64_t));
    job->scope = (struct esk_backup_scope){esk_buffer_slice(&job->missing), scope->node,
                                           (const void *)job->group_ids.data, scope->group_count};
    if (scope->node != 0) {
        job->part_folder = esk_text_format(ESK_BACKUP_PARTS_FOLDER "/%" PRIu32, scope->node);
    }
    return &job->backup;
}

/* --- In the main thread: creating and destroying the backup service --- */

struct esk_backups *esk_backups_create(struct esk_platform *inner,
                                       struct esk_disk_scheduler *scheduler,
                                       const char *data_folder) {
    struct esk_backups *backups = esk_alloc_zeroed(1, sizeof(*backups));
    backups->platform = (struct esk_platform){&eski_watch_ops, inner};
    backups->data_folder = data_folder;
    backups->scheduler = scheduler;
    backups->worker = esk_worker_create(inner, "backup", 1);
    pthread_rwlockattr_t kind; /* Prefer writers, or a busy broker would starve take_image. */
    pthread_rwlockattr_init(&kind);
    pthread_rwlockattr_setkind_np(&kind, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(&backups->lock, &kind);
    pthread_rwlockattr_destroy(&kind);
    return backups;
}

void esk_backups_destroy(struct esk_backups *backups) {
    if (backups) {
        esk_worker_destroy(backups->platform.inner, backups->worker);
        pthread_rwlock_destroy(&backups->lock);
        free(backups);
    }
}

struct esk_platform *esk_backups_platform(struct esk_backups *backups) {
    return &backups->platform;
}

void esk_backups_tidy(struct esk_backups *backups) {
    backups->tidying.run = on_tidy;
    esk_post(backups->worker, &backups->tidying);
}

bool esk_backups_give_way(struct esk_backups *backups) {
    pthread_rwlock_rdlock(&backups->lock);
    struct eski_image *image = atomic_load(&backups->image);
    bool has_freed = image != nullptr && eski_image_give_way(image);
    pthread_rwlock_unlock(&backups->lock);
    return has_freed;
}
