/* SPDX-License-Identifier: Apache-2.0 */
/* Remembers the segment files that came from the pool and are not trimmed yet. Such a file ends in
 * the records of its earlier use, perhaps of another topic, so an erasure must wait for it. Nothing
 * is stored, because a start trims or removes these files. Any thread may call the functions. */
#pragma once

#include "base/map.h"
#include "base/memory.h"

#include <pthread.h>

struct esk_pool;

struct esk_reused_files {
    pthread_mutex_t lock;
    struct esk_map by_path;
};

struct esk_reused_file {
    uint64_t pool_number; /* The number that the file had in the pool. */
    uint64_t group_id;    /* The Raft group that has the file now. */
};

struct esk_reused_files *esk_pool_reused_files(struct esk_pool *pool);
void eski_reused_files_init(struct esk_reused_files *files);
void eski_reused_files_fini(struct esk_reused_files *files);
void eski_reused_files_add(struct esk_reused_files *files, const char *path,
                           struct esk_reused_file file);
bool eski_reused_files_have(struct esk_reused_files *files, const char *path);
/* Forgets a file that was trimmed or removed, if it is remembered. */
void eski_reused_files_remove(struct esk_reused_files *files, const char *path);
/* Appends the path, with its NUL, of each file whose pool_number is below number_end. */
void eski_reused_files_list_paths(struct esk_reused_files *files, uint64_t number_end,
                                  struct esk_buffer *paths);
/* Appends each file's group_id as a uint64_t. */
void esk_reused_files_list_groups(struct esk_reused_files *files, struct esk_buffer *group_ids);
