/* SPDX-License-Identifier: Apache-2.0 */
/* Restores a backup into a data directory. The archive is unpacked into restore.tmp, and its files
 * move to the data directory once all are verified and synced. The empty restore.tmp then keeps
 * brokers from serving the folder until the restore is finished. The calls block, and run on the
 * main thread. */
#pragma once

#include "base/memory.h"
#include "platform/platform.h"

/* Unpacks the archive that it reads from `fd`, which may be a pipe and stays open. Returns
 * ESK_ERR_CONFLICT unless the folder is empty or missing. A rejected archive leaves the folder
 * empty. Sets *time_ms to the backup's time, and appends the lines that name a partial backup's
 * missing partitions to `missing`. */
enum esk_err esk_backup_unpack(struct esk_platform *platform, int fd, const char *data_folder,
                               int64_t *time_ms, struct esk_buffer *missing,
                               struct esk_error *error);
/* Removes restore.parts and restore.tmp, which completes the restore. The broker must have opened
 * the folder, and durably requested the reconciliation that creates the offset gap. */
enum esk_err esk_backup_finish_restore(struct esk_platform *platform, const char *data_folder,
                                       struct esk_error *error);
/* Returns ESK_ERR_CONFLICT if the folder has an unfinished restore. */
enum esk_err esk_backup_check_unpacked(const char *data_folder, struct esk_error *error);
