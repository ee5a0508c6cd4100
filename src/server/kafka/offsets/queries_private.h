/* SPDX-License-Identifier: Apache-2.0 */
/* Shared code for the APIs that run one query on each of many partitions. A handler calls _begin,
 * then _add for each partition in request order, then _send. The callback receives the results in
 * the same order and builds the response. */
#pragma once

#include "broker/offsets/queries.h"
#include "server/kafka/offsets/handlers.h"

typedef void eski_offset_queries_answer(struct esk_kafka_call *call,
                                        struct esk_offset_query *results);

void eski_offset_queries_begin(struct esk_kafka_call *call, size_t count);
/* Adds a query. Its result is ESK_ERR_FORBIDDEN unless the caller has what the API needs. */
void eski_offset_queries_add(struct esk_kafka_call *call, struct esk_offset_query query);
/* Fails, with ESK_ERR_INVALID, the queries for any partition that was added more than once. */
void eski_offset_queries_refuse_repeats(struct esk_kafka_call *call);
/* Makes the queries the items of a trim with that retry_ms (broker/offsets/trim.h). */
void eski_offset_queries_make_trim(struct esk_kafka_call *call, uint32_t retry_ms);
void eski_offset_queries_send(struct esk_kafka_call *call, eski_offset_queries_answer *answer);
/* Returns the Kafka error code for a query's result. */
int16_t eski_offset_queries_code(struct esk_kafka_call *call,
                                 const struct esk_offset_query *result);
