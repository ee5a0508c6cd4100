/* SPDX-License-Identifier: Apache-2.0 */
/* AWS Signature Version 4 for requests to a bucket. libcurl can sign too, but its releases disagree
 * about queries: 8.14.1 signs "%2B" wrongly, and continuation tokens contain it. The URLs from
 * address.c are already sorted and escaped, so they are signed exactly as they are sent. */
#include "tier/store/store_private.h"

#include <gnutls/crypto.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define DIGEST_BYTES 32
#define DATE_DIGITS 8
#define ALGORITHM "AWS4-HMAC-SHA256"

static void append_hex(struct esk_buffer *out, const uint8_t digest[DIGEST_BYTES]) {
    for (size_t i = 0; i < DIGEST_BYTES; i++) {
        esk_buffer_format(out, "%02x", digest[i]);
    }
}

/* Computes an HMAC chain over `parts`. The secret is the first key, and each result is the key for
 * the next part. */
static bool compute_signature(const char *secret, const struct esk_slice *parts, size_t count,
                              uint8_t digest[DIGEST_BYTES]) {
    uint8_t key[sizeof("AWS4") + sizeof(((struct eski_keys *)0)->secret)];
    size_t size = (size_t)snprintf((char *)key, sizeof(key), "AWS4%s", secret);
    for (size_t i = 0; i < count; i++, size = DIGEST_BYTES) {
        if (gnutls_hmac_fast(GNUTLS_MAC_SHA256, key, size, parts[i].data, parts[i].size, digest)) {
            return false;
        }
        memcpy(key, digest, DIGEST_BYTES);
    }
    return true;
}

/* Appends the canonical request to `out`, and the names of the signed headers to `names`. */
static void describe_request(const struct eski_s3_request *request, struct esk_buffer *out,
                             struct esk_buffer *names) {
    const char *path = eski_url_path(request->url);
    size_t path_size = strcspn(path, "?");
    esk_buffer_format(out, "%s\n%.*s\n%s\n", request->method, (int)path_size, path,
                      path + path_size + (path[path_size] == '?'));
    for (size_t i = 0; i < request->header_count; i++) {
        const struct eski_header *header = &request->headers[i];
        if (*header->value != '\0') {
            esk_buffer_format(out, "%s:%s\n", header->name, header->value);
            esk_buffer_format(names, "%s%s", names->size > 0 ? ";" : "", header->name);
        }
    }
    esk_buffer_format(out, "\n%.*s\n%s", (int)names->size, (const char *)names->data,
                      request->payload_hash);
}

void eski_s3_timestamp(int64_t wall_ms, char text[ESKI_S3_TIMESTAMP_BYTES]) {
    const time_t seconds = wall_ms / 1000;
    struct tm calendar = {0};
    gmtime_r(&seconds, &calendar);
    if (strftime(text, ESKI_S3_TIMESTAMP_BYTES, "%Y%m%dT%H%M%SZ", &calendar) == 0) {
        memcpy(text, "99991231T235959Z", ESKI_S3_TIMESTAMP_BYTES);
    }
}

char *eski_s3_authorization(const struct eski_s3_request *request, const struct eski_keys *keys) {
    struct esk_buffer text = {0}, names = {0}, value = {0};
    uint8_t digest[DIGEST_BYTES] = {0};
    char *scope = esk_text_format("%.*s/%s/s3/aws4_request", DATE_DIGITS, request->timestamp,
                                  request->region);
    describe_request(request, &text, &names);
    bool is_hashed = gnutls_hash_fast(GNUTLS_DIG_SHA256, text.data, text.size, digest) == 0;
    text.size = 0;
    esk_buffer_format(&text, ALGORITHM "\n%s\n%s\n", request->timestamp, scope);
    append_hex(&text, digest);
    const struct esk_slice parts[] = {esk_slice(request->timestamp, DATE_DIGITS),
                                      esk_slice_text(request->region), esk_slice_text("s3"),
                                      esk_slice_text("aws4_request"), esk_buffer_slice(&text)};
    if (is_hashed && compute_signature(keys->secret, parts, countof(parts), digest)) {
        esk_buffer_format(&value,
                          ALGORITHM " Credential=%s/%s, SignedHeaders=%.*s, Signature=", keys->id,
                          scope, (int)names.size, (const char *)names.data);
        append_hex(&value, digest);
        esk_buffer_u8(&value, 0);
    }
    free(scope);
    esk_buffer_fini(&text);
    esk_buffer_fini(&names);
    return (char *)value.data;
}
