/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/output/record.h"

#include "base/command_line.h"
#include "base/map.h"
#include "model/idempotency.h"
#include "model/names.h"
#include "wire/json/base64.h"
#include "wire/json/members.h"
#include "wire/json/source.h"

#include <stdlib.h>

/* --- The fields of a record's JSON object --- */

/* The most common fields come first. Those after "topic" only describe where a record was, or how
 * it was read. */
/* clang-format off */
#define FIELDS(X) \
    X(key) X(value) X(partition) X(offset) X(timestamp_ms) X(headers) X(encoding) X(key_encoding) \
    X(value_encoding) X(headers_encoding) X(keep_empty) X(idempotency_key) X(delay_ms) \
    X(deliver_at_ms) X(payload) X(ts) X(timestamp) X(topic) X(broker) X(tstype) X(key_error) \
    X(value_error) X(key_schema_id) X(value_schema_id) X(key_schema_message) \
    X(value_schema_message) X(size_bytes) X(key_bytes) X(value_bytes) X(header_count) \
    X(delivery_count)
/* clang-format on */
#define AS_CONSTANT(name) FIELD_##name,
#define AS_TEXT(name) #name,
enum field { FIELDS(AS_CONSTANT) FIELD_COUNT };
static const char *const field_names[] = {FIELDS(AS_TEXT)};

/* The result of one pass over an object. */
struct fields {
    uint64_t given; /* A bit for each enum field. Only these fields have a value. */
    struct esk_json_value values[FIELD_COUNT];
    struct esk_slice unknown; /* The first other field that is not null. Its data may be nullptr. */
    bool has_headers_error;
};

/* Returns FIELD_COUNT for an unknown name. */
static inline enum field field_of(struct esk_slice text) {
#define RETURN_IF_EQUAL(name)                                                                      \
    if (text.size == sizeof #name - 1 && memcmp(text.data, #name, sizeof #name - 1) == 0) {        \
        return FIELD_##name;                                                                       \
    }
    FIELDS(RETURN_IF_EQUAL)
    return FIELD_COUNT;
}

static void collect(const struct esk_json_value *object, struct fields *fields) {
    struct esk_json_iterator each = esk_json_each(object);
    struct esk_json_value value;
    fields->given = 0;
    fields->unknown = esk_slice(nullptr, 0);
    fields->has_headers_error = false;
    for (struct esk_slice name; esk_json_next_field(&each, &name, &value);) {
        const enum field field = field_of(name);
        if (field != FIELD_COUNT) {
            fields->given |= UINT64_C(1) << field;
            fields->values[field] = value;
            continue;
        }
        fields->has_headers_error |= esk_slice_equal(name, esk_slice_text("headers_error"));
        if (fields->unknown.data == nullptr && value.type != ESK_JSON_NULL) {
            fields->unknown = name;
        }
    }
}

static bool has(const struct fields *fields, enum field field) {
    return fields->given >> field & 1;
}

static const struct esk_json_value *value_or_null(const struct fields *fields, enum field field) {
    static const struct esk_json_value null = {.type = ESK_JSON_NULL};
    return has(fields, field) ? &fields->values[field] : &null;
}

/* --- Parsing a record from JSON --- */

struct reader {
    bool is_base64;
    struct esk_arena *arena;
    struct esk_error *error;
};

static enum esk_err read_bytes(const struct reader *reader, const char *name,
                               struct esk_json_value value, struct esk_slice *bytes) {
    if (value.type != ESK_JSON_STRING && value.type != ESK_JSON_NULL) {
        return esk_fail(reader->error, ESK_ERR_INVALID, "%s must be a string or null", name);
    }
    *bytes = value.type == ESK_JSON_NULL ? esk_slice(nullptr, 0) : value.string;
    if (!reader->is_base64 || bytes->size == 0) {
        return ESK_OK;
    }
    uint8_t *decoded =
        esk_arena_alloc_uninitialized(reader->arena, esk_base64_decoded_max(bytes->size) + 1);
    bytes->data = decoded;
    return esk_base64_decode(value.string, decoded, &bytes->size)
               ? ESK_OK
               : esk_fail(reader->error, ESK_ERR_INVALID, "%s is not base64", name);
}

