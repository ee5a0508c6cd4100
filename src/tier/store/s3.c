/* SPDX-License-Identifier: Apache-2.0 */
/* The addresses, listings and headers of S3 and of the services that are compatible with it. No
 * I/O. */
#include "tier/store/credentials_private.h"

#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#define BUCKET_BYTES_MAX 63
#define UNSIGNED_PAYLOAD "UNSIGNED-PAYLOAD"

/* The table follows partitions.json in Amazon's SDKs. They too give an unknown region the domain of
 * the standard partition, which GovCloud shares. */
const char *eski_aws_domain(const char *region) {
    static const char *const partitions[][2] = {
        {"cn-", "amazonaws.com.cn"},    {"eusc-", "amazonaws.eu"},
        {"us-iso-", "c2s.ic.gov"},      {"us-isob-", "sc2s.sgov.gov"},
        {"eu-isoe-", "cloud.adc-e.uk"}, {"us-isof-", "csp.hci.ic.gov"},
    };
    for (size_t i = 0; i < countof(partitions); i++) {
        if (eski_begins_with(region, partitions[i][0])) {
            return partitions[i][1];
        }
    }
    return "amazonaws.com";
}

static enum esk_err locate(const struct esk_store_options *options, const char *path,
                           struct eski_address *address, struct esk_error *error) {
    const char *region = options->region != nullptr ? options->region : "us-east-1";
    char bucket[BUCKET_BYTES_MAX + 1], amazon[128];
    size_t length = eski_name_read(path, bucket, sizeof(bucket));
    if (length == 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the bucket's name must have 1 to 63 letters, digits and -._");
    }
    if (region[eski_name_read(region, address->region, sizeof(address->region))] != '\0') {
        return esk_fail(error, ESK_ERR_INVALID, "the region must be a name such as eu-central-1");
    }
    if (options->encryption_key != nullptr && options->encryption < ESK_STORE_ENCRYPTION_KMS) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "--tier-encryption-key needs --tier-encryption sse-kms or dsse-kms");
    }
    /* Amazon's wildcard certificate does not cover names with dots. */
    bool is_in_host = options->addressing == ESK_STORE_ADDRESSING_AUTO
                          ? options->endpoint == nullptr && strchr(bucket, '.') == nullptr
                          : options->addressing == ESK_STORE_ADDRESSING_HOST;
    snprintf(amazon, sizeof(amazon), "https://s3.%s.%s", address->region, eski_aws_domain(region));
    return eski_address_complete(address, options->endpoint != nullptr ? options->endpoint : amazon,
                                 bucket, is_in_host, path + length, error);
}

static void write_query(struct esk_buffer *url, const char *prefix, const char *token,
                        bool lists_folders) {
    esk_buffer_append_text(url, "/?");
    if (*token != '\0') {
        esk_buffer_format(url, "continuation-token=%s&", token);
    }
    esk_buffer_format(url, "%slist-type=2&prefix=%s", lists_folders ? "delimiter=%2F&" : "",
                      prefix);
}

static bool write_headers(const struct eski_request *request, struct esk_buffer *lines) {
    static const char *const encryptions[] = {[ESK_STORE_ENCRYPTION_DEFAULT] = "",
                                              [ESK_STORE_ENCRYPTION_S3] = "AES256",
                                              [ESK_STORE_ENCRYPTION_KMS] = "aws:kms",
                                              [ESK_STORE_ENCRYPTION_DUAL_KMS] = "aws:kms:dsse"};
    const char *url = request->url;
    char host[sizeof(request->address->bucket_url)], timestamp[ESKI_S3_TIMESTAMP_BYTES];
    snprintf(host, sizeof(host), "%.*s", (int)(eski_url_path(url) - eski_url_host(url)),
             eski_url_host(url));
    eski_s3_timestamp(request->wall_ms, timestamp);
    /* S3 refuses the headers of encryption on any request but an upload. */
    const struct eski_header headers[] = {
        {"host", host},
        {"x-amz-checksum-crc32c", request->checksum},
        {"x-amz-content-sha256", UNSIGNED_PAYLOAD},
        {"x-amz-date", timestamp},
        {"x-amz-security-token", request->keys->token},
        {"x-amz-server-side-encryption",
         request->call->method == ESK_STORE_PUT ? encryptions[request->options->encryption] : ""},
        {"x-amz-server-side-encryption-aws-kms-key-id", eski_request_encryption_key(request)},
    };
    const struct eski_s3_request signed_request = {
        .method = request->method,
        .url = url,
        .region = request->address->region,
        .timestamp = timestamp,
        .payload_hash = UNSIGNED_PAYLOAD,
        .headers = headers,
        .header_count = countof(headers),
    };
    char *authorization = eski_s3_authorization(&signed_request, request->keys);
    if (authorization == nullptr) {
        return false;
    }
    for (size_t i = 0; i < signed_request.header_count; i++) {
        eski_header_append(lines, headers[i]);
    }
    eski_header_append(lines, (struct eski_header){"Authorization", authorization});
    free(authorization);
    return true;
}

const struct eski_listing_format eski_s3_listing_format = {
    .write_query = write_query,
    .root_tag = "ListBucketResult",
    .object_tag = "Key",
    .folder_tag = "Prefix",
    .token_tag = "NextContinuationToken",
};

const struct eski_service eski_s3_service = {
    .scheme = "s3://",
    .authorities_variable = "AWS_CA_BUNDLE",
    .has_checksums = true,
    .listing = &eski_s3_listing_format,
    .locate = locate,
    .choose_provider = eski_s3_choose_provider,
    .write_headers = write_headers,
};
