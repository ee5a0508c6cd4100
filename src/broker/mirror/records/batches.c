/* SPDX-License-Identifier: Apache-2.0 */
/* Validates fetched batches and decides which of them are aborted. The rules for producers do not
 * apply, because the source may have stored a batch under other settings, or compacted it.
 *
 * Each message of format 0 or 1 becomes a batch. */
#include "broker/mirror/records/batches.h"

#include "base/assert.h"
#include "base/map.h"
#include "model/inflater.h"
#include "model/transaction.h"
#include "wire/kafka/message_set.h"

#include <inttypes.h>
#include <stdlib.h>

#define CONTROL_TYPE_ABORT 0

struct reading {
    struct esk_mirror_batches *batches;
    int64_t stable_offset;
    /* The response's aborted transactions by first offset, and how many of them have begun. */
    struct esk_kafka_fetch_response_aborted_transaction *aborted;
    size_t aborted_count, begun_count;
    struct esk_u64_map aborting; /* The producers that are inside an aborted transaction. */
    struct esk_buffer inflated;
    struct esk_buffer renumbered;
    bool is_done;
    struct esk_error *error;
};

struct esk_batch_header esk_mirror_batch_header(const struct esk_mirror_batches *batches,
                                                size_t i) {
    const struct esk_block *block = batches->at[i].block;
    struct esk_batch_header header;
    ESK_ASSERT(esk_batch_parse_stored(block->data, block->size, &header) == nullptr);
    return header;
}

void esk_mirror_batches_add(struct esk_mirror_batches *batches, struct esk_slice batch,
                            enum esk_mirrored_role role, bool lacks_delays) {
    struct esk_block *block = esk_block_create((uint32_t)batch.size + ESK_MIRRORED_TRAILER_BYTES);
    memcpy(block->data, batch.data, batch.size);
    block->size = (uint32_t)batch.size;
    if (batches->count == batches->capacity) {
        batches->capacity = 2 * batches->capacity + 4;
        batches->at = esk_realloc(batches->at, batches->capacity * sizeof(*batches->at));
    }
    batches->at[batches->count] = (struct esk_mirrored_batch){block, role, lacks_delays};
    const struct esk_batch_header header = esk_mirror_batch_header(batches, batches->count++);
    batches->bytes += batch.size;
    batches->end_offset = esk_batch_end_offset(&header);
}

void esk_mirror_batches_fini(struct esk_mirror_batches *batches) {
    for (size_t i = 0; i < batches->count; i++) {
        esk_block_release(batches->at[i].block);
    }
    free(batches->at);
    *batches = (struct esk_mirror_batches){0};
}

/* An entry of the list covers its producer's transactional batches up to the next abort marker.
 * Commit markers decide nothing, because compaction may have removed them. */
static enum esk_mirrored_role decide_role(struct reading *reading,
                                          const struct esk_batch_header *header,
                                          struct esk_slice records) {
    uint64_t producer_id = (uint64_t)header->producer_id;
    while (reading->begun_count < reading->aborted_count &&
           reading->aborted[reading->begun_count].first_offset <
               (int64_t)esk_batch_end_offset(header)) {
        esk_u64_map_put(&reading->aborting,
                        (uint64_t)reading->aborted[reading->begun_count++].producer_id, reading);
    }
    if (!(header->attributes & ESK_BATCH_TRANSACTIONAL) || header->record_count == 0) {
        return ESK_MIRRORED_PLAIN;
    }
    if (!(header->attributes & ESK_BATCH_CONTROL)) {
        return esk_u64_map_get(&reading->aborting, producer_id) ? ESK_MIRRORED_ABORTED
                                                                : ESK_MIRRORED_PLAIN;
    }
    struct esk_record_iterator iterator = esk_record_iterator(records, header->record_count);
    struct esk_record record;
    if (!esk_record_next(&iterator, &record) || record.key.size < 4 ||
        esk_load_u16(record.key.data + 2) != CONTROL_TYPE_ABORT) {
        return ESK_MIRRORED_PLAIN;
    }
    esk_u64_map_remove(&reading->aborting, producer_id);
    return ESK_MIRRORED_ABORT_MARKER;
}

