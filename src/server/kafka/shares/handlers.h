/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for share groups (KIP-932). */
#pragma once

#include "server/kafka/protocol/call.h"

void esk_kafka_share_group_heartbeat(struct esk_kafka_call *call);
void esk_kafka_share_group_describe(struct esk_kafka_call *call);
void esk_kafka_share_fetch(struct esk_kafka_call *call);
void esk_kafka_share_acknowledge(struct esk_kafka_call *call);
void esk_kafka_describe_share_group_offsets(struct esk_kafka_call *call);
void esk_kafka_alter_share_group_offsets(struct esk_kafka_call *call);
void esk_kafka_delete_share_group_offsets(struct esk_kafka_call *call);
