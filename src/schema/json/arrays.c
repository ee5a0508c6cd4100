/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the compatibility of array keywords. Leading elements can have positional schemas
 * (`prefixItems`, or `items` as an array), and the remaining elements share one schema (`items` or
 * `additionalItems`). */
#include "schema/json/compare_private.h"

#include "base/min_max.h"

#include <stdio.h>

struct places {
    struct esk_json_value list; /* The positional schemas; JSON null if there are none. */
    size_t count;
    /* The schema of the remaining elements; JSON null allows anything. */
    struct esk_json_value rest;
};

static struct places places_of(const struct esk_json_value *schema) {
    struct places places = {0};
    struct esk_json_value value;
    bool has_prefix = esk_json_find(schema, "prefixItems", &value) && value.type == ESK_JSON_ARRAY;
    if (has_prefix) {
        places.list = value;
    }
    if (esk_json_find(schema, "items", &value)) {
        if (value.type != ESK_JSON_ARRAY) {
            places.rest = value;
        } else if (!has_prefix) {
            places.list = value;
            if (esk_json_find(schema, "additionalItems", &value)) {
                places.rest = value;
            }
        }
    }
    places.count = esk_json_count(&places.list);
    return places;
}

/* The older side's schemas for each array position. at[i] applies to element i, and at[count]
 * applies to all elements after the longest positional list. */
struct old_elements {
    struct eski_json_subschemas *at; /* Has count + 1 entries. */
    size_t count;
};

static bool read_elements(const struct eski_json_check *check, struct old_elements *elements) {
    struct eski_json_comparison *comparison = check->comparison;
    const struct eski_json_subschemas *older = &check->older;
    elements->count = 0;
    for (size_t i = 0; i < older->count; i++) {
        size_t count = places_of(&older->items[i].value).count;
        elements->count = ESK_MAX(count, elements->count);
    }
    elements->at =
        esk_arena_alloc_array(&comparison->arena, elements->count + 1, sizeof *elements->at);
    if (elements->at == nullptr) {
        return false;
    }
    memset(elements->at, 0, (elements->count + 1) * sizeof *elements->at);
    for (size_t i = 0; i < older->count; i++) {
        const struct eski_json_subschema *subschema = &older->items[i];
        struct places places = places_of(&subschema->value);
        struct esk_json_iterator iterator = esk_json_each(&places.list);
        struct esk_json_value schema;
        for (size_t j = 0; j <= elements->count; j++) {
            bool is_listed = j < places.count && esk_json_next_element(&iterator, &schema);
            comparison->work++;
            if (is_listed || places.rest.type != ESK_JSON_NULL) {
                eski_json_add_subschema(comparison, &elements->at[j], subschema,
                                        is_listed ? &schema : &places.rest);
            }
        }
    }
    return true;
}

/* Adds the item schemas of the other newer subschemas, flagged as checked because they are checked
 * separately. Without them, the properties that they declare would appear to be removed. */
static void add_other_items(const struct eski_json_check *check,
                            const struct eski_json_subschema *subschema,
                            struct eski_json_subschemas *newer) {
    for (size_t i = 0; i < check->newer.count; i++) {
        const struct eski_json_subschema *other = &check->newer.items[i];
        const struct places places = places_of(&other->value);
        check->comparison->work++;
        if (other != subschema && places.count == 0 && places.rest.type == ESK_JSON_OBJECT) {
            eski_json_add_subschema(check->comparison, newer, other, &places.rest);
        }
    }
    *newer = eski_json_flagged(check->comparison, newer, ESKI_JSON_CHECKED);
}

static enum esk_err check_elements(const struct eski_json_check *check,
                                   const struct eski_json_subschema *subschema,
                                   const struct old_elements *older) {
    const struct places places = places_of(&subschema->value);
    struct esk_json_iterator iterator = esk_json_each(&places.list);
    struct esk_json_value schema;
    enum esk_err err = ESK_OK;
    const struct eski_json_subschemas contained =
        eski_json_collect(check->comparison, &check->older, "contains");
    size_t last = ESK_MAX(places.count, older->count);
    for (size_t i = 0; err == ESK_OK && i <= last; i++) {
        struct eski_json_subschemas newer = {0};
        bool is_listed = i < places.count && esk_json_next_element(&iterator, &schema);
        if (!is_listed && places.rest.type == ESK_JSON_NULL) {
            break;
        }
        char suffix[32] = "[]";
        if (last > 0 && i < last) {
            (void)snprintf(suffix, sizeof suffix, "[%zu]", i);
        }
        add_other_items(check, subschema, &newer);
        eski_json_add_subschema(check->comparison, &newer, subschema,
                                is_listed ? &schema : &places.rest);
        const struct eski_json_subschemas before = eski_json_with_possible(
            check->comparison, &older->at[ESK_MIN(i, older->count)], &contained);
        err = eski_json_require(check, esk_slice("", 0), suffix, &newer, &before);
    }
    return err;
}

