/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that a reader with the newer .proto file can read messages written with the older file.
 * Messages are matched by name without the package, and fields by number. Messages that are used
 * from other files are compared too; for types in files that were not supplied, only the names are
 * compared. A field may be removed, and may be added unless it is required. A type may change to
 * another type with a compatible wire encoding.
 *
 * These changes are rejected:
 * - Removing a message, unless an import now defines it.
 * - Adding a required field.
 * - Changing a numeric field between singular and repeated.
 * - Using a number or name that was reserved.
 * - Changing a message field to or from delimited encoding.
 * - Removing a value from a closed enum, because readers would drop the value.
 * - Moving several fields into one oneof, because an older message may have set more than one.
 * - Removing a oneof member while others remain, because readers would find no member set.
 *
 * Confluent's rules also reject a change of package and the removal of a required field. They
 * accept the removal of an enum's value. In a forward check, where `newer` is the earlier version,
 * they accept that the later version has reserved one of its fields. */
#include "schema/protobuf/build_private.h"

#include <stdio.h>
#include <stdlib.h>

#define PAIRS_MAX 1000000

/* Two messages, of which `newer` must be able to read `older`. */
struct pair {
    const struct eski_proto_message *newer, *older;
};

struct comparison {
    const struct eski_proto_set *sets[2]; /* newer, older */
    struct esk_slice path;                /* The path of the message being compared. */
    struct esk_map seen;
    struct pair *pairs;
    size_t count, capacity;
    bool has_confluent_rules, is_forward;
    struct esk_error *error;
};

/* Classes of field types. Types in the same class can read each other's encoded values. */
enum group { VARINT, ZIGZAG, FIXED32, FIXED64, FLOAT, DOUBLE, TEXT, MESSAGE, GROUP, NAMED, MAP };

static enum group group_of(enum eski_proto_kind kind) {
    switch (kind) {
    case ESKI_PROTO_SINT32:
    case ESKI_PROTO_SINT64:
        return ZIGZAG;
    case ESKI_PROTO_FIXED32:
    case ESKI_PROTO_SFIXED32:
        return FIXED32;
    case ESKI_PROTO_FIXED64:
    case ESKI_PROTO_SFIXED64:
        return FIXED64;
    case ESKI_PROTO_FLOAT:
        return FLOAT;
    case ESKI_PROTO_DOUBLE:
        return DOUBLE;
    case ESKI_PROTO_STRING:
    case ESKI_PROTO_BYTES:
        return TEXT;
    case ESKI_PROTO_MESSAGE:
        return MESSAGE;
    case ESKI_PROTO_GROUP:
        return GROUP;
    case ESKI_PROTO_NAMED:
        return NAMED;
    case ESKI_PROTO_MAP:
        return MAP;
    default:
        return VARINT;
    }
}

/* Returns whether `end` equals `name` or is a suffix that follows a dot. The longer name may
 * include the package. */
static bool is_end_of(struct esk_slice end, struct esk_slice name) {
    return end.size > 0 && end.size <= name.size &&
           memcmp(name.data + name.size - end.size, end.data, end.size) == 0 &&
           (end.size == name.size || name.data[name.size - end.size - 1] == '.');
}

static bool types_match(const struct eski_proto_type *newer, const struct eski_proto_type *older) {
    enum group to = group_of(newer->kind);
    enum group from = group_of(older->kind);
    if (to == NAMED || from == NAMED) { /* The type's file was not supplied. */
        return is_end_of(newer->name, older->name) || is_end_of(older->name, newer->name);
    }
    if (to == from && newer->message != nullptr && older->message != nullptr) {
        return esk_slice_equal(newer->message->path, older->message->path);
    }
    if (from == MESSAGE && newer->kind == ESKI_PROTO_BYTES) {
        return true; /* The reverse is unsafe, because bytes can hold anything. */
    }
    return to == from;
}

/* Returns whether a change between singular and repeated is incompatible. A repeated numeric field
 * may be packed, which a singular field cannot read. */
static bool label_matters(const struct eski_proto_field *field) {
    enum group group = group_of(field->type.kind);
    return group != TEXT && group != MESSAGE && group != NAMED;
}

