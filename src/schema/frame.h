/* SPDX-License-Identifier: Apache-2.0 */
/* Finds the schema that a record's key or value names. Confluent's serializers put a 0 and the
 * schema id before the payload, or else a 1 and the schema's GUID into a record header. Protobuf's
 * message indexes follow the id or GUID. As for Confluent's deserializers, a header takes
 * precedence. Any thread may call these functions. */
#pragma once

#include "base/error.h"
#include "model/record.h"

#define ESK_SCHEMA_FRAME_BYTES 5 /* The magic byte 0 and a big-endian schema id. */
#define ESK_SCHEMA_GUID_BYTES 16
#define ESK_SCHEMA_GUID_TEXT_BYTES 37 /* Includes the NUL. */

/* A record's key or value. */
struct esk_schema_part {
    bool is_key;
    struct esk_slice bytes;
    struct esk_slice
        header; /* The value of its last schema header; nullptr data if there is none. */
};
struct esk_schema_part esk_schema_part_of(const struct esk_record *record, bool is_key);
/* Returns whether `name` is __key_schema_id or, for a value, __value_schema_id. */
bool esk_schema_is_header(struct esk_slice name, bool is_key);

struct esk_schema_frame {
    struct esk_slice name; /* The id or GUID with its magic byte. */
    uint32_t id;           /* 0 with a GUID. */
    const uint8_t *guid;   /* nullptr with an id. */
    struct esk_slice
        indexes; /* The rest of the header; nullptr data if the payload has a prefix. */
    struct esk_slice payload;
};
/* Returns ESK_ERR_NOT_FOUND, without a message, if the part is null or names no schema, and
 * ESK_ERR_SCHEMA_VIOLATION if its header is malformed. `error` may be nullptr. */
enum esk_err esk_schema_frame_read(struct esk_schema_part part, struct esk_schema_frame *frame,
                                   struct esk_error *error);
/* These build a frame's `name` in `room`. */
#define ESK_SCHEMA_NAME_BYTES_MAX (1 + ESK_SCHEMA_GUID_BYTES)
struct esk_slice esk_schema_name_of_id(uint32_t id, uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX]);
struct esk_slice esk_schema_name_of_guid(const uint8_t *guid,
                                         uint8_t room[ESK_SCHEMA_NAME_BYTES_MAX]);
/* Writes "id 7" or "GUID ..." for a message, and returns `text`. */
#define ESK_SCHEMA_FRAME_TEXT_BYTES (5 + ESK_SCHEMA_GUID_TEXT_BYTES)
const char *esk_schema_frame_text(const struct esk_schema_frame *frame,
                                  char text[ESK_SCHEMA_FRAME_TEXT_BYTES]);

/* These convert a GUID, or any other UUID, to and from its form with 36 characters. */
void esk_schema_guid_text(const uint8_t *guid, char text[ESK_SCHEMA_GUID_TEXT_BYTES]);
bool esk_schema_guid_parse(struct esk_slice text, uint8_t guid[ESK_SCHEMA_GUID_BYTES]);
