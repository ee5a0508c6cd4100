/* SPDX-License-Identifier: Apache-2.0 */
/* PUT /groups/:group/queue sets up a queue that loses no job. The callbacks stand for:
 *
 *   check the caller's rights, and that the topic is not compacted
 *   create the share group, which fails for a consumer group or for another key's group
 *   if a mere reader of the topic owns the group: fail, unless the group reads the topic already
 *   create the topic and then the dead-letter topic, unless they exist
 *   give the group those of the safe settings that it lacks
 *   take no jobs, which starts the group in each partition that it has not read yet
 *
 * No step changes what exists, so a request that has failed halfway can be repeated. */
#include "server/http/calls/api_groups.h"
#include "server/http/calls/groups/queue_private.h"

#include "broker/access/keys.h"
#include "broker/core/memory.h"
#include "broker/groups/queue_rights.h"
#include "broker/queues/take.h"
#include "broker/topics/defaults.h"
#include "model/names.h"

#include <inttypes.h>
#include <stdlib.h>

#define LETTER_TOPIC ESK_GROUP_ERRORS_DEADLETTERQUEUE_TOPIC_NAME
#define OUTAGE_MS 3600000

/* The delays double from 1 s to 5 minutes, and add up to 83 minutes. */
static const char *const safe_settings[ESK_GROUP_SETTING_COUNT] = {
    [ESK_GROUP_SHARE_AUTO_OFFSET_RESET] = "earliest",
    [ESK_GROUP_SHARE_DELIVERY_COUNT_LIMIT] = "25",
    [ESK_GROUP_SHARE_RETRY_BACKOFF_MS] = "1000",
    [ESK_GROUP_SHARE_RETRY_BACKOFF_MAX_MS] = "300000",
    [ESK_GROUP_ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE] = "true",
};

struct create_call {
    struct esk_request *request;
    struct esk_slice topic, letter_topic;
    uint32_t partition_count;
    struct esk_queue_call queue_call;
    struct esk_queue_item first_partition;
    struct esk_topic_operation operation;
    struct esk_topic_config_change change;
    struct esk_consumer_group_configuration configuration;
    struct esk_queue_take take;
};

static int64_t setting_of(const struct esk_request *request, enum esk_group_setting_id id) {
    return esk_group_setting(esk_broker_group_settings(request->broker), request->parameters[0],
                             id);
}

/* An admin does not become the owner: the queue is prepared (broker/groups/queue_rights.h). */
static struct esk_group_request group_request_of(const struct esk_request *request) {
    const struct esk_group_access *access = &request->group_access;
    return (struct esk_group_request){request->parameters[0], access->admin ? 0 : access->owner,
                                      .admin = access->admin};
}

/* Returns the sum of the delays between the deliveries of a job that always fails at once. */
static uint64_t retry_ms_of(const struct esk_request *request) {
    const struct esk_queue_backoff backoff = {
        (uint32_t)setting_of(request, ESK_GROUP_SHARE_RETRY_BACKOFF_MS),
        (uint32_t)setting_of(request, ESK_GROUP_SHARE_RETRY_BACKOFF_FACTOR),
        .max_ms = (uint32_t)setting_of(request, ESK_GROUP_SHARE_RETRY_BACKOFF_MAX_MS)};
    uint64_t total_ms = 0;
    for (int64_t i = setting_of(request, ESK_GROUP_SHARE_DELIVERY_COUNT_LIMIT) - 1; i > 0; i--) {
        total_ms += esk_queue_backoff_ms(&backoff, (uint8_t)i);
    }
    return total_ms;
}

/* A job that its topic deletes gets no dead letter. */
static void warn_of_topic(const struct create_call *call, uint64_t retry_ms) {
    struct esk_topic_view jobs;
    if (esk_broker_topic_find(call->request->broker, call->topic, &jobs) &&
        esk_retention_is_chosen(&jobs.config) && jobs.config.retention_ms >= 0 &&
        (uint64_t)jobs.config.retention_ms < retry_ms) {
        esk_request_warn(call->request,
                         "the topic deletes jobs after %" PRId64
                         " s, before their retries end; raise its retention_ms",
                         jobs.config.retention_ms / 1000);
    }
}

