/* SPDX-License-Identifier: Apache-2.0 */
/* Starts and replaces the broker of the servers' fuzz targets; see loopback.h. */
#include "support/broker/loopback.h"

#include "backup/backup.h"
#include "base/assert.h"
#include "base/time_units.h"
#include "identity/oidc.h"
#include "platform/disk_scheduler.h"
#include "runtime/loop.h"
#include "runtime/platform.h"
#include "runtime/probe.h"
#include "security/file_users.h"
#include "server/connection/server.h"
#include "server/es01/es01.h"
#include "server/http/http.h"
#include "server/kafka/apis.h"
#include "server/login/login.h"
#include "server/telemetry/telemetry.h"
#include "server/trace/trace.h"
#include "wire/json/validate.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define INPUTS_PER_LIFE 500 /* The broker and its data are then replaced. */
#define PATH_BYTES 64

static struct {
    char folder[32], data_folder[PATH_BYTES], secret_file[PATH_BYTES], key_set_file[PATH_BYTES];
    struct esk_platform *platform;
    struct esk_disk_scheduler *scheduler;
    struct esk_backups *backups;
    struct esk_loop *loop;
    struct esk_broker *broker;
    struct esk_platform login_platform;
    struct esk_file_user user;
    struct esk_oidc *oidc;
    struct esk_logins *logins;
    struct esk_http *http;
    struct esk_es01 *es01;
    struct esk_kafka *kafka;
    struct esk_telemetry *telemetry;
    struct esk_trace *trace;
    struct esk_trace_filter filter;
    struct esk_server *server;
    uint16_t ports[LOOPBACK_PROTOCOLS];
} world;

static void on_failed(void *, const struct esk_error *error) {
    esk_abort("%s", error->text);
}

static int64_t log_time_ms(void *) {
    return 0;
}

static void check_log_line(void *, enum esk_log_level level, const char *line, size_t size) {
    struct esk_json_fault fault;
    if (level == ESK_LOG_ERROR) {
        fwrite(line, 1, size, stderr);
    }
    ESK_ASSERT(esk_json_validate(esk_slice(line, size), &fault));
}

static const struct esk_log checked_log = {
    .level = ESK_LOG_DEBUG, .json = true, .wall_ms = log_time_ms, .write = check_log_line};

/* --- Logins --- */

static void write_file(char path[PATH_BYTES], const char *name, const char *text) {
    snprintf(path, PATH_BYTES, "%s/%s", world.folder, name);
    FILE *file = fopen(path, "we");
    ESK_ASSERT(file != nullptr);
    ESK_ASSERT(fputs(text, file) >= 0);
    ESK_ASSERT(fclose(file) == 0);
}

/* Each reading advances this clock by a second. Otherwise nearly all logins would be throttled. */
static uint64_t fast_clock_ns(struct esk_platform *) {
    static atomic_uint_fast64_t seconds;
    return ++seconds * ESK_NS_PER_S;
}

static void create_logins(const struct loopback_credentials *credentials) {
    static const struct esk_platform_ops fast_clock = {.monotonic_ns = fast_clock_ns};
    const struct esk_slice name = esk_slice_text(credentials->user);
    struct esk_error error;
    write_file(world.secret_file, "secret", credentials->admin_secret);
    write_file(world.key_set_file, "keys", credentials->key_set);
    world.user.name = credentials->user;
    world.user.owner = esk_principal_owner(ESK_PRINCIPAL_FILE, name);
    esk_scram_from_password(world.platform, esk_slice_text(credentials->password),
                            world.user.verifiers);
    const struct esk_oidc_options provider = {
        .platform = world.platform,
        .log = &checked_log,
        .policy = {.issuer = "i",
                   .audiences = "a",
                   .user_claim = "sub",
                   .user_prefix = "",
                   .audience_claim = "aud"},
        .key_set = world.key_set_file,
        .refresh_ms = ESK_MS_PER_DAY,
    };
    /* Without the library for tokens, the other logins remain. */
    enum esk_err err = esk_oidc_create(&provider, &world.oidc, &error);
    ESK_ASSERT(err == ESK_OK || err == ESK_ERR_UNSUPPORTED);
    esk_oidc_close(world.oidc); /* A wrong signature would wait a second for new keys. */
    world.login_platform = (struct esk_platform){&fast_clock, world.platform};
    world.logins = esk_logins_create(&world.login_platform, world.oidc, &checked_log);
}

