/* SPDX-License-Identifier: Apache-2.0 */
#include "esk/http/refusal.h"

/* Returns -1 if the member is missing. */
static int64_t number_of(const struct esk_json_value *root, const char *name) {
    struct esk_json_value value;
    uint64_t number;
    bool is_given = esk_json_find(root, name, &value) && esk_json_uint64(&value, &number);
    return is_given && number <= INT64_MAX ? (int64_t)number : -1;
}

static void read_fields(const struct esk_json_value *root, struct esk_http_refusal *refusal) {
    static const char *const resources[] = {
        [ESK_REFUSED_PATH] = "path", [ESK_REFUSED_TOPIC] = "topic", [ESK_REFUSED_GROUP] = "group"};
    for (int code = 1; code < ESK_ERR_COUNT; code++) {
        if (esk_slice_equal(esk_json_field_text(root, "code"),
                            esk_slice_text(esk_err_name((enum esk_err)code)))) {
            refusal->error.code = (enum esk_err)code;
        }
    }
    for (enum esk_refused_resource i = ESK_REFUSED_PATH; i <= ESK_REFUSED_GROUP; i++) {
        if (esk_slice_equal(esk_json_field_text(root, "resource"), esk_slice_text(resources[i]))) {
            refusal->resource = i;
        }
    }
    refusal->is_maybe_written = esk_json_field_bool(root, "maybe_written");
    refusal->record =
        (struct esk_refused_record){number_of(root, "record"), number_of(root, "partition"),
                                    number_of(root, "expected_sequence")};
}

struct esk_http_refusal esk_http_refusal_of(struct esk_session *session) {
    const struct esk_http_answer *answer = &session->client.answer;
    struct esk_http_refusal refusal = {.record = {-1, -1, -1}};
    struct esk_json_value root;
    if (answer->status < 400) {
        return refusal;
    }
    bool is_json = esk_json_document_parse(session->document, esk_buffer_slice(&answer->body),
                                           &root, nullptr) == ESK_OK &&
                   root.type == ESK_JSON_OBJECT;
    const struct esk_slice text = is_json ? esk_json_field_text(&root, "error") : esk_slice("", 0);
    esk_error_set(&refusal.error, ESK_OK, "%.*s", (int)text.size,
                  text.data ? (const char *)text.data : "");
    struct esk_json_value flag;
    if (is_json && esk_json_find(&root, "maybe_written", &flag)) {
        read_fields(&root, &refusal);
    } else {
        /* The response is a proxy's, which may have passed the request on. */
        refusal.is_maybe_written =
            answer->status == 500 || answer->status == 502 || answer->status == 504;
    }
    return refusal;
}
