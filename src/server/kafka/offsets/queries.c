/* SPDX-License-Identifier: Apache-2.0 */
/* Runs the per-partition offset queries of one Kafka request; see queries_private.h. */
#include "server/kafka/offsets/queries_private.h"

#include "base/list.h"
#include "broker/offsets/trim.h"
#include "model/limits.h"
#include "server/kafka/protocol/steps.h"
#include "server/kafka/protocol/topic_lookup.h"

#include <stdlib.h>

struct queries_call {
    struct esk_offset_queries queries;
    struct esk_trim *trim; /* nullptr unless the queries are a trim's. */
    bool refuses_repeats;
    struct esk_kafka_call *call;
    eski_offset_queries_answer *answer;
};

struct esk_offset_query *eski_offset_queries_begin(struct esk_kafka_call *call, size_t count) {
    struct queries_call *queries_call = esk_kafka_alloc(call, 1, sizeof(*queries_call));
    queries_call->queries.count = count;
    queries_call->call = call;
    call->state = queries_call;
    return ESK_KAFKA_NEW(call, queries_call->queries.items, count);
}

static void authorize(void *context, int32_t index) {
    const struct queries_call *queries_call = context;
    struct esk_offset_query *query = &queries_call->queries.items[index];
    if (esk_kafka_authorize_topic_or_view(queries_call->call, query->topic, nullptr) != ESK_OK) {
        query->err = ESK_ERR_FORBIDDEN;
    }
    /* Truncate an overlong name, so that it stays invalid but is cheap to compare. */
    if (query->topic.size > ESK_TOPIC_NAME_BYTES_MAX) {
        query->topic.size = ESK_TOPIC_NAME_BYTES_MAX + 1;
    }
}

static int compare_partitions(const void *a, const void *b) {
    const struct esk_offset_query *left = *(struct esk_offset_query *const *)a;
    const struct esk_offset_query *right = *(struct esk_offset_query *const *)b;
    if (left->partition != right->partition) {
        return left->partition < right->partition ? -1 : 1;
    }
    if (left->topic.size != right->topic.size) {
        return left->topic.size < right->topic.size ? -1 : 1;
    }
    return left->topic.data == right->topic.data
               ? 0
               : memcmp(left->topic.data, right->topic.data, left->topic.size);
}

void eski_offset_queries_refuse_repeats(struct esk_kafka_call *call) {
    ((struct queries_call *)call->state)->refuses_repeats = true;
}

static void refuse_repeats(struct queries_call *queries_call) {
    size_t count = queries_call->queries.count;
    struct esk_offset_query **sorted =
        esk_kafka_alloc(queries_call->call, count + 1, sizeof(struct esk_offset_query *));
    for (size_t i = 0; i < count; i++) {
        sorted[i] = &queries_call->queries.items[i];
    }
    qsort(sorted, count, sizeof(struct esk_offset_query *), compare_partitions);
    for (size_t i = 1; i < count; i++) {
        if (sorted[i]->err != ESK_ERR_FORBIDDEN &&
            compare_partitions(&sorted[i - 1], &sorted[i]) == 0) {
            sorted[i - 1]->err = sorted[i]->err = ESK_ERR_INVALID;
        }
    }
}

static void all_answered(struct esk_offset_queries *queries) {
    struct queries_call *queries_call = ESK_CONTAINER(queries, struct queries_call, queries);
    queries_call->answer(queries_call->call, queries->items);
}

struct trim_call {
    struct esk_trim trim;
    struct queries_call *queries_call;
};

static void all_trimmed(struct esk_trim *trim) {
    all_answered(&ESK_CONTAINER(trim, struct trim_call, trim)->queries_call->queries);
}

void eski_offset_queries_make_trim(struct esk_kafka_call *call, uint32_t retry_ms) {
    struct trim_call *trim_call = esk_kafka_alloc(call, 1, sizeof(*trim_call));
    *trim_call = (struct trim_call){
        .trim = {.allows_partial = true, .retry_ms = retry_ms, .done = all_trimmed},
        .queries_call = call->state};
    trim_call->queries_call->trim = &trim_call->trim;
}

static void run_queries(void *context) {
    struct queries_call *queries_call = context;
    if (queries_call->refuses_repeats) {
        refuse_repeats(queries_call);
    }
    if (queries_call->trim != nullptr) {
        queries_call->trim->queries = queries_call->queries;
        esk_broker_trim(queries_call->call->broker, queries_call->trim);
    } else {
        esk_broker_query_offsets(queries_call->call->broker, &queries_call->queries);
    }
}

void eski_offset_queries_send(struct esk_kafka_call *call, eski_offset_queries_answer *answer) {
    struct queries_call *queries_call = call->state;
    queries_call->answer = answer;
    queries_call->queries.no_forwarding = true;
    queries_call->queries.finds_offsets_view = true;
    queries_call->queries.done = all_answered;
    esk_kafka_each(call, (int32_t)queries_call->queries.count, queries_call, authorize,
                   run_queries);
}

int16_t eski_offset_queries_code(struct esk_kafka_call *call,
                                 const struct esk_offset_query *result) {
    if (result->err == ESK_OK) {
        return ESK_KAFKA_ERR_NONE;
    }
    return esk_kafka_fail(call, result->err, nullptr);
}
