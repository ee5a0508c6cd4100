/* SPDX-License-Identifier: Apache-2.0 */
/* The addresses and headers of Google Cloud Storage. Its XML API lists objects and reports errors
 * as S3 does, and takes OAuth access tokens. No I/O. */
#include "tier/store/credentials_private.h"

#include <stdlib.h>

#define BUCKET_BYTES_MAX 222 /* The limit for a name with dots. */

static enum esk_err locate(const struct esk_store_options *options, const char *path,
                           struct eski_address *address, struct esk_error *error) {
    char bucket[BUCKET_BYTES_MAX + 1];
    size_t length = eski_name_read(path, bucket, sizeof(bucket));
    if (length == 0) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the bucket's name must have 1 to 222 letters, digits and -._");
    }
    return eski_address_complete(address,
                                 options->endpoint != nullptr ? options->endpoint
                                                              : "https://storage.googleapis.com",
                                 bucket, false, path + length, error);
}

static bool write_headers(const struct eski_request *request, struct esk_buffer *lines) {
    char *hash = esk_text_format("crc32c=%s", request->checksum);
    eski_header_append(lines,
                       (struct eski_header){"x-goog-hash", *request->checksum != '\0' ? hash : ""});
    eski_header_append(lines, (struct eski_header){"x-goog-encryption-kms-key-name",
                                                   eski_request_encryption_key(request)});
    free(hash);
    return true;
}

const struct eski_service eski_google_service = {
    .scheme = "gs://",
    .authorities_variable = "SSL_CERT_FILE",
    .has_checksums = true,
    .limits_rewrites = true,
    .listing = &eski_s3_listing_format,
    .locate = locate,
    .choose_provider = eski_google_choose_provider,
    .write_headers = write_headers,
};
