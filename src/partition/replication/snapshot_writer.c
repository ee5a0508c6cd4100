/* SPDX-License-Identifier: Apache-2.0 */
/* Writes a received snapshot to disk. A snapshot that extends the follower's files is written in
 * place, after the checkpoint. Its bytes equal those that applying the entries would write, unless
 * they go to compacted segments, whose files have other names. Recovery ignores them until the
 * journal records the installation. A snapshot that replaces the files is written to an incoming
 * folder (storage/incoming.h). */
#include "partition/replication/snapshot_writer_private.h"

#include "base/min_max.h"
#include "base/mutation.h"
#include "storage/header_check.h"
#include "storage/incoming.h"
#include "storage/segment/range.h"

#include <stdlib.h>

static void begin_verifier(struct eski_snapshot_writer *writer) {
    if (!eski_snapshot_writer_is_whole(writer)) {
        const struct esk_segment_summary *segment = &writer->snapshot.segments[writer->segment];
        writer->verifier =
            (struct esk_batch_stream){.cursor = {.position = writer->segment_position,
                                                 .end_position = segment->bytes,
                                                 .next_offset = segment->base_offset,
                                                 .end_offset = segment->end_offset,
                                                 .allows_gaps = true}};
        esk_index_fini(&writer->index);
        writer->is_indexed = writer->segment_position == 0 && segment->revision == 0;
    }
}

bool eski_snapshot_writer_init(struct eski_snapshot_writer *writer,
                               const struct esk_partition *partition,
                               struct esk_slice description) {
    struct eski_partition_snapshot *snapshot = &writer->snapshot;
    if (!eski_snapshot_description_read(description, snapshot) ||
        snapshot->metadata.index <= partition->applied_index ||
        (snapshot->segment_count == 0) != (partition->machine != nullptr)) {
        return false;
    }
    if (eski_awaits_snapshot(partition) && !snapshot->replaces) {
        return false;
    }
    if (snapshot->log_start < partition->log_start && !eski_awaits_snapshot(partition)) {
        snapshot->log_start = partition->log_start;
    }
    writer->storage = partition->shard->options.storage;
    writer->target = snapshot->replaces ? esk_incoming_storage(writer->storage) : *writer->storage;
    writer->group_id = partition->group_id;
    writer->segment_position = snapshot->held_bytes;
    begin_verifier(writer);
    if (partition->machine != nullptr || snapshot->replaces) {
        return true;
    }
    const struct eski_segment *open = eski_active_segment(partition);
    writer->has_first_file = open->on_disk;
    writer->verifier.cursor.next_offset = partition->next_offset;
    return open->base_offset == snapshot->segments[0].base_offset &&
           open->bytes == snapshot->held_bytes &&
           (!open->on_disk || snapshot->segments[0].revision == 0);
}

static void close_file(struct eski_snapshot_writer *writer) {
    esk_segment_release(writer->file);
    writer->file = nullptr;
}

static void release_claim(struct eski_snapshot_writer *writer, uint64_t bytes) {
    if (bytes > 0) {
        writer->claimed_bytes -= bytes;
        esk_account_release(writer->storage->account, (struct esk_space){bytes, 0});
    }
}

void eski_snapshot_writer_fini(struct eski_snapshot_writer *writer) {
    release_claim(writer, writer->claimed_bytes);
    close_file(writer);
    free(writer->snapshot.segments);
    free(writer->damaged);
    esk_index_fini(&writer->index);
    eski_own_records_fini(writer);
}

/* --- Writing the snapshot's files on a worker --- */

/* Returns true if the current segment extends an existing file. That file's last block holds valid
 * records, which an uncached range write could tear. */
static bool continues_file(const struct eski_snapshot_writer *writer) {
    return writer->segment == 0 && writer->has_first_file;
}

