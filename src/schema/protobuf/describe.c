/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes a .proto file as a FileDescriptorProto, for clients that cannot parse .proto text. Types
 * are written as full names. */
#include "schema/protobuf/options_private.h"
#include "wire/json/base64.h"

#define SYNTAX_EDITIONS 14 /* FileDescriptorProto.edition */

/* --- Writing protobuf's wire encoding --- */

static void put_number(struct esk_buffer *out, unsigned number, uint64_t value) {
    eski_proto_put_number(out, number, ESKI_WIRE_VARINT, value);
}

/* Appends `part` as a length-delimited field and frees `part`. */
static void put_part(struct esk_buffer *out, unsigned number, struct esk_buffer *part) {
    eski_proto_put_bytes(out, number, esk_buffer_slice(part));
    esk_buffer_fini(part);
}

static struct esk_buffer begin_part(void) {
    struct esk_buffer part;
    esk_buffer_init(&part);
    return part;
}

static void put_full_name(struct esk_buffer *out, unsigned number, struct esk_slice name) {
    struct esk_buffer full = begin_part();
    esk_buffer_u8(&full, '.');
    esk_buffer_append(&full, name.data, name.size);
    put_part(out, number, &full);
}

/* --- Encoding options --- */

/* Appends the options of a definition in `scope` as the field `number`. */
static void put_options(struct esk_buffer *out, unsigned number,
                        const struct eski_proto_message *scope, enum eski_proto_options of,
                        const struct eski_proto_option *list) {
    struct esk_buffer all = eski_proto_options_in_order(list), part = begin_part();
    const struct eski_proto_option *options = (const void *)all.data;
    for (size_t i = 0; i < all.size / sizeof *options; i++) {
        if (!eski_proto_option_is_pseudo(of, &options[i]) &&
            !eski_proto_encode_option(scope, of, &options[i], &part)) {
            eski_proto_encode_uninterpreted(&options[i], &part);
        }
    }
    if (part.size > 0) {
        eski_proto_put_bytes(out, number, esk_buffer_slice(&part));
    }
    esk_buffer_fini(&part);
    esk_buffer_fini(&all);
}

static void put_visibility(struct esk_buffer *out, unsigned number, struct esk_slice visibility) {
    if (visibility.size > 0) {
        put_number(out, number, esk_slice_equal(visibility, esk_slice_text("local")) ? 1 : 2);
    }
}

static void put_reserved(struct esk_buffer *out, const struct eski_proto_message *scope,
                         const struct eski_proto_reserved *reserved, bool is_enum) {
    for (; reserved != nullptr; reserved = reserved->next) {
        if (reserved->name.size > 0) {
            eski_proto_put_bytes(out, is_enum ? 5 : 10, reserved->name);
            continue;
        }
        struct esk_buffer range = begin_part();
        put_number(&range, 1, (uint64_t)reserved->first);
        put_number(&range, 2, (uint64_t)(reserved->last + (is_enum ? 0 : 1)));
        put_options(&range, 3, scope, ESKI_PROTO_OF_RANGE, reserved->options);
        put_part(out, is_enum ? 4 : reserved->is_for_extensions ? 5 : 9, &range);
    }
}

/* --- Encoding fields --- */

/* Appends "some_name" as "someName" or, with is_type, as "SomeName". */
static void put_camel(struct esk_buffer *out, struct esk_slice name, bool is_type) {
    bool is_upper = is_type;
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        if (c == '_') {
            is_upper = true;
            continue;
        }
        esk_buffer_u8(out, (uint8_t)(is_upper && c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c));
        is_upper = false;
    }
}

static void put_type(struct esk_buffer *out, const struct eski_proto_type *type,
                     enum eski_proto_edition edition) {
    enum eski_proto_kind kind = type->kind;
    if (kind == ESKI_PROTO_GROUP && edition >= ESKI_PROTO_2023) {
        kind = ESKI_PROTO_MESSAGE; /* In editions, a feature selects the delimited encoding. */
    }
    if (kind != ESKI_PROTO_NAMED) {
        put_number(out, 5, kind);
    }
    if (type->name.size > 0) {
        put_full_name(out, 6, type->name);
    }
}

