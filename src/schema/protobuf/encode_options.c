/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes an option of a .proto text, whose value is in protobuf's text format, as a field of an
 * options message. */
#include "schema/protobuf/options_private.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>

struct encoder {
    struct eski_proto_parser parser; /* Reads the option's value. */
    struct eski_proto_set *set;
    const struct eski_proto_message *scope;
};

static bool advance(struct encoder *encoder) {
    return eski_token_advance(&encoder->parser) == ESK_OK;
}

static bool take_sign(struct encoder *encoder, const char *sign) {
    return eski_token_is(&encoder->parser, sign) && advance(encoder);
}

/* --- Numbers --- */

static bool parse_real(const char *text, bool is_negative, enum eski_proto_kind kind,
                       uint64_t *bits) {
    char *end;
    if (kind == ESKI_PROTO_FLOAT) {
        const float real = (is_negative ? -1.0f : 1.0f) * strtof(text, &end);
        uint32_t half;
        memcpy(&half, &real, sizeof half);
        *bits = half;
    } else {
        const double real = (is_negative ? -1.0 : 1.0) * strtod(text, &end);
        memcpy(bits, &real, sizeof *bits);
    }
    return end != text && (*end == 0 || strcasecmp(end, "f") == 0);
}

static bool parse_integer(const char *text, bool is_negative, enum eski_proto_kind kind,
                          uint64_t *bits) {
    char *end;
    errno = 0;
    const uint64_t size = strtoull(text, &end, 0);
    const bool is_unsigned = kind == ESKI_PROTO_UINT32 || kind == ESKI_PROTO_UINT64 ||
                             kind == ESKI_PROTO_FIXED32 || kind == ESKI_PROTO_FIXED64 ||
                             kind == ESKI_PROTO_BOOL;
    const bool is_long = kind == ESKI_PROTO_INT64 || kind == ESKI_PROTO_UINT64 ||
                         kind == ESKI_PROTO_SINT64 || eski_proto_wire_of(kind) == ESKI_WIRE_FIXED64;
    const uint64_t all = is_long ? UINT64_MAX : kind == ESKI_PROTO_BOOL ? 1 : UINT32_MAX;
    *bits = is_negative ? 0 - size : size;
    if (kind == ESKI_PROTO_SINT32 || kind == ESKI_PROTO_SINT64) {
        *bits = *bits << 1 ^ (0 - (*bits >> 63));
    }
    return *end == 0 && errno == 0 &&
           size <= (!is_unsigned  ? all / 2 + is_negative
                    : is_negative ? 0
                                  : all);
}

static bool parse_word(struct encoder *encoder, const struct eski_proto_type *type,
                       uint64_t *bits) {
    static const char *const truths[] = {"false", "true", "False", "True", "f", "t"};
    for (size_t i = 0; type->kind == ESKI_PROTO_BOOL && i < countof(truths); i++) {
        if (eski_token_is(&encoder->parser, truths[i])) {
            *bits = i % 2;
            return true;
        }
    }
    for (const struct eski_proto_value *value = type->enumeration ? type->enumeration->values
                                                                  : nullptr;
         value != nullptr && eski_proto_spend(encoder->set, 1); value = value->next) {
        if (esk_slice_equal(value->name, encoder->parser.token)) {
            *bits = (uint64_t)value->number;
            return true;
        }
    }
    return false;
}

/* Reads a number, a boolean or an enum's value, as the bits that the wire format stores. */
static bool take_number(struct encoder *encoder, const struct eski_proto_type *type,
                        uint64_t *bits) {
    char text[400];
    const bool is_negative = take_sign(encoder, "-");
    const bool is_real = type->kind == ESKI_PROTO_FLOAT || type->kind == ESKI_PROTO_DOUBLE;
    const struct esk_slice token = encoder->parser.token;
    if (encoder->parser.kind == ESKI_TOKEN_WORD && !is_real) {
        return !is_negative && parse_word(encoder, type, bits) && advance(encoder);
    }
    if (token.size == 0 || token.size >= sizeof text) {
        return false;
    }
    memcpy(text, token.data, token.size);
    text[token.size] = 0;
    return (is_real ? parse_real : parse_integer)(text, is_negative, type->kind, bits) &&
           advance(encoder);
}

/* --- Messages --- */

static bool put_braces(struct encoder *encoder, const struct eski_proto_message *message,
                       unsigned depth, struct esk_buffer *out);

static bool put_value(struct encoder *encoder, const struct eski_proto_field *field, unsigned depth,
                      struct esk_buffer *out) {
    struct eski_proto_map_entry entry;
    const struct eski_proto_type type = eski_proto_value_type(encoder->set, field, &entry);
    const unsigned wire = eski_proto_wire_of(type.kind);
    struct esk_buffer inner = {0};
    bool fits = false;
    if (type.kind == ESKI_PROTO_MESSAGE) {
        fits = put_braces(encoder, type.message, depth + 1, &inner);
        eski_proto_put_bytes(out, field->number, esk_buffer_slice(&inner));
    } else if (wire == ESKI_WIRE_SIZED) {
        struct esk_slice bytes = {0};
        fits = eski_token_take_text(&encoder->parser, &bytes) == ESK_OK;
        eski_proto_put_bytes(out, field->number, bytes);
    } else if (wire != ESKI_WIRE_GROUP) {
        uint64_t bits = 0;
        fits = take_number(encoder, &type, &bits);
        eski_proto_put_number(out, field->number, wire, bits);
    }
    esk_buffer_fini(&inner);
    return fits;
}

