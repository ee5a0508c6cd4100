/* SPDX-License-Identifier: Apache-2.0 */
/* Reads a request's path, query and body into the struct that tools/generate_api.py makes for its
 * route. A handler gets that struct from esk_input_OPERATION(request), and
 * definitions/openapi/README.md lists its members. */
#pragma once

#include "server/http/protocol/request.h"

#define ESK_INPUT_FIELDS_MAX 16 /* The most fields of one struct. */

enum esk_input_kind : uint8_t {
    ESK_INPUT_FLAG,
    ESK_INPUT_UINT32,
    ESK_INPUT_UINT64,
    ESK_INPUT_TEXT,  /* A struct esk_slice that lives as long as the request. */
    ESK_INPUT_TOPIC, /* Such a text that is a valid topic name. */
    ESK_INPUT_GROUP, /* Such a text that is a valid group id. */
    ESK_INPUT_CHOICE,
    ESK_INPUT_OBJECT,
    ESK_INPUT_JSON, /* An object with any keys, which is valid only until `prepare` returns. */
};

struct esk_input_texts {
    struct esk_slice *items;
    uint32_t count;
};

struct esk_input_field {
    const char *name;
    uint8_t name_bytes;
    enum esk_input_kind kind; /* Of an array: the kind of its elements. */
    bool is_required, is_nullable;
    /* The offsets of the value, of has_NAME and of nulls_NAME. Those of missing flags are 0. */
    uint16_t offset, has_offset, nulls_offset;
    uint16_t element_bytes; /* It is 0 unless the field is an array. */
    uint32_t count_min, count_max;
    int64_t low, high;
    const char *const *choices; /* Up to a nullptr. */
    const struct esk_input_shape *shape;
};

struct esk_input_shape {
    size_t size;
    uint8_t path_count, query_count, body_count;
    const struct esk_input_field *fields; /* In the order of the counts. */
    const char *const *names;             /* Of the body's fields, up to a nullptr. */
};

/* Fills request->input from the shape of the request's route, and decodes request->parameters in
 * place. `body` is an object, or nullptr. Invalid input yields ESK_ERR_INVALID, with a message that
 * names the field. The function touches only the request, so any thread may call it. */
enum esk_err esk_input_read(struct esk_request *request, const struct esk_json_value *body,
                            struct esk_error *error);
