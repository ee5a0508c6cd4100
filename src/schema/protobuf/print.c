/* SPDX-License-Identifier: Apache-2.0 */
/* Prints a descriptor as readable .proto text. The text is the same schema, except that a custom
 * option whose definition was not supplied stays encoded, in a comment. */
#include "schema/protobuf/options_private.h"

#include "base/min_max.h"
#include "model/names.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdlib.h>

#define TEXT(slice) (int)(slice).size, (slice).size > 0 ? (const char *)(slice).data : ""

struct printer {
    struct eski_proto_set *set;
    struct esk_buffer *out;
    unsigned depth;
    bool declares_entries; /* Maps are written as repeated fields with their entry messages. */
};

static void begin_line(const struct printer *printer) {
    esk_buffer_format(printer->out, "%*s", 2 * (int)printer->depth, "");
}

/* Separates top-level definitions. */
static void begin_paragraph(const struct printer *printer) {
    esk_buffer_append_text(printer->out, printer->depth == 0 ? "\n" : "");
}

static void open_block(struct printer *printer, struct esk_slice visibility, const char *word,
                       struct esk_slice name) {
    begin_paragraph(printer);
    begin_line(printer);
    esk_buffer_format(printer->out, "%.*s%s%s %.*s {\n", TEXT(visibility),
                      visibility.size > 0 ? " " : "", word, TEXT(name));
    printer->depth++;
}

static void close_block(struct printer *printer) {
    printer->depth--;
    begin_line(printer);
    esk_buffer_append_text(printer->out, "}\n");
}

/* --- Printing type names --- */

static bool has_symbol(const struct printer *printer, struct esk_slice scope,
                       struct esk_slice name) {
    ESK_CLEANUP_FREE char *full_name =
        esk_text_format("%.*s%s%.*s", TEXT(scope), scope.size > 0 ? "." : "", TEXT(name));
    return esk_map_get(&printer->set->symbols, esk_slice_text(full_name)) != nullptr;
}

/* Returns whether `name`, written in `scope`, resolves in the enclosing scope whose name has
 * outer_size bytes. It does not if a keyword or an inner symbol shadows its first component. */
static bool leads_to(const struct printer *printer, struct esk_slice scope, size_t outer_size,
                     struct esk_slice name) {
    const uint8_t *dot = memchr(name.data, '.', name.size);
    const struct esk_slice first =
        esk_slice(name.data, dot ? (size_t)(dot - name.data) : name.size);
    static const char *const words[] = {"map",      "group",   "stream",     "optional", "required",
                                        "repeated", "message", "enum",       "oneof",    "option",
                                        "reserved", "extend",  "extensions", "export",   "local"};
    enum eski_proto_kind kind;
    bool is_hidden = eski_proto_scalar(first, &kind);
    for (size_t i = 0; i < countof(words); i++) {
        is_hidden |= esk_slice_equal(first, esk_slice_text(words[i]));
    }
    for (size_t size = scope.size; !is_hidden && size > outer_size; size--) {
        is_hidden = (size == scope.size || scope.data[size] == '.') &&
                    has_symbol(printer, esk_slice(scope.data, size), first);
    }
    return !is_hidden;
}

/* Prints a type name, omitting the prefix that it shares with the scope if that does not change how
 * it resolves. */
static void print_name(const struct printer *printer, const struct eski_proto_message *message,
                       struct esk_slice name) {
    const struct esk_slice scope = message->full_name;
    size_t common = 0;
    if (name.size == 0) { /* A descriptor may omit a method's types. */
        return;
    }
    for (size_t i = 0; i < name.size && i <= scope.size; i++) {
        common = name.data[i] == '.' && (i == scope.size || scope.data[i] == '.') ? i : common;
        if (i == scope.size || name.data[i] != scope.data[i]) {
            break;
        }
    }
    const struct esk_slice rest =
        esk_slice(name.data + common + (common > 0), name.size - common - (common > 0));
    if (has_symbol(printer, esk_slice("", 0), name) && leads_to(printer, scope, common, rest)) {
        eski_append(printer->out, rest);
    } else {
        esk_buffer_format(printer->out, ".%.*s", TEXT(name));
    }
}

static void print_type(const struct printer *printer, const struct eski_proto_message *scope,
                       const struct eski_proto_type *type) {
    const char *scalar = eski_proto_kind_name(type->kind);
    if (type->name.size > 0) {
        print_name(printer, scope, type->name);
    } else {
        esk_buffer_append_text(printer->out, scalar != nullptr ? scalar : "?");
    }
}

