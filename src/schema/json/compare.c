/* SPDX-License-Identifier: Apache-2.0 */
/* Checks that a newer JSON Schema accepts what the older schema accepted, adds no required field,
 * and removes no property. A property may be added, even though older data may have used that name
 * for a different value.
 *
 * Each keyword of the newer schema must be implied by the older schema:
 * - Types, bounds and `enum` may only be widened.
 * - `pattern`, and `format` up to draft 7, may be removed but not added or changed.
 * - Branches may be added to `anyOf`, and to `oneOf` if no old value matches two branches.
 * - Branches may replace a list of types, an `enum` or nested branches, and the reverse.
 * - A change that cannot be analysed, such as a different `if`, is rejected with the keyword's
 *   name.
 * - Unknown keywords are annotations, as the drafts specify.
 * - A reference to a document that was not supplied must stay unchanged.
 *
 * Pairs of schemas are queued and each is checked once, which terminates cycles. Chains of
 * references therefore cause no recursion; only trials of branches recurse, to a bounded depth. The
 * comparison fails with an error when it exceeds its work limit.
 *
 * In this file a "sum" is an anyOf or oneOf together with its branches. */
#include "schema/json/compare_private.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#define PAIRS_MAX 1000000
#define SUBSCHEMAS_MAX 1000 /* The most subschemas in one flattened list. */
#define TRIALS_DEPTH_MAX 30
#define NESTED_SUMS_MAX 4 /* The levels of older branches within branches that are split. */
#define ARENA_BYTES_MAX (512u << 20)
#define PATH_BYTES_MAX 400 /* Paths are truncated, because an error text has only 511 bytes. */

/* The addresses of these variables are the results stored in comparison->verdicts. */
static char yes, no;

/* --- Reporting incompatibilities --- */

const char *eski_json_path_text(const struct eski_json_check *check, char text[256]) {
    struct esk_slice path = check->path;
    if (path.size == 0) {
        return "the schema";
    }
    (void)snprintf(text, 256, "'%.*s'", path.size > 250 ? 250 : (int)path.size,
                   (const char *)path.data);
    return text;
}

enum esk_err eski_json_refuse(const struct eski_json_check *check, const char *format, ...) {
    if (check->comparison->silent > 0) {
        return ESK_ERR_CONFLICT;
    }
    char text[ESK_ERROR_TEXT_BYTES];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    return eski_incompatible(check->comparison->error, "%s", text);
}

enum esk_err eski_json_narrows(const struct eski_json_check *check, const char *keyword) {
    char place[256];
    return eski_json_refuse(check, "new schema narrows '%s' of %s", keyword,
                            eski_json_path_text(check, place));
}

enum esk_err eski_json_too_complex(struct eski_json_comparison *comparison) {
    return esk_fail(comparison->error, ESK_ERR_INVALID,
                    "schema: it is too complex to compare; simplify it, or set the subject's "
                    "compatibility to NONE");
}

/* --- Building and flattening lists of subschemas --- */

void eski_json_add_subschema(struct eski_json_comparison *comparison,
                             struct eski_json_subschemas *subschemas,
                             const struct eski_json_subschema *like,
                             const struct esk_json_value *value) {
    if (subschemas->count == subschemas->capacity) {
        size_t capacity = subschemas->capacity ? 2 * subschemas->capacity : 2;
        struct eski_json_subschema *items =
            esk_arena_alloc_array(&comparison->arena, capacity, sizeof *items);
        if (items == nullptr) {
            /* Out of memory: exhaust the work limit, so that add_pair fails. */
            comparison->work = ESKI_JSON_WORK_MAX;
            return;
        }
        if (subschemas->count > 0) {
            memcpy(items, subschemas->items, subschemas->count * sizeof *items);
        }
        subschemas->items = items;
        subschemas->capacity = capacity;
    }
    subschemas->items[subschemas->count] = *like;
    subschemas->items[subschemas->count].value = *value;
    subschemas->items[subschemas->count++].flags = 0;
}

