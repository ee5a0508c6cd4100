/* SPDX-License-Identifier: Apache-2.0 */
/* Arranges the messages and enums of a schema as tables for the record codec. The well-known types
 * always come from builtin_types.c, so their special JSON forms can rely on their fields. */
#include "model/names.h"
#include "schema/protobuf/codec_private.h"

#include <stdcountof.h>
#include <stdlib.h>

static enum eski_proto_form form_of(struct esk_slice name) {
    static const struct {
        const char *name;
        enum eski_proto_form form;
    } forms[] = {
        {"Any", ESKI_FORM_ANY},
        {"Duration", ESKI_FORM_DURATION},
        {"Timestamp", ESKI_FORM_TIMESTAMP},
        {"FieldMask", ESKI_FORM_FIELD_MASK},
        {"Value", ESKI_FORM_VALUE},
        {"NullValue", ESKI_FORM_NULL},
        {"Empty", ESKI_FORM_PLAIN},
        {"SourceContext", ESKI_FORM_PLAIN},
    };
    for (size_t i = 0; i < countof(forms); i++) {
        if (esk_slice_equal(name, esk_slice_text(forms[i].name))) {
            return forms[i].form;
        }
    }
    return ESKI_FORM_UNWRAPPED;
}

/* --- Creating the tables and their members --- */

static struct eski_proto_table *add_table(struct eski_proto_tables *tables,
                                          struct esk_slice full_name) {
    struct eski_proto_table *table = esk_alloc_zeroed(1, sizeof *table);
    table->full_name = full_name;
    table->next = tables->first;
    tables->first = table;
    esk_map_init(&table->by_name);
    return table;
}

static struct eski_proto_member *add_member(struct eski_proto_table *table, struct esk_slice name,
                                            int64_t number) {
    if (table->count == table->capacity) {
        table->capacity = 2 * table->capacity + 2;
        table->members = esk_realloc(table->members, table->capacity * sizeof *table->members);
    }
    struct eski_proto_member *member = &table->members[table->count];
    *member = (struct eski_proto_member){name, name, number, .position = table->count++};
    return member;
}

static struct esk_slice json_name_of(struct eski_proto_tables *tables,
                                     const struct eski_proto_field *field) {
    struct esk_slice given = eski_proto_option(field->options, "json_name");
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer name = {0};
    if (given.size >= 2) {
        eski_proto_unescape(&name, esk_slice(given.data + 1, given.size - 2));
    }
    for (size_t i = 0; given.size < 2 && i < field->name.size; i++) {
        uint8_t c = field->name.data[i];
        bool is_upper = i > 0 && field->name.data[i - 1] == '_' && c >= 'a' && c <= 'z';
        if (c != '_') {
            esk_buffer_u8(&name, is_upper ? (uint8_t)(c - 'a' + 'A') : c);
        }
    }
    /* "@type" and "[extension]" are keys with a meaning of their own. */
    bool is_usable = name.size > 0 && name.data[0] != '@' && name.data[0] != '[' &&
                     esk_utf8_valid(esk_buffer_slice(&name));
    return is_usable ? esk_arena_copy(&tables->names, esk_buffer_slice(&name)) : field->name;
}

static bool is_packed(const struct eski_proto_file *file, const struct eski_proto_field *field) {
    static const char feature[] = "features.repeated_field_encoding";
    struct esk_slice word = eski_proto_option(field->options, "packed");
    word = word.size > 0 ? word : eski_proto_option(field->options, feature);
    word = word.size > 0 ? word : eski_proto_option(file->top.options, feature);
    return word.size == 0 ? file->edition != ESKI_PROTO_2
                          : esk_slice_equal(word, esk_slice_text("true")) ||
                                esk_slice_equal(word, esk_slice_text("PACKED"));
}

static void set_type(struct eski_proto_member *member, const struct eski_proto_type *type) {
    member->kind = type->kind;
    member->type_name = type->name;
}

