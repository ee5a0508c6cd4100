/* SPDX-License-Identifier: Apache-2.0 */
/* Validates a JSON value against a compiled schema, and implements the keywords with subschemas.
 * The first violation ends the validation.
 *
 * unevaluatedProperties and unevaluatedItems need to know which members other keywords have
 * evaluated. Below such a keyword, each subschema that applies to the same value marks the members
 * in an array of its own, and passes the marks up only if the value fits. */
#include "schema/json/codec_private.h"

#include <inttypes.h>
#include <stdlib.h>

#define APPLICATIONS_MAX 400 /* The deepest nesting of subschemas; it ends loops of references. */

/* One subschema being applied to one value. */
struct application {
    const struct application *outer;
    const struct eski_json_graph *graph;
    struct eski_conversion *conversion;
    const struct eski_json_node *node;
    const struct esk_json_value *value;
    bool *evaluated; /* One mark for each member of the value; nullptr if no keyword needs them. */
    unsigned depth;
};

static bool apply(const struct application *outer, const struct eski_json_node *node,
                  const struct esk_json_value *value, bool *evaluated);

static bool apply_in_place(const struct application *at, const struct eski_json_node *node) {
    return apply(at, node, at->value, at->evaluated);
}

static void mark(const struct application *at, size_t index) {
    if (at->evaluated != nullptr && index < esk_json_count(at->value)) {
        at->evaluated[index] = true;
    }
}

static bool is_marked(const struct application *at, size_t index) {
    return at->evaluated != nullptr && index < esk_json_count(at->value) && at->evaluated[index];
}

/* --- References --- */

/* Returns the schema in the resource that a dynamic reference would lead to, or nullptr. */
static const struct eski_json_node *find_dynamic(const struct application *at,
                                                 const struct eski_json_resource *resource,
                                                 const struct eski_json_link *link) {
    const struct eski_json_graph *graph = at->graph;
    const struct esk_json_value *target = &resource->root;
    struct esk_json_value anchor;
    bool is_found;
    if (link->kind == ESKI_JSON_RECURSIVE_REF) {
        is_found =
            eski_json_member(at->conversion, target, esk_slice_text("$recursiveAnchor"), &anchor) &&
            anchor.type == ESK_JSON_BOOL && anchor.boolean;
    } else {
        struct esk_slice name = eski_uri_fragment(link->uri);
        at->conversion->steps += link->uri.size / 64;
        target = eski_json_schema_anchor(&graph->schema, resource, name);
        is_found =
            target != nullptr &&
            eski_json_member(at->conversion, target, esk_slice_text("$dynamicAnchor"), &anchor) &&
            anchor.type == ESK_JSON_STRING && esk_slice_equal(anchor.string, name);
    }
    return is_found ? esk_map_get(&graph->nodes, eski_json_identity(target)) : nullptr;
}

static bool apply_reference(const struct application *at, const struct eski_json_rule *rule) {
    const struct eski_json_resource *searched = nullptr;
    if (rule->child_count == 0) {
        return ESKI_ABORT(at->conversion, "the schema refers to '%.*s', which is not registered",
                          ESKI_SHOWN(rule->link->uri));
    }
    const struct eski_json_node *target = rule->children[0].node;
    /* The outermost resource with a matching anchor wins. */
    for (const struct application *scope = at; rule->is_dynamic && scope->node != nullptr;
         scope = scope->outer) {
        at->conversion->steps++;
        if (scope->node->resource != searched) {
            searched = scope->node->resource;
            const struct eski_json_node *found = find_dynamic(at, searched, rule->link);
            target = found != nullptr ? found : target;
        }
    }
    return apply_in_place(at, target);
}

/* --- Objects --- */

/* Returns whether `properties` or `patternProperties` of the same schema covers the name. */
static bool is_declared(const struct application *at, struct esk_slice name) {
    if (esk_map_get(&at->node->properties, name) != nullptr) {
        return true;
    }
    for (const struct eski_json_rule *rule = at->node->rules; rule != nullptr; rule = rule->next) {
        for (size_t i = 0; rule->keyword == ESKI_KEY_PATTERN_PROPERTIES && i < rule->child_count &&
                           !at->conversion->is_aborted;
             i++) {
            if (eski_json_pattern_matches(at->conversion, rule->children[i].pattern, name)) {
                return true;
            }
        }
    }
    return false;
}

