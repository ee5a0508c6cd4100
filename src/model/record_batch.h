/* SPDX-License-Identifier: Apache-2.0 */
/* Parses, validates and builds Kafka's RecordBatch v2, which is also Esker's format on disk.
 *
 * A batch (see "Record Batch" in Kafka's protocol guide) is a 61-byte big-endian header followed by
 * the records, which are compressed together if there is a codec. The CRC-32C covers everything
 * from the attributes on, so the base offset and leader epoch can be set without recomputing it.
 *
 * These functions do no I/O, and any thread may call them. */
#pragma once

#include "base/error.h"
#include "base/memory.h"
#include "model/codec.h"
#include "model/record.h"

#define ESK_BATCH_AT_BASE_OFFSET 0     /* i64 */
#define ESK_BATCH_AT_LENGTH 8          /* i32, the number of bytes after this field */
#define ESK_BATCH_AT_LEADER_EPOCH 12   /* i32 */
#define ESK_BATCH_AT_MAGIC 16          /* i8 */
#define ESK_BATCH_AT_CRC 17            /* u32 */
#define ESK_BATCH_AT_ATTRIBUTES 21     /* i16, the first field that the CRC covers */
#define ESK_BATCH_AT_LAST_DELTA 23     /* i32 */
#define ESK_BATCH_AT_BASE_TIMESTAMP 27 /* i64 */
#define ESK_BATCH_AT_MAX_TIMESTAMP 35  /* i64 */
#define ESK_BATCH_AT_PRODUCER_ID 43    /* i64 */
#define ESK_BATCH_AT_PRODUCER_EPOCH 51 /* i16 */
#define ESK_BATCH_AT_BASE_SEQUENCE 53  /* i32 */
#define ESK_BATCH_AT_RECORD_COUNT 57   /* i32 */
#define ESK_BATCH_HEADER_BYTES 61
#define ESK_BATCH_LENGTH_BYTES 12 /* The base offset and length, which the length excludes. */
#define ESK_BATCH_MAGIC 2
#define ESK_BATCH_OFFSETS_MAX (UINT64_C(1) << 31) /* The last offset delta is an int32. */
/* The smallest record has one byte each for its length, attributes, two deltas, key length, value
 * length and header count. */
#define ESK_RECORD_BYTES_MIN 7

#define ESK_BATCH_CODEC_MASK 0x07      /* The attribute bits that hold the enum esk_codec. */
#define ESK_BATCH_LOG_APPEND_TIME 0x08 /* Every record's timestamp is max_timestamp_ms. */
#define ESK_BATCH_TRANSACTIONAL 0x10
#define ESK_BATCH_CONTROL 0x20 /* A control batch, which only the broker may write. */
/* The base timestamp is the time after which compaction may remove the batch's tombstones. Record
 * timestamps are still base + delta. */
#define ESK_BATCH_DELETE_HORIZON 0x40

/* A bit in a record's attributes, which Kafka's clients ignore. It marks a value that an HTTP or
 * ES01 client produced as empty, and that the batch holds as null so that Kafka's clients see a
 * tombstone. */
#define ESK_RECORD_CAME_EMPTY 0x40

/* Returns whether the record has a key and an empty value that is stored as such. */
static inline bool esk_record_keeps_empty(const struct esk_record *record) {
    return record->key.data != nullptr && record->value.data != nullptr &&
           record->value.size == 0 && !(record->attributes & ESK_RECORD_CAME_EMPTY);
}

struct esk_batch_header {
    int64_t base_offset;
    /* The size of the whole batch: 12 plus its length field, and at least 61. */
    uint32_t size_bytes;
    int32_t leader_epoch;
    uint32_t crc;
    uint16_t attributes;
    int32_t last_offset_delta;
    int64_t base_timestamp_ms;
    int64_t max_timestamp_ms;
    int64_t producer_id; /* -1 if the batch has no producer id. */
    int16_t producer_epoch;
    int32_t base_sequence;
    int32_t record_count;
};

static inline enum esk_codec esk_batch_codec(const struct esk_batch_header *header) {
    return (enum esk_codec)(header->attributes & ESK_BATCH_CODEC_MASK);
}

/* Returns the offset after the batch's last offset. */
static inline uint64_t esk_batch_end_offset(const struct esk_batch_header *header) {
    return (uint64_t)header->base_offset + (uint32_t)header->last_offset_delta + 1;
}

/* Returns the maximum timestamp from the batch's header. */
static inline int64_t esk_batch_largest_ms(const uint8_t *batch) {
    return (int64_t)esk_load_u64(batch + ESK_BATCH_AT_MAX_TIMESTAMP);
}

/* Parses the header of the first batch in `bytes`, without checking the CRC or the records. Returns
 * ESK_ERR_CORRUPT if `bytes` is shorter than the header or the declared length, or if that length
 * is below 49. Returns ESK_ERR_VERSION for a wrong magic. `error` may be nullptr. */
enum esk_err esk_batch_parse(struct esk_slice bytes, struct esk_batch_header *header,
                             struct esk_error *error);

/* Parses the header of a batch in a file of consecutive batches, without checking the CRC or the
 * records. `at` points to the header, and `left` is the number of batch bytes in the file from
 * there on. Returns nullptr on success, and otherwise a description of the problem. */
const char *esk_batch_parse_stored(const uint8_t *at, uint64_t left,
                                   struct esk_batch_header *header);

/* Returns whether the stored CRC is correct. esk_batch_parse must have accepted the batch. */
bool esk_batch_crc_valid(const uint8_t *batch, const struct esk_batch_header *header);

