/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps the backups among the sources of `esker recover` open, because root may become a user who
 * cannot read them (data_folder.h). */
#pragma once

#include "esker/options.h"
#include "platform/platform.h"

/* Opens each source that is a file. Returns a platform on which those paths lead to the open files,
 * and whose other calls go to `inner`, or nullptr if there are no sources. Borrows `options`, and
 * blocks. */
struct esk_platform *esk_backup_files_open(struct esk_platform *inner,
                                           const struct esk_options *options);
/* Accepts nullptr. */
void esk_backup_files_close(struct esk_platform *platform);
