/* SPDX-License-Identifier: Apache-2.0 */
/* OffsetForLeaderEpoch (KIP-101). Consumers use it after a restart or leader change to check that
 * the log was not truncated below their position (KIP-320). */
#include "server/kafka/offsets/queries_private.h"

typedef struct esk_kafka_offset_for_leader_epoch_response_epoch_end_offset partition_answer;
typedef struct esk_kafka_offset_for_leader_epoch_request_offset_for_leader_partition
    asked_partition;

static partition_answer epoch_end(struct esk_kafka_call *call, const asked_partition *,
                                  const struct esk_offset_query *result) {
    bool is_known = result->err == ESK_OK && result->is_found && result->value != -1;
    return (partition_answer){
        .error_code = eski_offset_queries_code(call, result),
        .partition = (int32_t)result->partition,
        .leader_epoch = is_known ? (int32_t)result->value : -1,
        .end_offset = is_known ? (int64_t)result->offset : -1,
    };
}

static void answer_offset_for_leader_epoch(struct esk_kafka_call *call,
                                           struct esk_offset_query *results) {
    const struct esk_kafka_offset_for_leader_epoch_request *request = call->request;
    struct esk_kafka_offset_for_leader_epoch_response response = {};
    ESKI_OFFSET_QUERIES_ANSWER(call, request->topics, topic, results, response.topics, epoch_end);
    esk_kafka_answer(call, &response);
}

static struct esk_offset_query query_of(const struct esk_kafka_call *call,
                                        const asked_partition *asked) {
    return (struct esk_offset_query){
        .partition = (uint32_t)asked->partition,
        .kind = ESK_OFFSET_EPOCH_END,
        .value = asked->leader_epoch,
        .checks_epoch = call->version >= 2,
        .current_epoch = asked->current_leader_epoch,
    };
}

void esk_kafka_offset_for_leader_epoch(struct esk_kafka_call *call) {
    const struct esk_kafka_offset_for_leader_epoch_request *request = call->request;
    ESKI_OFFSET_QUERIES_ADD(call, request->topics, topic, query_of);
    eski_offset_queries_send(call, answer_offset_for_leader_epoch);
}