/* --- Printing options --- */

/* `field` is nullptr unless the option belongs to a field. */
static void print_option(struct esk_buffer *out, const struct eski_proto_option *option,
                         const struct eski_proto_field *field) {
    const struct esk_slice value = option->value;
    esk_buffer_format(out, "%.*s = ", TEXT(option->name));
    if (field != nullptr && field->type.kind != ESKI_PROTO_BYTES && value.size >= 2 &&
        value.data[0] == '"' && eski_proto_option_is_pseudo(ESKI_PROTO_OF_FIELD, option)) {
        struct esk_buffer text = {0};
        eski_proto_unescape(&text, esk_slice(value.data + 1, value.size - 2));
        eski_proto_quote_text(out, esk_buffer_slice(&text));
        esk_buffer_fini(&text);
    } else {
        eski_append(out, value);
    }
}

/* Prints options as statements or, for a field, an enum value or a range, in brackets. */
static void print_options(const struct printer *printer, const struct eski_proto_option *options,
                          const struct eski_proto_field *field, bool in_brackets) {
    struct esk_buffer list = eski_proto_options_in_order(options), unknown = {0};
    size_t printed_count = 0;
    for (size_t i = 0; i < list.size / sizeof *options; i++) {
        const struct eski_proto_option *option = (const struct eski_proto_option *)list.data + i;
        if (eski_proto_option_is_generated(option, field)) {
            continue;
        }
        if (option->value.size == 0 || option->value.data[0] == '#') { /* An unknown value. */
            esk_buffer_format(&unknown, " %.*s, encoded ", TEXT(option->name));
            for (size_t at = 0; at < option->encoded.size; at++) {
                esk_buffer_format(&unknown, "%02x", option->encoded.data[at]);
            }
        } else if (in_brackets) {
            esk_buffer_append_text(printer->out, printed_count++ > 0 ? ", " : " [");
            print_option(printer->out, option, field);
        } else {
            begin_line(printer);
            esk_buffer_append_text(printer->out, "option ");
            print_option(printer->out, option, field);
            esk_buffer_append_text(printer->out, ";\n");
        }
    }
    esk_buffer_append_text(printer->out, printed_count > 0 ? "]" : "");
    if (unknown.size > 0) {
        esk_buffer_format(printer->out, "%*s" ESK_SCHEMA_UNSHOWN_OPTIONS "%.*s */%s",
                          in_brackets ? 1 : 2 * (int)printer->depth, "", TEXT(unknown),
                          in_brackets ? "" : "\n");
    }
    esk_buffer_fini(&list);
    esk_buffer_fini(&unknown);
}

/* --- Printing fields and definitions --- */

static void print_members(struct printer *printer, const struct eski_proto_message *scope);

/* Returns whether the field is a proto2 group, whose message is printed as the field's body. */
static bool is_group(const struct eski_proto_message *scope, const struct eski_proto_field *field) {
    return scope->file->edition == ESKI_PROTO_2 && field->type.kind == ESKI_PROTO_GROUP &&
           field->type.message != nullptr && field->type.message->parent == scope;
}

static const char *label_of(const struct eski_proto_field *field, enum eski_proto_edition edition) {
    if (field->type.kind == ESKI_PROTO_MAP || field->oneof != nullptr) {
        return "";
    }
    if (field->label == ESKI_PROTO_REPEATED) {
        return "repeated ";
    }
    if (edition == ESKI_PROTO_2) {
        return field->label == ESKI_PROTO_REQUIRED ? "required " : "optional ";
    }
    return edition == ESKI_PROTO_3 && field->is_optional ? "optional " : "";
}

/* Prints a field. `groups` records the messages printed as group bodies, so that each is printed
 * once. */
static void print_field(struct printer *printer, const struct eski_proto_message *scope,
                        const struct eski_proto_field *field, struct esk_u64_map *groups) {
    struct esk_buffer *out = printer->out;
    bool has_body = is_group(scope, field) &&
                    esk_u64_map_put(groups, (uintptr_t)field->type.message, groups) == nullptr;
    begin_line(printer);
    esk_buffer_append_text(out, label_of(field, scope->file->edition));
    if (field->entry != nullptr && printer->declares_entries) {
        esk_buffer_append_text(out, "repeated ");
        print_name(printer, scope, field->entry->full_name);
    } else if (field->type.kind == ESKI_PROTO_MAP) {
        esk_buffer_append_text(out, "map<");
        print_type(printer, scope, &field->key);
        esk_buffer_append_text(out, ", ");
        print_type(printer, scope, &field->value);
        esk_buffer_u8(out, '>');
    } else if (has_body) {
        esk_buffer_append_text(out, "group");
    } else {
        print_type(printer, scope, &field->type);
    }
    const struct esk_slice name = has_body ? field->type.message->name : field->name;
    esk_buffer_format(out, " %.*s = %" PRIu32, TEXT(name), field->number);
    print_options(printer, field->options, field, true);
    esk_buffer_append_text(out, has_body ? " {\n" : ";\n");
    if (has_body) {
        printer->depth++;
        print_members(printer, field->type.message);
        close_block(printer);
    }
}

