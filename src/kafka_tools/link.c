/* SPDX-License-Identifier: Apache-2.0 */
/* Blocking TCP and TLS on top of the clients' non-blocking sockets; see link.h. */
#include "kafka_tools/link.h"

#include "client/socket/socket.h"
#include "kafka_tools/program.h"

#include <errno.h>
#include <poll.h>
#include <unistd.h>

/* Larger than any batch, but smaller than the first four bytes of a TLS alert or of HTTP. */
#define RESPONSE_BYTES_MAX (320u << 20)

/* This function and the next two return 0 or an errno. */
static int await(const struct esk_link *link, short events) {
    for (int64_t left_ms; (left_ms = link->deadline_ms - esk_tool_now_ms()) > 0;) {
        struct pollfd waiting = {.fd = link->fd, .events = events};
        if (poll(&waiting, 1, (int)ESK_MIN(left_ms, (int64_t)INT32_MAX)) > 0) {
            return 0;
        }
    }
    return ETIMEDOUT;
}

static int send_all(const struct esk_link *link, struct esk_slice bytes) {
    if (link->tls != nullptr && bytes.size > 0 && esk_tls_client_encrypt(link->tls, bytes) != 0) {
        return EPROTO;
    }
    int number = EAGAIN;
    while (number == EAGAIN && (number = await(link, POLLOUT)) == 0) {
        if (link->tls != nullptr) {
            number = esk_tls_client_flush(link->tls);
            continue;
        }
        const ssize_t sent = send(link->fd, bytes.data, bytes.size, MSG_NOSIGNAL);
        number = sent < 0 ? errno : (size_t)sent < bytes.size ? EAGAIN : 0;
        bytes = sent > 0 ? esk_slice(bytes.data + sent, bytes.size - (size_t)sent) : bytes;
    }
    return number;
}

static int receive_all(const struct esk_link *link, uint8_t *bytes, size_t size) {
    int number = 0;
    for (size_t done = 0; done < size && number == 0;) {
        const ssize_t got = esk_socket_receive(link->fd, link->tls, bytes + done, size - done);
        done += got > 0 ? (size_t)got : 0;
        number = got > 0           ? 0
                 : got == 0        ? ECONNRESET
                 : errno == EAGAIN ? await(link, POLLIN)
                                   : errno;
    }
    return number;
}

/* Ends the program, unless the failure is that of the connection below. */
static void check_tls(const struct esk_link *link, int result) {
    if (result != GNUTLS_E_PULL_ERROR && result != GNUTLS_E_PUSH_ERROR &&
        result != GNUTLS_E_PREMATURE_TERMINATION) {
        char text[ESK_ERROR_TEXT_BYTES];
        esk_tls_client_describe(link->tls, result, text, sizeof text);
        esk_tool_fail("TLS with %s:%s has failed; check security.protocol and the stores: %s",
                      link->host, link->port, text);
    }
}

static int shake_hands(struct esk_link *link, const struct esk_tls_client_options *options) {
    if (esk_tls_client_create(link->fd, options, &link->tls) != 0) {
        return ENOMEM;
    }
    for (;;) {
        const int result = esk_tls_client_handshake(link->tls);
        int number = send_all(link, esk_slice_text(""));
        if (result != GNUTLS_E_SUCCESS && result != GNUTLS_E_AGAIN) {
            check_tls(link, result);
            return ECONNRESET;
        }
        if (number != 0 || result == GNUTLS_E_SUCCESS || (number = await(link, POLLIN)) != 0) {
            return number;
        }
    }
}

enum esk_err esk_link_open(struct esk_link *link, struct esk_tls_client_options tls,
                           struct esk_error *error) {
    struct addrinfo *addresses;
    int number = esk_socket_resolve(link->host, link->port, &addresses);
    if (number != 0) {
        return esk_fail(error, ESK_ERR_IO, "%s", gai_strerror(number));
    }
    for (const struct addrinfo *each = addresses; each != nullptr && !link->is_open;
         each = each->ai_next) {
        number = esk_socket_connect(each, &link->fd);
        if (number == EINPROGRESS && (number = await(link, POLLOUT)) == 0) {
            number = esk_socket_connected(link->fd);
        }
        link->is_open = number == 0;
        if (!link->is_open && link->fd >= 0) {
            close(link->fd);
        }
    }
    freeaddrinfo(addresses);
    tls.server_name = link->host;
    if (number == 0 && tls.credentials != nullptr) {
        number = shake_hands(link, &tls);
        if (number != 0) {
            return esk_fail_errno(error, ESK_ERR_IO, number,
                                  "no TLS handshake (does security.protocol match the listener?)");
        }
    }
    return number == 0 ? ESK_OK : esk_fail_errno(error, ESK_ERR_IO, number, "cannot connect");
}

enum esk_err esk_link_exchange(struct esk_link *link, struct esk_slice request,
                               struct esk_slice *response, struct esk_error *error) {
    uint8_t size[4];
    int number = send_all(link, request) ?: receive_all(link, size, sizeof size);
    if (number == 0) {
        if (esk_load_u32(size) > RESPONSE_BYTES_MAX) {
            esk_tool_fail("%s:%s does not answer in Kafka's protocol; check the port and "
                          "security.protocol",
                          link->host, link->port);
        }
        uint8_t *bytes = esk_arena_alloc_uninitialized(esk_tool_arena, esk_load_u32(size));
        *response = esk_slice(bytes, esk_load_u32(size));
        number = receive_all(link, bytes, response->size);
    }
    if (number == EPROTO && link->tls != nullptr) {
        check_tls(link, link->tls->failure);
    }
    return number == 0 ? ESK_OK
                       : esk_fail_errno(error, ESK_ERR_IO, number,
                                        "no response (does security.protocol match the listener?)");
}

void esk_link_close(struct esk_link *link) {
    if (link->is_open) {
        esk_tls_client_destroy(link->tls, false);
        close(link->fd);
    }
    link->tls = nullptr;
    link->is_open = false;
}