static void on_started(struct esk_group_request *asked, enum esk_err err) {
    struct create_call *call = ESK_CONTAINER(asked, struct create_call, take.request);
    struct esk_request *request = call->request;
    if (err != ESK_OK) {
        esk_respond_error(request, err, &asked->error);
        return;
    }
    /* One unavailable partition must not keep an application from starting. */
    for (size_t i = 0; i < call->take.count; i++) {
        if (call->take.items[i].err != ESK_OK) {
            esk_request_warn(
                request,
                "partition %zu is unavailable; if it is new to the queue, its jobs are "
                "counted only after a take, or a repeat of this request",
                i);
            break;
        }
    }
    uint64_t retry_ms = retry_ms_of(request);
    if (retry_ms < OUTAGE_MS) {
        esk_request_warn(request,
                         "with the group's own settings, retries end after %" PRIu64
                         " s; raise share.delivery.count.limit or share.retry.backoff.ms",
                         retry_ms / 1000);
    }
    if (!setting_of(request, ESK_GROUP_ERRORS_DEADLETTERQUEUE_COPY_RECORD_ENABLE)) {
        esk_request_warn(request, "dead letters have no copy of their job; set "
                                  "errors.deadletterqueue.copy.record.enable to true");
    }
    warn_of_topic(call, retry_ms);
    ESK_RESPOND(request, 200, queue_create_response,
                {.group = asked->group,
                 .topic = call->topic,
                 .dead_letter_topic = call->letter_topic,
                 .retry_ms = retry_ms});
}

static void clean_take(struct esk_request *request) {
    struct create_call *call = esk_request_call(request, sizeof *call);
    esk_queue_take_fini(&call->take);
    free(call->take.items);
    esk_request_memory_release(request->broker, ESK_BUDGET_FETCHES,
                               call->take.count * sizeof *call->take.items);
}

/* Jobs are counted, and cause warnings, only in the partitions in which the group has started. */
static void on_configured(struct esk_group_request *asked, enum esk_err err) {
    struct create_call *call = ESK_CONTAINER(asked, struct create_call, configuration.request);
    struct esk_request *request = call->request;
    struct esk_queue_take *take = &call->take;
    struct esk_topic_view topic;
    if (err != ESK_OK) {
        esk_respond_error(request, err, &asked->error);
        return;
    }
    if (!eski_topic_find_or_refuse(request, call->topic, &topic)) {
        return;
    }
    if (!esk_request_memory_acquire(request->broker, ESK_BUDGET_FETCHES,
                                    topic.partition_count * sizeof *take->items)) {
        esk_respond_error(request, esk_request_out_of_memory(&asked->error), &asked->error);
        return;
    }
    *take = (struct esk_queue_take){.request = group_request_of(request),
                                    .holder = 1, /* Any holder will do, because it gets no locks. */
                                    .bytes_max = 1,
                                    .start = setting_of(request, ESK_GROUP_SHARE_AUTO_OFFSET_RESET),
                                    .items = esk_alloc(topic.partition_count * sizeof *take->items),
                                    .count = topic.partition_count};
    take->request.done = on_started;
    for (uint32_t p = 0; p < topic.partition_count; p++) {
        take->items[p] = (struct esk_queue_take_item){
            call->topic, esk_partition_group(&topic.groups, 0), .partition = p};
    }
    request->clean = clean_take;
    esk_broker_queue_take(request->broker, take);
}

/* Returns false, after responding, if the last creation has failed. */
static bool is_created(struct create_call *call, enum esk_err err) {
    if (err == ESK_OK || (err == ESK_ERR_CONFLICT && call->operation.is_taken)) {
        return true;
    }
    esk_respond_error(call->request, err, &call->operation.error);
    return false;
}

static void on_letter_topic(struct esk_topic_operation *operation, enum esk_err err) {
    struct create_call *call = ESK_CONTAINER(operation, struct create_call, operation);
    struct esk_request *request = call->request;
    struct esk_consumer_group_configuration *asked = &call->configuration;
    if (!is_created(call, err)) {
        return;
    }
    const struct esk_group_settings *settings = esk_broker_group_settings(request->broker);
    for (enum esk_group_setting_id id = 0; id < ESK_GROUP_SETTING_COUNT; id++) {
        if (safe_settings[id] != nullptr &&
            esk_group_setting_text(settings, request->parameters[0], id).data == nullptr) {
            asked->is_named[id] = true;
            asked->values[id] = esk_slice_text(safe_settings[id]);
        }
    }
    asked->is_named[LETTER_TOPIC] = true;
    asked->values[LETTER_TOPIC] = call->letter_topic;
    asked->request = (struct esk_group_request){request->parameters[0], request->group_access.owner,
                                                request->group_access.admin, .done = on_configured};
    asked->caller = &request->caller;
    asked->checks_dead_letter_topic = true;
    esk_broker_group_configure(request->broker, asked);
}