/* Prints fields and extensions. A oneof is printed at the position of its first field. */
static void print_fields(struct printer *printer, const struct eski_proto_message *scope,
                         struct esk_u64_map *printed) {
    for (const struct eski_proto_field *field = scope->fields; field != nullptr;
         field = field->next) {
        if (field->oneof == nullptr) {
            print_field(printer, scope, field, printed);
        } else if (esk_u64_map_put(printed, (uintptr_t)field->oneof, printed) == nullptr) {
            open_block(printer, esk_slice("", 0), "oneof", field->oneof->name);
            print_options(printer, field->oneof->options, nullptr, false);
            for (const struct eski_proto_field *member = field; member; member = member->next) {
                if (member->oneof == field->oneof) {
                    print_field(printer, scope, member, printed);
                }
            }
            close_block(printer);
        }
    }
    for (const struct eski_proto_field *field = scope->extensions; field; field = field->next) {
        begin_paragraph(printer);
        begin_line(printer);
        esk_buffer_append_text(printer->out, "extend ");
        print_name(printer, scope, field->extendee.name);
        esk_buffer_append_text(printer->out, " {\n");
        printer->depth++;
        print_field(printer, scope, field, printed);
        close_block(printer);
    }
}

static void print_reserved(const struct printer *printer, const struct eski_proto_reserved *ranges,
                           int64_t number_max) {
    struct esk_buffer list = {0}, *out = printer->out;
    for (; ranges != nullptr; ranges = ranges->next) { /* The list is in reverse order. */
        esk_buffer_append(&list, ranges, sizeof *ranges);
    }
    for (size_t i = list.size / sizeof *ranges; i-- > 0;) {
        const struct eski_proto_reserved *range = (const struct eski_proto_reserved *)list.data + i;
        begin_line(printer);
        esk_buffer_append_text(out, range->is_for_extensions ? "extensions " : "reserved ");
        if (range->name.size > 0 && printer->set->main->edition >= ESKI_PROTO_2023) {
            eski_append(out, range->name);
        } else if (range->name.size > 0) {
            eski_proto_quote(out, range->name);
        } else if (range->first == range->last) {
            esk_buffer_format(out, "%" PRId64, range->first);
        } else if (range->last == number_max) {
            esk_buffer_format(out, "%" PRId64 " to max", range->first);
        } else {
            esk_buffer_format(out, "%" PRId64 " to %" PRId64, range->first, range->last);
        }
        print_options(printer, range->options, nullptr, true);
        esk_buffer_append_text(out, ";\n");
    }
    esk_buffer_fini(&list);
}

static void print_enum(struct printer *printer, const struct eski_proto_enum *type) {
    open_block(printer, type->visibility, "enum", type->name);
    print_options(printer, type->options, nullptr, false);
    for (const struct eski_proto_value *value = type->values; value != nullptr;
         value = value->next) {
        begin_line(printer);
        esk_buffer_format(printer->out, "%.*s = %" PRId64, TEXT(value->name), value->number);
        print_options(printer, value->options, nullptr, true);
        esk_buffer_append_text(printer->out, ";\n");
    }
    print_reserved(printer, type->reserved, INT32_MAX);
    close_block(printer);
}

static void print_members(struct printer *printer, const struct eski_proto_message *scope) {
    struct esk_u64_map printed; /* The oneofs and group messages already printed. */
    esk_u64_map_init(&printed);
    print_options(printer, scope->options, nullptr, false);
    print_fields(printer, scope, &printed);
    print_reserved(printer, scope->reserved, ESKI_PROTO_NUMBER_MAX);
    for (const struct eski_proto_message *inner = scope->messages; inner; inner = inner->next) {
        if ((!inner->is_map_entry || printer->declares_entries) &&
            esk_u64_map_get(&printed, (uintptr_t)inner) == nullptr) {
            open_block(printer, inner->visibility, "message", inner->name);
            if (inner->is_map_entry) {
                begin_line(printer);
                esk_buffer_append_text(printer->out, "option map_entry = true;\n");
            }
            print_members(printer, inner);
            close_block(printer);
        }
    }
    for (const struct eski_proto_enum *type = scope->enums; type != nullptr; type = type->next) {
        print_enum(printer, type);
    }
    esk_u64_map_fini(&printed);
}

