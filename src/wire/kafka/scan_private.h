/* SPDX-License-Identifier: Apache-2.0 */
/* Declares the functions that the scanner's source files share. */
#pragma once

#include "wire/kafka/scan.h"

static inline size_t eski_scan_position(const struct esk_kafka_scan *scan) {
    return (size_t)(scan->at - scan->start);
}

static inline size_t eski_scan_left(const struct esk_kafka_scan *scan) {
    return (size_t)(scan->end - scan->at);
}

/* Records a failure at `position`, unless one is already recorded, and returns false. */
[[gnu::format(printf, 5, 6)]]
bool eski_scan_fail(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent,
                    const struct esk_kafka_field *field, size_t position, const char *format, ...);
[[gnu::format(printf, 5, 6)]]
void eski_scan_warn(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent,
                    const struct esk_kafka_field *field, size_t position, const char *format, ...);
bool eski_scan_needs(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent,
                     const struct esk_kafka_field *field, uint64_t bytes);

/* Reports a leaf that spans from `position` to scan->at. The next two functions report the start
 * and end of a node with children. */
void eski_scan_value(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node,
                     size_t position);
void eski_scan_open(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node);
void eski_scan_close(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *node);

/* Reads and reports a fixed-size value. */
bool eski_scan_fixed(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node);
bool eski_scan_uvarint(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *parent,
                       const struct esk_kafka_field *field, uint32_t *value);
/* Reads and reports a string or byte string of any kind. */
bool eski_scan_slice(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node);

/* --- Scanning records and legacy messages --- */

enum eski_record_field { /* In the order of definitions/kafka/record/Record.json. */
                         RECORD_LENGTH,
                         RECORD_ATTRIBUTES,
                         RECORD_TIMESTAMP_DELTA,
                         RECORD_OFFSET_DELTA,
                         RECORD_KEY,
                         RECORD_VALUE,
                         RECORD_HEADERS,
                         RECORD_HEADER_KEY,
                         RECORD_HEADER_VALUE,
};

#define ESKI_SCAN_WRONG_CRC "expected CRC 0x%08x, found 0x%08x"

/* Returns a node for a record field. `field` is an index into esk_kafka_record_fields. */
struct esk_kafka_scan_node eski_record_node(const struct esk_kafka_scan_node *parent,
                                            enum eski_record_field field, unsigned kind);
/* Reads a zig-zag varint without reporting it to the visitor. */
bool eski_scan_varint(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node,
                      int64_t *value);
/* Reads and reports bytes or text preceded by a varint length, which is -1 for null. */
bool eski_scan_varint_bytes(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node);
/* Reads and reports a record's key and value, and decodes them if `control` is set. */
bool eski_scan_key_and_value(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *record,
                             bool control);
/* Appends to the problem text that the CRC is also wrong, and returns false. */
bool eski_scan_blame_crc(struct esk_kafka_scan *scan, const char *what);
/* Scans a message of magic 0 or 1 that ends at scan->end. */
bool eski_scan_message(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node, int magic);
/* Decompresses `input` into scan->scratch and initializes `inner` to scan the result. */
bool eski_scan_inflate(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *node,
                       struct esk_slice input, unsigned codec, struct esk_kafka_scan *inner);
/* Copies the failure of `inner` to `scan` and returns false. `position` is the offset of the
 * compressed bytes. */
bool eski_scan_inner_failed(struct esk_kafka_scan *scan, const struct esk_kafka_scan *inner,
                            size_t position);
