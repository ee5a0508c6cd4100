/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves the type names in .proto files. A name's first component is looked up from the innermost
 * scope outwards. The rest of the name must exist in the first message, enum, service or package
 * that matches. A file can use its own definitions, those of its imports, and those that its
 * imports import publicly. */
#include "schema/protobuf/build_private.h"

#include "base/min_max.h"

/* The most bytes of names examined to resolve a schema's types, which takes about a second. */
#define WORK_MAX 2000000000u
#define IMPORT_DEPTH_MAX 1000
#define BUILTIN_PACKAGE_BYTES_MAX (sizeof("google.protobuf") - 1)

struct symbol {
    enum { MESSAGE, ENUM, SERVICE, PACKAGE } kind;
    const struct eski_proto_message *message;
    const struct eski_proto_enum *enumeration;
    struct esk_slice full_name;
    const struct eski_proto_file *file;
    struct symbol *next; /* The next symbol with the same name, in another file. */
};

/* --- Assigning full names --- */

static struct esk_slice join(struct eski_proto_set *set, struct esk_slice outer,
                             struct esk_slice inner) {
    if (outer.size == 0) {
        return inner;
    }
    uint8_t *bytes = eski_proto_alloc(set, outer.size + 1 + inner.size);
    if (bytes == nullptr) {
        return esk_slice(nullptr, 0);
    }
    memcpy(bytes, outer.data, outer.size);
    bytes[outer.size] = '.';
    memcpy(bytes + outer.size + 1, inner.data, inner.size);
    return esk_slice(bytes, outer.size + 1 + inner.size);
}

static struct esk_slice without_package(const struct eski_proto_file *file,
                                        struct esk_slice full_name) {
    size_t size = file->package.size > 0 ? file->package.size + 1 : 0;
    return esk_slice(full_name.data + size, full_name.size - size);
}

