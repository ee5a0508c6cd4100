/* SPDX-License-Identifier: Apache-2.0 */
/* Loads PEM files into GnuTLS credentials one step at a time, so that an error can say which file
 * is wrong and why. This file also selects the protocols and ciphers: TLS 1.3 and 1.2 with forward
 * secrecy, preferring AES-GCM, which processors accelerate.
 *
 * Sessions are resumed with tickets, under a key that each load generates. Tickets are disabled
 * with client certificates, because a resumed session would not verify the client's certificate
 * again. */
#include "security/certificates.h"

#include "base/memory.h"
#include "base/text_file.h"
#include "client/x509/paths.h"
#include "identity/subject.h"
#include "identity/user_rules.h"
#include "security/key_store_private.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdcountof.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <gnutls/abstract.h>
#include <gnutls/gnutls.h>
#include <gnutls/x509.h>

#define FILE_BYTES_MAX ((size_t)1 << 20)
#define KEY_ID_BYTES 32 /* The size of a SHA-256 hash. */
#define PRIORITIES                                                                                 \
    "NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2:-KX-ALL:+ECDHE-ECDSA:+ECDHE-RSA:"                  \
    "-CIPHER-ALL:+AES-128-GCM:+AES-256-GCM:+CHACHA20-POLY1305:-MAC-ALL:+AEAD:"                     \
    "-GROUP-ALL:+GROUP-X25519:+GROUP-SECP256R1:+GROUP-SECP384R1:%SERVER_PRECEDENCE"

struct esk_certificates {
    atomic_uint references;
    bool ask_clients;
    struct esk_user_rules *user_rules; /* nullptr if certificates name no users. */
    int64_t from_ms;
    int64_t until_ms;
    struct esk_authority_expiry authority;
    struct esk_buffer authority_hashes; /* The SHA-256 of each authority of clients. */
    gnutls_certificate_credentials_t credentials;
    gnutls_priority_t priorities;
    gnutls_datum_t ticket_key;
};

/* --- Reading PEM files --- */

static enum esk_err read_file(const char *option, const char *path, struct esk_buffer *text,
                              struct esk_error *error) {
    FILE *file = fopen(path, "re");
    if (!file) {
        return esk_fail_errno(error, ESK_ERR_IO, errno, "%s: open %s", option, path);
    }
    uint8_t *at = esk_buffer_grow(text, FILE_BYTES_MAX + 1);
    text->size = fread(at, 1, FILE_BYTES_MAX + 1, file);
    int failed = ferror(file) ? errno : 0; /* Reading fails if the path is a folder, for example. */
    fclose(file);
    if (failed) {
        return esk_fail_errno(error, ESK_ERR_IO, failed, "%s: read %s", option, path);
    }
    if (text->size > FILE_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s: %s is over 1 MiB, which is too large for a PEM file", option, path);
    }
    if (esk_looks_like_utf16(esk_buffer_slice(text))) {
        return esk_fail(error, ESK_ERR_INVALID, "%s: %s is UTF-16; save it as UTF-8", option, path);
    }
    return ESK_OK;
}

/* Leaves password->data nullptr if `path` is nullptr, and otherwise makes it a string. */
static enum esk_err read_password(const char *path, struct esk_buffer *password,
                                  struct esk_error *error) {
    enum esk_err err =
        path != nullptr ? read_file("the password's file", path, password, error) : ESK_OK;
    if (path != nullptr && err == ESK_OK) {
        esk_buffer_u8(password, '\0');
        char *text = (char *)password->data;
        text[strcspn(text, "\r\n")] = '\0';
        const char *start = text + esk_text_bom_size(esk_slice_text(text));
        memmove(text, start, strlen(start) + 1);
    }
    return err;
}

static enum esk_err read_pem(const char *option, const char *path, const char *password,
                             struct esk_buffer *text, struct esk_error *error) {
    enum esk_err err = read_file(option, path, text, error);
    bool is_trust_store = strcmp(option, "--tls-client-ca") == 0;
    if (err == ESK_OK &&
        (err = eski_key_store_to_pem(path, password, is_trust_store, text, error)) != ESK_OK) {
        esk_wrap(error, "%s", option);
    }
    return err;
}

