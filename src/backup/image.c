/* SPDX-License-Identifier: Apache-2.0 */
/* Lists the files of an image. The broker cannot create or remove files meanwhile, so the list
 * takes inode numbers from the folders instead of asking for each file's status. */
#include "backup/image_private.h"

#include "base/min_max.h"
#include "runtime/data_directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define GROUP_ID_DIGITS 16
/* This many inode numbers from folders are compared with the files' own, because some file systems
 * report other numbers there. */
#define COMPARED_INODES 64
/* The most files whose sizes are read to estimate the total. */
#define SAMPLED_FILES 2048

/* Journals are overwritten soonest, so they are read first. */
static const char *const taken[] = {"esker.meta", "journal", "groups"};
/* Files without useful contents, and hidden files that the broker did not create. */
static const char *const left_out[] = {"*.spare", "next.tmp", ".*"};

struct walk {
    struct eski_image *image;
    const struct esk_backup_scope *scope;
    bool skips_errors; /* Files may vanish during the walk. */
    dev_t device;      /* The device of the data directory. */
    unsigned equal_inodes;
    bool distrusts_inodes;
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
static bool is_in_scope(const struct esk_backup_scope *scope, const char *below, const char *name) {
    if (scope->node == 0 || strcmp(below, "groups") != 0) {
        return true;
    }
    char *end;
    uint64_t group_id = strtoull(name, &end, 16);
    return end == name + GROUP_ID_DIGITS && scope->group_count > 0 &&
           bsearch(&group_id, scope->group_ids, scope->group_count, sizeof(group_id),
                   compare_group_ids) != nullptr;
}

static int is_wanted(const struct dirent *found) {
    for (size_t i = 0; i < countof(left_out); i++) {
        if (fnmatch(left_out[i], found->d_name, 0) == 0) {
            return 0;
        }
    }
    return 1;
}

static int compare_names(const struct dirent **a, const struct dirent **b) {
    return strcmp((*a)->d_name, (*b)->d_name);
}

static enum esk_err refuse_link(int number, const char *name, struct esk_error *error) {
    return esk_fail_errno(error, number == ENOSPC ? ESK_ERR_NO_SPACE : ESK_ERR_CONFLICT, number,
                          "a backup needs hard links within the data directory: %s", name);
}

static enum esk_err add_entry(struct walk *walk, char *name, const struct dirent *found);

static enum esk_err add_contents(struct walk *walk, const char *below, const char *path) {
    struct dirent **found = nullptr;
    const struct esk_path_at at = esk_path_at(path);
    int count = scandirat(at.folder, at.name, &found, is_wanted, compare_names);
    enum esk_err err =
        count >= 0 ? ESK_OK : esk_fail_errno(walk->error, ESK_ERR_IO, errno, "list %s", path);
    for (int i = 0; i < count; i++) {
        if ((err == ESK_OK || walk->skips_errors) &&
            is_in_scope(walk->scope, below, found[i]->d_name)) {
            err = add_entry(walk, esk_text_format("%s/%s", below, found[i]->d_name), found[i]);
        }
        free(found[i]);
    }
    free(found);
    return err;
}

/* Takes `name`, which is relative to the data directory. `found` may be nullptr. */
static enum esk_err add_entry(struct walk *walk, char *name, const struct dirent *found) {
    struct eski_image *image = walk->image;
    if (image->count == image->capacity) {
        image->capacity = image->capacity * 2 + 64;
        image->entries = esk_realloc(image->entries, image->capacity * sizeof(*image->entries));
    }
    struct eski_image_entry *entry = &image->entries[image->count++];
    bool is_plain_file = found != nullptr && found->d_type == DT_REG;
    *entry = (struct eski_image_entry){.name = name, .inode = is_plain_file ? found->d_ino : 0};
    if (is_plain_file && walk->equal_inodes >= COMPARED_INODES && !walk->distrusts_inodes) {
        return ESK_OK;
    }
    char *path = esk_text_format("%s/%s", image->data_folder, name);
    struct stat status;
    enum esk_err err = ESK_OK;
    if (esk_path_stat(path, &status) != 0) { /* Follows symbolic links. */
        err = esk_fail_errno(walk->error, ESK_ERR_IO, errno, "%s", path);
    } else if (S_ISDIR(status.st_mode) && status.st_dev != walk->device) {
        err = refuse_link(EXDEV, name, walk->error);
    } else {
        walk->equal_inodes += is_plain_file && entry->inode == status.st_ino;
        walk->distrusts_inodes |= is_plain_file && entry->inode != status.st_ino;
        entry->inode = status.st_ino;
        entry->is_folder = S_ISDIR(status.st_mode);
        err = entry->is_folder ? add_contents(walk, name, path) : ESK_OK;
    }
    free(path);
    return err;
}

static enum esk_err add_all(struct walk *walk) {
    struct stat status;
    if (esk_path_stat(walk->image->data_folder, &status) != 0) {
        return esk_fail_errno(walk->error, ESK_ERR_IO, errno, "%s", walk->image->data_folder);
    }
    walk->device = status.st_dev;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; (err == ESK_OK || walk->skips_errors) && i < countof(taken); i++) {
        err = add_entry(walk, esk_text_copy(taken[i]), nullptr);
    }
    return err;
}

