/* SPDX-License-Identifier: Apache-2.0 */
/* Test fixture: the HTTP server on real loops and sockets over the fake broker, and a client that
 * sends raw bytes. */
#pragma once

#include "model/option_defaults.h"
#include "runtime/loop.h"
#include "runtime/platform.h"
#include "server/connection/server.h"
#include "server/http/http.h"
#include "support/http/fake_groups.h"
#include "support/http/fake_keys.h"
#include "support/http/fake_producers.h"
#include "support/http/fake_records.h"
#include "support/http/fake_registry.h"
#include "support/http/fake_reports.h"
#include "support/http/fake_topics.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static struct {
    struct esk_platform *platform;
    struct esk_loop *loops[SHARDS];
    struct esk_server *server;
    struct esk_http *http;
    struct esk_server_addresses addresses;
} world;

/* If not nullptr, changes the HTTP options before the server is created. */
[[maybe_unused]]
static void (*adjust)(struct esk_http_options *options);

[[maybe_unused]]
static char logged[4096]; /* The last log line. */

static inline int64_t log_wall_ms(void *) {
    return 0;
}
static inline void log_write(void *, enum esk_log_level, const char *line, size_t size) {
    pthread_mutex_lock(&fake.mutex); /* Several loops log concurrently. */
    (void)snprintf(logged, sizeof logged, "%.*s", (int)size, line);
    pthread_mutex_unlock(&fake.mutex);
}
static const struct esk_log test_log = {ESK_LOG_INFO, true, log_wall_ms, log_write, nullptr};

/* Opens a listener. `dial` then connects to its port. */
static inline void listen_at(const char *bind) {
    const struct esk_listener listener = {
        .name = bind, .protocol = esk_http_server_of(world.http), .bind = bind};
    struct esk_error error;
    assert_int_equal(esk_server_listen(world.server, &listener, nullptr, &world.addresses, &error),
                     ESK_OK);
    assert_int_equal(esk_server_accept(world.server, &error), ESK_OK);
}

static inline void start(uint32_t deadline_ms) {
    memset(&fake, 0, sizeof fake);
    pthread_mutex_init(&fake.mutex, nullptr);
    pthread_cond_init(&fake.changed, nullptr);
    fake.options.dead_letter_prefix = "dlq.";
    fake.options.fetch_records_max = ESK_DEFAULT_MAX_FETCH_RECORDS;
    fake.options.fetch_bytes_max = ESK_DEFAULT_MAX_FETCH_BYTES;
    world.platform = esk_runtime_platform_create();
    fake.compute = esk_compute_pool_create(world.platform, SHARDS);
    for (uint32_t i = 0; i < SHARDS; i++) {
        world.loops[i] = esk_loop_create("loop");
        fake.shards[i].loop = world.loops[i];
        esk_loop_start(world.loops[i]);
    }
    struct esk_broker *broker = (struct esk_broker *)&fake;
    struct esk_server_options options;
    esk_server_options_init(&options);
    options.platform = world.platform;
    options.loops = world.loops;
    options.shard_count = SHARDS;
    options.broker = broker;
    options.log = &test_log;
    struct esk_http_options http;
    esk_http_options_init(&http);
    http.platform = world.platform;
    http.broker = broker;
    http.shard_count = SHARDS;
    http.log = &test_log;
    if (deadline_ms) {
        http.head_ms = http.body_ms = http.idle_ms = deadline_ms;
    }
    if (adjust) {
        adjust(&http);
    }
    world.server = esk_server_create(&options);
    world.http = esk_http_create(&http);
    listen_at("127.0.0.1:0");
}

static inline void stop(void) {
    esk_server_stop(world.server);
    esk_http_destroy(world.http);
    esk_compute_pool_destroy(fake.compute);
    for (uint32_t i = 0; i < SHARDS; i++) {
        esk_loop_stop(world.loops[i]);
        esk_loop_join(world.loops[i]);
    }
    for (uint32_t i = 0; i < SHARDS; i++) {
        esk_loop_destroy(world.loops[i]);
    }
    esk_runtime_platform_destroy(world.platform);
    for (int p = 0; p < 2; p++) {
        for (uint32_t i = 0; i < fake.batch_count[p]; i++) {
            esk_block_release(fake.batches[p][i]);
        }
    }
    assert_int_equal(fake.taken, 0); /* All budgeted memory was released. */
}

static inline int dial(void) {
    const char *port = strrchr(world.addresses.texts[0], ':') + 1;
    struct sockaddr_in where = {.sin_family = AF_INET,
                                .sin_port = htons((uint16_t)atoi(port)),
                                .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&where, sizeof where), 0);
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

static inline void send_text(int fd, const char *text) {
    send_all(fd, text, strlen(text));
}

/* Reads to the end of the stream, closes the socket and returns the bytes as an owned string. */
static inline char *read_all(int fd) {
    struct esk_buffer got;
    esk_buffer_init(&got);
    for (;;) {
        ssize_t count = recv(fd, esk_buffer_grow(&got, 65536), 65536, 0);
        if (count <= 0) {
            break;
        }
        got.size += (size_t)count;
    }
    esk_buffer_u8(&got, 0);
    close(fd);
    return (char *)got.data;
}

/* Sends one request on a new connection and returns the whole response, owned. */
static inline char *ask(const char *method, const char *path, const char *body) {
    int fd = dial();
    char *request = esk_text_format("%s %s HTTP/1.1\r\nHost: a\r\nConnection: close\r\n"
                                    "Content-Length: %zu\r\n\r\n%s",
                                    method, path, strlen(body), body);
    send_text(fd, request);
    free(request);
    return read_all(fd);
}

static inline void expect(const char *method, const char *path, const char *body, int status,
                          const char *answer) {
    char *got = ask(method, path, body);
    char *found = strstr(got, "\r\n\r\n");
    size_t size = strlen(got);
    if (size >= 2 && strcmp(got + size - 2, "}\n") == 0) {
        got[size - 1] = '\0';
    }
    /* Of an error, only the message is compared. The scenario tests check the other members. */
    char *code = status >= 400 ? strstr(got, "\",\"code\":\"") : nullptr;
    if (code != nullptr) {
        memcpy(code, "\"}", 3);
    }
    if (!found || atoi(got + 9) != status || (answer && strcmp(found + 4, answer) != 0)) {
        print_error("%s %s %s\nwanted %d %s\ngot %s\n", method, path, body, status,
                    answer ? answer : "", got);
        fail();
    }
    free(got);
}

static inline void wait_until(const bool *what) {
    pthread_mutex_lock(&fake.mutex);
    while (!*what) {
        pthread_cond_wait(&fake.changed, &fake.mutex);
    }
    pthread_mutex_unlock(&fake.mutex);
}

static inline void wait_for_poll(void) {
    pthread_mutex_lock(&fake.mutex);
    while (!fake.waiting) {
        pthread_cond_wait(&fake.changed, &fake.mutex);
    }
    pthread_mutex_unlock(&fake.mutex);
}