static enum esk_err check_contains(const struct eski_json_check *check,
                                   const struct eski_json_subschema *subschema) {
    struct eski_json_comparison *comparison = check->comparison;
    struct esk_json_value value;
    if (!esk_json_find(&subschema->value, "contains", &value)) {
        return ESK_OK;
    }
    struct eski_json_subschemas newer = {0};
    struct eski_json_subschemas older = eski_json_collect(comparison, &check->older, "contains");
    eski_json_add_subschema(comparison, &newer, subschema, &value);
    /* An element that matches the older `contains` also has the properties that `items`
     * declares. */
    const struct eski_json_subschemas outer =
        eski_json_with_possible(comparison, &check->older, &check->possible);
    const struct eski_json_subschemas possible = eski_json_item_schemas(comparison, &outer);
    bool fits = false;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && !fits && i < older.count; i++) {
        const struct eski_json_subschemas one = {&older.items[i], 1, 1};
        const struct eski_json_subschemas all =
            eski_json_with_possible(comparison, &one, &possible);
        err = eski_json_try(comparison, check->path, &newer, &all, &fits);
        if (err == ESK_OK && fits && esk_json_find(&subschema->value, "maxContains", &value)) {
            struct eski_json_schema *schemas[2] = {subschema->schema, one.items[0].schema};
            fits =
                eski_json_is_same(comparison, schemas, &newer.items[0].value, &one.items[0].value);
        }
    }
    if (err || !fits) {
        return err ? err : eski_json_narrows(check, "contains");
    }
    if (esk_json_find(&subschema->value, "minContains", &value)) {
        int64_t count;
        err = esk_json_int64(&value, &count) && count <= 1
                  ? ESK_OK
                  : eski_json_check_count(check, &value, "minContains");
    }
    return err || !esk_json_find(&subschema->value, "maxContains", &value)
               ? err
               : eski_json_check_count(check, &value, "maxContains");
}

static enum esk_err check_unevaluated(const struct eski_json_check *check,
                                      const struct eski_json_subschema *subschema) {
    struct esk_json_value value;
    if (!esk_json_find(&subschema->value, "unevaluatedItems", &value) ||
        (value.type == ESK_JSON_BOOL && value.boolean)) {
        return ESK_OK;
    }
    return eski_json_check_unchanged(check, &value, "unevaluatedItems");
}

static enum esk_err check_subschema(const struct eski_json_check *check,
                                    const struct eski_json_subschema *subschema,
                                    const struct old_elements *older) {
    static const char *const counts[] = {"minItems", "maxItems"};
    struct esk_json_value value;
    enum esk_err err = check_elements(check, subschema, older);
    for (size_t i = 0; err == ESK_OK && i < 2; i++) {
        if (esk_json_find(&subschema->value, counts[i], &value)) {
            err = eski_json_check_count(check, &value, counts[i]);
        }
    }
    if (err == ESK_OK && esk_json_find(&subschema->value, "uniqueItems", &value) &&
        value.type == ESK_JSON_BOOL && value.boolean) {
        err = eski_json_check_unchanged(check, &value, "uniqueItems");
    }
    err = err ? err : check_contains(check, subschema);
    return err ? err : check_unevaluated(check, subschema);
}

enum esk_err eski_json_check_arrays(struct eski_json_check *check) {
    struct old_elements older;
    enum esk_err err = ESK_OK;
    if ((check->older_types & ESKI_JSON_TYPE_ARRAY) == 0) {
        return ESK_OK;
    }
    if (!read_elements(check, &older)) {
        return eski_json_too_complex(check->comparison);
    }
    for (size_t i = 0; err == ESK_OK && i < check->newer.count; i++) {
        const struct eski_json_subschema *subschema = &check->newer.items[i];
        if ((subschema->flags & ESKI_JSON_CHECKED) == 0) {
            err = check_subschema(check, subschema, &older);
        }
    }
    return err;
}
