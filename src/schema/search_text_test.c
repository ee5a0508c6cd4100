/* SPDX-License-Identifier: Apache-2.0 */
#include "schema/search_text.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

static uint32_t draw(uint32_t *random, uint32_t count) {
    *random = *random * 1664525 + 1013904223;
    return (*random >> 12) % count;
}

/* Each text has an allocation of its exact size, so that a sanitizer notices a read beyond it. */
static struct esk_slice draw_text(uint32_t *random, size_t size, uint32_t letters) {
    uint8_t *text = esk_alloc(size + (size == 0));
    for (size_t i = 0; i < size; i++) {
        text[i] = (uint8_t)('a' + draw(random, letters));
    }
    return esk_slice(text, size);
}

static void a_text_is_found_exactly_where_memmem_finds_it(void **) {
    uint32_t random = 1, found = 0;
    for (int i = 0; i < 20000; i++) {
        uint32_t letters = 2 + draw(&random, 6);
        const struct esk_slice bytes = draw_text(&random, draw(&random, 300), letters);
        const struct esk_slice text = draw_text(&random, 1 + draw(&random, 12), letters);
        bool expected = memmem(bytes.data, bytes.size, text.data, text.size) != nullptr;
        assert_int_equal(esk_search_text_is_in(text, bytes), expected);
        found += expected;
        free((void *)bytes.data);
        free((void *)text.data);
    }
    assert_in_range(found, 4000, 16000);
}

static bool needs_unescaping(const char *text, const char *bytes) {
    return esk_search_text_needs_unescaping(esk_slice_text(text), esk_slice_text(bytes));
}

static void only_escapes_that_the_text_may_contain_are_replaced(void **) {
    assert_false(needs_unescaping("Müller", "Meier"));
    assert_true(needs_unescaping("Müller", "M\\u00fcller"));
    assert_false(needs_unescaping("Meier", "M\\u00fcller, Z\\u00fc"));
    assert_true(needs_unescaping("Meier", "M\\u00fcller, \\u004deier"));
    assert_true(needs_unescaping("a/b", "M\\u00fcller, a\\/b"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_text_is_found_exactly_where_memmem_finds_it),
        cmocka_unit_test(only_escapes_that_the_text_may_contain_are_replaced),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
