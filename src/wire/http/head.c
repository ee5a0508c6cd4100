/* SPDX-License-Identifier: Apache-2.0 */
/* Parses a request head in three steps. The first finds the head's end and rejects constructs on
 * which HTTP parsers disagree (bare CR or LF, NUL, folded lines, unusual spaces). Then llhttp
 * checks the tokens and the version. Finally the headers that determine the body's length are
 * validated. llhttp runs once, on the complete head, so it never reports a partial span. */
#include "wire/http/head.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "wire/http/names_private.h"

#include <llhttp.h>
#include <stdcountof.h>
#include <strings.h>

/* Returns whether a line, passed without its CRLF, is free of CR and NUL. */
static bool line_is_clean(const uint8_t *line, size_t size) {
    return !memchr(line, '\r', size) && !memchr(line, '\0', size);
}

/* Scans the lines from *scanned onwards. On ESK_OK, *end is the offset after the final empty
 * line. */
static enum esk_err find_end(struct esk_slice input, size_t bytes_max, size_t *scanned, size_t *end,
                             struct esk_error *error) {
    size_t bound = ESK_MIN(input.size, bytes_max);
    bool empty_before = true; /* Only empty lines have been seen so far. */
    for (size_t i = 0; i < *scanned && empty_before; i++) {
        empty_before = input.data[i] == '\r' || input.data[i] == '\n';
    }
    while (*scanned < bound) {
        const uint8_t *line = input.data + *scanned;
        const uint8_t *feed = memchr(line, '\n', bound - *scanned);
        if (!feed) {
            break;
        }
        size_t size = (size_t)(feed - line);
        if (size == 0 || line[size - 1] != '\r' || !line_is_clean(line, size - 1)) {
            return esk_fail(error, ESK_ERR_INVALID,
                            "malformed request: a line must end in CRLF and hold no CR, LF or NUL");
        }
        *scanned += size + 1;
        if (size == 1 && !empty_before) {
            *end = *scanned;
            return ESK_OK;
        }
        if (size > 1) {
            if (*line == ' ' || *line == '\t') {
                return esk_fail(error, ESK_ERR_INVALID,
                                "malformed request: a line begins with white space");
            }
            empty_before = false;
        }
    }
    if (input.size >= bytes_max) {
        return esk_fail(error, ESK_ERR_HEADERS_TOO_LARGE,
                        "request line and headers are over %d bytes", ESK_HTTP_HEAD_BYTES_MAX);
    }
    return ESK_ERR_AGAIN;
}

/* Returns the bytes of a Last-Event-ID that do not count towards the head's limit. The header may
 * be incomplete. */
static size_t count_exempt_bytes(struct esk_slice input) {
    static const char name[] = "\nlast-event-id:";
    const uint8_t *end = input.data + input.size;
    for (size_t at = 0; at + strlen(name) <= ESK_MIN(input.size, ESK_HTTP_HEAD_BYTES_MAX); at++) {
        if (input.data[at] == '\n' &&
            strncasecmp((const char *)input.data + at, name, strlen(name)) == 0) {
            const uint8_t *line = input.data + at + 1;
            const uint8_t *feed = memchr(line, '\n', (size_t)(end - line));
            return ESK_MIN((size_t)((feed != nullptr ? feed : end) - line),
                           ESK_HTTP_EVENT_ID_BYTES_MAX);
        }
    }
    return 0;
}

/* --- Parsing the head with llhttp --- */

struct head_parser {
    struct esk_http_head *head;
    struct esk_slice target;
    bool complete;
    bool too_many;
    bool broken_span;
    bool keep_alive;
};

static int on_url(llhttp_t *parser, const char *at, size_t size) {
    struct head_parser *head_parser = parser->data;
    head_parser->broken_span |= head_parser->target.size != 0;
    head_parser->target = esk_slice(at, size);
    return 0;
}

