/* SPDX-License-Identifier: Apache-2.0 */
/* Connects a partition to Raft: pending entries, persistent Raft state, and leadership. Functions
 * run in the shard's event loop or, before the start, in the recovery thread. */
#pragma once

#include "partition/log/log.h"

/* A special value of a state's install_index; see eski_awaits_snapshot. */
#define ESK_SNAPSHOT_AWAITED UINT64_MAX

/* Returns whether this follower has discarded its segments to make room for a snapshot that it has
 * not installed yet. Its log start is then higher than the group's. */
static inline bool eski_awaits_snapshot(const struct esk_partition *partition) {
    return partition->recovered.install_index == ESK_SNAPSHOT_AWAITED &&
           !eski_is_leading(partition);
}

/* --- pending_entry.c: entries that have an index but are not yet applied --- */

struct eski_pending_entry *eski_pending_create(struct esk_partition *partition,
                                               enum esk_entry_kind kind, struct esk_block *block);
/* Copies an entry from the journal or from another replica. Returns nullptr if the entry's kind
 * requires a batch and the batch is invalid. */
struct eski_pending_entry *eski_pending_copy(struct esk_partition *partition,
                                             const struct esk_entry *entry);
/* Frees an unapplied entry that is in no list, and releases the space admitted for its batch. */
void eski_pending_destroy(struct eski_pending_entry *pending);
/* These two functions make the entry the last in the log. eski_pending_store also starts writing
 * and replicating it. */
void eski_pending_link(struct eski_pending_entry *pending);
void eski_pending_store(struct eski_pending_entry *pending);
/* Gives the unapplied batches their positions after a roll that no entry describes. */
void eski_pending_reposition(struct esk_partition *partition);
/* Truncates the Raft log from `index` on (inclusive). None of those entries may be applied or have
 * a submit. */
void eski_pending_cut(struct esk_partition *partition, uint64_t index);
/* Returns the unapplied entries in an array that the caller must free(). Payloads are borrowed. */
struct esk_entry *eski_pending_entries(const struct esk_partition *partition, size_t *count);
/* Appends the unapplied entries to the journal again, with their batches, so that an old journal
 * file can be recycled. Returns false if they do not fit. */
bool eski_pending_relocate(struct esk_partition *partition);

static inline struct eski_pending_entry *eski_pending_at(const struct esk_partition *partition,
                                                         struct esk_link *link) {
    return link == nullptr || link == &partition->pending
               ? nullptr
               : ESK_CONTAINER(link, struct eski_pending_entry, link);
}

/* --- advance.c: carrying out Raft's updates --- */

/* Carries out Raft's pending update: stores state, truncates, appends and applies. `arrived` lists
 * the entries of the message just passed to Raft, or is nullptr. The entries that Raft accepted are
 * taken from that list. */
void eski_partition_advance(struct esk_partition *partition, struct esk_link *arrived);
/* Fills in the partition's complete current state, as the journal stores it. */
void eski_partition_state(const struct esk_partition *partition,
                          struct esk_raft_group_state *state);
/* Appends the commit index to the journal, unless `index` or a later one was already appended. */
void eski_commit_store(struct esk_partition *partition, uint64_t index);
/* Counts a partition that has just left STARTING as ready for its creation or the shard's start. */
void eski_partition_report_started(struct esk_partition *partition);
/* Creates the Raft group from `recovered` and the pending entries. A single replica raises its
 * term. The caller stores *state and then calls eski_partition_begin. */
void eski_partition_create_raft_group(struct esk_partition *partition,
                                      struct esk_raft_group_state *state);
void eski_partition_begin(struct esk_partition *partition);

/* --- leadership.c: beginning and ending leadership --- */

/* Schedules the partition to send its messages and report changes to the cluster, after the mails
 * that are already queued. */
void eski_partition_mark_ready(struct esk_partition *partition);
/* Begins leadership if the replica was elected, has applied all entries and has a live majority. */
void eski_leadership_begin(struct esk_partition *partition);
/* Ends leadership. Queued submits and read barriers fail with `why`, and submits that already have
 * an index fail with ESK_ERR_OUTCOME_UNKNOWN. */
void eski_leadership_end(struct esk_partition *partition, enum esk_err why);
/* Returns the error for a submit that the partition cannot accept now. */
enum esk_err eski_leadership_refusal(const struct esk_partition *partition);
/* Completes a submit with `why` after a read barrier, or with the barrier's error. */
void eski_submit_end_confirmed(struct esk_partition *partition, struct esk_submit *submit,
                               enum esk_err why);