static void print_service(struct printer *printer, const struct eski_proto_enum *service) {
    struct esk_buffer *out = printer->out;
    open_block(printer, esk_slice("", 0), "service", service->name);
    print_options(printer, service->options, nullptr, false);
    for (const struct eski_proto_value *method = service->values; method; method = method->next) {
        begin_line(printer);
        esk_buffer_format(out, "rpc %.*s(%s", TEXT(method->name),
                          method->streams_in ? "stream " : "");
        print_name(printer, &printer->set->main->top, method->input);
        esk_buffer_format(out, ") returns (%s", method->streams_out ? "stream " : "");
        print_name(printer, &printer->set->main->top, method->output);
        esk_buffer_append_text(out, method->options != nullptr ? ") {\n" : ");\n");
        if (method->options != nullptr) {
            printer->depth++;
            print_options(printer, method->options, nullptr, false);
            close_block(printer);
        }
    }
    close_block(printer);
}

static void print_file(struct printer *printer, const struct eski_proto_file *file) {
    struct esk_buffer *out = printer->out;
    size_t start = out->size;
    if (file->edition >= ESKI_PROTO_2023) {
        esk_buffer_format(out, "edition = \"%d\";\n", 2023 + (int)file->edition - ESKI_PROTO_2023);
    } else {
        esk_buffer_format(out, "syntax = \"proto%d\";\n", file->edition == ESKI_PROTO_3 ? 3 : 2);
    }
    if (file->package.size > 0) {
        esk_buffer_format(out, "package %.*s;\n", TEXT(file->package));
    }
    for (const struct eski_proto_import *import = file->imports; import; import = import->next) {
        esk_buffer_format(out, "import %.*s%s", TEXT(import->modifier),
                          import->modifier.size > 0 ? " " : "");
        eski_proto_quote(out, import->path);
        esk_buffer_append_text(out, ";\n");
    }
    print_members(printer, &file->top);
    for (const struct eski_proto_enum *service = file->services; service; service = service->next) {
        print_service(printer, service);
    }
    const bool is_utf8 = esk_utf8_valid(esk_slice(out->data + start, out->size - start));
    for (size_t i = start; i < out->size; i++) { /* Names in a descriptor may contain any bytes. */
        const uint8_t c = out->data[i];
        bool is_printable = c == '\n' || (c >= ' ' && c <= '~') || (c > 0x7f && is_utf8);
        out->data[i] = is_printable ? out->data[i] : '?';
    }
}

static enum esk_err print_source(struct esk_schema_source source, bool keeps_indexes,
                                 struct esk_buffer *out, struct esk_error *error) {
    struct eski_proto_set set;
    struct esk_error own;
    struct esk_buffer shifted = {0};
    if (!eski_proto_is_base64(source.text)) {
        eski_append(out, source.text);
        return ESK_OK;
    }
    enum esk_err err = eski_proto_init(&set, &source, true, error != nullptr ? error : &own);
    err = err ? err : eski_proto_normalize_all(&set);
    if (err == ESK_OK) {
        eski_proto_write_shifted(&set.main->top, &shifted);
        struct printer printer = {
            .set = &set, .out = out, .declares_entries = keeps_indexes && shifted.size > 0};
        print_file(&printer, set.main);
    }
    esk_buffer_fini(&shifted);
    eski_proto_fini(&set);
    return err;
}

enum esk_err esk_schema_proto_text(struct esk_schema_source source, struct esk_buffer *out,
                                   struct esk_error *error) {
    return print_source(source, false, out, error);
}

enum esk_err esk_schema_proto_client_text(struct esk_schema_source source, struct esk_buffer *out,
                                          struct esk_error *error) {
    if (print_source(source, true, out, error) != ESK_OK) {
        eski_append(out, source.text); /* Only an earlier release could read this descriptor. */
    }
    return ESK_OK;
}

bool esk_schema_is_descriptor(struct esk_slice text) {
    /* A .proto text has other characters within its first line. */
    return eski_proto_is_base64(esk_slice(text.data, ESK_MIN(text.size, 256)));
}
