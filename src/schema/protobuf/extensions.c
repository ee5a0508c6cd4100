/* SPDX-License-Identifier: Apache-2.0 */
/* Normalizes custom options (extensions). In .proto text they have names, and in descriptors they
 * have field numbers and encoded bytes. If the extension's definition is known, both forms become
 * field numbers with values, sorted by number. If the definition is unknown or uses an unsupported
 * type, the option is left unchanged, and the text and its descriptor then count as different
 * schemas. */
#include "schema/protobuf/tokens_private.h"

#include <inttypes.h>
#include <stdlib.h>

#define DEPTH_MAX 32

/* The fields of a message inside an option, which are sorted when they are written. */
struct entries {
    struct eski_lines lines;
    unsigned count;
};

/* Writes a key such as "0000000007.00000002=". The zeros make keys sort as text by field number,
 * and the values of a repeated field by their position. */
static void write_sort_key(struct esk_buffer *out, const char *prefix, uint32_t field_number,
                           unsigned position) {
    esk_buffer_format(out, "%s%010u.%08u=", prefix, (unsigned)field_number, position);
}

static void begin_entry(struct entries *entries, uint32_t number) {
    write_sort_key(&entries->lines.text, " ", number, entries->count++);
}

/* --- Custom options in descriptors --- */

static bool write_bytes(struct eski_proto_set *set, struct esk_buffer *out,
                        const struct eski_proto_message *message, struct esk_slice bytes,
                        unsigned depth);

static void write_real(struct esk_buffer *out, double value) {
    esk_buffer_format(out, "%.17g", value);
}

bool eski_proto_write_fixed(struct esk_buffer *out, enum eski_proto_kind kind,
                            const uint8_t *bytes) {
    uint64_t whole = 0;
    bool is_short =
        kind == ESKI_PROTO_FLOAT || kind == ESKI_PROTO_FIXED32 || kind == ESKI_PROTO_SFIXED32;
    for (unsigned i = is_short ? 4 : 8; i > 0; i--) {
        whole = whole << 8 | bytes[i - 1];
    }
    float single;
    double real;
    const uint32_t half = (uint32_t)whole;
    memcpy(&single, &half, sizeof single);
    memcpy(&real, &whole, sizeof real);
    switch (kind) {
    case ESKI_PROTO_FLOAT:
        write_real(out, (double)single);
        return true;
    case ESKI_PROTO_DOUBLE:
        write_real(out, real);
        return true;
    case ESKI_PROTO_SFIXED32:
        esk_buffer_format(out, "%" PRId32, (int32_t)half);
        return true;
    case ESKI_PROTO_SFIXED64:
        esk_buffer_format(out, "%" PRId64, (int64_t)whole);
        return true;
    default:
        esk_buffer_format(out, "%" PRIu64, whole);
        return true;
    }
}

void eski_proto_write_varint(struct esk_buffer *out, enum eski_proto_kind kind, uint64_t value) {
    if (kind == ESKI_PROTO_SINT32 || kind == ESKI_PROTO_SINT64) {
        esk_buffer_format(out, "%" PRId64, (int64_t)(value >> 1) ^ -(int64_t)(value & 1));
    } else if (kind == ESKI_PROTO_UINT32 || kind == ESKI_PROTO_UINT64) {
        esk_buffer_format(out, "%" PRIu64, value);
    } else {
        esk_buffer_format(out, "%" PRId64, (int64_t)value);
    }
}

size_t eski_proto_fixed_size(enum eski_proto_kind kind) {
    if (kind == ESKI_PROTO_DOUBLE || kind == ESKI_PROTO_FIXED64 || kind == ESKI_PROTO_SFIXED64) {
        return 8;
    }
    return kind == ESKI_PROTO_FLOAT || kind == ESKI_PROTO_FIXED32 || kind == ESKI_PROTO_SFIXED32
               ? 4
               : 0;
}