struct eski_json_subschemas eski_json_collect(struct eski_json_comparison *comparison,
                                              const struct eski_json_subschemas *subschemas,
                                              const char *keyword) {
    struct eski_json_subschemas found = {0};
    struct esk_json_value value;
    for (size_t i = 0; i < subschemas->count; i++) {
        comparison->work += esk_json_count(&subschemas->items[i].value);
        if (esk_json_find(&subschemas->items[i].value, keyword, &value)) {
            eski_json_add_subschema(comparison, &found, &subschemas->items[i], &value);
        }
    }
    return found;
}

/* Appends a subschema and, recursively, its reference targets and allOf members. */
static bool flatten(struct eski_json_comparison *comparison, struct eski_json_subschemas *flat,
                    struct eski_json_subschema subschema, unsigned depth) {
    const struct eski_json_link *link = eski_json_link_of(subschema.schema, &subschema.value);
    struct esk_json_value list;
    comparison->work += esk_json_count(&subschema.value);
    if (flat->count >= SUBSCHEMAS_MAX || depth >= SUBSCHEMAS_MAX ||
        comparison->work >= ESKI_JSON_WORK_MAX) {
        return false;
    }
    bool is_alone = link != nullptr && link->from->draft <= ESKI_JSON_DRAFT_7;
    if (!is_alone || !link->is_known) {
        unsigned flags = subschema.flags;
        eski_json_add_subschema(comparison, flat, &subschema, &subschema.value);
        if (flat->count > 0) {
            flat->items[flat->count - 1].flags = flags | ESKI_JSON_FLAT;
        }
    }
    if ((subschema.flags & ESKI_JSON_FLAT) != 0) {
        return true;
    }
    for (const struct eski_json_link *each = link; each != nullptr; each = each->other) {
        struct eski_json_subschema target = {subschema.schema, each->target, each->draft,
                                             subschema.flags};
        if (each->is_known && !flatten(comparison, flat, target, depth + 1)) {
            return false;
        }
    }
    if (is_alone || !esk_json_find(&subschema.value, "allOf", &list)) {
        return true;
    }
    struct esk_json_iterator iterator = esk_json_each(&list);
    while (esk_json_next_element(&iterator, &list)) {
        struct eski_json_subschema member = {subschema.schema, list, subschema.draft,
                                             subschema.flags};
        if (!flatten(comparison, flat, member, depth + 1)) {
            return false;
        }
    }
    return true;
}

bool eski_json_flatten(struct eski_json_comparison *comparison,
                       const struct eski_json_subschemas *subschemas,
                       struct eski_json_subschemas *flat) {
    *flat = (struct eski_json_subschemas){0};
    for (size_t i = 0; i < subschemas->count; i++) {
        if (!flatten(comparison, flat, subschemas->items[i], 0)) {
            return false;
        }
    }
    return true;
}

/* --- The queue of pairs to check --- */

static void append_identity(struct esk_buffer *key, const struct eski_json_subschemas *subschemas) {
    for (size_t i = 0; i < subschemas->count; i++) {
        const struct eski_json_subschema *subschema = &subschemas->items[i];
        if (subschema->value.type == ESK_JSON_OBJECT) {
            esk_buffer_append(key, subschema->value.container, sizeof subschema->value.container);
        } else {
            esk_buffer_u8(key, subschema->value.type != ESK_JSON_BOOL || subschema->value.boolean);
        }
        esk_buffer_u8(key, (uint8_t)subschema->flags);
    }
    esk_buffer_u8(key, 0xff);
}

/* Returns the map key of a pair. The key is valid until the next call. */
static struct esk_slice identity_of(struct eski_json_comparison *comparison,
                                    const struct eski_json_subschemas *newer,
                                    const struct eski_json_subschemas *older) {
    comparison->scratch.size = 0;
    esk_buffer_u8(&comparison->scratch, comparison->is_strict);
    append_identity(&comparison->scratch, newer);
    append_identity(&comparison->scratch, older);
    return esk_buffer_slice(&comparison->scratch);
}

