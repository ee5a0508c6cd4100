/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the record codecs. An input is a letter for the schema type (a, p or j), a schema, a NUL
 * byte and a record. The record is used both as a payload and as a JSON text. Whatever decodes must
 * be valid JSON, and whatever encodes must decode. With named unions, a value must survive both. */
#include "base/assert.h"
#include "fuzz.h"
#include "schema/codec.h"
#include "wire/json/document.h"

static void check_is_json(struct esk_buffer *text) {
    struct esk_json_document *document = esk_json_document_create();
    struct esk_json_value root;
    memset(esk_buffer_grow(text, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    ESK_ASSERT(esk_json_document_parse(document, esk_buffer_slice(text), &root, nullptr) == ESK_OK);
    esk_json_document_destroy(document);
}

static void check_record(const struct esk_schema_codec *codec, struct esk_slice record) {
    struct esk_schema_workspace workspace = {0};
    struct esk_buffer json = {0};
    struct esk_buffer payload = {0};
    struct esk_error error;
    (void)esk_schema_validate(codec, &workspace, record, &error);
    if (esk_schema_decode(codec, &workspace, record, &json, &error) == ESK_OK) {
        check_is_json(&json);
        record = esk_buffer_slice(&json);
    }
    if (esk_schema_encode(codec, &workspace, record, esk_slice(nullptr, 0), &payload, &error) ==
        ESK_OK) {
        json.size = 0;
        if (esk_schema_decode(codec, &workspace, esk_buffer_slice(&payload), &json, &error) ==
            ESK_OK) {
            check_is_json(&json);
        } else {
            /* Defaults can make the JSON larger or deeper, and a map's keys may have a wrong type.
             */
            ESK_ASSERT(strstr(error.text, "limit") || strstr(error.text, "deeper") ||
                       strstr(error.text, "keys of a map") || strstr(error.text, "decimal"));
        }
    }
    esk_buffer_fini(&payload);
    esk_buffer_fini(&json);
    esk_schema_workspace_fini(&workspace);
}

static void check_named_unions(const struct esk_schema_codec *codec, struct esk_slice record) {
    struct esk_schema_workspace workspace = {.unions = ESK_UNIONS_NAMED};
    struct esk_buffer json = {0}, payload = {0}, again = {0};
    if (esk_schema_decode(codec, &workspace, record, &json, nullptr) == ESK_OK) {
        check_is_json(&json);
        if (esk_schema_encode(codec, &workspace, esk_buffer_slice(&json), esk_slice(nullptr, 0),
                              &payload, nullptr) == ESK_OK &&
            esk_schema_decode(codec, &workspace, esk_buffer_slice(&payload), &again, nullptr) ==
                ESK_OK) {
            ESK_ASSERT(esk_slice_equal(esk_buffer_slice(&json), esk_buffer_slice(&again)));
        }
    }
    workspace.unions = ESK_UNIONS_STRICT;
    (void)esk_schema_encode(codec, &workspace, record, esk_slice(nullptr, 0), &payload, nullptr);
    esk_buffer_fini(&json);
    esk_buffer_fini(&payload);
    esk_buffer_fini(&again);
    esk_schema_workspace_fini(&workspace);
}

static void check_as_header(const struct esk_schema_codec *codec, struct esk_slice record) {
    struct esk_schema_workspace workspace = {0};
    struct esk_schema_frame frame;
    if (esk_schema_frame_read((struct esk_schema_part){false, record, record}, &frame, nullptr) ==
        ESK_OK) {
        (void)esk_schema_record_name(codec, &workspace, &frame);
        (void)esk_schema_read(codec, &workspace, &frame, nullptr, nullptr);
    }
    esk_schema_workspace_fini(&workspace);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const uint8_t *end = size > 1 ? memchr(data + 1, 0, size - 1) : nullptr;
    struct esk_schema_codec *codec;
    struct esk_error error;
    if (end == nullptr) {
        return 0;
    }
    enum esk_schema_type type = data[0] == 'a'   ? ESK_SCHEMA_AVRO
                                : data[0] == 'p' ? ESK_SCHEMA_PROTOBUF
                                                 : ESK_SCHEMA_JSON;
    struct esk_slice text = esk_slice(data + 1, (size_t)(end - data) - 1);
    if (esk_schema_codec_create(type, esk_schema_standalone(text), &codec, &error) == ESK_OK) {
        struct esk_slice record = esk_slice(end + 1, size - text.size - 2);
        check_record(codec, record);
        check_as_header(codec, record);
        if (type == ESK_SCHEMA_AVRO) {
            check_named_unions(codec, record);
        }
        esk_schema_codec_destroy(codec);
    }
    return 0;
}
