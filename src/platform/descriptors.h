/* SPDX-License-Identifier: Apache-2.0 */
/* Divides the process's file descriptor limit (RLIMIT_NOFILE) among its main users:
 * - Segment files. Storage opens them on demand and closes the least recently used.
 * - Client sockets. The server holds at most `connections` of them. Beyond that it accepts
 *   `administration` overflow connections for /healthz, /readyz, /metrics and /admin. Any other
 *   request on an overflow connection is refused because the broker is full, and the connection is
 *   closed.
 * - The remainder, for event loops, listeners, journals and files that are open only briefly.
 *
 * The shares depend only on the limit and the number of shards, so each component computes them
 * independently. They are not reservations: descriptors can still run out, because there is also a
 * system-wide limit. An open then fails with ESK_ERR_LIMIT, and the guard below retries it after
 * closing segment files. */
#pragma once

#include "platform/platform.h"

struct esk_descriptors {
    uint32_t connections;
    uint32_t administration; /* Overflow connections, in addition to `connections`. */
    uint32_t segments;       /* Segment files that may stay open between uses. */
};

/* Raises the soft descriptor limit to the hard limit, and returns the limit in effect. Any thread
 * may call it. */
uint64_t esk_descriptors_limit(void);
struct esk_descriptors esk_descriptors_divide(uint64_t limit, uint32_t shard_count);

/* Creates a platform that forwards all calls to `inner`, which is borrowed. If opening a file or
 * folder fails for lack of descriptors or memory, the guard calls `relieve` and retries. The call
 * fails with ESK_ERR_LIMIT only after several seconds of retries. `relieve` runs on the opening
 * thread, closes files that can be reopened later, and returns whether it closed any. */
struct esk_platform *esk_descriptors_guard_create(struct esk_platform *inner,
                                                  bool (*relieve)(void *context), void *context);
void esk_descriptors_guard_destroy(struct esk_platform *guard); /* Does nothing for nullptr. */
