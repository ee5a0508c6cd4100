/* SPDX-License-Identifier: Apache-2.0 */
/* Determines which properties an older JSON Schema declares for a value. A new property may have
 * any schema, so the comparison must be certain that the property is new. Besides the schemas that
 * certainly apply to a value, there are schemas that possibly apply: branches of anyOf and oneOf
 * that are not being compared individually, `then`, `else` and dependent schemas. These guarantee
 * nothing about the value, but a property that they declare is not new. */
#include "schema/json/compare_private.h"

#include <stdcountof.h>

/* The levels of properties and items that eski_json_check_kept examines. */
#define KEPT_DEPTH_MAX 6

/* Appends the keyword's schema, each schema of its array or, with is_map, each schema of its
 * map. */
static void add_keyword(struct eski_json_comparison *comparison, struct eski_json_subschemas *list,
                        const struct eski_json_subschema *subschema, const char *keyword,
                        bool is_map) {
    struct esk_json_value value, member;
    struct esk_slice key;
    comparison->work++;
    if (!esk_json_find(&subschema->value, keyword, &value)) {
        return;
    }
    if (!is_map && value.type == ESK_JSON_OBJECT) {
        eski_json_add_subschema(comparison, list, subschema, &value);
        return;
    }
    struct esk_json_iterator iterator = esk_json_each(&value);
    while (esk_json_next_element(&iterator, &member) ||
           esk_json_next_field(&iterator, &key, &member)) {
        comparison->work++;
        if (member.type == ESK_JSON_OBJECT) {
            eski_json_add_subschema(comparison, list, subschema, &member);
        }
    }
}

void eski_json_add_branches(struct eski_json_comparison *comparison,
                            struct eski_json_subschemas *list,
                            const struct eski_json_subschema *subschema) {
    if ((subschema->flags & ESKI_JSON_NO_ANY_OF) == 0) {
        add_keyword(comparison, list, subschema, "anyOf", false);
    }
    if ((subschema->flags & ESKI_JSON_NO_ONE_OF) == 0) {
        add_keyword(comparison, list, subschema, "oneOf", false);
    }
}

/* Appends the subschema's dependent and conditional schemas. Omits `if` and `then` if the condition
 * cannot hold together with `certain`, which may be nullptr. */
static void add_conditional(struct eski_json_comparison *comparison,
                            struct eski_json_subschemas *list,
                            const struct eski_json_subschema *subschema,
                            const struct eski_json_subschemas *certain) {
    struct eski_json_subschemas condition = {0};
    add_keyword(comparison, list, subschema, "dependentSchemas", true);
    add_keyword(comparison, list, subschema, "dependencies", true);
    if ((subschema->flags & ESKI_JSON_NO_CONDITION) != 0) {
        return;
    }
    add_keyword(comparison, list, subschema, "else", false);
    add_keyword(comparison, &condition, subschema, "if", false);
    if (condition.count == 0 || certain == nullptr ||
        !eski_json_prove_disjoint(comparison, &condition, certain)) {
        add_keyword(comparison, list, subschema, "if", false);
        add_keyword(comparison, list, subschema, "then", false);
    }
}

/* Returns the schemas in `queue` and all schemas that may apply to the same value through them,
 * without duplicates. */
static struct eski_json_subschemas expand(struct eski_json_comparison *comparison,
                                          struct eski_json_subschemas queue) {
    struct eski_json_subschemas all = {0};
    struct esk_map seen;
    esk_map_init(&seen);
    queue.capacity = queue.count; /* Force a copy on the next append. */
    for (size_t i = 0; i < queue.count && comparison->work < ESKI_JSON_WORK_MAX; i++) {
        const struct eski_json_subschema subschema = queue.items[i];
        if (subschema.value.type != ESK_JSON_OBJECT ||
            esk_map_put(&seen, eski_json_identity(&subschema.value), &seen) != nullptr) {
            continue;
        }
        comparison->work += 8 * esk_json_count(&subschema.value);
        eski_json_add_subschema(comparison, &all, &subschema, &subschema.value);
        const struct eski_json_link *link = eski_json_link_of(subschema.schema, &subschema.value);
        for (; link != nullptr; link = link->other) {
            if (link->is_known) {
                const struct eski_json_subschema target = {subschema.schema, link->target,
                                                           link->draft, 0};
                eski_json_add_subschema(comparison, &queue, &target, &target.value);
            }
        }
        add_keyword(comparison, &queue, &subschema, "allOf", false);
        eski_json_add_branches(comparison, &queue, &subschema);
        add_conditional(comparison, &queue, &subschema, nullptr);
    }
    esk_map_fini(&seen);
    return all;
}

