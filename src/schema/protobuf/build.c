/* SPDX-License-Identifier: Apache-2.0 */
/* Allocates the elements of a .proto file and links them into lists. Definitions keep their source
 * order; options and reserved ranges are listed in reverse. */
#include "schema/protobuf/build_private.h"

#include <stdcountof.h>

static const char *const kind_names[] = {
    [ESKI_PROTO_DOUBLE] = "double",     [ESKI_PROTO_FLOAT] = "float",
    [ESKI_PROTO_INT64] = "int64",       [ESKI_PROTO_UINT64] = "uint64",
    [ESKI_PROTO_INT32] = "int32",       [ESKI_PROTO_FIXED64] = "fixed64",
    [ESKI_PROTO_FIXED32] = "fixed32",   [ESKI_PROTO_BOOL] = "bool",
    [ESKI_PROTO_STRING] = "string",     [ESKI_PROTO_GROUP] = "group",
    [ESKI_PROTO_MESSAGE] = "message",   [ESKI_PROTO_BYTES] = "bytes",
    [ESKI_PROTO_UINT32] = "uint32",     [ESKI_PROTO_ENUM] = "enum",
    [ESKI_PROTO_SFIXED32] = "sfixed32", [ESKI_PROTO_SFIXED64] = "sfixed64",
    [ESKI_PROTO_SINT32] = "sint32",     [ESKI_PROTO_SINT64] = "sint64",
    [ESKI_PROTO_NAMED] = "type",        [ESKI_PROTO_MAP] = "map",
};
#define KIND_COUNT countof(kind_names)

const char *eski_proto_kind_name(enum eski_proto_kind kind) {
    return (size_t)kind < KIND_COUNT ? kind_names[kind] : nullptr;
}

bool eski_proto_scalar(struct esk_slice name, enum eski_proto_kind *kind) {
    for (size_t i = 1; i < KIND_COUNT; i++) {
        if (i != ESKI_PROTO_GROUP && i != ESKI_PROTO_MESSAGE && i != ESKI_PROTO_ENUM &&
            i != ESKI_PROTO_NAMED && i != ESKI_PROTO_MAP &&
            esk_slice_equal(name, esk_slice_text(kind_names[i]))) {
            *kind = (enum eski_proto_kind)i;
            return true;
        }
    }
    return false;
}

enum esk_err eski_proto_refuse(const struct eski_proto_set *set, const char *what,
                               struct esk_slice name) {
    return esk_fail(set->error, ESK_ERR_INVALID, "schema: %s '%.*s'", what,
                    name.size > 200 ? 200 : (int)name.size, (const char *)name.data);
}

enum esk_err eski_proto_refuse_if_strict(const struct eski_proto_set *set, const char *what,
                                         struct esk_slice name) {
    return set->is_lenient ? ESK_OK : eski_proto_refuse(set, what, name);
}

void *eski_proto_alloc(struct eski_proto_set *set, size_t size) {
    void *memory = esk_arena_alloc(&set->arena, size);
    if (memory == nullptr) {
        esk_error_set(set->error, ESK_ERR_TOO_LARGE,
                      "schema: it is too large; use fewer types and fields");
    }
    return memory;
}

struct esk_slice eski_proto_copy(struct eski_proto_set *set, struct esk_slice bytes) {
    uint8_t *copy = eski_proto_alloc(set, bytes.size + 1);
    if (copy != nullptr && bytes.size > 0) {
        memcpy(copy, bytes.data, bytes.size);
    }
    return esk_slice(copy, copy != nullptr ? bytes.size : 0);
}

static void message_init(struct eski_proto_message *message, struct eski_proto_file *file) {
    message->file = file;
    message->messages_end = &message->messages;
    message->enums_end = &message->enums;
    message->fields_end = &message->fields;
    message->extensions_end = &message->extensions;
    message->oneofs_end = &message->oneofs;
}

struct eski_proto_file *eski_proto_add_file(struct eski_proto_set *set, struct esk_slice name) {
    struct eski_proto_file *file = eski_proto_alloc(set, sizeof *file);
    if (file != nullptr) {
        file->set = set;
        file->name = name;
        file->edition = ESKI_PROTO_2;
        file->index = set->file_count++;
        file->services_end = &file->services;
        file->imports_end = &file->imports;
        message_init(&file->top, file);
        *set->files_end = file;
        set->files_end = &file->next;
    }
    return file;
}

struct eski_proto_message *eski_proto_add_message(struct eski_proto_message *parent,
                                                  struct esk_slice name) {
    struct eski_proto_set *set = parent->file->set;
    if (name.size > ESKI_PROTO_NAME_BYTES_MAX) {
        (void)eski_proto_refuse(set, "the name is too long:", name);
        return nullptr;
    }
    struct eski_proto_message *message = eski_proto_alloc(set, sizeof *message);
    if (message != nullptr) {
        message_init(message, parent->file);
        message->parent = parent;
        message->name = name;
        *parent->messages_end = message;
        parent->messages_end = &message->next;
    }
    return message;
}

