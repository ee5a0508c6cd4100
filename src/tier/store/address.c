/* SPDX-License-Identifier: Apache-2.0 */
/* Parses --tier and its related options, and builds the URL of each call. No I/O. */
#include "tier/store/store_private.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
#define ENDPOINT_BYTES_MAX 300
#define ENCRYPTION_KEY_BYTES_MAX 2048

const char *eski_url_host(const char *url) {
    const char *separator = strstr(url, "://");
    return separator != nullptr ? separator + 3 : url;
}

const char *eski_url_path(const char *url) {
    const char *host = eski_url_host(url);
    return host + strcspn(host, "/?#");
}

/* Only a port may follow the host. In http://127.0.0.1:1@example.com, the apparent host is a user
 * name. */
bool eski_url_has_host(const char *url, const char *host) {
    if (!eski_begins_with(eski_url_host(url), host)) {
        return false;
    }
    const char *rest = eski_url_host(url) + strlen(host);
    rest += *rest == ':' ? 1 + strspn(rest + 1, "0123456789") : 0;
    return rest == eski_url_path(url);
}

/* libcurl resolves every name below "localhost" to the loopback address itself. */
static bool is_below_localhost(const char *url) {
    static const char suffix[] = ".localhost";
    const char *host = eski_url_host(url);
    ESK_CLEANUP_FREE char *name = esk_text_format("%.*s", (int)strspn(host, NAME_LETTERS), host);
    size_t length = strlen(name);
    return length > strlen(suffix) && strcmp(name + length - strlen(suffix), suffix) == 0 &&
           eski_url_has_host(url, name);
}

bool eski_url_is_loopback(const char *url) {
    const char *host = eski_url_host(url);
    char digits[INET_ADDRSTRLEN];
    struct in_addr address;
    snprintf(digits, sizeof(digits), "%.*s", (int)strspn(host, "0123456789."), host);
    return eski_url_has_host(url, "localhost") || eski_url_has_host(url, "[::1]") ||
           is_below_localhost(url) ||
           (eski_begins_with(digits, "127.") && inet_pton(AF_INET, digits, &address) == 1 &&
            eski_url_has_host(url, digits));
}

bool eski_url_is_private(const char *url) {
    return eski_begins_with(url, "https://") ||
           (eski_begins_with(url, "http://") && eski_url_is_loopback(url));
}

/* Returns the length of the text's first path component, or 0 if that component is not allowed. */
static size_t part_length(const char *text) {
    size_t length = strspn(text, NAME_LETTERS);
    return (text[length] == '/' || text[length] == '\0') && length > strspn(text, ".") ? length : 0;
}

size_t eski_name_read(const char *text, char *name, size_t capacity) {
    size_t length = part_length(text);
    length = length < capacity ? length : 0;
    memcpy(name, text, length);
    name[length] = '\0';
    return length;
}

static enum esk_err parse_prefix(const char *text, struct eski_address *address,
                                 struct esk_error *error) {
    for (size_t size = 0; *text == '/' && *++text != '\0';) {
        size_t length = part_length(text);
        if (length == 0 || size + length + 1 >= sizeof(address->prefix)) {
            return esk_fail(
                error, ESK_ERR_INVALID,
                "the prefix may have up to 500 letters, digits and -._ between single slashes");
        }
        memcpy(address->prefix + size, text, length);
        size += length;
        address->prefix[size++] = '/';
        text += length;
    }
    return ESK_OK;
}

enum esk_err eski_address_complete(struct eski_address *address, const char *endpoint,
                                   const char *bucket, bool is_in_host, const char *rest,
                                   struct esk_error *error) {
    bool has_scheme =
        eski_begins_with(endpoint, "http://") || eski_begins_with(endpoint, "https://");
    const char *host = has_scheme ? eski_url_host(endpoint) : "";
    if (strcspn(host, "/:") == 0 || host[strspn(host, NAME_LETTERS ":[]/")] != '\0' ||
        strlen(endpoint) > ENDPOINT_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the endpoint, from --tier-endpoint or from AWS's settings, must be "
                        "https://HOST or http://HOST, optionally with :PORT");
    }
    if (is_in_host && (*host == '[' || strspn(host, "0123456789.") == strcspn(host, "/:"))) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "--tier-addressing host needs an endpoint with a host name, not an IP address");
    }
    int length = (int)strlen(host) - (host[strlen(host) - 1] == '/');
    snprintf(address->bucket_url, sizeof(address->bucket_url), "%.*s%s%s%.*s%s%s",
             (int)(host - endpoint), endpoint, is_in_host ? bucket : "", is_in_host ? "." : "",
             length, host, is_in_host ? "" : "/", is_in_host ? "" : bucket);
    return parse_prefix(rest, address, error);
}

enum esk_err eski_address_parse(const struct esk_store_options *options,
                                struct eski_address *address, struct esk_error *error) {
    const char *key = options->encryption_key;
    *address = (struct eski_address){.service = eski_service_of(options->location)};
    if (key != nullptr && (*key == '\0' || key[strspn(key, NAME_LETTERS ":/")] != '\0' ||
                           strlen(key) > ENCRYPTION_KEY_BYTES_MAX)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "--tier-encryption-key must be the name of a key, with letters, digits and -._:/");
    }
    return address->service->locate(options, options->location + strlen(address->service->scheme),
                                    address, error);
}

void eski_url_escape(struct esk_buffer *url, struct esk_slice text) {
    for (size_t i = 0; i < text.size; i++) {
        bool is_plain = text.data[i] != 0 && strchr(NAME_LETTERS "~", text.data[i]) != nullptr;
        esk_buffer_format(url, is_plain ? "%c" : "%%%02X", text.data[i]);
    }
}

/* A query is signed as it is sent, so it is sorted and escaped here. */
char *eski_call_url(const struct eski_address *address, const struct esk_store_call *call,
                    struct esk_slice token) {
    if (call->method < ESK_STORE_LIST) {
        return esk_text_format("%s/%s%s", address->bucket_url, address->prefix, call->name);
    }
    struct esk_buffer url = {0}, prefix = {0}, escaped_token = {0};
    eski_url_escape(&prefix, esk_slice_text(address->prefix));
    eski_url_escape(&prefix, esk_slice_text(call->name));
    esk_buffer_u8(&prefix, 0);
    eski_url_escape(&escaped_token, token);
    esk_buffer_u8(&escaped_token, 0);
    esk_buffer_append_text(&url, address->bucket_url);
    address->service->listing->write_query(&url, (const char *)prefix.data,
                                           (const char *)escaped_token.data,
                                           call->method == ESK_STORE_LIST_FOLDERS);
    esk_buffer_u8(&url, 0);
    esk_buffer_fini(&prefix);
    esk_buffer_fini(&escaped_token);
    return (char *)url.data;
}
