/* SPDX-License-Identifier: Apache-2.0 */
/* An image is a copy-on-write view of the data directory at one instant, which is read once and in
 * order. Taking it only lists the files. For entry N, backup.tmp/N is a hard link that is made
 * before the file loses its name, and backup.tmp/N.old holds the preserved blocks at their original
 * positions. All calls block. */
#pragma once

#include "backup/backup.h"
#include "platform/platform.h"
#include "wire/backup/archive.h"

#include <pthread.h>

#define ESKI_IMAGE_FOLDER "backup.tmp"
#define ESKI_BLOCK_BYTES ESK_ARCHIVE_BYTES_MAX

struct eski_image_entry {
    char *name; /* The path relative to the data directory. */
    bool is_folder;
    uint64_t inode;
    pthread_mutex_t lock; /* Guards the members below, and is held while the file is read. */
    /* For each block, whether its old contents are preserved in the entry's .old file. nullptr
     * until the file's first access after the image was taken. */
    bool *is_set_aside;
    bool is_linked; /* The file is reached through its link, and no longer through its name. */
    bool is_read;   /* The image no longer needs the file. */
    uint64_t size;  /* The file's size when the image was taken. */
    uint64_t read_upto;
};

struct eski_image {
    /* The real platform, not the wrapper that intercepts file changes (watch.c). */
    struct esk_platform *platform;
    const char *data_folder;
    char *folder;
    struct eski_image_entry *entries; /* Journals come first, and a folder precedes its contents. */
    struct eski_image_entry **by_inode;
    size_t count;
    size_t capacity;
    pthread_mutex_t lock; /* Guards err and error, which hold the first failure. */
    enum esk_err err;
    struct esk_error error;
};

/* Creates a backup image by listing the files in scope. The caller must keep files from being
 * created, renamed or removed meanwhile, and must destroy *made even after an error. */
enum esk_err eski_image_create(struct esk_platform *platform, const char *data_folder,
                               const struct esk_backup_scope *scope, struct eski_image **made,
                               struct esk_error *error);
/* Reads the folders in scope into the kernel's caches, so that eski_image_create need not wait for
 * the disk. Returns the approximate size of their files. The files may change meanwhile. */
uint64_t eski_image_prepare(const char *data_folder, const struct esk_backup_scope *scope);
void eski_image_destroy(struct eski_image *image);
/* Returns the entry's path in backup.tmp with `ending` appended. The caller frees it. */
char *eski_image_path(const struct eski_image *image, const struct eski_image_entry *entry,
                      const char *ending);
/* Returns the entry with this inode, or nullptr if the file is not in the image. */
struct eski_image_entry *eski_image_find(const struct eski_image *image, uint64_t inode);
/* Removes a folder recursively, ignoring errors. */
void eski_tree_remove(const char *path);

/* Copies aside the blocks of an open file that overlap the byte positions [from, to) and that the
 * backup has not read yet. Call it on any worker before those bytes or the file's size change. */
void eski_image_preserve(struct eski_image *image, int descriptor, uint64_t from, uint64_t to);
/* Links the unread file at `path`, or the unread files below it. Call it on any worker before the
 * path is renamed, replaced or removed. */
void eski_image_keep(struct eski_image *image, const char *path);
/* Gives the entry its link in backup.tmp. The caller holds the entry's lock if the image is in
 * use. */
enum esk_err eski_image_link(const struct eski_image *image, struct eski_image_entry *entry,
                             struct esk_error *error);
/* Implements esk_backups_give_way, on any worker. */
bool eski_image_give_way(struct eski_image *image);

/* Allocates an aligned buffer of ESKI_BLOCK_BYTES, which the caller frees. */
uint8_t *eski_block_create(void);
/* Reads the file's next block, and sets entry->size. Removes the file from backup.tmp after its
 * last block. Fails if preserving any block of the image has failed. */
enum esk_err eski_image_read(struct eski_image *image, struct eski_image_entry *entry,
                             uint8_t *block, size_t *size, struct esk_error *error);
