/* SPDX-License-Identifier: Apache-2.0 */
/* ConsumerGroupHeartbeat and ConsumerGroupDescribe (KIP-848). */
#include "server/kafka/server_assigned/server_assigned_private.h"

#include "base/regex.h"
#include "server/kafka/protocol/topic_lookup.h"

#include <inttypes.h>
#include <stdlib.h>

#define OWN_MEMBER_ID_VERSION 1 /* KIP-1082; in version 0 the broker generates the member id. */

typedef struct esk_kafka_consumer_group_heartbeat_request heartbeat_request;
typedef struct esk_kafka_consumer_group_describe_response_assignment shown_assignment;
typedef struct esk_kafka_consumer_group_describe_response_member shown_member;
typedef struct esk_kafka_consumer_group_describe_response_described_group shown_group;

/* --- ConsumerGroupHeartbeat --- */

/* Checks the names to which the member has subscribed earlier. A topic that it may no longer
 * describe is taken from it, so no Fetch would report the loss. */
static struct eski_outcome check_stored_names(struct esk_kafka_call *call,
                                              const struct esk_member_state *member_state) {
    struct eski_outcome outcome = ESKI_ACCEPTED;
    struct esk_slice names = member_state->attributes[ESK_ATTRIBUTE_TOPICS], name;
    while (!call->caller->admin && outcome.code == 0 && esk_texts_next(&names, &name)) {
        outcome = eski_require_readable(call, name);
    }
    return outcome;
}

static void respond_to_consumer(struct eski_heartbeat *heartbeat, struct eski_outcome outcome) {
    const struct esk_server_assigned_operation *operation = &heartbeat->operation;
    const struct esk_member_state member_state = esk_member_state_of(&operation->member);
    bool stays = operation->member.member_state != nullptr;
    if (outcome.code == 0 && stays && operation->call.epoch >= 0) {
        outcome = check_stored_names(heartbeat->call, &member_state);
    }
    struct esk_kafka_consumer_group_heartbeat_response response = {
        .error_code = outcome.code, .error_message = outcome.message};
    struct esk_kafka_consumer_group_heartbeat_response_assignment assignment = {0};
    if (outcome.code == 0) {
        response.member_id = operation->call.name;
        response.member_epoch = stays ? member_state.epoch : operation->call.epoch;
        response.heartbeat_interval_ms =
            stays ? eski_heartbeat_interval_ms(heartbeat, &member_state) : 0;
    }
    if (outcome.code == 0 && stays && eski_heartbeat_sends_assignment(heartbeat, &member_state)) {
        const struct eski_partition_lists runs = eski_topic_partition_lists(
            heartbeat->call, operation->directory, member_state.assigned);
        struct esk_kafka_consumer_group_heartbeat_response_topic_partitions *topics =
            ESK_KAFKA_ITEMS(heartbeat->call, assignment.topic_partitions, runs.count);
        for (int32_t t = 0; t < runs.count; t++) {
            topics[t].topic_id = runs.items[t].uuid;
            topics[t].partitions.items = runs.items[t].partitions;
            topics[t].partitions.count = runs.items[t].count;
        }
        response.assignment = &assignment;
    }
    eski_heartbeat_answer(heartbeat, &response);
}

static struct esk_slice owned_partitions(struct esk_kafka_call *call,
                                         const heartbeat_request *request) {
    struct esk_buffer heap = {0};
    for (int32_t t = 0; t < request->topic_partitions.count; t++) {
        const struct esk_kafka_consumer_group_heartbeat_request_topic_partitions *owned =
            &request->topic_partitions.items[t];
        struct esk_topic_view topic;
        bool exists = esk_kafka_find_topic_uuid(call, owned->topic_id.bytes, &topic);
        for (int32_t p = 0; exists && p < owned->partitions.count; p++) {
            esk_partition_set_add(&heap, topic.groups.first, (uint32_t)owned->partitions.items[p]);
        }
    }
    return request->topic_partitions.count < 0 ? esk_slice(nullptr, 0)
                                               : esk_partition_set_seal(&heap, &call->arena);
}

static struct esk_slice subscribed_names(struct esk_kafka_call *call,
                                         const heartbeat_request *request) {
    struct esk_buffer names = {0};
    for (int32_t t = 0; t < request->subscribed_topic_names.count; t++) {
        esk_texts_add(&names, request->subscribed_topic_names.items[t]);
    }
    return request->subscribed_topic_names.count < 0
               ? esk_slice(nullptr, 0)
               : esk_buffer_move_to_arena(&names, &call->arena);
}

