/* SPDX-License-Identifier: Apache-2.0 */
/* The produce and append routes: parse the body into records, and encode the results. Strings are
 * copied once from the shard's parser into the request's arena, and from there into the batch.
 *
 * The callbacks stand for this sequential code:
 *
 *   read the records from the body                        // eski_produce_read, eski_append_read
 *   with a schema: await the records' encoding            // eski_produce_run
 *   await the commits of the partitions' batches          // eski_produce_run, on_produced
 *   send the offsets in pieces                            // fill_results
 */
#include "broker/metadata/split_keys.h"
#include "server/http/calls/calls_private.h"

#include "server/http/calls/records/encoding_private.h"
#include "server/http/calls/records/record_options_private.h"
#include "wire/json/base64.h"
#include "wire/json/source.h"

#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>

struct produce_call {
    struct esk_request *request;
    struct esk_produce produce;
    struct eski_schema_encoding encoding;
};

/* The parsing context, including the current record's index for error messages. */
struct location {
    struct esk_request *request;
    struct eski_part_forms forms;
    struct eski_part_forms record_forms; /* Those of the current record, which may name its own. */
    bool is_schema;                      /* Keys and values are encoded with schemas later. */
    const struct esk_json_value *body;
    /* The source text is split into records only as far as JSON values need it. */
    struct esk_slice source, later_sources;
    uint32_t source_count;
    uint32_t record;
    struct eski_record_options options;
    struct esk_error *error;
};

static enum esk_err refuse_field(const struct location *location, const char *field,
                                 const char *must, enum esk_json_type type) {
    return esk_fail(location->error, ESK_ERR_INVALID, "records[%" PRIu32 "]%s must be %s, not %s",
                    location->record, field, must, esk_json_type_name(type));
}

/* Stores a string, decoded if the encoding is base64, in memory that lives as long as the
 * request. */
static enum esk_err read_bytes(const struct location *location, const char *field,
                               enum eski_part_form form, struct esk_slice text,
                               struct esk_slice *bytes) {
    if (form != ESKI_PART_BASE64) {
        *bytes = text;
        return esk_request_keep(location->request, bytes, location->error);
    }
    uint8_t *decoded =
        esk_arena_alloc_uninitialized(&location->request->arena, esk_base64_decoded_max(text.size));
    if (!decoded) {
        return esk_request_out_of_memory(location->error);
    }
    size_t size;
    if (!esk_base64_decode(text, decoded, &size)) {
        return esk_fail(location->error, ESK_ERR_INVALID, "records[%" PRIu32 "]%s is not base64",
                        location->record, field);
    }
    *bytes = esk_slice(decoded, size);
    return ESK_OK;
}

static enum esk_err read_nullable(const struct location *location, const char *field,
                                  enum eski_part_form form, const struct esk_json_value *value,
                                  struct esk_slice *bytes) {
    if (value->type == ESK_JSON_NULL) {
        *bytes = esk_slice(nullptr, 0);
        return ESK_OK;
    }
    if (value->type != ESK_JSON_STRING && form != ESKI_PART_JSON_TEXT &&
        strcmp(field, ".value") == 0) {
        return esk_fail(location->error, ESK_ERR_INVALID,
                        "records[%" PRIu32 "].value must be a string or null, not %s; to store "
                        "values as JSON, add \"encoding\":\"json\" to the request",
                        location->record, esk_json_type_name(value->type));
    }
    if (value->type != ESK_JSON_STRING) {
        return refuse_field(location, field, "a string or null", value->type);
    }
    return read_bytes(location, field, form, value->string, bytes);
}

/* --- Parsing a record's headers --- */

/* Returns the number of headers in the object. An array value counts once for each element. */
static size_t count_headers(const struct esk_json_value *object) {
    size_t count = 0;
    struct esk_json_iterator iterator = esk_json_each(object);
    struct esk_slice name;
    struct esk_json_value value;
    while (esk_json_next_field(&iterator, &name, &value)) {
        struct esk_json_iterator elements = esk_json_each(&value);
        struct esk_json_value element;
        if (value.type != ESK_JSON_ARRAY) {
            count++;
            continue;
        }
        while (esk_json_next_element(&elements, &element)) {
            count++;
        }
    }
    return count;
}

