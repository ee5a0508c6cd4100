/* SPDX-License-Identifier: Apache-2.0 */
/* Fetches an access token with OAuth's client credentials grant (RFC 6749, 4.4). The request uses
 * no proxy and follows no redirect, so the secret goes only to the address in the credentials file.
 */
#include "broker/source/source_private.h"

#include "base/min_max.h"
#include "platform/curl.h"
#include "security/secret.h"
#include "wire/json/document.h"

#include <ctype.h>
#include <stdlib.h>

#define TIMEOUT_MS 5000L
#define RESPONSE_BYTES_MAX (64u << 10)
#define DEFAULT_LIFETIME_S 120 /* A provider need not state the lifetime. */
#define LIFETIME_S_MAX 86400

static size_t on_body(char *bytes, size_t one, size_t size, void *context) {
    struct esk_buffer *body = context;
    if (body->size + one * size > RESPONSE_BYTES_MAX) {
        return 0;
    }
    esk_buffer_append(body, bytes, one * size);
    return size;
}

static void write_form(const char *scope, struct esk_buffer *form) {
    esk_buffer_append_text(form, scope != nullptr ? "grant_type=client_credentials&scope="
                                                  : "grant_type=client_credentials");
    for (; scope != nullptr && *scope != '\0'; scope++) {
        esk_buffer_format(form, isalnum((uint8_t)*scope) ? "%c" : "%%%02X", (uint8_t)*scope);
    }
    esk_buffer_u8(form, 0);
}

#define SET(option, value) curl.easy_setopt(handle, CURLOPT_##option, value)

static enum esk_err post(const struct esk_source_credentials *credentials, struct esk_buffer *body,
                         struct esk_error *error) {
    struct esk_curl curl;
    enum esk_err err = esk_curl_load(&curl, "OAUTHBEARER", error);
    if (err != ESK_OK) {
        return err;
    }
    CURL *handle = curl.easy_init();
    CURLcode code = CURLE_OUT_OF_MEMORY;
    long status = 0;
    if (handle != nullptr) {
        struct esk_buffer form = {0};
        write_form(credentials->token_scope, &form);
        esk_curl_prepare(&curl, handle, credentials->token_url, false,
                         credentials->token_authorities_path);
        SET(NOPROGRESS, 1L);
        SET(TIMEOUT_MS, TIMEOUT_MS);
        SET(USERNAME, credentials->user);
        SET(PASSWORD, credentials->password);
        SET(POSTFIELDS, (const char *)form.data);
        SET(WRITEFUNCTION, on_body);
        SET(WRITEDATA, body);
        code = curl.easy_perform(handle);
        curl.easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &status);
        curl.easy_cleanup(handle);
        esk_buffer_fini(&form);
    }
    if (code != CURLE_OK) {
        err = esk_fail(error, ESK_ERR_UNAVAILABLE,
                       "%s; check sasl.oauthbearer.token.endpoint.url and https.ca.location",
                       curl.easy_strerror(code));
    } else if (status != 200) {
        err = esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                       "it responded with status %ld; check the client's id, secret and scope",
                       status);
    }
    curl.global_cleanup();
    return err;
}

static enum esk_err read_token(struct esk_buffer *body, struct eski_source_token *token,
                               struct esk_error *error) {
    struct esk_json_document *document = esk_json_document_create();
    struct esk_json_value root, text, lifetime;
    memset(esk_buffer_grow(body, ESK_JSON_PADDING), 0, ESK_JSON_PADDING);
    bool is_valid =
        esk_json_document_parse(document, esk_buffer_slice(body), &root, nullptr) == ESK_OK &&
        esk_json_find(&root, "access_token", &text) && text.type == ESK_JSON_STRING &&
        text.string.size > 0;
    for (size_t i = 0; is_valid && i < text.string.size; i++) {
        is_valid = text.string.data[i] > ' ' && text.string.data[i] <= '~';
    }
    if (is_valid) {
        bool has_lifetime = esk_json_find(&root, "expires_in", &lifetime) &&
                            lifetime.type == ESK_JSON_INT64 && lifetime.int64 >= 0;
        int64_t lifetime_s = has_lifetime ? lifetime.int64 : DEFAULT_LIFETIME_S;
        token->lifetime_ms = (uint64_t)ESK_MIN(lifetime_s, LIFETIME_S_MAX) * 1000;
        token->text =
            esk_text_format("%.*s", (int)text.string.size, (const char *)text.string.data);
    }
    esk_json_document_destroy(document);
    return is_valid
               ? ESK_OK
               : esk_fail(
                     error, ESK_ERR_CORRUPT,
                     "its response has no access_token; check sasl.oauthbearer.token.endpoint.url");
}

enum esk_err eski_source_token_fetch(const struct esk_source_credentials *credentials,
                                     struct eski_source_token *token, struct esk_error *error) {
    struct esk_buffer body = {0};
    enum esk_err err = post(credentials, &body, error);
    err = err ? err : read_token(&body, token, error);
    if (body.size > 0) {
        esk_secret_wipe(body.data, body.size);
    }
    esk_buffer_fini(&body);
    return err;
}

void eski_source_token_fini(struct eski_source_token *token) {
    if (token->text != nullptr) {
        esk_secret_wipe(token->text, strlen(token->text));
    }
    free(token->text);
    *token = (struct eski_source_token){0};
}
