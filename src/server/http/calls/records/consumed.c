/* SPDX-License-Identifier: Apache-2.0 */
/* Reads the fields that a consume adds to a record, so that a produce of that record stores the
 * same contents. Schema ids are not followed, because the record may go to a topic with other
 * schemas. */
#include "server/http/calls/records/encoding_private.h"

#include <inttypes.h>

enum {
    VALUE_ENCODING, /* The first two pairs are ordered by is_key. */
    KEY_ENCODING,
    VALUE_MESSAGE,
    KEY_MESSAGE,
    HEADERS_ENCODING,
    FIELD_COUNT
};
static const char *const names[FIELD_COUNT] = {"value_encoding", "key_encoding",
                                               "value_schema_message", "key_schema_message",
                                               "headers_encoding"};
static const char *const without_effect[] = {"offset",    "key_schema_id", "value_schema_id",
                                             "key_error", "value_error",   "headers_error",
                                             nullptr};

static bool is_word(struct esk_slice text, const char *word) {
    return esk_slice_equal(text, esk_slice_text(word));
}

static enum esk_err read_form(unsigned field, struct esk_slice text, bool has_schemas,
                              enum eski_part_form *form, struct esk_error *error) {
    if (is_word(text, "utf8") || is_word(text, "base64")) {
        *form = is_word(text, "utf8") ? ESKI_PART_UTF8 : ESKI_PART_BASE64;
        return ESK_OK;
    }
    if (field == HEADERS_ENCODING || !(is_word(text, "json") || is_word(text, "schema"))) {
        return esk_fail(error, ESK_ERR_INVALID, "%s must be %sutf8 or base64", names[field],
                        field == HEADERS_ENCODING ? "" : "json, schema, ");
    }
    if (has_schemas && *form != ESKI_PART_JSON) {
        return esk_fail(error, ESK_ERR_INVALID, "%s contradicts that of the request", names[field]);
    }
    *form = ESKI_PART_JSON;
    return has_schemas || is_word(text, "json")
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "%s is schema, so the request needs \"encoding\":\"schema\"",
                          names[field]);
}

/* Tells the encoder how this record differs from what the request says. */
static enum esk_err note_part(struct esk_request *request, struct eski_schema_encoding *encoding,
                              uint32_t index, unsigned field, struct esk_slice text,
                              struct esk_error *error) {
    const size_t size = request->record_count * sizeof *encoding->consumed;
    if (encoding->consumed == nullptr && esk_request_try_charge(request, size)) {
        encoding->consumed = esk_arena_alloc(&request->arena, size);
    }
    if (encoding->consumed == nullptr) {
        return esk_request_out_of_memory(error);
    }
    struct eski_consumed_part *part = &encoding->consumed[index][field % 2];
    if (field <= KEY_ENCODING) {
        part->is_plain = is_word(text, "utf8") || is_word(text, "base64");
        return ESK_OK;
    }
    part->message = text;
    return esk_request_keep(request, &part->message, error);
}

enum esk_err eski_consumed_field_read(struct esk_request *request,
                                      struct eski_schema_encoding *encoding, uint32_t index,
                                      struct esk_slice name, const struct esk_json_value *value,
                                      struct eski_part_forms *forms, struct esk_error *error) {
    if (esk_name_is_among(name, without_effect)) {
        return ESK_OK;
    }
    unsigned field = 0;
    while (field < FIELD_COUNT && !is_word(name, names[field])) {
        field++;
    }
    if (field == FIELD_COUNT) {
        return ESK_ERR_NOT_FOUND;
    }
    enum eski_part_form *const form_of[FIELD_COUNT] = {[VALUE_ENCODING] = &forms->value,
                                                       [KEY_ENCODING] = &forms->key,
                                                       [HEADERS_ENCODING] = &forms->headers};
    struct esk_slice text = {0};
    enum esk_err err = esk_body_text(names[field], value, &text, error);
    if (err == ESK_OK && form_of[field] != nullptr) {
        err = read_form(field, text, encoding->is_pending, form_of[field], error);
    }
    if (err == ESK_OK && encoding->is_pending && field != HEADERS_ENCODING) {
        err = note_part(request, encoding, index, field, text, error);
    }
    if (err == ESK_ERR_INVALID) {
        esk_wrap(error, "records[%" PRIu32 "]", index);
    }
    return err;
}
