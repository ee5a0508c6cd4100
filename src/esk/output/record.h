/* SPDX-License-Identifier: Apache-2.0 */
/* esk's representation of a record, and its JSON form, which the HTTP API, `esk consume --json` and
 * exports share. Does no I/O. */
#pragma once

#include "esk/output/key_format.h"
#include "model/record_batch.h"
#include "wire/json/document.h"
#include "wire/json/writer.h"

struct esk_tool_record {
    int64_t partition; /* Partition, offset and timestamp are -1 if absent. */
    int64_t offset;
    int64_t timestamp_ms;
    struct esk_slice key; /* A null key or value has nullptr data. */
    struct esk_slice value;
    struct esk_record_header *headers; /* Headers with the same name are adjacent. */
    size_t header_count;
    struct esk_slice source; /* For a decoded record, its JSON object in the broker's response. */
    enum esk_key_format key_format; /* How to print the key, which must fit the format. */
    bool keeps_empty;               /* The empty value is not a tombstone. */
    /* Only for a record that is to be produced; empty or 0 if absent. */
    struct esk_slice idempotency_key;
    int64_t delay_ms, deliver_at_ms;
};
#define ESK_TOOL_RECORD_EMPTY                                                                      \
    ((struct esk_tool_record){.partition = -1, .offset = -1, .timestamp_ms = -1})

/* Parses a record. is_base64 applies if the object has no "encoding" field. The record's bytes
 * point into the JSON document or the arena, which must have no limit. On ESK_ERR_INVALID the
 * message names the field. */
enum esk_err esk_tool_record_read(const struct esk_json_value *object, bool is_base64,
                                  struct esk_arena *arena, struct esk_tool_record *record,
                                  struct esk_error *error);
/* Parses a record for `esk produce --records`, which may also be one of `kcat -J` or rpk. Works
 * like esk_tool_record_read, but also reads the fields of a produce, and refuses a field that it
 * would drop. */
enum esk_err esk_tool_record_read_input(const struct esk_json_value *object,
                                        struct esk_arena *arena, struct esk_tool_record *record,
                                        struct esk_error *error);
/* Returns whether the object is a record as esk, kcat or rpk print it. */
bool esk_tool_record_is_dumped(const struct esk_json_value *object);
/* Returns whether `--records` knows the field. */
bool esk_tool_record_has_field(struct esk_slice name);
/* Parses a record that the broker has decoded; `source` is the object's JSON text. A decoded key or
 * value becomes its JSON text, and base64 stays as it is. */
enum esk_err esk_tool_record_read_decoded(const struct esk_json_value *object,
                                          struct esk_slice source, struct esk_arena *arena,
                                          struct esk_tool_record *record, struct esk_error *error);
/* Returns the total bytes of the key, value and headers. */
size_t esk_tool_record_size(const struct esk_tool_record *record);
/* Returns whether the key, value and header values are all UTF-8. */
bool esk_tool_record_is_text(const struct esk_tool_record *record);
/* Writes the value, and the key and headers if present, as fields of the open JSON object. */
void esk_tool_record_write(const struct esk_tool_record *record, bool is_base64,
                           struct esk_json_writer *writer);
/* Works like esk_tool_record_write for a value that is a JSON text, and writes it as JSON. */
void esk_tool_record_write_json(const struct esk_tool_record *record,
                                struct esk_json_writer *writer);
/* Appends the whole record as a JSON line that esk_tool_record_read accepts. */
void esk_tool_record_line(const struct esk_tool_record *record, bool is_base64,
                          struct esk_buffer *out);
