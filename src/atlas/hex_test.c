/* SPDX-License-Identifier: Apache-2.0 */
/* Tests that every supported form of pasted bytes is parsed, and that errors give the position. */
#include "atlas/capture.h"
#include "atlas/hex.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

/* A Metadata request. */
static const uint8_t frame[] = {0, 0, 0, 33, 0, 3, 0, 12, 0, 0, 0, 0, 0, 2, 'a', 'b', 0, 0, 0,
                                0, 0, 0, 0,  0, 0, 0, 0,  0, 0, 0, 0, 0, 0, 0,   1,   0, 0};

static void expect(const void *text, size_t size, const void *bytes, size_t count) {
    struct esk_hex_problem problem = {.text = ""};
    struct esk_buffer output;
    esk_buffer_init(&output);
    if (!esk_hex_is_text(esk_slice(text, size)) ||
        !esk_hex_read(esk_slice(text, size), SIZE_MAX, &output, &problem) ||
        !esk_slice_equal(esk_buffer_slice(&output), esk_slice(bytes, count)))
        fail_msg("%.*s\ngives %zu bytes, %s", (int)size, (const char *)text, output.size,
                 problem.text);
    esk_buffer_fini(&output);
}

/* Checks that the text parses to `frame` in each encoding in which it might be saved. */
static void expect_frame(const char *text) {
    size_t size = strlen(text);
    char *saved = malloc(4 * size + 8);
    expect(text, size, frame, sizeof(frame));
    size_t length = (size_t)sprintf(saved, "\xef\xbb\xbf\r\n"); /* a byte order mark and CRLF */
    for (size_t i = 0; i < size; i++) {
        if (text[i] == '\n')
            saved[length++] = '\r';
        saved[length++] = text[i];
    }
    expect(saved, length, frame, sizeof(frame));
    for (unsigned big = 0; big < 2; big++) { /* UTF-16 */
        memcpy(saved, big ? "\xfe\xff" : "\xff\xfe", 2);
        for (size_t i = 0; i < size; i++) {
            saved[2 + 2 * i + big] = text[i];
            saved[2 + 2 * i + !big] = 0;
        }
        expect(saved, 2 + 2 * size, frame, sizeof(frame));
    }
    free(saved);
}

static void digits_with_any_separator(void **) {
    expect_frame("00000021 0003 000c 00000000 0002 6162 00 00000000 00000000000000000000000000 "
                 "01 0000\n");
    expect_frame("00:00:00:21:00:03:00:0c:00:00:00:00:00:02:61:62:00:00:00:00:00:00:00:00:00:00:00:"
                 "00:00:00:00:00:00:00:01:00:00");
    expect_frame("00-00-00-21-00-03-00-0C-00-00-00-00-00-02-61-62-00-00-00-00-00-00-00-00-00-00-00-"
                 "00-00-00-00-00-00-00-01-00-00");
    expect_frame("0x000000210003000c0000000000026162000000000000000000000000000000000000010000");
    expect_frame("0x00 0x00 0x00 0x21, 0x0, 0x3, 0x0, 0xC, 0x00000000, 0x0002, 0x6162,\n"
                 "0x000000000000000000000000000000000000, 0x01, 0x00, 0x00");
}

static void arrays_and_strings_of_source_code(void **) {
    expect_frame("/* Frame (37 bytes) */\nstatic const unsigned char pkt1[37] = {\n"
                 "0x00, 0x00, 0x00, 0x21, 0x00, 0x03, 0x00, 0x0c, /* ...!.... */\n"
                 "0x00, 0x00, 0x00, 0x00, 0x00, 0x02, 0x61, 0x62, /* ......ab */\n"
                 "0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, /* ........ */\n"
                 "0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, // }\n"
                 "0x00, 0x00, 0x01, 0x00, 0x00                    /* ..... */\n};\n");
    expect_frame(
        "b'\\x00\\x00\\x00!\\x00\\x03\\x00\\x0c\\x00\\x00\\x00\\x00\\x00\\x02ab\\x00\\x00\\x00"
        "\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x00\\x01\\x00\\x00"
        "'");
    expect_frame("\"\\x00\\x00\\x00\\x21\\x00\\x03\\x00\\f\\0\\0\\0\\0\\0\\x02\\x61\" \\\n"
                 "\"b\\0\\0\\0\\0\\0\\0\\0\\0\\0\\0\\0\\0\\0\\0\\0\\0\\0\\0\\x01\\0\\0\"\n");
}

