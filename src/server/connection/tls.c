/* SPDX-License-Identifier: Apache-2.0 */
/* The TLS handshake. The loop first peeks at the client's first byte; a client that does not use
 * TLS gets a plain-text response and is disconnected. A helper thread then runs the handshake in
 * steps, each until GnuTLS would block. The loop waits for the socket event and posts the next
 * step. During a step the loop neither processes nor closes the connection.
 *
 * A failed handshake sends an alert and closes the connection gracefully, so that the client
 * receives the alert. Failures are counted, and logged at debug level at most once a second. */
#include "server/connection/tls_private.h"

#include "base/assert.h"
#include "base/hash.h"
#include "security/certificates.h"
#include "server/connection/client_certificate.h"
#include "server/connection/server_name.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/socket.h>

#include <gnutls/gnutls.h>

#define RECORD_OF_HANDSHAKE 0x16 /* The first byte that a TLS client sends (RFC 8446, 5.1). */
#define WARNINGS_MAX 8           /* A handshake step fails after this many TLS warning alerts. */
/* The most calls of gnutls_handshake in one step, so that the helper thread can run other
 * handshakes. */
#define CALLS_PER_STEP 64
#define LOG_EVERY_TICKS (1000 / ESKI_TICK_MS)

/* --- Creating and freeing a connection's TLS state --- */

struct eski_tls *eski_tls_create(struct esk_connection *connection,
                                 struct esk_certificates *certificates) {
    struct eski_tls *tls = esk_alloc_zeroed(1, sizeof *tls);
    tls->connection = connection;
    esk_buffer_init(&tls->backlog);
    tls->certificates = esk_certificates_retain(certificates);
    return tls;
}

static void free_session(struct eski_tls *tls) {
    if (tls->session) {
        gnutls_deinit(tls->session);
        tls->session = nullptr;
    }
    free(tls->ahead_kept);
    tls->ahead_kept = nullptr;
    esk_buffer_fini(&tls->backlog);
}

void eski_tls_destroy(struct eski_tls *tls) {
    if (tls) {
        ESK_ASSERT(tls->state != ESKI_TLS_STEPPING);
        free_session(tls);
        esk_client_certificate_destroy(tls->client);
        esk_certificates_release(tls->certificates);
        free(tls);
    }
}

/* --- Failed handshakes --- */

static void notify_protocol(struct esk_connection *connection, bool succeeded) {
    if (connection->protocol->handshake_ended) {
        connection->protocol->handshake_ended(connection, succeeded);
    }
}

static void log_failure(struct esk_connection *connection, const char *reason) {
    struct eski_shard *shard = connection->shard;
    notify_protocol(connection, false);
    uint64_t tick = eski_deadlines_tick(shard, 0);
    if (tick < shard->failure_log_tick) {
        shard->failures_unlogged++;
        return;
    }
    char address[INET6_ADDRSTRLEN] = "?";
    (void)inet_ntop(AF_INET6, connection->peer.bytes, address, sizeof address);
    ESK_LOG(shard->server->options.log, ESK_LOG_DEBUG, "tls-handshake-failed", reason,
            esk_field_text("peer", address), esk_field_u64("unlogged", shard->failures_unlogged));
    shard->failures_unlogged = 0;
    shard->failure_log_tick = tick + LOG_EVERY_TICKS;
}

/* Finishes the connection after the helper has sent the alert. Output that the protocol server
 * queued is discarded. */
static void fail_handshake(struct esk_connection *connection, int result) {
    log_failure(connection, gnutls_strerror(result));
    free_session(connection->tls);
    connection->tls->state = ESKI_TLS_BROKEN;
    eski_output_drop(connection);
    connection->stall_due_tick = 0;
    connection->is_finishing = true;
}

/* Finishes the connection of a client that does not use TLS, after sending it the protocol's
 * answer_without_tls in plain text. */
