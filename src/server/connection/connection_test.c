/* SPDX-License-Identifier: Apache-2.0 */
/* Tests what the connection layer reports about a client, and how it treats a client that does not
 * read. */
#include "support/connection/echo_world.h"

#include "platform/read_memory.h"

#include "base/min_max.h"
#include "server/connection/connection_private.h"

#include <errno.h>
#include <stdio.h>
#include <sys/wait.h>
#include <time.h>

static void an_address_is_the_same_on_either_kind_of_listener(void **) {
    static const uint8_t loopback[ESK_PEER_BYTES] = {
        [10] = 0xff, [11] = 0xff, [12] = 127, [15] = 1};
    const char *const wheres[] = {"127.0.0.1:0", "[::]:0"};
    for (size_t i = 0; i < 2; i++) {
        struct esk_protocol_server protocol = {.ops = &echo_ops};
        start(&protocol, wheres[i], nullptr);
        int fd = dial();
        shutdown(fd, SHUT_WR);
        wait_for_closed(1);
        pthread_mutex_lock(&world.mutex);
        assert_memory_equal(world.peer.bytes, loopback, ESK_PEER_BYTES);
        pthread_mutex_unlock(&world.mutex);
        close(fd);
        stop();
    }
}

/* --- a protocol server that answers each byte with FLOOD_BYTES --- */

#define FLOOD_BYTES (16u << 20) /* More than both socket buffers hold. */

static size_t output_bound;

static void flood_serve(struct esk_connection *connection) {
    struct esk_slice input = esk_connection_input(connection);
    if (input.size == 0) {
        return;
    }
    esk_connection_consume(connection, input.size);
    esk_connection_set_output_bound(connection, output_bound);
    static const uint8_t zeros[65536];
    for (size_t sent = 0; sent < FLOOD_BYTES; sent += sizeof zeros) {
        esk_connection_write(connection, zeros, sizeof zeros);
    }
    esk_connection_finish(connection);
}

static const struct esk_protocol_ops flood_ops = {echo_opened, flood_serve, echo_expired,
                                                  echo_closed};

static size_t flooded(size_t bound, bool waits, int *result) {
    output_bound = bound;
    struct esk_protocol_server protocol = {.ops = &flood_ops};
    start(&protocol, "127.0.0.1:0", nullptr);
    int fd = dial();
    int small = 16384;
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
    send_all(fd, "x", 1);
    if (waits) {
        wait_for_closed(1);
    }
    char *got = esk_alloc(FLOOD_BYTES + 1);
    size_t size = receive_all(fd, got, FLOOD_BYTES + 1, result);
    free(got);
    close(fd);
    stop();
    return size;
}

static void a_client_that_leaves_too_much_unread_is_dropped(void **) {
    int result;
    assert_true(flooded(1 << 20, true, &result) < FLOOD_BYTES);
    assert_int_equal(flooded(FLOOD_BYTES, false, &result), FLOOD_BYTES);
    assert_int_equal(result, 0);
    assert_int_equal(flooded(0, false, &result), FLOOD_BYTES);
    assert_int_equal(result, 0);
}

/* --- a protocol server that collects a length-prefixed message and echoes it --- */

static uint8_t *room;
static size_t room_bytes;
static size_t collected;
static size_t copied; /* The bytes that the protocol server copied from the input window. */

static bool collect(struct esk_connection *connection) {
    collected += esk_connection_read_count(connection);
    struct esk_slice input = esk_connection_input(connection);
    size_t size = ESK_MIN(input.size, room_bytes - collected);
    if (size) {
        memcpy(room + collected, input.data, size);
        esk_connection_consume(connection, size);
    }
    collected += size;
    copied += size;
    bool is_whole = collected == room_bytes;
    esk_connection_read_into(connection, room + collected, room_bytes - collected);
    return is_whole;
}

static void collect_serve(struct esk_connection *connection) {
    struct esk_slice input = esk_connection_input(connection);
    while (room || input.size >= 4) {
        if (!room) {
            room_bytes = esk_load_u32(input.data);
            room = esk_alloc(room_bytes);
            collected = 0;
            esk_connection_consume(connection, 4);
        }
        if (!collect(connection)) {
            break;
        }
        esk_connection_write(connection, room, room_bytes);
        free(room);
        room = nullptr;
        input = esk_connection_input(connection);
    }
    if (esk_connection_input_ended(connection)) {
        esk_connection_finish(connection);
    }
}

static const struct esk_protocol_ops collect_ops = {echo_opened, collect_serve, echo_expired,
                                                    echo_closed};