struct esk_batch_limits {
    uint32_t batch_bytes;    /* The maximum size of the whole batch. */
    uint32_t inflated_bytes; /* The maximum size of the decompressed records. */
    uint32_t record_bytes;   /* The maximum size of one record, as esk_record_size counts it. */
    /* If true, requires at least one record and the offset deltas 0 to count - 1, as a producer
     * must send them. If false, deltas need only ascend to at most the last delta, as after
     * compaction. */
    bool dense;
    bool compares_prefixes; /* Asks esk_batch_stats for `value_prefix`. */
};

/* Fully validates an untrusted batch: lengths, magic, CRC, codec, counts and every record, which it
 * decompresses within the limits. Sets *record_bytes to the sum of the records' sizes. Returns
 * ESK_ERR_CORRUPT, ESK_ERR_VERSION (magic), ESK_ERR_UNSUPPORTED (codec) or ESK_ERR_TOO_LARGE.
 * `record_bytes` and `error` may be nullptr. */
enum esk_err esk_batch_check(struct esk_slice bytes, const struct esk_batch_limits *limits,
                             struct esk_batch_header *header, uint64_t *record_bytes,
                             struct esk_error *error);

/* Statistics over all records of a batch. */
struct esk_batch_stats {
    uint64_t record_bytes;
    int64_t oldest_ms; /* The smallest of the records' own timestamps. */
    int64_t newest_ms;
    bool has_keyless;
    int64_t latest_due_ms; /* See esk_deliver_at_keep_latest; 0 without delayed jobs. */
    /* The first five bytes, big-endian, that all values except nulls share. UINT64_MAX if they
     * differ, or if such a record has headers, which may name another schema. */
    uint64_t value_prefix;
};
/* Validates decompressed records as esk_batch_check does, and collects their statistics. */
enum esk_err esk_batch_stats(struct esk_slice records, const struct esk_batch_limits *limits,
                             const struct esk_batch_header *header, struct esk_batch_stats *stats,
                             struct esk_error *error);

/* Returns false if it is certain, without decoding, that a batch has no delayed job. */
bool esk_batch_may_have_delays(struct esk_slice batch);

/* Sets the batch's base offset and leader epoch. The CRC stays valid. */
void esk_batch_patch(uint8_t *batch, int64_t base_offset, int32_t leader_epoch);

/* Appends the records of a complete batch to `output`, decompressing them if necessary. The limit
 * and the errors are those of esk_inflate. */
enum esk_err esk_batch_inflate(struct esk_slice batch, size_t limit_bytes,
                               struct esk_buffer *output, struct esk_error *error);

/* Sets *records to the records of a complete batch. They point into the batch if it is not
 * compressed. Otherwise they are decompressed into `scratch`, whose contents are replaced. */
enum esk_err esk_batch_records(struct esk_slice batch, const struct esk_batch_header *header,
                               size_t limit_bytes, struct esk_buffer *scratch,
                               struct esk_slice *records, struct esk_error *error);

/* Returns the record's timestamp. The sum wraps around if the delta is out of range. */
static inline int64_t esk_record_timestamp_ms(const struct esk_batch_header *header,
                                              const struct esk_record *record) {
    return header->attributes & ESK_BATCH_LOG_APPEND_TIME
               ? header->max_timestamp_ms
               : (int64_t)((uint64_t)header->base_timestamp_ms + (uint64_t)record->timestamp_delta);
}

/* --- Building a batch --- */

/* Writes a batch without records that spans 1 to ESK_BATCH_OFFSETS_MAX offsets. */
void esk_batch_write_empty(uint8_t batch[ESK_BATCH_HEADER_BYTES], uint64_t offset_count);
/* Recomputes the length and the CRC of a changed batch of `size` bytes. */
void esk_batch_seal(uint8_t *batch, uint32_t size);

/* Builds an uncompressed batch directly in the block that will be journalled. Call begin, then add
 * for each record, then finish or abandon. A builder is not thread-safe. */
struct esk_batch_builder {
    struct esk_block *block;
    int64_t timestamp_ms;
    /* The next record's time relative to timestamp_ms. It starts at 0, and the caller may change
     * it. */
    int64_t delta_ms;
    int64_t delta_ms_max;
    int32_t skipped_offsets; /* The caller may raise it to leave a gap before the next record. */
    /* The producer id, epoch and base sequence start at -1. The caller may set them before
     * finishing. */
    int64_t producer_id;
    int16_t producer_epoch;
    int32_t base_sequence;
    int32_t record_count;
};

/* Starts a batch. size_hint estimates its size in bytes, including the header; the block grows if
 * necessary. */
void esk_batch_builder_begin(struct esk_batch_builder *builder, int64_t timestamp_ms,
                             size_t size_hint);
/* Adds a record. A key or value whose `data` is nullptr is stored as null. Returns
 * ESK_ERR_TOO_LARGE and adds nothing if the batch would exceed 2^31-1 bytes. */
enum esk_err esk_batch_builder_add(struct esk_batch_builder *builder, struct esk_slice key,
                                   struct esk_slice value, const struct esk_record_header *headers,
                                   int32_t header_count);
/* Sets the attributes of a record. `position` is the block's size just before that record was
 * added. */
void esk_batch_builder_mark(struct esk_batch_builder *builder, uint32_t position,
                            uint8_t attributes);
/* Returns the finished batch, which the caller owns, and leaves the builder empty. The base offset
 * is 0 and the leader epoch is -1 until esk_batch_patch sets them. */
struct esk_block *esk_batch_builder_finish(struct esk_batch_builder *builder);
/* Discards the unfinished batch. It is safe to call this after esk_batch_builder_finish. */
void esk_batch_builder_abandon(struct esk_batch_builder *builder);
