/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the parsing of hosts and origins, and which spellings are equivalent. */
#include "wire/http/authority.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>

#include <cmocka.h>

static void hosts_are_taken_apart(void **) {
    static const struct {
        const char *text, *name;
        uint32_t port;
        bool is_read;
    } examples[] = {
        {"localhost:9000", "localhost", 9000, true},
        {"ui.example", "ui.example", 0, true},
        {"ui.example.", "ui.example", 0, true},
        {"ui.example.:80", "ui.example", 80, true},
        {"ui.example:", "ui.example", 0, true},
        {"[::1]:9000", "[::1]", 9000, true},
        {"[::1]", "[::1]", 0, true},
        {"", "", 0, true},
        {"[::1", "", 0, false},
        {"[::1]9000", "", 0, false},
        {"a:b", "", 0, false},
        {"a:65536", "", 0, false},
        {"a:99999999999999999999", "", 0, false},
        {"a:1:2", "", 0, false},
    };
    for (size_t i = 0; i < countof(examples); i++) {
        struct esk_http_authority at;
        assert_int_equal(esk_http_authority_read(esk_slice_text(examples[i].text), &at),
                         examples[i].is_read);
        if (examples[i].is_read) {
            assert_true(esk_slice_equal(at.name, esk_slice_text(examples[i].name)));
            assert_int_equal(at.port, examples[i].port);
        }
    }
}

static void origins_compare_in_any_spelling(void **) {
    static const struct {
        const char *a, *b;
        bool are_equal;
    } examples[] = {
        {"https://ui.example", "https://ui.example:443", true},
        {"http://ui.example:80", "http://ui.example", true},
        {"https://ui.example", "HTTPS://UI.Example", true},
        {"https://ui.example", "https://ui.example.", true},
        {"http://[::1]:9000", "http://[::1]:9000", true},
        {"https://ui.example", "http://ui.example", false},
        {"https://ui.example", "http://ui.example:443", false},
        {"https://ui.example", "https://ui.example:8443", false},
        {"https://ui.example", "https://ui.example.evil", false},
    };
    for (size_t i = 0; i < countof(examples); i++) {
        struct esk_http_origin a;
        struct esk_http_origin b;
        assert_true(esk_http_origin_read(esk_slice_text(examples[i].a), &a));
        assert_true(esk_http_origin_read(esk_slice_text(examples[i].b), &b));
        assert_int_equal(esk_http_origin_equal(&a, &b), examples[i].are_equal);
    }
    static const char *const none[] = {"null",         "",        "*",         "http://",
                                       "https://:443", "file://", "ui.example"};
    for (size_t i = 0; i < countof(none); i++) {
        struct esk_http_origin origin;
        assert_false(esk_http_origin_read(esk_slice_text(none[i]), &origin));
    }
}

static void addresses_and_localhost_need_no_dns(void **) {
    static const char *const fixed[] = {"localhost", "LocalHost", "app.localhost", "127.0.0.1",
                                        "127.1",     "0x7f.1",    "2130706433",    "0x7F000001",
                                        "[::1]",     ""};
    static const char *const asked[] = {"evil.example", "localhost.evil.example",
                                        "notlocalhost", "127.0.0.1.nip.io",
                                        "1.a",          "a.0xg",
                                        "broker"};
    for (size_t i = 0; i < countof(fixed); i++) {
        assert_true(esk_http_name_is_fixed(esk_slice_text(fixed[i])));
    }
    for (size_t i = 0; i < countof(asked); i++) {
        assert_false(esk_http_name_is_fixed(esk_slice_text(asked[i])));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(hosts_are_taken_apart),
        cmocka_unit_test(origins_compare_in_any_spelling),
        cmocka_unit_test(addresses_and_localhost_need_no_dns),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
