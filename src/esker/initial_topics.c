/* SPDX-License-Identifier: Apache-2.0 */
/* Parses --topic, and creates one topic after another in the loop of shard 0. */
#include "esker/initial_topics.h"

#include "base/command_line.h"
#include "base/list.h"
#include "broker/broker.h"
#include "esker/start_step.h"
#include "esker/stop.h"
#include "model/limits.h"
#include "model/names.h"

#include <stdlib.h>

#define SEPARATORS ", "

/* Parses PARTITIONS[:POLICY]. Returns the number of partitions, or 0 if the text is invalid. */
static uint64_t read_details(char *text, struct esk_topic_config_change *config) {
    uint64_t count;
    if (!esk_quantity_read(strsep(&text, ":"), ESK_QUANTITY_COUNT, &count)) {
        return 0;
    }
    char *plus = text != nullptr ? strchr(text, '+') : nullptr;
    if (plus != nullptr) {
        *plus = ',';
    }
    return text == nullptr || (*text != '\0' &&
                               esk_setting_values_parse(&config->values, ESK_SETTING_CLEANUP_POLICY,
                                                        esk_slice_text(text)))
               ? count
               : 0;
}

/* Parses the next item into `topic`, and moves *list to the item after it. */
static enum esk_err read_item(const char **list, struct esk_topic_operation *topic,
                              struct esk_topic_config_change *config, struct esk_error *error) {
    const char *item = *list + strspn(*list, SEPARATORS);
    size_t size = strcspn(item, SEPARATORS), name_size = strcspn(item, ":" SEPARATORS);
    *list = item + size + strspn(item + size, SEPARATORS);
    uint64_t count = 1;
    *config = (struct esk_topic_config_change){0};
    if (name_size < size) {
        char *details = esk_text_format("%.*s", (int)(size - name_size - 1), item + name_size + 1);
        count = read_details(details, config);
        free(details);
    }
    *topic = (struct esk_topic_operation){
        .name = esk_slice(item, name_size), .partition_count = (uint32_t)count, .config = config};
    if (**list != '\0' && item[size + strspn(item + size, " ")] != ',') {
        return esk_fail(error, ESK_ERR_INVALID,
                        "put a colon before the number of partitions and a comma between topics, "
                        "as in orders:3,payments");
    }
    if (count == 0 || count > ESK_TOPIC_PARTITIONS_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the number of partitions after the colon must be 1 to %d, and only a "
                        "cleanup policy may follow it",
                        ESK_TOPIC_PARTITIONS_MAX);
    }
    return esk_topic_name_check(topic->name, error);
}

enum esk_err esk_initial_topics_check(const char *list, struct esk_error *error) {
    struct esk_topic_operation topic;
    struct esk_topic_config_change config;
    enum esk_err err;
    do {
        err = read_item(&list, &topic, &config, error);
    } while (err == ESK_OK && *list != '\0');
    return err;
}

struct creation {
    struct esk_start_step step;
    struct esk_topic_operation wanted, operation;
    struct esk_topic_config_change config;
};

static void on_created(struct esk_topic_operation *operation, enum esk_err err) {
    struct creation *creation = ESK_CONTAINER(operation, struct creation, operation);
    esk_wrap(&operation->error, "--topic %.*s", (int)operation->name.size,
             (const char *)operation->name.data);
    esk_start_step_end(&creation->step, err == ESK_ERR_CONFLICT ? ESK_OK : err, &operation->error);
}

static void create(struct esk_start_step *step) {
    struct creation *creation = ESK_CONTAINER(step, struct creation, step);
    struct esk_topic_view view;
    /* The lookup needs no majority, so the first node of a restarting cluster does not wait. */
    if (esk_broker_topic_find(step->shard, creation->wanted.name, &view)) {
        esk_start_step_end(step, ESK_OK, nullptr);
    } else {
        creation->operation = creation->wanted;
        creation->operation.done = on_created;
        esk_broker_topic_create(step->shard, &creation->operation);
    }
}

enum esk_err esk_initial_topics_create(struct esk_broker *broker, const char *list,
                                       size_t kafka_bytes, struct esk_error *error) {
    static struct creation creation = {
        .step = {.begin = create,
                 .retry_event = "topic-not-created",
                 .retry_message =
                     "a topic of --topic could not be created yet; the node tries again"}};
    enum esk_err err = ESK_OK;
    creation.step.shard = esk_broker_shard(broker, 0);
    while (err == ESK_OK && list != nullptr && *list != '\0' && !esk_stop_requested()) {
        bool is_kafkas = strlen(list) <= kafka_bytes;
        err = read_item(&list, &creation.wanted, &creation.config, error);
        creation.wanted.keeps_everything = !is_kafkas;
        err = err == ESK_OK ? esk_start_step_run(&creation.step, error) : err;
    }
    return err;
}
