/* SPDX-License-Identifier: Apache-2.0 */
/* The routes for consumer group membership, for deleting a group and for resetting committed
 * offsets. */
#include "broker/groups/membership.h"
#include "server/http/calls/calls_private.h"

#include "model/limits.h"
#include "model/names.h"

#include <inttypes.h>
#include <stdio.h>

#define ROW_BYTES_MAX 512 /* The JSON size of one partition in an assignment. */

struct member_call {
    struct esk_request *request;
    struct esk_member_operation member;
};

static struct esk_request *request_of(struct esk_member_operation *operation) {
    return ESK_CONTAINER(operation, struct member_call, member)->request;
}

static void clean_member(struct esk_request *request) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    esk_member_operation_fini(&call->member);
}

static void start(struct esk_request *request,
                  void (*begin)(struct esk_broker_shard *shard,
                                struct esk_member_operation *operation),
                  void (*done)(struct esk_member_operation *operation, enum esk_err err)) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    call->member.group = request->parameters[0];
    call->member.owner = request->group_access.owner;
    call->member.admin = request->group_access.admin;
    call->member.done = done;
    begin(request->broker, &call->member);
}

/* --- assignment responses --- */

static bool fill_assignment(struct esk_request *request, struct esk_buffer *out) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    const struct esk_member_operation *member = &call->member;
    if (request->position == 0) {
        esk_buffer_format(out, "{\"member_id\":\"%s\",\"generation\":%" PRIu64 ",\"assignment\":[",
                          member->member, member->generation);
    }
    while (request->position < member->partition_count) {
        if (out->size + ROW_BYTES_MAX > ESK_FILL_BYTES) {
            return false;
        }
        size_t i = request->position++;
        /* Topic names are ASCII and need no escaping. */
        esk_buffer_format(out, "%s{\"topic\":\"%s\",\"partition\":%" PRIu32 "}", i == 0 ? "" : ",",
                          member->partitions[i].topic, member->partitions[i].partition);
    }
    esk_buffer_append_text(out, "]}");
    return true;
}

static void assigned(struct esk_member_operation *operation, enum esk_err err) {
    struct esk_request *request = request_of(operation);
    if (err) {
        esk_respond_error(request, err, &operation->error);
        return;
    }
    size_t kept = 0;
    for (size_t i = 0; i < operation->partition_count; i++) {
        const struct esk_slice topic = esk_slice_text(operation->partitions[i].topic);
        operation->partitions[kept] = operation->partitions[i];
        /* A join has been authorized for its topics, but a DENY may be newer than the join. */
        kept +=
            request->route->operation == ESK_OPERATION_GROUP_JOIN ||
            !esk_caller_is_denied(&request->caller, ESK_ACL_DESCRIBE, ESK_RESOURCE_TOPIC, topic);
    }
    operation->partition_count = kept;
    request->clean = clean_member;
    esk_respond_fill(request, fill_assignment);
}

/* --- Joining a group --- */

static enum esk_err read_topics(struct esk_request *request, const struct esk_json_value *body,
                                struct esk_error *error) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value value;
    if (!esk_json_find(body, "topics", &value)) {
        return esk_body_missing("topics", error);
    }
    size_t count = esk_json_count(&value);
    if (value.type != ESK_JSON_ARRAY || count < 1 || count > ESK_MEMBER_TOPICS_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "topics must be an array of 1 to %d names",
                        ESK_MEMBER_TOPICS_MAX);
    }
    struct esk_slice *topics = esk_arena_alloc_array(&request->arena, count, sizeof(*topics));
    if (topics == nullptr) {
        return esk_request_out_of_memory(error);
    }
    struct esk_json_iterator iterator = esk_json_each(&value);
    struct esk_json_value element;
    for (size_t i = 0; i < count && esk_json_next_element(&iterator, &element); i++) {
        char name[24];
        snprintf(name, sizeof(name), "topics[%zu]", i);
        enum esk_err err = esk_body_text(name, &element, &topics[i], error);
        err = err ? err : esk_topic_name_check(topics[i], error);
        err = err ? err : esk_request_keep(request, &topics[i], error);
        if (err) {
            return err;
        }
    }
    call->member.topics = topics;
    call->member.topic_count = (uint32_t)count;
    return ESK_OK;
}

static enum esk_err read_member(struct esk_request *request, const struct esk_json_value *body,
                                bool is_required, struct esk_error *error) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value value;
    bool given = esk_json_find(body, "member_id", &value);
    if (!is_required && (!given || value.type == ESK_JSON_NULL)) {
        return ESK_OK;
    }
    if (!given) {
        return esk_body_missing("member_id", error);
    }
    enum esk_err err = esk_body_text("member_id", &value, &call->member.member_id, error);
    return err ? err : esk_request_keep(request, &call->member.member_id, error);
}

enum esk_err eski_group_join_read(struct esk_request *request, const struct esk_json_value *body,
                                  struct esk_error *error) {
    enum esk_err err = esk_request_group(request, error);
    err = err ? err : read_topics(request, body, error);
    return err ? err : read_member(request, body, false, error);
}

