/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps repeated warnings and errors from flooding the log. An event's first line about each topic,
 * partition, Raft group, node or file is always written, and so is a line whose id a client has
 * got. Of its further lines, ESK_LOG_REPEATS_BURST are written at once, and then one in every
 * ESK_LOG_REPEAT_MS. The state is global, like standard error, and any thread may call these
 * functions. */
#pragma once

#include "observe/log.h"

#define ESK_LOG_REPEATS_BURST 100
#define ESK_LOG_REPEAT_MS 10000

/* Turns the limit on. Processes that simulate many brokers leave it off. */
void esk_log_repeats_limit(void);
/* Returns whether a warning or an error is to be written. If so, *suppressed is the number of the
 * event's lines that were left out since its last line. */
bool esk_log_repeats_admit(const struct esk_log *log, const char *event,
                           const struct esk_field *fields, size_t count, uint64_t *suppressed);
