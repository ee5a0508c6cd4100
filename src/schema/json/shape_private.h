/* SPDX-License-Identifier: Apache-2.0 */
/* JSON Schemas as the compatibility rules of Confluent's registry see them. Each schema has one
 * kind, and a schema with keywords of several kinds is the allOf of its parts. For example,
 * {"type": ["string", "null"], "enum": ["a", null]} is allOf(enum, anyOf(string, null)). */
#pragma once

#include "schema/json/schema_private.h"

enum eski_shape_kind {
    ESKI_SHAPE_UNKNOWN, /* A reference without a known target, or a schema beyond the limits. */
    ESKI_SHAPE_TRUE,
    ESKI_SHAPE_FALSE,
    ESKI_SHAPE_NULL,
    ESKI_SHAPE_BOOLEAN,
    ESKI_SHAPE_NUMBER,
    ESKI_SHAPE_STRING,
    ESKI_SHAPE_ARRAY,
    ESKI_SHAPE_OBJECT,
    ESKI_SHAPE_CONST,
    ESKI_SHAPE_ENUM,
    ESKI_SHAPE_NOT,
    ESKI_SHAPE_CONDITION,
    ESKI_SHAPE_ALL_OF, /* This kind and the following ones have members. */
    ESKI_SHAPE_ANY_OF,
    ESKI_SHAPE_ONE_OF,
};

struct eski_shape {
    enum eski_shape_kind kind;
    struct esk_json_value keywords; /* The schema that this shape is, or is a part of. */
    bool is_integer;
    bool is_entered; /* The comparison is inside this shape. */
    struct eski_shape **members;
    size_t member_count;
};

/* The shapes of one schema, which are made on demand. */
struct eski_shapes {
    struct eski_json_schema *schema;
    struct esk_map known; /* object -> struct eski_shape */
    bool is_modern;       /* The schema declares draft 2019-09 or a later one. */
    unsigned depth;
    struct eski_shape constants[3]; /* Indexed by the first three kinds. */
};

void eski_shapes_init(struct eski_shapes *shapes, struct eski_json_schema *schema);
void eski_shapes_fini(struct eski_shapes *shapes);
/* Returns the shape of a subschema, after following its references. It lives as long as the
 * schema. */
struct eski_shape *eski_shape_of(struct eski_shapes *shapes, const struct esk_json_value *value);
