/* SPDX-License-Identifier: Apache-2.0 */
/* Reports to systemd, by the protocol of sd_notify(3). Without NOTIFY_SOCKET, as under a unit of
 * another type, these functions have no effect. Any thread may call them, and none blocks. */
#pragma once

#include "base/error.h"
#include "observe/log.h"
#include "observe/progress.h"

/* Call this once, before the others. */
void esk_systemd_begin(void);

/* Call this once a second. During the start, it reports the progress and extends the unit's
 * timeout. If the start waits for other nodes or has stalled, it reports the service as started,
 * so that systemctl returns, and systemd does not end the start. */
void esk_systemd_tick(const struct esk_progress *progress, const struct esk_log *log);

/* Reports that the broker serves. Call it again whenever `problem`, which may be nullptr, changes.
 */
void esk_systemd_serving(const char *problem);

/* Reports the failure with which the process will end. */
void esk_systemd_failed(const struct esk_error *error);

/* Returns the exit code for a start that `error` has ended. That is `usual` without systemd. With
 * systemd, the code tells the unit whether to try again: it is ESK_EXIT_MISSING if the error is
 * about something that may still arrive, and otherwise ESK_EXIT_USAGE if `is_invalid`. */
int esk_systemd_exit_code(const struct esk_error *error, bool is_invalid, int usual);
