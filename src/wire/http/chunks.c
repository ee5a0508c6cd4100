/* SPDX-License-Identifier: Apache-2.0 */
/* Decodes a chunked body with llhttp, which is first fed a synthetic head to put it in chunked
 * mode. The limit on framing (sizes, extensions and trailers) grows with the body, so a body of
 * one-byte chunks is accepted but an endless extension is not. The line ends of the framing are
 * checked here, because each release of llhttp tolerates different ones. */
#include "wire/http/head.h"

#include "base/assert.h"

#include <llhttp.h>
#include <stdlib.h>

enum line_state { IN_LINE, AFTER_CR, AFTER_LF, AFTER_DATA };

struct esk_http_chunks {
    llhttp_t parser;
    uint64_t fed;
    uint64_t body_bytes;
    size_t body_bytes_max;
    struct esk_buffer *body;  /* Valid only during esk_http_chunks_feed. */
    const uint8_t *unchecked; /* Likewise: the first byte of the input that may be framing. */
    enum line_state line;
    bool has_bad_line;
    bool too_large;
    bool complete;
};

/* Checks the framing up to `end` by the rules for the lines of a head. */
static void check_framing(struct esk_http_chunks *chunks, const uint8_t *end) {
    for (; chunks->unchecked < end; chunks->unchecked++) {
        const uint8_t c = *chunks->unchecked;
        chunks->has_bad_line |= c == 0 || (c == '\n') != (chunks->line == AFTER_CR) ||
                                (chunks->line == AFTER_DATA && c != '\r') ||
                                (chunks->line == AFTER_LF && (c == ' ' || c == '\t'));
        chunks->line = c == '\r' ? AFTER_CR : c == '\n' ? AFTER_LF : IN_LINE;
    }
}

static int on_body(llhttp_t *parser, const char *at, size_t size) {
    struct esk_http_chunks *chunks = parser->data;
    if (size == 0) {
        return 0;
    }
    if (size > chunks->body_bytes_max - chunks->body->size) {
        chunks->too_large = true;
        return -1;
    }
    check_framing(chunks, (const uint8_t *)at);
    chunks->has_bad_line |= chunks->line != AFTER_LF && chunks->line != AFTER_DATA;
    chunks->line = AFTER_DATA;
    chunks->unchecked += size;
    esk_buffer_append(chunks->body, at, size);
    chunks->body_bytes += size;
    return 0;
}

/* Rejects a chunk that would exceed the body limit before its data arrives. */
static int on_chunk_header(llhttp_t *parser) {
    struct esk_http_chunks *chunks = parser->data;
    chunks->too_large = parser->content_length > chunks->body_bytes_max - chunks->body->size;
    return chunks->too_large ? -1 : 0;
}

static int on_message_complete(llhttp_t *parser) {
    struct esk_http_chunks *chunks = parser->data;
    chunks->complete = true;
    return HPE_PAUSED;
}

static const llhttp_settings_t chunk_settings = {
    .on_body = on_body,
    .on_chunk_header = on_chunk_header,
    .on_message_complete = on_message_complete,
};

struct esk_http_chunks *esk_http_chunks_create(void) {
    static const char head[] = "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n";
    struct esk_http_chunks *chunks = esk_alloc_zeroed(1, sizeof *chunks);
    llhttp_init(&chunks->parser, HTTP_REQUEST, &chunk_settings);
    chunks->parser.data = chunks;
    llhttp_errno_t result = llhttp_execute(&chunks->parser, head, sizeof head - 1);
    ESK_ASSERT(result == HPE_OK);
    return chunks;
}

void esk_http_chunks_destroy(struct esk_http_chunks *chunks) {
    free(chunks);
}

enum esk_err esk_http_chunks_feed(struct esk_http_chunks *chunks, struct esk_slice input,
                                  size_t body_bytes_max, struct esk_buffer *body, size_t *consumed,
                                  struct esk_error *error) {
    ESK_ASSERT(!chunks->complete);
    *consumed = 0;
    if (input.size == 0) {
        return ESK_ERR_AGAIN;
    }
    chunks->body = body;
    chunks->unchecked = input.data;
    chunks->body_bytes_max = body_bytes_max;
    llhttp_errno_t result = llhttp_execute(&chunks->parser, (const char *)input.data, input.size);
    if (chunks->too_large) {
        return esk_fail(error, ESK_ERR_TOO_LARGE, "the body is over %zu bytes", body_bytes_max);
    }
    if (!chunks->complete && result != HPE_OK) {
        return esk_fail(error, ESK_ERR_INVALID, "malformed chunked body: %s",
                        llhttp_get_error_reason(&chunks->parser));
    }
    const uint8_t *end = chunks->complete ? (const uint8_t *)llhttp_get_error_pos(&chunks->parser)
                                          : input.data + input.size;
    ESK_ASSERT(end <= input.data + input.size);
    check_framing(chunks, end);
    if (chunks->has_bad_line || (chunks->complete && chunks->line != AFTER_LF)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "malformed chunked body: a line must end in CRLF, hold no CR, LF or NUL, "
                        "and not begin with white space");
    }
    if (chunks->complete) {
        *consumed = (size_t)(end - input.data);
        return ESK_OK;
    }
    chunks->fed += input.size;
    if (chunks->fed - chunks->body_bytes >
        ESK_HTTP_CHUNK_FRAMING_BYTES + ESK_HTTP_CHUNK_FRAMING_FACTOR * chunks->body_bytes) {
        return esk_fail(error, ESK_ERR_INVALID, "malformed chunked body: more framing than body");
    }
    *consumed = input.size;
    return ESK_ERR_AGAIN;
}
