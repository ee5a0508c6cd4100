/* SPDX-License-Identifier: Apache-2.0 */
/* TLS records on an established session. GnuTLS reads a record's header and body separately; both
 * are served from one socket read into the shard's tls_window. Bytes that GnuTLS did not take,
 * because the caller's buffer was full, are kept with the connection for its next read.
 *
 * GnuTLS returns GNUTLS_E_AGAIN both when the socket is empty and after a record without
 * application data (such as a key update), which buffered records may follow. So GNUTLS_E_AGAIN
 * ends a read only if the transport callback would have blocked.
 *
 * A write passes whole records of up to 16 KiB to GnuTLS, and coalesces small slices. All but its
 * last record are sent with MSG_MORE, so that TCP builds full segments from them. Bytes that
 * the socket does not accept go into a backlog and are reported to GnuTLS as sent. If GnuTLS kept
 * the partial record instead, a key update request that is read meanwhile would interleave with
 * it. */
#include "server/connection/tls_private.h"

#include "base/assert.h"
#include "base/min_max.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>

#include <gnutls/gnutls.h>

#define RECORD_BYTES_MAX 16384
#define SMALL_BYTES 4096 /* Slices up to this size are coalesced into one record. */

/* --- Transport callbacks between GnuTLS and the socket --- */

static ssize_t fail_with(struct eski_tls *tls, int number) {
    tls->socket_errno = number;
    tls->has_blocked = number == EAGAIN;
    gnutls_transport_set_errno(tls->session, number);
    return -1;
}

static ssize_t receive(struct eski_tls *tls, void *bytes, size_t size) {
    ssize_t count = recv(tls->connection->fd, bytes, size, 0);
    return count < 0 ? fail_with(tls, errno) : count;
}

/* OpenSSL rejects a certificate with an unencrypted alert even in TLS 1.3, where GnuTLS reports
 * only that it cannot decrypt the record. So the alert is read here, once its header has arrived.
 */
static ssize_t receive_handshake(struct eski_tls *tls, void *bytes, size_t size) {
    static const uint8_t alert_header[] = {0x15, 3, 3, 0, 2};
    uint8_t alert[2];
    ssize_t count = receive(tls, bytes, size);
    if (count == sizeof alert_header && memcmp(bytes, alert_header, sizeof alert_header) == 0 &&
        recv(tls->connection->fd, alert, sizeof alert, MSG_PEEK) == sizeof alert &&
        alert[0] == GNUTLS_AL_FATAL) {
        tls->plain_alert = alert[1];
    }
    return count;
}

static ssize_t pull(gnutls_transport_ptr_t context, void *bytes, size_t size) {
    struct eski_tls *tls = context;
    if (!tls->reads_ahead) {
        return receive_handshake(tls, bytes, size);
    }
    if (tls->ahead_bytes == 0) {
        if (tls->is_drained || tls->allowance == 0) {
            return fail_with(tls, EAGAIN);
        }
        size_t most = ESK_MIN(tls->allowance, ESKI_TLS_WINDOW_BYTES);
        uint8_t *window = tls->connection->shard->tls_window;
        ESK_UNPOISON(window, most);
        ssize_t count = receive(tls, window, most);
        if (count <= 0) {
            tls->is_drained = count < 0 && tls->socket_errno == EAGAIN;
            return count;
        }
        /* A short read empties the socket, but after a FIN the end of input raises no further
         * event. */
        tls->is_drained = (size_t)count < most && !tls->connection->peer_finished;
        tls->allowance -= (size_t)count;
        ESK_POISON(window + count, ESKI_TLS_WINDOW_BYTES - (size_t)count);
        tls->ahead = window;
        tls->ahead_bytes = (size_t)count;
    }
    size_t count = ESK_MIN(size, tls->ahead_bytes);
    memcpy(bytes, tls->ahead, count);
    tls->ahead += count;
    tls->ahead_bytes -= count;
    return (ssize_t)count;
}