static int on_header_field(llhttp_t *parser, const char *at, size_t size) {
    struct head_parser *head_parser = parser->data;
    struct esk_http_head *head = head_parser->head;
    if (head->header_count == ESK_HTTP_HEADERS_MAX) {
        head_parser->too_many = true;
        return -1;
    }
    head->headers[head->header_count++] =
        (struct esk_http_header){esk_slice(at, size), esk_slice(at + size, 0)};
    return 0;
}

static inline struct esk_slice without_space(struct esk_slice text) {
    while (text.size && (*text.data == ' ' || *text.data == '\t')) {
        text = esk_slice(text.data + 1, text.size - 1);
    }
    while (text.size && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t')) {
        text.size--;
    }
    return text;
}

static int on_header_value(llhttp_t *parser, const char *at, size_t size) {
    struct head_parser *head_parser = parser->data;
    struct esk_http_head *head = head_parser->head;
    if (head->header_count == 0) {
        return -1;
    }
    struct esk_slice *value = &head->headers[head->header_count - 1].value;
    head_parser->broken_span |= value->size != 0;
    *value = without_space(esk_slice(at, size));
    return 0;
}

static int on_headers_complete(llhttp_t *parser) {
    struct head_parser *head_parser = parser->data;
    head_parser->complete = true;
    head_parser->keep_alive = llhttp_should_keep_alive(parser);
    return 0;
}

static const llhttp_settings_t head_settings = {
    .on_url = on_url,
    .on_header_field = on_header_field,
    .on_header_value = on_header_value,
    .on_headers_complete = on_headers_complete,
};

static enum esk_http_method method_of(uint8_t method) {
    switch (method) {
    case HTTP_GET:
        return ESK_HTTP_GET;
    case HTTP_HEAD:
        return ESK_HTTP_HEAD;
    case HTTP_POST:
        return ESK_HTTP_POST;
    case HTTP_PUT:
        return ESK_HTTP_PUT;
    case HTTP_DELETE:
        return ESK_HTTP_DELETE;
    case HTTP_OPTIONS:
        return ESK_HTTP_OPTIONS;
    default:
        return ESK_HTTP_OTHER;
    }
}

static enum esk_err parse_with_llhttp(struct esk_slice bytes, struct head_parser *head_parser,
                                      struct esk_error *error) {
    llhttp_t parser;
    llhttp_init(&parser, HTTP_REQUEST, &head_settings);
    parser.data = head_parser;
    /* Older releases of llhttp do not know the method QUERY. They get another method that no route
     * uses, so that the response is 405 on every system. */
    size_t replaced = bytes.size > 6 && memcmp(bytes.data, "QUERY ", 6) == 0 ? 5 : 0;
    if (replaced > 0) {
        (void)llhttp_execute(&parser, "PATCH", replaced);
    }
    (void)llhttp_execute(&parser, (const char *)bytes.data + replaced, bytes.size - replaced);
    if (head_parser->too_many) {
        return esk_fail(error, ESK_ERR_HEADERS_TOO_LARGE, "the request has more than %d headers",
                        ESK_HTTP_HEADERS_MAX);
    }
    if (!head_parser->complete) {
        const char *reason = llhttp_get_error_reason(&parser);
        return esk_fail(error, ESK_ERR_INVALID, "malformed request: %s",
                        reason && *reason ? reason : "not HTTP/1.1");
    }
    if (parser.http_major != 1 || parser.http_minor > 1 || head_parser->broken_span) {
        return esk_fail(error, ESK_ERR_INVALID, "malformed request: not HTTP/1.0 or HTTP/1.1");
    }
    head_parser->head->method = method_of(parser.method);
    head_parser->head->is_http_1_0 = parser.http_minor == 0;
    head_parser->head->keep_alive = head_parser->keep_alive;
    return ESK_OK;
}

/* --- Validating the headers and the target --- */

static bool is_text(struct esk_slice bytes, const char *lower_case) {
    size_t size = strlen(lower_case);
    return bytes.size == size && strncasecmp((const char *)bytes.data, lower_case, size) == 0;
}

