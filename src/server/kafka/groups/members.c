/* SPDX-License-Identifier: Apache-2.0 */
/* JoinGroup, SyncGroup, Heartbeat and LeaveGroup: the classic group protocol, with static
 * membership (KIP-345). Each request becomes one esk_broker_classic_call. */
#include "broker/groups/classic.h"
#include "server/kafka/groups/translation_private.h"

#define JOIN_ID_FIRST_VERSION 4      /* KIP-394: a new member first requests its id. */
#define JOIN_NULL_PROTOCOL_VERSION 7 /* KIP-559: the protocol name may be null. */
#define JOIN_SKIP_VERSION 9          /* KIP-814: the response has SkipAssignment. */
#define SYNC_PROTOCOL_VERSION 5      /* KIP-559: the protocol type and name are required. */
#define LEAVE_MANY_VERSION 3         /* KIP-345: one request may name several members. */

typedef void respond_function(struct esk_kafka_call *call, const struct esk_classic_call *classic,
                              int16_t code);

struct member_call {
    struct esk_kafka_call *call;
    struct esk_classic_operation operation;
    respond_function *respond;
};

static void answered(struct esk_group_request *request, enum esk_err err) {
    struct member_call *own = ESK_CONTAINER(request, struct member_call, operation.request);
    /* Copied because responding frees `own`. */
    struct esk_arena arena = own->operation.call.answer.arena;
    own->call->expedite = nullptr;
    own->respond(own->call, &own->operation.call,
                 eski_kafka_group_code(own->call, err, &request->error));
    esk_arena_fini(&arena);
}

static void expedite(struct esk_kafka_call *call) {
    esk_broker_classic_cancel(call->state);
}

static void new_member_call(struct esk_kafka_call *call, struct esk_slice group,
                            const struct esk_classic_call *classic, respond_function *respond) {
    struct member_call *own;
    ESK_KAFKA_NEW(call, own, 1);
    own->call = call;
    own->respond = respond;
    own->operation.request = eski_kafka_group_request(call, group, answered);
    own->operation.call = *classic;
    own->operation.call.connection = call->session->number;
    if (classic->action == ESK_CLASSIC_JOIN) {
        own->operation.readable = eski_kafka_readable(call);
    }
    call->state = &own->operation;
    call->expedite = classic->action == ESK_CLASSIC_JOIN || classic->action == ESK_CLASSIC_SYNC
                         ? expedite
                         : nullptr;
    esk_broker_classic_call(call->broker, &own->operation);
}

/* --- JoinGroup --- */

static void respond_join(struct esk_kafka_call *call, const struct esk_classic_call *classic,
                         int16_t code) {
    const struct esk_classic_answer *answer = &classic->answer;
    struct esk_kafka_join_group_response_join_group_response_member *members;
    ESK_KAFKA_NEW(call, members, answer->member_count);
    for (uint32_t i = 0; i < answer->member_count; i++) {
        members[i].member_id = answer->members[i].id;
        members[i].group_instance_id = answer->members[i].instance_id;
        members[i].metadata = answer->members[i].bytes;
    }
    const struct esk_kafka_join_group_response response = {
        .error_code = code,
        .generation_id = code == 0 ? answer->generation : -1,
        .protocol_type = answer->protocol_type,
        .protocol_name = call->version < JOIN_NULL_PROTOCOL_VERSION
                             ? eski_never_null(answer->protocol)
                             : answer->protocol,
        .leader = code == 0 ? answer->leader : esk_slice_text(""),
        .skip_assignment = answer->skips_assignment,
        .member_id = answer->member_id.data != nullptr ? answer->member_id : classic->member.id,
        .members = {members, (int32_t)answer->member_count},
    };
    esk_kafka_answer(call, &response);
}

void esk_kafka_join_group(struct esk_kafka_call *call) {
    const struct esk_kafka_join_group_request *request = call->request;
    struct esk_member_protocol *protocols;
    ESK_KAFKA_NEW(call, protocols, request->protocols.count);
    for (int32_t i = 0; i < request->protocols.count; i++) {
        protocols[i].name = request->protocols.items[i].name;
        protocols[i].metadata = request->protocols.items[i].metadata;
    }
    /* Negative in version 0, which lacks the field. */
    int32_t rebalance_timeout_ms = request->rebalance_timeout_ms;
    const struct esk_classic_call classic = {
        .action = ESK_CLASSIC_JOIN,
        .member = {.id = request->member_id, .instance_id = request->group_instance_id},
        .protocol_type = request->protocol_type,
        .join.client_id = call->client_id,
        .join.host = esk_slice_text(call->session->client_host),
        .join.reason = request->reason,
        .join.session_timeout_ms = (uint32_t)request->session_timeout_ms,
        .join.rebalance_timeout_ms =
            (uint32_t)(rebalance_timeout_ms < 0 ? request->session_timeout_ms
                                                : rebalance_timeout_ms),
        .join.protocols = protocols,
        .join.protocol_count = (uint32_t)request->protocols.count,
        .join.asks_for_id = call->version >= JOIN_ID_FIRST_VERSION,
        .join.can_skip_assignment = call->version >= JOIN_SKIP_VERSION,
    };
    new_member_call(call, request->group_id, &classic, respond_join);
}

