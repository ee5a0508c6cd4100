/* SPDX-License-Identifier: Apache-2.0 */
/* Renders keys and values with their schemas. Whatever cannot be decoded is rendered as text or
 * base64, so no record fails a response. */
#include "server/http/calls/records/decoding_private.h"

#include "base/min_max.h"
#include "model/names.h"
#include "server/http/calls/calls_private.h"
#include "server/http/calls/records/consume_encoder_private.h"
#include "wire/json/source.h"
#include "wire/json/validate.h"

void eski_decoder_init(struct eski_decoder *decoder, struct esk_request *request,
                       struct esk_slice topic) {
    decoder->schemas.shard = request->broker;
    decoder->schemas.caller = &request->caller;
    decoder->schemas.topic = topic;
}

enum esk_err eski_decoder_read_unions(struct eski_decoder *decoder,
                                      const struct esk_query_parameter *given,
                                      struct esk_error *error) {
    bool is_named = esk_slice_equal(given->text, esk_slice_text("named"));
    decoder->schemas.workspace.unions = is_named ? ESK_UNIONS_NAMED : ESK_UNIONS_PLAIN;
    return is_named || !given->is_given || esk_slice_equal(given->text, esk_slice_text("plain"))
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "unions must be plain or named");
}

enum esk_err eski_decoder_read_encoding(struct eski_decoder *decoder, struct esk_slice name,
                                        bool *is_base64, bool *decodes, struct esk_error *error) {
    decoder->is_plain_json = esk_slice_equal(name, esk_slice_text("json"));
    *is_base64 = esk_slice_equal(name, esk_slice_text("base64"));
    *decodes = decoder->is_plain_json || esk_slice_equal(name, esk_slice_text("schema"));
    return *is_base64 || *decodes || esk_slice_equal(name, esk_slice_text("utf8"))
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "encoding must be utf8, base64, json or schema");
}

void eski_decoder_clear(struct eski_decoder *decoder) {
    esk_schema_set_clear(&decoder->schemas);
    esk_buffer_fini(&decoder->json);
    esk_buffer_fini(&decoder->rendered);
    decoder->json = decoder->rendered = (struct esk_buffer){0};
    decoder->consume = nullptr;
}

void eski_decoder_collect(struct eski_decoder *decoder, const struct esk_consume *consume) {
    struct esk_consume_walk walk;
    struct esk_error ignored; /* The walk that renders the records reports the same error. */
    bool found;
    esk_consume_walk_begin(&walk, consume);
    while (esk_consume_walk_next(&walk, &found, &ignored) == ESK_OK && found) {
        esk_schema_set_add_framed(&decoder->schemas, esk_schema_part_of(&walk.record, true));
        esk_schema_set_add_framed(&decoder->schemas, esk_schema_part_of(&walk.record, false));
    }
    esk_consume_walk_end(&walk);
}

/* --- One key or value --- */

static struct esk_slice binary_preview(struct esk_slice whole, uint64_t preview_bytes) {
    return esk_slice(whole.data, whole.size < preview_bytes ? whole.size : preview_bytes);
}

/* The preview does not end within a character. */
static struct esk_slice text_preview(struct esk_slice whole, uint64_t preview_bytes) {
    struct esk_slice preview = binary_preview(whole, preview_bytes);
    if (preview.size < whole.size) {
        preview.size = esk_utf8_valid_size(preview);
    }
    return preview;
}

/* Python refuses a whole response for one longer integer. */
#define NUMBER_BYTES_MAX 4300

static bool is_embeddable(struct esk_slice text, struct esk_json_fault *fault) {
    if (!esk_json_validate(text, fault)) {
        return false;
    }
    struct esk_slice number;
    for (size_t at = 0; text.size > NUMBER_BYTES_MAX && esk_json_next_number(text, &at, &number);) {
        if (number.size > NUMBER_BYTES_MAX) {
            *fault =
                (struct esk_json_fault){at - number.size, "a number has more than 4300 characters"};
            return false;
        }
    }
    return true;
}

