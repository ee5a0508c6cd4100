/* SPDX-License-Identifier: Apache-2.0 */
/* Shows the files of a backup without unpacking them. */
#pragma once

#include "platform/platform.h"

/* Verifies the archive at `path`, and makes that path a folder of the overlay (platform/overlay.h)
 * whose files show the archive's bytes. Sets *time_ms to the backup's time. Blocks, and returns the
 * errors of wire/backup/archive.h and platform/file.h. */
enum esk_err esk_backup_mount(struct esk_platform *overlay, const char *path, int64_t *time_ms,
                              struct esk_error *error);
