/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes Protobuf's wire format to its standard JSON mapping (ProtoJSON), or only validates it. */
#include "schema/protobuf/codec_private.h"

#include <inttypes.h>

#define NANOS_MAX 999999999

struct decoder {
    struct eski_conversion *conversion;
    const struct eski_proto_tables *tables;
};

/* The occurrences of one field, in the order of the payload. */
struct occurrences {
    const struct eski_proto_occurrence *items;
    size_t count;
};

static bool put_message(const struct decoder *decoder, const struct eski_proto_table *table,
                        struct esk_slice bytes);

static struct occurrences occurrences_of(const struct eski_proto_scan *scan, size_t from,
                                         const struct eski_proto_member *field) {
    while (from < scan->count && scan->items[from].field != field) {
        from++;
    }
    struct occurrences found = {scan->items + from, 0};
    while (from + found.count < scan->count && found.items[found.count].field == field) {
        found.count++;
    }
    return found;
}

/* Returns the occurrence that counts for a scalar field, or one with the zero value. */
static struct eski_proto_occurrence last_of(struct occurrences found) {
    return found.count > 0 ? found.items[found.count - 1] : (struct eski_proto_occurrence){0};
}

/* --- Scalars --- */

static bool put_enum(struct eski_conversion *conversion, const struct eski_proto_table *table,
                     int32_t number) {
    const struct eski_proto_member *value = eski_proto_member_of(table, number);
    if (table->form == ESKI_FORM_NULL) {
        eski_put_text(conversion, "null");
    } else if (value != nullptr) {
        return eski_put_string(conversion, value->name);
    } else if (table->is_closed && conversion->out == nullptr) {
        return ESKI_REFUSE(conversion, "the enum %.*s has no value %d",
                           ESKI_SHOWN(table->full_name), number);
    } else {
        eski_put_int64(conversion, number);
    }
    return true;
}

static void put_integer(struct eski_conversion *conversion, enum eski_proto_kind kind,
                        uint64_t bits) {
    if (kind == ESKI_PROTO_SINT32 || kind == ESKI_PROTO_SINT64) {
        bits = kind == ESKI_PROTO_SINT32 ? (uint32_t)bits : bits;
        eski_put_int64(conversion, (int64_t)(bits >> 1 ^ (0 - (bits & 1))));
    } else if (kind == ESKI_PROTO_INT32 || kind == ESKI_PROTO_SFIXED32) {
        eski_put_int64(conversion, (int32_t)bits);
    } else if (kind == ESKI_PROTO_INT64 || kind == ESKI_PROTO_SFIXED64) {
        eski_put_int64(conversion, (int64_t)bits);
    } else if (kind == ESKI_PROTO_BOOL) {
        eski_put_text(conversion, bits ? "true" : "false");
    } else {
        eski_put_uint64(conversion, kind == ESKI_PROTO_UINT32 ? (uint32_t)bits : bits);
    }
}

/* Writes one value of a field. 64-bit integers, and all keys of maps, are strings. */
static bool put_value(const struct decoder *decoder, const struct eski_proto_member *field,
                      struct eski_proto_occurrence item, bool is_key) {
    struct eski_conversion *conversion = decoder->conversion;
    bool is_quoted = is_key;
    if (!eski_spend(conversion, 1)) {
        return false;
    }
    switch (field->kind) {
    case ESKI_PROTO_MESSAGE:
    case ESKI_PROTO_GROUP:
        return put_message(decoder, field->type, item.bytes);
    case ESKI_PROTO_NAMED:
        return eski_proto_refuse_unresolved(conversion, field);
    case ESKI_PROTO_ENUM:
        return put_enum(conversion, field->type, (int32_t)item.bits);
    case ESKI_PROTO_STRING:
        return eski_put_string(conversion, item.bytes);
    case ESKI_PROTO_BYTES:
        eski_put_base64(conversion, item.bytes);
        return true;
    case ESKI_PROTO_FLOAT:
    case ESKI_PROTO_DOUBLE:
        eski_put_real(conversion, item.bits, eski_proto_fixed_size(field->kind));
        return true;
    case ESKI_PROTO_INT64:
    case ESKI_PROTO_UINT64:
    case ESKI_PROTO_SINT64:
    case ESKI_PROTO_FIXED64:
    case ESKI_PROTO_SFIXED64:
        is_quoted = true;
        break;
    default:
        break;
    }
    eski_put_text(conversion, is_quoted ? "\"" : "");
    put_integer(conversion, field->kind, item.bits);
    eski_put_text(conversion, is_quoted ? "\"" : "");
    return true;
}

