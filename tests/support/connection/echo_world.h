/* SPDX-License-Identifier: Apache-2.0 */
/* Test fixture: a server on real loops and sockets. Its protocol server echoes all input, and
 * finishes the connection when the client's input ends. */
#pragma once

#include "runtime/loop.h"
#include "runtime/platform.h"
#include "server/connection/connection.h"
#include "server/connection/server.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#define SHARDS 2

static struct {
    struct esk_platform *platform;
    struct esk_loop *loops[SHARDS];
    struct esk_server *server;
    struct esk_compute_pool *compute;
    struct esk_server_addresses addresses;
    struct esk_certificates *certificates; /* Set it before `start` to use TLS. */
    pthread_mutex_t mutex;                 /* Guards the members below. */
    pthread_cond_t changed;
    unsigned closed;      /* The number of closed connections. */
    struct esk_peer peer; /* The address of the latest connection. */
} world = {.mutex = PTHREAD_MUTEX_INITIALIZER, .changed = PTHREAD_COND_INITIALIZER};

static inline void echo_opened(struct esk_connection *connection) {
    pthread_mutex_lock(&world.mutex);
    world.peer = esk_connection_peer(connection);
    pthread_mutex_unlock(&world.mutex);
}

static inline void echo_serve(struct esk_connection *connection) {
    struct esk_slice input = esk_connection_input(connection);
    if (input.size > 0 &&
        esk_connection_output_bytes(connection) < ESK_CONNECTION_OUTPUT_BYTES_MAX) {
        esk_connection_write(connection, input.data, input.size);
        esk_connection_consume(connection, input.size);
    }
    bool has_all =
        esk_connection_input_ended(connection) && esk_connection_input(connection).size == 0;
    if (has_all || esk_connection_stopping(connection)) {
        esk_connection_finish(connection);
    }
}

static inline void echo_expired(struct esk_connection *connection) {
    esk_connection_abort(connection);
}

static inline void echo_closed(struct esk_connection *) {
    pthread_mutex_lock(&world.mutex);
    world.closed++;
    pthread_cond_broadcast(&world.changed);
    pthread_mutex_unlock(&world.mutex);
}

[[maybe_unused]]
static const struct esk_protocol_ops echo_ops = {echo_opened, echo_serve, echo_expired,
                                                 echo_closed};

static inline void start_loops(void) {
    world.closed = 0;
    world.platform = esk_runtime_platform_create();
    world.compute = esk_compute_pool_create(world.platform, SHARDS);
    for (uint32_t i = 0; i < SHARDS; i++) {
        world.loops[i] = esk_loop_create("loop");
        esk_loop_start(world.loops[i]);
    }
}

/* Starts the server with the options `more` (nullptr for the defaults), but with the fixture's
 * platform, loops and shard count. */
static inline void start(struct esk_protocol_server *protocol, const char *where,
                         const struct esk_server_options *more) {
    start_loops();
    struct esk_server_options options;
    esk_server_options_init(&options);
    if (more) {
        options = *more;
    }
    options.platform = world.platform;
    options.loops = world.loops;
    options.shard_count = SHARDS;
    options.compute = world.compute;
    struct esk_error error;
    world.server = esk_server_create(&options);
    const struct esk_listener listener = {.name = "echo", .protocol = protocol, .bind = where};
    assert_int_equal(
        esk_server_listen(world.server, &listener, world.certificates, &world.addresses, &error),
        ESK_OK);
    assert_int_equal(esk_server_accept(world.server, &error), ESK_OK);
}

static inline void stop(void) {
    esk_server_stop(world.server);
    esk_compute_pool_destroy(world.compute);
    for (uint32_t i = 0; i < SHARDS; i++) {
        esk_loop_stop(world.loops[i]);
        esk_loop_join(world.loops[i]);
    }
    for (uint32_t i = 0; i < SHARDS; i++) {
        esk_loop_destroy(world.loops[i]);
    }
    esk_runtime_platform_destroy(world.platform);
}

static inline void wait_for_closed(unsigned count) {
    pthread_mutex_lock(&world.mutex);
    while (world.closed < count) {
        pthread_cond_wait(&world.changed, &world.mutex);
    }
    pthread_mutex_unlock(&world.mutex);
}

static inline int dial(void) {
    const char *port = strrchr(world.addresses.texts[0], ':') + 1;
    struct sockaddr_in where = {.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)atoi(port)),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&where, sizeof where), 0);
    int on = 1;
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    return fd;
}

static inline void send_all(int fd, const void *bytes, size_t size) {
    const char *at = bytes;
    while (size) {
        ssize_t sent = send(fd, at, size, MSG_NOSIGNAL);
        assert_true(sent > 0);
        at += sent;
        size -= (size_t)sent;
    }
}

/* Receives `size` bytes, or fewer if the stream ends, and returns their number. Sets *result to the
 * errno of a failed read, or to 0. */
static inline size_t receive_all(int fd, void *bytes, size_t size, int *result) {
    size_t have = 0;
    ssize_t count = 0;
    while (have < size && (count = recv(fd, (char *)bytes + have, size - have, 0)) > 0) {
        have += (size_t)count;
    }
    *result = count < 0 ? errno : 0;
    return have;
}
