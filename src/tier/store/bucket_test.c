/* SPDX-License-Identifier: Apache-2.0 */
/* Tests bucket addresses and listings as strings, without any network access. */
#include "tier/store/credentials_private.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* Checks the URL for these options. If `expected` is nullptr, they must be rejected. */
static void check_url(const char *location, const char *endpoint, const char *region,
                      const char *expected) {
    const struct esk_store_options options = {
        .location = location, .endpoint = endpoint, .region = region};
    struct eski_address address;
    assert_int_equal(eski_address_parse(&options, &address, nullptr),
                     expected ? ESK_OK : ESK_ERR_INVALID);
    if (expected != nullptr) {
        char *url =
            eski_call_url(&address, &(struct esk_store_call){.name = "n"}, esk_slice(nullptr, 0));
        assert_string_equal(url, expected);
        free(url);
    }
}

static void buckets_are_hosts_unless_they_have_dots_or_an_endpoint(void **) {
    check_url("s3://b", nullptr, nullptr, "https://b.s3.us-east-1.amazonaws.com/n");
    check_url("s3://b/p/q/", nullptr, "cn-north-1",
              "https://b.s3.cn-north-1.amazonaws.com.cn/p/q/n");
    check_url("s3://a.b/p", nullptr, "eu-west-3", "https://s3.eu-west-3.amazonaws.com/a.b/p/n");
    check_url("s3://b/", "http://[::1]:9/", "auto", "http://[::1]:9/b/n");
}

static void each_region_has_the_domain_of_its_partition(void **) {
    static const char *const domains[][2] = {
        {"il-central-1", "amazonaws.com"},      {"us-gov-west-1", "amazonaws.com"},
        {"cn-northwest-1", "amazonaws.com.cn"}, {"eusc-de-east-1", "amazonaws.eu"},
        {"us-iso-east-1", "c2s.ic.gov"},        {"us-isob-east-1", "sc2s.sgov.gov"},
        {"eu-isoe-west-1", "cloud.adc-e.uk"},   {"us-isof-south-1", "csp.hci.ic.gov"},
    };
    for (size_t i = 0; i < countof(domains); i++) {
        char *url = esk_text_format("https://b.s3.%s.%s/n", domains[i][0], domains[i][1]);
        check_url("s3://b", nullptr, domains[i][0], url);
        free(url);
    }
}

static void the_addressing_overrides_where_the_bucket_is_named(void **) {
    struct esk_store_options options = {.location = "s3://b",
                                        .addressing = ESK_STORE_ADDRESSING_PATH};
    struct eski_address address;
    assert_int_equal(eski_address_parse(&options, &address, nullptr), ESK_OK);
    assert_string_equal(address.bucket_url, "https://s3.us-east-1.amazonaws.com/b");
    options.addressing = ESK_STORE_ADDRESSING_HOST;
    options.endpoint = "https://1.store.invalid:9/";
    assert_int_equal(eski_address_parse(&options, &address, nullptr), ESK_OK);
    assert_string_equal(address.bucket_url, "https://b.1.store.invalid:9");
}

static void check_and_free(char *url, const char *expected) {
    assert_string_equal(url, expected);
    free(url);
}

static void azure_and_google_have_their_documented_addresses(void **) {
    check_url("az://a1/c/p", nullptr, nullptr, "https://a1.blob.core.windows.net/c/p/n");
    check_url("az://a1/c", "http://127.0.0.1:9/a1/", nullptr, "http://127.0.0.1:9/a1/c/n");
    check_url("gs://b.c/p/", nullptr, nullptr, "https://storage.googleapis.com/b.c/p/n");
    check_and_free(eski_azure_login_url("t"),
                   "https://login.microsoftonline.com/t/oauth2/v2.0/token");
    check_and_free(eski_azure_metadata_url(),
                   "http://169.254.169.254/metadata/identity/oauth2/token?api-version=2018-02-01"
                   "&resource=https%3A%2F%2Fstorage.azure.com%2F");
    check_and_free(eski_google_metadata_url(), "http://metadata.google.internal/computeMetadata/v1/"
                                               "instance/service-accounts/default/token");
}

/* Opening a store contacts nothing. */
static void an_access_token_is_not_sent_unencrypted_to_another_machine(void **) {
    const struct esk_store_options options = {
        .location = "gs://b", .endpoint = "http://store.invalid", .has_instance_role = true};
    struct esk_store *store;
    struct esk_error error;
    assert_int_equal(esk_store_open(&options, &store, &error), ESK_ERR_INVALID);
    assert_non_null(strstr(error.text, "must use https"));
}

