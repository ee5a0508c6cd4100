/* SPDX-License-Identifier: Apache-2.0 */
/* ShareGroupHeartbeat and ShareGroupDescribe (KIP-932). Every member is assigned all partitions of
 * its subscribed topics. */
#include "server/kafka/shares/exchange_private.h"

#include "broker/groups/queue_rights.h"
#include "broker/queues/membership.h"
#include "broker/topics/topics.h"
#include "model/limits.h"

#include <stdlib.h>

#define ASSIGNOR "simple"

static const int32_t *all_partitions(struct esk_kafka_call *call, uint32_t count) {
    int32_t *partitions = esk_kafka_alloc(call, count, sizeof *partitions);
    for (uint32_t p = 0; p < count; p++) {
        partitions[p] = (int32_t)p;
    }
    return partitions;
}

/* --- ShareGroupHeartbeat --- */

struct heartbeat_call {
    struct esk_kafka_call *call;
    struct esk_queue_call creation;
    struct esk_queue_heartbeat heartbeat;
    bool is_claimed; /* A new queue would belong to a key that may not write to its topics. */
};

static void refuse_heartbeat(struct esk_kafka_call *call, int16_t code,
                             const struct esk_error *error) {
    esk_kafka_answer(call, &(struct esk_kafka_share_group_heartbeat_response){
                               .error_code = code, .error_message = esk_slice_text(error->text)});
}

static void on_heartbeat_done(struct esk_group_request *group_request, enum esk_err err) {
    const struct heartbeat_call *heartbeat_call =
        ESK_CONTAINER(group_request, struct heartbeat_call, heartbeat.request);
    const struct esk_queue_member *member = &heartbeat_call->heartbeat.member;
    struct esk_kafka_call *call = heartbeat_call->call;
    const struct esk_kafka_share_group_heartbeat_request *request = call->request;
    if (err != ESK_OK) {
        refuse_heartbeat(call, eski_kafka_group_code(call, err, &group_request->error),
                         &group_request->error);
        return;
    }
    struct esk_kafka_share_group_heartbeat_response_assignment assignment = {0};
    struct esk_kafka_share_group_heartbeat_response response = {
        .member_id = request->member_id,
        .member_epoch = member->epoch,
        .heartbeat_interval_ms = (int32_t)heartbeat_call->heartbeat.interval_ms,
    };
    if (member->epoch != ESK_QUEUE_LEAVES &&
        (member->epoch != request->member_epoch || request->subscribed_topic_names.count >= 0)) {
        struct esk_kafka_share_group_heartbeat_response_topic_partitions *reported;
        response.assignment = &assignment;
        assignment.topic_partitions.items = ESK_KAFKA_NEW(call, reported, member->topic_count);
        for (int32_t t = 0; t < member->topic_count; t++) {
            const struct esk_queue_topic *topic = &heartbeat_call->heartbeat.topics[t];
            if (topic->partition_count > 0) {
                memcpy(reported->topic_id.bytes, topic->uuid.bytes, ESK_UUID_BYTES);
                reported->partitions.items = all_partitions(call, topic->partition_count);
                reported->partitions.count = (int32_t)topic->partition_count;
                assignment.topic_partitions.count++;
                reported++;
            }
        }
    }
    esk_kafka_answer(call, &response);
}

static void on_created(struct esk_rpc *rpc, enum esk_err err) {
    struct heartbeat_call *heartbeat_call = ESK_CONTAINER(rpc, struct heartbeat_call, creation.rpc);
    if (err == ESK_ERR_NOT_FOUND && heartbeat_call->creation.action == ESK_QUEUE_DESCRIBE) {
        const struct esk_slice group = heartbeat_call->creation.request.group;
        err = heartbeat_call->is_claimed ? esk_queue_refuse_claimed_name(group, &rpc->error)
                                         : esk_queue_refuse_creation(group, &rpc->error);
    }
    if (err != ESK_OK) {
        refuse_heartbeat(heartbeat_call->call,
                         eski_kafka_group_code(heartbeat_call->call, err, &rpc->error),
                         &rpc->error);
    } else {
        esk_broker_queue_heartbeat(heartbeat_call->call->broker, &heartbeat_call->heartbeat);
    }
}

