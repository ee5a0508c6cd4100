/* SPDX-License-Identifier: Apache-2.0 */
/* Support for consumers that fetch from a follower (KIP-392). All functions run in the shard's
 * event loop, and none blocks. */
#pragma once

#include "partition/partition.h"

/* Returns whether this replica is a follower that may serve a consumer now. It must know its
 * leader, reach a majority, keep applying entries, and not be lost or wait for a snapshot. On true,
 * the leader is asked to report commits at once, and the partition's watches are called when the
 * leader or the term changes. */
bool esk_partition_admit_follower_read(struct esk_partition *partition);

/* Returns whether this replica leads and may send a consumer to the follower on `node`. That
 * follower must be an in-sync voter that responds. On true, the follower is sent the commit index,
 * so that it has the consumer's offset when the consumer arrives. */
bool esk_partition_delegate_read(struct esk_partition *partition, uint32_t node);

/* Returns whether the shard has begun to transfer its leaderships because the node stops. */
bool esk_log_shard_is_leaving(const struct esk_log_shard *shard);

/* Records whether this node is stalled or slow. While it is, a follower ends a read that has waited
 * for the disk for a second with ESK_ERR_NOT_LEADER, also one that it began as the leader. */
void esk_log_shard_set_impaired(struct esk_log_shard *shard, bool is_impaired);
