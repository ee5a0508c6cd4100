/* SPDX-License-Identifier: Apache-2.0 */
/* The offsets that recoveries have skipped in one partition, so that lags and record counts can
 * leave them out. The functions are pure, and any thread may call them.
 *
 * Where the position of a gap is unknown, its size identifies it. A recovery skips 2^32 offsets
 * above the highest known offset, so a distance of 2^32 + 7 is one gap and 7 other offsets. */
#pragma once

#include <stdint.h>

/* The offsets that a recovery skips, because the lost cluster may have assigned them. */
#define ESK_RESTORE_GAP (UINT64_C(1) << 32)
#define ESK_OFFSET_GAPS_MAX 4

struct esk_serde;

/* `skipped` of the offsets in [first, end) were skipped. Usually all of them were. */
struct esk_offset_gap {
    uint64_t first, end, skipped;
};

/* In ascending order. All zero is the empty list. */
struct esk_offset_gaps {
    uint32_t count;
    struct esk_offset_gap at[ESK_OFFSET_GAPS_MAX];
};

/* Adds a gap above the others, unless it skips nothing. A full list merges its oldest two. */
void esk_offset_gaps_add(struct esk_offset_gaps *gaps, struct esk_offset_gap gap);
/* Returns how many offsets of [first, end) were not skipped, which is 0 if first >= end. */
uint64_t esk_offset_distance(const struct esk_offset_gaps *gaps, uint64_t first, uint64_t end);
/* Does the same for a range whose gaps are unknown, such as one that retention has removed. The
 * result is right only if it is below 2^31. */
uint64_t esk_offset_distance_estimate(uint64_t first, uint64_t end);
/* Returns the offset that has the given distance to `end`, or 0 if there is none. Near a gap whose
 * position is unknown, the result may be lower. */
uint64_t esk_offset_before(const struct esk_offset_gaps *gaps, uint64_t end, uint64_t distance);
/* Encodes or decodes the last field of a message. An empty list takes no bytes. */
void esk_offset_gaps_serde(struct esk_serde *serde, struct esk_offset_gaps *gaps);
