/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which codings are supported, and that a body either decompresses within its limit or is
 * rejected. */
#include "wire/http/coding.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <zlib.h>

#include <cmocka.h>

static void codings_are_known_or_named(void **) {
    static const struct {
        const char *headers;
        enum esk_http_coding coding;
        const char *error; /* Text that the error must contain, or nullptr for success. */
    } examples[] = {
        {"", ESK_HTTP_PLAIN, nullptr},
        {"Content-Encoding: gzip\r\n", ESK_HTTP_GZIP, nullptr},
        {"content-encoding: X-GZIP\r\n", ESK_HTTP_GZIP, nullptr},
        {"Content-Encoding: deflate\r\n", ESK_HTTP_DEFLATE, nullptr},
        {"Content-Encoding: identity\r\n", ESK_HTTP_PLAIN, nullptr},
        {"Content-Encoding:\r\n", ESK_HTTP_PLAIN, nullptr},
        {"Content-Encoding: identity , gzip,\r\n", ESK_HTTP_GZIP, nullptr},
        {"Content-Encoding: br\r\n", ESK_HTTP_PLAIN, "'br'"},
        {"Content-Encoding: gzip, zstd\r\n", ESK_HTTP_PLAIN, "'zstd'"},
        {"Content-Encoding: deflate, gzip\r\n", ESK_HTTP_PLAIN, "'gzip' cannot be combined"},
        {"Content-Encoding: gzip\r\nContent-Encoding: gzip\r\n", ESK_HTTP_PLAIN,
         "cannot be combined"},
    };
    for (size_t i = 0; i < countof(examples); i++) {
        char text[200];
        (void)snprintf(text, sizeof text, "POST / HTTP/1.1\r\nHost: a\r\n%s\r\n",
                       examples[i].headers);
        struct esk_http_head head;
        struct esk_error error = {0};
        size_t scanned = 0;
        assert_int_equal(esk_http_head_parse(esk_slice_text(text), &scanned, &head, &error),
                         ESK_OK);
        enum esk_http_coding coding;
        enum esk_err err = esk_http_coding_find(&head, &coding, &error);
        assert_int_equal(err, examples[i].error ? ESK_ERR_CODING : ESK_OK);
        assert_true(err || coding == examples[i].coding);
        assert_true(!err || strstr(error.text, examples[i].error));
    }
}

/* Compresses the bytes. `bits` is the windowBits argument of zlib's deflateInit2. */
static struct esk_buffer packed(struct esk_slice bytes, int bits) {
    z_stream stream = {0};
    struct esk_buffer out;
    esk_buffer_init(&out);
    assert_int_equal(deflateInit2(&stream, 9, Z_DEFLATED, bits, 8, Z_DEFAULT_STRATEGY), Z_OK);
    uLong bound = deflateBound(&stream, bytes.size);
    stream.next_in = (Bytef *)(uintptr_t)bytes.data;
    stream.avail_in = (uInt)bytes.size;
    stream.next_out = esk_buffer_grow(&out, bound);
    stream.avail_out = (uInt)bound;
    assert_int_equal(deflate(&stream, Z_FINISH), Z_STREAM_END);
    out.size = stream.total_out;
    deflateEnd(&stream);
    return out;
}

static const struct {
    int bits;
    enum esk_http_coding coding;
} kinds[] = {{31, ESK_HTTP_GZIP}, {15, ESK_HTTP_DEFLATE}, {-15, ESK_HTTP_DEFLATE}};

static void expect(enum esk_http_coding coding, struct esk_slice input, size_t limit,
                   enum esk_err expected, struct esk_slice bytes) {
    struct esk_buffer out;
    struct esk_error error = {0};
    esk_buffer_init(&out);
    uint8_t *exact = esk_alloc(input.size);
    memcpy(exact, input.data, input.size);
    enum esk_err err = esk_http_inflate(coding, esk_slice(exact, input.size), limit, &out, &error);
    assert_int_equal(err, expected);
    assert_true(err ? error.text[0] != '\0' : esk_slice_equal(esk_buffer_slice(&out), bytes));
    assert_true(out.capacity <= 2 * limit + 65536);
    esk_buffer_fini(&out);
    free(exact);
}

static void bodies_inflate_within_their_limit(void **) {
    static const size_t sizes[] = {0, 1, 16384, 16385, 100000, 3000000};
    for (size_t i = 0; i < countof(sizes); i++) {
        uint8_t *bytes = esk_alloc(sizes[i]);
        memset(bytes, 'v', sizes[i]);
        struct esk_slice plain = esk_slice(bytes, sizes[i]);
        for (size_t kind = 0; kind < 3; kind++) {
            struct esk_buffer text = packed(plain, kinds[kind].bits);
            struct esk_slice whole = esk_buffer_slice(&text);
            enum esk_http_coding coding = kinds[kind].coding;
            expect(coding, whole, sizes[i], ESK_OK, plain);
            expect(coding, whole, sizes[i] + 100, ESK_OK, plain);
            if (sizes[i]) {
                expect(coding, whole, sizes[i] - 1, ESK_ERR_TOO_LARGE, plain);
            }
            expect(coding, esk_slice(whole.data, whole.size - 1), sizes[i] + 1, ESK_ERR_INVALID,
                   plain);
            esk_buffer_append_text(&text, "x"); /* Add a byte after the end of the stream. */
            expect(coding, esk_buffer_slice(&text), sizes[i] + 1, ESK_ERR_INVALID, plain);
            esk_buffer_fini(&text);
        }
        free(bytes);
    }
    expect(ESK_HTTP_GZIP, esk_slice_text("{}"), 10, ESK_ERR_INVALID, esk_slice(nullptr, 0));
    expect(ESK_HTTP_DEFLATE, esk_slice_text("{}"), 10, ESK_ERR_INVALID, esk_slice(nullptr, 0));
}

static void gzip_may_have_several_members(void **) {
    struct esk_buffer text = packed(esk_slice_text("{\"a\""), 31);
    struct esk_buffer more = packed(esk_slice_text(":1}"), 31);
    esk_buffer_append(&text, more.data, more.size);
    expect(ESK_HTTP_GZIP, esk_buffer_slice(&text), 7, ESK_OK, esk_slice_text("{\"a\":1}"));
    expect(ESK_HTTP_GZIP, esk_buffer_slice(&text), 6, ESK_ERR_TOO_LARGE, esk_slice(nullptr, 0));
    esk_buffer_fini(&text);
    esk_buffer_fini(&more);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(codings_are_known_or_named),
        cmocka_unit_test(bodies_inflate_within_their_limit),
        cmocka_unit_test(gzip_may_have_several_members),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
