/* SPDX-License-Identifier: Apache-2.0 */
/* Tests each element of the regex syntax. */
#include "base/regex.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void whole_names_match(void **) {
    static const char *const cases[][3] = {
        /* Each row has a pattern, a name that matches, and a name that does not. */
        {"orders", "orders", "orders2"},
        {"(^a.*)|(^b$)", "b", "ba"},
        {"a|bc|d", "bc", "ad"},
        {"x(a|)y", "xy", "xaay"},
        {"(ab)+", "abab", ""},
        {"a*?b?", "", "abb"},
        {"a{2,3}", "aaa", "aaaa"},
        {"a{2,}b{0}", "aaaa", "a"},
        {"a{,1}", "a{,1}", "a"},
        {"[^a-c.-]\\.", "d.", "-."},
        {"[]\\d]+", "]7", "d"},
        {"[[:upper:]_]\\W\\p{Ll}", "A-b", "A_b"},
        {"(?i:[^a]b)c", "xBc", "ABc"},
        {"(?i)a(?-i)b", "Ab", "AB"},
        {"\\Qa.b\\E+\\x41", "a.bbA", "axbA"},
        {".*\\beu\\B.*\\z", "a.eur", "a_eur"},
        {"(?P<n>a)ü?", "aü", "aa"},
        {"(?<n>\\pL.)", "éß", "é"},
        {"((a*)*)*b|a+", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "ac"},
        {"((a*)*)*b", "aab", "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct esk_regex *regex = nullptr;
        if (esk_regex_compile(esk_slice_text(cases[i][0]), &regex, nullptr) != ESK_OK ||
            !esk_regex_matches(regex, esk_slice_text(cases[i][1])) ||
            esk_regex_matches(regex, esk_slice_text(cases[i][2]))) {
            fail_msg("%s", cases[i][0]);
        }
        esk_regex_destroy(regex);
    }
}

static void syntax_errors_are_described(void **) {
    static const char *const cases[][2] = {
        {"*", "repetition"}, {"a++", "repetition"}, {"(a", "missing )"},
        {"a)", ")"},         {"[a", "missing ]"},   {"a\\", "trailing"},
        {"[b-a]", "b-a"},    {"a{2,1}", "{2,1}"},   {"(a)\\1", "escape"},
        {"(?!a)", "(?!"},    {"a{1001}", "{1001}"}, {"\\pL{999}", "too large"},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct esk_regex *regex;
        struct esk_error error;
        assert_int_equal(esk_regex_compile(esk_slice_text(cases[i][0]), &regex, &error),
                         ESK_ERR_INVALID);
        assert_non_null(strstr(error.text, cases[i][1]));
    }
}

static void costly_unicode_classes_are_counted(void **) {
    char text[256] = "\\pN";
    struct esk_regex *regex;
    for (int count = 1; count <= ESK_REGEX_UNICODE_CLASSES_MAX; count++) {
        assert_int_equal(esk_regex_compile(esk_slice_text(text), &regex, nullptr), ESK_OK);
        esk_regex_destroy(regex);
        strcat(text, count % 2 ? "|[a-é]" : "|\\PN");
    }
    assert_int_equal(esk_regex_compile(esk_slice_text(text), &regex, nullptr), ESK_ERR_INVALID);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(whole_names_match),
        cmocka_unit_test(syntax_errors_are_described),
        cmocka_unit_test(costly_unicode_classes_are_counted),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