static enum esk_err add_header(const struct location *location, struct esk_produce_record *record,
                               struct esk_slice name, const struct esk_json_value *value) {
    struct esk_produce_header *headers = (struct esk_produce_header *)(uintptr_t)record->headers;
    struct esk_produce_header *header = &headers[record->header_count++];
    header->name = name;
    if (value->type != ESK_JSON_NULL && value->type != ESK_JSON_STRING) {
        return refuse_field(location, ".headers: each", "a string, null or an array of these",
                            value->type);
    }
    return read_nullable(location, ".headers", location->record_forms.headers, value,
                         &header->value);
}

static enum esk_err reserve_headers(const struct location *location, size_t count,
                                    struct esk_produce_record *record) {
    if (!esk_request_try_charge(location->request, count * sizeof *record->headers)) {
        return esk_request_out_of_memory(location->error);
    }
    record->headers =
        esk_arena_alloc_array(&location->request->arena, count, sizeof *record->headers);
    return record->headers ? ESK_OK : esk_request_out_of_memory(location->error);
}

static enum esk_err add_headers(const struct location *location,
                                const struct esk_json_value *object,
                                struct esk_produce_record *record) {
    struct esk_json_iterator iterator = esk_json_each(object);
    struct esk_slice name;
    struct esk_json_value value;
    while (esk_json_next_field(&iterator, &name, &value)) {
        enum esk_err err = esk_request_keep(location->request, &name, location->error);
        if (err == ESK_OK && value.type != ESK_JSON_ARRAY) {
            err = add_header(location, record, name, &value);
        }
        struct esk_json_iterator elements = esk_json_each(&value);
        struct esk_json_value element;
        while (err == ESK_OK && value.type == ESK_JSON_ARRAY &&
               esk_json_next_element(&elements, &element)) {
            err = add_header(location, record, name, &element);
        }
        if (err) {
            return err;
        }
    }
    return ESK_OK;
}

static enum esk_err read_headers(const struct location *location,
                                 const struct esk_json_value *object,
                                 struct esk_produce_record *record) {
    if (object->type != ESK_JSON_OBJECT) {
        return refuse_field(location, ".headers", "an object", object->type);
    }
    enum esk_err err = reserve_headers(location, count_headers(object), record);
    return err ? err : add_headers(location, object, record);
}

static enum esk_err read_header_list(const struct location *location,
                                     const struct esk_json_value *list,
                                     struct esk_produce_record *record) {
    if (record->headers != nullptr) {
        return esk_fail(location->error, ESK_ERR_INVALID,
                        "records[%" PRIu32 "] has both headers and header_list; give only one",
                        location->record);
    }
    if (list->type != ESK_JSON_ARRAY) {
        return refuse_field(location, ".header_list", "an array", list->type);
    }
    size_t count = 0;
    struct esk_json_value object;
    for (struct esk_json_iterator each = esk_json_each(list);
         esk_json_next_element(&each, &object);) {
        if (object.type != ESK_JSON_OBJECT) {
            return refuse_field(location, ".header_list: each", "an object", object.type);
        }
        count += count_headers(&object);
    }
    enum esk_err err = reserve_headers(location, count, record);
    for (struct esk_json_iterator each = esk_json_each(list);
         err == ESK_OK && esk_json_next_element(&each, &object);) {
        err = add_headers(location, &object, record);
    }
    return err;
}

/* --- Parsing the records --- */

static enum esk_err read_partition(const struct location *location,
                                   const struct esk_json_value *value,
                                   struct esk_produce_record *record) {
    int64_t number;
    if (!esk_json_int64(value, &number) || number < 0 || number > INT32_MAX) {
        return esk_fail(location->error, ESK_ERR_INVALID,
                        "records[%" PRIu32 "].partition must be an integer from 0 to %d",
                        location->record, INT32_MAX);
    }
    record->partition = (int32_t)number;
    return ESK_OK;
}

