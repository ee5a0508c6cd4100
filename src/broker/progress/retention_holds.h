/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the unfinished jobs of the queues, which a retention that nobody chose keeps. */
#pragma once

#include "partition/passes.h"

/* Implements esk_log_shard_options.find_holds, and updates the shard's `held_space`. `context` is
 * the broker shard. */
void esk_broker_find_holds(void *context, struct esk_hold_query *query);
/* Does the same for a query outside a retention pass, and leaves `held_space` as it is. */
void esk_broker_find_unheld(void *context, struct esk_hold_query *query);
/* Sets each hold's offset to the first at which some queue may have a delayed job, because it knows
 * of one or has not searched that far. Needs ESK_LEVEL_HOLES. */
void esk_broker_find_possible_delays(void *context, struct esk_hold_query *query);

/* Only the second RPC has ranges. It replaces the first at ESK_LEVEL_HOLES. */
extern const struct esk_rpc_kind esk_holds_rpc, esk_held_ranges_rpc;
