/* SPDX-License-Identifier: Apache-2.0 */
/* Prints encoded options in protobuf's text format. Libraries encode one value in several ways, so
 * the text is normalized: fields are sorted by number and a map's entries by their text, the
 * occurrences of a singular field are merged, and a zero with implicit presence is left out. */
#include "schema/protobuf/options_private.h"

#include "model/names.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* The steps for each byte of a printed name, which keep such text below about 12 MB. */
#define NAME_STEPS 8

struct occurrence {
    struct eski_proto_item item;
    size_t position;
};

struct printer {
    struct eski_proto_set *set;
    unsigned depth;
};

void eski_proto_quote_text(struct esk_buffer *out, struct esk_slice text) {
    const bool is_utf8 = text.size > 0 && esk_utf8_valid(text);
    esk_buffer_u8(out, '"');
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        if (is_utf8 && c == 0xc2 && text.data[i + 1] < 0xa0) { /* A C1 control character. */
            esk_buffer_format(out, "\\%03o\\%03o", c, text.data[i + 1]);
            i++;
        } else if (c < ' ' || c == '"' || c == '\\' || c == 0x7f || (c > 0x7f && !is_utf8)) {
            esk_buffer_format(out, "\\%03o", c);
        } else {
            esk_buffer_u8(out, c);
        }
    }
    esk_buffer_u8(out, '"');
}

void eski_proto_print_field_name(struct esk_buffer *out, const struct eski_proto_field *field,
                                 const char brackets[2]) {
    if (field->extendee.name.size == 0) {
        eski_append(out, field->name);
        return;
    }
    esk_buffer_u8(out, (uint8_t)brackets[0]);
    if (field->scope->full_name.size > 0) {
        eski_append(out, field->scope->full_name);
        esk_buffer_u8(out, '.');
    }
    eski_append(out, field->name);
    esk_buffer_u8(out, (uint8_t)brackets[1]);
}

/* --- Numbers --- */

/* Prints the fewest digits from six on that give the same number again. */
static void print_real(struct esk_buffer *out, bool is_float, uint64_t bits) {
    const uint32_t half = (uint32_t)bits;
    float single;
    double real;
    char text[32];
    memcpy(&single, &half, sizeof single);
    memcpy(&real, &bits, sizeof real);
    real = is_float ? (double)single : real;
    for (int digits = 6; digits <= 17; digits++) {
        (void)snprintf(text, sizeof text, "%.*g", digits, real);
        if ((is_float ? (double)strtof(text, nullptr) : strtod(text, nullptr)) == real) {
            break;
        }
    }
    esk_buffer_append_text(out, strcmp(text, "-nan") == 0 ? "nan" : text);
}

static void print_number(struct eski_proto_set *set, const struct eski_proto_type *type,
                         uint64_t bits, struct esk_buffer *out) {
    const struct eski_proto_value *value = type->enumeration ? type->enumeration->values : nullptr;
    while (value != nullptr && value->number != (int32_t)bits) {
        value = eski_proto_spend(set, 1) ? value->next : nullptr;
    }
    if (value != nullptr && eski_proto_spend(set, NAME_STEPS * value->name.size)) {
        eski_append(out, value->name);
        return;
    }
    switch (type->kind) {
    case ESKI_PROTO_BOOL:
        esk_buffer_append_text(out, bits != 0 ? "true" : "false");
        break;
    case ESKI_PROTO_FLOAT:
    case ESKI_PROTO_DOUBLE:
        print_real(out, type->kind == ESKI_PROTO_FLOAT, bits);
        break;
    case ESKI_PROTO_SINT32:
    case ESKI_PROTO_SINT64:
        bits = type->kind == ESKI_PROTO_SINT32 ? (uint32_t)bits : bits;
        esk_buffer_format(out, "%" PRId64, (int64_t)(bits >> 1) ^ -(int64_t)(bits & 1));
        break;
    case ESKI_PROTO_INT32:
    case ESKI_PROTO_SFIXED32:
    case ESKI_PROTO_ENUM:
        esk_buffer_format(out, "%" PRId32, (int32_t)bits);
        break;
    case ESKI_PROTO_INT64:
    case ESKI_PROTO_SFIXED64:
        esk_buffer_format(out, "%" PRId64, (int64_t)bits);
        break;
    default:
        esk_buffer_format(out, "%" PRIu64, type->kind == ESKI_PROTO_UINT32 ? (uint32_t)bits : bits);
    }
}

