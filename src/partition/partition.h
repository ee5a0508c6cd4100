/* SPDX-License-Identifier: Apache-2.0 */
/* A partition is one replicated log. Entries are submitted, made durable by the shard's journal,
 * committed by Raft and applied, in order. Records become readable when they are applied.
 *
 * A record partition applies entries to a memory tail and to segments. A state machine partition
 * (the catalogue, committed offsets) applies them to a map in memory, which is stored in snapshots.
 * Both kinds share the code for submit, journal, checkpoint and recovery. All functions run in the
 * shard's event loop. log/log.h has the state diagram. */
#pragma once

#include "base/list.h"
#include "consensus/consensus.h"
#include "model/aborted.h"
#include "model/offset_gaps.h"
#include "model/topic_config.h"
#include "model/transaction.h"
#include "partition/read.h"
#include "platform/executor.h"

struct esk_keyed_records;
struct esk_partition;
struct esk_sequences;

/* The state to which a state machine partition applies its entries. */
struct esk_state_machine;
struct esk_state_machine_ops {
    /* Applies a committed entry, whose payload is borrowed. Must not fail, because the entry was
     * validated before its submit. The exception is an entry of a newer version during recovery,
     * which aborts the start with ESK_ERR_VERSION. */
    enum esk_err (*apply)(struct esk_state_machine *machine, const struct esk_entry *entry,
                          struct esk_error *error);
    /* Emits the payloads that recreate the current state when they are applied in order to an empty
     * state machine. */
    void (*snapshot)(struct esk_state_machine *machine,
                     void (*emit)(void *context, struct esk_slice payload), void *context);
    /* Replace the state with a leader's snapshot within one loop iteration: `clear` empties the
     * state, the snapshot's payloads are applied, and then `restored` is called unless it is
     * nullptr. */
    void (*clear)(struct esk_state_machine *machine);
    void (*restored)(struct esk_state_machine *machine);
    /* May be nullptr. Works like `snapshot`, but may pass a payload to `share` as a head and the
     * block that follows it. Copying large blocks is then left to another thread. */
    void (*snapshot_sharing)(
        struct esk_state_machine *machine, void (*emit)(void *context, struct esk_slice payload),
        void (*share)(void *context, struct esk_slice head, struct esk_block *rest), void *context);
};
struct esk_state_machine {
    const struct esk_state_machine_ops *ops;
    enum esk_entry_kind entry_kind; /* The kind of the entries in its snapshots. */
};

struct esk_partition_spec {
    uint64_t group_id; /* The id of the Raft group, which is never reused. */
    struct esk_topic_config settings;
    /* nullptr for a record partition. Borrowed for the lifetime of the partition. */
    struct esk_state_machine *machine;
    /* Set if other components act on the entries, so a restart must not undo an applied entry. An
     * entry is then applied only when a restart would apply it too, and followers are notified of
     * each commit at once. */
    bool applies_durably;
    /* Set in recovery if the other replicas are permanently gone. This replica becomes the only
     * member, with the id `replica`, and all of its stored entries count as committed. */
    bool survives_alone;
    bool is_lost;            /* The replica begins as a lost replica (salvage.h). */
    uint32_t restart_epoch;  /* As in struct esk_placement. */
    uint64_t gap_end_offset; /* Likewise. */
    /* The remaining members apply only if the journal has no state for the group. */
    uint64_t replica; /* This replica's id; 0 for the only replica on a standalone broker. */
    /* The first configuration, identical on all initial members. If it is empty, the replica joins
     * an existing group with an empty log. */
    struct esk_configuration initial_members;
    bool campaigns_first; /* The replica starts an election at once. */
};

uint64_t esk_partition_group_id(const struct esk_partition *partition);
/* Returns whether the partition was restarted empty, and has yet to get its offset gap. Until then
 * it must serve no client, because it would assign the lost records' offsets again. */
bool esk_partition_awaits_gap(const struct esk_partition *partition);
/* Returns the partition's clock in milliseconds since 1970. The clock starts at the wall clock time
 * of the partition's creation and then advances with elapsed time, even if the system clock is
 * changed. */
int64_t esk_partition_time_ms(const struct esk_partition *partition);
void esk_partition_configure(struct esk_partition *partition,
                             const struct esk_topic_config *settings);

/* --- Submitting entries --- */

