/* SPDX-License-Identifier: Apache-2.0 */
/* Implements output.h. */
#include "server/http/protocol/output.h"

#include "server/http/protocol/fields.h"

#include <stdio.h>

/* A piece ends at this size, so that one more element of a usual size still fits into its block. */
#define PIECE_BYTES (ESK_FILL_BYTES - 2048)

/* A response that is written in pieces. request->position is the next index of its open array. */
struct esk_output_pieces {
    const struct esk_output_field *field, *end;
    bool has_begun, needs_comma;
    alignas(8) uint8_t object[];
};

static inline bool is_present(const struct esk_output_field *field, const uint8_t *object) {
    const void *value = object + field->offset;
    if (field->kind <= ESK_OUTPUT_NUMBER) {
        return field->is_set_offset == field->offset || object[field->is_set_offset];
    }
    if (field->kind == ESK_OUTPUT_ARRAY) {
        const struct esk_output_array *array = value;
        return array->write != nullptr && (array->count > 0 || !field->may_be_left_out);
    }
    static_assert(offsetof(struct esk_slice, data) == 0);
    return *(const void *const *)value != nullptr;
}

/* A copy of a constant size needs no call. */
static inline void write_key(struct esk_json_writer *writer, const struct esk_output_field *field) {
    uint8_t *at = esk_buffer_grow(writer->buffer, 1 + sizeof field->key);
    *at = ',';
    memcpy(at + writer->comma, field->key, sizeof field->key);
    writer->buffer->size += writer->comma + field->key_bytes;
    writer->comma = false;
}

static void write_number(struct esk_json_writer *writer, double number) {
    char text[32];
    (void)snprintf(text, sizeof text, "%.2f", number);
    esk_json_write_raw(writer, esk_slice_text(text));
}

void esk_output_write_array(struct esk_json_writer *writer, struct esk_output_array array) {
    esk_json_open_array(writer);
    for (size_t i = 0; i < array.count; i++) {
        array.write(writer, array.context, i);
    }
    esk_json_close_array(writer);
}

[[gnu::always_inline]]
static inline void write_fields(struct esk_json_writer *writer,
                                const struct esk_output_field *field, size_t count,
                                const uint8_t *object) {
    for (const struct esk_output_field *end = field + count; field < end; field++) {
        const void *value = object + field->offset;
        if (!is_present(field, object)) {
            if (!field->may_be_left_out && field->kind != ESK_OUTPUT_ARRAY) {
                write_key(writer, field);
                esk_json_write_null(writer);
            }
            continue;
        }
        write_key(writer, field);
        switch (field->kind) {
        case ESK_OUTPUT_FLAG:
            esk_json_write_bool(writer, *(const bool *)value);
            break;
        case ESK_OUTPUT_UINT64:
            esk_json_write_uint64(writer, *(const uint64_t *)value);
            break;
        case ESK_OUTPUT_INT64:
            esk_json_write_int64(writer, *(const int64_t *)value);
            break;
        case ESK_OUTPUT_NUMBER:
            write_number(writer, *(const double *)value);
            break;
        case ESK_OUTPUT_TEXT:
            esk_json_write_string(writer, *(const struct esk_slice *)value);
            break;
        case ESK_OUTPUT_CHOICE:
            esk_json_write_text(writer, *(const char *const *)value);
            break;
        case ESK_OUTPUT_JSON:
            esk_json_write_raw(writer, *(const struct esk_slice *)value);
            break;
        case ESK_OUTPUT_OBJECT:
            esk_output_write(writer, field->shape, *(const void *const *)value);
            break;
        case ESK_OUTPUT_ARRAY:
            esk_output_write_array(writer, *(const struct esk_output_array *)value);
            break;
        }
    }
}

void esk_output_write_members(struct esk_json_writer *writer, const struct esk_output_shape *shape,
                              const void *object) {
    write_fields(writer, shape->fields, shape->count, object);
}

void esk_output_write(struct esk_json_writer *writer, const struct esk_output_shape *shape,
                      const void *object) {
    esk_json_open_object(writer);
    write_fields(writer, shape->fields, shape->count, object);
    esk_json_close_object(writer);
}

void esk_output_respond(struct esk_request *request, int status,
                        const struct esk_output_shape *shape, const void *object) {
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_output_write(&writer, shape, object);
    esk_respond(request, status);
}

static bool fill_pieces(struct esk_request *request, struct esk_buffer *out) {
    struct esk_output_pieces *pieces = request->pieces;
    struct esk_json_writer writer = {out, pieces->needs_comma};
    if (!pieces->has_begun) {
        esk_json_open_object(&writer);
    }
    for (; pieces->field < pieces->end; pieces->field++) {
        const struct esk_output_field *field = pieces->field;
        const struct esk_output_array *array = (const void *)(pieces->object + field->offset);
        if (field->kind != ESK_OUTPUT_ARRAY || !is_present(field, pieces->object)) {
            write_fields(&writer, field, 1, pieces->object);
            continue;
        }
        if (request->add_to_error != nullptr) {
            request->add_to_error(request, &writer);
            request->add_to_error = nullptr; /* A 503 that replaces this response has its own. */
        }
        pieces->has_begun = true;
        if (request->position == 0) {
            write_key(&writer, field);
            esk_json_open_array(&writer);
        }
        while (request->position < array->count) {
            array->write(&writer, array->context, request->position++);
            if (out->size >= PIECE_BYTES) {
                pieces->needs_comma = writer.comma;
                return false;
            }
        }
        request->position = 0;
        esk_json_close_array(&writer);
    }
    esk_json_close_object(&writer);
    return true;
}

void esk_output_respond_in_pieces(struct esk_request *request, int status,
                                  const struct esk_output_shape *shape, const void *object) {
    request->pieces = esk_arena_alloc(&request->arena, sizeof *request->pieces + shape->size);
    if (request->pieces == nullptr) {
        esk_respond_error(request, esk_request_out_of_memory(&request->error), &request->error);
        return;
    }
    request->pieces->field = shape->fields;
    request->pieces->end = shape->fields + shape->count;
    memcpy(request->pieces->object, object, shape->size);
    esk_respond_fill_status(request, status, fill_pieces);
}
