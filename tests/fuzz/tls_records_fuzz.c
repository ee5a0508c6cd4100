/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the buffering of TLS records, with two connections that share a shard's window. An input
 * is a script of steps, each an action and a u16. It chooses the sizes of records, reads and
 * writes, and where the stream is split or damaged. A side may receive only the bytes that the
 * other has sent, and must receive all of them unless the stream was damaged. As with epoll, the
 * server reads only while its connection is marked readable. */
#include "fuzz.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "server/connection/tls_private.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <gnutls/gnutls.h>

#define STEPS_MAX 64
#define KEY_UPDATES_MAX 3 /* GnuTLS ends a session that has many in one second. */
#define PERIOD 251        /* The byte at position n of a stream is n % PERIOD. */

struct link {
    struct esk_connection connection; /* The server's side. */
    struct eski_tls tls;
    gnutls_session_t client;
    int client_fd;
    struct esk_buffer held; /* The client's records, of which `delivered` bytes have been sent. */
    size_t delivered;
    size_t client_sent, server_received, server_sent, client_received;
    struct iovec queue[STEPS_MAX]; /* The server's output, from queue[first] to queue[end]. */
    int first, end;
    unsigned key_updates;
    bool is_tls13, is_damaged, is_closed, has_seen_end;
};

static uint8_t pattern[UINT16_MAX + 1 + PERIOD];
static uint8_t window[ESKI_TLS_WINDOW_BYTES];
static struct eski_shard shard = {.tls_window = window};

static void check_received(const uint8_t *bytes, size_t size, size_t *position) {
    ESK_ASSERT(memcmp(bytes, pattern + *position % PERIOD, size) == 0);
    *position += size;
}

/* --- The actions; each returns whether it has moved any bytes --- */

static bool client_send(struct link *link, size_t size) {
    for (size_t end = link->client_sent + size; link->client_sent < end && !link->is_closed;) {
        ssize_t count = gnutls_record_send(link->client, pattern + link->client_sent % PERIOD,
                                           end - link->client_sent);
        ESK_ASSERT(count > 0 || link->is_damaged);
        link->client_sent = count > 0 ? link->client_sent + (size_t)count : end;
    }
    return false;
}

static bool deliver(struct link *link, size_t size) {
    size = ESK_MIN(size, link->held.size - link->delivered);
    ssize_t count = send(link->client_fd, link->held.data + link->delivered, size, 0);
    link->delivered += count > 0 ? (size_t)count : 0;
    link->connection.readable |= count > 0;
    return count > 0;
}

static bool server_read(struct link *link, size_t size) {
    if (!link->connection.readable) {
        return false;
    }
    uint8_t *bytes = malloc(size); /* Exact, so that the sanitizer sees an overflow. */
    ssize_t count = eski_tls_read(&link->connection, bytes, size);
    ESK_ASSERT(count >= 0 || errno == EAGAIN || link->is_damaged);
    link->has_seen_end |= count == 0;
    check_received(bytes, count > 0 ? (size_t)count : 0, &link->server_received);
    free(bytes);
    return true;
}

static bool server_queue(struct link *link, size_t size) {
    link->queue[link->end++] = (struct iovec){pattern + link->server_sent % PERIOD, size - 1};
    link->server_sent += size - 1; /* A piece may be empty. */
    return false;
}

static bool server_write(struct link *link, size_t) {
    ssize_t count =
        eski_tls_write(&link->connection, link->queue + link->first, link->end - link->first);
    ESK_ASSERT(count >= 0 || errno == EAGAIN || link->is_damaged);
    for (size_t left = count > 0 ? (size_t)count : 0; left > 0;) {
        ESK_ASSERT(link->first < link->end);
        struct iovec *piece = &link->queue[link->first];
        size_t taken = ESK_MIN(left, piece->iov_len);
        *piece = (struct iovec){(uint8_t *)piece->iov_base + taken, piece->iov_len - taken};
        link->first += piece->iov_len == 0;
        left -= taken;
    }
    return count > 0;
}

static bool client_read(struct link *link, size_t size) {
    static uint8_t bytes[UINT16_MAX + 1];
    bool has_input = recv(link->client_fd, bytes, 1, MSG_PEEK) > 0;
    ssize_t count = gnutls_record_recv(link->client, bytes, size);
    ESK_ASSERT(count > 0 || count == GNUTLS_E_AGAIN || link->is_damaged);
    check_received(bytes, count > 0 ? (size_t)count : 0, &link->client_received);
    return count > 0 || (has_input && count == GNUTLS_E_AGAIN);
}

static bool update_keys(struct link *link, size_t number) {
    if (link->is_tls13 && !link->is_closed && link->key_updates++ < KEY_UPDATES_MAX) {
        (void)gnutls_session_key_update(link->client, number % 2 ? GNUTLS_KU_PEER : 0);
    }
    return false;
}

static bool client_close(struct link *link, size_t) {
    if (!link->is_closed) {
        (void)gnutls_bye(link->client, GNUTLS_SHUT_WR);
    }
    link->is_closed = true;
    return false;
}

static bool damage(struct link *link, size_t number) {
    if (link->delivered + number / 8 < link->held.size) {
        link->held.data[link->delivered + number / 8] ^= (uint8_t)(1 << number % 8);
        link->is_damaged = true;
    }
    return false;
}

/* --- Sessions with a pre-shared key, whose handshake is cheap --- */

