/* SPDX-License-Identifier: Apache-2.0 */
/* AlterShareGroupOffsets and DeleteShareGroupOffsets (KIP-932). Each request is one coordinator
 * call, and therefore one log entry. */
#include "server/kafka/shares/exchange_private.h"

#include "broker/topics/topics.h"
#include "server/kafka/protocol/steps.h"

#define FORGOTTEN_PARTITIONS_MAX 200000

struct change {
    struct esk_kafka_call *call;
    struct esk_queue_call queue;
    struct named_topic {
        enum esk_err err;
        uint64_t id;
        struct esk_kafka_uuid uuid;
        uint32_t partition_count;
    } *topics;
};

static struct named_topic look_up_topic(struct esk_kafka_call *call, struct esk_slice name) {
    struct esk_topic_view view;
    if (esk_kafka_authorize_topic(call, name, nullptr) != ESK_OK) {
        return (struct named_topic){.err = ESK_ERR_FORBIDDEN};
    }
    if (!esk_broker_topic_find(call->broker, name, &view)) {
        return (struct named_topic){.err = ESK_ERR_NOT_FOUND};
    }
    struct named_topic topic = {.id = esk_partition_group(&view.groups, 0),
                                .partition_count = view.partition_count};
    memcpy(topic.uuid.bytes, view.uuid.bytes, ESK_UUID_BYTES);
    return topic;
}

static struct change *begin_change(struct esk_kafka_call *call, struct esk_slice group,
                                   int32_t topic_count,
                                   void (*done)(struct esk_rpc *rpc, enum esk_err err)) {
    struct change *change = esk_kafka_alloc(call, 1, sizeof *change);
    change->call = call;
    change->queue.rpc = (struct esk_rpc){.arena = &call->arena, .done = done};
    change->queue.request = eski_kafka_group_request(call, group, nullptr);
    ESK_KAFKA_NEW(call, change->topics, topic_count);
    return change;
}

/* --- AlterShareGroupOffsets --- */

static void on_moved(struct esk_rpc *rpc, enum esk_err err) {
    const struct change *change = ESK_CONTAINER(rpc, struct change, queue.rpc);
    struct esk_kafka_call *call = change->call;
    const struct esk_kafka_alter_share_group_offsets_request *request = call->request;
    const struct esk_queue_item *item = change->queue.items;
    struct esk_kafka_alter_share_group_offsets_response_alter_share_group_offsets_response_topic
        *topics;
    struct esk_kafka_alter_share_group_offsets_response_alter_share_group_offsets_response_partition
        *reported;
    struct esk_kafka_alter_share_group_offsets_response response = {
        .error_code = eski_kafka_group_code(call, err, &rpc->error),
        .error_message = eski_share_message(call, err, &rpc->error),
        .responses.count = err == ESK_OK ? request->topics.count : 0,
    };
    response.responses.items = ESK_KAFKA_NEW(call, topics, response.responses.count);
    for (int32_t t = 0; t < response.responses.count; t++) {
        topics[t].topic_name = request->topics.items[t].topic_name;
        topics[t].topic_id = change->topics[t].uuid;
        topics[t].partitions.count = request->topics.items[t].partitions.count;
        topics[t].partitions.items = ESK_KAFKA_NEW(call, reported, topics[t].partitions.count);
        for (int32_t p = 0; p < topics[t].partitions.count; p++, item++) {
            reported[p].partition_index = (int32_t)item->partition;
            reported[p].error_code = esk_kafka_fail(call, item->err, nullptr);
        }
    }
    esk_kafka_answer(call, &response);
}

static void add_moved_topic(void *context, int32_t t) {
    struct change *change = context;
    const struct esk_kafka_alter_share_group_offsets_request *request = change->call->request;
    change->topics[t] = look_up_topic(change->call, request->topics.items[t].topic_name);
    change->queue.item_count += (size_t)request->topics.items[t].partitions.count;
}

