/* SPDX-License-Identifier: Apache-2.0 */
/* Sets up a GnuTLS client session that reads from the socket and writes into a buffer. */
#include "client/tls/session.h"

#include "client/x509/paths.h"

#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

/* Buffers GnuTLS's output (its push function), so GnuTLS never sees a partial write. */
static ssize_t keep_encrypted(gnutls_transport_ptr_t context, const void *bytes, size_t size) {
    struct esk_tls_client *tls = context;
    esk_buffer_append(&tls->output, bytes, size);
    return (ssize_t)size;
}

static bool is_numeric(const char *host) {
    struct in6_addr number;
    return inet_pton(AF_INET, host, &number) == 1 || inet_pton(AF_INET6, host, &number) == 1;
}

static int verify_server(gnutls_session_t gnutls) {
    struct esk_tls_client *tls = gnutls_session_get_ptr(gnutls);
    gnutls_typed_vdata_st host = {.type = GNUTLS_DT_DNS_HOSTNAME,
                                  .data = (unsigned char *)(uintptr_t)tls->checked_name};
    tls->certificate_status = esk_x509_verify_peer(gnutls, host.data != nullptr ? &host : nullptr);
    return tls->certificate_status == 0 ? 0 : GNUTLS_E_CERTIFICATE_VERIFICATION_ERROR;
}

static int configure(gnutls_session_t gnutls, const struct esk_tls_client_options *options) {
    const char *name = options->server_name;
    int result = gnutls_set_default_priority(gnutls);
    if (result >= 0) {
        result = gnutls_credentials_set(gnutls, GNUTLS_CRD_CERTIFICATE, options->credentials);
    }
    if (result >= 0 && !is_numeric(name)) { /* SNI carries no addresses (RFC 6066, section 3). */
        result = gnutls_server_name_set(gnutls, GNUTLS_NAME_DNS, name, strlen(name));
    }
    if (result >= 0 && !options->is_insecure) {
        gnutls_session_set_verify_function(gnutls, verify_server);
    }
    return result;
}

int esk_tls_client_create(int fd, const struct esk_tls_client_options *options,
                          struct esk_tls_client **tls) {
    gnutls_session_t gnutls;
    unsigned flags = GNUTLS_CLIENT | GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL;
    if (options->declines_tickets) {
        flags |= GNUTLS_NO_TICKETS;
    }
    int result = gnutls_init(&gnutls, flags);
    if (result < 0) {
        return result;
    }
    result = configure(gnutls, options);
    if (result < 0) {
        gnutls_deinit(gnutls);
        return result;
    }
    *tls = esk_alloc(sizeof(**tls));
    **tls = (struct esk_tls_client){.gnutls = gnutls,
                                    .fd = fd,
                                    .checked_name =
                                        options->accepts_any_host ? nullptr : options->server_name};
    gnutls_session_set_ptr(gnutls, *tls);
    esk_buffer_init(&(*tls)->output);
    gnutls_transport_set_int(gnutls, fd);
    gnutls_transport_set_ptr2(gnutls, (gnutls_transport_ptr_t)(intptr_t)fd, *tls);
    gnutls_transport_set_push_function(gnutls, keep_encrypted);
    return 0;
}

void esk_tls_client_destroy(struct esk_tls_client *tls, bool notifies) {
    if (tls == nullptr) {
        return;
    }
    if (notifies) {
        (void)gnutls_bye(tls->gnutls, GNUTLS_SHUT_WR);
        (void)esk_tls_client_flush(tls);
    }
    gnutls_deinit(tls->gnutls);
    esk_buffer_fini(&tls->output);
    free(tls);
}

int esk_tls_client_handshake(struct esk_tls_client *tls) {
    int result;
    do {
        result = gnutls_handshake(tls->gnutls);
    } while (result == GNUTLS_E_INTERRUPTED || result == GNUTLS_E_WARNING_ALERT_RECEIVED);
    return result;
}

int esk_tls_client_encrypt(struct esk_tls_client *tls, struct esk_slice bytes) {
    for (size_t done = 0; done < bytes.size;) {
        ssize_t result = gnutls_record_send(tls->gnutls, bytes.data + done, bytes.size - done);
        if (result < 0) {
            return (int)result;
        }
        done += (size_t)result;
    }
    return 0;
}

int esk_tls_client_flush(struct esk_tls_client *tls) {
    while (tls->output_sent < tls->output.size) {
        ssize_t count = send(tls->fd, tls->output.data + tls->output_sent,
                             tls->output.size - tls->output_sent, MSG_NOSIGNAL);
        if (count >= 0) {
            tls->output_sent += (size_t)count;
        } else if (errno != EINTR) {
            return errno;
        }
    }
    tls->output.size = tls->output_sent = 0;
    return 0;
}

void esk_tls_client_describe(const struct esk_tls_client *tls, int result, char *text,
                             size_t size) {
    gnutls_datum_t reason = {0};
    if (result == GNUTLS_E_CERTIFICATE_VERIFICATION_ERROR) {
        unsigned status = tls->certificate_status;
        (void)gnutls_certificate_verification_status_print(status, GNUTLS_CRT_X509, &reason, 0);
    }
    (void)snprintf(text, size, "%s",
                   reason.data ? (const char *)reason.data : gnutls_strerror(result));
    gnutls_free(reason.data);
}
