/* SPDX-License-Identifier: Apache-2.0 */
/* Sends requests to the providers of temporary keys. No redirect is followed, and a request to a
 * metadata service or a local agent never uses a proxy. */
#include "tier/store/credentials_private.h"

#include "base/min_max.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#define RETRY_AFTER_S_MAX 3600 /* A wrong header must not stop the uploads for good. */
#define WHITESPACE " \t\r\n"

static size_t on_body(char *bytes, size_t one, size_t size, void *context) {
    struct esk_buffer *answer = context;
    esk_buffer_append(answer, bytes, one * size);
    return answer->size <= ESKI_CREDENTIALS_BYTES_MAX ? size : 0;
}

static int on_progress(void *context, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                       curl_off_t sent) {
    (void)to_get, (void)got, (void)to_send, (void)sent;
    return atomic_load(((struct eski_credentials *)context)->is_closing);
}

/* Amazon's STS sends its two transient errors with status 400. */
static bool is_transient(const struct eski_provider_request *request, int status,
                         const char *code) {
    return eski_status_is_transient(status) ||
           (request->retries_not_found && (status == 404 || status == 410)) ||
           strcmp(code, "Throttling") == 0 || strcmp(code, "IDPCommunicationError") == 0;
}

/* Returns the wait that Retry-After gives as seconds or as a date, or 0. */
static int64_t retry_after_s(const struct eski_credentials *credentials,
                             const struct eski_head *head) {
    int64_t now_s = credentials->curl->getdate(head->date, nullptr);
    now_s = now_s > 0 ? now_s : esk_wall_ms(credentials->options->platform) / 1000;
    int64_t wait_s = isdigit((uint8_t)*head->retry_after)
                         ? strtoll(head->retry_after, nullptr, 10)
                         : credentials->curl->getdate(head->retry_after, nullptr) - now_s;
    return wait_s > 0 ? ESK_MIN(wait_s, RETRY_AFTER_S_MAX) : 0;
}

#define SET(option, value) curl->easy_setopt(handle, CURLOPT_##option, value)

enum esk_err eski_provider_send(struct eski_credentials *credentials,
                                const struct eski_provider_request *request,
                                struct esk_buffer *answer, struct esk_error *error) {
    const struct esk_curl *curl = credentials->curl;
    struct eski_head head = {0};
    CURL *handle = curl->easy_init();
    if (handle == nullptr) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE,
                        "libcurl is out of memory; give the broker more memory");
    }
    struct curl_slist *headers =
        request->header ? curl->slist_append(nullptr, request->header) : nullptr;
    answer->size = 0;
    eski_curl_prepare(curl, credentials->address->service, handle, request->url,
                      request->may_use_proxy);
    SET(CUSTOMREQUEST, request->method);
    SET(HTTPHEADER, headers);
    if (request->form != nullptr) {
        SET(POSTFIELDS, request->form);
    }
    SET(TIMEOUT_MS, (long)credentials->options->timeout_ms);
    SET(XFERINFOFUNCTION, on_progress);
    SET(XFERINFODATA, credentials);
    eski_head_expect(&head, curl, handle);
    SET(WRITEFUNCTION, on_body);
    SET(WRITEDATA, answer);
    CURLcode code = curl->easy_perform(handle);
    int proxy_status = eski_proxy_status(curl, handle, head.status);
    curl->easy_cleanup(handle);
    curl->slist_free_all(headers);
    if (proxy_status != 0) {
        return eski_proxy_refusal(
            request->url, proxy_status,
            eski_status_is_transient(proxy_status) ? ESK_ERR_AGAIN : ESK_ERR_UNAVAILABLE, error);
    }
    /* Omit the path, which may be secret. */
    int size = (int)(eski_url_path(request->url) - request->url);
    if (code != CURLE_OK) {
        return esk_fail(error, eski_curl_is_transient(code) ? ESK_ERR_AGAIN : ESK_ERR_UNAVAILABLE,
                        "%.*s: %s", size, request->url, curl->easy_strerror(code));
    }
    if (head.status == 200) {
        return ESK_OK;
    }
    char name[ESKI_XML_CODE_BYTES];
    eski_xml_error_code(esk_buffer_slice(answer), name);
    if (*name == '\0') {
        eski_oauth_error_code(esk_buffer_slice(answer), name);
    }
    enum esk_err err = esk_fail(
        error, is_transient(request, head.status, name) ? ESK_ERR_AGAIN : ESK_ERR_UNAVAILABLE,
        "%.*s: status %d%s%s", size, request->url, head.status, *name ? " " : "", name);
    int64_t wait_s = retry_after_s(credentials, &head);
    if (wait_s > 0) {
        credentials->retry_after_ms = wait_s * 1000;
        esk_wrap(error, "waiting %" PRId64 " s, as Retry-After asks", wait_s);
    }
    return err;
}

enum esk_err eski_line_copy(struct esk_slice text, const char *what, char **line,
                            struct esk_error *error) {
    while (text.size > 0 && memchr(WHITESPACE, text.data[text.size - 1], 4) != nullptr) {
        text.size--;
    }
    bool is_line = text.size > 0;
    for (size_t i = 0; i < text.size; i++) {
        is_line &= text.data[i] >= ' ';
    }
    *line = is_line ? esk_text_format("%.*s", (int)text.size, (const char *)text.data) : nullptr;
    return is_line ? ESK_OK : esk_fail(error, ESK_ERR_INVALID, "%s must be one line of text", what);
}

enum esk_err eski_token_load(const struct eski_credentials *credentials, const char *path,
                             char **token, struct esk_error *error) {
    char *text;
    enum esk_err err = eski_text_file_load(credentials->options->platform, path, &text, error);
    *token = nullptr;
    if (text != nullptr) {
        err = eski_line_copy(esk_slice_text(text), path, token, error);
    }
    free(text);
    return err;
}

enum esk_err eski_access_token_fetch(struct eski_credentials *credentials,
                                     const struct eski_provider_request *request,
                                     struct eski_keys *keys, struct esk_error *error) {
    struct esk_buffer answer = {0};
    int64_t wall_ms = esk_wall_ms(credentials->options->platform);
    enum esk_err err = eski_provider_send(credentials, request, &answer, error);
    err = err ? err : eski_access_token_parse(esk_buffer_slice(&answer), wall_ms, keys, error);
    esk_buffer_fini(&answer);
    return err;
}