static enum esk_err add_pair(struct eski_json_comparison *comparison, struct esk_slice path,
                             const struct eski_json_subschemas *newer,
                             const struct eski_json_subschemas *older) {
    struct esk_slice identity = identity_of(comparison, newer, older);
    const void *verdict = esk_map_get(&comparison->verdicts, identity);
    if (verdict == &yes) {
        return ESK_OK;
    }
    if (verdict == &no && comparison->silent > 0) {
        return ESK_ERR_CONFLICT;
    }
    if (comparison->count == PAIRS_MAX || comparison->work >= ESKI_JSON_WORK_MAX) {
        return eski_json_too_complex(comparison);
    }
    comparison->work += newer->count + older->count;
    esk_map_put(&comparison->verdicts, identity, &yes);
    if (comparison->count == comparison->capacity) {
        comparison->capacity = comparison->capacity ? 2 * comparison->capacity : 64;
        comparison->pairs =
            esk_realloc(comparison->pairs, comparison->capacity * sizeof *comparison->pairs);
    }
    comparison->pairs[comparison->count++] =
        (struct eski_json_pair){.newer = *newer, .older = *older, .path = path};
    return ESK_OK;
}

enum esk_err eski_json_require(const struct eski_json_check *check, struct esk_slice name,
                               const char *suffix, const struct eski_json_subschemas *newer,
                               const struct eski_json_subschemas *older) {
    char text[PATH_BYTES_MAX];
    struct esk_slice path = check->path;
    int size = snprintf(text, sizeof text, "%.*s%s%.*s%s", (int)path.size, (const char *)path.data,
                        path.size > 0 && name.size > 0 ? "." : "",
                        name.size > sizeof text ? (int)sizeof text : (int)name.size,
                        (const char *)name.data, suffix);
    path = esk_slice(text, (size_t)size < sizeof text ? (size_t)size : sizeof text - 1);
    if (check->comparison->silent == 0) {
        path = esk_arena_copy(&check->comparison->arena, path);
    } else {
        path = esk_slice("", 0); /* A trial reports no error, so it needs no path. */
    }
    struct eski_json_subschemas list = eski_json_possible_below(check, name, *suffix != '\0');
    list = eski_json_with_possible(check->comparison, older, &list);
    struct eski_json_subschemas reader = *newer;
    if (name.size > 0 || *suffix != '\0') { /* Lists for the same value are already flat. */
        reader = eski_json_simplify(check->comparison, newer);
        list = eski_json_simplify(check->comparison, &list);
    }
    return path.data != nullptr ? add_pair(check->comparison, path, &reader, &list)
                                : eski_json_too_complex(check->comparison);
}

/* --- Checking anyOf and oneOf ("sums") branch by branch --- */

/* Returns a copy of the list with `branch` appended. Adds `flags` to the item at index `only`, or
 * to all original items if `only` is SIZE_MAX. */
static struct eski_json_subschemas with_branch(struct eski_json_comparison *comparison,
                                               const struct eski_json_subschemas *subschemas,
                                               const struct eski_json_subschema *branch,
                                               unsigned flags, size_t only) {
    struct eski_json_subschemas result = {0};
    for (size_t i = 0; i < subschemas->count; i++) {
        eski_json_add_subschema(comparison, &result, &subschemas->items[i],
                                &subschemas->items[i].value);
        if (result.count > 0) {
            result.items[result.count - 1].flags =
                subschemas->items[i].flags | (only == SIZE_MAX || only == i ? flags : 0);
        }
    }
    eski_json_add_subschema(comparison, &result, branch, &branch->value);
    return result;
}

struct sum {
    size_t owner; /* The index of the subschema that has the keyword. */
    unsigned flag;
    const char *keyword;
    struct eski_json_subschemas branches;
};

