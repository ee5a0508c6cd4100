/* SPDX-License-Identifier: Apache-2.0 */
/* Removes the duplicate records from a validated batch and submits the rest. A standalone broker
 * (sequences.c) and a leader in a cluster (forward.c) share this step. */
#include "broker/produce/produce_private.h"

#include "base/assert.h"

#include <stdlib.h>

#define LOOP_FILTER_BYTES (256u << 10)

static void copy_record(struct esk_batch_builder *builder, struct esk_record *record) {
    size_t count = (size_t)record->header_count;
    uint32_t position = builder->block->size;
    struct esk_record_header *headers = esk_alloc(count * sizeof(*headers));
    for (size_t i = 0; i < count; i++) {
        ESK_ASSERT(esk_record_header_next(record, &headers[i]));
    }
    ESK_ASSERT(esk_batch_builder_add(builder, record->key, record->value, headers,
                                     (int32_t)count) == ESK_OK);
    esk_batch_builder_mark(builder, position, record->attributes);
    free(headers);
}

struct esk_block *eski_batch_filter(const struct esk_block *block,
                                    bool (*keeps)(const void *context, uint32_t index),
                                    const void *context, uint32_t trailer_bytes) {
    struct esk_slice batch = esk_slice(block->data, block->size);
    struct esk_batch_header header;
    struct esk_buffer scratch;
    struct esk_slice records;
    esk_buffer_init(&scratch);
    ESK_ASSERT(esk_batch_parse(batch, &header, nullptr) == ESK_OK);
    ESK_ASSERT(esk_batch_records(batch, &header, ESK_INFLATED_BYTES_MAX, &scratch, &records,
                                 nullptr) == ESK_OK);
    struct esk_record_iterator iterator = esk_record_iterator(records, header.record_count);
    struct esk_batch_builder builder;
    struct esk_record record;
    esk_batch_builder_begin(&builder, header.base_timestamp_ms,
                            ESK_BATCH_HEADER_BYTES + records.size + trailer_bytes);
    for (uint32_t i = 0; esk_record_next(&iterator, &record); i++) {
        if (keeps(context, i)) {
            builder.delta_ms = esk_record_timestamp_ms(&header, &record) - builder.timestamp_ms;
            copy_record(&builder, &record);
        }
    }
    esk_buffer_fini(&scratch);
    struct esk_block *kept =
        esk_batch_builder_finish(&builder); /* It has fewer bytes of records. */
    eski_batch_compress(&kept, esk_batch_codec(&header), trailer_bytes);
    return kept;
}

bool eski_batch_filter_needs_helper(const struct esk_block *block) {
    return block->size > LOOP_FILTER_BYTES ||
           (esk_load_u16(block->data + ESK_BATCH_AT_ATTRIBUTES) & ESK_BATCH_CODEC_MASK) != 0;
}

static bool is_new(const void *items, uint32_t index) {
    return !((const struct esk_sequence *)items)[index].duplicate;
}

/* Replaces submit->block with a batch that omits the duplicate records. */
static void filter(struct esk_submit *submit, const struct esk_sequences *sequences) {
    struct esk_block *block = submit->block;
    submit->block = eski_batch_filter(block, is_new, sequences->items, ESK_SEQUENCE_TRAILER_BYTES);
    esk_block_release(block);
}

static void submit_new_records(struct esk_mail *mail) {
    struct eski_sequenced_write *write = ESK_CONTAINER(mail, struct eski_sequenced_write, mail);
    struct esk_sequences *sequences = write->sequences;
    struct esk_submit *submit = write->submit;
    if (esk_sequences_are_void(sequences)) {
        esk_sequences_unlock(sequences);
        write->abandoned(write);
        return;
    }
    submit->kind = ESK_ENTRY_PRODUCER;
    submit->strict = true;
    submit->sequences = sequences;
    submit->record_count = sequences->new_count;
    esk_partition_submit(sequences->partition, submit);
}

static void filter_on_helper(struct esk_mail *mail) {
    struct eski_sequenced_write *write = ESK_CONTAINER(mail, struct eski_sequenced_write, mail);
    filter(write->submit, write->sequences);
    eski_post(write->owner, mail, submit_new_records);
}

static bool repeats_append(const struct eski_sequenced_write *write) {
    const struct esk_sequences *sequences = write->sequences;
    bool repeats = sequences->new_count == 0 && write->different == nullptr;
    for (uint32_t i = 0; i < sequences->count; i++) {
        repeats &= sequences->items[i].offset == write->submit->expected_offset + i;
    }
    return repeats;
}

void eski_sequenced_write_start(struct eski_sequenced_write *write) {
    struct esk_sequences *sequences = write->sequences;
    struct esk_submit *submit = write->submit;
    if (submit->is_conditional && sequences->new_count < sequences->count &&
        !esk_sequences_are_void(sequences) && !repeats_append(write)) {
        /* No log meets this condition, so the refusal reports the log's end like any other. */
        submit->expected_offset = UINT64_MAX;
        esk_partition_submit(sequences->partition, submit);
        esk_sequences_unlock(sequences);
        return;
    }
    if (sequences->new_count == 0) {
        esk_block_release(submit->block);
        submit->block = nullptr;
        esk_sequences_await(sequences, submit);
        esk_sequences_unlock(sequences);
        return;
    }
    if (sequences->new_count < sequences->count) {
        if (eski_batch_filter_needs_helper(submit->block)) {
            write->mail.run = filter_on_helper;
            esk_compute_pool_post(write->owner->broker->compute, ESK_WORK_RECORDS, ESK_NO_CLIENT,
                                  &write->mail);
            return;
        }
        filter(submit, sequences);
    }
    submit_new_records(&write->mail);
}
