/* SPDX-License-Identifier: Apache-2.0 */
/* Submits and applies the entries that add holes (partition/holes.h). */
#include "partition/holes.h"

#include "partition/log/log.h"
#include "storage/compaction/compaction.h"

struct esk_compaction_input eski_segment_written_part(const struct esk_partition *partition,
                                                      const struct eski_segment *segment) {
    return (struct esk_compaction_input){
        .base_offset = segment->base_offset,
        .end_offset =
            segment->written == segment->bytes ? segment->end_offset : partition->flush.offset,
        .bytes = segment->written,
        .revision = segment->revision,
    };
}

bool eski_holes_need_marks(const struct esk_partition *partition, uint64_t first, uint64_t end) {
    const struct eski_transactions *transactions = &partition->producers.transactions;
    return esk_aborted_has_marker_in(&transactions->aborted, first, end) ||
           esk_aborted_spans(&transactions->aborted, end) ||
           eski_transactions_stable_offset(transactions, end) < end;
}

void esk_partition_add_holes(struct esk_partition *partition, const struct esk_offset_set *holes,
                             struct esk_submit *submit) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer payload = {0};
    ESK_ASSERT(holes->count > 0);
    ESK_ASSERT(holes->at[holes->count - 1].end <= partition->next_offset);
    if (submit != nullptr) {
        *submit = (struct esk_submit){.done = submit->done};
    }
    /* Only a sealed segment can be rewritten. */
    if (holes->at[holes->count - 1].end > eski_active_segment(partition)->base_offset &&
        partition->submit.segment_offset <= eski_active_segment(partition)->base_offset) {
        eski_submit_roll(partition, nullptr);
    }
    esk_offset_set_encode(holes, &payload);
    eski_submit_internal(partition, ESK_ENTRY_HOLES, esk_block_copy(esk_buffer_slice(&payload)),
                         submit);
}

/* Adding a hole twice changes nothing, so a snapshot may already include the entry. */
enum esk_err eski_holes_apply(struct esk_partition *partition, const struct esk_entry *entry,
                              struct esk_error *error) {
    const struct esk_log_shard_options *options = &partition->shard->options;
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set added = {0};
    if (!esk_offset_set_decode(entry->payload, &added)) {
        return esk_fail(error, ESK_ERR_CORRUPT, "entry %llu has malformed holes",
                        (unsigned long long)entry->index);
    }
    esk_offset_set_remove(&added, 0, partition->log_start);
    esk_offset_set_add_all(&partition->producers.holes, &added);
    eski_producers_mark_changed(&partition->producers, entry->index);
    eski_batch_cache_clear(partition); /* It may outlast a released segment and its object. */
    for (size_t i = 0; i < added.count; i++) {
        if (eski_is_leading(partition) && options->records_removed != nullptr) {
            options->records_removed(options->peers_context, partition->group_id, added.at[i].first,
                                     added.at[i].end);
        }
        eski_segment_at(partition, added.at[i].first)->has_other_damage = false;
    }
    partition->shard->cleaner->holes_added(partition);
    return ESK_OK;
}