static gnutls_datum_t datum_of(const struct esk_buffer *text) {
    return (gnutls_datum_t){text->data, (unsigned)text->size};
}

struct chain {
    gnutls_x509_crt_t *certificates;
    unsigned count;
};

static void free_chain(struct chain *chain) {
    for (unsigned i = 0; i < chain->count; i++) {
        gnutls_x509_crt_deinit(chain->certificates[i]);
    }
    gnutls_free(chain->certificates);
}

static enum esk_err read_chain(const char *option, const char *path, const char *password,
                               struct chain *chain, struct esk_error *error) {
    struct esk_buffer text;
    esk_buffer_init(&text);
    enum esk_err err = read_pem(option, path, password, &text, error);
    if (err == ESK_OK) {
        gnutls_datum_t datum = datum_of(&text);
        int result = gnutls_x509_crt_list_import2(&chain->certificates, &chain->count, &datum,
                                                  GNUTLS_X509_FMT_PEM, 0);
        if (result < 0) {
            chain->count = 0;
            chain->certificates = nullptr;
            err = esk_fail(error, ESK_ERR_INVALID, "%s: %s holds no valid certificate in PEM: %s",
                           option, path, gnutls_strerror(result));
        }
    }
    esk_buffer_fini(&text);
    return err;
}

static enum esk_err read_key(const char *path, const char *password, gnutls_x509_privkey_t key,
                             struct esk_error *error) {
    struct esk_buffer text;
    esk_buffer_init(&text);
    enum esk_err err = read_pem("--tls-key", path, password, &text, error);
    if (err == ESK_OK) {
        gnutls_datum_t datum = datum_of(&text);
        int result = gnutls_x509_privkey_import2(key, &datum, GNUTLS_X509_FMT_PEM, password, 0);
        if (result == GNUTLS_E_DECRYPTION_FAILED) {
            err = esk_fail(error, ESK_ERR_INVALID, "--tls-key: %s is encrypted; %s", path,
                           password != nullptr
                               ? "its password is wrong, or it is an EC key of keytool; convert "
                                 "that to PEM with openssl pkcs12 -nodes, and then with openssl ec"
                               : "remove its password");
        } else if (result < 0) {
            err = esk_fail(error, ESK_ERR_INVALID, "--tls-key: %s holds no valid key in PEM: %s",
                           path, gnutls_strerror(result));
        }
    }
    if (text.data) {
        explicit_bzero(text.data, text.size);
    }
    esk_buffer_fini(&text);
    return err;
}

/* --- Finding the authority that expires first --- */

static struct esk_authority_expiry expiry_of(gnutls_x509_crt_t certificate) {
    struct esk_authority_expiry expiry = {
        .until_ms = (int64_t)gnutls_x509_crt_get_expiration_time(certificate) * 1000};
    gnutls_datum_t name;
    if (gnutls_x509_crt_get_dn3(certificate, &name, 0) == 0) {
        (void)snprintf(expiry.subject, sizeof expiry.subject, "%.*s", (int)name.size,
                       (const char *)name.data);
        gnutls_free(name.data);
    }
    return expiry;
}

static void keep_earlier(struct esk_authority_expiry *kept,
                         const struct esk_authority_expiry *other) {
    if (other->until_ms > 0 && (kept->until_ms == 0 || other->until_ms < kept->until_ms)) {
        *kept = *other;
    }
}

/* Clients need the issuer of the server's certificate. Above it, they may have another path. */
static void note_intermediates(struct esk_certificates *made, const struct chain *sorted,
                               int64_t now_ms) {
    for (unsigned i = 1; i < sorted->count; i++) {
        const struct esk_authority_expiry expiry = expiry_of(sorted->certificates[i]);
        if (i == 1 || expiry.until_ms > now_ms) {
            keep_earlier(&made->authority, &expiry);
        }
    }
}