static enum esk_err refuse_change(const struct comparison *comparison, const char *format,
                                  struct esk_slice field) {
    char text[256];
    (void)snprintf(text, sizeof text, format, field.size > 180 ? 180 : (int)field.size,
                   (const char *)field.data);
    struct esk_slice path = comparison->path;
    return eski_incompatible(comparison->error, "%s in message '%.*s'", text,
                             path.size > 200 ? 200 : (int)path.size, (const char *)path.data);
}

static void describe(const struct eski_proto_type *type, char text[128]) {
    struct esk_slice name = type->message != nullptr ? type->message->path : type->name;
    if (name.size > 0) {
        (void)snprintf(text, 128, "%s%.*s", type->kind == ESKI_PROTO_GROUP ? "group " : "",
                       name.size > 110 ? 110 : (int)name.size, (const char *)name.data);
    } else {
        (void)snprintf(text, 128, "%s", eski_proto_kind_name(type->kind));
    }
}

static enum esk_err add_pair(struct comparison *comparison, const struct eski_proto_message *newer,
                             const struct eski_proto_message *older) {
    const void *const pair[2] = {newer, older};
    if (newer == nullptr || older == nullptr ||
        esk_map_put(&comparison->seen, esk_slice(pair, sizeof pair), comparison) != nullptr) {
        return ESK_OK;
    }
    if (comparison->count == PAIRS_MAX) {
        return esk_fail(comparison->error, ESK_ERR_INVALID,
                        "schema: its messages are too complex to compare; simplify it, or set the "
                        "subject's compatibility to NONE");
    }
    if (comparison->count == comparison->capacity) {
        comparison->capacity = comparison->capacity ? 2 * comparison->capacity : 64;
        comparison->pairs =
            esk_realloc(comparison->pairs, comparison->capacity * sizeof *comparison->pairs);
    }
    comparison->pairs[comparison->count++] = (struct pair){newer, older};
    return ESK_OK;
}

static enum esk_err refuse_type_change(const struct comparison *comparison,
                                       const struct eski_proto_field *field,
                                       const struct eski_proto_type *to,
                                       const struct eski_proto_type *from) {
    char names[2][128];
    struct esk_slice path = comparison->path;
    describe(from, names[0]);
    describe(to, names[1]);
    return eski_incompatible(comparison->error, "type of '%.*s.%.*s' changes from %s to %s",
                             path.size > 120 ? 120 : (int)path.size, (const char *)path.data,
                             field->name.size > 80 ? 80 : (int)field->name.size,
                             (const char *)field->name.data, names[0], names[1]);
}

static bool is_reserved(const struct eski_proto_reserved *list, struct esk_slice name,
                        int64_t number) {
    for (const struct eski_proto_reserved *r = list; r != nullptr; r = r->next) {
        bool matches = r->name.size > 0 ? esk_slice_equal(r->name, name)
                                        : number >= r->first && number <= r->last;
        if (matches) {
            return true;
        }
    }
    return false;
}

/* Checks that a closed enum keeps all older values. A reader treats an unknown value of a closed
 * enum as absent. */
static enum esk_err compare_enums(struct comparison *comparison,
                                  const struct eski_proto_enum *newer,
                                  const struct eski_proto_enum *older) {
    const void *const pair[2] = {newer, older};
    struct esk_u64_map numbers;
    enum esk_err err = ESK_OK;
    if (esk_map_put(&comparison->seen, esk_slice(pair, sizeof pair), comparison) != nullptr) {
        return ESK_OK;
    }
    esk_u64_map_init(&numbers);
    for (struct eski_proto_value *value = newer->values; value != nullptr; value = value->next) {
        esk_u64_map_put(&numbers, (uint64_t)value->number, value);
    }
    for (struct eski_proto_value *value = older->values; err == ESK_OK && value != nullptr;
         value = value->next) {
        if (esk_u64_map_get(&numbers, (uint64_t)value->number) != nullptr) {
            continue;
        }
        if (comparison->is_forward && is_reserved(newer->reserved, value->name, value->number)) {
            err = refuse_change(comparison,
                                "enum value '%.*s' takes a number or name that was reserved",
                                value->name);
        } else if (!comparison->has_confluent_rules) {
            err = eski_incompatible(comparison->error,
                                    "new schema removes value '%.*s' of the closed enum '%.*s'",
                                    value->name.size > 150 ? 150 : (int)value->name.size,
                                    (const char *)value->name.data,
                                    newer->name.size > 150 ? 150 : (int)newer->name.size,
                                    (const char *)newer->name.data);
        }
    }
    esk_u64_map_fini(&numbers);
    return err;
}

