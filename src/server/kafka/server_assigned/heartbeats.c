/* SPDX-License-Identifier: Apache-2.0 */
/* Code shared by ConsumerGroupHeartbeat (KIP-848) and StreamsGroupHeartbeat (KIP-1071). */
#include "server/kafka/server_assigned/server_assigned_private.h"

#include "base/min_max.h"
#include "broker/groups/settings.h"

#include <stdcountof.h>

/* The longest heartbeat interval given to a member that does not hold its whole target assignment
 * yet, so that it soon gets the partitions that other members revoke. */
#define SHORT_INTERVAL_MS 100
#define HEARTBEATS_PER_SESSION_MIN 3
#define ATTRIBUTES_BYTES_MAX (1u << 20)

struct eski_outcome eski_kafka_group_outcome(struct esk_kafka_call *call, enum esk_err err,
                                             const struct esk_error *error) {
    if (err == ESK_OK) {
        return ESKI_ACCEPTED;
    }
    bool is_other_type = err == ESK_ERR_GROUP_PROTOCOL || err == ESK_ERR_CONFLICT;
    return (struct eski_outcome){
        eski_kafka_group_code(call, is_other_type ? ESK_ERR_NOT_FOUND : err, error),
        esk_kafka_format(call, "%s", error->text), err};
}

struct eski_outcome eski_require_readable(struct esk_kafka_call *call, struct esk_slice topic) {
    struct esk_error error;
    return eski_outcome_of(call, esk_kafka_authorize_topic(call, topic, &error), &error,
                           ESK_KAFKA_ERR_INVALID_REQUEST);
}

static void heartbeat_done(struct esk_group_request *request, enum esk_err err) {
    struct eski_heartbeat *heartbeat =
        ESK_CONTAINER(request, struct eski_heartbeat, operation.request);
    heartbeat->respond(heartbeat, eski_kafka_group_outcome(heartbeat->call, err, &request->error));
}

struct eski_heartbeat *eski_heartbeat_create(struct esk_kafka_call *call, struct esk_slice group,
                                             const struct esk_server_assigned_call *member_call) {
    struct eski_heartbeat *heartbeat;
    ESK_KAFKA_NEW(call, heartbeat, 1);
    heartbeat->call = call;
    heartbeat->operation.request = eski_kafka_group_request(call, group, heartbeat_done);
    heartbeat->operation.call = *member_call;
    heartbeat->operation.call.attributes[ESK_ATTRIBUTE_CLIENT] = call->client_id;
    heartbeat->operation.call.attributes[ESK_ATTRIBUTE_HOST] =
        esk_slice_text(call->session->client_host);
    return heartbeat;
}

static bool is_given_empty(struct esk_slice text) {
    return text.data != nullptr && text.size == 0;
}

struct eski_outcome eski_heartbeat_check(const struct eski_heartbeat *heartbeat, bool needs_name) {
    const struct esk_server_assigned_call *member_call = &heartbeat->operation.call;
    bool joins = member_call->epoch == ESK_EPOCH_JOIN;
    const struct {
        bool is_broken;
        const char *text;
    } rules[] = {
        {heartbeat->operation.request.group.size == 0, "GroupId is empty"},
        {member_call->name.size == 0 && (needs_name || !joins), "MemberId is empty"},
        {is_given_empty(member_call->attributes[ESK_ATTRIBUTE_INSTANCE]), "InstanceId is empty"},
        {is_given_empty(member_call->attributes[ESK_ATTRIBUTE_RACK]), "RackId is empty"},
        {member_call->epoch < ESK_EPOCH_STATIC_LEAVE, "MemberEpoch is below -2"},
        {member_call->epoch == ESK_EPOCH_STATIC_LEAVE &&
             member_call->attributes[ESK_ATTRIBUTE_INSTANCE].data == nullptr,
         "only a member with an InstanceId can leave temporarily"},
        {joins && member_call->rebalance_timeout_ms < 0, "a join needs RebalanceTimeoutMs"},
        {joins && !is_given_empty(member_call->owned),
         "a joining member must send an empty assignment"},
        {member_call->attributes[ESK_ATTRIBUTE_TOPICS].size +
                 member_call->attributes[ESK_ATTRIBUTE_TAGS].size >
             ATTRIBUTES_BYTES_MAX,
         "the member's topics or tags take more than 1 MiB"},
    };
    for (size_t i = 0; i < countof(rules); i++) {
        if (rules[i].is_broken) {
            return eski_outcome_refused(heartbeat->call, ESK_KAFKA_ERR_INVALID_REQUEST, "%s",
                                        rules[i].text);
        }
    }
    return ESKI_ACCEPTED;
}

void eski_heartbeat_send(struct eski_heartbeat *heartbeat, struct eski_outcome outcome) {
    if (outcome.code == 0) {
        esk_broker_server_assigned_heartbeat(heartbeat->call->broker, &heartbeat->operation);
    } else if (esk_broker_group_is_foreign(heartbeat->call->broker,
                                           &heartbeat->operation.request)) {
        /* As in Kafka, a refused group is reported before any other error. */
        struct esk_group_request *request = &heartbeat->operation.request;
        heartbeat_done(request, esk_fail(&request->error, ESK_ERR_FORBIDDEN, ESKI_GROUP_REFUSED));
    } else {
        heartbeat->respond(heartbeat, outcome);
    }
}

int32_t eski_heartbeat_interval_ms(const struct eski_heartbeat *heartbeat,
                                   const struct esk_member_state *member_state) {
    const struct esk_group_settings *settings = esk_broker_group_settings(heartbeat->call->broker);
    struct esk_slice group = heartbeat->operation.request.group;
    bool is_streams = member_state->group_protocol == ESK_GROUP_PROTOCOL_STREAMS;
    int64_t interval_ms = esk_group_setting(settings, group,
                                            is_streams ? ESK_GROUP_STREAMS_HEARTBEAT_INTERVAL_MS
                                                       : ESK_GROUP_CONSUMER_HEARTBEAT_INTERVAL_MS);
    int64_t most_ms = esk_group_setting(settings, group,
                                        is_streams ? ESK_GROUP_STREAMS_SESSION_TIMEOUT_MS
                                                   : ESK_GROUP_CONSUMER_SESSION_TIMEOUT_MS) /
                      HEARTBEATS_PER_SESSION_MIN;
    if (!member_state->holds_target && most_ms > SHORT_INTERVAL_MS) {
        most_ms = SHORT_INTERVAL_MS;
    }
    return (int32_t)ESK_MIN(interval_ms, most_ms);
}

/* Returns whether the response must include the assignment. Besides after a change, it is sent when
 * a client reports its full state or different partitions, as clients do after a lost response. */
bool eski_heartbeat_sends_assignment(const struct eski_heartbeat *heartbeat,
                                     const struct esk_member_state *member_state) {
    const struct esk_server_assigned_call *member_call = &heartbeat->operation.call;
    return member_call->assignment_changed ||
           (member_call->owned.data != nullptr &&
            (member_call->rebalance_timeout_ms >= 0 ||
             !esk_slice_equal(member_call->owned, member_state->assigned)));
}

void eski_heartbeat_answer(struct eski_heartbeat *heartbeat, const void *response) {
    /* Copied because responding frees `heartbeat`. */
    struct esk_server_assigned_operation operation = heartbeat->operation;
    esk_kafka_answer(heartbeat->call, response);
    esk_server_assigned_operation_fini(&operation);
}
