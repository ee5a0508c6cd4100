/* SPDX-License-Identifier: Apache-2.0 */
/* Keeps a partition's transaction state. docs/internals/format-data-folder.md describes its stored
 * bytes, and tests/golden has examples. */
#include "partition/producers/producer_state.h"

#include "base/mutation.h"

#include <stdlib.h>

#define VERSION 1
/* A value of a row's last byte. Earlier releases read any value but 0 as open, and no applied entry
 * depends on the difference, so it needs no feature level. */
#define OPEN_AND_REBUILT 2
#define SKIPPED UINT64_MAX /* The offset of a marker that was not written. */

struct marker_in_flight {
    uint64_t serial;
    uint64_t offset;
};

void eski_transactions_init(struct eski_transactions *transactions) {
    *transactions = (struct eski_transactions){0};
    esk_participants_init(&transactions->participants);
    esk_u64_map_init(&transactions->closing);
}

void eski_transactions_fini(struct eski_transactions *transactions) {
    esk_participants_fini(&transactions->participants);
    esk_aborted_fini(&transactions->aborted);
    esk_offset_set_fini(&transactions->unread);
    eski_transactions_discard(transactions);
}

void eski_transactions_discard(struct eski_transactions *transactions) {
    size_t position = 0;
    for (void *marker; esk_u64_map_next(&transactions->closing, &position, nullptr, &marker);) {
        free(marker);
    }
    esk_u64_map_fini(&transactions->closing);
}

uint64_t eski_transactions_stable_offset(const struct eski_transactions *transactions,
                                         uint64_t end_offset) {
    const struct esk_participant *oldest = (void *)esk_list_first(&transactions->participants.open);
    return oldest != nullptr && oldest->first_offset < end_offset ? oldest->first_offset
                                                                  : end_offset;
}

/* --- Checking batches and markers when they are submitted --- */

static uint64_t closing_serial(const struct eski_transactions *transactions, uint64_t producer_id) {
    const struct marker_in_flight *marker = esk_u64_map_get(&transactions->closing, producer_id);
    return marker != nullptr ? marker->serial : 0;
}

enum esk_err eski_transactions_check(const struct eski_transactions *transactions,
                                     uint64_t producer_id, uint64_t serial) {
    const struct esk_participants *participants = &transactions->participants;
    if (serial == 0) {
        return esk_participants_find_open(participants, producer_id) == nullptr
                   ? ESK_OK
                   : ESK_ERR_TRANSACTION_STATE;
    }
    /* The batch would join the earlier transaction, since a producer has only one open here. */
    if (esk_participants_lack_marker(participants, producer_id, serial) &&
        closing_serial(transactions, producer_id) == 0) {
        return ESK_ERR_TRANSACTION_BUSY;
    }
    bool is_late = serial <= closing_serial(transactions, producer_id) ||
                   esk_participants_have_ended(participants, producer_id, serial);
    return is_late && !ESK_MUTATED(BATCH_BEHIND_MARKER) ? ESK_ERR_TRANSACTION_STATE : ESK_OK;
}

/* A new coordinator repeats the markers of its predecessor, which may still be in flight. */
enum eski_marker_verdict eski_transactions_close(struct eski_transactions *transactions,
                                                 uint64_t producer_id, uint64_t serial,
                                                 uint64_t *offset) {
    if (esk_participants_have_ended(&transactions->participants, producer_id, serial) &&
        !ESK_MUTATED(MARKER_TWICE)) {
        return ESKI_MARKER_APPLIED;
    }
    struct marker_in_flight *marker = esk_u64_map_get(&transactions->closing, producer_id);
    if (marker == nullptr) {
        marker = esk_alloc(sizeof(*marker));
        esk_u64_map_put(&transactions->closing, producer_id, marker);
    } else if (serial <= marker->serial) {
        *offset = marker->offset;
        return marker->offset == SKIPPED ? ESKI_MARKER_APPLIED : ESKI_MARKER_IN_FLIGHT;
    }
    *marker = (struct marker_in_flight){serial, *offset};
    return ESKI_MARKER_NEW;
}

void eski_transactions_skip_marker(struct eski_transactions *transactions, uint64_t producer_id,
                                   uint64_t serial) {
    uint64_t offset = SKIPPED;
    (void)eski_transactions_close(transactions, producer_id, serial, &offset);
}

/* --- Applying transactional batches and markers --- */

static void apply_marker(struct eski_transactions *transactions, const struct esk_participant *row,
                         bool commits) {
    struct esk_participants *participants = &transactions->participants;
    const struct esk_participant *open = esk_participants_find_open(participants, row->producer_id);
    struct esk_aborted_range range = {
        .producer_id = row->producer_id,
        .first_offset = open != nullptr ? open->first_offset : row->first_offset,
        .marker_offset = row->first_offset,
    };
    esk_participants_put(participants, row);
    if (!commits && range.first_offset < range.marker_offset) {
        range.stable_offset =
            eski_transactions_stable_offset(transactions, range.marker_offset + 1);
        esk_aborted_add(&transactions->aborted, &range);
    }
    if (closing_serial(transactions, row->producer_id) <= row->serial) {
        free(esk_u64_map_remove(&transactions->closing, row->producer_id));
    }
}