/* Appends an option's value without its quotes, and unescapes it unless is_escaped is set. */
static void put_text_option(struct esk_buffer *out, unsigned number, struct esk_slice value,
                            bool is_escaped) {
    if (value.size < 2 || (value.data[0] != '"' && value.data[0] != '\'')) {
        eski_proto_put_bytes(out, number, value);
        return;
    }
    struct esk_buffer text = begin_part();
    value = esk_slice(value.data + 1, value.size - 2);
    if (is_escaped) {
        esk_buffer_append(&text, value.data, value.size);
    } else {
        eski_proto_unescape(&text, value);
    }
    put_part(out, number, &text);
}

static void put_names(struct esk_buffer *out, const struct eski_proto_field *field) {
    struct esk_slice json_name = eski_proto_option(field->options, "json_name");
    struct esk_slice value = eski_proto_option(field->options, "default");
    eski_proto_put_bytes(out, 1, field->name);
    if (value.size > 0) {
        put_text_option(out, 7, value, field->type.kind == ESKI_PROTO_BYTES);
    }
    if (json_name.size > 0) {
        put_text_option(out, 10, json_name, false);
        return;
    }
    struct esk_buffer camel = begin_part();
    put_camel(&camel, field->name, false);
    put_part(out, 10, &camel);
}

/* Replaces `name` with the name of a map field's entry message, such as "FieldEntry". */
static struct esk_slice entry_name(const struct eski_proto_field *field, struct esk_buffer *name) {
    name->size = 0;
    put_camel(name, field->name, true);
    esk_buffer_append_text(name, "Entry");
    return esk_buffer_slice(name);
}

/* Appends the synthetic entry message of a map field. */
static void put_map_entry(struct esk_buffer *out, const struct eski_proto_message *scope,
                          const struct eski_proto_field *field, struct esk_slice name) {
    static const char *const names[] = {"key", "value"};
    const struct eski_proto_type *const types[] = {&field->key, &field->value};
    struct esk_buffer entry = begin_part();
    eski_proto_put_bytes(&entry, 1, name);
    for (unsigned i = 0; i < 2; i++) {
        struct esk_buffer part = begin_part();
        eski_proto_put_bytes(&part, 1, esk_slice_text(names[i]));
        put_number(&part, 3, i + 1);
        put_number(&part, 4, ESKI_PROTO_SINGULAR);
        put_type(&part, types[i], scope->file->edition);
        eski_proto_put_bytes(&part, 10, esk_slice_text(names[i]));
        put_part(&entry, 2, &part);
    }
    struct esk_buffer options = begin_part();
    put_number(&options, 7, true); /* map_entry */
    put_part(&entry, 7, &options);
    put_part(out, 3, &entry);
}

static unsigned index_of(const struct eski_proto_message *scope,
                         const struct eski_proto_oneof *oneof) {
    unsigned index = 0;
    for (const struct eski_proto_oneof *at = scope->oneofs; at != nullptr && at != oneof;
         at = at->next) {
        index += !at->is_synthetic;
    }
    return index;
}

/* Appends a field. *optionals counts the synthetic oneofs of proto3's `optional` fields, which come
 * after the declared oneofs. */
static void put_field(struct esk_buffer *out, unsigned number,
                      const struct eski_proto_message *scope, const struct eski_proto_field *field,
                      unsigned *optionals) {
    enum eski_proto_edition edition = scope->file->edition;
    struct esk_buffer part = begin_part();
    bool is_map = field->type.kind == ESKI_PROTO_MAP;
    bool is_required = field->label == ESKI_PROTO_REQUIRED && edition < ESKI_PROTO_2023;
    put_names(&part, field);
    put_number(&part, 3, field->number);
    put_number(&part, 4,
               is_map || field->label == ESKI_PROTO_REPEATED ? ESKI_PROTO_REPEATED
               : is_required                                 ? ESKI_PROTO_REQUIRED
                                                             : ESKI_PROTO_SINGULAR);
    if (field->extendee.name.size > 0) {
        put_full_name(&part, 2, field->extendee.name);
    }
    if (is_map) {
        struct esk_buffer name = begin_part();
        struct esk_buffer full = begin_part();
        (void)entry_name(field, &name);
        esk_buffer_append(&full, scope->full_name.data, scope->full_name.size);
        esk_buffer_u8(&full, '.');
        esk_buffer_append(&full, name.data, name.size);
        put_number(&part, 5, ESKI_PROTO_MESSAGE);
        put_full_name(&part, 6, esk_buffer_slice(&full));
        esk_buffer_fini(&full);
        esk_buffer_fini(&name);
    } else {
        put_type(&part, &field->type, edition);
    }
    if (field->oneof != nullptr) {
        put_number(&part, 9, index_of(scope, field->oneof));
    } else if (field->is_optional && edition == ESKI_PROTO_3) {
        if (field->extendee.name.size == 0) {
            put_number(&part, 9, index_of(scope, nullptr) + (*optionals)++);
        }
        put_number(&part, 17, true);
    }
    put_options(&part, 8, scope, ESKI_PROTO_OF_FIELD, field->options);
    put_part(out, number, &part);
}

