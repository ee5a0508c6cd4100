/* SPDX-License-Identifier: Apache-2.0 */
/* Ends a hang of librdkafka's transactional producer (ESK_REMEDY_CLOSE_FOR_OVERDUE_OFFSETS).
 *
 * The producer sends AddOffsetsToTxn to the transaction coordinator, and then TxnOffsetCommit to
 * the group coordinator that it has cached. If it has dropped that broker, it waits until one of
 * its connections closes. The offsets of a healthy producer can be late too, because they wait
 * behind its records. The broker therefore disconnects only after an event that can make the cache
 * stale, or when the transaction would otherwise time out.
 *
 * These functions do nothing for clients without the remedy. The caller must have authorized the
 * transactional id `id`, which is copied. */
#pragma once

#include "server/kafka/protocol/call.h"

/* After AddOffsetsToTxn: watches the open transaction, and closes the call's connection if the
 * producer may hang. Does nothing if another node coordinates the id. */
void esk_kafka_watch_offsets(struct esk_kafka_call *call, struct esk_slice id,
                             struct esk_slice group);

/* After a producer's first InitProducerId, a TxnOffsetCommit and an EndTxn. */
void esk_kafka_note_new_producer(struct esk_kafka_call *call, struct esk_slice id);
void esk_kafka_note_offsets_sent(struct esk_kafka_call *call, struct esk_slice id);
void esk_kafka_note_transaction_end(struct esk_kafka_call *call, struct esk_slice id);
