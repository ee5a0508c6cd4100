/* SPDX-License-Identifier: Apache-2.0 */
/* Compares two logs record by record, because each side compacts its batches independently. */
#include "broker/mirror/records/batches.h"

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
    const struct esk_copied_batch *batch = &side->batches->at[side->next_batch];
    struct esk_slice records;
    side->header = esk_mirror_batch_header(side->batches, side->next_batch++);
    side->is_aborted = batch->role == ESK_COPY_ABORTED;
    /* Records that cannot be decompressed count as missing. */
    (void)esk_batch_records(esk_slice(batch->block->data, batch->block->size), &side->header,
                            ESK_INFLATED_BYTES_MAX, &side->inflated, &records, NULL);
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
    return (a.data == NULL) == (b.data == NULL) && esk_slice_equal(a, b);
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

void esk_mirror_compare(const struct esk_mirror_batches *source,
                        const struct esk_mirror_batches *copy,
                        struct esk_mirror_comparison *comparison) {
    struct side theirs = {.batches = source}, ours = {.batches = copy};
    advance_to(&theirs, comparison->from_offset);
    advance_to(&ours, comparison->from_offset);
    for (uint64_t offset; (offset = theirs.offset < ours.offset ? theirs.offset : ours.offset) <
                          comparison->end_offset;) {
        bool is_fault = !comparison->is_compacted;
        if (theirs.offset == ours.offset) {
            comparison->records += !(ours.header.attributes & ESK_BATCH_CONTROL);
            is_fault = !have_equal_records(&theirs, &ours) ||
                       (offset < comparison->stable_offset && theirs.is_aborted != ours.is_aborted);
        }
        if (is_fault && comparison->fault_count < comparison->faults_max) {
            comparison->fault_offsets[comparison->fault_count++] = offset;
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
