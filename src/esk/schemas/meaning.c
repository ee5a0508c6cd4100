/* SPDX-License-Identifier: Apache-2.0 */
/* Compares schemas by the registry's own rules, so that neither a spelling nor the subject of a
 * reference matters. A mirror may have copied a text that cannot be parsed. Such a schema equals
 * only one with the same bytes. */
#include "esk/schemas/list.h"

static void collect(const struct esk_tool_schema *schema, struct esk_map *seen,
                    struct esk_buffer *out) {
    for (size_t i = 0; i < schema->reference_count; i++) {
        const struct esk_tool_reference *reference = &schema->references[i];
        if (esk_map_put(seen, reference->name, seen) == nullptr) {
            const struct esk_schema_reference named = {reference->name, reference->target->text};
            collect(reference->target, seen, out);
            esk_buffer_append(out, &named, sizeof named);
        }
    }
}

struct esk_schema_source esk_tool_schema_source(const struct esk_tool_schema *schema,
                                                struct esk_arena *arena) {
    struct esk_map seen = {0};
    struct esk_buffer found = {0};
    struct esk_schema_source source = {.text = schema->text};
    collect(schema, &seen, &found);
    if (found.size > 0) {
        source.references = memcpy(esk_arena_alloc(arena, found.size), found.data, found.size);
        source.reference_count = found.size / sizeof *source.references;
    }
    esk_map_fini(&seen);
    esk_buffer_fini(&found);
    return source;
}

static void identify(struct esk_tool_schema *schema) {
    struct esk_arena arena = {0};
    struct esk_schema_identity identity = {0};
    struct esk_buffer *form = &identity.canonical;
    struct esk_error error;
    if (schema->is_identified) {
        return;
    }
    struct esk_schema_source source = esk_tool_schema_source(schema, &arena);
    if (esk_schema_identify(schema->type, source, true, &identity, &error) != ESK_OK) {
        form->size = identity.details.size = 0;
        esk_buffer_append(form, source.text.data, source.text.size);
        for (size_t i = 0; i < source.reference_count; i++) {
            esk_buffer_append(form, source.references[i].text.data, source.references[i].text.size);
        }
    }
    schema->meaning = esk_hash128(form->data, form->size, schema->type);
    if (identity.details.size > 0) {
        esk_buffer_append(form, identity.details.data, identity.details.size);
    }
    schema->identity = esk_hash128(form->data, form->size, schema->type);
    if (schema->type ==
        ESK_SCHEMA_PROTOBUF) { /* Its details decide which message a record names. */
        schema->meaning = schema->identity;
    }
    schema->is_identified = true;
    esk_schema_identity_fini(&identity);
    esk_arena_fini(&arena);
}

bool esk_tool_schema_means_same(struct esk_tool_schema *one, struct esk_tool_schema *other) {
    identify(one);
    identify(other);
    return one->meaning.low == other->meaning.low && one->meaning.high == other->meaning.high;
}

bool esk_tool_schema_is_same(struct esk_tool_schema *one, struct esk_tool_schema *other) {
    return esk_tool_schema_means_same(one, other) && one->identity.low == other->identity.low &&
           one->identity.high == other->identity.high;
}

const struct esk_schema_codec *esk_tool_schema_codec(struct esk_tool_schema *schema) {
    if (!schema->is_compiled) {
        struct esk_arena arena = {0};
        struct esk_error error;
        schema->is_compiled = true;
        if (esk_schema_codec_create(schema->type, esk_tool_schema_source(schema, &arena),
                                    &schema->codec, &error) != ESK_OK) {
            schema->codec = nullptr;
        }
        esk_arena_fini(&arena);
    }
    return schema->codec;
}

struct esk_slice esk_tool_schema_name(const struct esk_tool_schema *schema, bool is_guid,
                                      uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX]) {
    return !is_guid           ? esk_schema_name_of_id(schema->id, room)
           : schema->has_guid ? esk_schema_name_of_guid(schema->guid, room)
                              : esk_slice(room, 0);
}

bool esk_tool_record_frame(const struct esk_tool_record *record, bool is_key,
                           struct esk_schema_frame *frame) {
    struct esk_schema_part part = {.is_key = is_key, .bytes = is_key ? record->key : record->value};
    for (size_t i = 0; i < record->header_count; i++) {
        if (esk_schema_is_header(record->headers[i].name, is_key)) {
            part.header = record->headers[i].value;
        }
    }
    return esk_schema_frame_read(part, frame, nullptr) == ESK_OK &&
           (frame->guid != nullptr || (frame->id > 0 && frame->id <= INT32_MAX));
}
