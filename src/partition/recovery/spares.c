/* SPDX-License-Identifier: Apache-2.0 */
/* A journal's file stays until all its entries are checkpointed, so it has second copies of recent
 * batches. These spare batches replace the ones that the segments have lost. Each search reads the
 * whole journal, so the first one remembers which offsets it has. Blocks. */
#include "base/min_max.h"
#include "partition/log/gaps.h"
#include "partition/recovery/recovery.h"
#include "storage/compaction/compaction.h"

struct search {
    struct esk_partition *partition;
    struct esk_offset_range wanted;
    struct esk_buffer *batches;
    size_t old_size;
    uint64_t term;
};

/* A mirror's trailers cannot be derived, and it copies the records again. */
bool eski_spare_parse(const struct esk_entry *entry, struct esk_batch_header *header) {
    return esk_entry_has_batch(entry->kind) && entry->kind != ESK_ENTRY_MIRRORED_BATCH &&
           esk_batch_parse(entry->payload, header, nullptr) == ESK_OK;
}

static enum esk_err take_entry(void *context, uint64_t, const struct esk_entry *entry,
                               struct esk_error *) {
    struct search *search = context;
    struct esk_offset_range *spare = &search->partition->recovery->spare_offsets;
    struct esk_batch_header header;
    if (entry->term >= search->term + ESKI_EPOCH_GAP) { /* A recovery may have reused offsets. */
        search->batches->size = search->old_size;
        *spare = (struct esk_offset_range){};
    }
    search->term = entry->term;
    if (!eski_spare_parse(entry, &header) || (uint64_t)header.base_offset < spare->end) {
        return ESK_OK;
    }
    const uint64_t first = (uint64_t)header.base_offset, end = esk_batch_end_offset(&header);
    *spare = (struct esk_offset_range){spare->end > 0 ? spare->first : first, end};
    if (ESK_MAX(first, search->partition->log_start) >= search->wanted.first &&
        end <= search->wanted.end && end > search->partition->log_start &&
        esk_offset_set_count_in(&search->partition->producers.holes, first, end) == 0) {
        esk_buffer_append(search->batches, entry->payload.data, header.size_bytes);
    }
    return ESK_OK;
}

enum esk_err eski_spares_find(struct esk_partition *partition, struct esk_offset_range wanted,
                              struct esk_buffer *batches, struct esk_error *error) {
    struct eski_partition_recovery *recovery = partition->recovery;
    const struct esk_log_shard *shard = partition->shard;
    uint64_t cleaned = 0;
    if (!eski_keeps_all(shard) || wanted.first >= wanted.end ||
        (recovery->knows_spares && (wanted.end <= recovery->spare_offsets.first ||
                                    wanted.first >= recovery->spare_offsets.end))) {
        return ESK_OK;
    }
    /* Compaction may have removed a record together with its tombstone. */
    enum esk_err err =
        esk_cleaned_load(shard->options.storage, partition->group_id, &cleaned, nullptr, error);
    struct search search = {
        partition, {ESK_MAX(wanted.first, cleaned), wanted.end}, batches, batches->size, 0};
    recovery->knows_spares = true;
    recovery->spare_offsets = (struct esk_offset_range){};
    return err ? err
               : esk_journal_recovery_search(shard->recovery, partition->group_id, take_entry,
                                             &search, error);
}

void eski_segment_prepend_missing(struct esk_partition *partition, uint64_t base_offset) {
    eski_segment_add_missing(partition, base_offset, partition->segments[0]->base_offset);
    struct eski_segment *added = eski_active_segment(partition);
    memmove(partition->segments + 1, partition->segments,
            (partition->segment_count - 1) * sizeof(struct eski_segment *));
    partition->segments[0] = added;
}

enum esk_err eski_spares_prepend(struct esk_partition *partition, uint64_t start_offset,
                                 struct esk_error *error) {
    const uint64_t local_start = partition->segments[0]->base_offset;
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer spares = {0};
    enum esk_err err = eski_spares_find(
        partition, (struct esk_offset_range){0, start_offset < local_start ? local_start : 0},
        &spares, error);
    struct esk_batch_header header;
    for (size_t at = 0; err == ESK_OK && esk_batches_next(&spares, &at, &header) != nullptr;) {
        if (esk_batch_end_offset(&header) > start_offset) {
            eski_segment_prepend_missing(partition, (uint64_t)header.base_offset);
            break;
        }
    }
    return err;
}
