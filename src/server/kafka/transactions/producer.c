/* SPDX-License-Identifier: Apache-2.0 */
/* A producer's requests to its transaction coordinator: InitProducerId, AddPartitionsToTxn,
 * AddOffsetsToTxn and EndTxn (KIP-98, KIP-890). Only the coordinator serves them. */
#include "server/kafka/transactions/handlers.h"

#include "broker/groups/request.h"
#include "broker/topics/topics.h"
#include "server/kafka/protocol/arrays.h"
#include "server/kafka/protocol/offsets_watch.h"
#include "server/kafka/transactions/coordinator_call.h"

#define FENCED_VERSION 2 /* First version that supports PRODUCER_FENCED (KIP-588). */
#define INIT_FENCED_VERSION 4
#define END_RAISES_VERSION 5
#define MANY_TRANSACTIONS_VERSION 4
/* The most transactions in one AddPartitionsToTxn request, limited because each may need a durable
 * write. */
#define TRANSACTIONS_MAX 1000

typedef struct esk_kafka_add_partitions_to_txn_request_add_partitions_to_txn_transaction
    asked_transaction;
typedef struct esk_kafka_add_partitions_to_txn_response_add_partitions_to_txn_result
    transaction_result;
typedef struct esk_kafka_add_partitions_to_txn_request_add_partitions_to_txn_topic asked_topic;
typedef struct esk_kafka_add_partitions_to_txn_response_add_partitions_to_txn_topic_result
    topic_result;
typedef struct esk_kafka_add_partitions_to_txn_response_add_partitions_to_txn_partition_result
    partition_result;

static int16_t code_in_version(const struct esk_kafka_call *call, int16_t code,
                               int16_t fenced_version) {
    if (code == ESK_KAFKA_ERR_PRODUCER_FENCED && call->version < fenced_version) {
        return ESK_KAFKA_ERR_INVALID_PRODUCER_EPOCH;
    }
    return code;
}

/* --- InitProducerId --- */

static void answer_init(struct esk_kafka_call *call, const struct esk_transaction_request *result,
                        int16_t code) {
    const struct esk_kafka_init_producer_id_response response = {
        .error_code = code_in_version(call, code, INIT_FENCED_VERSION),
        .producer_id = result->producer.id,
        .producer_epoch = result->producer.epoch,
        .ongoing_txn_producer_id = -1,
        .ongoing_txn_producer_epoch = -1,
    };
    const struct esk_kafka_init_producer_id_request *request = call->request;
    if (code == ESK_KAFKA_ERR_NONE && request->producer_id < 0) {
        esk_kafka_note_new_producer(call, result->id);
    }
    esk_kafka_answer(call, &response);
}

void esk_kafka_init_transactions(struct esk_kafka_call *call) {
    const struct esk_kafka_init_producer_id_request *request = call->request;
    const struct esk_transaction_command command = {
        .action = ESK_TRANSACTION_INIT,
        .producer = {request->producer_id, request->producer_epoch},
        .timeout_ms = (uint32_t)request->transaction_timeout_ms,
    };
    esk_kafka_transact_here(call, request->transactional_id, command, answer_init);
}

/* --- AddPartitionsToTxn: adds all of a transaction's partitions or none --- */

/* The state of one request. From version 4 a request has several transactions, which are processed
 * one at a time. */
struct addition {
    const asked_transaction *asked;
    transaction_result *answers;
    int32_t asked_count, begun;
    /* State of the current transaction: */
    partition_result *results; /* One array across all topics. */
    size_t count;
    struct esk_transaction_command command;
};

static void fill_results(struct esk_kafka_call *call, int16_t code) {
    struct addition *addition = call->state;
    /* Only verify_only requests fail with this error. */
    if (code == ESK_KAFKA_ERR_INVALID_TXN_STATE) {
        code = ESK_KAFKA_ERR_TRANSACTION_ABORTABLE;
    }
    for (size_t i = 0; i < addition->count; i++) {
        if (addition->results[i].partition_error_code == ESK_KAFKA_ERR_NONE) {
            addition->results[i].partition_error_code = code_in_version(call, code, FENCED_VERSION);
        }
    }
}

