/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes the keys and values of control records for the scanner. */
#include "base/assert.h"
#include "wire/kafka/scan_private.h"

#include <stdcountof.h>

/* The int16 version that precedes a key or a transaction marker. */
#define CONTROL_VERSION_BYTES 2
#define CONTROL_ABORT 0
#define CONTROL_COMMIT 1

static const struct {
    const char *type;
    const char *value; /* The name of the value's message definition. */
} controls[] = {{"abort", "EndTxnMarker"},
                {"commit", "EndTxnMarker"},
                {"leader change", "LeaderChangeMessage"},
                {"snapshot header", "SnapshotHeaderRecord"},
                {"snapshot footer", "SnapshotFooterRecord"},
                {"KRaft version", "KRaftVersionRecord"},
                {"KRaft voters", "VotersRecord"}};
#define CONTROL_COUNT countof(controls)

const char *esk_kafka_control_name(int64_t type) {
    return type >= 0 && type < (int64_t)CONTROL_COUNT ? controls[type].type : nullptr;
}

bool esk_kafka_control_type(struct esk_slice key, int16_t *type) {
    if (key.size < CONTROL_VERSION_BYTES + sizeof(int16_t))
        return false;
    *type = (int16_t)esk_load_u16(key.data + CONTROL_VERSION_BYTES);
    return true;
}

bool esk_kafka_control_epoch(int16_t type, struct esk_slice value, int32_t *coordinator_epoch) {
    if ((type != CONTROL_ABORT && type != CONTROL_COMMIT) ||
        value.size < CONTROL_VERSION_BYTES + sizeof(int32_t))
        return false;
    *coordinator_epoch = (int32_t)esk_load_u32(value.data + CONTROL_VERSION_BYTES);
    return true;
}

struct control {
    const struct esk_kafka_layout *layout; /* nullptr if the type or version is unknown. */
    bool prefixed;                         /* The struct is preceded by its version. */
};

static struct control control_value(struct esk_slice key, struct esk_slice value) {
    struct control result = {nullptr, false};
    int16_t type;
    if (!esk_kafka_control_type(key, &type) || esk_kafka_control_name(type) == nullptr ||
        value.size < CONTROL_VERSION_BYTES)
        return result;
    int16_t version = (int16_t)esk_load_u16(value.data);
    const struct esk_kafka_message *message =
        esk_kafka_message_named(controls[type].value, version);
    if (!esk_kafka_has_version(message, version))
        return result;
    result.layout = esk_kafka_layout_of(message, version);
    result.prefixed = type <= CONTROL_COMMIT;
    return result;
}

/* Reports a control record's key or value as a node with children. Returns false, without consuming
 * input, if the bytes do not match a known layout. */
static bool scan_control(struct esk_kafka_scan *scan, struct esk_kafka_scan_node *node,
                         struct control control) {
    struct esk_kafka_scan whole = *scan;
    struct esk_kafka_scan_node length = {
        .parent = node, .part = ESK_KAFKA_PART_LENGTH, .kind = ESK_KAFKA_VARINT};
    int64_t size = 0;
    size_t position = eski_scan_position(scan);
    if (!eski_scan_varint(&whole, &length, &size) || size < 0)
        return false;
    struct esk_kafka_scan inner;
    size_t prefix = control.prefixed ? CONTROL_VERSION_BYTES : 0;
    if (control.layout == nullptr || (uint64_t)size > eski_scan_left(&whole) ||
        (size_t)size < prefix)
        return false;
    esk_kafka_scan_init(&inner, esk_slice(whole.at + prefix, (size_t)size - prefix), nullptr);
    if (!esk_kafka_scan_struct(&inner, control.layout, nullptr) || inner.at != inner.end)
        return false;
    node->part = ESK_KAFKA_PART_CONTROL;
    node->position = position;
    node->size = (size_t)(inner.end - scan->at);
    eski_scan_open(scan, node);
    scan->at = whole.at;
    eski_scan_value(scan, &length, position);
    if (control.prefixed) {
        struct esk_kafka_scan_node version = {.parent = node,
                                              .part = ESK_KAFKA_PART_PRESENT,
                                              .kind = ESK_KAFKA_INT16,
                                              .integer = (int16_t)esk_load_u16(scan->at)};
        position = eski_scan_position(scan);
        scan->at += CONTROL_VERSION_BYTES;
        eski_scan_value(scan, &version, position);
    }
    esk_kafka_scan_struct(scan, control.layout, node);
    eski_scan_close(scan, node);
    return true;
}

bool eski_scan_key_and_value(struct esk_kafka_scan *scan, const struct esk_kafka_scan_node *record,
                             bool control) {
    struct esk_kafka_scan_node key = eski_record_node(record, RECORD_KEY, ESK_KAFKA_VARINT_BYTES);
    struct esk_kafka_scan_node value =
        eski_record_node(record, RECORD_VALUE, ESK_KAFKA_VARINT_BYTES);
    key.nullable = value.nullable = true;
    control = control && scan->visitor != nullptr && !scan->visitor->opaque_records;
    const uint8_t *start = scan->at;
    if (!control)
        return eski_scan_varint_bytes(scan, &key) && eski_scan_varint_bytes(scan, &value);
    struct esk_kafka_scan copy = *scan;
    copy.visitor = nullptr;
    struct esk_kafka_scan_node key_copy = key;
    struct esk_kafka_scan_node value_copy = value;
    if (!eski_scan_varint_bytes(&copy, &key_copy) || !eski_scan_varint_bytes(&copy, &value_copy))
        return eski_scan_varint_bytes(scan, &key) && eski_scan_varint_bytes(scan, &value);
    struct control type = {
        esk_kafka_layout_of(esk_kafka_message_named("ControlRecordTypeSchema", 0), 0), true};
    if (!scan_control(scan, &key, type) && !eski_scan_varint_bytes(scan, &key))
        return false;
    ESK_ASSERT(scan->at > start);
    return scan_control(scan, &value, control_value(key_copy.bytes, value_copy.bytes)) ||
           eski_scan_varint_bytes(scan, &value);
}
