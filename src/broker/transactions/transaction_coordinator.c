/* SPDX-License-Identifier: Apache-2.0 */
/* The transaction coordinator: routes each request to the driver of its transactional id, and
 * starts and stops the drivers as coordinator terms begin and end. */
#include "broker/transactions/transaction_coordinator_private.h"

#include "base/mutation.h"
#include "broker/core/coordinator_term.h"

#include <stdlib.h>

static void serde_command(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_transaction_request *request = (struct esk_transaction_request *)rpc;
    struct esk_transaction_command *command = &request->command;
    esk_serde_bytes(serde, &request->id);
    ESK_SERDE(serde, command->action);
    ESK_SERDE(serde, command->owner);
    ESK_SERDE(serde, command->admin);
    ESK_SERDE(serde, command->producer.id);
    ESK_SERDE(serde, command->producer.epoch);
    ESK_SERDE(serde, command->raises_epoch);
    ESK_SERDE(serde, command->timeout_ms);
    ESK_SERDE_ARRAY(serde, command->groups, command->group_count);
    for (size_t i = 0; i < command->group_count; i++) {
        ESK_SERDE(serde, command->groups[i]);
    }
    if (command->action == ESK_TRANSACTION_CANCEL_NAMED) {
        ESK_SERDE(serde, command->serial);
    }
    esk_serde_require(serde, command->action < ESK_TRANSACTION_ACTION_COUNT);
}

static void serde_result(struct esk_serde *serde, struct esk_rpc *rpc) {
    struct esk_transaction_request *request = (struct esk_transaction_request *)rpc;
    ESK_SERDE(serde, request->producer.id);
    ESK_SERDE(serde, request->producer.epoch);
    ESK_SERDE(serde, request->serial);
}

static enum esk_err check_request(struct esk_transaction_request *request) {
    struct esk_rpc *rpc = &request->rpc;
    uint64_t most_ms = rpc->server->broker->options.transaction_timeout_ms_max;
    if (rpc->group_id != esk_broker_coordinator_raft_group(rpc->server, request->id)) {
        return esk_fail(&rpc->error, ESK_ERR_INTERNAL,
                        "the transactional id belongs to another coordinator");
    }
    if (!esk_coordinator_term_is_active(rpc->server,
                                        (uint32_t)(rpc->group_id - ESK_FIRST_OFFSET_GROUP))) {
        return ESK_ERR_NOT_LEADER;
    }
    enum esk_err err = esk_transactional_id_check(request->id, &rpc->error);
    if (err == ESK_OK && request->command.action == ESK_TRANSACTION_INIT &&
        (request->command.timeout_ms == 0 || request->command.timeout_ms > most_ms)) {
        return ESK_ERR_TRANSACTION_TIMEOUT;
    }
    return err;
}

static void queue_request(struct esk_rpc *rpc, struct esk_partition *) {
    struct esk_transaction_request *request = (struct esk_transaction_request *)rpc;
    enum esk_err err = check_request(request);
    if (err != ESK_OK || request->only_checks_offsets) {
        esk_rpc_respond(rpc, err != ESK_OK ? err : eski_overdue_offsets_check(request));
        return;
    }
    struct eski_transaction_driver *driver = eski_transaction_driver_obtain(
        rpc->server, (uint32_t)(rpc->group_id - ESK_FIRST_OFFSET_GROUP), request->id);
    request->is_granted = false;
    esk_list_append(&driver->queue, &request->link);
    eski_transaction_driver_run(driver);
}

/* This RPC is not idempotent: a late duplicate of an abort could hit the producer's next
 * transaction. */
const struct esk_rpc_kind eski_transaction_rpc = {
    .number = ESK_RPC_TRANSACTIONS,
    .size = sizeof(struct esk_transaction_request),
    .fails_when_isolated = true,
    .request = serde_command,
    .answer = serde_result,
    .serve = queue_request,
};