static void refuse_plain(struct esk_connection *connection) {
    log_failure(connection, "the client does not speak TLS, which this listener requires");
    eski_tls_destroy(connection->tls);
    connection->tls = nullptr;
    eski_output_drop(connection);
    connection->stall_due_tick = 0;
    connection->is_finishing = true;
    const char *answer = connection->protocol->answer_without_tls;
    if (answer) {
        esk_connection_write(connection, answer, strlen(answer));
    }
}

/* --- Handshake steps --- */

/* Creates the session once the client's first byte has arrived. Returns false if the byte has not
 * arrived, or if the connection was refused or aborted. */
static bool begin_session(struct esk_connection *connection) {
    struct eski_tls *tls = connection->tls;
    uint8_t head[16];
    ssize_t count = recv(connection->fd, head, sizeof head, MSG_PEEK);
    /* No byte yet, or the client left without sending one, as a port probe does. */
    if (count <= 0) {
        connection->readable = false;
        connection->is_aborted |= count == 0 || (errno != EAGAIN && errno != EINTR);
        return false;
    }
    if (head[0] != RECORD_OF_HANDSHAKE) {
        eski_tls_count_plain(connection, esk_slice(head, (size_t)count));
        refuse_plain(connection);
        return false;
    }
    tls->offers_tls = count >= 3 && head[1] == 3 && head[2] > 0;
    const char *alpn_name = connection->protocol->alpn;
    gnutls_datum_t name = {(unsigned char *)(uintptr_t)alpn_name,
                           alpn_name ? (unsigned)strlen(alpn_name) : 0};
    if (gnutls_init(&tls->session, esk_certificates_session_flags(tls->certificates)) < 0 ||
        !esk_certificates_apply(tls->certificates, connection->protocol->serves_probes,
                                tls->session) ||
        (alpn_name && gnutls_alpn_set_protocols(tls->session, &name, 1, 0) < 0)) {
        connection->is_aborted = true; /* Out of memory. */
        return false;
    }
    /* Disable GnuTLS's timeout, because the server's handshake_ms applies instead. */
    gnutls_handshake_set_timeout(tls->session, GNUTLS_INDEFINITE_TIMEOUT);
    eski_tls_set_transport(tls);
    return true;
}

static void on_stepped(struct esk_mail *mail) {
    struct eski_tls *tls = ESK_CONTAINER(mail, struct eski_tls, mail);
    struct esk_connection *connection = tls->connection;
    tls->state = ESKI_TLS_WAITING;
    if (tls->result < 0 && tls->result != GNUTLS_E_AGAIN) {
        eski_tls_count_failure(connection);
    }
    if (tls->result == 0) {
        tls->state = ESKI_TLS_ESTABLISHED;
        tls->reads_ahead = true;
        connection->readable = true; /* Data may have arrived with the last handshake message. */
        connection->writable = true;
        connection->stall_due_tick = 0;
        notify_protocol(connection, true);
    } else if (tls->result != GNUTLS_E_AGAIN && !connection->is_aborted) {
        fail_handshake(connection, tls->result);
    } else if (tls->result == GNUTLS_E_FATAL_ALERT_RECEIVED ||
               (tls->result != GNUTLS_E_AGAIN && tls->plain_alert != 0)) {
        log_failure(connection, "the client sent an alert and reset the connection");
    } else if (!tls->has_blocked) {
        connection->readable = true; /* The step hit its call limit; the socket did not block. */
        connection->writable = true;
    }
    eski_shard_ready(connection->shard, connection);
    esk_connection_release(connection);
}

/* Sends a TCP ACK at once. The server sends nothing in reply to the last handshake message, so
 * Nagle's algorithm could hold the client's first request for 40 ms until the delayed ACK. */
static void acknowledge(int fd) {
    int on = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_QUICKACK, &on, sizeof on);
}

/* Returns whether to call gnutls_handshake again at once. GnuTLS also returns GNUTLS_E_AGAIN after
 * each record of a fragmented message, even if the next record has already arrived. */