static enum esk_err read_number(const struct fields *fields, enum field field, int64_t *number,
                                struct esk_error *error) {
    const struct esk_json_value *value = value_or_null(fields, field);
    return value->type == ESK_JSON_NULL || esk_json_int64(value, number)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "%s must be an integer", field_names[field]);
}

static enum esk_err add_header(const struct reader *reader, struct esk_slice name,
                               struct esk_json_value value, struct esk_tool_record *record) {
    struct esk_record_header *header = &record->headers[record->header_count++];
    header->name = name;
    return read_bytes(reader, "a header", value, &header->value);
}

static bool is_word(const struct esk_json_value *value, const char *word) {
    return value->type == ESK_JSON_STRING && esk_slice_equal(value->string, esk_slice_text(word));
}

static enum esk_err apply_encoding(const char *name, const struct esk_json_value *value,
                                   struct reader *reader) {
    reader->is_base64 = is_word(value, "base64");
    if (is_word(value, "schema")) {
        return esk_fail(reader->error, ESK_ERR_INVALID,
                        "%s is schema, so the record's bytes are unknown; copy records with esk "
                        "consume --json --encoding base64",
                        name);
    }
    return reader->is_base64 || is_word(value, "utf8")
               ? ESK_OK
               : esk_fail(reader->error, ESK_ERR_INVALID, "%s must be utf8 or base64", name);
}

/* Applies a field such as "value_encoding" to the reader, if the object has it. */
static enum esk_err read_encoding(const struct fields *fields, enum field field,
                                  struct reader *reader) {
    return has(fields, field) ? apply_encoding(field_names[field], &fields->values[field], reader)
                              : ESK_OK;
}

static enum esk_err read_header_encoding(const struct esk_json_value *header, const char *name,
                                         struct reader *reader) {
    struct esk_json_value value;
    return esk_json_find(header, name, &value) ? apply_encoding(name, &value, reader) : ESK_OK;
}

/* Moves each header behind the last one of the same name, as the JSON form needs. */
static void group_headers(struct esk_tool_record *record, struct esk_arena *arena) {
    const size_t count = record->header_count;
    const struct esk_record_header *given = record->headers;
    size_t *next = esk_arena_alloc_array(arena, count + 1, sizeof *next);
    struct esk_map firsts = {0};
    for (size_t i = count; i-- > 0;) {
        const size_t *later = esk_map_put(&firsts, given[i].name, &next[i]);
        next[i] = later != nullptr ? (size_t)(later - next) : count;
    }
    record->headers = esk_arena_alloc_array(arena, count + 1, sizeof *given);
    for (size_t i = 0, placed = 0; i < count; i++) {
        const bool is_first = esk_map_get(&firsts, given[i].name) == &next[i];
        for (size_t at = i; is_first && at < count; at = next[at]) {
            record->headers[placed++] = given[at];
        }
    }
    esk_map_fini(&firsts);
}

/* Reads the next header of a list. A search has objects with "name" and their own encodings, rpk
 * has objects with "key", and kcat has names and values in turn. */
