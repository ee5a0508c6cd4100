/* SPDX-License-Identifier: Apache-2.0 */
/* Shared definitions of the transactions scenario. Producers and readers are threads that wait for
 * each response, and a model tracks the outcome of every record. A reader must never see a record
 * whose commit was not requested, nor miss a committed record below the end offset that it
 * received. */
#pragma once

#include "broker/broker.h"
#include "broker/transactions/transactions.h"
#include "run.h"

#define TX_SHARDS 3
#define TX_PRODUCERS 3
#define TX_LOGS 3 /* Topics with one partition each: unlimited, with retention, and compacted. */
#define TX_RETAINED 1
#define TX_COMPACTED 2
#define TX_RECORDS_MAX 4096
#define TX_TIMEOUT_MS 400 /* The first producer's timeout; the others never time out. */

enum tx_outcome { TX_OPEN, TX_ABORTED, TX_COMMIT_ASKED, TX_COMMITTED };

struct tx_record {
    const enum tx_outcome *outcome;
    uint32_t log;
    uint8_t key;
    uint64_t offset;
    bool was_shown;
};

/* A producer outlives broker processes, and continues its open transaction after a restart. */
struct tx_producer {
    struct tx *tx;
    char id[8]; /* The transactional id, which is also its group's name. */
    uint32_t timeout_ms;
    bool raises_epoch;
    /* It knows everything that its transaction contains; otherwise it needs a new epoch. */
    bool is_sure;
    struct esk_producer_id_and_epoch as;
    int32_t sequences[TX_LOGS];
    enum tx_outcome *outcome; /* nullptr if no transaction is open. */
    uint64_t serial;
    uint64_t staged, committed; /* Its group's pending and committed offsets; 0 if there is none. */
    struct esk_marker last_marker;
};

struct tx {
    struct sim_run *run;
    struct tx_producer producers[TX_PRODUCERS];
    struct tx_record records[TX_RECORDS_MAX];
    uint32_t record_count;
    uint64_t groups[TX_LOGS];
    /* The state of the current broker process. */
    struct esk_broker_options options;
    struct esk_loop *loops[TX_SHARDS];
    struct esk_broker *broker;
    unsigned working;   /* The number of running producer threads. */
    bool is_fault_free; /* No faults are injected, and every transaction must end. */
    bool is_over;
    bool is_much_later; /* So long after the previous process that all ids have expired. */
};

extern const char *const tx_topics[TX_LOGS];

/* The first member of an operation's struct. `start` runs in a random shard's loop, and the
 * operation's callback must call tx_return. */
struct tx_call {
    struct esk_mail mail;
    struct esk_broker_shard *shard;
    void (*start)(struct tx_call *call);
    bool is_done;
    enum esk_err err;
};
enum esk_err tx_perform(struct tx *tx, struct tx_call *call);
void tx_return(struct tx_call *call, enum esk_err err);

/* tx_produce performs one action of a producer. tx_finish ends its open transaction, or leaves it
 * to time out. */
void tx_produce(struct tx_producer *producer);
void tx_finish(struct tx_producer *producer);
/* Returns whether the coordinator still has the producer's transactional id. */
bool tx_is_known(const struct tx_producer *producer);
/* Reads and checks a log from its start, as an HTTP or a Kafka consumer. A Kafka read returns true
 * if no transaction is open. */
bool tx_audit_log(struct tx *tx, uint32_t log, bool is_kafka);
/* Checks the group's committed offset, and returns true if no offset is pending. The producer must
 * have no commit in flight. */
bool tx_audit_offset(const struct tx_producer *producer);
