/* SPDX-License-Identifier: Apache-2.0 */
/* Compiles a JSON Schema to a graph of rules, and implements the record codec with it. Nodes are
 * compiled from a queue, so chains of references need no recursion. A keyword whose value has the
 * wrong form is ignored, because older releases registered such schemas. */
#include "schema/json/codec_private.h"
#include "wire/json/source.h"
#include "wire/json/validate.h"

#include <stdcountof.h>
#include <stdlib.h>

enum shape { ANY, NUMBER, STRING, ARRAY, SCHEMA, SCHEMA_LIST, SCHEMA_MAP };

/* The order is that of enum eski_json_keyword. */
static const struct keyword {
    const char *name;
    enum eski_json_keyword keyword;
    enum shape shape;
    enum eski_json_draft since;
} keywords[] = {
    {"type", ESKI_KEY_TYPE, ANY, ESKI_JSON_DRAFT_4},
    {"const", ESKI_KEY_CONST, ANY, ESKI_JSON_DRAFT_6},
    {"enum", ESKI_KEY_ENUM, ARRAY, ESKI_JSON_DRAFT_4},
    {"minimum", ESKI_KEY_MINIMUM, NUMBER, ESKI_JSON_DRAFT_4},
    {"maximum", ESKI_KEY_MAXIMUM, NUMBER, ESKI_JSON_DRAFT_4},
    {"exclusiveMinimum", ESKI_KEY_EXCLUSIVE_MINIMUM, NUMBER, ESKI_JSON_DRAFT_4},
    {"exclusiveMaximum", ESKI_KEY_EXCLUSIVE_MAXIMUM, NUMBER, ESKI_JSON_DRAFT_4},
    {"multipleOf", ESKI_KEY_MULTIPLE_OF, NUMBER, ESKI_JSON_DRAFT_4},
    {"minLength", ESKI_KEY_MIN_LENGTH, NUMBER, ESKI_JSON_DRAFT_4},
    {"maxLength", ESKI_KEY_MAX_LENGTH, NUMBER, ESKI_JSON_DRAFT_4},
    {"minItems", ESKI_KEY_MIN_ITEMS, NUMBER, ESKI_JSON_DRAFT_4},
    {"maxItems", ESKI_KEY_MAX_ITEMS, NUMBER, ESKI_JSON_DRAFT_4},
    {"minProperties", ESKI_KEY_MIN_PROPERTIES, NUMBER, ESKI_JSON_DRAFT_4},
    {"maxProperties", ESKI_KEY_MAX_PROPERTIES, NUMBER, ESKI_JSON_DRAFT_4},
    {"pattern", ESKI_KEY_PATTERN, STRING, ESKI_JSON_DRAFT_4},
    {"uniqueItems", ESKI_KEY_UNIQUE_ITEMS, ANY, ESKI_JSON_DRAFT_4},
    {"required", ESKI_KEY_REQUIRED, ARRAY, ESKI_JSON_DRAFT_4},
    {"properties", ESKI_KEY_PROPERTIES, SCHEMA_MAP, ESKI_JSON_DRAFT_4},
    {"patternProperties", ESKI_KEY_PATTERN_PROPERTIES, SCHEMA_MAP, ESKI_JSON_DRAFT_4},
    {"additionalProperties", ESKI_KEY_ADDITIONAL_PROPERTIES, SCHEMA, ESKI_JSON_DRAFT_4},
    {"propertyNames", ESKI_KEY_PROPERTY_NAMES, SCHEMA, ESKI_JSON_DRAFT_6},
    {"dependencies", ESKI_KEY_DEPENDENCIES, SCHEMA_MAP, ESKI_JSON_DRAFT_4},
    {"dependentRequired", ESKI_KEY_DEPENDENCIES, SCHEMA_MAP, ESKI_JSON_DRAFT_2019},
    {"dependentSchemas", ESKI_KEY_DEPENDENCIES, SCHEMA_MAP, ESKI_JSON_DRAFT_2019},
    {"prefixItems", ESKI_KEY_PREFIX_ITEMS, SCHEMA_LIST, ESKI_JSON_DRAFT_2020},
    {"items", ESKI_KEY_PREFIX_ITEMS, SCHEMA_LIST, ESKI_JSON_DRAFT_4},
    {"items", ESKI_KEY_ITEMS, SCHEMA, ESKI_JSON_DRAFT_4},
    {"additionalItems", ESKI_KEY_ITEMS, SCHEMA, ESKI_JSON_DRAFT_4},
    {"contains", ESKI_KEY_CONTAINS, SCHEMA, ESKI_JSON_DRAFT_6},
    {"allOf", ESKI_KEY_ALL_OF, SCHEMA_LIST, ESKI_JSON_DRAFT_4},
    {"anyOf", ESKI_KEY_ANY_OF, SCHEMA_LIST, ESKI_JSON_DRAFT_4},
    {"oneOf", ESKI_KEY_ONE_OF, SCHEMA_LIST, ESKI_JSON_DRAFT_4},
    {"not", ESKI_KEY_NOT, SCHEMA, ESKI_JSON_DRAFT_4},
    {"if", ESKI_KEY_IF, SCHEMA, ESKI_JSON_DRAFT_7},
    {"unevaluatedProperties", ESKI_KEY_UNEVALUATED_PROPERTIES, SCHEMA, ESKI_JSON_DRAFT_2019},
    {"unevaluatedItems", ESKI_KEY_UNEVALUATED_ITEMS, SCHEMA, ESKI_JSON_DRAFT_2019},
};

