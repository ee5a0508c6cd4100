/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that create, list, describe, configure, grow and delete topics. */
#include "server/http/calls/api_topics.h"
#include "server/http/calls/calls_private.h"

#include "broker/core/size_limits.h"
#include "broker/topics/defaults.h"
#include "model/limits.h"
#include "model/names.h"
#include "server/http/calls/topics/retention_guard_private.h"

#include <stdlib.h>

#define NEW_NAME_BYTES_MAX ESK_INPUT_TOPIC_CREATE_NAME_MAX

/* A DENY of DescribeConfigs hides every setting except the partitioner, which producers need. */
static bool hides_settings(const struct esk_request *request) {
    return esk_caller_is_denied(&request->caller, ESK_ACL_DESCRIBE_CONFIGS, ESK_RESOURCE_TOPIC,
                                request->topic);
}

static uint64_t shown_settings(const struct esk_request *request,
                               const struct esk_topic_config *config) {
    uint64_t wanted = config->given;
    if (config->default_retention_ms == ESK_UNLIMITED) {
        wanted &= ~ESK_SETTING_BIT(ESK_SETTING_DEFAULT_RETENTION_MS);
    }
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        wanted |= esk_topic_settings[id].is_shown ? ESK_SETTING_BIT(id) : 0;
    }
    return hides_settings(request) ? ESK_SETTING_BIT(ESK_SETTING_PARTITIONER) : wanted;
}

/* The state of a request that creates, changes or deletes a topic. */
struct change_call {
    struct esk_request *request;
    struct esk_topic_operation operation;
    struct esk_topic_config_change change;
    struct eski_retention_guard guard;
};

/* --- Creating a topic --- */

enum esk_err eski_topic_create_prepare(struct esk_request *request, struct esk_error *error) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_topic_create *input = esk_input_topic_create(request);
    if (input->name.size == 0 || input->name.size > NEW_NAME_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "topic name must have 1 to %d characters, not %zu",
                        NEW_NAME_BYTES_MAX, input->name.size);
    }
    static_assert(ESK_INPUT_TOPIC_CREATE_PARTITIONS_MAX == ESK_TOPIC_PARTITIONS_MAX);
    call->operation.name = input->name;
    call->operation.partition_count = input->has_partitions ? input->partitions : 1;
    enum esk_err err = esk_topic_name_check(input->name, error);
    return err ? err : eski_settings_read("config.", &input->config, &call->change, error);
}

static struct esk_request *request_of(struct esk_topic_operation *operation) {
    return ESK_CONTAINER(operation, struct change_call, operation)->request;
}

static void warn_of_size(struct esk_request *request, const struct esk_topic_config *config) {
    struct esk_error warning;
    if (esk_topic_size_is_unreachable(request->broker, config, &warning) &&
        !hides_settings(request)) {
        esk_request_warn(request, "%s", warning.text);
    }
}

static void created(struct esk_topic_operation *operation, enum esk_err err) {
    struct esk_request *request = request_of(operation);
    if (err) {
        request->error_resource =
            err == ESK_ERR_CONFLICT && operation->is_taken ? "topic" : nullptr;
        esk_respond_error(request, err, &operation->error);
        return;
    }
    const struct esk_topic_config *config = &operation->resolved;
    warn_of_size(request, config);
    ESK_RESPOND(request, operation->is_pending ? 202 : 201, topic_create_response,
                {.name = operation->name,
                 .partitions = operation->partition_count,
                 .config = eski_settings_json(request, config, shown_settings(request, config))});
}

void eski_topic_create_run(struct esk_request *request) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    request->target = call->operation.name;
    if (!esk_request_authorize(request, call->operation.name)) {
        return;
    }
    call->operation.config = &call->change;
    call->operation.keeps_everything = true;
    call->operation.done = created;
    esk_broker_topic_create(request->broker, &call->operation);
}

/* --- Listing topics --- */

struct list {
    struct esk_json_writer *writer;
    const struct esk_caller *caller;
};

static void list_topic(void *context, const struct esk_topic_view *view) {
    const struct list *list = context;
    if (esk_caller_sees_topic(list->caller, view->name)) {
        ESK_WRITE(list->writer, topic_outline,
                  {.name = view->name, .partitions = view->partition_count});
    }
}

static void write_topics(struct esk_json_writer *writer, const void *context, size_t) {
    const struct esk_request *request = context;
    esk_broker_topic_each(request->broker, list_topic, &(struct list){writer, &request->caller});
}

void eski_topic_names_respond(struct esk_request *request) {
    ESK_RESPOND(request, 200, topic_list_response, {.topics = {write_topics, request, 1}});
}