void eski_transactions_apply(struct eski_transactions *transactions,
                             const struct esk_batch_header *header,
                             const struct eski_producer_state_trailer *trailer, uint64_t index) {
    const struct esk_participant row = {
        .producer_id = (uint64_t)header->producer_id,
        .serial = trailer->serial,
        .is_open = !(header->attributes & ESK_BATCH_CONTROL),
        .epoch = header->producer_epoch,
        .first_offset = (uint64_t)header->base_offset,
        .changed_ms = trailer->used_ms,
    };
    if (index <= transactions->index) {
        return; /* The snapshot was newer than its checkpoint and includes this entry. */
    }
    transactions->index = index;
    if (!row.is_open) {
        apply_marker(transactions, &row, trailer->commits);
    } else if (esk_participants_find_open(&transactions->participants, row.producer_id) ==
               nullptr) {
        esk_participants_put(&transactions->participants, &row);
    }
}

/* --- Encoding and decoding the transaction state in a snapshot --- */

static void encode_participants(const struct esk_link *list, struct esk_buffer *buffer) {
    ESK_PARTICIPANTS_EACH(row, list) {
        esk_buffer_u64(buffer, row->producer_id);
        esk_buffer_u64(buffer, row->serial);
        esk_buffer_u64(buffer, row->first_offset);
        esk_buffer_u64(buffer, (uint64_t)row->changed_ms);
        esk_buffer_u16(buffer, (uint16_t)row->epoch);
        bool is_open = row->is_open && !ESK_MUTATED(OPEN_NOT_IN_SNAPSHOT);
        esk_buffer_u8(buffer, row->is_rebuilt ? OPEN_AND_REBUILT : is_open);
    }
}

void eski_transactions_encode(const struct eski_transactions *transactions,
                              struct esk_buffer *buffer) {
    size_t start = buffer->size;
    uint64_t marker_offset = 0;
    if (transactions->index == 0) {
        return;
    }
    esk_buffer_u32(buffer, 0);
    esk_buffer_u8(buffer, ESKI_TRANSACTIONS_KIND);
    esk_buffer_u8(buffer, VERSION);
    esk_buffer_u64(buffer, transactions->index);
    esk_buffer_u32(buffer, (uint32_t)transactions->participants.by_id.count);
    encode_participants(&transactions->participants.open, buffer);
    encode_participants(&transactions->participants.ended, buffer);
    for (size_t i = 0; i < transactions->aborted.count && !ESK_MUTATED(ABORTED_NOT_IN_SNAPSHOT);
         i++) {
        const struct esk_aborted_range *range = &transactions->aborted.ranges[i];
        esk_buffer_uvarint(buffer, range->producer_id);
        esk_buffer_uvarint(buffer, range->marker_offset - marker_offset);
        marker_offset = range->marker_offset;
        esk_buffer_uvarint(buffer, marker_offset - range->first_offset);
        esk_buffer_uvarint(buffer, marker_offset + 1 - range->stable_offset);
    }
    esk_store_u32(buffer->data + start, (uint32_t)(buffer->size - start - 4));
}

static void decode_participant(struct esk_reader *reader, struct esk_participants *participants) {
    struct esk_participant row = {.producer_id = esk_read_u64(reader)};
    row.serial = esk_read_u64(reader);
    row.first_offset = esk_read_u64(reader);
    row.changed_ms = esk_read_i64(reader);
    row.epoch = esk_read_i16(reader);
    const uint8_t openness = esk_read_u8(reader);
    row.is_open = openness != 0;
    row.is_rebuilt = openness == OPEN_AND_REBUILT;
    esk_participants_put(participants, &row);
}

enum esk_err eski_transactions_decode(struct eski_transactions *transactions,
                                      struct esk_slice bytes, struct esk_error *error) {
    struct esk_reader reader = esk_reader(bytes);
    struct esk_aborted_range range = {0};
    bool is_sound = transactions->index == 0;
    esk_read_u16(&reader); /* Skips the kind and version. */
    transactions->index = esk_read_u64(&reader);
    for (uint32_t left = esk_read_u32(&reader); left > 0 && !reader.failed; left--) {
        decode_participant(&reader, &transactions->participants);
    }
    while (is_sound && esk_reader_left(&reader) > 0) {
        range.producer_id = esk_read_uvarint(&reader);
        range.marker_offset += esk_read_uvarint(&reader);
        range.first_offset = range.marker_offset - esk_read_uvarint(&reader);
        range.stable_offset = range.marker_offset + 1 - esk_read_uvarint(&reader);
        /* A partition that release 0.4 restored without a gap may have its ranges out of order. */
        is_sound = range.marker_offset <= INT64_MAX && range.first_offset < range.marker_offset &&
                   range.stable_offset <= range.marker_offset + 1;
        esk_aborted_add(&transactions->aborted, &range);
    }
    return is_sound && transactions->index > 0 && !reader.failed
               ? ESK_OK
               : esk_fail(error, ESK_ERR_CORRUPT, "its transactions are malformed");
}
