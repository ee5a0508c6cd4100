/* SPDX-License-Identifier: Apache-2.0 */
/* The transaction coordinator's state transitions, as a pure function from an id's state and a
 * command to the next state. It covers both Kafka's original transaction protocol and KIP-890.
 *
 * An abort that the producer did not request bumps the producer's epoch, so that the producer
 * cannot continue and commit the remaining writes as a transaction. Under KIP-890, every commit and
 * abort bumps the epoch. */
#pragma once

#include "transactions/table.h"

/* These values are sent between nodes. A producer's actions may fail with ESK_ERR_PRODUCER_UNKNOWN,
 * ESK_ERR_PRODUCER_EPOCH or ESK_ERR_TRANSACTION_BUSY. Every action fails with ESK_ERR_FORBIDDEN if
 * the id belongs to another API key. */
enum esk_transaction_action {
    /* InitProducerId: bumps the epoch and aborts an open transaction. If the command names a
     * producer, that must be the id's current or previous producer. */
    ESK_TRANSACTION_INIT,
    /* Adds the partitions in `groups`, and begins a transaction if none is open. */
    ESK_TRANSACTION_ADD_PARTITIONS,
    /* Fails with ESK_ERR_TRANSACTION_STATE unless all of `groups` have been added. */
    ESK_TRANSACTION_VERIFY,
    /* A commit or an abort fails with ESK_ERR_TRANSACTION_STATE if the phase does not allow it. */
    ESK_TRANSACTION_COMMIT,
    ESK_TRANSACTION_ABORT,
    /* An abort by an operator or by the timeout. Fails with ESK_ERR_NOT_FOUND for an unknown id,
     * and with ESK_ERR_TRANSACTION_STATE if there is no transaction to abort. */
    ESK_TRANSACTION_CANCEL,
    /* Likewise, but only for the transaction with the command's `serial`. */
    ESK_TRANSACTION_CANCEL_NAMED,
    ESK_TRANSACTION_ACTION_COUNT,
};

struct esk_transaction_command {
    enum esk_transaction_action action;
    uint64_t owner; /* The owner id of the caller's API key. */
    bool admin;
    struct esk_producer_id_and_epoch producer;
    bool raises_epoch;   /* For a commit or an abort: the producer uses KIP-890. */
    uint32_t timeout_ms; /* For an init: the transaction timeout. */
    uint64_t *groups;    /* The Raft group ids of partitions, in any order. */
    size_t group_count;
    uint64_t serial;
};

enum esk_transition_step {
    ESK_TRANSITION_ANSWER,      /* Respond with `err`. Nothing changes. */
    ESK_TRANSITION_STORE,       /* Store `next`, then respond with success. */
    ESK_TRANSITION_STORE_FIRST, /* Store `next`, then decide the command again. */
    ESK_TRANSITION_NEEDS_ID,    /* Allocate a producer id, then decide the command again. */
};

struct esk_transaction_transition {
    enum esk_transition_step step;
    enum esk_err err;
    /* Its `groups` lists only the partitions to add, and the caller frees that array with
     * free(). */
    struct esk_transaction next;
};

/* Decides what the command does. `state` is nullptr for an unknown id. `fresh_id` is an unused
 * producer id, or -1 if none has been allocated. */
struct esk_transaction_transition
esk_transaction_decide(const struct esk_transaction *state,
                       const struct esk_transaction_command *command, int64_t fresh_id,
                       int64_t now_ms);