static enum esk_err obtain_file(struct eski_snapshot_writer *writer, struct esk_error *error) {
    const struct esk_segment_summary *segment = &writer->snapshot.segments[writer->segment];
    if (writer->file != nullptr) {
        return ESK_OK;
    }
    if (continues_file(writer)) {
        return esk_segment_open(&writer->target, writer->group_id, segment->base_offset,
                                &writer->file, error);
    }
    writer->has_new_names = true;
    return esk_segment_create_revision(&writer->target, writer->group_id, segment->base_offset,
                                       segment->revision, &writer->file, error);
}

static enum esk_err sync_file(struct eski_snapshot_writer *writer, struct esk_error *error) {
    return writer->file != nullptr && !ESK_MUTATED(INSTALL_UNSYNCED)
               ? esk_segment_sync(writer->file, error)
               : ESK_OK;
}

static enum esk_err seal_file(struct eski_snapshot_writer *writer, struct esk_error *error) {
    const struct esk_segment_summary *segment = &writer->snapshot.segments[writer->segment];
    struct esk_index *index = &writer->index;
    enum esk_err err = obtain_file(writer, error);
    writer->has_new_names = true;
    if (err == ESK_OK && !writer->is_indexed) {
        err = esk_index_resume(writer->file, segment->end_offset, segment->bytes, index, error);
    }
    if (err == ESK_OK) {
        err = esk_header_checksum_store(writer->file, segment->bytes, index, error);
    }
    if (err == ESK_OK) {
        err = sync_file(writer, error);
    }
    if (err == ESK_OK) {
        err = esk_segment_seal(&writer->target, writer->group_id, writer->file, segment, index,
                               error);
    }
    return err;
}

/* Seals the current segment unless it is the last, and advances to the next. The last (active)
 * segment needs no file if it is empty. Otherwise its file stays open until it is synced. */
static enum esk_err finish_segment(struct eski_snapshot_writer *writer, struct esk_error *error) {
    enum esk_err err = ESK_OK;
    if (writer->segment + 1 < writer->snapshot.segment_count && !writer->is_dry_run) {
        err = seal_file(writer, error);
        close_file(writer);
    }
    writer->segment++;
    writer->segment_position = 0;
    begin_verifier(writer);
    return err;
}

/* Verifies the chunk's batches, and indexes them so that the file need not be read back. */
static void verify_and_index(struct eski_snapshot_writer *writer, struct esk_slice bytes) {
    struct esk_batch_stream *stream = &writer->verifier;
    const struct esk_batch_header *header = &stream->cursor.header;
    uint64_t base_offset = writer->snapshot.segments[writer->segment].base_offset;
    while (bytes.size > 0 && stream->fault == nullptr) {
        uint64_t position = stream->cursor.position, offset = stream->cursor.next_offset;
        size_t part_end = stream->fed_bytes < ESK_BATCH_HEADER_BYTES ? ESK_BATCH_HEADER_BYTES
                                                                     : header->size_bytes;
        size_t size = ESK_MIN(bytes.size, part_end - stream->fed_bytes);
        esk_batch_stream_feed(stream, esk_slice(bytes.data, size));
        bytes = esk_slice(bytes.data + size, bytes.size - size);
        if (writer->is_indexed && stream->cursor.position > position) {
            esk_index_add_batch(&writer->index, offset - base_offset, position, stream->head);
            writer->is_indexed = (uint64_t)header->base_offset == offset;
        }
    }
    writer->is_indexed &= stream->fault == nullptr;
}

