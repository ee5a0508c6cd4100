/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the oldest unfinished jobs of the queues, at which a retention that nobody chose stops. */
#pragma once

#include "partition/passes.h"

/* Implements esk_log_shard_options.find_holds, and updates the shard's `held_space`. `context` is
 * the broker shard. */
void esk_broker_find_holds(void *context, struct esk_hold_query *query);

extern const struct esk_rpc_kind esk_holds_rpc;