static struct eski_proto_member *add_field(struct eski_proto_tables *tables,
                                           struct eski_proto_table *table,
                                           const struct eski_proto_field *field) {
    struct eski_proto_member *member = add_member(table, field->name, field->number);
    set_type(member, &field->type);
    member->json_name = json_name_of(tables, field);
    member->is_repeated = field->label == ESKI_PROTO_REPEATED;
    member->is_required = field->label == ESKI_PROTO_REQUIRED;
    member->is_packed = is_packed(table->message->file, field);
    /* The model records implicit presence only for editions. */
    member->is_implicit = field->is_implicit ||
                          (table->message->file->edition == ESKI_PROTO_3 && !field->is_optional &&
                           field->oneof == nullptr && field->scope == nullptr);
    table->required_count += member->is_required;
    unsigned number = 1;
    for (const struct eski_proto_oneof *oneof = table->message->oneofs;
         field->oneof != nullptr && oneof != nullptr; oneof = oneof->next, number++) {
        member->oneof = oneof == field->oneof ? number : member->oneof;
    }
    if (member->kind == ESKI_PROTO_MAP) {
        struct eski_proto_table *entry = add_table(tables, field->name);
        set_type(add_member(entry, esk_slice_text("key"), 1), &field->key);
        set_type(add_member(entry, esk_slice_text("value"), 2), &field->value);
        member->type = entry;
    }
    return member;
}

/* Adds the types in a scope. They replace earlier types with the same full name. */
static void add_scope(struct eski_proto_tables *tables, const struct eski_proto_message *scope) {
    bool is_well_known = scope->file == tables->known.main;
    for (const struct eski_proto_enum *type = scope->enums; type != nullptr; type = type->next) {
        struct eski_proto_table *table = add_table(tables, type->full_name);
        table->is_closed = type->is_closed;
        table->form = is_well_known ? form_of(type->name) : ESKI_FORM_PLAIN;
        for (const struct eski_proto_value *at = type->values; at != nullptr; at = at->next) {
            (void)add_member(table, at->name, at->number);
        }
        esk_map_put(&tables->by_name, table->full_name, table);
    }
    for (const struct eski_proto_message *type = scope->messages; type != nullptr;
         type = type->next) {
        struct eski_proto_table *table = add_table(tables, type->full_name);
        table->message = type;
        table->form = is_well_known ? form_of(type->name) : ESKI_FORM_PLAIN;
        for (const struct eski_proto_field *at = type->fields; at != nullptr; at = at->next) {
            (void)add_field(tables, table, at);
        }
        esk_map_put(&tables->by_name, table->full_name, table);
        add_scope(tables, type);
    }
}

static void add_extensions(struct eski_proto_tables *tables) {
    struct esk_slice name;
    void *value;
    for (size_t at = 0; esk_map_next(&tables->own.extension_names, &at, &name, &value);) {
        const struct eski_proto_field *field = value;
        struct eski_proto_table *table = esk_map_get(&tables->by_name, field->extendee.name);
        if (table == nullptr || table->message == nullptr || table->form != ESKI_FORM_PLAIN) {
            continue;
        }
        struct eski_proto_member *member = add_field(tables, table, field);
        uint8_t *key = esk_arena_alloc(&tables->names, name.size + 2);
        key[0] = '[';
        memcpy(key + 1, name.data, name.size);
        key[name.size + 1] = ']';
        member->name = member->json_name = esk_slice(key, name.size + 2);
    }
}

/* --- Sorting, indexing and linking the members --- */

static int compare_members(const void *a, const void *b) {
    const struct eski_proto_member *one = a, *other = b;
    return one->number != other->number ? (one->number > other->number ? 1 : -1)
                                        : (one->position > other->position ? 1 : -1);
}

static void link_member(const struct eski_proto_tables *tables, struct eski_proto_member *member) {
    if (member->kind != ESKI_PROTO_MESSAGE && member->kind != ESKI_PROTO_GROUP &&
        member->kind != ESKI_PROTO_ENUM && member->kind != ESKI_PROTO_NAMED) {
        return;
    }
    struct eski_proto_table *type = esk_map_get(&tables->by_name, member->type_name);
    if (type != nullptr) {
        type->is_field_type = true;
    }
    member->type = type;
    member->kind = member->type == nullptr            ? ESKI_PROTO_NAMED
                   : member->type->message == nullptr ? ESKI_PROTO_ENUM
                   : member->kind == ESKI_PROTO_GROUP ? ESKI_PROTO_GROUP
                                                      : ESKI_PROTO_MESSAGE;
}

