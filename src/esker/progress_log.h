/* SPDX-License-Identifier: Apache-2.0 */
/* Logs the progress of a long start (observe/progress.h), during which the client ports are closed.
 * Only the main thread calls these functions. */
#ifndef ESK_ESKER_PROGRESS_LOG_H
#define ESK_ESKER_PROGRESS_LOG_H

#include "observe/log.h"

/* Starts a thread that logs the current step every five seconds. If no thread can be created, the
 * start goes on without these lines. */
void esk_progress_log_begin(const struct esk_log *log);
/* Ends that thread, and waits for it. */
void esk_progress_log_end(void);

#endif
