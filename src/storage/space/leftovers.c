/* SPDX-License-Identifier: Apache-2.0 */
/* Implements leftovers.h. The lock is never held during a platform call. */
#include "storage/space/leftovers.h"

#include "storage/segment/segment_private.h"

#include <pthread.h>
#include <stdlib.h>

struct esk_leftovers {
    struct esk_platform *platform;
    const char *folder;
    pthread_mutex_t lock;    /* Guards the members below. */
    struct esk_buffer paths; /* Each path ends with a NUL. */
    struct esk_u64_map groups;
};

struct esk_leftovers *eski_leftovers_create(struct esk_platform *platform, const char *folder) {
    struct esk_leftovers *leftovers = esk_alloc_zeroed(1, sizeof(*leftovers));
    leftovers->platform = platform;
    leftovers->folder = folder;
    pthread_mutex_init(&leftovers->lock, nullptr);
    esk_u64_map_init(&leftovers->groups);
    return leftovers;
}

void eski_leftovers_destroy(struct esk_leftovers *leftovers) {
    esk_u64_map_fini(&leftovers->groups);
    esk_buffer_fini(&leftovers->paths);
    pthread_mutex_destroy(&leftovers->lock);
    free(leftovers);
}

enum esk_err eski_removal_result(enum esk_err err, struct esk_error *error) {
    if (err == ESK_ERR_IO && error != nullptr) {
        error->code = ESK_ERR_CONFLICT;
    }
    return err == ESK_ERR_IO ? ESK_ERR_CONFLICT : err;
}

/* --- Files and folders in the pool's folder --- */

void eski_leftovers_add(struct esk_leftovers *leftovers, const char *path) {
    pthread_mutex_lock(&leftovers->lock);
    esk_buffer_append(&leftovers->paths, path, strlen(path) + 1);
    pthread_mutex_unlock(&leftovers->lock);
}

enum esk_err eski_leftovers_adopt(void *leftovers, const char *name) {
    if (strncmp(name, ESK_LEFTOVER_FOLDER_PREFIX, strlen(ESK_LEFTOVER_FOLDER_PREFIX)) == 0) {
        char *path = esk_text_format("%s/%s", ((struct esk_leftovers *)leftovers)->folder, name);
        eski_leftovers_add(leftovers, path);
        free(path);
    }
    return ESK_OK;
}

enum esk_err eski_leftovers_move_in(struct esk_leftovers *leftovers, const char *folder,
                                    struct esk_error *error) {
    uint64_t random = 0;
    esk_random_bytes(leftovers->platform, &random, sizeof(random));
    char *path =
        esk_text_format("%s/" ESK_LEFTOVER_FOLDER_PREFIX "%016" PRIx64, leftovers->folder, random);
    enum esk_err err =
        eski_removal_result(esk_path_rename(leftovers->platform, folder, path, error), error);
    if (err == ESK_OK) {
        eski_leftovers_add(leftovers, path);
        err = eski_storage_folder_sync(leftovers->platform, leftovers->folder, error);
    }
    free(path);
    return err;
}

bool esk_leftovers_exist(struct esk_leftovers *leftovers) {
    pthread_mutex_lock(&leftovers->lock);
    bool exist = leftovers->paths.size > 0;
    pthread_mutex_unlock(&leftovers->lock);
    return exist;
}

struct listed_folder {
    struct esk_platform *platform;
    const char *path;
};

/* Ignores errors, so that one file does not keep the others. The folder's removal fails then. */
static enum esk_err remove_entry(void *context, const char *name, bool) {
    const struct listed_folder *folder = context;
    char *path = esk_text_format("%s/%s", folder->path, name);
    (void)esk_path_remove(folder->platform, path, nullptr);
    free(path);
    return ESK_OK;
}

enum esk_err esk_leftovers_remove(struct esk_leftovers *leftovers, struct esk_error *error) {
    pthread_mutex_lock(&leftovers->lock);
    struct esk_buffer paths = leftovers->paths;
    leftovers->paths = (struct esk_buffer){0};
    pthread_mutex_unlock(&leftovers->lock);
    enum esk_err result = ESK_OK;
    for (size_t at = 0; at < paths.size;) {
        const char *path = (const char *)paths.data + at;
        struct listed_folder folder = {leftovers->platform, path};
        struct esk_error cause;
        /* A file cannot be listed, and needs no emptying. */
        (void)esk_folder_list(leftovers->platform, path, remove_entry, &folder, nullptr);
        if (eski_storage_path_remove(leftovers->platform, path, &cause) != ESK_OK) {
            result = esk_fail(error, cause.code, "%s", cause.text);
            eski_leftovers_add(leftovers, path);
        }
        at += strlen(path) + 1;
    }
    esk_buffer_fini(&paths);
    return result;
}

/* --- Raft groups with obsolete segment files --- */

void esk_leftovers_add_group(struct esk_leftovers *leftovers, uint64_t group_id) {
    pthread_mutex_lock(&leftovers->lock);
    esk_u64_map_put(&leftovers->groups, group_id, leftovers);
    pthread_mutex_unlock(&leftovers->lock);
}

bool esk_leftovers_take_group(struct esk_leftovers *leftovers, uint64_t group_id) {
    pthread_mutex_lock(&leftovers->lock);
    bool was_remembered = esk_u64_map_remove(&leftovers->groups, group_id) != nullptr;
    pthread_mutex_unlock(&leftovers->lock);
    return was_remembered;
}
