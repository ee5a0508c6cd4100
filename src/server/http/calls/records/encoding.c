/* SPDX-License-Identifier: Apache-2.0 */
/* Replaces the JSON texts in a produce's records with their encoded forms. All records are encoded
 * before the produce starts, so a record that does not fit leaves nothing written. */
#include "server/http/calls/records/encoding_private.h"

#include "model/limits.h"
#include "wire/json/source.h"
#include "wire/json/validate.h"

#include <inttypes.h>
#include <stdcountof.h>

static const char *const id_names[] = {"schema_id", "key_schema_id"};
static const char *const message_names[] = {"schema_message", "key_schema_message"};

static enum esk_err read_unions(const struct esk_json_value *body, enum esk_schema_unions *unions,
                                struct esk_error *error) {
    static const char *const names[] = {
        [ESK_UNIONS_PLAIN] = "plain", [ESK_UNIONS_NAMED] = "named", [ESK_UNIONS_STRICT] = "strict"};
    struct esk_json_value value;
    if (!esk_json_find(body, "unions", &value) || value.type == ESK_JSON_NULL) {
        return ESK_OK;
    }
    for (unsigned i = 0; value.type == ESK_JSON_STRING && i < countof(names); i++) {
        if (esk_slice_equal(value.string, esk_slice_text(names[i]))) {
            *unions = (enum esk_schema_unions)i;
            return ESK_OK;
        }
    }
    return esk_fail(error, ESK_ERR_INVALID, "unions must be plain, named or strict");
}

/* Reads one of the forms up to `last`, if the body has the member. */
static enum esk_err read_form(const struct esk_json_value *body, const char *name,
                              enum eski_part_form last, enum eski_part_form *form,
                              struct esk_error *error) {
    static const char *const names[] = {"utf8", "base64", "schema", "schema_text", "auto"};
    struct esk_json_value value;
    if (!esk_json_find(body, name, &value) || value.type == ESK_JSON_NULL) {
        return ESK_OK;
    }
    for (*form = 0; value.type == ESK_JSON_STRING && *form <= last; (*form)++) {
        if (esk_slice_equal(value.string, esk_slice_text(names[*form]))) {
            return ESK_OK;
        }
    }
    return esk_fail(error, ESK_ERR_INVALID, "%s must be %s%sutf8 or base64", name,
                    last == ESKI_PART_AUTO ? "auto, " : "",
                    last > ESKI_PART_BASE64 ? "schema, schema_text, " : "");
}

static enum eski_part_form form_of(const struct eski_schema_encoding *encoding, bool is_key) {
    return is_key ? encoding->forms.key : encoding->forms.value;
}

/* The next two functions are about the record that is being encoded. */
static bool is_plain(const struct eski_schema_encoding *encoding, bool is_key) {
    return encoding->consumed != nullptr &&
           encoding->consumed[encoding->encoded_count][is_key].is_plain;
}

static struct esk_slice message_of(const struct eski_schema_encoding *encoding, bool is_key) {
    return encoding->consumed != nullptr && encoding->messages[is_key].data == nullptr
               ? encoding->consumed[encoding->encoded_count][is_key].message
               : encoding->messages[is_key];
}

enum esk_err eski_schema_encoding_read(struct esk_request *request,
                                       const struct esk_json_value *body,
                                       struct eski_schema_encoding *encoding,
                                       struct esk_error *error) {
    enum esk_err err = read_unions(body, &encoding->unions, error);
    struct eski_part_forms *forms = &encoding->forms;
    *forms = (struct eski_part_forms){ESKI_PART_JSON, ESKI_PART_JSON, ESKI_PART_UTF8};
    err = err ? err : read_form(body, "key_encoding", ESKI_PART_AUTO, &forms->key, error);
    err = err ? err : read_form(body, "value_encoding", ESKI_PART_JSON_TEXT, &forms->value, error);
    err = err ? err : read_form(body, "headers_encoding", ESKI_PART_BASE64, &forms->headers, error);
    encoding->is_pending = true;
    for (size_t i = 0; err == ESK_OK && i < 2; i++) {
        struct esk_json_value value;
        int64_t id = 0;
        if (esk_json_find(body, id_names[i], &value) && value.type != ESK_JSON_NULL) {
            err = esk_body_integer(id_names[i], &value, 1, INT32_MAX, &id, error);
        }
        encoding->ids[i] = (uint32_t)id;
        if (err == ESK_OK && esk_json_find(body, message_names[i], &value) &&
            value.type != ESK_JSON_NULL) {
            err = esk_body_text(message_names[i], &value, &encoding->messages[i], error);
            err = err ? err : esk_request_keep(request, &encoding->messages[i], error);
        }
    }
    return err;
}

