/* SPDX-License-Identifier: Apache-2.0 */
/* Tests which sockets may queue many unsent bytes. */
#include "support/connection/echo_world.h"

#include "server/connection/connection_private.h"

#define MIB (1u << 20)
#define SMALL_BYTES 65536
#define LARGE_BYTES (4 * MIB)
#define OUTPUT_BYTES (256 * MIB) /* More than a test reads and all socket buffers hold. */
#define READ_BYTES (16 * MIB)

static uint8_t zeros[MIB];
/* The client that is watched, and its socket's limit once that is full. Guarded by world.mutex. */
static struct {
    const struct esk_connection *connection;
    uint64_t sent_bytes_min;
    int limit;
} watched;

static void flood_opened(struct esk_connection *connection) {
    pthread_mutex_lock(&world.mutex);
    watched.connection = connection;
    pthread_mutex_unlock(&world.mutex);
}

static void flood_serve(struct esk_connection *connection) {
    size_t size = esk_connection_input(connection).size;
    esk_connection_consume(connection, size);
    for (size_t queued = 0; size > 0 && queued < OUTPUT_BYTES; queued += sizeof zeros) {
        esk_connection_write_borrowed(connection, esk_slice(zeros, sizeof zeros));
    }
}

static void on_blocked(struct esk_connection *connection) {
    socklen_t size = sizeof watched.limit;
    pthread_mutex_lock(&world.mutex);
    if (connection == watched.connection &&
        connection->meter.totals[ESK_TRAFFIC_BYTES_SENT] >= watched.sent_bytes_min) {
        (void)getsockopt(connection->fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &watched.limit, &size);
        pthread_cond_broadcast(&world.changed);
    }
    pthread_mutex_unlock(&world.mutex);
}

/* Connects a client that reads `bytes` and then stops. Returns the limit of the server's socket. */
static int limit_after_reading(size_t bytes, int *fd) {
    static char room[MIB];
    pthread_mutex_lock(&world.mutex);
    watched.connection = nullptr;
    watched.sent_bytes_min = bytes;
    watched.limit = 0;
    pthread_mutex_unlock(&world.mutex);
    *fd = dial();
    send_all(*fd, "x", 1);
    for (size_t got = 0; got < bytes; got += sizeof room) {
        assert_int_equal(recv(*fd, room, sizeof room, MSG_WAITALL), sizeof room);
    }
    pthread_mutex_lock(&world.mutex);
    while (watched.limit == 0) {
        pthread_cond_wait(&world.changed, &world.mutex);
    }
    int limit = watched.limit;
    pthread_mutex_unlock(&world.mutex);
    return limit;
}

static void only_a_few_clients_that_read_get_a_large_limit(void **) {
    static const struct esk_protocol_ops ops = {flood_opened, flood_serve, echo_expired,
                                                echo_closed};
    struct esk_protocol_server protocol = {.ops = &ops, .blocked = on_blocked};
    struct esk_server_options options;
    int fds[5];
    esk_server_options_init(&options);
    options.unsent_bytes_max = SMALL_BYTES;
    options.large_unsent_bytes = (uint64_t)SHARDS * LARGE_BYTES;
    start(&protocol, "127.0.0.1:0", &options);
    /* The connections go to the two shards in turn. */
    assert_int_equal(limit_after_reading(READ_BYTES, &fds[0]), LARGE_BYTES);
    assert_int_equal(limit_after_reading(0, &fds[1]), SMALL_BYTES);
    assert_int_equal(limit_after_reading(READ_BYTES, &fds[2]), SMALL_BYTES);
    assert_int_equal(limit_after_reading(READ_BYTES, &fds[3]), LARGE_BYTES);
    close(fds[2]);
    wait_for_closed(1);
    close(fds[0]);
    wait_for_closed(2);
    assert_int_equal(limit_after_reading(READ_BYTES, &fds[4]), LARGE_BYTES);
    close(fds[1]);
    close(fds[3]);
    close(fds[4]);
    stop();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_few_clients_that_read_get_a_large_limit),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