/* --- The protocol servers --- */

static struct esk_protocol_server *create_http(void) {
    static const char *const origins[] = {"https://ui.example"};
    struct esk_http_options options;
    esk_http_options_init(&options);
    options.platform = world.platform;
    options.broker = world.broker;
    options.shard_count = 1;
    options.log = &checked_log;
    options.logins = world.logins;
    options.trace = world.trace;
    options.telemetry = world.telemetry;
    options.cors_origins = origins;
    options.cors_origin_count = 1;
    world.http = esk_http_create(&options);
    return esk_http_server_of(world.http);
}

static struct esk_protocol_server *create_es01(void) {
    struct esk_es01_options options;
    esk_es01_options_init(&options);
    options.platform = world.platform;
    options.broker = world.broker;
    options.shard_count = 1;
    options.log = &checked_log;
    options.logins = world.logins;
    world.es01 = esk_es01_create(&options);
    return esk_es01_server(world.es01);
}

static struct esk_protocol_server *create_kafka(void) {
    world.kafka = esk_kafka_create(&(struct esk_kafka_options){
        .platform = world.platform,
        .broker = world.broker,
        .shard_count = 1,
        .log = &checked_log,
        .logins = world.logins,
        .apis = esk_kafka_apis,
        .auto_create_partitions = 2,
        .connections_per_address_max = 100,
        .idle_ms = 60000,
        .trace = world.trace,
        .telemetry = world.telemetry,
    });
    return esk_kafka_server(world.kafka);
}

static uint16_t open_listener(const char *name, struct esk_protocol_server *protocol) {
    struct esk_error error;
    struct esk_server_addresses addresses;
    const struct esk_listener listener = {.name = name,
                                          .protocol = protocol,
                                          .protocol_name = name,
                                          .bind = "127.0.0.1:0",
                                          .is_main = true,
                                          .users = world.logins != nullptr ? &world.user : nullptr};
    ESK_ASSERT(esk_server_listen(world.server, &listener, nullptr, &addresses, &error) == ESK_OK);
    return (uint16_t)atoi(strrchr(addresses.texts[0], ':') + 1);
}

static void open_listeners(void) {
    struct esk_error error;
    struct esk_server_options options;
    esk_server_options_init(&options);
    options.platform = world.platform;
    options.loops = &world.loop;
    options.shard_count = 1;
    options.broker = world.broker;
    options.readers = esk_broker_file_readers(esk_broker_shard(world.broker, 0));
    world.server = esk_server_create(&options);
    world.telemetry = esk_telemetry_create(1 << 16);
    world.trace = esk_trace_create();
    world.filter = (struct esk_trace_filter){.api_key = -1, .topic = "t", .rate = 100000};
    ESK_ASSERT(esk_trace_open(world.trace, &world.filter));
    world.ports[LOOPBACK_HTTP] = open_listener("http", create_http());
    world.ports[LOOPBACK_ES01] = open_listener("binary", create_es01());
    world.ports[LOOPBACK_KAFKA] = open_listener("kafka", create_kafka());
    ESK_ASSERT(esk_server_accept(world.server, &error) == ESK_OK);
}

/* --- The broker's life cycle --- */

