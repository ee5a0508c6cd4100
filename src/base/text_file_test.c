/* SPDX-License-Identifier: Apache-2.0 */
/* Files of settings read alike, however an editor saved them. */
#include "base/text_file.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void lines_are_numbered_with_every_line_ending(void **) {
    char text[] = ESK_TEXT_BOM "# comment\r\n\r\n\t name = a=b \rplain\n;empty =";
    struct esk_text_lines lines = {.rest = text, .comments = "#"};
    char *line = esk_text_lines_next(&lines);
    assert_string_equal(esk_text_lines_value(&lines, line), "a=b");
    assert_string_equal(line, "name");
    assert_int_equal(lines.number, 3);
    assert_int_equal(lines.indent, 2);
    assert_null(esk_text_lines_value(&lines, esk_text_lines_next(&lines)));
    assert_string_equal(esk_text_lines_value(&lines, esk_text_lines_next(&lines)), "");
    assert_int_equal(lines.number, 5);
    assert_null(esk_text_lines_next(&lines));
}

static void a_format_chooses_its_blanks(void **) {
    char text[] = " \u00a0x\u200b\t";
    assert_string_equal(esk_text_trim(text, ESK_BLANKS_ASCII), "\u00a0x\u200b");
    assert_string_equal(esk_text_trim(text, ESK_BLANKS_NO_BREAK), "x\u200b");
    assert_string_equal(esk_text_trim(text, ESK_BLANKS_INVISIBLE), "x");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_are_numbered_with_every_line_ending),
        cmocka_unit_test(a_format_chooses_its_blanks),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