static void create_topic(struct create_call *call, struct esk_slice name, uint32_t partition_count,
                         void (*done)(struct esk_topic_operation *operation, enum esk_err err)) {
    call->operation = (struct esk_topic_operation){
        .name = name, .partition_count = partition_count, .config = &call->change, .done = done};
    esk_broker_topic_create(call->request->broker, &call->operation);
}

/* The dead-letter topic overrides every default of the cluster that could refuse or drop a letter.
 */
static void on_topic(struct esk_topic_operation *operation, enum esk_err err) {
    struct create_call *call = ESK_CONTAINER(operation, struct create_call, operation);
    struct esk_setting_values *values = &call->change.values;
    if (!is_created(call, err)) {
        return;
    }
    esk_setting_give(values, ESK_SETTING_ERRORS_DEADLETTERQUEUE_GROUP_ENABLE, true);
    esk_setting_give(values, ESK_SETTING_RETENTION_MS, ESK_UNLIMITED);
    esk_setting_give(values, ESK_SETTING_RETENTION_BYTES, ESK_UNLIMITED);
    esk_setting_give(values, ESK_SETTING_CLEANUP_POLICY, ESK_CLEANUP_DELETE);
    esk_setting_give(values, ESK_SETTING_SCHEMA_VALIDATION, 0);
    esk_setting_give(values, ESK_SETTING_KEY_SCHEMA_VALIDATION, 0);
    create_topic(call, call->letter_topic, 1, on_letter_topic);
}

/* Returns the words for the key that owns the group, which the caller frees. */
static char *describe_owner(struct esk_request *request) {
    const uint64_t owner = esk_broker_group_owner(request->broker, request->parameters[0]);
    struct esk_key_list list;
    char *words = nullptr;
    esk_broker_key_list(request->broker, &list);
    for (size_t i = 0; i < list.count && words == nullptr; i++) {
        const struct esk_key_description *key = &list.keys[i]->about;
        if (key->owner == owner) {
            char id[ESK_KEY_ID_BYTES];
            esk_key_id_format(key->id, id);
            words = esk_text_format("the key %.*s (%s)", (int)key->name.size,
                                    (const char *)key->name.data, id);
        }
    }
    esk_key_list_fini(&list);
    return words != nullptr ? words : esk_text_format("%s", "a removed key");
}

/* A key that may not write to the topic owns the queue. It keeps the jobs that it has, but gets
 * those of no further topic. */
static enum esk_err check_owner(struct create_call *call, struct esk_error *error) {
    const struct esk_queue_item *item = &call->first_partition;
    char *owner = describe_owner(call->request);
    enum esk_err err = ESK_OK;
    if (call->queue_call.item_count > 0 && item->err == ESK_OK &&
        item->start_offset != ESK_QUEUE_NO_OFFSET) {
        esk_request_warn(call->request,
                         "the queue belongs to %s, which can finish its jobs although it may not "
                         "write to the topic",
                         owner);
    } else {
        err =
            esk_fail(error, ESK_ERR_FORBIDDEN,
                     "the queue belongs to %s, which may not write to the topic, and could finish "
                     "its jobs; choose another name, or free it with `esk group delete`",
                     owner);
    }
    free(owner);
    return err;
}

static void on_group(struct esk_rpc *rpc, enum esk_err err) {
    struct create_call *call = ESK_CONTAINER(rpc, struct create_call, queue_call.rpc);
    if (err == ESK_ERR_NOT_FOUND && call->queue_call.action == ESK_QUEUE_DESCRIBE) {
        err = esk_queue_refuse_claimed_name(call->queue_call.request.group, &rpc->error);
    } else if (err == ESK_OK && call->queue_call.action == ESK_QUEUE_DESCRIBE) {
        err = check_owner(call, &rpc->error);
    }
    if (err != ESK_OK) {
        esk_respond_error(call->request, err, &rpc->error);
        return;
    }
    struct esk_topic_config defaults;
    esk_topic_config_resolve(&defaults,
                             esk_topic_defaults(esk_broker_settings(call->request->broker)),
                             esk_slice(nullptr, 0));
    if (defaults.cleanup_policy & ESK_CLEANUP_COMPACT) {
        esk_setting_give(&call->change.values, ESK_SETTING_CLEANUP_POLICY, ESK_CLEANUP_DELETE);
    }
    create_topic(call, call->topic, call->partition_count, on_topic);
}

