/* SPDX-License-Identifier: Apache-2.0 */
/* Checks the compatibility of the keywords that constrain a value itself: type, enum and const,
 * numeric bounds, lengths, patterns, `not` and conditions. */
#include "schema/json/compare_private.h"

#include <math.h>
#include <string.h>

/* Converts a JSON number to a long double, which holds 64-bit integers exactly. Returns false for
 * other values. */
static bool number_of(const struct esk_json_value *value, long double *number) {
    switch (value->type) {
    case ESK_JSON_INT64:
        *number = (long double)value->int64;
        return true;
    case ESK_JSON_UINT64:
        *number = (long double)value->uint64;
        return true;
    case ESK_JSON_REAL:
        *number = (long double)value->real;
        return true;
    default:
        return false;
    }
}

/* --- Checking `type`, `enum` and `const` --- */

static enum esk_err check_type(const struct eski_json_check *check,
                               const struct esk_json_value *type) {
    static const char *const names[] = {"null",   "boolean", "integers", "numbers",
                                        "string", "array",   "object"};
    unsigned lost = check->older_types & ~eski_json_named_types(type);
    char place[256];
    for (unsigned i = 0; i < 7; i++) {
        if ((lost >> i & 1) != 0) {
            bool is_all = i == 2 && (lost & ESKI_JSON_TYPE_NUMBER) == ESKI_JSON_TYPE_NUMBER;
            return eski_json_refuse(check, "%s no longer takes %s",
                                    eski_json_path_text(check, place),
                                    is_all ? "numbers" : names[i]);
        }
    }
    return ESK_OK;
}

/* Checks that the newer `enum` or `const` includes every value that the older side allows. */
static enum esk_err check_enum(const struct eski_json_check *check,
                               const struct eski_json_subschema *subschema, const char *keyword) {
    struct eski_json_comparison *comparison = check->comparison;
    struct esk_map newer;
    struct esk_map older;
    struct esk_slice text;
    char place[256];
    size_t position = 0;
    void *ignored;
    enum esk_err err = ESK_OK;
    esk_map_init(&newer);
    esk_map_init(&older);
    (void)eski_json_keyword_values(comparison, &subschema->value, keyword, &newer);
    if (!eski_json_values(comparison, &check->older, &older)) {
        bool is_counted =
            (check->older_types & ~(unsigned)(ESKI_JSON_TYPE_NULL | ESKI_JSON_TYPE_BOOLEAN)) == 0;
        if ((check->older_types & ESKI_JSON_TYPE_BOOLEAN) != 0) {
            esk_map_put(&older, esk_slice_text("true"), comparison);
            esk_map_put(&older, esk_slice_text("false"), comparison);
        }
        if ((check->older_types & ESKI_JSON_TYPE_NULL) != 0) {
            esk_map_put(&older, esk_slice_text("null"), comparison);
        }
        err = is_counted ? ESK_OK : eski_json_narrows(check, keyword);
    }
    while (err == ESK_OK && esk_map_next(&older, &position, &text, &ignored)) {
        if (esk_map_get(&newer, text) == nullptr) {
            err = eski_json_refuse(check, "%s no longer takes the value %.*s",
                                   eski_json_path_text(check, place),
                                   text.size > 100 ? 100 : (int)text.size, (const char *)text.data);
        }
    }
    esk_map_fini(&newer);
    esk_map_fini(&older);
    return err;
}

/* --- Checking upper and lower bounds --- */

/* Reads a schema's effective upper or lower bound from the inclusive and exclusive keywords. In
 * draft 4 the exclusive keyword is a boolean that modifies the inclusive keyword. Returns false if
 * there is no bound. */
static bool bound_of(const struct esk_json_value *schema, bool is_max, long double *bound,
                     bool *is_exclusive) {
    struct esk_json_value value;
    long double number;
    bool found =
        esk_json_find(schema, is_max ? "maximum" : "minimum", &value) && number_of(&value, bound);
    *is_exclusive = false;
    if (!esk_json_find(schema, is_max ? "exclusiveMaximum" : "exclusiveMinimum", &value)) {
        return found;
    }
    if (value.type == ESK_JSON_BOOL) {
        *is_exclusive = found && value.boolean;
    } else if (number_of(&value, &number) &&
               (!found || (is_max ? number <= *bound : number >= *bound))) {
        *bound = number;
        *is_exclusive = true;
        found = true;
    }
    return found;
}

static enum esk_err check_range(const struct eski_json_check *check,
                                const struct esk_json_value *schema, bool is_max) {
    long double newer;
    bool is_open;
    if (!bound_of(schema, is_max, &newer, &is_open)) {
        return ESK_OK;
    }
    for (size_t i = 0; i < check->older.count; i++) {
        long double older;
        bool was_open;
        if (bound_of(&check->older.items[i].value, is_max, &older, &was_open) &&
            ((is_max ? older < newer : older > newer) ||
             (older == newer && (was_open || !is_open)))) {
            return ESK_OK;
        }
    }
    return eski_json_narrows(check, is_max ? "maximum" : "minimum");
}