static bool sum_of(struct eski_json_comparison *comparison,
                   const struct eski_json_subschemas *subschemas, size_t owner, unsigned flag,
                   struct sum *sum) {
    const struct eski_json_subschema *subschema = &subschemas->items[owner];
    const char *keyword = flag == ESKI_JSON_NO_ANY_OF ? "anyOf" : "oneOf";
    struct esk_json_value value;
    if ((subschema->flags & (flag | ESKI_JSON_CHECKED)) != 0 ||
        !esk_json_find(&subschema->value, keyword, &value)) {
        return false;
    }
    *sum = (struct sum){.owner = owner, .flag = flag, .keyword = keyword};
    struct esk_json_iterator iterator = esk_json_each(&value);
    while (esk_json_next_element(&iterator, &value)) {
        eski_json_add_subschema(comparison, &sum->branches, subschema, &value);
    }
    return sum->branches.count > 0;
}

/* Finds the next anyOf or oneOf that has not been expanded, starting at *owner and *flag. */
static bool next_sum(struct eski_json_comparison *comparison,
                     const struct eski_json_subschemas *subschemas, size_t *owner, unsigned *flag,
                     struct sum *sum) {
    for (; *owner < subschemas->count; (*owner)++, *flag = ESKI_JSON_NO_ANY_OF) {
        for (; *flag <= ESKI_JSON_NO_ONE_OF; *flag *= 2) {
            if (sum_of(comparison, subschemas, *owner, *flag, sum)) {
                *flag *= 2;
                return true;
            }
        }
    }
    return false;
}

static struct eski_json_subschemas only(const struct eski_json_subschema *subschema) {
    return (struct eski_json_subschemas){(struct eski_json_subschema *)(uintptr_t)subschema, 1, 1};
}

/* Sets *result if no value of `older`, which matches branch `chosen` of the newer oneOf, can also
 * match another branch. For each other branch, either it is disjoint from `older`, or the overlap
 * matches a second branch of the older oneOf and so was already invalid. */
static enum esk_err is_exclusive(struct eski_json_comparison *comparison, const struct sum *newer,
                                 size_t chosen, const struct eski_json_subschemas *older,
                                 const struct sum *older_sum, size_t from, bool *result) {
    enum esk_err err = ESK_OK;
    *result = true;
    for (size_t i = 0; err == ESK_OK && *result && i < newer->branches.count; i++) {
        const struct eski_json_subschemas branch = only(&newer->branches.items[i]);
        if (i == chosen || eski_json_prove_disjoint(comparison, &branch, older)) {
            continue;
        }
        const struct eski_json_subschemas both =
            with_branch(comparison, older, &newer->branches.items[i], 0, SIZE_MAX);
        *result = false;
        for (size_t j = 0; older_sum != nullptr && older_sum->flag == ESKI_JSON_NO_ONE_OF &&
                           !*result && err == ESK_OK && j < older_sum->branches.count;
             j++) {
            size_t at = (i + j) % older_sum->branches.count; /* Try the same index first. */
            if (at != from) {
                const struct eski_json_subschemas excluded = only(&older_sum->branches.items[at]);
                bool was_strict = comparison->is_strict;
                comparison->is_strict = true;
                err = eski_json_try(comparison, esk_slice("", 0), &excluded, &both, result);
                comparison->is_strict = was_strict;
            }
        }
    }
    return err;
}

/* Sets *found if one branch of the newer anyOf or oneOf accepts all values of `older`, which is one
 * branch of an older anyOf or oneOf, or the whole older side. */
static enum esk_err find_branch(const struct eski_json_check *check, const struct sum *newer,
                                const struct eski_json_subschemas *older,
                                const struct sum *older_sum, size_t from, bool *found) {
    struct eski_json_comparison *comparison = check->comparison;
    enum esk_err err = ESK_OK;
    const struct eski_json_subschemas all =
        eski_json_with_possible(comparison, older, &check->inherited);
    *found = false;
    for (size_t i = 0; err == ESK_OK && !*found && i < newer->branches.count; i++) {
        size_t at = (i + from) % newer->branches.count;
        struct eski_json_subschemas list = with_branch(
            comparison, &check->newer, &newer->branches.items[at], ESKI_JSON_CHECKED, SIZE_MAX);
        err = eski_json_try(comparison, check->path, &list, &all, found);
        if (err == ESK_OK && *found && newer->flag == ESKI_JSON_NO_ONE_OF) {
            err = is_exclusive(comparison, newer, at, older, older_sum, from, found);
        }
    }
    return err;
}

