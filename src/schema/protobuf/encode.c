/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes Protobuf's standard JSON mapping (ProtoJSON) in its wire format, with the fields in the
 * order of their numbers. The JSON parser limits the depth. */
#include "schema/protobuf/codec_private.h"

#include <stdlib.h>

struct encoder {
    struct eski_conversion *conversion;
    const struct eski_proto_tables *tables;
    struct esk_buffer *out;
};

static bool encode_message(const struct encoder *encoder, const struct eski_proto_table *table,
                           const struct esk_json_value *value);

static void put_tag(const struct encoder *encoder, int64_t number, enum eski_proto_wire wire) {
    esk_buffer_uvarint(encoder->out, (uint64_t)number << 3 | wire);
}

static bool is_text(struct esk_slice text, const char *literal) {
    return esk_slice_equal(text, esk_slice_text(literal));
}

/* --- Scalars --- */

static bool read_enum(struct eski_conversion *conversion, const struct eski_proto_table *table,
                      const struct esk_json_value *value, uint64_t *bits) {
    if (value->type == ESK_JSON_NULL && table->form == ESKI_FORM_NULL) {
        return true;
    }
    if (value->type == ESK_JSON_STRING) {
        const struct eski_proto_member *named = esk_map_get(&table->by_name, value->string);
        *bits = named != nullptr ? (uint64_t)named->number : 0;
        return named != nullptr ||
               ESKI_REFUSE(conversion, "'%.*s' is not a value of the enum %.*s",
                           ESKI_SHOWN(value->string), ESKI_SHOWN(table->full_name));
    }
    return eski_read_integer(conversion, value, INT32_MIN, INT32_MAX, bits) &&
           (!table->is_closed || eski_proto_member_of(table, (int64_t)*bits) != nullptr ||
            ESKI_REFUSE(conversion, "the enum %.*s has no value %d", ESKI_SHOWN(table->full_name),
                        (int32_t)*bits));
}

/* Reads a number, which may be written as a string, a boolean or an enum. */
static bool read_bits(struct eski_conversion *conversion, const struct eski_proto_member *field,
                      const struct esk_json_value *value, uint64_t *bits) {
    enum eski_proto_kind kind = field->kind;
    struct esk_json_value number;
    if (kind != ESKI_PROTO_BOOL && value->type == ESK_JSON_STRING &&
        eski_parse_number(value->string, &number)) {
        value = &number;
    }
    *bits = 0;
    switch (kind) {
    case ESKI_PROTO_BOOL:
        *bits = value->type == ESK_JSON_BOOL && value->boolean;
        return value->type == ESK_JSON_BOOL || eski_refuse_type(conversion, "a boolean", value);
    case ESKI_PROTO_ENUM:
        return read_enum(conversion, field->type, value, bits);
    case ESKI_PROTO_FLOAT:
    case ESKI_PROTO_DOUBLE:
        return eski_read_real(conversion, value, eski_proto_fixed_size(kind), bits);
    case ESKI_PROTO_UINT32:
    case ESKI_PROTO_FIXED32:
        return eski_read_integer(conversion, value, 0, UINT32_MAX, bits);
    case ESKI_PROTO_UINT64:
    case ESKI_PROTO_FIXED64:
        return eski_read_integer(conversion, value, 0, UINT64_MAX, bits);
    case ESKI_PROTO_INT32:
    case ESKI_PROTO_SINT32:
    case ESKI_PROTO_SFIXED32:
        return eski_read_integer(conversion, value, INT32_MIN, INT32_MAX, bits);
    default:
        return eski_read_integer(conversion, value, INT64_MIN, INT64_MAX, bits);
    }
}

