/* SPDX-License-Identifier: Apache-2.0 */
/* InitProducerId (KIP-98) and AllocateProducerIds (KIP-730). A request with a transactional id is
 * passed to transactions/producer.c. */
#include "server/kafka/offsets/handlers.h"

#include "broker/produce/producer_ids.h"
#include "model/producer_id.h"
#include "server/kafka/transactions/handlers.h"

struct ids_call {
    struct esk_producer_ids ids;
    struct esk_kafka_call *call;
};

static void take_ids(struct esk_kafka_call *call, bool is_block,
                     void (*done)(struct esk_producer_ids *ids, enum esk_err err)) {
    struct ids_call *state = esk_kafka_alloc(call, 1, sizeof(*state));
    state->call = call;
    state->ids.is_block = is_block;
    state->ids.done = done;
    esk_broker_take_producer_ids(call->broker, &state->ids);
}

static void answer_init(struct esk_kafka_call *call, int16_t code, int64_t producer_id) {
    const struct esk_kafka_init_producer_id_response response = {
        .error_code = code,
        .producer_id = producer_id,
        .producer_epoch = (int16_t)(producer_id < 0 ? -1 : 0),
        .ongoing_txn_producer_id = -1,
        .ongoing_txn_producer_epoch = -1,
    };
    esk_kafka_answer(call, &response);
}

static void refuse_init(struct esk_kafka_call *call, enum esk_err err, int16_t code,
                        const char *text) {
    (void)esk_kafka_fail(call, err, text);
    answer_init(call, code, -1);
}

static void id_taken(struct esk_producer_ids *ids, enum esk_err err) {
    struct esk_kafka_call *call = ESK_CONTAINER(ids, struct ids_call, ids)->call;
    if (err == ESK_OK) {
        answer_init(call, ESK_KAFKA_ERR_NONE,
                    (int64_t)esk_producer_id_make(ids->first, call->caller->owner));
    } else { /* Clients retry after COORDINATOR_LOAD_IN_PROGRESS. */
        refuse_init(call, err, ESK_KAFKA_ERR_COORDINATOR_LOAD_IN_PROGRESS, ids->change.error.text);
    }
}

/* Checks that the caller may get a producer id. An ACL on the transactional id decides alone.
 * Otherwise the caller must be able to write to some topic. */
static enum esk_err authorize_init(struct esk_kafka_call *call, struct esk_error *error) {
    const struct esk_kafka_init_producer_id_request *request = call->request;
    if (request->transactional_id.data != nullptr) {
        enum esk_rule rule =
            esk_kafka_authorize_transactional_id(call, request->transactional_id, error);
        if (rule != ESK_RULE_OWNERSHIP) {
            return esk_rule_permits(rule) ? ESK_OK : ESK_ERR_FORBIDDEN;
        }
    } else if (esk_authorize_cluster(call->caller, call->need->or_cluster, nullptr) == ESK_OK) {
        return ESK_OK;
    }
    return esk_caller_may_write_somewhere(call->caller)
               ? ESK_OK
               : esk_fail(error, ESK_ERR_FORBIDDEN,
                          "this user may not write to any topic; ask an admin for write access");
}

void esk_kafka_init_producer_id(struct esk_kafka_call *call) {
    const struct esk_kafka_init_producer_id_request *request = call->request;
    bool is_transactional = request->transactional_id.data != nullptr;
    struct esk_error error;
    if (authorize_init(call, &error) != ESK_OK) {
        refuse_init(call, ESK_ERR_FORBIDDEN,
                    is_transactional ? ESK_KAFKA_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED
                                     : ESK_KAFKA_ERR_CLUSTER_AUTHORIZATION_FAILED,
                    error.text);
    } else if ((request->producer_id == -1) != (request->producer_epoch == -1)) {
        refuse_init(call, ESK_ERR_INVALID, ESK_KAFKA_ERR_INVALID_REQUEST,
                    "producer id and epoch must be given together");
    } else if (is_transactional) {
        esk_kafka_init_transactions(call);
    } else {
        take_ids(call, false, id_taken);
    }
}

static void block_taken(struct esk_producer_ids *ids, enum esk_err err) {
    struct esk_kafka_call *call = ESK_CONTAINER(ids, struct ids_call, ids)->call;
    struct esk_kafka_allocate_producer_ids_response response = {0};
    if (err == ESK_OK) {
        response.producer_id_start = (int64_t)ids->first;
        response.producer_id_len = ESK_PRODUCER_BLOCK;
    } else {
        response.error_code = esk_kafka_fail(call, err, ids->change.error.text);
    }
    esk_kafka_answer(call, &response);
}

void esk_kafka_allocate_producer_ids(struct esk_kafka_call *call) {
    take_ids(call, true, block_taken);
}
