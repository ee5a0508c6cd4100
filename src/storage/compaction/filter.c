/* SPDX-License-Identifier: Apache-2.0 */
/* Decides which records of a batch compaction keeps, and builds a batch of them. Records are copied
 * unchanged, except that their timestamp deltas are adjusted when the batch's base timestamp
 * becomes its delete horizon. */
#include "storage/compaction/compaction_private.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/large_work.h"
#include "base/min_max.h"
#include "base/mutation.h"
#include "model/inflater.h"
#include "model/limits.h"
#include "model/transaction.h"

#include <stdckdint.h>

/* The result of examining a batch's records. */
struct verdict {
    int64_t horizon_ms; /* The batch's existing or newly computed delete horizon. */
    bool stamp;         /* This pass must set the delete horizon in the batch. */
    bool tombstones;    /* The kept records include tombstones. */
    int32_t count;      /* The number of kept records. */
    int64_t timestamp_ms;
};

void esk_compaction_filter_init(struct esk_compaction_filter *filter) {
    *filter = (struct esk_compaction_filter){.tombstones_stay_from = UINT64_MAX,
                                             .empty_stays_from = UINT64_MAX};
    esk_buffer_init(&filter->inflated);
    esk_buffer_init(&filter->kept);
    esk_buffer_init(&filter->records);
    esk_buffer_init(&filter->batch);
}

void esk_compaction_filter_fini(struct esk_compaction_filter *filter) {
    esk_buffer_fini(&filter->inflated);
    esk_buffer_fini(&filter->kept);
    esk_buffer_fini(&filter->records);
    esk_buffer_fini(&filter->batch);
}

static enum esk_err malformed(const struct esk_batch_header *header, struct esk_error *error) {
    return esk_fail(error, ESK_ERR_CORRUPT, "malformed records in the batch at offset %lld",
                    (long long)header->base_offset);
}

static int64_t horizon_of(const struct esk_compaction_filter *filter,
                          const struct esk_batch_header *header, bool *stamp) {
    int64_t horizon_ms = header->base_timestamp_ms;
    *stamp = (header->attributes & ESK_BATCH_DELETE_HORIZON) == 0;
    if (*stamp && ckd_add(&horizon_ms, filter->now_ms, filter->tombstone_retention_ms)) {
        horizon_ms = INT64_MAX;
    }
    return horizon_ms;
}

static bool is_tombstone(const struct esk_compaction_filter *filter,
                         const struct esk_record *record, uint64_t offset) {
    return record->key.data != nullptr && record->value.size == 0 &&
           (record->value.data == nullptr || offset < filter->empty_stays_from);
}

static bool keeps_record(const struct esk_compaction_filter *filter, const struct verdict *verdict,
                         const struct esk_record *record, struct esk_hash128 hash,
                         uint64_t offset) {
    if (offset < filter->start_offset) {
        return false;
    }
    if (record->key.data == nullptr ||
        (offset >= filter->map_end && !ESK_MUTATED(COMPACTION_TOMBSTONE_FIRST))) {
        return true;
    }
    if (esk_key_map_has_newer(filter->map, hash, offset)) {
        return false;
    }
    bool over = is_tombstone(filter, record, offset) && verdict->horizon_ms <= filter->now_ms &&
                offset < filter->tombstones_stay_from;
    if (over) {
        ESK_REACHED(COMPACTION_TOMBSTONE);
    }
    return !over;
}

/* Fills filter->kept with one byte per record, which is 1 if the record is kept. */
static enum esk_err mark_kept_records(struct esk_compaction_filter *filter,
                                      struct esk_slice records,
                                      const struct esk_batch_header *header,
                                      struct verdict *verdict, struct esk_error *error) {
    struct esk_record_iterator iterator = esk_record_iterator(records, header->record_count);
    struct esk_record record;
    struct eski_hash_prefetch ahead =
        eski_hash_prefetch(filter->map, records, header->record_count);
    int64_t last_delta = -1;
    bool is_aborted = esk_aborted_has_batch(&filter->aborted, header);
    verdict->horizon_ms = horizon_of(filter, header, &verdict->stamp);
    verdict->timestamp_ms = -1;
    filter->kept.size = 0;
    while (esk_record_next(&iterator, &record)) {
        if (record.offset_delta <= last_delta || record.offset_delta > header->last_offset_delta) {
            return malformed(header, error);
        }
        last_delta = record.offset_delta;
        uint64_t offset = (uint64_t)header->base_offset + (uint64_t)record.offset_delta;
        bool kept = !is_aborted &&
                    keeps_record(filter, verdict, &record, eski_hash_prefetch_next(&ahead), offset);
        esk_buffer_u8(&filter->kept, kept);
        if (!kept) {
            continue;
        }
        int64_t timestamp_ms = esk_record_timestamp_ms(header, &record);
        verdict->count++;
        verdict->tombstones |= is_tombstone(filter, &record, offset);
        verdict->timestamp_ms = ESK_MAX(timestamp_ms, verdict->timestamp_ms);
    }
    if (iterator.failed) {
        return malformed(header, error);
    }
    uint64_t end = esk_batch_end_offset(header);
    verdict->stamp &= verdict->tombstones && end <= filter->map_end;
    return ESK_OK;
}