/* A key is always shown as text or base64, as a producer with the encoding json gives it. */
static void write_plain_json(struct eski_decoder *decoder, struct esk_json_writer *writer,
                             struct esk_schema_part part, uint64_t preview_bytes) {
    const struct esk_slice bytes = part.bytes;
    const bool is_parsed = !part.is_key && bytes.data != nullptr;
    struct esk_json_fault fault;
    const bool is_json = is_parsed && is_embeddable(bytes, &fault);
    const char *encoding = "utf8";
    esk_json_write_key(writer, part.is_key ? "key" : "value");
    if (is_json && bytes.size <= preview_bytes) {
        size_t mark = esk_text_bom_size(bytes);
        decoder->json.size = 0;
        uint8_t *text = esk_buffer_grow(&decoder->json, bytes.size);
        size_t size =
            esk_json_source_compact(esk_slice(bytes.data + mark, bytes.size - mark), text);
        esk_json_write_raw(writer, esk_slice(text, size));
        encoding = "json";
    } else if (bytes.size == 0 || esk_utf8_valid(bytes)) {
        esk_json_write_string(writer, text_preview(bytes, preview_bytes));
    } else {
        esk_json_write_base64(writer, binary_preview(bytes, preview_bytes));
        encoding = "base64";
    }
    esk_json_add_text(writer, part.is_key ? "key_encoding" : "value_encoding", encoding);
    if (is_parsed && !is_json) {
        struct esk_error error;
        esk_error_set(&error, ESK_ERR_INVALID, "invalid JSON at byte %zu: %s", fault.position,
                      fault.reason);
        esk_json_add_text(writer, "value_error", error.text);
    }
}

void eski_decoder_write(struct eski_decoder *decoder, struct esk_json_writer *writer,
                        struct esk_schema_part part, uint64_t preview_bytes) {
    if (decoder->is_plain_json) {
        write_plain_json(decoder, writer, part, preview_bytes);
        return;
    }
    const bool is_key = part.is_key;
    const struct esk_slice bytes = part.bytes;
    const char *encoding = is_key ? "key_encoding" : "value_encoding";
    struct esk_error error;
    uint32_t id;
    decoder->json.size = 0;
    enum esk_err err = esk_schema_set_decode(&decoder->schemas, part, &decoder->json, &id, &error);
    struct esk_slice json = esk_buffer_slice(&decoder->json);
    esk_json_write_key(writer, is_key ? "key" : "value");
    if (err == ESK_OK) {
        bool as_text = decoder->prefers_text || json.size > preview_bytes;
        if (as_text) {
            esk_json_write_string(writer, text_preview(json, preview_bytes));
            esk_json_add_uint64(writer, is_key ? "key_text_bytes" : "value_text_bytes", json.size);
        } else {
            esk_json_write_raw(writer, json);
        }
        esk_json_add_text(writer, encoding, as_text ? "schema_text" : "schema");
        esk_json_add_uint64(writer, is_key ? "key_schema_id" : "value_schema_id", id);
        if (decoder->schemas.workspace.message.size > 0) {
            esk_json_write_key(writer, is_key ? "key_schema_message" : "value_schema_message");
            esk_json_write_string(writer, decoder->schemas.workspace.message);
        }
        return;
    }
    bool is_text = err == ESK_ERR_NOT_FOUND && (bytes.size == 0 || esk_utf8_valid(bytes));
    if (is_text) {
        esk_json_write_string(writer, text_preview(bytes, preview_bytes));
    } else {
        esk_json_write_base64(writer, binary_preview(bytes, preview_bytes));
    }
    esk_json_add_text(writer, encoding, is_text ? "utf8" : "base64");
    if (err != ESK_ERR_NOT_FOUND) {
        esk_json_add_text(writer, is_key ? "key_error" : "value_error", error.text);
    }
}

/* --- The records of a consume --- */

static enum eski_header_form header_form_of(struct esk_record record) {
    enum eski_header_form form = ESKI_HEADERS_TEXT;
    for (struct esk_record_header header; esk_record_header_next(&record, &header);) {
        if (!esk_utf8_valid(header.name)) {
            return ESKI_HEADERS_OMITTED;
        }
        form = esk_utf8_valid(header.value) ? form : ESKI_HEADERS_BASE64;
    }
    return form;
}

