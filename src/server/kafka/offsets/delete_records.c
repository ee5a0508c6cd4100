/* SPDX-License-Identifier: Apache-2.0 */
/* DeleteRecords (KIP-107). It needs Delete on the topic, which no grant except admin gives. */
#include "server/kafka/offsets/queries_private.h"

#include "base/min_max.h"
#include "broker/offsets/trim.h"
#include "model/limits.h"
#include "server/kafka/protocol/server.h"

#include <stdio.h>
#include <stdlib.h>

typedef struct esk_kafka_delete_records_response_delete_records_partition_result partition_answer;
typedef struct esk_kafka_delete_records_request_delete_records_partition asked_partition;

/* The response has no field for a message. */
static void log_unfinished(struct esk_kafka_call *call, const struct esk_offset_query *result) {
    struct esk_error error;
    (void)esk_trim_explain(call->broker, result, &error);
    char topic[ESK_TOPIC_NAME_BYTES_MAX + 1];
    (void)snprintf(topic, sizeof topic, "%.*s", (int)result->topic.size,
                   (const char *)result->topic.data);
    char *extent = esk_trim_extent_format(result, 1);
    ESK_LOG(call->options->log, ESK_LOG_WARN, "trim-unfinished",
            "DeleteRecords is not committed; finish it with esk topic trim TOPIC --extent EXTENT",
            esk_field_text("topic", topic), esk_field_u64("partition", result->partition),
            esk_field_text("extent", extent), esk_field_text("detail", error.text));
    free(extent);
}

static partition_answer answer_partition(struct esk_kafka_call *call, const asked_partition *asked,
                                         const struct esk_offset_query *result) {
    partition_answer answer = {
        .partition_index = (int32_t)result->partition,
        .low_watermark = result->err == ESK_OK ? (int64_t)result->offset : -1,
        .error_code = eski_offset_queries_code(call, result),
    };
    if (esk_trim_is_unfinished(result)) {
        log_unfinished(call, result);
        /* After a retriable error, the client would ask for the end again by itself, and so delete
         * the records for which this trim has made room. */
        if (asked->offset == ESK_TRIM_TO_END) {
            answer.error_code = ESK_KAFKA_ERR_UNKNOWN_SERVER_ERROR;
        }
    }
    return answer;
}

/* Writes one audit line for a topic, which reports success if any partition was trimmed. Only a
 * request's first failure is logged, so that no client can flood the log. */
static void audit_topic(struct esk_kafka_call *call, const struct esk_offset_query *results,
                        int32_t count, bool *has_refusal) {
    for (int32_t p = 0; p < count; p++) {
        if (results[p].err == ESK_OK || (p == count - 1 && !*has_refusal)) {
            *has_refusal |= results[p].err != ESK_OK;
            esk_kafka_audit(call, results[p].topic, results[p].err);
            return;
        }
    }
}

static void answer_delete_records(struct esk_kafka_call *call, struct esk_offset_query *results) {
    const struct esk_kafka_delete_records_request *request = call->request;
    bool has_refusal = false;
    const struct esk_offset_query *first = results;
    for (int32_t t = 0; t < request->topics.count; t++) {
        audit_topic(call, first, request->topics.items[t].partitions.count, &has_refusal);
        first += request->topics.items[t].partitions.count;
    }
    struct esk_kafka_delete_records_response response = {};
    ESKI_OFFSET_QUERIES_ANSWER(call, request->topics, name, results, response.topics,
                               answer_partition);
    esk_kafka_answer(call, &response);
}

static struct esk_offset_query query_of(const struct esk_kafka_call *,
                                        const asked_partition *asked) {
    return (struct esk_offset_query){.partition = (uint32_t)asked->partition_index,
                                     .kind = ESK_OFFSET_END,
                                     .value = asked->offset};
}

void esk_kafka_delete_records(struct esk_kafka_call *call) {
    const struct esk_kafka_delete_records_request *request = call->request;
    ESKI_OFFSET_QUERIES_ADD(call, request->topics, name, query_of);
    const int32_t retry_ms = ESK_MAX(request->timeout_ms / 2, 0);
    eski_offset_queries_make_trim(call, (uint32_t)ESK_MIN(retry_ms, ESK_TRIM_RETRY_MS));
    eski_offset_queries_send(call, answer_delete_records);
}
