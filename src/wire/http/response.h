/* SPDX-License-Identifier: Apache-2.0 */
/* Formats HTTP response heads and chunk framing. Does no I/O. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#define ESK_HTTP_RESPONSE_HEAD_BYTES_MAX 1952
#define ESK_HTTP_ORIGIN_BYTES_MAX 300
#define ESK_HTTP_MORE_BYTES_MAX 300
#define ESK_HTTP_WARNING_BYTES_MAX 400
#define ESK_HTTP_DATE_BYTES 30           /* Includes the terminating NUL. */
#define ESK_HTTP_CHUNK_HEAD_BYTES_MAX 10 /* 8 hex digits, CRLF */
#define ESK_HTTP_CONTINUE "HTTP/1.1 100 Continue\r\n\r\n"
#define ESK_HTTP_LAST_CHUNK "0\r\n\r\n"

struct esk_http_response {
    int status;
    const char *content_type; /* nullptr for a response without a body. */
    const char *date;         /* The text from esk_http_date, or nullptr for no Date header. */
    const char *allow;        /* The Allow header's value, at most 128 bytes, or nullptr. */
    /* The origin that CORS allows to read the response, at most ESK_HTTP_ORIGIN_BYTES_MAX, or
     * nullptr. */
    const char *cors_origin;
    bool is_preflight;   /* With cors_origin, adds the allowed methods and headers. */
    bool varies;         /* Adds "Vary: Origin"; set when any CORS origins are allowed. */
    bool no_store;       /* Adds "Cache-Control: no-store". */
    bool is_unconfirmed; /* Adds "X-Es-Unconfirmed: true". */
    bool is_stream;      /* Adds "X-Accel-Buffering: no", without which nginx holds events back. */
    bool asks_for_key;   /* Adds a WWW-Authenticate header for Bearer (RFC 6750). */
    bool is_token_invalid; /* With asks_for_key, says that the request's token was refused. */
    bool offers_basic;     /* With asks_for_key, adds such a header for Basic (RFC 7617). */
    /* Adds "Transfer-Encoding: chunked". If neither this nor has_length is set, closing the
     * connection ends the body. */
    bool is_chunked;
    bool has_length; /* Adds a Content-Length header with content_length. */
    uint64_t content_length;
    bool closes;            /* Adds "Connection: close". */
    bool keeps_alive;       /* Adds "Connection: keep-alive", which HTTP/1.0 clients need. */
    unsigned retry_after_s; /* 0 for no Retry-After header. */
    /* Additional header lines, each preceded by CRLF, at most ESK_HTTP_MORE_BYTES_MAX, or nullptr.
     */
    const char *more;
    /* The X-Es-Warning value in printable ASCII, at most ESK_HTTP_WARNING_BYTES_MAX, or nullptr. */
    const char *warning;
};

/* Writes the head, including the final empty line, and returns its size. */
size_t esk_http_response_head(const struct esk_http_response *response,
                              uint8_t head[ESK_HTTP_RESPONSE_HEAD_BYTES_MAX]);

/* Writes a chunk's size line and returns its length. The caller writes CRLF after the chunk's
 * data. */
size_t esk_http_chunk_head(uint32_t size, uint8_t head[ESK_HTTP_CHUNK_HEAD_BYTES_MAX]);

/* Formats a Unix time in seconds, up to the year 9999, as "Thu, 24 Dec 2026 18:30:00 GMT" (RFC
 * 9110, 5.6.7). */
void esk_http_date(int64_t seconds, char text[ESK_HTTP_DATE_BYTES]);

/* Returns the reason phrase, such as "Not Found", or "Unknown" for a status that Esker never
 * sends. */
const char *esk_http_reason(int status);
