/* SPDX-License-Identifier: Apache-2.0 */
/* Analyses JSON Schemas statically: which types they allow, which values they enumerate, and
 * whether two schemas are disjoint. */
#include "schema/json/compare_private.h"

#include <stdcountof.h>

#define DEPTH_MAX 8 /* The nesting of branches and references examined to determine types. */
/* A longer enum is ignored beside a const, because it is compared once for each of its values. */
#define SHORT_ENUM_MAX 16

/* --- The types that a schema allows --- */

static unsigned type_of_name(struct esk_slice name) {
    static const struct {
        const char *name;
        unsigned types;
    } table[] = {
        {"null", ESKI_JSON_TYPE_NULL},       {"boolean", ESKI_JSON_TYPE_BOOLEAN},
        {"integer", ESKI_JSON_TYPE_INTEGER}, {"number", ESKI_JSON_TYPE_NUMBER},
        {"string", ESKI_JSON_TYPE_STRING},   {"array", ESKI_JSON_TYPE_ARRAY},
        {"object", ESKI_JSON_TYPE_OBJECT},
    };
    for (size_t i = 0; i < countof(table); i++) {
        if (esk_slice_equal(name, esk_slice_text(table[i].name))) {
            return table[i].types;
        }
    }
    return ESKI_JSON_TYPE_ANY;
}

static unsigned type_of_value(const struct esk_json_value *value) {
    switch (value->type) {
    case ESK_JSON_NULL:
        return ESKI_JSON_TYPE_NULL;
    case ESK_JSON_BOOL:
        return ESKI_JSON_TYPE_BOOLEAN;
    case ESK_JSON_STRING:
        return ESKI_JSON_TYPE_STRING;
    case ESK_JSON_ARRAY:
        return ESKI_JSON_TYPE_ARRAY;
    case ESK_JSON_OBJECT:
        return ESKI_JSON_TYPE_OBJECT;
    case ESK_JSON_REAL:
        return value->real == __builtin_floor(value->real) ? ESKI_JSON_TYPE_INTEGER
                                                           : ESKI_JSON_TYPE_FRACTION;
    default:
        return ESKI_JSON_TYPE_INTEGER;
    }
}

unsigned eski_json_named_types(const struct esk_json_value *type) {
    struct esk_json_iterator iterator = esk_json_each(type);
    struct esk_json_value element;
    unsigned types = 0;
    if (type->type == ESK_JSON_STRING) {
        return type_of_name(type->string);
    }
    while (esk_json_next_element(&iterator, &element)) {
        types |=
            element.type == ESK_JSON_STRING ? type_of_name(element.string) : ESKI_JSON_TYPE_ANY;
    }
    return type->type == ESK_JSON_ARRAY ? types : ESKI_JSON_TYPE_ANY;
}

static unsigned types_within(struct eski_json_comparison *comparison,
                             const struct eski_json_subschema *subschema, unsigned depth);

static unsigned types_of_branches(struct eski_json_comparison *comparison,
                                  const struct eski_json_subschema *subschema, const char *keyword,
                                  unsigned depth) {
    struct esk_json_value value;
    unsigned types = 0;
    if (depth == DEPTH_MAX || !esk_json_find(&subschema->value, keyword, &value) ||
        value.type != ESK_JSON_ARRAY) {
        return ESKI_JSON_TYPE_ANY;
    }
    struct esk_json_iterator iterator = esk_json_each(&value);
    while (types != ESKI_JSON_TYPE_ANY && esk_json_next_element(&iterator, &value)) {
        struct eski_json_subschema branch = {subschema->schema, value, subschema->draft, 0};
        types |= types_within(comparison, &branch, depth + 1);
    }
    return types;
}