static enum esk_err read_sequence(const struct location *location,
                                  const struct esk_json_value *value,
                                  struct esk_produce_record *record) {
    if (!esk_json_int64(value, &record->sequence) || record->sequence < 0) {
        return esk_fail(location->error, ESK_ERR_INVALID,
                        "records[%" PRIu32 "].sequence must be an integer from 0 to %" PRId64,
                        location->record, INT64_MAX);
    }
    return ESK_OK;
}

static enum esk_err read_timestamp(const struct location *location,
                                   const struct esk_json_value *value,
                                   struct esk_produce_record *record) {
    if (!esk_json_int64(value, &record->timestamp_ms) || record->timestamp_ms < 0 ||
        record->timestamp_ms > ESK_PRODUCE_TIMESTAMP_MS_MAX) {
        return esk_fail(location->error, ESK_ERR_INVALID,
                        "records[%" PRIu32 "].timestamp_ms must be an integer from 0 to %" PRId64
                        ": milliseconds since 1970",
                        location->record, ESK_PRODUCE_TIMESTAMP_MS_MAX);
    }
    record->has_timestamp = true;
    return ESK_OK;
}

static enum esk_err read_json_value(struct location *location, const struct esk_json_value *object,
                                    const char *field, struct esk_slice *bytes) {
    if (location->source_count == 0) {
        location->later_sources = esk_json_source_open(
            esk_json_source_field(location->request->source, location->body, "records"));
    }
    for (; location->source_count <= location->record; location->source_count++) {
        location->source = esk_json_source_next(&location->later_sources);
    }
    struct esk_slice source = esk_json_source_field(location->source, object, field);
    uint8_t *text = esk_arena_alloc_uninitialized(&location->request->arena, source.size);
    if (!text) {
        return esk_request_out_of_memory(location->error);
    }
    *bytes = esk_slice(text, esk_json_source_compact(source, text));
    return ESK_OK;
}

static bool is_key(struct esk_slice key, const char *name, size_t size) {
    return key.size == size && memcmp(key.data, name, size) == 0;
}
#define IS_KEY(key, literal) is_key((key), (literal), sizeof(literal) - 1)

/* Takes a field that only a consumed record has, or refuses an unknown one. */
static enum esk_err read_consumed_field(struct location *location, struct esk_slice name,
                                        const struct esk_json_value *value) {
    static const char *const known[] = {
        "value",       "key",      "partition",    "headers",
        "header_list", "sequence", "timestamp_ms", ESKI_RECORD_OPTION_NAMES,
        nullptr};
    struct produce_call *call = esk_request_call(location->request, sizeof *call);
    enum esk_err err =
        eski_consumed_field_read(location->request, &call->encoding, location->record, name, value,
                                 &location->record_forms, location->error);
    if (err == ESK_ERR_NOT_FOUND) {
        char where[32];
        (void)snprintf(where, sizeof where, "records[%" PRIu32 "].", location->record);
        return esk_name_refuse("field", where, name, known, location->error);
    }
    return err;
}

/* `field` is ".key" or ".value". */
static enum esk_err read_part(struct location *location, const struct esk_json_value *object,
                              const char *field, enum eski_part_form form,
                              const struct esk_json_value *value, struct esk_slice *bytes) {
    return form == ESKI_PART_JSON && value->type != ESK_JSON_NULL
               ? read_json_value(location, object, field + 1, bytes)
               : read_nullable(location, field, form, value, bytes);
}

