/* SPDX-License-Identifier: Apache-2.0 */
/* Parses Avro schemas from JSON, by the rules of Avro's Java library as Confluent's registry uses
 * it. Unlike in the specification, namespaces and aliases may be any text, a name may be used
 * before its definition, and a reference's definition may be repeated. The JSON parser limits the
 * depth. */
#include "schema/avro/avro_private.h"

#include <stdcountof.h>
#include <stdlib.h>

#define ARENA_BYTES_MAX ((size_t)1 << 30)

const char *const eski_avro_kind_names[] = {
    [ESKI_AVRO_NULL] = "null",   [ESKI_AVRO_BOOLEAN] = "boolean", [ESKI_AVRO_INT] = "int",
    [ESKI_AVRO_LONG] = "long",   [ESKI_AVRO_FLOAT] = "float",     [ESKI_AVRO_DOUBLE] = "double",
    [ESKI_AVRO_BYTES] = "bytes", [ESKI_AVRO_STRING] = "string",   [ESKI_AVRO_RECORD] = "record",
    [ESKI_AVRO_ENUM] = "enum",   [ESKI_AVRO_FIXED] = "fixed",     [ESKI_AVRO_ARRAY] = "array",
    [ESKI_AVRO_MAP] = "map",     [ESKI_AVRO_UNION] = "union",
};

static const struct eski_avro primitives[] = {
    {.kind = ESKI_AVRO_NULL},  {.kind = ESKI_AVRO_BOOLEAN}, {.kind = ESKI_AVRO_INT},
    {.kind = ESKI_AVRO_LONG},  {.kind = ESKI_AVRO_FLOAT},   {.kind = ESKI_AVRO_DOUBLE},
    {.kind = ESKI_AVRO_BYTES}, {.kind = ESKI_AVRO_STRING},
};

struct parser {
    struct eski_avro_schema *schema;
    struct esk_error *error;
    size_t undefined_count; /* The names that were used, but have no definition yet. */
};

static enum esk_err refuse_schema(const struct parser *parser, const char *what,
                                  struct esk_slice name) {
    return esk_fail(parser->error, ESK_ERR_INVALID, "schema: %s '%.*s'", what,
                    name.size > 200 ? 200 : (int)name.size, (const char *)name.data);
}

/* Allocates a zeroed array in the arena. Memory use is at most a constant multiple of the text's
 * size, which is below the arena's limit. */
static void *allocate(struct parser *parser, size_t count, size_t size) {
    void *memory = esk_arena_alloc_array(&parser->schema->arena, count ? count : 1, size);
    if (memory == nullptr) {
        esk_error_set(parser->error, ESK_ERR_TOO_LARGE,
                      "schema: it is too large; use fewer types and fields");
    }
    return memory;
}

/* --- Parsing names and namespaces --- */

/* Every character outside of ASCII counts as a letter. */
static bool is_name(struct esk_slice name) {
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i];
        bool is_letter = (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_' || c >= 0x80;
        if (!is_letter && (i == 0 || c < '0' || c > '9')) {
            return false;
        }
    }
    return name.size > 0;
}

size_t eski_avro_last_part(struct esk_slice name) {
    size_t at = name.size;
    while (at > 0 && name.data[at - 1] != '.') {
        at--;
    }
    return at; /* The offset after the last dot, or 0. */
}

static struct esk_slice space_of(struct esk_slice full_name) {
    size_t at = eski_avro_last_part(full_name);
    return esk_slice(full_name.data, at > 0 ? at - 1 : 0);
}

