/* SPDX-License-Identifier: Apache-2.0 */
/* Topic lookup and per-partition error codes, shared by Produce and Fetch. */
#pragma once

#include "broker/topics/topics.h"
#include "server/kafka/protocol/call.h"

/* First Produce and Fetch version with topic ids (KIP-516). */
#define ESKI_KAFKA_TOPIC_ID_VERSION 13

/* Authorizes and looks up a topic, by name or id according to the version. Returns NONE, or the
 * Kafka error for all of the topic's partitions. */
int16_t eski_kafka_open_topic(struct esk_kafka_call *call, struct esk_slice name,
                              const struct esk_kafka_uuid *id, struct esk_topic_view *view);
int16_t eski_kafka_partition_code(struct esk_kafka_call *call, enum esk_err err);