static void large_messages_are_read_directly_into_the_given_buffer(void **) {
    static const uint32_t sizes[] = {1, 70000, 100000, 3, 300000, 5000, 65536, 200000, 90000};
    struct esk_buffer sent;
    struct esk_buffer expected;
    esk_buffer_init(&sent);
    esk_buffer_init(&expected);
    for (uint32_t i = 0; i < 9; i++) {
        esk_buffer_u32(&sent, sizes[i]);
        for (uint32_t k = 0; k < sizes[i]; k++) {
            esk_buffer_u8(&sent, (uint8_t)(k * 31 + k / 251 + i));
        }
        esk_buffer_append(&expected, sent.data + sent.size - sizes[i], sizes[i]);
    }
    struct esk_protocol_server protocol = {.ops = &collect_ops};
    start(&protocol, "127.0.0.1:0", nullptr);
    int fd = dial();
    int result;
    char *got = esk_alloc(expected.size + 1);
    copied = 0;
    send_all(fd, sent.data, sent.size);
    shutdown(fd, SHUT_WR);
    assert_int_equal(receive_all(fd, got, expected.size + 1, &result), expected.size);
    assert_int_equal(result, 0);
    assert_memory_equal(got, expected.data, expected.size);
    wait_for_closed(1);
    /* Only the first window and the start of each message are copied. */
    assert_true(copied < expected.size / 2);
    close(fd);
    stop();
    free(got);
    esk_buffer_fini(&sent);
    esk_buffer_fini(&expected);
}

/* --- a protocol server that responds with borrowed bytes --- */

#define LENT_BYTES (1u << 20)
#define LENT_LARGE 8
#define LENT_SMALL 3000

static uint8_t lent[LENT_BYTES];

static void lend_serve(struct esk_connection *connection) {
    struct esk_slice input = esk_connection_input(connection);
    if (input.size == 0) {
        if (esk_connection_data(connection) && esk_connection_output_bytes(connection) == 0) {
            esk_connection_finish(connection);
        }
        return;
    }
    esk_connection_consume(connection, input.size);
    esk_connection_set_data(connection, lent);
    for (size_t i = 0; i < LENT_SMALL; i++) {
        esk_connection_write(connection, lent + i, i % 5);
        esk_connection_write_borrowed(connection, esk_slice(lent + i, i % 700));
    }
    for (size_t i = 0; i < LENT_LARGE; i++) {
        struct esk_block *block = esk_connection_block_take(connection, ESK_CONNECTION_BLOCK_BYTES);
        block->size = block->capacity;
        memset(block->data, (int)i, block->size);
        esk_connection_write_borrowed(connection, esk_slice(block->data + 7, 1000));
        esk_connection_write_borrowed(connection, esk_slice(lent, LENT_BYTES));
        esk_connection_write_block(connection, &block, 0, i % 2 ? 0 : 9);
        esk_connection_write(connection, "end", 3);
    }
    esk_connection_wake(connection);
}

static const struct esk_protocol_ops lend_ops = {echo_opened, lend_serve, echo_expired,
                                                 echo_closed};

static struct esk_buffer lent_answer(void) {
    struct esk_buffer all;
    esk_buffer_init(&all);
    for (size_t i = 0; i < LENT_SMALL; i++) {
        esk_buffer_append(&all, lent + i, i % 5);
        esk_buffer_append(&all, lent + i, i % 700);
    }
    for (size_t i = 0; i < LENT_LARGE; i++) {
        uint8_t fill[1009];
        memset(fill, (int)i, sizeof fill);
        esk_buffer_append(&all, fill, 1000);
        esk_buffer_append(&all, lent, LENT_BYTES);
        esk_buffer_append(&all, fill, i % 2 ? 0 : 9);
        esk_buffer_append(&all, "end", 3);
    }
    return all;
}

static void borrowed_bytes_are_sent_in_order_and_serve_runs_until_all_are_sent(void **) {
    for (size_t i = 0; i < LENT_BYTES; i++) {
        lent[i] = (uint8_t)(i * 2654435761u >> 16);
    }
    struct esk_protocol_server protocol = {.ops = &lend_ops};
    start(&protocol, "127.0.0.1:0", nullptr);
    int fd = dial();
    int small = 16384;
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &small, sizeof small);
    send_all(fd, "x", 1);
    struct esk_buffer all = lent_answer();
    char *got = esk_alloc(all.size + 1);
    int result;
    assert_int_equal(receive_all(fd, got, all.size + 1, &result), all.size);
    assert_int_equal(result, 0);
    assert_memory_equal(got, all.data, all.size);
    free(got);
    esk_buffer_fini(&all);
    close(fd);
    stop();
}

/* Returns the number of descriptors in all epoll sets of this process. */
static unsigned watched_descriptors(void) {
    unsigned count = 0;
    for (int fd = 0; fd < 256; fd++) {
        char line[256];
        snprintf(line, sizeof line, "/proc/self/fdinfo/%d", fd);
        FILE *info = fopen(line, "r");
        while (info && fgets(line, sizeof line, info)) {
            count += strncmp(line, "tfd:", 4) == 0;
        }
        if (info) {
            fclose(info);
        }
    }
    return count;
}

