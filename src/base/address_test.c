/* SPDX-License-Identifier: Apache-2.0 */
#include "base/address.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

static void an_address_is_split_at_its_port(void **) {
    static const struct {
        const char *text, *host;
        int32_t port;
        bool is_valid;
    } cases[] = {
        {"a:1", "a", 1, true},
        {"a", "a", ESK_ADDRESS_NO_PORT, true},
        {"a:", "a", ESK_ADDRESS_NO_PORT, true},
        {":0", "", 0, true},
        {"[::1]:65535", "::1", 65535, true},
        {"[::1]", "::1", ESK_ADDRESS_NO_PORT, true},
        {"::1:9092", "::1", 9092, false},
        {"[a:1", "[a", 1, false},
        {"[]:1", "[]", 1, false},
        {"a:65536", "a", ESK_ADDRESS_NO_PORT, false},
        {"a:4294967297", "a", ESK_ADDRESS_NO_PORT, false},
        {"a:+1", "a", ESK_ADDRESS_NO_PORT, false},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        const struct esk_address address = esk_address_of(cases[i].text);
        if (!esk_slice_equal(address.host, esk_slice_text(cases[i].host)) ||
            address.port != cases[i].port || address.is_valid != cases[i].is_valid) {
            fail_msg("%s", cases[i].text);
        }
    }
    assert_string_equal(esk_address_without_host("[::1]:9"), ":9");
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(an_address_is_split_at_its_port)};
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
