/* SPDX-License-Identifier: Apache-2.0 */
/* Represents an Avro schema as a graph. References by name become pointers, so the graph may have
 * cycles. */
#pragma once

#include "base/map.h"
#include "schema/schema_private.h"

enum eski_avro_kind {
    ESKI_AVRO_NULL,
    ESKI_AVRO_BOOLEAN,
    ESKI_AVRO_INT,
    ESKI_AVRO_LONG,
    ESKI_AVRO_FLOAT,
    ESKI_AVRO_DOUBLE,
    ESKI_AVRO_BYTES,
    ESKI_AVRO_STRING, /* The last primitive type. */
    ESKI_AVRO_RECORD,
    ESKI_AVRO_ENUM,
    ESKI_AVRO_FIXED,
    ESKI_AVRO_ARRAY,
    ESKI_AVRO_MAP,
    ESKI_AVRO_UNION,
};
extern const char *const eski_avro_kind_names[];

struct eski_avro_names { /* Allocated in the schema's arena. */
    struct esk_slice *names;
    size_t count;
};

struct eski_avro {
    enum eski_avro_kind kind;
    struct esk_slice full_name;        /* Set for a record, enum or fixed. */
    struct esk_slice name;             /* The last component of full_name. */
    struct eski_avro_names aliases;    /* The aliases as full names. */
    struct eski_avro_field *fields;    /* Only for a record. */
    size_t field_count;                /* Only for a record. */
    struct eski_avro_names symbols;    /* Only for an enum. */
    struct esk_slice default_symbol;   /* An enum's default; empty if it has none. */
    uint64_t size_bytes;               /* Only for a fixed. */
    const struct eski_avro *element;   /* The type of an array's items or a map's values. */
    const struct eski_avro **branches; /* Only for a union. */
    size_t branch_count;               /* Only for a union. */
    struct esk_slice logical; /* The logical type, such as "decimal"; empty if absent or invalid. */
    uint64_t precision, scale; /* Only for a decimal. */
    size_t text_number;        /* Which of the schema's texts defines this named type, from 1. */
    /* The JSON object that defined the type; JSON null if there is none. */
    struct esk_json_value source;
};

/* Returns the name that identifies a type within a union. */
static inline struct esk_slice eski_avro_name_of(const struct eski_avro *type) {
    return type->full_name.size > 0 ? type->full_name
                                    : esk_slice_text(eski_avro_kind_names[type->kind]);
}

struct eski_avro_field {
    struct esk_slice name;
    struct eski_avro_names aliases;
    const struct eski_avro *type;
    bool has_default;
    struct esk_json_value default_value;
    struct esk_json_value source;
    struct eski_avro_field *next_default; /* Links all fields that have a default. */
};

struct eski_avro_schema {
    struct eski_json_text *texts; /* The references' texts, then the main text. */
    const struct eski_avro **roots;
    size_t text_count;
    struct esk_arena arena;
    struct esk_map named; /* full name -> struct eski_avro */
    struct eski_avro_field *defaults;
    const struct eski_avro *root;
    bool is_lenient; /* See esk_schema_identify. */
};

/* Parses and validates a schema. Call eski_avro_fini even if this fails. */
enum esk_err eski_avro_init(struct eski_avro_schema *schema, const struct esk_schema_source *source,
                            bool is_lenient, struct esk_error *error);
void eski_avro_fini(struct eski_avro_schema *schema);

/* Returns the offset of a full name's last component, which is 0 if the name has no dot. */
size_t eski_avro_last_part(struct esk_slice full_name);

/* Checks that every field default is a value of the field's type. Call it after the whole schema is
 * parsed. */
enum esk_err eski_avro_check_defaults(const struct eski_avro_schema *schema,
                                      struct esk_error *error);
