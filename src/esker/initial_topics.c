/* SPDX-License-Identifier: Apache-2.0 */
/* Parses --topic, and creates one topic after another in the loop of shard 0. */
#include "esker/initial_topics.h"

#include "base/command_line.h"
#include "base/list.h"
#include "base/time_units.h"
#include "broker/broker.h"
#include "esker/stop.h"
#include "model/limits.h"
#include "model/names.h"

#include <stdatomic.h>
#include <stdlib.h>

#define SEPARATORS ", "
#define POLL_NS (ESK_NS_PER_MS / 4)
#define RETRY_NS (500 * ESK_NS_PER_MS)

/* Parses the next item into `topic`, and moves *list to the item after it. */
static enum esk_err read_item(const char **list, struct esk_topic_operation *topic,
                              struct esk_error *error) {
    const char *item = *list + strspn(*list, SEPARATORS);
    size_t size = strcspn(item, SEPARATORS), name_size = strcspn(item, ":" SEPARATORS);
    *list = item + size + strspn(item + size, SEPARATORS);
    uint64_t count = 1;
    if (name_size < size) {
        char *digits = esk_text_format("%.*s", (int)(size - name_size - 1), item + name_size + 1);
        count = esk_quantity_read(digits, ESK_QUANTITY_COUNT, &count) ? count : 0;
        free(digits);
    }
    *topic = (struct esk_topic_operation){.name = esk_slice(item, name_size),
                                          .partition_count = (uint32_t)count};
    if (**list != '\0' && item[size + strspn(item + size, " ")] != ',') {
        return esk_fail(error, ESK_ERR_INVALID,
                        "put a colon before the number of partitions and a comma between topics, "
                        "as in orders:3,payments");
    }
    if (count == 0 || count > ESK_TOPIC_PARTITIONS_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the number of partitions after the colon must be 1 to %d",
                        ESK_TOPIC_PARTITIONS_MAX);
    }
    return esk_topic_name_check(topic->name, error);
}

enum esk_err esk_initial_topics_check(const char *list, struct esk_error *error) {
    struct esk_topic_operation topic;
    enum esk_err err;
    do {
        err = read_item(&list, &topic, error);
    } while (err == ESK_OK && *list != '\0');
    return err;
}

struct creation {
    struct esk_mail mail;
    struct esk_broker_shard *shard;
    struct esk_topic_operation operation;
    enum esk_err err;
    atomic_bool is_done;
};

static void on_created(struct esk_topic_operation *operation, enum esk_err err) {
    struct creation *creation = ESK_CONTAINER(operation, struct creation, operation);
    creation->err = err == ESK_ERR_CONFLICT ? ESK_OK : err;
    atomic_store(&creation->is_done, true);
}

static void create_run(struct esk_mail *mail) {
    struct creation *creation = ESK_CONTAINER(mail, struct creation, mail);
    struct esk_topic_view view;
    /* The lookup needs no majority, so the first node of a restarting cluster does not wait. */
    if (esk_broker_topic_find(creation->shard, creation->operation.name, &view)) {
        on_created(&creation->operation, ESK_OK);
    } else {
        creation->operation.done = on_created;
        esk_broker_topic_create(creation->shard, &creation->operation);
    }
}

static enum esk_err create(struct esk_broker_shard *shard, const struct esk_topic_operation *topic,
                           struct esk_error *error) {
    static struct creation creation; /* It is still in use if a stop ends the wait. */
    const struct esk_broker_options *options = esk_broker_shard_options(shard);
    while (!esk_stop_requested()) {
        creation = (struct creation){.mail.run = create_run, .shard = shard, .operation = *topic};
        esk_post(&esk_broker_shard_loop(shard)->executor, &creation.mail);
        while (!atomic_load(&creation.is_done)) {
            if (esk_stop_requested()) {
                return ESK_OK;
            }
            esk_pause(options->platform, POLL_NS);
        }
        if (creation.err == ESK_OK) {
            break;
        }
        enum esk_err err = esk_fail(error, creation.err, "--topic %.*s: %s", (int)topic->name.size,
                                    (const char *)topic->name.data, creation.operation.error.text);
        if (err != ESK_ERR_UNAVAILABLE && err != ESK_ERR_OUTCOME_UNKNOWN) {
            return err;
        }
        ESK_LOG(options->log, ESK_LOG_WARN, "topic-not-created",
                "a topic of --topic could not be created yet; the node tries again",
                esk_field_text("error", error->text));
        esk_pause(options->platform, RETRY_NS);
    }
    return ESK_OK;
}

enum esk_err esk_initial_topics_create(struct esk_broker *broker, const char *list,
                                       struct esk_error *error) {
    enum esk_err err = ESK_OK;
    while (err == ESK_OK && list != NULL && *list != '\0') {
        struct esk_topic_operation topic;
        err = read_item(&list, &topic, error);
        err = err == ESK_OK ? create(esk_broker_shard(broker, 0), &topic, error) : err;
    }
    return err;
}
