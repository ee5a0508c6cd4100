/* SPDX-License-Identifier: Apache-2.0 */
/* Converts record payloads between JSON and the encoding that a schema describes. A payload is what
 * follows the magic byte and the schema id of Confluent's framing, so it includes Protobuf's
 * message indexes. docs/reference/schema-rules.md defines the JSON form of each type.
 *
 * Payloads and schemas are untrusted. Nesting, output and work are limited, and the limits grow
 * with the sizes of the input and the schema. They never depend on earlier calls. One call can
 * still take a second, so use a helper thread. */
#pragma once

#include "schema/frame.h"
#include "schema/schema.h"

/* The deepest nesting of a value. A response that contains it stays within ESK_JSON_DEPTH_MAX. */
#define ESK_SCHEMA_DEPTH_MAX 60

/* After this much work, a request lets the other requests use its helper thread. */
#define ESK_SCHEMA_TURN_STEPS 250000

/* The JSON form of an Avro union. */
enum esk_schema_unions {
    ESK_UNIONS_PLAIN, /* The bare value, which is encoded as the first branch that fits. */
    ESK_UNIONS_NAMED, /* {"BRANCH":value} wherever the bare value would get another branch. */
    /* The bare value, which is refused if it may have been decoded from another branch, or
     * from another Protobuf message. */
    ESK_UNIONS_STRICT,
};

/* A compiled schema. It never changes, so any number of threads may use it at once. */
struct esk_schema_codec;

/* Compiles a schema, whose texts must outlive the codec. Returns ESK_ERR_INVALID or
 * ESK_ERR_TOO_LARGE if the schema cannot be used. */
enum esk_err esk_schema_codec_create(enum esk_schema_type type, struct esk_schema_source source,
                                     struct esk_schema_codec **codec, struct esk_error *error);
void esk_schema_codec_destroy(struct esk_schema_codec *codec); /* Accepts nullptr. */

/* The memory that a series of calls reuses, and their account of work. A zeroed workspace is ready.
 * One thread at a time may use it. */
struct esk_schema_workspace {
    enum esk_schema_unions unions; /* esk_schema_workspace_fini keeps this. */
    bool shows_defaults; /* Decoding also writes the fields that Protobuf's JSON leaves out. */
    uint64_t steps;      /* The work of all calls so far. A step takes tens of nanoseconds. */
    /* The Protobuf message of the last decoded payload; empty if it is the schema's first. */
    struct esk_slice message;
    /* Internal state: */
    struct esk_json_document *document;
    struct esk_buffer padded;
    struct eski_json_matcher *matcher;
};
void esk_schema_workspace_fini(struct esk_schema_workspace *workspace);

/* Returns the name from which serializers derive a subject: the full name of the Avro type or of
 * the frame's Protobuf message, or a JSON Schema's title. It is empty if there is none. */
struct esk_slice esk_schema_record_name(const struct esk_schema_codec *codec,
                                        struct esk_schema_workspace *workspace,
                                        const struct esk_schema_frame *frame);

/* The next four functions return ESK_ERR_SCHEMA_VIOLATION with the field and the reason if the
 * input does not fit or exceeds a limit. They then leave `out` as it was. */

/* Appends the payload as JSON without white space. */
enum esk_err esk_schema_decode(const struct esk_schema_codec *codec,
                               struct esk_schema_workspace *workspace, struct esk_slice payload,
                               struct esk_buffer *out, struct esk_error *error);
/* Checks that the payload fits the schema. Unlike decoding, this applies the rules of a JSON Schema
 * and refuses unknown Protobuf fields. */
enum esk_err esk_schema_validate(const struct esk_schema_codec *codec,
                                 struct esk_schema_workspace *workspace, struct esk_slice payload,
                                 struct esk_error *error);
/* Decodes a frame's payload or, if `out` is nullptr, validates it. */
enum esk_err esk_schema_read(const struct esk_schema_codec *codec,
                             struct esk_schema_workspace *workspace,
                             const struct esk_schema_frame *frame, struct esk_buffer *out,
                             struct esk_error *error);
/* Appends the payload for a JSON text. `message` is the name of a Protobuf message; if it is empty,
 * the schema's first message is used. */
enum esk_err esk_schema_encode(const struct esk_schema_codec *codec,
                               struct esk_schema_workspace *workspace, struct esk_slice json,
                               struct esk_slice message, struct esk_buffer *out,
                               struct esk_error *error);