/* Encodes one value without its tag. *is_zero tells whether it is the zero value of a scalar. */
static bool encode_value(const struct encoder *encoder, const struct eski_proto_member *field,
                         const struct esk_json_value *value, bool *is_zero) {
    struct eski_conversion *conversion = encoder->conversion;
    enum eski_proto_kind kind = field->kind;
    size_t start = encoder->out->size;
    uint64_t bits = 0;
    bool fits = eski_spend(conversion, 1);
    *is_zero = false;
    if (kind == ESKI_PROTO_NAMED) {
        return eski_proto_refuse_unresolved(conversion, field);
    }
    if (kind == ESKI_PROTO_MESSAGE || kind == ESKI_PROTO_GROUP) {
        fits = fits && encode_message(encoder, field->type, value);
    } else if (kind == ESKI_PROTO_STRING || kind == ESKI_PROTO_BYTES) {
        if (kind == ESKI_PROTO_BYTES) {
            fits = fits && eski_append_base64(conversion, value);
        } else if (value->type == ESK_JSON_STRING) {
            eski_append(encoder->out, value->string);
        } else {
            return eski_refuse_type(conversion, "a string", value);
        }
        *is_zero = encoder->out->size == start;
    } else {
        fits = fits && read_bits(conversion, field, value, &bits);
        *is_zero = bits == 0;
    }
    enum eski_proto_wire wire = eski_proto_wire_of(kind);
    if (wire == ESKI_WIRE_SIZED) {
        eski_insert_size(encoder->out, start, false);
    } else if (wire == ESKI_WIRE_GROUP) {
        put_tag(encoder, field->number, ESKI_WIRE_GROUP_END);
    } else if (wire != ESKI_WIRE_VARINT) {
        eski_append_little_endian(encoder->out, bits, eski_proto_fixed_size(kind));
    } else {
        bool is_zigzag = kind == ESKI_PROTO_SINT32 || kind == ESKI_PROTO_SINT64;
        esk_buffer_uvarint(encoder->out, is_zigzag ? esk_zigzag((int64_t)bits) : bits);
    }
    return fits;
}

/* --- Fields --- */

static bool encode_tagged(const struct encoder *encoder, const struct eski_proto_member *field,
                          const struct esk_json_value *value) {
    size_t start = encoder->out->size;
    bool is_zero;
    put_tag(encoder, field->number, eski_proto_wire_of(field->kind));
    bool fits = encode_value(encoder, field, value, &is_zero);
    if (is_zero && field->is_implicit && !field->is_repeated) {
        encoder->out->size = start;
    }
    return fits;
}

static bool encode_repeated(const struct encoder *encoder, const struct eski_proto_member *field,
                            const struct esk_json_value *value) {
    enum eski_proto_wire wire = eski_proto_wire_of(field->kind);
    bool is_packed = field->is_packed && wire != ESKI_WIRE_SIZED && wire != ESKI_WIRE_GROUP &&
                     esk_json_count(value) > 0;
    struct esk_json_iterator iterator = esk_json_each(value);
    struct esk_json_value element;
    bool is_zero;
    if (value->type != ESK_JSON_ARRAY) {
        return eski_refuse_type(encoder->conversion, "an array", value);
    }
    if (is_packed) {
        put_tag(encoder, field->number, ESKI_WIRE_SIZED);
    }
    size_t start = encoder->out->size;
    for (size_t i = 0; esk_json_next_element(&iterator, &element); i++) {
        if (!(is_packed ? encode_value(encoder, field, &element, &is_zero)
                        : encode_tagged(encoder, field, &element))) {
            return eski_in_element(encoder->conversion, i);
        }
    }
    if (is_packed) {
        eski_insert_size(encoder->out, start, false);
    }
    return true;
}

static bool encode_map(const struct encoder *encoder, const struct eski_proto_member *field,
                       const struct esk_json_value *value) {
    const struct eski_proto_member *parts = field->type->members;
    struct esk_json_iterator iterator = esk_json_each(value);
    struct esk_json_value element;
    struct esk_slice name;
    if (value->type != ESK_JSON_OBJECT) {
        return eski_refuse_type(encoder->conversion, "an object", value);
    }
    while (esk_json_next_field(&iterator, &name, &element)) {
        struct esk_json_value key = {ESK_JSON_STRING, .string = name};
        if (parts[0].kind == ESKI_PROTO_BOOL && (is_text(name, "true") || is_text(name, "false"))) {
            key = (struct esk_json_value){ESK_JSON_BOOL, .boolean = is_text(name, "true")};
        }
        put_tag(encoder, field->number, ESKI_WIRE_SIZED);
        size_t start = encoder->out->size;
        if (!encode_tagged(encoder, &parts[0], &key) ||
            !encode_tagged(encoder, &parts[1], &element)) {
            return eski_in_field(encoder->conversion, name);
        }
        eski_insert_size(encoder->out, start, false);
    }
    return true;
}

