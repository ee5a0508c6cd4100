/* SPDX-License-Identifier: Apache-2.0 */
/* Simulates producers of both transaction protocols, with and without an epoch bump for each
 * transaction (KIP-890). They also simulate network delays: a batch that arrives after its
 * transaction has ended, and a marker that arrives again during the next transaction. */
#include "transactions.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/time_units.h"
#include "broker/groups/commit_batch.h"
#include "broker/produce/append.h"

struct call {
    struct tx_call call;
    union {
        struct esk_transaction_request request;
        struct esk_marker_request marking;
        struct esk_append append;
        struct esk_commit_batch commit;
    };
};

static void start_request(struct tx_call *call) {
    esk_broker_transact(call->shard, &((struct call *)call)->request);
}
static void start_marking(struct tx_call *call) {
    esk_broker_write_marker(call->shard, &((struct call *)call)->marking);
}
static void start_append(struct tx_call *call) {
    esk_broker_append(call->shard, &((struct call *)call)->append);
}
static void start_commit(struct tx_call *call) {
    esk_broker_commit_batch(call->shard, &((struct call *)call)->commit);
}
static void on_asked(struct esk_rpc *rpc, enum esk_err err) {
    tx_return(&ESK_CONTAINER(rpc, struct call, request.rpc)->call, err);
}
static void on_appended(struct esk_append *append, enum esk_err err) {
    tx_return(&ESK_CONTAINER(append, struct call, append)->call, err);
}
static void on_staged(struct esk_group_request *request, enum esk_err err) {
    tx_return(&ESK_CONTAINER(request, struct call, commit.request)->call, err);
}

static bool is_refusal(enum esk_err err) {
    return err == ESK_ERR_PRODUCER_EPOCH || err == ESK_ERR_TRANSACTION_STATE ||
           err == ESK_ERR_PRODUCER_UNKNOWN || err == ESK_ERR_SEQUENCE_GAP;
}

/* Fails the run if a producer that cannot time out is refused. */
static enum esk_err check_answer(const struct tx_producer *producer, enum esk_err err) {
    if (is_refusal(err) && producer->timeout_ms != TX_TIMEOUT_MS) {
        sim_run_fail(producer->tx->run, "%s is refused: %s", producer->id, esk_err_name(err));
    }
    return err;
}

static enum esk_err ask_coordinator(struct tx_producer *producer,
                                    enum esk_transaction_action action, uint64_t group_id) {
    struct call own = {.call.start = start_request,
                       .request = {.rpc.done = on_asked, .id = esk_slice_text(producer->id)}};
    own.request.command = (struct esk_transaction_command){
        .action = action,
        .producer = action == ESK_TRANSACTION_INIT ? (struct esk_producer_id_and_epoch){-1, -1}
                                                   : producer->as,
        .raises_epoch = producer->raises_epoch,
        .timeout_ms = producer->timeout_ms,
        .groups = &group_id,
        .group_count = action == ESK_TRANSACTION_ADD_PARTITIONS,
    };
    enum esk_err err = tx_perform(producer->tx, &own.call);
    sim_trace(&producer->tx->run->world, "transact", producer->id, action, err);
    if (err == ESK_OK) {
        if (own.request.producer.epoch != producer->as.epoch) {
            memset(producer->sequences, 0, sizeof(producer->sequences));
        }
        producer->as = own.request.producer;
        producer->serial = own.request.serial;
    }
    return check_answer(producer, err);
}

/* Builds a transactional batch. Each value begins with the record's number. */
static struct esk_block *draw_batch(const struct tx_producer *producer, uint32_t log,
                                    uint32_t count) {
    struct tx *tx = producer->tx;
    struct esk_batch_builder builder;
    esk_batch_builder_begin(&builder, 1, 0);
    builder.producer_id = producer->as.id;
    builder.producer_epoch = producer->as.epoch;
    builder.base_sequence = producer->sequences[log];
    for (uint32_t i = 0; i < count; i++) {
        uint8_t value[1024] = {0};
        uint8_t key = (uint8_t)sim_below(&tx->run->random, 8);
        size_t size = sim_between(&tx->run->random, 4, sizeof(value));
        ESK_ASSERT(tx->record_count < TX_RECORDS_MAX);
        esk_store_u32(value, tx->record_count);
        tx->records[tx->record_count++] =
            (struct tx_record){producer->outcome, log, key, UINT64_MAX, false};
        ESK_ASSERT(esk_batch_builder_add(&builder, esk_slice(&key, 1), esk_slice(value, size),
                                         nullptr, 0) == ESK_OK);
    }
    struct esk_block *block = esk_batch_builder_finish(&builder);
    uint8_t *covered = block->data + ESK_BATCH_AT_ATTRIBUTES;
    esk_store_u16(covered, ESK_BATCH_TRANSACTIONAL);
    esk_store_u32(block->data + ESK_BATCH_AT_CRC,
                  esk_crc32c(0, covered, block->size - ESK_BATCH_AT_ATTRIBUTES));
    return esk_block_grow(block, block->capacity + ESK_APPEND_SPARE_BYTES);
}

static enum esk_err append_records(struct tx_producer *producer, uint32_t log) {
    struct tx *tx = producer->tx;
    uint32_t first = tx->record_count;
    uint32_t count = (uint32_t)sim_between(&tx->run->random, 1, 3);
    struct call own = {.call.start = start_append};
    own.append = (struct esk_append){
        .group_id = tx->groups[log],
        .batch = draw_batch(producer, log, count),
        .verification_guard = {producer->serial, producer->raises_epoch},
        .done = on_appended,
    };
    enum esk_err err = tx_perform(tx, &own.call);
    sim_trace(&tx->run->world, "appended", producer->id, first, err);
    for (uint32_t i = 0; err == ESK_OK && i < count; i++) {
        tx->records[first + i].offset = own.append.base_offset + i;
        producer->sequences[log]++;
    }
    return err;
}

