/* SPDX-License-Identifier: Apache-2.0 */
/* Extends a replayed log with the batches that its replay could not reach: those of other replicas,
 * and those that follow a lost entry in its own journal. Each batch is replayed as the next Raft
 * entry. Its trailer is derived from the batch, as in rebuild.c, so the sequence numbers of HTTP
 * and ES01 producers are not recorded. Offsets that no batch has become a missing segment, which
 * mend.c turns into a hole. Blocks. */
#include "partition/audit.h"

#include "base/min_max.h"
#include "partition/gap.h"
#include "partition/producers/producer_state.h"
#include "partition/recovery/recovery.h"

#define TRAILER_ROOM_BYTES 64

/* A batch of the journal, whose bytes follow this struct in the recovery's `later_batches`. */
struct later_batch {
    struct esk_batch_header header;
    uint64_t serial; /* That of its transaction; 0 if it is unknown. */
};

struct completion {
    struct esk_partition *partition;
    size_t later_position; /* The next of the later batches. */
    /* The snapshot's transactions include the batches below this offset. */
    uint64_t known_offset;
    struct esk_error *error;
};

/* --- Putting entries aside during the replay --- */

static void put_aside(struct eski_partition_recovery *recovery, const struct esk_entry *entry) {
    struct eski_producer_state_trailer trailer = {0};
    struct later_batch later = {0};
    if (entry->kind == ESK_ENTRY_LOG_START && entry->payload.size == sizeof(uint64_t)) {
        recovery->later_log_start = esk_load_u64(entry->payload.data);
    }
    if (!eski_spare_parse(entry, &later.header)) {
        return;
    }
    if (entry->kind == ESK_ENTRY_IDEMPOTENT_BATCH &&
        eski_producer_state_entry_read(entry->payload, later.header.size_bytes, &later.header,
                                       &trailer, nullptr) == ESK_OK) {
        later.serial = trailer.serial;
    }
    esk_buffer_append(&recovery->later_batches, &later, sizeof(later));
    esk_buffer_append(&recovery->later_batches, entry->payload.data, later.header.size_bytes);
}

enum esk_err eski_complete_add_spares(struct esk_partition *partition, uint64_t offset,
                                      const struct esk_checkpoint *checkpoint,
                                      struct esk_error *error) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer spares = {0};
    struct esk_batch_header header;
    enum esk_err err = eski_spares_find(
        partition, (struct esk_offset_range){offset, checkpoint->next_offset}, &spares, error);
    size_t at = 0;
    for (const uint8_t *batch; (batch = esk_batches_next(&spares, &at, &header)) != nullptr;) {
        put_aside(partition->recovery, &(struct esk_entry){.kind = ESK_ENTRY_BATCH,
                                                           .payload = {batch, header.size_bytes}});
        partition->recovery->later_log_start = checkpoint->log_start_offset;
    }
    return err;
}

bool eski_complete_put_aside(struct esk_partition *partition, const struct esk_entry *entry) {
    struct eski_partition_recovery *recovery = partition->recovery;
    const struct esk_log_shard *shard = partition->shard;
    if (!eski_keeps_all(shard) || recovery->is_completing) {
        return false;
    }
    if (shard->is_salvaged) { /* A lost frame may have had the term. */
        partition->recovered.term = ESK_MAX(partition->recovered.term, entry->term);
        recovery->lacks_entry |= entry->index > partition->durable_index + 1;
    }
    if (partition->machine == nullptr && (recovery->lacks_entry || recovery->is_from_files)) {
        put_aside(recovery, entry);
        return true;
    }
    return recovery->lacks_entry;
}

/* Returns false after the last batch. Otherwise advances *position to the next one. */
static bool read_later(const struct completion *work, size_t *position, struct later_batch *later,
                       const uint8_t **bytes) {
    const struct esk_buffer *all = &work->partition->recovery->later_batches;
    if (*position == all->size) {
        return false;
    }
    memcpy(later, all->data + *position, sizeof(*later));
    *bytes = all->data + *position + sizeof(*later);
    *position += sizeof(*later) + later->header.size_bytes;
    return true;
}

