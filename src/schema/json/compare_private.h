/* SPDX-License-Identifier: Apache-2.0 */
/* Internals of the JSON Schema compatibility check, which decides whether the newer schema accepts
 * every value that the older schema accepts. Each side of a comparison is a list of subschemas that
 * all apply to one value. Flattening a list adds the targets of references and the members of
 * allOf. */
#pragma once

#include "schema/json/schema_private.h"

#define ESKI_JSON_WORK_MAX 100000000 /* Fields examined per comparison; takes about a second. */

enum eski_json_types {
    ESKI_JSON_TYPE_NULL = 1,
    ESKI_JSON_TYPE_BOOLEAN = 2,
    ESKI_JSON_TYPE_INTEGER = 4,
    ESKI_JSON_TYPE_FRACTION = 8, /* A number that is not an integer. */
    ESKI_JSON_TYPE_NUMBER = 12,
    ESKI_JSON_TYPE_STRING = 16,
    ESKI_JSON_TYPE_ARRAY = 32,
    ESKI_JSON_TYPE_OBJECT = 64,
    ESKI_JSON_TYPE_ANY = 127,
};

enum eski_json_subschema_flags {
    /* The subschema's reference targets and allOf members are already in the list. */
    ESKI_JSON_FLAT = 1,
    /* Skip the subschema's anyOf (or, with the next flag, its oneOf), because one branch is in the
     * list or the keyword was already checked. */
    ESKI_JSON_NO_ANY_OF = 2,
    ESKI_JSON_NO_ONE_OF = 4,
    /* This newer subschema is already satisfied, and is listed only for its property names. */
    ESKI_JSON_CHECKED = 8,
    /* The newer side also has this older subschema, so none of its properties was removed. */
    ESKI_JSON_KEPT = 16,
    /* Older side: the subschema may or may not apply to the value (see declared.c). */
    ESKI_JSON_POSSIBLE = 32,
    ESKI_JSON_NO_CONDITION = 64, /* The subschema's `then` or `else` is already in the list. */
};

struct eski_json_subschema {
    struct eski_json_schema *schema;
    struct esk_json_value value; /* An object or a boolean. */
    enum eski_json_draft draft;
    unsigned flags;
};

struct eski_json_subschemas {
    struct eski_json_subschema *items;
    size_t count, capacity;
};

/* A queued requirement: `newer` must accept every value that `older` accepts. */
struct eski_json_pair {
    struct eski_json_subschemas newer, older;
    struct esk_slice path; /* The value's location, such as "a.b" or "lines[]". */
    bool is_done;
};

struct eski_json_comparison {
    struct esk_arena arena;
    struct esk_map verdicts; /* Maps a pair's identity to its result. */
    struct esk_map same;     /* Caches eski_json_is_same for pairs of objects. */
    struct esk_map types;    /* Maps a schema to its type mask plus 1. */
    struct esk_map cases;    /* Maps a text of cases.c to its struct eski_json_text. */
    struct eski_json_pair *pairs;
    size_t count, capacity;
    struct esk_buffer scratch;
    unsigned depth;  /* The nesting depth of eski_json_try. */
    unsigned silent; /* Above 0 inside eski_json_try, where conflicts set no error text. */
    /* Tests pure set inclusion, without the special rules for removed and new properties. */
    bool is_strict;
    uint64_t work;
    struct esk_error *error;
};

/* The pair of newer and older subschema lists that is being checked, with both lists flattened. */
struct eski_json_check {
    struct eski_json_comparison *comparison;
    struct eski_json_subschemas newer, older;
    struct eski_json_subschemas
        inherited; /* The older schemas that the pair marks as ESKI_JSON_POSSIBLE. */
    struct eski_json_subschemas
        possible; /* `inherited` plus the conditional schemas, and all that these lead to. */
    struct esk_slice path;
    unsigned older_types; /* The mask of types that the older side allows. */
};

/* --- Reporting errors; the code is ESK_ERR_CONFLICT unless noted --- */

/* Returns the quoted path, such as "'a.b'", or "the schema" at the root. */
const char *eski_json_path_text(const struct eski_json_check *check, char text[256]);
[[gnu::format(printf, 2, 3)]]
enum esk_err eski_json_refuse(const struct eski_json_check *check, const char *format, ...);
/* Fails with a text such as "new schema narrows 'maximum' of 'a'". */
enum esk_err eski_json_narrows(const struct eski_json_check *check, const char *keyword);
/* Returns ESK_ERR_INVALID for an exceeded work limit. */
enum esk_err eski_json_too_complex(struct eski_json_comparison *comparison);

/* --- Building lists of subschemas, and checking pairs of lists --- */

void eski_json_add_subschema(struct eski_json_comparison *comparison,
                             struct eski_json_subschemas *subschemas,
                             const struct eski_json_subschema *like,
                             const struct esk_json_value *value);
/* Returns a copy of the list with `flags` added to every subschema. */
struct eski_json_subschemas eski_json_flagged(struct eski_json_comparison *comparison,
                                              const struct eski_json_subschemas *subschemas,
                                              unsigned flags);
/* Returns the value of `keyword` from each subschema that has the keyword. */
struct eski_json_subschemas eski_json_collect(struct eski_json_comparison *comparison,
                                              const struct eski_json_subschemas *subschemas,
                                              const char *keyword);
