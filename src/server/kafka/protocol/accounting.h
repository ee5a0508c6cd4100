/* SPDX-License-Identifier: Apache-2.0 */
/* Counts a request's records and errors in its client's account. The errors are read from the
 * response by the codec's tables, so a handler need not report them. Only Produce reports its own,
 * because it knows the refused records, and may send no response. All functions run in the call's
 * loop, before the call ends. */
#pragma once

#include "server/kafka/protocol/call.h"

/* Counts the bytes that a topic delivers. The topic has a name or else an id. */
void esk_kafka_count_consumed(struct esk_kafka_call *call, struct esk_slice topic,
                              const struct esk_kafka_uuid *id, uint64_t bytes);
/* Counts the bytes of each topic in a Fetch response. */
void esk_kafka_count_fetched(struct esk_kafka_call *call,
                             const struct esk_kafka_fetch_response *response);
/* Counts the errors in a Produce response. record_counts[topic][partition] are parallel to it. */
void esk_kafka_count_refused_batches(struct esk_kafka_call *call,
                                     const struct esk_kafka_produce_response *response,
                                     uint32_t *const *record_counts);
