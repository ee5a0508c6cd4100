/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which files load, and the error messages for those that do not. */
#include "security/certificates.h"

#include "support/security/certificate_files.h"

#include <stdcountof.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static struct test_certificate authority, server, other;

static int set_up(void **) {
    test_folder_make();
    authority = test_certificate_make(
        &(struct test_certificate_options){.name = "authority", .is_authority = true});
    server = test_certificate_make(
        &(struct test_certificate_options){.name = "localhost", .issuer = &authority});
    other = test_certificate_make(&(struct test_certificate_options){.name = "other"});
    test_put_certificate("server.pem", &server);
    test_put_key("server.key", &server);
    test_put_key("other.key", &other);
    test_put_certificate("authority.pem", &authority);
    test_put("empty.pem", "", 0);
    test_put("text.pem", "not a certificate\n", 18);
    test_put("broken.pem", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n", 59);
    char *large = esk_alloc_zeroed(1, (1 << 20) + 1);
    test_put("large.pem", large, (1 << 20) + 1);
    free(large);
    gnutls_datum_t pem;
    size_t size = 4096;
    pem.data = esk_alloc(size);
    check_gnutls(gnutls_x509_privkey_export_pkcs8(server.key, GNUTLS_X509_FMT_PEM, "password",
                                                  GNUTLS_PKCS_PBES2_AES_128, pem.data, &size));
    test_put("encrypted.key", pem.data, size);
    free(pem.data);
    return 0;
}

static int tear_down(void **) {
    test_certificate_free(&authority);
    test_certificate_free(&server);
    test_certificate_free(&other);
    test_folder_remove();
    return 0;
}

static const struct {
    const char *certificate, *key, *authorities;
    enum esk_err err;
    const char *said;  /* A substring of the expected message. */
    const char *named; /* The file that the message must name. */
} wrong[] = {
    {"none.pem", "server.key", nullptr, ESK_ERR_IO, "--tls-cert: open", "none.pem"},
    {"server.pem", "none.key", nullptr, ESK_ERR_IO, "--tls-key: open", "none.key"},
    {"server.pem", "server.key", "none.pem", ESK_ERR_IO, "--tls-client-ca: open", "none.pem"},
    {".", "server.key", nullptr, ESK_ERR_IO, "--tls-cert: ", "directory"},
    {"empty.pem", "server.key", nullptr, ESK_ERR_INVALID, "no valid certificate", "empty.pem"},
    {"text.pem", "server.key", nullptr, ESK_ERR_INVALID, "no valid certificate", "text.pem"},
    {"broken.pem", "server.key", nullptr, ESK_ERR_INVALID, "no valid certificate", "broken.pem"},
    {"large.pem", "server.key", nullptr, ESK_ERR_INVALID, "over 1 MiB", "large.pem"},
    {"server.key", "server.key", nullptr, ESK_ERR_INVALID, "no valid certificate", "server.key"},
    {"server.pem", "server.pem", nullptr, ESK_ERR_INVALID, "--tls-key: ", "no valid key"},
    {"server.pem", "text.pem", nullptr, ESK_ERR_INVALID, "no valid key", "text.pem"},
    {"server.pem", "encrypted.key", nullptr, ESK_ERR_INVALID, "is encrypted", "encrypted.key"},
    {"server.pem", "other.key", nullptr, ESK_ERR_INVALID, "is not the key of", "other.key"},
    {"server.pem", "server.key", "text.pem", ESK_ERR_INVALID, "--tls-client-ca: ", "text.pem"},
};

static enum esk_err load(const char *certificate, const char *key, const char *authorities,
                         struct esk_certificates **loaded, struct esk_error *error) {
    struct esk_certificate_files files = {
        .certificate = test_path(certificate),
        .key = test_path(key),
        .client_authorities = authorities ? test_path(authorities) : nullptr,
    };
    return esk_certificates_load(&files, loaded, error);
}

static void errors_describe_the_invalid_file(void **) {
    for (size_t i = 0; i < countof(wrong); i++) {
        struct esk_certificates *loaded = nullptr;
        struct esk_error error = {0};
        enum esk_err err =
            load(wrong[i].certificate, wrong[i].key, wrong[i].authorities, &loaded, &error);
        if (err != wrong[i].err || !strstr(error.text, wrong[i].said) ||
            !strstr(error.text, wrong[i].named)) {
            print_error("case %zu: %d '%s'\n", i, (int)err, error.text);
            fail();
        }
        assert_null(loaded);
    }
}

static void an_unreadable_file_is_reported(void **) {
    test_put_key("secret.key", &server);
    assert_int_equal(chmod(test_path("secret.key"), 0), 0);
    struct esk_certificates *loaded = nullptr;
    struct esk_error error = {0};
    uid_t user = geteuid();
    assert_int_equal(seteuid(user == 0 ? 65534 : user), 0); /* Root can read every file. */
    enum esk_err err = load("server.pem", "secret.key", nullptr, &loaded, &error);
    assert_int_equal(seteuid(user), 0);
    assert_int_equal(err, ESK_ERR_IO);
    assert_non_null(strstr(error.text, "Permission denied"));
}

static void validity_dates_are_reported_but_not_enforced(void **) {
    struct test_certificate old = test_certificate_make(&(struct test_certificate_options){
        .name = "old", .issuer = &authority, .from_days = -30, .until_days = -10});
    test_put_certificate("old.pem", &old);
    test_put_key("old.key", &old);
    struct esk_certificates *loaded;
    struct esk_error error;
    assert_int_equal(load("old.pem", "old.key", nullptr, &loaded, &error), ESK_OK);
    int64_t now_ms = (int64_t)time(nullptr) * 1000;
    int64_t days = (now_ms - esk_certificates_until_ms(loaded)) / (DAY_S * INT64_C(1000));
    assert_in_range(days, 9, 10);
    days = (now_ms - esk_certificates_from_ms(loaded)) / (DAY_S * INT64_C(1000));
    assert_in_range(days, 29, 30);
    assert_false(esk_certificates_verify_clients(loaded));
    esk_certificates_release(loaded);
    test_certificate_free(&old);
}

/* Returns the length of the chain that a client would receive. No handshake takes place. */
static unsigned chain_length(struct esk_certificates *loaded) {
    gnutls_session_t session;
    check_gnutls(gnutls_init(&session, esk_certificates_session_flags(loaded)));
    assert_true(esk_certificates_apply(loaded, false, session));
    gnutls_certificate_credentials_t credentials;
    check_gnutls(gnutls_credentials_get(session, GNUTLS_CRD_CERTIFICATE, (void **)&credentials));
    gnutls_x509_crt_t *chain;
    unsigned count;
    check_gnutls(gnutls_certificate_get_x509_crt(credentials, 0, &chain, &count));
    for (unsigned i = 0; i < count; i++) {
        assert_true(i == 0 || gnutls_x509_crt_check_issuer(chain[i - 1], chain[i]));
    }
    for (unsigned i = 0; i < count; i++) {
        gnutls_x509_crt_deinit(chain[i]);
    }
    gnutls_free(chain);
    gnutls_deinit(session);
    return count;
}

/* Tools write the chain in any order. */
static void a_chain_is_put_in_order(void **) {
    struct test_certificate between = test_certificate_make(&(struct test_certificate_options){
        .name = "between", .issuer = &authority, .is_authority = true});
    struct test_certificate leaf = test_certificate_make(
        &(struct test_certificate_options){.name = "leaf", .issuer = &between});
    test_put_key("leaf.key", &leaf);
    const struct test_certificate *chains[][4] = {{&leaf, &authority, &between},
                                                  {&authority, &between, &leaf},
                                                  {&between, &other, &leaf, &authority}};
    struct esk_certificates *loaded;
    struct esk_error error;
    for (size_t i = 0; i < 3; i++) {
        test_put_chain("chain.pem", chains[i], i < 2 ? 3 : 4);
        assert_int_equal(load("chain.pem", "leaf.key", "authority.pem", &loaded, &error), ESK_OK);
        assert_int_equal(chain_length(loaded), 3);
        esk_certificates_release(loaded);
    }
    assert_int_equal(load("chain.pem", "leaf.key", "authority.pem", &loaded, &error), ESK_OK);
    assert_true(esk_certificates_verify_clients(loaded));
    esk_certificates_release(esk_certificates_retain(loaded));
    esk_certificates_release(loaded);
    test_certificate_free(&between);
    test_certificate_free(&leaf);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(errors_describe_the_invalid_file),
        cmocka_unit_test(an_unreadable_file_is_reported),
        cmocka_unit_test(validity_dates_are_reported_but_not_enforced),
        cmocka_unit_test(a_chain_is_put_in_order),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