enum esk_err eski_json_check_count(const struct eski_json_check *check,
                                   const struct esk_json_value *value, const char *keyword) {
    bool is_max = keyword[1] == 'a';
    long double newer;
    struct esk_json_value found;
    if (!number_of(value, &newer) || (!is_max && newer <= 0)) {
        return ESK_OK;
    }
    for (size_t i = 0; i < check->older.count; i++) {
        long double older;
        if (esk_json_find(&check->older.items[i].value, keyword, &found) &&
            number_of(&found, &older) && (is_max ? older <= newer : older >= newer)) {
            return ESK_OK;
        }
    }
    return eski_json_narrows(check, keyword);
}

static enum esk_err check_multiple(const struct eski_json_check *check,
                                   const struct esk_json_value *value) {
    long double newer;
    struct esk_json_value found;
    if (!number_of(value, &newer) || newer <= 0 ||
        (newer == 1 && (check->older_types & ESKI_JSON_TYPE_FRACTION) == 0)) {
        return ESK_OK;
    }
    for (size_t i = 0; i < check->older.count; i++) {
        long double older;
        if (esk_json_find(&check->older.items[i].value, "multipleOf", &found) &&
            number_of(&found, &older)) {
            long double ratio = older / newer;
            if (fabsl(ratio - roundl(ratio)) < 1e-9L * fabsl(ratio) && roundl(ratio) >= 1) {
                return ESK_OK;
            }
        }
    }
    return eski_json_narrows(check, "multipleOf");
}

/* --- keywords that may be removed, but not added or changed --- */

enum esk_err eski_json_check_unchanged(const struct eski_json_check *check,
                                       const struct esk_json_value *value, const char *keyword) {
    struct esk_buffer texts[2];
    struct esk_json_value found;
    bool is_there = false;
    esk_buffer_init(&texts[0]);
    esk_buffer_init(&texts[1]);
    eski_json_canonical(&texts[0], value);
    for (size_t i = 0; !is_there && i < check->older.count; i++) {
        if (esk_json_find(&check->older.items[i].value, keyword, &found)) {
            texts[1].size = 0;
            eski_json_canonical(&texts[1], &found);
            is_there = esk_slice_equal(esk_buffer_slice(&texts[0]), esk_buffer_slice(&texts[1]));
        }
    }
    esk_buffer_fini(&texts[0]);
    esk_buffer_fini(&texts[1]);
    return is_there ? ESK_OK : eski_json_narrows(check, keyword);
}

/* Checks that a newer `not` excludes only values that an older `not` excluded or that the older
 * side could not have. */
static enum esk_err check_not(const struct eski_json_check *check,
                              const struct eski_json_subschema *subschema,
                              const struct esk_json_value *value) {
    struct eski_json_comparison *comparison = check->comparison;
    struct eski_json_subschemas newer = {0};
    struct eski_json_subschemas older = eski_json_collect(comparison, &check->older, "not");
    eski_json_add_subschema(comparison, &newer, subschema, value);
    if (eski_json_prove_disjoint(comparison, &newer, &check->older)) {
        return ESK_OK;
    }
    bool fits = false;
    enum esk_err err = ESK_OK;
    bool was_strict = comparison->is_strict;
    comparison->is_strict = true;
    for (size_t i = 0; err == ESK_OK && !fits && i < older.count; i++) {
        const struct eski_json_subschemas excluded = {&older.items[i], 1, 1};
        err = eski_json_try(comparison, esk_slice("", 0), &excluded, &newer, &fits);
    }
    comparison->is_strict = was_strict;
    return err || fits ? err : eski_json_narrows(check, "not");
}

/* Checks the `then` or `else` of a condition that is identical on both sides. */
static enum esk_err check_consequence(const struct eski_json_check *check,
                                      const struct eski_json_subschema *newer,
                                      const struct eski_json_subschema *older,
                                      const char *keyword) {
    struct eski_json_comparison *comparison = check->comparison;
    struct esk_json_value value;
    if (!esk_json_find(&newer->value, keyword, &value)) {
        return ESK_OK;
    }
    /* The rest of the older schema also applies to the value, so its properties are not new. */
    struct eski_json_subschemas now =
        eski_json_flagged(comparison, &check->newer, ESKI_JSON_CHECKED);
    struct eski_json_subschemas before =
        eski_json_flagged(comparison, &check->older, ESKI_JSON_KEPT);
    size_t owner = (size_t)(older - check->older.items);
    if (owner < before.count) {
        before.items[owner].flags |= ESKI_JSON_NO_CONDITION;
    }
    eski_json_add_subschema(comparison, &now, newer, &value);
    if (strcmp(keyword, "then") == 0 && esk_json_find(&older->value, "if", &value)) {
        eski_json_add_subschema(comparison, &before, older, &value);
        before = eski_json_flagged(comparison, &before, ESKI_JSON_KEPT);
    }
    if (esk_json_find(&older->value, keyword, &value)) {
        eski_json_add_subschema(comparison, &before, older, &value);
    }
    return eski_json_require(check, esk_slice("", 0), "", &now, &before);
}

/* Checks a newer `if`. A condition may be removed together with its `then` and `else`. A new or
 * changed condition cannot be analysed and is rejected. */