static bool encode_field(const struct encoder *encoder, const struct eski_proto_member *field,
                         const struct esk_json_value *value) {
    return field->kind == ESKI_PROTO_MAP ? encode_map(encoder, field, value)
           : field->is_repeated          ? encode_repeated(encoder, field, value)
                                         : encode_tagged(encoder, field, value);
}

struct given {
    const struct eski_proto_member *field;
    struct esk_slice key;
    struct esk_json_value value;
};

static int compare_given(const void *a, const void *b) {
    const struct given *one = a, *other = b;
    return (one->field > other->field) - (one->field < other->field);
}

/* Collects the fields that an object sets. null leaves a field unset, unless null is a value of the
 * field's type. */
static bool collect(struct eski_conversion *conversion, const struct eski_proto_table *table,
                    const struct esk_json_value *object, bool is_in_any, struct esk_buffer *list) {
    struct esk_json_iterator iterator = esk_json_each(object);
    struct given given;
    while (esk_json_next_field(&iterator, &given.key, &given.value)) {
        given.field = esk_map_get(&table->by_name, given.key);
        if (given.field == nullptr && is_in_any && is_text(given.key, "@type")) {
            continue;
        }
        if (given.field == nullptr) {
            eski_set_reason(conversion, "the message %.*s has no such field",
                            ESKI_SHOWN(table->full_name));
            return eski_in_field(conversion, given.key);
        }
        const struct eski_proto_table *type =
            given.field->is_repeated ? nullptr : given.field->type;
        if (given.value.type != ESK_JSON_NULL ||
            (type != nullptr && (type->form == ESKI_FORM_VALUE || type->form == ESKI_FORM_NULL))) {
            esk_buffer_append(list, &given, sizeof given);
        }
    }
    return true;
}

/* Checks the sorted fields for duplicates, rivals in a oneof and missing required fields. */
static bool check_given(struct eski_conversion *conversion, const struct eski_proto_table *table,
                        const struct given *given, size_t count) {
    for (size_t i = 0; i < count; i++) {
        for (size_t j = given[i].field->oneof > 0 || i == 0 ? 0 : i - 1; j < i; j++) {
            conversion->steps += j % 16 == 0;
            if (given[j].field == given[i].field ||
                (given[i].field->oneof > 0 && given[j].field->oneof == given[i].field->oneof)) {
                eski_set_reason(conversion, "cannot be set together with '%.*s'",
                                ESKI_SHOWN(given[j].key));
                return eski_in_field(conversion, given[i].key);
            }
        }
    }
    for (size_t i = 0, at = 0; table->required_count > 0 && i < table->count; i++) {
        conversion->steps += i % 16 == 0;
        if (at < count && given[at].field == &table->members[i]) {
            at++;
        } else if (table->members[i].is_required) {
            eski_set_reason(conversion, "is required");
            return eski_in_field(conversion, table->members[i].json_name);
        }
    }
    return eski_spend(conversion, 0);
}

static bool encode_fields(const struct encoder *encoder, const struct eski_proto_table *table,
                          const struct esk_json_value *object, bool is_in_any) {
    struct eski_conversion *conversion = encoder->conversion;
    struct esk_buffer list = {0};
    if (object->type != ESK_JSON_OBJECT) {
        return eski_refuse_type(conversion, "an object", object);
    }
    bool fits = collect(conversion, table, object, is_in_any, &list);
    struct given *given = (struct given *)(void *)list.data;
    size_t count = list.size / sizeof *given;
    if (count > 1) {
        qsort(given, count, sizeof *given, compare_given);
    }
    fits = fits && check_given(conversion, table, given, count);
    for (size_t i = 0; fits && i < count; i++) {
        fits = encode_field(encoder, given[i].field, &given[i].value) ||
               eski_in_field(conversion, given[i].key);
    }
    esk_buffer_fini(&list);
    return fits;
}

/* --- Well-known types --- */

