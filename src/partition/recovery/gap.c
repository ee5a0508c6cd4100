/* SPDX-License-Identifier: Apache-2.0 */
/* Skips a range of offsets, or of leader epochs, in a recovered partition. An offset gap is stored
 * like a segment from which compaction has removed all records, so reads, replication, retention
 * and tiered storage need no special code for it. The gap ends with an empty batch, which has the
 * new leader epoch. A fetch never sends that batch (broker/consume/fetch_shard.c).
 *
 * The new files lie above the stored checkpoint. If the start fails before the journal is opened,
 * the next start removes them. */
#include "partition/gap.h"

#include "partition/log/gaps.h"
#include "partition/log/tier.h"
#include "partition/recovery/recovery.h"

#define GAP_REVISION 1 /* Only a rewritten segment may have offset gaps. */

void esk_log_shard_ignore_downtime(struct esk_log_shard *shard) {
    size_t position = 0;
    for (struct esk_partition *partition;
         (partition = esk_log_shard_next_partition(shard, &position)) != nullptr;) {
        /* The old cluster may have deleted the expired objects, and reads would then fail until
         * these objects have expired here too. */
        bool needs_objects = eski_manifest_of(partition) != nullptr &&
                             partition->segment_count > 0 &&
                             eski_is_remote(partition, partition->log_start);
        if (!needs_objects) {
            eski_clock_rewind(partition, partition->recovered.clock.time_ms);
        }
    }
}

void esk_partition_raise_epoch(struct esk_partition *partition, int32_t seen_epoch) {
    struct esk_raft_group_state *state = &partition->recovered;
    ESK_ASSERT(partition->group == nullptr);
    if (seen_epoch > 0 && (uint64_t)seen_epoch > state->term) {
        state->term = (uint64_t)seen_epoch;
    }
    state->term += ESKI_EPOCH_GAP;
}

enum esk_err eski_segment_seal_file(const struct esk_partition *partition, struct esk_segment *file,
                                    struct esk_segment_summary *summary, struct esk_error *error) {
    struct esk_index index;
    esk_index_init(&index);
    enum esk_err err = esk_segment_sync(file, error);
    err = err ? err : esk_index_build(file, summary->end_offset, summary->bytes, &index, error);
    err = err ? err
              : esk_segment_seal(partition->shard->options.storage, partition->group_id, file,
                                 summary, &index, error);
    summary->largest_ms = index.timestamp_ms;
    esk_index_fini(&index);
    return err;
}

/* Seals the active segment, or drops it if it is empty. The partition then has no active
 * segment. */
static enum esk_err close_open_segment(struct esk_partition *partition, struct esk_error *error) {
    const struct eski_segment *open = eski_active_segment(partition);
    struct esk_segment_summary summary = {.base_offset = open->base_offset,
                                          .end_offset = open->end_offset,
                                          .bytes = open->bytes,
                                          .timestamp_ms = open->timestamp_ms,
                                          .horizon_ms = ESK_HORIZON_NONE};
    eski_segments_forget(partition, partition->segment_count - 1);
    if (summary.bytes == 0) {
        return ESK_OK;
    }
    struct esk_segment *file = nullptr;
    enum esk_err err = esk_segment_open(partition->shard->options.storage, partition->group_id,
                                        summary.base_offset, &file, error);
    err = err ? err : eski_segment_seal_file(partition, file, &summary, error);
    esk_segment_release(file);
    eski_segment_add_stored(partition, &summary);
    return err;
}

