/* SPDX-License-Identifier: Apache-2.0 */
/* The leader reconciler looks after the Raft groups that a shard leads. It announces them, changes
 * their membership to match their placements, completes finished moves, and transfers leadership
 * back to preferred leaders. It runs in the shard's loop. The calls do nothing before the start,
 * after the stop, and in a standalone broker. */
#pragma once

#include "broker/core/broker_private.h"
#include "partition/replicas.h"

void eski_leader_reconciler_start(struct esk_broker_shard *shard);
/* Stops the reconciler, and announces that the groups which this shard still leads have no leader.
 * The reconciler's catalogue change may still be in flight afterwards. */
void eski_leader_reconciler_stop(struct esk_broker_shard *shard);
void eski_leader_reconciler_fini(struct esk_broker_shard *shard);

/* Schedules a check of one group. The _all variant checks every group that this shard leads, and is
 * used when a node's status changes. */
void eski_leader_reconciler_mark(struct esk_broker_shard *shard, uint64_t group_id);
void eski_leader_reconciler_mark_all(struct esk_broker_shard *shard);

/* The callbacks for esk_log_shard_options. Their context is the struct esk_broker_shard. */
extern const struct esk_peer_ops eski_peer_ops;
