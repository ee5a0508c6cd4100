/* SPDX-License-Identifier: Apache-2.0 */
/* Remembers the files that could not be removed, so that the next retention pass tries again. A
 * failed removal loses nothing, so it returns ESK_ERR_CONFLICT ("the name is still taken") instead
 * of the fatal ESK_ERR_IO.
 *
 * A retry must not hit a new file of the same name. A Raft group's folder that cannot be removed is
 * therefore renamed into the pool's folder, where no name is used twice. That is routine on NFS and
 * FUSE, which keep a deleted file under a hidden name while it is open. For a segment, only its
 * Raft group is remembered, and the partition decides which of its files are obsolete.
 *
 * Nothing is stored, because a start finds the same files. Any thread may call the functions. */
#pragma once

#include "base/error.h"
#include "platform/platform.h"

#define ESK_LEFTOVER_FOLDER_PREFIX "removed-"

struct esk_leftovers;
struct esk_pool;

/* Borrows `folder`, which is the pool's. */
struct esk_leftovers *eski_leftovers_create(struct esk_platform *platform, const char *folder);
void eski_leftovers_destroy(struct esk_leftovers *leftovers);
struct esk_leftovers *esk_pool_leftovers(struct esk_pool *pool);

/* Returns the code for a step of a removal that has synced nothing and has returned `err`. */
enum esk_err eski_removal_result(enum esk_err err, struct esk_error *error);

/* Remembers a file or folder in the pool's folder. */
void eski_leftovers_add(struct esk_leftovers *leftovers, const char *path);
/* Remembers an entry of the pool's folder if an earlier process has moved it there. */
enum esk_err eski_leftovers_adopt(void *leftovers, const char *name);
/* Moves a Raft group's folder into the pool's folder, and remembers it. Blocks. */
enum esk_err eski_leftovers_move_in(struct esk_leftovers *leftovers, const char *folder,
                                    struct esk_error *error);
bool esk_leftovers_exist(struct esk_leftovers *leftovers);
/* Removes the remembered files and folders, and keeps those that fail again. Blocks. */
enum esk_err esk_leftovers_remove(struct esk_leftovers *leftovers, struct esk_error *error);

/* Remembers that the group's folder has obsolete segment files. */
void esk_leftovers_add_group(struct esk_leftovers *leftovers, uint64_t group_id);
/* Forgets the group, and returns whether it was remembered. */
bool esk_leftovers_take_group(struct esk_leftovers *leftovers, uint64_t group_id);
