/* SPDX-License-Identifier: Apache-2.0 */
/* Loads a client's TLS files with GnuTLS. Errors name the file, and never its contents. */
#include "server/outbound/trust_private.h"

#include "base/authorities.h"

#include <errno.h>
#include <gnutls/x509.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PRIORITIES "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2"

struct esk_stream_tls {
    gnutls_certificate_credentials_t credentials;
    bool accepts_any_host;
    bool accepts_any_certificate;
};

/* GnuTLS does not say which file it could not read, or why. */
static enum esk_err check_files(const struct esk_stream_tls_settings *settings,
                                struct esk_error *error) {
    const char *paths[] = {settings->authorities_path, settings->certificate_path,
                           settings->key_path, settings->keystore_path};
    for (size_t i = 0; i < countof(paths); i++) {
        if (paths[i] != nullptr && access(paths[i], R_OK) != 0) {
            return esk_fail_errno(error, ESK_ERR_INVALID, errno, "read %s", paths[i]);
        }
    }
    return ESK_OK;
}

static enum esk_err load_authorities(gnutls_certificate_credentials_t credentials, const char *path,
                                     struct esk_error *error) {
    path = path != nullptr ? path : esk_authorities_fallback();
    if (path == nullptr) {
        return gnutls_certificate_set_x509_system_trust(credentials) > 0
                   ? ESK_OK
                   : esk_fail(error, ESK_ERR_INVALID,
                              "this system has no certificate authorities; set ssl.ca.location");
    }
    struct stat status;
    int count =
        stat(path, &status) == 0 && S_ISDIR(status.st_mode)
            ? gnutls_certificate_set_x509_trust_dir(credentials, path, GNUTLS_X509_FMT_PEM)
            : gnutls_certificate_set_x509_trust_file(credentials, path, GNUTLS_X509_FMT_PEM);
    return count > 0 ? ESK_OK
                     : esk_fail(error, ESK_ERR_INVALID, "%s holds no certificate in PEM", path);
}

static enum esk_err load_key(gnutls_certificate_credentials_t credentials,
                             const struct esk_stream_tls_settings *settings,
                             struct esk_error *error) {
    const char *path = settings->keystore_path ? settings->keystore_path : settings->key_path;
    if (path == nullptr) {
        return ESK_OK;
    }
    int code =
        settings->keystore_path != nullptr
            ? gnutls_certificate_set_x509_simple_pkcs12_file(credentials, path, GNUTLS_X509_FMT_DER,
                                                             settings->keystore_password)
            : gnutls_certificate_set_x509_key_file2(credentials, settings->certificate_path, path,
                                                    GNUTLS_X509_FMT_PEM, settings->key_password, 0);
    if (code == GNUTLS_E_DECRYPTION_FAILED || code == GNUTLS_E_MAC_VERIFY_FAILED) {
        return esk_fail(error, ESK_ERR_INVALID, "the password of %s is wrong or missing", path);
    }
    return code >= 0 ? ESK_OK
                     : esk_fail(error, ESK_ERR_INVALID,
                                "the key in %s and its certificate cannot be used: %s", path,
                                gnutls_strerror(code));
}

enum esk_err eski_trust_load(const struct esk_stream_tls_settings *settings,
                             struct esk_stream_tls **tls, struct esk_error *error) {
    gnutls_certificate_credentials_t credentials;
    if (gnutls_certificate_allocate_credentials(&credentials) != 0) {
        return esk_fail(error, ESK_ERR_LIMIT,
                        "cannot start TLS: there is no memory; give the broker more memory");
    }
    enum esk_err err = check_files(settings, error);
    if (err == ESK_OK && !settings->accepts_any_certificate) {
        err = load_authorities(credentials, settings->authorities_path, error);
    }
    err = err ? err : load_key(credentials, settings, error);
    if (err != ESK_OK) {
        gnutls_certificate_free_credentials(credentials);
        return err;
    }
    *tls = esk_alloc(sizeof **tls);
    **tls = (struct esk_stream_tls){credentials, settings->accepts_any_host,
                                    settings->accepts_any_certificate};
    return ESK_OK;
}

void eski_trust_free(struct esk_stream_tls *tls) {
    if (tls != nullptr) {
        gnutls_certificate_free_credentials(tls->credentials);
        free(tls);
    }
}

int eski_trust_begin(struct esk_stream_tls *tls, int fd, const char *host,
                     struct esk_tls_client **session) {
    const struct esk_tls_client_options options = {.credentials = tls->credentials,
                                                   .server_name = host,
                                                   .accepts_any_host = tls->accepts_any_host,
                                                   .is_insecure = tls->accepts_any_certificate};
    int code = esk_tls_client_create(fd, &options, session);
    return code != 0 ? code : gnutls_priority_set_direct((*session)->gnutls, PRIORITIES, nullptr);
}

void eski_trust_shrink(struct esk_stream_tls *tls) {
    gnutls_x509_trust_list_t empty;
    if (gnutls_x509_trust_list_init(&empty, 1) == 0) {
        gnutls_certificate_set_trust_list(tls->credentials, empty, 0);
    }
}