static void finish_table(const struct eski_proto_tables *tables, struct eski_proto_table *table) {
    bool has_clash = false;
    if (table->count > 1) {
        qsort(table->members, table->count, sizeof *table->members, compare_members);
    }
    for (size_t i = 0; i < table->count; i++) {
        struct eski_proto_member *member = &table->members[i];
        link_member(tables, member);
        has_clash |= esk_map_put(&table->by_name, member->json_name, member) != nullptr;
    }
    /* proto2 allows two fields with one JSON name. Such a message uses the declared names. */
    for (size_t i = 0; i < table->count; i++) {
        struct eski_proto_member *member = &table->members[i];
        member->json_name = has_clash ? member->name : member->json_name;
        if (has_clash || esk_map_get(&table->by_name, member->name) == nullptr) {
            esk_map_put(&table->by_name, member->name, member);
        }
    }
}

static enum esk_err create(const struct esk_schema_source *source, void **state,
                           struct esk_error *error) {
    struct eski_proto_tables *tables = *state = esk_alloc_zeroed(1, sizeof *tables);
    esk_arena_init(&tables->names, 0);
    esk_map_init(&tables->by_name);
    enum esk_err err = eski_proto_init(&tables->own, source, true, error);
    const struct esk_schema_source known = eski_proto_builtin_types(tables->own.needs_descriptor);
    enum esk_err known_err = eski_proto_init(&tables->known, &known, true, error);
    if (err || known_err) {
        return err ? err : known_err;
    }
    for (const struct eski_proto_file *file = tables->known.files; file != tables->known.main;
         file = file->next) {
        add_scope(tables, &file->top);
    }
    for (const struct eski_proto_file *file = tables->own.files; file != nullptr;
         file = file->next) {
        add_scope(tables, &file->top);
    }
    add_scope(tables, &tables->known.main->top);
    add_extensions(tables);
    for (struct eski_proto_table *table = tables->first; table != nullptr; table = table->next) {
        finish_table(tables, table);
    }
    return ESK_OK;
}

static void destroy(void *state) {
    struct eski_proto_tables *tables = state;
    for (struct eski_proto_table *table; (table = tables->first) != nullptr; free(table)) {
        tables->first = table->next;
        esk_map_fini(&table->by_name);
        free(table->members);
    }
    esk_map_fini(&tables->by_name);
    esk_arena_fini(&tables->names);
    eski_proto_fini(&tables->own);
    eski_proto_fini(&tables->known);
    free(tables);
}

const struct eski_codec_kind eski_proto_codec = {create, destroy, eski_proto_decode,
                                                 eski_proto_encode, eski_proto_record_name};

/* --- Lookups --- */

const struct eski_proto_member *eski_proto_member_of(const struct eski_proto_table *table,
                                                     int64_t number) {
    size_t low = 0;
    for (size_t high = table->count; low < high;) {
        size_t middle = (low + high) / 2;
        if (table->members[middle].number < number) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < table->count && table->members[low].number == number ? &table->members[low]
                                                                      : nullptr;
}

const struct eski_proto_table *eski_proto_table_of_url(const struct eski_proto_tables *tables,
                                                       struct esk_slice url) {
    const uint8_t *slash = url.size > 0 ? memrchr(url.data, '/', url.size) : nullptr;
    const struct eski_proto_table *table =
        slash == nullptr
            ? nullptr
            : esk_map_get(&tables->by_name,
                          esk_slice(slash + 1, (size_t)(url.data + url.size - slash - 1)));
    return table != nullptr && table->message != nullptr ? table : nullptr;
}

enum eski_proto_wire eski_proto_wire_of(enum eski_proto_kind kind) {
    size_t size = eski_proto_fixed_size(kind);
    if (size > 0) {
        return size == 4 ? ESKI_WIRE_FIXED32 : ESKI_WIRE_FIXED64;
    }
    bool is_sized = kind == ESKI_PROTO_STRING || kind == ESKI_PROTO_BYTES ||
                    kind == ESKI_PROTO_MESSAGE || kind == ESKI_PROTO_MAP ||
                    kind == ESKI_PROTO_NAMED;
    return is_sized                   ? ESKI_WIRE_SIZED
           : kind == ESKI_PROTO_GROUP ? ESKI_WIRE_GROUP
                                      : ESKI_WIRE_VARINT;
}

bool eski_proto_refuse_unresolved(struct eski_conversion *conversion,
                                  const struct eski_proto_member *field) {
    return ESKI_REFUSE(conversion, "the type %.*s is in an import that is not among the references",
                       ESKI_SHOWN(field->type_name));
}