static enum esk_err check_heartbeat(struct esk_kafka_call *call, struct esk_error *error) {
    const struct esk_kafka_share_group_heartbeat_request *request = call->request;
    int32_t count = request->subscribed_topic_names.count;
    if (request->group_id.size == 0 || request->member_id.size == 0 ||
        (request->rack_id.data != nullptr && request->rack_id.size == 0) ||
        request->member_id.size > ESKI_SHARE_NAME_BYTES_MAX ||
        request->rack_id.size > ESKI_SHARE_NAME_BYTES_MAX) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the id of the group, the member or its rack is empty or too long");
    }
    if (request->member_epoch < ESK_QUEUE_LEAVES) {
        return esk_fail(error, ESK_ERR_INVALID, "%d is not a valid member epoch",
                        request->member_epoch);
    }
    if ((request->member_epoch == ESK_QUEUE_JOINS && count <= 0) ||
        count > ESK_QUEUE_MEMBER_TOPICS_MAX) {
        return esk_fail(error, ESK_ERR_INVALID, "a joining member must subscribe to 1 to %d topics",
                        ESK_QUEUE_MEMBER_TOPICS_MAX);
    }
    enum esk_err err = ESK_OK;
    for (int32_t t = 0; t < count && err == ESK_OK; t++) {
        struct esk_slice name = request->subscribed_topic_names.items[t];
        err = name.size > ESK_TOPIC_NAME_BYTES_MAX
                  ? esk_fail(error, ESK_ERR_INVALID,
                             "a topic's name is too long; the limit is 249 bytes")
                  : esk_kafka_authorize_topic(call, name, error);
    }
    return err;
}

static int compare_names(const void *a, const void *b) {
    return esk_slice_compare(*(const struct esk_slice *)a, *(const struct esk_slice *)b);
}

static void sort_out_topics(struct esk_kafka_call *call, struct esk_queue_member *member) {
    size_t count = (size_t)member->topic_count;
    struct esk_slice *names = esk_kafka_alloc(call, count, sizeof *names);
    member->topics = memcpy(names, member->topics, count * sizeof *names);
    qsort(names, count, sizeof *names, compare_names);
    member->topic_count = 1;
    for (size_t i = 1; i < count; i++) {
        if (!esk_slice_equal(names[i], names[member->topic_count - 1])) {
            names[member->topic_count++] = names[i];
        }
    }
}

/* Applies the rule of esk_queue_check_creation to topics that need not exist yet. */
static bool may_create(const struct esk_kafka_call *call, const struct esk_group_request *group) {
    const struct esk_kafka_share_group_heartbeat_request *request = call->request;
    bool writes_all = true;
    for (int32_t t = 0; t < request->subscribed_topic_names.count; t++) {
        writes_all &= esk_caller_may(call->caller, ESK_ACTION_WRITE,
                                     request->subscribed_topic_names.items[t]);
    }
    return writes_all || group->admin || esk_queue_is_open(call->broker, group->group);
}

static bool is_claimed(const struct esk_kafka_call *call, const struct esk_group_request *group) {
    const struct esk_kafka_share_group_heartbeat_request *request = call->request;
    for (int32_t t = 0; t < request->subscribed_topic_names.count; t++) {
        if (esk_queue_is_claimed_by_reader(call->broker, group,
                                           request->subscribed_topic_names.items[t])) {
            return true;
        }
    }
    return false;
}

void esk_kafka_share_group_heartbeat(struct esk_kafka_call *call) {
    const struct esk_kafka_share_group_heartbeat_request *request = call->request;
    struct esk_error error;
    const struct esk_group_request group =
        eski_kafka_group_request(call, request->group_id, on_heartbeat_done);
    /* As in Kafka, a refused group is reported before any other error. */
    if (esk_broker_group_is_foreign(call->broker, &group)) {
        esk_error_set(&error, ESK_ERR_FORBIDDEN, ESKI_GROUP_REFUSED);
        esk_queue_advise_worker(call->caller, group.group, &error);
        refuse_heartbeat(call, eski_kafka_group_code(call, error.code, &error), &error);
        return;
    }
    if (check_heartbeat(call, &error) != ESK_OK) {
        refuse_heartbeat(call, esk_kafka_fail(call, error.code, error.text), &error);
        return;
    }
    struct heartbeat_call *heartbeat_call = esk_kafka_alloc(call, 1, sizeof *heartbeat_call);
    heartbeat_call->call = call;
    heartbeat_call->heartbeat = (struct esk_queue_heartbeat){
        .request = group,
        .member = {request->member_id, request->rack_id, call->client_id,
                   esk_slice_text(call->session->client_host),
                   request->subscribed_topic_names.items, request->subscribed_topic_names.count,
                   .epoch = request->member_epoch},
        .arena = &call->arena,
    };
    if (request->subscribed_topic_names.count > 1) {
        sort_out_topics(call, &heartbeat_call->heartbeat.member);
    }
    if (request->member_epoch != ESK_QUEUE_JOINS) {
        esk_broker_queue_heartbeat(call->broker, &heartbeat_call->heartbeat);
        return;
    }
    heartbeat_call->is_claimed = is_claimed(call, &group);
    const bool creates = !heartbeat_call->is_claimed && may_create(call, &group);
    heartbeat_call->creation =
        (struct esk_queue_call){.rpc = {.arena = &call->arena, .done = on_created},
                                .request = group,
                                .action = creates ? ESK_QUEUE_CREATE : ESK_QUEUE_DESCRIBE};
    esk_broker_queue_call(call->broker, &heartbeat_call->creation);
}

/* --- ShareGroupDescribe --- */