void esk_broker_transact(struct esk_broker_shard *shard, struct esk_transaction_request *request) {
    request->rpc = (struct esk_rpc){
        .kind = &eski_transaction_rpc,
        .group_id = esk_broker_coordinator_raft_group(shard, request->id),
        .wait_ms = ESK_RPC_TIMEOUT_MS, /* The coordinator may wait this long for the markers. */
        .done = request->rpc.done,
    };
    if (request->no_forwarding) {
        request->rpc.node = esk_broker_node(shard);
        request->rpc.deadline_ns = 1; /* The time for retries has already passed. */
    }
    esk_rpc_send(shard, &request->rpc);
}

/* --- Life cycle of the transaction coordinator and its terms --- */

static void start_drivers(struct esk_broker_shard *shard, uint32_t partition) {
    size_t position = 0;
    struct esk_slice id;
    void *value;
    if (shard->broker->options.founds_new_cluster) {
        /* The next start ends the transactions. A marker would make a lost partition non-empty
         * before that start has given it back its uploads. */
        return;
    }
    eski_id_expiry_start(shard);
    while (esk_map_next(&shard->owned->offsets[partition]->transactions.open, &position, &id,
                        &value)) {
        const struct esk_transaction *state = value;
        struct eski_transaction_driver *driver =
            eski_transaction_driver_obtain(shard, partition, id);
        if (ESK_MUTATED(MARKERS_NOT_RESUMED) && esk_transaction_is_ending(state->phase)) {
            driver->marked_serial = state->serial;
        }
        eski_transaction_driver_run(driver);
    }
}

static bool stop_drivers(struct esk_broker_shard *shard, uint32_t partition) {
    struct eski_transaction_driver **transaction_coordinator =
        esk_alloc(shard->owned->transaction_coordinator->by_id.count *
                  sizeof(struct eski_transaction_driver *));
    size_t count = 0;
    size_t position = 0;
    void *driver;
    bool is_busy = false;
    eski_hold_end(shard, partition);
    while (
        esk_map_next(&shard->owned->transaction_coordinator->by_id, &position, nullptr, &driver)) {
        transaction_coordinator[count] = driver;
        count += transaction_coordinator[count]->partition == partition;
    }
    for (size_t i = 0; i < count; i++) {
        is_busy |= transaction_coordinator[i]->is_busy;
        eski_transaction_driver_run(transaction_coordinator[i]);
    }
    free(transaction_coordinator);
    return !is_busy;
}

void eski_transaction_coordinator_init(struct esk_broker_shard *shard) {
    static const struct esk_coordinator_ops coordinator_ops = {start_drivers, stop_drivers};
    shard->owned->transaction_coordinator =
        esk_alloc_zeroed(1, sizeof(*shard->owned->transaction_coordinator));
    shard->owned->transaction_coordinator->shard = shard;
    esk_map_init(&shard->owned->transaction_coordinator->by_id);
    esk_u64_map_init(&shard->owned->transaction_coordinator->holds);
    esk_coordinator_register(shard->broker, &coordinator_ops);
}

void eski_transaction_coordinator_stop(struct esk_broker_shard *shard) {
    size_t position = 0;
    void *driver;
    while (
        !shard->owned->transaction_coordinator->is_stopped &&
        esk_map_next(&shard->owned->transaction_coordinator->by_id, &position, nullptr, &driver)) {
        esk_timer_stop(shard->loop, &((struct eski_transaction_driver *)driver)->timer);
    }
    esk_timer_stop(shard->loop, &shard->owned->transaction_coordinator->expiry_timer);
    for (uint32_t i = 0; i < shard->broker->options.offset_partitions; i++) {
        eski_hold_end(shard, i);
    }
    shard->owned->transaction_coordinator->is_stopped = true;
}

void eski_transaction_coordinator_fini(struct esk_broker_shard *shard) {
    size_t position = 0;
    void *driver;
    while (
        esk_map_next(&shard->owned->transaction_coordinator->by_id, &position, nullptr, &driver)) {
        free(driver);
    }
    esk_map_fini(&shard->owned->transaction_coordinator->by_id);
    esk_u64_map_fini(&shard->owned->transaction_coordinator->holds);
    esk_buffer_fini(&shard->owned->transaction_coordinator->expiry_cursor);
    free(shard->owned->transaction_coordinator);
}