static void start_world(const struct loopback_credentials *credentials) {
    struct esk_error error;
    struct esk_broker_options options;
    strcpy(world.folder, "/tmp/esker-fuzz-XXXXXX");
    ESK_ASSERT(mkdtemp(world.folder) != nullptr);
    snprintf(world.data_folder, sizeof world.data_folder, "%s/data", world.folder);
    world.platform = esk_runtime_platform_create();
    esk_runtime_platform_skip_syncs(world.platform);
    ESK_ASSERT(esk_loop_launch("shard 0", &world.loop, &error) == ESK_OK);
    esk_broker_options_init(&options);
    if (credentials != nullptr) {
        create_logins(credentials);
        options.auth_required = true;
        options.bootstrap_key_file = world.secret_file;
    }
    options.scheduler = world.scheduler = esk_disk_scheduler_create(world.platform, nullptr);
    world.backups = esk_backups_create(world.platform, world.scheduler, world.data_folder);
    options.backups = world.backups;
    options.platform = esk_backups_platform(world.backups);
    options.probe = &esk_runtime_probe;
    options.log = &checked_log;
    options.loops = &world.loop;
    options.shard_count = 1;
    options.data_folder = world.data_folder;
    options.memory_bytes = 256 << 20;
    options.journal_file_bytes = 16 << 20;
    options.reserve_step_bytes = 2 << 20;
    options.failed = on_failed;
    if (esk_broker_start(&options, &world.broker, &error) != ESK_OK) {
        on_failed(nullptr, &error);
    }
    open_listeners();
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk) {
    (void)status, (void)kind, (void)walk;
    return remove(path);
}

static void end_world(void) {
    struct esk_error error;
    esk_server_stop(world.server);
    esk_http_destroy(world.http);
    esk_es01_destroy(world.es01);
    esk_kafka_destroy(world.kafka);
    esk_logins_destroy(world.logins);
    esk_oidc_destroy(world.oidc);
    esk_trace_close(world.trace, world.filter.tap);
    esk_trace_destroy(world.trace);
    esk_telemetry_destroy(world.telemetry);
    ESK_ASSERT(esk_broker_stop(world.broker, &error) == ESK_OK);
    esk_backups_destroy(world.backups);
    esk_loop_stop(world.loop);
    esk_loop_join(world.loop);
    esk_loop_destroy(world.loop);
    esk_disk_scheduler_destroy(world.scheduler);
    esk_runtime_platform_destroy(world.platform);
    ESK_ASSERT(nftw(world.folder, remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0);
    memset(&world, 0, sizeof world);
}

bool loopback_prepare(const struct loopback_credentials *credentials) {
    static unsigned inputs;
    if (inputs == 0) {
        start_world(credentials);
        atexit(end_world);
    } else if (inputs % INPUTS_PER_LIFE == 0) {
        end_world();
        start_world(credentials);
    }
    return inputs++ % INPUTS_PER_LIFE == 0;
}

/* --- The client --- */

void loopback_exchange(enum loopback_protocol protocol, struct esk_buffer *bytes) {
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(world.ports[protocol]),
                                        .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    /* libFuzzer's timer signal interrupts system calls. */
    ESK_ASSERT(TEMP_FAILURE_RETRY(connect(fd, (const struct sockaddr *)&address, sizeof address)) ==
                   0 ||
               errno == EISCONN);
    ESK_ASSERT(send(fd, bytes->data, bytes->size, MSG_NOSIGNAL) == (ssize_t)bytes->size);
    shutdown(fd, SHUT_WR);
    bytes->size = 0;
    ssize_t count;
    while ((count = TEMP_FAILURE_RETRY(recv(fd, esk_buffer_grow(bytes, 4096), 4096, 0))) > 0) {
        bytes->size += (size_t)count;
    }
    close(fd);
}

static const uint8_t *find(struct esk_slice bytes, const char *text) {
    return bytes.size > 0 ? memmem(bytes.data, bytes.size, text, strlen(text)) : nullptr;
}

struct esk_slice loopback_take(struct esk_slice *rest, const char *separator) {
    const struct esk_slice all = *rest;
    const uint8_t *found = find(all, separator);
    if (found == nullptr) {
        rest->size = 0;
        return all;
    }
    size_t size = (size_t)(found - all.data);
    *rest = esk_slice(found + strlen(separator), all.size - size - strlen(separator));
    return esk_slice(all.data, size);
}

bool loopback_contains(struct esk_slice bytes, const char *text) {
    return find(bytes, text) != nullptr;
}
