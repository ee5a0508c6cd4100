/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes the content codings of a request body (RFC 9110, 8.4). Does no I/O and may run on any
 * thread. */
#pragma once

#include "wire/http/head.h"

enum esk_http_coding {
    ESK_HTTP_PLAIN,
    ESK_HTTP_GZIP,    /* RFC 1952; several members may be concatenated. */
    ESK_HTTP_DEFLATE, /* RFC 1950, or the raw RFC 1951 stream that some clients send. */
};
#define ESK_HTTP_CODINGS "gzip, deflate" /* The value of the Accept-Encoding header. */

/* Determines the coding from the Content-Encoding headers. Returns ESK_ERR_CODING, with the
 * coding's name in the error text, for an unsupported coding or for more than one coding. */
enum esk_err esk_http_coding_find(const struct esk_http_head *head, enum esk_http_coding *coding,
                                  struct esk_error *error);

/* Returns whether the Accept-Encoding headers allow a response in gzip (RFC 9110, 12.5.3). */
bool esk_http_accepts_gzip(const struct esk_http_head *head);

/* Appends the decompressed body, at most limit_bytes, to `output`. Blocks while it computes and
 * needs about 40 KiB of working memory. Returns ESK_ERR_INVALID if the input is not in that coding,
 * is damaged or is truncated, and ESK_ERR_TOO_LARGE if the body exceeds limit_bytes. After an error
 * the appended bytes must be discarded. */
enum esk_err esk_http_inflate(enum esk_http_coding coding, struct esk_slice input,
                              size_t limit_bytes, struct esk_buffer *output,
                              struct esk_error *error);
