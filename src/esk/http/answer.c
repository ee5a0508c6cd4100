/* SPDX-License-Identifier: Apache-2.0 */
/* llhttp parses the response. The head is collected first and passed to llhttp whole, so that no
 * header arrives in pieces; body bytes are passed as they arrive. This file adds the size limits,
 * and refuses what only some versions of llhttp refuse. */
#include "esk/http/answer.h"

#include "base/list.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define ANSWER_OF(llhttp) ESK_CONTAINER(llhttp, struct esk_http_answer, parser)

void esk_http_answer_init(struct esk_http_answer *answer, bool keeps_body) {
    memset(answer, 0, sizeof(*answer));
    esk_buffer_init(&answer->text);
    esk_buffer_init(&answer->body);
    answer->keeps_body = keeps_body;
}

void esk_http_answer_fini(struct esk_http_answer *answer) {
    esk_buffer_fini(&answer->text);
    esk_buffer_fini(&answer->body);
}

void esk_http_answer_begin(struct esk_http_answer *answer) {
    answer->state = ESK_HTTP_ANSWER_HEAD;
    answer->status = 0;
    answer->is_unconfirmed = false;
    answer->warning[0] = '\0';
    answer->body_bytes = answer->retry_after_s = 0;
    answer->text.size = answer->body.size = answer->tail_size = 0;
}

static enum esk_err refuse_as_no_http(struct esk_error *error, const char *reason) {
    return esk_fail(error, ESK_ERR_CORRUPT, "the server's answer is not HTTP/1.1: %s", reason);
}

/* Returns the value with which a callback stops llhttp. */
static int stop(struct esk_http_answer *answer, const char *reason) {
    answer->refusal = reason;
    return -1;
}

/* --- llhttp's callbacks for the head; they ignore trailers --- */

static bool is_text(struct esk_slice value, const char *text) {
    return value.size == strlen(text) &&
           strncasecmp((const char *)value.data, text, value.size) == 0;
}

/* Parses a Retry-After value in seconds. Returns 0 for a date, or for a number too large to be a
 * delay. */
static uint64_t read_seconds(struct esk_slice text) {
    uint64_t seconds = 0;
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || seconds > INT32_MAX / 2) {
            return 0;
        }
        seconds = seconds * 10 + (uint64_t)(text.data[i] - '0');
    }
    return seconds;
}

static int on_header_field(llhttp_t *parser, const char *at, size_t size) {
    struct esk_http_answer *answer = ANSWER_OF(parser);
    if (answer->state != ESK_HTTP_ANSWER_HEAD) {
        return 0;
    }
    answer->name = esk_slice(at, size);
    if (is_text(answer->name, "content-length")) {
        answer->has_length = true;
    } else if (is_text(answer->name, "transfer-encoding")) {
        if (answer->has_encoding) {
            return stop(answer, "its Transfer-Encoding is repeated, or is not chunked");
        }
        answer->has_encoding = true;
    }
    return answer->has_length && answer->has_encoding
               ? stop(answer, "it has both Content-Length and Transfer-Encoding")
               : 0;
}

static int on_header_value(llhttp_t *parser, const char *at, size_t size) {
    struct esk_http_answer *answer = ANSWER_OF(parser);
    if (answer->state != ESK_HTTP_ANSWER_HEAD) {
        return 0;
    }
    while (size > 0 && (at[size - 1] == ' ' || at[size - 1] == '\t')) {
        size--;
    }
    struct esk_slice value = esk_slice(at, size);
    if (is_text(answer->name, "retry-after")) {
        answer->retry_after_s = read_seconds(value);
    } else if (is_text(answer->name, "x-es-unconfirmed")) {
        answer->is_unconfirmed = true;
    } else if (is_text(answer->name, "x-es-warning")) {
        snprintf(answer->warning, sizeof(answer->warning), "%.*s", (int)size, at);
    } else if (is_text(answer->name, "transfer-encoding") && !is_text(value, "chunked")) {
        return stop(answer, "its Transfer-Encoding is repeated, or is not chunked");
    }
    return 0;
}

static int on_headers_complete(llhttp_t *parser) {
    struct esk_http_answer *answer = ANSWER_OF(parser);
    int status = parser->status_code;
    if (status < 100 || status > 999) {
        return stop(answer, "its status line is malformed");
    }
    if (answer->has_encoding && !(parser->flags & F_CHUNKED)) {
        return stop(answer, "its Transfer-Encoding is repeated, or is not chunked");
    }
    if (parser->content_length > ESK_HTTP_ANSWER_BODY_BYTES_MAX) {
        return stop(answer, "its body is too large");
    }
    answer->status = status;
    answer->keeps_alive = llhttp_should_keep_alive(parser) != 0;
    answer->state =
        answer->has_length || answer->has_encoding ? ESK_HTTP_ANSWER_BODY : ESK_HTTP_ANSWER_TO_END;
    return status < 200 || status == 204 ||
           status == 304; /* 1 tells llhttp that no body follows. */
}

