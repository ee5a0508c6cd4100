/* SPDX-License-Identifier: Apache-2.0 */
/* A depth-first search from the peer's certificate, through the other certificates that the peer
 * sent, to one trusted authority at a time. Any failure of GnuTLS counts as an invalid path. */
#include "client/x509/paths.h"

#include <gnutls/x509.h>

#define PRESENTED_MAX 10
/* The partial and the complete paths that one search may try. The peer chooses its certificates, so
 * it could otherwise cause millions of signature checks. */
#define STEPS_MAX 64
/* The faults that another path may not have. A revocation or a wrong host name is final. */
#define PATH_FAULTS                                                                                \
    (GNUTLS_CERT_INVALID | GNUTLS_CERT_SIGNER_NOT_FOUND | GNUTLS_CERT_SIGNER_NOT_CA |              \
     GNUTLS_CERT_SIGNATURE_FAILURE | GNUTLS_CERT_SIGNER_CONSTRAINTS_FAILURE |                      \
     GNUTLS_CERT_EXPIRED | GNUTLS_CERT_NOT_ACTIVATED | GNUTLS_CERT_INSECURE_ALGORITHM |            \
     GNUTLS_CERT_PURPOSE_MISMATCH)
/* The priority string NORMAL implies this profile. */
#define FLAGS                                                                                      \
    (GNUTLS_PROFILE_TO_VFLAGS(GNUTLS_PROFILE_LOW) | GNUTLS_VERIFY_DO_NOT_ALLOW_UNSORTED_CHAIN)
#define ANY_TIME (GNUTLS_VERIFY_DISABLE_TIME_CHECKS | GNUTLS_VERIFY_DISABLE_TRUSTED_TIME_CHECKS)

struct search {
    gnutls_typed_vdata_st *demand;
    gnutls_x509_crt_t presented[PRESENTED_MAX], path[PRESENTED_MAX], authority;
    unsigned count, steps, flags;
};

static bool is_valid(struct search *search, unsigned length) {
    gnutls_x509_trust_list_t only;
    unsigned status = GNUTLS_CERT_INVALID;
    if (gnutls_x509_trust_list_init(&only, 1) < 0) {
        return false;
    }
    bool has_verdict = gnutls_x509_trust_list_add_cas(only, &search->authority, 1, 0) == 1 &&
                       gnutls_x509_trust_list_verify_crt2(only, search->path, length,
                                                          search->demand, search->demand != nullptr,
                                                          search->flags, &status, nullptr) == 0;
    gnutls_x509_trust_list_deinit(only, 0);
    return has_verdict && status == 0;
}

/* Appends presented[next] to a path of `length` certificates, and returns whether that leads to the
 * authority. Bit i of `used` is set if presented[i] is in the path. */
static bool extend_path(struct search *search, unsigned length, unsigned used, unsigned next) {
    gnutls_x509_crt_t last = search->path[length++] = search->presented[next];
    used |= 1u << next;
    if (++search->steps > STEPS_MAX) {
        return false;
    }
    bool is_found =
        gnutls_x509_crt_check_issuer(last, search->authority) && is_valid(search, length);
    for (unsigned i = 1; !is_found && i < search->count; i++) {
        is_found = (used >> i & 1) == 0 &&
                   gnutls_x509_crt_check_issuer(last, search->presented[i]) &&
                   extend_path(search, length, used, i);
    }
    return is_found;
}

static bool may_have_issued_any(const struct search *search) {
    for (unsigned i = 0; i < search->count; i++) {
        if (gnutls_x509_crt_check_issuer(search->presented[i], search->authority)) {
            return true;
        }
    }
    return false;
}

static bool reaches_an_authority(struct search *search, gnutls_x509_trust_list_t trusted) {
    gnutls_x509_trust_list_iter_t iterator = nullptr;
    bool is_found = false;
    while (!is_found &&
           gnutls_x509_trust_list_iter_get_ca(trusted, &iterator, &search->authority) == 0) {
        is_found = may_have_issued_any(search) && extend_path(search, 0, 0, 0);
        gnutls_x509_crt_deinit(search->authority);
    }
    gnutls_x509_trust_list_iter_deinit(iterator);
    return is_found;
}

static bool read_presented(struct search *search, const gnutls_datum_t *chain, unsigned count) {
    bool is_read = true;
    for (unsigned i = 0; is_read && i < count; i++) {
        is_read = gnutls_x509_crt_init(&search->presented[i]) == 0;
        search->count += is_read;
        is_read = is_read &&
                  gnutls_x509_crt_import(search->presented[i], &chain[i], GNUTLS_X509_FMT_DER) == 0;
    }
    return is_read;
}

static void free_presented(struct search *search) {
    while (search->count > 0) {
        gnutls_x509_crt_deinit(search->presented[--search->count]);
    }
}

unsigned esk_x509_verify_peer(gnutls_session_t session, gnutls_typed_vdata_st *demand) {
    unsigned status = 0, count = 0;
    if (gnutls_certificate_verify_peers(session, demand, demand != nullptr, &status) < 0) {
        return GNUTLS_CERT_INVALID;
    }
    const gnutls_datum_t *chain = gnutls_certificate_get_peers(session, &count);
    void *credentials;
    if (status == 0 || (status & ~(unsigned)PATH_FAULTS) != 0 || chain == nullptr ||
        count > PRESENTED_MAX ||
        gnutls_credentials_get(session, GNUTLS_CRD_CERTIFICATE, &credentials) < 0) {
        return status;
    }
    gnutls_x509_trust_list_t trusted;
    gnutls_certificate_get_trust_list(credentials, &trusted);
    struct search search = {.demand = demand, .flags = FLAGS};
    if (read_presented(&search, chain, count) && reaches_an_authority(&search, trusted)) {
        status = 0;
    }
    free_presented(&search);
    return status;
}

bool esk_x509_has_authority(gnutls_certificate_credentials_t credentials,
                            const gnutls_datum_t *chain, unsigned count) {
    gnutls_x509_trust_list_t trusted;
    gnutls_certificate_get_trust_list(credentials, &trusted);
    struct search search = {.flags = FLAGS | ANY_TIME};
    unsigned status = GNUTLS_CERT_INVALID;
    bool has = count > 0 &&
               read_presented(&search, chain, count < PRESENTED_MAX ? count : PRESENTED_MAX) &&
               ((gnutls_x509_trust_list_verify_crt(trusted, search.presented, search.count,
                                                   ANY_TIME, &status, nullptr) == 0 &&
                 status == 0) ||
                reaches_an_authority(&search, trusted));
    free_presented(&search);
    return has;
}