/* A request to append one entry. The caller owns the struct and keeps it until `done`. */
struct esk_submit {
    struct esk_link link;
    struct esk_partition *partition;
    enum esk_entry_kind kind;
    bool strict;     /* The entry is durable before `done`, whatever the flush setting. */
    bool frees_room; /* The entry deletes data, and is therefore accepted on a full disk. */
    /* With the topic's write_caching, `done` may precede the commit (write_caching.h), unless
     * another member or the batch itself calls for a durable write. */
    bool may_be_early;
    bool is_early; /* Output: `done` has preceded the commit. */
    /* The payload, which the partition takes. A batch's base offset and leader epoch are patched in
     * place. */
    struct esk_block *block;
    uint32_t record_count;
    struct esk_sequences *sequences; /* Set only for ESK_ENTRY_PRODUCER (sequences.h). */
    struct esk_keyed_records *keyed; /* Set only for ESK_ENTRY_KEYED_BATCH (idempotency.h). */
    /* Validates an ESK_ENTRY_BATCH whose header has a producer id against that producer's state, in
     * submit order (KIP-98). The block needs ESK_SEQUENCE_TRAILER_BYTES of spare capacity. A
     * duplicate gets the original's offset once the original is durable. Validation fails with
     * ESK_ERR_SEQUENCE_GAP, ESK_ERR_PRODUCER_EPOCH, ESK_ERR_PRODUCER_UNKNOWN (the sequence belongs
     * to an earlier transaction) or ESK_ERR_LIMIT (no memory for a new producer). */
    bool is_idempotent;
    /* The producer has sent an earlier batch that may have been refused. If the partition does not
     * know the producer, the submit fails with ESK_ERR_EARLIER_BATCH_REFUSED. */
    bool has_predecessor;
    /* For a transactional batch, the coordinator's proof that the partition is in the transaction
     * (KIP-890). If it does not hold, the submit fails with ESK_ERR_TRANSACTION_STATE. */
    struct esk_verification_guard verification_guard;
    uint64_t owner; /* The owner of the sending API key; 0 if none. */
    /* Whose memory the producer's state counts as: `owner` after a login. Otherwise the high half
     * is a hash of the client's address, and the low half one of its client id's stem. */
    uint64_t client_id;
    /* On a busy disk, a batch may overtake the batches of other connections. 0 is a connection too.
     */
    uint64_t connection_id;
    /* The writer distinguishes null from empty values, so only its null values are tombstones. */
    bool keeps_empty_values;
    bool lacks_delays; /* It is known that no record of the batch is a delayed job. */
    /* The batch is written only if its first record gets expected_offset, and is then strict.
     * Otherwise the submit fails with ESK_ERR_OFFSET_MISMATCH, and base_offset is the committed end
     * of the log. */
    bool is_conditional;
    uint64_t expected_offset;
    /* Called once in the shard's loop, never inside the submit call. Errors include
     * ESK_ERR_UNAVAILABLE, ESK_ERR_NO_SPACE and ESK_ERR_NOT_FOUND (the partition was deleted).
     * ESK_ERR_AGAIN is no refusal: the disk became full during the write, and the entry may still
     * be written once there is space. */
    void (*done)(struct esk_submit *submit, enum esk_err err);
    /* If not nullptr, this callback replaces the call of `done` with ESK_ERR_AGAIN. `done` is then
     * called later with the final result. */
    void (*late)(struct esk_submit *submit);
    uint64_t base_offset;           /* Output: the offset of the batch's first record. */
    struct esk_link partition_link; /* Internal. */
    struct esk_mail mail;           /* Internal: delivers `err` to `done` later. */
    enum esk_err err;
    uint64_t refuse_deadline_ns; /* Internal: on a full disk, the deadline for waiting for space. */
    /* Internal: the wait for space also ends when the shard's count of failed disk allocations
     * reaches this value. */
    uint64_t refused_after;
};

/* Submits an entry, in the call order of its connection. The submit waits in a queue while the
 * journal, the ballast or the memory for tails has no space. */
void esk_partition_submit(struct esk_partition *partition, struct esk_submit *submit);

/* Durably advances the log start to `offset`, so that the record at `offset` is the first one kept.
 * Only `done` needs to be set in `submit`. Fails with ESK_ERR_OUT_OF_RANGE if the offset is beyond
 * the log end. Segment files that lie wholly below the new start are deleted. */
void esk_partition_trim(struct esk_partition *partition, uint64_t offset,
                        struct esk_submit *submit);

/* Returns an offset from which no batch has a delayed job (model/delayed_job.h), or
 * UINT64_MAX. Only a leader knows one, from the submits of its own period of leadership. */
uint64_t esk_partition_undelayed_offset(const struct esk_partition *partition);

/* --- Querying leader epochs, which are the Raft terms as stored in batch headers --- */

int32_t esk_partition_leader_epoch(const struct esk_partition *partition);
/* Compares a client's leader epoch with the current epoch; -1 always passes. Returns
 * ESK_ERR_EPOCH_FENCED for an older epoch and ESK_ERR_EPOCH_UNKNOWN for a newer one. */
enum esk_err esk_partition_check_epoch(const struct esk_partition *partition, int32_t epoch);

/* --- A partition's statistics --- */

struct esk_partition_stats {
    uint64_t start_offset;
    uint64_t high_watermark;
    uint64_t stable_offset;
    uint64_t size_bytes;
    uint32_t segments;
    /* The records and bytes written and read since the process started. */
    uint64_t records_in, bytes_in, records_out, bytes_out;
    enum esk_role role;
    uint64_t term, last_index, commit_index, applied_index;
    struct esk_offset_gaps gaps;
    uint64_t aborted_bytes; /* The memory for aborted transactions; not sent to other nodes. */
};
void esk_partition_stats(const struct esk_partition *partition, struct esk_partition_stats *stats);
/* Returns the partition's Raft state for inspection, borrowed for this loop iteration. */
const struct esk_raft_group *esk_partition_raft_group(const struct esk_partition *partition);