/* --- llhttp's callbacks for the body --- */

static void keep_tail(struct esk_http_answer *answer, const uint8_t *bytes, size_t size) {
    if (size >= sizeof(answer->tail)) {
        memcpy(answer->tail, bytes + size - sizeof(answer->tail), sizeof(answer->tail));
        answer->tail_size = sizeof(answer->tail);
        return;
    }
    size_t kept = answer->tail_size;
    if (kept + size > sizeof(answer->tail)) {
        size_t dropped = kept + size - sizeof(answer->tail);
        memmove(answer->tail, answer->tail + dropped, kept - dropped);
        kept -= dropped;
    }
    memcpy(answer->tail + kept, bytes, size);
    answer->tail_size = kept + size;
}

/* Counts the input before `end` as framing. Returns false if there is too much of it. */
static bool count_framing(struct esk_http_answer *answer, const char *end) {
    answer->framing_bytes += (size_t)(end - answer->counted);
    return answer->framing_bytes <= ESK_HTTP_ANSWER_HEAD_BYTES_MAX;
}

static int on_body(llhttp_t *parser, const char *at, size_t size) {
    struct esk_http_answer *answer = ANSWER_OF(parser);
    if (size == 0) {
        return 0;
    }
    if (!count_framing(answer, at)) {
        return stop(answer, "its headers are too large");
    }
    answer->framing_bytes = 0;
    answer->counted = at + size;
    answer->body_bytes += size;
    /* The size limit applies only to the body bytes in the buffer, since a streaming caller removes
     * the bytes that it has used. */
    if (answer->body.size + size > ESK_HTTP_ANSWER_BODY_BYTES_MAX) {
        return stop(answer, "its body is too large");
    }
    if (answer->keeps_body) {
        esk_buffer_append(&answer->body, at, size);
    } else {
        keep_tail(answer, (const uint8_t *)at, size);
    }
    return 0;
}

static int on_chunk_header(llhttp_t *parser) {
    ANSWER_OF(parser)->is_in_chunk = true;
    return 0;
}

static int on_chunk_complete(llhttp_t *parser) {
    ANSWER_OF(parser)->is_in_chunk = false;
    return 0;
}

static int on_message_complete(llhttp_t *parser) {
    struct esk_http_answer *answer = ANSWER_OF(parser);
    /* Another head follows an interim (1xx) response. */
    answer->state = answer->status < 200 ? ESK_HTTP_ANSWER_HEAD : ESK_HTTP_ANSWER_DONE;
    return HPE_PAUSED; /* Leaves the input after this response unread. */
}

static const llhttp_settings_t settings = {
    .on_header_field = on_header_field,
    .on_header_value = on_header_value,
    .on_headers_complete = on_headers_complete,
    .on_body = on_body,
    .on_chunk_header = on_chunk_header,
    .on_chunk_complete = on_chunk_complete,
    .on_message_complete = on_message_complete,
};

/* --- passing the input to llhttp --- */

/* Returns whether every line of a head ends with CRLF and none continues the line before it. */
static bool has_plain_lines(struct esk_slice head) {
    const uint8_t *last = head.data + head.size - 1;
    for (const uint8_t *at = head.data + 1; (at = memchr(at, '\n', (size_t)(last - at))) != nullptr;
         at++) {
        if (at[-1] != '\r' || at[1] == ' ' || at[1] == '\t') {
            return false;
        }
    }
    return true;
}

static const char *explain_head(const struct esk_http_answer *answer, struct esk_slice head,
                                llhttp_errno_t result) {
    if (answer->refusal != nullptr) {
        return answer->refusal;
    }
    if (result == HPE_INVALID_CONTENT_LENGTH || result == HPE_UNEXPECTED_CONTENT_LENGTH) {
        return "its Content-Length is malformed or repeated";
    }
    const char *line_end = memchr(head.data, '\n', head.size);
    return llhttp_get_error_pos(&answer->parser) <= line_end ? "its status line is malformed"
                                                             : "a header line is malformed";
}

