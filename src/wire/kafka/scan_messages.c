/* SPDX-License-Identifier: Apache-2.0 */
/* Scans message sets v0 and v1, in which a message's value may contain compressed messages. */
#include "model/codec.h"
#include "model/record_batch.h"
#include "wire/kafka/message_set.h"
#include "wire/kafka/scan_private.h"

#include <string.h>
#include <zlib.h>

#define MESSAGE_HEAD_BYTES 12 /* The offset and size fields, which the size does not count. */

enum message_field { /* In the order of definitions/kafka/record/MessageSet.json. */
                     MESSAGE_OFFSET,
                     MESSAGE_SIZE,
                     MESSAGE_CRC,
                     MESSAGE_MAGIC,
                     MESSAGE_ATTRIBUTES,
                     MESSAGE_TIMESTAMP,
                     MESSAGE_KEY,
                     MESSAGE_VALUE,
                     MESSAGE_FIELDS
};

struct message {
    int magic;
    uint32_t crc; /* The CRC computed from the bytes. */
    int64_t offset;
    unsigned codec;
    bool damaged; /* The stored CRC differs from the computed CRC. */
};

/* --- Scanning the messages inside a compressed message --- */

/* Returns the base of the relative offsets inside a compressed message of magic 1. The wrapper's
 * offset is the absolute offset of the last inner message, or 0 if the producer left it for the
 * broker to assign. */
static int64_t base_offset(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *node,
                           int64_t offset, struct esk_slice messages) {
    int64_t last = 0;
    for (size_t at = 0; messages.size - at >= MESSAGE_HEAD_BYTES;) {
        last = (int64_t)esk_load_u64(messages.data + at);
        uint32_t size = esk_load_u32(messages.data + at + 8);
        at += MESSAGE_HEAD_BYTES;
        if (size > messages.size - at)
            break;
        at += size;
    }
    if (offset == 0)
        return 0;
    if (last >= 0 && offset >= last)
        return offset - last;
    eski_scan_warn(scan, node, &esk_kafka_message_set_fields[MESSAGE_OFFSET], node->position,
                   "%lld is below %lld, the offset of the last message in it", (long long)offset,
                   (long long)last);
    return 0;
}

/* Reports the inner messages in place of the compressed value that contains them. */
static bool scan_inner_messages(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *field,
                                const struct message *message) {
    if (scan->inflated)
        return eski_scan_fail(scan, field->parent, field->field, field->position,
                              "compressed messages inside compressed ones");
    struct esk_kafka_scan inner;
    struct esk_buffer copy;
    esk_buffer_init(&copy);
    field->integer = message->codec;
    field->part = ESK_KAFKA_PART_INFLATED;
    struct esk_slice input = message->magic == 0 && message->codec == ESK_CODEC_LZ4
                                 ? esk_message_fix_lz4(field->bytes, &copy)
                                 : field->bytes;
    bool good = eski_scan_inflate(scan, field, input, message->codec, &inner);
    esk_buffer_fini(&copy);
    if (!good)
        return false;
    if (message->magic == 1)
        inner.base_offset =
            base_offset(scan, field->parent, message->offset, esk_buffer_slice(&scan->scratch));
    eski_scan_open(scan, field);
    if (!esk_kafka_scan_records(&inner, field))
        return eski_scan_inner_failed(scan, &inner, field->position);
    eski_scan_close(scan, field);
    return true;
}

/* --- Scanning one message --- */

/* Scans a message's value. A compressed value is reported by scan_inner_messages. */
static bool scan_value_field(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *field,
                             const struct message *message) {
    const struct esk_kafka_visitor *visitor = scan->visitor;
    size_t position = eski_scan_position(scan);
    if (message->codec == ESK_CODEC_NONE)
        return eski_scan_slice(scan, field);
    scan->visitor = nullptr;
    bool good = eski_scan_slice(scan, field);
    scan->visitor = visitor;
    if (good && field->bytes.data != nullptr)
        return scan_inner_messages(scan, field, message);
    if (good)
        eski_scan_value(scan, field, position);
    return good;
}

static bool scan_field(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *node,
                       enum message_field index, struct message *message) {
    static const uint8_t kinds[MESSAGE_FIELDS] = {
        ESK_KAFKA_INT64, ESK_KAFKA_INT32, ESK_KAFKA_UINT32, ESK_KAFKA_INT8,
        ESK_KAFKA_INT8,  ESK_KAFKA_INT64, ESK_KAFKA_BYTES,  ESK_KAFKA_BYTES};
    struct esk_kafka_scan_node field = {.parent = node,
                                        .part = ESK_KAFKA_PART_FIELD,
                                        .kind = kinds[index],
                                        .nullable = kinds[index] == ESK_KAFKA_BYTES,
                                        .last = index == MESSAGE_VALUE,
                                        .field = &esk_kafka_message_set_fields[index]};
    size_t position = eski_scan_position(scan);
    if (index == MESSAGE_OFFSET && eski_scan_left(scan) >= sizeof(int64_t)) {
        message->offset = (int64_t)esk_load_u64(scan->at);
        field.offset = (int64_t)((uint64_t)message->offset + (uint64_t)scan->base_offset);
    }
    if (index == MESSAGE_VALUE)
        return scan_value_field(scan, &field, message);
    if (index == MESSAGE_KEY)
        return eski_scan_slice(scan, &field);
    if (!eski_scan_fixed(scan, &field))
        return false;
    if (index == MESSAGE_CRC && field.integer != message->crc) {
        message->damaged = true;
        eski_scan_warn(scan, node, field.field, position, ESKI_SCAN_WRONG_CRC, message->crc,
                       (unsigned)field.integer);
    }
    if (index == MESSAGE_ATTRIBUTES)
        message->codec = (unsigned)field.integer & ESK_BATCH_CODEC_MASK;
    return true;
}

bool eski_scan_message(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node, int magic) {
    const uint8_t *crc_start = scan->at + ESK_BATCH_AT_MAGIC;
    struct message message = {.magic = magic,
                              .crc = (uint32_t)crc32(0, crc_start, (uInt)(scan->end - crc_start))};
    eski_scan_open(scan, node);
    for (unsigned i = 0; i < MESSAGE_FIELDS; i++)
        if ((i != MESSAGE_TIMESTAMP || magic != 0) && !scan_field(scan, node, i, &message))
            return message.damaged ? eski_scan_blame_crc(scan, "message") : false;
    if (scan->at != scan->end)
        return eski_scan_fail(scan, node, nullptr, eski_scan_position(scan),
                              "expected the end of the message, %zu bytes are left",
                              eski_scan_left(scan));
    eski_scan_close(scan, node);
    return true;
}