static void note_client_authorities(struct esk_certificates *made, const struct chain *chain,
                                    int64_t now_ms) {
    struct esk_authority_expiry *all = esk_alloc_zeroed(chain->count + 1, sizeof *all);
    for (unsigned i = 0; i < chain->count; i++) {
        all[i] = expiry_of(chain->certificates[i]);
        all[i].is_of_clients = true;
    }
    for (unsigned i = 0; i < chain->count; i++) {
        bool is_replaced = false;
        for (unsigned k = 0; k < chain->count && !is_replaced; k++) {
            is_replaced =
                all[k].until_ms > all[i].until_ms &&
                (all[i].until_ms <= now_ms || strcmp(all[k].subject, all[i].subject) == 0);
        }
        if (!is_replaced) {
            keep_earlier(&made->authority, &all[i]);
        }
    }
    free(all);
}

/* --- Sorting the chain and loading the credentials --- */

static bool key_id_of(gnutls_x509_crt_t certificate, gnutls_x509_privkey_t key,
                      uint8_t id[KEY_ID_BYTES]) {
    size_t size = KEY_ID_BYTES;
    int result = certificate
                     ? gnutls_x509_crt_get_key_id(certificate, GNUTLS_KEYID_USE_SHA256, id, &size)
                     : gnutls_x509_privkey_get_key_id(key, GNUTLS_KEYID_USE_SHA256, id, &size);
    return result == 0 && size == KEY_ID_BYTES;
}

static void swap(struct chain *chain, unsigned one, unsigned other) {
    gnutls_x509_crt_t kept = chain->certificates[one];
    chain->certificates[one] = chain->certificates[other];
    chain->certificates[other] = kept;
}

/* Returns whether the certificate has issued one of the chain's first `count`, and is none of them.
 */
static bool is_further_issuer(const struct chain *chain, unsigned count,
                              gnutls_x509_crt_t certificate) {
    bool has_issued = false;
    for (unsigned i = 0; i < count; i++) {
        if (gnutls_x509_crt_equals(chain->certificates[i], certificate)) {
            return false;
        }
        has_issued |= gnutls_x509_crt_check_issuer(chain->certificates[i], certificate) != 0;
    }
    return has_issued;
}

/* Sorts a chain, because users concatenate certificates in any order. The certificate that matches
 * the private key comes first, and each certificate is followed by its issuer, which makes a path
 * of *path_count certificates. The issuers of further paths follow, such as a cross-signed copy of
 * an intermediate. Unrelated certificates are dropped. Returns false if none matches the key. */
static bool put_in_order(struct chain *chain, gnutls_x509_privkey_t key, unsigned *path_count) {
    uint8_t wanted[KEY_ID_BYTES];
    uint8_t found[KEY_ID_BYTES];
    unsigned own = 0;
    if (!key_id_of(nullptr, key, wanted)) {
        return false;
    }
    while (own < chain->count && !(key_id_of(chain->certificates[own], nullptr, found) &&
                                   memcmp(wanted, found, KEY_ID_BYTES) == 0)) {
        own++;
    }
    if (own == chain->count) {
        return false;
    }
    swap(chain, 0, own);
    unsigned ordered = 1;
    for (unsigned i = 1; i < chain->count; i++) {
        if (gnutls_x509_crt_check_issuer(chain->certificates[ordered - 1],
                                         chain->certificates[i])) {
            swap(chain, ordered++, i);
            i = ordered - 1;
        }
    }
    *path_count = ordered;
    for (unsigned i = ordered; i < chain->count; i++) {
        if (is_further_issuer(chain, ordered, chain->certificates[i])) {
            swap(chain, ordered++, i);
            i = ordered - 1;
        }
    }
    while (chain->count > ordered) {
        gnutls_x509_crt_deinit(chain->certificates[--chain->count]);
    }
    return true;
}

