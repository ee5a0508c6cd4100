/* SPDX-License-Identifier: Apache-2.0 */
/* Applies and encodes the state of a mirrored partition. docs/internals/mirrors.md
 * describes the bytes, and tests/golden has examples. */
#include "partition/producers/mirrored_state.h"

#include "base/assert.h"
#include "model/record_batch.h"

#include <stdlib.h>

#define VERSION 1

static struct eski_mirrored *obtain_copy(struct eski_producers *producers) {
    if (producers->copy == nullptr) {
        producers->copy = esk_alloc_zeroed(1, sizeof(*producers->copy));
        esk_participants_init(&producers->copy->aborting);
    }
    return producers->copy;
}

void eski_mirrored_destroy(struct eski_mirrored *copy) {
    if (copy != nullptr) {
        esk_participants_fini(&copy->aborting);
        free(copy);
    }
}

uint64_t eski_mirrored_stable_offset(const struct eski_mirrored *copy, uint64_t end_offset) {
    const struct esk_participant *oldest = (void *)esk_list_first(&copy->aborting.open);
    return oldest != nullptr && oldest->first_offset < end_offset ? oldest->first_offset
                                                                  : end_offset;
}

static enum esk_err check_read(const struct esk_reader *reader, uint8_t version,
                               struct esk_error *error) {
    if (version > VERSION) {
        return esk_fail(error, ESK_ERR_VERSION, "a mirror's state has the unknown version %u",
                        version);
    }
    return version != VERSION || reader->failed || esk_reader_left(reader) > 0
               ? esk_fail(error, ESK_ERR_CORRUPT, "a mirror's state is malformed")
               : ESK_OK;
}

/* --- Mirrored batches --- */

void eski_mirrored_trailer_write(struct esk_mirrored_batch batch, int64_t complete_ms) {
    ESK_ASSERT(batch.block->capacity - batch.block->size >= ESK_MIRRORED_TRAILER_BYTES);
    uint8_t *at = batch.block->data + batch.block->size;
    at[0] = VERSION;
    at[1] = (uint8_t)batch.role;
    esk_store_u32(at + 2, esk_load_u32(batch.block->data + ESK_BATCH_AT_LEADER_EPOCH));
    esk_store_u64(at + 6, (uint64_t)complete_ms);
}

static void apply_role(struct eski_producers *producers, const struct esk_batch_header *header,
                       enum esk_mirrored_role role) {
    struct eski_mirrored *copy = producers->copy;
    uint64_t id = (uint64_t)header->producer_id, offset = (uint64_t)header->base_offset;
    const struct esk_participant *open = esk_participants_find_open(&copy->aborting, id);
    producers->transactions.index = copy->index;
    if (role == ESK_MIRRORED_ABORTED && open == nullptr) {
        const struct esk_participant row = {.producer_id = id,
                                            .is_open = true,
                                            .epoch = header->producer_epoch,
                                            .first_offset = offset};
        esk_participants_put(&copy->aborting, &row);
    } else if (role == ESK_MIRRORED_ABORT_MARKER && open != nullptr) {
        struct esk_aborted_range range = {
            .producer_id = id, .first_offset = open->first_offset, .marker_offset = offset};
        esk_participants_remove(&copy->aborting, id);
        range.stable_offset = eski_mirrored_stable_offset(copy, offset + 1);
        esk_aborted_add(&producers->transactions.aborted, &range);
        eski_producers_count_aborted(producers);
    }
}

enum esk_err eski_mirrored_apply_batch(struct eski_producers *producers,
                                       const struct esk_entry *entry, size_t batch_bytes,
                                       struct esk_error *error) {
    struct eski_mirrored *copy = producers->copy;
    struct esk_reader reader = esk_reader(entry->payload);
    struct esk_batch_header header = {0};
    const struct esk_slice batch = esk_read_bytes(&reader, batch_bytes);
    uint8_t version = esk_read_u8(&reader);
    enum esk_mirrored_role role = esk_read_u8(&reader);
    int32_t source_epoch = esk_read_i32(&reader);
    int64_t complete_ms = esk_read_i64(&reader);
    reader.failed |= role > ESK_MIRRORED_ABORT_MARKER || batch.size < ESK_BATCH_HEADER_BYTES ||
                     esk_batch_parse_stored(batch.data, UINT32_MAX, &header) != nullptr;
    enum esk_err err = check_read(&reader, version, error);
    if (err != ESK_OK || copy == nullptr || entry->index <= copy->index) {
        return err;
    }
    copy->index = entry->index;
    eski_producers_mark_changed(producers, entry->index);
    if (header.attributes & (ESK_BATCH_TRANSACTIONAL | ESK_BATCH_CONTROL)) {
        apply_role(producers, &header, role);
    }
    if (copy->state.stage != ESK_MIRRORED_FOLLOWING) {
        return ESK_OK;
    }
    uint64_t base_offset = (uint64_t)header.base_offset;
    copy->state.end_offset = base_offset + (uint64_t)header.last_offset_delta + 1;
    copy->state.complete_ms = complete_ms;
    if (header.record_count > 0) {
        copy->state.last =
            (struct esk_mirrored_last_batch){base_offset, copy->state.end_offset, header.crc,
                                             (uint32_t)header.record_count, source_epoch};
    }
    return ESK_OK;
}

