/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the individual records of a RecordBatch v2, after any decompression (see record_batch.h).
 * These functions do no I/O, and any thread may call them. */
#pragma once

#include "base/bytes.h"

/* A decoded record, which points into the batch's bytes. A slice whose `data` is nullptr means
 * null, which differs from empty. */
struct esk_record {
    int64_t timestamp_delta;
    int32_t offset_delta;
    int32_t header_count; /* The number of headers that esk_record_header_next has not read yet. */
    struct esk_slice key;
    struct esk_slice value;
    struct esk_reader headers;
    uint8_t attributes;
};

struct esk_record_header {
    struct esk_slice name;  /* Never null. */
    struct esk_slice value; /* May be null. */
};

struct esk_record_iterator {
    const uint8_t *at;
    const uint8_t *end;
    int32_t left; /* The number of records left, according to the batch header. */
    bool failed;  /* Set if the records are malformed. */
};

/* Returns an iterator over decompressed records. `count` is the batch's record_count. */
struct esk_record_iterator esk_record_iterator(struct esk_slice records, int32_t count);
/* Reads the next record. Returns false at the end or on malformed bytes. Malformed bytes, including
 * extra bytes after the last record, also set `failed`. The function is safe on unvalidated bytes.
 * It checks the bounds of a record's headers but does not parse them. */
bool esk_record_next(struct esk_record_iterator *iterator, struct esk_record *record);
/* Reads a record's next header. Returns false at the end, or if the header is malformed, which also
 * sets record->headers.failed. */
bool esk_record_header_next(struct esk_record *record, struct esk_record_header *header);
/* Returns the total size of the key, the value, and the header names and values. Limits, quotas and
 * max_bytes use this size. */
uint64_t esk_record_size(const struct esk_record *record);