/* Sets *found if each type, or else each enumerated value, of `older` has a newer branch. */
static enum esk_err find_branch_per_case(const struct eski_json_check *check,
                                         const struct sum *newer,
                                         const struct eski_json_subschemas *older,
                                         const struct sum *older_sum, size_t from, bool *found) {
    enum esk_err err = ESK_OK;
    *found = false;
    for (unsigned by_value = 0; err == ESK_OK && !*found && by_value < 2; by_value++) {
        const struct eski_json_subschemas cases =
            eski_json_cases_of(check->comparison, older, by_value);
        *found = cases.count > 1;
        for (size_t i = 0; err == ESK_OK && *found && i < cases.count; i++) {
            const struct eski_json_subschemas list =
                with_branch(check->comparison, older, &cases.items[i], 0, SIZE_MAX);
            err = find_branch(check, newer, &list, older_sum, older_sum ? from : i, found);
        }
    }
    return err;
}

/* Sets *found if the newer branches together accept all values of `older`, whose last subschema is
 * the branch `from` of `older_sum`. That branch is split if no newer branch accepts all of it. */
static enum esk_err cover_branch(const struct eski_json_check *check, const struct sum *newer,
                                 const struct eski_json_subschemas *older,
                                 const struct sum *older_sum, size_t from, unsigned depth,
                                 bool *found) {
    struct eski_json_comparison *comparison = check->comparison;
    struct eski_json_subschemas flat;
    enum esk_err err = find_branch(check, newer, older, older_sum, from, found);
    if (err || *found || older->count == 0 || !eski_json_flatten(comparison, older, &flat)) {
        return err;
    }
    struct sum nested;
    size_t owner = older->count - 1;
    unsigned flag = ESKI_JSON_NO_ANY_OF;
    if (depth == NESTED_SUMS_MAX || !next_sum(comparison, &flat, &owner, &flag, &nested)) {
        return find_branch_per_case(check, newer, &flat, older_sum, from, found);
    }
    *found = true;
    for (size_t i = 0; err == ESK_OK && *found && i < nested.branches.count; i++) {
        const struct eski_json_subschemas list =
            with_branch(comparison, &flat, &nested.branches.items[i], nested.flag, nested.owner);
        err = cover_branch(check, newer, &list, &nested, i, depth + 1, found);
    }
    return err;
}

/* Reports that no newer branch accepts an older branch. If possible, queues the newer branch with
 * the same index, so that its check produces a specific error. */
static enum esk_err explain(const struct eski_json_check *check, const struct sum *newer,
                            const struct eski_json_subschemas *older, size_t from, size_t count) {
    struct eski_json_comparison *comparison = check->comparison;
    char place[256];
    if (comparison->silent == 0 && newer->branches.count >= count) {
        struct eski_json_subschemas list = with_branch(
            comparison, &check->newer, &newer->branches.items[from], ESKI_JSON_CHECKED, SIZE_MAX);
        const struct eski_json_subschemas all =
            eski_json_with_possible(comparison, older, &check->inherited);
        bool fits;
        enum esk_err err = eski_json_try(comparison, check->path, &list, &all, &fits);
        if (err == ESK_OK && !fits) {
            return add_pair(comparison, check->path, &list, &all);
        }
    }
    return eski_json_refuse(check, "'%s' of %s no longer takes exactly what it did", newer->keyword,
                            eski_json_path_text(check, place));
}

/* Checks a newer anyOf or oneOf. Either the newer branches accept each branch of one older anyOf or
 * oneOf, or they accept the older side as a whole or case by case. */