static enum esk_err read_length(struct esk_slice value, uint64_t *length, struct esk_error *error) {
    *length = 0;
    bool valid = value.size > 0 && value.size <= 18; /* 18 digits always fit in 64 bits. */
    for (size_t i = 0; i < value.size && valid; i++) {
        valid = value.data[i] >= '0' && value.data[i] <= '9';
        *length = *length * 10 + (uint64_t)(value.data[i] - '0');
    }
    return valid ? ESK_OK
                 : esk_fail(error, ESK_ERR_INVALID, "malformed request: bad Content-Length");
}

/* The numbers of Host, Content-Length and Transfer-Encoding headers. */
struct framing {
    unsigned hosts;
    unsigned lengths;
    unsigned codings;
};

static enum esk_err check_expect(struct esk_slice value, struct esk_http_head *head,
                                 struct esk_error *error) {
    head->expects_continue = !head->is_http_1_0;
    return is_text(value, "100-continue")
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID, "the Expect header must be 100-continue");
}

/* Validates one header, selected by its name's length, and stores the values that are needed for
 * every request in `head`. */
static enum esk_err check_header(const struct esk_http_header *header, struct esk_http_head *head,
                                 struct framing *framing, struct esk_error *error) {
    const uint8_t *name = header->name.data;
    switch (header->name.size) {
    case 0:
        return esk_fail(error, ESK_ERR_INVALID, "malformed request: a header without a name");
    case 4:
        if (eski_name_is_short(name, "host", 4)) {
            framing->hosts++;
            /* A host in the request target takes precedence over the Host header. */
            head->host = head->host.data ? head->host : header->value;
        }
        break;
    case 6:
        if (eski_name_is_short(name, "origin", 6)) {
            head->origin = header->value;
        } else if (eski_name_is_short(name, "expect", 6)) {
            return check_expect(header->value, head, error);
        }
        break;
    case 14:
        if (eski_name_is_like(name, "content-length", 14)) {
            framing->lengths++;
            return read_length(header->value, &head->content_length, error);
        }
        if (eski_name_is_like(name, "sec-fetch-site", 14)) {
            head->fetch_site = header->value;
        }
        break;
    case 16:
        head->is_coded |= eski_name_is_like(name, "content-encoding", 16);
        break;
    case 17:
        if (is_text(header->name, "transfer-encoding")) {
            framing->codings++;
            return is_text(header->value, "chunked")
                       ? ESK_OK
                       : esk_fail(error, ESK_ERR_INVALID,
                                  "malformed request: Transfer-Encoding must be chunked");
        }
        break;
    default:
        break;
    }
    return ESK_OK;
}

static enum esk_err check_headers(struct esk_http_head *head, struct esk_error *error) {
    struct framing framing = {0};
    for (uint32_t i = 0; i < head->header_count; i++) {
        enum esk_err err = check_header(&head->headers[i], head, &framing, error);
        if (err) {
            return err;
        }
    }
    if (framing.hosts > 1 || (framing.hosts == 0 && !head->is_http_1_0)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "malformed request: it must have exactly one Host header");
    }
    if (framing.lengths + framing.codings > 1 || (framing.codings && head->is_http_1_0)) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "malformed request: its length is given twice, or it is chunked in HTTP/1.0");
    }
    head->is_chunked = framing.codings == 1;
    return ESK_OK;
}

/* Removes "http://host" from the target and returns the rest. An empty rest means "/". */
static struct esk_slice take_host(struct esk_slice target, struct esk_http_head *head) {
    static const char *const schemes[] = {"http://", "https://"};
    for (size_t i = 0; i < countof(schemes); i++) {
        size_t size = strlen(schemes[i]);
        if (target.size <= size || strncasecmp((const char *)target.data, schemes[i], size) != 0) {
            continue;
        }
        const uint8_t *host = target.data + size;
        size_t host_size = 0;
        while (size + host_size < target.size && host[host_size] != '/' && host[host_size] != '?') {
            host_size++;
        }
        head->host = esk_slice(host, host_size);
        return esk_slice(host + host_size, target.size - size - host_size);
    }
    return target;
}

