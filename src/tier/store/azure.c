/* SPDX-License-Identifier: Apache-2.0 */
/* The addresses, listings and headers of Azure Blob Storage, with its Shared Key signature. Each
 * object is a block blob that one Put Blob request writes. Azure has no CRC-32C, so every upload is
 * read back. No I/O. */
#include "tier/store/credentials_private.h"

#include "wire/json/base64.h"

#include <gnutls/crypto.h>
#include <inttypes.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define API_VERSION "2021-08-06"
#define ACCOUNT_BYTES_MAX 24
#define CONTAINER_BYTES_MAX 63
#define DIGEST_BYTES 32
#define FORM "az://ACCOUNT/CONTAINER/PREFIX"

static enum esk_err locate(const struct esk_store_options *options, const char *path,
                           struct eski_address *address, struct esk_error *error) {
    const char *account = address->account;
    const char *in_environment = eski_variable("AZURE_STORAGE_ACCOUNT", nullptr);
    char container[CONTAINER_BYTES_MAX + 1], azure[96];
    size_t length = eski_name_read(path, address->account, ACCOUNT_BYTES_MAX + 1);
    if (length == 0 || strspn(account, "abcdefghijklmnopqrstuvwxyz0123456789") < length) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "expected " FORM
                        ", with an account of up to 24 lower-case letters and digits");
    }
    /* Other programs write az://CONTAINER, and such a URL would send the keys to a stranger's
     * account. */
    if (in_environment != nullptr && strcmp(in_environment, account) != 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "expected " FORM
                        ", but AZURE_STORAGE_ACCOUNT names another account than '%s'",
                        account);
    }
    path += length + (path[length] == '/');
    if ((length = eski_name_read(path, container, sizeof(container))) == 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "expected " FORM
                        ", with a container of up to 63 letters, digits and hyphens");
    }
    snprintf(azure, sizeof(azure), "https://%s.blob.core.windows.net", account);
    return eski_address_complete(address, options->endpoint != nullptr ? options->endpoint : azure,
                                 container, false, path + length, error);
}

/* The default page of 5,000 blobs could exceed the limit for a response. */
static void write_query(struct esk_buffer *url, const char *prefix, const char *token,
                        bool lists_folders) {
    esk_buffer_format(url, "?comp=list%s", lists_folders ? "&delimiter=%2F" : "");
    if (*token != '\0') {
        esk_buffer_format(url, "&marker=%s", token);
    }
    esk_buffer_format(url, "&maxresults=1000%s%s&restype=container",
                      *prefix != '\0' ? "&prefix=" : "", prefix);
}

/* --- The Shared Key signature --- */

/* Appends the account, the path, and a line NAME:VALUE for each parameter of the sorted query. */
static void append_resource(const struct eski_request *request, struct esk_buffer *text) {
    const char *at = eski_url_path(request->url);
    esk_buffer_format(text, "/%s", request->address->account);
    for (; *at != '\0'; at++) {
        if (*at == '%') {
            const char digits[] = {at[1], at[2], '\0'};
            esk_buffer_u8(text, (uint8_t)strtoul(digits, nullptr, 16));
            at += 2;
        } else {
            esk_buffer_u8(text, *at == '?' || *at == '&' ? '\n' : *at == '=' ? ':' : (uint8_t)*at);
        }
    }
}

/* Appends the Authorization header. The signed text has a line for each of eleven standard headers,
 * of which only the third (Content-Length, unless it is 0) and the last (Range) are used. */
static bool sign(const struct eski_request *request, const struct eski_header *headers,
                 size_t count, struct esk_buffer *lines) {
    const struct esk_store_call *call = request->call;
    uint8_t key[sizeof(request->keys->secret)], digest[DIGEST_BYTES];
    char signature[2 * DIGEST_BYTES] = "";
    struct esk_buffer text = {0};
    size_t key_bytes;
    esk_buffer_format(&text, "%s\n\n\n", request->method);
    if (call->method == ESK_STORE_PUT && call->object_bytes > 0) {
        esk_buffer_format(&text, "%" PRIu64, call->object_bytes);
    }
    esk_buffer_format(&text, "\n\n\n\n\n\n\n\n%s\n", request->range);
    for (size_t i = 0; i < count; i++) {
        if (*headers[i].value != '\0') {
            esk_buffer_format(&text, "%s:%s\n", headers[i].name, headers[i].value);
        }
    }
    append_resource(request, &text);
    bool is_signed =
        esk_base64_decode(esk_slice_text(request->keys->secret), key, &key_bytes) &&
        gnutls_hmac_fast(GNUTLS_MAC_SHA256, key, key_bytes, text.data, text.size, digest) == 0;
    if (is_signed) {
        esk_base64_encode(esk_slice(digest, sizeof(digest)), (uint8_t *)signature);
        esk_buffer_format(lines, "Authorization: SharedKey %s:%s", request->address->account,
                          signature);
        esk_buffer_u8(lines, 0);
    }
    esk_buffer_fini(&text);
    return is_signed;
}

static bool write_headers(const struct eski_request *request, struct esk_buffer *lines) {
    const time_t seconds = request->wall_ms / 1000;
    struct tm calendar = {0};
    char date[64];
    gmtime_r(&seconds, &calendar);
    if (strftime(date, sizeof(date), "%a, %d %b %Y %H:%M:%S GMT", &calendar) == 0) {
        return false;
    }
    const struct eski_header headers[] = {
        {"x-ms-blob-type", request->call->method == ESK_STORE_PUT ? "BlockBlob" : ""},
        {"x-ms-date", date},
        {"x-ms-encryption-scope", eski_request_encryption_key(request)},
        {"x-ms-version", API_VERSION},
    };
    const size_t count = countof(headers);
    for (size_t i = 0; i < count; i++) {
        eski_header_append(lines, headers[i]);
    }
    return request->keys->kind != ESKI_KEYS_SIGNING || sign(request, headers, count, lines);
}

static const struct eski_listing_format listing_format = {
    .write_query = write_query,
    .root_tag = "EnumerationResults",
    .object_tag = "Name",
    .folder_tag = "Name",
    .token_tag = "NextMarker",
};

const struct eski_service eski_azure_service = {
    .scheme = "az://",
    .authorities_variable = "SSL_CERT_FILE",
    .listing = &listing_format,
    .locate = locate,
    .choose_provider = eski_azure_choose_provider,
    .write_headers = write_headers,
};
