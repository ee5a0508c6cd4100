/* SPDX-License-Identifier: Apache-2.0 */
/* Recovers batches that the direct writer wrote straight to segments. A group's last batch
 * reference proves that all batches up to it are durable in segments. Replay only accounts for
 * these batches and neither reads nor writes them. Like batches below a checkpoint, they are
 * verified when they are read later. Only batches whose entries are still uncommitted are read
 * here. */
#include "partition/recovery/recovery.h"

#include "base/assert.h"
#include "base/mutation.h"
#include "partition/log/log.h"
#include "partition/log/write/batch_reference.h"
#include "storage/segment/range.h"

static void record_edge(struct esk_partition *partition,
                        const struct eski_batch_reference *reference,
                        const struct esk_batch_header *header) {
    if (reference->edge.size < header->size_bytes || reference->position == 0) {
        /* Restart the saved bytes of the last block. They are extended only by a batch that lies
         * wholly in the block in which the previous batch ended. */
        partition->recovery->cut.edge.size = 0;
    }
    esk_buffer_append(&partition->recovery->cut.edge, reference->edge.data, reference->edge.size);
    partition->recovery->cut.edge_end_offset =
        (uint64_t)header->base_offset + (uint64_t)header->last_offset_delta + 1;
}

enum esk_err eski_direct_write_load(struct esk_partition *partition, struct esk_entry *entry,
                                    struct esk_buffer *payload, struct esk_error *error) {
    struct eski_batch_reference reference;
    struct esk_batch_header header;
    struct esk_segment *file;
    size_t got;
    enum esk_err err = eski_batch_reference_decode(entry->payload, &reference, error);
    if (err == ESK_OK) {
        err = esk_segment_open(partition->shard->options.storage, partition->group_id,
                               reference.segment_offset, &file, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    ESK_ASSERT(esk_batch_parse_stored(reference.head.data, UINT32_MAX, &header) == nullptr);
    size_t size = header.size_bytes - reference.edge.size;
    err = esk_segment_read(file, esk_buffer_grow(payload, size), size, reference.position,
                           UINT64_MAX, ESK_READ_FILL_UNREADABLE, &got, error);
    esk_segment_release(file);
    if (err != ESK_OK) {
        return err;
    }
    payload->size = size;
    esk_buffer_append(payload, reference.edge.data, reference.edge.size);
    esk_buffer_append(payload, reference.trailer.data, reference.trailer.size);
    if (memcmp(payload->data, reference.head.data, reference.head.size) != 0 ||
        !esk_batch_crc_valid(payload->data, &header)) {
        return esk_fail(error, ESK_ERR_CORRUPT, "segment %llu: the batch at byte %llu is damaged",
                        (unsigned long long)reference.segment_offset,
                        (unsigned long long)reference.position);
    }
    ESK_REACHED(PENDING_FROM_RANGE);
    record_edge(partition, &reference, &header);
    entry->kind = reference.kind;
    entry->payload = esk_buffer_slice(payload);
    return ESK_OK;
}

enum esk_err eski_direct_write_resolve(struct esk_partition *partition, struct esk_entry *entry,
                                       struct esk_batch_header *header, struct esk_error *error) {
    const struct eski_segment *segment = eski_active_segment(partition);
    struct eski_batch_reference reference;
    enum esk_err err = eski_batch_reference_decode(entry->payload, &reference, error);
    if (err != ESK_OK) {
        return err;
    }
    if (reference.segment_offset != segment->base_offset || reference.position != segment->bytes) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "entry %llu refers to byte %llu of segment %llu, not to the log's end",
                        (unsigned long long)entry->index, (unsigned long long)reference.position,
                        (unsigned long long)reference.segment_offset);
    }
    ESK_ASSERT(esk_batch_parse_stored(reference.head.data, UINT32_MAX, header) == nullptr);
    record_edge(partition, &reference, header);
    entry->kind = reference.kind;
    entry->payload = esk_slice(reference.head.data, reference.head.size + reference.trailer.size);
    ESK_REACHED(REPLAY_REFERENCE);
    return ESK_OK;
}

void eski_direct_write_keep(struct esk_partition *partition, uint64_t bytes, uint64_t end_offset) {
    struct eski_segment *segment = eski_active_segment(partition);
    segment->direct_end = bytes;
    segment->on_disk |= !ESK_MUTATED(RANGE_FILE_AS_VOID);
    if (ESK_MUTATED(RANGE_CUT_TO_CHECKPOINT)) {
        partition->recovery->cut.edge.size = 0;
        return;
    }
    if (partition->recovery->cut.edge_end_offset != end_offset) {
        partition->recovery->cut.edge.size = 0;
    }
    partition->recovery->cut.due = true;
    partition->recovery->cut.segment_offset = segment->base_offset;
    partition->recovery->cut.bytes = bytes;
}

enum esk_err eski_direct_write_verify(const struct esk_partition *partition,
                                      struct esk_error *error) {
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < partition->segment_count; i++) {
        const struct eski_segment *segment = partition->segments[i];
        struct esk_segment *file = nullptr;
        if (segment->direct_end == 0) {
            continue;
        }
        if (partition->recovery->is_padded) {
            err = eski_segment_pad(partition, segment->base_offset, 0, segment->direct_end, error);
            continue;
        }
        err = esk_segment_open(partition->shard->options.storage, partition->group_id,
                               segment->base_offset, &file, error);
        if (err == ESK_ERR_NOT_FOUND) {
            esk_wrap(error, "a segment that the journal refers to is missing");
            err = error->code = ESK_ERR_CORRUPT;
        } else if (err == ESK_OK) {
            err = esk_segment_check_range_end(file, segment->direct_end, error);
        }
        esk_segment_release(file);
    }
    return err;
}