/* --- Fields --- */

static bool is_message(const struct eski_proto_member *field) {
    return field->kind == ESKI_PROTO_MESSAGE || field->kind == ESKI_PROTO_GROUP;
}

/* The last occurrence of a scalar counts. Those of a message are merged, by concatenation. */
static bool put_singular(const struct decoder *decoder, const struct eski_proto_member *field,
                         struct occurrences found) {
    if (found.count < 2 || !is_message(field)) {
        return put_value(decoder, field, last_of(found), false);
    }
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer merged = {0};
    for (size_t i = 0; i < found.count; i++) {
        eski_append(&merged, found.items[i].bytes);
    }
    /* Nested merges copy the same bytes again, so the copies count as much work. */
    return eski_spend(decoder->conversion, 4 * merged.size) &&
           put_message(decoder, field->type, esk_buffer_slice(&merged));
}

static bool put_repeated(const struct decoder *decoder, const struct eski_proto_member *field,
                         struct occurrences found) {
    struct eski_conversion *conversion = decoder->conversion;
    enum eski_proto_wire wire = eski_proto_wire_of(field->kind);
    size_t index = 0;
    if (!eski_put_open(conversion, '[')) {
        return false;
    }
    for (size_t i = 0; i < found.count; i++) {
        struct eski_proto_occurrence item = found.items[i];
        struct esk_reader packed = esk_reader(item.bytes);
        bool is_packed = item.wire != wire;
        for (bool has_more = !is_packed || item.bytes.size > 0; has_more; index++) {
            item.bits = is_packed ? eski_proto_read_bits(&packed, wire) : item.bits;
            if (packed.failed) {
                return ESKI_REFUSE(conversion, "the packed values are truncated or malformed");
            }
            eski_put_comma(conversion);
            if (!put_value(decoder, field, item, false)) {
                return eski_in_element(conversion, index);
            }
            has_more = is_packed && esk_reader_left(&packed) > 0;
        }
    }
    return eski_put_close(conversion, ']');
}

static bool put_map(const struct decoder *decoder, const struct eski_proto_table *entry,
                    struct occurrences found) {
    struct eski_conversion *conversion = decoder->conversion;
    const struct eski_proto_member *key = &entry->members[0], *value = &entry->members[1];
    if (key->kind != ESKI_PROTO_STRING &&
        (eski_proto_wire_of(key->kind) == ESKI_WIRE_SIZED || key->type != nullptr ||
         key->kind == ESKI_PROTO_FLOAT || key->kind == ESKI_PROTO_DOUBLE)) {
        return ESKI_REFUSE(conversion, "the keys of a map must be strings, integers or booleans");
    }
    bool fits = eski_put_open(conversion, '{');
    size_t start = eski_output_size(conversion);
    for (size_t i = 0; fits && i < found.count; i++) {
        struct eski_proto_scan scan;
        eski_put_comma(conversion);
        fits = eski_proto_scan_init(&scan, conversion, entry, found.items[i].bytes) &&
               put_value(decoder, key, last_of(occurrences_of(&scan, 0, key)), true);
        eski_put_text(conversion, ":");
        fits = (fits && put_singular(decoder, value, occurrences_of(&scan, 0, value))) ||
               eski_in_element(conversion, i);
        eski_proto_scan_fini(&scan);
    }
    return fits && eski_put_close_map(conversion, start);
}

static bool put_field(const struct decoder *decoder, const struct eski_proto_member *field,
                      struct occurrences found) {
    return field->kind == ESKI_PROTO_MAP ? put_map(decoder, field->type, found)
           : field->is_repeated          ? put_repeated(decoder, field, found)
                                         : put_singular(decoder, field, found);
}

/* Returns whether the field has a value that the JSON mapping leaves out. */
static bool is_omitted(const struct eski_proto_member *field, struct occurrences found) {
    if (field->is_repeated || field->kind == ESKI_PROTO_MAP) {
        size_t i = 0;
        while (i < found.count && found.items[i].wire != eski_proto_wire_of(field->kind) &&
               found.items[i].bytes.size == 0) {
            i++;
        }
        return i == found.count;
    }
    return field->is_implicit && !is_message(field) && last_of(found).bits == 0 &&
           last_of(found).bytes.size == 0;
}

