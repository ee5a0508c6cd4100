/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the frames that surround the nodes' parts in a cluster backup
 * (docs/reference/file-formats.md). Each call appends to backup->bytes and continues
 * backup->checksum. No call blocks. */
#pragma once

#include "backup/backup.h"
#include "wire/backup/archive.h"

/* The folder in the data directory that holds the parts until a restore has merged them. It has a
 * subfolder for each node id, and for each offset partition a file named by the prefix and the Raft
 * group id. */
#define ESK_BACKUP_PARTS_FOLDER ESK_ARCHIVE_PARTS_FOLDER
#define ESK_BACKUP_OFFSETS_PREFIX "offsets-"

/* Appends the archive's opening frames. `missing` has a line for each partition that the backup
 * lacks, and may be empty. */
void esk_backup_put_head(struct esk_backup *backup, uint64_t total_bytes, int64_t time_ms,
                         struct esk_slice missing);
/* Appends about a MiB of an offset partition's snapshot from `position` on, and returns the next
 * position. The snapshot is complete when the result equals snapshot.size. */
size_t esk_backup_put_offsets(struct esk_backup *backup, uint64_t group_id,
                              struct esk_slice snapshot, size_t position);
/* Appends the end frame and sets is_whole. */
void esk_backup_put_end(struct esk_backup *backup);
