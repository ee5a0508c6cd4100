/* SPDX-License-Identifier: Apache-2.0 */
/* Shows a consumer group member. Prints the records of its assigned partitions with their headers,
 * and commits them. Start it twice and the two processes share the partitions. The member leaves
 * the group when its input ends (Ctrl-D).
 *
 *     cc worker.c $(pkg-config --cflags --libs esker) -o worker
 *     ./worker 127.0.0.1:9001 crew orders */
#include <esker/groups.h>

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

static void print(const char *topic, const struct esk_client_message *message) {
    struct esk_client_header header;
    printf("%s/%" PRIu32 " %" PRIu64 " %.*s", topic, message->partition, message->offset,
           (int)message->value_size, (const char *)message->value);
    if (esk_client_value_is_null(message)) {
        printf("(null)");
    }
    for (size_t position = 0; esk_client_header_next(message, &position, &header);) {
        printf(" %.*s", (int)header.name_size, header.name);
        if (header.value) {
            printf("=%.*s", (int)header.value_size, (const char *)header.value);
        }
    }
    printf("\n");
}

static size_t count_partitions(const struct esk_consumer *consumer) {
    const char *topic;
    uint32_t partition;
    size_t count = 0;
    while (esk_consumer_partition(consumer, count, &topic, &partition)) {
        count++;
    }
    return count;
}

static enum esk_client_code work(struct esk_consumer *consumer, struct esk_client_error *error) {
    const char *topic;
    struct esk_client_batch batch;
    enum esk_client_code code = esk_consumer_poll(consumer, 200, &topic, &batch, error);
    for (size_t i = 0; i < batch.count; i++) {
        if (esk_consumer_keep_alive(consumer, error) == ESK_CLIENT_REVOKED) {
            return ESK_CLIENT_REVOKED; /* The member was too slow, and another has the records. */
        }
        print(topic, &batch.messages[i]);
    }
    fflush(stdout); /* Finish the work before committing it. */
    return code == ESK_CLIENT_OK ? esk_consumer_commit(consumer, error) : code;
}

int main(int argc, char **argv) {
    if (argc < 4) {
        fprintf(stderr, "usage: %s HOST:PORT[,HOST:PORT...] GROUP TOPIC...\n", argv[0]);
        return 2;
    }
    struct esk_client_options options;
    esk_client_options_init(&options);
    options.address = argv[1];
    options.key = getenv("ESK_KEY");
    options.tls_ca_file = getenv("ESK_CA");
    options.tls = options.tls_ca_file != NULL;
    options.gzip = getenv("ESK_GZIP") != NULL;
    const struct esk_subscription subscription = {
        .group = argv[2],
        .topics = (const char *const *)argv + 3,
        .topic_count = (size_t)argc - 3,
    };
    struct esk_consumer *consumer;
    struct esk_client_error error;
    enum esk_client_code code = esk_consumer_open(&options, &subscription, &consumer, &error);
    struct pollfd input = {.fd = 0, .events = POLLIN};
    size_t told = SIZE_MAX;
    while (code == ESK_CLIENT_OK && poll(&input, 1, 0) == 0) {
        if (told != count_partitions(consumer)) {
            told = count_partitions(consumer);
            printf("partitions: %zu\n", told);
        }
        code = work(consumer, &error);
        if (esk_client_code_retriable(code)) {
            fprintf(stderr, "trying again: %s\n", error.text);
            (void)poll(&input, 1, 200);
            code = ESK_CLIENT_OK;
        }
    }
    if (code != ESK_CLIENT_OK) {
        fprintf(stderr, "%s\n", error.text);
    }
    esk_consumer_close(consumer);
    return code != ESK_CLIENT_OK;
}
