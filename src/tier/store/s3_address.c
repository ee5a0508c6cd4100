/* SPDX-License-Identifier: Apache-2.0 */
/* Parses --tier and its related options, and builds the URL of each call. No I/O. */
#include "tier/store/store_private.h"

#include <arpa/inet.h>
#include <stdio.h>

#define NAME_LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"
#define BUCKET_BYTES_MAX 63
#define ENDPOINT_BYTES_MAX 300

static bool begins_with(const char *text, const char *beginning) {
    return strncmp(text, beginning, strlen(beginning)) == 0;
}

const char *eski_aws_domain(const char *region) {
    return begins_with(region, "cn-") ? "amazonaws.com.cn" : "amazonaws.com";
}

const char *eski_url_host(const char *url) {
    const char *separator = strstr(url, "://");
    return separator != NULL ? separator + 3 : url;
}

const char *eski_url_path(const char *url) {
    const char *host = eski_url_host(url);
    return host + strcspn(host, "/?#");
}

/* Only a port may follow the host. In http://127.0.0.1:1@example.com, the apparent host is a user
 * name. */
bool eski_url_has_host(const char *url, const char *host) {
    if (!begins_with(eski_url_host(url), host)) {
        return false;
    }
    const char *rest = eski_url_host(url) + strlen(host);
    rest += *rest == ':' ? 1 + strspn(rest + 1, "0123456789") : 0;
    return rest == eski_url_path(url);
}

bool eski_url_is_loopback(const char *url) {
    const char *host = eski_url_host(url);
    char digits[INET_ADDRSTRLEN];
    struct in_addr address;
    snprintf(digits, sizeof(digits), "%.*s", (int)strspn(host, "0123456789."), host);
    return eski_url_has_host(url, "localhost") || eski_url_has_host(url, "[::1]") ||
           (begins_with(digits, "127.") && inet_pton(AF_INET, digits, &address) == 1 &&
            eski_url_has_host(url, digits));
}

/* Returns the length of the text's first path component, or 0 if that component is not allowed. */
static size_t part_length(const char *text) {
    size_t length = strspn(text, NAME_LETTERS);
    return (text[length] == '/' || text[length] == '\0') && length > strspn(text, ".") ? length : 0;
}

static enum esk_err parse_prefix(const char *text, struct eski_s3_address *address,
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

static enum esk_err parse_endpoint(const char *endpoint, const char *bucket,
                                   struct eski_s3_address *address, struct esk_error *error) {
    bool has_scheme = begins_with(endpoint, "http://") || begins_with(endpoint, "https://");
    const char *host = has_scheme ? strchr(endpoint, '/') + 2 : "";
    size_t length = strlen(endpoint);
    if (strcspn(host, "/:") == 0 || host[strspn(host, NAME_LETTERS ":[]/")] != '\0' ||
        length > ENDPOINT_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the endpoint must be https://HOST or http://HOST, optionally with :PORT");
    }
    snprintf(address->bucket_url, sizeof(address->bucket_url), "%.*s/%s",
             (int)length - (endpoint[length - 1] == '/'), endpoint, bucket);
    return ESK_OK;
}

enum esk_err eski_s3_address_parse(const struct esk_store_options *options,
                                   struct eski_s3_address *address, struct esk_error *error) {
    const char *region = options->region != NULL ? options->region : "us-east-1";
    const char *path = options->location + strlen(ESKI_S3_SCHEME);
    char bucket[BUCKET_BYTES_MAX + 1] = "";
    size_t length = part_length(path);
    *address = (struct eski_s3_address){0};
    if (length == 0 || length > BUCKET_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the bucket's name must have 1 to 63 letters, digits and -._");
    }
    if (region[part_length(region)] != '\0' || strlen(region) >= sizeof(address->region)) {
        return esk_fail(error, ESK_ERR_INVALID, "the region must be a name such as eu-central-1");
    }
    memcpy(bucket, path, length);
    memcpy(address->region, region, strlen(region));
    enum esk_err err = parse_prefix(path + length, address, error);
    if (err != ESK_OK || options->endpoint != NULL) {
        return err != ESK_OK ? err : parse_endpoint(options->endpoint, bucket, address, error);
    }
    const char *domain = eski_aws_domain(region);
    if (strchr(bucket, '.') != NULL) { /* The wildcard certificate does not cover dotted names. */
        snprintf(address->bucket_url, sizeof(address->bucket_url), "https://s3.%s.%s/%s", region,
                 domain, bucket);
    } else {
        snprintf(address->bucket_url, sizeof(address->bucket_url), "https://%s.s3.%s.%s", bucket,
                 region, domain);
    }
    return ESK_OK;
}

void eski_url_escape(struct esk_buffer *url, struct esk_slice text) {
    for (size_t i = 0; i < text.size; i++) {
        bool is_plain = text.data[i] != 0 && strchr(NAME_LETTERS "~", text.data[i]) != NULL;
        esk_buffer_format(url, is_plain ? "%c" : "%%%02X", text.data[i]);
    }
}

/* A query is signed as it is sent, so it is sorted and escaped here. */
char *eski_s3_url(const struct eski_s3_address *address, const struct esk_store_call *call,
                  struct esk_slice token) {
    if (call->method < ESK_STORE_LIST) {
        return esk_text_format("%s/%s%s", address->bucket_url, address->prefix, call->name);
    }
    struct esk_buffer url = {0};
    esk_buffer_format(&url, "%s/?", address->bucket_url);
    if (token.size > 0) {
        esk_buffer_append_text(&url, "continuation-token=");
        eski_url_escape(&url, token);
        esk_buffer_u8(&url, '&');
    }
    esk_buffer_format(&url, "%slist-type=2&prefix=",
                      call->method == ESK_STORE_LIST_FOLDERS ? "delimiter=%2F&" : "");
    eski_url_escape(&url, esk_slice_text(address->prefix));
    eski_url_escape(&url, esk_slice_text(call->name));
    esk_buffer_u8(&url, 0);
    return (char *)url.data;
}
