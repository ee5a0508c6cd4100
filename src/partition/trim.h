/* SPDX-License-Identifier: Apache-2.0 */
/* What a trim needs to know of a leader that full disks may keep from committing. partition.h has
 * the trim itself. All functions run in the shard's event loop. */
#pragma once

#include "partition/partition.h"

#define ESK_TRIM_ANY_TIME (-1)

/* Returns the offset after the last record that may have been acknowledged. That is the high
 * watermark, except on a new leader that has committed nothing: an earlier leader may have
 * acknowledged any batch in its log. Those batches count up to the first one with a timestamp of
 * at least before_ms, or all of them with ESK_TRIM_ANY_TIME. */
uint64_t esk_partition_trim_end(struct esk_partition *partition, int64_t before_ms);
/* Returns whether the replica has applied an entry of a later leader epoch than `epoch`. */
bool esk_partition_has_passed_epoch(const struct esk_partition *partition, int32_t epoch);
/* Returns the node of a voter without room for which a blocked leader waits, or else 0. */
uint32_t esk_partition_blocking_node(const struct esk_partition *partition);
/* Returns whether this replica is a blocked leader of a topic's partition, and has waited for 1 s
 * for a full voter, or for 5 s for a voter that needs a snapshot. */
bool esk_partition_is_stalled(const struct esk_partition *partition);
