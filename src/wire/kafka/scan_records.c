/* SPDX-License-Identifier: Apache-2.0 */
/* Scans v2 record batches and their records; message sets are in scan_messages.c. An inconsistent
 * checksum, count or offset is only a warning as long as the batch can be read. A compressed batch
 * is decompressed whole into scan->scratch, up to ESK_KAFKA_INFLATED_BYTES_MAX. */
#include "base/hash.h"
#include "model/record_batch.h"
#include "wire/kafka/scan_private.h"

#include <stdio.h>
#include <string.h>

#define BATCH_AT_MAGIC ESK_BATCH_AT_MAGIC
/* The smallest legacy message after its size field: CRC, magic, attributes and two lengths. */
#define MESSAGE_BYTES_MIN 14
#define COMPRESSION_MASK 7

enum batch_field { /* Field indexes in definitions/kafka/record/RecordBatch.json. */
                   BATCH_CRC = 4,
                   BATCH_ATTRIBUTES = 5,
                   BATCH_LAST_OFFSET_DELTA = 6,
                   BATCH_RECORDS_COUNT = 12,
};

struct batch {
    bool damaged; /* The batch's CRC is wrong. */
    int16_t attributes;
    int32_t last_offset_delta;
    int32_t count;
    /* The number of records found; found_last is the last record's offset delta. */
    int64_t found_count;
    int64_t found_last;
};

/* As in Kafka, a 32-bit varint drops any higher bits. */
bool eski_scan_varint(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node,
                      int64_t *value) {
    size_t position = eski_scan_position(scan);
    unsigned bytes_max = node->kind == ESK_KAFKA_VARLONG ? 10 : 5;
    uint64_t raw = 0;
    unsigned size = 0;
    do {
        if (size == eski_scan_left(scan) || size == bytes_max)
            return eski_scan_fail(scan, node->parent, node->field, position,
                                  "expected a varint of at most %u bytes", bytes_max);
        raw |= (uint64_t)(scan->at[size] & 0x7f) << (7 * size);
    } while (scan->at[size++] >= 0x80);
    if (node->kind != ESK_KAFKA_VARLONG)
        raw = (uint32_t)raw;
    node->integer = (int64_t)(raw >> 1) ^ -(int64_t)(raw & 1);
    scan->at += size;
    *value = node->integer;
    return true;
}

struct esk_kafka_scan_node eski_record_node(const struct esk_kafka_scan_node *parent,
                                            enum eski_record_field field, unsigned kind) {
    return (struct esk_kafka_scan_node){.parent = parent,
                                        .part = ESK_KAFKA_PART_FIELD,
                                        .kind = (uint8_t)kind,
                                        .field = &esk_kafka_record_fields[field]};
}

static bool scan_number(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent,
                        enum eski_record_field field, unsigned kind, int64_t *value) {
    struct esk_kafka_scan_node node = eski_record_node(parent, field, kind);
    size_t position = eski_scan_position(scan);
    if (!eski_scan_varint(scan, &node, value))
        return false;
    eski_scan_value(scan, &node, position);
    return true;
}

bool eski_scan_varint_bytes(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node) {
    size_t position = eski_scan_position(scan);
    int64_t length;
    if (!eski_scan_varint(scan, node, &length))
        return false;
    if (length < (node->nullable ? -1 : 0))
        return eski_scan_fail(scan, node->parent, node->field, position,
                              "expected a length, found %lld", (long long)length);
    node->null = length < 0;
    if (length > 0 && (uint64_t)length > eski_scan_left(scan))
        return eski_scan_fail(scan, node->parent, node->field, position,
                              "its length says %lld bytes, %zu are left", (long long)length,
                              eski_scan_left(scan));
    node->bytes = node->null ? (struct esk_slice){nullptr, 0} : esk_slice(scan->at, (size_t)length);
    scan->at += node->null ? 0 : length;
    eski_scan_value(scan, node, position);
    return true;
}

static bool scan_header(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *headers,
                        int64_t index, bool last) {
    struct esk_kafka_scan_node node = {.parent = headers,
                                       .part = ESK_KAFKA_PART_HEADER,
                                       .kind = ESK_KAFKA_STRUCT,
                                       .index = index,
                                       .last = last,
                                       .position = eski_scan_position(scan)};
    struct esk_kafka_scan_node key =
        eski_record_node(&node, RECORD_HEADER_KEY, ESK_KAFKA_VARINT_STRING);
    struct esk_kafka_scan_node value =
        eski_record_node(&node, RECORD_HEADER_VALUE, ESK_KAFKA_VARINT_BYTES);
    value.nullable = value.last = true;
    if (scan->visitor != nullptr && scan->visitor->measure) {
        struct esk_kafka_scan copy = *scan;
        copy.visitor = nullptr;
        struct esk_kafka_scan_node key_copy = key;
        struct esk_kafka_scan_node value_copy = value;
        if (eski_scan_varint_bytes(&copy, &key_copy))
            eski_scan_varint_bytes(&copy, &value_copy);
        node.size = (size_t)(copy.at - scan->at);
    }
    eski_scan_open(scan, &node);
    if (!eski_scan_varint_bytes(scan, &key) || !eski_scan_varint_bytes(scan, &value))
        return false;
    eski_scan_close(scan, &node);
    return true;
}

