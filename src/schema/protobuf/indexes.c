/* SPDX-License-Identifier: Apache-2.0 */
/* Message indexes, by which a record names its message. They count the messages that the registered
 * spelling declares. A descriptor declares an entry message for each map, and so does the text that
 * Java's serializer registers, but `map<>` declares none. */
#include "schema/protobuf/build_private.h"

/* For Confluent's serializers, a file that consists of one public import stands for that import. */
const struct eski_proto_file *eski_proto_indexed_file(const struct eski_proto_set *set) {
    const struct eski_proto_import *import = set->main->imports;
    bool is_wrapper = set->main->top.messages == nullptr && import != nullptr &&
                      import->next == nullptr && import->file != nullptr &&
                      esk_slice_equal(import->modifier, esk_slice_text("public"));
    return is_wrapper ? import->file : set->main;
}

void eski_proto_write_shifted(const struct eski_proto_message *scope, struct esk_buffer *out) {
    bool is_shifted = false;
    size_t index = 0;
    for (const struct eski_proto_message *at = scope->messages; at != nullptr;
         at = at->next, index++) {
        is_shifted |= at->is_map_entry;
        if (is_shifted && !at->is_map_entry) {
            eski_append(out, at->path);
            esk_buffer_format(out, "=%zu;", index);
        }
        eski_proto_write_shifted(at, out);
    }
}

/* Copies `text`, which contains the scope's messages, with the entry messages at its end. */
static void copy_entries_last(const struct eski_proto_message *scope, struct esk_slice text,
                              struct esk_buffer *out) {
    const uint8_t *copied = text.data;
    for (const struct eski_proto_message *at = scope->messages; at != nullptr; at = at->next) {
        esk_buffer_append(out, copied, (size_t)(at->source.data - copied));
        copied = at->source.data + at->source.size;
        if (!at->is_map_entry) {
            copy_entries_last(at, esk_slice(at->source.data, at->source.size - 1), out);
            esk_buffer_u8(out, '}');
        }
    }
    esk_buffer_append(out, copied, (size_t)(text.data + text.size - copied));
    for (const struct eski_proto_message *at = scope->messages; at != nullptr; at = at->next) {
        if (at->is_map_entry) {
            esk_buffer_u8(out, '\n');
            eski_append(out, at->source);
            esk_buffer_u8(out, '\n');
        }
    }
}

void esk_schema_move_map_entries(struct esk_schema_source source, struct esk_buffer *out) {
    struct eski_proto_set set;
    struct esk_error ignored; /* The registration reports it. */
    if (eski_proto_is_base64(source.text)) {
        return;
    }
    if (eski_proto_init(&set, &source, true, &ignored) == ESK_OK) {
        eski_proto_write_shifted(&set.main->top, out);
    }
    if (out->size > 0) {
        out->size = 0;
        copy_entries_last(&set.main->top, source.text, out);
    }
    eski_proto_fini(&set);
}
