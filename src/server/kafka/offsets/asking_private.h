/* SPDX-License-Identifier: Apache-2.0 */
/* What the APIs share that ask one thing about each of many partitions: begin, add a query for each
 * in the request's order, send; the answer walks the request again beside the results. */
#ifndef ESK_SERVER_KAFKA_OFFSETS_ASKING_PRIVATE_H
#define ESK_SERVER_KAFKA_OFFSETS_ASKING_PRIVATE_H

#include "broker/offsets/queries.h"
#include "server/kafka/offsets/handlers.h"

typedef void eski_asking_answer(struct esk_kafka_call *call, struct esk_offset_query *results);

void eski_asking_begin(struct esk_kafka_call *call, size_t count);
/* It comes back with ESK_ERR_FORBIDDEN unless the caller's grants allow the action. */
void eski_asking_add(struct esk_kafka_call *call, enum esk_action action,
                     struct esk_offset_query query);
/* Partitions that were added more than once get ESK_ERR_INVALID. */
void eski_asking_refuse_repeats(struct esk_kafka_call *call);
void eski_asking_send(struct esk_kafka_call *call, eski_asking_answer *answer);
/* Kafka's code for a result. */
int16_t eski_asking_code(struct esk_kafka_call *call, const struct esk_offset_query *result);

#endif