static enum esk_err compare_types(struct comparison *comparison,
                                  const struct eski_proto_field *field,
                                  const struct eski_proto_type *newer,
                                  const struct eski_proto_type *older) {
    bool is_closed = newer->enumeration != nullptr && newer->enumeration->is_closed;
    if (!types_match(newer, older) ||
        (is_closed && group_of(older->kind) == VARINT && older->kind != ESKI_PROTO_ENUM)) {
        return refuse_type_change(comparison, field, newer, older);
    }
    if (comparison->has_confluent_rules && newer->message != nullptr && older->message != nullptr &&
        !esk_slice_equal(newer->message->full_name, older->message->full_name)) {
        return refuse_change(comparison, "the type of field '%.*s' moves to another package",
                             field->name);
    }
    if (is_closed && older->enumeration != nullptr) {
        return compare_enums(comparison, newer->enumeration, older->enumeration);
    }
    return add_pair(comparison, newer->message, older->message);
}

static enum esk_err compare_field(struct comparison *comparison,
                                  const struct eski_proto_field *newer,
                                  const struct eski_proto_field *older) {
    enum esk_err err = compare_types(comparison, newer, &newer->type, &older->type);
    if (err == ESK_OK && newer->type.kind == ESKI_PROTO_MAP) {
        err = compare_types(comparison, newer, &newer->key, &older->key);
        err = err ? err : compare_types(comparison, newer, &newer->value, &older->value);
    }
    if (err) {
        return err;
    }
    if (newer->label == ESKI_PROTO_REQUIRED && older->label != ESKI_PROTO_REQUIRED) {
        return refuse_change(comparison, "field '%.*s' becomes required", newer->name);
    }
    bool was_repeated = older->label == ESKI_PROTO_REPEATED;
    bool is_repeated = newer->label == ESKI_PROTO_REPEATED;
    if (was_repeated != is_repeated && label_matters(older)) {
        return refuse_change(comparison,
                             is_repeated ? "field '%.*s' becomes repeated"
                                         : "field '%.*s' is no longer repeated",
                             newer->name);
    }
    return ESK_OK;
}

/* Checks that older fields that now share a oneof already shared one, and that no member is removed
 * from a oneof that still exists. */
static enum esk_err compare_oneofs(const struct comparison *comparison, const struct pair *pair,
                                   const struct esk_u64_map *older,
                                   const struct esk_u64_map *newer) {
    struct esk_u64_map first; /* Maps each newer oneof to the first older field found in it. */
    struct esk_u64_map kept;  /* The older oneofs that still have a member in a newer oneof. */
    enum esk_err err = ESK_OK;
    esk_u64_map_init(&first);
    esk_u64_map_init(&kept);
    for (const struct eski_proto_field *field = pair->newer->fields;
         err == ESK_OK && field != nullptr; field = field->next) {
        struct eski_proto_field *before = esk_u64_map_get(older, field->number);
        if (field->oneof == nullptr || before == nullptr) {
            continue;
        }
        if (before->oneof != nullptr) {
            esk_u64_map_put(&kept, (uint64_t)(uintptr_t)before->oneof, before);
        }
        uint64_t key = (uint64_t)(uintptr_t)field->oneof;
        const struct eski_proto_field *other = esk_u64_map_get(&first, key);
        if (other == nullptr) {
            esk_u64_map_put(&first, key, before);
        } else if (before->oneof == nullptr || before->oneof != other->oneof) {
            err = refuse_change(comparison, "several older fields move into oneof '%.*s'",
                                field->oneof->name);
        }
    }
    for (const struct eski_proto_field *field = pair->older->fields;
         err == ESK_OK && field != nullptr; field = field->next) {
        if (field->oneof != nullptr && esk_u64_map_get(newer, field->number) == nullptr &&
            esk_u64_map_get(&kept, (uint64_t)(uintptr_t)field->oneof) != nullptr) {
            err =
                refuse_change(comparison, "new schema removes '%.*s' from its oneof", field->name);
        }
    }
    esk_u64_map_fini(&first);
    esk_u64_map_fini(&kept);
    return err;
}