bool eski_topic_find_or_refuse(struct esk_request *request, struct esk_slice name,
                               struct esk_topic_view *topic) {
    if (!esk_broker_topic_find(request->broker, name, topic)) {
        esk_respond_error_text(request, ESK_ERR_NOT_FOUND, "topic '%.*s' does not exist",
                               (int)name.size, (const char *)name.data);
        return false;
    }
    return true;
}

/* --- Describing a topic --- */

struct describe_call {
    struct esk_request *request;
    struct esk_topic_description description;
    struct eski_topic_faults faults;
    char *remark;
};

static void free_description(struct esk_request *request) {
    struct describe_call *call = esk_request_call(request, sizeof *call);
    free(call->description.partitions);
    eski_topic_faults_fini(&call->faults);
    free(call->remark);
}

static void write_gap(struct esk_json_writer *writer, const void *gaps, size_t index) {
    const struct esk_offset_gap *gap = (const struct esk_offset_gap *)gaps + index;
    ESK_WRITE(writer, offset_gap,
              {.start_offset = gap->first, .end_offset = gap->end, .skipped = gap->skipped});
}

static void write_partition(struct esk_json_writer *writer, const void *views, size_t index) {
    const struct esk_partition_view *view = (const struct esk_partition_view *)views + index;
    if (!view->is_unavailable) {
        const uint64_t stable_offset = view->high_watermark - view->unstable_count;
        ESK_WRITE(writer, partition_state,
                  {.partition = view->partition,
                   .start_offset = view->start_offset,
                   .high_watermark = view->high_watermark,
                   .stable_offset = {view->unstable_count > 0, stable_offset},
                   .size_bytes = view->size_bytes,
                   .segments = view->segments,
                   .gaps = {write_gap, view->gaps.at, view->gaps.count}});
    }
}

static void write_remark(struct esk_json_writer *writer, const void *remark, size_t) {
    esk_json_write_text(writer, remark);
}

/* Returns a remark, which the caller frees, or nullptr. */
static char *remark_on(struct esk_request *request, struct esk_slice name) {
    const char *intended = esk_broker_topic_find_intended(request->broker, name,
                                                          esk_caller_sees_topic, &request->caller);
    return intended == nullptr
               ? nullptr
               : esk_text_format(
                     "A Kafka client created this topic automatically, and its name is "
                     "close to that of the topic %s. Check the client for a misspelt name.",
                     intended);
}

/* Adds the topic's own settings, and the values to which a reset of each would return. */
static void add_origins(struct esk_request *request,
                        struct esk_output_topic_describe_response *response) {
    const struct esk_slice none = esk_slice(nullptr, 0);
    struct esk_topic_view topic;
    struct esk_topic_config own, defaults;
    if (hides_settings(request) ||
        !esk_broker_topic_find(request->broker, response->name, &topic)) {
        return;
    }
    esk_topic_config_resolve(&own, none, topic.settings);
    esk_topic_config_resolve(&defaults, esk_topic_defaults(esk_broker_settings(request->broker)),
                             none);
    if (!esk_retention_is_chosen(&defaults)) {
        defaults.retention_ms = own.default_retention_ms;
    }
    response->own = eski_settings_json(request, &own, own.given);
    response->defaults = eski_settings_json(request, &defaults, own.given);
    response->retention_chosen.is_set = true;
    response->retention_chosen.value = esk_retention_is_chosen(&topic.config);
}

static void described(struct esk_topic_description *description, enum esk_err err) {
    struct describe_call *call = ESK_CONTAINER(description, struct describe_call, description);
    struct esk_request *request = call->request;
    if (err) {
        esk_respond_error(request, err, &description->error);
        return;
    }
    for (uint32_t i = 0; i < description->partition_count; i++) {
        const struct esk_partition_view *view = &description->partitions[i];
        request->response.is_unconfirmed |= view->is_unconfirmed;
        eski_topic_faults_add(&call->faults, view->partition, view->condition, view->is_unavailable,
                              view->is_unconfirmed);
    }
    request->clean = free_description;
    call->remark = remark_on(request, description->name);
    const struct esk_topic_config *config = &description->config;
    struct esk_output_topic_describe_response response = {
        .name = description->name,
        .partitions = {write_partition, description->partitions, description->partition_count},
        .topic_faults = eski_topic_faults_output(&call->faults),
        .config = eski_settings_json(request, config, shown_settings(request, config)),
        .remarks = {write_remark, call->remark, call->remark != nullptr},
    };
    add_origins(request, &response);
    ESK_RESPOND_IN_PIECES(request, 200, topic_describe_response, response);
}

