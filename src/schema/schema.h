/* SPDX-License-Identifier: Apache-2.0 */
/* Validates JSON Schema, Avro and protobuf schemas, computes their canonical forms, and checks
 * backward compatibility. These functions keep no state and may run on any thread. Schema texts are
 * untrusted: the work is bounded by a text's size, and nesting and references are bounded by
 * constants. A text of one megabyte takes on the order of 10 ms, so call these functions on a
 * helper thread. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* These values are stored on disk as one byte. */
enum esk_schema_type : uint8_t {
    ESK_SCHEMA_JSON = 1,
    ESK_SCHEMA_AVRO = 2,
    ESK_SCHEMA_PROTOBUF = 3,
};

/* Returns "json_schema", "avro" or "protobuf", or nullptr for an invalid type. */
const char *esk_schema_type_name(enum esk_schema_type type);
/* Returns the name in Confluent's Schema Registry API: "JSON", "AVRO" or "PROTOBUF". */
const char *esk_schema_type_label(enum esk_schema_type type);
bool esk_schema_type_from_name(struct esk_slice name, enum esk_schema_type *type);
bool esk_schema_type_from_label(struct esk_slice label, enum esk_schema_type *type);

/* A referenced schema. `name` is how the referring text names it: a protobuf import path, a JSON
 * Schema URI, or the full name of an Avro type. */
struct esk_schema_reference {
    struct esk_slice name;
    struct esk_slice text;
};

/* A schema text with all of its direct and indirect references. Each name occurs once, and a
 * reference precedes any reference that depends on it. All memory is borrowed for the call. */
struct esk_schema_source {
    struct esk_slice text;
    const struct esk_schema_reference *references;
    size_t reference_count;
};

static inline struct esk_schema_source esk_schema_standalone(struct esk_slice text) {
    return (struct esk_schema_source){.text = text};
}

/* Validates a schema and appends its canonical form, which is bytewise equal for different
 * spellings of the same schema. The form includes the references and their names. Inlining a
 * reference therefore yields a different schema, because clients expect to get back the references
 * that they registered. The form may change between releases, so hashes of it that are stored on
 * disk must not be relied on. Returns ESK_ERR_INVALID, with a reason suitable for the client, for
 * an invalid schema. */
enum esk_err esk_schema_canonical(enum esk_schema_type type, struct esk_schema_source source,
                                  struct esk_buffer *canonical, struct esk_error *error);

/* Schemas with equal canonical forms are equivalent. They are the same schema, and may share an id,
 * only if their details are equal too. A zeroed struct is ready. */
struct esk_schema_identity {
    struct esk_buffer canonical;
    /* Avro's `doc` and `order`, and the indexes by which records name Protobuf messages. */
    struct esk_buffer details;
    /* A Protobuf type or a `$ref` of the main text that no reference supplies, or empty. */
    struct esk_buffer missing;
};
/* Works like esk_schema_canonical, and replaces *identity. With is_lenient it also accepts faults
 * that do not prevent reading records, such as a default of the wrong type. */
enum esk_err esk_schema_identify(enum esk_schema_type type, struct esk_schema_source source,
                                 bool is_lenient, struct esk_schema_identity *identity,
                                 struct esk_error *error);
void esk_schema_identity_fini(struct esk_schema_identity *identity);

/* If Confluent's registry would read a text that is not strict JSON, puts it into the empty `out`
 * as strict JSON. Otherwise `out` stays empty. */
void esk_schema_repair_json(enum esk_schema_type type, struct esk_slice text,
                            struct esk_buffer *out);
/* If a .proto text declares map entries before other nested messages, puts it into the empty `out`
 * with the entries last, where they shift no message index. Otherwise `out` stays empty. */
void esk_schema_move_map_entries(struct esk_schema_source source, struct esk_buffer *out);

/* Appends an Avro schema in which each referenced type is defined where it is first used. */
enum esk_err esk_schema_avro_resolved(struct esk_schema_source source, struct esk_buffer *out,
                                      struct esk_error *error);

/* Appends a protobuf schema, given as .proto text or as a descriptor, as a FileDescriptorProto in
 * base64. Returns the same errors as esk_schema_canonical. */
enum esk_err esk_schema_descriptor(struct esk_schema_source source, struct esk_buffer *out,
                                   struct esk_error *error);

/* Begins the comment in which a text has the options of a descriptor that nothing defines. */
#define ESK_SCHEMA_UNSHOWN_OPTIONS "/* options that cannot be shown:"

/* Appends a protobuf schema as .proto text. A descriptor is converted and a text is copied. */
enum esk_err esk_schema_proto_text(struct esk_schema_source source, struct esk_buffer *out,
                                   struct esk_error *error);

/* Works like esk_schema_proto_text, but keeps the indexes by which records name their messages,
 * so the text may declare the entry messages of maps. An unreadable descriptor is copied. */
enum esk_err esk_schema_proto_client_text(struct esk_schema_source source, struct esk_buffer *out,
                                          struct esk_error *error);
/* Returns whether a protobuf schema begins like a descriptor. This takes constant time. */
bool esk_schema_is_descriptor(struct esk_slice text);

/* Returns ESK_OK if a reader with `newer` can read data written with `older`. Both schemas must
 * have been validated before. Otherwise returns ESK_ERR_CONFLICT, with a text that begins with
 * "backward-incompatible: ". Returns ESK_ERR_INVALID if a schema is invalid or the comparison
 * exceeds its work limit. */
enum esk_err esk_schema_backward(enum esk_schema_type type, struct esk_schema_source newer,
                                 struct esk_schema_source older, struct esk_error *error);
/* Works like esk_schema_backward and adds two protobuf rules of Confluent's registry: the package
 * must not change, and a required field must not be removed. It also accepts each change of a JSON
 * Schema that Confluent's registry accepts, and the removal of a protobuf enum's value. */
enum esk_err esk_schema_backward_confluent(enum esk_schema_type type,
                                           struct esk_schema_source newer,
                                           struct esk_schema_source older, struct esk_error *error);
/* The same check for a reader that is the earlier version, whose protobuf fields the writer may
 * have removed and reserved. */
enum esk_err esk_schema_forward_confluent(enum esk_schema_type type,
                                          struct esk_schema_source reader,
                                          struct esk_schema_source writer, struct esk_error *error);
