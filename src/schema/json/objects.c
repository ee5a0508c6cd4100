/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the compatibility of object keywords, including the rules that a new version adds no
 * required field and removes no property. A new property may have any schema, unless the older
 * version had a schema for undeclared properties. */
#include "schema/json/compare_private.h"

/* --- Checking the declared properties --- */

static bool takes_anything(const struct esk_json_value *schema) {
    return schema->type == ESK_JSON_BOOL ? schema->boolean : esk_json_count(schema) == 0;
}

/* Appends the schemas of the patterns that certainly match the name. Returns whether any pattern
 * possibly matches. */
static bool add_patterns(struct eski_json_comparison *comparison,
                         struct eski_json_subschemas *found,
                         const struct eski_json_subschema *subschema, struct esk_slice name) {
    struct esk_json_value value;
    struct esk_slice pattern;
    bool is_matched = false;
    if (esk_json_find(&subschema->value, "patternProperties", &value)) {
        struct esk_json_iterator iterator = esk_json_each(&value);
        while (esk_json_next_field(&iterator, &pattern, &value)) {
            comparison->work++;
            is_matched |= eski_json_may_match(pattern, name);
            if (eski_json_must_match(pattern, name) && !takes_anything(&value)) {
                eski_json_add_subschema(comparison, found, subschema, &value);
            }
        }
    }
    return is_matched;
}

struct eski_json_subschemas
eski_json_property_schemas(const struct eski_json_check *check,
                           const struct eski_json_subschemas *subschemas, struct esk_slice name,
                           bool others) {
    struct eski_json_subschemas found = {0};
    struct esk_json_value value;
    for (size_t i = 0; i < subschemas->count; i++) {
        const struct eski_json_subschema *subschema = &subschemas->items[i];
        check->comparison->work++;
        bool is_there = esk_json_find(&subschema->value, "properties", &value) &&
                        eski_json_schema_field(subschema->schema, &value, name, &value);
        if (!is_there && others && !add_patterns(check->comparison, &found, subschema, name)) {
            is_there = esk_json_find(&subschema->value, "additionalProperties", &value) &&
                       !takes_anything(&value);
        }
        if (is_there) {
            eski_json_add_subschema(check->comparison, &found, subschema, &value);
        }
    }
    return found;
}

/* Calls `visit` once for each declared property, skipping subschemas flagged as checked or kept.
 * Stops at the first error. */
static enum esk_err
each_property(const struct eski_json_check *check, const struct eski_json_subschemas *subschemas,
              enum esk_err (*visit)(const struct eski_json_check *check, struct esk_slice name)) {
    struct esk_map seen;
    enum esk_err err = ESK_OK;
    esk_map_init(&seen);
    for (size_t i = 0; err == ESK_OK && i < subschemas->count; i++) {
        struct esk_json_value properties;
        struct esk_json_value value;
        struct esk_slice name;
        if ((subschemas->items[i].flags & (ESKI_JSON_CHECKED | ESKI_JSON_KEPT)) != 0 ||
            !esk_json_find(&subschemas->items[i].value, "properties", &properties)) {
            continue;
        }
        struct esk_json_iterator iterator = esk_json_each(&properties);
        while (err == ESK_OK && esk_json_next_field(&iterator, &name, &value)) {
            if (subschemas->count == 1 || esk_map_put(&seen, name, &seen) == nullptr) {
                err = visit(check, name);
            }
        }
    }
    esk_map_fini(&seen);
    return err;
}

static bool is_forbidden(const struct eski_json_subschemas *schemas) {
    for (size_t i = 0; i < schemas->count; i++) {
        if (schemas->items[i].value.type == ESK_JSON_BOOL && !schemas->items[i].value.boolean) {
            return true;
        }
    }
    return false;
}

static enum esk_err refuse_field(const struct eski_json_check *check, const char *what,
                                 struct esk_slice name) {
    struct esk_slice path = check->path;
    return eski_json_refuse(check, "new schema %s '%.*s%s%.*s'", what, (int)path.size,
                            (const char *)path.data, path.size > 0 ? "." : "",
                            name.size > 200 ? 200 : (int)name.size, (const char *)name.data);
}

static enum esk_err must_be_kept(const struct eski_json_check *check, struct esk_slice name) {
    struct eski_json_subschemas newer =
        eski_json_property_schemas(check, &check->newer, name, false);
    if (newer.count > 0) {
        return ESK_OK;
    }
    struct eski_json_subschemas older =
        eski_json_property_schemas(check, &check->older, name, false);
    return is_forbidden(&older) ? ESK_OK : refuse_field(check, "removes property", name);
}