static enum esk_err add_gap_segment(struct esk_partition *partition, uint64_t end_offset,
                                    struct esk_error *error) {
    const struct esk_storage *storage = partition->shard->options.storage;
    uint8_t batch[ESK_BATCH_HEADER_BYTES];
    const struct esk_slice bytes = {batch, sizeof(batch)};
    struct esk_segment_summary summary = {.base_offset = partition->next_offset,
                                          .end_offset = end_offset,
                                          .bytes = sizeof(batch),
                                          .timestamp_ms = esk_partition_time_ms(partition),
                                          .horizon_ms = ESK_HORIZON_NONE,
                                          .revision = GAP_REVISION};
    struct esk_segment *file = nullptr;
    esk_batch_write_empty(batch, 1);
    esk_batch_patch(batch, (int64_t)end_offset - 1, (int32_t)partition->recovered.term);
    enum esk_err err = esk_segment_create_revision(storage, partition->group_id,
                                                   summary.base_offset, GAP_REVISION, &file, error);
    err = err ? err : esk_segment_append(file, 0, &bytes, 1, error);
    err = err ? err : eski_segment_seal_file(partition, file, &summary, error);
    err = err ? err : esk_segment_sync_names(storage, partition->group_id, error);
    esk_segment_release(file);
    eski_segment_add_stored(partition, &summary);
    return err;
}

static void continue_at(struct esk_partition *partition, uint64_t offset) {
    struct esk_checkpoint checkpoint = partition->checkpoint;
    checkpoint.next_offset = checkpoint.segment_offset = offset;
    checkpoint.log_start_offset = partition->log_start;
    checkpoint.segment_bytes = 0;
    checkpoint.segment_timestamp_ms = -1;
    eski_partition_reset_to(partition, &checkpoint);
    eski_segment_add(partition, offset)->begun_ms = esk_partition_time_ms(partition);
    esk_deadlines_remove(&partition->shard->segment_writer.oldest, &partition->flush.oldest);
    eski_partition_check(partition);
}

enum esk_err esk_partition_skip_to(struct esk_partition *partition, uint64_t offset,
                                   struct esk_error *error) {
    ESK_ASSERT(partition->machine == nullptr);
    ESK_ASSERT(partition->group == nullptr);
    ESK_ASSERT(offset > partition->next_offset);
    struct esk_raft_group_state checkpointed;
    enum esk_err err = eski_partition_ready(partition, error);
    err = err ? err : eski_partition_checkpoint_all(partition, &checkpointed, error);
    err = err ? err : close_open_segment(partition, error);
    err = err ? err : add_gap_segment(partition, offset, error);
    if (err == ESK_OK) {
        continue_at(partition, offset);
    }
    return err;
}

enum esk_err eski_partition_skip_missing(struct esk_partition *partition, uint64_t offset,
                                         struct esk_error *error) {
    struct esk_raft_group_state checkpointed;
    enum esk_err err = eski_partition_checkpoint_all(partition, &checkpointed, error);
    if (err != ESK_OK) {
        return err;
    }
    err = close_open_segment(partition, error);
    if (err != ESK_OK && err != ESK_ERR_CORRUPT) { /* A damaged segment gets its index in mend.c. */
        return err;
    }
    eski_segment_add_missing(partition, partition->next_offset, offset);
    continue_at(partition, offset);
    return ESK_OK;
}

enum esk_err esk_partition_raise_start(struct esk_partition *partition, uint64_t offset,
                                       struct esk_error *error) {
    enum esk_err err = eski_partition_ready(partition, error);
    err = err ? err
              : eski_partition_checkpoint_all(partition, &(struct esk_raft_group_state){0}, error);
    if (err != ESK_OK || offset <= partition->log_start) {
        return err;
    }
    partition->log_start = ESK_MIN(offset, partition->next_offset);
    eski_producers_trim_aborted(&partition->producers, partition->log_start);
    esk_offset_set_remove(&partition->producers.holes, 0, partition->log_start);
    partition->recovery->has_rebuilt_state = true;
    return eski_partition_ready(partition, error);
}

enum esk_err esk_partition_amend(struct esk_partition *partition, struct esk_slice payload,
                                 struct esk_error *error) {
    ESK_ASSERT(partition->applied_index == partition->durable_index);
    struct eski_entry applied = {.entry = {.index = ++partition->durable_index,
                                           .term = ESK_MAX(partition->durable_term, 1),
                                           .kind = partition->machine->entry_kind,
                                           .payload = payload}};
    partition->durable_term = applied.entry.term;
    partition->recovered.term = ESK_MAX(partition->recovered.term, applied.entry.term);
    enum esk_err err = eski_apply(partition, &applied, error);
    return err ? err
               : eski_partition_checkpoint_all(partition, &(struct esk_raft_group_state){0}, error);
}
