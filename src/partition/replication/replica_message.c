/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes replica messages and snapshot descriptions. */
#include "partition/replication/replica_message.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "model/limits.h"

#include <stdcountof.h>

#define VERSION 1
#define FIELDS_MAX 11
#define SEGMENT_BYTES_MIN 7 /* The smallest encoding of a segment in a description. */
/* The largest accepted time, which keeps differences of clock values from overflowing. */
#define TIME_MS_MAX (INT64_C(1) << 60)

#define FIELD(name) offsetof(struct eski_replica_message, name)
#define ADDRESS FIELD(raft.from), FIELD(raft.to), FIELD(raft.term)

/* For each kind, the offsets of its numeric fields in wire order, terminated by 0. */
static const size_t fields[][FIELDS_MAX] = {
    [ESKI_REPLICA_RAFT] = {FIELD(shared_index), FIELD(log_start), FIELD(time_ms)},
    [ESKI_REPLICA_LEADER_QUERY] = {ADDRESS},
    [ESKI_REPLICA_DISK_FULL] = {ADDRESS},
    [ESKI_REPLICA_SNAPSHOT_OFFER] = {ADDRESS, FIELD(shared_index)},
    [ESKI_REPLICA_SNAPSHOT_PULL] = {ADDRESS, FIELD(session), FIELD(position), FIELD(size),
                                    FIELD(applied_index), FIELD(segment_offset),
                                    FIELD(segment_bytes)},
    [ESKI_REPLICA_SNAPSHOT_CHUNK] = {ADDRESS, FIELD(session), FIELD(position), FIELD(size),
                                     FIELD(snapshot), FIELD(load)},
    [ESKI_REPLICA_SNAPSHOT_GONE] = {ADDRESS, FIELD(session)},
    [ESKI_REPLICA_SNAPSHOT_DAMAGED] = {ADDRESS},
    [ESKI_REPLICA_CONTRADICTED] = {ADDRESS},
    [ESKI_REPLICA_READ_REQUEST] = {ADDRESS, FIELD(session), FIELD(offset), FIELD(cleaned_offset)},
    [ESKI_REPLICA_READ_RESPONSE] = {ADDRESS, FIELD(session), FIELD(offset)},
    [ESKI_REPLICA_SNAPSHOT_REQUEST] = {ADDRESS},
    [ESKI_REPLICA_COMPACTED] = {ADDRESS, FIELD(applied_index), FIELD(cleaned_offset),
                                FIELD(cleaned_offset_wanted), FIELD(has_remote_objects)},
    [ESKI_REPLICA_COMMIT_SUBSCRIPTION] = {ADDRESS},
    [ESKI_REPLICA_SNAPSHOT_WINDOW] = {ADDRESS, FIELD(session), FIELD(position), FIELD(size),
                                      FIELD(end_position)},
    [ESKI_REPLICA_SNAPSHOT_PULL_FROM] = {ADDRESS, FIELD(session), FIELD(position), FIELD(size),
                                         FIELD(applied_index), FIELD(segment_offset),
                                         FIELD(segment_bytes), FIELD(offset)},
    [ESKI_REPLICA_OVERDRAW] = {ADDRESS, FIELD(last_index)},
    [ESKI_REPLICA_RECEIPT] = {ADDRESS, FIELD(last_index), FIELD(session)},
};

void eski_replica_message_write(struct esk_buffer *buffer,
                                const struct eski_replica_message *message,
                                const struct esk_entry *entries) {
    esk_buffer_u8(buffer, VERSION);
    esk_buffer_u8(buffer, message->kind);
    for (const size_t *field = fields[message->kind]; *field != 0; field++) {
        uint64_t number;
        memcpy(&number, (const char *)message + *field, sizeof(number));
        esk_buffer_uvarint(buffer, number);
    }
    if (message->kind != ESKI_REPLICA_RAFT) {
        return;
    }
    struct esk_writer writer =
        esk_writer(esk_buffer_grow(buffer, ESK_RAFT_MESSAGE_BYTES_MAX), ESK_RAFT_MESSAGE_BYTES_MAX);
    esk_raft_message_write(&writer, &message->raft);
    ESK_ASSERT(!writer.failed);
    buffer->size += esk_writer_size(&writer);
    for (uint32_t i = 0; i < message->raft.count; i++) {
        esk_buffer_u8(buffer, entries[i].kind);
        esk_buffer_uvarint(buffer, entries[i].term);
        esk_buffer_uvarint(buffer, entries[i].payload.size);
    }
}

static void read_entries(struct esk_reader *reader, const struct esk_raft_message *raft,
                         struct esk_entry *entries) {
    uint64_t term = raft->log_term;
    reader->failed |= raft->count > ESK_RAFT_ENTRIES_MAX || raft->index > INT64_MAX;
    for (uint32_t i = 0; i < raft->count && !reader->failed; i++) {
        struct esk_entry *entry = &entries[i];
        entry->index = raft->index + 1 + i;
        entry->kind = esk_read_u8(reader);
        entry->term = esk_read_uvarint(reader);
        entry->payload.size = esk_read_uvarint32(reader);
        reader->failed |= entry->kind == 0 || entry->kind == ESK_ENTRY_BATCH_REFERENCE ||
                          entry->term == 0 || entry->term < term || entry->term > raft->term ||
                          entry->payload.size > esk_entry_bytes_max(entry->kind);
        term = entry->term;
    }
    for (uint32_t i = 0; i < raft->count && !reader->failed; i++) {
        entries[i].payload = esk_read_bytes(reader, entries[i].payload.size);
    }
}

