/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the broker process. Starts the platform, event loops, broker, connection layer and listeners
 * in that order, and stops them in reverse. Runs on the main thread, after esk_stop_begin, until a
 * stop is requested. */
#pragma once

#include "esker/listener_options.h"
#include "observe/log.h"

/* Returns the process's exit code (esker/stop.h). Failures are logged. */
int esk_startup_run(const struct esk_options *options, const struct esk_listener_plans *listeners,
                    const struct esk_log *log);
