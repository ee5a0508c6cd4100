/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of the JSON Schema validator. A schema is compiled to a graph with one node for each
 * subschema. The conventions are those of schema/codec_private.h. */
#pragma once

#include "schema/codec_private.h"
#include "schema/json/schema_private.h"

/* The keywords, in the order in which they are checked. */
enum eski_json_keyword {
    /* Assertions about the value itself (assertions.c): */
    ESKI_KEY_TYPE,
    ESKI_KEY_CONST,
    ESKI_KEY_ENUM,
    ESKI_KEY_MINIMUM,
    ESKI_KEY_MAXIMUM,
    ESKI_KEY_EXCLUSIVE_MINIMUM,
    ESKI_KEY_EXCLUSIVE_MAXIMUM,
    ESKI_KEY_MULTIPLE_OF,
    ESKI_KEY_MIN_LENGTH,
    ESKI_KEY_MAX_LENGTH,
    ESKI_KEY_MIN_ITEMS,
    ESKI_KEY_MAX_ITEMS,
    ESKI_KEY_MIN_PROPERTIES,
    ESKI_KEY_MAX_PROPERTIES,
    ESKI_KEY_PATTERN,
    ESKI_KEY_UNIQUE_ITEMS,
    ESKI_KEY_REQUIRED,
    /* Keywords that apply subschemas (validate.c): */
    ESKI_KEY_REF,
    ESKI_KEY_PROPERTIES,
    ESKI_KEY_PATTERN_PROPERTIES,
    ESKI_KEY_ADDITIONAL_PROPERTIES,
    ESKI_KEY_PROPERTY_NAMES,
    ESKI_KEY_DEPENDENCIES,
    ESKI_KEY_PREFIX_ITEMS,
    ESKI_KEY_ITEMS,
    ESKI_KEY_CONTAINS,
    ESKI_KEY_ALL_OF,
    ESKI_KEY_ANY_OF,
    ESKI_KEY_ONE_OF,
    ESKI_KEY_NOT,
    ESKI_KEY_IF,
    ESKI_KEY_UNEVALUATED_PROPERTIES,
    ESKI_KEY_UNEVALUATED_ITEMS,
};

struct eski_json_pattern;

/* One subschema of a keyword. */
struct eski_json_child {
    struct esk_slice name;
    struct esk_json_value value;
    const struct eski_json_node *node; /* nullptr if `value` is not a schema. */
    const struct eski_json_pattern *pattern;
};

struct eski_json_rule {
    struct eski_json_rule *next;
    enum eski_json_keyword keyword;
    struct esk_json_value value;
    /* The subschemas. Those of `if` are the condition, `then` and `else`. */
    struct eski_json_child *children;
    size_t child_count;
    const struct eski_json_link *link;       /* Only for a reference. */
    bool is_dynamic;                         /* The reference's target depends on the scope. */
    const struct eski_json_pattern *pattern; /* Only for `pattern`. */
    /* For `type`, `low` is a mask of enum esk_json_type. For `items`, it is the first index. For
     * `contains`, these are minContains and maxContains. */
    uint64_t low, high;
};

struct eski_json_node {
    struct eski_json_node *next; /* In the list of all nodes. */
    struct esk_json_value value;
    const struct eski_json_resource *resource;
    struct eski_json_rule *rules;
    struct esk_map properties; /* name -> child of `properties` */
    bool has_unevaluated;
};

struct eski_json_graph {
    struct eski_json_schema schema;
    struct esk_arena arena;
    struct esk_map nodes; /* object -> node */
    struct eski_json_node *first, **end;
    struct eski_json_node constants[2]; /* The schemas false and true. */
    const struct eski_json_node *root;
    struct eski_json_pattern *patterns;
    size_t pattern_bytes;
};

/* Checks a value against the graph's root (validate.c). */
bool eski_json_validate(const struct eski_json_graph *graph, struct eski_conversion *conversion,
                        const struct esk_json_value *value);
/* Checks a keyword up to ESKI_KEY_REQUIRED (assertions.c). */
bool eski_json_assert(struct eski_conversion *conversion, const struct eski_json_node *node,
                      const struct eski_json_rule *rule, const struct esk_json_value *value);
/* Checks that an object has every name in an array (assertions.c). */
bool eski_json_has_all(struct eski_conversion *conversion, const struct esk_json_value *object,
                       const struct esk_json_value *names);
/* Works like eski_json_find, and counts the work. */
bool eski_json_member(struct eski_conversion *conversion, const struct esk_json_value *object,
                      struct esk_slice name, struct esk_json_value *member);

/* --- Regular expressions (regex.c) --- */

/* Appends a pattern in PCRE2's syntax (regex_dialect.c). */
void eski_json_pattern_translate(struct esk_slice text, struct esk_buffer *out);
/* Compiles a pattern, which the graph owns. An invalid pattern fails when it is first matched. */
const struct eski_json_pattern *eski_json_pattern_add(struct eski_json_graph *graph,
                                                      struct esk_slice text);
void eski_json_patterns_destroy(struct eski_json_pattern *first);
/* Returns whether the pattern occurs in the text. Only a failure that aborts is reported. */
bool eski_json_pattern_matches(struct eski_conversion *conversion,
                               const struct eski_json_pattern *pattern, struct esk_slice text);