static void render_record(struct eski_decoder *decoder, const struct esk_record *record) {
    struct esk_buffer *out = &decoder->rendered;
    struct esk_json_writer writer = esk_json_writer(out);
    enum eski_header_form form = header_form_of(*record);
    esk_buffer_u8(out, (uint8_t)form);
    esk_buffer_u32(out, 0);
    size_t start = out->size;
    const bool of_key = true, of_value = false;
    eski_decoder_write(decoder, &writer, esk_schema_part_of(record, of_key), UINT64_MAX);
    eski_decoder_write(decoder, &writer, esk_schema_part_of(record, of_value), UINT64_MAX);
    if (decoder->marks_empty && esk_record_keeps_empty(record)) {
        esk_json_write_key(&writer, "keep_empty");
        esk_json_write_bool(&writer, true);
    }
    if (form == ESKI_HEADERS_OMITTED) {
        esk_json_add_text(&writer, "headers_error", "a header's name is not UTF-8");
    } else if (record->header_count > 0) {
        esk_json_add_text(&writer, "headers_encoding",
                          form == ESKI_HEADERS_TEXT ? "utf8" : "base64");
    }
    esk_store_u32(out->data + start - 4, (uint32_t)(out->size - start));
}

/* Reserves the last record's JSON, which begins at `start`, or else drops that record. The first
 * record cannot be left out, so its refusal raises the estimate for another read. */
static bool keep_rendered(struct eski_decoder *decoder, const struct esk_record *record,
                          size_t start) {
    struct esk_consume *consume = decoder->consume;
    struct esk_buffer *out = &decoder->rendered;
    if (esk_reserve(&consume->memory, esk_response_pool(consume->is_backlog), out->size - start,
                    start == 0 ? ESK_ESSENTIAL : ESK_OPTIONAL)) {
        return true;
    }
    if (start == 0) {
        uint64_t copies = out->size / (esk_record_size(record) + ESK_BATCH_HEADER_BYTES);
        consume->response_copies = (uint32_t)ESK_MAX(copies, consume->response_copies) + 1;
    }
    struct esk_buffer kept = {0};
    esk_buffer_append(&kept, out->data, start);
    esk_buffer_fini(out);
    *out = kept;
    return false;
}

static void render_records(struct esk_schema_set *schemas) {
    struct eski_decoder *decoder = ESK_CONTAINER(schemas, struct eski_decoder, schemas);
    struct esk_consume *consume = decoder->consume;
    struct esk_consume_walk walk;
    struct esk_error ignored; /* The encoder's walk reports the same error. */
    bool found;
    /* The JSON first uses the memory that the read has reserved for its copies. */
    esk_reservation_correct(&consume->memory, esk_response_pool(consume->is_backlog),
                            esk_consume_bytes(consume));
    esk_consume_walk_begin(&walk, consume);
    for (bool has_room = true; has_room && schemas->workspace.steps < ESKI_DECODE_STEPS_MAX &&
                               decoder->rendered.size < ESKI_DECODE_BYTES_MAX &&
                               esk_consume_walk_next(&walk, &found, &ignored) == ESK_OK && found;) {
        size_t start = decoder->rendered.size;
        render_record(decoder, &walk.record);
        has_room = keep_rendered(decoder, &walk.record, start);
    }
    esk_consume_walk_end(&walk);
    esk_schema_set_clear(schemas);
    esk_buffer_fini(&decoder->json);
    esk_buffer_init(&decoder->json);
}

static void on_rendered(struct esk_schema_set *schemas) {
    struct eski_decoder *decoder = ESK_CONTAINER(schemas, struct eski_decoder, schemas);
    struct esk_consume *consume = decoder->consume;
    if (consume->memory.wanted_bytes > 0) { /* The new read waits for the first record's memory. */
        esk_consume_fini(consume);
        eski_decoder_clear(decoder);
        esk_broker_consume(schemas->shard, consume);
        return;
    }
    esk_reservation_trim(&consume->memory);
    consume->done(consume, ESK_OK);
}

void eski_decoder_run(struct eski_decoder *decoder, struct esk_consume *consume) {
    decoder->consume = consume;
    consume->memory.wanted_bytes = 0;
    if (!decoder->is_plain_json) {
        eski_decoder_collect(decoder, consume);
    }
    esk_schema_set_run(&decoder->schemas, render_records, on_rendered);
}