static void an_access_token_needs_an_expiry_and_no_line_break(void **) {
    static const struct {
        const char *text;
        int64_t expiry_ms;
    } cases[] = {
        {"{\"access_token\":\"t\",\"expires_in\":60}", 61000},
        {"{\"access_token\":\"t\",\"expires_in\":\"60\",\"expires_on\":\"30\"}", 30000},
        {"{\"access_token\":\"t\",\"expires_in\":\"99999999999999999999\"}", 0},
        {"{\"access_token\":\"t\\r\\nHost: a\",\"expires_in\":60}", 0},
        {"{\"expires_in\":60}", 0},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct eski_keys keys;
        enum esk_err err =
            eski_access_token_parse(esk_slice_text(cases[i].text), 1000, &keys, nullptr);
        assert_int_equal(err == ESK_OK ? keys.expiry_ms : 0, cases[i].expiry_ms);
    }
}

static void odd_addresses_are_refused(void **) {
    static const char *const odd[][3] = {
        {"s3://"},
        {"s3://key:secret@b"},
        {"s3://b//p"},
        {"az://container"},
        {"az://a.invalid/c"},
        {"az://c@a/p"},
        {"gs://"},
        {"s3://b/../c"},
        {"s3://b/a b"},
        {"s3://b/p?x"},
        {"s3://b", "127.0.0.1:9"},
        {"s3://b", "ftp://127.0.0.1"},
        {"s3://b", "http://"},
        {"s3://b", "http://key@127.0.0.1"},
        {"s3://b", nullptr, "x/"},
        {"s3://b", nullptr, "a:b"},
    };
    for (size_t i = 0; i < countof(odd); i++) {
        check_url(odd[i][0], odd[i][1], odd[i][2], nullptr);
    }
}

static bool count_name(struct esk_store_call *call, struct esk_slice name) {
    call->position++;
    return esk_slice_equal(name, esk_slice_text("c/x"));
}

#define BEGIN "<?xml version='1.0'?><ListBucketResult xmlns='urn:s3'>"
#define END "</ListBucketResult>"
#define TOKEN "<NextContinuationToken>a&#43;&amp;=</NextContinuationToken>"
#define TRUNCATED "<IsTruncated>true</IsTruncated>"

static void a_listing_names_only_what_was_asked_for(void **) {
    const struct eski_address address = {&eski_s3_service, "b", "p/", "", ""};
    struct esk_store_call call = {.method = ESK_STORE_LIST, .name = "c/", .receive = count_name};
    struct eski_listing listing = {0};
    const char *text =
        BEGIN "<Key>p/c/&#120;</Key><Key>p/d/x</Key><Key>q/c/x</Key><Key>p/c/../x</Key>" TOKEN END;
    assert_int_equal(eski_listing_read(esk_slice_text(text), &address, &call, &listing, nullptr),
                     ESK_OK);
    assert_int_equal(call.position, 1);
    char *url = eski_call_url(&address, &call, esk_buffer_slice(&listing.token));
    assert_string_equal(url, "b/?continuation-token=a%2B%26%3D&list-type=2&prefix=p%2Fc%2F");
    free(url);
    assert_int_not_equal(eski_listing_read(esk_slice(text, 30), &address, &call, &listing, nullptr),
                         ESK_OK);
    esk_buffer_fini(&listing.token);
}

static void a_listing_goes_on_until_the_store_says_that_it_has_ended(void **) {
    static const struct {
        const char *page;
        uint32_t names_max;
        enum esk_err err;
        bool goes_on;
    } cases[] = {
        {BEGIN "<Key>c/x</Key>" TRUNCATED TOKEN END, 0, ESK_OK, true},
        {BEGIN "<Key>c/x</Key>" TRUNCATED TOKEN END, 2, ESK_OK, true},
        {BEGIN "<Key>c/x</Key>" TRUNCATED TOKEN END, 1, ESK_OK, false},
        {"<!DOCTYPE a [<!ENTITY b 'c'>]><ListBucketResult>" END, 0, ESK_ERR_UNAVAILABLE, false},
        {BEGIN TRUNCATED TOKEN END, 1, ESK_OK, true},
        {BEGIN "<Key>c/x</Key><IsTruncated>false</IsTruncated>" TOKEN END, 0, ESK_OK, false},
        {BEGIN "<Key>c/x</Key>" TRUNCATED END, 0, ESK_ERR_UNAVAILABLE, false},
    };
    for (size_t i = 0; i < countof(cases); i++) {
        struct esk_store_call call = {.method = ESK_STORE_LIST,
                                      .name = "c/",
                                      .names_max = cases[i].names_max,
                                      .receive = count_name};
        struct eski_listing listing = {0};
        const struct eski_address address = {.service = &eski_s3_service};
        const struct esk_slice page = esk_slice_text(cases[i].page);
        assert_int_equal(eski_listing_read(page, &address, &call, &listing, nullptr), cases[i].err);
        assert_int_equal(listing.token.size > 0, cases[i].goes_on);
        enum esk_err err = ESK_OK;
        while (err == ESK_OK && listing.token.size > 0) { /* a store that repeats its page */
            err = eski_listing_read(page, &address, &call, &listing, nullptr);
        }
        assert_int_equal(err, cases[i].goes_on ? ESK_ERR_UNAVAILABLE : ESK_OK);
        esk_buffer_fini(&listing.token);
    }
}