static topic_result add_topic(struct esk_kafka_call *call, const asked_topic *asked) {
    struct addition *addition = call->state;
    partition_result *results = &addition->results[addition->count];
    struct esk_topic_view topic;
    bool may_write = esk_kafka_authorize_topic(call, asked->name, nullptr) == ESK_OK;
    bool is_found = may_write && esk_broker_topic_find(call->broker, asked->name, &topic);
    for (int32_t p = 0; p < asked->partitions.count; p++, addition->count++) {
        uint32_t partition = (uint32_t)asked->partitions.items[p];
        results[p].partition_index = asked->partitions.items[p];
        if (is_found && partition < topic.partition_count) {
            addition->command.groups[addition->command.group_count++] =
                esk_partition_group(&topic.groups, partition);
        } else {
            results[p].partition_error_code =
                esk_kafka_fail(call, may_write ? ESK_ERR_NOT_FOUND : ESK_ERR_FORBIDDEN, nullptr);
        }
    }
    return (topic_result){asked->name, {results, asked->partitions.count}, nullptr};
}

static transaction_result begin_addition(struct esk_kafka_call *call,
                                         const asked_transaction *asked) {
    struct addition *addition = call->state;
    const size_t count = ESK_KAFKA_PARTITION_COUNT(asked->topics);
    topic_result *topics;
    addition->count = 0;
    addition->command = (struct esk_transaction_command){
        .action = asked->verify_only ? ESK_TRANSACTION_VERIFY : ESK_TRANSACTION_ADD_PARTITIONS,
        .producer = {asked->producer_id, asked->producer_epoch},
    };
    ESK_KAFKA_NEW(call, addition->command.groups, count);
    ESK_KAFKA_NEW(call, addition->results, count);
    ESK_KAFKA_NEW(call, topics, asked->topics.count);
    for (int32_t t = 0; t < asked->topics.count; t++) {
        topics[t] = add_topic(call, &asked->topics.items[t]);
    }
    return (transaction_result){asked->transactional_id, {topics, asked->topics.count}, nullptr};
}

static void add_on(struct esk_kafka_call *call, const struct esk_transaction_request *,
                   int16_t code) {
    struct addition *addition = call->state;
    struct esk_kafka_add_partitions_to_txn_response response = {0};
    fill_results(call, code);
    while (addition->begun < addition->asked_count) {
        const asked_transaction *asked = &addition->asked[addition->begun];
        addition->answers[addition->begun++] = begin_addition(call, asked);
        if (esk_rule_refuses(
                esk_kafka_authorize_transactional_id(call, asked->transactional_id, nullptr))) {
            for (size_t i = 0; i < addition->count; i++) {
                addition->results[i].partition_error_code =
                    esk_kafka_transaction_code(call, ESK_ERR_FORBIDDEN, nullptr);
            }
        } else if (addition->command.group_count == addition->count &&
                   addition->begun <= TRANSACTIONS_MAX) {
            esk_kafka_transact_here(call, asked->transactional_id, addition->command, add_on);
            return;
        }
        fill_results(call, ESK_KAFKA_ERR_OPERATION_NOT_ATTEMPTED);
    }
    if (call->version < MANY_TRANSACTIONS_VERSION) {
        response.results_by_topic_v3_and_below.items = addition->answers->topic_results.items;
        response.results_by_topic_v3_and_below.count = addition->answers->topic_results.count;
    } else {
        response.results_by_transaction.items = addition->answers;
        response.results_by_transaction.count = addition->asked_count;
    }
    esk_kafka_answer(call, &response);
}

