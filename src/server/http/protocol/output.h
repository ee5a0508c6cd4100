/* SPDX-License-Identifier: Apache-2.0 */
/* Writes the structs that tools/generate_api.py makes for the objects of responses.
 * definitions/openapi/README.md lists their members. In the macros, `type` is the NAME of struct
 * esk_output_NAME, and the last argument is such a struct or its initializer in braces. */
#pragma once

#include "server/http/protocol/respond.h"

/* Writes an object, such as an element of an array. */
#define ESK_WRITE(writer, type, ...) esk_output_write(writer, ESK_OUTPUT(type, __VA_ARGS__))
/* Writes only the members, into an object that the caller has opened. */
#define ESK_WRITE_MEMBERS(writer, type, ...)                                                       \
    esk_output_write_members(writer, ESK_OUTPUT(type, __VA_ARGS__))
/* Responds with an object, which is written at once. */
#define ESK_RESPOND(request, status, type, ...)                                                    \
    esk_output_respond(request, status, ESK_OUTPUT(type, __VA_ARGS__))
/* Responds with an object whose arrays may be long. It is written later, in pieces that end between
 * the elements of those arrays, so whatever it points to must live as long as the request.
 * request->add_to_error, if set, writes its members before the first array. */
#define ESK_RESPOND_IN_PIECES(request, status, type, ...)                                          \
    esk_output_respond_in_pieces(request, status, ESK_OUTPUT(type, __VA_ARGS__))

#define ESK_OUTPUT(type, ...)                                                                      \
    &esk_output_##type##_shape, (const struct esk_output_##type[1]) {                              \
        __VA_ARGS__                                                                                \
    }

/* `write` is called for each index below `count`, and writes any number of elements. An array
 * without `write` is left out, and so is an optional array whose count is 0. */
struct esk_output_array {
    void (*write)(struct esk_json_writer *writer, const void *context, size_t index);
    const void *context;
    size_t count;
};
void esk_output_write_array(struct esk_json_writer *writer, struct esk_output_array array);

/* Returns a text for a string member, which is absent for nullptr. */
static inline struct esk_slice esk_text(const char *text) {
    return (struct esk_slice){(const uint8_t *)text, text != nullptr ? strlen(text) : 0};
}
/* These two functions make the member absent if the text is empty. */
static inline struct esk_slice esk_text_if_any(const char *text) {
    return esk_text(text != nullptr && text[0] != '\0' ? text : nullptr);
}
static inline struct esk_slice esk_slice_if_any(struct esk_slice text) {
    return text.size > 0 ? text : (struct esk_slice){};
}

/* --- For the macros and the generated headers --- */

enum esk_output_kind : uint8_t {
    ESK_OUTPUT_FLAG,
    ESK_OUTPUT_UINT64,
    ESK_OUTPUT_INT64,
    ESK_OUTPUT_NUMBER, /* A double, which gets two decimals. */
    ESK_OUTPUT_TEXT,
    ESK_OUTPUT_CHOICE, /* A pointer to the word. */
    ESK_OUTPUT_JSON,   /* A struct esk_slice with an encoded value. */
    ESK_OUTPUT_OBJECT, /* A pointer to the struct. */
    ESK_OUTPUT_ARRAY,
};

struct esk_output_field {
    char key[32]; /* With its quotes and the colon. */
    uint8_t key_bytes;
    enum esk_output_kind kind;
    bool may_be_left_out; /* Otherwise an absent value is written as null. */
    uint16_t offset;
    /* The offset of the flag `is_set`. It equals `offset` if the value has no such flag. */
    uint16_t is_set_offset;
    const struct esk_output_shape *shape;
};

struct esk_output_shape {
    size_t size, count;
    const struct esk_output_field *fields;
};

void esk_output_write(struct esk_json_writer *writer, const struct esk_output_shape *shape,
                      const void *object);
void esk_output_write_members(struct esk_json_writer *writer, const struct esk_output_shape *shape,
                              const void *object);
void esk_output_respond(struct esk_request *request, int status,
                        const struct esk_output_shape *shape, const void *object);
void esk_output_respond_in_pieces(struct esk_request *request, int status,
                                  const struct esk_output_shape *shape, const void *object);
