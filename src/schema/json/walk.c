/* SPDX-License-Identifier: Apache-2.0 */
/* Walks a JSON Schema and its subschemas. It validates the form of each keyword, on which the
 * comparison relies, and registers ids, anchors and references. Unknown keywords may have any
 * value. The JSON parser limits the depth. */
#include "schema/json/schema_private.h"

#include <stdcountof.h>

static enum esk_err refuse_shape(const struct eski_json_schema *schema, const char *keyword,
                                 const char *wanted) {
    return schema->is_lenient ? ESK_OK
                              : esk_fail(schema->error, ESK_ERR_INVALID, "schema: '%s' must be %s",
                                         keyword, wanted);
}

/* --- keyword validation --- */

static bool is_type_name(const struct esk_json_value *value) {
    static const char *const names[] = {"null",    "boolean", "object", "array",
                                        "integer", "number",  "string", "any"};
    for (size_t i = 0; value->type == ESK_JSON_STRING && i < countof(names); i++) {
        if (esk_slice_equal(value->string, esk_slice_text(names[i]))) {
            return true;
        }
    }
    return false;
}

static enum esk_err check_type(const struct eski_json_schema *schema,
                               const struct esk_json_value *value) {
    static const char wanted[] =
        "null, boolean, object, array, integer, number or string, or an array of them";
    if (value->type != ESK_JSON_ARRAY) {
        return is_type_name(value) ? ESK_OK : refuse_shape(schema, "type", wanted);
    }
    struct esk_json_iterator iterator = esk_json_each(value);
    struct esk_json_value element;
    while (esk_json_next_element(&iterator, &element)) {
        if (!is_type_name(&element) && element.type != ESK_JSON_OBJECT) {
            return refuse_shape(schema, "type", wanted);
        }
    }
    return ESK_OK;
}

static enum esk_err check_required(const struct eski_json_schema *schema,
                                   const struct esk_json_value *value) {
    struct esk_json_iterator iterator = esk_json_each(value);
    struct esk_json_value element;
    if (value->type != ESK_JSON_ARRAY) {
        return refuse_shape(schema, "required", "an array of strings");
    }
    while (esk_json_next_element(&iterator, &element)) {
        if (element.type != ESK_JSON_STRING) {
            return refuse_shape(schema, "required", "an array of strings");
        }
    }
    return ESK_OK;
}

static bool is_number(const struct esk_json_value *value) {
    return value->type == ESK_JSON_INT64 || value->type == ESK_JSON_UINT64 ||
           value->type == ESK_JSON_REAL;
}

/* In draft 4, exclusiveMinimum and exclusiveMaximum are booleans. */
static bool is_bound(const struct esk_json_value *value) {
    return is_number(value) || value->type == ESK_JSON_BOOL;
}

static bool is_positive(const struct esk_json_value *value) {
    return value->type == ESK_JSON_UINT64 || (value->type == ESK_JSON_INT64 && value->int64 > 0) ||
           (value->type == ESK_JSON_REAL && value->real > 0);
}

static bool is_count(const struct esk_json_value *value) {
    return value->type == ESK_JSON_UINT64 || (value->type == ESK_JSON_INT64 && value->int64 >= 0) ||
           (value->type == ESK_JSON_REAL && value->real >= 0 &&
            value->real == __builtin_floor(value->real));
}

static bool is_string(const struct esk_json_value *value) {
    return value->type == ESK_JSON_STRING;
}

static bool is_boolean(const struct esk_json_value *value) {
    return value->type == ESK_JSON_BOOL;
}

static bool is_array(const struct esk_json_value *value) {
    return value->type == ESK_JSON_ARRAY;
}

static bool is_map_of_names(const struct esk_json_value *value) {
    struct esk_json_iterator fields = esk_json_each(value);
    struct esk_json_value list, name;
    struct esk_slice key;
    bool fits = value->type == ESK_JSON_OBJECT;
    while (fits && esk_json_next_field(&fields, &key, &list)) {
        struct esk_json_iterator names = esk_json_each(&list);
        for (fits = is_array(&list); fits && esk_json_next_element(&names, &name);) {
            fits = is_string(&name);
        }
    }
    return fits;
}

