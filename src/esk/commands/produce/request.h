/* SPDX-License-Identifier: Apache-2.0 */
/* Collects the records of one HTTP produce request and builds its body. If any key or value is not
 * UTF-8, the whole request is encoded in base64. Does no I/O and has a single owner. */
#pragma once

#include "esk/output/record.h"

/* A file name and a line number, counted from 1. */
struct eski_input_line {
    const char *name; /* nullptr if there is no line yet. */
    uint64_t line;
};

struct esk_pending_record {
    struct esk_tool_record record;
    int64_t sequence; /* Used only with a producer id. */
    struct eski_input_line origin;
};

struct esk_produce_request {
    const char *const *headers; /* "NAME=VALUE" headers for every record; borrowed. */
    uint32_t header_count;
    struct esk_arena arena;
    struct esk_pending_record *records; /* owned */
    size_t record_count;
    size_t record_capacity;
    size_t size; /* The total bytes of the keys, values and headers. */
    bool is_text;
    bool is_verbatim;    /* Each value is the JSON text of a record's fields, without braces. */
    bool encodes;        /* The values are JSON texts, which the broker encodes with a schema. */
    bool has_plain_keys; /* With `encodes`: the keys are stored as they are. */
    uint32_t schema_id;  /* With `encodes`; 0 selects the newest schema. */
    uint32_t key_schema_id;
    bool is_conditional; /* All records have the same partition, and expected_offset applies. */
    uint64_t expected_offset;
    int64_t delay_ms, deliver_at_ms; /* For every record without its own; 0 for none. */
    const char *unions;              /* With `encodes`: the form of Avro unions, or nullptr. */
    const char *message;             /* With `encodes`: the Protobuf message, or nullptr. */
    const char *key_message;
    struct esk_buffer body;
};

void esk_produce_request_init(struct esk_produce_request *request, const char *const *headers,
                              uint32_t header_count);
void esk_produce_request_fini(struct esk_produce_request *request);

/* Either all records of a request have idempotency keys, or none has. */
static inline bool esk_produce_request_has_keys(const struct esk_produce_request *request) {
    return request->record_count > 0 && request->records[0].record.idempotency_key.size > 0;
}

/* Copies a record. */
void esk_produce_request_add(struct esk_produce_request *request,
                             const struct esk_tool_record *record);
/* Builds the body, which is valid until the next call, and keeps the records. `producer_id` is ""
 * for none, and does not apply to records with idempotency keys. */
struct esk_slice esk_produce_request_body(struct esk_produce_request *request,
                                          const char *producer_id);
void esk_produce_request_clear(struct esk_produce_request *request);
