/* SPDX-License-Identifier: Apache-2.0 */
/* A request follows no redirect, so keys come only from the address that the operator gave. A file
 * is opened anew each time, so it may be replaced. */
#include "identity/key_source_private.h"

#include "base/text_file.h"

#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

#define TEXT_BYTES_MAX ((size_t)1 << 20)
#define TIMEOUT_MS 5000L

static bool is_loopback(const char *url) {
    const char *start = strstr(url, "://") + 3;
    size_t size = strcspn(start, "/?#");
    return memchr(start, '@', size) == nullptr &&
           (strncmp(start, "[::1]", 5) == 0 ||
            (strncasecmp(start, "localhost", 9) == 0 && (size == 9 || start[9] == ':')) ||
            (strncmp(start, "127.", 4) == 0 && strspn(start, "0123456789.:") == size));
}

static enum esk_err load_text(const struct eski_key_source *source, const char *path,
                              struct esk_buffer *text, struct esk_error *error) {
    uint8_t *bytes;
    size_t size;
    enum esk_err err = esk_file_load(source->platform, path, TEXT_BYTES_MAX, &bytes, &size, error);
    if (err != ESK_OK) {
        return err;
    }
    esk_buffer_append(text, bytes, size);
    free(bytes);
    return esk_looks_like_utf16(esk_buffer_slice(text))
               ? esk_fail(error, ESK_ERR_INVALID, "the file is UTF-16; save it as UTF-8")
               : ESK_OK;
}

/* Appends the bearer token with a final NUL, or nothing if the source has no token. */
static enum esk_err load_token(const struct eski_key_source *source, struct esk_buffer *token,
                               struct esk_error *error) {
    if (source->token_path == nullptr) {
        return ESK_OK;
    }
    struct esk_buffer text = {0};
    enum esk_err err = load_text(source, source->token_path, &text, error);
    size_t at = esk_text_bom_size(esk_buffer_slice(&text));
    while (at < text.size && isspace(text.data[at])) {
        at++;
    }
    while (at < text.size && isgraph(text.data[at])) {
        esk_buffer_u8(token, text.data[at++]);
    }
    while (at < text.size && isspace(text.data[at])) {
        at++;
    }
    if (err == ESK_OK && (token->size == 0 || at < text.size)) {
        err = esk_fail(error, ESK_ERR_INVALID, "the file must hold one token and nothing else");
    }
    if (err != ESK_OK) {
        esk_wrap(error, "--oidc-jwks-token-file");
    }
    esk_buffer_u8(token, 0);
    esk_buffer_fini(&text);
    return err;
}

enum esk_err eski_key_source_init(struct eski_key_source *source, struct esk_error *error) {
    if (strncmp(source->location, "file:///", 8) == 0) {
        source->location += 7; /* Kafka's option takes a file in this form. */
    }
    source->is_url = strstr(source->location, "://") != nullptr;
    if (!source->is_url) {
        return source->token_path == nullptr
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_INVALID,
                              "it is a file, but --oidc-jwks-token-file needs a URL");
    }
    if (strncmp(source->location, "https://", 8) != 0 &&
        strncmp(source->location, "http://", 7) != 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a URL must begin with https://, http:// or file:///");
    }
    source->is_loopback = is_loopback(source->location);
    struct esk_buffer token = {0};
    enum esk_err err = load_token(source, &token, error);
    esk_buffer_fini(&token);
    return err ? err : esk_curl_load(&source->curl, "a URL", error);
}

void eski_key_source_fini(struct eski_key_source *source) {
    if (source->is_url) {
        source->curl.global_cleanup();
    }
}

static size_t on_body(char *bytes, size_t one, size_t size, void *context) {
    struct esk_buffer *text = context;
    esk_buffer_append(text, bytes, one * size);
    return text->size <= TEXT_BYTES_MAX ? size : 0;
}

static int on_progress(void *context, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                       curl_off_t sent) {
    (void)to_get, (void)got, (void)to_send, (void)sent;
    return atomic_load(&((struct eski_key_source *)context)->is_closing);
}

#define SET(option, value) curl->easy_setopt(handle, CURLOPT_##option, value)

static enum esk_err download(struct eski_key_source *source, const char *token,
                             struct esk_buffer *text, struct esk_error *error) {
    const struct esk_curl *curl = &source->curl;
    CURL *handle = curl->easy_init();
    if (handle == nullptr) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "libcurl is out of memory; give the broker more memory");
    }
    esk_curl_prepare(curl, handle, source->location, !source->is_loopback, source->authorities);
    if (token != nullptr) {
        SET(HTTPAUTH, CURLAUTH_BEARER);
        SET(XOAUTH2_BEARER, token);
    }
    SET(TIMEOUT_MS, TIMEOUT_MS);
    SET(XFERINFOFUNCTION, on_progress);
    SET(XFERINFODATA, source);
    SET(WRITEFUNCTION, on_body);
    SET(WRITEDATA, text);
    long status = 0;
    CURLcode code = curl->easy_perform(handle);
    curl->easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &status);
    curl->easy_cleanup(handle);
    if (text->size > TEXT_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_TOO_LARGE, "the response is over 1 MiB");
    }
    if (code != CURLE_OK) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "%s", curl->easy_strerror(code));
    }
    return status == 200
               ? ESK_OK
               : esk_fail(error, ESK_ERR_UNAVAILABLE, "the provider responded with status %ld%s",
                          status,
                          status == 401 || status == 403 ? "; see --oidc-jwks-token-file" : "");
}

enum esk_err eski_key_source_read(struct eski_key_source *source, struct esk_buffer *text,
                                  struct esk_error *error) {
    if (!source->is_url) {
        return load_text(source, source->location, text, error);
    }
    struct esk_buffer token = {0};
    enum esk_err err = load_token(source, &token, error);
    err = err ? err : download(source, (const char *)token.data, text, error);
    esk_buffer_fini(&token);
    return err;
}
