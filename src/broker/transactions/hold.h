/* SPDX-License-Identifier: Apache-2.0 */
/* Holds back the commit and abort decisions of a transaction coordinator while a cluster backup
 * establishes its consistent point (broker/backup/cut_private.h).
 *
 * During a hold, the coordinator submits no new state for any transactional id, and requests wait
 * as they do for a slow disk. A hold ends by itself after ESK_HOLD_MS, or when the partition's
 * leadership ends. All calls are made in the loop of the offset partition's shard. */
#pragma once

#include "broker/core/shards.h"

/* The longest time for which a backup may delay transaction decisions. It is shorter than the time
 * that another node waits for the coordinator's response. */
#define ESK_HOLD_MS 8000

/* Starts to delay the offset partition's transaction decisions. `token` must be random and nonzero,
 * and repeating the call with the same token changes nothing. Returns ESK_ERR_NOT_LEADER if this
 * shard is not the coordinator, and ESK_ERR_CONFLICT if another token holds the partition. */
enum esk_err esk_decisions_hold(struct esk_broker_shard *shard, uint32_t partition, uint64_t token);
/* Lets the transaction decisions that this token delayed continue. Returns false if the hold had
 * already ended, by its timeout or a leader change. */
bool esk_decisions_release(struct esk_broker_shard *shard, uint32_t partition, uint64_t token);
