/* SPDX-License-Identifier: Apache-2.0 */
/* StreamsGroupHeartbeat (KIP-1071). If the response reports missing internal topics, the topics are
 * created before the response is sent, so that the next heartbeat can be assigned tasks. Warm-up
 * tasks are never assigned. */
#include "server/kafka/server_assigned/server_assigned_private.h"

#include "broker/groups/settings.h"
#include "model/limits.h"

#define STATUS_SHUTDOWN 4
#define TASK_OFFSETS_MAX 10000 /* Further rows of one report are ignored. */
#define OFFSET_OF_RUNNING_TASK (-2)

typedef struct esk_kafka_streams_group_heartbeat_request heartbeat_request;
typedef struct esk_kafka_streams_group_heartbeat_request_task_ids owned_tasks;
typedef struct esk_kafka_streams_group_heartbeat_response heartbeat_response;
typedef struct esk_kafka_streams_group_heartbeat_response_task_ids response_tasks;
typedef struct esk_kafka_streams_group_heartbeat_response_topic_partition response_topic;
typedef struct esk_kafka_streams_group_heartbeat_response_status response_status;

/* --- Building the heartbeat's response --- */

static const response_tasks *fill_tasks(const struct eski_heartbeat *heartbeat,
                                        struct esk_slice tasks, uint64_t role, int32_t *count) {
    const struct eski_partition_lists runs = eski_task_partition_lists(
        heartbeat->call, esk_group_metadata_of(&heartbeat->operation.membership).layout, tasks,
        role);
    response_tasks *reported;
    ESK_KAFKA_NEW(heartbeat->call, reported, runs.count);
    for (int32_t i = 0; i < runs.count; i++) {
        reported[i] = (response_tasks){
            runs.items[i].name, {runs.items[i].partitions, runs.items[i].count}, nullptr};
    }
    *count = runs.count;
    return reported;
}

static const response_topic *fill_inputs(const struct eski_heartbeat *heartbeat,
                                         struct esk_slice tasks, uint64_t role, int32_t *count) {
    const struct esk_server_assigned_operation *operation = &heartbeat->operation;
    struct esk_slice inputs =
        esk_topology_inputs(esk_group_metadata_of(&operation->membership).layout, tasks, role,
                            operation->directory, &heartbeat->call->arena);
    const struct eski_partition_lists runs =
        eski_topic_partition_lists(heartbeat->call, operation->directory, inputs);
    response_topic *reported;
    ESK_KAFKA_NEW(heartbeat->call, reported, runs.count);
    for (int32_t i = 0; i < runs.count; i++) {
        reported[i] = (response_topic){
            runs.items[i].name, {runs.items[i].partitions, runs.items[i].count}, nullptr};
    }
    *count = runs.count;
    return reported;
}

static void fill_endpoints(const struct eski_heartbeat *heartbeat, heartbeat_response *response) {
    const struct esk_membership *membership = &heartbeat->operation.membership;
    struct esk_kafka_streams_group_heartbeat_response_endpoint_to_partitions *reported =
        ESK_KAFKA_ITEMS(heartbeat->call, response->partitions_by_user_endpoint,
                        membership->member_count);
    for (uint32_t m = 0; m < membership->member_count; m++) {
        const struct esk_member_state member_state = esk_member_state_of(&membership->members[m]);
        struct esk_reader endpoint = esk_reader(member_state.attributes[ESK_ATTRIBUTE_ENDPOINT]);
        if (esk_reader_left(&endpoint) == 0) {
            response->partitions_by_user_endpoint.count--;
            continue;
        }
        reported->user_endpoint.port = esk_read_u16(&endpoint);
        reported->user_endpoint.host = esk_read_bytes(&endpoint, esk_reader_left(&endpoint));
        reported->active_partitions.items =
            fill_inputs(heartbeat, member_state.assigned, 0, &reported->active_partitions.count);
        reported->standby_partitions.items =
            fill_inputs(heartbeat, member_state.assigned, ESK_TOPIC_STANDBY,
                        &reported->standby_partitions.count);
        reported++;
    }
}

static heartbeat_response unchanged_response(void) {
    return (heartbeat_response){
        .member_id = esk_slice_text(""),
        .acceptable_recovery_lag = -1,
        .active_tasks.count = -1,
        .standby_tasks.count = -1,
        .warmup_tasks.count = -1,
        .partitions_by_user_endpoint.count = -1,
    };
}

