/* SPDX-License-Identifier: Apache-2.0 */
/* Parses HTTP/1.1 requests: the head (request line and headers), which is checked more strictly
 * than by llhttp, and chunked bodies. Does no I/O, reads no clock and may run on any thread; each
 * object has one owner. After a request is rejected the connection must be closed, because the
 * start of the next request is unknown. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

/* The limit for the request line and headers together. */
#define ESK_HTTP_HEAD_BYTES_MAX (16 * 1024)
/* So much of the header Last-Event-ID does not count. A head still fits a connection's window. */
#define ESK_HTTP_EVENT_ID_BYTES_MAX (48 * 1024)
#define ESK_HTTP_HEADERS_MAX 100
/* Chunk sizes, extensions and trailers may take this many bytes, plus ESK_HTTP_CHUNK_FRAMING_FACTOR
 * bytes for each byte of the body. */
#define ESK_HTTP_CHUNK_FRAMING_BYTES (16 * 1024)
#define ESK_HTTP_CHUNK_FRAMING_FACTOR 8

enum esk_http_method {
    ESK_HTTP_GET,
    ESK_HTTP_HEAD,
    ESK_HTTP_POST,
    ESK_HTTP_PUT,
    ESK_HTTP_DELETE,
    ESK_HTTP_OPTIONS, /* Used only for CORS preflight requests; no route has this method. */
    ESK_HTTP_OTHER,   /* A valid method that no route uses. */
};

struct esk_http_header {
    struct esk_slice name;
    struct esk_slice value; /* Has no leading or trailing white space. */
};

/* A parsed request head. All slices point into the input. */
struct esk_http_head {
    /* The head's size in bytes, including leading empty lines and the final empty line. */
    size_t size;
    enum esk_http_method method;
    /* The target's path, still percent-encoded. It begins with "/" or is "*". */
    struct esk_slice path;
    struct esk_slice query; /* The part of the target after "?", still percent-encoded. */
    bool is_http_1_0;
    bool keep_alive; /* Another request may follow on the connection. */
    bool expects_continue;
    bool is_chunked;
    bool is_coded;           /* The request has a Content-Encoding header. */
    uint64_t content_length; /* 0 if there is no Content-Length header. */
    /* The host from an absolute target or else from the Host header, and the values of the Origin
     * and Sec-Fetch-Site headers that browsers send. `data` is nullptr if absent. */
    struct esk_slice host;
    struct esk_slice origin;
    struct esk_slice fetch_site;
    uint32_t header_count;
    struct esk_http_header headers[ESK_HTTP_HEADERS_MAX];
};

/* Parses the head at the start of `input`. Set *scanned to 0 for a new head. On ESK_ERR_AGAIN the
 * head is incomplete: call again with the same bytes plus the new ones. Returns ESK_ERR_INVALID
 * with a reason for a malformed head, and ESK_ERR_HEADERS_TOO_LARGE if the head exceeds
 * ESK_HTTP_HEAD_BYTES_MAX or ESK_HTTP_HEADERS_MAX. */
enum esk_err esk_http_head_parse(struct esk_slice input, size_t *scanned,
                                 struct esk_http_head *head, struct esk_error *error);

/* Returns the value of a single-valued header; `data` is nullptr if the header is absent. `name`
 * must be in lower case. */
struct esk_slice esk_http_header_find(const struct esk_http_head *head, const char *name);

/* Returns a header's value from a rejected or incomplete head, using only a scan of its lines. If
 * the header is not found, `data` is nullptr and *is_whole is set to whether the head's end was
 * reached. */
struct esk_slice esk_http_header_scan(struct esk_slice input, const char *name, bool *is_whole);

/* --- Decoding a chunked body --- */

struct esk_http_chunks;
struct esk_http_chunks *esk_http_chunks_create(void); /* The caller owns the result. */
void esk_http_chunks_destroy(struct esk_http_chunks *chunks);
/* Consumes the next bytes after the head and appends the decoded data to `body`. Trailers are
 * discarded. Returns:
 * - ESK_OK if the body is complete. The next request begins at offset *consumed.
 * - ESK_ERR_AGAIN if all input was consumed and more is needed.
 * - ESK_ERR_TOO_LARGE if the body exceeds body_bytes_max.
 * - ESK_ERR_INVALID if the body is malformed or exceeds the framing limit. */
enum esk_err esk_http_chunks_feed(struct esk_http_chunks *chunks, struct esk_slice input,
                                  size_t body_bytes_max, struct esk_buffer *body, size_t *consumed,
                                  struct esk_error *error);
