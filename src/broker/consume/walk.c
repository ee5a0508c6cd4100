/* SPDX-License-Identifier: Apache-2.0 */
/* Walks a consume's records. Control batches, and batches that end before the requested offset, are
 * skipped. The limits end the walk, but at least one record is always returned. */
#include "broker/consume/walk.h"

#include "base/min_max.h"
#include "model/limits.h"

#include <inttypes.h>

void esk_consume_walk_begin(struct esk_consume_walk *walk, const struct esk_consume *consume) {
    uint64_t start = consume->start_offset;
    memset(walk, 0, sizeof *walk);
    walk->consume = consume;
    walk->bytes_left = consume->bytes_max;
    walk->records_left = consume->records_max;
    walk->offset = ESK_MAX(consume->offset, start);
    walk->next_offset = ESK_MIN(walk->offset, consume->high_watermark);
    walk->is_first = true;
    esk_buffer_init(&walk->inflated);
}

void esk_consume_walk_end(struct esk_consume_walk *walk) {
    esk_buffer_fini(&walk->inflated);
}

static uint64_t batch_end(const struct esk_batch_header *batch) {
    return (uint64_t)batch->base_offset + (uint64_t)(uint32_t)batch->last_offset_delta + 1;
}

/* Opens the next batch that may contain requested records; *opened is false if none is left. A part
 * contains one or more batches. */
static enum esk_err open_batch(struct esk_consume_walk *walk, bool *opened,
                               struct esk_error *error) {
    const struct esk_consume *consume = walk->consume;
    *opened = false;
    while (walk->part < consume->part_count) {
        const struct esk_read_part *part = &consume->parts[walk->part];
        if (walk->part_position == part->size) {
            walk->part++;
            walk->part_position = 0;
            continue;
        }
        struct esk_slice bytes = esk_slice(part->block->data + part->position + walk->part_position,
                                           part->size - walk->part_position);
        enum esk_err err = esk_batch_parse(bytes, &walk->batch, error);
        if (err) {
            return err;
        }
        walk->part_position += walk->batch.size_bytes;
        if (batch_end(&walk->batch) <= walk->offset) {
            continue;
        }
        if (walk->batch.attributes & ESK_BATCH_CONTROL) {
            walk->next_offset = batch_end(&walk->batch);
            continue;
        }
        struct esk_slice records;
        bytes.size = walk->batch.size_bytes;
        err = esk_batch_records(bytes, &walk->batch, ESK_INFLATED_BYTES_MAX, &walk->inflated,
                                &records, error);
        if (err) {
            return err;
        }
        walk->iterator = esk_record_iterator(records, walk->batch.record_count);
        *opened = true;
        return ESK_OK;
    }
    return ESK_OK;
}

/* Finishes a batch that has no more records, and opens the next batch. */
static enum esk_err pass_batch(struct esk_consume_walk *walk, bool *opened,
                               struct esk_error *error) {
    if (walk->iterator.failed) {
        return esk_fail(error, ESK_ERR_CORRUPT, "malformed records in the batch at offset %" PRId64,
                        walk->batch.base_offset);
    }
    if (walk->batch.size_bytes && batch_end(&walk->batch) > walk->next_offset) {
        walk->next_offset = batch_end(&walk->batch);
    }
    return open_batch(walk, opened, error);
}

enum esk_err esk_consume_walk_next(struct esk_consume_walk *walk, bool *found,
                                   struct esk_error *error) {
    *found = false;
    if (walk->has_record) {
        walk->next_offset = walk->record_offset + 1;
        walk->has_record = false;
    }
    while (walk->records_left) {
        const uint8_t *start = walk->iterator.at;
        if (!esk_record_next(&walk->iterator, &walk->record)) {
            bool opened = false;
            enum esk_err err = pass_batch(walk, &opened, error);
            if (err || !opened) {
                return err;
            }
            continue;
        }
        esk_prefetch_heads(start, walk->iterator.at);
        walk->record_offset =
            (uint64_t)walk->batch.base_offset + (uint64_t)(uint32_t)walk->record.offset_delta;
        if (walk->record_offset < walk->offset) {
            continue;
        }
        uint64_t size = esk_record_size(&walk->record);
        if (size > walk->bytes_left) {
            walk->records_left = 0; /* End the walk, even if empty records follow. */
            if (!walk->is_first) {
                return ESK_OK;
            }
        } else {
            walk->bytes_left -= size;
            walk->records_left--;
        }
        if (walk->record.value.data == nullptr &&
            (walk->record.attributes & ESK_RECORD_CAME_EMPTY)) {
            walk->record.value = esk_slice_text("");
        }
        walk->record_start = start;
        walk->is_first = false;
        walk->has_record = true;
        *found = true;
        return ESK_OK;
    }
    return ESK_OK;
}

uint64_t esk_consume_bytes(const struct esk_consume *consume) {
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < consume->part_count; i++) {
        bytes += consume->parts[i].size;
    }
    return bytes;
}

bool esk_consume_is_compressed(const struct esk_consume *consume) {
    for (uint32_t i = 0; i < consume->part_count; i++) {
        const struct esk_read_part *part = &consume->parts[i];
        uint32_t position = 0;
        struct esk_batch_header batch;
        while (position < part->size) {
            struct esk_slice bytes =
                esk_slice(part->block->data + part->position + position, part->size - position);
            if (esk_batch_parse(bytes, &batch, nullptr) != ESK_OK) {
                return false; /* The walk will report the error. */
            }
            if (esk_batch_codec(&batch) != ESK_CODEC_NONE) {
                return true;
            }
            position += batch.size_bytes;
        }
    }
    return false;
}
