/* SPDX-License-Identifier: Apache-2.0 */
/* The contents decide the format, because keytool writes PKCS #12 even to a file named *.jks. */
#include "security/key_store_private.h"

#include <gnutls/pkcs12.h>

#define JKS_MAGIC 0xfeedfeed
#define JCEKS_MAGIC 0xcececece

int eski_pem_append(const char *label, struct esk_slice der, struct esk_buffer *pem) {
    const gnutls_datum_t datum = {(uint8_t *)(uintptr_t)der.data, (unsigned)der.size};
    gnutls_datum_t text;
    int result = gnutls_pem_base64_encode2(label, &datum, &text);
    if (result >= 0) {
        esk_buffer_append(pem, text.data, text.size);
        gnutls_free(text.data);
    }
    return result;
}

/* This function and the next return GnuTLS's codes. */
static int append_bag(gnutls_pkcs12_bag_t bag, const char *password, struct esk_buffer *pem,
                      bool *has_key) {
    int result = gnutls_pkcs12_bag_get_type(bag, 0) == GNUTLS_BAG_ENCRYPTED
                     ? gnutls_pkcs12_bag_decrypt(bag, password)
                     : 0;
    for (unsigned i = 0; result >= 0 && (int)i < gnutls_pkcs12_bag_get_count(bag); i++) {
        int type = gnutls_pkcs12_bag_get_type(bag, i);
        const char *label = type == GNUTLS_BAG_CERTIFICATE           ? "CERTIFICATE"
                            : type == GNUTLS_BAG_PKCS8_KEY           ? "PRIVATE KEY"
                            : type == GNUTLS_BAG_PKCS8_ENCRYPTED_KEY ? "ENCRYPTED PRIVATE KEY"
                                                                     : nullptr;
        gnutls_datum_t der;
        if (label != nullptr && (result = gnutls_pkcs12_bag_get_data(bag, i, &der)) >= 0) {
            *has_key |= type != GNUTLS_BAG_CERTIFICATE;
            result = eski_pem_append(label, esk_slice(der.data, der.size), pem);
        }
    }
    return result;
}

static int append_bags(gnutls_pkcs12_t store, const char *password, struct esk_buffer *pem,
                       bool *has_key) {
    int result = 0;
    gnutls_pkcs12_bag_t bag;
    for (int i = 0; result >= 0 && (result = gnutls_pkcs12_bag_init(&bag)) >= 0; i++) {
        result = gnutls_pkcs12_get_bag(store, i, bag);
        result = result >= 0 ? append_bag(bag, password, pem, has_key) : result;
        gnutls_pkcs12_bag_deinit(bag);
    }
    return result == GNUTLS_E_REQUESTED_DATA_NOT_AVAILABLE ? 0 : result;
}

enum esk_err eski_key_store_to_pem(const char *path, const char *password, bool is_trust_store,
                                   struct esk_buffer *contents, struct esk_error *error) {
    uint32_t magic = contents->size >= sizeof magic ? esk_load_u32(contents->data) : 0;
    if (magic == JKS_MAGIC || magic == JCEKS_MAGIC) {
        return esk_fail(
            error, ESK_ERR_INVALID,
            "a JKS store cannot be read; convert it, and name the new file: keytool "
            "-importkeystore -srckeystore '%s' -destkeystore '%s.p12' -deststoretype PKCS12",
            path, path);
    }
    const gnutls_datum_t der = {contents->data, (unsigned)contents->size};
    gnutls_pkcs12_t store;
    struct esk_buffer pem = {0};
    bool has_key = false;
    int result = gnutls_pkcs12_init(&store);
    if (result >= 0) {
        if (gnutls_pkcs12_import(store, &der, GNUTLS_X509_FMT_DER, 0) < 0) {
            gnutls_pkcs12_deinit(store);
            return ESK_OK;
        }
        bool is_wrong = password != nullptr &&
                        gnutls_pkcs12_verify_mac(store, password) == GNUTLS_E_MAC_VERIFY_FAILED;
        result = is_wrong ? GNUTLS_E_MAC_VERIFY_FAILED
                          : append_bags(store, password ?: "", &pem, &has_key);
        gnutls_pkcs12_deinit(store);
    }
    enum esk_err err = ESK_OK;
    if (result < 0) {
        err = esk_fail(error, ESK_ERR_INVALID,
                       "the PKCS #12 store %s cannot be opened; check its password: %s", path,
                       gnutls_strerror(result));
    } else if (is_trust_store && has_key) {
        explicit_bzero(pem.data, pem.size);
        pem.size = 0;
        if (!eski_trusted_entries_to_pem(esk_buffer_slice(contents), password ?: "", &pem)) {
            err = esk_fail(error, ESK_ERR_INVALID,
                           "%s has a private key and an older encryption, so its trusted entries "
                           "are unknown; copy it to a new file with keytool -importkeystore of "
                           "Java 17 or later, or give a store with only the trusted certificates",
                           path);
        }
    }
    esk_buffer_fini(contents);
    *contents = pem;
    return err;
}