/* Writes the fields that are left out although they have a value: zero, or no elements. */
static bool put_defaults(const struct decoder *decoder, const struct eski_proto_table *table,
                         const struct eski_proto_scan *scan) {
    bool fits = eski_spend(decoder->conversion, table->count);
    for (size_t i = 0, at = 0; fits && i < table->count; i++) {
        const struct eski_proto_member *field = &table->members[i];
        struct occurrences found = {scan->items, 0};
        if (at < scan->count && scan->items[at].field == field) {
            found = occurrences_of(scan, at, field);
            at += found.count;
        }
        if (field->kind != ESKI_PROTO_NAMED && is_omitted(field, found)) {
            eski_put_key(decoder->conversion, field->json_name);
            fits = put_field(decoder, field, found);
        }
    }
    return fits;
}

/* Writes the fields as members of an object that is already open. */
static bool put_fields(const struct decoder *decoder, const struct eski_proto_table *table,
                       const struct eski_proto_scan *scan) {
    struct eski_conversion *conversion = decoder->conversion;
    size_t required_count = 0;
    for (size_t at = 0; at < scan->count;) {
        const struct eski_proto_member *field = scan->items[at].field;
        struct occurrences found = occurrences_of(scan, at, field);
        at += found.count;
        required_count += field->is_required;
        if (is_omitted(field, found)) {
            continue;
        }
        eski_put_key(conversion, field->json_name);
        if (!put_field(decoder, field, found)) {
            return eski_in_field(conversion, field->json_name);
        }
    }
    for (size_t i = 0, at = 0; required_count < table->required_count && i < table->count; i++) {
        const struct eski_proto_member *field = &table->members[i];
        if (at < scan->count && scan->items[at].field == field) {
            at += occurrences_of(scan, at, field).count;
        } else if (field->is_required) {
            eski_set_reason(conversion, "is required");
            return eski_in_field(conversion, field->json_name);
        }
    }
    return !conversion->workspace->shows_defaults || put_defaults(decoder, table, scan);
}

/* --- Well-known types --- */

static bool put_duration(struct eski_conversion *conversion, int64_t seconds, int32_t nanos) {
    if (seconds < -ESKI_DURATION_SECONDS_MAX || seconds > ESKI_DURATION_SECONDS_MAX ||
        nanos < (seconds > 0 ? 0 : -NANOS_MAX) || nanos > (seconds < 0 ? 0 : NANOS_MAX)) {
        return ESKI_REFUSE(conversion, "the Duration is out of range");
    }
    eski_put_text(conversion, seconds < 0 || nanos < 0 ? "\"-" : "\"");
    eski_put_int64(conversion, seconds < 0 ? -seconds : seconds);
    eski_put_fraction(conversion, (uint32_t)(nanos < 0 ? -nanos : nanos));
    eski_put_text(conversion, "s\"");
    return true;
}

static bool put_field_mask(struct eski_conversion *conversion, struct occurrences paths) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer text = {0};
    for (size_t p = 0; p < paths.count; p++) {
        struct esk_slice path = paths.items[p].bytes;
        esk_buffer_append_text(&text, p > 0 ? "," : "");
        for (size_t i = 0; i < path.size; i++) {
            bool is_joint = path.data[i] == '_' && i + 1 < path.size && path.data[i + 1] >= 'a' &&
                            path.data[i + 1] <= 'z';
            i += is_joint;
            esk_buffer_u8(&text, (uint8_t)(path.data[i] - (is_joint ? 'a' - 'A' : 0)));
        }
    }
    return eski_put_string(conversion, esk_buffer_slice(&text));
}

static bool put_any(const struct decoder *decoder, struct esk_slice url, struct esk_slice bytes) {
    struct eski_conversion *conversion = decoder->conversion;
    const struct eski_proto_table *table = eski_proto_table_of_url(decoder->tables, url);
    bool fits = eski_put_open(conversion, '{');
    if (!fits || url.size + bytes.size == 0) {
        return fits && eski_put_close(conversion, '}');
    }
    eski_put_key(conversion, esk_slice_text("@type"));
    if (!eski_put_string(conversion, url)) {
        return false;
    }
    if (table == nullptr) { /* The standard mapping has no form for this, and would fail. */
        eski_put_key(conversion, esk_slice_text("@value"));
        eski_put_base64(conversion, bytes);
    } else if (table->form != ESKI_FORM_PLAIN) {
        eski_put_key(conversion, esk_slice_text("value"));
        fits = put_message(decoder, table, bytes);
    } else {
        struct eski_proto_scan scan;
        fits = eski_proto_scan_init(&scan, conversion, table, bytes) &&
               put_fields(decoder, table, &scan);
        eski_proto_scan_fini(&scan);
    }
    return fits && eski_put_close(conversion, '}');
}