static enum esk_err check_property(const struct eski_json_check *check, struct esk_slice name) {
    struct eski_json_subschemas older =
        eski_json_property_schemas(check, &check->older, name, true);
    struct eski_json_subschemas newer =
        eski_json_property_schemas(check, &check->newer, name, false);
    if (older.count > 0 || check->comparison->is_strict) {
        return eski_json_require(check, name, "", &newer, &older);
    }
    /* The property is new unless an older subschema that may apply (check->possible) declares it.
     * The newer schema must accept each such declaration. */
    older = eski_json_property_schemas(check, &check->possible, name, true);
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < older.count; i++) {
        const struct eski_json_subschemas one = {&older.items[i], 1, 1};
        /* Skip the check for removed properties, which runs where this schema is declared. */
        older.items[i].flags = ESKI_JSON_KEPT;
        err = eski_json_require(check, name, "", &newer, &one);
    }
    return err;
}

/* --- Checking the `required` keyword --- */

static enum esk_err check_required(const struct eski_json_check *check) {
    struct eski_json_comparison *comparison = check->comparison;
    struct esk_map needed;
    enum esk_err err = ESK_OK;
    esk_map_init(&needed);
    for (size_t side = 0; side < 2; side++) {
        const struct eski_json_subschemas *subschemas = side == 0 ? &check->older : &check->newer;
        for (size_t i = 0; err == ESK_OK && i < subschemas->count; i++) {
            struct esk_json_value name;
            if ((subschemas->items[i].flags & ESKI_JSON_CHECKED) != 0 ||
                !esk_json_find(&subschemas->items[i].value, "required", &name)) {
                continue;
            }
            struct esk_json_iterator iterator = esk_json_each(&name);
            while (err == ESK_OK && esk_json_next_element(&iterator, &name)) {
                comparison->work++;
                if (side == 0) {
                    esk_map_put(&needed, name.string, comparison);
                } else if (esk_map_get(&needed, name.string) == nullptr) {
                    err = refuse_field(check, "adds required field", name.string);
                }
            }
        }
    }
    esk_map_fini(&needed);
    return err;
}

/* --- Checking patternProperties and additionalProperties --- */

static bool matches_one(const struct esk_json_value *patterns, struct esk_slice name) {
    struct esk_json_iterator iterator = esk_json_each(patterns);
    struct esk_json_value value;
    struct esk_slice pattern;
    while (esk_json_next_field(&iterator, &pattern, &value)) {
        if (!eski_json_may_match(pattern, name)) {
            continue;
        }
        return true;
    }
    return false;
}

/* Returns the older side's schemas for exactly this pattern. */
static struct eski_json_subschemas pattern_of(const struct eski_json_check *check,
                                              struct esk_slice pattern) {
    struct eski_json_subschemas found = {0};
    struct eski_json_subschemas maps =
        eski_json_collect(check->comparison, &check->older, "patternProperties");
    for (size_t i = 0; i < maps.count; i++) {
        struct esk_json_value value;
        if (eski_json_schema_field(maps.items[i].schema, &maps.items[i].value, pattern, &value)) {
            eski_json_add_subschema(check->comparison, &found, &maps.items[i], &value);
        }
    }
    return found;
}

/* Returns the older side's schemas for properties that are neither declared nor matched by a
 * pattern. One subschema's patterns imply nothing certain about another subschema's additional
 * properties. */
static struct eski_json_subschemas others_of(const struct eski_json_check *check) {
    return eski_json_collect(check->comparison, &check->older, "additionalProperties");
}

/* Checks the schema of a new pattern, or of additionalProperties if `pattern` is nullptr, against
 * every older property that it may cover: declared, matched by a pattern, or additional. */