static enum esk_err read_record(struct location *location, const struct esk_json_value *object,
                                struct esk_produce_record *record) {
    *record =
        (struct esk_produce_record){.partition = ESK_PARTITION_ANY, .sequence = ESK_SEQUENCE_NONE};
    if (object->type != ESK_JSON_OBJECT) {
        return refuse_field(location, "", "an object", object->type);
    }
    /* The contents are read last, because their encodings may follow them. */
    struct esk_json_value key = {.type = ESK_JSON_NULL}, value = key, headers = key, list = key,
                          field;
    bool has_value = false;
    enum esk_err err = ESK_OK;
    location->record_forms = location->forms;
    struct esk_json_iterator iterator = esk_json_each(object);
    for (struct esk_slice name; err == ESK_OK && esk_json_next_field(&iterator, &name, &field);) {
        if (IS_KEY(name, "value")) {
            has_value = true;
            value = field;
        } else if (field.type == ESK_JSON_NULL) {
            continue;
        } else if (IS_KEY(name, "key")) {
            key = field;
        } else if (IS_KEY(name, "partition")) {
            err = read_partition(location, &field, record);
        } else if (IS_KEY(name, "headers")) {
            headers = field;
        } else if (IS_KEY(name, "header_list")) {
            list = field;
        } else if (IS_KEY(name, "sequence")) {
            err = read_sequence(location, &field, record);
        } else if (IS_KEY(name, "timestamp_ms")) {
            err = read_timestamp(location, &field, record);
        } else if (!eski_record_options_take(&location->options, name, &field)) {
            err = read_consumed_field(location, name, &field);
        }
    }
    if (err == ESK_OK && !has_value) {
        return esk_fail(location->error, ESK_ERR_INVALID, "records[%" PRIu32 "].value is required",
                        location->record);
    }
    const struct eski_part_forms *forms = &location->record_forms;
    err = err ? err : read_part(location, object, ".key", forms->key, &key, &record->key);
    err = err ? err : read_part(location, object, ".value", forms->value, &value, &record->value);
    if (err == ESK_OK && headers.type != ESK_JSON_NULL) {
        err = read_headers(location, &headers, record);
    }
    if (err == ESK_OK && list.type != ESK_JSON_NULL) {
        err = read_header_list(location, &list, record);
    }
    return err || location->options.given == 0
               ? err
               : eski_record_options_apply(&location->options, location->request, location->record,
                                           record, location->error);
}

static enum esk_err read_records(struct location *location, const struct esk_json_value *array) {
    struct produce_call *call = esk_request_call(location->request, sizeof *call);
    struct esk_produce *produce = &call->produce;
    if (array->type != ESK_JSON_ARRAY) {
        return esk_fail(location->error, ESK_ERR_INVALID, "records must be an array, not %s",
                        esk_json_type_name(array->type));
    }
    size_t count = 0;
    struct esk_json_value element;
    struct esk_json_iterator counter = esk_json_each(array);
    while (esk_json_next_element(&counter, &element)) {
        count++;
    }
    if (count > UINT32_MAX ||
        !esk_request_try_charge(location->request, count * sizeof *produce->records)) {
        return esk_request_out_of_memory(location->error);
    }
    produce->records =
        esk_arena_alloc_array(&location->request->arena, count, sizeof *produce->records);
    if (!produce->records) {
        return esk_request_out_of_memory(location->error);
    }
    produce->record_count = location->request->record_count = (uint32_t)count;
    struct esk_json_iterator iterator = esk_json_each(array);
    for (location->record = 0; esk_json_next_element(&iterator, &element); location->record++) {
        enum esk_err err = read_record(location, &element, &produce->records[location->record]);
        if (err) {
            return err;
        }
    }
    return eski_idempotency_header_apply(location->request, produce, location->error);
}

static enum esk_err read_encoding(const struct esk_json_value *value, struct location *location,
                                  struct esk_error *error) {
    struct esk_slice text;
    enum esk_err err = esk_body_text("encoding", value, &text, error);
    if (err) {
        return err;
    }
    enum eski_part_form form = IS_KEY(text, "base64") ? ESKI_PART_BASE64 : ESKI_PART_UTF8;
    location->is_schema = IS_KEY(text, "schema");
    const bool is_json = location->is_schema || IS_KEY(text, "json");
    location->forms = (struct eski_part_forms){form, is_json ? ESKI_PART_JSON : form, form};
    if (form == ESKI_PART_UTF8 && !is_json && !IS_KEY(text, "utf8")) {
        return esk_fail(error, ESK_ERR_INVALID, "encoding must be utf8, base64, json or schema");
    }
    return ESK_OK;
}

