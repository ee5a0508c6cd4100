/* SPDX-License-Identifier: Apache-2.0 */
/* The pool keeps the files of removed segments for reuse. Recycled files are written three times as
 * fast as growing files, and unlinking large files stalls the journal. The pool holds at most 1 GiB
 * or 2% of the disk. Files beyond that are shrunk in steps and unlinked, and small files are not
 * kept. The functions are thread-safe, run on workers, and hold no lock during a platform call.
 *
 * Only the pool truncates or reuses the file of a removed segment. It merely unlinks a file that
 * may have been lent to a socket (segment/loan.h).
 *
 * Before a file is reused, its header is durably marked as pooled, and both its segment name and
 * its pool name are durably removed. After a crash, no file is therefore both a segment and free,
 * whichever renames survived. Startup unlinks pool files without the mark. */
#pragma once

#include "base/error.h"
#include "platform/platform.h"

struct esk_pool;

/* Opens the pool in `folder` (<data-dir>/pool), which is created if missing, and adopts the files
 * in it. A limit_bytes of 0 selects the default. */
enum esk_err esk_pool_create(struct esk_platform *platform, const char *folder,
                             uint64_t limit_bytes, struct esk_pool **pool, struct esk_error *error);
void esk_pool_destroy(struct esk_pool *pool); /* All segment handles must be released first. */
/* Renames a pooled file, with its old contents, to `path`, and sets *taken if there was such a
 * file. The removal of its pool name is durable. Returns ESK_ERR_NOT_FOUND if the folder of `path`
 * is missing. */
enum esk_err esk_pool_take(struct esk_pool *pool, const char *path, uint64_t group_id, bool *taken,
                           struct esk_error *error);
/* Moves the segment file at `path` into the pool, or deletes it. A missing file is not an error. If
 * the header does not match the group, base offset and revision, the name is only unlinked, because
 * a power loss may have preserved the old name of a file that is now another segment. Existing
 * handles can read while their file stays open, and the file is not reused until they are
 * released. */
enum esk_err esk_pool_give(struct esk_pool *pool, const char *path, uint64_t group_id,
                           uint64_t base_offset, uint32_t revision, struct esk_error *error);
/* Deletes the segment file at `path` without pooling it. A missing file is not an error. A file
 * that handles still read is only unlinked. */
enum esk_err esk_pool_discard(struct esk_pool *pool, const char *path, uint64_t group_id,
                              uint64_t base_offset, uint32_t revision, struct esk_error *error);
/* Deletes all pooled files that may hold records of a deleted Raft group. Files that handles still
 * read are only unlinked. */
void esk_pool_erase_group(struct esk_pool *pool, uint64_t group_id);
/* Deletes the files that were in the pool at the first call, which gets a *number_end of 0 and sets
 * it. Returns nullptr if their contents are gone. Otherwise returns the path of a file that still
 * has some, perhaps as a segment (reused_files.h). The caller frees the path. */
char *eski_pool_erase_all(struct esk_pool *pool, uint64_t *number_end);
/* Limits the number of open segment files, which is unlimited by default. Call it before using the
 * pool. */
void esk_pool_limit_files(struct esk_pool *pool, size_t count_max);
/* Returns the bytes that esk_pool_empty would free. Any thread may call it. */
uint64_t esk_pool_free_bytes(struct esk_pool *pool);
/* Closes some idle segment files. Returns false if there are none. */
bool esk_pool_close_files(struct esk_pool *pool);
/* Deletes all free pooled files, as needed after ENOSPC. Returns the bytes freed. */
uint64_t esk_pool_empty(struct esk_pool *pool);
