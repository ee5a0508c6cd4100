/* SPDX-License-Identifier: Apache-2.0 */
/* Encodes the JSON keys and values of a produce with their schemas, for "encoding":"schema". */
#pragma once

#include "broker/registry/records.h"
#include "server/http/calls/calls_private.h"

/* How a request gives one part of its records. */
enum eski_part_form {
    ESKI_PART_UTF8,
    ESKI_PART_BASE64,
    ESKI_PART_JSON,      /* Any JSON value. This form and those below can be encoded. */
    ESKI_PART_JSON_TEXT, /* A string that holds a JSON text. */
    ESKI_PART_AUTO,      /* A string that holds a JSON text if that fits the keys' schema. */
};
struct eski_part_forms {
    enum eski_part_form key, value, headers;
};

/* What a consumed record says about its key or value. */
struct eski_consumed_part {
    bool is_plain;            /* It was not decoded with a schema, and so is not encoded. */
    struct esk_slice message; /* Its Protobuf message, unless the data is nullptr. */
};

struct eski_schema_encoding {
    bool is_pending; /* The records' keys and values are still JSON texts. */
    struct eski_part_forms forms;
    /* These are indexed by is_key. An id of 0 selects the subject's newest version. */
    uint32_t ids[2];
    struct esk_slice messages[2];
    enum esk_schema_unions unions;
    /* nullptr, or else indexed by the record and by is_key; in the arena. */
    struct eski_consumed_part (*consumed)[2];
    /* Internal state: */
    struct esk_request *request;
    struct esk_produce *produce;
    void (*resume)(struct esk_request *request);
    struct esk_schema_set schemas;
    uint32_t encoded_count;
    enum esk_err err;
};

/* Reads the members of the body that choose the schemas, and sets is_pending. */
enum esk_err eski_schema_encoding_read(struct esk_request *request,
                                       const struct esk_json_value *body,
                                       struct eski_schema_encoding *encoding,
                                       struct esk_error *error);
/* consumed.c: reads a field of record number `index` that a consume has added. An encoding changes
 * *forms. Returns ESK_ERR_NOT_FOUND, without a message, if a consume adds no such field. */
enum esk_err eski_consumed_field_read(struct esk_request *request,
                                      struct eski_schema_encoding *encoding, uint32_t index,
                                      struct esk_slice name, const struct esk_json_value *value,
                                      struct eski_part_forms *forms, struct esk_error *error);
/* Encodes the records on a helper thread. Then calls `resume` in the loop, or responds with an
 * error. produce->topic must be set. */
void eski_schema_encoding_run(struct esk_request *request, struct eski_schema_encoding *encoding,
                              struct esk_produce *produce,
                              void (*resume)(struct esk_request *request));