static void fill_status(struct esk_kafka_call *call,
                        const struct esk_group_metadata *group_metadata,
                        struct eski_outcome refusal, heartbeat_response *response) {
    response_status *status =
        ESK_KAFKA_ITEMS(call, response->status,
                        (group_metadata->streams_status != ESK_STREAMS_STATUS_NONE) +
                            group_metadata->is_shutting_down);
    struct esk_slice text = group_metadata->streams_status_text;
    if (refusal.code != 0) {
        text = esk_kafka_format(call, "%.*s; they cannot be created: %.*s", (int)text.size,
                                (const char *)text.data, (int)refusal.message.size,
                                (const char *)refusal.message.data);
    }
    if (group_metadata->streams_status != ESK_STREAMS_STATUS_NONE) {
        *status++ = (response_status){(int8_t)group_metadata->streams_status, text, nullptr};
    }
    if (group_metadata->is_shutting_down) {
        *status = (response_status){
            STATUS_SHUTDOWN, esk_slice_text("a member asked the whole application to shut down"),
            nullptr};
    }
}

/* Responds to a current member. `refusal` is the result of creating the internal topics. */
static void answer_member(void *context, struct eski_outcome refusal) {
    struct eski_heartbeat *heartbeat = context;
    const struct esk_server_assigned_operation *operation = &heartbeat->operation;
    const struct esk_group_settings *settings = esk_broker_group_settings(heartbeat->call->broker);
    const struct esk_group_metadata group_metadata = esk_group_metadata_of(&operation->membership);
    const struct esk_member_state member_state = esk_member_state_of(&operation->member);
    heartbeat_response response = unchanged_response();
    response.member_id = member_state.name;
    response.member_epoch = member_state.epoch;
    response.heartbeat_interval_ms = eski_heartbeat_interval_ms(heartbeat, &member_state);
    response.task_offset_interval_ms = (int32_t)esk_group_setting(
        settings, operation->request.group, ESK_GROUP_STREAMS_TASK_OFFSET_INTERVAL_MS);
    response.acceptable_recovery_lag = esk_group_setting(settings, operation->request.group,
                                                         ESK_GROUP_STREAMS_ACCEPTABLE_RECOVERY_LAG);
    response.endpoint_information_epoch = group_metadata.endpoints_epoch;
    fill_status(heartbeat->call, &group_metadata, refusal, &response);
    if (eski_heartbeat_sends_assignment(heartbeat, &member_state)) {
        response.active_tasks.items =
            fill_tasks(heartbeat, member_state.assigned, 0, &response.active_tasks.count);
        response.standby_tasks.items = fill_tasks(heartbeat, member_state.assigned,
                                                  ESK_TOPIC_STANDBY, &response.standby_tasks.count);
        response.warmup_tasks.count = 0;
    }
    if (operation->membership.member_count > 0) {
        fill_endpoints(heartbeat, &response);
    }
    eski_heartbeat_answer(heartbeat, &response);
}

static void respond_to_member(struct eski_heartbeat *heartbeat, struct eski_outcome outcome) {
    const struct esk_server_assigned_operation *operation = &heartbeat->operation;
    const struct esk_group_metadata group_metadata = esk_group_metadata_of(&operation->membership);
    if (group_metadata.streams_status == ESK_STREAMS_STATUS_INTERNAL_TOPICS) {
        eski_topology_create_topics(heartbeat->call, group_metadata.layout, answer_member,
                                    heartbeat);
        return;
    }
    if (operation->member.member_state != nullptr) {
        answer_member(heartbeat, ESKI_ACCEPTED);
        return;
    }
    heartbeat_response response = unchanged_response();
    response.error_code = outcome.code;
    response.error_message = outcome.message;
    if (outcome.code == 0) {
        response.member_id = operation->call.name;
        response.member_epoch = operation->call.epoch;
    }
    eski_heartbeat_answer(heartbeat, &response);
}

/* --- Handling the heartbeat request --- */

static void add_tasks(struct esk_buffer *heap, const owned_tasks *tasks, int32_t count,
                      uint64_t role) {
    for (int32_t t = 0; t < count; t++) {
        uint64_t id = esk_subtopology_id(tasks[t].subtopology_id) | role;
        for (int32_t p = 0; p < tasks[t].partitions.count; p++) {
            esk_partition_set_add(heap, id, (uint32_t)tasks[t].partitions.items[p]);
        }
    }
}

