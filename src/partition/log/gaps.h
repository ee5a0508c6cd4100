/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the offsets that recoveries have skipped. No list of them is stored, because the segments
 * and the manifest show them on every replica. Call the functions in the shard's loop. */
#pragma once

#include "partition/log/segment_state.h"
#include "partition/partition.h"

/* The leader epochs that a recovery skips, which are more than the lost replicas are likely to have
 * used. */
#define ESKI_EPOCH_GAP 1000

/* No other segment has that many offsets, and compaction never merges such a segment. */
static inline bool eski_segment_is_gap(const struct eski_segment *segment) {
    return segment->end_offset - segment->base_offset >= ESK_RESTORE_GAP;
}

/* Fills the empty list `gaps`. */
void eski_gaps_find(const struct esk_partition *partition, struct esk_offset_gaps *gaps);
