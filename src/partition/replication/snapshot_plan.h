/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses the segments of a snapshot, so that a follower gets only what it lacks where that is
 * safe. The functions run in the leader's loop. */
#pragma once

#include "partition/replication/replication_private.h"

/* Fills in the snapshot's segments for a follower's first pull. Returns nullptr if they are final.
 * Otherwise the snapshot replaces the follower's files, and the result is the compacted segment
 * that holds pull->offset. The caller may then look that offset up, and call the next function. */
const struct eski_segment *eski_snapshot_plan(const struct esk_partition *partition,
                                              const struct eski_replica_message *pull,
                                              struct eski_partition_snapshot *snapshot);
/* Reduces the snapshot to a continuation of the follower's log. `position` is that of the first
 * batch at or above pull->offset in the segment that holds the offset. In the snapshot, that
 * segment then begins at the offset and lacks `position` bytes. */
void eski_snapshot_plan_continuation(const struct eski_replica_message *pull, uint64_t position,
                                     struct eski_partition_snapshot *snapshot);

/* Returns the first segment of a planned snapshot if its batches below the log start should be left
 * out, and otherwise nullptr. */
const struct eski_segment *
eski_snapshot_plan_trimmed(const struct esk_partition *partition,
                           const struct eski_replica_message *pull,
                           const struct eski_partition_snapshot *snapshot);
/* Makes that segment begin at `offset`, with the batch at `position`. */
void eski_snapshot_plan_rest(uint64_t offset, uint64_t position,
                             struct eski_partition_snapshot *snapshot);

/* Returns the size limit of a segment that lacks the first `bytes` of the other replicas'. */
static inline uint64_t eski_limit_after(uint64_t limit_bytes, uint64_t bytes) {
    return limit_bytes > bytes ? limit_bytes - bytes : 1;
}