static unsigned types_of_object(struct eski_json_comparison *comparison,
                                const struct eski_json_subschema *subschema, unsigned depth) {
    struct esk_json_value value;
    unsigned types = ESKI_JSON_TYPE_ANY;
    comparison->work += 1 + esk_json_count(&subschema->value);
    const struct eski_json_link *link =
        (subschema->flags & ESKI_JSON_FLAT) == 0 && depth < DEPTH_MAX
            ? eski_json_link_of(subschema->schema, &subschema->value)
            : nullptr;
    if (link != nullptr && link->is_known) {
        struct eski_json_subschema target = {subschema->schema, link->target, link->draft, 0};
        types = types_within(comparison, &target, depth + 1);
        if (link->from->draft <= ESKI_JSON_DRAFT_7) {
            return types;
        }
    }
    if (esk_json_find(&subschema->value, "type", &value)) {
        types &= eski_json_named_types(&value);
    }
    if (esk_json_find(&subschema->value, "const", &value)) {
        types &= type_of_value(&value);
    }
    if (esk_json_find(&subschema->value, "enum", &value) && value.type == ESK_JSON_ARRAY) {
        struct esk_json_iterator iterator = esk_json_each(&value);
        unsigned of_values = 0;
        while (esk_json_next_element(&iterator, &value)) {
            of_values |= type_of_value(&value);
        }
        types &= of_values;
    }
    types &= types_of_branches(comparison, subschema, "anyOf", depth);
    return types & types_of_branches(comparison, subschema, "oneOf", depth);
}

/* Returns the types that a subschema allows. Caches the result, because objects can be shared. */
static unsigned types_within(struct eski_json_comparison *comparison,
                             const struct eski_json_subschema *subschema, unsigned depth) {
    if (subschema->value.type != ESK_JSON_OBJECT) {
        return subschema->value.type != ESK_JSON_BOOL || subschema->value.boolean
                   ? ESKI_JSON_TYPE_ANY
                   : 0;
    }
    const uintptr_t key[3] = {subschema->value.container[0], subschema->value.container[1],
                              subschema->flags & ESKI_JSON_FLAT};
    const struct esk_slice identity = esk_slice(key, sizeof key);
    uintptr_t found = (uintptr_t)esk_map_get(&comparison->types, identity);
    if (found == 0 && comparison->work < ESKI_JSON_WORK_MAX) {
        found = types_of_object(comparison, subschema, depth) + 1;
        esk_map_put(&comparison->types, identity, (void *)found);
    }
    return found != 0 ? (unsigned)found - 1 : ESKI_JSON_TYPE_ANY;
}

unsigned eski_json_types_of(struct eski_json_comparison *comparison,
                            const struct eski_json_subschemas *subschemas) {
    unsigned types = ESKI_JSON_TYPE_ANY;
    for (size_t i = 0; i < subschemas->count; i++) {
        types &= types_within(comparison, &subschemas->items[i], 0);
    }
    return types;
}

/* --- The values that a schema enumerates --- */

bool eski_json_keyword_values(struct eski_json_comparison *comparison,
                              const struct esk_json_value *schema, const char *keyword,
                              struct esk_map *values) {
    struct esk_json_value value;
    bool is_const = strcmp(keyword, "const") == 0;
    if (!esk_json_find(schema, keyword, &value) || (!is_const && value.type != ESK_JSON_ARRAY)) {
        return false;
    }
    struct esk_json_iterator iterator = esk_json_each(&value);
    struct esk_buffer text = {0};
    for (size_t i = 0; is_const ? i == 0 : esk_json_next_element(&iterator, &value); i++) {
        text.size = 0;
        eski_json_canonical(&text, &value);
        comparison->work += 1 + text.size / 16;
        esk_map_put(values, esk_buffer_slice(&text), comparison);
    }
    esk_buffer_fini(&text);
    return true;
}

bool eski_json_values(struct eski_json_comparison *comparison,
                      const struct eski_json_subschemas *subschemas, struct esk_map *values) {
    bool found = false, has_const = false;
    for (size_t i = 0; i < 2 * subschemas->count; i++) {
        const struct esk_json_value *schema = &subschemas->items[i % subschemas->count].value;
        const bool is_enum = i >= subschemas->count;
        struct esk_map own = {0}, common = {0};
        struct esk_json_value list;
        struct esk_slice text;
        void *ignored;
        has_const = is_enum ? has_const : found || esk_json_find(schema, "const", &list);
        if (is_enum && has_const && esk_json_find(schema, "enum", &list) &&
            esk_json_count(&list) > SHORT_ENUM_MAX) {
            continue;
        }
        if (!eski_json_keyword_values(comparison, schema, is_enum ? "enum" : "const",
                                      found ? &own : values)) {
            continue;
        }
        for (size_t position = 0; found && esk_map_next(values, &position, &text, &ignored);) {
            if (esk_map_get(&own, text) != nullptr) {
                esk_map_put(&common, text, comparison);
            }
        }
        if (found) {
            esk_map_fini(values);
            *values = common;
        }
        esk_map_fini(&own);
        found = true;
    }
    return found;
}

