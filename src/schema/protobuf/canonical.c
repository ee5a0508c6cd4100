/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the canonical form of a .proto file, which is the same for text and for a descriptor.
 * Messages, enums and services keep their order, because clients identify messages by index. Fields
 * are sorted by number, options by name, and reserved entries by their text. Types are written as
 * full names, and redundant `optional`, `packed` and `json_name` are omitted. */
#include "schema/protobuf/build_private.h"

#include <inttypes.h>
#include <stdlib.h>

static void write_slice(struct esk_buffer *out, const char *before, struct esk_slice text) {
    esk_buffer_append_text(out, before);
    if (text.size > 0) {
        eski_append(out, text);
    }
}

/* --- Writing options in canonical form --- */

/* Returns whether `quoted` is the default JSON name, such as "fieldName" for field_name. */
static bool is_usual_json_name(struct esk_slice name, struct esk_slice quoted) {
    size_t at = 1;
    bool is_upper = false;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (c == '_') {
            is_upper = true;
            continue;
        }
        c = is_upper && c >= 'a' && c <= 'z' ? c & 0xdf : c;
        is_upper = false;
        if (at >= quoted.size || quoted.data[at++] != c) {
            return false;
        }
    }
    return at + 1 == quoted.size;
}

bool eski_proto_option_is_generated(const struct eski_proto_option *option,
                                    const struct eski_proto_field *field) {
    if (field != nullptr && esk_slice_equal(option->name, esk_slice_text("json_name"))) {
        return is_usual_json_name(field->name, option->value);
    }
    return esk_slice_equal(option->name, esk_slice_text("map_entry"));
}

/* Returns whether an option can be omitted without changing the schema. */
static bool is_implied(const struct eski_proto_option *option, const struct eski_proto_field *field,
                       enum eski_proto_edition edition) {
    static const char *const of_the_text[] = {"features.enforce_naming_style",
                                              "features.default_symbol_visibility"};
    if (field != nullptr && esk_slice_equal(option->name, esk_slice_text("packed"))) {
        return esk_slice_equal(option->value,
                               esk_slice_text(edition == ESKI_PROTO_3 ? "true" : "false"));
    }
    return esk_slice_equal(option->name, esk_slice_text(of_the_text[0])) ||
           esk_slice_equal(option->name, esk_slice_text(of_the_text[1])) ||
           eski_proto_option_is_generated(option, field);
}

/* Writes a message's value without the optional separators, which each printer sets differently. */
static void write_braces(struct esk_buffer *out, struct esk_slice value) {
    bool is_quoted = false;
    for (size_t i = 0; i < value.size; i++) {
        const uint8_t c = value.data[i];
        is_quoted ^= c == '"';
        if (is_quoted || strchr(" ,;:", c) == nullptr) {
            esk_buffer_u8(out, c);
        } else if (out->data[out->size - 1] != ' ') {
            esk_buffer_u8(out, ' ');
        }
    }
}

/* Writes an option's value. Floating-point defaults are normalized, so "1e3" equals "1000". */
static void write_value(struct esk_buffer *out, const struct eski_proto_option *option,
                        const struct eski_proto_field *field) {
    char text[400];
    char *end;
    bool is_real = field != nullptr &&
                   (field->type.kind == ESKI_PROTO_FLOAT || field->type.kind == ESKI_PROTO_DOUBLE);
    if (option->value.size > 0 && option->value.data[0] == '{') {
        write_braces(out, option->value);
        return;
    }
    if (!is_real || option->value.size >= sizeof text ||
        !esk_slice_equal(option->name, esk_slice_text("default"))) {
        write_slice(out, "=", option->value);
        return;
    }
    memcpy(text, option->value.data, option->value.size);
    text[option->value.size] = 0;
    esk_buffer_format(out, "=%.17g",
                      field->type.kind == ESKI_PROTO_FLOAT ? (double)strtof(text, &end)
                                                           : strtod(text, &end));
}