static bool print_packed(struct eski_proto_set *set, const struct eski_proto_type *type,
                         struct esk_slice bytes, struct eski_lines *values) {
    const unsigned wire = eski_proto_wire_of(type->kind);
    struct esk_reader reader = esk_reader(bytes);
    while (!reader.failed && esk_reader_left(&reader) > 0) {
        const uint64_t bits =
            wire == ESKI_WIRE_VARINT
                ? esk_read_uvarint(&reader)
                : eski_proto_load_fixed(esk_read_bytes(&reader, wire == ESKI_WIRE_FIXED32 ? 4 : 8));
        print_number(set, type, bits, &values->text);
        eski_lines_end(values);
    }
    return !reader.failed;
}

/* --- Messages --- */

static bool visit_fields(const struct printer *printer, const struct eski_proto_message *message,
                         struct esk_slice bytes, eski_proto_field_visitor *visit, void *context);

static bool print_entry(void *out, const struct eski_proto_field *field,
                        const struct esk_slice *values, size_t count) {
    const bool is_list = field->label == ESKI_PROTO_REPEATED;
    esk_buffer_u8(out, ' ');
    eski_proto_print_field_name(out, field, "[]");
    esk_buffer_append_text(out, is_list ? ": [" : ": ");
    for (size_t i = 0; i < count; i++) {
        esk_buffer_append_text(out, i > 0 ? ", " : "");
        eski_append(out, values[i]);
    }
    esk_buffer_append_text(out, is_list ? "]" : "");
    return true;
}

/* Prints one message from its `count` occurrences. A map's entry begins with the zeros of its key
 * and value, because libraries differ in whether they encode those. */
static bool print_message(const struct printer *printer, const struct eski_proto_field *field,
                          const struct eski_proto_message *message, const struct occurrence *all,
                          size_t count, struct esk_buffer *out) {
    const struct printer inner = {printer->set, printer->depth + 1};
    struct esk_buffer bytes = {0};
    struct eski_proto_map_entry unused;
    bool fits = inner.depth < ESKI_OPTION_DEPTH_MAX;
    for (const struct eski_proto_field *part = message->fields;
         field->type.kind == ESKI_PROTO_MAP && part != nullptr; part = part->next) {
        const unsigned wire =
            eski_proto_wire_of(eski_proto_value_type(inner.set, part, &unused).kind);
        const bool is_fixed = wire == ESKI_WIRE_FIXED32 || wire == ESKI_WIRE_FIXED64;
        fits &= wire != ESKI_WIRE_GROUP;
        if (is_fixed || wire == ESKI_WIRE_VARINT) {
            eski_proto_put_number(&bytes, part->number, wire, 0);
        } else {
            eski_proto_put_bytes(&bytes, part->number, esk_slice(nullptr, 0));
        }
    }
    for (size_t i = 0; i < count; i++) {
        fits &= all[i].item.wire == ESKI_WIRE_SIZED;
        if (all[i].item.bytes.size > 0) {
            eski_append(&bytes, all[i].item.bytes);
        }
    }
    esk_buffer_u8(out, '{');
    fits = fits && visit_fields(&inner, message, esk_buffer_slice(&bytes), print_entry, out);
    esk_buffer_append_text(out, " }");
    esk_buffer_fini(&bytes);
    return fits;
}

static bool print_scalars(struct eski_proto_set *set, const struct eski_proto_field *field,
                          const struct eski_proto_type *type, const struct eski_proto_item *item,
                          struct eski_lines *values) {
    const unsigned wire = eski_proto_wire_of(type->kind);
    if (item->wire != wire) {
        return wire != ESKI_WIRE_GROUP && item->wire == ESKI_WIRE_SIZED &&
               field->label == ESKI_PROTO_REPEATED && print_packed(set, type, item->bytes, values);
    }
    const uint64_t bits = wire == ESKI_WIRE_VARINT  ? item->value
                          : wire == ESKI_WIRE_SIZED ? item->bytes.size
                                                    : eski_proto_load_fixed(item->bytes);
    if (field->is_implicit && bits == 0) {
        return true;
    }
    if (wire == ESKI_WIRE_SIZED) {
        (type->kind == ESKI_PROTO_STRING ? eski_proto_quote_text : eski_proto_quote)(&values->text,
                                                                                     item->bytes);
    } else {
        print_number(set, type, bits, &values->text);
    }
    eski_lines_end(values);
    return true;
}