/* Adds an entry for a single value or for each value of a packed field. Returns false if the value
 * cannot be decoded. */
static bool add_item(struct eski_proto_set *set, struct entries *entries,
                     const struct eski_proto_field *field, const struct eski_proto_item *item,
                     unsigned depth) {
    struct esk_buffer *out = &entries->lines.text;
    enum eski_proto_kind kind = field->type.kind;
    struct esk_reader reader = esk_reader(item->bytes);
    size_t size = eski_proto_fixed_size(kind);
    if (kind == ESKI_PROTO_MAP || kind == ESKI_PROTO_NAMED || kind == ESKI_PROTO_GROUP) {
        return false;
    }
    if (kind == ESKI_PROTO_STRING || kind == ESKI_PROTO_BYTES || kind == ESKI_PROTO_MESSAGE) {
        begin_entry(entries, field->number);
        bool is_known = true;
        if (kind == ESKI_PROTO_MESSAGE) {
            is_known = write_bytes(set, out, field->type.message, item->bytes, depth + 1);
        } else {
            eski_proto_quote(out, item->bytes);
        }
        eski_lines_end(&entries->lines);
        return is_known;
    }
    bool is_single = size == 0 && item->bytes.data == NULL;
    while (is_single || esk_reader_left(&reader) > 0) {
        begin_entry(entries, field->number);
        const uint8_t *fixed = size > 0 ? esk_read_span(&reader, size) : NULL;
        if (size == 0) {
            eski_proto_write_varint(out, kind, is_single ? item->value : esk_read_uvarint(&reader));
        } else if (fixed == NULL || !eski_proto_write_fixed(out, kind, fixed)) {
            return false;
        }
        eski_lines_end(&entries->lines);
        if (is_single) {
            break;
        }
    }
    return !reader.failed;
}

const struct eski_proto_field *eski_proto_field_by_number(struct eski_proto_set *set,
                                                          const struct eski_proto_message *message,
                                                          uint64_t number) {
    const struct eski_proto_field *field = message->fields;
    while (field != NULL && field->number != number && set->option_steps < ESKI_PROTO_STEPS_MAX) {
        field = field->next;
        set->option_steps++;
    }
    if (set->option_steps >= ESKI_PROTO_STEPS_MAX) {
        return NULL;
    }
    return field != NULL || number > ESKI_PROTO_NUMBER_MAX
               ? field
               : eski_proto_extension(set, message->full_name, (uint32_t)number);
}

static void end_message(struct esk_buffer *out, struct entries *entries) {
    esk_buffer_u8(out, '{');
    eski_lines_write(out, &entries->lines);
    esk_buffer_u8(out, '}');
}

static bool write_bytes(struct eski_proto_set *set, struct esk_buffer *out,
                        const struct eski_proto_message *message, struct esk_slice bytes,
                        unsigned depth) {
    struct entries entries = {.lines = eski_lines_begin()};
    struct esk_reader reader = esk_reader(bytes);
    struct eski_proto_item item;
    bool is_known = message != NULL && depth < DEPTH_MAX;
    while (is_known && eski_proto_next_item(&reader, &item)) {
        const struct eski_proto_field *field =
            eski_proto_field_by_number(set, message, item.number);
        is_known = field != NULL && add_item(set, &entries, field, &item, depth);
    }
    end_message(out, &entries);
    return is_known && !reader.failed;
}

/* --- Custom options in .proto text --- */

struct reader {
    struct eski_proto_parser parser;
    const struct eski_proto_message *scope;
};

static bool write_braces(struct reader *reader, struct esk_buffer *out,
                         const struct eski_proto_message *message, unsigned depth);

static bool advance(struct reader *reader) {
    return eski_token_advance(&reader->parser) == ESK_OK;
}

static bool take_sign(struct reader *reader, const char *sign) {
    return eski_token_is(&reader->parser, sign) && advance(reader);
}