static enum esk_err check_alternatives(struct eski_json_check *check, const struct sum *newer) {
    struct eski_json_comparison *comparison = check->comparison;
    struct sum older;
    size_t owner = 0;
    unsigned flag = ESKI_JSON_NO_ANY_OF;
    bool found = false;
    enum esk_err err = ESK_OK;
    struct eski_json_subschemas culprit = check->older;
    size_t from = 0;
    size_t count = SIZE_MAX;
    while (err == ESK_OK && !found && next_sum(comparison, &check->older, &owner, &flag, &older)) {
        found = true;
        for (size_t i = 0; err == ESK_OK && found && i < older.branches.count; i++) {
            struct eski_json_subschemas list = with_branch(
                comparison, &check->older, &older.branches.items[i], older.flag, older.owner);
            err = cover_branch(check, newer, &list, &older, i, 0, &found);
            if (err == ESK_OK && !found) {
                culprit = list;
                from = i;
                count = older.branches.count;
            }
        }
    }
    if (err == ESK_OK && !found) {
        err = find_branch(check, newer, &check->older, nullptr, 0, &found);
        if (err == ESK_OK && !found) {
            err = find_branch_per_case(check, newer, &check->older, nullptr, 0, &found);
        }
        if (err == ESK_OK && found && !comparison->is_strict) {
            err = eski_json_check_kept(check, &found);
        }
    }
    return err || found ? err : explain(check, newer, &culprit, from, count);
}

/* --- Checking one pair of subschema lists --- */

static enum esk_err check_keywords(struct eski_json_check *check) {
    char place[256];
    for (size_t i = 0; i < check->newer.count; i++) {
        const struct eski_json_subschema *subschema = &check->newer.items[i];
        if (subschema->value.type == ESK_JSON_BOOL && !subschema->value.boolean &&
            (subschema->flags & ESKI_JSON_CHECKED) == 0) {
            return eski_json_refuse(check, "new schema no longer takes %s",
                                    eski_json_path_text(check, place));
        }
    }
    enum esk_err err = eski_json_check_objects(check);
    err = err ? err : eski_json_check_values(check);
    return err ? err : eski_json_check_arrays(check);
}

struct eski_json_subschemas eski_json_flagged(struct eski_json_comparison *comparison,
                                              const struct eski_json_subschemas *subschemas,
                                              unsigned flags) {
    struct eski_json_subschemas result = {0};
    for (size_t i = 0; i < subschemas->count; i++) {
        eski_json_add_subschema(comparison, &result, &subschemas->items[i],
                                &subschemas->items[i].value);
        if (result.count > 0) {
            result.items[result.count - 1].flags = subschemas->items[i].flags | flags;
        }
    }
    return result;
}

/* Checks the newer side's other keywords, after its anyOf and oneOf keywords have been checked. The
 * other keywords must be implied by each branch of `older` or, with try_first, by the older side
 * without its anyOf and oneOf. */
static enum esk_err expand_branches(struct eski_json_check *check, const struct sum *older,
                                    bool try_first) {
    struct eski_json_comparison *comparison = check->comparison;
    const unsigned sums = ESKI_JSON_NO_ANY_OF | ESKI_JSON_NO_ONE_OF;
    struct eski_json_subschemas newer = eski_json_flagged(comparison, &check->newer, sums);
    bool fits = false;
    enum esk_err err = ESK_OK;
    if (try_first) {
        struct eski_json_subschemas plain = eski_json_flagged(comparison, &check->older, sums);
        struct eski_json_subschemas ignored = {0};
        for (size_t i = 0; i < check->older.count; i++) {
            eski_json_add_branches(comparison, &ignored, &check->older.items[i]);
        }
        plain = eski_json_with_possible(comparison, &plain, &ignored);
        plain = eski_json_with_possible(comparison, &plain, &check->inherited);
        err = eski_json_try(comparison, check->path, &newer, &plain, &fits);
    }
    for (size_t i = 0; err == ESK_OK && !fits && i < older->branches.count; i++) {
        struct eski_json_subschemas list = with_branch(
            comparison, &check->older, &older->branches.items[i], older->flag, older->owner);
        if (try_first && list.count > 0) {
            /* The branch's properties were already checked against the newer branches. */
            list.items[list.count - 1].flags |= ESKI_JSON_KEPT;
        }
        list = eski_json_with_possible(comparison, &list, &check->inherited);
        err = add_pair(comparison, check->path, &newer, &list);
    }
    return err;
}

