/* SPDX-License-Identifier: Apache-2.0 */
/* Online backups of a running broker.
 *
 * A backup is a crash-consistent image of the data directory at one instant. It contains every file
 * change that had finished by then, none that began later, and any part of a write in progress.
 * Normal recovery turns the image into a consistent broker, so this code is independent of the file
 * formats.
 *
 * The broker accesses its files through a wrapper platform (watch.c). At the backup's instant, the
 * files are listed. A file that the backup has not read yet is hard-linked into backup.tmp before
 * it is renamed or removed, and an unread block is copied before it is overwritten or truncated. If
 * that fails, the backup fails and the broker's change proceeds. */
#pragma once

#include "base/memory.h"
#include "platform/disk_scheduler.h"

/* The backup service, which is created on the main thread. `inner` is the platform to wrap, and
 * must use real files. All arguments are borrowed. */
struct esk_backups;
struct esk_backups *esk_backups_create(struct esk_platform *inner,
                                       struct esk_disk_scheduler *scheduler,
                                       const char *data_folder);
void esk_backups_destroy(struct esk_backups *backups); /* nullptr is allowed. */
/* Returns the wrapper platform, which must be used for every change to the data directory. */
struct esk_platform *esk_backups_platform(struct esk_backups *backups);
/* Removes the files of an interrupted backup in the background. Call it after locking the data
 * folder. */
void esk_backups_tidy(struct esk_backups *backups);
/* Fails a running backup that keeps deleted or overwritten data on the disk, and frees that space.
 * Returns whether there was one. Blocks, and may be called on any worker. */
bool esk_backups_give_way(struct esk_backups *backups);

/* One backup, which a single loop reads as an archive (wire/backup/archive.h). */
struct esk_backup {
    struct esk_buffer bytes; /* The bytes of the last read; may be empty. */
    uint32_t checksum; /* The archive's running checksum, which the next archive frame continues. */
    bool is_whole;     /* The last read completed the archive. */
    /* An error ends the backup. ESK_ERR_CONFLICT means that another backup is running. */
    enum esk_err err;
    struct esk_error error;
    uint64_t total_bytes; /* The approximate size of all files; set by the first read. */
    void (*read)(struct esk_backup *backup);
    void (*destroy)(struct esk_backup *backup);
};

/* Selects what a backup contains; a zeroed scope selects the whole data directory.
 * esk_backup_create copies the scope. */
struct esk_backup_scope {
    struct esk_slice missing; /* One line for each partition that this data directory lacks. */
    /* If `node` is not 0, the backup is this node's part of a cluster backup (cluster.h), and has
     * only the Raft groups in group_ids, which must ascend. A part has no begin or end frame. Its
     * first read returns no bytes, and before each later read the caller sets `checksum` to the
     * value to continue from. */
    uint32_t node;
    const uint64_t *group_ids;
    size_t group_count;
};

/* Creates a backup. `done` runs on `loop` after each read. */
struct esk_backup *esk_backup_create(struct esk_backups *backups,
                                     const struct esk_backup_scope *scope, struct esk_loop *loop,
                                     void (*done)(void *context), void *context);

/* Starts reading the next MiB or so of the archive into `bytes`. The first read takes the
 * copy-on-write image of the data directory, which fixes the backup's instant. Do not access the
 * backup until `done` runs. */
static inline void esk_backup_read(struct esk_backup *backup) {
    backup->read(backup);
}

static inline void esk_backup_destroy(struct esk_backup *backup) {
    backup->destroy(backup);
}
