/* SPDX-License-Identifier: Apache-2.0 */
/* The routes that create, list, describe, configure, grow and delete topics. */
#include "server/http/calls/calls_private.h"

#include "broker/core/size_limits.h"
#include "broker/topics/defaults.h"
#include "model/limits.h"
#include "model/names.h"
#include "server/http/calls/topics/retention_guard_private.h"

#include <stdlib.h>

/* The longest name of a new topic (docs/reference/http-records.md). */
#define NEW_NAME_BYTES_MAX 200

/* A DENY of DescribeConfigs hides every setting except the partitioner, which producers need. */
static bool hides_settings(const struct esk_request *request) {
    return esk_caller_is_denied(&request->caller, ESK_ACL_DESCRIBE_CONFIGS, ESK_RESOURCE_TOPIC,
                                request->topic);
}

static void write_config(const struct esk_request *request, struct esk_json_writer *writer,
                         const struct esk_topic_config *config) {
    uint64_t wanted = config->given;
    if (config->default_retention_ms == ESK_UNLIMITED) {
        wanted &= ~ESK_SETTING_BIT(ESK_SETTING_DEFAULT_RETENTION_MS);
    }
    for (enum esk_setting_id id = 0; id < ESK_SETTING_COUNT; id++) {
        wanted |= esk_topic_settings[id].is_shown ? ESK_SETTING_BIT(id) : 0;
    }
    eski_write_settings(writer, config,
                        hides_settings(request) ? ESK_SETTING_BIT(ESK_SETTING_PARTITIONER)
                                                : wanted);
}

/* The state of a request that creates, changes or deletes a topic. */
struct change_call {
    struct esk_request *request;
    struct esk_topic_operation operation;
    struct esk_topic_config_change change;
    struct eski_retention_guard guard;
    bool is_forced; /* Partitions are added although the topic is compacted. */
};

/* Reads a request whose only input is the topic in its path. */
enum esk_err eski_topic_read(struct esk_request *request, const struct esk_json_value *,
                             struct esk_error *error) {
    return esk_request_topic(request, error);
}

/* --- Creating a topic --- */

enum esk_err eski_topic_create_read(struct esk_request *request, const struct esk_json_value *body,
                                    struct esk_error *error) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    struct esk_topic_operation *operation = &call->operation;
    struct esk_json_value value;
    int64_t partitions = 1;
    enum esk_err err =
        esk_json_find(body, "name", &value) ? ESK_OK : esk_body_missing("name", error);
    if (err == ESK_OK) {
        err = esk_body_text("name", &value, &operation->name, error);
    }
    if (err == ESK_OK && (operation->name.size == 0 || operation->name.size > NEW_NAME_BYTES_MAX)) {
        err = esk_fail(error, ESK_ERR_INVALID, "topic name must have 1 to %d characters, not %zu",
                       NEW_NAME_BYTES_MAX, operation->name.size);
    }
    if (err == ESK_OK) {
        err = esk_topic_name_check(operation->name, error);
    }
    if (err == ESK_OK && esk_body_find(body, "partitions", &value)) {
        err =
            esk_body_integer("partitions", &value, 1, ESK_TOPIC_PARTITIONS_MAX, &partitions, error);
    }
    if (err == ESK_OK && esk_body_find(body, "config", &value)) {
        if (value.type != ESK_JSON_OBJECT) {
            err = esk_fail(error, ESK_ERR_INVALID, "config must be an object, not %s",
                           esk_json_type_name(value.type));
        } else {
            err = eski_settings_read("config.", &value, &call->change, error);
        }
    }
    operation->partition_count = (uint32_t)partitions;
    return err ? err : esk_request_keep(request, &operation->name, error);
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
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "name");
    esk_json_write_string(&writer, operation->name);
    esk_json_write_key(&writer, "partitions");
    esk_json_write_uint64(&writer, operation->partition_count);
    esk_json_write_key(&writer, "config");
    write_config(request, &writer, &operation->resolved);
    esk_json_close_object(&writer);
    warn_of_size(request, &operation->resolved);
    esk_respond(request, operation->is_pending ? 202 : 201);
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
    struct esk_json_writer writer;
    const struct esk_caller *caller;
};

static void list_topic(void *context, const struct esk_topic_view *view) {
    struct list *list = context;
    struct esk_json_writer *writer = &list->writer;
    if (!esk_caller_sees_topic(list->caller, view->name)) {
        return;
    }
    esk_json_open_object(writer);
    esk_json_write_key(writer, "name");
    esk_json_write_string(writer, view->name);
    esk_json_write_key(writer, "partitions");
    esk_json_write_uint64(writer, view->partition_count);
    esk_json_close_object(writer);
}