static ssize_t client_pull(gnutls_transport_ptr_t context, void *bytes, size_t size) {
    return recv(((struct link *)context)->client_fd, bytes, size, 0);
}

static ssize_t client_push(gnutls_transport_ptr_t context, const void *bytes, size_t size) {
    esk_buffer_append(&((struct link *)context)->held, bytes, size);
    return (ssize_t)size;
}

static const gnutls_datum_t shared_key = {pattern, 32};
static gnutls_psk_server_credentials_t server_credentials;
static gnutls_psk_client_credentials_t client_credentials;

static int find_key(gnutls_session_t session, const char *user, gnutls_datum_t *key) {
    (void)session, (void)user;
    *key = (gnutls_datum_t){gnutls_malloc(shared_key.size), shared_key.size};
    memcpy(key->data, shared_key.data, shared_key.size);
    return 0;
}

static void set_up(void) {
    for (size_t i = 0; i < sizeof pattern; i++) {
        pattern[i] = (uint8_t)(i % PERIOD);
    }
    ESK_ASSERT(gnutls_psk_allocate_server_credentials(&server_credentials) == 0);
    ESK_ASSERT(gnutls_psk_allocate_client_credentials(&client_credentials) == 0);
    gnutls_psk_set_server_credentials_function(server_credentials, find_key);
    ESK_ASSERT(gnutls_psk_set_client_credentials(client_credentials, "client", &shared_key,
                                                 GNUTLS_PSK_KEY_RAW) == 0);
}

static gnutls_session_t create_session(unsigned side, bool is_tls13, void *credentials) {
    const char *priorities = is_tls13 ? "NORMAL:-KX-ALL:+PSK:-GROUP-ALL:+GROUP-X25519"
                                      : "NORMAL:-KX-ALL:+PSK:-VERS-TLS1.3";
    gnutls_session_t session;
    ESK_ASSERT(gnutls_init(&session, side | GNUTLS_NONBLOCK) == 0);
    ESK_ASSERT(gnutls_priority_set_direct(session, priorities, nullptr) == 0);
    ESK_ASSERT(gnutls_credentials_set(session, GNUTLS_CRD_PSK, credentials) == 0);
    gnutls_handshake_set_timeout(session, GNUTLS_INDEFINITE_TIMEOUT);
    return session;
}

static void open_link(struct link *link) {
    int fds[2];
    const int buffer_bytes = 4096; /* Less than a record, so that writes leave a backlog. */
    ESK_ASSERT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    link->connection = (struct esk_connection){.fd = fds[0], .shard = &shard, .tls = &link->tls};
    link->tls.connection = &link->connection;
    link->tls.session = create_session(GNUTLS_SERVER, link->is_tls13, server_credentials);
    eski_tls_set_transport(&link->tls);
    link->client_fd = fds[1];
    link->client = create_session(GNUTLS_CLIENT, link->is_tls13, client_credentials);
    gnutls_transport_set_ptr(link->client, link);
    gnutls_transport_set_pull_function(link->client, client_pull);
    gnutls_transport_set_push_function(link->client, client_push);
    for (int client = GNUTLS_E_AGAIN, server = GNUTLS_E_AGAIN; client != 0 || server != 0;) {
        client = client != 0 ? gnutls_handshake(link->client) : 0;
        deliver(link, SIZE_MAX);
        server = server != 0 ? gnutls_handshake(link->tls.session) : 0;
        ESK_ASSERT(!gnutls_error_is_fatal(client) && !gnutls_error_is_fatal(server));
    }
    ESK_ASSERT((gnutls_protocol_get_version(link->client) == GNUTLS_TLS1_3) == link->is_tls13);
    ESK_ASSERT(setsockopt(fds[0], SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof buffer_bytes) == 0);
    link->tls.reads_ahead = true;
}

static void finish_link(struct link *link) {
    while (deliver(link, SIZE_MAX) || server_read(link, UINT16_MAX) || server_write(link, 0) ||
           client_read(link, UINT16_MAX)) {
    }
    ESK_ASSERT(link->is_damaged || link->server_received == link->client_sent);
    ESK_ASSERT(link->is_damaged || link->client_received == link->server_sent);
    ESK_ASSERT(link->is_damaged || link->has_seen_end == link->is_closed);
    ESK_ASSERT(eski_tls_close_notify(&link->connection) == 0 || link->is_damaged);
    gnutls_deinit(link->client);
    gnutls_deinit(link->tls.session);
    free(link->tls.ahead_kept);
    esk_buffer_fini(&link->tls.backlog);
    esk_buffer_fini(&link->held);
    close(link->client_fd);
    close(link->connection.fd);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static bool (*const actions[])(struct link *, size_t) = {
        client_send, deliver,     server_read,  server_queue, server_write,
        client_read, update_keys, client_close, damage};
    struct esk_reader script = esk_reader(esk_slice(data, size));
    struct link links[2] = {{.is_tls13 = true}, {.is_tls13 = false}};
    if (server_credentials == nullptr) {
        set_up();
    }
    open_link(&links[0]);
    open_link(&links[1]);
    for (unsigned i = 0; i < STEPS_MAX && esk_reader_left(&script) > 2; i++) {
        size_t choice = esk_read_u8(&script);
        size_t number = (size_t)esk_read_u16(&script) + 1;
        actions[choice / 2 % (countof(actions))](&links[choice % 2], number);
    }
    finish_link(&links[0]);
    finish_link(&links[1]);
    return 0;
}