static bool apply_to_member(const struct application *at, const struct eski_json_node *node,
                            size_t index, const struct esk_json_value *member) {
    mark(at, index);
    return apply(at, node, member, nullptr);
}

static bool check_property(const struct application *at, const struct eski_json_rule *rule,
                           size_t index, struct esk_slice name,
                           const struct esk_json_value *member) {
    const struct esk_json_value key = {ESK_JSON_STRING, .string = name};
    const struct eski_json_child *child = rule->children;
    bool fits = true;
    switch (rule->keyword) {
    case ESKI_KEY_PROPERTIES:
        child = esk_map_get(&at->node->properties, name);
        return child == nullptr || apply_to_member(at, child->node, index, member);
    case ESKI_KEY_PATTERN_PROPERTIES:
        for (; fits && child < rule->children + rule->child_count; child++) {
            fits = eski_json_pattern_matches(at->conversion, child->pattern, name)
                       ? apply_to_member(at, child->node, index, member)
                       : !at->conversion->is_aborted;
        }
        return fits;
    case ESKI_KEY_ADDITIONAL_PROPERTIES:
        return is_declared(at, name) || apply_to_member(at, child->node, index, member);
    case ESKI_KEY_PROPERTY_NAMES:
        return apply(at, child->node, &key, nullptr);
    default:
        return is_marked(at, index) || apply_to_member(at, child->node, index, member);
    }
}

static bool check_properties(const struct application *at, const struct eski_json_rule *rule) {
    struct esk_json_iterator iterator = esk_json_each(at->value);
    struct esk_json_value member;
    struct esk_slice name;
    for (size_t i = 0; esk_json_next_field(&iterator, &name, &member); i++) {
        if (!eski_spend(at->conversion, 1 + name.size / 64) ||
            !check_property(at, rule, i, name, &member)) {
            return eski_in_field(at->conversion, name);
        }
    }
    return true;
}

static bool check_dependencies(const struct application *at, const struct eski_json_rule *rule) {
    bool fits = true;
    for (size_t i = 0; fits && at->value->type == ESK_JSON_OBJECT && i < rule->child_count; i++) {
        const struct eski_json_child *child = &rule->children[i];
        struct esk_json_value member;
        if (eski_json_member(at->conversion, at->value, child->name, &member)) {
            fits = child->node != nullptr
                       ? apply_in_place(at, child->node)
                       : eski_json_has_all(at->conversion, at->value, &child->value);
        }
    }
    return fits;
}

/* --- Arrays --- */

static bool check_items(const struct application *at, const struct eski_json_rule *rule) {
    struct esk_json_iterator iterator = esk_json_each(at->value);
    struct esk_json_value item;
    bool is_prefix = rule->keyword == ESKI_KEY_PREFIX_ITEMS;
    for (size_t i = 0;
         (!is_prefix || i < rule->child_count) && esk_json_next_element(&iterator, &item); i++) {
        bool is_skipped =
            rule->keyword == ESKI_KEY_ITEMS ? i < rule->low : !is_prefix && is_marked(at, i);
        at->conversion->steps += is_skipped;
        if (!is_skipped && !apply_to_member(at, rule->children[is_prefix ? i : 0].node, i, &item)) {
            return eski_in_element(at->conversion, i);
        }
    }
    return true;
}

static bool check_contains(const struct application *at, const struct eski_json_rule *rule) {
    struct esk_json_iterator iterator = esk_json_each(at->value);
    struct esk_json_value item;
    uint64_t count = 0;
    for (size_t i = 0; !at->conversion->is_aborted && esk_json_next_element(&iterator, &item);
         i++) {
        if (apply(at, rule->children[0].node, &item, nullptr)) {
            count++;
            if (at->node->resource->draft >= ESKI_JSON_DRAFT_2020) {
                mark(at, i);
            }
        }
    }
    return at->value->type != ESK_JSON_ARRAY || (count >= rule->low && count <= rule->high) ||
           ESKI_REFUSE(at->conversion, "must have at %s %" PRIu64 " items that fit 'contains'",
                       count < rule->low ? "least" : "most",
                       count < rule->low ? rule->low : rule->high);
}

/* --- Combinations of subschemas --- */