struct eski_proto_enum *eski_proto_add_enum(struct eski_proto_set *set,
                                            struct eski_proto_enum ***end, struct esk_slice name) {
    if (name.size > ESKI_PROTO_NAME_BYTES_MAX) {
        (void)eski_proto_refuse(set, "the name is too long:", name);
        return nullptr;
    }
    struct eski_proto_enum *type = eski_proto_alloc(set, sizeof *type);
    if (type != nullptr) {
        type->name = name;
        type->values_end = &type->values;
        **end = type;
        *end = &type->next;
    }
    return type;
}

struct eski_proto_value *eski_proto_add_value(struct eski_proto_set *set,
                                              struct eski_proto_enum *type) {
    struct eski_proto_value *value = eski_proto_alloc(set, sizeof *value);
    if (value != nullptr) {
        *type->values_end = value;
        type->values_end = &value->next;
    }
    return value;
}

struct eski_proto_field *eski_proto_add_field(struct eski_proto_set *set,
                                              struct eski_proto_field ***end) {
    struct eski_proto_field *field = eski_proto_alloc(set, sizeof *field);
    if (field != nullptr) {
        field->label = ESKI_PROTO_SINGULAR;
        **end = field;
        *end = &field->next;
    }
    return field;
}

struct eski_proto_oneof *eski_proto_add_oneof(struct eski_proto_message *message,
                                              struct esk_slice name) {
    struct eski_proto_set *set = message->file->set;
    if (message->oneof_count++ == ESKI_PROTO_ONEOFS_MAX) {
        (void)eski_proto_refuse(set, "too many oneofs in message", message->name);
        return nullptr;
    }
    struct eski_proto_oneof *oneof = eski_proto_alloc(set, sizeof *oneof);
    if (oneof != nullptr) {
        oneof->name = name;
        *message->oneofs_end = oneof;
        message->oneofs_end = &oneof->next;
    }
    return oneof;
}

struct eski_proto_import *eski_proto_add_import(struct eski_proto_file *file,
                                                struct esk_slice path) {
    struct eski_proto_import *import = eski_proto_alloc(file->set, sizeof *import);
    if (import != nullptr) {
        import->path = path;
        *file->imports_end = import;
        file->imports_end = &import->next;
    }
    return import;
}

enum esk_err eski_proto_reserve(struct eski_proto_set *set, struct eski_proto_reserved **list,
                                struct eski_proto_reserved reserved) {
    struct eski_proto_reserved *added = eski_proto_alloc(set, sizeof *added);
    if (added == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    *added = reserved;
    added->next = *list;
    *list = added;
    return ESK_OK;
}

enum esk_err eski_proto_reserve_in(struct eski_proto_message *message,
                                   struct eski_proto_reserved reserved) {
    struct eski_proto_set *set = message->file->set;
    if (message->reserved_count++ == ESKI_PROTO_RESERVED_MAX) {
        return eski_proto_refuse(set, "too much is reserved in message", message->name);
    }
    return eski_proto_reserve(set, &message->reserved, reserved);
}

enum esk_err eski_proto_add_option(struct eski_proto_set *set, struct eski_proto_option **list,
                                   struct esk_slice name, struct esk_slice value) {
    struct eski_proto_option *option = eski_proto_alloc(set, sizeof *option);
    if (option == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    *option = (struct eski_proto_option){.next = *list, .name = name, .value = value};
    *list = option;
    return ESK_OK;
}

struct esk_slice eski_proto_option(const struct eski_proto_option *list, const char *name) {
    struct esk_slice wanted = esk_slice_text(name);
    for (; list != nullptr; list = list->next) {
        if (esk_slice_equal(list->name, wanted)) {
            return list->value;
        }
    }
    return esk_slice("", 0);
}

struct esk_buffer eski_proto_options_in_order(const struct eski_proto_option *list) {
    struct esk_buffer all = {0};
    size_t count = 0;
    for (const struct eski_proto_option *option = list; option != nullptr; option = option->next) {
        count++;
    }
    if (count > 0) {
        struct eski_proto_option *copies = (void *)esk_buffer_grow(&all, count * sizeof *list);
        all.size = count * sizeof *list;
        for (; list != nullptr; list = list->next) {
            copies[--count] = *list;
        }
    }
    return all;
}

bool eski_proto_may_repeat(struct eski_proto_set *set, uint64_t bytes) {
    const bool fits = bytes <= ESKI_PROTO_REPEATED_BYTES_MAX - set->repeated;
    set->repeated += fits ? bytes : 0;
    return fits;
}

void eski_proto_quote(struct esk_buffer *out, struct esk_slice bytes) {
    esk_buffer_u8(out, '"');
    for (size_t i = 0; i < bytes.size; i++) {
        uint8_t c = bytes.data[i];
        if (c < ' ' || c > '~' || c == '"' || c == '\\') {
            esk_buffer_format(out, "\\%03o", c);
        } else {
            esk_buffer_u8(out, c);
        }
    }
    esk_buffer_u8(out, '"');
}

size_t eski_proto_fixed_size(enum eski_proto_kind kind) {
    if (kind == ESKI_PROTO_DOUBLE || kind == ESKI_PROTO_FIXED64 || kind == ESKI_PROTO_SFIXED64) {
        return 8;
    }
    return kind == ESKI_PROTO_FLOAT || kind == ESKI_PROTO_FIXED32 || kind == ESKI_PROTO_SFIXED32
               ? 4
               : 0;
}
