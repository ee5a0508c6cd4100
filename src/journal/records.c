/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes a frame's records: entries, whole and partial states, and forget records. A
 * version 1 state is decoded as a group whose replica ids equal its node ids. */
#include "journal/format_private.h"

#include "base/assert.h"

#include <inttypes.h>
#include <stdcountof.h>

/* The on-disk kind of a state record is this plus its enum esk_state_part. */
#define FIRST_PART_KIND 4
#define VERSION_1_VOTERS_MAX 7

static bool has_consensus(enum esk_state_part part) {
    return part != ESK_STATE_CHECKPOINT;
}

static bool has_checkpoint(enum esk_state_part part) {
    return part != ESK_STATE_CONSENSUS;
}

size_t eski_state_record_size(const struct esk_raft_group_state *state, enum esk_state_part part) {
    return ESKI_RECORD_HEADER_BYTES + (eski_is_whole(part) ? 16 : 0) +
           (has_consensus(part) ? 24 + esk_configuration_size(&state->configuration) : 0) +
           (has_checkpoint(part) ? 104 : 0);
}

static void record_header_encode(uint8_t *at, size_t size, unsigned kind,
                                 enum esk_entry_kind entry_kind, uint64_t group_id) {
    esk_store_u32(at, (uint32_t)size);
    at[4] = (uint8_t)kind;
    at[5] = entry_kind;
    at[6] = at[7] = 0;
    esk_store_u64(at + 8, group_id);
}

uint8_t *eski_entry_encode(uint8_t *at, uint64_t group_id, const struct esk_entry *entry,
                           uint64_t commit_index) {
    record_header_encode(at, 16 + entry->payload.size, ESKI_RECORD_ENTRY, entry->kind, group_id);
    uint64_t uncommitted = commit_index < entry->index ? entry->index - commit_index : 1;
    if (uncommitted < entry->index && uncommitted <= UINT16_MAX) {
        esk_store_u16(at + 6, (uint16_t)uncommitted);
    }
    esk_store_u64(at + 16, entry->index);
    esk_store_u64(at + 24, entry->term);
    return at + ESKI_ENTRY_HEADER_BYTES;
}

static void checkpoint_encode(struct esk_writer *writer, const struct esk_checkpoint *checkpoint,
                              const struct esk_raft_group_clock *clock) {
    uint64_t wall_ms = clock->is_unconfirmed ? -(uint64_t)clock->wall_ms : (uint64_t)clock->wall_ms;
    const uint64_t fields[] = {
        checkpoint->applied_index,
        checkpoint->applied_term,
        checkpoint->next_offset,
        checkpoint->log_start_offset,
        checkpoint->segment_offset,
        checkpoint->segment_bytes,
        checkpoint->segment_limit_bytes,
        (uint64_t)checkpoint->segment_timestamp_ms,
        checkpoint->snapshot_index,
        (uint64_t)clock->time_ms,
        wall_ms,
        (uint64_t)clock->monotonic_ms,
        (uint64_t)clock->segment_begun_ms,
    };
    for (size_t i = 0; i < countof(fields); i++) {
        esk_write_u64(writer, fields[i]);
    }
}

uint8_t *eski_state_encode(uint8_t *at, const struct esk_raft_group_state *state,
                           enum esk_state_part part) {
    size_t size = eski_state_record_size(state, part) - ESKI_RECORD_HEADER_BYTES;
    record_header_encode(at, size, FIRST_PART_KIND + part, 0, state->group_id);
    struct esk_writer writer = esk_writer(at + ESKI_RECORD_HEADER_BYTES, size);
    if (eski_is_whole(part)) {
        esk_write_u64(&writer, state->replica);
        esk_write_u64(&writer, state->install_index);
    }
    if (has_consensus(part)) {
        esk_write_u64(&writer, state->term);
        esk_write_u64(&writer, state->voted_for);
        esk_write_u64(&writer, state->commit_index);
        esk_configuration_write(&writer, &state->configuration);
    }
    if (has_checkpoint(part)) {
        checkpoint_encode(&writer, &state->checkpoint, &state->clock);
    }
    ESK_ASSERT(!writer.failed && writer.at == writer.end);
    return writer.at;
}

uint8_t *eski_forget_encode(uint8_t *at, uint64_t group_id) {
    record_header_encode(at, 0, ESKI_RECORD_FORGET, 0, group_id);
    return at + ESKI_RECORD_HEADER_BYTES;
}

