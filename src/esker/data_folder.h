/* SPDX-License-Identifier: Apache-2.0 */
/* Opens the data directory for this process, before any file in it is used. For the main thread. */
#pragma once

#include "observe/log.h"
#include "platform/platform.h"

/* Creates the directory if it is missing, holds it (runtime/data_directory.h) and has it watched.
 * Refuses a file, an unfinished restore, and the service's mount point without its file system.
 *
 * `is_offline` is for a run that converts the directory and exits. If root starts such a run, the
 * process continues as the owner of the data, so that this user can open the new files. */
enum esk_err esk_data_folder_open(struct esk_platform *platform, const char *path, bool is_offline,
                                  const struct esk_log *log, struct esk_error *error);
