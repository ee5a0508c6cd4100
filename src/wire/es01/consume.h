/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes and decodes the payloads of ES01 consume and fetch requests and responses. To read the
 * topic from an incomplete request, use esk_es01_topic_parse in produce.h. */
#pragma once

#include "wire/es01/produce.h"

/* --- Consume and fetch requests --- */

struct esk_es01_consume {
    struct esk_slice topic;
    uint32_t partition;
    uint64_t offset;
    uint32_t max_records;
    uint32_t max_bytes;
};
#define ESK_ES01_CONSUME_BYTES(topic_bytes) (2 + (topic_bytes) + 20)

/* Parses a consume request without validating its values. Returns ESK_ERR_INVALID unless the
 * payload is exactly one such request. */
enum esk_err esk_es01_consume_parse(struct esk_slice payload, struct esk_es01_consume *consume,
                                    struct esk_error *error);
/* Writes ESK_ES01_CONSUME_BYTES(topic.size) bytes and returns the position after them. */
uint8_t *esk_es01_consume_write(uint8_t *at, const struct esk_es01_consume *consume);

/* A fetch request is a consume request followed by wait_ms. */
#define ESK_ES01_WAIT_BYTES 4
/* A flag in wait_ms: also return the records of open and aborted transactions. */
#define ESK_ES01_UNCOMMITTED 0x80000000u
/* A flag in wait_ms: a null value gets the length -1 instead of 0. */
#define ESK_ES01_NULLS 0x40000000u
#define ESK_ES01_VALUE_NULL UINT32_MAX
enum esk_err esk_es01_fetch_parse(struct esk_slice payload, struct esk_es01_consume *consume,
                                  uint32_t *wait_ms, struct esk_error *error);

/* --- Consume and fetch responses --- */

struct esk_es01_fetched {
    uint64_t next_offset;
    uint64_t high_watermark;
    uint32_t record_count;
};
#define ESK_ES01_FETCHED_BYTES 20

struct esk_es01_fetched_record {
    uint32_t partition;
    uint64_t offset;
    int64_t timestamp_ms;
    struct esk_slice key; /* `data` is nullptr if the record has no key. */
    struct esk_slice value;
};
/* The size of a record without its key and value bytes. */
#define ESK_ES01_FETCHED_RECORD_BYTES_MIN 28
#define ESK_ES01_FETCHED_RECORD_HEAD_BYTES 24 /* The size of the fields before the key's bytes. */

/* Parses the response header and positions *records at the first record. Returns ESK_ERR_INVALID if
 * the payload is too short for the header or for the record count. */
enum esk_err esk_es01_fetched_parse(struct esk_slice payload, struct esk_es01_fetched *fetched,
                                    struct esk_reader *records, struct esk_error *error);
static inline void esk_es01_fetched_write(uint8_t *at, const struct esk_es01_fetched *fetched) {
    esk_store_u64(at, fetched->next_offset);
    esk_store_u64(at + 8, fetched->high_watermark);
    esk_store_u32(at + 16, fetched->record_count);
}

/* Reads the next record, and a null value as an empty one. As with esk_es01_record_read, check
 * r->failed after the last record. */
static inline void esk_es01_fetched_record_read(struct esk_reader *r,
                                                struct esk_es01_fetched_record *record) {
    const uint8_t *span = esk_read_span(r, ESK_ES01_FETCHED_RECORD_HEAD_BYTES);
    int32_t key_bytes = 0;
    *record = (struct esk_es01_fetched_record){0};
    if (span) {
        record->partition = esk_load_u32(span);
        record->offset = esk_load_u64(span + 4);
        record->timestamp_ms = (int64_t)esk_load_u64(span + 12);
        key_bytes = (int32_t)esk_load_u32(span + 20);
    }
    if (key_bytes >= 0) {
        record->key = esk_slice(esk_read_span(r, (size_t)key_bytes), (size_t)key_bytes);
    } else if (key_bytes != ESK_ES01_KEY_NONE) {
        r->failed = true;
    }
    span = esk_read_span(r, 4);
    size_t value_bytes = span ? esk_load_u32(span) : 0;
    value_bytes = value_bytes == ESK_ES01_VALUE_NULL ? 0 : value_bytes;
    record->value = esk_slice(esk_read_span(r, value_bytes), value_bytes);
}

static inline size_t esk_es01_fetched_record_bytes(const struct esk_es01_fetched_record *record) {
    return ESK_ES01_FETCHED_RECORD_BYTES_MIN + record->key.size + record->value.size;
}
/* Writes the ESK_ES01_FETCHED_RECORD_HEAD_BYTES bytes that precede the key's bytes. */
static inline void esk_es01_fetched_record_head(uint8_t *at,
                                                const struct esk_es01_fetched_record *record) {
    esk_store_u32(at, record->partition);
    esk_store_u64(at + 4, record->offset);
    esk_store_u64(at + 12, (uint64_t)record->timestamp_ms);
    esk_store_u32(at + 20, record->key.data ? (uint32_t)record->key.size : UINT32_MAX);
}
/* Writes the whole record and returns the position after it. */
uint8_t *esk_es01_fetched_record_write(uint8_t *at, const struct esk_es01_fetched_record *record);
