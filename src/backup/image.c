/* SPDX-License-Identifier: Apache-2.0 */
/* Selects the files of an image and hard-links them into backup.tmp. */
#include "backup/image_private.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define DESCRIPTORS_MAX 4 /* The descriptors that nftw may use. */
#define GROUP_ID_DIGITS 16

/* Journals are overwritten soonest, so they are read first. */
static const char *const taken[] = {"esker.meta", "journal", "groups"};
/* Files without useful contents, and hidden files that the broker did not create. */
static const char *const left_out[] = {"*.spare", "next.tmp", ".*"};

struct walk {
    struct eski_image *image;
    const char *data_folder;
    const struct esk_backup_scope *scope;
    const char *below; /* The current folder relative to the data directory, or "". */
    struct esk_error *error;
};

char *eski_image_path(const struct eski_image *image, const struct eski_image_entry *entry,
                      const char *ending) {
    return esk_text_format("%s/%td%s", image->folder, entry - image->entries, ending);
}

static int compare_group_ids(const void *a, const void *b) {
    uint64_t one = *(const uint64_t *)a, other = *(const uint64_t *)b;
    return (one > other) - (one < other);
}

/* Returns false for the folder of a Raft group outside the scope. Such a folder's name begins with
 * the group id in hex. */
static bool is_in_scope(const struct walk *walk, const char *name) {
    const struct esk_backup_scope *scope = walk->scope;
    if (scope->node == 0 || strcmp(walk->below, "groups") != 0) {
        return true;
    }
    char *end;
    uint64_t group_id = strtoull(name, &end, 16);
    return end == name + GROUP_ID_DIGITS && scope->group_count > 0 &&
           bsearch(&group_id, scope->group_ids, scope->group_count, sizeof(group_id),
                   compare_group_ids) != NULL;
}

static enum esk_err add_entry(void *context, const char *name, bool is_folder) {
    const struct walk *walk = context;
    struct eski_image *image = walk->image;
    (void)is_folder; /* stat decides instead, so that symbolic links are followed. */
    for (size_t i = 0; i < sizeof(left_out) / sizeof(*left_out); i++) {
        if (fnmatch(left_out[i], name, 0) == 0) {
            return ESK_OK;
        }
    }
    if (!is_in_scope(walk, name)) {
        return ESK_OK;
    }
    if (image->count == image->capacity) {
        image->capacity = image->capacity * 2 + 64;
        image->entries = esk_realloc(image->entries, image->capacity * sizeof(*image->entries));
    }
    struct eski_image_entry *entry = &image->entries[image->count++];
    *entry = (struct eski_image_entry){
        .name = esk_text_format("%s%s%s", walk->below, *walk->below ? "/" : "", name)};
    char *path = esk_text_format("%s/%s", walk->data_folder, entry->name);
    char *link_path = eski_image_path(image, entry, "");
    struct stat status;
    enum esk_err err = ESK_OK;
    if (stat(path, &status) != 0) {
        err = esk_fail_errno(walk->error, ESK_ERR_IO, errno, "%s", path);
    } else if (S_ISDIR(status.st_mode)) {
        struct walk inner = {image, walk->data_folder, walk->scope, entry->name, walk->error};
        entry->is_folder = true;
        err = esk_folder_list(image->platform, path, add_entry, &inner, walk->error);
    } else if (linkat(AT_FDCWD, path, AT_FDCWD, link_path, AT_SYMLINK_FOLLOW) != 0) {
        err = esk_fail_errno(walk->error, errno == ENOSPC ? ESK_ERR_NO_SPACE : ESK_ERR_CONFLICT,
                             errno, "a backup needs hard links within the data directory: %s",
                             entry->name);
    } else {
        entry->inode = status.st_ino;
        image->total_bytes += (uint64_t)status.st_size;
    }
    free(link_path);
    free(path);
    return err;
}

static int compare_inodes(const void *a, const void *b) {
    uint64_t one = (*(struct eski_image_entry *const *)a)->inode;
    uint64_t other = (*(struct eski_image_entry *const *)b)->inode;
    return (one > other) - (one < other);
}

struct eski_image_entry *eski_image_find(const struct eski_image *image, uint64_t inode) {
    const struct eski_image_entry *wanted = &(struct eski_image_entry){.inode = inode};
    struct eski_image_entry **found = bsearch(&wanted, image->by_inode, image->count,
                                              sizeof(struct eski_image_entry *), compare_inodes);
    return found ? *found : NULL;
}

enum esk_err eski_image_create(struct esk_platform *platform, const char *data_folder,
                               const struct esk_backup_scope *scope, struct eski_image **made,
                               struct esk_error *error) {
    struct eski_image *image = *made = esk_alloc_zeroed(1, sizeof(*image));
    struct walk walk = {image, data_folder, scope, "", error};
    image->platform = platform;
    image->folder = esk_text_format("%s/" ESKI_IMAGE_FOLDER, data_folder);
    pthread_mutex_init(&image->lock, NULL);
    enum esk_err err = esk_folder_make(platform, image->folder, error);
    for (size_t i = 0; err == ESK_OK && i < sizeof(taken) / sizeof(*taken); i++) {
        err = add_entry(&walk, taken[i], false);
    }
    image->by_inode = esk_alloc(image->count * sizeof(struct eski_image_entry *));
    for (size_t i = 0; i < image->count; i++) {
        pthread_mutex_init(&image->entries[i].lock, NULL);
        image->by_inode[i] = &image->entries[i];
    }
    qsort(image->by_inode, image->count, sizeof(struct eski_image_entry *), compare_inodes);
    return err;
}

static int remove_one(const char *path, const struct stat *status, int kind, struct FTW *place) {
    (void)status, (void)kind, (void)place;
    (void)remove(path);
    return 0;
}

void eski_tree_remove(const char *path) {
    (void)nftw(path, remove_one, DESCRIPTORS_MAX, FTW_DEPTH | FTW_PHYS);
}

void eski_image_destroy(struct eski_image *image) {
    eski_tree_remove(image->folder);
    for (size_t i = 0; i < image->count; i++) {
        pthread_mutex_destroy(&image->entries[i].lock);
        free(image->entries[i].is_set_aside);
        free(image->entries[i].name);
    }
    pthread_mutex_destroy(&image->lock);
    free(image->by_inode);
    free(image->entries);
    free(image->folder);
    free(image);
}
