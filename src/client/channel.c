/* SPDX-License-Identifier: Apache-2.0 */
/* Implements the channel with sockets and GnuTLS. With TLS, frames are first copied together so
 * that small frames share a record; without TLS they are sent without a copy. */
#include "client/channel.h"

#include "base/assert.h"
#include "base/min_max.h"
#include "client/socket/socket.h"

#include <errno.h>
#include <gnutls/gnutls.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#define GATHERED_BYTES_MAX (64 * 1024)
#define READ_CALL_BYTES_MAX (1024 * 1024 * 1024)

void eski_channel_init(struct eski_channel *channel) {
    memset(channel, 0, sizeof(*channel));
    channel->fd = -1;
    esk_buffer_init(&channel->gathered);
}

void eski_channel_fini(struct eski_channel *channel) {
    eski_channel_close(channel);
    esk_buffer_fini(&channel->gathered);
}

/* Sends as much TLS output as the socket accepts. Returns the errno of a fatal error, or 0. */
static int send_encrypted(struct eski_channel *channel) {
    int number = channel->session ? esk_tls_client_flush(channel->session) : 0;
    channel->wants_write = number == EAGAIN;
    /* After EPIPE or ECONNRESET, the broker's last response may still be readable. */
    return number == EAGAIN || number == EPIPE || number == ECONNRESET ? 0 : number;
}

void eski_channel_close(struct eski_channel *channel) {
    esk_tls_client_destroy(channel->session, channel->state == ESKI_CHANNEL_READY);
    channel->session = nullptr;
    if (channel->fd >= 0) {
        close(channel->fd);
    }
    channel->fd = -1;
    channel->state = ESKI_CHANNEL_CLOSED;
    channel->wants_write = false;
}

static bool fail(struct eski_channel *channel, enum esk_client_code code, const char *text) {
    eski_client_fail(&channel->error, code, "%s", text);
    if (channel->session && channel->state == ESKI_CHANNEL_READY) {
        channel->state = ESKI_CHANNEL_TLS; /* Skips close_notify on a failed connection. */
    }
    eski_channel_close(channel);
    return false;
}

static bool fail_to_connect(struct eski_channel *channel, int number) {
    char text[256];
    snprintf(text, sizeof(text), "connect to %s port %s: %s", channel->target->host,
             channel->target->port, strerror(number));
    return fail(channel, ESK_CLIENT_CONNECT, text);
}

/* --- Connecting and the TLS handshake --- */

static bool begin_tls(struct eski_channel *channel) {
    const struct eski_target *target = channel->target;
    struct esk_tls_client_options options = {.credentials = target->credentials,
                                             .server_name = target->server_name,
                                             .is_insecure = target->tls_insecure};
    int result = esk_tls_client_create(channel->fd, &options, &channel->session);
    if (result < 0) {
        return fail(channel, ESK_CLIENT_TLS, gnutls_strerror(result));
    }
    channel->state = ESKI_CHANNEL_TLS;
    return true;
}

static bool fail_handshake(struct eski_channel *channel, int result) {
    char reason[384];
    char text[512];
    esk_tls_client_describe(channel->session, result, reason, sizeof(reason));
    snprintf(text, sizeof(text), "TLS with %s port %s: %s", channel->target->host,
             channel->target->port, reason);
    return fail(channel, ESK_CLIENT_TLS, text);
}

static bool step_tls(struct eski_channel *channel) {
    int result = esk_tls_client_handshake(channel->session);
    (void)send_encrypted(channel); /* A send error surfaces on the next read. */
    if (result == GNUTLS_E_SUCCESS) {
        channel->state = ESKI_CHANNEL_READY;
        return true;
    }
    return result == GNUTLS_E_AGAIN || fail_handshake(channel, result);
}

/* Continues after esk_socket_connect or esk_socket_connected has returned `number`. */
static bool step_connect(struct eski_channel *channel, int number) {
    channel->wants_write = number == EINPROGRESS;
    if (number != 0) {
        return number == EINPROGRESS || fail_to_connect(channel, number);
    }
    if (channel->target->tls) {
        return begin_tls(channel) && step_tls(channel);
    }
    channel->state = ESKI_CHANNEL_READY;
    return true;
}

bool eski_channel_begin(struct eski_channel *channel, const struct eski_target *target,
                        const struct addrinfo *address) {
    ESK_ASSERT(channel->state == ESKI_CHANNEL_CLOSED);
    channel->target = target;
    channel->state = ESKI_CHANNEL_CONNECTING;
    return step_connect(channel, esk_socket_connect(address, &channel->fd));
}

bool eski_channel_step(struct eski_channel *channel) {
    if (channel->state == ESKI_CHANNEL_CONNECTING) {
        return step_connect(channel, esk_socket_connected(channel->fd));
    }
    return channel->state != ESKI_CHANNEL_TLS || step_tls(channel);
}

/* --- Reading from the socket --- */

ssize_t eski_channel_read(struct eski_channel *channel, void *memory, size_t size) {
    size = ESK_MIN(size, READ_CALL_BYTES_MAX);
    ssize_t count = esk_socket_receive(channel->fd, channel->session, memory, size);
    if (count > 0 || (count < 0 && errno == EAGAIN)) {
        return ESK_MAX(count, 0);
    }
    (void)fail(channel, ESK_CLIENT_LOST,
               count == 0         ? "the broker closed the connection"
               : channel->session ? gnutls_strerror(channel->session->failure)
                                  : strerror(errno));
    return -1;
}

bool eski_channel_has_more(const struct eski_channel *channel) {
    return channel->session && channel->state == ESKI_CHANNEL_READY &&
           gnutls_record_check_pending(channel->session->gnutls) > 0;
}

/* --- Writing to the socket --- */

bool eski_channel_flush(struct eski_channel *channel) {
    int number = send_encrypted(channel);
    return number == 0 || fail(channel, ESK_CLIENT_LOST, strerror(number));
}

static ssize_t write_tls(struct eski_channel *channel, const struct iovec *parts, int count) {
    struct esk_buffer *gathered = &channel->gathered;
    if (channel->session->output.size) {
        return 0;
    }
    gathered->size = 0;
    for (int i = 0; i < count && gathered->size < GATHERED_BYTES_MAX; i++) {
        size_t room = GATHERED_BYTES_MAX - gathered->size;
        esk_buffer_append(gathered, parts[i].iov_base, ESK_MIN(parts[i].iov_len, room));
    }
    int result = esk_tls_client_encrypt(channel->session, esk_buffer_slice(gathered));
    if (result < 0) {
        (void)fail(channel, ESK_CLIENT_LOST, gnutls_strerror(result));
        return -1;
    }
    return eski_channel_flush(channel) ? (ssize_t)gathered->size : -1;
}

ssize_t eski_channel_write(struct eski_channel *channel, const struct iovec *parts, int count) {
    if (channel->session) {
        return write_tls(channel, parts, count);
    }
    struct msghdr message = {.msg_iov = (struct iovec *)(uintptr_t)parts,
                             .msg_iovlen = (size_t)count};
    channel->wants_write = false;
    for (;;) {
        ssize_t sent = sendmsg(channel->fd, &message, MSG_NOSIGNAL);
        if (sent >= 0) {
            return sent;
        }
        if (errno == EAGAIN) {
            channel->wants_write = true;
            return 0;
        }
        if (errno == EPIPE || errno == ECONNRESET) {
            /* A response that the broker sent before closing may still be readable. */
            return 0;
        }
        if (errno != EINTR) {
            (void)fail(channel, ESK_CLIENT_LOST, strerror(errno));
            return -1;
        }
    }
}