/* --- Encoding enums, messages and the file --- */

static void put_enums(struct esk_buffer *out, unsigned number,
                      const struct eski_proto_message *scope) {
    for (const struct eski_proto_enum *type = scope->enums; type != nullptr; type = type->next) {
        struct esk_buffer part = begin_part();
        eski_proto_put_bytes(&part, 1, type->name);
        for (const struct eski_proto_value *at = type->values; at != nullptr; at = at->next) {
            struct esk_buffer value = begin_part();
            eski_proto_put_bytes(&value, 1, at->name);
            put_number(&value, 2, (uint64_t)at->number);
            put_options(&value, 3, scope, ESKI_PROTO_OF_VALUE, at->options);
            put_part(&part, 2, &value);
        }
        put_options(&part, 3, scope, ESKI_PROTO_OF_ENUM, type->options);
        put_reserved(&part, scope, type->reserved, true);
        put_visibility(&part, 6, type->visibility);
        put_part(out, number, &part);
    }
}

static void put_services(struct esk_buffer *out, const struct eski_proto_file *file) {
    for (const struct eski_proto_enum *service = file->services; service != nullptr;
         service = service->next) {
        struct esk_buffer part = begin_part();
        eski_proto_put_bytes(&part, 1, service->name);
        for (const struct eski_proto_value *at = service->values; at != nullptr; at = at->next) {
            struct esk_buffer method = begin_part();
            eski_proto_put_bytes(&method, 1, at->name);
            put_full_name(&method, 2, at->input);
            put_full_name(&method, 3, at->output);
            put_options(&method, 4, &file->top, ESKI_PROTO_OF_METHOD, at->options);
            put_number(&method, 5, at->streams_in);
            put_number(&method, 6, at->streams_out);
            put_part(&part, 2, &method);
        }
        put_options(&part, 3, &file->top, ESKI_PROTO_OF_SERVICE, service->options);
        put_part(out, 6, &part);
    }
}

static void put_message(struct esk_buffer *out, unsigned number,
                        const struct eski_proto_message *message);

/* Appends the nested messages in their order, on which the message indexes of records depend. A
 * schema that came as a descriptor has its map entries among them. For a text, the entries follow.
 */
static void put_nested(struct esk_buffer *out, const struct eski_proto_message *message) {
    struct esk_buffer name = begin_part();
    struct esk_map maps; /* entry name -> map field whose entry is not written yet */
    esk_map_init(&maps);
    for (struct eski_proto_field *at = message->fields; at != nullptr; at = at->next) {
        if (at->type.kind == ESKI_PROTO_MAP) {
            esk_map_put(&maps, entry_name(at, &name), at);
        }
    }
    for (const struct eski_proto_message *at = message->messages; at != nullptr; at = at->next) {
        const struct eski_proto_field *map =
            at->is_map_entry ? esk_map_remove(&maps, at->name) : nullptr;
        if (map != nullptr) {
            put_map_entry(out, message, map, at->name);
        } else {
            put_message(out, 3, at);
        }
    }
    for (const struct eski_proto_field *at = message->fields; at != nullptr; at = at->next) {
        if (at->type.kind == ESKI_PROTO_MAP && esk_map_remove(&maps, entry_name(at, &name))) {
            put_map_entry(out, message, at, esk_buffer_slice(&name));
        }
    }
    esk_map_fini(&maps);
    esk_buffer_fini(&name);
}