static void dumps_of_tools(void **) {
    /* xxd, also with 8 bytes per row, where the text column may look like hex */
    expect_frame("00000000: 0000 0021 0003 000c 0000 0000 0002 6162  ...!..........ab\n"
                 "00000010: 0000 0000 0000 0000 0000 0000 0000 0000  ................\n"
                 "00000020: 0000 0100 00                             .....\n");
    expect_frame(
        "00000000: 0000 0021 0003 000c  ...!....\n00000008: 0000 0000 0002 6162  ......ab\n"
        "00000010: 0000 0000 0000 0000  ........\n00000018: 0000 0000 0000 0000  ........\n"
        "00000020: 0000 0100 00         .....\n");
    /* hexdump -C, which omits repeated rows */
    expect_frame("00000000  00 00 00 21 00 03 00 0c  00 00 00 00 00 02 61 62  |...!..........ab|\n"
                 "00000010  00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00  |................|\n"
                 "00000020  00 00 01 00 00                                    |.....|\n00000025\n");
    static const uint8_t zeros[70] = {0};
    static const char starred[] =
        "00000000  00 00 00 00 00 00 00 00  00 00 00 00 00 00 00 00  |....|\n"
        "*\n00000040  00 00 00 00 00 00    |......|\n00000046\n";
    expect(starred, strlen(starred), zeros, sizeof(zeros));
    /* hexdump and od -x print little-endian words, and od prints octal offsets. */
    expect_frame("0000000 0000 2100 0300 0c00 0000 0000 0200 6261\n"
                 "0000010 0000 0000 0000 0000 0000 0000 0000 0000\n"
                 "0000020 0000 0001 0000\n0000025\n");
    expect_frame("0000000 00 00 00 21 00 03 00 0c 00 00 00 00 00 02 61 62\n"
                 "0000020 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00\n"
                 "0000040 00 00 01 00 00\n0000045\n");
    /* tcpdump -X of only the payload */
    expect_frame("\t0x0000:  0000 0021 0003 000c 0000 0000 0002 6162  ...!..........ab\n"
                 "\t0x0010:  0000 0000 0000 0000 0000 0000 0000 0000  ................\n"
                 "\t0x0020:  0000 0100 00                             .....\n");
    /* Wireshark */
    expect_frame("0000   00 00 00 21 00 03 00 0c 00 00 00 00 00 02 61 62   ...!..........ab\n"
                 "0010   00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00   ................\n"
                 "0020   00 00 01 00 00                                    .....\n");
}

static void our_own_byte_layout(void **) {
    expect_frame("MetadataRequest v12, request header v2, 37 bytes on the wire\n\n"
                 "byte layout (37 bytes, 16 bytes per row)\n\n"
                 "       0  1  2  3  4  5  6  7  8  9  A  B  C  D  E  F\n"
                 "0000  00 00 00 21 00 03 00 0c 00 00 00 00 00 02 61 62\n"
                 "0010  00 00 00 00 00 00 00 00 00 00 00 00 00 00 00 00\n"
                 "0020  00 00 01 00 00\n\nobject tree\n");
}

/* Checks table cells copied from an API's page of the wire atlas, which are separated by tabs. */
static void bytes_of_the_pages(void **) {
    expect_frame("byte layout (37 bytes, 16 bytes per "
                 "row)\n\t0\t1\t2\t3\t4\t5\t6\t7\t8\t9\tA\tB\tC\tD\tE\tF\n"
                 "0000\t00\t00\t00\t21\t00\t03\t00\t0c\t00\t00\t00\t00\t00\t02\t61\t62\n"
                 "0010\t00\t00\t00\t00\t00\t00\t00\t00\t00\t00\t00\t00\t00\t00\t00\t00\n"
                 "0020\t00\t00\t01\t00\t00\n");
}

static void groups_of_digits_are_no_offsets(void **) {
    static const uint8_t bytes[] = {0, 0, 0, 0, 0, 1};
    expect("0000 00 00 00 01", 16, bytes, sizeof(bytes));
    expect("0000\t0000\t0001", 14, bytes, sizeof(bytes));
    expect("0000  0000 0001", 15, bytes, sizeof(bytes));
    expect("00000000 0001", 13, bytes, sizeof(bytes));
    expect("000000 00 00 01", 15, bytes, sizeof(bytes));
}

/* Checks tcpdump's output, which includes the IP and TCP headers. */
static void packets_become_a_capture(void **) {
    static const char text[] =
        "12:00:00.000001 IP 10.0.0.1.50000 > 10.0.0.2.9092: Flags [P.], seq 1:3, length 2\n"
        "\t0x0000:  4500 002a 0000 0000 4006 0000 0a00 0001  E..*....@.......\n"
        "\t0x0010:  0a00 0002 c350 2384 0000 0001 0000 0000  .....P#.........\n"
        "\t0x0020:  5018 ffff 0000 0000 abcd                 P.........\n";
    struct esk_hex_problem problem;
    struct esk_buffer output;
    esk_buffer_init(&output);
    assert_true(esk_hex_read(esk_slice_text(text), SIZE_MAX, &output, &problem));
    assert_true(esk_capture_is(esk_buffer_slice(&output)));
    esk_capture_payload(&output);
    assert_int_equal(output.size, 2);
    assert_memory_equal(output.data, "\xab\xcd", 2);
    esk_buffer_fini(&output);
}