static bool scan_headers(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *record) {
    struct esk_kafka_scan_node node = eski_record_node(record, RECORD_HEADERS, ESK_KAFKA_ARRAY);
    node.position = eski_scan_position(scan);
    node.size = eski_scan_left(scan); /* The headers are the rest of the record. */
    node.last = true;
    eski_scan_open(scan, &node);
    struct esk_kafka_scan_node length = {
        .parent = &node, .part = ESK_KAFKA_PART_LENGTH, .kind = ESK_KAFKA_VARINT};
    int64_t count = 0;
    if (!eski_scan_varint(scan, &length, &count))
        return false;
    if (count < 0 || (uint64_t)count > eski_scan_left(scan) / 2)
        return eski_scan_fail(scan, record, node.field, node.position,
                              "claims %lld headers in %zu bytes", (long long)count,
                              eski_scan_left(scan));
    length.last = count == 0;
    eski_scan_value(scan, &length, node.position);
    for (int64_t i = 0; i < count; i++)
        if (!scan_header(scan, &node, i, i == count - 1))
            return false;
    eski_scan_close(scan, &node);
    return true;
}

/* --- Scanning a v2 record batch --- */

static bool scan_record(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent,
                        int64_t index, bool control, int64_t *offset_delta) {
    struct esk_kafka_scan_node node = {.parent = parent,
                                       .part = ESK_KAFKA_PART_RECORD,
                                       .kind = ESK_KAFKA_STRUCT,
                                       .index = index,
                                       .position = eski_scan_position(scan)};
    const uint8_t *start = scan->at;
    struct esk_kafka_scan_node length = eski_record_node(&node, RECORD_LENGTH, ESK_KAFKA_VARINT);
    int64_t size = 0;
    if (!eski_scan_varint(scan, &length, &size))
        return false;
    if (size < 0 || (uint64_t)size > eski_scan_left(scan))
        return eski_scan_fail(scan, &node, length.field, node.position,
                              "its length says %lld bytes, %zu are left", (long long)size,
                              eski_scan_left(scan));
    node.size = (size_t)(scan->at - start) + (size_t)size;
    node.last = (size_t)size == eski_scan_left(scan);
    eski_scan_open(scan, &node);
    eski_scan_value(scan, &length, node.position);
    const uint8_t *end = scan->end;
    scan->end = scan->at + size;
    struct esk_kafka_scan_node attributes =
        eski_record_node(&node, RECORD_ATTRIBUTES, ESK_KAFKA_INT8);
    int64_t ignored;
    if (!eski_scan_fixed(scan, &attributes) ||
        !scan_number(scan, &node, RECORD_TIMESTAMP_DELTA, ESK_KAFKA_VARLONG, &ignored) ||
        !scan_number(scan, &node, RECORD_OFFSET_DELTA, ESK_KAFKA_VARINT, offset_delta) ||
        !eski_scan_key_and_value(scan, &node, control) || !scan_headers(scan, &node))
        return false;
    if (scan->at != scan->end)
        return eski_scan_fail(scan, &node, nullptr, eski_scan_position(scan),
                              "expected the end of the record, %zu bytes are left",
                              eski_scan_left(scan));
    scan->end = end;
    eski_scan_close(scan, &node);
    return true;
}

/* Returns whether the bytes at scan->at parse as another record. */
static bool is_record(const struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent) {
    struct esk_kafka_scan copy = *scan;
    int64_t ignored;
    copy.visitor = nullptr;
    return scan_record(&copy, parent, 0, false, &ignored);
}

/* Scans records until the bytes end, regardless of the batch's count, so that a wrong count hides
 * no record. */
static bool scan_record_list(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent,
                             struct batch *batch) {
    bool control = (batch->attributes & ESK_BATCH_CONTROL) != 0;
    for (; scan->at < scan->end; batch->found_count++) {
        if (batch->found_count >= batch->count && !is_record(scan, parent))
            return eski_scan_fail(scan, parent, nullptr, eski_scan_position(scan),
                                  "expected the end of the batch, %zu bytes are left",
                                  eski_scan_left(scan));
        if (!scan_record(scan, parent, batch->found_count, control, &batch->found_last))
            return false;
    }
    return true;
}

