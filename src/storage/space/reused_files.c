/* SPDX-License-Identifier: Apache-2.0 */
/* Implements reused_files.h. */
#include "storage/space/reused_files.h"

#include <stdlib.h>

void eski_reused_files_init(struct esk_reused_files *files) {
    pthread_mutex_init(&files->lock, nullptr);
    esk_map_init(&files->by_path);
}

void eski_reused_files_fini(struct esk_reused_files *files) {
    void *file;
    for (size_t position = 0; esk_map_next(&files->by_path, &position, nullptr, &file);) {
        free(file);
    }
    esk_map_fini(&files->by_path);
    pthread_mutex_destroy(&files->lock);
}

void eski_reused_files_add(struct esk_reused_files *files, const char *path,
                           struct esk_reused_file file) {
    struct esk_reused_file *copy = esk_alloc(sizeof(*copy));
    *copy = file;
    pthread_mutex_lock(&files->lock);
    free(esk_map_put(&files->by_path, esk_slice_text(path), copy));
    pthread_mutex_unlock(&files->lock);
}

bool eski_reused_files_have(struct esk_reused_files *files, const char *path) {
    pthread_mutex_lock(&files->lock);
    bool is_remembered = esk_map_get(&files->by_path, esk_slice_text(path)) != nullptr;
    pthread_mutex_unlock(&files->lock);
    return is_remembered;
}

void eski_reused_files_remove(struct esk_reused_files *files, const char *path) {
    pthread_mutex_lock(&files->lock);
    free(esk_map_remove(&files->by_path, esk_slice_text(path)));
    pthread_mutex_unlock(&files->lock);
}

void eski_reused_files_list_paths(struct esk_reused_files *files, uint64_t number_end,
                                  struct esk_buffer *paths) {
    struct esk_slice path;
    void *file;
    pthread_mutex_lock(&files->lock);
    for (size_t position = 0; esk_map_next(&files->by_path, &position, &path, &file);) {
        if (((const struct esk_reused_file *)file)->pool_number < number_end) {
            esk_buffer_append(paths, path.data, path.size);
            esk_buffer_u8(paths, '\0');
        }
    }
    pthread_mutex_unlock(&files->lock);
}

void esk_reused_files_list_groups(struct esk_reused_files *files, struct esk_buffer *group_ids) {
    void *file;
    pthread_mutex_lock(&files->lock);
    for (size_t position = 0; esk_map_next(&files->by_path, &position, nullptr, &file);) {
        esk_buffer_append(group_ids, &((struct esk_reused_file *)file)->group_id, sizeof(uint64_t));
    }
    pthread_mutex_unlock(&files->lock);
}
