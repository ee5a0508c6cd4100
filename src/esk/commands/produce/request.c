/* SPDX-License-Identifier: Apache-2.0 */
/* Records are kept as raw bytes until the body is built, because the encoding depends on all of
 * them. */
#include "esk/commands/produce/request.h"

#include "wire/json/base64.h"
#include "wire/json/members.h"

#include <stdlib.h>

/* If JSON escapes make a body this many bytes larger than its base64 form, base64 is used
 * instead. */
#define ESCAPES_BYTES_MAX (512 * 1024)
#define FIELDS_BYTES 100 /* An upper bound on the JSON overhead per record. */

void esk_produce_request_init(struct esk_produce_request *request, const char *const *headers,
                              uint32_t header_count) {
    *request = (struct esk_produce_request){
        .headers = headers, .header_count = header_count, .is_text = true};
    esk_arena_init(&request->arena, 0);
    esk_buffer_init(&request->body);
}

void esk_produce_request_fini(struct esk_produce_request *request) {
    esk_arena_fini(&request->arena);
    esk_buffer_fini(&request->body);
    free(request->records);
}

void esk_produce_request_clear(struct esk_produce_request *request) {
    esk_arena_reset(&request->arena);
    request->size = request->record_count = 0;
    request->is_text = true;
}

static struct esk_slice keep_bytes(struct esk_produce_request *request, struct esk_slice bytes) {
    return bytes.size ? esk_arena_copy(&request->arena, bytes)
                      : esk_slice(bytes.data ? "" : nullptr, 0);
}

/* Inserts a NAME=VALUE header after the last header with the same name, or else at the end. */
static void insert_header(struct esk_tool_record *record, const char *text) {
    struct esk_slice name = esk_slice(text, strcspn(text, "="));
    struct esk_record_header *headers = record->headers;
    size_t at = record->header_count;
    while (at && !esk_slice_equal(headers[at - 1].name, name)) {
        at--;
    }
    at = at ? at : record->header_count;
    memmove(&headers[at + 1], &headers[at], (record->header_count++ - at) * sizeof(*headers));
    headers[at] = (struct esk_record_header){name, esk_slice_text(text + name.size + 1)};
}

static void keep_headers(struct esk_produce_request *request, struct esk_tool_record *record) {
    const struct esk_record_header *given = record->headers;
    record->headers = esk_arena_alloc_array(
        &request->arena, record->header_count + request->header_count, sizeof(*given));
    for (size_t i = 0; i < record->header_count; i++) {
        record->headers[i].name = keep_bytes(request, given[i].name);
        record->headers[i].value = keep_bytes(request, given[i].value);
    }
    for (uint32_t i = 0; i < request->header_count; i++) {
        insert_header(record, request->headers[i]);
    }
}

void esk_produce_request_add(struct esk_produce_request *request,
                             const struct esk_tool_record *record) {
    if (request->record_count == request->record_capacity) {
        request->record_capacity = request->record_capacity ? request->record_capacity * 2 : 64;
        request->records =
            esk_realloc(request->records, request->record_capacity * sizeof(*request->records));
    }
    struct esk_tool_record copy = *record;
    copy.key = keep_bytes(request, copy.key);
    copy.value = keep_bytes(request, copy.value);
    copy.idempotency_key = keep_bytes(request, copy.idempotency_key);
    if (copy.delay_ms == 0 && copy.deliver_at_ms == 0) {
        copy.delay_ms = request->delay_ms;
        copy.deliver_at_ms = request->deliver_at_ms;
    }
    if (copy.header_count || request->header_count) {
        keep_headers(request, &copy);
    }
    request->records[request->record_count++] = (struct esk_pending_record){.record = copy};
    request->size += esk_tool_record_size(&copy);
    request->is_text = request->is_text && (request->is_verbatim || esk_tool_record_is_text(&copy));
}

static void write_if_given(struct esk_json_writer *writer, const char *name, int64_t number) {
    if (number >= 0) {
        esk_json_write_key(writer, name);
        esk_json_write_int64(writer, number);
    }
}

static void write_text_if_given(struct esk_json_writer *writer, const char *name,
                                const char *text) {
    if (text != nullptr) {
        esk_json_write_key(writer, name);
        esk_json_write_text(writer, text);
    }
}

static void write_options(const struct esk_tool_record *record, struct esk_json_writer *writer) {
    if (record->idempotency_key.size > 0) {
        esk_json_add_string(writer, "idempotency_key", record->idempotency_key);
    }
    write_if_given(writer, "delay_ms", record->delay_ms > 0 ? record->delay_ms : -1);
    write_if_given(writer, "deliver_at_ms", record->deliver_at_ms > 0 ? record->deliver_at_ms : -1);
}

struct esk_slice esk_produce_request_body(struct esk_produce_request *request,
                                          const char *producer_id) {
    request->body.size = 0;
    producer_id = esk_produce_request_has_keys(request) ? "" : producer_id;
    struct esk_json_writer writer = esk_json_writer(&request->body);
    esk_json_open_object(&writer);
    if (request->encodes) {
        esk_json_add_text(&writer, "encoding", "schema");
        write_text_if_given(&writer, "key_encoding", request->has_plain_keys ? "utf8" : "auto");
        write_text_if_given(&writer, "unions", request->unions);
        write_text_if_given(&writer, "schema_message", request->message);
        write_text_if_given(&writer, "key_schema_message", request->key_message);
        write_if_given(&writer, "schema_id",
                       request->schema_id > 0 ? (int64_t)request->schema_id : -1);
        write_if_given(&writer, "key_schema_id",
                       request->key_schema_id > 0 ? (int64_t)request->key_schema_id : -1);
    } else if (!request->is_text) {
        esk_json_add_text(&writer, "encoding", "base64");
    }
    if (*producer_id) {
        esk_json_add_text(&writer, "producer_id", producer_id);
    }
    if (request->is_conditional) {
        esk_json_add_uint64(&writer, "expected_offset", request->expected_offset);
    }
    esk_json_write_key(&writer, "records");
    esk_json_open_array(&writer);
    for (size_t i = 0; i < request->record_count; i++) {
        const struct esk_pending_record *collected = &request->records[i];
        esk_json_open_object(&writer);
        if (request->is_verbatim) {
            esk_json_write_raw(&writer, collected->record.value);
        } else if (request->encodes) {
            esk_tool_record_write_json(&collected->record, &writer);
        } else {
            esk_tool_record_write(&collected->record, !request->is_text, &writer);
        }
        write_if_given(&writer, "partition", collected->record.partition);
        write_if_given(&writer, "timestamp_ms", collected->record.timestamp_ms);
        write_if_given(&writer, "sequence", *producer_id ? collected->sequence : -1);
        write_options(&collected->record, &writer);
        esk_json_close_object(&writer);
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    if (!request->encodes && request->is_text &&
        request->body.size > esk_base64_encoded_size(request->size) +
                                 request->record_count * FIELDS_BYTES + ESCAPES_BYTES_MAX) {
        request->is_text = false;
        return esk_produce_request_body(request, producer_id);
    }
    return esk_buffer_slice(&request->body);
}