static enum esk_err stage_offset(struct tx_producer *producer) {
    struct esk_slice group = esk_slice_text(producer->id);
    struct esk_commit_item item = {.topic = esk_slice_text(tx_topics[0]),
                                   .offset = 1 + sim_below(&producer->tx->run->random, 1000000)};
    enum esk_err err = ask_coordinator(
        producer, ESK_TRANSACTION_ADD_PARTITIONS,
        esk_broker_coordinator_raft_group(esk_broker_shard(producer->tx->broker, 0), group));
    struct call own = {.call.start = start_commit};
    own.commit = (struct esk_commit_batch){
        .request = {.group = group, .done = on_staged},
        .rule = ESK_COMMIT_FENCED,
        .member.generation = -1,
        .items = &item,
        .count = 1,
        .producer_id = (uint64_t)producer->as.id,
        .serial = producer->serial,
    };
    producer->staged = item.offset;
    return err == ESK_OK ? tx_perform(producer->tx, &own.call) : err;
}

static void resolve_outcome(struct tx_producer *producer, enum tx_outcome outcome) {
    if (producer->outcome != nullptr) {
        *producer->outcome = outcome;
    }
    if (outcome == TX_COMMITTED && producer->staged != 0) {
        producer->committed = producer->staged;
    }
    producer->outcome = nullptr;
    producer->staged = 0;
}

/* Requests a commit. The producer repeats it until the outcome is definite, also after restarts. */
static void commit_transaction(struct tx_producer *producer) {
    *producer->outcome = TX_COMMIT_ASKED;
    enum esk_err err = ask_coordinator(producer, ESK_TRANSACTION_COMMIT, 0);
    if (err == ESK_OK || is_refusal(err)) {
        resolve_outcome(producer, err == ESK_OK ? TX_COMMITTED : TX_ABORTED);
        producer->is_sure = err == ESK_OK;
    }
    if (err == ESK_OK) {
        producer->last_marker = (struct esk_marker){(uint64_t)producer->as.id, producer->serial,
                                                    producer->as.epoch, true};
    }
}

static bool abort_before_batch(struct tx_producer *producer, uint32_t log) {
    struct tx_producer late = *producer;
    resolve_outcome(producer, TX_ABORTED);
    return ask_coordinator(producer, ESK_TRANSACTION_ABORT, 0) == ESK_OK &&
           is_refusal(append_records(&late, log));
}

/* Performs one write, and returns the new value of is_sure. */
static bool write_something(struct tx_producer *producer) {
    struct tx *tx = producer->tx;
    struct sim_random *random = &tx->run->random;
    uint32_t log = sim_one_in(random, 3) ? TX_COMPACTED : (uint32_t)sim_below(random, TX_LOGS);
    if (sim_one_in(random, 6)) {
        return stage_offset(producer) == ESK_OK;
    }
    if (ask_coordinator(producer, ESK_TRANSACTION_ADD_PARTITIONS, tx->groups[log]) != ESK_OK) {
        return false;
    }
    if (sim_one_in(random, 8)) {
        return abort_before_batch(producer, log);
    }
    if (check_answer(producer, append_records(producer, log)) != ESK_OK) {
        return false;
    }
    if (producer->last_marker.serial > 0 && sim_one_in(random, 8)) {
        struct call own = {.call.start = start_marking,
                           .marking = {.rpc = {.group_id = tx->groups[log], .done = on_asked},
                                       .marker = producer->last_marker}};
        (void)tx_perform(tx, &own.call);
    }
    return true;
}

void tx_produce(struct tx_producer *producer) {
    struct sim_random *random = &producer->tx->run->random;
    if (!producer->is_sure) {
        resolve_outcome(producer, TX_ABORTED);
        producer->is_sure = ask_coordinator(producer, ESK_TRANSACTION_INIT, 0) == ESK_OK;
    } else if (producer->outcome != nullptr &&
               (*producer->outcome == TX_COMMIT_ASKED || sim_one_in(random, 4))) {
        commit_transaction(producer);
    } else if (sim_one_in(random, 12)) {
        (void)tx_audit_offset(producer);
        esk_pause(producer->tx->options.platform,
                  sim_below(random, 2 * ESK_NS_PER_MS * TX_TIMEOUT_MS));
    } else {
        if (producer->outcome == nullptr) {
            producer->outcome = esk_alloc_zeroed(1, sizeof(*producer->outcome));
        }
        producer->is_sure = false; /* Stays false if the process ends before the responses. */
        producer->is_sure = write_something(producer);
    }
}

void tx_finish(struct tx_producer *producer) {
    bool leaves = producer->timeout_ms == TX_TIMEOUT_MS;
    if (producer->is_sure && producer->outcome != nullptr &&
        (*producer->outcome == TX_COMMIT_ASKED || !leaves)) {
        commit_transaction(producer);
    } else if (!producer->is_sure && !leaves) {
        tx_produce(producer);
    }
}

bool tx_is_known(const struct tx_producer *producer) {
    struct call own = {.call.start = start_request,
                       .request = {.rpc.done = on_asked, .id = esk_slice_text(producer->id)}};
    own.request.command.action = ESK_TRANSACTION_CANCEL;
    return tx_perform(producer->tx, &own.call) != ESK_ERR_NOT_FOUND;
}