struct esk_node_health eski_replica_health(const struct esk_log_shard *shard, uint64_t replica);
bool eski_majority_lives(const struct esk_partition *partition);
/* Returns true if a majority of the voters lives, but some are full and too few of the others can
 * store a batch. */
bool eski_majority_lacks_room(const struct esk_partition *partition);
/* Returns whether a set of peers includes a majority of the voters. Bit i stands for peers[i]. */
bool eski_peers_are_majority(const struct eski_replica *replica, uint32_t places);
/* Returns whether a majority of the voters passes the test. A joint configuration needs one in both
 * sets. The partition must have several replicas. */
bool eski_majority_passes(const struct esk_partition *partition,
                          bool (*test)(const struct esk_partition *partition, uint64_t replica));

/* --- read_barrier.c: ReadIndex rounds for read barriers --- */

/* Continues a barrier whose early batches are applied. */
void eski_read_barrier_confirm(struct esk_partition *partition,
                               struct esk_read_barrier *read_barrier);
/* Starts a ReadIndex round for new barriers and completes the confirmed barriers. Returns true if a
 * round was started, which generates heartbeats. */
bool eski_read_barriers_advance(struct esk_partition *partition);
/* Removes the barrier from its list, and posts a mail that calls its `done`. */
void eski_read_barrier_complete(struct esk_partition *partition,
                                struct esk_read_barrier *read_barrier, enum esk_err err);

/* --- early_responses.c: write caching --- */

/* Returns whether this replica takes part in write caching now, as a leader or a follower. */
bool eski_partition_caches_writes(const struct esk_partition *partition);
/* Acknowledges the batches that every voter has in memory, if the rules allow it. */
void eski_early_responses_send(struct esk_partition *partition);
uint64_t eski_receipt_lapse_count(const struct esk_log_shard *shard,
                                  const struct eski_replica_peer *peer);
/* Awaits the early batches, and then confirms the leader if wait->confirms_leader is set. */
void eski_early_batches_await(struct esk_partition *partition, struct esk_read_barrier *wait);
/* Completes the waits for an early batch that was applied. */
void eski_early_batch_on_applied(struct eski_pending_entry *pending);
/* Fails the waits of a partition that was removed, is stopping or no longer leads. */
void eski_early_batches_end(struct esk_partition *partition, enum esk_err why);

/* --- backlog.c: the peers, and the entries kept in memory for them --- */

/* Creates the replication state, for a partition that has other replicas from now on. */
void eski_replica_create(struct esk_partition *partition);
void eski_replica_destroy(struct esk_partition *partition);
/* Returns the member with this replica id, or nullptr. */
struct eski_replica_peer *eski_replica_peer_find(const struct eski_replica *replica, uint64_t id);
/* Rebuilds the list of peers after a change of the configuration. */
void eski_replica_peers_update(struct esk_partition *partition);

void eski_backlog_add(struct eski_replica *replica, const struct eski_entry *entry);
/* Returns the entry with this index, or nullptr if it is not in the backlog. */
const struct eski_backlog_entry *eski_backlog_at(const struct eski_backlog *backlog,
                                                 uint64_t index);
void eski_backlog_cut(struct eski_replica *replica, uint64_t index);
/* Moves the backlog's first unapplied entry to its applied ("kept") part, after that entry was
 * applied. */
void eski_backlog_keep(struct eski_replica *replica);
/* Records the newest applied entry in term_ends. */
void eski_backlog_note_term_end(struct eski_backlog *backlog, uint64_t index, uint64_t term);
/* Drops the applied entries that no replica needs from the backlog. Then drops applied entries from
 * any group's backlog while the shard is over its memory limit. */
void eski_backlog_trim(struct eski_replica *replica);
/* Makes the applied entries in this replica's backlog the last to be dropped when the shard is over
 * its memory limit. */
void eski_backlog_favour(struct eski_replica *replica);
/* Empties the backlog. The next entry will have index + 1. */
void eski_backlog_restart(struct eski_replica *replica, uint64_t index);

/* --- write/room.c: admitting the entries of another leader --- */

/* Admits an entry received from the leader. Returns an error instead of waiting for space. */
enum esk_err eski_admit_arrived(const struct eski_pending_entry *pending);
/* Makes room for a leader's batch of `size` bytes. Returns false while that is in progress. */
bool eski_admission_prepare(struct esk_log_shard *shard, uint64_t size);
