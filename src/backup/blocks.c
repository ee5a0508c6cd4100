/* SPDX-License-Identifier: Apache-2.0 */
/* Copy-on-write for an image's blocks. The backup or a writer, whichever needs a block first, reads
 * it from the live file under the entry's lock. Live files are read with O_DIRECT, because they may
 * be written that way and consumers need the page cache. */
#include "backup/image_private.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "runtime/data_directory.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

uint8_t *eski_block_create(void) {
    uint8_t *block = aligned_alloc(ESK_FILE_ALIGNMENT, ESKI_BLOCK_BYTES);
    ESK_ASSERT(block);
    return block;
}

static enum esk_err fail_for_space(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_NO_SPACE,
                    "the disk has no room for the data that changes during the backup; free some "
                    "space, or read the backup faster");
}

/* Records `err` if it is the image's first failure. Returns the first failure, and copies its
 * details to *error. A full disk has one message, whether the backup or the broker finds it. */
static enum esk_err record_failure(struct eski_image *image, enum esk_err err,
                                   struct esk_error *error) {
    pthread_mutex_lock(&image->lock);
    if (image->err) {
        err = image->err;
        *error = image->error;
    } else if (err) {
        image->err = err == ESK_ERR_NO_SPACE ? fail_for_space(error) : err;
        image->error = *error;
    }
    pthread_mutex_unlock(&image->lock);
    return err;
}

/* Removes the entry's link and preserved blocks, and keeps it from getting new ones. */
static void drop_entry(const struct eski_image *image, struct eski_image_entry *entry) {
    static const char *const endings[] = {"", ".old"};
    pthread_mutex_lock(&entry->lock);
    for (size_t i = 0; i < 2 && !entry->is_folder && !entry->is_read; i++) {
        char *path = eski_image_path(image, entry, endings[i]);
        (void)esk_path_unlink(path);
        free(path);
    }
    entry->is_read = true;
    pthread_mutex_unlock(&entry->lock);
}

/* Returns whether only the image keeps some of the entry's bytes on the disk. */
static bool occupies_space(const struct eski_image *image, const struct eski_image_entry *entry) {
    char *link = eski_image_path(image, entry, ""), *old = eski_image_path(image, entry, ".old");
    struct stat status;
    bool occupies = (esk_path_stat(link, &status) == 0 && status.st_nlink == 1) ||
                    esk_path_stat(old, &status) == 0;
    free(link);
    free(old);
    return occupies;
}

bool eski_image_give_way(struct eski_image *image) {
    size_t i = 0;
    while (i < image->count && !occupies_space(image, &image->entries[i])) {
        i++;
    }
    if (i == image->count) {
        return false;
    }
    struct esk_error error;
    (void)record_failure(image, ESK_ERR_NO_SPACE, &error);
    for (i = 0; i < image->count; i++) {
        drop_entry(image, &image->entries[i]);
    }
    return true;
}

/* Returns the path under which the file exists for as long as the entry's lock is held. */
static char *live_path(const struct eski_image *image, const struct eski_image_entry *entry) {
    return entry->is_linked ? eski_image_path(image, entry, "")
                            : esk_text_format("%s/%s", image->data_folder, entry->name);
}

static bool is_within(const struct eski_image_entry *entry, const struct eski_image_entry *top) {
    size_t length = strlen(top->name);
    return entry == top ||
           (strncmp(entry->name, top->name, length) == 0 && entry->name[length] == '/');
}

/* A removed folder's inode may be used again. Its files are then linked or read already. */
void eski_image_keep(struct eski_image *image, const char *path) {
    struct esk_error error;
    struct stat status;
    if (esk_path_stat(path, &status) != 0) {
        return; /* If a needed file vanishes all the same, reading it fails the backup. */
    }
    struct eski_image_entry *top = eski_image_find(image, status.st_ino);
    for (struct eski_image_entry *entry = top;
         top != nullptr && entry < image->entries + image->count && is_within(entry, top);
         entry++) {
        pthread_mutex_lock(&entry->lock);
        if (!entry->is_folder && !entry->is_linked && !entry->is_read) {
            (void)record_failure(image, eski_image_link(image, entry, &error), &error);
        }
        pthread_mutex_unlock(&entry->lock);
    }
}

/* Records the file's size on first access. Every writer calls this before its change, so this is
 * the size at the image's instant. */
static enum esk_err capture_size(const struct eski_image *image, struct eski_image_entry *entry,
                                 struct esk_error *error) {
    if (entry->is_set_aside) {
        return ESK_OK;
    }
    char *path = live_path(image, entry);
    struct stat status = {0};
    enum esk_err err = esk_path_stat(path, &status) == 0
                           ? ESK_OK
                           : esk_fail_errno(error, ESK_ERR_IO, errno, "%s", path);
    if (err == ESK_OK && status.st_ino != entry->inode) {
        err = esk_fail(error, ESK_ERR_CONFLICT,
                       "another program has replaced %s during the backup; run the backup again",
                       entry->name);
    }
    entry->size = (uint64_t)status.st_size;
    entry->is_set_aside = esk_alloc_zeroed(entry->size / ESKI_BLOCK_BYTES + 1, sizeof(bool));
    free(path);
    return err;
}