void eski_group_join_run(struct esk_request *request) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    for (uint32_t i = 0; i < call->member.topic_count; i++) {
        if (!esk_request_authorize(request, call->member.topics[i])) {
            return;
        }
    }
    start(request, esk_broker_group_join, assigned);
}

/* --- A member's heartbeat --- */

enum esk_err eski_group_heartbeat_read(struct esk_request *request,
                                       const struct esk_json_value *body, struct esk_error *error) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value value;
    int64_t generation = 0;
    enum esk_err err = esk_request_group(request, error);
    err = err ? err : read_member(request, body, true, error);
    if (err == ESK_OK && !esk_json_find(body, "generation", &value)) {
        err = esk_body_missing("generation", error);
    }
    if (err == ESK_OK) {
        err = esk_body_integer("generation", &value, 0, INT64_MAX, &generation, error);
    }
    int64_t released = 0;
    call->member.hands_over = err == ESK_OK && esk_body_find(body, "released_generation", &value);
    if (call->member.hands_over) {
        err = esk_body_integer("released_generation", &value, 0, generation, &released, error);
    }
    call->member.known_generation = (uint64_t)generation;
    call->member.released_generation = (uint64_t)released;
    return err;
}

static void on_heartbeat(struct esk_member_operation *operation, enum esk_err err) {
    static const char *const texts[] = {
        [ESK_MEMBER_OK] = "ok",
        [ESK_MEMBER_REBALANCE_REQUIRED] = "rebalance_required",
        [ESK_MEMBER_UNKNOWN] = "unknown_member",
        [ESK_MEMBER_HANDOVER] = "handover",
    };
    struct esk_request *request = request_of(operation);
    if (err) {
        esk_respond_error(request, err, &operation->error);
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "status");
    esk_json_write_text(&writer, texts[operation->status]);
    if (operation->status != ESK_MEMBER_UNKNOWN) {
        esk_json_write_key(&writer, "generation");
        esk_json_write_uint64(&writer, operation->generation);
    }
    if (operation->hands_over) {
        esk_json_add_uint64(&writer, "member_timeout_ms",
                            esk_broker_shard_options(request->broker)->member_timeout_ms);
    }
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

void eski_group_heartbeat_run(struct esk_request *request) {
    start(request, esk_broker_group_heartbeat, on_heartbeat);
}

/* --- Leaving a group, fetching an assignment and deleting a group --- */

static void emptied(struct esk_member_operation *operation, enum esk_err err) {
    struct esk_request *request = request_of(operation);
    if (err) {
        esk_respond_error(request, err, &operation->error);
        return;
    }
    esk_respond_empty(request);
}

enum esk_err eski_group_leave_read(struct esk_request *request, const struct esk_json_value *body,
                                   struct esk_error *error) {
    enum esk_err err = esk_request_group(request, error);
    return err ? err : read_member(request, body, true, error);
}

void eski_group_leave_run(struct esk_request *request) {
    start(request, esk_broker_group_leave, emptied);
}

enum esk_err eski_group_assignment_read(struct esk_request *request, const struct esk_json_value *,
                                        struct esk_error *error) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    struct esk_query_parameter parameters[] = {{.name = "member_id", .is_text = true}};
    enum esk_err err = esk_request_group(request, error);
    err = err ? err : esk_query_read(request, parameters, 1, error);
    if (err == ESK_OK && !parameters[0].is_given) {
        err = esk_body_missing("member_id", error);
    }
    call->member.member_id = parameters[0].text;
    return err;
}

void eski_group_assignment_run(struct esk_request *request) {
    start(request, esk_broker_group_assignment, assigned);
}

void eski_group_delete_run(struct esk_request *request) {
    start(request, esk_broker_group_delete, emptied);
}

/* --- resetting committed offsets --- */

struct reset_call {
    struct esk_request *request;
    struct esk_offset_reset reset;
};

enum esk_err eski_reset_offsets_read(struct esk_request *request, const struct esk_json_value *body,
                                     struct esk_error *error) {
    struct reset_call *call = esk_request_call(request, sizeof *call);
    struct esk_json_value value;
    struct esk_slice *topic = &call->reset.topic;
    enum esk_err err =
        esk_json_find(body, "topic", &value) ? ESK_OK : esk_body_missing("topic", error);
    err = err ? err : esk_body_text("topic", &value, topic, error);
    err = err ? err : esk_topic_name_check(*topic, error);
    return err ? err : esk_request_keep(request, topic, error);
}

static void moved(struct esk_offset_reset *reset, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(reset, struct reset_call, reset)->request;
    if (err) {
        esk_respond_error(request, err, &reset->error);
        return;
    }
    struct esk_json_writer writer = esk_respond_begin(request);
    esk_json_open_object(&writer);
    esk_json_write_key(&writer, "topic");
    esk_json_write_string(&writer, reset->topic);
    esk_json_write_key(&writer, "groups");
    esk_json_write_uint64(&writer, reset->groups);
    esk_json_close_object(&writer);
    esk_respond(request, 200);
}

void eski_reset_offsets_run(struct esk_request *request) {
    struct reset_call *call = esk_request_call(request, sizeof *call);
    request->target = call->reset.topic;
    call->reset.done = moved;
    esk_broker_offset_reset(request->broker, &call->reset);
}
