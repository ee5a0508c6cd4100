/* SPDX-License-Identifier: Apache-2.0 */
/* A strict parser of HTTP/1.1 responses: a status line, headers, and a body that has a
 * Content-Length, is chunked, or ends with the connection. Interim (1xx) responses are skipped. The
 * parser does no I/O and has a single owner. After a parse error the connection must be closed. */
#pragma once

#include "base/error.h"
#include "base/memory.h"

#include <llhttp.h>

/* The limit for a response's head. It also limits the chunk lines and trailers between two bytes of
 * the body. */
#define ESK_HTTP_ANSWER_HEAD_BYTES_MAX (16 * 1024)
/* The limit for a buffered body. It allows for the largest --max-fetch-bytes (64 MiB) with every
 * byte escaped as six. */
#define ESK_HTTP_ANSWER_BODY_BYTES_MAX (UINT64_C(1) << 30)
#define ESK_HTTP_ANSWER_TAIL_BYTES 128

enum esk_http_answer_state {
    ESK_HTTP_ANSWER_HEAD,
    ESK_HTTP_ANSWER_BODY,   /* The body has a length or is chunked. */
    ESK_HTTP_ANSWER_TO_END, /* The body ends with the connection. */
    ESK_HTTP_ANSWER_DONE,
};

struct esk_http_answer {
    enum esk_http_answer_state state;
    int status;
    uint64_t retry_after_s;             /* 0 without a Retry-After header */
    char warning[ESK_ERROR_TEXT_BYTES]; /* The X-Es-Warning header; empty without one. */
    bool keeps_alive;
    bool is_unconfirmed; /* The response has the header X-Es-Unconfirmed. */
    bool keeps_body;     /* Collect the body in `body`; otherwise only `tail` is kept. */
    uint64_t body_bytes; /* The body bytes received so far. */
    struct esk_buffer body;
    uint8_t tail[ESK_HTTP_ANSWER_TAIL_BYTES]; /* the body's last bytes */
    size_t tail_size;
    /* The remaining members are internal. */
    llhttp_t parser;
    struct esk_buffer text; /* An incomplete head. */
    struct esk_slice name;  /* The name of the current header, while the head is parsed. */
    bool has_length;
    bool has_encoding;
    bool is_in_chunk;     /* A chunk's size line has been read, but not the chunk's end. */
    size_t framing_bytes; /* The bytes of chunk lines and trailers since the last body byte. */
    const char *counted;  /* The end of the input that framing_bytes includes. */
    const char *refusal;  /* Why a callback stopped llhttp, or nullptr. */
};

void esk_http_answer_init(struct esk_http_answer *answer, bool keeps_body);
void esk_http_answer_fini(struct esk_http_answer *answer);
/* Resets the parser for the connection's next response. */
void esk_http_answer_begin(struct esk_http_answer *answer);

/* Parses the next bytes. Returns ESK_OK when the response is complete, with the number of bytes
 * used in *consumed; ESK_ERR_AGAIN if all input was consumed and more is needed; or ESK_ERR_CORRUPT
 * for an invalid or unsupported response. `error` may be nullptr. */
enum esk_err esk_http_answer_feed(struct esk_http_answer *answer, struct esk_slice input,
                                  size_t *consumed, struct esk_error *error);
/* Handles the end of the connection. Returns ESK_OK if that completes the response, and otherwise
 * ESK_ERR_UNAVAILABLE. */
enum esk_err esk_http_answer_end(struct esk_http_answer *answer, struct esk_error *error);