/* --- SyncGroup --- */

static void respond_sync(struct esk_kafka_call *call, const struct esk_classic_call *classic,
                         int16_t code) {
    const struct esk_kafka_sync_group_response response = {
        .error_code = code,
        .protocol_type = classic->answer.protocol_type,
        .protocol_name = classic->answer.protocol,
        .assignment = eski_never_null(classic->answer.assignment),
    };
    esk_kafka_answer(call, &response);
}

void esk_kafka_sync_group(struct esk_kafka_call *call) {
    const struct esk_kafka_sync_group_request *request = call->request;
    struct esk_classic_call classic = {
        .action = ESK_CLASSIC_SYNC,
        .member = {request->member_id, request->group_instance_id, request->generation_id},
        .protocol_type = request->protocol_type,
        .protocol = request->protocol_name,
        .peer_count = (uint32_t)request->assignments.count,
    };
    if (call->version >= SYNC_PROTOCOL_VERSION &&
        (classic.protocol_type.data == nullptr || classic.protocol.data == nullptr)) {
        respond_sync(call, &classic, eski_kafka_group_code(call, ESK_ERR_GROUP_PROTOCOL, nullptr));
        return;
    }
    ESK_KAFKA_NEW(call, classic.peers, classic.peer_count);
    for (uint32_t i = 0; i < classic.peer_count; i++) {
        classic.peers[i].id = request->assignments.items[i].member_id;
        classic.peers[i].bytes = request->assignments.items[i].assignment;
    }
    new_member_call(call, request->group_id, &classic, respond_sync);
}

/* --- Heartbeat --- */

static void respond_heartbeat(struct esk_kafka_call *call, const struct esk_classic_call *,
                              int16_t code) {
    esk_kafka_answer(call, &(struct esk_kafka_heartbeat_response){.error_code = code});
}

void esk_kafka_heartbeat(struct esk_kafka_call *call) {
    const struct esk_kafka_heartbeat_request *request = call->request;
    const struct esk_classic_call classic = {
        .action = ESK_CLASSIC_HEARTBEAT,
        .member = {request->member_id, request->group_instance_id, request->generation_id},
    };
    new_member_call(call, request->group_id, &classic, respond_heartbeat);
}

/* --- LeaveGroup --- */

static void respond_leave(struct esk_kafka_call *call, const struct esk_classic_call *classic,
                          int16_t code) {
    struct esk_kafka_leave_group_response response = {.error_code = code};
    struct esk_kafka_leave_group_response_member_response *members;
    response.members.count = code == 0 ? (int32_t)classic->peer_count : 0;
    response.members.items = ESK_KAFKA_NEW(call, members, response.members.count);
    for (int32_t i = 0; i < response.members.count; i++) {
        members[i].member_id = classic->peers[i].id;
        members[i].group_instance_id = classic->peers[i].instance_id;
        members[i].error_code = eski_kafka_group_code(call, classic->peers[i].err, nullptr);
    }
    if (call->version < LEAVE_MANY_VERSION && code == 0) {
        response.error_code = members[0].error_code;
    }
    esk_kafka_answer(call, &response);
}

void esk_kafka_leave_group(struct esk_kafka_call *call) {
    const struct esk_kafka_leave_group_request *request = call->request;
    bool is_one = call->version < LEAVE_MANY_VERSION;
    struct esk_classic_call classic = {
        .action = ESK_CLASSIC_LEAVE,
        .peer_count = is_one ? 1 : (uint32_t)request->members.count,
    };
    ESK_KAFKA_NEW(call, classic.peers, classic.peer_count);
    if (is_one) {
        classic.peers[0].id = request->member_id;
    }
    for (int32_t i = 0; i < request->members.count; i++) {
        classic.peers[i].id = request->members.items[i].member_id;
        classic.peers[i].instance_id = request->members.items[i].group_instance_id;
        classic.peers[i].reason = request->members.items[i].reason;
    }
    new_member_call(call, request->group_id, &classic, respond_leave);
}
