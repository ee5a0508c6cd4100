/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for coordinator lookup, classic consumer groups and committed offsets. */
#pragma once

#include "server/kafka/protocol/call.h"

void esk_kafka_find_coordinator(struct esk_kafka_call *call);

void esk_kafka_join_group(struct esk_kafka_call *call);
void esk_kafka_sync_group(struct esk_kafka_call *call);
void esk_kafka_heartbeat(struct esk_kafka_call *call);
void esk_kafka_leave_group(struct esk_kafka_call *call);

void esk_kafka_offset_commit(struct esk_kafka_call *call);
void esk_kafka_offset_delete(struct esk_kafka_call *call);
void esk_kafka_txn_offset_commit(struct esk_kafka_call *call);
void esk_kafka_offset_fetch(struct esk_kafka_call *call);

void esk_kafka_describe_groups(struct esk_kafka_call *call);
void esk_kafka_list_groups(struct esk_kafka_call *call);
void esk_kafka_delete_groups(struct esk_kafka_call *call);
