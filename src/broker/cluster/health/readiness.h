/* SPDX-License-Identifier: Apache-2.0 */
/* Whether this node has caught up since its start, so that maintenance may continue with the next
 * node. A node that has become ready stays ready until it exits, whatever happens to it or to other
 * nodes. No timeout makes a node ready. A standalone broker is always ready.
 *
 * The functions do not block. Any loop may call those that take the broker. */
#pragma once

#include "broker/cluster/health/overview.h"

struct esk_broker;

/* Returns whether the node is ready. If it is not, *awaited receives the Raft groups for which it
 * was waiting at the last check. */
bool esk_broker_has_caught_up(const struct esk_broker *broker, struct esk_group_sample *awaited);
/* Makes the node ready on an operator's request. */
void esk_broker_override_readiness(struct esk_broker *broker);

struct eski_readiness *eski_readiness_create(struct esk_broker_shard *shard0);
/* Accepts nullptr. Shard 0 must have no operation in flight. */
void eski_readiness_destroy(struct eski_readiness *readiness);
/* Starts the next check if it is due. Called periodically in shard 0's loop. */
void eski_readiness_tick(struct eski_readiness *readiness);