static bool parse_duration(struct esk_slice text, int64_t *seconds, int64_t *nanos) {
    struct esk_reader reader = esk_reader(text);
    int sign = text.size > 0 && text.data[0] == '-' ? -1 : 1;
    const uint8_t *digits = reader.at += sign < 0;
    int64_t whole = 0;
    while (esk_reader_left(&reader) > 0 && *reader.at >= '0' && *reader.at <= '9' &&
           whole <= ESKI_DURATION_SECONDS_MAX) {
        whole = whole * 10 + (esk_read_u8(&reader) - '0');
    }
    bool has_digits = reader.at > digits;
    *seconds = sign * whole;
    *nanos = sign * (int64_t)eski_read_fraction(&reader);
    return has_digits && whole <= ESKI_DURATION_SECONDS_MAX && esk_read_u8(&reader) == 's' &&
           reader.at == reader.end;
}

static bool encode_time(const struct encoder *encoder, const struct eski_proto_table *table,
                        struct esk_slice text) {
    struct esk_json_value parts[2] = {{ESK_JSON_INT64, .int64 = 0}, {ESK_JSON_INT64, .int64 = 0}};
    struct eski_time time;
    if (table->form == ESKI_FORM_DURATION) {
        if (!parse_duration(text, &parts[0].int64, &parts[1].int64)) {
            return ESKI_REFUSE(encoder->conversion, "must be a Duration such as \"1.5s\"");
        }
    } else if (eski_parse_time(text, ESKI_TIME_DATE | ESKI_TIME_CLOCK | ESKI_TIME_ZONE, &time)) {
        parts[0].int64 = time.seconds;
        parts[1].int64 = time.nanos;
    } else {
        return ESKI_REFUSE(encoder->conversion,
                           "must be a Timestamp such as \"2026-01-31T12:00:00Z\"");
    }
    return encode_tagged(encoder, &table->members[0], &parts[0]) &&
           encode_tagged(encoder, &table->members[1], &parts[1]);
}

static bool encode_field_mask(const struct encoder *encoder, struct esk_slice text) {
    for (size_t at = 0; at < text.size; at++) {
        put_tag(encoder, 1, ESKI_WIRE_SIZED);
        size_t start = encoder->out->size;
        for (; at < text.size && text.data[at] != ','; at++) {
            bool is_upper = text.data[at] >= 'A' && text.data[at] <= 'Z';
            esk_buffer_append_text(encoder->out, is_upper ? "_" : "");
            esk_buffer_u8(encoder->out, (uint8_t)(text.data[at] + (is_upper ? 'a' - 'A' : 0)));
        }
        eski_insert_size(encoder->out, start, false);
    }
    return true;
}

static bool encode_any(const struct encoder *encoder, const struct eski_proto_table *any,
                       const struct esk_json_value *object) {
    struct eski_conversion *conversion = encoder->conversion;
    struct esk_json_value url, inner;
    if (object->type == ESK_JSON_OBJECT && esk_json_count(object) == 0) {
        return true;
    }
    if (!esk_json_find(object, "@type", &url) || url.type != ESK_JSON_STRING) {
        return ESKI_REFUSE(conversion, "must be an object with a string \"@type\"");
    }
    const struct eski_proto_table *table = eski_proto_table_of_url(encoder->tables, url.string);
    bool is_pair = esk_json_count(object) == 2;
    bool fits = encode_tagged(encoder, &any->members[0], &url);
    if (table == nullptr) {
        return is_pair && esk_json_find(object, "@value", &inner)
                   ? fits && encode_tagged(encoder, &any->members[1], &inner)
                   : ESKI_REFUSE(conversion, "the schema has no message for '%.*s'",
                                 ESKI_SHOWN(url.string));
    }
    size_t before = encoder->out->size;
    put_tag(encoder, 2, ESKI_WIRE_SIZED);
    size_t start = encoder->out->size;
    if (table->form == ESKI_FORM_PLAIN) {
        fits = fits && encode_fields(encoder, table, object, true);
    } else if (is_pair && esk_json_find(object, "value", &inner)) {
        fits = fits && encode_message(encoder, table, &inner);
    } else {
        return ESKI_REFUSE(conversion, "must have exactly the members \"@type\" and \"value\"");
    }
    if (encoder->out->size == start) {
        encoder->out->size = before;
    } else {
        eski_insert_size(encoder->out, start, false);
    }
    return fits;
}

/* --- Messages --- */