static void read_numbers(struct esk_u64_map *numbers, const struct eski_proto_message *message) {
    esk_u64_map_init(numbers);
    for (struct eski_proto_field *field = message->fields; field != nullptr; field = field->next) {
        esk_u64_map_put(numbers, field->number, field);
    }
}

static enum esk_err refuse_reuse(const struct comparison *comparison,
                                 const struct eski_proto_field *field) {
    return refuse_change(comparison, "field '%.*s' takes a number or name that was reserved",
                         field->name);
}

/* In a forward check, the later version may reserve a field unless it also reuses a reserved one.
 * A reuse alone passes, because the earlier version skips that field. */
static enum esk_err check_forward_reuse(const struct comparison *comparison,
                                        const struct pair *pair) {
    for (const struct eski_proto_field *field = pair->older->fields; field != nullptr;
         field = field->next) {
        if (is_reserved(pair->newer->reserved, field->name, field->number)) {
            return refuse_reuse(comparison, field);
        }
    }
    return ESK_OK;
}

/* Compares fields by number. A field may have been an extension or may have become one. */
static enum esk_err compare_fields(struct comparison *comparison, const struct pair *pair,
                                   const struct esk_u64_map *older,
                                   const struct esk_u64_map *newer) {
    enum esk_err err = ESK_OK;
    bool has_reserved = false;
    for (const struct eski_proto_field *field = pair->newer->fields;
         err == ESK_OK && field != nullptr; field = field->next) {
        const struct eski_proto_field *before = esk_u64_map_get(older, field->number);
        if (before == nullptr) {
            before =
                eski_proto_extension(comparison->sets[1], pair->older->full_name, field->number);
        }
        if (before != nullptr) {
            err = compare_field(comparison, field, before);
        } else if (field->label == ESKI_PROTO_REQUIRED) {
            err = refuse_change(comparison, "new schema adds required field '%.*s'", field->name);
        } else if (!has_reserved &&
                   is_reserved(pair->older->reserved, field->name, field->number)) {
            has_reserved = true;
            if (!comparison->is_forward) {
                return refuse_reuse(comparison, field);
            }
            err = check_forward_reuse(comparison, pair);
        }
    }
    for (const struct eski_proto_field *field = pair->older->fields;
         err == ESK_OK && field != nullptr; field = field->next) {
        const struct eski_proto_field *extension =
            esk_u64_map_get(newer, field->number) == nullptr
                ? eski_proto_extension(comparison->sets[0], pair->newer->full_name, field->number)
                : nullptr;
        if (extension != nullptr) {
            err = compare_field(comparison, extension, field);
        }
        if (err == ESK_OK && comparison->has_confluent_rules &&
            field->label == ESKI_PROTO_REQUIRED &&
            esk_u64_map_get(newer, field->number) == nullptr) {
            err =
                refuse_change(comparison, "new schema removes required field '%.*s'", field->name);
        }
    }
    return err;
}

static enum esk_err compare_messages(struct comparison *comparison, const struct pair *pair) {
    struct esk_u64_map older;
    struct esk_u64_map newer;
    read_numbers(&older, pair->older);
    read_numbers(&newer, pair->newer);
    comparison->path = pair->newer->path;
    enum esk_err err = compare_fields(comparison, pair, &older, &newer);
    err = err ? err : compare_oneofs(comparison, pair, &older, &newer);
    esk_u64_map_fini(&older);
    esk_u64_map_fini(&newer);
    return err;
}

/* Returns the newer message with the same path, in the newer file's package or else in the older
 * package, or nullptr. */
static const struct eski_proto_message *find_match(const struct comparison *comparison,
                                                   const struct eski_proto_message *older) {
    const struct eski_proto_message *match =
        eski_proto_message_of(comparison->sets[0], comparison->sets[0]->main->package, older->path);
    return match != nullptr
               ? match
               : eski_proto_message_of(comparison->sets[0], older->file->package, older->path);
}

