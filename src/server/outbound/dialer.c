/* SPDX-License-Identifier: Apache-2.0 */
/* A stream resolves its host, tries each address in turn, and then shakes hands if it has TLS. Each
 * read advances these steps and sends the queued bytes. The socket is watched for edges only, so a
 * caller that stops reading is not woken again and again. */
#include "server/outbound/dialer.h"

#include "base/address.h"
#include "base/list.h"
#include "base/time_units.h"
#include "runtime/poll.h"
#include "server/connection/endpoint.h"
#include "server/connection/resolver.h"
#include "server/outbound/trust_private.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <unistd.h>

/* After this time, a lookup that has not finished gives way to the name's previous addresses. */
#define STALE_AFTER_NS (500 * ESK_NS_PER_MS)
/* After this time, an address that has not responded gives way to the name's next address. */
#define ADDRESS_TIMEOUT_NS (1500 * ESK_NS_PER_MS)

struct dialer {
    struct esk_dialer base;
    struct esk_resolver *resolver;
};

struct stream {
    struct esk_stream base;
    struct esk_resolver *resolver;
    struct esk_loop *loop;
    enum { RESOLVING, CONNECTING, SHAKING_HANDS, OPEN } state;
    char *address;
    char *host;
    uint64_t began_ns; /* The start of the lookup, or of the attempt to connect. */
    uint64_t lookup_id;
    struct esk_host_addresses found;
    size_t tried;
    int fd;
    struct esk_poll poll;
    struct esk_timer timer;
    struct esk_stream_tls *tls;
    struct esk_tls_client *session;
    struct esk_buffer output;
    size_t output_sent;
};

static void on_socket(struct esk_poll *poll, uint32_t) {
    const struct stream *stream = ESK_CONTAINER(poll, struct stream, poll);
    stream->base.ready(stream->base.context);
}

static void on_timer(struct esk_timer *timer) {
    const struct stream *stream = ESK_CONTAINER(timer, struct stream, timer);
    stream->base.ready(stream->base.context);
}

static void close_socket(struct stream *stream) {
    if (stream->fd >= 0) {
        esk_poll_stop(stream->loop, &stream->poll);
        close(stream->fd);
        stream->fd = -1;
    }
}

/* The output may hold a password. */
static void clear_output(struct stream *stream) {
    if (stream->output.size > 0) {
        explicit_bzero(stream->output.data, stream->output.size);
    }
    stream->output.size = stream->output_sent = 0;
}

static enum esk_err fail_closed(struct esk_error *error) {
    return esk_fail(error, ESK_ERR_UNAVAILABLE, "the other side closed the connection");
}

static enum esk_err fail_socket(int number, struct esk_error *error) {
    return number == ECONNRESET || number == EPIPE
               ? fail_closed(error)
               : esk_fail_errno(error, ESK_ERR_UNAVAILABLE, number, "the connection failed");
}

static enum esk_err fail_tls(const struct stream *stream, int code, struct esk_error *error) {
    if (code == GNUTLS_E_FATAL_ALERT_RECEIVED) {
        const char *alert = gnutls_alert_get_name(gnutls_alert_get(stream->session->gnutls));
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED,
                        "the other side refused TLS (%s); check the client certificate",
                        alert != nullptr ? alert : "unknown alert");
    }
    char text[256];
    esk_tls_client_describe(stream->session, code, text, sizeof text);
    if (code == GNUTLS_E_CERTIFICATE_VERIFICATION_ERROR) {
        return esk_fail(error, ESK_ERR_UNAUTHENTICATED, "its certificate was refused: %s", text);
    }
    return code == 0 || code == GNUTLS_E_PREMATURE_TERMINATION || code == GNUTLS_E_PULL_ERROR
               ? fail_closed(error)
               : esk_fail(error, ESK_ERR_UNAVAILABLE, "TLS failed: %s", text);
}

/* --- Connecting --- */