/* Kafka does not check the offset deltas of an uncompressed batch, and counts one offset for each
 * record. If the deltas are wrong, writes the batch to `renumbered` with those offsets. */
static void renumber(struct esk_slice batch, const struct esk_batch_header *header,
                     struct esk_buffer *renumbered) {
    if (esk_batch_codec(header) != ESK_CODEC_NONE ||
        header->record_count != (int64_t)header->last_offset_delta + 1 ||
        !esk_batch_crc_valid(batch.data, header)) {
        return;
    }
    struct esk_reader records = esk_reader(
        esk_slice(batch.data + ESK_BATCH_HEADER_BYTES, batch.size - ESK_BATCH_HEADER_BYTES));
    bool has_changed = false;
    esk_buffer_append(renumbered, batch.data, ESK_BATCH_HEADER_BYTES);
    for (int32_t i = 0; i < header->record_count && !records.failed; i++) {
        const struct esk_slice record = esk_read_bytes(&records, (size_t)esk_read_varint(&records));
        struct esk_reader fields = esk_reader(record);
        (void)esk_read_u8(&fields);     /* The attributes. */
        (void)esk_read_varint(&fields); /* The timestamp delta. */
        size_t head_size = record.size - esk_reader_left(&fields);
        has_changed |= esk_read_varint(&fields) != i;
        records.failed |= fields.failed;
        if (!records.failed) {
            esk_buffer_varint(renumbered,
                              (int64_t)(head_size + esk_varint_size(i) + esk_reader_left(&fields)));
            esk_buffer_append(renumbered, record.data, head_size);
            esk_buffer_varint(renumbered, i);
            esk_buffer_append(renumbered, fields.at, esk_reader_left(&fields));
        }
    }
    if (has_changed && !records.failed && esk_reader_left(&records) == 0) {
        esk_batch_seal(renumbered->data, (uint32_t)renumbered->size);
    } else {
        renumbered->size = 0;
    }
}

static enum esk_err check_records(struct reading *reading, struct esk_slice batch,
                                  const struct esk_batch_header *header, struct esk_slice *records,
                                  struct esk_batch_stats *stats) {
    static const struct esk_batch_limits limits = {.record_bytes = UINT32_MAX};
    if (!esk_batch_crc_valid(batch.data, header)) {
        return esk_fail(reading->error, ESK_ERR_CORRUPT, "its CRC does not match");
    }
    if (batch.size > ESK_MIRRORED_BATCH_BYTES_MAX) {
        return esk_fail(reading->error, ESK_ERR_TOO_LARGE, "it has %zu bytes, and the limit is %u",
                        batch.size, ESK_MIRRORED_BATCH_BYTES_MAX);
    }
    if (esk_batch_codec(header) > ESK_CODEC_ZSTD) {
        return esk_fail(reading->error, ESK_ERR_CORRUPT, "its compression codec is unknown");
    }
    enum esk_err err = esk_batch_records(batch, header, ESK_INFLATED_BYTES_MAX, &reading->inflated,
                                         records, reading->error);
    return err ? err : esk_batch_stats(*records, &limits, header, stats, reading->error);
}

