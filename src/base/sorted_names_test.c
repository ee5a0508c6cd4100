/* SPDX-License-Identifier: Apache-2.0 */
/* Compares the sorted names with a table of flags, over random additions and removals. */
#include "base/sorted_names.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#define NAMES 3000

static void names_stay_in_order_through_additions_and_removals(void **) {
    static char texts[NAMES][8];
    static bool is_present[NAMES];
    struct esk_sorted_names names = {0};
    uint64_t random = 1;
    assert_int_equal(esk_sorted_names_after(&names, ""), 0);
    for (unsigned i = 0; i < NAMES; i++) {
        snprintf(texts[i], sizeof(texts[i]), "n%04u", i);
    }
    for (unsigned turn = 0; turn < 20000; turn++) {
        random = random * UINT64_C(6364136223846793005) + 1;
        const unsigned drawn = (unsigned)(random >> 33) % NAMES;
        const bool only_adds = turn % 2000 < 1000;
        if (!is_present[drawn]) {
            esk_sorted_names_add(&names, texts[drawn]);
        } else if (!only_adds) {
            esk_sorted_names_remove(&names, texts[drawn]);
        }
        is_present[drawn] = only_adds || !is_present[drawn];
        size_t count = 0;
        for (unsigned i = 0; turn % 1000 == 999 && i < NAMES; i++) {
            count += is_present[i];
            assert_int_equal(esk_sorted_names_after(&names, texts[i]), count);
            assert_true(!is_present[i] || names.items[count - 1] == texts[i]);
        }
    }
    esk_sorted_names_fini(&names);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_stay_in_order_through_additions_and_removals),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
