/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeShareGroupOffsets (KIP-932). For each group, this lists the group's partitions
 * unless the request names them, reads their windows of in-flight records, and then reads the log
 * end offsets. The end offsets are read last so that the lag is never negative. */
#include "server/kafka/shares/exchange_private.h"

#include "base/min_max.h"
#include "broker/groups/views.h"
#include "broker/offsets/queries.h"
#include "broker/topics/topics.h"
#include "server/kafka/protocol/steps.h"

typedef struct
    esk_kafka_describe_share_group_offsets_request_describe_share_group_offsets_request_group
        asked_group;
typedef struct
    esk_kafka_describe_share_group_offsets_response_describe_share_group_offsets_response_group
        response_group;
typedef struct
    esk_kafka_describe_share_group_offsets_response_describe_share_group_offsets_response_topic
        response_topic;
typedef struct
    esk_kafka_describe_share_group_offsets_response_describe_share_group_offsets_response_partition
        response_partition;

struct group_read {
    struct esk_kafka_read read;
    struct esk_group_description description;
    struct esk_queue_call window_call;
    struct esk_offset_queries ends; /* Its items are parallel to window_call.items. */
};

static void end_group(struct group_read *own, enum esk_err err, const struct esk_error *error) {
    response_group *group = own->read.result;
    group->error_code = eski_kafka_group_code(own->read.call, err, error);
    group->error_message = eski_share_message(own->read.call, err, error);
    esk_kafka_read_end(&own->read, err);
}

static response_partition fill_window(const struct esk_queue_item *item,
                                      const struct esk_offset_query *end) {
    response_partition reported = {
        .partition_index = (int32_t)item->partition, .start_offset = -1, .lag = -1};
    if (item->err == ESK_ERR_FORBIDDEN) {
        reported.error_code = ESK_KAFKA_ERR_TOPIC_AUTHORIZATION_FAILED;
    } else if (item->start_offset != ESK_QUEUE_NO_OFFSET) {
        uint64_t next = ESK_MAX(item->next_offset, end->start_offset);
        uint64_t unread = esk_offset_distance(&end->gaps, next, end->high_watermark);
        unread -= ESK_MIN(unread, item->cancelled);
        reported.start_offset = (int64_t)item->start_offset;
        reported.leader_epoch = end->err == ESK_OK ? end->leader_epoch : -1;
        reported.lag = end->err == ESK_OK ? (int64_t)(unread + item->pending) : -1;
    }
    return reported;
}

static void on_ends(struct esk_offset_queries *ends) {
    struct group_read *own = ESK_CONTAINER(ends, struct group_read, ends);
    response_group *group = own->read.result;
    response_partition *partitions =
        esk_kafka_alloc(own->read.call, ends->count, sizeof *partitions);
    response_topic *topics, *topic = nullptr;
    bool lacks_leader = false;
    group->topics.items = ESK_KAFKA_NEW(own->read.call, topics, ends->count);
    for (size_t i = 0; i < ends->count; i++) {
        const struct esk_offset_query *end = &ends->items[i];
        struct esk_topic_view view;
        if (topic == nullptr || topic->topic_name.data != end->topic.data) {
            topic = &topics[group->topics.count++];
            topic->topic_name = end->topic;
            topic->partitions.items = &partitions[i];
            if (end->err != ESK_ERR_FORBIDDEN &&
                esk_broker_topic_find(own->read.call->broker, end->topic, &view)) {
                memcpy(topic->topic_id.bytes, view.uuid.bytes, ESK_UUID_BYTES);
            }
        }
        partitions[i] = fill_window(&own->window_call.items[i], end);
        topic->partitions.count++;
        lacks_leader |= end->err == ESK_ERR_NOT_LEADER;
    }
    group->error_code = ESK_KAFKA_ERR_NONE;
    esk_kafka_read_end(&own->read, lacks_leader ? ESK_ERR_NOT_LEADER : ESK_OK);
}

static void on_windows_described(struct esk_rpc *rpc, enum esk_err err) {
    struct group_read *own = ESK_CONTAINER(rpc, struct group_read, window_call.rpc);
    if (err != ESK_OK && err != ESK_ERR_NOT_FOUND && err != ESK_ERR_GROUP_KIND) {
        end_group(own, err, &rpc->error);
        return;
    }
    for (size_t i = 0; i < own->window_call.item_count && err != ESK_OK; i++) {
        own->window_call.items[i].start_offset = ESK_QUEUE_NO_OFFSET;
    }
    esk_broker_query_offsets(own->read.call->broker, &own->ends);
}

static void describe_windows(struct group_read *own, size_t count) {
    own->ends = (struct esk_offset_queries){.done = on_ends};
    own->window_call = (struct esk_queue_call){
        .rpc = {.arena = own->read.arena, .done = on_windows_described},
        .request = eski_kafka_group_read(&own->read, nullptr),
        .action = ESK_QUEUE_DESCRIBE,
    };
    ESK_KAFKA_NEW(own->read.call, own->ends.items, count);
    ESK_KAFKA_NEW(own->read.call, own->window_call.items, count);
}

