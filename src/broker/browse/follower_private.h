/* SPDX-License-Identifier: Apache-2.0 */
/* A waiting follower is either in a line (follower.c) or parked at a dispatcher (dispatcher.c). */
#pragma once

#include "broker/browse/follower.h"

/* The most bytes of records that the loop copies or renders after one browse. */
#define ESKI_COPIED_BYTES_MAX (8u << 20)

/* --- follower.c --- */

/* Makes the follower wait for a browse of its own, or of a follower with its query and cursor. */
void eski_follower_line_up(struct esk_broker_shard *shard, struct esk_follower *follower);
/* Returns whether the follower's own browse is running. */
bool eski_follower_is_browsing(const struct esk_follower *follower);
/* Gives `to` the output of `from`, and charges its caller. Returns ESK_ERR_THROTTLED, or
 * ESK_ERR_AGAIN if the memory for responses is short; the output of `to` is then unchanged. */
enum esk_err eski_browse_copy_result(struct esk_broker_shard *shard, const struct esk_browse *from,
                                     struct esk_browse *to);

/* --- dispatcher.c --- */

/* Returns true if the follower is now parked. Otherwise it has to line up. */
bool eski_dispatcher_park(struct esk_broker_shard *shard, struct esk_follower *follower);
/* Ends the wait of a parked follower, and moves its cursor past what the dispatcher has read. */
void eski_dispatcher_unpark(struct esk_follower *follower);
/* The follower must not be parked. Does nothing if it has no subscription. */
void eski_dispatcher_unsubscribe(struct esk_follower *follower);
