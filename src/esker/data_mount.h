/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the service from starting on a mount point whose file system is absent. The unit's state
 * directory esker-service has the file `data-mount`, whose two lines name the mount point and the
 * data directory of the last start on a file system of its own. Without that state directory in
 * STATE_DIRECTORY, these functions have no effect. They block, and are for the main thread. */
#pragma once

#include "observe/log.h"
#include "platform/platform.h"

/* Returns ESK_ERR_NOT_FOUND if `data_folder` is below the remembered mount point, and nothing is
 * mounted there. What the folder or the file system contains makes no difference. */
enum esk_err esk_data_mount_check(struct esk_platform *platform, const char *data_folder,
                                  struct esk_error *error);

/* Remembers the mount point of `data_folder`, which exists, if its file system is neither the
 * root's nor that of the state directory. A failure is only logged. */
void esk_data_mount_remember(struct esk_platform *platform, const char *data_folder,
                             const struct esk_log *log);
