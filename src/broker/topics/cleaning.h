/* SPDX-License-Identifier: Apache-2.0 */
/* Runs retention or compaction on all partitions on demand. The background passes are not affected;
 * a request that arrives during a pass waits for a pass that begins afterwards. In a cluster, every
 * responding node runs a pass, and the results are summed. */
#pragma once

#include <stdint.h>

struct esk_broker_shard;

/* Owned by the caller, and must stay valid until `done`. */
struct esk_cleaning {
    void (*done)(struct esk_cleaning *cleaning); /* Called once, in the caller's loop. */
    uint64_t segments;        /* Output: the segments that were deleted or compacted. */
    uint64_t records_removed; /* Output of compaction. */
    uint64_t open_segments;   /* Output of retention: expired active segments that await sealing. */
    uint64_t bytes_freed;     /* Output: how much the logs have shrunk. */
};
void esk_broker_run_retention(struct esk_broker_shard *shard, struct esk_cleaning *cleaning);
void esk_broker_run_compaction(struct esk_broker_shard *shard, struct esk_cleaning *cleaning);

extern const struct esk_rpc_kind esk_cleaning_rpc;