static enum esk_err read_listed_header(const struct reader *reader, struct esk_json_value first,
                                       struct esk_json_iterator *rest,
                                       struct esk_record_header *header) {
    struct reader names = *reader, values = *reader;
    struct esk_json_value name = first, value;
    if (!esk_json_find(&first, "value", &value)) {
        value = (struct esk_json_value){.type = ESK_JSON_NULL};
    }
    const bool is_whole = first.type == ESK_JSON_OBJECT ? esk_json_find(&first, "name", &name) ||
                                                              esk_json_find(&first, "key", &name)
                                                        : esk_json_next_element(rest, &value);
    if (!is_whole || name.type != ESK_JSON_STRING) {
        return esk_fail(reader->error, ESK_ERR_INVALID, "each header needs a name and a value");
    }
    enum esk_err err = read_header_encoding(&first, "name_encoding", &names);
    err = err ? err : read_header_encoding(&first, "value_encoding", &values);
    err = err ? err : read_bytes(&names, "a header", name, &header->name);
    return err ? err : read_bytes(&values, "a header", value, &header->value);
}

static enum esk_err read_header_list(const struct reader *reader, struct esk_json_value headers,
                                     struct esk_tool_record *record) {
    const size_t most = esk_json_count(&headers);
    struct esk_json_iterator each = esk_json_each(&headers);
    struct esk_json_value first;
    enum esk_err err = ESK_OK;
    record->headers = esk_arena_alloc_array(reader->arena, most + 1, sizeof *record->headers);
    while (err == ESK_OK && record->header_count < most && esk_json_next_element(&each, &first)) {
        err = read_listed_header(reader, first, &each, &record->headers[record->header_count++]);
    }
    if (err == ESK_OK) {
        group_headers(record, reader->arena);
    }
    return err;
}

static enum esk_err read_headers(const struct reader *reader, struct esk_json_value headers,
                                 struct esk_tool_record *record) {
    if (headers.type != ESK_JSON_OBJECT) {
        return headers.type == ESK_JSON_NULL
                   ? ESK_OK
                   : esk_fail(reader->error, ESK_ERR_INVALID, "headers must be an object");
    }
    struct esk_slice name;
    struct esk_json_value value;
    size_t most = 1;
    struct esk_json_iterator each = esk_json_each(&headers);
    while (esk_json_next_field(&each, &name, &value)) {
        most += 1 + esk_json_count(&value);
    }
    record->headers = esk_arena_alloc_array(reader->arena, most, sizeof(*record->headers));
    enum esk_err err = ESK_OK;
    each = esk_json_each(&headers);
    while (err == ESK_OK && esk_json_next_field(&each, &name, &value)) {
        if (value.type != ESK_JSON_ARRAY) {
            err = add_header(reader, name, value, record);
            continue;
        }
        struct esk_json_iterator elements = esk_json_each(&value);
        for (size_t left = esk_json_count(&value);
             left && err == ESK_OK && esk_json_next_element(&elements, &value); left--) {
            err = add_header(reader, name, value, record);
        }
    }
    return err;
}

/* Reads everything but the key and the value. */
static enum esk_err read_metadata_and_headers(const struct reader *reader,
                                              const struct fields *fields,
                                              struct esk_tool_record *record) {
    struct esk_error *error = reader->error;
    enum esk_err err = read_number(fields, FIELD_partition, &record->partition, error);
    err = err ? err : read_number(fields, FIELD_offset, &record->offset, error);
    err = err ? err : read_number(fields, FIELD_timestamp_ms, &record->timestamp_ms, error);
    if (err != ESK_OK || !has(fields, FIELD_headers)) {
        return err;
    }
    const struct esk_json_value headers = fields->values[FIELD_headers];
    return headers.type == ESK_JSON_ARRAY ? read_header_list(reader, headers, record)
                                          : read_headers(reader, headers, record);
}

static enum esk_err read_key(struct reader *reader, const struct fields *fields,
                             struct esk_slice *key) {
    const struct esk_json_value *encoding = value_or_null(fields, FIELD_key_encoding);
    const struct esk_json_value *text = value_or_null(fields, FIELD_key);
    for (enum esk_key_format format = ESK_KEY_INT32;
         encoding->type == ESK_JSON_STRING && format <= ESK_KEY_HEX; format++) {
        if (!is_word(encoding, esk_key_format_name(format))) {
            continue;
        }
        if (text->type != ESK_JSON_STRING ||
            !esk_key_format_parse(format, text->string, reader->arena, key)) {
            return esk_fail(reader->error, ESK_ERR_INVALID, "key must be a string in the format %s",
                            esk_key_format_name(format));
        }
        return ESK_OK;
    }
    enum esk_err err = read_encoding(fields, FIELD_key_encoding, reader);
    return err ? err : read_bytes(reader, "key", *text, key);
}

