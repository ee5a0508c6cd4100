/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a broker from starting empty on a mount point whose file system is absent. A file outside
 * that file system has two lines, which name the mount point and the data directory of the last
 * start. The service has one such file, `data-mount` in its state directory esker-service. Other
 * brokers have one for each data directory, in esker/data-mounts below XDG_STATE_HOME.
 *
 * The functions block, and are for the main thread. */
#pragma once

#include "observe/log.h"
#include "platform/platform.h"

/* Returns ESK_ERR_NOT_FOUND if `data_folder` is below the remembered mount point, and nothing is
 * mounted there. Outside the service, a folder with data passes, because it may have been moved. */
enum esk_err esk_data_mount_check(struct esk_platform *platform, const char *data_folder,
                                  struct esk_error *error);

/* Remembers the mount point of `data_folder`, which exists, if its file system is not the root's,
 * the state directory's or one for temporary files. A failure is only logged. */
void esk_data_mount_remember(struct esk_platform *platform, const char *data_folder,
                             const struct esk_log *log);
