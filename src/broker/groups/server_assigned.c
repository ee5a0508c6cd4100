/* SPDX-License-Identifier: Apache-2.0 */
/* Handles the calls of Kafka members of server-assigned groups in the coordinator. Most calls are
 * heartbeats that change nothing, and are answered directly from the stored state. The others are
 * queued for the group's next rebalance round. */
#include "broker/groups/server_assigned.h"

#include "broker/groups/server_assigned_private.h"
#include "broker/offsets/offsets_view.h"

#include <stdlib.h>

struct esk_topic_directory *
eski_topic_directory_current(struct eski_group_coordinator *coordinator) {
    const struct esk_broker_shard *shard = coordinator->shard;
    const struct esk_slice name = esk_slice_text(ESK_OFFSETS_VIEW_NAME);
    const struct esk_topic_groups groups = esk_offsets_view_groups(shard, name);
    struct esk_listed_topic view = {
        .id = groups.first, .partition_count = groups.count, .name = name, .is_internal = true};
    memcpy(view.uuid.bytes, ESK_OFFSETS_VIEW_UUID, ESK_UUID_BYTES);
    esk_topic_directory_refresh(&coordinator->directory, &shard->catalogue,
                                groups.count > 0 ? &view : nullptr);
    return coordinator->directory;
}

bool eski_member_needs_round(struct eski_consumer_group *group,
                             const struct esk_group_member *member) {
    const struct esk_consumer_group_state *state = eski_consumer_group_get_state(group);
    const struct esk_group_metadata group_metadata = esk_group_metadata_of(&state->membership);
    const struct esk_member_state member_state = esk_member_state_of(member);
    const struct eski_member_session *session = esk_u64_map_get(&group->sessions, member->id);
    if (group->topics_fingerprint !=
            eski_topic_directory_current(group->coordinator)->fingerprint ||
        group_metadata.streams_status == ESK_STREAMS_STATUS_DELAY ||
        (group_metadata.is_streams &&
         group_metadata.standby_count !=
             eski_consumer_group_setting(group, ESK_GROUP_STREAMS_NUM_STANDBY_REPLICAS))) {
        return true;
    }
    bool waits_in_vain = session != nullptr && session->idle_revision == group->revision &&
                         group->generation == state->generation;
    return !esk_member_state_is_reconciled(&member_state, state->generation) && !waits_in_vain;
}

/* --- Heartbeats, and calls of classic members --- */

static void copy_outcome(const struct eski_coordinator_op *op,
                         struct esk_server_assigned_operation *operation, bool is_whole) {
    const struct esk_consumer_group_state *state = eski_coordinator_op_group_state(op);
    operation->generation = state->generation;
    operation->directory = esk_topic_directory_retain(
        eski_topic_directory_current(op->coordinator->owned->coordinator));
    if (is_whole) {
        operation->membership = esk_membership_copy(&state->membership);
    } else {
        operation->membership.group_metadata = esk_block_retain(state->membership.group_metadata);
    }
}

void eski_server_assigned_answer(struct eski_coordinator_op *op,
                                 struct esk_server_assigned_call *call, enum esk_err err) {
    if (err == ESK_OK && call->group_protocol != ESK_GROUP_PROTOCOL_CLASSIC &&
        call->member_id != 0) {
        struct esk_server_assigned_operation *operation =
            ESK_CONTAINER(call, struct esk_server_assigned_operation, call);
        const struct esk_membership *membership = &eski_coordinator_op_group_state(op)->membership;
        const struct esk_group_metadata group_metadata = esk_group_metadata_of(membership);
        operation->member.member_state = esk_block_retain(
            membership->members[esk_membership_find(membership, call->member_id)].member_state);
        copy_outcome(op, operation,
                     group_metadata.is_streams &&
                         (group_metadata.endpoints_epoch != operation->endpoints_epoch ||
                          call->epoch == ESK_EPOCH_JOIN));
    }
    eski_coordinator_op_complete(op, err);
}

void eski_server_assigned_submit(struct eski_coordinator_op *op,
                                 struct esk_server_assigned_call *call) {
    struct esk_group_request *request = op->request;
    struct eski_consumer_group *group =
        eski_consumer_group_obtain(op->coordinator, request->group, op->partition);
    const struct esk_group_member *member =
        eski_member_named(eski_coordinator_op_group_state(op), call->name);
    if (member != nullptr) {
        const struct esk_member_state member_state = esk_member_state_of(member);
        eski_member_session_renew(group, member);
        if (esk_server_assigned_is_routine(&member_state, call) &&
            !eski_member_needs_round(group, member)) {
            call->member_id = member->id;
            eski_member_session_keep_task_offsets(group, member, call);
            eski_server_assigned_answer(op, call, ESK_OK);
            return;
        }
    }
    struct eski_member_job *job = esk_alloc(sizeof(*job));
    *job = (struct eski_member_job){
        .action = ESKI_CALL,
        .op = op,
        .call = call,
        .group = request->group,
        .owner = request->owner,
        .admin = request->admin,
    };
    eski_consumer_group_enqueue(group, job);
}