static struct esk_slice read_task_offsets(struct esk_kafka_call *call) {
    const heartbeat_request *request = call->request;
    struct esk_buffer heap = {0};
    for (int32_t i = 0; i < request->task_offsets.count && i < TASK_OFFSETS_MAX; i++) {
        const struct esk_kafka_streams_group_heartbeat_request_task_offset *given =
            &request->task_offsets.items[i];
        const struct esk_task_offset row = {
            esk_topic_partition_pack(esk_subtopology_id(given->subtopology_id),
                                     (uint32_t)given->partition),
            given->offset == OFFSET_OF_RUNNING_TASK ? ESK_TASK_OFFSET_LATEST : given->offset};
        if ((uint32_t)given->partition < ESK_TOPIC_PARTITIONS_MAX) {
            esk_task_offsets_add(&heap, row);
        }
    }
    return esk_task_offsets_seal(&heap, &call->arena);
}

static void read_changes(struct esk_kafka_call *call,
                         struct esk_server_assigned_call *member_call) {
    const heartbeat_request *request = call->request;
    struct esk_buffer bytes = {0};
    if (request->active_tasks.count >= 0) {
        add_tasks(&bytes, request->active_tasks.items, request->active_tasks.count, 0);
        add_tasks(&bytes, request->standby_tasks.items, request->standby_tasks.count,
                  ESK_TOPIC_STANDBY);
        member_call->owned = esk_partition_set_seal(&bytes, &call->arena);
    }
    if (request->task_offsets.count >= 0) {
        member_call->task_offsets = read_task_offsets(call);
    }
    if (request->user_endpoint != nullptr) {
        esk_buffer_u16(&bytes, request->user_endpoint->port);
        esk_buffer_append(&bytes, request->user_endpoint->host.data,
                          request->user_endpoint->host.size);
        member_call->attributes[ESK_ATTRIBUTE_ENDPOINT] =
            esk_buffer_move_to_arena(&bytes, &call->arena);
    }
    for (int32_t i = 0; i < request->client_tags.count; i++) {
        esk_texts_add(&bytes, request->client_tags.items[i].key);
        esk_texts_add(&bytes, request->client_tags.items[i].value);
    }
    if (request->client_tags.count >= 0) {
        member_call->attributes[ESK_ATTRIBUTE_TAGS] =
            esk_buffer_move_to_arena(&bytes, &call->arena);
    }
}

static struct eski_outcome read_topology(struct esk_kafka_call *call,
                                         struct esk_server_assigned_call *member_call) {
    const heartbeat_request *request = call->request;
    if ((request->topology != nullptr) != (request->member_epoch == ESK_EPOCH_JOIN)) {
        return eski_outcome_refused(
            call, ESK_KAFKA_ERR_INVALID_REQUEST,
            "Topology is required when joining and not allowed in other heartbeats");
    }
    if (request->topology == nullptr) {
        return ESKI_ACCEPTED;
    }
    member_call->topology_epoch = request->topology->epoch;
    if (request->process_id.data == nullptr) {
        member_call->attributes[ESK_ATTRIBUTE_PROCESS] = request->member_id;
    }
    return eski_topology_read(call, request->topology, &member_call->topology);
}

void esk_kafka_streams_group_heartbeat(struct esk_kafka_call *call) {
    const heartbeat_request *request = call->request;
    struct esk_server_assigned_call member_call = {
        .group_protocol = ESK_GROUP_PROTOCOL_STREAMS,
        .name = request->member_id,
        .epoch = request->member_epoch,
        .rebalance_timeout_ms = request->rebalance_timeout_ms,
        .attributes[ESK_ATTRIBUTE_INSTANCE] = request->instance_id,
        .attributes[ESK_ATTRIBUTE_RACK] = request->rack_id,
        .attributes[ESK_ATTRIBUTE_PROCESS] = request->process_id,
        .shuts_down = request->shutdown_application,
    };
    read_changes(call, &member_call);
    struct eski_heartbeat *heartbeat = eski_heartbeat_create(call, request->group_id, &member_call);
    heartbeat->operation.endpoints_epoch = request->endpoint_information_epoch;
    heartbeat->respond = respond_to_member;
    struct eski_outcome outcome = eski_heartbeat_check(heartbeat, true);
    bool sends_tasks = request->active_tasks.count >= 0;
    if (sends_tasks != (request->standby_tasks.count >= 0) ||
        sends_tasks != (request->warmup_tasks.count >= 0)) {
        outcome = eski_outcome_refused(
            call, ESK_KAFKA_ERR_INVALID_REQUEST,
            "ActiveTasks, StandbyTasks and WarmupTasks must all be set or all be null");
    }
    eski_heartbeat_send(
        heartbeat, outcome.code != 0 ? outcome : read_topology(call, &heartbeat->operation.call));
}
