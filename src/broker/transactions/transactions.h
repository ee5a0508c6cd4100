/* SPDX-License-Identifier: Apache-2.0 */
/* Requests to the transaction coordinator of a transactional id, on whichever node it runs. The
 * operations follow the conventions of broker.h. In an embedded RPC, the caller sets only `done`
 * and reads `error`. Every operation may also fail with the errors of an RPC. */
#pragma once

#include "broker/core/steps.h"
#include "broker/rpc/rpc.h"
#include "partition/replicas.h"
#include "transactions/transitions.h"

/* How soon TxnOffsetCommit is expected after AddOffsetsToTxn. */
#define ESK_OFFSETS_DUE_MS 1000

/* Returns the sum of the offset partitions' leader epochs, which changes with any coordinator. It
 * runs in the shard's loop. */
uint64_t esk_broker_coordinator_epochs(const struct esk_broker_shard *shard);

/* A command for one transactional id. The requests of an id are served sequentially. A commit or
 * abort is answered when it is visible to consumers in all partitions. If a partition cannot be
 * reached, the request is answered earlier, and the decision still stands.
 *
 * In addition to the errors in transactions/transitions.h, a request may fail with ESK_ERR_INVALID
 * (a bad id), ESK_ERR_TRANSACTION_TIMEOUT or ESK_ERR_LIMIT (no memory). */
struct esk_transaction_request {
    struct esk_rpc rpc;
    struct esk_slice id;
    struct esk_transaction_command command;
    /* Only this node serves the request, and only in its current coordinator term. Otherwise the
     * request fails with ESK_ERR_UNAVAILABLE, and is not retried. */
    bool no_forwarding;
    /* Sets are_offsets_overdue instead of running the command, and fails with
     * ESK_ERR_TRANSACTION_STATE unless the id has an ongoing transaction with a group's offsets.
     * Needs no_forwarding. */
    bool only_checks_offsets;
    /* Output: the offsets have not reached the group's present coordinator in time. */
    bool are_offsets_overdue;
    /* Output: half the time from AddOffsetsToTxn to the transaction's timeout has passed. */
    bool is_timeout_near;
    /* Output: the id and epoch that the producer continues with. */
    struct esk_producer_id_and_epoch producer;
    /* Output: the transaction's serial number, for the verification guards of the command's
     * partitions. */
    uint64_t serial;
    /* Internal state: */
    struct esk_link link;
    bool is_granted;
    struct esk_read_barrier read_barrier;
    enum esk_err err; /* The result that is sent after the read barrier. */
};
void esk_broker_transact(struct esk_broker_shard *shard, struct esk_transaction_request *request);

/* Returns the Raft group id of the offset partition for a transactional id or a consumer group. */
uint64_t esk_broker_coordinator_raft_group(const struct esk_broker_shard *shard,
                                           struct esk_slice name);

/* Writes a marker that ends a transaction in the partition rpc.group_id. Use it only for a
 * transaction that its coordinator has decided or has lost. */
struct esk_marker_request {
    struct esk_rpc rpc;
    struct esk_marker marker;
    /* The marker ends whichever transaction the producer has open in the partition, if that
     * transaction's serial number is at most the marker's. */
    bool is_for_orphan;
    struct esk_submit submit; /* Internal. */
};
void esk_broker_write_marker(struct esk_broker_shard *shard, struct esk_marker_request *request);

/* --- Listing transactional ids and their transactions --- */

struct esk_transaction_view {
    struct esk_slice id;
    /* `groups` is set only if a single id was requested; group_count is always set. */
    struct esk_transaction state;
    uint64_t age_ms; /* The time since the last transaction began, or 0 if none has. */
};

struct esk_transaction_listing {
    struct esk_rpc rpc;  /* Internal, except for `error`. */
    struct esk_slice id; /* Lists only this id; nullptr data lists all. */
    bool only_open;
    bool only_local;         /* Lists only the ids that this node coordinates. */
    struct esk_arena *arena; /* The caller's arena for the views, which must have no limit. */
    void (*done)(struct esk_transaction_listing *listing, enum esk_err err);
    struct esk_transaction_view *views; /* Output, sorted by id. */
    size_t count;
    /* Internal state: */
    struct esk_broker_shard *home;
    struct esk_buffer collected;
    uint32_t next;
    struct esk_mail mail;
    struct esk_offload sorting;
    enum esk_err err;
};
void esk_broker_transaction_list(struct esk_broker_shard *shard,
                                 struct esk_transaction_listing *listing);

/* A transaction's partitions, grouped by topic. */
struct esk_transaction_topics {
    struct esk_transaction_topic {
        struct esk_slice name;
        int32_t *partitions;
        int32_t partition_count;
    } *topics; /* Sorted by name. */
    size_t count;
    bool has_offsets; /* The transaction also commits offsets of consumer groups. */
};
/* Resolves the state's `groups` to topics and partitions. The call is synchronous, and allocates
 * the result in the arena. */
struct esk_transaction_topics esk_broker_transaction_topics(const struct esk_broker_shard *shard,
                                                            const struct esk_transaction *state,
                                                            struct esk_arena *arena);