/* Without a schema for keys, a key is a JSON string that is stored as its text. */
static enum esk_err append_text_key(struct esk_json_document *document, struct esk_slice json,
                                    struct esk_buffer *out, struct esk_error *error) {
    struct esk_json_value value;
    memset(esk_buffer_grow(out, json.size + ESK_JSON_PADDING), 0, json.size + ESK_JSON_PADDING);
    memcpy(out->data, json.data, json.size);
    if (esk_json_document_parse(document, esk_slice(out->data, json.size), &value, nullptr) ||
        value.type != ESK_JSON_STRING) {
        return esk_fail(error, ESK_ERR_SCHEMA_VIOLATION,
                        "must be a string or null, because the topic has no schema for keys");
    }
    esk_buffer_append(out, value.string.data, value.string.size);
    return ESK_OK;
}

/* A null that was decoded from a record must not delete that record's key. */
static enum esk_err check_tombstone(struct eski_schema_encoding *encoding,
                                    struct esk_buffer *scratch, struct esk_error *error) {
    if (encoding->unions == ESK_UNIONS_STRICT &&
        esk_schema_set_encode(&encoding->schemas, false, encoding->ids[0], esk_slice_text("null"),
                              encoding->messages[0], scratch, nullptr) == ESK_OK) {
        return esk_fail(error, ESK_ERR_SCHEMA_VIOLATION,
                        "null may be a tombstone or a value of schema %" PRIu32
                        "; set unions to plain for a tombstone",
                        encoding->ids[0]);
    }
    return ESK_OK;
}

/* Returns whether a key was refused only because it fits several branches of a union. */
static bool is_ambiguous_key(struct eski_schema_encoding *encoding, struct esk_slice json,
                             struct esk_buffer *scratch) {
    if (encoding->unions != ESK_UNIONS_STRICT || json.size == 0) {
        return false;
    }
    encoding->schemas.workspace.unions = ESK_UNIONS_PLAIN;
    enum esk_err err = esk_schema_set_encode(&encoding->schemas, true, encoding->ids[true], json,
                                             encoding->messages[true], scratch, nullptr);
    encoding->schemas.workspace.unions = ESK_UNIONS_STRICT;
    return err == ESK_OK;
}

/* Encodes a part that the request gave as a string. */
static enum esk_err append_from_text(struct eski_schema_encoding *encoding, bool is_key,
                                     struct esk_slice text, struct esk_buffer *out,
                                     struct esk_error *error) {
    struct esk_schema_set *schemas = &encoding->schemas;
    const uint32_t id = encoding->ids[is_key];
    const struct esk_slice message = encoding->messages[is_key];
    struct esk_buffer json = {0};
    struct esk_json_fault fault;
    enum esk_err err;
    if (esk_json_validate(text, &fault)) {
        size_t mark = esk_text_bom_size(text);
        json.size = esk_json_source_compact(esk_slice(text.data + mark, text.size - mark),
                                            esk_buffer_grow(&json, text.size));
        err = esk_schema_set_encode(schemas, is_key, id, esk_buffer_slice(&json), message, out,
                                    error);
    } else {
        err = esk_fail(error, ESK_ERR_SCHEMA_VIOLATION, "invalid JSON at byte %zu: %s",
                       fault.position, fault.reason);
    }
    if (err && form_of(encoding, is_key) == ESKI_PART_AUTO &&
        !is_ambiguous_key(encoding, esk_buffer_slice(&json), out)) {
        /* If both attempts fail, the reason is that of the form which the text looks like. */
        bool looks_like_json = json.size > 0 || (text.size > 0 && text.data[0] == '{');
        struct esk_json_writer writer = esk_json_writer(&json);
        json.size = 0;
        esk_json_write_string(&writer, text);
        err = esk_schema_set_encode(schemas, is_key, id, esk_buffer_slice(&json), message, out,
                                    looks_like_json ? nullptr : error);
    }
    esk_buffer_fini(&json);
    return err;
}