static bool encode_message(const struct encoder *encoder, const struct eski_proto_table *table,
                           const struct esk_json_value *value) {
    /* The member of google.protobuf.Value for each JSON type. */
    static const uint8_t kinds[] = {
        [ESK_JSON_NULL] = 0,   [ESK_JSON_INT64] = 1, [ESK_JSON_UINT64] = 1, [ESK_JSON_REAL] = 1,
        [ESK_JSON_STRING] = 2, [ESK_JSON_BOOL] = 3,  [ESK_JSON_OBJECT] = 4, [ESK_JSON_ARRAY] = 5};
    switch (table->form) {
    case ESKI_FORM_UNWRAPPED:
        return encode_field(encoder, &table->members[0], value);
    case ESKI_FORM_VALUE:
        return encode_field(encoder, &table->members[kinds[value->type]], value);
    case ESKI_FORM_ANY:
        return encode_any(encoder, table, value);
    case ESKI_FORM_TIMESTAMP:
    case ESKI_FORM_DURATION:
    case ESKI_FORM_FIELD_MASK:
        if (value->type != ESK_JSON_STRING) {
            return eski_refuse_type(encoder->conversion, "a string", value);
        }
        return table->form == ESKI_FORM_FIELD_MASK ? encode_field_mask(encoder, value->string)
                                                   : encode_time(encoder, table, value->string);
    default:
        return encode_fields(encoder, table, value, false);
    }
}

/* Writes the count of the message indexes, and then the indexes from the file down to `message`. */
static void put_indexes(const struct encoder *encoder, const struct eski_proto_message *message,
                        int64_t count) {
    int64_t index = 0;
    if (message->parent == nullptr) {
        esk_buffer_varint(encoder->out, count);
        return;
    }
    put_indexes(encoder, message->parent, count + 1);
    for (const struct eski_proto_message *at = message->parent->messages; at != message;
         at = at->next) {
        encoder->conversion->steps += ++index % 16 == 0;
    }
    esk_buffer_varint(encoder->out, index);
}

/* Refuses a value that may have been decoded from another message of the file than `first`. A
 * message that is the type of a field is not taken for a kind of record. */
static bool check_no_rival(const struct encoder *encoder, const struct eski_proto_table *first,
                           const struct esk_json_value *value) {
    size_t size = encoder->out->size;
    for (const struct eski_proto_table *at = encoder->tables->first;
         at != nullptr && eski_spend(encoder->conversion, 1); at = at->next) {
        if (at != first && !at->is_field_type && at->message != nullptr &&
            !at->message->is_map_entry && at->message->file == first->message->file &&
            at->message->file->set == &encoder->tables->own && encode_message(encoder, at, value)) {
            return ESKI_REFUSE(
                encoder->conversion,
                "fits both %.*s and %.*s; name the message, or set unions to plain for the first",
                ESKI_SHOWN(first->full_name), ESKI_SHOWN(at->full_name));
        }
        encoder->out->size = size;
    }
    return !encoder->conversion->is_aborted;
}

bool eski_proto_encode(const void *state, struct eski_conversion *conversion,
                       const struct esk_json_value *value) {
    const struct encoder encoder = {conversion, state, conversion->out};
    const struct eski_proto_set *set = &encoder.tables->own;
    const struct eski_proto_file *file = eski_proto_indexed_file(set);
    const struct eski_proto_message *message = file->top.messages;
    struct esk_slice name = conversion->message;
    if (name.size > 0) {
        message = eski_proto_message_of(set, file->package, name);
        message = message != nullptr ? message : eski_proto_message_of(set, esk_slice("", 0), name);
    }
    const struct eski_proto_table *table =
        message != nullptr ? esk_map_get(&encoder.tables->by_name, message->full_name) : nullptr;
    if (table == nullptr || table->message == nullptr || message->file != file) {
        return name.size > 0
                   ? ESKI_REFUSE(conversion, "the schema has no message '%.*s'", ESKI_SHOWN(name))
                   : ESKI_REFUSE(conversion, "the schema has no message");
    }
    if (message == file->top.messages) {
        esk_buffer_u8(encoder.out, 0);
    } else {
        put_indexes(&encoder, message, 0);
    }
    bool is_strict = name.size == 0 && conversion->workspace->unions == ESK_UNIONS_STRICT;
    return encode_message(&encoder, table, value) &&
           (!is_strict || check_no_rival(&encoder, table, value));
}
