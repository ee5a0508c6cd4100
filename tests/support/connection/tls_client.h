/* SPDX-License-Identifier: Apache-2.0 */
/* Test fixture: a TLS client on a blocking socket, and the certificate files of its server. */
#pragma once

#include "security/certificates.h"
#include "support/connection/echo_world.h"
#include "support/security/certificate_files.h"

#include <errno.h>
#include <fcntl.h>

struct client {
    int fd;
    bool dribbles; /* Sends one byte at a time. */
    bool splits;   /* Splits unencrypted handshake messages into small records. */
    /* If not nullptr, output is collected here so that the test can send it in one write. */
    struct esk_buffer *holds;
    size_t key_updates; /* The number of key updates to request during client_exchange. */
    gnutls_session_t session;
    gnutls_certificate_credentials_t credentials;
};

static inline ssize_t client_pull(gnutls_transport_ptr_t context, void *bytes, size_t size) {
    return recv(((struct client *)context)->fd, bytes, size, 0);
}

/* Sends the records, splitting handshake records into pieces of 50 bytes. GnuTLS always writes
 * whole records, possibly several at once. */
static inline void send_split(int fd, const uint8_t *at, size_t size) {
    while (size > 0) {
        size_t body = (size_t)at[3] << 8 | at[4];
        bool is_handshake = at[0] == 0x16;
        for (size_t done = 0; done < body;) {
            size_t piece = is_handshake && body - done > 50 ? 50 : body - done;
            uint8_t head[5] = {at[0], at[1], at[2], (uint8_t)(piece >> 8), (uint8_t)piece};
            send_all(fd, head, sizeof head);
            send_all(fd, at + 5 + done, piece);
            done += piece;
        }
        at += 5 + body;
        size -= 5 + body;
    }
}

static inline ssize_t client_push(gnutls_transport_ptr_t context, const void *bytes, size_t size) {
    struct client *client = context;
    if (client->holds) {
        esk_buffer_append(client->holds, bytes, size);
        return (ssize_t)size;
    }
    if (client->splits) {
        send_split(client->fd, bytes, size);
        return (ssize_t)size;
    }
    return send(client->fd, bytes, client->dribbles ? 1 : size, MSG_NOSIGNAL);
}

/* Connects and prepares a session. `priorities` is nullptr for the defaults, and `own` is nullptr
 * for no client certificate. */
static inline void client_init(struct client *client, const char *priorities,
                               const struct test_certificate *own) {
    memset(client, 0, sizeof *client);
    client->fd = dial();
    /* Present the certificate whichever authorities the server lists. */
    check_gnutls(gnutls_init(&client->session, GNUTLS_CLIENT | GNUTLS_FORCE_CLIENT_CERT));
    check_gnutls(
        gnutls_priority_set_direct(client->session, priorities ? priorities : "NORMAL", nullptr));
    check_gnutls(gnutls_certificate_allocate_credentials(&client->credentials));
    if (own) {
        gnutls_x509_crt_t certificate = own->certificate;
        check_gnutls(
            gnutls_certificate_set_x509_key(client->credentials, &certificate, 1, own->key));
    }
    check_gnutls(
        gnutls_credentials_set(client->session, GNUTLS_CRD_CERTIFICATE, client->credentials));
    gnutls_handshake_set_timeout(client->session, GNUTLS_INDEFINITE_TIMEOUT);
    gnutls_transport_set_ptr(client->session, client);
    gnutls_transport_set_pull_function(client->session, client_pull);
    gnutls_transport_set_push_function(client->session, client_push);
}

static inline int client_handshake(struct client *client) {
    int result;
    do {
        result = gnutls_handshake(client->session);
    } while (result < 0 && !gnutls_error_is_fatal(result));
    return result;
}

static inline void client_open(struct client *client) {
    client_init(client, nullptr, nullptr);
    check_gnutls(client_handshake(client));
}

static inline void client_close(struct client *client) {
    gnutls_deinit(client->session);
    gnutls_certificate_free_credentials(client->credentials);
    close(client->fd);
}

static inline ssize_t client_receive(struct client *client, void *bytes, size_t size) {
    ssize_t count;
    do {
        count = gnutls_record_recv(client->session, bytes, size);
    } while (count == GNUTLS_E_AGAIN || count == GNUTLS_E_INTERRUPTED);
    return count;
}

/* Sends a few bytes and checks their echo. Returns false if the connection ended instead. */
static inline bool client_echoes(struct client *client) {
    char got[6] = "";
    size_t have = 0;
    if (gnutls_record_send(client->session, "hello", 5) != 5) {
        return false;
    }
    while (have < 5) {
        ssize_t count = client_receive(client, got + have, 5 - have);
        if (count <= 0) {
            return false;
        }
        have += (size_t)count;
    }
    assert_string_equal(got, "hello");
    return true;
}

/* Requests a key update each time that `out`, the bytes sent, passes a further fraction of
 * `size`. */
static inline void client_asks_for_keys(struct client *client, size_t out, size_t size) {
    if (client->key_updates > 0 && out > size / (client->key_updates + 1)) {
        client->key_updates--;
        int result;
        do {
            result = gnutls_session_key_update(client->session, GNUTLS_KU_PEER);
        } while (result == GNUTLS_E_AGAIN || result == GNUTLS_E_INTERRUPTED);
        assert_int_equal(result, 0);
    }
}

/* Sends `size` bytes while receiving their echo. The socket buffers are small, so neither side may
 * block on the other. */
static inline void client_exchange(struct client *client, size_t size) {
    uint8_t *sent = esk_alloc(size);
    uint8_t *got = esk_alloc(size);
    for (size_t i = 0; i < size; i++) {
        sent[i] = (uint8_t)(i * 2654435761u >> 13);
    }
    assert_int_equal(fcntl(client->fd, F_SETFL, O_NONBLOCK), 0);
    size_t out = 0;
    size_t in = 0;
    size_t step = 1; /* Varies, to produce records of many sizes. */
    while (in < size) {
        ssize_t more_out = 0;
        ssize_t more_in = gnutls_record_recv(client->session, got + in, size - in);
        if (out < size) {
            size_t left = size - out;
            more_out = gnutls_record_send(client->session, sent + out, step < left ? step : left);
            if (more_out > 0) {
                out += (size_t)more_out;
                step = step * 5 % 40009;
                client_asks_for_keys(client, out, size);
            }
        }
        assert_true(more_in > 0 || more_in == GNUTLS_E_AGAIN);
        assert_true(more_out >= 0 || more_out == GNUTLS_E_AGAIN);
        in += more_in > 0 ? (size_t)more_in : 0;
        if (more_in < 0 && more_out <= 0) {
            struct pollfd waiting = {client->fd, (short)(out < size ? POLLIN | POLLOUT : POLLIN),
                                     0};
            assert_int_equal(poll(&waiting, 1, -1), 1);
        }
    }
    assert_memory_equal(sent, got, size);
    assert_int_equal(fcntl(client->fd, F_SETFL, 0), 0);
    free(sent);
    free(got);
}