void eski_topic_describe_run(struct esk_request *request) {
    struct describe_call *call = esk_request_call(request, sizeof *call);
    call->description.name = request->parameters[0];
    call->description.is_partial = esk_input_topic_describe(request)->partial;
    call->description.done = described;
    esk_broker_topic_describe(request->broker, &call->description);
}

/* --- Getting and changing a topic's settings --- */

static void respond_config(struct esk_request *request, const struct esk_topic_config *config) {
    struct esk_json_writer writer = esk_respond_begin(request);
    eski_write_settings(&writer, config, shown_settings(request, config));
    warn_of_size(request, config);
    esk_respond(request, 200);
}

void eski_config_get_run(struct esk_request *request) {
    struct esk_topic_view view;
    if (!eski_topic_find_or_refuse(request, request->parameters[0], &view)) {
        return;
    }
    respond_config(request, &view.config);
}

enum esk_err eski_config_put_prepare(struct esk_request *request, struct esk_error *error) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    return eski_settings_read("", &esk_input_config_put(request)->body, &call->change, error);
}

static void configured(struct esk_topic_operation *operation, enum esk_err err) {
    struct esk_request *request = request_of(operation);
    if (err) {
        esk_respond_error(request, err, &operation->error);
        return;
    }
    respond_config(request, &operation->resolved);
}

enum esk_err eski_config_reset_prepare(struct esk_request *request, struct esk_error *error) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    enum esk_setting_id id;
    if (!esk_setting_find(esk_input_config_reset(request)->setting, &id)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "there is no such setting; give a name such as retention_ms");
    }
    call->change.reset = ESK_SETTING_BIT(id);
    return ESK_OK;
}

static void configure(struct esk_request *request) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    call->operation.name = request->parameters[0];
    call->operation.config = &call->change;
    call->operation.done = configured;
    esk_broker_topic_configure(request->broker, &call->operation);
}

static void guard_change(struct esk_request *request, bool is_forced) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    eski_retention_guard_run(&call->guard, request, request->parameters[0], &call->change,
                             is_forced, configure);
}

void eski_config_put_run(struct esk_request *request) {
    guard_change(request, esk_input_config_put(request)->force);
}

void eski_config_reset_run(struct esk_request *request) {
    guard_change(request, esk_input_config_reset(request)->force);
}

/* --- Adding partitions to a topic --- */

static void partitions_added(struct esk_topic_operation *operation, enum esk_err err) {
    struct esk_request *request = request_of(operation);
    if (err) {
        esk_respond_error(request, err, &operation->error);
        return;
    }
    if (operation->partition_count > operation->partition_count_before) {
        esk_request_warn(request, "keys now map to other partitions; an HTTP or ES01 producer that "
                                  "sends sequence numbers must name each record's partition, or "
                                  "new records can be refused");
    }
    ESK_RESPOND(request, 200, partitions_put_response,
                {.name = operation->name,
                 .partitions = operation->partition_count,
                 .added = operation->partition_count - operation->partition_count_before});
}

void eski_partitions_put_run(struct esk_request *request) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_partitions_put *input = esk_input_partitions_put(request);
    struct esk_topic_view topic;
    call->operation.name = input->topic;
    call->operation.partition_count = input->partitions;
    call->operation.done = partitions_added;
    if (!input->force && esk_broker_topic_find(request->broker, call->operation.name, &topic) &&
        (topic.config.cleanup_policy & ESK_CLEANUP_COMPACT) &&
        call->operation.partition_count > topic.partition_count) {
        partitions_added(
            &call->operation,
            esk_fail(&call->operation.error, ESK_ERR_CONFLICT,
                     "topic '%.*s' is compacted, and a key that moves to another partition keeps "
                     "its old value even after its deletion; copy the records to a new topic, or "
                     "set force (esk: --force)",
                     (int)topic.name.size, (const char *)topic.name.data));
        return;
    }
    esk_broker_topic_grow(request->broker, &call->operation);
}

/* --- Deleting a topic --- */

static void deleted(struct esk_topic_operation *operation, enum esk_err err) {
    struct esk_request *request = request_of(operation);
    if (err) {
        esk_respond_error(request, err, &operation->error);
        return;
    }
    esk_respond_empty(request);
}

void eski_topic_delete_run(struct esk_request *request) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    call->operation.name = request->parameters[0];
    call->operation.done = deleted;
    esk_broker_topic_delete(request->broker, &call->operation);
}