void esk_kafka_add_partitions_to_txn(struct esk_kafka_call *call) {
    const struct esk_kafka_add_partitions_to_txn_request *request = call->request;
    struct addition *addition = call->state = esk_kafka_alloc(call, 1, sizeof(*addition));
    addition->asked = request->transactions.items;
    addition->asked_count = request->transactions.count;
    if (call->version < MANY_TRANSACTIONS_VERSION) {
        asked_transaction *one = esk_kafka_alloc(call, 1, sizeof(*one));
        *one = (asked_transaction){
            .transactional_id = request->v3_and_below_transactional_id,
            .producer_id = request->v3_and_below_producer_id,
            .producer_epoch = request->v3_and_below_producer_epoch,
            .topics = {request->v3_and_below_topics.items, request->v3_and_below_topics.count},
        };
        addition->asked = one;
        addition->asked_count = 1;
    }
    ESK_KAFKA_NEW(call, addition->answers, addition->asked_count);
    add_on(call, nullptr, ESK_KAFKA_ERR_NONE);
}

/* --- AddOffsetsToTxn --- */

static void answer_offsets_added(struct esk_kafka_call *call,
                                 const struct esk_transaction_request *result, int16_t code) {
    const struct esk_kafka_add_offsets_to_txn_response response = {
        .error_code = code_in_version(call, code, FENCED_VERSION)};
    if (code == ESK_KAFKA_ERR_NONE) {
        const struct esk_kafka_add_offsets_to_txn_request *request = call->request;
        esk_kafka_watch_offsets(call, result->id, request->group_id);
    }
    esk_kafka_answer(call, &response);
}

void esk_kafka_add_offsets_to_txn(struct esk_kafka_call *call) {
    const struct esk_kafka_add_offsets_to_txn_request *request = call->request;
    const struct esk_group_access access = esk_broker_group_access(
        call->broker, call->caller, call->need->group, request->group_id, nullptr);
    const struct esk_group_request group = {
        .group = request->group_id, .owner = access.owner, .admin = access.admin};
    /* As in Kafka, a refused transactional id is reported before a refused group. */
    if (!esk_rule_refuses(
            esk_kafka_authorize_transactional_id(call, request->transactional_id, nullptr)) &&
        esk_broker_group_is_foreign(call->broker, &group)) {
        esk_kafka_note_refused(call, request->group_id);
        (void)esk_kafka_fail(call, ESK_ERR_FORBIDDEN, nullptr);
        answer_offsets_added(call, nullptr, ESK_KAFKA_ERR_GROUP_AUTHORIZATION_FAILED);
        return;
    }
    const struct esk_transaction_command command = {
        .action = ESK_TRANSACTION_ADD_PARTITIONS,
        .producer = {request->producer_id, request->producer_epoch},
        .groups = esk_kafka_alloc(call, 1, sizeof(uint64_t)),
        .group_count = 1,
    };
    command.groups[0] = esk_broker_coordinator_raft_group(call->broker, request->group_id);
    esk_kafka_transact_here(call, request->transactional_id, command, answer_offsets_added);
}

/* --- EndTxn --- */

static void answer_end(struct esk_kafka_call *call, const struct esk_transaction_request *result,
                       int16_t code) {
    const struct esk_kafka_end_txn_response response = {
        .error_code = code_in_version(call, code, FENCED_VERSION),
        .producer_id = result->producer.id,
        .producer_epoch = result->producer.epoch,
    };
    if (code == ESK_KAFKA_ERR_NONE) {
        esk_kafka_note_transaction_end(call, result->id);
    }
    esk_kafka_answer(call, &response);
}

void esk_kafka_end_txn(struct esk_kafka_call *call) {
    const struct esk_kafka_end_txn_request *request = call->request;
    const struct esk_transaction_command command = {
        .action = request->committed ? ESK_TRANSACTION_COMMIT : ESK_TRANSACTION_ABORT,
        .producer = {request->producer_id, request->producer_epoch},
        .raises_epoch = call->version >= END_RAISES_VERSION,
    };
    esk_kafka_transact_here(call, request->transactional_id, command, answer_end);
}
