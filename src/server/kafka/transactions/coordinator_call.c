/* SPDX-License-Identifier: Apache-2.0 */
/* Calls the transaction coordinator and maps its errors to Kafka's; see coordinator_call.h. */
#include "server/kafka/transactions/coordinator_call.h"

#include "server/connection/connection.h"
#include "server/kafka/protocol/server.h"

struct coordinator_call {
    struct esk_transaction_request request;
    struct esk_kafka_call *call;
    esk_kafka_transacted *done;
};

int16_t esk_kafka_transaction_code(struct esk_kafka_call *call, enum esk_err err,
                                   const char *text) {
    int16_t code = esk_kafka_fail(call, err, err == ESK_OK ? nullptr : text);
    switch (err) {
    case ESK_OK:
    case ESK_ERR_TRANSACTION_STATE:
    case ESK_ERR_TRANSACTION_BUSY:
    case ESK_ERR_TRANSACTION_TIMEOUT:
    case ESK_ERR_PRODUCER_UNKNOWN:
        return code;
    case ESK_ERR_INVALID:
        return ESK_KAFKA_ERR_INVALID_REQUEST;
    case ESK_ERR_PRODUCER_EPOCH:
        return ESK_KAFKA_ERR_PRODUCER_FENCED;
    case ESK_ERR_FORBIDDEN:
        return ESK_KAFKA_ERR_TRANSACTIONAL_ID_AUTHORIZATION_FAILED;
    case ESK_ERR_NOT_FOUND:
        return ESK_KAFKA_ERR_TRANSACTIONAL_ID_NOT_FOUND;
    default: /* Producers treat any unexpected error as fatal. */
        return ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE;
    }
}

int16_t esk_kafka_verification_code(int16_t code, bool knows_abortable, int16_t later) {
    if (code == ESK_KAFKA_ERR_PRODUCER_FENCED) {
        return ESK_KAFKA_ERR_INVALID_PRODUCER_EPOCH;
    }
    if (code == ESK_KAFKA_ERR_INVALID_TXN_STATE && knows_abortable) {
        return ESK_KAFKA_ERR_TRANSACTION_ABORTABLE;
    }
    if (code == ESK_KAFKA_ERR_CONCURRENT_TRANSACTIONS ||
        code == ESK_KAFKA_ERR_COORDINATOR_NOT_AVAILABLE) {
        return later;
    }
    return code;
}

/* A client that has disconnected may have aborted its transaction and begun the next one. Unless
 * each transaction has its own epoch, the old request would count as part of the new transaction.
 */
static enum esk_err check_connected(const struct esk_kafka_call *call, struct esk_error *error) {
    return esk_connection_is_abandoned(call->session->connection)
               ? esk_fail(error, ESK_ERR_UNAVAILABLE, "the client has closed its connection")
               : ESK_OK;
}

static void on_transacted(struct esk_rpc *rpc, enum esk_err err) {
    struct coordinator_call *coordinator_call = (struct coordinator_call *)rpc;
    struct esk_transaction_request *request = &coordinator_call->request;
    struct esk_kafka_call *call = coordinator_call->call;
    if (err == ESK_OK && request->command.action == ESK_TRANSACTION_VERIFY) {
        err = check_connected(call, &rpc->error);
    }
    if (err != ESK_OK) {
        request->producer = (struct esk_producer_id_and_epoch){-1, -1};
    }
    if (err == ESK_ERR_FORBIDDEN) {
        esk_kafka_note_refused(call, request->id);
    }
    int16_t code = esk_kafka_transaction_code(call, err, rpc->error.text);
    if (err == ESK_ERR_UNAVAILABLE && request->no_forwarding) {
        code = ESK_KAFKA_ERR_NOT_COORDINATOR;
    }
    coordinator_call->done(call, request, code);
}

static void send_command(struct esk_kafka_call *call, struct esk_slice id,
                         struct esk_transaction_command command, bool no_forwarding,
                         esk_kafka_transacted *done) {
    struct coordinator_call *coordinator_call = esk_kafka_alloc(call, 1, sizeof(*coordinator_call));
    struct esk_rpc *rpc = &coordinator_call->request.rpc;
    /* An operator's abort has been authorized on the cluster instead. */
    enum esk_rule rule = command.action == ESK_TRANSACTION_CANCEL
                             ? ESK_RULE_ADMIN
                             : esk_kafka_authorize_transactional_id(call, id, &rpc->error);
    command.owner = rule == ESK_RULE_ALLOW ? ESK_OWNER_ACLS : call->caller->owner;
    command.admin = esk_rule_permits(rule);
    coordinator_call->call = call;
    coordinator_call->done = done;
    coordinator_call->request.rpc.done = on_transacted;
    coordinator_call->request.id = id;
    coordinator_call->request.command = command;
    coordinator_call->request.no_forwarding = no_forwarding;
    if (esk_rule_refuses(rule)) {
        on_transacted(rpc, ESK_ERR_FORBIDDEN);
    } else if (no_forwarding && check_connected(call, &rpc->error) != ESK_OK) {
        on_transacted(rpc, ESK_ERR_UNAVAILABLE);
    } else {
        esk_broker_transact(call->broker, &coordinator_call->request);
    }
}

void esk_kafka_transact(struct esk_kafka_call *call, struct esk_slice id,
                        struct esk_transaction_command command, esk_kafka_transacted *done) {
    send_command(call, id, command, false, done);
}

void esk_kafka_transact_here(struct esk_kafka_call *call, struct esk_slice id,
                             struct esk_transaction_command command, esk_kafka_transacted *done) {
    send_command(call, id, command, true, done);
}