static void put_message(struct esk_buffer *out, unsigned number,
                        const struct eski_proto_message *message) {
    struct esk_buffer part = begin_part();
    unsigned optionals = 0;
    eski_proto_put_bytes(&part, 1, message->name);
    for (const struct eski_proto_field *at = message->fields; at != nullptr; at = at->next) {
        put_field(&part, 2, message, at, &optionals);
    }
    for (const struct eski_proto_field *at = message->extensions; at != nullptr; at = at->next) {
        put_field(&part, 6, message, at, &optionals);
    }
    for (const struct eski_proto_oneof *at = message->oneofs; at != nullptr; at = at->next) {
        if (at->is_synthetic) {
            continue; /* It is written below. */
        }
        struct esk_buffer oneof = begin_part();
        eski_proto_put_bytes(&oneof, 1, at->name);
        put_options(&oneof, 2, message, ESKI_PROTO_OF_ONEOF, at->options);
        put_part(&part, 8, &oneof);
    }
    for (const struct eski_proto_field *at = message->fields; at != nullptr && optionals > 0;
         at = at->next) {
        if (at->is_optional && at->oneof == nullptr) {
            struct esk_buffer oneof = begin_part();
            struct esk_buffer name = begin_part();
            esk_buffer_u8(&name, '_');
            esk_buffer_append(&name, at->name.data, at->name.size);
            put_part(&oneof, 1, &name);
            put_part(&part, 8, &oneof);
        }
    }
    put_nested(&part, message);
    put_enums(&part, 4, message);
    put_options(&part, 7, message, ESKI_PROTO_OF_MESSAGE, message->options);
    put_reserved(&part, message, message->reserved, false);
    put_visibility(&part, 11, message->visibility);
    put_part(out, number, &part);
}

static void put_imports(struct esk_buffer *out, const struct eski_proto_import *import) {
    unsigned index = 0;
    for (; import != nullptr; import = import->next) {
        if (esk_slice_equal(import->modifier, esk_slice_text("option"))) {
            continue; /* It is written last, because it has no index. */
        }
        eski_proto_put_bytes(out, 3, import->path);
        if (import->modifier.size > 0) {
            bool is_public = esk_slice_equal(import->modifier, esk_slice_text("public"));
            put_number(out, is_public ? 10 : 11, index);
        }
        index++;
    }
}

static void put_file(struct esk_buffer *out, const struct eski_proto_file *file) {
    unsigned optionals = 0;
    eski_proto_put_bytes(out, 1, file->name.size > 0 ? file->name : esk_slice_text("default"));
    if (file->package.size > 0) {
        eski_proto_put_bytes(out, 2, file->package);
    }
    put_imports(out, file->imports);
    for (const struct eski_proto_message *at = file->top.messages; at != nullptr; at = at->next) {
        put_message(out, 4, at);
    }
    put_enums(out, 5, &file->top);
    put_services(out, file);
    for (const struct eski_proto_field *at = file->top.extensions; at != nullptr; at = at->next) {
        put_field(out, 7, &file->top, at, &optionals);
    }
    put_options(out, 8, &file->top, ESKI_PROTO_OF_FILE, file->top.options);
    if (file->edition == ESKI_PROTO_3) {
        eski_proto_put_bytes(out, 12, esk_slice_text("proto3"));
    } else if (file->edition >= ESKI_PROTO_2023) {
        eski_proto_put_bytes(out, 12, esk_slice_text("editions"));
        put_number(out, SYNTAX_EDITIONS, file->edition);
    }
    for (const struct eski_proto_import *at = file->imports; at != nullptr; at = at->next) {
        if (esk_slice_equal(at->modifier, esk_slice_text("option"))) {
            eski_proto_put_bytes(out, 15, at->path);
        }
    }
}

enum esk_err esk_schema_descriptor(struct esk_schema_source source, struct esk_buffer *out,
                                   struct esk_error *error) {
    struct eski_proto_set set;
    enum esk_err err = eski_proto_init(&set, &source, true, error);
    if (err == ESK_OK) {
        struct esk_buffer bytes = begin_part();
        put_file(&bytes, set.main);
        size_t size = esk_base64_encoded_size(bytes.size);
        esk_base64_encode(esk_buffer_slice(&bytes), esk_buffer_grow(out, size));
        out->size += size;
        esk_buffer_fini(&bytes);
    }
    eski_proto_fini(&set);
    return err;
}