static struct eski_outcome check_subscription(struct esk_kafka_call *call,
                                              const heartbeat_request *request) {
    struct eski_outcome outcome = ESKI_ACCEPTED;
    if (request->member_epoch == ESK_EPOCH_JOIN && request->subscribed_topic_names.count < 0 &&
        request->subscribed_topic_regex.data == nullptr) {
        return eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                    "a join needs SubscribedTopicNames or SubscribedTopicRegex");
    }
    if (request->server_assignor.data != nullptr &&
        !esk_slice_equal(request->server_assignor, esk_slice_text(ESK_ASSIGNOR_UNIFORM)) &&
        !esk_slice_equal(request->server_assignor, esk_slice_text(ESK_ASSIGNOR_RANGE))) {
        return eski_outcome_refused(call, ESK_KAFKA_ERR_UNSUPPORTED_ASSIGNOR,
                                    "group.remote.assignor must be uniform or range");
    }
    if (request->subscribed_topic_regex.size > 0) {
        struct esk_regex *pattern = nullptr;
        struct esk_error error;
        outcome = eski_outcome_of(
            call, esk_regex_compile(request->subscribed_topic_regex, &pattern, &error), &error,
            ESK_KAFKA_ERR_INVALID_REGULAR_EXPRESSION);
        esk_regex_destroy(pattern);
    }
    for (int32_t t = 0; t < request->subscribed_topic_names.count && outcome.code == 0; t++) {
        outcome = eski_require_readable(call, request->subscribed_topic_names.items[t]);
    }
    return outcome;
}

void esk_kafka_consumer_group_heartbeat(struct esk_kafka_call *call) {
    const heartbeat_request *request = call->request;
    const struct esk_server_assigned_call member_call = {
        .group_protocol = ESK_GROUP_PROTOCOL_CONSUMER,
        .name = request->member_id,
        .epoch = request->member_epoch,
        .rebalance_timeout_ms = request->rebalance_timeout_ms,
        .attributes[ESK_ATTRIBUTE_INSTANCE] = request->instance_id,
        .attributes[ESK_ATTRIBUTE_RACK] = request->rack_id,
        .attributes[ESK_ATTRIBUTE_TOPICS] = subscribed_names(call, request),
        .attributes[ESK_ATTRIBUTE_PATTERN] = request->subscribed_topic_regex,
        .attributes[ESK_ATTRIBUTE_READABLE] = eski_kafka_readable(call),
        .attributes[ESK_ATTRIBUTE_ASSIGNOR] = request->server_assignor,
        .owned = owned_partitions(call, request),
    };
    struct eski_heartbeat *heartbeat = eski_heartbeat_create(call, request->group_id, &member_call);
    struct eski_outcome outcome =
        eski_heartbeat_check(heartbeat, call->version >= OWN_MEMBER_ID_VERSION);
    heartbeat->respond = respond_to_consumer;
    eski_heartbeat_send(heartbeat, outcome.code != 0 || member_call.epoch < 0
                                       ? outcome
                                       : check_subscription(call, request));
}

/* --- ConsumerGroupDescribe --- */

static shown_assignment show_partitions(struct esk_kafka_call *call,
                                        const struct esk_topic_directory *directory,
                                        struct esk_slice partition_set) {
    const struct eski_partition_lists runs =
        eski_topic_partition_lists(call, directory, partition_set);
    shown_assignment assignment = {0};
    struct esk_kafka_consumer_group_describe_response_topic_partitions *topics =
        ESK_KAFKA_ITEMS(call, assignment.topic_partitions, runs.count);
    for (int32_t t = 0; t < runs.count; t++) {
        topics[t].topic_id = runs.items[t].uuid;
        topics[t].topic_name = runs.items[t].name;
        topics[t].partitions.items = runs.items[t].partitions;
        topics[t].partitions.count = runs.items[t].count;
    }
    return assignment;
}

/* Returns the member state to report. An HTTP member is given the state that it would have as a
 * Kafka consumer. */