/* Keeps the group's dead-letter topic, or else names one after the topic of the jobs. */
static enum esk_err choose_letter_topic(struct create_call *call, struct esk_error *error) {
    struct esk_request *request = call->request;
    struct esk_slice name = esk_group_setting_text(esk_broker_group_settings(request->broker),
                                                   request->parameters[0], LETTER_TOPIC);
    const char *prefix = esk_broker_shard_options(request->broker)->dead_letter_prefix;
    char *derived = esk_text_format("%s%.*s", strcmp(prefix, "*") == 0 ? "dlq." : prefix,
                                    (int)call->topic.size, (const char *)call->topic.data);
    call->letter_topic =
        esk_arena_copy(&request->arena, name.size > 0 ? name : esk_slice_text(derived));
    free(derived);
    enum esk_err err = esk_topic_name_check(call->letter_topic, error);
    if (err != ESK_OK) {
        esk_wrap(error, "the dead-letter topic");
    }
    return err;
}

/* Returns false, after responding, unless the caller may create the topic and do `action` on it. */
static bool authorize(struct esk_request *request, const char *role, struct esk_slice topic,
                      enum esk_action action) {
    struct esk_error error;
    request->topic = topic;
    enum esk_err err = esk_need_check_topic(esk_need_find(ESK_NEED_HTTP, "queue_create"),
                                            &request->caller, topic, &error);
    if (err == ESK_OK && (err = esk_caller_check(&request->caller, action, topic, &error))) {
        esk_wrap(&error, "dead letters copy jobs from one topic to the other");
    }
    if (err != ESK_OK) {
        esk_wrap(&error, "%s '%.*s'", role, (int)topic.size, (const char *)topic.data);
        esk_respond_error(request, err, &error);
    }
    return err == ESK_OK;
}

void eski_queue_create_run(struct esk_request *request) {
    struct create_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_queue_create *input = esk_input_queue_create(request);
    struct esk_error error;
    call->topic = input->topic;
    call->partition_count = input->has_partitions ? input->partitions : 1;
    if (choose_letter_topic(call, &error) != ESK_OK) {
        esk_respond_error(request, error.code, &error);
        return;
    }
    if (!authorize(request, "the dead-letter topic", call->letter_topic, ESK_ACTION_WRITE) ||
        !authorize(request, "the topic", call->topic, ESK_ACTION_READ)) {
        return;
    }
    struct esk_topic_view jobs;
    const bool has_topic = esk_broker_topic_find(request->broker, call->topic, &jobs);
    if (has_topic && (jobs.config.cleanup_policy & ESK_CLEANUP_COMPACT)) {
        esk_respond_error_text(request, ESK_ERR_CONFLICT,
                               "topic '%.*s' is compacted, so a newer record would delete a "
                               "waiting job of its key; set its cleanup_policy to delete, or "
                               "choose another topic",
                               (int)call->topic.size, (const char *)call->topic.data);
        return;
    }
    call->queue_call = (struct esk_queue_call){
        .rpc.done = on_group, .request = group_request_of(request), .action = ESK_QUEUE_CREATE};
    if (esk_queue_check_redrive_owner(request->broker, &call->queue_call.request, &error) !=
        ESK_OK) {
        esk_respond_error(request, error.code, &error);
        return;
    }
    if (esk_queue_is_claimed_by_reader(request->broker, &call->queue_call.request, call->topic)) {
        call->queue_call.action = ESK_QUEUE_DESCRIBE; /* It keeps a queue that exists. */
        call->first_partition.topic = has_topic ? esk_partition_group(&jobs.groups, 0) : 0;
        call->queue_call.items = &call->first_partition;
        call->queue_call.item_count = has_topic;
    }
    esk_broker_queue_call(request->broker, &call->queue_call);
}
