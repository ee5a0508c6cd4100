/* SPDX-License-Identifier: Apache-2.0 */
/* POST /admin/run-erasure advances an erasure on all nodes, and reports what it still waits for. */
#include "broker/topics/erasure.h"
#include "base/min_max.h"
#include "model/limits.h"
#include "server/http/calls/calls_private.h"

#include <inttypes.h>

struct erasure_call {
    struct esk_request *request;
    struct esk_slice topic;
    int64_t topic_id, run; /* 0 if not given. */
    uint32_t offset_count;
    struct esk_erasure erasure;
    struct esk_buffer waits; /* The elements of the response's array. */
};

/* Reads an array of offset_count offsets. A missing array counts as zeros. */
static enum esk_err read_offsets(struct erasure_call *call, const struct esk_json_value *body,
                                 const char *name, uint64_t **offsets, struct esk_error *error) {
    struct esk_json_value list, value;
    *offsets =
        esk_arena_alloc_array(&call->request->arena, call->offset_count + 1, sizeof **offsets);
    if (*offsets == nullptr) {
        return esk_request_out_of_memory(error);
    }
    if (!esk_json_find(body, name, &list)) {
        return ESK_OK;
    }
    if (list.type != ESK_JSON_ARRAY || esk_json_count(&list) != call->offset_count) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "%s must be an array with one offset for each partition", name);
    }
    enum esk_err err = ESK_OK;
    struct esk_json_iterator each = esk_json_each(&list);
    for (size_t i = 0; err == ESK_OK && esk_json_next_element(&each, &value); i++) {
        int64_t offset = 0;
        err = esk_body_integer("each offset", &value, 0, INT64_MAX, &offset, error);
        (*offsets)[i] = (uint64_t)offset;
    }
    return err;
}

enum esk_err eski_run_erasure_read(struct esk_request *request, const struct esk_json_value *body,
                                   struct esk_error *error) {
    struct erasure_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value value;
    enum esk_err err =
        esk_json_find(body, "topic", &value) ? ESK_OK : esk_body_missing("topic", error);
    if (err == ESK_OK) {
        err = esk_body_text("topic", &value, &call->topic, error);
    }
    if (err == ESK_OK) {
        err = esk_request_keep(request, &call->topic, error);
    }
    if (err == ESK_OK && esk_json_find(body, "topic_id", &value)) {
        err = esk_body_integer("topic_id", &value, 0, INT64_MAX, &call->topic_id, error);
    }
    if (err == ESK_OK && esk_json_find(body, "run", &value)) {
        err = esk_body_integer("run", &value, 0, INT64_MAX, &call->run, error);
    }
    if (err == ESK_OK && esk_json_find(body, "offsets", &value)) {
        struct esk_erasure_scope *scope = &call->erasure.scope;
        call->offset_count = (uint32_t)ESK_MIN(esk_json_count(&value), ESK_TOPIC_PARTITIONS_MAX);
        err = read_offsets(call, body, "offsets", &scope->offsets, error);
        if (err == ESK_OK) {
            err = read_offsets(call, body, "start_offsets", &scope->start_offsets, error);
        }
    } else if (err == ESK_OK && esk_json_find(body, "start_offsets", &value)) {
        return esk_body_missing("offsets", error);
    }
    return err;
}

static void add_wait(struct esk_erasure *erasure, uint32_t node,
                     const struct esk_erasure_wait *wait) {
    struct erasure_call *call = ESK_CONTAINER(erasure, struct erasure_call, erasure);
    struct esk_json_writer writer = esk_json_writer(&call->waits);
    writer.comma = call->waits.size > 0;
    esk_json_open_object(&writer);
    esk_json_add_uint64(&writer, "node", node);
    esk_json_add_text(&writer, "reason", wait->reason);
    esk_json_write_key(&writer, "blocked");
    esk_json_write_bool(&writer, wait->is_blocked);
    esk_json_add_text(&writer, "text", wait->text);
    esk_json_close_object(&writer);
}

static void respond(struct esk_erasure *erasure) {
    struct erasure_call *call = ESK_CONTAINER(erasure, struct erasure_call, erasure);
    struct esk_json_writer writer = esk_respond_begin(call->request);
    esk_json_open_object(&writer);
    esk_json_add_uint64(&writer, "topic_id", erasure->scope.groups.first);
    esk_json_write_key(&writer, "done");
    esk_json_write_bool(&writer, erasure->scope.offsets != nullptr && call->waits.size == 0);
    esk_json_write_key(&writer, "waits");
    esk_json_open_array(&writer);
    if (call->waits.size > 0) {
        esk_json_write_raw(&writer, esk_buffer_slice(&call->waits));
    }
    esk_json_close_array(&writer);
    esk_json_close_object(&writer);
    esk_buffer_fini(&call->waits);
    esk_respond(call->request, 200);
}

static enum esk_err check_topic(const struct erasure_call *call, const struct esk_topic_view *topic,
                                struct esk_error *error) {
    if (call->topic_id != 0 && (uint64_t)call->topic_id != topic->groups.first) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "this erasure began on another topic, or on a deleted one of this name; "
                        "begin a new erasure");
    }
    if ((topic->config.cleanup_policy & ESK_CLEANUP_COMPACT) == 0) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "the topic is not compacted, so only retention or a trim removes records");
    }
    /* Partitions that were added during the erasure have no older records. */
    if (call->erasure.scope.offsets != nullptr &&
        (call->offset_count > topic->partition_count ||
         call->offset_count < topic->groups.first_count)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "offsets has %" PRIu32 " elements, but the topic has %" PRIu32
                        " partitions",
                        call->offset_count, topic->partition_count);
    }
    return ESK_OK;
}

void eski_run_erasure_run(struct esk_request *request) {
    struct erasure_call *call = esk_request_call(request, sizeof *call);
    struct esk_erasure *erasure = &call->erasure;
    struct esk_topic_view topic;
    struct esk_error error;
    request->target = call->topic;
    if (!eski_topic_find_or_refuse(request, call->topic, &topic)) {
        return;
    }
    enum esk_err err = check_topic(call, &topic, &error);
    if (err != ESK_OK) {
        esk_respond_error(request, err, &error);
        return;
    }
    erasure->scope.run = (uint64_t)call->run;
    erasure->scope.groups = topic.groups;
    erasure->scope.groups.count = call->offset_count;
    erasure->waits = add_wait;
    erasure->done = respond;
    if (erasure->scope.offsets == nullptr) {
        respond(erasure);
    } else {
        esk_broker_run_erasure(request->broker, erasure);
    }
}
