/* SPDX-License-Identifier: Apache-2.0 */
/* A sequence number needs the record's partition, which is a hash of the key as it is stored. With
 * --encode, esk therefore works out the bytes that the broker makes of a key under
 * "key_encoding":"auto". The requests still carry the text, so the broker reports a key that does
 * not fit, and they name the schema, so a new version cannot change the bytes during a run. */
#include "esk/commands/produce/produce_private.h"

#include "base/text_file.h"
#include "esk/schemas/list.h"
#include "wire/json/source.h"
#include "wire/json/validate.h"

#include <stdlib.h>

struct eski_key_encoder {
    struct esk_schema_list schemas;
    struct esk_tool_schema *schema;
    struct esk_slice message;
    struct esk_schema_workspace workspace;
    struct esk_buffer json, encoded;
};

int eski_produce_find_key_schema(struct eski_produce_state *producer) {
    struct esk_produce_request *request = &producer->request;
    struct esk_json_value root, key;
    char *path = esk_path("/topics/", producer->topic, "/schemas");
    int code = esk_retry_call(&producer->retry, "GET", path, esk_slice(nullptr, 0), &root);
    free(path);
    if (code != ESK_EXIT_DONE || !esk_json_find(&root, "key", &key)) {
        return code;
    }
    if (key.type == ESK_JSON_NULL) {
        request->has_plain_keys = request->key_message == nullptr;
        return ESK_EXIT_DONE;
    }
    const struct esk_schema_frame frame = {.id = (uint32_t)esk_json_field_number(&key, "id")};
    struct eski_key_encoder *encoder = esk_alloc(sizeof *encoder);
    *encoder = (struct eski_key_encoder){
        .schemas.retry = &producer->retry,
        .message = esk_slice_text(request->key_message != nullptr ? request->key_message : ""),
        .workspace.unions = eski_produce_unions(producer),
    };
    if (frame.id != 0) {
        code = esk_schema_list_fetch_named(&encoder->schemas, &frame, &encoder->schema);
    }
    if (code != ESK_EXIT_DONE || encoder->schema == nullptr ||
        esk_tool_schema_codec(encoder->schema) == nullptr) {
        eski_key_encoder_destroy(encoder);
        return code;
    }
    producer->key_encoder = encoder;
    request->key_schema_id = frame.id;
    return ESK_EXIT_DONE;
}

static bool encode_json(struct eski_key_encoder *encoder, uint32_t id) {
    uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX];
    const struct esk_slice name = esk_schema_name_of_id(id, room);
    encoder->encoded.size = 0;
    esk_buffer_append(&encoder->encoded, name.data, name.size);
    return esk_schema_encode(esk_tool_schema_codec(encoder->schema), &encoder->workspace,
                             esk_buffer_slice(&encoder->json), encoder->message, &encoder->encoded,
                             nullptr) == ESK_OK;
}

struct esk_slice eski_produce_stored_key(struct eski_produce_state *producer,
                                         struct esk_slice text) {
    struct eski_key_encoder *encoder = producer->key_encoder;
    const uint32_t id = producer->request.key_schema_id;
    struct esk_json_fault fault;
    if (encoder == nullptr) {
        return text;
    }
    if (text.size == 0) {
        return esk_slice(nullptr, 0);
    }
    if (esk_json_validate(text, &fault)) {
        const size_t mark = esk_text_bom_size(text);
        encoder->json.size = 0;
        uint8_t *room = esk_buffer_grow(&encoder->json, text.size);
        encoder->json.size =
            esk_json_source_compact(esk_slice(text.data + mark, text.size - mark), room);
        if (encode_json(encoder, id)) {
            return esk_buffer_slice(&encoder->encoded);
        }
    }
    encoder->json.size = 0;
    struct esk_json_writer writer = esk_json_writer(&encoder->json);
    esk_json_write_string(&writer, text);
    return encode_json(encoder, id) ? esk_buffer_slice(&encoder->encoded) : text;
}

void eski_key_encoder_destroy(struct eski_key_encoder *encoder) {
    if (encoder != nullptr) {
        esk_buffer_fini(&encoder->json);
        esk_buffer_fini(&encoder->encoded);
        esk_schema_workspace_fini(&encoder->workspace);
        esk_schema_list_fini(&encoder->schemas);
        free(encoder);
    }
}