/* The arena needs no limit: each value of the schema's texts leads to a bounded allocation. */
static void *allocate(struct eski_json_graph *graph, size_t count, size_t size) {
    return esk_arena_alloc_array(&graph->arena, count + !count, size);
}

/* Returns the node of a schema, and queues it if it is new. Returns nullptr for any other value. */
static const struct eski_json_node *node_of(struct eski_json_graph *graph,
                                            const struct esk_json_value *value) {
    if (value->type != ESK_JSON_OBJECT) {
        return value->type == ESK_JSON_BOOL ? &graph->constants[value->boolean] : nullptr;
    }
    struct eski_json_node *node = esk_map_get(&graph->nodes, eski_json_identity(value));
    const struct eski_json_resource *resource =
        esk_map_get(&graph->schema.walked, eski_json_identity(value));
    if (node == nullptr && resource != nullptr) {
        node = allocate(graph, 1, sizeof *node);
        node->value = *value;
        node->resource = resource;
        esk_map_init(&node->properties);
        esk_map_put(&graph->nodes, eski_json_identity(value), node);
        *graph->end = node;
        graph->end = &node->next;
    }
    return node;
}

static bool has_shape(const struct esk_json_value *value, enum shape shape) {
    long double number;
    switch (shape) {
    case NUMBER:
        return eski_number_of(value, &number);
    case STRING:
        return value->type == ESK_JSON_STRING;
    case ARRAY:
    case SCHEMA_LIST:
        return value->type == ESK_JSON_ARRAY;
    case SCHEMA:
        return value->type == ESK_JSON_OBJECT || value->type == ESK_JSON_BOOL;
    case SCHEMA_MAP:
        return value->type == ESK_JSON_OBJECT;
    default:
        return true;
    }
}

static void add_child(struct eski_json_graph *graph, struct eski_json_rule *rule,
                      struct esk_slice name, const struct esk_json_value *value) {
    rule->children[rule->child_count++] =
        (struct eski_json_child){name, *value, node_of(graph, value), nullptr};
}

static void add_children(struct eski_json_graph *graph, struct eski_json_rule *rule,
                         enum shape shape) {
    struct esk_json_iterator iterator = esk_json_each(&rule->value);
    struct esk_json_value value;
    struct esk_slice name = {0};
    size_t count = shape == SCHEMA ? 3 : esk_json_count(&rule->value);
    rule->children = allocate(graph, count, sizeof *rule->children);
    if (shape == SCHEMA) {
        add_child(graph, rule, name, &rule->value);
    }
    while (shape != SCHEMA && rule->child_count < count &&
           (esk_json_next_field(&iterator, &name, &value) ||
            esk_json_next_element(&iterator, &value))) {
        add_child(graph, rule, name, &value);
    }
}

static uint64_t type_mask(const struct esk_json_value *value) {
    static const uint64_t integer = 1 << ESK_JSON_INT64 | 1 << ESK_JSON_UINT64;
    struct esk_json_iterator iterator = esk_json_each(value);
    struct esk_json_value element;
    uint64_t mask = 0;
    while (esk_json_next_element(&iterator, &element)) {
        mask |= type_mask(&element);
    }
    for (unsigned type = 0; value->type == ESK_JSON_STRING && type <= ESK_JSON_OBJECT; type++) {
        if (esk_slice_equal(value->string, esk_slice_text(esk_json_type_name(type)))) {
            mask |= 1u << type | (type == ESK_JSON_REAL ? integer : 0);
        }
    }
    return mask != 0 ? mask : UINT64_MAX; /* Draft 3's "any" and schemas allow every type. */
}