/* Normalizes a number, a boolean or an enum value's name to a number. */
static bool write_number(struct reader *reader, struct esk_buffer *out,
                         const struct eski_proto_type *type) {
    char text[64];
    char *end;
    bool is_negative = take_sign(reader, "-");
    struct esk_slice token = reader->parser.token;
    if (token.size == 0 || token.size >= sizeof text) {
        return false;
    }
    memcpy(text, token.data, token.size);
    text[token.size] = 0;
    if (type->kind == ESKI_PROTO_FLOAT || type->kind == ESKI_PROTO_DOUBLE) {
        double real =
            type->kind == ESKI_PROTO_FLOAT ? (double)strtof(text, &end) : strtod(text, &end);
        write_real(out, is_negative ? -real : real);
        return advance(reader);
    }
    uint64_t whole = strtoull(text, &end, 0);
    bool is_known = *end == 0;
    if (type->kind == ESKI_PROTO_BOOL && !is_known) {
        whole = token.data[0] == 't' || token.data[0] == 'T';
        is_known = true;
    }
    for (const struct eski_proto_value *value =
             type->enumeration != NULL ? type->enumeration->values : NULL;
         !is_known && value != NULL; value = value->next) {
        reader->parser.file->set->option_steps++;
        is_known = reader->parser.file->set->option_steps < ESKI_PROTO_STEPS_MAX &&
                   esk_slice_equal(value->name, token);
        is_negative = value->number < 0;
        whole = (uint64_t)(is_negative ? -value->number : value->number);
    }
    esk_buffer_format(out, "%s%" PRIu64, is_negative && whole > 0 ? "-" : "", whole);
    return is_known && advance(reader);
}

static bool write_value(struct reader *reader, struct esk_buffer *out,
                        const struct eski_proto_field *field, unsigned depth) {
    struct esk_slice bytes;
    switch (field->type.kind) {
    case ESKI_PROTO_MESSAGE:
        return write_braces(reader, out, field->type.message, depth + 1);
    case ESKI_PROTO_STRING:
    case ESKI_PROTO_BYTES:
        if (eski_token_take_text(&reader->parser, &bytes) != ESK_OK) {
            return false;
        }
        eski_proto_quote(out, bytes);
        return true;
    case ESKI_PROTO_MAP:
    case ESKI_PROTO_NAMED:
    case ESKI_PROTO_GROUP:
        return false;
    default:
        return write_number(reader, out, &field->type);
    }
}

/* Ends an entry, or drops it if the field has implicit presence and is zero, because a descriptor
 * would not encode it. */
static void end_entry(struct entries *entries, const struct eski_proto_field *field, size_t start) {
    struct esk_buffer *text = &entries->lines.text;
    const uint8_t *value = memchr(text->data + start, '=', text->size - start);
    struct esk_slice written = esk_slice(value + 1, (size_t)(text->data + text->size - value) - 1);
    if (field->is_implicit && (esk_slice_equal(written, esk_slice_text("0")) ||
                               esk_slice_equal(written, esk_slice_text("\"\"")))) {
        text->size = start;
    } else {
        eski_lines_end(&entries->lines);
    }
}

/* Parses one entry: `name: value`, `name { }`, `name: [a, b]` or `[a.b]: value`. */
static bool take_entry(struct reader *reader, struct entries *entries,
                       const struct eski_proto_message *message, unsigned depth) {
    struct eski_proto_parser *parser = &reader->parser;
    const struct eski_proto_field *field = message->fields;
    struct esk_slice name;
    bool is_extension = take_sign(reader, "[");
    if (eski_token_take_word(parser, "a name", &name) != ESK_OK) {
        return false;
    }
    if (is_extension) {
        field = eski_proto_extension_called(parser->file->set, reader->scope, name);
        if (!take_sign(reader, "]")) {
            return false; /* The "[host/type]" syntax of an Any is not supported. */
        }
    }
    while (!is_extension && field != NULL && !esk_slice_equal(field->name, name)) {
        field = ++parser->file->set->option_steps < ESKI_PROTO_STEPS_MAX ? field->next : NULL;
    }
    if (field == NULL) {
        return false;
    }
    (void)take_sign(reader, ":");
    bool is_list = take_sign(reader, "[");
    bool is_known = true;
    while (is_known && !(is_list && eski_token_is(parser, "]"))) {
        size_t start = entries->lines.text.size;
        begin_entry(entries, field->number);
        is_known = write_value(reader, &entries->lines.text, field, depth);
        end_entry(entries, field, start);
        if (!is_list) {
            return is_known;
        }
        (void)take_sign(reader, ",");
    }
    return is_known && take_sign(reader, "]");
}

