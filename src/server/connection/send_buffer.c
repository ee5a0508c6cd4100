/* SPDX-License-Identifier: Apache-2.0 */
/* Limits the unsent bytes in clients' sockets, because they count against a container's memory.
 *
 * The limit for an ordinary socket is low enough for a thousand slow clients. It costs a fast
 * reader CPU time, because its socket must be refilled more often. Each shard therefore has a few
 * places for sockets with a large limit. A connection takes a place when its socket is full and it
 * has read much already, so a silent client never gets one. A place is free again when its
 * connection closes, or when the socket has not been full for a while and holds little. */
#include "server/connection/connection_private.h"

#include "base/min_max.h"
#include "base/time_units.h"
#include "runtime/loop.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>

#define LARGE_BYTES_MAX (UINT64_C(4) << 20) /* Linux's default limit for a whole send buffer. */
#define SENT_BYTES_MIN (UINT64_C(16) << 20) /* What a client reads before it can take a place. */
#define IDLE_NS ESK_NS_PER_S

void eski_send_buffer_limit(int fd, uint64_t unsent_bytes_max) {
    int bytes = (int)unsent_bytes_max;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

static bool holds_little(const struct esk_connection *connection) {
    int bytes;
    return ioctl(connection->fd, SIOCOUTQNSD, &bytes) == 0 &&
           (uint32_t)bytes <= connection->shard->server->options.unsent_bytes_max;
}

/* Returns whether the place is free, after taking it from a connection that no longer needs it. */
static bool vacate(struct eski_large_buffer *place, uint64_t now_ns) {
    struct esk_connection *holder = place->connection;
    if (holder != nullptr && now_ns >= place->kept_until_ns) {
        place->kept_until_ns = now_ns + IDLE_NS;
        if (holder->output_bytes == 0 && holds_little(holder)) {
            eski_send_buffer_limit(holder->fd, holder->shard->server->options.unsent_bytes_max);
            eski_send_buffer_leave(holder);
        }
    }
    return place->connection == nullptr;
}

void eski_send_buffer_note_full(struct esk_connection *connection) {
    struct eski_shard *shard = connection->shard;
    const struct esk_server_options *options = &shard->server->options;
    const uint64_t share = options->large_unsent_bytes / options->shard_count;
    const uint64_t bytes = ESK_MIN(share, LARGE_BYTES_MAX);
    if (bytes <= options->unsent_bytes_max ||
        connection->meter.totals[ESK_TRAFFIC_BYTES_SENT] < SENT_BYTES_MIN) {
        return;
    }
    const uint64_t count = ESK_MIN(share / bytes, (uint64_t)ESKI_LARGE_BUFFERS_MAX);
    const uint64_t now_ns = esk_loop_now_ns(shard->loop);
    for (uint64_t i = 0; i < count && connection->large_buffer == nullptr; i++) {
        if (vacate(&shard->large_buffers[i], now_ns)) {
            connection->large_buffer = &shard->large_buffers[i];
            connection->large_buffer->connection = connection;
            eski_send_buffer_limit(connection->fd, bytes); /* An event reports the new room. */
        }
    }
    if (connection->large_buffer != nullptr) {
        connection->large_buffer->kept_until_ns = now_ns + IDLE_NS;
    }
}

void eski_send_buffer_leave(struct esk_connection *connection) {
    if (connection->large_buffer != nullptr) {
        connection->large_buffer->connection = nullptr;
        connection->large_buffer = nullptr;
    }
}