struct seen {
    char text[400];
};

static void on_message(void *context, const struct esk_atlas_input *input) {
    struct seen *seen = context;
    char title[80];
    esk_atlas_input_title(input, title, sizeof(title));
    strcat(strcat(seen->text, title), "; ");
}

static void on_note(void *context, const char *text, bool problem) {
    struct seen *seen = context;
    if (problem)
        strcat(strcat(seen->text, text), "; ");
}

/* Checks Wireshark's "Follow TCP Stream" output, which includes both directions. */
static void followed_connections_become_a_capture(void **) {
    static const char *const texts[] = {
        "Node 0: 10.0.0.1:50000\n"
        "00000000  00 00 00 0a 00 12 00 00  00 00 00 05 00 00        ........ ......\n"
        "\t00000000  00 00 00 0a 00 00 00 05  00 00 00 00 00 00        ........ ......\n"
        "0000000E  00 00 00 0a 00 12 00 00  00 00 00 06 00 00        ........ ......\n"
        "    0000000E  00 00 00 0a 00 00 00 06  00 00 00 00 00 00    ........ ......\n",
        "char peer0_0[] = { /* Packet 4 */\n"
        "0x00, 0x00, 0x00, 0x0a, 0x00, 0x12, 0x00, 0x00, 0x00, 0x00, 0x00, 0x05, 0x00, 0x00 };\n"
        "char peer1_0[] = { /* Packet 5 */\n"
        "0x00, 0x00, 0x00, 0x0a, 0x00, 0x00, 0x00, 0x05, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00 };\n"
        "char peer0_1[] = { /* Packet 6 */\n"
        "0x00, 0x00, 0x00, 0x0a, 0x00, 0x12, 0x00, 0x00, 0x00, 0x00, 0x00, 0x06, 0x00, 0x00 };\n"
        "char peer1_1[] = { /* Packet 7 */\n"
        "0x00, 0x00, 0x00, 0x0a, 0x00, 0x00, 0x00, 0x06, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00 };\n"};
    for (size_t i = 0; i < countof(texts); i++) {
        struct esk_hex_problem problem = {.text = ""};
        struct esk_buffer output;
        struct seen seen = {""};
        struct esk_capture_visitor visitor = {
            .context = &seen, .message = on_message, .note = on_note};
        esk_buffer_init(&output);
        esk_hex_read(esk_slice_text(texts[i]), SIZE_MAX, &output, &problem);
        assert_string_equal(problem.text, "");
        assert_true(esk_capture_is(esk_buffer_slice(&output)));
        esk_capture_walk(esk_buffer_slice(&output), &visitor);
        assert_string_equal(seen.text, "ApiVersions request v0; ApiVersions response v0; "
                                       "ApiVersions request v0; ApiVersions response v0; ");
        esk_buffer_fini(&output);
    }
}

static void expect_problem(const char *text, size_t limit, const char *expected, size_t byte) {
    struct esk_hex_problem problem;
    struct esk_buffer output;
    esk_buffer_init(&output);
    assert_false(esk_hex_read(esk_slice_text(text), limit, &output, &problem));
    assert_string_equal(problem.text, expected);
    assert_int_equal(problem.byte, byte);
    esk_buffer_fini(&output);
}

static void invalid_hex_is_reported(void **) {
    expect_problem("00 01\n0g", SIZE_MAX, "line 2: 'g' is not a hex digit", 2);
    expect_problem("001", SIZE_MAX, "line 1: an odd number of hex digits", 1);
    expect_problem("0x001", SIZE_MAX, "line 1: expected two hex digits for each byte after 0x", 0);
    expect_problem("00000000: 0000 0001  ....\n00000010: 0000\n", SIZE_MAX,
                   "line 2: offset 10 follows a row that ends at 4", 4);
    expect_problem("00010203", 3, "line 1: the input has more than 3 bytes, which is the limit", 3);
    /* The limit also applies to rows repeated by "*". */
    expect_problem("00000000  00 00\n*\nffffffff\n", 1000,
                   "line 3: the input has more than 1000 bytes, which is the limit", 1000);
    expect("x = { };", 8, "", 0);
    assert_false(esk_hex_is_text(esk_slice("\0\0\0\1", 4)));
    assert_false(esk_hex_is_text(esk_slice(" \n", 2)));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(digits_with_any_separator),
        cmocka_unit_test(arrays_and_strings_of_source_code),
        cmocka_unit_test(dumps_of_tools),
        cmocka_unit_test(our_own_byte_layout),
        cmocka_unit_test(bytes_of_the_pages),
        cmocka_unit_test(groups_of_digits_are_no_offsets),
        cmocka_unit_test(packets_become_a_capture),
        cmocka_unit_test(followed_connections_become_a_capture),
        cmocka_unit_test(invalid_hex_is_reported),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
