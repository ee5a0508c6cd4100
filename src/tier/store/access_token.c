/* SPDX-License-Identifier: Apache-2.0 */
/* Parses the responses of OAuth token services and of Azure's and Google's metadata services,
 * without I/O. Errors never quote a response. */
#include "tier/store/credentials_private.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#define SECONDS_MAX                                                                                \
    INT64_C(100000000000) /* Far beyond any expiry, and safe to convert to milliseconds. */
#define ERROR_BYTES_MAX 32

bool eski_json_parse(struct esk_slice text, struct esk_json_document **document,
                     struct esk_json_value *root) {
    ESK_CLEANUP(esk_buffer_fini) struct esk_buffer padded = {0};
    *document = esk_json_document_create();
    esk_buffer_append(&padded, text.data, text.size);
    memset(esk_buffer_grow(&padded, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    return esk_json_document_parse(*document, esk_buffer_slice(&padded), root, nullptr) == ESK_OK;
}

struct esk_slice eski_json_string(const struct esk_json_value *object, const char *name) {
    struct esk_json_value value;
    return esk_json_find(object, name, &value) && value.type == ESK_JSON_STRING
               ? value.string
               : esk_slice_text("");
}

/* Returns a positive number of seconds, or 0. Azure's metadata services send numbers as strings. */
static int64_t read_seconds(const struct esk_json_value *root, const char *name) {
    const struct esk_slice digits = eski_json_string(root, name);
    struct esk_json_value value;
    int64_t seconds =
        esk_json_find(root, name, &value) && value.type == ESK_JSON_INT64 ? value.int64 : 0;
    for (size_t i = 0; i < digits.size && seconds < SECONDS_MAX; i++) {
        seconds = isdigit(digits.data[i]) ? 10 * seconds + (digits.data[i] - '0') : SECONDS_MAX;
    }
    return seconds > 0 && seconds < SECONDS_MAX ? seconds : 0;
}

static enum esk_err read_token(const struct esk_json_value *root, int64_t wall_ms,
                               struct eski_keys *keys, struct esk_error *error) {
    const struct esk_slice token = eski_json_string(root, "access_token");
    int64_t expiry_s = read_seconds(root, "expires_on"),
            lifetime_s = read_seconds(root, "expires_in");
    if (token.size == 0 || expiry_s + lifetime_s == 0) {
        return esk_fail(error, ESK_ERR_INVALID, "the answer lacks access_token or its expiry");
    }
    /* Azure caches its tokens, so expires_on is the more exact of the two. */
    *keys = (struct eski_keys){.kind = ESKI_KEYS_BEARER,
                               .expiry_ms =
                                   expiry_s > 0 ? expiry_s * 1000 : wall_ms + lifetime_s * 1000};
    return eski_credential_copy(token, "access_token", keys->token, sizeof(keys->token), error);
}

enum esk_err eski_access_token_parse(struct esk_slice text, int64_t wall_ms, struct eski_keys *keys,
                                     struct esk_error *error) {
    struct esk_json_document *document;
    struct esk_json_value root;
    enum esk_err err = eski_json_parse(text, &document, &root)
                           ? read_token(&root, wall_ms, keys, error)
                           : esk_fail(error, ESK_ERR_INVALID, "the answer is not JSON");
    esk_json_document_destroy(document);
    return err;
}

void eski_oauth_error_code(struct esk_slice text, char code[ESKI_XML_CODE_BYTES]) {
    struct esk_json_document *document;
    struct esk_json_value root, numbers, number = {.type = ESK_JSON_NULL};
    size_t length = 0;
    if (eski_json_parse(text, &document, &root)) {
        const struct esk_slice name = eski_json_string(&root, "error");
        for (; length < name.size && length < ERROR_BYTES_MAX &&
               (islower(name.data[length]) || name.data[length] == '_');
             length++) {
            code[length] = (char)name.data[length];
        }
        if (esk_json_find(&root, "error_codes", &numbers) && numbers.type == ESK_JSON_ARRAY) {
            struct esk_json_iterator each = esk_json_each(&numbers);
            (void)esk_json_next_element(&each, &number);
        }
    }
    code[length] = '\0';
    if (number.type == ESK_JSON_INT64) {
        snprintf(code + length, ESKI_XML_CODE_BYTES - length, " AADSTS%" PRId64, number.int64);
    }
    esk_json_document_destroy(document);
}
