/* SPDX-License-Identifier: Apache-2.0 */
/* Computes distances between offsets without the gaps of recoveries. */
#include "model/offset_gaps.h"

#include "base/min_max.h"
#include "base/serde.h"

void esk_offset_gaps_add(struct esk_offset_gaps *gaps, struct esk_offset_gap gap) {
    if (gap.skipped == 0) {
        return;
    }
    if (gaps->count == ESK_OFFSET_GAPS_MAX) {
        gaps->at[1].first = gaps->at[0].first;
        gaps->at[1].skipped += gaps->at[0].skipped;
        gaps->count--;
        memmove(gaps->at, gaps->at + 1, gaps->count * sizeof gap);
    }
    gaps->at[gaps->count++] = gap;
}

uint64_t esk_offset_distance_estimate(uint64_t first, uint64_t end) {
    uint64_t rest = first < end ? (end - first) % ESK_RESTORE_GAP : 0;
    /* A range that is a little shorter than a gap begins or ends inside the gap. */
    return rest < ESK_RESTORE_GAP / 2 ? rest : 0;
}

static uint64_t skipped_within(const struct esk_offset_gap *gap, uint64_t first, uint64_t end) {
    first = ESK_MAX(first, gap->first);
    end = ESK_MIN(end, gap->end);
    if (first >= end) {
        return 0;
    }
    uint64_t size = gap->end - gap->first, skipped = end - first;
    if (gap->skipped < size && skipped < size) {
        skipped -= esk_offset_distance_estimate(first, end);
    }
    return ESK_MIN(skipped, gap->skipped);
}

uint64_t esk_offset_distance(const struct esk_offset_gaps *gaps, uint64_t first, uint64_t end) {
    uint64_t distance = first < end ? end - first : 0;
    for (uint32_t i = 0; i < gaps->count; i++) {
        distance -= skipped_within(&gaps->at[i], first, end);
    }
    return distance;
}

uint64_t esk_offset_before(const struct esk_offset_gaps *gaps, uint64_t end, uint64_t distance) {
    for (uint32_t i = gaps->count; i-- > 0;) {
        const struct esk_offset_gap *gap = &gaps->at[i];
        if (gap->end <= end && distance > end - gap->end) {
            distance -= end - gap->end;
            end = gap->end - gap->skipped;
        }
    }
    return distance < end ? end - distance : 0;
}

void esk_offset_gaps_serde(struct esk_serde *serde, struct esk_offset_gaps *gaps) {
    bool is_decoding = esk_serde_is_decoding(serde);
    bool is_present = is_decoding ? esk_reader_left(&serde->in) > 0 : gaps->count > 0;
    size_t count = is_present ? esk_serde_count(serde, gaps->count) : 0;
    if (is_decoding) {
        gaps->count = esk_serde_require(serde, count <= ESK_OFFSET_GAPS_MAX) ? (uint32_t)count : 0;
    }
    for (uint32_t i = 0; i < gaps->count; i++) {
        ESK_SERDE(serde, gaps->at[i].first);
        ESK_SERDE(serde, gaps->at[i].end);
        ESK_SERDE(serde, gaps->at[i].skipped);
    }
}