/* Returns whether this check is a trial of one branch, in which case the newer side contains anyOf
 * or oneOf keywords that are checked separately. */
static bool has_checked_alternatives(const struct eski_json_check *check) {
    struct esk_json_value value;
    for (size_t i = 0; i < check->newer.count; i++) {
        const struct eski_json_subschema *subschema = &check->newer.items[i];
        if ((subschema->flags & ESKI_JSON_CHECKED) != 0 &&
            (esk_json_find(&subschema->value, "anyOf", &value) ||
             esk_json_find(&subschema->value, "oneOf", &value))) {
            return true;
        }
    }
    return false;
}

static enum esk_err check_flat(struct eski_json_check *check) {
    struct eski_json_comparison *comparison = check->comparison;
    struct sum sum;
    size_t owner = 0;
    unsigned flag = ESKI_JSON_NO_ANY_OF;
    enum esk_err err = ESK_OK;
    bool had_sum = false;
    while (err == ESK_OK && next_sum(comparison, &check->newer, &owner, &flag, &sum)) {
        had_sum = true;
        err = check_alternatives(check, &sum);
    }
    owner = 0;
    flag = ESKI_JSON_NO_ANY_OF;
    if (err) {
        return err;
    }
    if (!next_sum(comparison, &check->older, &owner, &flag, &sum)) {
        if (had_sum) { /* The trials have found the older properties, which a branch may declare. */
            check->older = eski_json_flagged(comparison, &check->older, ESKI_JSON_KEPT);
        }
        return check_keywords(check);
    }
    bool is_kept = (check->older.items[sum.owner].flags & ESKI_JSON_KEPT) != 0;
    return expand_branches(check, &sum, had_sum || is_kept || has_checked_alternatives(check));
}

/* Marks each newer subschema that also occurs unchanged on the older side as checked. Returns true
 * if all newer subschemas are now checked. */
static bool find_same(struct eski_json_check *check) {
    bool is_all = true;
    for (size_t i = 0; i < check->newer.count; i++) {
        struct eski_json_subschema *newer = &check->newer.items[i];
        for (size_t j = 0; (newer->flags & ESKI_JSON_CHECKED) == 0 && j < check->older.count; j++) {
            struct eski_json_subschema *older = &check->older.items[j];
            struct eski_json_schema *schemas[2] = {newer->schema, older->schema};
            if (newer->draft == older->draft &&
                eski_json_is_same(check->comparison, schemas, &newer->value, &older->value)) {
                newer->flags |= ESKI_JSON_CHECKED;
                older->flags |= ESKI_JSON_KEPT;
            }
        }
        is_all &= (newer->flags & ESKI_JSON_CHECKED) != 0;
    }
    return is_all;
}

static enum esk_err check_pair(struct eski_json_comparison *comparison,
                               const struct eski_json_pair *pair) {
    struct eski_json_check check = {.comparison = comparison, .path = pair->path};
    /* The subschemas with the flag ESKI_JSON_POSSIBLE are at the end of the list. */
    struct eski_json_subschemas certain = pair->older;
    for (size_t i = pair->older.count; i > 0 && (certain.items[i - 1].flags & ESKI_JSON_POSSIBLE);
         i--) {
        certain.count--;
    }
    for (size_t i = certain.count; i < pair->older.count; i++) {
        const struct eski_json_subschema *subschema = &pair->older.items[i];
        eski_json_add_subschema(comparison, &check.inherited, subschema, &subschema->value);
    }
    if (!eski_json_flatten(comparison, &pair->newer, &check.newer) ||
        !eski_json_flatten(comparison, &certain, &check.older)) {
        return eski_json_too_complex(comparison);
    }
    if (!find_same(&check) && !comparison->is_strict) {
        eski_json_find_possible(&check);
    }
    check.older_types = eski_json_types_of(comparison, &check.older);
    enum esk_err err = check.older_types != 0 ? check_flat(&check) : ESK_OK;
    /* Lists are incomplete once the work or memory limit is reached, so the result is
     * unreliable. */
    return comparison->work >= ESKI_JSON_WORK_MAX ? eski_json_too_complex(comparison) : err;
}

