/* SPDX-License-Identifier: Apache-2.0 */
/* Compares two logs record by record, because each side compacts its batches independently.
 *
 * In a compacted log, one side may lack a record only if it is aborted, is followed by a record
 * with its key, or is a tombstone that deletes nothing there. If one side has newer records beyond
 * the mirrored range, its missing records are not reported, because the newer ones may have
 * replaced them. */
#include "broker/mirror/records/batches.h"

#include "base/hash.h"
#include "base/min_max.h"

struct side {
    const struct esk_mirror_batches *batches;
    size_t next_batch;
    struct esk_batch_header header;
    bool is_aborted;
    struct esk_buffer inflated;
    struct esk_record_iterator iterator;
    struct esk_record record;
    uint64_t offset; /* The offset of `record`; UINT64_MAX after the last one. */
};

static void open_batch(struct side *side) {
    const struct esk_mirrored_batch *batch = &side->batches->at[side->next_batch];
    struct esk_slice records;
    side->header = esk_mirror_batch_header(side->batches, side->next_batch++);
    side->is_aborted = batch->role == ESK_MIRRORED_ABORTED;
    /* Records that cannot be decompressed count as missing. */
    (void)esk_batch_records(esk_slice(batch->block->data, batch->block->size), &side->header,
                            ESK_INFLATED_BYTES_MAX, &side->inflated, &records, nullptr);
    side->iterator = esk_record_iterator(records, side->header.record_count);
}

static void advance_to(struct side *side, uint64_t offset) {
    do {
        while (!esk_record_next(&side->iterator, &side->record)) {
            if (side->next_batch == side->batches->count) {
                side->offset = UINT64_MAX;
                return;
            }
            open_batch(side);
        }
        side->offset = (uint64_t)side->header.base_offset + (uint32_t)side->record.offset_delta;
    } while (side->offset < offset);
}

static bool are_equal_or_null(struct esk_slice a, struct esk_slice b) {
    return (a.data == nullptr) == (b.data == nullptr) && esk_slice_equal(a, b);
}

static struct esk_slice headers_of(const struct esk_record *record) {
    return esk_slice(record->headers.at, esk_reader_left(&record->headers));
}

static bool have_equal_records(const struct side *a, const struct side *b) {
    return ((a->header.attributes ^ b->header.attributes) & ESK_BATCH_CONTROL) == 0 &&
           esk_record_timestamp_ms(&a->header, &a->record) ==
               esk_record_timestamp_ms(&b->header, &b->record) &&
           are_equal_or_null(a->record.key, b->record.key) &&
           are_equal_or_null(a->record.value, b->record.value) &&
           esk_slice_equal(headers_of(&a->record), headers_of(&b->record));
}

static void add_fault(struct esk_mirror_comparison *comparison, uint64_t offset) {
    if (comparison->fault_count < comparison->faults_max) {
        comparison->fault_offsets[comparison->fault_count++] = offset;
    }
}

/* --- Compacted logs --- */

/* An open key's value is the offset of its last record, followed by two bits for its holders. */
enum holders { SOURCE = 1, COPY, BOTH };
#define HOLDER_BITS 2

static void follow_key(struct esk_mirror_keys *keys, const struct side *side,
                       enum holders holders) {
    uint64_t hash = esk_hash64(side->record.key.data, side->record.key.size);
    uintptr_t before = (uintptr_t)esk_u64_map_remove(&keys->open, hash);
    bool is_open = holders != BOTH || keys->has_all;
    if (side->record.value.data == nullptr) {
        /* A tombstone may expire, but only after the records that it deletes. */
        is_open = holders == SOURCE && (before & COPY);
        if (holders == SOURCE && !keys->has_all) {
            keys->has_all = true;
            keys->redo_offset = 0;
        }
    }
    if (is_open && before == 0 && keys->open.count >= keys->count_max &&
        side->offset < keys->redo_offset) {
        keys->redo_offset = side->offset;
    }
    if (is_open && (before != 0 || side->offset < keys->redo_offset)) {
        esk_u64_map_put(&keys->open, hash,
                        (void *)(uintptr_t)(side->offset << HOLDER_BITS | holders));
    }
}

/* Returns false if no later record can explain why one side lacks this record. */
static bool follow_record(const struct esk_mirror_comparison *comparison, const struct side *side,
                          enum holders holders) {
    if (side->is_aborted || (side->header.attributes & ESK_BATCH_CONTROL)) {
        return true;
    }
    if (side->record.key.data == nullptr) {
        return holders != SOURCE; /* Only Kafka's compaction removes records without a key. */
    }
    bool may_be_aborted = holders == COPY && side->offset >= comparison->stable_offset;
    follow_key(comparison->keys, side, may_be_aborted ? BOTH : holders);
    return true;
}

void esk_mirror_compare_end(struct esk_mirror_comparison *comparison) {
    const struct esk_mirror_keys *keys = comparison->keys;
    void *value;
    for (size_t position = 0; esk_u64_map_next(&keys->open, &position, nullptr, &value);) {
        uintptr_t holders = (uintptr_t)value & BOTH;
        if ((holders == SOURCE && !keys->is_copy_longer) ||
            (holders == COPY && !keys->is_source_longer)) {
            add_fault(comparison, (uintptr_t)value >> HOLDER_BITS);
        }
    }
}

static bool may_be_in_hole(const struct esk_mirror_comparison *comparison,
                           const struct side *side) {
    const int64_t timestamp_ms = esk_record_timestamp_ms(&side->header, &side->record);
    return side->offset < comparison->holes_end_offset ||
           (timestamp_ms > 0 && timestamp_ms < comparison->expired_ms);
}

/* A fetch makes up the abort markers in a hole, without a time (broker/consume/fetch_item.c). */
static bool is_made_up(const struct side *theirs, const struct side *ours) {
    return (theirs->header.attributes & ours->header.attributes & ESK_BATCH_CONTROL) &&
           theirs->header.max_timestamp_ms == -1 &&
           are_equal_or_null(theirs->record.key, ours->record.key);
}

void esk_mirror_compare(const struct esk_mirror_batches *source,
                        const struct esk_mirror_batches *copy,
                        struct esk_mirror_comparison *comparison) {
    struct side theirs = {.batches = source}, ours = {.batches = copy};
    advance_to(&theirs, comparison->from_offset);
    advance_to(&ours, comparison->from_offset);
    for (uint64_t offset;
         (offset = ESK_MIN(theirs.offset, ours.offset)) < comparison->end_offset;) {
        enum holders holders = ours.offset != offset     ? SOURCE
                               : theirs.offset != offset ? COPY
                                                         : BOTH;
        bool is_new = offset >= comparison->counted_offset;
        const struct side *holder = holders == COPY ? &ours : &theirs;
        bool is_fault = comparison->keys == nullptr ? !may_be_in_hole(comparison, holder)
                                                    : !follow_record(comparison, holder, holders);
        if (holders == BOTH && is_new) {
            comparison->records += !(ours.header.attributes & ESK_BATCH_CONTROL);
            is_fault = (!have_equal_records(&theirs, &ours) && !is_made_up(&theirs, &ours)) ||
                       (offset < comparison->stable_offset && theirs.is_aborted != ours.is_aborted);
        }
        if (is_fault && is_new) {
            add_fault(comparison, offset);
        }
        if (theirs.offset == offset) {
            advance_to(&theirs, offset + 1);
        }
        if (ours.offset == offset) {
            advance_to(&ours, offset + 1);
        }
    }
    esk_buffer_fini(&theirs.inflated);
    esk_buffer_fini(&ours.inflated);
}
