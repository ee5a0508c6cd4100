/* SPDX-License-Identifier: Apache-2.0 */
/* Handlers of the APIs of transactions. TxnOffsetCommit is with the other commits. */
#ifndef ESK_SERVER_KAFKA_TRANSACTIONS_HANDLERS_H
#define ESK_SERVER_KAFKA_TRANSACTIONS_HANDLERS_H

#include "server/kafka/protocol/call.h"

/* InitProducerId, with a transactional id. */
void esk_kafka_init_transactions(struct esk_kafka_call *call);
void esk_kafka_add_partitions_to_txn(struct esk_kafka_call *call);
void esk_kafka_add_offsets_to_txn(struct esk_kafka_call *call);
void esk_kafka_end_txn(struct esk_kafka_call *call);
void esk_kafka_describe_transactions(struct esk_kafka_call *call);
void esk_kafka_list_transactions(struct esk_kafka_call *call);
void esk_kafka_write_txn_markers(struct esk_kafka_call *call);

#endif
