/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's periodic check for orphaned transactions (orphans.h). It runs in the shard's loop. */
#pragma once

#include "broker/core/broker_private.h"
#include "broker/transactions/marker_search.h"
#include "broker/transactions/orphans.h"
#include "partition/replicas.h"

/* A transaction that is open in a partition which the shard leads. */
struct eski_suspect {
    struct esk_orphan orphan; /* Its age_ms is the age at seen_ns. */
    uint64_t seen_ns;
    bool is_known; /* A coordinator has listed the transaction in the current check. */
    /* A coordinator has listed a later transaction of the producer in the current check. */
    bool is_superseded;
    bool is_orphan;   /* The result of the last check that could tell. */
    bool is_rebuilt;  /* Its serial is unknown, so no other partition's marker can be matched. */
    bool is_searched; /* All partitions have been asked, or one of them knew the outcome. */
    enum esk_marker_outcome outcome;
};

/* Asks all partitions how a transaction has ended. The caller zeroes it, and sets two members. */
struct eski_outcome_query {
    struct esk_orphan orphan;
    void (*done)(struct eski_outcome_query *query); /* Never runs inside the starting call. */
    enum esk_marker_outcome outcome;                /* Output. */
    bool is_incomplete;                             /* Output: some partition could not be asked. */
    /* Internal state: */
    struct esk_buffer group_ids;
    struct esk_rpc_round round;
};

struct eski_orphans {
    struct esk_broker_shard *shard;
    struct eski_suspect *suspects; /* Sorted by producer id, serial and Raft group id. */
    size_t count;
    struct esk_timer timer;
    struct esk_rpc_round round;
    struct eski_outcome_query query;
    size_t next_suspect;    /* The first one that the current check has not tried to end. */
    struct esk_arena arena; /* Holds the responses of one check. */
    bool is_incomplete;     /* An offset partition has failed to respond in this check. */
    bool has_reported;      /* An incomplete check has already been logged. */
    struct esk_counter orphan_count;
};

/* --- The periodic check for orphaned transactions (orphans.c) --- */

/* Call init before the loops run, start when the shard serves, stop (possibly several times) while
 * it stops, and fini afterwards. */
void eski_orphans_init(struct esk_broker_shard *shard);
void eski_orphans_start(struct esk_broker_shard *shard);
void eski_orphans_stop(struct esk_broker_shard *shard);
void eski_orphans_fini(struct esk_broker_shard *shard);
/* Appends a struct esk_orphan for each orphan that is still open. */
void eski_orphans_collect(const struct esk_broker_shard *shard, struct esk_buffer *orphans);

/* --- outcomes.c --- */

void eski_outcome_query_start(struct esk_broker_shard *shard, struct eski_outcome_query *query);
extern const struct esk_rpc_kind eski_transaction_outcome_rpc;

/* --- orphans_rpc.c --- */

/* An RPC that returns an offset partition's open transactions, after a read barrier. */
struct eski_known_rpc {
    struct esk_rpc rpc;
    struct eski_known_transaction {
        uint64_t producer_id, serial;
    } *known;
    size_t count;
    struct esk_read_barrier barrier;
};
extern const struct esk_rpc_kind eski_transactions_known_rpc;
extern const struct esk_rpc_kind eski_orphan_listing_rpc;