/* --- Appending batches --- */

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
                                                         const struct later_batch *later,
                                                         struct esk_slice batch) {
    const struct esk_batch_header *header = &later->header;
    struct eski_producer_state_trailer trailer = {.used_ms = esk_partition_time_ms(partition)};
    if (header->attributes & ESK_BATCH_CONTROL) {
        uint64_t serial = later->serial > 0 ? later->serial : esk_marker_batch_serial(batch);
        trailer.serial = ESK_MAX(serial, (uint64_t)ESK_REBUILT_SERIAL);
        trailer.commits = esk_marker_batch_commits(batch);
        return trailer;
    }
    const struct eski_producer_state *state =
        esk_u64_map_get(&partition->producers.states_by_id, (uint64_t)header->producer_id);
    if (header->attributes & ESK_BATCH_TRANSACTIONAL) {
        trailer.serial = ESK_MAX(later->serial, (uint64_t)ESK_REBUILT_SERIAL);
    }
    trailer.begins_anew = state == nullptr || state->applied.epoch != header->producer_epoch;
    trailer.owner = state != nullptr ? state->owner : 0;
    return trailer;
}

/* Appends a batch that begins at the log's end. */
static enum esk_err append(struct completion *work, const struct later_batch *later,
                           const uint8_t *bytes) {
    struct esk_partition *partition = work->partition;
    const struct eski_segment *active = eski_active_segment(partition);
    const struct esk_batch_header *header = &later->header;
    size_t size = header->size_bytes;
    enum esk_err err = ESK_OK;
    /* An empty value may be a Kafka client's, which compaction must not take for a tombstone. */
    if (partition->producers.empty_stays_from == UINT64_MAX) {
        err = replay_offset(partition, ESK_ENTRY_KEEP_EMPTY_VALUES, partition->next_offset,
                            work->error);
    }
    if (err == ESK_OK && active->bytes > 0 &&
        active->bytes + size > (uint64_t)partition->settings.segment_bytes) {
        err = replay_offset(partition, ESK_ENTRY_SEGMENT_ROLL, partition->next_offset, work->error);
    }
    struct esk_block *batch = esk_block_create(header->size_bytes + TRAILER_ROOM_BYTES);
    memcpy(batch->data, bytes, batch->size = header->size_bytes);
    const bool has_trailer =
        header->producer_id >= 0 && partition->next_offset >= work->known_offset;
    if (has_trailer) {
        const struct eski_producer_state_trailer trailer =
            derive_trailer(partition, later, esk_slice(batch->data, size));
        size += eski_producer_state_trailer_write(batch, &trailer);
    }
    if (err == ESK_OK) {
        err = replay_next(partition, has_trailer ? ESK_ENTRY_IDEMPOTENT_BATCH : ESK_ENTRY_BATCH,
                          header->leader_epoch, esk_slice(batch->data, size), work->error);
    }
    esk_block_release(batch);
    return err;
}

static enum esk_err take_batch(struct completion *work, const struct later_batch *later,
                               const uint8_t *bytes) {
    const uint64_t offset = (uint64_t)later->header.base_offset;
    if (offset < work->partition->next_offset) {
        return ESK_OK;
    }
    enum esk_err err = ESK_OK;
    if (offset > work->partition->next_offset) {
        if (offset > work->known_offset) {
            eski_markers_note_loss(work->partition, work->partition->next_offset, offset);
        }
        err = eski_partition_skip_missing(work->partition, offset, work->error);
    }
    return err ? err : append(work, later, bytes);
}

/* Takes the journal's batches that begin at or below `offset`. */
static enum esk_err take_later_batches(struct completion *work, uint64_t offset) {
    struct later_batch later;
    const uint8_t *bytes;
    enum esk_err err = ESK_OK;
    for (size_t next = work->later_position;
         err == ESK_OK && read_later(work, &next, &later, &bytes) &&
         (uint64_t)later.header.base_offset <= offset;
         work->later_position = next) {
        err = take_batch(work, &later, bytes);
    }
    return err;
}

