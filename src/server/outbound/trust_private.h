/* SPDX-License-Identifier: Apache-2.0 */
/* The certificates and the key of one outgoing TLS connection. */
#pragma once

#include "client/tls/session.h"
#include "platform/stream.h"

/* These two functions implement the dialer's tls_load and tls_free. */
enum esk_err eski_trust_load(const struct esk_stream_tls_settings *settings,
                             struct esk_stream_tls **tls, struct esk_error *error);
void eski_trust_free(struct esk_stream_tls *tls);

/* Creates a session on a connected socket, and borrows `host`. Returns 0 or a GnuTLS error. */
int eski_trust_begin(struct esk_stream_tls *tls, int fd, const char *host,
                     struct esk_tls_client **session);
/* Frees the authorities after the handshake. Those of the system take megabytes. */
void eski_trust_shrink(struct esk_stream_tls *tls);
