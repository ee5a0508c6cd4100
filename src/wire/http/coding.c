/* SPDX-License-Identifier: Apache-2.0 */
/* Parses Content-Encoding and decompresses request bodies with zlib, up to a size limit. */
#include "wire/http/coding.h"

#include "base/min_max.h"

#include <strings.h>
#include <zlib.h>

#define STEP_BYTES 16384 /* The minimum by which the output buffer grows. */

/* --- Parsing the Content-Encoding header --- */

static bool is_word(struct esk_slice word, const char *lower_case) {
    return word.size == strlen(lower_case) &&
           strncasecmp((const char *)word.data, lower_case, word.size) == 0;
}

/* Removes and returns the next element of a comma-separated list, with white space trimmed. */
static struct esk_slice take_element(struct esk_slice *list) {
    const uint8_t *comma = memchr(list->data, ',', list->size);
    size_t size = comma ? (size_t)(comma - list->data) : list->size;
    struct esk_slice element = esk_slice(list->data, size);
    size += comma ? 1 : 0;
    *list = esk_slice(list->data + size, list->size - size);
    while (element.size && (*element.data == ' ' || *element.data == '\t')) {
        element = esk_slice(element.data + 1, element.size - 1);
    }
    while (element.size &&
           (element.data[element.size - 1] == ' ' || element.data[element.size - 1] == '\t')) {
        element.size--;
    }
    return element;
}

static enum esk_err add_coding(struct esk_slice word, enum esk_http_coding *coding,
                               struct esk_error *error) {
    if (word.size == 0 || is_word(word, "identity")) {
        return ESK_OK;
    }
    int size = word.size < 100 ? (int)word.size : 100;
    enum esk_http_coding found = is_word(word, "gzip") || is_word(word, "x-gzip") ? ESK_HTTP_GZIP
                                 : is_word(word, "deflate")                       ? ESK_HTTP_DEFLATE
                                                                                  : ESK_HTTP_PLAIN;
    if (found == ESK_HTTP_PLAIN) {
        return esk_fail(error, ESK_ERR_CODING,
                        "Content-Encoding '%.*s' is not supported; use gzip or deflate", size,
                        (const char *)word.data);
    }
    if (*coding != ESK_HTTP_PLAIN) {
        return esk_fail(error, ESK_ERR_CODING,
                        "Content-Encoding '%.*s' cannot be combined with another encoding", size,
                        (const char *)word.data);
    }
    *coding = found;
    return ESK_OK;
}

enum esk_err esk_http_coding_find(const struct esk_http_head *head, enum esk_http_coding *coding,
                                  struct esk_error *error) {
    *coding = ESK_HTTP_PLAIN;
    for (uint32_t i = 0; head->is_coded && i < head->header_count; i++) {
        struct esk_slice list = head->headers[i].value;
        if (!is_word(head->headers[i].name, "content-encoding")) {
            continue;
        }
        while (list.size) {
            enum esk_err err = add_coding(take_element(&list), coding, error);
            if (err) {
                return err;
            }
        }
    }
    return ESK_OK;
}

/* --- Parsing the Accept-Encoding header --- */

bool esk_http_accepts_gzip(const struct esk_http_head *head) {
    bool accepts_any = false;
    for (uint32_t i = 0; i < head->header_count; i++) {
        struct esk_slice list = head->headers[i].value;
        while (list.size && is_word(head->headers[i].name, "accept-encoding")) {
            const struct esk_slice element = take_element(&list);
            struct esk_slice name = esk_slice(element.data, 0);
            while (name.size < element.size && strchr("; \t", name.data[name.size]) == nullptr) {
                name.size++;
            }
            /* The only parameter is the weight, and a weight of 0 refuses the coding. */
            bool is_accepted = name.size == element.size;
            for (size_t k = name.size; k < element.size; k++) {
                is_accepted |= element.data[k] >= '1' && element.data[k] <= '9';
            }
            if (is_word(name, "gzip") || is_word(name, "x-gzip")) {
                return is_accepted;
            }
            accepts_any |= is_accepted && is_word(name, "*");
        }
    }
    return accepts_any;
}

/* --- Decompressing a body --- */

/* Returns whether the input starts with a zlib header: the deflate method, and check bits that make
 * the first two bytes a multiple of 31. */
static bool has_zlib_header(struct esk_slice input) {
    return input.size >= 2 && (input.data[0] & 15) == Z_DEFLATED &&
           (input.data[0] * 256 + input.data[1]) % 31 == 0;
}

static enum esk_err damaged(enum esk_http_coding coding, bool is_short, struct esk_error *error) {
    const char *name = coding == ESK_HTTP_GZIP ? "gzip" : "deflate";
    return esk_fail(
        error, ESK_ERR_INVALID,
        is_short ? "the body is truncated (Content-Encoding %s)"
                 : "the body is not %s, although its Content-Encoding says so, or it is damaged",
        name);
}

/* Calls inflate once, with enough room to double the output. The room extends at most one byte past
 * the limit, which distinguishes a body of exactly the limit from a larger body. */
static int inflate_step(z_stream *stream, size_t made, size_t limit_bytes,
                        struct esk_buffer *output) {
    size_t room = ESK_MAX(made, STEP_BYTES);
    room = room > limit_bytes - made ? limit_bytes - made + 1 : room;
    stream->next_out = esk_buffer_grow(output, room);
    stream->avail_out = room > UINT32_MAX ? UINT32_MAX : (uInt)room;
    uInt offered = stream->avail_out;
    int result = inflate(stream, Z_NO_FLUSH);
    output->size += offered - stream->avail_out;
    return result;
}

enum esk_err esk_http_inflate(enum esk_http_coding coding, struct esk_slice input,
                              size_t limit_bytes, struct esk_buffer *output,
                              struct esk_error *error) {
    z_stream stream = {0};
    int bits = coding == ESK_HTTP_GZIP  ? MAX_WBITS + 16
               : has_zlib_header(input) ? MAX_WBITS
                                        : -MAX_WBITS;
    if (input.size > UINT32_MAX || inflateInit2(&stream, bits) != Z_OK) {
        return esk_fail(error, ESK_ERR_INTERNAL,
                        "cannot start zlib: there is no memory for its state");
    }
    stream.next_in = (Bytef *)(uintptr_t)input.data;
    stream.avail_in = (uInt)input.size;
    const size_t start = output->size;
    enum esk_err err = ESK_OK;
    for (;;) {
        int result = inflate_step(&stream, output->size - start, limit_bytes, output);
        if (output->size - start > limit_bytes) {
            err = esk_fail(error, ESK_ERR_TOO_LARGE, "the body inflates to more than %zu bytes",
                           limit_bytes);
            break;
        }
        if (result == Z_STREAM_END) {
            if (stream.avail_in == 0) {
                break;
            }
            result = coding == ESK_HTTP_GZIP ? inflateReset(&stream) : Z_DATA_ERROR;
        }
        if (result != Z_OK) {
            err = damaged(coding, result == Z_BUF_ERROR, error);
            break;
        }
    }
    inflateEnd(&stream);
    return err;
}
