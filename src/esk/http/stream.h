/* SPDX-License-Identifier: Apache-2.0 */
/* The transport under HTTP: a non-blocking socket, with TLS for https. Sending and receiving return
 * what send(2) and recv(2) would, including errno EAGAIN. A stream has a single owner. */
#pragma once

#include "base/error.h"

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

struct esk_tls_client;
struct gnutls_certificate_credentials_st;

/* The TLS credentials that all connections of a command share. */
struct esk_http_tls {
    struct gnutls_certificate_credentials_st *credentials;
    bool is_insecure;
};

/* Loads the PEM files, each of which may be nullptr. Without `ca`, the system's CAs are trusted. On
 * ESK_ERR_INVALID the message names the file. Call esk_http_tls_fini even after a failure. */
enum esk_err esk_http_tls_init(struct esk_http_tls *tls, const char *ca, const char *cert,
                               const char *cert_key, bool is_insecure, struct esk_error *error);
void esk_http_tls_fini(struct esk_http_tls *tls);

struct esk_http_stream {
    int fd;                         /* -1: not connected */
    struct esk_tls_client *session; /* Owned; nullptr without TLS. */
    size_t encrypted_bytes; /* Plaintext in the session's output, not yet reported as sent. */
    char problem[384];      /* A description of the last TLS failure, or empty. */
};
#define ESK_HTTP_STREAM_NONE ((struct esk_http_stream){.fd = -1})

/* Performs the TLS handshake on a connected socket, blocking for up to timeout_ms. Returns
 * ESK_ERR_UNAUTHENTICATED if the handshake is rejected, ESK_ERR_TIMEOUT or ESK_ERR_UNAVAILABLE. The
 * caller must still close the stream. */
enum esk_err esk_http_stream_secure(struct esk_http_stream *stream, const struct esk_http_tls *tls,
                                    const char *host, uint32_t timeout_ms, struct esk_error *error);
void esk_http_stream_close(struct esk_http_stream *stream);

/* Sends bytes. After EAGAIN, the next call must begin with the same bytes. */
ssize_t esk_http_stream_send(struct esk_http_stream *stream, const void *bytes, size_t size);
ssize_t esk_http_stream_receive(struct esk_http_stream *stream, void *memory, size_t size);
