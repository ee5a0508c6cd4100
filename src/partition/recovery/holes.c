/* SPDX-License-Identifier: Apache-2.0 */
/* Turns the damage in a stopped node's segments into holes. The partition has no other replica, so
 * no entry is needed. Each segment is replaced atomically, as by compaction. */
#include "partition/holes.h"

#include "base/time_units.h"
#include "partition/log/log.h"
#include "partition/recovery/recovery.h"
#include "storage/repair/holes.h"
#include "storage/repair/set_aside.h"

enum esk_err esk_partition_find_lost(const struct esk_partition *partition,
                                     struct esk_offset_set *lost, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < partition->segment_count; i++) {
        const struct esk_compaction_input input =
            eski_segment_written_part(partition, partition->segments[i]);
        if (input.end_offset > partition->log_start) {
            err = esk_segment_find_lost(partition->shard->options.storage, partition->group_id,
                                        &input, lost, error);
        }
    }
    esk_offset_set_remove(lost, 0, partition->log_start);
    return err;
}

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
                            const struct esk_offset_set *holes, struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    const struct eski_segment *segment = partition->segments[index];
    const struct esk_compaction_input input = eski_segment_written_part(partition, segment);
    const struct esk_segment_copy copy = {input.base_offset, input.revision,
                                          .file_bytes = input.bytes};
    struct esk_compaction_result result;
    esk_pause(storage->platform, ESK_NS_PER_MS); /* The copy's folder is named after the time. */
    enum esk_err err =
        input.bytes > 0 ? esk_segment_files_set_aside(storage, partition->group_id, &copy, 1, error)
                        : ESK_OK;
    err = err ? err
              : esk_segment_rewrite_with_holes(storage, partition->group_id, &input,
                                               segment->timestamp_ms, holes, &result, error);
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

enum esk_err esk_partition_make_holes(struct esk_partition *partition,
                                      const struct esk_offset_set *lost, struct esk_error *error) {
    ESK_ASSERT(partition->machine == nullptr);
    ESK_ASSERT(partition->group == nullptr);
    ESK_CLEANUP(esk_offset_set_fini) struct esk_offset_set holes = {0};
    struct esk_raft_group_state checkpointed;
    esk_offset_set_add_all(&holes, lost);
    esk_offset_set_add(&holes, 0, partition->log_start);
    enum esk_err err = eski_partition_ready(partition, error);
    /* A producer that repeats a lost record must not be told that it is stored. */
    for (size_t i = 0; err == ESK_OK && i < lost->count; i++) {
        partition->recovery->has_rebuilt_state |=
            eski_producers_forget_lost(&partition->producers, lost->at[i].first, lost->at[i].end);
    }
    err = err ? err : eski_partition_checkpoint_all(partition, &checkpointed, error);
    for (size_t i = 0; err == ESK_OK && i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        if (esk_offset_set_count_in(lost, segment->base_offset, segment->end_offset) > 0) {
            err = rewrite(partition, i, &holes, error);
        }
    }
    return err;
}
