/* SPDX-License-Identifier: Apache-2.0 */
/* DescribeProducers (KIP-664). Only Kafka producers are listed, because HTTP and ES01 producers
 * have no epochs and have wider sequence numbers. */
#include "server/kafka/offsets/queries_private.h"

#include "partition/sequences.h"

typedef struct esk_kafka_describe_producers_response_topic_response topic_answer;
typedef struct esk_kafka_describe_producers_response_partition_response partition_answer;
typedef struct esk_kafka_describe_producers_response_producer_state producer_state;
typedef struct esk_kafka_describe_producers_request_topic_request asked_topic;

static partition_answer take_producers(struct esk_kafka_call *call,
                                       struct esk_offset_query *result) {
    const struct esk_producer_state_view *views = (const void *)result->producers.data;
    size_t count = result->producers.size / sizeof(*views);
    producer_state *states;
    ESK_KAFKA_NEW(call, states, count);
    for (size_t i = 0; i < count; i++) {
        states[i] = (producer_state){
            .producer_id = (int64_t)views[i].producer_id,
            .producer_epoch = views[i].epoch,
            .last_sequence = views[i].last_sequence,
            .last_timestamp = views[i].timestamp_ms,
            /* A marker has its transaction's serial in place of the coordinator's epoch. */
            .coordinator_epoch =
                views[i].ended_serial > 0 ? (int32_t)(views[i].ended_serial & INT32_MAX) : -1,
            .current_txn_start_offset = views[i].transaction_offset,
        };
    }
    esk_buffer_fini(&result->producers);
    return (partition_answer){
        .partition_index = (int32_t)result->partition,
        .error_code = eski_offset_queries_code(call, result),
        .active_producers = {states, (int32_t)count},
    };
}

static void answer_describe_producers(struct esk_kafka_call *call,
                                      struct esk_offset_query *results) {
    const struct esk_kafka_describe_producers_request *request = call->request;
    topic_answer *topics;
    ESK_KAFKA_NEW(call, topics, request->topics.count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        int32_t count = request->topics.items[t].partition_indexes.count;
        partition_answer *partitions;
        ESK_KAFKA_NEW(call, partitions, count);
        for (int32_t p = 0; p < count; p++) {
            partitions[p] = take_producers(call, results++);
        }
        topics[t] = (topic_answer){.name = request->topics.items[t].name,
                                   .partitions = {partitions, count}};
    }
    const struct esk_kafka_describe_producers_response response = {
        .topics = {topics, request->topics.count}};
    esk_kafka_answer(call, &response);
}

void esk_kafka_describe_producers(struct esk_kafka_call *call) {
    const struct esk_kafka_describe_producers_request *request = call->request;
    size_t count = 0;
    for (int32_t t = 0; t < request->topics.count; t++) {
        count += (size_t)request->topics.items[t].partition_indexes.count;
    }
    struct esk_offset_query *query = eski_offset_queries_begin(call, count);
    for (int32_t t = 0; t < request->topics.count; t++) {
        const asked_topic *topic = &request->topics.items[t];
        for (int32_t p = 0; p < topic->partition_indexes.count; p++) {
            *query++ = (struct esk_offset_query){
                .topic = topic->name,
                .partition = (uint32_t)topic->partition_indexes.items[p],
                .kind = ESK_OFFSET_PRODUCERS,
            };
        }
    }
    eski_offset_queries_send(call, answer_describe_producers);
}
