/* SPDX-License-Identifier: Apache-2.0 */
/* Manages the data directory: its lock, its identity file, the paths of journals and other files,
 * and which layout of journals is current. docs/internals/format-data-folder.md describes the names
 * and bytes. All functions block. */
#pragma once

#include "base/error.h"
#include "model/uuid.h"
#include "platform/platform.h"

/* The contents of esker.meta. */
struct eski_layout {
    /* The first number in the names of the journal folders, <layout>-<shard>. Increases whenever
     * the journals are replaced by a new set, as when the journal count changes. */
    uint64_t layout;
    uint32_t journal_count;
    uint32_t offset_partitions;
    uint32_t node;
    /* Unset in a standalone broker's folder, where the fields below are 0. */
    struct esk_uuid cluster;
    /* The catalogue replica id that this node got when it joined; 0 if it founded the cluster. */
    uint64_t catalogue_replica;
    bool is_refounding;
    /* The feature level of a standalone broker's data, or 0 if the file names none. Storing writes
     * this release's. A cluster has its level in the catalogue. */
    uint32_t level;
};

/* Creates the folder if it is missing, and locks it. Returns ESK_ERR_CONFLICT if another broker
 * holds the lock. */
enum esk_err eski_layout_lock(struct esk_platform *platform, const char *folder,
                              struct esk_file **lock, struct esk_error *error);

/* Reads esker.meta. Returns ESK_ERR_NOT_FOUND for a new data directory, and ESK_ERR_VERSION or
 * ESK_ERR_CORRUPT with the file's name for an unreadable file. A folder with data but without
 * esker.meta is ESK_ERR_CORRUPT too. */
enum esk_err eski_layout_load(struct esk_platform *platform, const char *folder,
                              struct eski_layout *layout, struct esk_error *error);
enum esk_err eski_layout_store(struct esk_platform *platform, const char *folder,
                               const struct eski_layout *layout, struct esk_error *error);

/* Checks that a folder without esker.meta is new, or that its first start was interrupted. Returns
 * ESK_ERR_CORRUPT if a journal has entries, which means that the file was lost. */
enum esk_err eski_layout_check_fresh(struct esk_platform *platform, const char *folder,
                                     struct esk_error *error);

/* Returns the path <folder>/journal/<layout>-<shard>, which the caller frees. */
char *eski_layout_journal(const char *folder, uint64_t layout, uint32_t shard);
/* Creates <folder>/journal, and removes the journal folders of other layouts, which a crash during
 * a layout change may have left. */
enum esk_err eski_layout_clean(struct esk_platform *platform, const char *folder, uint64_t layout,
                               struct esk_error *error);
/* Allocates disk space that the next eski_layout_clean frees. Does nothing on a file system without
 * fallocate. */
enum esk_err eski_layout_hold_space(struct esk_platform *platform, const char *folder,
                                    uint64_t bytes, struct esk_error *error);

/* A folder that cannot be listed counts as present, and a file that cannot be opened as absent. */
bool eski_has_folder(struct esk_platform *platform, const char *path);
bool eski_has_file(struct esk_platform *platform, const char *path);
/* Removes a folder with its contents, if it exists. */
enum esk_err eski_remove_tree(struct esk_platform *platform, const char *path,
                              struct esk_error *error);
/* Renames the folder `name` in `parent` to `scratch` before it empties it, so that a crash leaves
 * all of it or nothing under its name. The next call removes what is left of `scratch`. */
enum esk_err eski_remove_tree_atomically(struct esk_platform *platform, const char *parent,
                                         const char *name, const char *scratch,
                                         struct esk_error *error);