/* Checks anyOf or oneOf. If nothing fits, the failure with the longest path is the most helpful. */
static bool check_choice(const struct application *at, const struct eski_json_rule *rule) {
    struct eski_conversion *conversion = at->conversion;
    bool is_any = rule->keyword == ESKI_KEY_ANY_OF;
    struct eski_refusal deepest;
    size_t count = 0;
    deepest.path_size = 0;
    for (size_t i = 0; i < rule->child_count; i++) {
        if (apply_in_place(at, rule->children[i].node)) {
            count++;
        } else if (conversion->is_aborted) {
            return false;
        } else if (conversion->refusal.path_size > deepest.path_size) {
            deepest = conversion->refusal;
        }
        if (is_any && count > 0 && at->evaluated == nullptr) {
            break;
        }
    }
    if (count == 0 && deepest.path_size > 0) {
        conversion->refusal = deepest;
        return false;
    }
    return count == 1 || (is_any && count > 1) ||
           ESKI_REFUSE(conversion, "fits %s of the schemas in '%s'",
                       count == 0 ? "none" : "more than one", is_any ? "anyOf" : "oneOf");
}

static bool check_rule(const struct application *at, const struct eski_json_rule *rule) {
    const struct eski_json_child *children = rule->children;
    bool fits = true;
    switch (rule->keyword) {
    case ESKI_KEY_REF:
        return apply_reference(at, rule);
    case ESKI_KEY_PROPERTIES:
    case ESKI_KEY_PATTERN_PROPERTIES:
    case ESKI_KEY_ADDITIONAL_PROPERTIES:
    case ESKI_KEY_PROPERTY_NAMES:
    case ESKI_KEY_UNEVALUATED_PROPERTIES:
        return check_properties(at, rule);
    case ESKI_KEY_DEPENDENCIES:
        return check_dependencies(at, rule);
    case ESKI_KEY_PREFIX_ITEMS:
    case ESKI_KEY_ITEMS:
    case ESKI_KEY_UNEVALUATED_ITEMS:
        return check_items(at, rule);
    case ESKI_KEY_CONTAINS:
        return check_contains(at, rule);
    case ESKI_KEY_ALL_OF:
        for (size_t i = 0; fits && i < rule->child_count; i++) {
            fits = apply_in_place(at, children[i].node);
        }
        return fits;
    case ESKI_KEY_ANY_OF:
    case ESKI_KEY_ONE_OF:
        return check_choice(at, rule);
    case ESKI_KEY_NOT:
        return !apply(at, children[0].node, at->value, nullptr) ||
               ESKI_REFUSE(at->conversion, "must not fit the schema in 'not'");
    case ESKI_KEY_IF:
        return apply_in_place(at, children[apply_in_place(at, children[0].node) ? 1 : 2].node);
    default:
        return eski_json_assert(at->conversion, at->node, rule, at->value);
    }
}

/* A nullptr node accepts every value. */
static bool apply(const struct application *outer, const struct eski_json_node *node,
                  const struct esk_json_value *value, bool *evaluated) {
    struct eski_conversion *conversion = outer->conversion;
    struct application at = {outer, outer->graph, conversion,      node,
                             value, nullptr,      outer->depth + 1};
    if (conversion->is_aborted || !eski_spend(conversion, 1)) {
        return false;
    }
    if (node == nullptr || node->value.type == ESK_JSON_BOOL) {
        return node == nullptr || node->value.boolean ||
               ESKI_REFUSE(conversion, "is not allowed by the schema");
    }
    if (at.depth > APPLICATIONS_MAX) {
        return ESKI_ABORT(conversion, "the schema nests more than %d subschemas here",
                          APPLICATIONS_MAX);
    }
    size_t count = evaluated != nullptr || node->has_unevaluated ? esk_json_count(value) : 0;
    bool fits = eski_spend(conversion, count);
    if (fits && count > 0) {
        at.evaluated = esk_alloc_zeroed(count, sizeof *at.evaluated);
    }
    for (const struct eski_json_rule *rule = node->rules; fits && rule != nullptr;
         rule = rule->next) {
        /* `not` and `if` must not mistake an exceeded limit for a value that does not fit. */
        fits = eski_spend(conversion, 1) && check_rule(&at, rule) && !conversion->is_aborted;
    }
    for (size_t i = 0; fits && evaluated != nullptr && i < count; i++) {
        evaluated[i] |= at.evaluated[i];
    }
    free(at.evaluated);
    return fits;
}

bool eski_json_validate(const struct eski_json_graph *graph, struct eski_conversion *conversion,
                        const struct esk_json_value *value) {
    const struct application start = {.graph = graph, .conversion = conversion};
    return apply(&start, graph->root, value, nullptr);
}