static enum esk_err read_producer_id(struct esk_request *request,
                                     const struct esk_json_value *value, struct esk_error *error) {
    struct produce_call *call = esk_request_call(request, sizeof *call);
    struct esk_slice *id = &call->produce.producer_id;
    enum esk_err err = esk_body_text("producer_id", value, id, error);
    return err ? err : esk_request_keep(request, id, error);
}

static enum esk_err refuse_schema_fields(const struct esk_json_value *body,
                                         struct esk_error *error) {
    static const char *const names[] = {
        "schema_id", "key_encoding",  "value_encoding", "headers_encoding",
        "unions",    "key_schema_id", "schema_message", "key_schema_message"};
    struct esk_json_value value;
    /* Most requests have only their records. */
    for (size_t i = 0; i < countof(names) && esk_json_count(body) > 1; i++) {
        if (esk_body_find(body, names[i], &value)) {
            return esk_fail(error, ESK_ERR_INVALID, "%s needs \"encoding\":\"schema\"", names[i]);
        }
    }
    return ESK_OK;
}

static enum esk_err read_query(struct esk_request *request, struct esk_error *error) {
    struct produce_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter import = {.name = "import", .is_flag = true};
    enum esk_err err = esk_query_read(request, &import, 1, error);
    if (!import.is_given) {
        return err;
    }
    call->produce.has_topic_limit = request->caller.admin && import.number != 0;
    return err;
}

/* Reads the fields that both routes have. */
static enum esk_err read_body(struct esk_request *request, const struct esk_json_value *body,
                              struct esk_error *error) {
    struct location location = {.request = request, .body = body, .error = error};
    struct esk_json_value value;
    enum esk_err err = esk_request_topic(request, error);
    err = err ? err : read_query(request, error);
    if (err == ESK_OK && esk_body_find(body, "producer_id", &value)) {
        err = read_producer_id(request, &value, error);
    }
    if (err == ESK_OK && esk_body_find(body, "encoding", &value)) {
        err = read_encoding(&value, &location, error);
    } else if (err == ESK_OK && request->proxy_encoding != nullptr) {
        err = esk_fail(error, ESK_ERR_INVALID,
                       "the Content-Type of a REST Proxy does not choose the encoding; add "
                       "\"encoding\":\"%s\"",
                       request->proxy_encoding);
    }
    if (err == ESK_OK && location.is_schema) {
        struct produce_call *call = esk_request_call(request, sizeof *call);
        err = eski_schema_encoding_read(request, body, &call->encoding, error);
        location.forms = call->encoding.forms;
    } else if (err == ESK_OK) {
        err = refuse_schema_fields(body, error);
    }
    if (err == ESK_OK && !esk_json_find(body, "records", &value)) {
        err = esk_body_missing("records", error);
    }
    if (err != ESK_OK) {
        return err;
    }
    return read_records(&location, &value);
}

enum esk_err eski_produce_read(struct esk_request *request, const struct esk_json_value *body,
                               struct esk_error *error) {
    return read_body(request, body, error);
}

enum esk_err eski_append_read(struct esk_request *request, const struct esk_json_value *body,
                              struct esk_error *error) {
    struct produce_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter partition = {.name = "partition", .high = INT32_MAX};
    struct esk_json_value value;
    int64_t offset = 0;
    enum esk_err err = esk_parameter_read(&partition, request->parameters[1], error);
    err = err ? err : read_body(request, body, error);
    if (err == ESK_OK) {
        err = esk_json_find(body, "expected_offset", &value)
                  ? esk_body_integer("expected_offset", &value, 0, INT64_MAX, &offset, error)
                  : esk_body_missing("expected_offset", error);
    }
    call->produce.condition =
        (struct esk_produce_condition){.is_set = true,
                                       .partition = (uint32_t)partition.number,
                                       .expected_offset = (uint64_t)offset};
    return err;
}

/* --- Running the produce and encoding its results --- */