static enum esk_err encode_part(struct eski_schema_encoding *encoding,
                                struct esk_json_document *document, bool is_key,
                                struct esk_slice *part, struct esk_buffer *scratch) {
    struct esk_request *request = encoding->request;
    struct esk_error *error = &encoding->produce->error;
    if (is_plain(encoding, is_key)) {
        return ESK_OK;
    }
    bool is_json = form_of(encoding, is_key) == ESKI_PART_JSON;
    if (form_of(encoding, is_key) == ESKI_PART_AUTO && encoding->ids[is_key] != 0 &&
        part->size == 0) {
        part->data =
            nullptr; /* esk prints a missing key like this, and an empty string in quotes. */
    }
    if (!is_json && (part->data == nullptr || encoding->ids[is_key] == 0)) {
        return ESK_OK;
    }
    scratch->size = 0;
    if (part->data == nullptr) {
        return is_key ? ESK_OK : check_tombstone(encoding, scratch, error);
    }
    enum esk_err err =
        !is_json ? append_from_text(encoding, is_key, *part, scratch, error)
        : encoding->ids[is_key] == 0
            ? append_text_key(document, *part, scratch, error)
            : esk_schema_set_encode(&encoding->schemas, is_key, encoding->ids[is_key], *part,
                                    message_of(encoding, is_key), scratch, error);
    if (err) {
        return err;
    }
    /* A JSON value is a copy in the request's arena, and is usually larger than its encoded form.
     */
    uint8_t *bytes = (uint8_t *)(uintptr_t)part->data;
    if (scratch->size > part->size || !is_json) {
        bool is_allowed = request->arena.bytes < ESK_INFLATED_BYTES_MAX + request->content_length &&
                          esk_request_try_charge(request, scratch->size);
        bytes =
            is_allowed ? esk_arena_alloc_uninitialized(&request->arena, scratch->size) : nullptr;
    }
    if (bytes == nullptr) {
        return esk_request_out_of_memory(error);
    }
    *part = esk_slice(memcpy(bytes, scratch->data, scratch->size), scratch->size);
    return ESK_OK;
}

/* A header that was copied from another record would override the schema id of an encoded part. */
static void drop_schema_headers(struct esk_produce_record *record, const uint32_t ids[2]) {
    struct esk_produce_header *headers = (struct esk_produce_header *)(uintptr_t)record->headers;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < record->header_count; i++) {
        if (!(ids[false] != 0 && esk_schema_is_header(headers[i].name, false)) &&
            !(ids[true] != 0 && esk_schema_is_header(headers[i].name, true))) {
            headers[kept++] = headers[i];
        }
    }
    record->header_count = kept;
}

/* Encodes records for one turn on a helper thread. */
static void encode_records(struct esk_schema_set *schemas) {
    struct eski_schema_encoding *encoding =
        ESK_CONTAINER(schemas, struct eski_schema_encoding, schemas);
    struct esk_produce *produce = encoding->produce;
    struct esk_json_document *document = esk_json_document_create();
    struct esk_buffer scratch = {0};
    while (encoding->err == ESK_OK && encoding->encoded_count < produce->record_count &&
           schemas->workspace.steps < ESK_SCHEMA_TURN_STEPS) {
        const uint32_t i = encoding->encoded_count;
        struct esk_produce_record *record = &produce->records[i];
        drop_schema_headers(record,
                            (uint32_t[]){is_plain(encoding, false) ? 0 : encoding->ids[false],
                                         is_plain(encoding, true) ? 0 : encoding->ids[true]});
        enum esk_err key_err = encode_part(encoding, document, true, &record->key, &scratch);
        encoding->err =
            key_err ? key_err : encode_part(encoding, document, false, &record->value, &scratch);
        if (encoding->err == ESK_ERR_SCHEMA_VIOLATION) {
            esk_wrap(&produce->error, "records[%" PRIu32 "].%s", i, key_err ? "key" : "value");
        }
        encoding->encoded_count++;
    }
    esk_buffer_fini(&scratch);
    esk_json_document_destroy(document);
    esk_schema_workspace_fini(&schemas->workspace);
}