static bool should_continue(const struct eski_tls *tls, unsigned *warnings) {
    switch (tls->result) {
    case GNUTLS_E_INTERRUPTED:
        return true;
    case GNUTLS_E_AGAIN:
        return !tls->has_blocked;
    case GNUTLS_E_WARNING_ALERT_RECEIVED:
        return ++*warnings < WARNINGS_MAX;
    default:
        return false;
    }
}

/* Runs one handshake step on the helper thread, which owns the session until the mail returns. */
static void on_step(struct esk_mail *mail) {
    struct eski_tls *tls = ESK_CONTAINER(mail, struct eski_tls, mail);
    unsigned warnings = 0;
    unsigned calls = 0;
    do {
        tls->has_blocked = false;
        tls->result = gnutls_handshake(tls->session);
    } while (should_continue(tls, &warnings) && ++calls < CALLS_PER_STEP);
    if (tls->result == GNUTLS_E_INTERRUPTED) {
        tls->result = GNUTLS_E_AGAIN;
    }
    if (tls->result < 0 && tls->result != GNUTLS_E_AGAIN) {
        (void)gnutls_alert_send_appropriate(tls->session, tls->result);
    }
    if (tls->result == 0) {
        acknowledge(tls->connection->fd);
        tls->client = esk_client_certificate_create(tls->certificates, tls->session);
    }
    mail->run = on_stepped;
    esk_post(&tls->connection->shard->loop->executor, mail);
}

/* A client that sends an alert and closes with unread input resets the connection. Its alert can
 * still be read, so an aborted connection gets one more step for that. */
static bool takes_last_step(struct eski_tls *tls) {
    uint8_t next;
    bool is_first = !tls->has_stepped_after_abort;
    tls->has_stepped_after_abort = true;
    return is_first && tls->result == GNUTLS_E_AGAIN &&
           recv(tls->connection->fd, &next, 1, MSG_PEEK) == 1 && next != RECORD_OF_HANDSHAKE;
}

static bool can_step(struct esk_connection *connection) {
    struct eski_tls *tls = connection->tls;
    if (!tls->session && !(connection->readable && begin_session(connection))) {
        return false;
    }
    bool waits_for_room =
        tls->result == GNUTLS_E_AGAIN && gnutls_record_get_direction(tls->session) == 1;
    return waits_for_room ? connection->writable : connection->readable;
}

void eski_tls_handshake(struct esk_connection *connection) {
    struct eski_tls *tls = connection->tls;
    if (connection->shard->is_stopping) {
        connection->is_aborted = true;
        return;
    }
    if (connection->is_aborted ? !takes_last_step(tls) : !can_step(connection)) {
        return;
    }
    /* Events that arrive during the step set these flags again. */
    connection->readable = false;
    connection->writable = false;
    tls->state = ESKI_TLS_STEPPING;
    tls->mail.run = on_step;
    esk_connection_retain(connection);
    esk_compute_pool_post(connection->shard->server->options.compute, ESK_WORK_HANDSHAKES,
                          esk_hash64(connection->peer.bytes, ESK_PEER_BYTES), &tls->mail);
}

const struct esk_client_certificate *
esk_connection_certificate(const struct esk_connection *connection) {
    const struct eski_tls *tls = connection->tls;
    return tls && tls->state == ESKI_TLS_ESTABLISHED ? tls->client : nullptr;
}

void esk_connection_deny_certificate(struct esk_connection *connection) {
    if (connection->tls) {
        connection->tls->is_denied = true;
    }
}

void esk_connection_server_name(const struct esk_connection *connection, char *name, size_t size) {
    ESK_ASSERT(connection->tls->state == ESKI_TLS_ESTABLISHED);
    char given[256];
    size_t length = sizeof given;
    unsigned type;
    if (gnutls_server_name_get(connection->tls->session, given, &length, &type, 0) == 0 &&
        length > 0 && length < size) {
        memcpy(name, given, length);
        name[length] = '\0';
    }
}
