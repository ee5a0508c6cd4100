/* SPDX-License-Identifier: Apache-2.0 */
/* Extends a replayed log with batches from other replicas. Each batch is replayed as the next Raft
 * entry. Its original entry is gone, so the trailer is derived from the batch, as in rebuild.c, and
 * the sequence numbers of HTTP and ES01 producers are not recorded. Blocks. */
#include "partition/audit.h"

#include "base/min_max.h"
#include "partition/gap.h"
#include "partition/producers/producer_state.h"
#include "partition/recovery/recovery.h"

#define TRAILER_ROOM_BYTES 64

static enum esk_err replay_next(struct esk_partition *partition, enum esk_entry_kind kind,
                                int32_t epoch, struct esk_slice payload, struct esk_error *error) {
    const struct esk_entry entry = {
        .index = partition->durable_index + 1,
        .term = ESK_MAX(partition->durable_term, (uint64_t)ESK_MAX(epoch, 1)),
        .kind = kind,
        .payload = payload};
    partition->recovered.term = ESK_MAX(partition->recovered.term, entry.term);
    return eski_replay_entry(partition->shard, partition->group_id, &entry, error);
}

static enum esk_err replay_offset(struct esk_partition *partition, enum esk_entry_kind kind,
                                  uint64_t offset, struct esk_error *error) {
    uint8_t payload[8];
    esk_store_u64(payload, offset);
    return replay_next(partition, kind, 0, esk_slice(payload, sizeof(payload)), error);
}

static struct eski_producer_state_trailer derive_trailer(struct esk_partition *partition,
                                                         const struct esk_batch_header *header,
                                                         struct esk_slice batch) {
    struct eski_producer_state_trailer trailer = {.used_ms = esk_partition_time_ms(partition)};
    if (header->attributes & ESK_BATCH_CONTROL) {
        uint32_t serial = esk_marker_batch_serial(batch);
        trailer.serial = ESK_MAX(serial, (uint32_t)ESK_REBUILT_SERIAL);
        trailer.commits = esk_marker_batch_commits(batch);
        return trailer;
    }
    const struct eski_producer_state *state =
        esk_u64_map_get(&partition->producers.states_by_id, (uint64_t)header->producer_id);
    trailer.serial = header->attributes & ESK_BATCH_TRANSACTIONAL ? ESK_REBUILT_SERIAL : 0;
    trailer.begins_anew = state == nullptr || state->applied.epoch != header->producer_epoch;
    trailer.owner = state != nullptr ? state->owner : 0;
    return trailer;
}

static enum esk_err replay_batch(struct esk_partition *partition, struct esk_block *batch,
                                 const struct esk_batch_header *header, struct esk_error *error) {
    const struct eski_segment *active = eski_active_segment(partition);
    size_t size = batch->size;
    enum esk_err err = ESK_OK;
    if (active->bytes > 0 && active->bytes + size > (uint64_t)partition->settings.segment_bytes) {
        err = replay_offset(partition, ESK_ENTRY_SEGMENT_ROLL, partition->next_offset, error);
    }
    if (header->producer_id >= 0) {
        const struct eski_producer_state_trailer trailer =
            derive_trailer(partition, header, esk_slice(batch->data, size));
        size += eski_producer_state_trailer_write(batch, &trailer);
    }
    enum esk_entry_kind kind =
        header->producer_id >= 0 ? ESK_ENTRY_IDEMPOTENT_BATCH : ESK_ENTRY_BATCH;
    return err == ESK_OK ? replay_next(partition, kind, header->leader_epoch,
                                       esk_slice(batch->data, size), error)
                         : err;
}

/* Replays the batch at *position of a file of `size` bytes, and advances the position. */
static enum esk_err take_batch(struct esk_partition *partition, struct esk_file *file,
                               uint64_t size, uint64_t epoch_max, uint64_t *position,
                               struct esk_error *error) {
    uint8_t head[ESK_BATCH_HEADER_BYTES];
    struct esk_batch_header header;
    enum esk_err err = esk_file_read_exactly(file, head, sizeof(head), *position, error);
    if (err != ESK_OK) {
        return err;
    }
    const char *fault = esk_batch_parse_stored(head, size - *position, &header);
    if (fault != nullptr) {
        return esk_fail(error, ESK_ERR_CORRUPT, "it has %s", fault);
    }
    struct esk_block *batch = esk_block_create(header.size_bytes + TRAILER_ROOM_BYTES);
    batch->size = header.size_bytes;
    err = esk_file_read_exactly(file, batch->data, batch->size, *position, error);
    if (err == ESK_OK && !esk_batch_crc_valid(batch->data, &header)) {
        err = esk_fail(error, ESK_ERR_CORRUPT, "it has a batch whose checksum is wrong");
    }
    /* No checksum covers the epoch, and it becomes the group's term. */
    if (header.leader_epoch < 0 || (uint64_t)header.leader_epoch > epoch_max) {
        header.leader_epoch = (int32_t)epoch_max;
        esk_store_u32(batch->data + ESK_BATCH_AT_LEADER_EPOCH, (uint32_t)epoch_max);
    }
    err = err == ESK_OK ? replay_batch(partition, batch, &header, error) : err;
    *position += batch->size;
    esk_block_release(batch);
    return err;
}

enum esk_err esk_partition_complete(struct esk_partition *partition, struct esk_file *file,
                                    struct esk_error *error) {
    uint8_t head[16];
    uint64_t size = 0, position = sizeof(head);
    ESK_ASSERT(partition->machine == nullptr);
    ESK_ASSERT(esk_raft_group_state_is_alone(&partition->recovered));
    enum esk_err err = esk_file_size(file, &size, error);
    err = err == ESK_OK ? esk_file_read_exactly(file, head, sizeof(head), 0, error) : err;
    /* An empty value may be a Kafka client's, which compaction must not take for a tombstone. */
    if (err == ESK_OK && position < size && partition->producers.empty_stays_from == UINT64_MAX) {
        err = replay_offset(partition, ESK_ENTRY_KEEP_EMPTY_VALUES, partition->next_offset, error);
    }
    while (err == ESK_OK && position < size) {
        err = take_batch(partition, file, size, esk_load_u64(head + 8), &position, error);
    }
    return err == ESK_OK ? replay_offset(partition, ESK_ENTRY_LOG_START, esk_load_u64(head), error)
                         : err;
}
