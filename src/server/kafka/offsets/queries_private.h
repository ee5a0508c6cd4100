/* SPDX-License-Identifier: Apache-2.0 */
/* Shared code for the APIs that run one query on each of many partitions. A handler uses
 * ESKI_OFFSET_QUERIES_ADD and then calls _send. Its callback receives the results in the request's
 * order, and builds the response with ESKI_OFFSET_QUERIES_ANSWER. */
#pragma once

#include "broker/offsets/queries.h"
#include "server/kafka/offsets/handlers.h"
#include "server/kafka/protocol/arrays.h"

typedef void eski_offset_queries_answer(struct esk_kafka_call *call,
                                        struct esk_offset_query *results);

/* Returns room for the call's queries. */
struct esk_offset_query *eski_offset_queries_begin(struct esk_kafka_call *call, size_t count);

/* Adds query_of(call, partition) for each partition of the request's `topics`, whose field `name`
 * has the topic's name. A result is ESK_ERR_FORBIDDEN unless the caller has what the API needs. */
#define ESKI_OFFSET_QUERIES_ADD(call, topics, name, query_of)                                      \
    do {                                                                                           \
        auto query_ = eski_offset_queries_begin(call, ESK_KAFKA_PARTITION_COUNT(topics));          \
        for (int32_t t_ = 0; t_ < (topics).count; t_++) {                                          \
            for (int32_t p_ = 0; p_ < (topics).items[t_].partitions.count; p_++, query_++) {       \
                *query_ = query_of(call, &(topics).items[t_].partitions.items[p_]);                \
                query_->topic = (topics).items[t_].name;                                           \
            }                                                                                      \
        }                                                                                          \
    } while (0)

/* Gives the response's array `answers` the request's `topics`, with answer_of(call, partition,
 * result) for each partition. */
#define ESKI_OFFSET_QUERIES_ANSWER(call, topics, name, results, answers, answer_of)                \
    do {                                                                                           \
        const struct esk_offset_query *result_ = (results);                                        \
        auto topics_ = ESK_KAFKA_ITEMS(call, answers, (topics).count);                             \
        for (int32_t t_ = 0; t_ < (topics).count; t_++) {                                          \
            auto asked_ = (topics).items[t_].partitions;                                           \
            auto partitions_ = ESK_KAFKA_ITEMS(call, topics_[t_].partitions, asked_.count);        \
            topics_[t_].name = (topics).items[t_].name;                                            \
            for (int32_t p_ = 0; p_ < asked_.count; p_++) {                                        \
                partitions_[p_] = answer_of(call, &asked_.items[p_], result_++);                   \
            }                                                                                      \
        }                                                                                          \
    } while (0)

/* Fails, with ESK_ERR_INVALID, the queries for any partition that was added more than once. */
void eski_offset_queries_refuse_repeats(struct esk_kafka_call *call);
/* Makes the queries the items of a trim with that retry_ms (broker/offsets/trim.h). */
void eski_offset_queries_make_trim(struct esk_kafka_call *call, uint32_t retry_ms);
void eski_offset_queries_send(struct esk_kafka_call *call, eski_offset_queries_answer *answer);
/* Returns the Kafka error code for a query's result. */
int16_t eski_offset_queries_code(struct esk_kafka_call *call,
                                 const struct esk_offset_query *result);