static enum esk_err check_rules(const struct eski_json_schema *schema,
                                const struct esk_json_value *object) {
    static const char count[] = "a whole number that is not negative";
    static const struct {
        const char *keyword;
        bool (*fits)(const struct esk_json_value *value);
        const char *wanted;
    } rules[] = {
        {"minimum", is_number, "a number"},
        {"maximum", is_number, "a number"},
        {"exclusiveMinimum", is_bound, "a number"},
        {"exclusiveMaximum", is_bound, "a number"},
        {"multipleOf", is_positive, "a number above 0"},
        {"minLength", is_count, count},
        {"maxLength", is_count, count},
        {"minItems", is_count, count},
        {"maxItems", is_count, count},
        {"minContains", is_count, count},
        {"maxContains", is_count, count},
        {"minProperties", is_count, count},
        {"maxProperties", is_count, count},
        {"uniqueItems", is_boolean, "true or false"},
        {"pattern", is_string, "a string"},
        {"format", is_string, "a string"},
        {"$ref", is_string, "a string"},
        {"enum", is_array, "an array"},
        {"dependentRequired", is_map_of_names, "an object with arrays of strings"},
    };
    struct esk_json_value value;
    for (size_t i = 0; !schema->is_lenient && i < countof(rules); i++) {
        if (esk_json_find(object, rules[i].keyword, &value) && !rules[i].fits(&value)) {
            return refuse_shape(schema, rules[i].keyword, rules[i].wanted);
        }
    }
    return ESK_OK;
}

/* --- Registering ids, anchors and references --- */

/* A dialect that is no draft, such as a company's own, counts as if `$schema` were absent. */
static enum eski_json_draft draft_of(const struct esk_json_value *object,
                                     enum eski_json_draft otherwise) {
    static const struct {
        const char *mark;
        enum eski_json_draft draft;
    } drafts[] = {
        {"draft-04", ESKI_JSON_DRAFT_4},         {"draft-06", ESKI_JSON_DRAFT_6},
        {"draft-07", ESKI_JSON_DRAFT_7},         {"draft/2019-09", ESKI_JSON_DRAFT_2019},
        {"draft/2020-12", ESKI_JSON_DRAFT_2020}, {"org/schema", ESKI_JSON_DRAFT_2020},
    };
    struct esk_json_value value;
    if (!esk_json_find(object, "$schema", &value) || value.type != ESK_JSON_STRING) {
        return otherwise;
    }
    for (size_t i = 0; i < countof(drafts); i++) {
        if (memmem(value.string.data, value.string.size, "json-schema.org/", 16) != nullptr &&
            memmem(value.string.data, value.string.size, drafts[i].mark, strlen(drafts[i].mark)) !=
                nullptr) {
            return drafts[i].draft;
        }
    }
    return otherwise;
}

static enum esk_err add_anchor(struct eski_json_schema *schema, struct eski_json_resource *resource,
                               struct esk_slice name, const struct esk_json_value *object) {
    struct esk_json_value *target = eski_json_schema_alloc(schema, sizeof *target);
    struct esk_buffer key;
    if (target == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    *target = *object;
    esk_buffer_init(&key);
    esk_buffer_append(&key, &resource, sizeof(resource));
    eski_append(&key, name);
    esk_map_put(&schema->anchors, esk_buffer_slice(&key), target);
    esk_buffer_fini(&key);
    return ESK_OK;
}

/* Makes an object with an id a new resource. An id that is only a fragment is an anchor, as in
 * older drafts. */
static enum esk_err enter(struct eski_json_schema *schema, const struct esk_json_value *object,
                          struct eski_json_resource **resource) {
    enum eski_json_draft draft = draft_of(object, (*resource)->draft);
    bool is_root =
        memcmp((*resource)->root.container, object->container, sizeof object->container) == 0;
    if (is_root) {
        (*resource)->draft = draft;
    }
    struct esk_json_value id;
    struct esk_json_value reference;
    uint8_t bytes[ESKI_URI_ROOM];
    if (!esk_json_find(object, draft == ESKI_JSON_DRAFT_4 ? "id" : "$id", &id) ||
        id.type != ESK_JSON_STRING ||
        (draft <= ESKI_JSON_DRAFT_7 && esk_json_find(object, "$ref", &reference))) {
        return ESK_OK;
    }
    struct esk_slice fragment = eski_uri_fragment(id.string);
    if (fragment.size > 0 && eski_uri_document(id.string).size == 0) {
        return add_anchor(schema, *resource, fragment, object);
    }
    struct esk_slice uri = eski_uri_resolve(bytes, (*resource)->uri, id.string);
    if (uri.data == nullptr) {
        return refuse_shape(schema, "$id", "shorter");
    }
    struct eski_json_resource *own = eski_json_schema_alloc(schema, sizeof *own);
    uint8_t *kept = own != nullptr ? eski_json_schema_alloc(schema, uri.size + 1) : nullptr;
    if (kept == nullptr) {
        return ESK_ERR_TOO_LARGE;
    }
    memcpy(kept, uri.data, uri.size);
    *own = (struct eski_json_resource){
        .uri = esk_slice(kept, uri.size), .root = *object, .draft = draft};
    esk_map_put(&schema->resources, own->uri, own);
    if (is_root) {
        (*resource)->inner = own;
    }
    *resource = own;
    return ESK_OK;
}

static enum esk_err read_anchors(struct eski_json_schema *schema,
                                 const struct esk_json_value *object,
                                 struct eski_json_resource *resource) {
    static const char *const keywords[] = {"$anchor", "$dynamicAnchor", "$recursiveAnchor"};
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < 3; i++) {
        struct esk_json_value value;
        if (!esk_json_find(object, keywords[i], &value)) {
            continue;
        }
        if (i < 2 && value.type == ESK_JSON_STRING) {
            err = add_anchor(schema, resource, value.string, object);
        }
        if (err == ESK_OK && (i == 1 ? value.type == ESK_JSON_STRING
                                     : i == 2 && value.type == ESK_JSON_BOOL && value.boolean)) {
            err = eski_json_schema_add_dynamic(schema, i == 1 ? value.string : esk_slice_text(""),
                                               object);
        }
    }
    return err;
}