static void on_encoded(struct esk_schema_set *schemas) {
    struct eski_schema_encoding *encoding =
        ESK_CONTAINER(schemas, struct eski_schema_encoding, schemas);
    if (encoding->err == ESK_OK && encoding->encoded_count < encoding->produce->record_count) {
        if (!esk_connection_is_abandoned(encoding->request->connection)) {
            esk_schema_set_run(schemas, encode_records, on_encoded);
            return;
        }
        encoding->err = esk_fail(&encoding->produce->error, ESK_ERR_UNAVAILABLE,
                                 "the connection ended during encoding: nothing was written");
    }
    esk_schema_set_clear(schemas);
    if (esk_caller_is_revoked(&encoding->request->caller)) {
        encoding->err =
            esk_caller_ended_error(&encoding->request->caller, &encoding->produce->error);
    }
    if (encoding->err) {
        esk_respond_error(encoding->request, encoding->err, &encoding->produce->error);
    } else {
        encoding->resume(encoding->request);
    }
}

static bool has_only_plain_values(const struct eski_schema_encoding *encoding) {
    bool is_so = encoding->consumed != nullptr;
    for (uint32_t i = 0; is_so && i < encoding->produce->record_count; i++) {
        is_so = encoding->consumed[i][false].is_plain;
    }
    return is_so;
}

static enum esk_err choose_schemas(struct eski_schema_encoding *encoding, struct esk_error *error) {
    struct esk_schema_set *schemas = &encoding->schemas;
    for (size_t is_key = 0; is_key < 2; is_key++) {
        uint32_t *id = &encoding->ids[is_key];
        if (form_of(encoding, is_key) < ESKI_PART_JSON) {
            *id = 0;
            continue;
        }
        if (*id == 0) {
            *id = esk_schema_set_add_newest(schemas, is_key);
        } else if (!esk_schema_set_add(schemas, is_key, *id)) {
            return esk_fail(error, ESK_ERR_SCHEMA_VIOLATION, "%s: unknown schema id %" PRIu32,
                            id_names[is_key], *id);
        }
        if (*id == 0 && (is_key ? encoding->forms.key == ESKI_PART_JSON_TEXT
                                : !has_only_plain_values(encoding))) {
            return esk_fail(error, ESK_ERR_SCHEMA_VIOLATION,
                            "the subject '%.*s-%s' has no schema; register one, or give %s",
                            (int)schemas->topic.size, (const char *)schemas->topic.data,
                            is_key ? "key" : "value", id_names[is_key]);
        }
    }
    return ESK_OK;
}

void eski_schema_encoding_run(struct esk_request *request, struct eski_schema_encoding *encoding,
                              struct esk_produce *produce,
                              void (*resume)(struct esk_request *request)) {
    struct esk_topic_view topic;
    if (!eski_topic_find_or_refuse(request, produce->topic, &topic)) {
        return;
    }
    encoding->is_pending = false;
    encoding->request = request;
    encoding->produce = produce;
    encoding->resume = resume;
    encoding->schemas = (struct esk_schema_set){.shard = request->broker,
                                                .caller = &request->caller,
                                                .topic = produce->topic,
                                                .workspace.unions = encoding->unions};
    enum esk_err err = choose_schemas(encoding, &produce->error);
    if (err) {
        esk_schema_set_clear(&encoding->schemas);
        esk_respond_error(request, err, &produce->error);
        return;
    }
    esk_schema_set_run(&encoding->schemas, encode_records, on_encoded);
}
