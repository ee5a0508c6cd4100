/* SPDX-License-Identifier: Apache-2.0 */
/* Resolves, connects and receives for clients. */
#include "client/socket/socket.h"

#include "base/min_max.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <strings.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

int esk_socket_resolve(const char *host, const char *port, struct addrinfo **addresses) {
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    int result = getaddrinfo(host, port, &hints, addresses);
    /* Minimal systems have no hosts file, but RFC 6761 reserves "localhost" for loopback. */
    bool is_loopback = result != 0 && strcasecmp(host, "localhost") == 0;
    return is_loopback ? getaddrinfo(nullptr, port, &hints, addresses) : result;
}

int esk_socket_connect(const struct addrinfo *address, int *fd) {
    int on = 1;
    *fd = socket(address->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (*fd < 0) {
        return errno;
    }
    (void)setsockopt(*fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    return connect(*fd, address->ai_addr, address->ai_addrlen) == 0 ? 0 : errno;
}

int esk_socket_connected(int fd) {
    int number = 0;
    struct sockaddr_storage peer;
    socklen_t size = sizeof(number), peer_size = sizeof(peer);
    if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &number, &size) != 0 ||
        (number == 0 && getpeername(fd, (struct sockaddr *)&peer, &peer_size) != 0)) {
        return errno == ENOTCONN ? EINPROGRESS : errno;
    }
    return number;
}

ssize_t esk_socket_receive(int fd, struct esk_tls_client *tls, void *memory, size_t size) {
    ssize_t count;
    if (tls == nullptr) {
        do {
            count = recv(fd, memory, size, 0);
        } while (count < 0 && errno == EINTR);
        return count;
    }
    while ((count = gnutls_record_recv(tls->gnutls, memory, size)) < 0) {
        bool is_drained = count == GNUTLS_E_AGAIN && gnutls_record_check_pending(tls->gnutls) == 0;
        if (is_drained || gnutls_error_is_fatal((int)count)) {
            tls->failure = (int)count;
            errno = is_drained ? EAGAIN : EPROTO;
            return -1;
        }
    }
    return count;
}

uint64_t esk_socket_quiet_ms(int fd) {
    struct tcp_info info;
    socklen_t size = sizeof info;
    if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || size < sizeof info) {
        return UINT64_MAX;
    }
    /* A dead link has retransmissions without acknowledgements, and a full window the reverse. */
    const uint32_t sending_ms = ESK_MAX(info.tcpi_last_data_sent, info.tcpi_last_ack_recv);
    return ESK_MIN(sending_ms, info.tcpi_last_data_recv);
}

bool esk_socket_has_unacknowledged(int fd) {
    int size = 0;
    return ioctl(fd, TIOCOUTQ, &size) == 0 && size > 0;
}