static enum esk_err add_symbol(struct eski_proto_set *set, struct symbol added) {
    struct symbol *symbol = eski_proto_alloc(set, sizeof *symbol);
    if (symbol == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    *symbol = added;
    symbol->next = esk_map_get(&set->symbols, added.full_name);
    if (symbol->next != nullptr && symbol->next->file == added.file) {
        return added.kind == PACKAGE
                   ? ESK_OK
                   : eski_proto_refuse(
                         set, "defined twice:", without_package(added.file, added.full_name));
    }
    esk_map_put(&set->symbols, added.full_name, symbol);
    return ESK_OK;
}

static enum esk_err name_enums(struct eski_proto_file *file, struct eski_proto_enum *type,
                               struct esk_slice outer, bool is_service) {
    enum esk_err err = ESK_OK;
    for (; err == ESK_OK && type != nullptr; type = type->next) {
        type->full_name = join(file->set, outer, type->name);
        err = type->full_name.data == nullptr
                  ? ESK_ERR_TOO_LARGE
                  : add_symbol(file->set, (struct symbol){.kind = is_service ? SERVICE : ENUM,
                                                          .enumeration = type,
                                                          .full_name = type->full_name,
                                                          .file = file});
    }
    return err;
}

static enum esk_err name_members(struct eski_proto_message *scope) {
    struct eski_proto_file *file = scope->file;
    enum esk_err err = name_enums(file, scope->enums, scope->full_name, false);
    for (struct eski_proto_message *message = scope->messages; err == ESK_OK && message != nullptr;
         message = message->next) {
        message->full_name = join(file->set, scope->full_name, message->name);
        if (message->full_name.data == nullptr) {
            return ESK_ERR_TOO_LARGE;
        }
        message->path = without_package(file, message->full_name);
        err = add_symbol(file->set, (struct symbol){.kind = MESSAGE,
                                                    .message = message,
                                                    .full_name = message->full_name,
                                                    .file = file});
        err = err ? err : name_members(message);
    }
    return err;
}

enum esk_err eski_proto_name_all(struct eski_proto_set *set) {
    enum esk_err err = ESK_OK;
    for (struct eski_proto_file *file = set->files; err == ESK_OK && file != nullptr;
         file = file->next) {
        file->top.full_name = file->package;
        for (size_t i = 0; err == ESK_OK && i < file->package.size; i++) {
            if (i + 1 == file->package.size || file->package.data[i + 1] == '.') {
                err = add_symbol(set,
                                 (struct symbol){.kind = PACKAGE,
                                                 .full_name = esk_slice(file->package.data, i + 1),
                                                 .file = file});
            }
        }
        err = err ? err : name_members(&file->top);
        err = err ? err : name_enums(file, file->services, file->package, true);
    }
    return err;
}

/* --- Determining which files' definitions a file can use --- */

static uint64_t visibility_key(const struct eski_proto_file *from,
                               const struct eski_proto_file *to) {
    return (uint64_t)from->index << 32 | to->index;
}

static enum esk_err make_visible(struct eski_proto_file *from, struct eski_proto_file *to,
                                 unsigned depth) {
    struct eski_proto_set *set = from->set;
    enum esk_err err = ESK_OK;
    if (depth == IMPORT_DEPTH_MAX || ++set->work > WORK_MAX / 100) {
        return eski_proto_refuse(set, "its imports are too complex, at", to->name);
    }
    if (esk_u64_map_put(&set->visibility_map, visibility_key(from, to), to) != nullptr) {
        return ESK_OK;
    }
    for (struct eski_proto_import *import = to->imports; err == ESK_OK && import != nullptr;
         import = import->next) {
        if (from != to && !esk_slice_equal(import->modifier, esk_slice_text("public"))) {
            continue;
        }
        from->lacks_imports |= import->file == nullptr;
        err = import->file != nullptr ? make_visible(from, import->file, depth + 1) : ESK_OK;
    }
    return err;
}

/* --- Looking up type names --- */

static const struct symbol *find_name(const struct eski_proto_file *file,
                                      struct esk_slice full_name) {
    struct eski_proto_set *set = file->set;
    const struct symbol *symbol = esk_map_get(&set->symbols, full_name);
    while (symbol != nullptr &&
           esk_u64_map_get(&set->visibility_map, visibility_key(file, symbol->file)) == nullptr) {
        set->work += 100;
        symbol = symbol->next;
    }
    set->work += full_name.size;
    return symbol;
}

static bool is_type(const struct symbol *symbol) {
    return symbol != nullptr && (symbol->kind == MESSAGE || symbol->kind == ENUM);
}

static const struct symbol *look_up(const struct eski_proto_file *file, struct esk_slice scope,
                                    struct esk_slice name) {
    struct esk_buffer *path = &file->set->scratch;
    const uint8_t *dot = memchr(name.data, '.', name.size);
    size_t first = dot != nullptr ? (size_t)(dot - name.data) : name.size;
    while (file->set->work < WORK_MAX) {
        path->size = 0;
        if (scope.size > 0) {
            eski_append(path, scope);
            esk_buffer_u8(path, '.');
        }
        esk_buffer_append(path, name.data, first);
        const struct symbol *symbol = find_name(file, esk_buffer_slice(path));
        if (symbol != nullptr && dot != nullptr) {
            esk_buffer_append(path, dot, name.size - first);
            symbol = find_name(file, esk_buffer_slice(path));
            return is_type(symbol) ? symbol : nullptr;
        }
        if (is_type(symbol) || scope.size == 0) {
            return is_type(symbol) ? symbol : nullptr;
        }
        while (scope.size > 0 && scope.data[scope.size - 1] != '.') {
            scope.size--;
        }
        scope.size -= scope.size > 0;
    }
    return nullptr;
}

/* Returns the full name of the built-in type that `name` denotes in the file's package or in an
 * enclosing package, or else `name`. The data is nullptr if the set's memory is used up. */
static struct esk_slice qualify_builtin(const struct eski_proto_file *file, struct esk_slice name) {
    struct esk_buffer *path = &file->set->scratch;
    for (size_t size = ESK_MIN(file->package.size, BUILTIN_PACKAGE_BYTES_MAX); size > 0; size--) {
        if (size < file->package.size && file->package.data[size] != '.') {
            continue;
        }
        path->size = 0;
        esk_buffer_append(path, file->package.data, size);
        esk_buffer_u8(path, '.');
        eski_append(path, name);
        if (eski_proto_is_builtin_type(esk_buffer_slice(path)) ||
            eski_proto_is_descriptor_type(esk_buffer_slice(path))) {
            return join(file->set, esk_slice(file->package.data, size), name);
        }
    }
    return name;
}

static enum esk_err resolve(const struct eski_proto_message *scope, struct eski_proto_type *type) {
    const struct eski_proto_file *file = scope->file;
    struct eski_proto_set *set = file->set;
    struct esk_slice name = type->name;
    if (name.size == 0) {
        return ESK_OK;
    }
    bool is_absolute = name.data[0] == '.';
    if (is_absolute) {
        name = esk_slice(name.data + 1, name.size - 1);
    }
    const struct symbol *symbol =
        is_absolute ? find_name(file, name) : look_up(file, scope->full_name, name);
    if (set->work >= WORK_MAX) {
        return eski_proto_refuse(set, "nested too deeply to resolve:", scope->path);
    }
    if (is_type(symbol)) {
        bool is_group = type->kind == ESKI_PROTO_GROUP;
        type->name = symbol->full_name;
        type->message = symbol->message;
        type->enumeration = symbol->enumeration;
        type->kind = symbol->kind == ENUM ? ESKI_PROTO_ENUM
                     : is_group           ? ESKI_PROTO_GROUP
                                          : ESKI_PROTO_MESSAGE;
        return ESK_OK;
    }
    /* The type is unknown. It may be a message or an enum in a file that was not supplied. */
    name = is_absolute ? name : qualify_builtin(file, name);
    if (name.data == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    type->name = name;
    type->kind = ESKI_PROTO_NAMED;
    set->needs_descriptor = set->needs_descriptor || eski_proto_is_descriptor_type(name);
    bool is_builtin = eski_proto_is_builtin_type(name);
    if (file == set->main && !is_builtin && !eski_proto_is_descriptor_type(name)) {
        set->missing_type = name;
    }
    return file->lacks_imports || is_builtin
               ? ESK_OK
               : eski_proto_refuse_if_strict(set, "unknown type", type->name);
}

/* --- Applying the features of protobuf editions --- */

struct features {
    bool is_required, is_delimited, is_closed, is_implicit;
};

/* Overrides the inherited *features with those set in the options of a scope or field. */
static enum esk_err read_features(struct eski_proto_set *set,
                                  const struct eski_proto_option *options,
                                  struct features *features) {
    for (; options != nullptr; options = options->next) {
        if (options->name.size <= 9 || memcmp(options->name.data, "features.", 9) != 0) {
            continue;
        }
        uint8_t first = options->name.data[9];
        if (first != '(' && first != '[' && first != '#' && !eski_proto_is_feature(options->name) &&
            !set->is_lenient) {
            return eski_proto_refuse(set, "unknown feature", options->name);
        }
        if (first != '#' && !set->is_lenient &&
            (options->value.size == 0 || options->value.data[0] == '#')) {
            return eski_proto_refuse(set, "an unknown value is given for the feature",
                                     options->name);
        }
        if (esk_slice_equal(options->name, esk_slice_text("features.field_presence"))) {
            features->is_required =
                esk_slice_equal(options->value, esk_slice_text("LEGACY_REQUIRED"));
            features->is_implicit = esk_slice_equal(options->value, esk_slice_text("IMPLICIT"));
        }
        if (esk_slice_equal(options->name, esk_slice_text("features.enum_type"))) {
            features->is_closed = esk_slice_equal(options->value, esk_slice_text("CLOSED"));
        }
        if (esk_slice_equal(options->name, esk_slice_text("features.message_encoding"))) {
            features->is_delimited = esk_slice_equal(options->value, esk_slice_text("DELIMITED"));
        }
    }
    return ESK_OK;
}

static enum esk_err resolve_field(struct eski_proto_message *scope, struct eski_proto_field *field,
                                  struct features features) {
    struct eski_proto_set *set = scope->file->set;
    enum esk_err err = resolve(scope, &field->type);
    err = err ? err : resolve(scope, &field->key);
    err = err ? err : resolve(scope, &field->value);
    err = err ? err : resolve(scope, &field->extendee);
    err = err ? err : read_features(set, field->options, &features);
    field->is_implicit = features.is_implicit && field->label == ESKI_PROTO_SINGULAR &&
                         !field->is_optional && field->oneof == nullptr &&
                         field->extendee.name.size == 0;
    if (err || scope->file->edition < ESKI_PROTO_2023) {
        return err;
    }
    if (!set->is_lenient && (field->label == ESKI_PROTO_REQUIRED || field->is_optional)) {
        return eski_proto_refuse(
            set,
            "editions have features.field_presence instead of 'required' and 'optional', at field",
            field->name);
    }
    if (features.is_required && field->label == ESKI_PROTO_SINGULAR && field->oneof == nullptr &&
        field->extendee.name.size == 0) {
        field->label = ESKI_PROTO_REQUIRED;
    }
    if (features.is_delimited && field->type.kind == ESKI_PROTO_MESSAGE && !scope->is_map_entry &&
        (field->type.message == nullptr || !field->type.message->is_map_entry)) {
        field->type.kind = ESKI_PROTO_GROUP;
    }
    return ESK_OK;
}

static enum esk_err add_extension(const struct eski_proto_message *scope,
                                  struct eski_proto_field *field) {
    struct eski_proto_set *set = scope->file->set;
    field->scope = scope;
    set->scratch.size = 0;
    if (scope->full_name.size > 0) {
        eski_append(&set->scratch, scope->full_name);
        esk_buffer_u8(&set->scratch, '.');
    }
    eski_append(&set->scratch, field->name);
    esk_map_put(&set->extension_names, esk_buffer_slice(&set->scratch), field);
    set->scratch.size = 0;
    esk_buffer_u32(&set->scratch, field->number);
    eski_append(&set->scratch, field->extendee.name);
    esk_map_put(&set->extensions, esk_buffer_slice(&set->scratch), field);
    return ESK_OK;
}

static enum esk_err resolve_members(struct eski_proto_message *scope, struct features features) {
    struct eski_proto_set *set = scope->file->set;
    enum esk_err err = read_features(set, scope->options, &features);
    for (struct eski_proto_field *field = scope->fields; err == ESK_OK && field != nullptr;
         field = field->next) {
        err = resolve_field(scope, field, features);
    }
    for (struct eski_proto_field *field = scope->extensions; err == ESK_OK && field != nullptr;
         field = field->next) {
        err = resolve_field(scope, field, features);
        err = err ? err : add_extension(scope, field);
    }
    for (struct eski_proto_enum *type = scope->enums; err == ESK_OK && type != nullptr;
         type = type->next) {
        struct features own = features;
        err = read_features(set, type->options, &own);
        type->is_closed = own.is_closed;
    }
    for (struct eski_proto_message *message = scope->messages; err == ESK_OK && message != nullptr;
         message = message->next) {
        err = resolve_members(message, features);
    }
    return err;
}

enum esk_err eski_proto_resolve_all(struct eski_proto_set *set) {
    enum esk_err err = ESK_OK;
    for (struct eski_proto_file *file = set->files; err == ESK_OK && file != nullptr;
         file = file->next) {
        err = make_visible(file, file, 0);
        err =
            err ? err
                : resolve_members(&file->top,
                                  (struct features){.is_closed = file->edition == ESKI_PROTO_2,
                                                    .is_implicit = file->edition == ESKI_PROTO_3});
        for (struct eski_proto_enum *service = file->services; err == ESK_OK && service != nullptr;
             service = service->next) {
            for (struct eski_proto_value *method = service->values;
                 err == ESK_OK && method != nullptr; method = method->next) {
                struct eski_proto_type sides[2] = {{.name = method->input},
                                                   {.name = method->output}};
                err = resolve(&file->top, &sides[0]);
                err = err ? err : resolve(&file->top, &sides[1]);
                method->input = sides[0].name;
                method->output = sides[1].name;
            }
        }
    }
    return err;
}

const struct eski_proto_field *eski_proto_extension(const struct eski_proto_set *set,
                                                    struct esk_slice full_name, uint32_t number) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer key = {0};
    esk_buffer_u32(&key, number);
    eski_append(&key, full_name);
    return esk_map_get(&set->extensions, esk_buffer_slice(&key));
}

const struct eski_proto_field *eski_proto_extension_called(const struct eski_proto_set *set,
                                                           const struct eski_proto_message *scope,
                                                           struct esk_slice name) {
    const struct eski_proto_field *found = nullptr;
    struct esk_slice outer = scope->full_name;
    struct esk_buffer key;
    if (name.size > 0 && name.data[0] == '.') {
        return esk_map_get(&set->extension_names, esk_slice(name.data + 1, name.size - 1));
    }
    esk_buffer_init(&key);
    for (bool is_last = false; found == nullptr && !is_last;) {
        is_last = outer.size == 0;
        key.size = 0;
        if (!is_last) {
            eski_append(&key, outer);
            esk_buffer_u8(&key, '.');
        }
        eski_append(&key, name);
        found = esk_map_get(&set->extension_names, esk_buffer_slice(&key));
        while (outer.size > 0 && outer.data[outer.size - 1] != '.') {
            outer.size--;
        }
        outer.size -= outer.size > 0;
    }
    esk_buffer_fini(&key);
    return found;
}

void eski_proto_find_type(const struct eski_proto_set *set, struct eski_proto_type *type) {
    const struct symbol *symbol = esk_map_get(&set->symbols, type->name);
    if (is_type(symbol)) {
        type->kind = symbol->kind == ENUM ? ESKI_PROTO_ENUM : ESKI_PROTO_MESSAGE;
        type->message = symbol->message;
        type->enumeration = symbol->enumeration;
    }
}

const struct eski_proto_message *eski_proto_message_of(const struct eski_proto_set *set,
                                                       struct esk_slice package,
                                                       struct esk_slice path) {
    struct esk_buffer key;
    esk_buffer_init(&key);
    if (package.size > 0) {
        eski_append(&key, package);
        esk_buffer_u8(&key, '.');
    }
    eski_append(&key, path);
    const struct symbol *symbol = esk_map_get(&set->symbols, esk_buffer_slice(&key));
    while (symbol != nullptr && symbol->message == nullptr) {
        symbol = symbol->next;
    }
    esk_buffer_fini(&key);
    return symbol != nullptr ? symbol->message : nullptr;
}
