/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers for the transaction APIs (KIP-98). TxnOffsetCommit is in groups/commits.c. */
#pragma once

#include "server/kafka/protocol/call.h"

/* Handles an InitProducerId request that has a transactional id. */
void esk_kafka_init_transactions(struct esk_kafka_call *call);
void esk_kafka_add_partitions_to_txn(struct esk_kafka_call *call);
void esk_kafka_add_offsets_to_txn(struct esk_kafka_call *call);
void esk_kafka_end_txn(struct esk_kafka_call *call);
void esk_kafka_describe_transactions(struct esk_kafka_call *call);
void esk_kafka_list_transactions(struct esk_kafka_call *call);
void esk_kafka_write_txn_markers(struct esk_kafka_call *call);
