/* SPDX-License-Identifier: Apache-2.0 */
/* Fuzzes the Kafka listener of a whole broker in this process, over loopback. An input is one
 * client's frames, each preceded by a u16 size that is capped at the remaining bytes. Batch CRCs
 * are corrected, since mutated batches would otherwise always be refused. The broker must stay up,
 * respond in whole frames, and close the connection. */
#include "fuzz.h"

#include "base/assert.h"
#include "base/hash.h"
#include "model/record_batch.h"
#include "platform/disk_scheduler.h"
#include "runtime/loop.h"
#include "runtime/platform.h"
#include "server/connection/server.h"
#include "server/kafka/apis.h"
#include "server/telemetry/telemetry.h"
#include "server/trace/trace.h"

#include <arpa/inet.h>
#include <errno.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define INPUT_BYTES_MAX 8192 /* Fits the socket buffer, so all is sent before any read. */
#define INPUTS_PER_LIFE 500  /* The broker and its data are then replaced. */

static struct {
    char folder[32];
    struct esk_platform *platform;
    struct esk_disk_scheduler *scheduler;
    struct esk_loop *loop;
    struct esk_broker *broker;
    struct esk_kafka *kafka;
    struct esk_telemetry *telemetry;
    struct esk_trace *trace;
    struct esk_trace_filter filter;
    struct esk_server *server;
    uint16_t port;
} world;

static void on_failed(void *context, const struct esk_error *error) {
    (void)context;
    fprintf(stderr, "%s\n", error->text);
    abort();
}

static void open_listener(void) {
    struct esk_error error;
    struct esk_server_options options;
    struct esk_server_addresses addresses;
    esk_server_options_init(&options);
    options.platform = world.platform;
    options.loops = &world.loop;
    options.shard_count = 1;
    options.broker = world.broker;
    world.server = esk_server_create(&options);
    world.telemetry = esk_telemetry_create(1 << 16);
    world.trace = esk_trace_create();
    world.filter = (struct esk_trace_filter){.api_key = -1, .topic = "t", .rate = 100000};
    ESK_ASSERT(esk_trace_open(world.trace, &world.filter));
    world.kafka = esk_kafka_create(&(struct esk_kafka_options){
        .platform = world.platform,
        .broker = world.broker,
        .shard_count = 1,
        .apis = esk_kafka_apis,
        .auto_create_partitions = 2,
        .connections_per_address_max = 100,
        .idle_ms = 60000,
        .trace = world.trace,
        .telemetry = world.telemetry,
    });
    const struct esk_listener listener = {.name = "kafka",
                                          .protocol = esk_kafka_server(world.kafka),
                                          .bind = "127.0.0.1:0",
                                          .is_main = true};
    ESK_ASSERT(esk_server_listen(world.server, &listener, NULL, &addresses, &error) == ESK_OK);
    ESK_ASSERT(esk_server_accept(world.server, &error) == ESK_OK);
    world.port = (uint16_t)atoi(strrchr(addresses.texts[0], ':') + 1);
}

static void start_world(void) {
    struct esk_error error;
    struct esk_broker_options options;
    strcpy(world.folder, "/tmp/esker-fuzz-XXXXXX");
    ESK_ASSERT(mkdtemp(world.folder) != NULL);
    world.platform = esk_runtime_platform_create();
    ESK_ASSERT(esk_loop_launch("shard 0", &world.loop, &error) == ESK_OK);
    esk_broker_options_init(&options);
    options.platform = world.platform;
    options.scheduler = world.scheduler = esk_disk_scheduler_create(world.platform, NULL);
    options.loops = &world.loop;
    options.shard_count = 1;
    options.data_folder = world.folder;
    options.memory_bytes = 256 << 20;
    options.failed = on_failed;
    ESK_ASSERT(esk_broker_start(&options, &world.broker, &error) == ESK_OK);
    open_listener();
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk) {
    (void)status, (void)kind, (void)walk;
    return remove(path);
}

static void end_world(void) {
    struct esk_error error;
    esk_server_stop(world.server);
    esk_kafka_destroy(world.kafka);
    esk_trace_close(world.trace, world.filter.tap);
    esk_trace_destroy(world.trace);
    esk_telemetry_destroy(world.telemetry);
    ESK_ASSERT(esk_broker_stop(world.broker, &error) == ESK_OK);
    esk_loop_stop(world.loop);
    esk_loop_join(world.loop);
    esk_loop_destroy(world.loop);
    esk_disk_scheduler_destroy(world.scheduler);
    esk_runtime_platform_destroy(world.platform);
    ESK_ASSERT(nftw(world.folder, remove_entry, 8, FTW_DEPTH | FTW_PHYS) == 0);
}

static void make_frames(struct esk_slice input, struct esk_buffer *out) {
    struct esk_reader reader = esk_reader(input);
    while (esk_reader_left(&reader) > 2) {
        size_t size = esk_read_u16(&reader);
        size = size < esk_reader_left(&reader) ? size : esk_reader_left(&reader);
        esk_buffer_u32(out, (uint32_t)size);
        esk_buffer_append(out, esk_read_span(&reader, size), size);
    }
    for (size_t at = 0; at < out->size; at++) {
        struct esk_batch_header header;
        uint8_t *batch = out->data + at;
        if (esk_batch_parse(esk_slice(batch, out->size - at), &header, NULL) == ESK_OK) {
            esk_store_u32(batch + ESK_BATCH_AT_CRC,
                          esk_crc32c(0, batch + ESK_BATCH_AT_ATTRIBUTES,
                                     header.size_bytes - ESK_BATCH_AT_ATTRIBUTES));
        }
    }
}

/* Sends the bytes, and replaces them with the broker's responses. */
static void exchange(struct esk_buffer *bytes) {
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(world.port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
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

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static unsigned inputs;
    if (inputs % INPUTS_PER_LIFE == 0) {
        if (inputs == 0) {
            atexit(end_world);
        } else {
            end_world();
        }
        start_world();
    }
    inputs++;
    struct esk_buffer bytes = {0};
    make_frames(esk_slice(data, size < INPUT_BYTES_MAX ? size : INPUT_BYTES_MAX), &bytes);
    exchange(&bytes);
    struct esk_reader answers = esk_reader(esk_buffer_slice(&bytes));
    while (esk_reader_left(&answers) > 0) {
        (void)esk_read_bytes(&answers, esk_read_u32(&answers));
    }
    ESK_ASSERT(!answers.failed);
    esk_buffer_fini(&bytes);
    return 0;
}
