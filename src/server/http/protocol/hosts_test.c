/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the hosts file parser. */
#include "server/http/protocol/browser_guard_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

static void hosts_files_are_read_as_they_are(void **) {
    static const struct {
        const char *file, *name;
        bool is_loopback;
    } examples[] = {
        {"127.0.0.1 a", "a", true},
        {"127.0.0.1 a", "A", true},
        {"  127.0.0.1\t\tb  a\t", "a", true},
        {"0:0:0:0:0:0:0:1 a\n", "a", true},
        {"::1 a.\n", "a", true},
        {"# 127.0.0.1 a\n", "a", false},
        {"127.0.0.1 b # a\n", "a", false},
        {"127.0.0.1\na\n", "a", false},
        {"1.2.7.0 a\n::11 a\n::2 a\n1::1 a\n1 a\n127. a\nfe80::1 a", "a", false},
        {"", "a", false},
        {"\n\n\r\n127.0.0.1", "", false},
    };
    for (size_t i = 0; i < countof(examples); i++) {
        assert_int_equal(eski_hosts_is_loopback(esk_slice_text(examples[i].file),
                                                esk_slice_text(examples[i].name)),
                         examples[i].is_loopback);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_files_are_read_as_they_are),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
