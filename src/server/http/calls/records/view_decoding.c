/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes records for the routes that use a record view. A browse filters and renders on a helper
 * thread anyway. A take renders in the loop, so its view defers the keys and values: it copies them
 * to the output as they are, and a helper thread replaces them afterwards. */
#include "server/http/calls/records/records_private.h"

/* The place of a key or value in the output, where its schema header follows it. */
struct deferred_part {
    size_t position, size, header_size;
    bool is_key, is_null, has_header;
};

void eski_record_view_write_decoded(struct eski_record_view *view, struct esk_json_writer *writer,
                                    struct esk_schema_part part) {
    if (view->deferred_out == nullptr) {
        eski_decoder_write(&view->decoder, writer, part, view->preview_bytes);
    } else {
        const struct deferred_part place = {.position = writer->buffer->size,
                                            .size = part.bytes.size,
                                            .header_size = part.header.size,
                                            .is_key = part.is_key,
                                            .is_null = part.bytes.data == nullptr,
                                            .has_header = part.header.data != nullptr};
        esk_buffer_append(&view->deferred, &place, sizeof place);
        esk_buffer_append(writer->buffer, part.bytes.data, part.bytes.size);
        esk_buffer_append(writer->buffer, part.header.data, part.header.size);
        esk_schema_set_add_framed(&view->decoder.schemas, part);
    }
    esk_json_add_uint64(writer, part.is_key ? "key_bytes" : "value_bytes", part.bytes.size);
}

/* The records of a take are already acquired, so it cannot end its response early. */
static void write_undecoded(struct esk_json_writer *writer, bool is_key, struct esk_slice bytes) {
    esk_json_write_key(writer, is_key ? "key" : "value");
    esk_json_write_base64(writer, bytes);
    esk_json_add_text(writer, is_key ? "key_encoding" : "value_encoding", "base64");
    esk_json_add_text(writer, is_key ? "key_error" : "value_error",
                      "the response has reached its limit on decoding; take fewer records at once");
}

static void replace_deferred(struct esk_schema_set *schemas) {
    struct eski_record_view *view =
        ESK_CONTAINER(schemas, struct eski_record_view, decoder.schemas);
    const struct deferred_part *parts = (const void *)view->deferred.data;
    struct esk_buffer *raw = view->deferred_out;
    struct esk_buffer out = {0};
    struct esk_json_writer writer = {&out, .comma = true};
    size_t copied = 0;
    struct esk_schema_frame frame;
    for (size_t i = 0; i < view->deferred.size / sizeof *parts; i++) {
        const uint8_t *start = raw->data + parts[i].position;
        const struct esk_schema_part part = {
            parts[i].is_key, esk_slice(parts[i].is_null ? nullptr : start, parts[i].size),
            esk_slice(parts[i].has_header ? start + parts[i].size : nullptr, parts[i].header_size)};
        esk_buffer_append(&out, raw->data + copied, parts[i].position - copied);
        copied = parts[i].position + parts[i].size + parts[i].header_size;
        if ((schemas->workspace.steps > 4 * ESKI_DECODE_STEPS_MAX ||
             out.size > 4 * ESKI_DECODE_BYTES_MAX) &&
            esk_schema_frame_read(part, &frame, nullptr) == ESK_OK) {
            write_undecoded(&writer, part.is_key, part.bytes);
        } else {
            eski_decoder_write(&view->decoder, &writer, part, UINT64_MAX);
        }
    }
    esk_buffer_append(&out, raw->data + copied, raw->size - copied);
    esk_buffer_fini(raw);
    *raw = out;
    view->deferred.size = 0;
    eski_decoder_clear(&view->decoder);
}

void eski_record_view_finish(struct eski_record_view *view,
                             void (*done)(struct esk_schema_set *schemas)) {
    esk_schema_set_run(&view->decoder.schemas, replace_deferred, done);
}
