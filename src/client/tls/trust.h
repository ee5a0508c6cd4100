/* SPDX-License-Identifier: Apache-2.0 */
/* The certificate authorities that a client trusts by default. */
#pragma once

#include "base/authorities.h"

#include <gnutls/gnutls.h>

/* Adds the system's authorities. If none load, the handshake reports an untrusted certificate. */
static inline void esk_tls_trust_system(gnutls_certificate_credentials_t credentials) {
    const char *fallback = esk_authorities_fallback();
    if (gnutls_certificate_set_x509_system_trust(credentials) <= 0 && fallback != nullptr) {
        (void)gnutls_certificate_set_x509_trust_file(credentials, fallback, GNUTLS_X509_FMT_PEM);
    }
}