/* rpk leaves out a null value. */
static bool is_from_rpk(const struct fields *fields) {
    return has(fields, FIELD_topic) && has(fields, FIELD_offset) && has(fields, FIELD_timestamp);
}

static enum esk_err read_record(const struct fields *fields, struct reader reader,
                                struct esk_tool_record *record) {
    *record = ESK_TOOL_RECORD_EMPTY;
    enum esk_err err = read_encoding(fields, FIELD_encoding, &reader);
    struct reader values = reader, keys = reader, headers = reader;
    err = err ? err : read_encoding(fields, FIELD_value_encoding, &values);
    err = err ? err : read_encoding(fields, FIELD_headers_encoding, &headers);
    if (err) {
        return err;
    }
    if (fields->has_headers_error) {
        return esk_fail(reader.error, ESK_ERR_INVALID,
                        "the record was printed without its headers (see its headers_error); "
                        "remove that field to send it without them");
    }
    const enum field value = has(fields, FIELD_value) ? FIELD_value : FIELD_payload;
    if (!has(fields, value) && !is_from_rpk(fields)) {
        return esk_fail(reader.error, ESK_ERR_INVALID, "a record must be an object with a value");
    }
    const struct esk_json_value *mark = value_or_null(fields, FIELD_keep_empty);
    record->keeps_empty = mark->type == ESK_JSON_BOOL && mark->boolean;
    err = read_bytes(&values, "value", *value_or_null(fields, value), &record->value);
    err = err ? err : read_key(&keys, fields, &record->key);
    return err ? err : read_metadata_and_headers(&headers, fields, record);
}

enum esk_err esk_tool_record_read(const struct esk_json_value *object, bool is_base64,
                                  struct esk_arena *arena, struct esk_tool_record *record,
                                  struct esk_error *error) {
    struct fields fields;
    collect(object, &fields);
    return read_record(&fields, (struct reader){is_base64, arena, error}, record);
}

/* --- The input of esk produce --records --- */

bool esk_tool_record_has_field(struct esk_slice name) {
    return field_of(name) != FIELD_COUNT;
}

bool esk_tool_record_is_dumped(const struct esk_json_value *object) {
    struct fields fields;
    collect(object, &fields);
    return has(&fields, FIELD_partition) && has(&fields, FIELD_offset) &&
           (is_from_rpk(&fields) || has(&fields, FIELD_payload) ||
            (has(&fields, FIELD_timestamp_ms) && has(&fields, FIELD_value)));
}

static enum esk_err refuse_field(struct esk_slice name, struct esk_error *error) {
    const char *nearest = nullptr;
    unsigned best = ESK_EDIT_DISTANCE_MAX + 2;
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        unsigned distance = esk_edit_distance(name, field_names[i]);
        if (distance < best) {
            best = distance;
            nearest = field_names[i];
        }
    }
    return esk_fail(error, ESK_ERR_INVALID, "the unknown field %.*s would be lost; %s%s",
                    (int)(name.size < 100 ? name.size : 100), (const char *)name.data,
                    nearest ? "remove it, or rename it to " : "remove it", nearest ? nearest : "");
}

