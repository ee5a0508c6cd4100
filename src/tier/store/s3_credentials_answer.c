/* SPDX-License-Identifier: Apache-2.0 */
/* Parses temporary keys from AWS's providers' responses, without I/O. Errors never quote a
 * response. */
#include "tier/store/credentials_private.h"

#include "base/date_time.h"

#include <stdio.h>

enum { KEY_ID, SECRET, SESSION_TOKEN, EXPIRATION, FIELD_COUNT };

/* Parses an RFC 3339 time such as 2030-01-31T12:00:00Z or 2030-01-31T13:00:00.5+01:00, or returns
 * 0. */
static int64_t parse_time_ms(struct esk_slice value) {
    char text[64];
    struct esk_date_time time;
    if (value.size >= sizeof(text)) {
        return 0;
    }
    snprintf(text, sizeof(text), "%.*s", (int)value.size, (const char *)value.data);
    return esk_date_time_read(text, false, &time) && time.has_zone ? time.ms / 1000 * 1000 : 0;
}

static enum esk_err set_fields(const struct esk_slice fields[FIELD_COUNT], struct eski_keys *keys,
                               struct esk_error *error) {
    if (fields[KEY_ID].size == 0 || fields[SECRET].size == 0) {
        return esk_fail(error, ESK_ERR_INVALID, "the answer lacks AccessKeyId or SecretAccessKey");
    }
    enum esk_err err = eski_keys_set(keys, fields, error);
    if (err == ESK_OK && fields[EXPIRATION].size > 0 &&
        (keys->expiry_ms = parse_time_ms(fields[EXPIRATION])) <= 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "Expiration must be a time like 2030-01-31T12:00:00Z");
    }
    return err;
}

static enum esk_err read_json(const struct esk_json_value *root, bool is_from_process,
                              struct eski_keys *keys, struct esk_error *error) {
    const char *const names[FIELD_COUNT] = {
        "AccessKeyId", "SecretAccessKey", is_from_process ? "SessionToken" : "Token", "Expiration"};
    struct esk_slice fields[FIELD_COUNT] = {0};
    struct esk_json_value value;
    if (is_from_process && !(esk_json_find(root, "Version", &value) &&
                             value.type == ESK_JSON_INT64 && value.int64 == 1)) {
        return esk_fail(error, ESK_ERR_INVALID, "the answer lacks \"Version\": 1");
    }
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        if (esk_json_find(root, names[i], &value) && value.type != ESK_JSON_NULL) {
            if (value.type != ESK_JSON_STRING) {
                return esk_fail(error, ESK_ERR_INVALID, "%s must be a string", names[i]);
            }
            fields[i] = value.string;
        }
    }
    return set_fields(fields, keys, error);
}

enum esk_err eski_keys_from_json(struct esk_slice text, bool is_from_process,
                                 struct eski_keys *keys, struct esk_error *error) {
    struct esk_json_document *document;
    struct esk_json_value root;
    enum esk_err err = eski_json_parse(text, &document, &root)
                           ? read_json(&root, is_from_process, keys, error)
                           : esk_fail(error, ESK_ERR_INVALID, "the answer is not JSON");
    esk_json_document_destroy(document);
    return err;
}

enum esk_err eski_keys_from_xml(struct esk_slice text, struct eski_keys *keys,
                                struct esk_error *error) {
    static const char *const tags[FIELD_COUNT] = {"AccessKeyId", "SecretAccessKey", "SessionToken",
                                                  "Expiration"};
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer elements = {0};
    struct esk_slice fields[FIELD_COUNT];
    const char *fault = eski_xml_read(text, &elements);
    for (size_t i = 0; i < FIELD_COUNT; i++) {
        fields[i] = eski_xml_first(esk_buffer_slice(&elements), tags[i]);
    }
    return fault == nullptr ? set_fields(fields, keys, error)
                            : esk_fail(error, ESK_ERR_INVALID, "the answer is not XML: %s", fault);
}
