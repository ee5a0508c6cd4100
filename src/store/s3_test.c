/* SPDX-License-Identifier: Apache-2.0 */
/* Addresses and listings of buckets, as texts: nothing is contacted. */
#include "store/store_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* expected NULL: the options are refused. */
static void check_url(const char *location, const char *endpoint, const char *region,
                      const char *expected) {
    const struct esk_store_options options = {
        .location = location, .endpoint = endpoint, .region = region};
    struct eski_s3_address address;
    assert_int_equal(eski_s3_address_parse(&options, &address, NULL),
                     expected ? ESK_OK : ESK_ERR_INVALID);
    if (expected != NULL) {
        char *url =
            eski_s3_url(&address, &(struct esk_store_call){.name = "n"}, esk_slice(NULL, 0));
        assert_string_equal(url, expected);
        free(url);
    }
}

static void buckets_are_hosts_unless_they_have_dots_or_an_endpoint(void **state) {
    (void)state;
    check_url("s3://b", NULL, NULL, "https://b.s3.us-east-1.amazonaws.com/n");
    check_url("s3://b/p/q/", NULL, "cn-north-1", "https://b.s3.cn-north-1.amazonaws.com.cn/p/q/n");
    check_url("s3://a.b/p", NULL, "eu-west-3", "https://s3.eu-west-3.amazonaws.com/a.b/p/n");
    check_url("s3://b/", "http://[::1]:9/", "auto", "http://[::1]:9/b/n");
}

static void odd_addresses_are_refused(void **state) {
    (void)state;
    static const char *const odd[][3] = {
        {"s3://"},
        {"s3://key:secret@b"},
        {"s3://b//p"},
        {"s3://b/../c"},
        {"s3://b/a b"},
        {"s3://b/p?x"},
        {"s3://b", "127.0.0.1:9"},
        {"s3://b", "ftp://127.0.0.1"},
        {"s3://b", "http://"},
        {"s3://b", "http://key@127.0.0.1"},
        {"s3://b", NULL, "x/"},
        {"s3://b", NULL, "a:b"},
    };
    for (size_t i = 0; i < sizeof(odd) / sizeof(odd[0]); i++) {
        check_url(odd[i][0], odd[i][1], odd[i][2], NULL);
    }
}

static bool count_name(struct esk_store_call *call, struct esk_slice name) {
    call->position++;
    return esk_slice_equal(name, esk_slice_text("c/x"));
}

static void a_listing_names_only_what_was_asked_for_and_goes_on_while_it_is_empty(void **state) {
    (void)state;
    const struct eski_s3_address address = {"b", "p/", "", false};
    struct esk_store_call call = {.method = ESK_STORE_LIST, .name = "c/", .receive = count_name};
    struct esk_slice token;
    const char *text = "<Key>p/c/x</Key><Key>p/d/x</Key><Key>q/c/x</Key><Key>p/c/../x</Key>"
                       "<NextContinuationToken>a+=</NextContinuationToken></ListBucketResult>";
    assert_int_equal(eski_s3_listing(esk_slice_text(text), "p/", &call, &token, NULL), ESK_OK);
    assert_true(call.position == 1 && token.size == 0);
    assert_int_equal(eski_s3_listing(esk_slice_text(text + 1), "p/", &call, &token, NULL), ESK_OK);
    char *url = eski_s3_url(&address, &call, token);
    assert_string_equal(url, "b/?continuation-token=a%2B%3D&list-type=2&prefix=p%2Fc%2F");
    free(url);
    assert_int_not_equal(eski_s3_listing(esk_slice(text, 30), "p/", &call, &token, NULL), ESK_OK);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(buckets_are_hosts_unless_they_have_dots_or_an_endpoint),
        cmocka_unit_test(odd_addresses_are_refused),
        cmocka_unit_test(a_listing_names_only_what_was_asked_for_and_goes_on_while_it_is_empty),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