/* gnutls_certificate_set_x509_key would keep only one path. Returns an error code of GnuTLS. */
static int set_chain(gnutls_certificate_credentials_t credentials, const struct chain *chain,
                     gnutls_x509_privkey_t key) {
    gnutls_pcert_st *list = esk_alloc_zeroed(chain->count, sizeof *list);
    gnutls_privkey_t copy = nullptr;
    unsigned count = 0;
    int result = gnutls_privkey_init(&copy);
    if (result == 0) {
        result = gnutls_privkey_import_x509(copy, key, GNUTLS_PRIVKEY_IMPORT_COPY);
    }
    while (result == 0 && count < chain->count) {
        result = gnutls_pcert_import_x509(&list[count], chain->certificates[count], 0);
        count += result == 0;
    }
    if (result == 0) {
        /* The credentials take the key and the list's elements. They would keep them even if their
         * check of the key failed, which put_in_order has made needless. */
        gnutls_certificate_set_flags(credentials, GNUTLS_CERTIFICATE_SKIP_KEY_CERT_MATCH);
        result = gnutls_certificate_set_key(credentials, nullptr, 0, list, (int)count, copy);
    }
    if (result < 0) {
        while (count > 0) {
            gnutls_pcert_deinit(&list[--count]);
        }
        gnutls_privkey_deinit(copy);
    }
    free(list);
    return result;
}

static enum esk_err add_own_certificate(struct esk_certificates *made,
                                        const struct esk_certificate_files *files,
                                        gnutls_x509_privkey_t key, struct esk_error *error) {
    struct chain chain = {nullptr, 0};
    struct esk_buffer password = {0};
    enum esk_err err = read_password(files->password, &password, error);
    if (err == ESK_OK) {
        err = read_chain("--tls-cert", files->certificate, (char *)password.data, &chain, error);
    }
    if (err == ESK_OK) {
        err = read_key(files->key, (char *)password.data, key, error);
    }
    esk_buffer_fini(&password);
    unsigned path_count = 0;
    if (err == ESK_OK && !put_in_order(&chain, key, &path_count)) {
        err = esk_fail(error, ESK_ERR_INVALID,
                       "--tls-key: %s is not the key of any certificate in --tls-cert %s",
                       files->key, files->certificate);
    }
    if (err == ESK_OK) {
        made->from_ms = (int64_t)gnutls_x509_crt_get_activation_time(chain.certificates[0]) * 1000;
        made->until_ms = (int64_t)gnutls_x509_crt_get_expiration_time(chain.certificates[0]) * 1000;
        note_intermediates(made, &(struct chain){chain.certificates, path_count}, files->now_ms);
        int result = set_chain(made->credentials, &chain, key);
        if (result < 0) {
            err = esk_fail(error, ESK_ERR_INVALID, "--tls-cert: %s cannot be used: %s",
                           files->certificate, gnutls_strerror(result));
        }
    }
    free_chain(&chain);
    return err;
}

static enum esk_err add_authorities(struct esk_certificates *made,
                                    const struct esk_certificate_files *files,
                                    struct esk_error *error) {
    const char *path = files->client_authorities;
    struct chain chain = {nullptr, 0};
    struct esk_buffer password = {0};
    enum esk_err err = read_password(files->authorities_password, &password, error);
    if (err == ESK_OK) {
        err = read_chain("--tls-client-ca", path, (char *)password.data, &chain, error);
    }
    esk_buffer_fini(&password);
    if (err == ESK_OK) {
        note_client_authorities(made, &chain, files->now_ms);
        for (unsigned i = 0; i < chain.count; i++) {
            uint8_t hash[KEY_ID_BYTES] = {0};
            size_t size = sizeof hash;
            (void)gnutls_x509_crt_get_fingerprint(chain.certificates[i], GNUTLS_DIG_SHA256, hash,
                                                  &size);
            esk_buffer_append(&made->authority_hashes, hash, sizeof hash);
        }
        int result = gnutls_certificate_set_x509_trust(made->credentials, chain.certificates,
                                                       (int)chain.count);
        if (result < 0) {
            err = esk_fail(error, ESK_ERR_INVALID, "--tls-client-ca: %s cannot be used: %s", path,
                           gnutls_strerror(result));
        }
    }
    free_chain(&chain);
    return err;
}

