/* SPDX-License-Identifier: Apache-2.0 */
/* Loads a command's certificates. GnuTLS's errors name neither the file nor the cause, so a
 * rejected file is inspected again for a better message. */
#include "esk/http/stream.h"

#include "base/memory.h"
#include "client/tls/trust.h"
#include "esk/cli/text.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>
#include <stdio.h>
#include <stdlib.h>

#define FILE_BYTES_MAX (4 * 1024 * 1024)
#define CHAIN_MAX 16

/* Returns why no PEM block of `kind` could be read from the file, or nullptr if the file looks
 * valid. */
static const char *find_cause(const char *path, const char *kind) {
    FILE *file = fopen(path, "re");
    if (!file) {
        return strerror(errno);
    }
    char *text = esk_alloc_uninitialized(FILE_BYTES_MAX);
    size_t size = fread(text, 1, FILE_BYTES_MAX, file);
    bool is_bad = ferror(file);
    int number = errno;
    fclose(file);
    const char *foreign = esk_text_foreign_encoding(esk_slice(text, size));
    const char *cause =
        is_bad      ? strerror(number)
        : size == 0 ? "it is empty"
        : foreign   ? "it is UTF-16; " ESK_TEXT_SAVE_AS
        : (text[0] == 0x30)
            ? "it is binary (DER, PKCS #12); convert it to PEM, which begins with -----BEGIN"
        : memmem(text, size, kind, strlen(kind)) ? nullptr
        : *kind == 'P'                           ? "there is no PRIVATE KEY in it"
                                                 : "there is no CERTIFICATE in it";
    free(text);
    return cause;
}

static enum esk_err refuse_certificate(struct esk_error *error, const char *option,
                                       const char *path, const char *kind, int result) {
    const char *cause = find_cause(path, kind);
    return esk_fail(error, ESK_ERR_INVALID, "%s %s: %s", option, path,
                    cause ? cause : gnutls_strerror(result));
}

/* Returns whether the key matches a certificate in the chain other than the first. */
static bool is_in_wrong_order(const char *cert, const char *cert_key) {
    gnutls_datum_t chain = {0};
    gnutls_datum_t key = {0};
    gnutls_x509_crt_t certificates[CHAIN_MAX];
    gnutls_x509_privkey_t private_key = nullptr;
    unsigned count = CHAIN_MAX;
    uint8_t wanted[64];
    uint8_t found[64];
    size_t wanted_size = sizeof(wanted);
    bool is_there = false;
    if (gnutls_load_file(cert, &chain) < 0 || gnutls_load_file(cert_key, &key) < 0 ||
        gnutls_x509_crt_list_import(certificates, &count, &chain, GNUTLS_X509_FMT_PEM, 0) < 0) {
        count = 0;
    }
    bool has_id = count && gnutls_x509_privkey_init(&private_key) >= 0 &&
                  gnutls_x509_privkey_import(private_key, &key, GNUTLS_X509_FMT_PEM) >= 0 &&
                  gnutls_x509_privkey_get_key_id(private_key, 0, wanted, &wanted_size) >= 0;
    for (unsigned i = 0; i < count; i++) {
        size_t size = sizeof(found);
        is_there = is_there || (has_id && i &&
                                gnutls_x509_crt_get_key_id(certificates[i], 0, found, &size) >= 0 &&
                                size == wanted_size && memcmp(found, wanted, size) == 0);
        gnutls_x509_crt_deinit(certificates[i]);
    }
    if (private_key) {
        gnutls_x509_privkey_deinit(private_key);
    }
    gnutls_free(chain.data);
    gnutls_free(key.data);
    return is_there;
}

static enum esk_err refuse_pair(struct esk_error *error, const char *cert, const char *cert_key,
                                int result) {
    if (result == GNUTLS_E_CERTIFICATE_KEY_MISMATCH) {
        return is_in_wrong_order(cert, cert_key)
                   ? esk_fail(error, ESK_ERR_INVALID,
                              "--cert %s: the client's own certificate must be the first in it",
                              cert)
                   : esk_fail(error, ESK_ERR_INVALID,
                              "--cert-key %s: it is not the key of --cert %s", cert_key, cert);
    }
    const char *cause = find_cause(cert, "CERTIFICATE");
    return cause ? esk_fail(error, ESK_ERR_INVALID, "--cert %s: %s", cert, cause)
                 : refuse_certificate(error, "--cert-key", cert_key, "PRIVATE KEY", result);
}

enum esk_err esk_http_tls_init(struct esk_http_tls *tls, const char *ca, const char *cert,
                               const char *cert_key, bool is_insecure, struct esk_error *error) {
    tls->is_insecure = is_insecure;
    int result = gnutls_certificate_allocate_credentials(&tls->credentials);
    if (result < 0) {
        tls->credentials = nullptr;
        return esk_fail(error, ESK_ERR_INVALID, "TLS: %s", gnutls_strerror(result));
    }
    if (ca) {
        result = gnutls_certificate_set_x509_trust_file(tls->credentials, ca, GNUTLS_X509_FMT_PEM);
        if (result <= 0) {
            return refuse_certificate(error, "--ca", ca, "CERTIFICATE",
                                      result ? result : GNUTLS_E_NO_CERTIFICATE_FOUND);
        }
    } else if (!is_insecure) {
        esk_tls_trust_system(tls->credentials);
    }
    if (cert) {
        result = gnutls_certificate_set_x509_key_file(tls->credentials, cert, cert_key,
                                                      GNUTLS_X509_FMT_PEM);
        if (result < 0) {
            return refuse_pair(error, cert, cert_key, result);
        }
    }
    return ESK_OK;
}

void esk_http_tls_fini(struct esk_http_tls *tls) {
    if (tls->credentials) {
        gnutls_certificate_free_credentials(tls->credentials);
        tls->credentials = nullptr;
    }
}
