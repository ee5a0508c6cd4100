/* SPDX-License-Identifier: Apache-2.0 */
/* The parts of the Protobuf record codec. The conventions are those of schema/codec_private.h. */
#pragma once

#include "schema/codec_private.h"
#include "schema/protobuf/build_private.h"

enum eski_proto_wire {
    ESKI_WIRE_VARINT,
    ESKI_WIRE_FIXED64,
    ESKI_WIRE_SIZED,
    ESKI_WIRE_GROUP,
    ESKI_WIRE_GROUP_END,
    ESKI_WIRE_FIXED32,
};

/* The JSON form of a message or enum. All but the first are for well-known types. */
enum eski_proto_form {
    ESKI_FORM_PLAIN,
    ESKI_FORM_UNWRAPPED, /* The JSON of the only field: the wrappers, Struct and ListValue. */
    ESKI_FORM_VALUE,
    ESKI_FORM_NULL,
    ESKI_FORM_TIMESTAMP,
    ESKI_FORM_DURATION,
    ESKI_FORM_FIELD_MASK,
    ESKI_FORM_ANY,
};
#define ESKI_DURATION_SECONDS_MAX INT64_C(315576000000) /* 10,000 years. */

/* A field of a message, or a value of an enum. */
struct eski_proto_member {
    struct esk_slice name, json_name;
    int64_t number;
    size_t position; /* The position among the declarations. */
    enum eski_proto_kind kind;
    struct esk_slice type_name;
    const struct eski_proto_table *type; /* The message, the enum, or the entry of a map. */
    unsigned oneof;                      /* The oneof's number, from 1; 0 if none. */
    bool is_repeated, is_packed, is_required, is_implicit;
};

/* A message or enum, arranged for lookups. */
struct eski_proto_table {
    struct eski_proto_table *next;
    struct esk_slice full_name;
    enum eski_proto_form form;
    const struct eski_proto_message *message; /* nullptr for an enum or a map's entry. */
    bool is_closed;
    bool is_field_type;                /* Some field has this type. */
    struct eski_proto_member *members; /* Sorted by number. */
    size_t count, capacity, required_count;
    struct esk_map by_name; /* name or JSON name -> member */
};

struct eski_proto_tables {
    struct eski_proto_set own;
    struct eski_proto_set known; /* The types that serializers do not register. */
    struct esk_arena names;
    struct eski_proto_table *first;
    struct esk_map by_name; /* full name -> table */
};

/* The built-in types (builtin_types.c). The main text has those with JSON forms of their own. */
struct esk_schema_source eski_proto_builtin_types(bool with_descriptor);

/* Returns the first member with this number, or nullptr. */
const struct eski_proto_member *eski_proto_member_of(const struct eski_proto_table *table,
                                                     int64_t number);
/* Returns the message that an Any's type URL names, or nullptr. */
const struct eski_proto_table *eski_proto_table_of_url(const struct eski_proto_tables *tables,
                                                       struct esk_slice url);
enum eski_proto_wire eski_proto_wire_of(enum eski_proto_kind kind);
/* Refuses a field whose type is defined in an import that the schema does not reference. */
bool eski_proto_refuse_unresolved(struct eski_conversion *conversion,
                                  const struct eski_proto_member *field);

bool eski_proto_decode(const void *state, struct eski_conversion *conversion,
                       struct esk_slice payload);
struct esk_slice eski_proto_record_name(const void *state, const struct esk_schema_frame *frame,
                                        uint64_t *steps);
bool eski_proto_encode(const void *state, struct eski_conversion *conversion,
                       const struct esk_json_value *value);

/* --- Splitting a message into its fields (scan.c) --- */

/* One occurrence of a field. */
struct eski_proto_occurrence {
    const struct eski_proto_member *field;
    uint32_t position;
    enum eski_proto_wire wire;
    uint64_t bits;          /* The value of a varint or of a fixed-size number. */
    struct esk_slice bytes; /* The content of a sized field or a group. */
};
struct eski_proto_scan {
    struct eski_proto_occurrence *items; /* Sorted by field, and then by position. */
    size_t count, capacity;
    struct eski_proto_occurrence first[16];
};
/* Finds the known fields, without those of a oneof that a later field replaces. Call
 * eski_proto_scan_fini even if this fails. */
bool eski_proto_scan_init(struct eski_proto_scan *scan, struct eski_conversion *conversion,
                          const struct eski_proto_table *table, struct esk_slice bytes);
void eski_proto_scan_fini(struct eski_proto_scan *scan);
/* Reads a varint or a fixed-size number. */
uint64_t eski_proto_read_bits(struct esk_reader *reader, enum eski_proto_wire wire);