/* Copies an already validated record with a new timestamp delta. */
static void copy_with_delta(struct esk_buffer *output, struct esk_slice bytes, int64_t delta) {
    struct esk_reader reader = esk_reader(bytes);
    esk_read_varint(&reader); /* Skips the length. */
    uint8_t attributes = esk_read_u8(&reader);
    esk_read_varint(&reader);
    ESK_ASSERT(!reader.failed);
    size_t left = esk_reader_left(&reader);
    esk_buffer_varint(output, (int64_t)(1 + esk_varint_size(delta) + left));
    esk_buffer_u8(output, attributes);
    esk_buffer_varint(output, delta);
    esk_buffer_append(output, reader.at, left);
}

/* Copies the kept records into filter->records. */
static void copy_records(struct esk_compaction_filter *filter, struct esk_slice records,
                         const struct esk_batch_header *header, const struct verdict *verdict) {
    struct esk_record_iterator iterator = esk_record_iterator(records, header->record_count);
    struct esk_record record;
    bool shift = verdict->stamp && (header->attributes & ESK_BATCH_LOG_APPEND_TIME) == 0;
    uint64_t base_ms = (uint64_t)verdict->horizon_ms;
    filter->records.size = 0;
    for (size_t i = 0;; i++) {
        const uint8_t *from = iterator.at;
        if (!esk_record_next(&iterator, &record)) {
            return;
        }
        struct esk_slice bytes = esk_slice(from, (size_t)(iterator.at - from));
        if (filter->kept.data[i] == 0) {
            continue;
        }
        if (shift) {
            uint64_t timestamp_ms = (uint64_t)esk_record_timestamp_ms(header, &record);
            copy_with_delta(&filter->records, bytes, (int64_t)(timestamp_ms - base_ms));
        } else {
            esk_buffer_append(&filter->records, bytes.data, bytes.size);
        }
    }
}

/* Builds filter->batch from filter->records. */
static enum esk_err build(struct esk_compaction_filter *filter, const uint8_t *old,
                          const struct esk_batch_header *header, const struct verdict *verdict,
                          struct esk_error *error) {
    struct esk_buffer *batch = &filter->batch;
    batch->size = 0;
    esk_buffer_append(batch, old, ESK_BATCH_HEADER_BYTES);
    enum esk_err err = verdict->count == 0
                           ? ESK_OK
                           : esk_compress(esk_batch_codec(header),
                                          esk_buffer_slice(&filter->records), batch, error);
    if (err != ESK_OK) {
        return err;
    }
    /* A recompressed batch can grow if the producer compressed it better. */
    if (batch->size > ESK_BATCH_ENTRY_BYTES_MAX) {
        return esk_fail(
            error, ESK_ERR_TOO_LARGE,
            "after compaction, the batch at offset %lld has %zu bytes, but the limit is %u",
            (long long)header->base_offset, batch->size, ESK_BATCH_ENTRY_BYTES_MAX);
    }
    uint8_t *at = batch->data;
    esk_store_u32(at + ESK_BATCH_AT_LENGTH, (uint32_t)batch->size - ESK_BATCH_LENGTH_BYTES);
    esk_store_u32(at + ESK_BATCH_AT_RECORD_COUNT, (uint32_t)verdict->count);
    esk_store_u64(at + ESK_BATCH_AT_MAX_TIMESTAMP, (uint64_t)verdict->timestamp_ms);
    if (verdict->count == 0) { /* Only the batch header remains. */
        esk_store_u16(at + ESK_BATCH_AT_ATTRIBUTES,
                      header->attributes &
                          (uint16_t)~(ESK_BATCH_CODEC_MASK | ESK_BATCH_DELETE_HORIZON));
        esk_store_u64(at + ESK_BATCH_AT_BASE_TIMESTAMP, (uint64_t)verdict->timestamp_ms);
    }
    if (verdict->stamp) {
        esk_store_u16(at + ESK_BATCH_AT_ATTRIBUTES,
                      header->attributes | (uint16_t)ESK_BATCH_DELETE_HORIZON);
        esk_store_u64(at + ESK_BATCH_AT_BASE_TIMESTAMP, (uint64_t)verdict->horizon_ms);
    }
    esk_store_u32(at + ESK_BATCH_AT_CRC, esk_crc32c(0, at + ESK_BATCH_AT_ATTRIBUTES,
                                                    batch->size - ESK_BATCH_AT_ATTRIBUTES));
    return ESK_OK;
}