static bool write_braces(struct reader *reader, struct esk_buffer *out,
                         const struct eski_proto_message *message, unsigned depth) {
    struct entries entries = {.lines = eski_lines_begin()};
    bool is_known =
        message != NULL && depth < DEPTH_MAX && (take_sign(reader, "{") || take_sign(reader, "<"));
    while (is_known && !eski_token_is(&reader->parser, "}") &&
           !eski_token_is(&reader->parser, ">")) {
        is_known =
            take_entry(reader, &entries, message, depth) && reader->parser.kind != ESKI_TOKEN_END;
        if (eski_token_is(&reader->parser, ",") || eski_token_is(&reader->parser, ";")) {
            is_known = is_known && advance(reader);
        }
    }
    end_message(out, &entries);
    return is_known && advance(reader);
}

/* Resolves an option name such as "(a.b).c" and returns the final field, or NULL. Writes each
 * intermediate field to `out` and counts the braces to close in *open. */
static const struct eski_proto_field *follow_name(const struct reader *reader,
                                                  struct esk_slice name, struct esk_buffer *out,
                                                  unsigned *open) {
    const struct eski_proto_set *set = reader->parser.file->set;
    const struct eski_proto_field *field = NULL;
    for (size_t at = 0; at < name.size;) {
        bool is_extension = name.data[at] == '(';
        size_t end = at + is_extension;
        while (end < name.size && name.data[end] != (is_extension ? ')' : '.')) {
            end++;
        }
        struct esk_slice step = esk_slice(name.data + at + is_extension, end - at - is_extension);
        const struct eski_proto_message *message = field != NULL ? field->type.message : NULL;
        if (is_extension) {
            field = eski_proto_extension_called(set, reader->scope, step);
        } else {
            field = message != NULL ? message->fields : NULL;
            while (field != NULL && !esk_slice_equal(field->name, step)) {
                field = field->next;
            }
        }
        if (field == NULL) {
            return NULL;
        }
        at = end + is_extension;
        if (at < name.size) { /* A dot and another component follow. */
            at++;
            write_sort_key(out, *open > 0 ? "{ " : "", field->number, 0);
            (*open)++;
        }
    }
    return field;
}

/* --- Normalizing one custom option --- */

static bool normalize_text(struct eski_proto_file *file, const struct eski_proto_message *scope,
                           const struct eski_proto_option *option, struct esk_buffer *out) {
    struct eski_proto_set *set = file->set;
    struct esk_error *error = set->error;
    struct esk_error ignored;
    struct reader reader = {.scope = scope,
                            .parser = {.file = file,
                                       .at = option->value.data,
                                       .end = option->value.data + option->value.size}};
    unsigned open = 0;
    set->error = &ignored;
    const struct eski_proto_field *field = follow_name(&reader, option->name, out, &open);
    bool is_known = field != NULL && advance(&reader);
    if (is_known) {
        write_sort_key(out, open > 0 ? "{ " : "", field->number, 0);
        is_known = write_value(&reader, out, field, 0) && reader.parser.kind == ESKI_TOKEN_END;
    }
    for (; open > 0; open--) {
        esk_buffer_u8(out, '}');
    }
    set->error = error;
    return is_known;
}

