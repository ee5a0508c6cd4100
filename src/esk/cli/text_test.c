/* SPDX-License-Identifier: Apache-2.0 */
/* Tests encoding detection and the escaping of terminal output. */
#include "esk/cli/text.h"
#include "esk/output/sanitize.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#define BYTES(text) esk_slice(text, sizeof(text) - 1)

static void utf_16_and_32_are_known_with_and_without_their_mark(void **) {
    assert_string_equal(esk_text_foreign_encoding(BYTES("\xff\xfe"
                                                        "a\0\r\0\n\0b\0")),
                        "UTF-16");
    assert_string_equal(esk_text_foreign_encoding(BYTES("\xff\xfe"
                                                        "a\0\r\0\n")),
                        "UTF-16"); /* cut in the middle of the line feed */
    assert_string_equal(esk_text_foreign_encoding(BYTES("\xff\xfe\x05\x0a\n\0")), "UTF-16");
    assert_string_equal(esk_text_foreign_encoding(BYTES("\xfe\xff\0a\0\n")), "UTF-16");
    assert_string_equal(esk_text_foreign_encoding(BYTES("\xff\xfe"
                                                        "a\0b\0")),
                        "UTF-16");
    assert_string_equal(esk_text_foreign_encoding(BYTES("a\0\n\0")), "UTF-16");
    assert_string_equal(esk_text_foreign_encoding(BYTES("\0a\0\n")), "UTF-16");
    assert_string_equal(esk_text_foreign_encoding(BYTES("a\0b\0c\0d\0")), "UTF-16");
    assert_string_equal(esk_text_foreign_encoding(BYTES("\xff\xfe\0\0a\0\0\0")), "UTF-32");
}

static void binary_data_is_not_mistaken_for_utf_16(void **) {
    assert_null(esk_text_foreign_encoding(BYTES("\xff\xfe\x00 raw\nplain\n")));
    assert_null(esk_text_foreign_encoding(BYTES("\xff\xfe")));
    assert_null(esk_text_foreign_encoding(BYTES("a\0b\n")));
    assert_null(esk_text_foreign_encoding(BYTES("\0\0\0\1")));
    assert_null(esk_text_foreign_encoding(BYTES("plain\n")));
    assert_null(esk_text_foreign_encoding(BYTES("")));
    assert_int_equal(esk_text_bom_size(BYTES("\xef\xbb\xbfx")), 3);
    assert_int_equal(esk_text_bom_size(BYTES("\xef\xbb")), 0);
}

static void assert_visible(const char *text, enum esk_sanitize how, const char *expected) {
    struct esk_buffer out;
    esk_buffer_init(&out);
    esk_sanitize_append(&out, esk_slice_text(text), how);
    esk_buffer_u8(&out, '\0');
    assert_string_equal((char *)out.data, expected);
    esk_buffer_fini(&out);
}

static void terminal_control_characters_are_escaped(void **) {
    const char *text = "\x1b[2J\r\x7f\xc2\x9b\xe2\x80\xae\t\xc3\xa9\xf0\x9f\x98\x80\n\x9b\xc3";
    assert_visible(text, ESK_SANITIZE_LINES,
                   "\\u001b[2J\\u000d\\u007f\\u009b\\u202e\t\xc3\xa9\xf0\x9f\x98\x80\n\\x9b\\xc3");
    assert_visible("a\tb\n", ESK_SANITIZE_LINE, "a\\u0009b\\u000a");
    assert_visible("\x1b\tb\n\x9b", ESK_SANITIZE_CELL, "\x1b\\u0009b\\u000a\x9b");
    assert_visible("", ESK_SANITIZE_LINES, "");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(utf_16_and_32_are_known_with_and_without_their_mark),
        cmocka_unit_test(binary_data_is_not_mistaken_for_utf_16),
        cmocka_unit_test(terminal_control_characters_are_escaped),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