static struct esk_member_state
shown_member_state(struct esk_kafka_call *call,
                   const struct esk_server_assigned_operation *operation,
                   const struct esk_group_member *member, struct esk_slice share) {
    struct esk_member_state member_state = esk_member_state_of(member);
    struct esk_buffer names = {0};
    if (member_state.group_protocol != ESK_GROUP_PROTOCOL_HTTP) {
        return member_state;
    }
    for (uint32_t i = 0; i < member->topic_count; i++) {
        const struct esk_listed_topic *topic = esk_u64_map_get(
            &operation->directory->by_id, operation->membership.topics[member->topics[i]].id);
        if (topic != nullptr) {
            esk_texts_add(&names, topic->name);
        }
    }
    member_state.attributes[ESK_ATTRIBUTE_TOPICS] = esk_buffer_move_to_arena(&names, &call->arena);
    member_state.name = esk_kafka_format(call, "m_%016" PRIx64, member->id);
    if (member->member_state == nullptr) {
        member_state.epoch = esk_epoch_of(operation->generation);
        member_state.assigned = share;
    }
    return member_state;
}

static void show_members(struct esk_kafka_call *call,
                         const struct esk_server_assigned_operation *operation,
                         shown_group *group) {
    const struct esk_membership *membership = &operation->membership;
    const struct esk_slice *shares = esk_membership_targets(membership, &call->arena);
    shown_member *members = ESK_KAFKA_ITEMS(call, group->members, membership->member_count);
    for (uint32_t m = 0; m < membership->member_count; m++) {
        const struct esk_member_state member_state =
            shown_member_state(call, operation, &membership->members[m], shares[m]);
        int32_t count;
        struct esk_slice *names =
            eski_texts_of(call, member_state.attributes[ESK_ATTRIBUTE_TOPICS], &count);
        members[m] = (shown_member){
            .member_id = member_state.name,
            .instance_id = member_state.attributes[ESK_ATTRIBUTE_INSTANCE],
            .rack_id = member_state.attributes[ESK_ATTRIBUTE_RACK],
            .member_epoch =
                member_state.has_left_temporarily ? ESK_EPOCH_STATIC_LEAVE : member_state.epoch,
            .client_id = eski_never_null(member_state.attributes[ESK_ATTRIBUTE_CLIENT]),
            .client_host = eski_never_null(member_state.attributes[ESK_ATTRIBUTE_HOST]),
            .subscribed_topic_names.items = names,
            .subscribed_topic_regex =
                eski_never_null(member_state.attributes[ESK_ATTRIBUTE_PATTERN]),
            .assignment =
                show_partitions(call, operation->directory,
                                esk_partition_set_union(member_state.assigned,
                                                        member_state.revoking, &call->arena)),
            .target_assignment = show_partitions(call, operation->directory, shares[m]),
            .member_type = member_state.group_protocol == ESK_GROUP_PROTOCOL_CLASSIC ? 0 : 1,
        };
        for (int32_t i = 0; i < count; i++) {
            if (esk_caller_may_describe(call->caller, names[i])) {
                names[members[m].subscribed_topic_names.count++] = names[i];
            }
        }
    }
}

static void show_group(struct esk_kafka_call *call,
                       const struct esk_server_assigned_operation *operation,
                       struct eski_outcome outcome, void *shown) {
    const struct esk_kafka_consumer_group_describe_request *request = call->request;
    const struct esk_group_metadata group_metadata = esk_group_metadata_of(&operation->membership);
    bool is_found = outcome.code == 0;
    shown_group *group = shown;
    *group = (shown_group){
        .error_code = outcome.code,
        .error_message = outcome.message,
        .group_id = operation->request.group,
        .group_state =
            esk_slice_text(is_found ? eski_kafka_group_state_names[operation->phase] : ""),
        .assignor_name =
            esk_slice_text(is_found ? esk_group_metadata_assignor(&group_metadata) : ""),
        .authorized_operations = is_found && request->include_authorized_operations
                                     ? eski_kafka_group_operations(call, operation->request.group)
                                     : ESKI_OPERATIONS_NOT_ASKED,
    };
    if (is_found) {
        group->group_epoch = group->assignment_epoch = esk_epoch_of(operation->generation);
        show_members(call, operation, group);
    }
}

static void answer_groups(struct esk_kafka_call *call, const void *groups) {
    const struct esk_kafka_consumer_group_describe_request *request = call->request;
    const struct esk_kafka_consumer_group_describe_response response = {
        .groups = {groups, request->group_ids.count}};
    esk_kafka_answer(call, &response);
}

void esk_kafka_consumer_group_describe(struct esk_kafka_call *call) {
    static const struct eski_description_ops ops = {false, sizeof(shown_group), show_group,
                                                    answer_groups};
    const struct esk_kafka_consumer_group_describe_request *request = call->request;
    eski_describe_each(call, &ops, request->group_ids.items, request->group_ids.count);
}