void eski_topic_names_respond(struct esk_request *request) {
    struct list list = {esk_respond_begin(request), &request->caller};
    esk_json_open_object(&list.writer);
    esk_json_write_key(&list.writer, "topics");
    esk_json_open_array(&list.writer);
    esk_broker_topic_each(request->broker, list_topic, &list);
    esk_json_close_array(&list.writer);
    esk_json_close_object(&list.writer);
    esk_respond(request, 200);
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
    struct eski_topic_faults faults; /* Of the partitions that have been written so far. */
};

enum esk_err eski_topic_describe_read(struct esk_request *request,
                                      const struct esk_json_value *body, struct esk_error *error) {
    struct describe_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter partial = {.name = "partial", .is_text = true};
    enum esk_err err = eski_topic_read(request, body, error);
    err = err ? err : esk_query_read(request, &partial, 1, error);
    return err ? err : eski_partial_read(&partial, &call->description.is_partial, error);
}

static void free_description(struct esk_request *request) {
    struct describe_call *call = esk_request_call(request, sizeof *call);
    free(call->description.partitions);
    eski_topic_faults_fini(&call->faults);
}

static void write_gaps(struct esk_json_writer *writer, const struct esk_offset_gaps *gaps) {
    esk_json_write_key(writer, "gaps");
    esk_json_open_array(writer);
    for (uint32_t i = 0; i < gaps->count; i++) {
        esk_json_open_object(writer);
        esk_json_add_uint64(writer, "start_offset", gaps->at[i].first);
        esk_json_add_uint64(writer, "end_offset", gaps->at[i].end);
        esk_json_add_uint64(writer, "skipped", gaps->at[i].skipped);
        esk_json_close_object(writer);
    }
    esk_json_close_array(writer);
}

static void write_partition(struct esk_json_writer *writer, const struct esk_partition_view *view) {
    esk_json_open_object(writer);
    esk_json_write_key(writer, "partition");
    esk_json_write_uint64(writer, view->partition);
    esk_json_write_key(writer, "start_offset");
    esk_json_write_uint64(writer, view->start_offset);
    esk_json_write_key(writer, "high_watermark");
    esk_json_write_uint64(writer, view->high_watermark);
    if (view->unstable_count > 0) {
        esk_json_add_uint64(writer, "stable_offset", view->high_watermark - view->unstable_count);
    }
    esk_json_write_key(writer, "size_bytes");
    esk_json_write_uint64(writer, view->size_bytes);
    esk_json_write_key(writer, "segments");
    esk_json_write_uint64(writer, view->segments);
    if (view->gaps.count > 0) {
        write_gaps(writer, &view->gaps);
    }
    esk_json_close_object(writer);
}

static void write_remarks(struct esk_request *request, struct esk_json_writer *writer,
                          struct esk_slice name) {
    const char *intended = esk_broker_topic_find_intended(request->broker, name,
                                                          esk_caller_sees_topic, &request->caller);
    if (intended != nullptr) {
        char *remark =
            esk_text_format("A Kafka client created this topic automatically, and its name is "
                            "close to that of the topic %s. Check the client for a misspelt name.",
                            intended);
        esk_json_write_key(writer, "remarks");
        esk_json_open_array(writer);
        esk_json_write_text(writer, remark);
        esk_json_close_array(writer);
        free(remark);
    }
}

/* Writes the topic's own settings, and the values to which a reset of each would return. */
static void write_origins(struct esk_request *request, struct esk_json_writer *writer,
                          struct esk_slice name) {
    const struct esk_slice none = esk_slice(nullptr, 0);
    struct esk_topic_view topic;
    struct esk_topic_config own, defaults;
    if (hides_settings(request) || !esk_broker_topic_find(request->broker, name, &topic)) {
        return;
    }
    esk_topic_config_resolve(&own, none, topic.settings);
    esk_topic_config_resolve(&defaults, esk_topic_defaults(esk_broker_settings(request->broker)),
                             none);
    if (!esk_retention_is_chosen(&defaults)) {
        defaults.retention_ms = own.default_retention_ms;
    }
    esk_json_write_key(writer, "own");
    eski_write_settings(writer, &own, own.given);
    esk_json_write_key(writer, "defaults");
    eski_write_settings(writer, &defaults, own.given);
    esk_json_write_key(writer, "retention_chosen");
    esk_json_write_bool(writer, esk_retention_is_chosen(&topic.config));
}

/* Writes the next piece of the description. A topic may have 10,000 partitions, which need several
 * pieces. */