static enum esk_err check_fields(const struct fields *fields, struct esk_error *error) {
    if (fields->unknown.data != nullptr) {
        return refuse_field(fields->unknown, error);
    }
    if (has(fields, FIELD_value) && has(fields, FIELD_payload)) {
        return esk_fail(error, ESK_ERR_INVALID, "it has both value and payload; remove one");
    }
    if (has(fields, FIELD_timestamp_ms) + has(fields, FIELD_timestamp) + has(fields, FIELD_ts) >
        1) {
        return esk_fail(error, ESK_ERR_INVALID, "it has several timestamps; keep timestamp_ms");
    }
    return ESK_OK;
}

static enum esk_err read_options(const struct fields *fields, struct esk_tool_record *record,
                                 struct esk_error *error) {
    const struct esk_json_value *key = value_or_null(fields, FIELD_idempotency_key);
    if (key->type == ESK_JSON_STRING && key->string.size > 0 &&
        key->string.size <= ESK_IDEMPOTENCY_KEY_BYTES_MAX) {
        record->idempotency_key = key->string;
    } else if (key->type != ESK_JSON_NULL) {
        return esk_fail(error, ESK_ERR_INVALID, "idempotency_key must be a string of 1 to %d bytes",
                        ESK_IDEMPOTENCY_KEY_BYTES_MAX);
    }
    enum esk_err err = read_number(fields, FIELD_delay_ms, &record->delay_ms, error);
    err = err ? err : read_number(fields, FIELD_deliver_at_ms, &record->deliver_at_ms, error);
    if (err == ESK_OK && (record->delay_ms < 0 || record->deliver_at_ms < 0)) {
        return esk_fail(error, ESK_ERR_INVALID, "delay_ms and deliver_at_ms must not be negative");
    }
    return err;
}

enum esk_err esk_tool_record_read_input(const struct esk_json_value *object,
                                        struct esk_arena *arena, struct esk_tool_record *record,
                                        struct esk_error *error) {
    struct fields fields;
    collect(object, &fields);
    enum esk_err err = read_record(&fields, (struct reader){false, arena, error}, record);
    err = err ? err : check_fields(&fields, error);
    err = err ? err : read_options(&fields, record, error);
    if (err != ESK_OK) {
        return err;
    }
    const enum field time = has(&fields, FIELD_ts) ? FIELD_ts : FIELD_timestamp;
    const bool is_from_kcat = has(&fields, FIELD_payload) && has(&fields, FIELD_offset);
    if (is_from_kcat || is_from_rpk(&fields)) {
        record->keeps_empty = record->key.data && record->value.data && record->value.size == 0;
        return read_number(&fields, time, &record->timestamp_ms, error);
    }
    /* In any other line, the unit is unknown. */
    return value_or_null(&fields, time)->type == ESK_JSON_NULL
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "the field %s would be lost; give milliseconds as timestamp_ms",
                          field_names[time]);
}

/* --- Decoded records --- */

/* Decoded JSON is copied from the response, so that its numbers keep every digit. */
static struct esk_slice decoded_part(const struct esk_json_value *object, struct esk_slice source,
                                     const struct fields *fields, enum field part,
                                     enum field encoding) {
    if (has(fields, part) && is_word(value_or_null(fields, encoding), "schema")) {
        return esk_json_source_field(source, object, field_names[part]);
    }
    const struct esk_json_value *value = value_or_null(fields, part);
    return value->type == ESK_JSON_STRING ? value->string : esk_slice(nullptr, 0);
}

enum esk_err esk_tool_record_read_decoded(const struct esk_json_value *object,
                                          struct esk_slice source, struct esk_arena *arena,
                                          struct esk_tool_record *record, struct esk_error *error) {
    const struct reader reader = {false, arena, error};
    struct fields fields;
    collect(object, &fields);
    *record = ESK_TOOL_RECORD_EMPTY;
    record->key = decoded_part(object, source, &fields, FIELD_key, FIELD_key_encoding);
    record->value = decoded_part(object, source, &fields, FIELD_value, FIELD_value_encoding);
    record->source = source;
    return read_metadata_and_headers(&reader, &fields, record);
}