enum esk_err eski_compaction_open_batch(struct esk_slice batch,
                                        const struct esk_batch_header *header,
                                        struct esk_buffer *inflated, struct esk_slice *records,
                                        struct esk_error *error) {
    const size_t limit = ESK_MIN(esk_large_work_batch_bytes_max(), ESK_INFLATED_BYTES_MAX);
    /* An uncompressed batch is in memory three times, and an inflated one twice. */
    enum esk_err err = ESK_ERR_TOO_LARGE;
    if (header->size_bytes / 2 * 3 <= esk_large_work_batch_bytes_max()) {
        esk_large_work_begin(header->size_bytes);
        err = esk_batch_records(batch, header, limit, inflated, records, error);
    }
    if (err != ESK_ERR_TOO_LARGE ||
        esk_large_work_batch_bytes_max() / 3 * 2 >= ESK_INFLATED_BYTES_MAX) {
        return err;
    }
    return esk_fail(error, ESK_ERR_UNSUPPORTED,
                    "the batch at offset %lld needs more memory than this machine or container "
                    "has; give the broker 384 MiB or more",
                    (long long)header->base_offset);
}

static void free_if_large(struct esk_buffer *buffer) {
    if (buffer->capacity > ESK_INFLATER_KEPT_BYTES_MAX) {
        esk_buffer_fini(buffer);
    }
}

void eski_compaction_close_batch(struct esk_buffer *inflated) {
    free_if_large(inflated);
    esk_large_work_end();
}

static enum esk_err filter_batch(struct esk_compaction_filter *filter, struct esk_slice batch,
                                 const struct esk_batch_header *header,
                                 struct esk_compaction_outcome *outcome, struct esk_error *error) {
    struct verdict verdict = {0};
    struct esk_slice records;
    *outcome = (struct esk_compaction_outcome){
        .batch = esk_slice(batch.data, header->size_bytes),
        .timestamp_ms = header->max_timestamp_ms,
        .horizon_ms = ESK_HORIZON_NONE,
    };
    uint64_t end = esk_batch_end_offset(header);
    if ((header->attributes & ESK_BATCH_CONTROL) != 0) {
        bool aborts = !esk_marker_batch_commits(outcome->batch);
        if ((header->attributes & ESK_BATCH_TRANSACTIONAL) && !aborts && end != filter->log_end) {
            outcome->changed = true;
            outcome->batch = esk_slice(nullptr, 0);
        }
        return ESK_OK;
    }
    enum esk_err err =
        eski_compaction_open_batch(batch, header, &filter->inflated, &records, error);
    if (err == ESK_OK) {
        err = mark_kept_records(filter, records, header, &verdict, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    outcome->removed = (uint64_t)(header->record_count - verdict.count);
    if (verdict.tombstones &&
        ((header->attributes & ESK_BATCH_DELETE_HORIZON) != 0 || verdict.stamp)) {
        outcome->horizon_ms = ESK_MAX(verdict.horizon_ms, 0);
    }
    bool goes = verdict.count == 0 && (end != filter->log_end || ESK_MUTATED(LAST_BATCH_GOES));
    if (outcome->removed == 0 && !verdict.stamp && !goes) {
        return ESK_OK;
    }
    outcome->changed = true;
    if (goes) {
        outcome->batch = esk_slice(nullptr, 0);
        return ESK_OK;
    }
    copy_records(filter, records, header, &verdict);
    free_if_large(&filter->inflated);
    err = build(filter, batch.data, header, &verdict, error);
    outcome->batch = esk_buffer_slice(&filter->batch);
    outcome->timestamp_ms = verdict.timestamp_ms;
    return err;
}

enum esk_err esk_compaction_filter_batch(struct esk_compaction_filter *filter,
                                         struct esk_slice batch,
                                         const struct esk_batch_header *header,
                                         struct esk_compaction_outcome *outcome,
                                         struct esk_error *error) {
    free_if_large(&filter->batch);
    enum esk_err err = filter_batch(filter, batch, header, outcome, error);
    free_if_large(&filter->kept);
    free_if_large(&filter->records);
    eski_compaction_close_batch(&filter->inflated);
    return err;
}