static uint64_t contains_bound(const struct eski_json_node *node, const char *name,
                               uint64_t otherwise) {
    struct esk_json_value value;
    long double number;
    bool is_given = node->resource->draft >= ESKI_JSON_DRAFT_2019 &&
                    esk_json_find(&node->value, name, &value) && eski_number_of(&value, &number) &&
                    number >= 0;
    return !is_given ? otherwise : number < UINT32_MAX ? (uint64_t)number : UINT32_MAX;
}

static bool is_true(const struct esk_json_value *object, const char *name) {
    struct esk_json_value value;
    return esk_json_find(object, name, &value) && value.type == ESK_JSON_BOOL && value.boolean;
}

/* Completes the rules that depend on other keywords or need a compiled form. */
static void complete_rule(struct eski_json_graph *graph, struct eski_json_node *node,
                          const struct eski_json_rule *previous, struct eski_json_rule *rule) {
    static const char *const branches[] = {"then", "else"};
    enum eski_json_keyword keyword = rule->keyword;
    if (keyword == ESKI_KEY_TYPE) {
        rule->low = type_mask(&rule->value);
    } else if (keyword == ESKI_KEY_MINIMUM && is_true(&node->value, "exclusiveMinimum")) {
        rule->keyword = ESKI_KEY_EXCLUSIVE_MINIMUM; /* Draft 4 */
    } else if (keyword == ESKI_KEY_MAXIMUM && is_true(&node->value, "exclusiveMaximum")) {
        rule->keyword = ESKI_KEY_EXCLUSIVE_MAXIMUM;
    } else if (keyword == ESKI_KEY_PATTERN) {
        rule->pattern = eski_json_pattern_add(graph, rule->value.string);
    } else if (keyword == ESKI_KEY_ITEMS && previous &&
               previous->keyword == ESKI_KEY_PREFIX_ITEMS) {
        rule->low = previous->child_count;
    } else if (keyword == ESKI_KEY_CONTAINS) {
        rule->low = contains_bound(node, "minContains", 1);
        rule->high = contains_bound(node, "maxContains", UINT64_MAX);
    }
    for (size_t i = 0; keyword == ESKI_KEY_IF && i < 2; i++) {
        struct esk_json_value value = {.type = ESK_JSON_NULL};
        value.type = esk_json_find(&node->value, branches[i], &value) ? value.type : ESK_JSON_NULL;
        add_child(graph, rule, esk_slice(nullptr, 0), &value);
    }
    for (size_t i = 0; i < rule->child_count; i++) {
        struct eski_json_child *child = &rule->children[i];
        if (keyword == ESKI_KEY_PROPERTIES) {
            esk_map_put(&node->properties, child->name, child);
        } else if (keyword == ESKI_KEY_PATTERN_PROPERTIES) {
            child->pattern = eski_json_pattern_add(graph, child->name);
        }
    }
    node->has_unevaluated |= keyword >= ESKI_KEY_UNEVALUATED_PROPERTIES;
}

static struct eski_json_rule *reference_rule(struct eski_json_graph *graph,
                                             const struct eski_json_link *link) {
    struct eski_json_rule *rule = allocate(graph, 1, sizeof *rule);
    struct esk_json_value anchor;
    rule->keyword = ESKI_KEY_REF;
    rule->link = link;
    rule->is_dynamic = link->kind == ESKI_JSON_RECURSIVE_REF
                           ? is_true(&link->target, "$recursiveAnchor")
                           : link->kind == ESKI_JSON_DYNAMIC_REF &&
                                 esk_json_find(&link->target, "$dynamicAnchor", &anchor) &&
                                 anchor.type == ESK_JSON_STRING &&
                                 esk_slice_equal(anchor.string, eski_uri_fragment(link->uri));
    if (link->is_known || rule->is_dynamic) {
        rule->value = link->target;
        add_children(graph, rule, SCHEMA);
    }
    return rule;
}

