/* SPDX-License-Identifier: Apache-2.0 */
/* The client side of TLS on a non-blocking socket, shared by libesker, esk and the broker. A
 * session has a single owner, and none of these functions blocks.
 *
 * GnuTLS's output is buffered until esk_tls_client_flush sends it. A partly sent record would be
 * lost or duplicated if the server requested a key update meanwhile, which it may do at any time.
 */
#pragma once

#include "base/memory.h"

#include <gnutls/gnutls.h>
#include <sys/types.h>

struct esk_tls_client_options {
    gnutls_certificate_credentials_t credentials;
    const char *server_name; /* The DNS name or IP address that the certificate must have. */
    bool is_insecure;        /* Accept any certificate. */
    bool accepts_any_host;   /* Accept a trusted certificate of another server. */
    bool declines_tickets;   /* Do not ask the server for session tickets. */
};

struct esk_tls_client {
    gnutls_session_t gnutls;
    int failure;              /* The GnuTLS error of the last receive that failed. */
    int fd;                   /* Borrowed. */
    struct esk_buffer output; /* Encrypted records; empty once all of them are sent. */
    size_t output_sent;
    const char *checked_name;    /* Borrowed; nullptr if any name is accepted. */
    unsigned certificate_status; /* Why the server's certificate was rejected, or 0. */
};

/* Returns 0 and an owned session in *tls, or a GnuTLS error. The connected socket, the credentials
 * and the server name must outlive the session. */
int esk_tls_client_create(int fd, const struct esk_tls_client_options *options,
                          struct esk_tls_client **tls);
/* Frees the session, after an attempt to send close_notify if `notifies` is set. Accepts nullptr.
 */
void esk_tls_client_destroy(struct esk_tls_client *tls, bool notifies);

/* Continues the handshake; the caller then flushes. Returns GNUTLS_E_SUCCESS, GNUTLS_E_AGAIN while
 * more input is needed, or the GnuTLS error that ended the handshake. */
int esk_tls_client_handshake(struct esk_tls_client *tls);
/* Encrypts all of `bytes` into the output. Returns 0 or a GnuTLS error. */
int esk_tls_client_encrypt(struct esk_tls_client *tls, struct esk_slice bytes);
/* Sends the output. Returns 0 if all of it was sent, EAGAIN if the socket is full, or the errno of
 * a failure. */
int esk_tls_client_flush(struct esk_tls_client *tls);
/* Describes a GnuTLS error. For a rejected certificate, the text says what is wrong with it. */
void esk_tls_client_describe(const struct esk_tls_client *tls, int result, char *text, size_t size);
