/* SPDX-License-Identifier: Apache-2.0 */
/* The thread that reports the progress of a start (observe/progress.h): to systemd every second,
 * and in the log every five. Each second, it also checks that --data-dir still names the held
 * directory. If it names another, the thread stops the broker with a failure. The main thread
 * cannot do this work, because a recovery or a hung file system would block it. */
#pragma once

#include "base/error.h"
#include "observe/log.h"

/* Starts the thread, which runs until the process ends and borrows `log`. Call it once. Returns
 * ESK_ERR_LIMIT if no thread can be created. */
enum esk_err esk_watch_begin(const struct esk_log *log, struct esk_error *error);
/* Adds the check of the data directory, which must be held by now. */
void esk_watch_data_directory(void);