/* Splits a target into path and query. The target is "/path?query", optionally preceded by
 * "http://host", or "*" for OPTIONS (RFC 9112, 3.2). */
static enum esk_err split_target(struct esk_slice target, struct esk_http_head *head,
                                 struct esk_error *error) {
    struct esk_slice whole = target;
    if (*target.data != '/') {
        target = take_host(target, head);
    }
    const uint8_t *mark = memchr(target.data, '?', target.size);
    size_t path_size = mark ? (size_t)(mark - target.data) : target.size;
    head->query = mark ? esk_slice(mark + 1, target.size - path_size - 1) : esk_slice(nullptr, 0);
    head->path = esk_slice(target.data, path_size);
    if (path_size == 0 && head->host.data) {
        head->path = esk_slice(head->host.data - 1, 1); /* Reuse the "/" that precedes the host. */
    }
    bool is_star = head->method == ESK_HTTP_OPTIONS && whole.size == 1 && *whole.data == '*';
    if (!is_star && (head->path.size == 0 || *head->path.data != '/')) {
        return esk_fail(error, ESK_ERR_INVALID, "malformed request: the target is not a path");
    }
    return ESK_OK;
}

enum esk_err esk_http_head_parse(struct esk_slice input, size_t *scanned,
                                 struct esk_http_head *head, struct esk_error *error) {
    head->size = 0;
    enum esk_err err = find_end(input, ESK_HTTP_HEAD_BYTES_MAX, scanned, &head->size, error);
    if (err == ESK_ERR_HEADERS_TOO_LARGE) {
        err = find_end(input, ESK_HTTP_HEAD_BYTES_MAX + count_exempt_bytes(input), scanned,
                       &head->size, error);
    }
    if (err) {
        return err;
    }
    head->content_length = 0;
    head->header_count = 0;
    head->expects_continue = false;
    head->is_coded = false;
    head->host = head->origin = head->fetch_site = esk_slice(nullptr, 0);
    struct head_parser head_parser = {.head = head};
    err = parse_with_llhttp(esk_slice(input.data, head->size), &head_parser, error);
    if (err) {
        return err;
    }
    /* Require exactly one space on each side of the target; llhttp accepts more. Reading past the
     * target is safe because at least a CRLF follows. */
    const uint8_t *behind = head_parser.target.data + head_parser.target.size;
    if (head_parser.target.size == 0 || head_parser.target.data < input.data + 2 ||
        head_parser.target.data[-2] == ' ' || behind[0] != ' ' || behind[1] != 'H') {
        return esk_fail(error, ESK_ERR_INVALID, "malformed request: bad request line");
    }
    err = split_target(head_parser.target, head, error);
    return err ? err : check_headers(head, error);
}

struct esk_slice esk_http_header_find(const struct esk_http_head *head, const char *name) {
    for (uint32_t i = 0; i < head->header_count; i++) {
        if (is_text(head->headers[i].name, name)) {
            return head->headers[i].value;
        }
    }
    return esk_slice(nullptr, 0);
}

struct esk_slice esk_http_header_scan(struct esk_slice input, const char *name, bool *is_whole) {
    const size_t name_size = strlen(name);
    const struct esk_slice none = esk_slice(nullptr, 0);
    size_t left = ESK_MIN(input.size, ESK_HTTP_HEAD_BYTES_MAX);
    const uint8_t *line = input.data;
    const uint8_t *feed;
    *is_whole = false;
    while (left && (feed = memchr(line, '\n', left))) {
        size_t size = (size_t)(feed - line);
        left -= size + 1;
        size -= size && line[size - 1] == '\r';
        if (size == 0 && line != input.data) {
            *is_whole = true;
            return none;
        }
        if (size > name_size && line[name_size] == ':' &&
            is_text(esk_slice(line, name_size), name)) {
            return without_space(esk_slice(line + name_size + 1, size - name_size - 1));
        }
        line = feed + 1;
    }
    return none;
}