static bool put_well_known(const struct decoder *decoder, const struct eski_proto_table *table,
                           const struct eski_proto_scan *scan) {
    struct eski_conversion *conversion = decoder->conversion;
    const struct eski_proto_member *field = table->form == ESKI_FORM_VALUE && scan->count > 0
                                                ? scan->items[0].field
                                                : &table->members[0];
    struct occurrences first = occurrences_of(scan, 0, field);
    struct eski_proto_occurrence second = last_of(occurrences_of(scan, 0, field + 1));
    int64_t seconds = (int64_t)last_of(first).bits;
    switch (table->form) {
    case ESKI_FORM_TIMESTAMP:
        return (second.bits <= NANOS_MAX &&
                eski_put_time(conversion, ESKI_TIME_DATE | ESKI_TIME_CLOCK | ESKI_TIME_ZONE,
                              (struct eski_time){seconds, (uint32_t)second.bits})) ||
               ESKI_REFUSE(conversion, "the Timestamp is out of range");
    case ESKI_FORM_DURATION:
        return put_duration(conversion, seconds, (int32_t)second.bits);
    case ESKI_FORM_FIELD_MASK:
        return put_field_mask(conversion, first);
    case ESKI_FORM_ANY:
        return put_any(decoder, last_of(first).bytes, second.bytes);
    default:
        return put_field(decoder, field, first);
    }
}

/* --- Messages --- */

static bool put_message(const struct decoder *decoder, const struct eski_proto_table *table,
                        struct esk_slice bytes) {
    struct eski_conversion *conversion = decoder->conversion;
    struct eski_proto_scan scan;
    bool fits = eski_proto_scan_init(&scan, conversion, table, bytes);
    if (table->form == ESKI_FORM_PLAIN) {
        fits = fits && eski_put_open(conversion, '{') && put_fields(decoder, table, &scan) &&
               eski_put_close(conversion, '}');
    } else {
        fits = fits && put_well_known(decoder, table, &scan);
    }
    eski_proto_scan_fini(&scan);
    return fits;
}

/* Reads a count and that many indexes, which lead from the file to a nested message. The count 0
 * stands for the first message. Returns nullptr if there is no such message. */
static const struct eski_proto_message *read_indexes(const struct eski_proto_tables *tables,
                                                     struct esk_reader *reader, uint64_t *steps) {
    const struct eski_proto_message *message = &eski_proto_indexed_file(&tables->own)->top;
    int64_t count = esk_read_varint(reader);
    for (int64_t level = 0; message != nullptr && level < (count > 0 ? count : 1); level++) {
        int64_t index = count > 0 ? esk_read_varint(reader) : 0;
        reader->failed |= count < 0 || index < 0;
        for (message = message->messages; message != nullptr && index > 0; index--) {
            *steps += index % 16 == 0;
            message = message->next;
        }
    }
    return reader->failed ? nullptr : message;
}

struct esk_slice eski_proto_record_name(const void *state, const struct esk_schema_frame *frame,
                                        uint64_t *steps) {
    struct esk_reader reader =
        esk_reader(frame->indexes.data != nullptr ? frame->indexes : frame->payload);
    const struct eski_proto_message *message = read_indexes(state, &reader, steps);
    return message != nullptr ? message->full_name : esk_slice("", 0);
}

bool eski_proto_decode(const void *state, struct eski_conversion *conversion,
                       struct esk_slice payload) {
    const struct decoder decoder = {conversion, state};
    bool has_header = conversion->indexes.data != nullptr;
    struct esk_reader reader = esk_reader(has_header ? conversion->indexes : payload);
    const struct eski_proto_message *message = read_indexes(state, &reader, &conversion->steps);
    const struct eski_proto_table *table =
        message != nullptr ? esk_map_get(&decoder.tables->by_name, message->full_name) : nullptr;
    if (table == nullptr || table->message == nullptr) {
        return ESKI_REFUSE(conversion, "the message indexes name no message of the schema");
    }
    if (message != message->file->top.messages) {
        conversion->workspace->message = message->full_name;
    }
    return put_message(&decoder, table,
                       has_header ? payload : esk_read_bytes(&reader, esk_reader_left(&reader)));
}