static bool fill_description(struct esk_request *request, struct esk_buffer *out) {
    struct describe_call *call = esk_request_call(request, sizeof *call);
    const struct esk_topic_description *description = &call->description;
    struct esk_json_writer writer = esk_json_writer(out);
    if (request->position == 0) {
        esk_json_open_object(&writer);
        esk_json_write_key(&writer, "name");
        esk_json_write_string(&writer, description->name);
        esk_json_write_key(&writer, "partitions");
        esk_json_open_array(&writer);
    }
    writer.comma = request->position > call->faults.unreadable.size / sizeof(uint32_t);
    while (request->position < description->partition_count) {
        if (out->size + 256 > ESK_FILL_BYTES) {
            return false;
        }
        const struct esk_partition_view *view = &description->partitions[request->position++];
        eski_topic_faults_add(&call->faults, view->partition, view->condition, view->is_unavailable,
                              view->is_unconfirmed);
        if (!view->is_unavailable) {
            write_partition(&writer, view);
        }
    }
    esk_json_close_array(&writer);
    eski_topic_faults_write(&writer, &call->faults);
    esk_json_write_key(&writer, "config");
    write_config(request, &writer, &description->config);
    write_origins(request, &writer, description->name);
    write_remarks(request, &writer, description->name);
    esk_json_close_object(&writer);
    return true;
}

static void described(struct esk_topic_description *description, enum esk_err err) {
    struct esk_request *request =
        ESK_CONTAINER(description, struct describe_call, description)->request;
    if (err) {
        esk_respond_error(request, err, &description->error);
        return;
    }
    for (uint32_t i = 0; i < description->partition_count; i++) {
        request->response.is_unconfirmed |= description->partitions[i].is_unconfirmed;
    }
    request->clean = free_description;
    esk_respond_fill(request, fill_description);
}

void eski_topic_describe_run(struct esk_request *request) {
    struct describe_call *call = esk_request_call(request, sizeof *call);
    call->description.name = request->parameters[0];
    call->description.done = described;
    esk_broker_topic_describe(request->broker, &call->description);
}

/* --- Getting and changing a topic's settings --- */

static void respond_config(struct esk_request *request, const struct esk_topic_config *config) {
    struct esk_json_writer writer = esk_respond_begin(request);
    write_config(request, &writer, config);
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

enum esk_err eski_config_put_read(struct esk_request *request, const struct esk_json_value *body,
                                  struct esk_error *error) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    enum esk_err err = esk_request_topic(request, error);
    return err ? err : eski_settings_read("", body, &call->change, error);
}

static void configured(struct esk_topic_operation *operation, enum esk_err err) {
    struct esk_request *request = request_of(operation);
    if (err) {
        esk_respond_error(request, err, &operation->error);
        return;
    }
    respond_config(request, &operation->resolved);
}

enum esk_err eski_config_reset_read(struct esk_request *request, const struct esk_json_value *,
                                    struct esk_error *error) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    enum esk_setting_id id;
    if (!esk_setting_find(request->parameters[1], &id)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "there is no such setting; give a name such as retention_ms");
    }
    call->change.reset = ESK_SETTING_BIT(id);
    return esk_request_topic(request, error);
}

void eski_config_reset_run(struct esk_request *request) {
    eski_config_put_run(request);
}

static void configure(struct esk_request *request) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    call->operation.name = request->parameters[0];
    call->operation.config = &call->change;
    call->operation.done = configured;
    esk_broker_topic_configure(request->broker, &call->operation);
}

void eski_config_put_run(struct esk_request *request) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    eski_retention_guard_run(&call->guard, request, request->parameters[0], &call->change,
                             configure);
}

/* --- Adding partitions to a topic --- */

enum esk_err eski_partitions_put_read(struct esk_request *request,
                                      const struct esk_json_value *body, struct esk_error *error) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value value;
    int64_t count = 0;
    enum esk_err err = esk_request_topic(request, error);
    if (err == ESK_OK) {
        err =
            esk_json_find(body, "partitions", &value)
                ? esk_body_integer("partitions", &value, 1, ESK_TOPIC_PARTITIONS_MAX, &count, error)
                : esk_body_missing("partitions", error);
    }
    if (err == ESK_OK && esk_json_find(body, "force", &value)) {
        call->is_forced = value.type == ESK_JSON_BOOL && value.boolean;
        err = value.type == ESK_JSON_BOOL
                  ? ESK_OK
                  : esk_fail(error, ESK_ERR_INVALID, "force must be true or false");
    }
    call->operation.partition_count = (uint32_t)count;
    return err;
}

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
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "name");
    esk_json_write_string(&writer, operation->name);
    esk_json_write_key(&writer, "partitions");
    esk_json_write_uint64(&writer, operation->partition_count);
    esk_json_write_key(&writer, "added");
    esk_json_write_uint64(&writer, operation->partition_count - operation->partition_count_before);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

void eski_partitions_put_run(struct esk_request *request) {
    struct change_call *call = esk_request_call(request, sizeof *call);
    struct esk_topic_view topic;
    call->operation.name = request->parameters[0];
    call->operation.done = partitions_added;
    if (!call->is_forced && esk_broker_topic_find(request->broker, call->operation.name, &topic) &&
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