/* Qualifies a name with a namespace. A name that contains a dot is already a full name. */
static enum esk_err full_name(struct parser *parser, struct esk_slice name, struct esk_slice space,
                              struct esk_slice *full) {
    if (eski_avro_last_part(name) == 1) { /* ".Name" is in the empty namespace. */
        *full = esk_slice(name.data + 1, name.size - 1);
        return ESK_OK;
    }
    if (space.size == 0 || eski_avro_last_part(name) > 0) {
        *full = name;
        return ESK_OK;
    }
    uint8_t *bytes = allocate(parser, space.size + 1 + name.size, 1);
    if (bytes == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    memcpy(bytes, space.data, space.size);
    bytes[space.size] = '.';
    memcpy(bytes + space.size + 1, name.data, name.size);
    *full = esk_slice(bytes, space.size + 1 + name.size);
    return ESK_OK;
}

/* Parses an array of names and qualifies each with *space, unless `space` is nullptr. */
static enum esk_err read_names(struct parser *parser, const struct esk_json_value *value,
                               const char *what, const struct esk_slice *space,
                               struct eski_avro_names *names) {
    struct esk_json_iterator iterator = esk_json_each(value);
    struct esk_json_value element;
    if (value->type != ESK_JSON_ARRAY) {
        return esk_fail(parser->error, ESK_ERR_INVALID, "schema: '%s' must be an array of names",
                        what);
    }
    names->names = allocate(parser, esk_json_count(value), sizeof(struct esk_slice));
    if (names->names == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    while (esk_json_next_element(&iterator, &element)) {
        if (element.type != ESK_JSON_STRING ||
            (strcmp(what, "symbols") == 0 && !is_name(element.string))) {
            return esk_fail(parser->error, ESK_ERR_INVALID,
                            "schema: '%s' must be an array of names", what);
        }
        struct esk_slice *name = &names->names[names->count++];
        *name = element.string;
        enum esk_err err =
            space != nullptr ? full_name(parser, element.string, *space, name) : ESK_OK;
        if (err) {
            return err;
        }
    }
    return ESK_OK;
}

/* Parses the name, namespace and aliases of a named type. */
static enum esk_err read_head(struct parser *parser, const struct esk_json_value *object,
                              struct esk_slice space, struct eski_avro *type) {
    struct esk_json_value value;
    if (!esk_json_find(object, "name", &value) || value.type != ESK_JSON_STRING) {
        return esk_fail(parser->error, ESK_ERR_INVALID, "schema: a %s must have a 'name'",
                        eski_avro_kind_names[type->kind]);
    }
    struct esk_slice name = value.string;
    if (esk_json_find(object, "namespace", &value) && value.type == ESK_JSON_STRING) {
        space = value.string;
    }
    enum esk_err err = full_name(parser, name, space, &type->full_name);
    if (err) {
        return err;
    }
    size_t dot = eski_avro_last_part(type->full_name);
    type->name = esk_slice(type->full_name.data + dot, type->full_name.size - dot);
    if (!is_name(type->name)) {
        return refuse_schema(parser, "invalid name:", name);
    }
    for (size_t i = 0; dot == 0 && i < countof(primitives); i++) {
        if (esk_slice_equal(type->name, esk_slice_text(eski_avro_kind_names[i]))) {
            return refuse_schema(parser, "a type cannot have a primitive type's name:", type->name);
        }
    }
    if (esk_json_find(object, "aliases", &value)) {
        const struct esk_slice own = space_of(type->full_name);
        err = read_names(parser, &value, "aliases", &own, &type->aliases);
    }
    return err;
}

/* --- Parsing type definitions --- */

static enum esk_err parse(struct parser *parser, const struct esk_json_value *value,
                          struct esk_slice space, const struct eski_avro **type);

static enum esk_err find_named(struct parser *parser, struct esk_slice name, struct esk_slice space,
                               const struct eski_avro **type) {
    for (size_t i = 0; i < countof(primitives); i++) {
        if (esk_slice_equal(name, esk_slice_text(eski_avro_kind_names[i]))) {
            *type = &primitives[i];
            return ESK_OK;
        }
    }
    struct esk_slice full;
    enum esk_err err = full_name(parser, name, space, &full);
    if (err) {
        return err;
    }
    *type = esk_map_get(&parser->schema->named, full);
    if (*type == nullptr) {
        *type = esk_map_get(&parser->schema->named, name);
    }
    if (*type != nullptr) {
        return ESK_OK;
    }
    struct eski_avro *undefined = allocate(parser, 1, sizeof *undefined);
    if (undefined == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    *undefined = (struct eski_avro){.kind = ESKI_AVRO_RECORD, .full_name = full, .name = name};
    esk_map_put(&parser->schema->named, full, undefined);
    parser->undefined_count++;
    *type = undefined;
    return ESK_OK;
}

static bool is_defined(const struct eski_avro *named) {
    return named->source.type == ESK_JSON_OBJECT;
}

static enum esk_err check_all_defined(const struct parser *parser) {
    void *type;
    for (size_t at = 0; parser->undefined_count > 0 &&
                        esk_map_next(&parser->schema->named, &at, nullptr, &type);) {
        if (!is_defined(type)) {
            return refuse_schema(parser, "unknown type", ((const struct eski_avro *)type)->name);
        }
    }
    return ESK_OK;
}

static enum esk_err parse_field(struct parser *parser, const struct esk_json_value *object,
                                struct esk_slice space, struct eski_avro_field *field) {
    struct esk_json_value value;
    if (object->type != ESK_JSON_OBJECT || !esk_json_find(object, "name", &value) ||
        value.type != ESK_JSON_STRING) {
        return esk_fail(parser->error, ESK_ERR_INVALID,
                        "schema: a field must be an object with a 'name'");
    }
    field->name = value.string;
    field->source = *object;
    if (!is_name(field->name)) {
        return refuse_schema(parser, "invalid field name:", field->name);
    }
    if (!esk_json_find(object, "type", &value)) {
        return refuse_schema(parser, "'type' is missing in field", field->name);
    }
    enum esk_err err = parse(parser, &value, space, &field->type);
    if (err == ESK_OK && esk_json_find(object, "aliases", &value)) {
        err = read_names(parser, &value, "aliases", nullptr, &field->aliases);
    }
    if (err == ESK_OK && esk_json_find(object, "default", &field->default_value)) {
        field->has_default = true;
        field->next_default = parser->schema->defaults;
        parser->schema->defaults = field;
    }
    return err;
}

static enum esk_err parse_record(struct parser *parser, const struct esk_json_value *object,
                                 struct eski_avro *record) {
    struct esk_json_value list;
    if (!esk_json_find(object, "fields", &list) || list.type != ESK_JSON_ARRAY) {
        return refuse_schema(parser, "the array 'fields' is missing in record", record->full_name);
    }
    record->fields = allocate(parser, esk_json_count(&list), sizeof *record->fields);
    if (record->fields == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    struct esk_map names;
    esk_map_init(&names);
    struct esk_json_iterator iterator = esk_json_each(&list);
    struct esk_json_value element;
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && esk_json_next_element(&iterator, &element)) {
        struct eski_avro_field *field = &record->fields[record->field_count++];
        err = parse_field(parser, &element, space_of(record->full_name), field);
        if (err == ESK_OK && esk_map_put(&names, field->name, field) != nullptr) {
            err = refuse_schema(parser, "a record has two fields named", field->name);
        }
    }
    esk_map_fini(&names);
    return err;
}

static enum esk_err parse_enum(struct parser *parser, const struct esk_json_value *object,
                               struct eski_avro *type) {
    struct esk_json_value value;
    if (!esk_json_find(object, "symbols", &value)) {
        return refuse_schema(parser, "'symbols' is missing in enum", type->full_name);
    }
    enum esk_err err = read_names(parser, &value, "symbols", nullptr, &type->symbols);
    struct esk_map seen;
    esk_map_init(&seen);
    for (size_t i = 0; err == ESK_OK && i < type->symbols.count; i++) {
        if (esk_map_put(&seen, type->symbols.names[i], type) != nullptr) {
            err = refuse_schema(parser, "an enum repeats the symbol", type->symbols.names[i]);
        }
    }
    if (err == ESK_OK && esk_json_find(object, "default", &value) &&
        value.type == ESK_JSON_STRING) {
        if (esk_map_get(&seen, value.string) == nullptr) {
            err = refuse_schema(parser, "the default is not a symbol of enum", type->full_name);
        } else {
            type->default_symbol = value.string;
        }
    }
    esk_map_fini(&seen);
    return err;
}

static enum esk_err parse_union(struct parser *parser, const struct esk_json_value *list,
                                struct esk_slice space, struct eski_avro *type) {
    struct esk_json_iterator iterator = esk_json_each(list);
    struct esk_json_value element;
    struct esk_map seen; /* The type names and full names so far; each may occur once. */
    enum esk_err err = ESK_OK;
    type->kind = ESKI_AVRO_UNION;
    type->branches = allocate(parser, esk_json_count(list), sizeof *type->branches);
    if (type->branches == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    esk_map_init(&seen);
    while (err == ESK_OK && esk_json_next_element(&iterator, &element)) {
        const struct eski_avro *branch = nullptr;
        err = parse(parser, &element, space, &branch);
        if (err) {
            break;
        }
        struct esk_slice name = eski_avro_name_of(branch);
        if (branch->kind == ESKI_AVRO_UNION) {
            err = esk_fail(parser->error, ESK_ERR_INVALID,
                           "schema: a union must not hold another directly");
        } else if (esk_map_put(&seen, name, type) != nullptr) {
            err = refuse_schema(parser, "a union repeats the type", name);
        }
        type->branches[type->branch_count++] = branch;
    }
    esk_map_fini(&seen);
    return err;
}

/* Returns the number of decimal digits that always fit in a signed integer of this size. log10(2)
 * is 0.30103. */
static uint64_t digits_max(uint64_t size_bytes) {
    return size_bytes > 1000000 ? UINT64_MAX
           : size_bytes == 0    ? 0
                                : (8 * size_bytes - 1) * 30103 / 100000;
}

static bool read_decimal(struct eski_avro *type, const struct esk_json_value *object) {
    struct esk_json_value value;
    if (!esk_json_find(object, "precision", &value) || !esk_json_uint64(&value, &type->precision) ||
        type->precision == 0 ||
        (type->kind == ESKI_AVRO_FIXED && type->precision > digits_max(type->size_bytes))) {
        return false;
    }
    return !esk_json_find(object, "scale", &value) ||
           (esk_json_uint64(&value, &type->scale) && type->scale <= type->precision);
}

/* Reads the type's logicalType. A logical type that the specification does not define is kept,
 * because it may affect the value's meaning. An invalid logical type, such as a date on a string,
 * is ignored. */
static void read_logical(struct eski_avro *type, const struct esk_json_value *object) {
    static const struct {
        const char *name;
        enum eski_avro_kind kinds[2];
        unsigned size_bytes; /* The required size of a fixed; 0 for any size. */
    } known[] = {
        {"decimal", {ESKI_AVRO_BYTES, ESKI_AVRO_FIXED}, 0},
        {"big-decimal", {ESKI_AVRO_BYTES, ESKI_AVRO_BYTES}, 0},
        {"uuid", {ESKI_AVRO_STRING, ESKI_AVRO_FIXED}, 16},
        {"date", {ESKI_AVRO_INT, ESKI_AVRO_INT}, 0},
        {"time-millis", {ESKI_AVRO_INT, ESKI_AVRO_INT}, 0},
        {"time-micros", {ESKI_AVRO_LONG, ESKI_AVRO_LONG}, 0},
        {"timestamp-millis", {ESKI_AVRO_LONG, ESKI_AVRO_LONG}, 0},
        {"timestamp-micros", {ESKI_AVRO_LONG, ESKI_AVRO_LONG}, 0},
        {"timestamp-nanos", {ESKI_AVRO_LONG, ESKI_AVRO_LONG}, 0},
        {"local-timestamp-millis", {ESKI_AVRO_LONG, ESKI_AVRO_LONG}, 0},
        {"local-timestamp-micros", {ESKI_AVRO_LONG, ESKI_AVRO_LONG}, 0},
        {"local-timestamp-nanos", {ESKI_AVRO_LONG, ESKI_AVRO_LONG}, 0},
        {"duration", {ESKI_AVRO_FIXED, ESKI_AVRO_FIXED}, 12},
    };
    struct esk_json_value value;
    bool is_valid = esk_json_find(object, "logicalType", &value) && value.type == ESK_JSON_STRING;
    for (size_t i = 0; is_valid && i < countof(known); i++) {
        if (esk_slice_equal(value.string, esk_slice_text(known[i].name))) {
            is_valid = (type->kind == known[i].kinds[0] || type->kind == known[i].kinds[1]) &&
                       (type->kind != ESKI_AVRO_FIXED || known[i].size_bytes == 0 ||
                        known[i].size_bytes == type->size_bytes) &&
                       (i > 0 || read_decimal(type, object));
        }
    }
    if (is_valid) {
        type->logical = value.string;
    }
}

static bool is_same_definition(const struct eski_avro *one, const struct eski_avro *other);

/* All uses of a name lead to its first definition, so named types are compared by address. */
static bool is_same_type(const struct eski_avro *one, const struct eski_avro *other) {
    return one == other ||
           (one != nullptr && other != nullptr &&
            one->full_name.size + other->full_name.size == 0 && is_same_definition(one, other));
}

static bool is_same_definition(const struct eski_avro *one, const struct eski_avro *other) {
    bool is_same =
        one->kind == other->kind && one->field_count == other->field_count &&
        one->symbols.count == other->symbols.count && one->branch_count == other->branch_count &&
        one->size_bytes == other->size_bytes && esk_slice_equal(one->logical, other->logical) &&
        one->precision == other->precision && one->scale == other->scale &&
        is_same_type(one->element, other->element);
    for (size_t i = 0; is_same && i < one->field_count; i++) {
        is_same = esk_slice_equal(one->fields[i].name, other->fields[i].name) &&
                  is_same_type(one->fields[i].type, other->fields[i].type);
    }
    for (size_t i = 0; is_same && i < one->symbols.count; i++) {
        is_same = esk_slice_equal(one->symbols.names[i], other->symbols.names[i]);
    }
    for (size_t i = 0; is_same && i < one->branch_count; i++) {
        is_same = is_same_type(one->branches[i], other->branches[i]);
    }
    return is_same;
}

/* Parses a record, enum or fixed, whose kind and source are set. */
static enum esk_err parse_named(struct parser *parser, struct esk_slice space,
                                struct eski_avro *type, const struct eski_avro **found) {
    const struct esk_json_value *object = &type->source;
    struct esk_json_value size;
    enum esk_err err = read_head(parser, object, space, type);
    if (err) {
        return err;
    }
    type->text_number = parser->schema->text_count;
    struct eski_avro *first = esk_map_get(&parser->schema->named, type->full_name);
    if (first == nullptr) {
        first = type;
        esk_map_put(&parser->schema->named, type->full_name, type);
    } else if (!is_defined(first)) {
        *first = *type;
        type = first;
        parser->undefined_count--;
    }
    *found = first;
    if (type->kind == ESKI_AVRO_RECORD) {
        err = parse_record(parser, object, type);
    } else if (type->kind == ESKI_AVRO_ENUM) {
        err = parse_enum(parser, object, type);
    } else if (esk_json_find(object, "size", &size) && esk_json_uint64(&size, &type->size_bytes)) {
        read_logical(type, object);
    } else {
        err = refuse_schema(parser, "'size' must be 0 or more in fixed", type->full_name);
    }
    if (err == ESK_OK && first != type &&
        (first->text_number == type->text_number || !is_same_definition(first, type))) {
        err = refuse_schema(parser, "defined twice:", type->full_name);
    }
    return err;
}

static enum esk_err parse_object(struct parser *parser, const struct esk_json_value *object,
                                 struct esk_slice space, const struct eski_avro **found) {
    static const enum eski_avro_kind kinds[] = {
        ESKI_AVRO_NULL,   ESKI_AVRO_BOOLEAN, ESKI_AVRO_INT,    ESKI_AVRO_LONG,   ESKI_AVRO_FLOAT,
        ESKI_AVRO_DOUBLE, ESKI_AVRO_BYTES,   ESKI_AVRO_STRING, ESKI_AVRO_RECORD, ESKI_AVRO_ENUM,
        ESKI_AVRO_FIXED,  ESKI_AVRO_ARRAY,   ESKI_AVRO_MAP};
    struct esk_json_value value;
    if (!esk_json_find(object, "type", &value)) {
        return esk_fail(parser->error, ESK_ERR_INVALID, "schema: an object must have a 'type'");
    }
    if (value.type != ESK_JSON_STRING) { /* Some tools write {"type":{"type":"string"}}. */
        struct esk_json_value logical;
        return !parser->schema->is_lenient && esk_json_find(object, "logicalType", &logical)
                   ? esk_fail(parser->error, ESK_ERR_INVALID,
                              "schema: 'logicalType' must be in the object that names its type")
                   : parse(parser, &value, space, found);
    }
    enum eski_avro_kind kind = ESKI_AVRO_UNION;
    for (size_t i = 0; i < countof(kinds); i++) {
        if (esk_slice_equal(value.string, esk_slice_text(eski_avro_kind_names[kinds[i]]))) {
            kind = kinds[i];
        }
    }
    if (esk_slice_equal(value.string, esk_slice_text("error"))) {
        kind = ESKI_AVRO_RECORD; /* An Avro protocol's error is encoded like a record. */
    }
    if (kind == ESKI_AVRO_UNION) { /* No kind matched, so this names a previously defined type. */
        return find_named(parser, value.string, space, found);
    }
    struct eski_avro *type = allocate(parser, 1, sizeof *type);
    if (type == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    type->kind = kind;
    type->source = *object;
    *found = type;
    if (kind <= ESKI_AVRO_STRING) {
        read_logical(type, object);
        return ESK_OK;
    }
    if (kind == ESKI_AVRO_ARRAY || kind == ESKI_AVRO_MAP) {
        const char *key = kind == ESKI_AVRO_ARRAY ? "items" : "values";
        return esk_json_find(object, key, &value)
                   ? parse(parser, &value, space, &type->element)
                   : esk_fail(parser->error, ESK_ERR_INVALID, "schema: no '%s' in %s", key,
                              eski_avro_kind_names[kind]);
    }
    return parse_named(parser, space, type, found);
}

static enum esk_err parse(struct parser *parser, const struct esk_json_value *value,
                          struct esk_slice space, const struct eski_avro **type) {
    if (value->type == ESK_JSON_STRING) {
        return find_named(parser, value->string, space, type);
    }
    if (value->type == ESK_JSON_OBJECT) {
        return parse_object(parser, value, space, type);
    }
    if (value->type != ESK_JSON_ARRAY) {
        return esk_fail(parser->error, ESK_ERR_INVALID,
                        "schema: a type must be a name, an object or an array, not %s",
                        esk_json_type_name(value->type));
    }
    struct eski_avro *found = allocate(parser, 1, sizeof *found);
    *type = found;
    return found == nullptr ? ESK_ERR_TOO_LARGE : parse_union(parser, value, space, found);
}

static enum esk_err parse_text(struct parser *parser, const struct esk_schema_source *source,
                               size_t index) {
    struct eski_json_text *text = &parser->schema->texts[index];
    struct esk_slice bytes =
        index < source->reference_count ? source->references[index].text : source->text;
    parser->schema->text_count = index + 1;
    enum esk_err err = eski_json_text_init(text, bytes, parser->error);
    if (err == ESK_OK) {
        err = parse(parser, &text->root, esk_slice(nullptr, 0), &parser->schema->roots[index]);
    }
    err = err ? err : check_all_defined(parser);
    return eski_wrap_reference(source, index, parser->error, err);
}

enum esk_err eski_avro_init(struct eski_avro_schema *schema, const struct esk_schema_source *source,
                            bool is_lenient, struct esk_error *error) {
    size_t count = source->reference_count + 1;
    memset(schema, 0, sizeof *schema);
    schema->is_lenient = is_lenient;
    esk_arena_init(&schema->arena, ARENA_BYTES_MAX);
    esk_map_init(&schema->named);
    schema->texts = esk_alloc_zeroed(count, sizeof *schema->texts);
    schema->roots = esk_alloc_zeroed(count, sizeof *schema->roots);
    struct parser parser = {.schema = schema, .error = error};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < count; i++) {
        err = parse_text(&parser, source, i);
    }
    schema->root = schema->roots[count - 1];
    return err || is_lenient ? err : eski_avro_check_defaults(schema, error);
}

void eski_avro_fini(struct eski_avro_schema *schema) {
    for (size_t i = 0; i < schema->text_count; i++) {
        eski_json_text_fini(&schema->texts[i]);
    }
    free(schema->texts);
    free(schema->roots);
    esk_map_fini(&schema->named);
    esk_arena_fini(&schema->arena);
}