void eski_json_find_possible(struct eski_json_check *check) {
    check->possible = eski_json_flagged(check->comparison, &check->inherited, 0);
    for (size_t i = 0; i < check->older.count; i++) {
        add_conditional(check->comparison, &check->possible, &check->older.items[i], &check->older);
    }
    check->possible = expand(check->comparison, check->possible);
}

struct eski_json_subschemas eski_json_with_possible(struct eski_json_comparison *comparison,
                                                    const struct eski_json_subschemas *older,
                                                    const struct eski_json_subschemas *possible) {
    struct eski_json_subschemas both = *older;
    both.capacity = both.count; /* Force a copy on the next append. */
    for (size_t i = 0; i < possible->count && !comparison->is_strict; i++) {
        size_t at = both.count;
        eski_json_add_subschema(comparison, &both, &possible->items[i], &possible->items[i].value);
        if (both.count > at) {
            both.items[at].flags = ESKI_JSON_POSSIBLE;
        }
    }
    return both;
}

struct eski_json_subschemas eski_json_item_schemas(struct eski_json_comparison *comparison,
                                                   const struct eski_json_subschemas *subschemas) {
    static const char *const keywords[] = {"items", "prefixItems", "additionalItems", "contains"};
    struct eski_json_subschemas found = {0};
    for (size_t i = 0; i < subschemas->count; i++) {
        for (size_t j = 0; j < countof(keywords); j++) {
            add_keyword(comparison, &found, &subschemas->items[i], keywords[j], false);
        }
    }
    return found;
}

struct eski_json_subschemas eski_json_possible_below(const struct eski_json_check *check,
                                                     struct esk_slice name, bool is_item) {
    struct eski_json_comparison *comparison = check->comparison;
    const struct eski_json_subschemas *possible = &check->possible;
    if (is_item || name.size == 0) {
        return is_item ? eski_json_item_schemas(comparison, possible) : check->inherited;
    }
    struct eski_json_subschemas found = eski_json_property_schemas(check, possible, name, true);
    for (size_t i = 0; i < possible->count && esk_slice_equal(name, esk_slice_text("*")); i++) {
        add_keyword(comparison, &found, &possible->items[i], "properties", true);
    }
    return found;
}

/* --- Checking that no property is removed --- */

static enum esk_err check_names(const struct eski_json_check *check,
                                struct eski_json_subschemas newer,
                                struct eski_json_subschemas older, unsigned depth, bool *are_kept) {
    struct eski_json_comparison *comparison = check->comparison;
    if (depth == KEPT_DEPTH_MAX || older.count == 0) {
        return ESK_OK;
    }
    newer = expand(comparison, newer);
    older = expand(comparison, older);
    if (comparison->work >= ESKI_JSON_WORK_MAX) {
        return eski_json_too_complex(comparison);
    }
    const struct eski_json_subschemas maps = eski_json_collect(comparison, &older, "properties");
    struct esk_map seen;
    enum esk_err err = ESK_OK;
    esk_map_init(&seen);
    for (size_t i = 0; i < maps.count; i++) {
        struct esk_json_iterator iterator = esk_json_each(&maps.items[i].value);
        struct esk_json_value value;
        struct esk_slice name;
        while (err == ESK_OK && *are_kept && esk_json_next_field(&iterator, &name, &value)) {
            if ((value.type == ESK_JSON_BOOL && !value.boolean) ||
                esk_map_put(&seen, name, &seen) != nullptr) {
                continue;
            }
            struct eski_json_subschemas now =
                eski_json_property_schemas(check, &newer, name, false);
            struct eski_json_subschemas before =
                eski_json_property_schemas(check, &older, name, false);
            *are_kept = now.count > 0;
            err = check_names(check, now, before, depth + 1, are_kept);
        }
    }
    esk_map_fini(&seen);
    return err || !*are_kept
               ? err
               : check_names(check, eski_json_item_schemas(comparison, &newer),
                             eski_json_item_schemas(comparison, &older), depth + 1, are_kept);
}

enum esk_err eski_json_check_kept(const struct eski_json_check *check, bool *are_kept) {
    struct eski_json_subschemas branches = {0};
    for (size_t i = 0; i < check->older.count; i++) {
        if ((check->older.items[i].flags & ESKI_JSON_KEPT) == 0) {
            eski_json_add_branches(check->comparison, &branches, &check->older.items[i]);
        }
    }
    *are_kept = true;
    return check_names(check, check->newer, branches, 0, are_kept);
}