static enum esk_err compare_extensions(struct comparison *comparison,
                                       const struct eski_proto_message *scope) {
    enum esk_err err = ESK_OK;
    for (const struct eski_proto_field *older = scope->extensions;
         err == ESK_OK && older != nullptr; older = older->next) {
        const struct eski_proto_message *extended = older->extendee.message;
        const struct eski_proto_message *match =
            extended != nullptr ? find_match(comparison, extended) : nullptr;
        struct esk_slice name = match != nullptr ? match->full_name : older->extendee.name;
        const struct eski_proto_field *newer =
            eski_proto_extension(comparison->sets[0], name, older->number);
        comparison->path = match != nullptr ? match->path : name;
        err = newer != nullptr ? compare_field(comparison, newer, older) : ESK_OK;
    }
    return err;
}

static enum esk_err add_messages(struct comparison *comparison,
                                 const struct eski_proto_message *scope) {
    enum esk_err err = compare_extensions(comparison, scope);
    for (const struct eski_proto_message *message = scope->messages;
         err == ESK_OK && message != nullptr; message = message->next) {
        if (message->is_map_entry) {
            continue; /* A map entry is compared through its map field. */
        }
        const struct eski_proto_message *match = find_match(comparison, message);
        err = match != nullptr
                  ? add_pair(comparison, match, message)
                  : eski_incompatible(comparison->error, "new schema removes message '%.*s'",
                                      message->path.size > 300 ? 300 : (int)message->path.size,
                                      (const char *)message->path.data);
        err = err ? err : add_messages(comparison, message);
    }
    return err;
}

static enum esk_err compare_packages(struct esk_slice newer, struct esk_slice older,
                                     struct esk_error *error) {
    if (esk_slice_equal(newer, older)) {
        return ESK_OK;
    }
    return eski_incompatible(
        error, "the package changes from '%.*s' to '%.*s'",
        older.size > 200 ? 200 : (int)older.size, older.size > 0 ? (const char *)older.data : "",
        newer.size > 200 ? 200 : (int)newer.size, newer.size > 0 ? (const char *)newer.data : "");
}

/* The caller sets only the rules in `comparison`. */
static enum esk_err compare_files(const struct esk_schema_source *newer,
                                  const struct esk_schema_source *older,
                                  struct comparison comparison, struct esk_error *error) {
    struct eski_proto_set sets[2];
    struct esk_error own[2];
    const bool is_lenient = true;
    enum esk_err err =
        eski_proto_init(&sets[0], newer, is_lenient, error != nullptr ? error : &own[0]);
    enum esk_err older_err = eski_proto_init(&sets[1], older, is_lenient,
                                             error != nullptr && err == ESK_OK ? error : &own[1]);
    if (err == ESK_OK) {
        err = older_err;
    }
    comparison.sets[0] = &sets[0];
    comparison.sets[1] = &sets[1];
    comparison.error = error;
    esk_map_init(&comparison.seen);
    if (err == ESK_OK && comparison.has_confluent_rules) {
        err = compare_packages(sets[0].main->package, sets[1].main->package, error);
    }
    if (err == ESK_OK) {
        err = add_messages(&comparison, &sets[1].main->top);
    }
    for (size_t i = 0; err == ESK_OK && i < comparison.count; i++) {
        /* Copied, because the array may be reallocated. */
        const struct pair pair = comparison.pairs[i];
        err = compare_messages(&comparison, &pair);
    }
    free(comparison.pairs);
    esk_map_fini(&comparison.seen);
    eski_proto_fini(&sets[0]);
    eski_proto_fini(&sets[1]);
    return err;
}

enum esk_err eski_protobuf_backward(const struct esk_schema_source *newer,
                                    const struct esk_schema_source *older,
                                    struct esk_error *error) {
    return compare_files(newer, older, (struct comparison){0}, error);
}

enum esk_err eski_protobuf_backward_confluent(const struct esk_schema_source *newer,
                                              const struct esk_schema_source *older,
                                              struct esk_error *error) {
    return compare_files(newer, older, (struct comparison){.has_confluent_rules = true}, error);
}

enum esk_err eski_protobuf_forward_confluent(const struct esk_schema_source *reader,
                                             const struct esk_schema_source *writer,
                                             struct esk_error *error) {
    return compare_files(reader, writer,
                         (struct comparison){.has_confluent_rules = true, .is_forward = true},
                         error);
}