/* The values of one name are a list, so they keep their order. */
static int compare_options(const void *a, const void *b) {
    const struct eski_proto_option *one = *(const struct eski_proto_option *const *)a;
    const struct eski_proto_option *other = *(const struct eski_proto_option *const *)b;
    int order = esk_slice_compare(one->name, other->name);
    return order != 0 ? order : (one > other) - (one < other);
}

static void write_options(struct esk_buffer *out, const struct eski_proto_option *options,
                          const struct eski_proto_field *field, enum eski_proto_edition edition) {
    if (options == nullptr) {
        return;
    }
    struct esk_buffer all = eski_proto_options_in_order(options);
    const size_t count = all.size / sizeof *options;
    const struct eski_proto_option **sorted = esk_alloc(count * sizeof(void *));
    for (size_t i = 0; i < count; i++) {
        sorted[i] = (const struct eski_proto_option *)(const void *)all.data + i;
    }
    qsort(sorted, count, sizeof(void *), compare_options);
    for (size_t i = 0; i < count; i++) {
        if (!is_implied(sorted[i], field, edition)) {
            write_slice(out, " [", sorted[i]->name);
            write_value(out, sorted[i], field);
            esk_buffer_u8(out, ']');
        }
    }
    free(sorted);
    esk_buffer_fini(&all);
}

/* --- Writing fields and definitions in canonical form --- */

static void write_type(struct esk_buffer *out, const struct eski_proto_type *type) {
    esk_buffer_append_text(out, type->name.size == 0             ? eski_proto_kind_name(type->kind)
                                : type->kind == ESKI_PROTO_GROUP ? "group "
                                                                 : "");
    write_slice(out, "", type->name);
}

static void write_field(struct esk_buffer *out, const struct eski_proto_field *field,
                        enum eski_proto_edition edition) {
    static const char *const labels[] = {"", "", "required ", "repeated "};
    esk_buffer_format(out, "%010" PRIu32 " ", field->number);
    if (field->extendee.name.size > 0) {
        write_slice(out, "extend ", field->extendee.name);
        esk_buffer_u8(out, ' ');
    }
    bool is_optional = field->is_optional && edition == ESKI_PROTO_3;
    esk_buffer_append_text(out, is_optional ? "optional " : labels[field->label]);
    if (field->type.kind == ESKI_PROTO_MAP) {
        esk_buffer_append_text(out, "map<");
        write_type(out, &field->key);
        esk_buffer_u8(out, ',');
        write_type(out, &field->value);
        esk_buffer_u8(out, '>');
    } else {
        write_type(out, &field->type);
    }
    write_slice(out, " ", field->name);
    if (field->oneof != nullptr) {
        write_slice(out, " in ", field->oneof->name);
    }
    write_options(out, field->options, field, edition);
    esk_buffer_append_text(out, ";\n");
}

static void write_fields(struct esk_buffer *out, const struct eski_proto_field *fields,
                         enum eski_proto_edition edition) {
    struct eski_lines lines = eski_lines_begin();
    for (; fields != nullptr; fields = fields->next) {
        write_field(&lines.text, fields, edition);
        eski_lines_end(&lines);
    }
    eski_lines_write(out, &lines);
}

static void write_reserved(struct esk_buffer *out, const struct eski_proto_reserved *reserved) {
    struct eski_lines lines = eski_lines_begin();
    for (; reserved != nullptr; reserved = reserved->next) {
        esk_buffer_append_text(&lines.text,
                               reserved->is_for_extensions ? "extensions " : "reserved ");
        if (reserved->name.size > 0) {
            write_slice(&lines.text, "", reserved->name);
        } else {
            esk_buffer_format(&lines.text, "%" PRId64 " to %" PRId64, reserved->first,
                              reserved->last);
        }
        esk_buffer_append_text(&lines.text, ";\n");
        eski_lines_end(&lines);
    }
    eski_lines_write(out, &lines);
}

