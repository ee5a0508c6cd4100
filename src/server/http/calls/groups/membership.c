/* SPDX-License-Identifier: Apache-2.0 */
/* The routes for consumer group membership, for deleting a group and for resetting committed
 * offsets. */
#include "broker/groups/membership.h"
#include "server/http/calls/api_groups.h"
#include "server/http/calls/calls_private.h"

#include "model/limits.h"

#include <inttypes.h>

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

static void start(struct esk_request *request, struct esk_slice member_id,
                  void (*begin)(struct esk_broker_shard *shard,
                                struct esk_member_operation *operation),
                  void (*done)(struct esk_member_operation *operation, enum esk_err err)) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    call->member.group = request->parameters[0];
    call->member.member_id = member_id;
    call->member.owner = request->group_access.owner;
    call->member.admin = request->group_access.admin;
    call->member.done = done;
    begin(request->broker, &call->member);
}

/* --- assignment responses --- */

static void write_partition(struct esk_json_writer *writer, const void *rows, size_t index) {
    const struct esk_member_partition *row = (const struct esk_member_partition *)rows + index;
    ESK_WRITE(writer, topic_partition,
              {.topic = esk_text(row->topic), .partition = row->partition});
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
    ESK_RESPOND_IN_PIECES(request, 200, assignment,
                          {.member_id = esk_text(operation->member),
                           .generation = operation->generation,
                           .assignment = {write_partition, operation->partitions, kept}});
}

/* --- Joining a group --- */

void eski_group_join_run(struct esk_request *request) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_group_join *input = esk_input_group_join(request);
    static_assert(ESK_INPUT_GROUP_JOIN_TOPICS_MAX == ESK_MEMBER_TOPICS_MAX);
    call->member.topics = input->topics.items;
    call->member.topic_count = input->topics.count;
    for (uint32_t i = 0; i < call->member.topic_count; i++) {
        if (!esk_request_authorize(request, call->member.topics[i])) {
            return;
        }
    }
    start(request, input->member_id, esk_broker_group_join, assigned);
}

/* --- A member's heartbeat --- */

enum esk_err eski_group_heartbeat_prepare(struct esk_request *request, struct esk_error *error) {
    struct member_call *call = esk_request_call(request, sizeof *call);
    const struct esk_input_group_heartbeat *input = esk_input_group_heartbeat(request);
    call->member.known_generation = input->generation;
    call->member.hands_over = input->has_released_generation;
    call->member.released_generation = input->released_generation;
    return input->released_generation <= input->generation
               ? ESK_OK
               : esk_fail(error, ESK_ERR_INVALID,
                          "released_generation must be an integer from 0 to %" PRIu64,
                          input->generation);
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
    const uint64_t timeout_ms = esk_broker_shard_options(request->broker)->member_timeout_ms;
    ESK_RESPOND(request, 200, group_heartbeat_response,
                {.status = texts[operation->status],
                 .generation = {operation->status != ESK_MEMBER_UNKNOWN, operation->generation},
                 .member_timeout_ms = {operation->hands_over, timeout_ms}});
}

void eski_group_heartbeat_run(struct esk_request *request) {
    start(request, esk_input_group_heartbeat(request)->member_id, esk_broker_group_heartbeat,
          on_heartbeat);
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

void eski_group_leave_run(struct esk_request *request) {
    start(request, esk_input_group_leave(request)->member_id, esk_broker_group_leave, emptied);
}

void eski_group_assignment_run(struct esk_request *request) {
    start(request, esk_input_group_assignment(request)->member_id, esk_broker_group_assignment,
          assigned);
}

void eski_group_delete_run(struct esk_request *request) {
    start(request, esk_text(nullptr), esk_broker_group_delete, emptied);
}

/* --- resetting committed offsets --- */

struct reset_call {
    struct esk_request *request;
    struct esk_offset_reset reset;
};

static void moved(struct esk_offset_reset *reset, enum esk_err err) {
    struct esk_request *request = ESK_CONTAINER(reset, struct reset_call, reset)->request;
    if (err) {
        esk_respond_error(request, err, &reset->error);
        return;
    }
    ESK_RESPOND(request, 200, reset_offsets_response,
                {.topic = reset->topic, .groups = reset->groups});
}

void eski_reset_offsets_run(struct esk_request *request) {
    struct reset_call *call = esk_request_call(request, sizeof *call);
    request->target = call->reset.topic = esk_input_reset_offsets(request)->topic;
    call->reset.done = moved;
    esk_broker_offset_reset(request->broker, &call->reset);
}
