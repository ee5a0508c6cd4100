/* SPDX-License-Identifier: Apache-2.0 */
/* Reads schema ids and GUIDs from untrusted records. */
#include "schema/frame.h"

#include "base/hex.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

enum { MAGIC_ID, MAGIC_GUID };

bool esk_schema_is_header(struct esk_slice name, bool is_key) {
    return is_key ? esk_slice_equal(name, esk_slice_text("__key_schema_id"))
                  : esk_slice_equal(name, esk_slice_text("__value_schema_id"));
}

struct esk_schema_part esk_schema_part_of(const struct esk_record *record, bool is_key) {
    struct esk_schema_part part = {.is_key = is_key, .bytes = is_key ? record->key : record->value};
    struct esk_record rest = *record;
    for (struct esk_record_header header; esk_record_header_next(&rest, &header);) {
        part.header = esk_schema_is_header(header.name, is_key) ? header.value : part.header;
    }
    return part;
}

enum esk_err esk_schema_frame_read(struct esk_schema_part part, struct esk_schema_frame *frame,
                                   struct esk_error *error) {
    bool has_header = part.header.data != nullptr;
    struct esk_slice from = has_header ? part.header : part.bytes;
    bool is_id = from.size >= ESK_SCHEMA_FRAME_BYTES && from.data[0] == MAGIC_ID;
    *frame = (struct esk_schema_frame){0};
    if (part.bytes.data == nullptr || (!has_header && !is_id)) {
        return ESK_ERR_NOT_FOUND;
    }
    if (!is_id && (from.size <= ESK_SCHEMA_GUID_BYTES || from.data[0] != MAGIC_GUID)) {
        return esk_fail(error, ESK_ERR_SCHEMA_VIOLATION,
                        "the header __%s_schema_id holds neither a schema GUID nor a schema id",
                        part.is_key ? "key" : "value");
    }
    size_t size = is_id ? ESK_SCHEMA_FRAME_BYTES : 1 + ESK_SCHEMA_GUID_BYTES;
    struct esk_slice rest = esk_slice(from.data + size, from.size - size);
    *frame = (struct esk_schema_frame){
        .name = esk_slice(from.data, size),
        .id = is_id ? esk_load_u32(from.data + 1) : 0,
        .guid = is_id ? nullptr : from.data + 1,
        .indexes = has_header ? rest : esk_slice(nullptr, 0),
        .payload = has_header ? part.bytes : rest,
    };
    return ESK_OK;
}

struct esk_slice esk_schema_name_of_id(uint32_t id, uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX]) {
    room[0] = MAGIC_ID;
    esk_store_u32(room + 1, id);
    return esk_slice(room, ESK_SCHEMA_FRAME_BYTES);
}

struct esk_slice esk_schema_name_of_guid(const uint8_t *guid,
                                         uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX]) {
    room[0] = MAGIC_GUID;
    memcpy(room + 1, guid, ESK_SCHEMA_GUID_BYTES);
    return esk_slice(room, ESK_SCHEMA_NAME_BYTES_MAX);
}

const char *esk_schema_frame_text(const struct esk_schema_frame *frame,
                                  char text[ESK_SCHEMA_FRAME_TEXT_BYTES]) {
    if (frame->guid != nullptr) {
        esk_schema_guid_text(frame->guid, stpcpy(text, "GUID "));
    } else {
        (void)snprintf(text, ESK_SCHEMA_FRAME_TEXT_BYTES, "id %u", frame->id);
    }
    return text;
}

static bool has_hyphen_before(size_t byte) {
    return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

void esk_schema_guid_text(const uint8_t *guid, char text[ESK_SCHEMA_GUID_TEXT_BYTES]) {
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < ESK_SCHEMA_GUID_BYTES; i++) {
        if (has_hyphen_before(i)) {
            *text++ = '-';
        }
        *text++ = digits[guid[i] >> 4];
        *text++ = digits[guid[i] & 15];
    }
    *text = '\0';
}

bool esk_schema_guid_parse(struct esk_slice text, uint8_t guid[ESK_SCHEMA_GUID_BYTES]) {
    bool is_valid = text.size == ESK_SCHEMA_GUID_TEXT_BYTES - 1;
    for (size_t i = 0, at = 0; is_valid && i < ESK_SCHEMA_GUID_BYTES; i++, at += 2) {
        is_valid = !has_hyphen_before(i) || text.data[at++] == '-';
        const int32_t byte = esk_hex_number(text.data + at, 2);
        is_valid = is_valid && byte >= 0;
        guid[i] = (uint8_t)byte;
    }
    return is_valid;
}