static void compile(struct eski_json_graph *graph, struct eski_json_node *node) {
    enum eski_json_draft draft = node->resource->draft;
    struct eski_json_rule **end = &node->rules;
    const struct eski_json_rule *previous = nullptr;
    struct esk_json_value value;
    for (const struct eski_json_link *link = eski_json_link_of(&graph->schema, &node->value);
         link != nullptr; link = link->other) {
        if (link->kind == ESKI_JSON_REF || draft >= ESKI_JSON_DRAFT_2019) {
            *end = reference_rule(graph, link);
            end = &(*end)->next;
        }
    }
    if (node->rules != nullptr && draft <= ESKI_JSON_DRAFT_7) {
        return; /* These drafts ignore the keywords next to a reference. */
    }
    bool has_tuple = esk_json_find(&node->value, "items", &value) && value.type == ESK_JSON_ARRAY;
    for (const struct keyword *at = keywords; at < keywords + countof(keywords); at++) {
        if (draft < at->since || !esk_json_find(&node->value, at->name, &value) ||
            !has_shape(&value, at->shape) ||
            (!has_tuple && strcmp(at->name, "additionalItems") == 0)) {
            continue;
        }
        struct eski_json_rule *rule = allocate(graph, 1, sizeof *rule);
        rule->keyword = at->keyword;
        rule->value = value;
        if (at->shape >= SCHEMA) {
            add_children(graph, rule, at->shape);
        }
        complete_rule(graph, node, previous, rule);
        previous = *end = rule;
        end = &rule->next;
    }
}

/* --- The record codec --- */

static enum esk_err create(const struct esk_schema_source *source, void **state,
                           struct esk_error *error) {
    struct eski_json_graph *graph = *state = esk_alloc_zeroed(1, sizeof *graph);
    void *found;
    esk_arena_init(&graph->arena, 0);
    esk_map_init(&graph->nodes);
    graph->end = &graph->first;
    graph->constants[0].value = (struct esk_json_value){ESK_JSON_BOOL, .boolean = false};
    graph->constants[1].value = (struct esk_json_value){ESK_JSON_BOOL, .boolean = true};
    enum esk_err err = eski_json_schema_init(&graph->schema, source, true, error);
    if (err) {
        return err;
    }
    graph->root = node_of(graph, &graph->schema.root);
    /* A dynamic reference may lead to any anchor, or to the root of any resource. */
    for (size_t at = 0; esk_map_next(&graph->schema.anchors, &at, nullptr, &found);) {
        (void)node_of(graph, found);
    }
    for (struct eski_json_node *node = graph->first; node != nullptr; node = node->next) {
        (void)node_of(graph, &node->resource->root);
        compile(graph, node);
    }
    return ESK_OK;
}

static void destroy(void *state) {
    struct eski_json_graph *graph = state;
    for (struct eski_json_node *node = graph->first; node != nullptr; node = node->next) {
        esk_map_fini(&node->properties);
    }
    eski_json_patterns_destroy(graph->patterns);
    esk_map_fini(&graph->nodes);
    esk_arena_fini(&graph->arena);
    eski_json_schema_fini(&graph->schema);
    free(graph);
}

/* Copies the text instead of serializing its values, so that numbers keep every digit. */
static bool append_compact(struct eski_conversion *conversion, struct esk_slice json) {
    size_t mark = esk_text_bom_size(json);
    json = esk_slice(json.data + mark, json.size - mark);
    uint8_t *room = esk_buffer_grow(conversion->out, json.size);
    conversion->out->size += esk_json_source_compact(json, room);
    return true;
}

static bool decode(const void *state, struct eski_conversion *conversion,
                   struct esk_slice payload) {
    struct esk_json_value value;
    return eski_parse_json(conversion, payload, &value) &&
           (conversion->out != nullptr ? append_compact(conversion, payload)
                                       : eski_json_validate(state, conversion, &value));
}

static bool encode(const void *state, struct eski_conversion *conversion,
                   const struct esk_json_value *value) {
    return eski_json_validate(state, conversion, value) &&
           append_compact(conversion, conversion->json);
}

static struct esk_slice record_name(const void *state, const struct esk_schema_frame *,
                                    uint64_t *steps) {
    const struct esk_json_value *root = &((const struct eski_json_graph *)state)->schema.root;
    struct esk_json_value title;
    *steps += esk_json_count(root);
    return esk_json_find(root, "title", &title) && title.type == ESK_JSON_STRING ? title.string
                                                                                 : esk_slice("", 0);
}

const struct eski_codec_kind eski_json_codec = {create, destroy, decode, encode, record_name};