bool eski_replica_message_read(struct esk_slice bytes, struct eski_replica_message *message,
                               struct esk_entry entries[ESK_RAFT_ENTRIES_MAX]) {
    struct esk_reader reader = esk_reader(bytes);
    uint8_t version = esk_read_u8(&reader);
    *message = (struct eski_replica_message){.kind = esk_read_u8(&reader)};
    if (version != VERSION || message->kind == 0 || message->kind >= countof(fields) ||
        fields[message->kind][0] == 0) {
        return false;
    }
    for (const size_t *field = fields[message->kind]; *field != 0; field++) {
        uint64_t number = esk_read_uvarint(&reader);
        memcpy((char *)message + *field, &number, sizeof(number));
    }
    if (message->kind == ESKI_REPLICA_RAFT) {
        esk_raft_message_read(&reader, &message->raft);
        read_entries(&reader, &message->raft, entries);
    } else if (message->kind == ESKI_REPLICA_SNAPSHOT_CHUNK ||
               message->kind == ESKI_REPLICA_READ_RESPONSE) {
        message->bytes = esk_read_bytes(&reader, esk_reader_left(&reader));
    }
    return !reader.failed && esk_reader_left(&reader) == 0 && message->time_ms <= TIME_MS_MAX;
}

/* --- Encoding and decoding snapshot descriptions --- */

void eski_snapshot_description_write(struct esk_buffer *buffer,
                                     const struct eski_partition_snapshot *snapshot) {
    struct esk_writer writer =
        esk_writer(esk_buffer_grow(buffer, ESK_RAFT_SNAPSHOT_METADATA_BYTES_MAX),
                   ESK_RAFT_SNAPSHOT_METADATA_BYTES_MAX);
    esk_raft_snapshot_metadata_write(&writer, &snapshot->metadata);
    ESK_ASSERT(!writer.failed);
    buffer->size += esk_writer_size(&writer);
    esk_buffer_u8(buffer, snapshot->replaces);
    esk_buffer_uvarint(buffer, snapshot->held_bytes);
    esk_buffer_uvarint(buffer, snapshot->log_start);
    esk_buffer_varint(buffer, snapshot->begun_ms);
    esk_buffer_uvarint(buffer, snapshot->limit_bytes);
    esk_buffer_uvarint(buffer, snapshot->segment_count);
    for (size_t i = 0; i < snapshot->segment_count; i++) {
        const struct esk_segment_summary *segment = &snapshot->segments[i];
        esk_buffer_uvarint(buffer, segment->base_offset);
        esk_buffer_uvarint(buffer, segment->end_offset);
        esk_buffer_uvarint(buffer, segment->bytes);
        esk_buffer_uvarint(buffer, segment->revision);
        esk_buffer_varint(buffer, segment->timestamp_ms);
        esk_buffer_varint(buffer, segment->horizon_ms);
        esk_buffer_varint(buffer, segment->largest_ms);
    }
    esk_buffer_append(buffer, snapshot->state.data, snapshot->state.size);
}

static int64_t read_time_ms(struct esk_reader *reader) {
    int64_t time_ms = esk_read_varint(reader);
    reader->failed |= time_ms < -1;
    return ESK_MIN(time_ms, TIME_MS_MAX);
}

static void read_segments(struct esk_reader *reader, struct eski_partition_snapshot *snapshot,
                          size_t count) {
    snapshot->segments = esk_alloc_zeroed(count, sizeof(*snapshot->segments));
    snapshot->segment_count = count;
    for (size_t i = 0; i < count; i++) {
        struct esk_segment_summary *segment = &snapshot->segments[i];
        segment->base_offset = esk_read_uvarint(reader);
        segment->end_offset = esk_read_uvarint(reader);
        segment->bytes = esk_read_uvarint32(reader);
        segment->revision = esk_read_uvarint32(reader);
        segment->timestamp_ms = read_time_ms(reader);
        segment->horizon_ms = read_time_ms(reader);
        segment->largest_ms = esk_read_varint(reader);
        reader->failed |= segment->end_offset < segment->base_offset ||
                          (i > 0 && segment->base_offset != segment[-1].end_offset);
    }
    const struct esk_segment_summary *open = &snapshot->segments[count - 1];
    reader->failed |= snapshot->held_bytes > snapshot->segments[0].bytes || open->revision != 0 ||
                      snapshot->log_start > open->end_offset;
}

bool eski_snapshot_description_read(struct esk_slice bytes,
                                    struct eski_partition_snapshot *snapshot) {
    struct esk_reader reader = esk_reader(bytes);
    *snapshot = (struct eski_partition_snapshot){0};
    esk_raft_snapshot_metadata_read(&reader, &snapshot->metadata);
    snapshot->replaces = esk_read_u8(&reader) != 0;
    snapshot->held_bytes = esk_read_uvarint(&reader);
    snapshot->log_start = esk_read_uvarint(&reader);
    snapshot->begun_ms = read_time_ms(&reader);
    snapshot->limit_bytes = esk_read_uvarint(&reader);
    uint64_t count = esk_read_uvarint(&reader);
    if (count > esk_reader_left(&reader) / SEGMENT_BYTES_MIN ||
        (snapshot->held_bytes > 0 && (count == 0 || snapshot->replaces))) {
        return false;
    }
    if (count > 0) {
        read_segments(&reader, snapshot, count);
    }
    snapshot->state = esk_read_bytes(&reader, esk_reader_left(&reader));
    return !reader.failed;
}

uint64_t eski_snapshot_batch_bytes(const struct eski_partition_snapshot *snapshot) {
    uint64_t bytes = 0;
    for (size_t i = 0; i < snapshot->segment_count; i++) {
        bytes += snapshot->segments[i].bytes;
    }
    return bytes - snapshot->held_bytes;
}