/* Flattens a list into *flat. Returns false if a size or work limit is exceeded. */
bool eski_json_flatten(struct eski_json_comparison *comparison,
                       const struct eski_json_subschemas *subschemas,
                       struct eski_json_subschemas *flat);
/* Queues a pair to be checked later, at the current path extended by `name` and `suffix`. */
enum esk_err eski_json_require(const struct eski_json_check *check, struct esk_slice name,
                               const char *suffix, const struct eski_json_subschemas *newer,
                               const struct eski_json_subschemas *older);
/* Checks a pair immediately and sets *fits. A conflict is not reported as an error. */
enum esk_err eski_json_try(struct eski_json_comparison *comparison, struct esk_slice path,
                           const struct eski_json_subschemas *newer,
                           const struct eski_json_subschemas *older, bool *fits);

/* --- Analysing the types, values and properties that schemas allow --- */

/* Returns the mask of the types named by a `type` keyword. */
unsigned eski_json_named_types(const struct esk_json_value *type);
/* Returns the mask of the types that a value satisfying all subschemas can have. */
unsigned eski_json_types_of(struct eski_json_comparison *comparison,
                            const struct eski_json_subschemas *subschemas);
/* Returns whether two schemas and their reference targets are equal, ignoring annotations such as
 * descriptions. */
bool eski_json_is_same(struct eski_json_comparison *comparison, struct eski_json_schema *schemas[2],
                       const struct esk_json_value *one, const struct esk_json_value *other);
/* Returns the list with bare references replaced by their targets and with duplicate possible
 * schemas removed. All branches of a recursive schema then lead back to the same pair. */
struct eski_json_subschemas eski_json_simplify(struct eski_json_comparison *comparison,
                                               const struct eski_json_subschemas *subschemas);
/* Returns true only if it is certain that no value satisfies both lists. */
bool eski_json_prove_disjoint(struct eski_json_comparison *comparison,
                              const struct eski_json_subschemas *one,
                              const struct eski_json_subschemas *other);
/* Adds the values of a schema's "enum" or "const" to the map as canonical JSON. Returns false if
 * the schema lacks the keyword. */
bool eski_json_keyword_values(struct eski_json_comparison *comparison,
                              const struct esk_json_value *schema, const char *keyword,
                              struct esk_map *values);
/* Stores, as canonical JSON, a set that includes all values that every enum and const in the list
 * allows. Returns false if the list has neither keyword. */
bool eski_json_values(struct eski_json_comparison *comparison,
                      const struct eski_json_subschemas *subschemas, struct esk_map *values);

/* Returns the list's schemas for a property. With `others`, also includes schemas that apply
 * through patternProperties or additionalProperties. */
struct eski_json_subschemas
eski_json_property_schemas(const struct eski_json_check *check,
                           const struct eski_json_subschemas *subschemas, struct esk_slice name,
                           bool others);
/* These return whether the name possibly, and whether it certainly, matches the pattern. */
bool eski_json_may_match(struct esk_slice pattern, struct esk_slice name);
bool eski_json_must_match(struct esk_slice pattern, struct esk_slice name);

/* Returns schemas of which every value of the flat list satisfies at least one: a schema for each
 * type, or with by_value for each element of an `enum`. The result is empty if there are none. */
struct eski_json_subschemas eski_json_cases_of(struct eski_json_comparison *comparison,
                                               const struct eski_json_subschemas *flat,
                                               bool by_value);
void eski_json_cases_fini(struct eski_json_comparison *comparison);

/* --- declared.c: older subschemas that may or may not apply to the value --- */

/* Computes check->possible, the older subschemas that may or may not apply to the value. */
void eski_json_find_possible(struct eski_json_check *check);
/* Returns the older subschemas that may apply to an array's items if is_item is set, or else to the
 * property `name`. "*" means any property, and an empty name means the value itself. */
struct eski_json_subschemas eski_json_possible_below(const struct eski_json_check *check,
                                                     struct esk_slice name, bool is_item);
/* Returns `older` followed by `possible`, whose items get the flag ESKI_JSON_POSSIBLE. */
struct eski_json_subschemas eski_json_with_possible(struct eski_json_comparison *comparison,
                                                    const struct eski_json_subschemas *older,
                                                    const struct eski_json_subschemas *possible);
/* Appends the branches of the subschema's anyOf and oneOf, unless a branch was already chosen. */
void eski_json_add_branches(struct eski_json_comparison *comparison,
                            struct eski_json_subschemas *list,
                            const struct eski_json_subschema *subschema);
/* Returns all schemas that the list has for array items. */
struct eski_json_subschemas eski_json_item_schemas(struct eski_json_comparison *comparison,
                                                   const struct eski_json_subschemas *subschemas);
/* Sets *are_kept if the newer side declares every property of the older side's branches. */
enum esk_err eski_json_check_kept(const struct eski_json_check *check, bool *are_kept);

/* --- Checking the compatibility of individual keywords --- */

/* Checks that a count limit, such as minItems or maxLength, has not become stricter. */
enum esk_err eski_json_check_count(const struct eski_json_check *check,
                                   const struct esk_json_value *value, const char *keyword);
/* Checks a keyword that is not interpreted: the older side must have an identical value. */
enum esk_err eski_json_check_unchanged(const struct eski_json_check *check,
                                       const struct esk_json_value *value, const char *keyword);

enum esk_err eski_json_check_values(struct eski_json_check *check);
enum esk_err eski_json_check_arrays(struct eski_json_check *check);
enum esk_err eski_json_check_objects(struct eski_json_check *check);