static enum esk_err write_chunk(struct eski_snapshot_writer *writer, struct esk_error *error) {
    const struct esk_slice bytes = writer->chunk;
    ESK_ASSERT(bytes.size <=
               writer->snapshot.segments[writer->segment].bytes - writer->segment_position);
    bool was_sound = writer->verifier.fault == nullptr;
    verify_and_index(writer, bytes);
    writer->damage = was_sound ? writer->verifier.fault : nullptr;
    writer->damage_offset = writer->verifier.cursor.next_offset;
    if (writer->damage != nullptr) {
        writer->damaged =
            esk_realloc(writer->damaged, (writer->damaged_count + 1) * sizeof(*writer->damaged));
        writer->damaged[writer->damaged_count++] =
            (struct eski_damaged_range){writer->damage_offset, writer->verifier.cursor.end_offset};
    }
    if (writer->is_dry_run) {
        writer->segment_position += bytes.size;
        return ESK_OK;
    }
    enum esk_err err = obtain_file(writer, error);
    if (err == ESK_OK) {
        if (writer->stage != nullptr && !continues_file(writer)) {
            err = esk_segment_write_range(writer->file, writer->segment_position, &bytes, 1,
                                          writer->stage, error);
        } else {
            err = esk_segment_append(writer->file, writer->segment_position, &bytes, 1, error);
        }
        writer->segment_position += bytes.size;
        release_claim(writer, bytes.size);
    }
    return err;
}

/* Claims the space for the whole snapshot, so that neither produces nor other copies take it. */
static enum esk_err prepare_disk(struct eski_snapshot_writer *writer, struct esk_error *error) {
    const struct esk_storage *storage = writer->storage;
    uint64_t bytes = eski_snapshot_batch_bytes(&writer->snapshot);
    enum esk_err err = esk_incoming_discard(storage, writer->group_id, error);
    if (err != ESK_OK) {
        return err;
    }
    writer->lacking_bytes = esk_account_claim_copy(storage, bytes);
    if (writer->lacking_bytes > 0) {
        return esk_fail(error, ESK_ERR_NO_SPACE,
                        "%s has no room for %llu bytes; free %llu bytes, or trim the partition",
                        storage->folder, (unsigned long long)bytes,
                        (unsigned long long)writer->lacking_bytes);
    }
    writer->claimed_bytes = bytes;
    return ESK_OK;
}

/* Returns true if a snapshot file must be stored. An incoming folder always needs that file,
 * because recovery uses it to identify the folder's installation. */
static bool has_snapshot_file(const struct eski_partition_snapshot *snapshot) {
    return snapshot->replaces || snapshot->state.size > 0;
}

enum esk_err eski_snapshot_writer_write(struct eski_snapshot_writer *writer,
                                        struct esk_error *error) {
    const struct eski_partition_snapshot *snapshot = &writer->snapshot;
    enum esk_err err = ESK_OK;
    if (!writer->has_begun) {
        err = prepare_disk(writer, error);
    } else if (writer->chunk.size > 0) {
        err = write_chunk(writer, error);
    }
    writer->has_begun = true;
    while (err == ESK_OK && !eski_snapshot_writer_is_whole(writer) &&
           writer->segment_position == snapshot->segments[writer->segment].bytes) {
        err = finish_segment(writer, error);
    }
    return err;
}

enum esk_err eski_snapshot_writer_sync(struct eski_snapshot_writer *writer,
                                       struct esk_error *error) {
    const struct eski_partition_snapshot *snapshot = &writer->snapshot;
    enum esk_err err = sync_file(writer, error);
    if (err == ESK_OK && writer->file != nullptr && snapshot->segment_count == 1 &&
        writer->has_first_file) {
        const struct esk_segment_summary *active = snapshot->segments;
        writer->is_indexed = esk_index_try_resume(
            writer->file, active->end_offset, snapshot->held_bytes, active->bytes, &writer->index);
    }
    close_file(writer);
    if (err != ESK_OK) {
        return err;
    }
    if (has_snapshot_file(snapshot)) { /* Storing the snapshot file also syncs the folder. */
        return esk_snapshot_store(&writer->target, writer->group_id, snapshot->metadata.index,
                                  snapshot->metadata.log_term, snapshot->state, error);
    }
    if (writer->has_new_names) {
        return esk_segment_sync_names(&writer->target, writer->group_id, error);
    }
    return ESK_OK;
}