static ssize_t push(gnutls_transport_ptr_t context, const giovec_t *pieces, int count) {
    struct eski_tls *tls = context;
    struct msghdr message = {.msg_iov = (struct iovec *)(uintptr_t)pieces,
                             .msg_iovlen = (size_t)count};
    bool is_established = tls->reads_ahead;
    ssize_t result = 0;
    if (tls->backlog.size == 0) {
        result = sendmsg(tls->connection->fd, &message,
                         MSG_NOSIGNAL | (tls->has_more_records ? MSG_MORE : 0));
        if (result < 0 && !(is_established && (errno == EAGAIN || errno == EINTR))) {
            return fail_with(tls, errno);
        }
    }
    size_t sent = result > 0 ? (size_t)result : 0;
    if (!is_established) {
        return (ssize_t)sent;
    }
    size_t total = 0;
    for (int i = 0; i < count; i++) {
        size_t size = pieces[i].iov_len;
        size_t done = sent < total ? 0 : ESK_MIN(sent - total, size);
        if (done < size) {
            esk_buffer_append(&tls->backlog, (uint8_t *)pieces[i].iov_base + done, size - done);
        }
        total += size;
    }
    return (ssize_t)total;
}

/* Sends the backlog. Returns false, with errno set, if some of it remains. */
static bool send_backlog(struct eski_tls *tls) {
    while (tls->backlog_sent < tls->backlog.size) {
        ssize_t count = send(tls->connection->fd, tls->backlog.data + tls->backlog_sent,
                             tls->backlog.size - tls->backlog_sent, MSG_NOSIGNAL);
        if (count >= 0) {
            tls->backlog_sent += (size_t)count;
        } else if (errno != EINTR) {
            return false;
        }
    }
    esk_buffer_fini(&tls->backlog); /* A connection that keeps up needs no buffer. */
    tls->backlog_sent = 0;
    return true;
}

void eski_tls_set_transport(struct eski_tls *tls) {
    gnutls_transport_set_ptr(tls->session, tls);
    gnutls_transport_set_pull_function(tls->session, pull);
    gnutls_transport_set_vec_push_function(tls->session, push);
}

/* --- Reading and decrypting records --- */

/* Copies unused read-ahead bytes to the connection's own buffer, because the window is shared. */
static void keep_ahead(struct eski_tls *tls) {
    uint8_t *old = tls->ahead_kept;
    if (tls->ahead_bytes == 0) {
        tls->ahead = tls->ahead_kept = nullptr;
    } else if (old && tls->ahead >= old && tls->ahead < old + ESKI_TLS_WINDOW_BYTES) {
        return;
    } else {
        tls->ahead_kept = esk_alloc_uninitialized(ESKI_TLS_WINDOW_BYTES);
        memcpy(tls->ahead_kept, tls->ahead, tls->ahead_bytes);
        ESK_POISON(tls->ahead_kept + tls->ahead_bytes, ESKI_TLS_WINDOW_BYTES - tls->ahead_bytes);
        tls->ahead = tls->ahead_kept;
    }
    free(old);
}

/* Records the end of input or a failure from a result of gnutls_record_recv. Returns whether to
 * keep reading. */
static bool record_result(struct eski_tls *tls, ssize_t result) {
    switch (result) {
    case 0: /* The client sent a close_notify alert. */
    /* A TCP close counts as a normal end, as it does without TLS. */
    case GNUTLS_E_PREMATURE_TERMINATION:
        tls->has_ended = true;
        return false;
    case GNUTLS_E_AGAIN:
        return !tls->has_blocked;
    case GNUTLS_E_INTERRUPTED:
    case GNUTLS_E_WARNING_ALERT_RECEIVED:
        return true; /* tls->allowance limits the repetitions. */
    default:
        if (tls->socket_errno == 0 || tls->socket_errno == EAGAIN) {
            (void)gnutls_alert_send_appropriate(tls->session, (int)result);
        }
        tls->has_failed = true;
        return false;
    }
}