static enum esk_err resolve(struct stream *stream, struct esk_error *error) {
    uint64_t now_ns = esk_loop_now_ns(stream->loop);
    uint64_t waited_ns = now_ns - stream->began_ns;
    if (!esk_resolver_poll(stream->resolver, stream->address, &stream->lookup_id,
                           waited_ns >= STALE_AFTER_NS, &stream->found)) {
        esk_timer_start(stream->loop, &stream->timer, now_ns + ESK_NS_PER_MS + waited_ns / 4);
        return ESK_ERR_AGAIN;
    }
    if (stream->found.count == 0) {
        return esk_fail(error, ESK_ERR_UNAVAILABLE, "the host name does not resolve");
    }
    stream->state = CONNECTING;
    return ESK_OK;
}

/* Begins or continues to connect to the current address. Returns 0, EALREADY or another errno. */
static int try_address(struct stream *stream) {
    const struct esk_host_address *to = &stream->found.items[stream->tried];
    if (stream->fd < 0) {
        stream->began_ns = esk_loop_now_ns(stream->loop);
        stream->fd = socket(to->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (stream->fd < 0) {
            return errno;
        }
        int on = 1;
        (void)setsockopt(stream->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
        int number =
            esk_poll_start(stream->loop, &stream->poll, stream->fd, EPOLLIN | EPOLLOUT | EPOLLET);
        if (number != 0) {
            return number;
        }
        esk_timer_start(stream->loop, &stream->timer, stream->began_ns + ADDRESS_TIMEOUT_NS);
    }
    /* A repeated connect reports the outcome of the first. */
    if (connect(stream->fd, &to->any, to->size) == 0 || errno == EISCONN) {
        return 0;
    }
    return errno == EINPROGRESS ? EALREADY : errno;
}

static enum esk_err dial(struct stream *stream, struct esk_error *error) {
    for (int number; (number = try_address(stream)) != 0; stream->tried++) {
        bool is_last = stream->tried + 1 == stream->found.count;
        if (number == EALREADY &&
            (is_last || esk_loop_now_ns(stream->loop) < stream->began_ns + ADDRESS_TIMEOUT_NS)) {
            return ESK_ERR_AGAIN;
        }
        close_socket(stream);
        if (is_last) {
            return esk_fail_errno(error, ESK_ERR_UNAVAILABLE, number, "connect");
        }
    }
    esk_timer_stop(stream->loop, &stream->timer);
    stream->base.is_connected = true;
    stream->state = stream->tls != nullptr ? SHAKING_HANDS : OPEN;
    int code =
        stream->tls ? eski_trust_begin(stream->tls, stream->fd, stream->host, &stream->session) : 0;
    return code == 0 ? ESK_OK
                     : esk_fail(error, ESK_ERR_UNAVAILABLE, "cannot start TLS: %s",
                                gnutls_strerror(code));
}

/* A failed send is ignored here and below. The next receive fails too, and may find an alert that
 * gives the reason. */
static enum esk_err shake_hands(struct stream *stream, struct esk_error *error) {
    int code = esk_tls_client_handshake(stream->session);
    (void)esk_tls_client_flush(stream->session);
    if (code != 0) {
        return code == GNUTLS_E_AGAIN ? ESK_ERR_AGAIN : fail_tls(stream, code, error);
    }
    eski_trust_shrink(stream->tls);
    stream->state = OPEN;
    return ESK_OK;
}

/* --- Sending and receiving --- */

static enum esk_err transfer_plain(struct stream *stream, uint8_t *bytes, size_t size, size_t *got,
                                   struct esk_error *error) {
    for (ssize_t sent = 0; sent >= 0 && stream->output.size > 0;) {
        sent = send(stream->fd, stream->output.data + stream->output_sent,
                    stream->output.size - stream->output_sent, MSG_NOSIGNAL);
        stream->output_sent += sent > 0 ? (size_t)sent : 0;
        if (stream->output_sent == stream->output.size) {
            clear_output(stream);
        }
    }
    ssize_t count = recv(stream->fd, bytes, size, 0);
    if (count < 0) {
        return errno == EAGAIN ? ESK_ERR_AGAIN : fail_socket(errno, error);
    }
    *got = (size_t)count;
    return count > 0 ? ESK_OK : fail_closed(error);
}

static enum esk_err transfer_tls(struct stream *stream, uint8_t *bytes, size_t size, size_t *got,
                                 struct esk_error *error) {
    int code = esk_tls_client_encrypt(stream->session, esk_buffer_slice(&stream->output));
    clear_output(stream);
    if (code != 0) {
        return fail_tls(stream, code, error);
    }
    (void)esk_tls_client_flush(stream->session);
    ssize_t count = gnutls_record_recv(stream->session->gnutls, bytes, size);
    if (count == GNUTLS_E_AGAIN || count == GNUTLS_E_INTERRUPTED) {
        /* GnuTLS also says this after a session ticket or a key update. The bytes behind those
         * cause no further edge. */
        uint8_t next;
        if (recv(stream->fd, &next, 1, MSG_PEEK) >= 0) {
            esk_timer_start(stream->loop, &stream->timer, esk_loop_now_ns(stream->loop) + 1);
        }
        return ESK_ERR_AGAIN;
    }
    *got = count > 0 ? (size_t)count : 0;
    return count > 0 ? ESK_OK : fail_tls(stream, (int)count, error);
}

static enum esk_err read_stream(struct esk_stream *base, uint8_t *bytes, size_t size, size_t *got,
                                struct esk_error *error) {
    struct stream *stream = ESK_CONTAINER(base, struct stream, base);
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && stream->state != OPEN) {
        err = stream->state == RESOLVING    ? resolve(stream, error)
              : stream->state == CONNECTING ? dial(stream, error)
                                            : shake_hands(stream, error);
    }
    if (err != ESK_OK) {
        return err;
    }
    return stream->session != nullptr ? transfer_tls(stream, bytes, size, got, error)
                                      : transfer_plain(stream, bytes, size, got, error);
}

static void write_stream(struct esk_stream *base, struct esk_slice bytes) {
    esk_buffer_append(&ESK_CONTAINER(base, struct stream, base)->output, bytes.data, bytes.size);
}

/* --- Life cycle --- */

static struct esk_stream *open_stream(struct esk_dialer *base, struct esk_loop *loop,
                                      const char *address, struct esk_stream_tls **tls) {
    const struct esk_slice host = esk_address_of(address).host;
    struct stream *stream = esk_alloc(sizeof *stream);
    *stream = (struct stream){
        .resolver = ESK_CONTAINER(base, struct dialer, base)->resolver,
        .loop = loop,
        .address = esk_text_copy(address),
        .host = esk_text_format("%.*s", (int)host.size, (const char *)host.data),
        .began_ns = esk_loop_now_ns(loop),
        .fd = -1,
        .poll.ready = on_socket,
        .timer.run = on_timer,
        .tls = *tls,
    };
    *tls = nullptr;
    return &stream->base;
}

static void close_stream(struct esk_stream *base) {
    struct stream *stream = ESK_CONTAINER(base, struct stream, base);
    esk_tls_client_destroy(stream->session, stream->state == OPEN);
    eski_trust_free(stream->tls);
    close_socket(stream);
    esk_timer_stop(stream->loop, &stream->timer);
    clear_output(stream);
    esk_buffer_fini(&stream->output);
    free(stream->address);
    free(stream->host);
    free(stream);
}

struct esk_dialer *esk_dialer_create(void) {
    struct dialer *dialer = esk_alloc(sizeof *dialer);
    dialer->base = (struct esk_dialer){.allows_http = true,
                                       .tls_load = eski_trust_load,
                                       .tls_free = eski_trust_free,
                                       .open = open_stream,
                                       .write = write_stream,
                                       .read = read_stream,
                                       .close = close_stream};
    dialer->resolver = esk_resolver_create(esk_endpoint_look_up);
    return &dialer->base;
}

void esk_dialer_destroy(struct esk_dialer *base) {
    if (base != nullptr) {
        struct dialer *dialer = ESK_CONTAINER(base, struct dialer, base);
        esk_resolver_release(dialer->resolver);
        free(dialer);
    }
}