/* Encodes `name: value`, `name { }`, `name: [a, b]` or `[a.b]: value`. */
static bool put_entry(struct encoder *encoder, const struct eski_proto_message *message,
                      unsigned depth, struct esk_buffer *out) {
    struct esk_slice name;
    const bool is_extension = take_sign(encoder, "[");
    if (eski_token_take_word(&encoder->parser, "a name", &name) != ESK_OK ||
        (is_extension && !take_sign(encoder, "]"))) {
        return false; /* This includes the "[host/type]" syntax of an Any. */
    }
    const struct eski_proto_field *field =
        eski_proto_field_by_name(encoder->scope, message, name, is_extension);
    if (field == nullptr) {
        return false;
    }
    (void)take_sign(encoder, ":");
    if (!take_sign(encoder, "[")) {
        return put_value(encoder, field, depth, out);
    }
    while (!take_sign(encoder, "]")) {
        if (!put_value(encoder, field, depth, out)) {
            return false;
        }
        (void)take_sign(encoder, ",");
    }
    return true;
}

static bool put_braces(struct encoder *encoder, const struct eski_proto_message *message,
                       unsigned depth, struct esk_buffer *out) {
    if (depth >= ESKI_OPTION_DEPTH_MAX || !(take_sign(encoder, "{") || take_sign(encoder, "<"))) {
        return false;
    }
    while (!take_sign(encoder, "}") && !take_sign(encoder, ">")) {
        if (!put_entry(encoder, message, depth, out)) {
            return false;
        }
        (void)(take_sign(encoder, ",") || take_sign(encoder, ";"));
    }
    return true;
}

/* --- Options --- */

struct esk_slice eski_proto_take_name_part(struct esk_slice *name, bool *is_extension) {
    size_t end = 0;
    for (bool is_inside = false; end < name->size && (is_inside || name->data[end] != '.'); end++) {
        is_inside = name->data[end] == '(' || (is_inside && name->data[end] != ')');
    }
    const struct esk_slice part = esk_slice(name->data, end);
    *name = end < name->size ? esk_slice(name->data + end + 1, name->size - end - 1)
                             : esk_slice(nullptr, 0);
    *is_extension = end > 2 && part.data[0] == '(' && part.data[end - 1] == ')';
    return *is_extension ? esk_slice(part.data + 1, end - 2) : part;
}

/* Encodes the value as the field that `name` leads to from `message`. */
static bool put_path(struct encoder *encoder, const struct eski_proto_message *message,
                     struct esk_slice name, unsigned depth, struct esk_buffer *out) {
    bool is_extension;
    const struct esk_slice part = eski_proto_take_name_part(&name, &is_extension);
    const struct eski_proto_field *field =
        eski_proto_field_by_name(encoder->scope, message, part, is_extension);
    if (field == nullptr || (depth == 0 && field->number == ESKI_UNINTERPRETED_OPTION)) {
        return false;
    }
    if (name.data == nullptr) {
        return put_value(encoder, field, depth, out) && encoder->parser.kind == ESKI_TOKEN_END;
    }
    struct eski_proto_map_entry entry;
    struct esk_buffer inner = {0};
    const struct eski_proto_type type = eski_proto_value_type(encoder->set, field, &entry);
    const bool fits = type.kind == ESKI_PROTO_MESSAGE && depth + 1 < ESKI_OPTION_DEPTH_MAX &&
                      put_path(encoder, type.message, name, depth + 1, &inner);
    eski_proto_put_bytes(out, field->number, esk_buffer_slice(&inner));
    esk_buffer_fini(&inner);
    return fits;
}

bool eski_proto_encode_option(const struct eski_proto_message *scope, enum eski_proto_options of,
                              const struct eski_proto_option *option, struct esk_buffer *out) {
    if (option->encoded.size > 0) {
        eski_append(out, option->encoded);
        return true;
    }
    struct eski_proto_set *set = scope->file->set;
    struct esk_error *error = set->error, ignored;
    struct encoder encoder = {.set = set,
                              .scope = scope,
                              .parser = {.file = scope->file,
                                         .at = option->value.data,
                                         .end = option->value.data + option->value.size}};
    const size_t start = out->size;
    set->error = &ignored;
    const bool fits = advance(&encoder) &&
                      put_path(&encoder, eski_proto_options_type(set, of), option->name, 0, out);
    set->error = error;
    out->size = fits ? out->size : start;
    return fits;
}

bool eski_proto_option_is_pseudo(enum eski_proto_options of,
                                 const struct eski_proto_option *option) {
    return of == ESKI_PROTO_OF_FIELD &&
           (esk_slice_equal(option->name, esk_slice_text("default")) ||
            esk_slice_equal(option->name, esk_slice_text("json_name")));
}
