/* SPDX-License-Identifier: Apache-2.0 */
/* Sends commands to the coordinator of a transactional id, for the transaction handlers, Produce
 * and TxnOffsetCommit. */
#pragma once

#include "broker/transactions/transactions.h"
#include "server/kafka/protocol/call.h"

/* Receives a command's result. `code` is the Kafka error as a coordinator would send it to a
 * current client. A failure has already been counted. */
typedef void esk_kafka_transacted(struct esk_kafka_call *call,
                                  const struct esk_transaction_request *request, int16_t code);

/* Authorizes `command` and sends it. After a refusal, `done` runs before this function returns.
 * `id` and command.groups must stay valid until `done`. */
void esk_kafka_transact(struct esk_kafka_call *call, struct esk_slice id,
                        struct esk_transaction_command command, esk_kafka_transacted *done);
/* Like esk_kafka_transact, but fails with NOT_COORDINATOR unless this node is the coordinator. A
 * producer's own requests take this way: a forwarded or retried one could reach the coordinator
 * after the producer has repeated it, and would then act on the producer's next transaction. */
void esk_kafka_transact_here(struct esk_kafka_call *call, struct esk_slice id,
                             struct esk_transaction_command command, esk_kafka_transacted *done);
/* Returns the Kafka error for any error from broker/transactions, and counts a failure. `text` may
 * be nullptr. */
int16_t esk_kafka_transaction_code(struct esk_kafka_call *call, enum esk_err err, const char *text);
/* Converts a coordinator's error to the error for a write whose verification failed.
 * `knows_abortable` is true if the client supports TRANSACTION_ABORTABLE (KIP-890). `later` is the
 * error to return for a temporary failure, which the client retries. */
int16_t esk_kafka_verification_code(int16_t code, bool knows_abortable, int16_t later);
