/* SPDX-License-Identifier: Apache-2.0 */
/* The memory of fetch responses that their clients have not read yet. All shards share one budget,
 * because a response may be larger than a shard's request memory. Slow readers therefore make
 * responses smaller, but take no memory from other requests until the budget is exceeded.
 * Any thread may call these functions. */
#ifndef ESK_BROKER_CORE_FETCH_MEMORY_H
#define ESK_BROKER_CORE_FETCH_MEMORY_H

#include "broker/core/shards.h"
#include "observe/limits.h"

struct esk_limit_usage esk_fetch_memory(const struct esk_broker *broker);
/* Returns the most bytes that the next response should have. */
uint64_t esk_fetch_memory_allowance(const struct esk_broker_shard *shard);
/* Counts bytes that are already allocated. Returns false if the budget is now exceeded; the caller
 * then charges them to the request memory too, so that further requests wait. */
bool esk_fetch_memory_count(struct esk_broker_shard *shard, uint64_t bytes);
void esk_fetch_memory_release(struct esk_broker_shard *shard, uint64_t bytes);

#endif
