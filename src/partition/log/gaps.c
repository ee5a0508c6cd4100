/* SPDX-License-Identifier: Apache-2.0 */
/* A gap is a segment, an object that such a segment became, or a range that the manifest lacks. A
 * manifest page, or an object of an older release, may have a gap among its records. */
#include "partition/log/gaps.h"

#include "base/min_max.h"
#include "model/record_batch.h"
#include "partition/log/tier.h"

static void add_range(struct esk_offset_gaps *gaps, uint64_t first, uint64_t end) {
    if (first < end) {
        esk_offset_gaps_add(gaps, (struct esk_offset_gap){first, end, end - first});
    }
}

/* Returns the skipped offsets of the item below `end`. A page may have 2^32 records, so the number
 * of its offsets alone proves no gap. */
static uint64_t skipped_in_item(const struct esk_manifest *manifest,
                                const struct esk_manifest_item *item, uint64_t end) {
    uint64_t first = item->name.base_offset, count = end - first;
    bool was_recovered = count > item->batch_bytes ||
                         (int64_t)item->last_epoch - item->first_epoch >= ESKI_EPOCH_GAP ||
                         (first < manifest->restored_offset && manifest->restored_offset < end);
    if (count < ESK_RESTORE_GAP || !was_recovered) {
        return 0;
    }
    return item->batch_bytes <= ESK_BATCH_HEADER_BYTES ? count : count - count % ESK_RESTORE_GAP;
}

void eski_gaps_find(const struct esk_partition *partition, struct esk_offset_gaps *gaps) {
    if (partition->next_offset < ESK_RESTORE_GAP || partition->segment_count == 0) {
        return;
    }
    const struct esk_manifest *manifest = eski_manifest_of(partition);
    uint64_t at = partition->log_start, local_start = partition->segments[0]->base_offset;
    for (size_t i = 0; manifest != nullptr && i < manifest->items.count; i++) {
        const struct esk_manifest_item *item = &manifest->items.at[i];
        uint64_t first = item->name.base_offset;
        uint64_t end = ESK_MIN(item->end_offset, local_start);
        if (first < end && at < end) {
            add_range(gaps, at, first);
            esk_offset_gaps_add(
                gaps, (struct esk_offset_gap){first, end, skipped_in_item(manifest, item, end)});
            at = end;
        }
    }
    add_range(gaps, at, local_start);
    for (size_t i = 0; i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (eski_segment_is_gap(segment)) {
            add_range(gaps, segment->base_offset, segment->end_offset);
        }
    }
}