bool eski_scan_inflate(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *node,
                       struct esk_slice input, unsigned codec, struct esk_kafka_scan *inner) {
    struct esk_error error;
    scan->scratch.size = 0;
    if (esk_inflate((enum esk_codec)codec, input, ESK_KAFKA_INFLATED_BYTES_MAX, &scan->scratch,
                    &error) != ESK_OK)
        return eski_scan_fail(scan, node->parent, nullptr, node->position, "%s", error.text);
    esk_kafka_scan_init(inner, esk_buffer_slice(&scan->scratch), scan->visitor);
    inner->inflated = true;
    return true;
}

bool eski_scan_inner_failed(struct esk_kafka_scan *scan, const struct esk_kafka_scan *inner,
                            size_t position) {
    scan->failed = true;
    scan->problem_position = position;
    snprintf(scan->problem, sizeof(scan->problem), "%.400s (byte %zu of the inflated records)",
             inner->problem, inner->problem_position);
    return false;
}

bool eski_scan_blame_crc(struct esk_kafka_scan *scan, const char *what) {
    size_t length = strlen(scan->problem);
    snprintf(scan->problem + length, sizeof(scan->problem) - length,
             "; the CRC of the %s is wrong, too", what);
    return false;
}

static bool scan_compressed(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent,
                            struct batch *batch) {
    struct esk_kafka_scan_node node = {.parent = parent,
                                       .part = ESK_KAFKA_PART_INFLATED,
                                       .kind = ESK_KAFKA_RAW,
                                       .integer = batch->attributes & COMPRESSION_MASK,
                                       .position = eski_scan_position(scan),
                                       .size = eski_scan_left(scan),
                                       .last = true};
    if (node.size == 0)
        return true;
    struct esk_kafka_scan inner;
    if (!eski_scan_inflate(scan, &node, esk_slice(scan->at, node.size),
                           batch->attributes & COMPRESSION_MASK, &inner))
        return false;
    eski_scan_open(scan, &node);
    if (!scan_record_list(&inner, &node, batch))
        return eski_scan_inner_failed(scan, &inner, node.position);
    eski_scan_close(scan, &node);
    scan->at = scan->end;
    return true;
}

/* Scans the thirteen header fields that precede the records. */
static bool scan_batch_header(struct esk_kafka_scan *scan,
                              const struct esk_kafka_scan_node *batch_node, struct batch *batch) {
    static const uint8_t kinds[] = {
        ESK_KAFKA_INT64, ESK_KAFKA_INT32, ESK_KAFKA_INT32, ESK_KAFKA_INT8,  ESK_KAFKA_UINT32,
        ESK_KAFKA_INT16, ESK_KAFKA_INT32, ESK_KAFKA_INT64, ESK_KAFKA_INT64, ESK_KAFKA_INT64,
        ESK_KAFKA_INT16, ESK_KAFKA_INT32, ESK_KAFKA_INT32};
    const uint8_t *start = scan->at;
    uint32_t crc = esk_crc32c(0, start + ESK_BATCH_AT_ATTRIBUTES,
                              (size_t)(scan->end - start) - ESK_BATCH_AT_ATTRIBUTES);
    for (unsigned i = 0; i < sizeof(kinds); i++) {
        struct esk_kafka_scan_node node = {.parent = batch_node,
                                           .part = ESK_KAFKA_PART_FIELD,
                                           .kind = kinds[i],
                                           .field = &esk_kafka_batch_fields[i]};
        size_t position = eski_scan_position(scan);
        node.last = i == BATCH_RECORDS_COUNT && eski_scan_left(scan) == sizeof(int32_t);
        if (!eski_scan_fixed(scan, &node))
            return false;
        if (i == BATCH_CRC && node.integer != crc) {
            batch->damaged = true;
            eski_scan_warn(scan, batch_node, node.field, position, ESKI_SCAN_WRONG_CRC, crc,
                           (unsigned)node.integer);
        }
        if (i == BATCH_LAST_OFFSET_DELTA)
            batch->last_offset_delta = (int32_t)node.integer;
        if (i == BATCH_RECORDS_COUNT)
            batch->count = (int32_t)node.integer;
        if (i != BATCH_ATTRIBUTES)
            continue;
        batch->attributes = (int16_t)node.integer;
        if ((batch->attributes & COMPRESSION_MASK) > ESK_CODEC_ZSTD)
            return eski_scan_fail(scan, batch_node, node.field, position,
                                  "expected codec 0 to 4, found %d",
                                  batch->attributes & COMPRESSION_MASK);
    }
    return true;
}

/* Warns if the header's count or last offset delta disagrees with the records. Compaction removes
 * records but keeps the last offset delta, so a fetched batch may end before that offset. */
