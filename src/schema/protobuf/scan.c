/* SPDX-License-Identifier: Apache-2.0 */
/* Splits an encoded message into the occurrences of its fields. Protobuf allows fields in any order
 * and more than once, but JSON needs each field in one place. */
#include "schema/protobuf/codec_private.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

#define OCCURRENCES_MAX (1u << 20) /* For one message; they take 40 MiB. */

uint64_t eski_proto_read_bits(struct esk_reader *reader, enum eski_proto_wire wire) {
    if (wire == ESKI_WIRE_VARINT) {
        return esk_read_uvarint(reader);
    }
    struct esk_slice bytes = esk_read_bytes(reader, wire == ESKI_WIRE_FIXED32 ? 4 : 8);
    return eski_load_little_endian(bytes.data, bytes.size);
}

/* Reads a tag and its value, and returns the field number. An error sets reader->failed. */
static uint64_t read_field(struct eski_conversion *conversion, struct esk_reader *reader,
                           unsigned depth, struct eski_proto_occurrence *item) {
    uint64_t tag = esk_read_uvarint(reader);
    uint64_t number = tag >> 3;
    *item = (struct eski_proto_occurrence){.wire = (enum eski_proto_wire)(tag & 7)};
    reader->failed |= number == 0 || number > ESKI_PROTO_NUMBER_MAX ||
                      (tag & 7) > ESKI_WIRE_FIXED32 || depth > ESK_SCHEMA_DEPTH_MAX ||
                      !eski_spend(conversion, 1);
    if (item->wire == ESKI_WIRE_SIZED) {
        item->bytes = esk_read_bytes(reader, esk_read_uvarint(reader));
    } else if (item->wire == ESKI_WIRE_GROUP) {
        struct eski_proto_occurrence inner = {0};
        uint64_t inner_number = 0;
        item->bytes.data = reader->at;
        while (!reader->failed && inner.wire != ESKI_WIRE_GROUP_END) {
            item->bytes.size = (size_t)(reader->at - item->bytes.data);
            inner_number = read_field(conversion, reader, depth + 1, &inner);
        }
        reader->failed |= inner_number != number;
    } else if (item->wire != ESKI_WIRE_GROUP_END) {
        item->bits = eski_proto_read_bits(reader, item->wire);
    }
    return number;
}

static bool is_for_extensions(struct eski_conversion *conversion,
                              const struct eski_proto_table *table, uint64_t number) {
    const struct eski_proto_reserved *range = table->message ? table->message->reserved : nullptr;
    for (; range != nullptr; range = range->next) {
        conversion->steps++;
        if (range->is_for_extensions && range->first <= (int64_t)number &&
            (int64_t)number <= range->last) {
            return true;
        }
    }
    return false;
}

static bool check_wire(struct eski_conversion *conversion,
                       const struct eski_proto_occurrence *item) {
    const struct eski_proto_member *field = item->field;
    enum eski_proto_wire wire = eski_proto_wire_of(field->kind);
    bool is_packed = item->wire == ESKI_WIRE_SIZED && field->is_repeated && wire != ESKI_WIRE_GROUP;
    if (field->kind == ESKI_PROTO_NAMED) {
        (void)eski_proto_refuse_unresolved(conversion, field);
    } else if (item->wire != wire && !is_packed) {
        eski_set_reason(conversion, "has the wire type %d, but a %s has %d", (int)item->wire,
                        eski_proto_kind_name(field->kind), (int)wire);
    } else {
        return true;
    }
    return eski_in_field(conversion, field->json_name);
}

static void add(struct eski_proto_scan *scan, struct eski_proto_occurrence item) {
    if (scan->count == scan->capacity) {
        bool is_first = scan->items == scan->first;
        scan->capacity *= 4;
        scan->items = esk_realloc(is_first ? nullptr : scan->items, scan->capacity * sizeof item);
        if (is_first) {
            memcpy(scan->items, scan->first, sizeof scan->first);
        }
    }
    item.position = (uint32_t)scan->count;
    scan->items[scan->count++] = item;
}

/* Keeps, for each oneof, only the final run of occurrences of one field. */
static void drop_replaced(struct eski_proto_scan *scan, unsigned oneof_count) {
    struct {
        const struct eski_proto_member *field;
        size_t since;
    } *last = esk_alloc_zeroed(oneof_count + 1, sizeof *last);
    size_t kept = 0;
    for (size_t i = 0; i < scan->count; i++) {
        const struct eski_proto_member *field = scan->items[i].field;
        if (field->oneof > 0 && last[field->oneof].field != field) {
            last[field->oneof].field = field;
            last[field->oneof].since = i;
        }
    }
    for (size_t i = 0; i < scan->count; i++) {
        if (i >= last[scan->items[i].field->oneof].since) {
            scan->items[kept++] = scan->items[i];
        }
    }
    scan->count = kept;
    free(last);
}

static int compare_occurrences(const void *a, const void *b) {
    const struct eski_proto_occurrence *one = a, *other = b;
    return one->field != other->field ? (one->field > other->field ? 1 : -1)
                                      : (one->position > other->position ? 1 : -1);
}

bool eski_proto_scan_init(struct eski_proto_scan *scan, struct eski_conversion *conversion,
                          const struct eski_proto_table *table, struct esk_slice bytes) {
    struct esk_reader reader = esk_reader(bytes);
    bool is_sorted = true;
    size_t in_oneofs = 0;
    scan->items = scan->first;
    scan->count = 0;
    scan->capacity = countof(scan->first);
    while (esk_reader_left(&reader) > 0) {
        struct eski_proto_occurrence item;
        uint64_t number = read_field(conversion, &reader, 0, &item);
        if (reader.failed || item.wire == ESKI_WIRE_GROUP_END) {
            return ESKI_REFUSE(conversion, "the payload is truncated or malformed");
        }
        item.field = eski_proto_member_of(table, (int64_t)number);
        if (item.field == nullptr) {
            if (conversion->out == nullptr && !is_for_extensions(conversion, table, number)) {
                return ESKI_REFUSE(conversion, "%.*s has no field with the number %" PRIu64,
                                   ESKI_SHOWN(table->full_name), number);
            }
            continue;
        }
        if (!check_wire(conversion, &item)) {
            return false;
        }
        if (scan->count == OCCURRENCES_MAX) {
            return ESKI_ABORT(conversion, "a message has more than %u fields", OCCURRENCES_MAX);
        }
        is_sorted =
            is_sorted && (scan->count == 0 || scan->items[scan->count - 1].field <= item.field);
        in_oneofs += item.field->oneof > 0;
        add(scan, item);
    }
    if (in_oneofs > 1) {
        conversion->steps += table->message->oneof_count / 16;
        drop_replaced(scan, table->message->oneof_count);
    }
    if (!is_sorted) {
        qsort(scan->items, scan->count, sizeof *scan->items, compare_occurrences);
    }
    return true;
}

void eski_proto_scan_fini(struct eski_proto_scan *scan) {
    if (scan->items != scan->first) {
        free(scan->items);
    }
}
