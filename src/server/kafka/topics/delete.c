/* SPDX-License-Identifier: Apache-2.0 */
/* DeleteTopics (KIP-4), by name or by topic id (KIP-516). The id is passed to the operation, so
 * that a newer topic with the same name is never deleted by mistake. */
#include "server/kafka/topics/topics_private.h"

#define FIRST_VERSION_BY_UUID 6

typedef struct esk_kafka_delete_topics_request_delete_topic_state topic_to_delete;
typedef struct esk_kafka_delete_topics_response_deletable_topic_result deletion_result;

static topic_to_delete deleted_topic_at(const struct esk_kafka_call *call, int32_t index) {
    const struct esk_kafka_delete_topics_request *request = call->request;
    return call->version >= FIRST_VERSION_BY_UUID
               ? request->topics.items[index]
               : (topic_to_delete){.name = request->topic_names.items[index]};
}

static struct eski_subject deleted_subject(const struct esk_kafka_call *call, int32_t index) {
    const struct esk_kafka_delete_topics_request *request = call->request;
    struct esk_slice name = deleted_topic_at(call, index).name;
    if (name.data != nullptr) {
        return (struct eski_subject){0, name};
    }
    return (struct eski_subject){1,
                                 esk_slice(&request->topics.items[index].topic_id, ESK_UUID_BYTES)};
}

static struct eski_outcome prepare_deletion(struct eski_topic_series *series) {
    struct esk_kafka_call *call = series->call;
    const topic_to_delete topic = deleted_topic_at(call, series->item->index);
    struct esk_topic_view view;
    if ((topic.name.data == nullptr) == esk_uuid_is_none(topic.topic_id.bytes)) {
        return eski_outcome_refused(call, ESK_KAFKA_ERR_INVALID_REQUEST,
                                    "give either the topic's name or its id");
    }
    series->item->operation.name = topic.name;
    if (topic.name.data != nullptr) {
        return eski_require_topic(call, topic.name);
    }
    if (!esk_broker_topic_find_uuid(call->broker, topic.topic_id.bytes, &view)) {
        return eski_outcome_refused(call, ESK_KAFKA_ERR_UNKNOWN_TOPIC_ID,
                                    "no topic has this id; refresh the metadata");
    }
    series->item->operation.name = esk_arena_copy(&call->arena, view.name);
    series->item->operation.uuid = view.uuid;
    return eski_require_topic(call, series->item->operation.name);
}

static void record_deletion(struct eski_topic_series *series, struct eski_outcome outcome) {
    const topic_to_delete topic = deleted_topic_at(series->call, series->item->index);
    deletion_result *result = (deletion_result *)series->results + series->item->result_index;
    *result = (deletion_result){
        .name = topic.name,
        .topic_id = topic.topic_id,
        .error_code = outcome.code,
        .error_message = outcome.message,
    };
    if (outcome.code == 0) {
        result->name = series->item->operation.name;
        memcpy(result->topic_id.bytes, series->item->operation.uuid.bytes, ESK_UUID_BYTES);
    } else if (outcome.code == ESK_KAFKA_ERR_UNKNOWN_TOPIC_OR_PARTITION &&
               topic.name.data == nullptr) {
        result->error_code = ESK_KAFKA_ERR_UNKNOWN_TOPIC_ID;
    }
}

static void answer_deletions(struct eski_topic_series *series) {
    const struct esk_kafka_delete_topics_response response = {
        .responses = {series->results, series->result_count}};
    esk_kafka_answer(series->call, &response);
}

void esk_kafka_delete_topics(struct esk_kafka_call *call) {
    static const struct eski_topic_series_ops ops = {
        .subject_of = deleted_subject,
        .prepare = prepare_deletion,
        .operate = esk_broker_topic_delete,
        .invalid_code = ESK_KAFKA_ERR_INVALID_REQUEST,
        .record = record_deletion,
        .result_bytes = sizeof(deletion_result),
        .finish = answer_deletions,
    };
    const struct esk_kafka_delete_topics_request *request = call->request;
    eski_topic_series_run(call, &ops,
                          call->version >= FIRST_VERSION_BY_UUID ? request->topics.count
                                                                 : request->topic_names.count);
}
