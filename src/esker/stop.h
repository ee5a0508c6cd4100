/* SPDX-License-Identifier: Apache-2.0 */
/* Decides when the broker stops. The first SIGTERM or SIGINT requests a clean stop, a failure
 * forces a stop, and a second signal ends the process immediately, like a crash. A
 * dedicated thread waits for signals, so they also take effect during a long startup or shutdown.
 *
 * SIGHUP requests a reload (esk_stop_on_hangup) and does not end the process. SIGPIPE and SIGXFSZ
 * are ignored; the affected writes return errors instead. */
#pragma once

#include "base/error.h"
#include "observe/log.h"

/* Exit codes. */
#define ESK_EXIT_CLEAN 0
#define ESK_EXIT_FAILURE 1
#define ESK_EXIT_USAGE 2
#define ESK_EXIT_MISSING 75 /* EX_TEMPFAIL. Only under systemd; see esk_systemd_exit_code. */

/* After a failure, the process has this many milliseconds to complete the requests in flight and
 * stop. Then the signal thread ends the process. */
#define ESK_STOP_FAILED_MS 5000

/* Starts the signal thread. Call this first in main, so that all other threads inherit the blocked
 * signals. Until esk_stop_serve, a stop signal exits with ESK_EXIT_CLEAN, since nothing has
 * started. Returns ESK_ERR_LIMIT if no thread can be created. */
enum esk_err esk_stop_begin(struct esk_error *error);
/* Marks the beginning of startup, after which a stop is logged and handled. `log` is borrowed for
 * the life of the process. */
void esk_stop_serve(const struct esk_log *log);

/* Starts a thread that requests a stop when standard input ends. Call it after esk_stop_serve.
 * Returns ESK_ERR_LIMIT if no thread can be created. */
enum esk_err esk_stop_on_eof(struct esk_error *error);

/* These two functions mark the start and end of an offline task that opens no listener, such as a
 * restore. After esk_stop_task_begin, a signal that interrupts the task makes the process exit with
 * a failure. esk_stop_task_end requests a stop. */
void esk_stop_task_begin(void);
void esk_stop_task_end(void);

/* Marks the end of startup; call it before the first listener opens. Returns false if a stop was
 * already requested. Until this call a stop signal ends the process immediately, because startup
 * can take long and is safe to interrupt anywhere. */
bool esk_stop_open(void);

/* Logs a broker failure and requests a stop. The first failure determines the outcome. Any thread
 * may call this. */
void esk_stop_fail(const struct esk_error *error);

/* Sets the function that esk_stop_wait runs, on the waiting thread, after a SIGHUP. Any number of
 * SIGHUPs that arrive before esk_stop_wait cause one call. Call this from the thread that will
 * wait. */
void esk_stop_on_hangup(void (*run)(void *context), void *context);

/* Sets the function that esk_stop_wait runs once a second. Call this from the thread that will
 * wait. */
void esk_stop_on_second(void (*run)(void *context), void *context);

/* Blocks until a signal or a failure requests a stop. Returns true after a failure. */
bool esk_stop_wait(void);
/* Returns whether a signal or a failure has requested a stop. */
bool esk_stop_requested(void);