static void move_topics(void *context) {
    struct change *change = context;
    struct esk_kafka_call *call = change->call;
    const struct esk_kafka_alter_share_group_offsets_request *request = call->request;
    struct esk_queue_item *item =
        ESK_KAFKA_NEW(call, change->queue.items, change->queue.item_count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        for (int32_t p = 0; p < request->topics.items[t].partitions.count; p++, item++) {
            item->topic = change->topics[t].id;
            item->err = change->topics[t].err;
            item->partition =
                (uint32_t)request->topics.items[t].partitions.items[p].partition_index;
            item->offset = (uint64_t)request->topics.items[t].partitions.items[p].start_offset;
        }
    }
    change->queue.action = ESK_QUEUE_MOVE;
    esk_broker_queue_call(call->broker, &change->queue);
}

void esk_kafka_alter_share_group_offsets(struct esk_kafka_call *call) {
    const struct esk_kafka_alter_share_group_offsets_request *request = call->request;
    struct change *change = begin_change(call, request->group_id, request->topics.count, on_moved);
    esk_kafka_each(call, request->topics.count, change, add_moved_topic, move_topics);
}

/* --- DeleteShareGroupOffsets --- */

static void on_forgotten(struct esk_rpc *rpc, enum esk_err err) {
    const struct change *change = ESK_CONTAINER(rpc, struct change, queue.rpc);
    struct esk_kafka_call *call = change->call;
    const struct esk_kafka_delete_share_group_offsets_request *request = call->request;
    const struct esk_queue_item *item = change->queue.items;
    struct esk_kafka_delete_share_group_offsets_response_delete_share_group_offsets_response_topic
        *topics;
    struct esk_kafka_delete_share_group_offsets_response response = {
        .error_code = eski_kafka_group_code(call, err, &rpc->error),
        .error_message = eski_share_message(call, err, &rpc->error),
        .responses.count = err == ESK_OK ? request->topics.count : 0,
    };
    response.responses.items = ESK_KAFKA_NEW(call, topics, response.responses.count);
    for (int32_t t = 0; t < response.responses.count; t++) {
        const struct named_topic *topic = &change->topics[t];
        enum esk_err outcome = topic->err != ESK_OK ? topic->err : ESK_ERR_NOT_FOUND;
        for (uint32_t p = 0; p < topic->partition_count; p++, item++) {
            outcome = item->err == ESK_OK ? ESK_OK : outcome;
        }
        topics[t].topic_name = request->topics.items[t].topic_name;
        topics[t].topic_id = outcome == ESK_OK ? topic->uuid : (struct esk_kafka_uuid){0};
        topics[t].error_code = esk_kafka_fail(call, outcome, nullptr);
        if (outcome != topic->err) {
            topics[t].error_message = esk_slice_text("the group has no offsets of this topic");
        }
    }
    esk_kafka_answer(call, &response);
}

static void add_forgotten_topic(void *context, int32_t t) {
    struct change *change = context;
    const struct esk_kafka_delete_share_group_offsets_request *request = change->call->request;
    change->topics[t] = look_up_topic(change->call, request->topics.items[t].topic_name);
    change->queue.item_count += change->topics[t].partition_count;
}

static void forget_topics(void *context) {
    struct change *change = context;
    struct esk_kafka_call *call = change->call;
    const struct esk_kafka_delete_share_group_offsets_request *request = call->request;
    if (change->queue.item_count > FORGOTTEN_PARTITIONS_MAX) {
        on_forgotten(&change->queue.rpc,
                     esk_fail(&change->queue.rpc.error, ESK_ERR_INVALID,
                              "the topics of one request have at most %d partitions",
                              FORGOTTEN_PARTITIONS_MAX));
        return;
    }
    struct esk_queue_item *item =
        ESK_KAFKA_NEW(call, change->queue.items, change->queue.item_count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        for (uint32_t p = 0; p < change->topics[t].partition_count; p++) {
            *item++ = (struct esk_queue_item){change->topics[t].id, .partition = p};
        }
    }
    change->queue.action = ESK_QUEUE_FORGET;
    esk_broker_queue_call(call->broker, &change->queue);
}

void esk_kafka_delete_share_group_offsets(struct esk_kafka_call *call) {
    const struct esk_kafka_delete_share_group_offsets_request *request = call->request;
    struct change *change =
        begin_change(call, request->group_id, request->topics.count, on_forgotten);
    esk_kafka_each(call, request->topics.count, change, add_forgotten_topic, forget_topics);
}
