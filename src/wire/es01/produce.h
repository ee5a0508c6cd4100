/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the payloads of the ES01 produce request and response.
 *
 * A request is read in stages: first the topic, which the broker authorizes before it reads
 * further, then the rest of the header, then each record from one reader. Every size is checked
 * against the payload, so the record count is safe to use for an allocation: the payload has at
 * least ESK_ES01_RECORD_BYTES_MIN bytes for each record. */
#pragma once

#include "wire/es01/protocol.h"

#define ESK_ES01_KEY_NONE (-1)      /* The key length of a record without a key. */
#define ESK_ES01_PRODUCER_NONE (-1) /* The producer id's length if there is no producer id. */
#define ESK_ES01_PARTITION_ANY (-1) /* The broker chooses the partition by the key. */
#define ESK_ES01_SEQUENCE_NONE INT64_MIN

/* The size of a record's key length, value length, partition and sequence. */
#define ESK_ES01_RECORD_BYTES_MIN 20
#define ESK_ES01_RESULT_BYTES 13 /* The size of a result: partition, offset and duplicate flag. */

/* --- The produce request --- */

struct esk_es01_produce {
    struct esk_slice topic;
    struct esk_slice producer_id; /* `data` is nullptr if there is no producer id. */
    uint32_t record_count;
};

/* Reads the topic at the start of a produce or consume payload, which may be incomplete. Returns
 * ESK_ERR_AGAIN if the payload ends before the topic does. *topic points into the payload. */
enum esk_err esk_es01_topic_parse(struct esk_slice payload, struct esk_slice *topic);

/* Parses the request header and positions *records at the first record. Returns ESK_ERR_INVALID if
 * a length exceeds the payload or the payload is too short for the record count. */
enum esk_err esk_es01_produce_parse(struct esk_slice payload, struct esk_es01_produce *produce,
                                    struct esk_reader *records, struct esk_error *error);

struct esk_es01_record {
    struct esk_slice key;   /* `data` is nullptr for no key, which differs from an empty key. */
    struct esk_slice value; /* `data` is never nullptr. */
    /* ESK_ES01_PARTITION_ANY, or the partition as sent. A value below -1 is a client error. */
    int32_t partition;
    int64_t sequence; /* ESK_ES01_SEQUENCE_NONE, or the sequence number as sent. */
};

/* Reads the next record. After the last record, r->failed shows whether any record was truncated or
 * had a key length below -1, and esk_reader_left shows whether bytes remain. */
static inline void esk_es01_record_read(struct esk_reader *r, struct esk_es01_record *record) {
    int32_t key_bytes = 0;
    const uint8_t *span = esk_read_span(r, 4);
    if (span) {
        key_bytes = (int32_t)esk_load_u32(span);
    }
    record->key = esk_slice(nullptr, 0);
    if (key_bytes >= 0) {
        record->key = esk_slice(esk_read_span(r, (size_t)key_bytes), (size_t)key_bytes);
    } else if (key_bytes != ESK_ES01_KEY_NONE) {
        r->failed = true;
    }
    span = esk_read_span(r, 4);
    size_t value_bytes = span ? esk_load_u32(span) : 0;
    record->value = esk_slice(esk_read_span(r, value_bytes), value_bytes);
    span = esk_read_span(r, 12);
    record->partition = span ? (int32_t)esk_load_u32(span) : 0;
    record->sequence = span ? (int64_t)esk_load_u64(span + 4) : 0;
}

/* These two functions return the encoded size of a request header and of a record. */
static inline size_t esk_es01_produce_bytes(const struct esk_es01_produce *produce) {
    return 2 + produce->topic.size + 4 + produce->producer_id.size + 4;
}
static inline size_t esk_es01_record_bytes(const struct esk_es01_record *record) {
    return ESK_ES01_RECORD_BYTES_MIN + record->key.size + record->value.size;
}
/* These two functions write a request header and a record, and return the position after the bytes
 * written. The caller must ensure that each length fits its field. */
uint8_t *esk_es01_produce_write(uint8_t *at, const struct esk_es01_produce *produce);
uint8_t *esk_es01_record_write(uint8_t *at, const struct esk_es01_record *record);

/* In a write request, these follow the headers of each record. */
struct esk_es01_record_options {
    uint8_t is_null;                  /* 1 if the value, which must then be empty, is null. */
    int64_t timestamp_ms;             /* ESK_ES01_TIMESTAMP_NONE for the broker's time. */
    uint64_t delay_ms;                /* 0 for none. */
    struct esk_slice idempotency_key; /* Empty for none; at most 65,535 bytes. */
};
#define ESK_ES01_TIMESTAMP_NONE (-1)
#define ESK_ES01_OPTIONS_BYTES 19 /* Their size without the key's bytes. */
/* Sets r->failed if the options are truncated. */
struct esk_es01_record_options esk_es01_record_options_read(struct esk_reader *r);
uint8_t *esk_es01_record_options_write(uint8_t *at, const struct esk_es01_record_options *options);

/* --- The produce response --- */

struct esk_es01_result {
    uint32_t partition;
    uint64_t offset;
    bool duplicate; /* The record had already been written, at this partition and offset. */
};

/* Parses the result count and positions *results at the first result. Returns ESK_ERR_INVALID
 * unless the payload holds exactly that many results. */
enum esk_err esk_es01_results_parse(struct esk_slice payload, uint32_t *count,
                                    struct esk_reader *results, struct esk_error *error);
static inline void esk_es01_result_read(struct esk_reader *r, struct esk_es01_result *result) {
    const uint8_t *span = esk_read_span(r, ESK_ES01_RESULT_BYTES);
    *result =
        span ? (struct esk_es01_result){esk_load_u32(span), esk_load_u64(span + 4), span[12] != 0}
             : (struct esk_es01_result){0};
}
static inline uint8_t *esk_es01_result_write(uint8_t *at, const struct esk_es01_result *result) {
    esk_store_u32(at, result->partition);
    esk_store_u64(at + 4, result->offset);
    at[12] = result->duplicate;
    return at + ESK_ES01_RESULT_BYTES;
}

/* --- The conditional append --- */

#define ESK_ES01_CONDITION_BYTES 12 /* The partition and the expected offset. */
#define ESK_ES01_MISMATCH_BYTES 12  /* A result count of 0 and the partition's end offset. */

struct esk_es01_condition {
    uint32_t partition;
    uint64_t expected_offset;
};

/* Reads the condition at the end of a request, and shortens *payload to the part that has the
 * layout of an append request. Returns ESK_ERR_INVALID if the payload is too short. */
enum esk_err esk_es01_condition_take(struct esk_slice *payload,
                                     struct esk_es01_condition *condition, struct esk_error *error);
void esk_es01_condition_write(uint8_t *at, const struct esk_es01_condition *condition);

/* Returns whether a response reports that the condition did not hold, and then sets *end_offset.
 * Any other response has the layout of a produce response. */
bool esk_es01_mismatch_parse(struct esk_slice payload, uint64_t *end_offset);
void esk_es01_mismatch_write(uint8_t *at, uint64_t end_offset);
