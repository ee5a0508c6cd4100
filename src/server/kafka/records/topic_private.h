/* SPDX-License-Identifier: Apache-2.0 */
/* The topic that a Produce or Fetch names, and Kafka's codes for what goes wrong with a partition.
 */
#ifndef ESK_SERVER_KAFKA_RECORDS_TOPIC_PRIVATE_H
#define ESK_SERVER_KAFKA_RECORDS_TOPIC_PRIVATE_H

#include "broker/topics/topics.h"
#include "server/kafka/protocol/call.h"

#define ESKI_KAFKA_TOPIC_ID_VERSION 13 /* of both APIs: ids in place of names */

/* 0, or the code for all of its partitions. */
int16_t eski_kafka_open_topic(struct esk_kafka_call *call, struct esk_slice name,
                              const struct esk_kafka_uuid *id, enum esk_action action,
                              struct esk_topic_view *view);
int16_t eski_kafka_partition_code(struct esk_kafka_call *call, enum esk_err err);

#endif