static void checkpoint_decode(struct esk_reader *reader, struct esk_checkpoint *checkpoint) {
    checkpoint->applied_index = esk_read_u64(reader);
    checkpoint->applied_term = esk_read_u64(reader);
    checkpoint->next_offset = esk_read_u64(reader);
    checkpoint->log_start_offset = esk_read_u64(reader);
    checkpoint->segment_offset = esk_read_u64(reader);
    checkpoint->segment_bytes = esk_read_u64(reader);
    checkpoint->segment_limit_bytes = esk_read_u64(reader);
    checkpoint->segment_timestamp_ms = esk_read_i64(reader);
    checkpoint->snapshot_index = esk_read_u64(reader);
}

static void clock_decode(struct esk_reader *reader, struct esk_raft_group_clock *clock) {
    clock->time_ms = esk_read_i64(reader);
    int64_t wall_ms = esk_read_i64(reader);
    clock->is_unconfirmed = wall_ms < 0;
    clock->wall_ms = wall_ms < 0 ? (int64_t)-(uint64_t)wall_ms : wall_ms;
    clock->monotonic_ms = esk_read_i64(reader);
    clock->segment_begun_ms = esk_read_i64(reader);
}

static void version_1_decode(struct esk_reader *reader, struct esk_raft_group_state *state) {
    state->term = esk_read_u64(reader);
    state->voted_for = esk_read_u32(reader);
    uint32_t count = esk_read_u32(reader);
    reader->failed |= count > VERSION_1_VOTERS_MAX;
    for (uint32_t i = 0; i < count && !reader->failed; i++) {
        esk_configuration_put(&state->configuration, esk_read_u32(reader), true);
    }
    state->replica = state->configuration.replicas[0];
    checkpoint_decode(reader, &state->checkpoint);
    if (esk_reader_left(reader) > 0) { /* The earliest releases stored no clock. */
        clock_decode(reader, &state->clock);
    }
}

static void state_decode(struct esk_reader *reader, uint8_t kind, struct eski_record *record) {
    struct esk_raft_group_state *state = &record->state;
    *state = (struct esk_raft_group_state){.group_id = record->group_id};
    record->kind = ESKI_RECORD_STATE;
    if (kind == ESKI_RECORD_STATE) {
        record->part = ESK_STATE_WHOLE;
        version_1_decode(reader, state);
        return;
    }
    record->part = (enum esk_state_part)(kind - FIRST_PART_KIND);
    if (eski_is_whole(record->part)) {
        state->replica = esk_read_u64(reader);
        state->install_index = esk_read_u64(reader);
    }
    if (has_consensus(record->part)) {
        state->term = esk_read_u64(reader);
        state->voted_for = esk_read_u64(reader);
        state->commit_index = esk_read_u64(reader);
        esk_configuration_read(reader, &state->configuration);
    }
    if (has_checkpoint(record->part)) {
        checkpoint_decode(reader, &state->checkpoint);
        clock_decode(reader, &state->clock);
    }
}

enum esk_err eski_record_decode(struct esk_reader *reader, struct eski_record *record,
                                struct esk_error *error) {
    uint32_t size = esk_read_u32(reader);
    uint8_t kind = esk_read_u8(reader);
    enum esk_entry_kind entry_kind = esk_read_u8(reader);
    uint16_t uncommitted = esk_read_u16(reader);
    record->entry = (struct esk_entry){.index = 0};
    record->group_id = esk_read_u64(reader);
    struct esk_reader body = esk_reader(esk_read_bytes(reader, size));
    body.failed = reader->failed;
    switch (kind) {
    case ESKI_RECORD_ENTRY:
        record->kind = ESKI_RECORD_ENTRY;
        record->entry.kind = entry_kind;
        record->entry.index = esk_read_u64(&body);
        record->entry.term = esk_read_u64(&body);
        record->entry.payload = esk_read_bytes(&body, esk_reader_left(&body));
        body.failed = body.failed || record->entry.index == 0 || record->entry.index == UINT64_MAX;
        body.failed = body.failed || uncommitted >= record->entry.index;
        record->commit_index = uncommitted > 0 ? record->entry.index - uncommitted : 0;
        break;
    case ESKI_RECORD_STATE:
    case FIRST_PART_KIND + ESK_STATE_WHOLE... FIRST_PART_KIND + ESK_STATE_INSTALL_SNAPSHOT:
        state_decode(&body, kind, record);
        break;
    case ESKI_RECORD_FORGET:
        record->kind = ESKI_RECORD_FORGET;
        break;
    default:
        if (!body.failed) {
            return esk_fail(error, ESK_ERR_VERSION,
                            "record kind %u is not known; a newer release may have written it",
                            kind);
        }
    }
    if (body.failed || esk_reader_left(&body) != 0) {
        return esk_fail(error, ESK_ERR_CORRUPT,
                        "a record of kind %u and %" PRIu32 " bytes does not parse", kind, size);
    }
    return ESK_OK;
}