static enum esk_err run(struct eski_json_comparison *comparison, size_t from) {
    enum esk_err err = ESK_OK;
    for (size_t i = from; err == ESK_OK && i < comparison->count; i++) {
        /* Copied, because the array may be reallocated. */
        const struct eski_json_pair pair = comparison->pairs[i];
        comparison->pairs[i].is_done = true;
        if (!pair.is_done) {
            err = check_pair(comparison, &pair);
        }
    }
    return err;
}

enum esk_err eski_json_try(struct eski_json_comparison *comparison, struct esk_slice path,
                           const struct eski_json_subschemas *newer,
                           const struct eski_json_subschemas *older, bool *fits) {
    size_t mark = comparison->count;
    *fits = false;
    if (comparison->depth == TRIALS_DEPTH_MAX) {
        return eski_json_too_complex(comparison);
    }
    comparison->depth++;
    comparison->silent++;
    enum esk_err err = add_pair(comparison, path, newer, older);
    err = err ? err : run(comparison, mark);
    comparison->silent--;
    comparison->depth--;
    *fits = err == ESK_OK;
    /* Discard the results that were assumed during the failed trial. */
    if (err == ESK_ERR_CONFLICT) {
        bool was_strict = comparison->is_strict;
        for (size_t i = mark; i < comparison->count; i++) {
            const struct eski_json_pair *pair = &comparison->pairs[i];
            esk_map_remove(&comparison->verdicts,
                           identity_of(comparison, &pair->newer, &pair->older));
        }
        comparison->is_strict = was_strict;
        comparison->count = mark;
        esk_map_put(&comparison->verdicts, identity_of(comparison, newer, older), &no);
        err = ESK_OK;
    }
    return err;
}

/* --- Comparing two whole JSON Schemas --- */

static enum esk_err compare(struct eski_json_schema schemas[2], struct esk_error *error) {
    struct eski_json_comparison comparison = {.error = error};
    struct eski_json_subschema subschemas[2];
    for (size_t i = 0; i < 2; i++) {
        subschemas[i] =
            (struct eski_json_subschema){&schemas[i], schemas[i].root, schemas[i].draft, 0};
    }
    const struct eski_json_subschemas newer = only(&subschemas[0]);
    const struct eski_json_subschemas older = only(&subschemas[1]);
    esk_map_init(&comparison.verdicts);
    esk_map_init(&comparison.same);
    esk_map_init(&comparison.types);
    esk_buffer_init(&comparison.scratch);
    esk_arena_init(&comparison.arena, ARENA_BYTES_MAX);
    enum esk_err err = add_pair(&comparison, esk_slice("", 0), &newer, &older);
    err = err ? err : run(&comparison, 0);
    eski_json_cases_fini(&comparison);
    esk_arena_fini(&comparison.arena);
    esk_buffer_fini(&comparison.scratch);
    esk_map_fini(&comparison.same);
    esk_map_fini(&comparison.types);
    esk_map_fini(&comparison.verdicts);
    free(comparison.pairs);
    return err;
}

enum esk_err eski_json_schema_backward(const struct esk_schema_source *newer,
                                       const struct esk_schema_source *older,
                                       struct esk_error *error) {
    struct eski_json_schema schemas[2];
    enum esk_err err = eski_json_schema_init(&schemas[0], newer, true, error);
    enum esk_err older_err = eski_json_schema_init(&schemas[1], older, true, err ? nullptr : error);
    err = err ? err : older_err;
    err = err ? err : compare(schemas, error);
    eski_json_schema_fini(&schemas[0]);
    eski_json_schema_fini(&schemas[1]);
    return err;
}
