/* SPDX-License-Identifier: Apache-2.0 */
/* The applications of applications.py with libesker: an idempotent producer and a group. */
#include <esker/groups.h>

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PIPE_BYTES 65536

static struct esk_client_options options;
static const char *topic;

static void check(enum esk_client_code code, const struct esk_client_error *error) {
    if (code != ESK_CLIENT_OK) {
        (void)fprintf(stderr, "%s\n", error->text);
        exit(1);
    }
}

static void *consume(void *consumer) {
    for (;;) {
        struct esk_client_batch batch;
        const char *source;
        if (esk_consumer_poll(consumer, 1000, &source, &batch, nullptr) != ESK_CLIENT_OK) {
            continue;
        }
        for (size_t i = 0; i < batch.count; i++) {
            printf("group %.*s\n", (int)batch.messages[i].value_size,
                   (const char *)batch.messages[i].value);
        }
        (void)!esk_consumer_commit(consumer, nullptr);
    }
}

static void produce(struct esk_client *producer, char *lines) {
    static struct esk_client_record records[PIPE_BYTES / 2];
    size_t count = 0;
    for (char *line; (line = strsep(&lines, "\n")) != nullptr && *line != '\0';) {
        records[count++] =
            (struct esk_client_record){.value = line,
                                       .value_size = strlen(line),
                                       .partition = (int32_t)(strtol(line, nullptr, 10) % 3),
                                       .sequence = ESK_CLIENT_SEQUENCE_NONE};
    }
    bool is_written =
        esk_client_produce(producer, topic, records, count, nullptr, nullptr) == ESK_CLIENT_OK;
    for (size_t i = 0; i < count; i++) {
        printf("%s %s\n", is_written ? "producer" : "refused", (const char *)records[i].value);
    }
}

int main(int count, char **words) {
    const struct esk_subscription member = {
        .group = "ES01-group", .topics = &topic, .topic_count = 1};
    struct esk_client_error error;
    struct esk_consumer *consumer;
    struct esk_client *producer;
    pthread_t thread;
    if (count != 5) {
        return 2;
    }
    (void)setvbuf(stdout, nullptr, _IOLBF, 0);
    esk_client_options_init(&options);
    options.address = words[1];
    topic = words[3];
    check(esk_consumer_open(&options, &member, &consumer, &error), &error);
    pthread_create(&thread, nullptr, consume, consumer);
    options.idempotent = true;
    check(esk_client_open(&options, &producer, &error), &error);
    /* One request takes all waiting lines, as Kafka's producers do. The pipe splits no line. */
    static char lines[PIPE_BYTES + 1];
    for (ssize_t size; (size = read(STDIN_FILENO, lines, PIPE_BYTES)) > 0;) {
        lines[size] = '\0';
        produce(producer, lines);
    }
    return 0;
}
