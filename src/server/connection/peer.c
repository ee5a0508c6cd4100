/* SPDX-License-Identifier: Apache-2.0 */
/* The addresses at the two ends of a connection. */
#include "server/connection/connection_private.h"

#include <arpa/inet.h>

struct esk_peer eski_peer_of(const struct esk_listener *listener,
                             const struct sockaddr_storage *address) {
    struct esk_peer peer = {0};
    if (address->ss_family == AF_INET6) {
        const struct in6_addr *ipv6 = &((const struct sockaddr_in6 *)address)->sin6_addr;
        if (listener->is_ipv6_alias && IN6_IS_ADDR_LOOPBACK(ipv6)) {
            return (struct esk_peer){{[10] = 0xff, 0xff, 127, 0, 0, 1}};
        }
        memcpy(peer.bytes, ipv6, ESK_PEER_BYTES);
    } else if (address->ss_family == AF_INET) {
        peer.bytes[10] = 0xff;
        peer.bytes[11] = 0xff;
        memcpy(peer.bytes + 12, &((const struct sockaddr_in *)address)->sin_addr, 4);
    }
    return peer;
}

uint16_t eski_port_of(const struct sockaddr_storage *address) {
    /* sin6_port has the same offset. */
    return ntohs(((const struct sockaddr_in *)address)->sin_port);
}

uint16_t esk_connection_local(const struct esk_connection *connection, struct esk_peer *address) {
    struct sockaddr_storage local = {0};
    socklen_t size = sizeof local;
    /* On failure, the address stays all zeros. */
    (void)getsockname(connection->fd, (struct sockaddr *)&local, &size);
    *address = eski_peer_of(connection->listener, &local);
    return eski_port_of(&local);
}

void esk_peer_format(const struct esk_peer *peer, char text[ESK_PEER_TEXT_BYTES]) {
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    if (memcmp(peer->bytes, mapped, sizeof mapped) == 0) {
        (void)inet_ntop(AF_INET, peer->bytes + sizeof mapped, text, ESK_PEER_TEXT_BYTES);
    } else {
        (void)inet_ntop(AF_INET6, peer->bytes, text, ESK_PEER_TEXT_BYTES);
    }
}