/* The example of a listing in Amazon's description of Signature Version 4. */
static void a_signature_is_the_one_that_amazon_documents(void **) {
    static const char empty[] = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    static const struct eski_keys keys = {.id = "ID",
                                          .secret = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY"};
    char timestamp[ESKI_S3_TIMESTAMP_BYTES];
    eski_s3_timestamp(INT64_C(1369353600000), timestamp);
    const struct eski_header headers[] = {{"host", "examplebucket.s3.amazonaws.com"},
                                          {"x-amz-content-sha256", empty},
                                          {"x-amz-date", timestamp},
                                          {"x-amz-security-token", ""}};
    const struct eski_s3_request request = {
        .method = "GET",
        .url = "https://examplebucket.s3.amazonaws.com/?max-keys=2&prefix=J",
        .region = "us-east-1",
        .timestamp = timestamp,
        .payload_hash = empty,
        .headers = headers,
        .header_count = 4};
    char *value = eski_s3_authorization(&request, &keys);
    assert_string_equal(
        value, "AWS4-HMAC-SHA256 Credential=ID/20130524/us-east-1/s3/aws4_request, "
               "SignedHeaders=host;x-amz-content-sha256;x-amz-date, "
               "Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7");
    free(value);
}

static void a_container_token_is_not_sent_unencrypted_to_another_machine(void **) {
    static const char *const allowed[] = {"http://127.0.0.1:80/a", "http://localhost",
                                          "http://[::1]:1/", "https://a.invalid/"};
    static const char *const refused[] = {"http://a.invalid/",
                                          "http://localhost.invalid/",
                                          "http://a.localhost@a.invalid/",
                                          "http://127.0.0.1.invalid/",
                                          "http://127.0.0.1:80@a.invalid/",
                                          "http://127.0.0.256/",
                                          "file://localhost/a",
                                          "127.0.0.1"};
    for (size_t i = 0; i < countof(allowed); i++) {
        assert_true(eski_container_url_is_allowed(allowed[i]));
    }
    for (size_t i = 0; i < countof(refused); i++) {
        assert_false(eski_container_url_is_allowed(refused[i]));
    }
}

static void the_expiry_of_keys_is_read_in_any_time_zone(void **) {
    static const char *const times[] = {"2030-01-31T12:00:00Z", "2030-01-31T13:30:00.123+01:30",
                                        "2030-01-31T12:00:00UTC", "tomorrow"};
    for (size_t i = 0; i < 4; i++) {
        struct eski_keys keys;
        char *text = esk_text_format(
            "{\"AccessKeyId\":\"a\",\"SecretAccessKey\":\"b\",\"Expiration\":\"%s\"}", times[i]);
        assert_int_equal(eski_keys_from_json(esk_slice_text(text), false, &keys, nullptr),
                         i < 3 ? ESK_OK : ESK_ERR_INVALID);
        assert_int_equal(keys.expiry_ms, i < 3 ? INT64_C(1896091200000) : 0);
        free(text);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(buckets_are_hosts_unless_they_have_dots_or_an_endpoint),
        cmocka_unit_test(each_region_has_the_domain_of_its_partition),
        cmocka_unit_test(the_addressing_overrides_where_the_bucket_is_named),
        cmocka_unit_test(azure_and_google_have_their_documented_addresses),
        cmocka_unit_test(an_access_token_is_not_sent_unencrypted_to_another_machine),
        cmocka_unit_test(an_access_token_needs_an_expiry_and_no_line_break),
        cmocka_unit_test(odd_addresses_are_refused),
        cmocka_unit_test(a_listing_names_only_what_was_asked_for),
        cmocka_unit_test(a_listing_goes_on_until_the_store_says_that_it_has_ended),
        cmocka_unit_test(a_signature_is_the_one_that_amazon_documents),
        cmocka_unit_test(a_container_token_is_not_sent_unencrypted_to_another_machine),
        cmocka_unit_test(the_expiry_of_keys_is_read_in_any_time_zone),
    };
    clearenv(); /* The variables of the clouds' SDKs change the addresses. */
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
