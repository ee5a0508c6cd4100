/* SPDX-License-Identifier: Apache-2.0 */
/* Divides JSON Schemas into shapes (see shape_private.h). A schema that nests too deeply, refers to
 * itself without consuming input, or exhausts the arena has an unknown shape. */
#include "schema/json/shape_private.h"

#include <stdcountof.h>

#define DEPTH_MAX 100
#define PARTS_MAX 16

/* The keywords that imply a kind. A kind with a type's name may also be declared by `type`. */
static const struct {
    enum eski_shape_kind kind;
    const char *type;
    const char *keywords[11];
} kinds[] = {
    {ESKI_SHAPE_NULL, "null", {nullptr}},
    {ESKI_SHAPE_BOOLEAN, "boolean", {nullptr}},
    {ESKI_SHAPE_NUMBER, "integer", {nullptr}},
    {ESKI_SHAPE_NUMBER,
     "number",
     {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf"}},
    {ESKI_SHAPE_STRING, "string", {"minLength", "maxLength", "pattern"}},
    {ESKI_SHAPE_ARRAY,
     "array",
     {"items", "prefixItems", "additionalItems", "unevaluatedItems", "minItems", "maxItems",
      "uniqueItems", "contains"}},
    {ESKI_SHAPE_OBJECT,
     "object",
     {"properties", "patternProperties", "additionalProperties", "unevaluatedProperties",
      "required", "minProperties", "maxProperties", "dependencies", "dependentRequired",
      "dependentSchemas"}},
    {ESKI_SHAPE_CONST, nullptr, {"const"}},
    {ESKI_SHAPE_ENUM, nullptr, {"enum"}},
    {ESKI_SHAPE_NOT, nullptr, {"not"}},
    {ESKI_SHAPE_CONDITION, nullptr, {"if", "then", "else"}},
    {ESKI_SHAPE_ALL_OF, nullptr, {"allOf"}},
    {ESKI_SHAPE_ANY_OF, nullptr, {"anyOf"}},
    {ESKI_SHAPE_ONE_OF, nullptr, {"oneOf"}},
};
#define KIND_COUNT countof(kinds)

void eski_shapes_init(struct eski_shapes *shapes, struct eski_json_schema *schema) {
    struct esk_json_value dialect;
    *shapes = (struct eski_shapes){
        .schema = schema,
        .is_modern = schema->draft >= ESKI_JSON_DRAFT_2019 &&
                     esk_json_find(&schema->root, "$schema", &dialect),
        .constants = {{.kind = ESKI_SHAPE_UNKNOWN},
                      {.kind = ESKI_SHAPE_TRUE},
                      {.kind = ESKI_SHAPE_FALSE}},
    };
    esk_map_init(&shapes->known);
}

void eski_shapes_fini(struct eski_shapes *shapes) {
    esk_map_fini(&shapes->known);
}

/* Returns a shape with room for `capacity` members, or the unknown shape. */
static struct eski_shape *make(struct eski_shapes *shapes, enum eski_shape_kind kind,
                               const struct esk_json_value *keywords, size_t capacity) {
    struct eski_shape *shape =
        esk_arena_alloc(&shapes->schema->arena, sizeof *shape + capacity * sizeof(void *));
    if (shape == nullptr) {
        return &shapes->constants[ESKI_SHAPE_UNKNOWN];
    }
    *shape = (struct eski_shape){
        .kind = kind, .keywords = *keywords, .members = (struct eski_shape **)(shape + 1)};
    return shape;
}

static void add_member(struct eski_shape *shape, struct eski_shape *member) {
    if (shape->kind != ESKI_SHAPE_UNKNOWN) {
        shape->members[shape->member_count++] = member;
    }
}

static struct eski_shape *of_type_name(struct eski_shapes *shapes,
                                       const struct esk_json_value *object,
                                       const struct esk_json_value *name, unsigned *declared) {
    for (size_t i = 0; name->type == ESK_JSON_STRING && kinds[i].type != nullptr; i++) {
        if (esk_slice_equal(name->string, esk_slice_text(kinds[i].type))) {
            struct eski_shape *shape = make(shapes, kinds[i].kind, object, 0);
            shape->is_integer = strcmp(kinds[i].type, "integer") == 0;
            *declared |= 1u << kinds[i].kind;
            return shape;
        }
    }
    return &shapes->constants[ESKI_SHAPE_UNKNOWN];
}

/* Returns the shape for `type`, and adds its kinds to the mask *declared. */
static struct eski_shape *of_type(struct eski_shapes *shapes, const struct esk_json_value *object,
                                  const struct esk_json_value *type, unsigned *declared) {
    if (type->type != ESK_JSON_ARRAY) {
        return of_type_name(shapes, object, type, declared);
    }
    struct eski_shape *shape = make(shapes, ESKI_SHAPE_ANY_OF, object, esk_json_count(type));
    struct esk_json_iterator each = esk_json_each(type);
    struct esk_json_value name;
    for (size_t n = esk_json_count(type); n > 0 && esk_json_next_element(&each, &name); n--) {
        add_member(shape, of_type_name(shapes, object, &name, declared));
    }
    return shape;
}

static struct eski_shape *of_keyword(struct eski_shapes *shapes, enum eski_shape_kind kind,
                                     const struct esk_json_value *object,
                                     const struct esk_json_value *value) {
    size_t count = kind >= ESKI_SHAPE_ALL_OF ? esk_json_count(value) : 0;
    struct eski_shape *shape = make(shapes, kind, object, count);
    struct esk_json_iterator each = esk_json_each(value);
    struct esk_json_value member;
    for (; count > 0 && esk_json_next_element(&each, &member); count--) {
        add_member(shape, eski_shape_of(shapes, &member));
    }
    return shape;
}

static struct eski_shape *divide(struct eski_shapes *shapes, const struct esk_json_value *object) {
    const struct eski_json_link *link = eski_json_link_of(shapes->schema, object);
    struct eski_shape *parts[PARTS_MAX];
    struct esk_json_value value;
    size_t count = 0;
    unsigned declared = 0;
    if (link != nullptr) {
        parts[count++] = link->is_known ? eski_shape_of(shapes, &link->target)
                                        : &shapes->constants[ESKI_SHAPE_UNKNOWN];
        if (!shapes->is_modern) {
            return parts[0]; /* These drafts ignore the keywords next to a reference. */
        }
    }
    if (esk_json_find(object, "type", &value)) {
        parts[count++] = of_type(shapes, object, &value, &declared);
    }
    for (size_t i = 0; i < KIND_COUNT; i++) {
        const char *const *keyword = kinds[i].keywords;
        while (*keyword != nullptr && !esk_json_find(object, *keyword, &value)) {
            keyword++;
        }
        if (*keyword != nullptr && (declared & 1u << kinds[i].kind) == 0) {
            parts[count++] = of_keyword(shapes, kinds[i].kind, object, &value);
        }
    }
    if (count < 2) {
        return count == 1 ? parts[0] : &shapes->constants[ESKI_SHAPE_TRUE];
    }
    struct eski_shape *whole = make(shapes, ESKI_SHAPE_ALL_OF, object, count);
    for (size_t i = 0; i < count; i++) {
        add_member(whole, parts[i]);
    }
    return whole;
}

struct eski_shape *eski_shape_of(struct eski_shapes *shapes, const struct esk_json_value *value) {
    struct eski_shape *unknown = &shapes->constants[ESKI_SHAPE_UNKNOWN];
    if (value->type == ESK_JSON_BOOL) {
        return &shapes->constants[value->boolean ? ESKI_SHAPE_TRUE : ESKI_SHAPE_FALSE];
    }
    if (value->type != ESK_JSON_OBJECT || shapes->depth == DEPTH_MAX) {
        return unknown;
    }
    struct eski_shape *shape = esk_map_get(&shapes->known, eski_json_identity(value));
    if (shape == nullptr) {
        esk_map_put(&shapes->known, eski_json_identity(value), unknown);
        shapes->depth++;
        shape = divide(shapes, value);
        shapes->depth--;
        esk_map_put(&shapes->known, eski_json_identity(value), shape);
    }
    return shape;
}
