/* SPDX-License-Identifier: Apache-2.0 */
/* Counts the records that retention or a trim deletes before a consumer group has read them. */
#pragma once

#include "broker/rpc/rpc.h"

/* Implements esk_log_shard_options.records_removed. `context` is the broker shard. */
void esk_broker_records_removed(void *context, uint64_t group_id, uint64_t first_offset,
                                uint64_t end_offset);

extern const struct esk_rpc_kind esk_removals_rpc;