enum esk_err eski_snapshot_writer_discard(struct eski_snapshot_writer *writer,
                                          struct esk_error *error) {
    const struct eski_partition_snapshot *snapshot = &writer->snapshot;
    enum esk_err err = ESK_OK;
    close_file(writer);
    if (snapshot->replaces) {
        return esk_incoming_discard(writer->storage, writer->group_id, error);
    }
    for (size_t i = writer->has_first_file ? 1 : 0;
         err == ESK_OK && i <= writer->segment && i < snapshot->segment_count; i++) {
        err =
            esk_segment_remove(writer->storage, writer->group_id, snapshot->segments[i].base_offset,
                               snapshot->segments[i].revision, error);
    }
    /* The log will grow over these offsets, so the replica cannot go on beside such a file. */
    return err == ESK_ERR_CONFLICT ? ESK_ERR_IO : err;
}

enum esk_err eski_snapshot_writer_switch(struct eski_snapshot_writer *writer,
                                         struct esk_error *error) {
    return esk_incoming_switch(writer->storage, writer->group_id, error);
}

/* --- Loading the written snapshot into the partition, in the shard's loop --- */

struct esk_checkpoint eski_snapshot_writer_checkpoint(const struct eski_snapshot_writer *writer) {
    const struct eski_partition_snapshot *snapshot = &writer->snapshot;
    const struct esk_segment_summary open = snapshot->segment_count > 0
                                                ? snapshot->segments[snapshot->segment_count - 1]
                                                : (struct esk_segment_summary){.timestamp_ms = -1};
    return (struct esk_checkpoint){
        .applied_index = snapshot->metadata.index,
        .applied_term = snapshot->metadata.log_term,
        .next_offset = open.end_offset,
        .log_start_offset = snapshot->log_start,
        .segment_offset = open.base_offset,
        .segment_bytes = open.bytes,
        .segment_limit_bytes = snapshot->limit_bytes,
        .segment_timestamp_ms = open.timestamp_ms,
        .snapshot_index = has_snapshot_file(snapshot) ? snapshot->metadata.index : 0,
    };
}

static void adopt_segments(const struct eski_partition_snapshot *snapshot,
                           struct esk_partition *partition) {
    ESK_ASSERT(partition->tail.count == 0);
    eski_segments_forget(partition, snapshot->replaces ? 0 : partition->segment_count - 1);
    for (size_t i = 0; i < snapshot->segment_count; i++) {
        struct eski_segment *segment = eski_segment_add_stored(partition, &snapshot->segments[i]);
        if (segment->timestamp_ms > partition->newest_ms) {
            partition->newest_ms = segment->timestamp_ms;
        }
    }
    struct eski_segment *open = eski_active_segment(partition);
    open->sealed = open->stored = false;
    open->on_disk = open->bytes > 0;
    open->index_ready = open->bytes == 0;
    open->limit_bytes = snapshot->limit_bytes;
    open->begun_ms = snapshot->begun_ms;
    partition->cleaned.is_known = false;
}

enum esk_err eski_snapshot_writer_adopt(struct eski_snapshot_writer *writer,
                                        struct esk_partition *partition, struct esk_error *error) {
    struct esk_state_machine *machine = partition->machine;
    const struct esk_checkpoint checkpoint = eski_snapshot_writer_checkpoint(writer);
    eski_partition_reset_to(partition, &checkpoint);
    eski_downtime_give_up(partition);
    if (machine != nullptr) {
        machine->ops->clear(machine);
    } else {
        adopt_segments(&writer->snapshot, partition);
        if (writer->is_indexed) {
            eski_segment_take_index(partition->shard, eski_active_segment(partition),
                                    &writer->index);
        }
        eski_producers_fini(&partition->producers);
        eski_producers_init(&partition->producers, &partition->shard->producers, writer->group_id);
    }
    enum esk_err err =
        eski_applied_decode(partition, checkpoint.applied_index, writer->snapshot.state, error);
    if (err == ESK_OK && machine != nullptr && machine->ops->restored != nullptr) {
        machine->ops->restored(machine);
    }
    eski_claims_update(partition);
    eski_partition_check(partition);
    return err;
}