/* Reads the batch at `position` of a file of `size` bytes. */
static enum esk_err read_batch(struct esk_file *file, uint64_t size, uint64_t position,
                               struct esk_batch_header *header, struct esk_buffer *batch,
                               struct esk_error *error) {
    uint8_t head[ESK_BATCH_HEADER_BYTES];
    enum esk_err err = esk_file_read_exactly(file, head, sizeof(head), position, error);
    if (err != ESK_OK) {
        return err;
    }
    const char *fault = esk_batch_parse_stored(head, size - position, header);
    if (fault != nullptr) {
        return esk_fail(error, ESK_ERR_CORRUPT, "it has %s", fault);
    }
    err = esk_file_read_exactly(file, esk_buffer_grow(batch, header->size_bytes),
                                header->size_bytes, position, error);
    return err == ESK_OK && !esk_batch_crc_valid(batch->data, header)
               ? esk_fail(error, ESK_ERR_CORRUPT, "it has a batch whose checksum is wrong")
               : err;
}

static enum esk_err take_file(struct completion *work, struct esk_file *file, uint64_t *log_start) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer batch = {0};
    uint8_t head[16] = {0};
    uint64_t size = 0;
    enum esk_err err = esk_file_size(file, &size, work->error);
    err = err ? err : esk_file_read_exactly(file, head, sizeof(head), 0, work->error);
    *log_start = ESK_MAX(*log_start, esk_load_u64(head));
    const uint64_t epoch_max = esk_load_u64(head + 8);
    struct later_batch other = {0};
    for (uint64_t position = sizeof(head); err == ESK_OK && position < size;
         position += other.header.size_bytes) {
        err = read_batch(file, size, position, &other.header, &batch, work->error);
        /* No checksum covers the epoch, and it becomes the group's term. */
        if (!err &&
            (other.header.leader_epoch < 0 || (uint64_t)other.header.leader_epoch > epoch_max)) {
            other.header.leader_epoch = (int32_t)epoch_max;
            esk_store_u32(batch.data + ESK_BATCH_AT_LEADER_EPOCH, (uint32_t)epoch_max);
        }
        err = err ? err : take_later_batches(work, (uint64_t)other.header.base_offset);
        err = err ? err : take_batch(work, &other, batch.data);
    }
    return err;
}

enum esk_err esk_partition_complete(struct esk_partition *partition, struct esk_file *file,
                                    struct esk_error *error) {
    struct eski_partition_recovery *recovery = partition->recovery;
    struct esk_raft_group_state *state = &partition->recovered;
    uint64_t log_start = recovery->later_log_start;
    /* The journal's states may refer to entries that the replay has not reached. */
    state->commit_index = ESK_MIN(state->commit_index, partition->durable_index);
    state->configuration.index = ESK_MIN(state->configuration.index, partition->durable_index);
    recovery->cut.reference_index =
        ESK_MIN(recovery->cut.reference_index, partition->durable_index);
    if (partition->machine != nullptr) {
        return ESK_OK;
    }
    struct completion work = {
        partition,
        .known_offset = ESK_MAX(eski_rebuild_known_offset(partition),
                                recovery->has_lost_snapshot ? 0 : recovery->snapshot_offset),
        .error = error};
    recovery->is_completing = true;
    enum esk_err err = file != nullptr ? take_file(&work, file, &log_start) : ESK_OK;
    err = err ? err : take_later_batches(&work, UINT64_MAX);
    esk_buffer_fini(&recovery->later_batches);
    if (err == ESK_OK && log_start > partition->log_start) {
        err = replay_offset(partition, ESK_ENTRY_LOG_START, log_start, error);
    }
    if (esk_partition_lacks_entries(partition)) { /* See esk_state_may_be_salvaged. */
        state->configuration.index = partition->durable_index;
    }
    return err;
}