static int dial_and_echo(void) {
    int fd = dial();
    send_all(fd, "x", 1);
    char byte;
    assert_int_equal(recv(fd, &byte, 1, 0), 1);
    return fd;
}

/* A child process holds a copy of every socket until it calls exec, and a socket stays in an epoll
 * set until its last copy is closed. Its events would then point to a freed connection. */
static void a_closed_connection_leaves_the_epoll_set_while_a_child_holds_its_socket(void **) {
    struct esk_protocol_server protocol = {.ops = &echo_ops};
    start(&protocol, "127.0.0.1:0", nullptr);
    int fd = dial_and_echo();
    unsigned before = watched_descriptors();
    int exit_signal[2];
    assert_int_equal(pipe(exit_signal), 0);
    pid_t child = fork();
    if (child == 0) {
        close(exit_signal[1]);
        char byte;
        _exit((int)read(exit_signal[0], &byte, 1));
    }
    shutdown(fd, SHUT_WR);
    wait_for_closed(1);
    unsigned after = watched_descriptors();
    close(exit_signal[0]);
    close(exit_signal[1]);
    assert_int_equal(waitpid(child, nullptr, 0), child);
    close(fd);
    stop();
    assert_int_equal(after, before - 1);
}

/* --- a protocol server that is busy until its deadline has passed --- */

static atomic_int punctual_client;

/* The loop's own clock does not advance during a callback. */
static bool has_deadline_passed(const struct esk_connection *connection) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    uint64_t now_ms = (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
    return now_ms / ESKI_TICK_MS >= connection->due_tick;
}

/* Echoes input. The client's second byte arrives while the first one keeps the loop busy. */
static void busy_serve(struct esk_connection *connection) {
    struct esk_slice input = esk_connection_input(connection);
    if (input.size > 0 && input.data[0] == 'a') {
        esk_connection_set_deadline(connection, 1);
        send_all(punctual_client, "b", 1);
        while (!has_deadline_passed(connection)) {
        }
    }
    echo_serve(connection);
}

static void input_that_waits_unread_is_served_before_the_deadline_expires(void **) {
    static const struct esk_protocol_ops ops = {echo_opened, busy_serve, echo_expired, echo_closed};
    struct esk_protocol_server protocol = {.ops = &ops};
    start(&protocol, "127.0.0.1:0", nullptr);
    punctual_client = dial();
    send_all(punctual_client, "a", 1);
    char echo[4] = {0};
    int result;
    (void)receive_all(punctual_client, echo, 3, &result); /* The expiry ends the stream. */
    stop();
    close(punctual_client);
    assert_string_equal(echo, "ab");
}

static atomic_uint pause_count;

static bool grant_pause(struct esk_connection *) {
    pause_count++;
    return true;
}

/* Returns how often a silent client got more time before it was dropped. */
static unsigned count_pauses(uint64_t used_bytes) {
    const uint64_t sizes[ESK_READ_POOLS] = {[ESK_POOL_BACKLOG_RESPONSES] = 1000000};
    struct esk_protocol_server protocol = {.ops = &flood_ops, .may_pause = grant_pause};
    struct esk_server_options options;
    esk_server_options_init(&options);
    options.stall_ms = 1;
    options.read_memory = esk_read_memory_create(sizes);
    struct esk_reservation other = {.memory = options.read_memory};
    assert_true(esk_reserve(&other, ESK_POOL_BACKLOG_RESPONSES, used_bytes, ESK_OPTIONAL));
    output_bound = pause_count = 0;
    start(&protocol, "127.0.0.1:0", &options);
    int fd = dial();
    send_all(fd, "x", 1);
    wait_for_closed(1);
    close(fd);
    stop();
    esk_read_memory_destroy(options.read_memory);
    return pause_count;
}

static void a_client_may_pause_for_a_limited_time_unless_memory_is_short(void **) {
    assert_true(count_pauses(400000) >= 9);
    assert_int_equal(count_pauses(550000), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_address_is_the_same_on_either_kind_of_listener),
        cmocka_unit_test(a_client_that_leaves_too_much_unread_is_dropped),
        cmocka_unit_test(a_client_may_pause_for_a_limited_time_unless_memory_is_short),
        cmocka_unit_test(large_messages_are_read_directly_into_the_given_buffer),
        cmocka_unit_test(borrowed_bytes_are_sent_in_order_and_serve_runs_until_all_are_sent),
        cmocka_unit_test(a_closed_connection_leaves_the_epoll_set_while_a_child_holds_its_socket),
        cmocka_unit_test(input_that_waits_unread_is_served_before_the_deadline_expires),
    };
    return cmocka_run_group_tests(tests, nullptr, nullptr);
}