static enum esk_err check_rest(const struct eski_json_check *check,
                               const struct eski_json_subschema *subschema,
                               const struct esk_json_value *schema,
                               const struct esk_slice *pattern) {
    struct eski_json_comparison *comparison = check->comparison;
    struct eski_json_subschemas newer = {0};
    struct esk_json_value own;
    struct esk_json_value patterns;
    bool has_own = esk_json_find(&subschema->value, "properties", &own);
    bool has_patterns = esk_json_find(&subschema->value, "patternProperties", &patterns);
    enum esk_err err = ESK_OK;
    eski_json_add_subschema(comparison, &newer, subschema, schema);
    for (size_t i = 0; err == ESK_OK && i < check->older.count; i++) {
        struct esk_json_value value;
        struct esk_slice name;
        if (!esk_json_find(&check->older.items[i].value, "properties", &value)) {
            continue;
        }
        struct esk_json_iterator iterator = esk_json_each(&value);
        while (err == ESK_OK && esk_json_next_field(&iterator, &name, &value)) {
            comparison->work++;
            bool is_meant = pattern != nullptr
                                ? eski_json_may_match(*pattern, name)
                                : (!has_own || !eski_json_schema_field(subschema->schema, &own,
                                                                       name, &value)) &&
                                      !(has_patterns && matches_one(&patterns, name));
            if (is_meant) {
                struct eski_json_subschemas older =
                    eski_json_property_schemas(check, &check->older, name, true);
                err = eski_json_require(check, name, "", &newer, &older);
            }
        }
    }
    struct eski_json_subschemas maps =
        eski_json_collect(comparison, &check->older, "patternProperties");
    for (size_t i = 0; err == ESK_OK && i < maps.count; i++) {
        struct esk_json_iterator iterator = esk_json_each(&maps.items[i].value);
        struct esk_json_value value;
        struct esk_slice key;
        while (err == ESK_OK && esk_json_next_field(&iterator, &key, &value)) {
            struct esk_json_value found;
            if (pattern == nullptr && has_patterns &&
                eski_json_schema_field(subschema->schema, &patterns, key, &found)) {
                continue;
            }
            struct eski_json_subschemas older = {0};
            eski_json_add_subschema(comparison, &older, &maps.items[i], &value);
            err = eski_json_require(check, key, "", &newer, &older);
        }
    }
    struct eski_json_subschemas others = others_of(check);
    if (err || is_forbidden(&others)) {
        return err;
    }
    return is_forbidden(&newer)
               ? eski_json_narrows(check, pattern != nullptr ? "patternProperties"
                                                             : "additionalProperties")
               : eski_json_require(check, esk_slice_text("*"), "", &newer, &others);
}

static enum esk_err check_patterns(const struct eski_json_check *check,
                                   const struct eski_json_subschema *subschema) {
    struct esk_json_value patterns;
    struct esk_json_value schema;
    struct esk_slice pattern;
    enum esk_err err = ESK_OK;
    if (!esk_json_find(&subschema->value, "patternProperties", &patterns)) {
        return ESK_OK;
    }
    struct esk_json_iterator iterator = esk_json_each(&patterns);
    while (err == ESK_OK && esk_json_next_field(&iterator, &pattern, &schema)) {
        struct eski_json_subschemas older = pattern_of(check, pattern);
        struct eski_json_subschemas newer = {0};
        eski_json_add_subschema(check->comparison, &newer, subschema, &schema);
        err = older.count > 0 ? eski_json_require(check, pattern, "", &newer, &older)
                              : check_rest(check, subschema, &schema, &pattern);
    }
    return err;
}

/* --- Checking dependencies between properties --- */