ssize_t eski_tls_read(struct esk_connection *connection, void *bytes, size_t size) {
    struct eski_tls *tls = connection->tls;
    size_t have = 0;
    tls->is_drained = false;
    tls->has_blocked = false;
    tls->allowance = ESKI_TLS_WINDOW_BYTES;
    bool goes_on = !tls->has_ended && !tls->has_failed;
    while (goes_on && have < size) {
        ssize_t count = gnutls_record_recv(tls->session, (uint8_t *)bytes + have, size - have);
        if (count > 0) {
            have += (size_t)count;
        } else {
            goes_on = record_result(tls, count);
        }
    }
    keep_ahead(tls);
    if (have > 0 || (!tls->has_ended && !tls->has_failed)) {
        /* Another read is needed if the buffer filled up, the allowance ran out, or an end or
         * failure is still to be reported. */
        connection->readable = goes_on || !tls->is_drained || tls->has_ended || tls->has_failed;
        errno = EAGAIN;
        return have > 0 ? (ssize_t)have : -1;
    }
    connection->readable = false;
    errno = EPROTO;
    return tls->has_failed ? -1 : 0;
}

/* --- Encrypting and writing records --- */

/* A write's position in its array of pieces. */
struct cursor {
    const struct iovec *pieces;
    int count;
    size_t position; /* The byte position in the first piece. */
};

static void skip(struct cursor *cursor, size_t size) {
    cursor->position += size;
    while (cursor->count > 0 && cursor->position >= cursor->pieces[0].iov_len) {
        cursor->position -= cursor->pieces[0].iov_len;
        cursor->pieces++;
        cursor->count--;
    }
}

/* Returns the plaintext of the next record: part of one large piece, or several pieces copied into
 * `scratch`. */
static struct esk_slice next_record(const struct cursor *cursor, uint8_t *scratch) {
    const uint8_t *first = (const uint8_t *)cursor->pieces[0].iov_base + cursor->position;
    size_t size = cursor->pieces[0].iov_len - cursor->position;
    if (size > SMALL_BYTES || cursor->count == 1) {
        return esk_slice(first, ESK_MIN(size, RECORD_BYTES_MAX));
    }
    size_t have = 0;
    size_t position = cursor->position;
    for (int i = 0; i < cursor->count && have < RECORD_BYTES_MAX; i++) {
        size_t room = RECORD_BYTES_MAX - have;
        size_t piece = cursor->pieces[i].iov_len - position;
        size_t taken = ESK_MIN(piece, room);
        if (taken > 0) { /* An empty piece may have no address. */
            memcpy(scratch + have, (const uint8_t *)cursor->pieces[i].iov_base + position, taken);
        }
        have += taken;
        position = 0;
    }
    return esk_slice(scratch, have);
}

ssize_t eski_tls_write(struct esk_connection *connection, const struct iovec *pieces, int count) {
    struct eski_tls *tls = connection->tls;
    struct cursor cursor = {pieces, count, 0};
    size_t sent = 0;
    skip(&cursor, 0); /* Skip leading empty pieces. */
    while (cursor.count > 0) {
        if (tls->backlog_plain_bytes == 0) {
            ESK_UNPOISON(connection->shard->tls_window, ESKI_TLS_WINDOW_BYTES);
            struct esk_slice record = next_record(&cursor, connection->shard->tls_window);
            struct cursor after = cursor;
            skip(&after, record.size);
            tls->has_more_records = after.count > 0;
            ssize_t result = gnutls_record_send(tls->session, record.data, record.size);
            tls->has_more_records = false;
            if (result <= 0) {
                errno = EPROTO;
                return -1;
            }
            tls->backlog_plain_bytes = (size_t)result;
        }
        if (!send_backlog(tls)) {
            return sent ? (ssize_t)sent : -1;
        }
        skip(&cursor, tls->backlog_plain_bytes);
        sent += tls->backlog_plain_bytes;
        tls->backlog_plain_bytes = 0;
    }
    return (ssize_t)sent;
}

int eski_tls_close_notify(struct esk_connection *connection) {
    struct eski_tls *tls = connection->tls;
    if (!tls->has_sent_close_notify) {
        (void)(tls->is_denied
                   ? gnutls_alert_send(tls->session, GNUTLS_AL_FATAL, GNUTLS_A_ACCESS_DENIED)
                   : gnutls_bye(tls->session, GNUTLS_SHUT_WR));
        tls->has_sent_close_notify = true;
    }
    return send_backlog(tls) ? 0 : -1;
}
