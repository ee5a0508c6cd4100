/* SPDX-License-Identifier: Apache-2.0 */
/* The balancer: runs the placement plan of catalogue/placement/plan.h with a shard's view of the
 * nodes. */
#pragma once

#include "broker/core/broker_private.h"
#include "catalogue/placement/plan.h"

void eski_plan_init(struct esk_plan *plan, const struct esk_broker_shard *shard);

/* Makes the automatic decisions of the catalogue's leader, inside a change's `decide` in shard 0.
 * Begins the replica moves that are due and within the limits, raises the feature level, and
 * deletes removed nodes from the catalogue. Returns true if some work was postponed. */
bool eski_balancer_decide(struct esk_broker_shard *shard0, struct esk_catalogue_change *entry,
                          struct esk_buffer *placements);

/* Returns whether this node runs the balancer, and will correct even a small imbalance. Any shard
 * may call it in its loop. */
bool eski_balances_exactly(const struct esk_broker_shard *shard);
