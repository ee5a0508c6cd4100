/* SPDX-License-Identifier: Apache-2.0 */
/* The TLS state of one connection, on GnuTLS. Each handshake step runs on a helper thread, because
 * a signature can take several milliseconds; the helper owns the session during the step. After the
 * handshake, only the connection's loop uses the session. */
#pragma once

#include "server/connection/connection_private.h"

struct gnutls_session_int;

enum eski_tls_state {
    ESKI_TLS_WAITING,  /* The handshake waits for the socket to be readable or writable. */
    ESKI_TLS_STEPPING, /* A helper thread is running a handshake step. */
    ESKI_TLS_ESTABLISHED,
    ESKI_TLS_BROKEN, /* The handshake failed; only the socket is left. */
};

struct eski_tls {
    enum eski_tls_state state;
    struct esk_connection *connection;
    /* A reference to the certificates that the session began with. */
    struct esk_certificates *certificates;
    /* Set by the last handshake step if certificates name users; otherwise nullptr. */
    struct esk_client_certificate *client;
    bool is_denied; /* The last alert is access_denied instead of close_notify. */
    struct gnutls_session_int *session; /* nullptr until the client sends its first byte. */
    struct esk_mail mail;               /* Carries a step to the helper and back. */
    int result;                         /* The GnuTLS result of the last step. */
    int socket_errno;                   /* The errno of the last failed socket call. */
    bool has_blocked;                   /* The last failed socket call failed with EAGAIN. */
    bool offers_tls;                    /* The client's first record has a version above SSL 3.0. */
    bool has_stepped_after_abort;
    uint8_t plain_alert; /* The client's unencrypted fatal alert; 0 if none. */

    /* Read state, used in the loop. Socket bytes are read ahead into the shard's tls_window. */
    uint8_t *ahead; /* The read-ahead bytes that GnuTLS has not taken yet. */
    size_t ahead_bytes;
    uint8_t *ahead_kept; /* An owned buffer that holds `ahead` between loop iterations. */
    size_t allowance;    /* How many socket bytes the current read may still take. */
    bool reads_ahead;    /* Set once the handshake is done; a helper never reads ahead. */
    bool is_drained;     /* The socket is empty; an epoll event will signal more input. */
    bool has_ended;      /* The input ended. This is reported after the bytes before the end. */
    bool has_failed;     /* A read failed. This is reported after the bytes before the failure. */

    /* Write state, used in the loop. The backlog holds encrypted bytes that the socket has not
     * accepted. */
    struct esk_buffer backlog;
    size_t backlog_sent;
    /* The number of output queue bytes that are encrypted in the backlog. They count as sent once
     * the backlog is empty. */
    size_t backlog_plain_bytes;
    bool has_more_records; /* The current write has more records after the one being sent. */
    bool has_sent_close_notify;
};

#define ESKI_TLS_WINDOW_BYTES (64 * 1024)

/* tls.c: the listener's loop creates the state. The other functions run in the connection's loop.
 */
struct eski_tls *eski_tls_create(struct esk_connection *connection,
                                 struct esk_certificates *certificates);
/* Frees the state; accepts nullptr. Must not be called during a handshake step. */
void eski_tls_destroy(struct eski_tls *tls);
/* Advances an unfinished handshake without blocking. Afterwards the connection may be aborted, may
 * be finishing (possibly with connection->tls nullptr), or may have a step running on the helper.
 */
void eski_tls_handshake(struct esk_connection *connection);

/* tls_failure.c: both count a failed handshake in the client's account. `head` has the first bytes
 * of a client that does not use TLS. The second function needs the failed session. */
void eski_tls_count_plain(struct esk_connection *connection, struct esk_slice head);
void eski_tls_count_failure(struct esk_connection *connection);

/* tls_withdrawal.c: closes the listener's connections in this shard whose client certificate the
 * new `certificates` do not accept. The checks end later. */
void eski_tls_check_clients(struct eski_shard *shard, const struct esk_listener *listener,
                            struct esk_certificates *certificates);

/* tls_record.c: reads and writes on an established session, with the return values of socket.c. */
void eski_tls_set_transport(struct eski_tls *tls);
ssize_t eski_tls_read(struct esk_connection *connection, void *bytes, size_t size);
ssize_t eski_tls_write(struct esk_connection *connection, const struct iovec *pieces, int count);
/* Sends the close_notify alert. Returns 0, or -1 with errno (EAGAIN if the socket is full). */
int eski_tls_close_notify(struct esk_connection *connection);
