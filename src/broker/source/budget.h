/* SPDX-License-Identifier: Apache-2.0 */
/* The memory that a shard holds for the sources of mirrors. Only the shards with a journal copy
 * records, so they divide a third of the whole node's request memory, and their use is charged to
 * all shards equally. Like a large request, an excess is not charged, so clients are still served.
 * Functions run in the shard's loop. */
#pragma once

#include "broker/core/shards.h"

uint64_t esk_source_budget_bytes(const struct esk_broker_shard *shard);
/* Returns the size of the largest response, and so of the largest batch, that the memory allows. */
uint64_t esk_source_response_bytes_max(const struct esk_broker_shard *shard);
/* Returns whether the shard may receive one further response with records. */
bool esk_source_budget_has_room(const struct esk_broker_shard *shard);
/* A negative number releases memory. Only records use up the room, because the holders of other
 * responses may be waiting for records. */
void esk_source_budget_add(struct esk_broker_shard *shard, int64_t bytes, bool are_records);