/* --- The state as an entry --- */

static void write_state(const struct esk_mirrored_state *state, struct esk_buffer *buffer) {
    esk_buffer_u8(buffer, VERSION);
    esk_buffer_u8(buffer, state->stage);
    esk_buffer_u8(buffer, state->has_started);
    esk_buffer_u64(buffer, state->end_offset);
    esk_buffer_u64(buffer, state->resume_offset);
    esk_buffer_u64(buffer, (uint64_t)state->complete_ms);
    esk_buffer_u64(buffer, state->last.base_offset);
    esk_buffer_u64(buffer, state->last.end_offset);
    esk_buffer_u32(buffer, state->last.crc);
    esk_buffer_u32(buffer, state->last.record_count);
    esk_buffer_u32(buffer, (uint32_t)state->last.source_epoch);
    esk_buffer_u64(buffer, state->skipped_offset);
    esk_buffer_u64(buffer, state->skipped_end_offset);
    esk_buffer_u8(buffer, (uint8_t)strlen(state->failure));
    esk_buffer_append(buffer, state->failure, strlen(state->failure));
}

/* Returns the version. */
static uint8_t read_state(struct esk_reader *reader, struct esk_mirrored_state *state) {
    static_assert(sizeof(state->failure) == UINT8_MAX + 1, "one byte holds the text's size");
    uint8_t version = esk_read_u8(reader);
    *state = (struct esk_mirrored_state){.stage = esk_read_u8(reader)};
    state->has_started = esk_read_u8(reader) != 0;
    state->end_offset = esk_read_u64(reader);
    state->resume_offset = esk_read_u64(reader);
    state->complete_ms = esk_read_i64(reader);
    state->last.base_offset = esk_read_u64(reader);
    state->last.end_offset = esk_read_u64(reader);
    state->last.crc = esk_read_u32(reader);
    state->last.record_count = esk_read_u32(reader);
    state->last.source_epoch = esk_read_i32(reader);
    state->skipped_offset = esk_read_u64(reader);
    state->skipped_end_offset = esk_read_u64(reader);
    const struct esk_slice failure = esk_read_bytes(reader, esk_read_u8(reader));
    if (failure.size > 0) {
        memcpy(state->failure, failure.data, failure.size);
    }
    reader->failed |= state->stage < ESK_MIRRORED_FOLLOWING || state->stage > ESK_MIRRORED_ENDED ||
                      state->end_offset > INT64_MAX || state->resume_offset > INT64_MAX;
    return version;
}

struct esk_block *eski_mirrored_state_payload(const struct esk_mirrored_state *state) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer buffer = {0};
    write_state(state, &buffer);
    return esk_block_copy(esk_buffer_slice(&buffer));
}

enum esk_err eski_mirrored_apply_state(struct eski_producers *producers,
                                       const struct esk_entry *entry, uint64_t *end_offset,
                                       struct esk_error *error) {
    struct esk_reader reader = esk_reader(entry->payload);
    struct esk_mirrored_state state;
    enum esk_err err = check_read(&reader, read_state(&reader, &state), error);
    *end_offset = state.end_offset;
    if (err != ESK_OK || entry->index <= obtain_copy(producers)->index) {
        return err;
    }
    struct eski_mirrored *copy = producers->copy;
    /* The markers may be among the skipped offsets, and the records are below the log start. */
    if (state.skipped_end_offset != copy->state.skipped_end_offset) {
        esk_participants_fini(&copy->aborting);
        esk_participants_init(&copy->aborting);
    }
    copy->state = state;
    copy->index = entry->index;
    producers->empty_stays_from = 0;
    eski_producers_mark_changed(producers, entry->index);
    return ESK_OK;
}

/* --- The state in a snapshot --- */

void eski_mirrored_encode(const struct eski_mirrored *copy, struct esk_buffer *buffer) {
    size_t start = buffer->size;
    if (copy == nullptr) {
        return;
    }
    esk_buffer_u32(buffer, 0);
    esk_buffer_u8(buffer, ESKI_COPY_KIND);
    write_state(&copy->state, buffer);
    esk_buffer_u64(buffer, copy->index);
    ESK_PARTICIPANTS_EACH(row, &copy->aborting.open) {
        esk_buffer_u64(buffer, row->producer_id);
        esk_buffer_u64(buffer, row->first_offset);
        esk_buffer_u16(buffer, (uint16_t)row->epoch);
    }
    esk_store_u32(buffer->data + start, (uint32_t)(buffer->size - start - 4));
}

enum esk_err eski_mirrored_decode(struct eski_producers *producers, struct esk_slice part,
                                  struct esk_error *error) {
    struct eski_mirrored *copy = obtain_copy(producers);
    struct esk_reader reader = esk_reader(part);
    (void)esk_read_u8(&reader);
    uint8_t version = read_state(&reader, &copy->state);
    copy->index = esk_read_u64(&reader);
    while (!reader.failed && esk_reader_left(&reader) > 0) {
        struct esk_participant row = {.producer_id = esk_read_u64(&reader), .is_open = true};
        row.first_offset = esk_read_u64(&reader);
        row.epoch = esk_read_i16(&reader);
        esk_participants_put(&copy->aborting, &row);
    }
    if (copy->index > producers->applied_index) {
        producers->applied_index = copy->index;
    }
    return check_read(&reader, version, error);
}
