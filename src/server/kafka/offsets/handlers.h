/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for the APIs about a partition's offsets, and about producer ids and states. */
#pragma once

#include "server/kafka/protocol/call.h"

void esk_kafka_list_offsets(struct esk_kafka_call *call);
void esk_kafka_offset_for_leader_epoch(struct esk_kafka_call *call);
void esk_kafka_delete_records(struct esk_kafka_call *call);
void esk_kafka_init_producer_id(struct esk_kafka_call *call);
void esk_kafka_allocate_producer_ids(struct esk_kafka_call *call);
void esk_kafka_describe_producers(struct esk_kafka_call *call);
