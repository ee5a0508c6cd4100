/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the broker's log to stderr, one write per line, with wall-clock timestamps. If stderr is
 * systemd's journal, each line begins with its priority, such as <3> for an error.
 *
 * A dedicated thread does the writing, so a stalled reader (a stuck log driver, a paused pager, a
 * terminal after Ctrl-S) blocks no other thread. Unwritten lines wait in two buffers of 512 KiB,
 * with further room for warnings and errors. Other lines are dropped and counted, and once output
 * resumes a `log-dropped` event in their place reports the count. Flush before ending the process.
 */
#pragma once

#include "base/error.h"
#include "observe/log.h"
#include "runtime/crash.h"

/* The most seconds that esk_log_output_flush waits for queued lines to be written, so that a
 * stalled reader of stderr cannot prevent the exit. */
#define ESK_LOG_FLUSH_S 1

/* Starts the writer thread; call it once. From then on abort messages (base/assert.h) also go
 * through this thread. Returns ESK_ERR_LIMIT if no thread can be created. */
enum esk_err esk_log_output_begin(struct esk_error *error);

/* Returns a logger that writes through the writer thread. */
struct esk_log esk_log_to_stderr(enum esk_log_level level, bool json);

/* Queues raw lines as errors, such as a usage error. Each includes its newline. Any thread may call
 * this. */
void esk_log_output_write(const char *line, size_t size);

/* Waits until all queued lines are written, for at most ESK_LOG_FLUSH_S. Any thread may call
 * this. */
void esk_log_output_flush(void);

/* The reporter for esk_crash_install. It writes its line before it flushes the queue, whose lock
 * the crashed thread may hold. */
void esk_log_output_crash(const struct esk_crash *crash);
