/* SPDX-License-Identifier: Apache-2.0 */
/* The real platform, which uses the operating system's files, clocks, random numbers and threads. A
 * process needs only one. Any thread may call its functions, but only workers may call those that
 * block (files and pause). Workers must be destroyed before the platform. */
#pragma once

#include "observe/log.h"
#include "platform/platform.h"

struct esk_platform *esk_runtime_platform_create(void);

/* Makes all writes end in the page cache, and all syncs succeed without effect, so that nothing is
 * durable. Call this before the first file is opened. */
void esk_runtime_platform_skip_syncs(struct esk_platform *platform);

/* Starts the fallback thread. If a later worker cannot get a thread because of a process or system
 * limit, the fallback runs that worker's mails, and the worker's name is logged. Without a
 * fallback, the process aborts in that case. Call this once, before the first worker is created.
 * `log` is borrowed. Returns ESK_ERR_LIMIT if the fallback thread cannot be started. */
enum esk_err esk_runtime_platform_prepare(struct esk_platform *platform, const struct esk_log *log,
                                          struct esk_error *error);
void esk_runtime_platform_destroy(struct esk_platform *platform); /* Does nothing for nullptr. */