static enum esk_err load_credentials(struct esk_certificates *made,
                                     const struct esk_certificate_files *files,
                                     gnutls_x509_privkey_t key, struct esk_error *error) {
    int result = gnutls_certificate_allocate_credentials(&made->credentials);
    if (result == 0) {
        result = gnutls_priority_init2(&made->priorities, PRIORITIES, nullptr, 0);
    }
    if (result == 0) {
        result = gnutls_session_ticket_key_generate(&made->ticket_key);
    }
    if (result < 0) {
        return esk_fail(error, ESK_ERR_IO, "cannot start TLS: %s", gnutls_strerror(result));
    }
    enum esk_err err = ESK_OK;
    if (files->certificate != nullptr) {
        err = add_own_certificate(made, files, key, error);
    }
    if (err == ESK_OK && files->client_authorities) {
        made->ask_clients = true;
        err = add_authorities(made, files, error);
    }
    if (err == ESK_OK && files->user_rules) {
        err = esk_user_rules_create(files->user_rules, &made->user_rules, error);
        if (err != ESK_OK) {
            esk_wrap(error, "--tls-user-rules");
        }
    }
    return err;
}

enum esk_err esk_certificates_load(const struct esk_certificate_files *files,
                                   struct esk_certificates **certificates,
                                   struct esk_error *error) {
    struct esk_certificates *made = esk_alloc_zeroed(1, sizeof *made);
    atomic_init(&made->references, 1);
    gnutls_x509_privkey_t key;
    if (gnutls_x509_privkey_init(&key) < 0) {
        free(made);
        return esk_fail(error, ESK_ERR_IO,
                        "cannot start TLS: there is no memory; give the broker more memory");
    }
    enum esk_err err = load_credentials(made, files, key, error);
    gnutls_x509_privkey_deinit(key);
    if (err != ESK_OK) {
        esk_certificates_release(made);
        return err;
    }
    *certificates = made;
    return ESK_OK;
}

/* --- Using loaded certificates --- */

struct esk_certificates *esk_certificates_retain(struct esk_certificates *certificates) {
    atomic_fetch_add_explicit(&certificates->references, 1, memory_order_relaxed);
    return certificates;
}

void esk_certificates_release(struct esk_certificates *certificates) {
    if (!certificates ||
        atomic_fetch_sub_explicit(&certificates->references, 1, memory_order_acq_rel) != 1) {
        return;
    }
    if (certificates->credentials) {
        gnutls_certificate_free_credentials(certificates->credentials);
    }
    if (certificates->priorities) {
        gnutls_priority_deinit(certificates->priorities);
    }
    if (certificates->ticket_key.data) {
        explicit_bzero(certificates->ticket_key.data, certificates->ticket_key.size);
        gnutls_free(certificates->ticket_key.data);
    }
    esk_user_rules_destroy(certificates->user_rules);
    esk_buffer_fini(&certificates->authority_hashes);
    free(certificates);
}

struct gnutls_certificate_credentials_st *
esk_certificates_credentials(const struct esk_certificates *certificates) {
    return certificates->credentials;
}

int64_t esk_certificates_from_ms(const struct esk_certificates *certificates) {
    return certificates->from_ms;
}

int64_t esk_certificates_until_ms(const struct esk_certificates *certificates) {
    return certificates->until_ms;
}

const struct esk_authority_expiry *
esk_certificates_authority_expiry(const struct esk_certificates *certificates) {
    return &certificates->authority;
}

bool esk_certificates_verify_clients(const struct esk_certificates *certificates) {
    return certificates->ask_clients;
}

bool esk_certificates_lack_authority_of(const struct esk_certificates *certificates,
                                        const struct esk_certificates *earlier) {
    const struct esk_buffer *kept = &certificates->authority_hashes;
    const struct esk_buffer *all = &earlier->authority_hashes;
    for (size_t at = 0; at < all->size; at += KEY_ID_BYTES) {
        if (kept->size == 0 ||
            memmem(kept->data, kept->size, all->data + at, KEY_ID_BYTES) == nullptr) {
            return true;
        }
    }
    return false;
}

unsigned esk_certificates_session_flags(const struct esk_certificates *certificates) {
    return GNUTLS_SERVER | GNUTLS_NONBLOCK | (certificates->ask_clients ? GNUTLS_NO_TICKETS : 0);
}