typedef struct esk_kafka_share_group_describe_response_described_group response_group;
typedef struct esk_kafka_share_group_describe_response_member response_member;

struct group_read {
    struct esk_kafka_read read;
    struct esk_queue_member_list member_list;
    struct esk_arena arena;
};

/* Fills in one member. Returns NONE, or the Kafka error for the whole group. */
static int16_t fill_member(const struct esk_kafka_read *read, const struct esk_queue_member *listed,
                           response_member *reported) {
    struct esk_kafka_call *call = read->call;
    const struct esk_queue_member *member =
        esk_queue_member_copy(listed, esk_kafka_alloc(call, 1, esk_queue_member_bytes(listed)));
    struct esk_kafka_share_group_describe_response_topic_partitions *held;
    *reported = (response_member){.member_id = member->id,
                                  .rack_id = member->rack,
                                  .member_epoch = member->epoch,
                                  .client_id = member->client_id,
                                  .client_host = member->host,
                                  .subscribed_topic_names = {member->topics, member->topic_count}};
    reported->assignment.topic_partitions.items = ESK_KAFKA_NEW(call, held, member->topic_count);
    for (int32_t t = 0; t < member->topic_count; t++) {
        struct esk_topic_view topic;
        if (!esk_caller_may_describe(call->caller, member->topics[t])) {
            return ESK_KAFKA_ERR_TOPIC_AUTHORIZATION_FAILED;
        }
        if (esk_broker_topic_find(call->broker, member->topics[t], &topic)) {
            memcpy(held->topic_id.bytes, topic.uuid.bytes, ESK_UUID_BYTES);
            held->topic_name = member->topics[t];
            held->partitions.items = all_partitions(call, topic.partition_count);
            held->partitions.count = (int32_t)topic.partition_count;
            reported->assignment.topic_partitions.count++;
            held++;
        }
    }
    return esk_kafka_read_lacks_room(read) ? ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE
                                           : ESK_KAFKA_ERR_NONE;
}

static void on_member_list(struct esk_group_request *asked, enum esk_err err) {
    struct group_read *own = ESK_CONTAINER(asked, struct group_read, member_list.request);
    struct esk_kafka_call *call = own->read.call;
    const struct esk_kafka_share_group_describe_request *request = call->request;
    const struct esk_queue_member_list *member_list = &own->member_list;
    response_group *group = own->read.result;
    if (esk_kafka_read_lacks_room(&own->read)) {
        esk_kafka_read_end(&own->read, err);
        return;
    }
    response_member *members = esk_kafka_alloc(call, member_list->count, sizeof *members);
    group->error_code = eski_kafka_group_code(call, err, &asked->error);
    group->error_message = eski_share_message(call, err, &asked->error);
    for (size_t m = 0; m < member_list->count && group->error_code == ESK_KAFKA_ERR_NONE; m++) {
        group->error_code = fill_member(&own->read, &member_list->members[m], &members[m]);
    }
    if (group->error_code == ESK_KAFKA_ERR_NONE) {
        group->group_state = esk_slice_text(member_list->count > 0 ? "Stable" : "Empty");
        group->group_epoch = group->assignment_epoch = member_list->epoch;
        group->assignor_name = esk_slice_text(ASSIGNOR);
        group->members.items = members;
        group->members.count = (int32_t)member_list->count;
        group->authorized_operations = request->include_authorized_operations
                                           ? eski_kafka_group_operations(call, group->group_id)
                                           : INT32_MIN;
    }
    esk_kafka_read_end(&own->read, err);
}

static struct esk_slice prepare_group(struct esk_kafka_call *call, int32_t index, void *result) {
    const struct esk_kafka_share_group_describe_request *request = call->request;
    *(response_group *)result =
        (response_group){.error_code = ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE,
                         .group_id = request->group_ids.items[index],
                         .group_state = esk_slice("", 0),
                         .assignor_name = esk_slice("", 0),
                         .authorized_operations = INT32_MIN};
    return request->group_ids.items[index];
}

static bool describe_group(struct esk_kafka_read *read) {
    struct group_read *own = (struct group_read *)read;
    read->arena = &own->arena;
    own->member_list = (struct esk_queue_member_list){eski_kafka_group_read(read, on_member_list),
                                                      .arena = read->arena};
    esk_broker_queue_members(read->call->broker, &own->member_list);
    return true;
}

static void answer_described(struct esk_kafka_call *call, const void *groups, int32_t count) {
    esk_kafka_answer(call,
                     &(struct esk_kafka_share_group_describe_response){.groups = {groups, count}});
}

void esk_kafka_share_group_describe(struct esk_kafka_call *call) {
    static const struct esk_kafka_reads_ops ops = {sizeof(struct group_read),
                                                   sizeof(response_group), prepare_group,
                                                   describe_group, answer_described};
    const struct esk_kafka_share_group_describe_request *request = call->request;
    esk_kafka_reads_run(call, &ops, request->group_ids.count);
}