static enum esk_err read_references(struct eski_json_schema *schema,
                                    const struct esk_json_value *object,
                                    struct eski_json_resource *resource) {
    static const char *const keywords[] = {"$ref", "$dynamicRef", "$recursiveRef"};
    struct esk_json_value value;
    for (unsigned i = 0; i < 3; i++) {
        if (!esk_json_find(object, keywords[i], &value) || value.type != ESK_JSON_STRING) {
            continue;
        }
        struct eski_json_link *link = eski_json_schema_alloc(schema, sizeof *link);
        if (link == nullptr) {
            return ESK_ERR_TOO_LARGE;
        }
        *link = (struct eski_json_link){
            .from = resource, .object = *object, .uri = value.string, .kind = i};
        *schema->waiting_end = link;
        schema->waiting_end = &link->next;
        struct eski_json_link *other =
            esk_map_put(&schema->links, eski_json_identity(object), link);
        link->other = other;
    }
    return ESK_OK;
}

/* --- Walking the subschemas --- */

static enum esk_err walk_members(struct eski_json_schema *schema,
                                 const struct esk_json_value *value,
                                 struct eski_json_resource *resource, const char *keyword,
                                 enum esk_json_type container) {
    struct esk_json_iterator iterator = esk_json_each(value);
    struct esk_json_value member;
    struct esk_slice key;
    enum esk_err err = ESK_OK;
    if (value->type != container) {
        return refuse_shape(schema, keyword,
                            container == ESK_JSON_OBJECT ? "an object of schemas"
                                                         : "an array of schemas");
    }
    while (err == ESK_OK &&
           (container == ESK_JSON_OBJECT ? esk_json_next_field(&iterator, &key, &member)
                                         : esk_json_next_element(&iterator, &member))) {
        if (member.type != ESK_JSON_ARRAY || strcmp(keyword, "dependencies") != 0) {
            err = eski_json_schema_walk(schema, &member, resource, keyword);
        }
    }
    return err;
}

