/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the damage in a stopped node's segments into holes. The partition has no other replica, so
 * no entry is needed. Each segment is replaced atomically, as by compaction. */
#include "partition/holes.h"
#include "base/min_max.h"
#include "base/time_units.h"
#include "partition/log/log.h"
#include "partition/recovery/recovery.h"
#include "storage/repair/set_aside.h"

/* The active segment is sealed by its rewrite, so the log continues in a new one. */
static void begin_next_segment(struct esk_partition *partition) {
    struct eski_segment *sealed = eski_active_segment(partition);
    sealed->sealed = sealed->stored = true;
    eski_segment_add(partition, partition->next_offset)->begun_ms =
        esk_partition_time_ms(partition);
    partition->checkpoint.segment_offset = partition->next_offset;
    partition->checkpoint.segment_bytes = 0;
    partition->checkpoint.segment_timestamp_ms = -1;
}

static enum esk_err rewrite(struct esk_partition *partition, size_t index,
                            const struct esk_offset_set *holes, const struct esk_buffer *spares,
                            struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    const struct eski_segment *segment = partition->segments[index];
    const struct esk_compaction_input input = eski_segment_written_part(partition, segment);
    const struct esk_segment_copy copy = {input.base_offset, input.revision,
                                          .file_bytes = input.bytes};
    const struct esk_hole_rewrite request = {
        &input, segment->timestamp_ms, holes, spares,
        .marks_holes = eski_holes_need_marks(partition, input.base_offset, input.end_offset)};
    struct esk_compaction_result result;
    esk_pause(storage->platform, ESK_NS_PER_MS); /* The copy's folder is named after the time. */
    enum esk_err err =
        input.bytes > 0 ? esk_segment_files_set_aside(storage, partition->group_id, &copy, 1, error)
                        : ESK_OK;
    err = err ? err
              : esk_segment_rewrite_with_holes(storage, partition->group_id, &request, &result,
                                               error);
    if (err != ESK_OK) {
        return err;
    }
    if (index + 1 == partition->segment_count) {
        begin_next_segment(partition);
    }
    eski_segments_adopt(partition, index, 1, &result);
    eski_partition_check(partition);
    return esk_segment_remove_revision(storage, partition->group_id, input.base_offset,
                                       input.revision, error);
}

/* Finds the segment's spare batches in the journal or in tiered storage. They are then not lost. */
static enum esk_err find_spares(struct esk_partition *partition, const struct eski_segment *segment,
                                struct esk_offset_set *lost, struct esk_buffer *spares,
                                struct esk_error *error) {
    enum esk_err err = ESK_OK;
    struct esk_batch_header header;
    for (size_t i = 0; err == ESK_OK && i < lost->count; i++) {
        const struct esk_offset_range range = {ESK_MAX(lost->at[i].first, segment->base_offset),
                                               ESK_MIN(lost->at[i].end, segment->end_offset)};
        ESK_CLEANUP(esk_buffer_fini) struct esk_buffer uploaded = {0};
        const size_t old_size = spares->size;
        err = eski_spares_find(partition, range, spares, error);
        err = err ? err : eski_objects_read(partition, range, &uploaded, error);
        if (uploaded.size > spares->size - old_size) {
            spares->size = old_size;
            esk_buffer_append(spares, uploaded.data, uploaded.size);
        }
    }
    for (size_t at = 0; esk_batches_next(spares, &at, &header) != nullptr;) {
        esk_offset_set_remove(lost, (uint64_t)header.base_offset, esk_batch_end_offset(&header));
    }
    return err;
}

enum esk_err eski_holes_record(const struct esk_partition *partition,
                               const struct esk_loss_recorder *recorder,
                               struct esk_offset_range range, struct esk_error *error) {
    return recorder != nullptr && range.first < range.end
               ? recorder->record(recorder->context, partition->group_id, range.first, range.end,
                                  error)
               : ESK_OK;
}

enum esk_err eski_holes_make(struct esk_partition *partition,
                             const struct esk_loss_recorder *recorder, struct esk_offset_set *lost,
                             struct esk_error *error) {
    ESK_ASSERT(partition->machine == nullptr);
    ESK_ASSERT(partition->group == nullptr);
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set holes = {0};
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer spares = {0};
    struct esk_raft_group_state checkpointed;
    esk_offset_set_add_all(&holes, lost);
    esk_offset_set_add(&holes, 0, partition->log_start);
    enum esk_err err = eski_partition_ready(partition, error);
    err = err ? err : eski_partition_checkpoint_all(partition, &checkpointed, error);
    for (size_t i = 0; err == ESK_OK && i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (esk_offset_set_count_in(lost, segment->base_offset, segment->end_offset) > 0) {
            spares.size = 0;
            err = find_spares(partition, segment, lost, &spares, error);
            for (size_t j = 0; err == ESK_OK && j < lost->count; j++) {
                const struct esk_offset_range hole = {
                    ESK_MAX(lost->at[j].first, segment->base_offset),
                    ESK_MIN(lost->at[j].end, segment->end_offset)};
                err = eski_holes_record(partition, recorder, hole, error);
            }
            err = err ? err : rewrite(partition, i, &holes, &spares, error);
        }
    }
    return err;
}
