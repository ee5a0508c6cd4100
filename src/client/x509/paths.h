/* SPDX-License-Identifier: Apache-2.0 */
/* Verifies the certificate of a TLS peer along every path to a trusted authority.
 *
 * GnuTLS tries one path only. If an authority gets a new key and keeps its name, and both are
 * trusted, it may pick the wrong one. This file only lists the other paths; GnuTLS judges each. */
#pragma once

#include <gnutls/gnutls.h>

/* Returns 0 if some path is valid, and otherwise the gnutls_certificate_status_t flags of the path
 * that GnuTLS chose. `demand` is the host name or the purpose that the certificate must have, or
 * nullptr. Call it from the session's verify function. It does no I/O, and its work is bounded. */
unsigned esk_x509_verify_peer(gnutls_session_t session, gnutls_typed_vdata_st *demand);

/* Returns whether a chain in DER, which a handshake has accepted earlier, still leads to one of the
 * credentials' authorities. Dates are not checked again. The work is bounded as above. */
bool esk_x509_has_authority(gnutls_certificate_credentials_t credentials,
                            const gnutls_datum_t *chain, unsigned count);