static enum esk_err read_head(struct esk_http_answer *answer, struct esk_slice head,
                              struct esk_error *error) {
    /* llhttp would skip empty lines, and accept RTSP and other versions of HTTP. */
    if (head.size < 7 || memcmp(head.data, "HTTP/1.", 7) != 0) {
        return refuse_as_no_http(error, "its status line is malformed");
    }
    if (!has_plain_lines(head)) {
        return refuse_as_no_http(error, "a header line is malformed");
    }
    llhttp_init(&answer->parser, HTTP_RESPONSE, &settings);
    answer->has_length = answer->has_encoding = answer->is_in_chunk = false;
    answer->framing_bytes = 0;
    answer->refusal = nullptr;
    answer->name = esk_slice(nullptr, 0);
    answer->counted = (const char *)head.data;
    llhttp_errno_t result = llhttp_execute(&answer->parser, (const char *)head.data, head.size);
    if (result != HPE_OK && result != HPE_PAUSED) {
        return refuse_as_no_http(error, explain_head(answer, head, result));
    }
    return ESK_OK;
}

/* Rewrites two valid spellings that llhttp refuses: tabs around a header's value, and a minor
 * version above 1, which a client must read as HTTP/1.1 (RFC 9110, 2.5). */
static void normalize_head(uint8_t *head, size_t size) {
    for (uint8_t *tab = head; (tab = memchr(tab, '\t', size - (size_t)(tab - head)));) {
        *tab = ' ';
    }
    if (size > 7 && head[7] >= '2' && head[7] <= '9') {
        head[7] = '1';
    }
}

/* Collects the head up to its empty line, and then parses it. */
static enum esk_err take_head(struct esk_http_answer *answer, struct esk_slice input,
                              size_t *consumed, struct esk_error *error) {
    struct esk_slice text = input;
    size_t before = answer->text.size;
    if (before) {
        esk_buffer_append(&answer->text, input.data, input.size);
        text = esk_buffer_slice(&answer->text);
    }
    size_t from = before > 4 ? before - 4 : 0;
    const uint8_t *end = memmem(text.data + from, text.size - from, "\r\n\r\n", 4);
    size_t size = end ? (size_t)(end - text.data) + 4 : text.size;
    if (size > ESK_HTTP_ANSWER_HEAD_BYTES_MAX) {
        return refuse_as_no_http(error, "its headers are too large");
    }
    if (!before) {
        esk_buffer_append(&answer->text, input.data, size);
    }
    if (!end) {
        *consumed += input.size;
        return ESK_OK;
    }
    *consumed += size - before;
    normalize_head(answer->text.data, size);
    enum esk_err err = read_head(answer, esk_slice(answer->text.data, size), error);
    answer->text.size = 0;
    return err;
}

static enum esk_err take_body(struct esk_http_answer *answer, struct esk_slice input,
                              size_t *consumed, struct esk_error *error) {
    const char *begin = (const char *)input.data;
    answer->counted = begin;
    llhttp_errno_t result = llhttp_execute(&answer->parser, begin, input.size);
    if (answer->refusal != nullptr) {
        return refuse_as_no_http(error, answer->refusal);
    }
    if (result != HPE_OK && result != HPE_PAUSED) {
        return refuse_as_no_http(error, answer->is_in_chunk ? "a chunk's end is malformed"
                                                            : "a chunk's size is malformed");
    }
    const char *end =
        result == HPE_PAUSED ? llhttp_get_error_pos(&answer->parser) : begin + input.size;
    *consumed += (size_t)(end - begin);
    return count_framing(answer, end) ? ESK_OK
                                      : refuse_as_no_http(error, "its headers are too large");
}

enum esk_err esk_http_answer_feed(struct esk_http_answer *answer, struct esk_slice input,
                                  size_t *consumed, struct esk_error *error) {
    *consumed = 0;
    while (answer->state != ESK_HTTP_ANSWER_DONE) {
        if (*consumed == input.size) {
            return ESK_ERR_AGAIN;
        }
        struct esk_slice rest = esk_slice(input.data + *consumed, input.size - *consumed);
        enum esk_err err = answer->state == ESK_HTTP_ANSWER_HEAD
                               ? take_head(answer, rest, consumed, error)
                               : take_body(answer, rest, consumed, error);
        if (err != ESK_OK) {
            return err;
        }
    }
    return ESK_OK;
}

enum esk_err esk_http_answer_end(struct esk_http_answer *answer, struct esk_error *error) {
    if (answer->state != ESK_HTTP_ANSWER_TO_END) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the server closed the connection");
    }
    answer->state = ESK_HTTP_ANSWER_DONE;
    return ESK_OK;
}
