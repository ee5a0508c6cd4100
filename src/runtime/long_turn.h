/* SPDX-License-Identifier: Apache-2.0 */
/* Logs the iterations of an event loop that take too long, with the request that caused them.
 *
 * An iteration is divided into spans. A span ends with its callback, or when a second request is
 * noted in the same callback. The longest span gets the blame. A request is noted when it starts
 * and when it responds, so that the work of a later callback is attributed to it too. */
#pragma once

#include "base/bytes.h"
#include "observe/log.h"
#include "platform/executor.h"

#define ESK_LONG_TURN_MS 100

/* Makes a loop log each iteration that takes `limit_ms` of CPU time. It borrows `log`. Any thread
 * may call this, once. */
void esk_loop_log_long_turns(struct esk_loop *loop, const struct esk_log *log, uint32_t limit_ms);
/* Says which request the running callback works for. `protocol` and `operation` must be static, and
 * `peer` is an IPv6 or IPv4-mapped address. Only the loop's thread may call this. */
void esk_loop_note_request(struct esk_loop *loop, const char *protocol, const char *operation,
                           struct esk_slice user, const uint8_t peer[16]);