size_t esk_tool_record_size(const struct esk_tool_record *record) {
    size_t size = record->key.size + record->value.size;
    for (size_t i = 0; i < record->header_count; i++) {
        size += record->headers[i].name.size + record->headers[i].value.size;
    }
    return size;
}

bool esk_tool_record_is_text(const struct esk_tool_record *record) {
    bool is_text = esk_utf8_valid(record->key) && esk_utf8_valid(record->value);
    for (size_t i = 0; is_text && i < record->header_count; i++) {
        is_text = esk_utf8_valid(record->headers[i].value);
    }
    return is_text;
}

/* --- Writing a record as JSON --- */

static void write_bytes(struct esk_json_writer *writer, bool is_base64, struct esk_slice bytes) {
    if (is_base64) {
        esk_json_write_base64(writer, bytes);
    } else {
        esk_json_write_string(writer, bytes);
    }
}

/* Writes the headers as an object. A repeated name gets an array of values. */
static void write_headers(const struct esk_tool_record *record, bool is_base64,
                          struct esk_json_writer *writer) {
    bool is_repeat = false;
    esk_json_write_key(writer, "headers");
    esk_json_open_object(writer);
    for (size_t i = 0; i < record->header_count; i++) {
        const struct esk_record_header *header = &record->headers[i];
        bool repeats =
            i + 1 < record->header_count && esk_slice_equal(header->name, header[1].name);
        if (!is_repeat) {
            esk_json_write_key_bytes(writer, header->name);
        }
        if (repeats && !is_repeat) {
            esk_json_open_array(writer);
        }
        write_bytes(writer, is_base64, header->value);
        if (is_repeat && !repeats) {
            esk_json_close_array(writer);
        }
        is_repeat = repeats;
    }
    esk_json_close_object(writer);
}

void esk_tool_record_write(const struct esk_tool_record *record, bool is_base64,
                           struct esk_json_writer *writer) {
    if (record->key.data && record->key_format != ESK_KEY_TEXT) {
        struct esk_buffer text = {0};
        esk_key_format_append(record->key_format, record->key, &text);
        esk_buffer_u8(&text, '\0');
        esk_json_add_text(writer, "key", (const char *)text.data);
        esk_json_add_text(writer, "key_encoding", esk_key_format_name(record->key_format));
        esk_buffer_fini(&text);
    } else if (record->key.data) {
        esk_json_write_key(writer, "key");
        write_bytes(writer, is_base64, record->key);
    }
    esk_json_write_key(writer, "value");
    write_bytes(writer, is_base64, record->value);
    if (record->keeps_empty) {
        esk_json_write_key(writer, "keep_empty");
        esk_json_write_bool(writer, true);
    }
    if (record->header_count) {
        write_headers(record, is_base64, writer);
    }
}

void esk_tool_record_write_json(const struct esk_tool_record *record,
                                struct esk_json_writer *writer) {
    if (record->key.data) {
        esk_json_add_string(writer, "key", record->key);
    }
    esk_json_write_key(writer, "value");
    esk_json_write_raw(writer, record->value);
    if (record->header_count) {
        write_headers(record, false, writer);
    }
}

void esk_tool_record_line(const struct esk_tool_record *record, bool is_base64,
                          struct esk_buffer *out) {
    struct esk_json_writer writer = esk_json_writer(out);
    esk_json_open_object(&writer);
    esk_json_add_int64(&writer, "partition", record->partition);
    esk_json_add_int64(&writer, "offset", record->offset);
    esk_json_add_int64(&writer, "timestamp_ms", record->timestamp_ms);
    if (!record->key.data) {
        esk_json_write_key(&writer, "key");
        esk_json_write_null(&writer);
    }
    esk_tool_record_write(record, is_base64, &writer);
    if (is_base64) {
        esk_json_add_text(&writer, "encoding", "base64");
    }
    esk_json_close_object(&writer);
    esk_buffer_u8(out, '\n');
}