static size_t block_size(const struct eski_image_entry *entry, uint64_t position) {
    return ESK_MIN(entry->size - position, ESKI_BLOCK_BYTES);
}

static enum esk_err read_block_as(const struct eski_image *image,
                                  const struct eski_image_entry *entry, unsigned flags,
                                  uint64_t position, uint8_t *block, struct esk_error *error) {
    bool is_old = entry->is_set_aside[position / ESKI_BLOCK_BYTES];
    char *path = is_old ? eski_image_path(image, entry, ".old") : live_path(image, entry);
    struct esk_file *file = nullptr;
    size_t got = 0;
    enum esk_err err =
        esk_file_open(image->platform, path, ESK_FILE_READ | (is_old ? 0 : flags), &file, error);
    err = err ? err : esk_file_read(file, block, ESKI_BLOCK_BYTES, position, 0, &got, error);
    if (err == ESK_OK && got < block_size(entry, position)) {
        err = esk_fail(error, ESK_ERR_CORRUPT,
                       "%s was truncated during the backup; run the backup again", entry->name);
    }
    esk_file_close(file);
    free(path);
    return err;
}

static enum esk_err read_block(const struct eski_image *image, const struct eski_image_entry *entry,
                               uint64_t position, uint8_t *block, struct esk_error *error) {
    enum esk_err err = read_block_as(image, entry, ESK_FILE_DIRECT, position, block, error);
    return err == ESK_ERR_UNSUPPORTED ? read_block_as(image, entry, 0, position, block, error)
                                      : err;
}

static enum esk_err set_aside(const struct eski_image *image, struct eski_image_entry *entry,
                              uint64_t position, struct esk_error *error) {
    char *path = eski_image_path(image, entry, ".old");
    uint8_t *block = eski_block_create();
    struct esk_file *file = nullptr;
    enum esk_err err = read_block(image, entry, position, block, error);
    err =
        err ? err
            : esk_file_open(image->platform, path, ESK_FILE_WRITE | ESK_FILE_CREATE, &file, error);
    err = err ? err
              : esk_file_write(file, &(struct esk_slice){block, block_size(entry, position)}, 1,
                               position, error);
    entry->is_set_aside[position / ESKI_BLOCK_BYTES] = true;
    esk_file_close(file);
    free(block);
    free(path);
    return err;
}

void eski_image_preserve(struct eski_image *image, int descriptor, uint64_t from, uint64_t to) {
    struct esk_error error;
    struct stat status = {0};
    enum esk_err err =
        fstat(descriptor, &status) == 0
            ? ESK_OK
            : esk_fail_errno(&error, ESK_ERR_IO, errno,
                             "cannot examine a file that changes during the backup (fstat)");
    struct eski_image_entry *entry = eski_image_find(image, status.st_ino);
    if (record_failure(image, err, &error) != ESK_OK || !entry || entry->is_folder) {
        return;
    }
    pthread_mutex_lock(&entry->lock);
    err = capture_size(image, entry, &error);
    to = ESK_MIN(to, entry->size);
    from = ESK_MAX(from, entry->read_upto);
    for (; err == ESK_OK && from < to; from += ESKI_BLOCK_BYTES) {
        from -= from % ESKI_BLOCK_BYTES;
        if (!entry->is_set_aside[from / ESKI_BLOCK_BYTES]) {
            err = set_aside(image, entry, from, &error);
        }
    }
    (void)record_failure(image, err, &error);
    pthread_mutex_unlock(&entry->lock);
}

static void let_go(const struct eski_image *image, const struct eski_image_entry *entry,
                   const char *ending) {
    struct esk_error error;
    char *path = eski_image_path(image, entry, ending);
    (void)esk_path_remove(image->platform, path, &error);
    free(path);
}

enum esk_err eski_image_read(struct eski_image *image, struct eski_image_entry *entry,
                             uint8_t *block, size_t *size, struct esk_error *error) {
    ESK_ASSERT(!entry->is_folder);
    pthread_mutex_lock(&entry->lock);
    enum esk_err err = capture_size(image, entry, error);
    err = err ? err : read_block(image, entry, entry->read_upto, block, error);
    *size = block_size(entry, entry->read_upto);
    entry->read_upto += *size;
    entry->is_read = entry->read_upto == entry->size;
    pthread_mutex_unlock(&entry->lock);
    if (entry->is_read) {
        let_go(image, entry, "");
        let_go(image, entry, ".old");
    }
    /* Check for an earlier failure only after the read, because writers stop preserving blocks once
     * the image has failed. */
    return record_failure(image, err, error);
}
