/* SPDX-License-Identifier: Apache-2.0 */
/* Leaves the gap in the offsets after an operator has accepted a loss. The catalogue stores where
 * the gap ends, and an elected replica fills its log up to there before it begins to lead. No
 * client can therefore get the offset of a lost record, even if the node crashes in between.
 *
 * As after a mirror's failover, the gap is a segment of its own that has only empty batches. */
#include "partition/log/gaps.h"
#include "partition/log/raft/raft.h"
#include "partition/producers/mirrored_state.h"
#include "partition/salvage.h"

#include "base/min_max.h"

void esk_partition_require_gap(struct esk_partition *partition, uint64_t end_offset) {
    partition->gap_end_offset = partition->machine == nullptr ? end_offset : 0;
}

/* The batch passes the watermark, because the partition would otherwise not even serve reads. */
static void append_filler(struct esk_partition *partition, uint64_t offset, uint32_t count) {
    struct esk_block *block = esk_block_create(ESK_BATCH_HEADER_BYTES + ESK_MIRRORED_TRAILER_BYTES);
    block->size = ESK_BATCH_HEADER_BYTES;
    esk_batch_write_empty(block->data, count);
    esk_batch_patch(block->data, (int64_t)offset, (int32_t)esk_raft_group_term(partition->group));
    eski_mirrored_trailer_write(
        (struct esk_mirrored_batch){.block = block, .role = ESK_MIRRORED_PLAIN}, 0);
    eski_room_overdraw(partition->shard, block->size);
    struct eski_pending_entry *pending =
        eski_pending_create(partition, ESK_ENTRY_MIRRORED_BATCH, block);
    pending->append.strict = true;
    pending->batch_bytes = block->size;
    pending->entry.timestamp_ms = esk_partition_time_ms(partition);
    pending->entry.record_count = count;
    pending->entry.base_offset = offset;
    eski_append_pending(pending, ESK_MIRRORED_TRAILER_BYTES);
}

bool eski_offset_gap_append(struct esk_partition *partition) {
    const uint64_t end = partition->gap_end_offset;
    if (end == 0 || partition->shard->stopping || partition->shard->failed) {
        return false;
    }
    const struct eski_segment *active = eski_active_segment(partition);
    if (partition->next_offset >= end && !eski_segment_is_gap(active)) {
        return false;
    }
    /* After a crash, the active segment may be empty, or have some of the fillers. */
    const uint64_t span = active->end_offset - active->base_offset;
    if (active->bytes != span / ESK_BATCH_OFFSETS_MAX * ESK_BATCH_HEADER_BYTES) {
        eski_append_internal(partition, ESK_ENTRY_SEGMENT_ROLL,
                             eski_offset_payload(partition->next_offset), nullptr);
    }
    uint64_t offset = partition->next_offset;
    while (offset < end) {
        const uint32_t count = (uint32_t)ESK_MIN(end - offset, ESK_BATCH_OFFSETS_MAX);
        append_filler(partition, offset, count);
        offset += count;
    }
    eski_append_internal(partition, ESK_ENTRY_SEGMENT_ROLL, eski_offset_payload(offset), nullptr);
    eski_partition_mark_ready(partition);
    return true;
}