static int verify_client(gnutls_session_t session) {
    gnutls_typed_vdata_st purpose = {.type = GNUTLS_DT_KEY_PURPOSE_OID,
                                     .data = (unsigned char *)GNUTLS_KP_TLS_WWW_CLIENT};
    const unsigned faults = esk_x509_verify_peer(session, &purpose);
    gnutls_session_set_ptr(session, (void *)(uintptr_t)faults);
    return faults == 0 ? 0 : GNUTLS_E_CERTIFICATE_VERIFICATION_ERROR;
}

const char *esk_client_certificate_fault(struct gnutls_session_int *session) {
    /* broker/report/clients/remedies.c chooses a remedy by these words. */
    static const struct {
        unsigned faults;
        const char *cause;
    } causes[] = {
        {GNUTLS_CERT_SIGNER_NOT_FOUND, "no trusted authority has signed it"},
        {GNUTLS_CERT_EXPIRED, "it or an issuer has expired"},
        {GNUTLS_CERT_NOT_ACTIVATED, "it or an issuer is not valid yet"},
        {GNUTLS_CERT_PURPOSE_MISMATCH, "its extended key usage lacks client authentication"},
        {GNUTLS_CERT_INSECURE_ALGORITHM, "it or an issuer has a weak signature or key"},
        {GNUTLS_CERT_SIGNER_NOT_CA | GNUTLS_CERT_SIGNER_CONSTRAINTS_FAILURE,
         "its issuer may not sign it"},
        {GNUTLS_CERT_UNKNOWN_CRIT_EXTENSIONS, "it has an unknown critical extension"},
        {GNUTLS_CERT_SIGNATURE_FAILURE, "the key of the trusted authority has not signed it"},
    };
    const unsigned faults = (unsigned)(uintptr_t)gnutls_session_get_ptr(session);
    for (size_t i = 0; i < countof(causes); i++) {
        if ((faults & causes[i].faults) != 0) {
            return causes[i].cause;
        }
    }
    return nullptr;
}

/* Lets the handshake continue if the client has a valid certificate, or has none. */
static int verify_if_present(gnutls_session_t session) {
    unsigned count = 0;
    return gnutls_certificate_get_peers(session, &count) == nullptr || count == 0
               ? 0
               : verify_client(session);
}

bool esk_certificates_apply(const struct esk_certificates *certificates, bool may_lack_certificate,
                            struct gnutls_session_int *session) {
    if (gnutls_priority_set(session, certificates->priorities) < 0 ||
        gnutls_credentials_set(session, GNUTLS_CRD_CERTIFICATE, certificates->credentials) < 0) {
        return false;
    }
    if (!certificates->ask_clients) {
        return gnutls_session_ticket_enable_server(session, &certificates->ticket_key) == 0;
    }
    if (may_lack_certificate && certificates->user_rules) {
        gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUEST);
        gnutls_session_set_verify_function(session, verify_if_present);
    } else {
        gnutls_certificate_server_set_request(session, GNUTLS_CERT_REQUIRE);
        gnutls_session_set_verify_function(session, verify_client);
    }
    return true;
}

/* --- The user that a client's certificate names --- */

struct esk_client_certificate *
esk_client_certificate_create(const struct esk_certificates *certificates,
                              struct gnutls_session_int *session) {
    if (!certificates->user_rules) {
        return nullptr;
    }
    struct esk_client_certificate *client = esk_alloc_zeroed(1, sizeof *client);
    unsigned count = 0;
    const gnutls_datum_t *chain = gnutls_certificate_get_peers(session, &count);
    if (chain && count > 0) {
        client->subject = esk_certificate_subject(esk_slice(chain[0].data, chain[0].size));
        client->uri = esk_certificate_uri(esk_slice(chain[0].data, chain[0].size));
    }
    if (client->subject) {
        client->user = esk_user_rules_apply(certificates->user_rules, client->subject, client->uri);
    }
    return client;
}

void esk_client_certificate_destroy(struct esk_client_certificate *client) {
    if (client) {
        free(client->subject);
        free(client->uri);
        free(client->user);
        free(client);
    }
}