static enum esk_err read_batch(struct reading *reading, struct esk_slice batch) {
    struct esk_mirror_batches *batches = reading->batches;
    struct esk_batch_header header;
    struct esk_slice records = {0};
    struct esk_batch_stats stats = {0};
    enum esk_err err = esk_batch_parse(batch, &header, reading->error);
    if (err != ESK_OK) {
        return err;
    }
    reading->renumbered.size = 0;
    if ((err = check_records(reading, batch, &header, &records, &stats)) == ESK_ERR_CORRUPT) {
        renumber(batch, &header, &reading->renumbered);
    }
    if (reading->renumbered.size > 0) {
        batch = esk_buffer_slice(&reading->renumbered);
        err = esk_batch_parse(batch, &header, reading->error);
        err = err ? err : check_records(reading, batch, &header, &records, &stats);
    }
    if (err != ESK_OK) {
        return err;
    }
    /* Kafka reads its offsets before its records, so the records may reach further. */
    reading->is_done = header.base_offset >= reading->stable_offset;
    if (reading->is_done) {
        return ESK_OK;
    }
    if (header.base_offset < 0 ||
        (batches->count > 0 && (uint64_t)header.base_offset < batches->end_offset)) {
        /* No CRC covers a base offset, so the fault may be in an earlier batch. */
        esk_mirror_batches_fini(batches);
        return esk_fail(reading->error, ESK_ERR_CORRUPT, "its offset is out of order");
    }
    if (esk_batch_end_offset(&header) <= batches->end_offset) {
        return ESK_OK;
    }
    if ((header.attributes & ESK_BATCH_CONTROL) && header.producer_id == ESK_GAP_PRODUCER_ID) {
        batches->end_offset = esk_batch_end_offset(&header); /* The source does not store it. */
    } else {
        esk_mirror_batches_add(batches, batch, decide_role(reading, &header, records),
                               stats.latest_due_ms == 0);
    }
    return ESK_OK;
}

static enum esk_err read_message(struct reading *reading, struct esk_slice message,
                                 uint64_t from_offset) {
    struct esk_block *batch;
    enum esk_err err =
        esk_message_convert_stored(message, (int64_t)from_offset, &batch, reading->error);
    if (batch != nullptr) {
        err = read_batch(reading, esk_slice(batch->data, batch->size));
        esk_block_release(batch);
    }
    return err;
}

static int compare_first_offsets(const void *a, const void *b) {
    const struct esk_kafka_fetch_response_aborted_transaction *left = a, *right = b;
    return (left->first_offset > right->first_offset) - (left->first_offset < right->first_offset);
}

enum esk_err esk_mirror_batches_read(const struct esk_kafka_fetch_response_partition_data *data,
                                     uint64_t from_offset, struct esk_mirror_batches *batches,
                                     struct esk_error *error) {
    struct reading reading = {
        .batches = batches, .stable_offset = data->last_stable_offset, .error = error};
    enum esk_err err = ESK_OK;
    if (data->last_stable_offset < 0 || data->high_watermark < 0 ||
        data->last_stable_offset > ESK_MIRRORED_OFFSET_MAX ||
        data->high_watermark > ESK_MIRRORED_OFFSET_MAX) {
        return esk_fail(error, ESK_ERR_CORRUPT, "the source reports an impossible end offset");
    }
    batches->end_offset = from_offset;
    if (data->records.size == 0) {
        return ESK_OK;
    }
    if (data->aborted_transactions.count > 0) {
        reading.aborted_count = (size_t)data->aborted_transactions.count;
        size_t size = reading.aborted_count * sizeof(*reading.aborted);
        reading.aborted = memcpy(esk_alloc(size), data->aborted_transactions.items, size);
        qsort(reading.aborted, reading.aborted_count, sizeof(*reading.aborted),
              compare_first_offsets);
    }
    esk_u64_map_init(&reading.aborting);
    reading.inflated = esk_inflater_take_buffer();
    for (struct esk_slice rest = data->records;
         err == ESK_OK && !reading.is_done && rest.size > ESK_BATCH_AT_MAGIC;) {
        size_t size =
            (size_t)esk_load_u32(rest.data + ESK_BATCH_AT_LENGTH) + ESK_BATCH_LENGTH_BYTES;
        if (size > rest.size) {
            break;
        }
        err = rest.data[ESK_BATCH_AT_MAGIC] < ESK_BATCH_MAGIC
                  ? read_message(&reading, esk_slice(rest.data, size), from_offset)
                  : read_batch(&reading, esk_slice(rest.data, size));
        if (err != ESK_OK) {
            esk_wrap(error, "the source's batch at offset %" PRId64 " cannot be copied",
                     (int64_t)esk_load_u64(rest.data));
        }
        rest = esk_slice(rest.data + size, rest.size - size);
    }
    esk_inflater_keep_buffer(&reading.inflated);
    esk_buffer_fini(&reading.renumbered);
    esk_u64_map_fini(&reading.aborting);
    free(reading.aborted);
    return err;
}