static void look_up_partition(void *context, int32_t index) {
    struct group_read *own = context;
    struct esk_queue_item *item = &own->window_call.items[index];
    struct esk_offset_query *end = &own->ends.items[index];
    struct esk_topic_view view;
    if (esk_kafka_authorize_topic(own->read.call, end->topic, nullptr) != ESK_OK) {
        item->err = ESK_ERR_FORBIDDEN;
    } else if (end->topic.size > ESK_TOPIC_NAME_BYTES_MAX ||
               !esk_broker_topic_find(own->read.call->broker, end->topic, &view)) {
        item->err = ESK_ERR_NOT_FOUND;
    } else {
        item->topic = esk_partition_group(&view.groups, 0);
    }
    end->err = item->err;
}

static void on_looked_up(void *context) {
    struct group_read *own = context;
    esk_broker_queue_call(own->read.call->broker, &own->window_call);
}

static void query_windows(struct group_read *own) {
    esk_kafka_each(own->read.call, (int32_t)own->ends.count, own, look_up_partition, on_looked_up);
}

/* Adds a partition to both queries. All partitions of a topic must pass the same `name` pointer,
 * because on_ends groups them by that pointer. */
static void add_partition(struct group_read *own, struct esk_slice name, uint32_t partition) {
    own->window_call.items[own->window_call.item_count++].partition = partition;
    own->ends.items[own->ends.count++] =
        (struct esk_offset_query){name, partition, .kind = ESK_OFFSET_END};
}

static void on_described(struct esk_group_request *request, enum esk_err err) {
    struct group_read *own = ESK_CONTAINER(request, struct group_read, description.request);
    const struct esk_group_view *view = &own->description.view;
    if (esk_kafka_read_lacks_room(&own->read)) {
        esk_kafka_read_end(&own->read, err);
        return;
    }
    size_t count = err == ESK_OK && view->type == ESK_GROUP_TYPE_SHARE ? view->offset_count : 0;
    struct esk_slice name = {0};
    describe_windows(own, count);
    for (size_t i = 0; i < count; i++) {
        struct esk_slice topic = esk_slice_text(view->offsets[i].topic);
        name = esk_slice_equal(name, topic) ? name : esk_arena_copy(&own->read.call->arena, topic);
        add_partition(own, name, view->offsets[i].partition);
    }
    if (count > 0) {
        query_windows(own);
    } else {
        end_group(own, err == ESK_ERR_NOT_FOUND ? ESK_OK : err, &request->error);
    }
}

static bool describe_group(struct esk_kafka_read *read) {
    struct group_read *own = (struct group_read *)read;
    struct esk_kafka_call *call = read->call;
    const struct esk_kafka_describe_share_group_offsets_request *request = call->request;
    const asked_group *asked = &request->groups.items[read->index];
    read->arena = &own->description.arena;
    if (asked->topics.count < 0) {
        own->description.request = eski_kafka_group_read(read, on_described);
        own->description.scope = (struct esk_view_scope){.offsets = true, .caller = call->caller};
        own->description.passed_barriers = call->state;
        esk_broker_group_describe(call->broker, &own->description);
        return true;
    }
    describe_windows(own, ESK_KAFKA_PARTITION_COUNT(asked->topics));
    for (int32_t t = 0; t < asked->topics.count; t++) {
        for (int32_t p = 0; p < asked->topics.items[t].partitions.count; p++) {
            add_partition(own, asked->topics.items[t].topic_name,
                          (uint32_t)asked->topics.items[t].partitions.items[p]);
        }
    }
    query_windows(own);
    return true;
}

static struct esk_slice prepare_group(struct esk_kafka_call *call, int32_t index, void *result) {
    const struct esk_kafka_describe_share_group_offsets_request *request = call->request;
    *(response_group *)result =
        (response_group){.group_id = request->groups.items[index].group_id,
                         .error_code = ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE};
    return request->groups.items[index].group_id;
}

static void answer_groups(struct esk_kafka_call *call, const void *groups, int32_t count) {
    esk_kafka_answer(
        call, &(struct esk_kafka_describe_share_group_offsets_response){.groups = {groups, count}});
}

void esk_kafka_describe_share_group_offsets(struct esk_kafka_call *call) {
    static const struct esk_kafka_reads_ops ops = {sizeof(struct group_read),
                                                   sizeof(response_group), prepare_group,
                                                   describe_group, answer_groups};
    const struct esk_kafka_describe_share_group_offsets_request *request = call->request;
    bool *passed_barriers;
    call->state = ESK_KAFKA_NEW(call, passed_barriers,
                                esk_broker_shard_options(call->broker)->offset_partitions);
    esk_kafka_reads_run(call, &ops, request->groups.count);
}