static bool has_none_in_common(struct eski_json_comparison *comparison,
                               const struct eski_json_subschemas *one,
                               const struct eski_json_subschemas *other) {
    struct esk_map values[2];
    esk_map_init(&values[0]);
    esk_map_init(&values[1]);
    bool result = eski_json_values(comparison, one, &values[0]) &&
                  eski_json_values(comparison, other, &values[1]);
    size_t position = 0;
    struct esk_slice text;
    void *ignored;
    while (result && esk_map_next(&values[0], &position, &text, &ignored)) {
        result = esk_map_get(&values[1], text) == nullptr;
    }
    esk_map_fini(&values[0]);
    esk_map_fini(&values[1]);
    return result;
}

/* --- Proving that no value satisfies two schemas --- */

/* Returns each subschema's schema for a property: from `properties`, or else from
 * `additionalProperties` if there are no patterns. */
static struct eski_json_subschemas property_of(struct eski_json_comparison *comparison,
                                               const struct eski_json_subschemas *subschemas,
                                               struct esk_slice name) {
    struct eski_json_subschemas found = {0};
    struct esk_json_value value;
    struct esk_json_value patterns;
    for (size_t i = 0; i < subschemas->count; i++) {
        const struct eski_json_subschema *subschema = &subschemas->items[i];
        if ((esk_json_find(&subschema->value, "properties", &value) &&
             eski_json_schema_field(subschema->schema, &value, name, &value)) ||
            (!esk_json_find(&subschema->value, "patternProperties", &patterns) &&
             esk_json_find(&subschema->value, "additionalProperties", &value))) {
            eski_json_add_subschema(comparison, &found, subschema, &value);
        }
    }
    return found;
}

/* Returns whether `one` requires a property for which no value satisfies both lists. */
static bool is_distinguishable(struct eski_json_comparison *comparison,
                               const struct eski_json_subschemas *one,
                               const struct eski_json_subschemas *other) {
    struct eski_json_subschemas lists = eski_json_collect(comparison, one, "required");
    for (size_t i = 0; i < lists.count; i++) {
        struct esk_json_iterator iterator = esk_json_each(&lists.items[i].value);
        struct esk_json_value name;
        while (esk_json_next_element(&iterator, &name)) {
            const struct eski_json_subschemas mine = property_of(comparison, one, name.string);
            const struct eski_json_subschemas its = property_of(comparison, other, name.string);
            if (mine.count > 0 && its.count > 0 &&
                ((eski_json_types_of(comparison, &mine) & eski_json_types_of(comparison, &its)) ==
                     0 ||
                 has_none_in_common(comparison, &mine, &its))) {
                return true;
            }
        }
    }
    return false;
}

bool eski_json_prove_disjoint(struct eski_json_comparison *comparison,
                              const struct eski_json_subschemas *one,
                              const struct eski_json_subschemas *other) {
    comparison->work += 20; /* Accounts for building lists and maps. */
    struct eski_json_subschemas flat[2];
    if (!eski_json_flatten(comparison, one, &flat[0]) ||
        !eski_json_flatten(comparison, other, &flat[1])) {
        return false;
    }
    unsigned types =
        eski_json_types_of(comparison, &flat[0]) & eski_json_types_of(comparison, &flat[1]);
    return types == 0 || has_none_in_common(comparison, &flat[0], &flat[1]) ||
           (types == ESKI_JSON_TYPE_OBJECT && (is_distinguishable(comparison, &flat[0], &flat[1]) ||
                                               is_distinguishable(comparison, &flat[1], &flat[0])));
}
