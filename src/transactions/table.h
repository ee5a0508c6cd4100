/* SPDX-License-Identifier: Apache-2.0 */
/* The transaction table: the transactional ids of one offset partition, the counterpart of Kafka's
 * __transaction_state. This is replicated state, which only applied entries change. Like a group,
 * an id belongs to the partition that it hashes to. The table is owned by one event loop. */
#pragma once

#include "base/map.h"
#include "model/entries.h"
#include "model/owner.h"
#include "transactions/sorted_map.h"

#define ESK_TRANSACTIONAL_ID_BYTES_MAX 1024

/* These values are stored on disk. */
enum esk_transaction_phase : uint8_t {
    ESK_TRANSACTION_EMPTY, /* The producer has not begun a transaction yet. */
    ESK_TRANSACTION_ONGOING,
    /* The commit is decided and final, but some partitions may still lack their markers. */
    ESK_TRANSACTION_COMMITTING,
    ESK_TRANSACTION_ABORTING,
    ESK_TRANSACTION_COMMITTED,
    ESK_TRANSACTION_ABORTED,
    ESK_TRANSACTION_PHASES,
};

static inline bool esk_transaction_is_ending(enum esk_transaction_phase phase) {
    return phase == ESK_TRANSACTION_COMMITTING || phase == ESK_TRANSACTION_ABORTING;
}
/* Returns whether the transaction may still block read_committed consumers. */
static inline bool esk_transaction_is_open(enum esk_transaction_phase phase) {
    return phase == ESK_TRANSACTION_ONGOING || esk_transaction_is_ending(phase);
}

struct esk_producer_id_and_epoch {
    int64_t id; /* The producer id, or -1 for none. */
    int16_t epoch;
};

/* The state of a transactional id and its latest transaction. Times are by the offset partition's
 * clock. */
struct esk_transaction {
    uint64_t owner;
    uint64_t serial; /* Numbers the id's transactions; see model/transaction.h. */
    enum esk_transaction_phase phase;
    struct esk_producer_id_and_epoch producer;
    /* The id and epoch before the last bump, which the producer still uses if it missed the
     * response. */
    struct esk_producer_id_and_epoch previous;
    struct esk_producer_id_and_epoch marked; /* The id and epoch that the markers carry. */
    uint32_t timeout_ms;
    int64_t started_ms; /* When the transaction began, or -1 if none has. */
    int64_t changed_ms;
    /* The Raft group ids of the transaction's partitions, ascending. Set only while it is open. */
    uint64_t *groups;
    size_t group_count;
};
bool esk_transaction_has_raft_group(const struct esk_transaction *transaction, uint64_t group_id);

/* Each id is in one of two maps. Most ids are idle, because some frameworks take a new id for each
 * transaction, so idle ids are stored compactly. A zeroed struct is an empty table. */
struct esk_transaction_table {
    struct esk_map open; /* Maps the ids with an open transaction to struct esk_transaction. */
    /* The memory of the open ids, including what the coordinator keeps for each. */
    size_t open_bytes;
    struct esk_sorted_map idle; /* The transactional ids without an open transaction. */
};
void esk_transaction_table_fini(struct esk_transaction_table *ids);

/* Returns the bytes that the ids count against the memory budget. A snapshot holds the ids
 * uncompressed, so idle ids count as at least half of their size in a snapshot. */
size_t esk_transaction_table_bytes(const struct esk_transaction_table *ids);

/* Gets the id's state, or returns false for an unknown id. The state's `groups` are borrowed until
 * the next entry is applied. */
bool esk_transaction_table_find(const struct esk_transaction_table *ids, struct esk_slice id,
                                struct esk_transaction *state);

/* Visits up to `count_max` idle ids in ascending order, and returns how many; fewer means that the
 * scan is over. `cursor` holds the last id visited and starts empty; each call begins with the
 * first id greater than the cursor. The table may change between calls, but not during a call. */
size_t esk_transaction_table_scan_idle(const struct esk_transaction_table *ids,
                                       struct esk_buffer *cursor, size_t count_max,
                                       void (*visit)(void *context, struct esk_slice id,
                                                     const struct esk_transaction *state),
                                       void *context);

/* Validates a transactional id. Returns ESK_ERR_INVALID, with a message for the client, if it is
 * invalid. `error` may be nullptr. */
enum esk_err esk_transactional_id_check(struct esk_slice id, struct esk_error *error);

enum esk_err esk_transaction_table_apply(struct esk_transaction_table *ids,
                                         const struct esk_offsets_transaction_changed *change,
                                         struct esk_error *error);
void esk_transaction_table_forget(struct esk_transaction_table *ids, struct esk_slice id);
/* Emits the entry payloads that recreate the table, as part of the state machine's snapshot. */
void esk_transaction_table_snapshot(const struct esk_transaction_table *ids,
                                    void (*emit)(void *context, struct esk_slice payload),
                                    void *context);
/* Builds the entry that sets the id's state to `next`, or that removes the id if `next` is nullptr.
 * The partitions in next->groups are added to those that the transaction already has. The caller
 * owns the block. */
struct esk_block *esk_transaction_table_payload(struct esk_slice id,
                                                const struct esk_transaction *next);