static bool fill_results(struct esk_request *request, struct esk_buffer *out) {
    struct produce_call *call = esk_request_call(request, sizeof *call);
    const struct esk_produce *produce = &call->produce;
    struct esk_json_writer writer = esk_json_writer(out);
    if (request->position == 0) {
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "results");
        esk_json_open_array(&writer);
    }
    writer.comma = request->position > 0;
    while (request->position < produce->record_count) {
        if (out->size + 128 > ESK_FILL_BYTES) {
            return false;
        }
        const struct esk_produce_record *record = &produce->records[request->position++];
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "partition");
        esk_json_write_uint64(&writer, record->written_partition);
        esk_json_write_key(&writer, "offset");
        esk_json_write_uint64(&writer, record->written_offset);
        if (record->duplicate) {
            esk_json_write_key(&writer, "duplicate");
            esk_json_write_bool(&writer, true);
        }
        esk_json_close_object(&writer);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    return true;
}

static void respond_mismatch(struct esk_request *request, const struct esk_produce *produce) {
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_add_text(&writer, "error", produce->error.text);
    esk_error_write_code(&writer, request, ESK_ERR_OFFSET_MISMATCH);
    esk_request_count_error(request, ESK_ERR_OFFSET_MISMATCH, produce->error.text);
    esk_json_add_uint64(&writer, "end_offset", produce->condition.end_offset);
    esk_json_close_object(&writer);
    esk_respond(request, esk_err_http_status(ESK_ERR_OFFSET_MISMATCH));
}

static void warn_of_split_keys(struct esk_request *request, const struct esk_produce *produce) {
    struct esk_topic_view topic;
    bool has_key = produce->record_count == 0; /* An empty produce asks for the warning. */
    for (size_t i = 0; !has_key && i < produce->record_count; i++) {
        has_key = produce->records[i].key.size > 0;
    }
    if (has_key && esk_broker_topic_find(request->broker, produce->topic, &topic)) {
        esk_request_warn(
            request,
            "keys_split: Kafka clients put this topic's keys into other partitions, so "
            "a key's records lose their order, and a tombstone may miss its key (esk "
            "topic erase finds it). %s",
            esk_split_keys_remedy(topic.config.partitioner));
    }
}

static void on_produced(struct esk_produce *produce, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(produce, struct produce_call, produce)->request;
    if (err == ESK_ERR_OFFSET_MISMATCH) {
        respond_mismatch(request, produce);
        return;
    }
    if (err) {
        request->is_written_in_part = produce->is_written_in_part;
        request->response.retry_after_s = err == ESK_ERR_THROTTLED ? produce->retry_after_s : 0;
        esk_respond_error(request, err, &produce->error);
        return;
    }
    if (produce->splits_keys) {
        warn_of_split_keys(request, produce);
    }
    esk_respond_fill(request, fill_results);
}

static bool is_abandoned(struct esk_produce *produce) {
    return esk_connection_is_abandoned(
        ESK_CONTAINER(produce, struct produce_call, produce)->request->connection);
}

void eski_produce_run(struct esk_request *request) {
    struct produce_call *call = esk_request_call(request, sizeof *call);
    struct esk_produce *produce = &call->produce;
    produce->topic = request->parameters[0];
    produce->owner = request->caller.owner;
    produce->caller = &request->caller;
    struct esk_topic_view view;
    if (produce->record_count == 0 && produce->producer_id.data == nullptr &&
        !produce->condition.is_set &&
        esk_broker_topic_find(request->broker, produce->topic, &view)) {
        if (esk_raft_group_splits_keys(request->broker, view.groups.first)) {
            warn_of_split_keys(request, produce);
        }
        esk_respond_fill(request, fill_results); /* The request has no records to append. */
        return;
    }
    if (call->encoding.is_pending) {
        eski_schema_encoding_run(request, &call->encoding, produce, eski_produce_run);
        return;
    }
    produce->is_unordered = true;
    produce->done = on_produced;
    produce->is_abandoned = is_abandoned;
    produce->is_encoded = call->encoding.request != nullptr;
    esk_broker_produce(request->broker, produce);
}

void eski_append_run(struct esk_request *request) {
    eski_produce_run(request);
}