static const struct {
    const char *name;
    enum eski_json_form form;
} keywords[] = {
    {"properties", ESKI_JSON_MAP},
    {"patternProperties", ESKI_JSON_MAP},
    {"dependentSchemas", ESKI_JSON_MAP},
    {"dependencies", ESKI_JSON_MAP},
    {"allOf", ESKI_JSON_LIST},
    {"anyOf", ESKI_JSON_LIST},
    {"oneOf", ESKI_JSON_LIST},
    {"prefixItems", ESKI_JSON_LIST},
    {"items", ESKI_JSON_EITHER},
    {"additionalItems", ESKI_JSON_SCHEMA},
    {"contains", ESKI_JSON_SCHEMA},
    {"additionalProperties", ESKI_JSON_SCHEMA},
    {"propertyNames", ESKI_JSON_SCHEMA},
    {"not", ESKI_JSON_SCHEMA},
    {"if", ESKI_JSON_SCHEMA},
    {"then", ESKI_JSON_SCHEMA},
    {"else", ESKI_JSON_SCHEMA},
    {"unevaluatedItems", ESKI_JSON_SCHEMA},
    {"unevaluatedProperties", ESKI_JSON_SCHEMA},
    {"definitions", ESKI_JSON_DEFINITIONS},
    {"$defs", ESKI_JSON_DEFINITIONS},
    {"type", ESKI_JSON_ASSERTION},
    {"enum", ESKI_JSON_ASSERTION},
    {"const", ESKI_JSON_ASSERTION},
    {"required", ESKI_JSON_ASSERTION},
    {"dependentRequired", ESKI_JSON_ASSERTION},
    {"minimum", ESKI_JSON_ASSERTION},
    {"maximum", ESKI_JSON_ASSERTION},
    {"exclusiveMinimum", ESKI_JSON_ASSERTION},
    {"exclusiveMaximum", ESKI_JSON_ASSERTION},
    {"multipleOf", ESKI_JSON_ASSERTION},
    {"minLength", ESKI_JSON_ASSERTION},
    {"maxLength", ESKI_JSON_ASSERTION},
    {"minItems", ESKI_JSON_ASSERTION},
    {"maxItems", ESKI_JSON_ASSERTION},
    {"minContains", ESKI_JSON_ASSERTION},
    {"maxContains", ESKI_JSON_ASSERTION},
    {"minProperties", ESKI_JSON_ASSERTION},
    {"maxProperties", ESKI_JSON_ASSERTION},
    {"uniqueItems", ESKI_JSON_ASSERTION},
    {"pattern", ESKI_JSON_ASSERTION},
    {"format", ESKI_JSON_ASSERTION},
};
#define KEYWORD_COUNT countof(keywords)

enum eski_json_form eski_json_form_of(struct esk_slice keyword) {
    for (size_t i = 0; i < KEYWORD_COUNT; i++) {
        if (esk_slice_equal(keyword, esk_slice_text(keywords[i].name))) {
            return keywords[i].form;
        }
    }
    return ESKI_JSON_ANNOTATION;
}

static enum esk_err walk_below(struct eski_json_schema *schema, const struct esk_json_value *object,
                               struct eski_json_resource *resource) {
    struct esk_json_value value;
    enum esk_err err = ESK_OK;
    for (size_t i = 0; err == ESK_OK && i < KEYWORD_COUNT; i++) {
        const char *name = keywords[i].name;
        enum eski_json_form form = keywords[i].form;
        if (form == ESKI_JSON_ASSERTION || !esk_json_find(object, name, &value)) {
            continue;
        }
        if (form == ESKI_JSON_MAP || form == ESKI_JSON_DEFINITIONS) {
            err = walk_members(schema, &value, resource, name, ESK_JSON_OBJECT);
        } else if (form == ESKI_JSON_LIST ||
                   (form == ESKI_JSON_EITHER && value.type == ESK_JSON_ARRAY)) {
            err = walk_members(schema, &value, resource, name, ESK_JSON_ARRAY);
        } else {
            err = eski_json_schema_walk(schema, &value, resource, name);
        }
    }
    return err;
}

enum esk_err eski_json_schema_walk(struct eski_json_schema *schema,
                                   const struct esk_json_value *value,
                                   struct eski_json_resource *resource, const char *keyword) {
    struct esk_json_value member;
    if (value->type == ESK_JSON_BOOL) {
        return ESK_OK;
    }
    if (value->type != ESK_JSON_OBJECT) {
        return keyword
                   ? refuse_shape(schema, keyword, "made of schemas: objects or booleans")
                   : esk_fail(schema->error, ESK_ERR_INVALID, "schema must be an object, not %s",
                              esk_json_type_name(value->type));
    }
    if (esk_map_get(&schema->walked, eski_json_identity(value)) != nullptr) {
        return ESK_OK;
    }
    enum esk_err err = enter(schema, value, &resource);
    esk_map_put(&schema->walked, eski_json_identity(value), resource);
    if (err == ESK_OK) {
        err = read_anchors(schema, value, resource);
    }
    if (err == ESK_OK) {
        err = read_references(schema, value, resource);
    }
    if (err == ESK_OK && esk_json_find(value, "type", &member)) {
        err = check_type(schema, &member);
    }
    if (err == ESK_OK && esk_json_find(value, "required", &member)) {
        err = check_required(schema, &member);
    }
    err = err ? err : check_rules(schema, value);
    return err ? err : walk_below(schema, value, resource);
}
