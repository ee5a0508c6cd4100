/* SPDX-License-Identifier: Apache-2.0 */
/* A server's TLS credentials: its certificate chain, its private key and, for mutual TLS, the CAs
 * that sign client certificates. They are loaded and validated together, and are immutable
 * afterwards. A reload creates a new object, and existing connections keep the old one. */
#pragma once

#include "base/error.h"

#include <stdint.h>

struct esk_certificate_files {
    const char *certificate;        /* A PEM file with the server's certificate and its chain. */
    const char *key;                /* A PEM file with the private key. */
    const char *client_authorities; /* A PEM file of CAs; nullptr if clients need no certificate. */
    /* The rules that turn a client's subject into a user name (identity/user_rules.h); nullptr if
     * certificates name no users. */
    const char *user_rules;
    /* The files above may be PKCS #12 stores too. These files, which may be nullptr, have the
     * password of `certificate` and `key`, and that of `client_authorities`, on their first line.
     */
    const char *password, *authorities_password;
    int64_t now_ms; /* The time of the load, since 1970; see struct esk_authority_expiry. */
};

struct esk_certificates;

/* Loads the files, and gives the caller one reference. The call blocks, and any thread may make it.
 * Validity dates are not checked. Returns ESK_ERR_IO if a file cannot be read, and ESK_ERR_INVALID
 * if its contents are invalid or the key does not match the certificate. The message begins with
 * the file's option (such as --tls-key). */
enum esk_err esk_certificates_load(const struct esk_certificate_files *files,
                                   struct esk_certificates **certificates, struct esk_error *error);

/* Any thread may retain and release references. */
struct esk_certificates *esk_certificates_retain(struct esk_certificates *certificates);
void esk_certificates_release(
    struct esk_certificates *certificates); /* Does nothing for nullptr. */

/* For a TLS client, whose `client_authorities` verify the server, and whose `certificate` may be
 * nullptr. The result is borrowed. */
struct gnutls_certificate_credentials_st *
esk_certificates_credentials(const struct esk_certificates *certificates);

/* These functions return the validity period of the server's certificate, in milliseconds since
 * 1970. */
int64_t esk_certificates_from_ms(const struct esk_certificates *certificates);
int64_t esk_certificates_until_ms(const struct esk_certificates *certificates);

/* Of the intermediate certificates and the authorities of client certificates, the one that expires
 * first. Files often keep old authorities, so one does not count if its file has a later one with
 * the same subject, or if it had expired before the load and clients may not need it. */
struct esk_authority_expiry {
    int64_t until_ms; /* 0 if there is no such certificate. */
    bool is_of_clients;
    char subject[256];
};
const struct esk_authority_expiry *
esk_certificates_authority_expiry(const struct esk_certificates *certificates);

bool esk_certificates_verify_clients(const struct esk_certificates *certificates);
/* Returns whether one of the authorities of clients in `earlier` is missing. */
bool esk_certificates_lack_authority_of(const struct esk_certificates *certificates,
                                        const struct esk_certificates *earlier);

struct gnutls_session_int;
/* Configures a GnuTLS server session to use the certificates, which must outlive the session. Any
 * thread may call it. Returns false if memory runs out. If certificates name users, then
 * `may_lack_certificate` lets a client without a certificate complete the handshake. */
bool esk_certificates_apply(const struct esk_certificates *certificates, bool may_lack_certificate,
                            struct gnutls_session_int *session);
/* Returns the gnutls_init flags for a session that uses these certificates. */
unsigned esk_certificates_session_flags(const struct esk_certificates *certificates);

struct esk_client_certificate {
    char *subject; /* nullptr if the client has presented no certificate. */
    char *uri;     /* See esk_certificate_uri. */
    char *user;    /* nullptr if there is no certificate, or if no rule gives it a name. */
};
/* Returns the client's certificate after a successful handshake, or nullptr if certificates name no
 * users. This applies the rules, so do not call it on an event loop. */
struct esk_client_certificate *
esk_client_certificate_create(const struct esk_certificates *certificates,
                              struct gnutls_session_int *session);
void esk_client_certificate_destroy(struct esk_client_certificate *client); /* Accepts nullptr. */
/* Says why the session's handshake has refused the client's certificate; nullptr if unknown. */
const char *esk_client_certificate_fault(struct gnutls_session_int *session);
