/* SPDX-License-Identifier: Apache-2.0 */
/* What operators can do with the log of a running process: change its level, and read its recent
 * warnings. The state is global, like standard error. Any thread may call these functions. */
#pragma once

#include "base/memory.h"
#include "observe/log.h"

#define ESK_LOG_LEVEL_COUNT (ESK_LOG_DEBUG + 1)
extern const char *const esk_log_level_names[ESK_LOG_LEVEL_COUNT];

/* Returns the level that esk_log_set_level has set, or else log->level. */
enum esk_log_level esk_log_get_level(const struct esk_log *log);
/* Overrides the level of all loggers, and reports that in `log` whatever the level is. */
void esk_log_set_level(const struct esk_log *log, enum esk_log_level level);

#define ESK_LOG_WARNINGS_KEPT 200
/* Appends the last lines of the levels warn and error, oldest first. They include the warnings that
 * the level has suppressed. */
void esk_log_recent_warnings(struct esk_buffer *lines);
