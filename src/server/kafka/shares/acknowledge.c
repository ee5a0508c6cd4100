/* SPDX-License-Identifier: Apache-2.0 */
/* ShareAcknowledge (KIP-932). */
#include "server/kafka/shares/exchange_private.h"

static void answer_acknowledge(struct eski_share_exchange *exchange) {
    struct esk_kafka_call *call = exchange->call;
    struct esk_kafka_share_acknowledge_response response = {.error_code = exchange->code,
                                                            .error_message = exchange->message};
    struct esk_kafka_share_acknowledge_response_share_acknowledge_topic_response *topics,
        *topic = nullptr;
    struct esk_kafka_share_acknowledge_response_partition_data *data;
    if (exchange->code != ESK_KAFKA_ERR_NONE) {
        esk_kafka_answer(call, &response);
        return;
    }
    response.acquisition_lock_timeout_ms =
        (int32_t)eski_share_setting(exchange, ESK_GROUP_SHARE_RECORD_LOCK_DURATION_MS);
    response.responses.items = ESK_KAFKA_NEW(call, topics, exchange->count);
    ESK_KAFKA_NEW(call, data, exchange->count);
    for (const struct eski_share_row *row = exchange->rows; row < exchange->rows + exchange->count;
         row++) {
        if (!row->has_acknowledgements) {
            continue;
        }
        if (topic == nullptr ||
            memcmp(&topic->topic_id, &row->topic_partition.topic, sizeof topic->topic_id) != 0) {
            topic = &topics[response.responses.count++];
            topic->topic_id = row->topic_partition.topic;
            topic->partitions.items = data;
        }
        data->partition_index = row->topic_partition.partition;
        data->error_code = row->acknowledge_code;
        data->current_leader.leader_id = data->current_leader.leader_epoch =
            data->error_code == ESK_KAFKA_ERR_NOT_LEADER_OR_FOLLOWER ? -1 : 0;
        topic->partitions.count++;
        data++;
    }
    esk_kafka_answer(call, &response);
}

void esk_kafka_share_acknowledge(struct esk_kafka_call *call) {
    const struct esk_kafka_share_acknowledge_request *request = call->request;
    if (request->share_session_epoch == ESK_SHARE_OPENS) {
        esk_kafka_answer(call, &(struct esk_kafka_share_acknowledge_response){
                                   .error_code = ESK_KAFKA_ERR_INVALID_SHARE_SESSION_EPOCH});
        return;
    }
    struct eski_share_exchange *exchange = esk_kafka_alloc(call, 1, sizeof *exchange);
    exchange->call = call;
    exchange->step.group = request->group_id;
    exchange->step.epoch = request->share_session_epoch;
    exchange->member = request->member_id;
    exchange->renews = request->is_renew_ack;
    exchange->done = answer_acknowledge;
    ESKI_SHARE_READ_ROWS(exchange, request->topics);
    for (size_t i = 0; i < exchange->count; i++) {
        /* Every named partition appears in the response. */
        exchange->rows[i].has_acknowledgements = true;
    }
    eski_share_exchange_open(exchange);
    eski_share_exchange_acknowledge(exchange);
}