static bool normalize_item(struct eski_proto_set *set, const char *extended,
                           const struct eski_proto_option *option, struct esk_buffer *out) {
    struct entries entries = {.lines = eski_lines_begin()};
    const struct eski_proto_field *field =
        option->item->number <= ESKI_PROTO_NUMBER_MAX
            ? eski_proto_extension(set, esk_slice_text(extended), (uint32_t)option->item->number)
            : NULL;
    bool is_known = field != NULL && add_item(set, &entries, field, option->item, 0);
    size_t start = out->size;
    eski_lines_write(out, &entries.lines);
    if (is_known && out->size > start) { /* Remove the leading space. */
        memmove(out->data + start, out->data + start + 1, out->size - start - 1);
        out->size--;
    }
    return is_known;
}

static enum esk_err normalize(struct eski_proto_file *file, const struct eski_proto_message *scope,
                              const char *extended, struct eski_proto_option *options) {
    enum esk_err err = ESK_OK;
    for (; err == ESK_OK && options != NULL; options = options->next) {
        bool is_text = options->name.size > 0 && options->name.data[0] == '(';
        if (!is_text && options->item == NULL) {
            continue;
        }
        struct esk_buffer out;
        esk_buffer_init(&out);
        if (is_text ? normalize_text(file, scope, options, &out)
                    : normalize_item(file->set, extended, options, &out)) {
            struct esk_slice kept = eski_proto_copy(file->set, esk_buffer_slice(&out));
            options->name = esk_slice_text("");
            options->value = kept;
            err = kept.data != NULL ? ESK_OK : ESK_ERR_TOO_LARGE;
        }
        esk_buffer_fini(&out);
    }
    return err;
}

/* --- Normalizing the custom options of all definitions --- */

static enum esk_err normalize_enums(struct eski_proto_message *scope, struct eski_proto_enum *type,
                                    bool is_service) {
    struct eski_proto_file *file = scope->file;
    enum esk_err err = ESK_OK;
    for (; err == ESK_OK && type != NULL; type = type->next) {
        err =
            normalize(file, scope,
                      is_service ? "google.protobuf.ServiceOptions" : "google.protobuf.EnumOptions",
                      type->options);
        for (struct eski_proto_value *value = type->values; err == ESK_OK && value != NULL;
             value = value->next) {
            err = normalize(file, scope,
                            is_service ? "google.protobuf.MethodOptions"
                                       : "google.protobuf.EnumValueOptions",
                            value->options);
        }
    }
    return err;
}

static enum esk_err normalize_members(struct eski_proto_message *scope) {
    struct eski_proto_file *file = scope->file;
    struct eski_proto_field *lists[2] = {scope->fields, scope->extensions};
    enum esk_err err = normalize(file, scope,
                                 scope->parent == NULL ? "google.protobuf.FileOptions"
                                                       : "google.protobuf.MessageOptions",
                                 scope->options);
    for (size_t i = 0; i < 2; i++) {
        for (struct eski_proto_field *field = lists[i]; err == ESK_OK && field != NULL;
             field = field->next) {
            err = normalize(file, scope, "google.protobuf.FieldOptions", field->options);
        }
    }
    for (struct eski_proto_oneof *oneof = scope->oneofs; err == ESK_OK && oneof != NULL;
         oneof = oneof->next) {
        err = normalize(file, scope, "google.protobuf.OneofOptions", oneof->options);
    }
    err = err ? err : normalize_enums(scope, scope->enums, false);
    for (struct eski_proto_message *message = scope->messages; err == ESK_OK && message != NULL;
         message = message->next) {
        err = normalize_members(message);
    }
    return err;
}

enum esk_err eski_proto_normalize_all(struct eski_proto_set *set) {
    enum esk_err err = ESK_OK;
    for (struct eski_proto_file *file = set->files; err == ESK_OK && file != NULL;
         file = file->next) {
        err = normalize_members(&file->top);
        err = err ? err : normalize_enums(&file->top, file->services, true);
    }
    return err;
}