static enum esk_err check_condition(const struct eski_json_check *check,
                                    const struct eski_json_subschema *subschema,
                                    const struct esk_json_value *condition) {
    for (size_t i = 0; i < check->older.count; i++) {
        const struct eski_json_subschema *older = &check->older.items[i];
        struct eski_json_schema *schemas[2] = {subschema->schema, older->schema};
        struct esk_json_value value;
        if (esk_json_find(&older->value, "if", &value) &&
            eski_json_is_same(check->comparison, schemas, condition, &value)) {
            enum esk_err err = check_consequence(check, subschema, older, "then");
            return err ? err : check_consequence(check, subschema, older, "else");
        }
    }
    struct esk_json_value branch;
    char place[256];
    return esk_json_find(&subschema->value, "then", &branch) ||
                   esk_json_find(&subschema->value, "else", &branch)
               ? eski_json_refuse(check, "the change of 'if' in %s cannot be judged",
                                  eski_json_path_text(check, place))
               : ESK_OK;
}

/* Checks an unresolved reference, whose document was not supplied or whose target is ambiguous. The
 * older side must have the same reference. */
static enum esk_err check_unknown(const struct eski_json_check *check,
                                  const struct eski_json_link *link) {
    for (size_t i = 0; i < check->older.count; i++) {
        const struct eski_json_subschema *older = &check->older.items[i];
        const struct eski_json_link *other = eski_json_link_of(older->schema, &older->value);
        for (; other != nullptr; other = other->other) {
            if (!other->is_known && esk_slice_equal(other->uri, link->uri)) {
                return ESK_OK;
            }
        }
    }
    return eski_json_refuse(check, "the change cannot be judged: '%.*s' is not known",
                            link->uri.size > 300 ? 300 : (int)link->uri.size,
                            (const char *)link->uri.data);
}

/* --- Checking all value keywords of a schema --- */

static enum esk_err check_numbers(const struct eski_json_check *check,
                                  const struct esk_json_value *schema) {
    struct esk_json_value value;
    enum esk_err err = check_range(check, schema, true);
    err = err ? err : check_range(check, schema, false);
    return err || !esk_json_find(schema, "multipleOf", &value) ? err
                                                               : check_multiple(check, &value);
}

static enum esk_err check_strings(const struct eski_json_check *check,
                                  const struct eski_json_subschema *subschema) {
    struct esk_json_value value;
    enum esk_err err = ESK_OK;
    if (esk_json_find(&subschema->value, "minLength", &value)) {
        err = eski_json_check_count(check, &value, "minLength");
    }
    if (err == ESK_OK && esk_json_find(&subschema->value, "maxLength", &value)) {
        err = eski_json_check_count(check, &value, "maxLength");
    }
    if (err == ESK_OK && esk_json_find(&subschema->value, "pattern", &value)) {
        err = eski_json_check_unchanged(check, &value, "pattern");
    }
    if (err == ESK_OK && subschema->draft <= ESKI_JSON_DRAFT_7 &&
        esk_json_find(&subschema->value, "format", &value)) {
        err = eski_json_check_unchanged(check, &value, "format");
    }
    return err;
}

static enum esk_err check_subschema(const struct eski_json_check *check,
                                    const struct eski_json_subschema *subschema) {
    struct esk_json_value value;
    enum esk_err err = ESK_OK;
    const struct eski_json_link *link = eski_json_link_of(subschema->schema, &subschema->value);
    for (; err == ESK_OK && link != nullptr; link = link->other) {
        if (!link->is_known) {
            err = check_unknown(check, link);
            if (link->from->draft <= ESKI_JSON_DRAFT_7) {
                return err;
            }
        }
    }
    if (err == ESK_OK && esk_json_find(&subschema->value, "type", &value)) {
        err = check_type(check, &value);
    }
    if (err == ESK_OK && esk_json_find(&subschema->value, "const", &value)) {
        err = check_enum(check, subschema, "const");
    }
    if (err == ESK_OK && esk_json_find(&subschema->value, "enum", &value)) {
        err = check_enum(check, subschema, "enum");
    }
    if (err == ESK_OK && (check->older_types & ESKI_JSON_TYPE_NUMBER) != 0) {
        err = check_numbers(check, &subschema->value);
    }
    if (err == ESK_OK && (check->older_types & ESKI_JSON_TYPE_STRING) != 0) {
        err = check_strings(check, subschema);
    }
    if (err == ESK_OK && esk_json_find(&subschema->value, "not", &value)) {
        err = check_not(check, subschema, &value);
    }
    if (err == ESK_OK && esk_json_find(&subschema->value, "if", &value) &&
        subschema->draft >= ESKI_JSON_DRAFT_7) {
        err = check_condition(check, subschema, &value);
    }
    return err;
}

enum esk_err eski_json_check_values(struct eski_json_check *check) {
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < check->newer.count; i++) {
        const struct eski_json_subschema *subschema = &check->newer.items[i];
        if ((subschema->flags & ESKI_JSON_CHECKED) == 0) {
            err = check_subschema(check, subschema);
        }
    }
    return err;
}