static uint64_t file_bytes(const struct eski_image *image, const struct eski_image_entry *entry) {
    char *path = esk_text_format("%s/%s", image->data_folder, entry->name);
    struct stat status;
    bool is_file = !entry->is_folder && esk_path_stat(path, &status) == 0;
    free(path);
    return is_file ? (uint64_t)status.st_size : 0;
}

/* Measures the journals, and one file from each of up to SAMPLED_FILES equal runs of the groups'
 * files. Its place in the run varies, because segments and their small indexes alternate. */
static uint64_t estimate_bytes(const struct eski_image *image) {
    uint64_t bytes = 0, random = 0;
    size_t at = 0;
    for (; at < image->count && strcmp(image->entries[at].name, "groups") != 0; at++) {
        bytes += file_bytes(image, &image->entries[at]);
    }
    size_t step = (image->count - at) / SAMPLED_FILES + 1;
    for (; at < image->count; at += step) {
        size_t run = ESK_MIN(image->count - at, step);
        random = random * UINT64_C(6364136223846793005) + 1; /* Knuth's MMIX multiplier. */
        bytes += run * file_bytes(image, &image->entries[at + (size_t)(random >> 32) % run]);
    }
    return bytes;
}

uint64_t eski_image_prepare(const char *data_folder, const struct esk_backup_scope *scope) {
    struct eski_image image = {.data_folder = data_folder};
    struct esk_error error;
    (void)add_all(
        &(struct walk){.image = &image, .scope = scope, .skips_errors = true, .error = &error});
    uint64_t bytes = estimate_bytes(&image);
    for (size_t i = 0; i < image.count; i++) {
        free(image.entries[i].name);
    }
    free(image.entries);
    return bytes;
}

enum esk_err eski_image_link(const struct eski_image *image, struct eski_image_entry *entry,
                             struct esk_error *error) {
    ESK_CLEANUP_FREE char *path = esk_text_format("%s/%s", image->data_folder, entry->name);
    ESK_CLEANUP_FREE char *link_path = eski_image_path(image, entry, "");
    const struct esk_path_at from = esk_path_at(path), to = esk_path_at(link_path);
    entry->is_linked = linkat(from.folder, from.name, to.folder, to.name, AT_SYMLINK_FOLLOW) == 0;
    return entry->is_linked ? ESK_OK : refuse_link(errno, entry->name, error);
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
    return found ? *found : nullptr;
}

enum esk_err eski_image_create(struct esk_platform *platform, const char *data_folder,
                               const struct esk_backup_scope *scope, struct eski_image **made,
                               struct esk_error *error) {
    struct eski_image *image = *made = esk_alloc_zeroed(1, sizeof(*image));
    image->platform = platform;
    image->data_folder = data_folder;
    image->folder = esk_text_format("%s/" ESKI_IMAGE_FOLDER, data_folder);
    pthread_mutex_init(&image->lock, nullptr);
    enum esk_err err = esk_folder_make(platform, image->folder, error);
    err = err ? err : add_all(&(struct walk){.image = image, .scope = scope, .error = error});
    /* The first file shows at once whether the file system has hard links. */
    err = err ? err : eski_image_link(image, &image->entries[0], error);
    image->by_inode = esk_alloc(image->count * sizeof(struct eski_image_entry *));
    for (size_t i = 0; i < image->count; i++) {
        pthread_mutex_init(&image->entries[i].lock, nullptr);
        image->by_inode[i] = &image->entries[i];
    }
    qsort(image->by_inode, image->count, sizeof(struct eski_image_entry *), compare_inodes);
    return err;
}

/* Follows no symbolic link. */
static void remove_below(int parent, const char *name) {
    if (unlinkat(parent, name, 0) == 0) {
        return;
    }
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *folder = fd >= 0 ? fdopendir(fd) : nullptr;
    for (const struct dirent *found; folder != nullptr && (found = readdir(folder)) != nullptr;) {
        if (strcmp(found->d_name, ".") != 0 && strcmp(found->d_name, "..") != 0) {
            remove_below(fd, found->d_name);
        }
    }
    if (folder != nullptr) {
        closedir(folder);
    } else if (fd >= 0) {
        close(fd);
    }
    (void)unlinkat(parent, name, AT_REMOVEDIR);
}

void eski_tree_remove(const char *path) {
    const struct esk_path_at at = esk_path_at(path);
    remove_below(at.folder, at.name);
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