static void write_head(struct esk_buffer *out, const char *word, struct esk_slice visibility,
                       struct esk_slice name) {
    if (visibility.size > 0) {
        write_slice(out, "", visibility);
        esk_buffer_u8(out, ' ');
    }
    write_slice(out, word, name);
    esk_buffer_append_text(out, " {");
}

static void write_enums(struct esk_buffer *out, const struct eski_proto_enum *type, bool is_service,
                        enum eski_proto_edition edition) {
    for (; type != nullptr; type = type->next) {
        write_head(out, is_service ? "service " : "enum ", type->visibility, type->name);
        write_options(out, type->options, nullptr, edition);
        esk_buffer_u8(out, '\n');
        for (const struct eski_proto_value *value = type->values; value != nullptr;
             value = value->next) {
            write_slice(out, "", value->name);
            if (is_service) {
                write_slice(out, value->streams_in ? " stream " : " ", value->input);
                write_slice(out, value->streams_out ? " stream " : " ", value->output);
            } else {
                esk_buffer_format(out, " %" PRId64, value->number);
            }
            write_options(out, value->options, nullptr, edition);
            esk_buffer_append_text(out, ";\n");
        }
        write_reserved(out, type->reserved);
        esk_buffer_append_text(out, "}\n");
    }
}

static void write_members(struct esk_buffer *out, const struct eski_proto_message *scope) {
    enum eski_proto_edition edition = scope->file->edition;
    write_options(out, scope->options, nullptr, edition);
    esk_buffer_u8(out, '\n');
    write_fields(out, scope->fields, edition);
    write_fields(out, scope->extensions, edition);
    write_reserved(out, scope->reserved);
    for (const struct eski_proto_oneof *oneof = scope->oneofs; oneof != nullptr;
         oneof = oneof->next) {
        if (oneof->options != nullptr) {
            write_slice(out, "oneof ", oneof->name);
            write_options(out, oneof->options, nullptr, edition);
            esk_buffer_append_text(out, ";\n");
        }
    }
    write_enums(out, scope->enums, false, edition);
    for (const struct eski_proto_message *message = scope->messages; message != nullptr;
         message = message->next) {
        if (!message->is_map_entry) {
            write_head(out, "message ", message->visibility, message->name);
            write_members(out, message);
            esk_buffer_append_text(out, "}\n");
        }
    }
}

void eski_proto_write(const struct eski_proto_file *file, struct esk_buffer *out) {
    esk_buffer_format(out, "edition %d;\n", (int)file->edition);
    write_slice(out, "package ", file->package);
    struct eski_lines lines = eski_lines_begin();
    for (const struct eski_proto_import *import = file->imports; import != nullptr;
         import = import->next) {
        write_slice(&lines.text, "\nimport ", import->modifier);
        esk_buffer_u8(&lines.text, ' ');
        eski_proto_quote(&lines.text, import->path);
        eski_lines_end(&lines);
    }
    eski_lines_write(out, &lines);
    write_members(out, &file->top);
    write_enums(out, file->services, true, file->edition);
}

enum esk_err eski_protobuf_identify(const struct esk_schema_source *source, bool is_lenient,
                                    struct esk_schema_identity *identity, struct esk_error *error) {
    struct eski_proto_set set;
    struct eski_forms forms = {0};
    struct esk_error own;
    enum esk_err err = eski_proto_init(&set, source, is_lenient, error != nullptr ? error : &own);
    err = err ? err : eski_proto_normalize_all(&set);
    if (err == ESK_OK) {
        for (const struct eski_proto_file *file = set.files; file != nullptr; file = file->next) {
            if (file != set.main && !file->is_builtin) {
                eski_proto_write(file, eski_forms_add(&forms, file->name));
            }
        }
        eski_proto_write(set.main, &identity->canonical);
        eski_forms_append(&forms, &identity->canonical);
        eski_proto_write_shifted(&eski_proto_indexed_file(&set)->top, &identity->details);
        eski_forms_fini(&forms);
        eski_append(&identity->missing, set.missing_type);
    }
    eski_proto_fini(&set);
    return err;
}
