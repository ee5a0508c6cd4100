/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for server-assigned groups: consumer groups (KIP-848) and streams groups (KIP-1071). */
#pragma once

#include "server/kafka/protocol/call.h"

void esk_kafka_consumer_group_heartbeat(struct esk_kafka_call *call);
void esk_kafka_consumer_group_describe(struct esk_kafka_call *call);
void esk_kafka_streams_group_heartbeat(struct esk_kafka_call *call);
void esk_kafka_streams_group_describe(struct esk_kafka_call *call);