/* Prints a line for each value that the `count` occurrences of a field give. */
static bool print_values(const struct printer *printer, const struct eski_proto_field *field,
                         const struct occurrence *all, size_t count, struct eski_lines *values) {
    struct eski_proto_map_entry entry;
    const struct eski_proto_type type = eski_proto_value_type(printer->set, field, &entry);
    const size_t merged = field->label == ESKI_PROTO_REPEATED ? 1 : count;
    bool fits = true;
    for (size_t i = 0; fits && i < count; i += merged) {
        if (type.kind == ESKI_PROTO_MESSAGE) {
            fits = print_message(printer, field, type.message, all + i, merged, &values->text);
            eski_lines_end(values);
        } else {
            fits = print_scalars(printer->set, field, &type, &all[i + merged - 1].item, values);
        }
    }
    return fits;
}

static int compare_slices(const void *a, const void *b) {
    return esk_slice_compare(*(const struct esk_slice *)a, *(const struct esk_slice *)b);
}

static bool visit_field(const struct printer *printer, const struct eski_proto_field *field,
                        const struct occurrence *all, size_t count, eski_proto_field_visitor *visit,
                        void *context) {
    struct eski_lines lines = eski_lines_begin();
    const size_t scope_size = field->scope != nullptr ? field->scope->full_name.size : 0;
    bool fits = print_values(printer, field, all, count, &lines) &&
                eski_proto_spend(printer->set, NAME_STEPS * (scope_size + field->name.size));
    if (fits && lines.count > 0) {
        struct esk_slice *values = esk_alloc(lines.count * sizeof *values);
        for (size_t i = 0, start = 0; i < lines.count; start = lines.ends[i++]) {
            values[i] = esk_slice(lines.text.data + start, lines.ends[i] - start);
        }
        if (field->type.kind == ESKI_PROTO_MAP) {
            qsort(values, lines.count, sizeof *values, compare_slices);
        }
        fits = visit(context, field, values, lines.count);
        free(values);
    }
    free(lines.ends);
    esk_buffer_fini(&lines.text);
    return fits;
}

static int compare_occurrences(const void *a, const void *b) {
    const struct occurrence *one = a, *other = b;
    if (one->item.number != other->item.number) {
        return one->item.number < other->item.number ? -1 : 1;
    }
    return (one->position > other->position) - (one->position < other->position);
}

static bool visit_fields(const struct printer *printer, const struct eski_proto_message *message,
                         struct esk_slice bytes, eski_proto_field_visitor *visit, void *context) {
    struct esk_buffer list = {0};
    struct esk_reader reader = esk_reader(bytes);
    size_t count = 0;
    for (struct occurrence next = {0}; bytes.size > 0 && eski_proto_next_item(&reader, &next.item);
         next.position = ++count) {
        esk_buffer_append(&list, &next, sizeof next);
    }
    struct occurrence *all = (void *)list.data;
    if (count > 1) {
        qsort(all, count, sizeof *all, compare_occurrences);
    }
    bool fits = !reader.failed;
    for (size_t first = 0, end = 0; fits && first < count; first = end) {
        while (end < count && all[end].item.number == all[first].item.number) {
            end++;
        }
        const struct eski_proto_field *field =
            eski_proto_field_by_number(printer->set, message, all[first].item.number);
        fits = field != nullptr &&
               visit_field(printer, field, all + first, end - first, visit, context);
    }
    esk_buffer_fini(&list);
    return fits;
}

bool eski_proto_visit_fields(struct eski_proto_set *set, const struct eski_proto_message *message,
                             struct esk_slice bytes, eski_proto_field_visitor *visit,
                             void *context) {
    return visit_fields(&(struct printer){.set = set}, message, bytes, visit, context);
}
