/* SPDX-License-Identifier: Apache-2.0 */
/* Recognises librdkafka, and ends a hang of its transactional producer.
 *
 * In send_offsets_to_transaction, librdkafka sends AddOffsetsToTxn to the transaction coordinator,
 * and then TxnOffsetCommit to the group coordinator that it has cached. Versions 2.10 to at least
 * 2.16 drop a broker that Metadata omits, but keep it in that cache. The same happens when they
 * bootstrap again. The call then waits, without a timeout, until one of the producer's connections
 * opens or closes (confluentinc/librdkafka#5511). The broker therefore closes one connection of a
 * producer whose TxnOffsetCommit is overdue. The transaction stays open. */
#ifndef ESK_SERVER_KAFKA_PROTOCOL_LIBRDKAFKA_H
#define ESK_SERVER_KAFKA_PROTOCOL_LIBRDKAFKA_H

#include "server/kafka/protocol/call.h"

/* Returns whether the client named librdkafka, or a binding of it, in ApiVersions. */
bool esk_kafka_is_librdkafka(const struct esk_kafka_session *session);

/* Watches the id's open transaction until it ends, and closes the call's connection if its offsets
 * are overdue. Does nothing for other clients, or if another node coordinates the id. The caller
 * must have authorized the id, which is copied. */
void esk_kafka_watch_offsets(struct esk_kafka_call *call, struct esk_slice transactional_id);

#endif
