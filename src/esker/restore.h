/* SPDX-License-Identifier: Apache-2.0 */
/* The first step of --restore, after which the broker opens the data once. For the main thread. */
#pragma once

#include "observe/log.h"
#include "platform/platform.h"

/* Opens the data directory `folder`, and unpacks the file `backup` into it, or standard input for
 * "-". Logs the partitions that the backup lacks, and sets *is_partial if there are any. */
enum esk_err esk_restore_unpack(struct esk_platform *platform, const char *backup,
                                const char *folder, const struct esk_log *log, bool *is_partial,
                                struct esk_error *error);