static void run_heartbeat(struct eski_coordinator_op *op) {
    struct esk_group_request *request = op->request;
    struct esk_server_assigned_call *call =
        &ESK_CONTAINER(request, struct esk_server_assigned_operation, request)->call;
    bool is_new = eski_coordinator_op_group_state(op) == nullptr;
    if (is_new && !esk_server_assigned_call_joins(call)) {
        eski_coordinator_op_complete(op, eski_unknown_group_error(request->group, &request->error));
    } else if (is_new && !eski_groups_have_room(op->coordinator, 0)) {
        eski_coordinator_op_complete(op, esk_fail(&request->error, ESK_ERR_UNAVAILABLE,
                                                  "the memory for groups and commits is full; "
                                                  "delete unused groups or raise --memory"));
    } else if (!esk_server_assigned_call_joins(call) || eski_coordinator_op_ensure_owner(op)) {
        eski_server_assigned_submit(op, call);
    }
}

static void send_operation(struct esk_broker_shard *shard,
                           struct esk_server_assigned_operation *operation,
                           void (*run)(struct eski_coordinator_op *op)) {
    struct eski_coordinator_op *op = esk_alloc_zeroed(1, sizeof(*op));
    op->request = &operation->request;
    op->run = run;
    eski_coordinator_op_send(shard, op);
}

void esk_broker_server_assigned_heartbeat(struct esk_broker_shard *shard,
                                          struct esk_server_assigned_operation *operation) {
    if (operation->call.name.size == 0) {
        uint8_t random[ESK_UUID_BYTES];
        esk_random_bytes(shard->broker->options.platform, random, sizeof(random));
        esk_uuid_text(random, operation->made_name);
        operation->call.name = esk_slice_text(operation->made_name);
    }
    send_operation(shard, operation, run_heartbeat);
}

/* --- Describing a server-assigned group --- */

enum esk_group_phase eski_server_assigned_phase(const struct esk_consumer_group_state *state) {
    const struct esk_membership *membership = &state->membership;
    if (membership->member_count == 0) {
        return ESK_GROUP_EMPTY;
    }
    if (esk_group_metadata_of(membership).streams_status != ESK_STREAMS_STATUS_NONE) {
        return ESK_GROUP_NOT_READY;
    }
    for (uint32_t m = 0; membership->group_metadata != nullptr && m < membership->member_count;
         m++) {
        const struct esk_member_state member_state = esk_member_state_of(&membership->members[m]);
        if (member_state.has_left_temporarily ||
            !esk_member_state_is_reconciled(&member_state, state->generation)) {
            return ESK_GROUP_RECONCILING;
        }
    }
    return ESK_GROUP_STABLE;
}

static void run_description(struct eski_coordinator_op *op) {
    struct esk_group_request *request = op->request;
    struct esk_server_assigned_operation *operation =
        ESK_CONTAINER(request, struct esk_server_assigned_operation, request);
    const struct esk_consumer_group_state *state = eski_coordinator_op_group_state(op);
    bool is_classic =
        eski_has_classic_members(eski_consumer_group_find(op->coordinator, request->group));
    enum esk_err err = ESK_OK;
    if (state == nullptr && !is_classic) {
        err = eski_unknown_group_error(request->group, &request->error);
    } else if (is_classic || state->generation == 0 || state->classic_metadata != nullptr) {
        err = esk_fail(&request->error, ESK_ERR_NOT_FOUND,
                       "the group is of another type; ListGroups shows its type");
    } else {
        operation->phase = eski_server_assigned_phase(state);
        copy_outcome(op, operation, true);
    }
    eski_coordinator_op_complete(op, err);
}

void esk_broker_server_assigned_describe(struct esk_broker_shard *shard,
                                         struct esk_server_assigned_operation *operation) {
    send_operation(shard, operation, run_description);
}

void esk_server_assigned_operation_fini(struct esk_server_assigned_operation *operation) {
    esk_block_release(operation->member.member_state);
    esk_membership_fini(&operation->membership);
    esk_topic_directory_release(operation->directory);
}