static void check_batch(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *node,
                        const struct batch *batch) {
    if (batch->found_count != batch->count)
        eski_scan_warn(scan, node, &esk_kafka_batch_fields[BATCH_RECORDS_COUNT],
                       node->position + ESK_BATCH_AT_RECORD_COUNT, "says %d, found %lld records",
                       (int)batch->count, (long long)batch->found_count);
    if (batch->found_count > 0 &&
        (scan->partial_batches ? batch->found_last > batch->last_offset_delta
                               : batch->found_last != batch->last_offset_delta))
        eski_scan_warn(scan, node, &esk_kafka_batch_fields[BATCH_LAST_OFFSET_DELTA],
                       node->position + ESK_BATCH_AT_LAST_DELTA,
                       "says %d, the last record's offset delta is %lld",
                       (int)batch->last_offset_delta, (long long)batch->found_last);
}

static bool scan_batch(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node) {
    struct batch batch = {0};
    eski_scan_open(scan, node);
    if (!scan_batch_header(scan, node, &batch))
        return false;
    if (batch.attributes & COMPRESSION_MASK ? !scan_compressed(scan, node, &batch)
                                            : !scan_record_list(scan, node, &batch)) {
        return batch.damaged ? eski_scan_blame_crc(scan, "batch") : false;
    }
    check_batch(scan, node, &batch);
    eski_scan_close(scan, node);
    return true;
}

/* --- batches and messages of any magic --- */

/* Reports the remaining bytes as a truncated batch, which is allowed at the end of a fetch
 * response. */
static bool scan_partial(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent) {
    struct esk_kafka_scan_node node = {.parent = parent,
                                       .part = ESK_KAFKA_PART_PARTIAL,
                                       .kind = ESK_KAFKA_RAW,
                                       .last = true,
                                       .bytes = esk_slice(scan->at, eski_scan_left(scan))};
    size_t position = eski_scan_position(scan);
    scan->at = scan->end;
    eski_scan_value(scan, &node, position);
    return true;
}

static bool scan_one(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent,
                     int64_t index) {
    struct esk_kafka_scan_node node = {.parent = parent,
                                       .kind = ESK_KAFKA_STRUCT,
                                       .index = index,
                                       .position = eski_scan_position(scan)};
    size_t left = eski_scan_left(scan);
    if (left <= BATCH_AT_MAGIC)
        return scan->partial_batches
                   ? scan_partial(scan, parent)
                   : eski_scan_fail(scan, parent, nullptr, node.position,
                                    "expected a batch of records, only %zu bytes are left", left);
    int32_t length = (int32_t)esk_load_u32(scan->at + ESK_BATCH_AT_LENGTH);
    int magic = (int8_t)scan->at[BATCH_AT_MAGIC];
    if (magic < 0 || magic > ESK_BATCH_MAGIC || (scan->inflated && magic == ESK_BATCH_MAGIC))
        return eski_scan_fail(scan, parent, &esk_kafka_batch_fields[3],
                              node.position + BATCH_AT_MAGIC, "expected magic 0, 1 or 2, found %d",
                              magic);
    int32_t least = magic == ESK_BATCH_MAGIC ? ESK_BATCH_HEADER_BYTES - ESK_BATCH_LENGTH_BYTES
                                             : MESSAGE_BYTES_MIN + magic * 8;
    if (length < least)
        return eski_scan_fail(
            scan, parent, &esk_kafka_batch_fields[1], node.position + ESK_BATCH_AT_LENGTH,
            "expected a length of at least %d, found %d", (int)least, (int)length);
    node.size = (size_t)length + ESK_BATCH_LENGTH_BYTES;
    if (node.size > left)
        return scan->partial_batches ? scan_partial(scan, parent)
                                     : eski_scan_fail(scan, parent, &esk_kafka_batch_fields[1],
                                                      node.position + ESK_BATCH_AT_LENGTH,
                                                      "its length says %d bytes, %zu are left",
                                                      (int)length, left - ESK_BATCH_LENGTH_BYTES);
    node.part = magic == ESK_BATCH_MAGIC ? ESK_KAFKA_PART_BATCH : ESK_KAFKA_PART_MESSAGE;
    node.integer = magic;
    node.last = node.size == left;
    const uint8_t *end = scan->end;
    scan->end = scan->at + node.size;
    if (magic == ESK_BATCH_MAGIC ? !scan_batch(scan, &node)
                                 : !eski_scan_message(scan, &node, magic))
        return false;
    scan->at = scan->end;
    scan->end = end;
    return true;
}

bool esk_kafka_scan_records(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent) {
    for (int64_t i = 0; scan->at < scan->end; i++)
        if (!scan_one(scan, parent, i))
            return false;
    return true;
}