static bool has_string(const struct esk_json_value *list, struct esk_slice wanted) {
    struct esk_json_iterator iterator = esk_json_each(list);
    struct esk_json_value element;
    while (list->type == ESK_JSON_ARRAY && esk_json_next_element(&iterator, &element)) {
        if (element.type == ESK_JSON_STRING && esk_slice_equal(element.string, wanted)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the older side requires `name`, either always or whenever `key` is present. */
static bool was_needed(const struct eski_json_check *check, struct esk_slice key,
                       struct esk_slice name) {
    static const char *const keywords[] = {"required", "dependentRequired", "dependencies"};
    for (size_t i = 0; i < 3; i++) {
        struct eski_json_subschemas found =
            eski_json_collect(check->comparison, &check->older, keywords[i]);
        for (size_t j = 0; j < found.count; j++) {
            struct esk_json_value list = found.items[j].value;
            if ((i == 0 || eski_json_find(&found.items[j].value, key, &list)) &&
                has_string(&list, name)) {
                return true;
            }
        }
    }
    return false;
}

/* Checks that the older side already required each name that must now accompany `key`. */
static enum esk_err check_names(const struct eski_json_check *check, struct esk_slice key,
                                const struct esk_json_value *names) {
    struct esk_json_iterator iterator = esk_json_each(names);
    struct esk_json_value name;
    while (esk_json_next_element(&iterator, &name)) {
        if (name.type == ESK_JSON_STRING && !esk_slice_equal(name.string, key) &&
            !was_needed(check, key, name.string)) {
            return refuse_field(check, "adds required field", name.string);
        }
    }
    return ESK_OK;
}

/* Returns the list plus its dependent schemas for the property `key`. */
static struct eski_json_subschemas with_dependent(struct eski_json_comparison *comparison,
                                                  struct eski_json_subschemas subschemas,
                                                  const char *keyword, struct esk_slice key) {
    const struct eski_json_subschemas maps = eski_json_collect(comparison, &subschemas, keyword);
    struct esk_json_value value;
    subschemas.capacity = subschemas.count; /* Force a copy on the next append. */
    for (size_t i = 0; i < maps.count; i++) {
        if (eski_json_find(&maps.items[i].value, key, &value)) {
            eski_json_add_subschema(comparison, &subschemas, &maps.items[i], &value);
        }
    }
    return subschemas;
}

static enum esk_err check_dependencies(const struct eski_json_check *check,
                                       const struct eski_json_subschema *subschema) {
    static const char *const keywords[] = {"dependentRequired", "dependentSchemas", "dependencies"};
    struct eski_json_comparison *comparison = check->comparison;
    struct esk_json_value map;
    struct esk_json_value value;
    struct esk_slice key;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < 3; i++) {
        if (!esk_json_find(&subschema->value, keywords[i], &map) || map.type != ESK_JSON_OBJECT) {
            continue;
        }
        struct esk_json_iterator iterator = esk_json_each(&map);
        while (err == ESK_OK && esk_json_next_field(&iterator, &key, &value)) {
            if (value.type == ESK_JSON_ARRAY) {
                err = check_names(check, key, &value);
                continue;
            }
            struct eski_json_subschemas newer =
                with_dependent(comparison, check->newer, keywords[i], key);
            struct eski_json_subschemas older =
                eski_json_flagged(comparison, &check->older, ESKI_JSON_KEPT);
            newer = eski_json_flagged(comparison, &newer, ESKI_JSON_CHECKED);
            older = with_dependent(comparison, older, keywords[i], key);
            eski_json_add_subschema(comparison, &newer, subschema, &value);
            err = eski_json_require(check, esk_slice("", 0), "", &newer, &older);
        }
    }
    return err;
}

/* --- Checking all object keywords of a schema --- */

/* Checks unevaluatedProperties. Any value is compatible if the older side forbade additional
 * properties; otherwise the keyword must be unchanged. */
static enum esk_err check_unevaluated(const struct eski_json_check *check,
                                      const struct eski_json_subschema *subschema) {
    struct esk_json_value value;
    if (!esk_json_find(&subschema->value, "unevaluatedProperties", &value) ||
        (value.type == ESK_JSON_BOOL && value.boolean)) {
        return ESK_OK;
    }
    struct eski_json_subschemas others = others_of(check);
    if (is_forbidden(&others)) {
        return ESK_OK;
    }
    return others.count == 0 ? eski_json_check_unchanged(check, &value, "unevaluatedProperties")
                             : eski_json_narrows(check, "unevaluatedProperties");
}

static enum esk_err check_property_names(const struct eski_json_check *check,
                                         const struct eski_json_subschema *subschema) {
    struct esk_json_value value;
    if (!esk_json_find(&subschema->value, "propertyNames", &value) ||
        (value.type == ESK_JSON_BOOL && value.boolean)) {
        return ESK_OK;
    }
    struct eski_json_subschemas newer = {0};
    struct eski_json_subschemas older =
        eski_json_collect(check->comparison, &check->older, "propertyNames");
    eski_json_add_subschema(check->comparison, &newer, subschema, &value);
    return older.count > 0 ? eski_json_require(check, esk_slice_text("*"), "", &newer, &older)
                           : eski_json_narrows(check, "propertyNames");
}

static enum esk_err check_subschema(const struct eski_json_check *check,
                                    const struct eski_json_subschema *subschema) {
    static const char *const counts[] = {"minProperties", "maxProperties"};
    struct esk_json_value value;
    enum esk_err err = check_patterns(check, subschema);
    if (err == ESK_OK && esk_json_find(&subschema->value, "additionalProperties", &value) &&
        !(value.type == ESK_JSON_BOOL && value.boolean)) {
        err = check_rest(check, subschema, &value, nullptr);
    }
    for (size_t i = 0; err == ESK_OK && i < 2; i++) {
        if (esk_json_find(&subschema->value, counts[i], &value)) {
            err = eski_json_check_count(check, &value, counts[i]);
        }
    }
    err = err ? err : check_dependencies(check, subschema);
    err = err ? err : check_property_names(check, subschema);
    return err ? err : check_unevaluated(check, subschema);
}

enum esk_err eski_json_check_objects(struct eski_json_check *check) {
    if ((check->older_types & ESKI_JSON_TYPE_OBJECT) == 0) {
        return ESK_OK;
    }
    enum esk_err err = check_required(check);
    if (err == ESK_OK && !check->comparison->is_strict) {
        err = each_property(check, &check->older, must_be_kept);
    }
    err = err ? err : each_property(check, &check->newer, check_property);
    for (size_t i = 0; err == ESK_OK && i < check->newer.count; i++) {
        const struct eski_json_subschema *subschema = &check->newer.items[i];
        if ((subschema->flags & ESKI_JSON_CHECKED) == 0) {
            err = check_subschema(check, subschema);
        }
    }
    return err;
}
