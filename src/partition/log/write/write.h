/* SPDX-License-Identifier: Apache-2.0 */
/* The internal interface of the write path, from admission to the journal. Functions run in the
 * shard's event loop. */
#pragma once

#include "partition/log/state.h"

/* --- journal_append.c: appending to the journal and detecting stalls --- */

/* Appends an entry or a state to the journal. Retains the partition; the caller releases it. */
void eski_partition_append(struct esk_partition *partition, struct esk_journal_append *append);
/* Allocates `size` zeroed bytes for the append of a state, whose `durable` callback frees them. A
 * journal that has failed calls nothing back, so eski_state_writes_fini frees the rest. */
void *eski_state_write_alloc(struct esk_log_shard *shard, size_t size);
void eski_state_write_free(void *write);
void eski_state_writes_fini(struct esk_log_shard *shard);
/* Calls `done` of the entry's submit, unless that has already happened. */
void eski_pending_answer(struct eski_pending_entry *pending, enum esk_err err);
void eski_stall_check(struct esk_timer *timer);
/* Returns whether entries in the journal's queue have waited for disk space for STALL_NS (2 s)
 * without progress. */
bool eski_journal_is_stalled(const struct esk_log_shard *shard);

/* --- log_start.c: advancing the log start --- */

/* Submits a new log start, and a roll if that frees the active segment. `submit` may be nullptr. */
void eski_submit_log_start(struct esk_partition *partition, uint64_t offset,
                           struct esk_submit *submit);
/* Notes a log start that a blocked leader may adopt without an entry. */
void eski_log_start_want(struct esk_partition *partition, uint64_t offset);
/* Returns the log start for this replica's Raft messages, below which all records are deleted. */
uint64_t eski_log_start_to_report(const struct esk_partition *partition);
/* Notes the log start in another member's Raft message. */
void eski_log_start_compare(struct esk_partition *partition, uint64_t reported);
/* Appends the entry for a log start that was raised without one, and returns true if it did. The
 * Raft group must accept entries. */
bool eski_log_start_commit(struct esk_partition *partition);

/* --- offset_gap.c --- */

/* Appends the entries that the gap after an accepted loss still lacks, and returns whether there
 * are any. The replica must be elected, and its whole log applied. */
bool eski_offset_gap_append(struct esk_partition *partition);
/* Admits a batch below the watermark, and without a part of the ballast (room.c). */
void eski_room_overdraw(struct esk_log_shard *shard, uint64_t size);

/* --- submit.c: turning submits into entries --- */

/* Assigns the entry's index and stores the entry. `trailer` counts the bytes after its batch. */
void eski_append_pending(struct eski_pending_entry *pending, size_t trailer);
/* Appends an entry that the broker itself generates, bypassing admission. Takes `block`, and calls
 * submit->done unless `submit` is nullptr. All kinds except a segment roll are strict, because they
 * cause files to be deleted or are included in snapshots. */
void eski_submit_internal(struct esk_partition *partition, enum esk_entry_kind kind,
                          struct esk_block *block, struct esk_submit *submit);
/* Does the same without checks, for an elected replica whose Raft group accepts entries. */
void eski_append_internal(struct esk_partition *partition, enum esk_entry_kind kind,
                          struct esk_block *block, struct esk_submit *submit);
/* Returns the payload of a segment roll or log start entry: the offset as a u64. */
struct esk_block *eski_offset_payload(uint64_t offset);
/* Submits a segment roll. Calls submit->done unless `submit` is nullptr. */
void eski_submit_roll(struct esk_partition *partition, struct esk_submit *submit);
/* Returns the error for a client's submit to a mirrored partition. */
enum esk_err eski_mirrored_refusal(const struct esk_partition *partition);
/* These two functions complete a submit by calling `done` from a mail. eski_submit_fail first
 * releases the submit's block and producer lock. */
void eski_submit_end(struct esk_submit *submit, enum esk_err err);
void eski_submit_fail(struct esk_submit *submit, enum esk_err err);
/* Turns an admitted submit into a pending entry. */
void eski_submit_now(struct esk_submit *submit);
/* Returns whether the replica leads and is not transferring leadership, so that
 * eski_submit_internal would succeed. */
bool eski_partition_takes_entries(const struct esk_partition *partition);

/* --- condition.c: conditional appends --- */

/* Fails an admitted submit whose expected offset is not partition->submit.offset. Releases the
 * submit's block and producer lock, and calls `done` once that end of the log is confirmed. */
void eski_condition_refuse(struct esk_submit *submit);

/* --- keyed_batch.c: batches with idempotency keys --- */

/* Returns whether a leader's submit with keys may become an entry now. If not, the caller takes it
 * out of its queue and passes it to eski_keyed_batch_end, which arranges its completion. */
bool eski_keyed_batch_check(struct esk_submit *submit);
void eski_keyed_batch_end(struct esk_submit *submit);
/* Applies the keys of a committed entry, before its batch is applied. */
enum esk_err eski_keyed_batch_apply(struct esk_partition *partition, const struct eski_entry *entry,
                                    struct esk_error *error);
/* Forgets up to `most` keys whose window has passed, and returns their number. */
size_t eski_partition_expire_keys(struct esk_partition *partition, size_t most);
/* Does that in all partitions, for `needed` keys and for about 1 ms more. */
void eski_shard_expire_keys(const struct esk_log_shard *shard, size_t needed);

/* --- admission.c: the order in which submits become entries --- */

/* A flow that sends no more than allowance_bytes at once does not wait for its turn. */
void eski_admission_init(struct esk_log_shard *shard, uint64_t allowance_bytes);
/* Fails the waiting submits of a stopping shard. */
void eski_admission_stop(struct esk_log_shard *shard);
void eski_admission_fini(struct esk_log_shard *shard);
/* These two functions admit what can go on, from all queues or from a replicated group's. */
void eski_admission_serve(struct esk_log_shard *shard);
void eski_admission_serve_group(struct esk_partition *partition);
/* Makes each waiting shard of the node serve its queues, from a mail. Call it when room is freed.
 */
void eski_admission_wake(const struct esk_log_shard *shard);
/* Called before bytes leave the tails. */
void eski_admission_credit(struct esk_log_shard *shard, uint64_t freed_bytes);
/* Starts the timer that polls a full disk. */
void eski_admission_watch(struct esk_log_shard *shard);
/* Fails the waiting submits of a partition that was removed or no longer leads. */
void eski_admission_drop(struct esk_partition *partition, enum esk_err why);
bool eski_shard_lacks_disk_space(const struct esk_log_shard *shard);
/* Returns whether submits wait for tail flushes or checkpoints. */
bool eski_admission_awaits_room(const struct esk_log_shard *shard);

/* --- room.c: the journal, the memory for tails, the ballast and the disk --- */

/* Takes the room for a submit. Returns ESK_ERR_AGAIN if it must wait. The caller passes any other
 * error to eski_room_refuse, which completes the submit. */
enum esk_err eski_room_take(struct esk_submit *submit);
void eski_room_refuse(struct esk_submit *submit, enum esk_err err);
/* Looks for space on a disk that counts as full. */
void eski_room_poll(struct esk_log_shard *shard);
bool eski_submit_is_marker(const struct esk_submit *submit);
/* Returns whether the submit is refused because too many voters have no room for it. */
bool eski_majority_cannot_store(const struct esk_submit *submit);

/* --- proposals.c: the uncommitted entries of the groups that this node leads --- */

enum eski_proposal_verdict {
    ESKI_PROPOSAL_FITS,
    /* The group must first commit, find a majority, or end a transfer of its leadership. */
    ESKI_PROPOSAL_AWAITS_GROUP,
    /* Other groups must first commit, or the followers must grant more room. */
    ESKI_PROPOSAL_AWAITS_NODE,
};

/* Returns whether the submit's replicated partition may propose it. */
enum eski_proposal_verdict eski_proposal_check(const struct esk_submit *submit);
/* Returns whether a majority takes batches, but has no room for one of this size. */
bool eski_proposal_is_too_large(const struct esk_submit *submit);
/* Returns the most uncommitted bytes of all groups of the shard. */
uint64_t eski_shard_open_bytes_max(const struct esk_log_shard *shard);
void eski_proposals_add(struct eski_replica *replica, uint64_t bytes);
void eski_proposals_remove(struct eski_replica *replica, uint64_t bytes);
/* Call it after the peers or their health have changed. */
void eski_proposals_recount(struct eski_replica *replica);
/* Stops counting the group's batches against the followers' next grants. Call it with UINT64_MAX
 * before the peers change, and when the leadership ends. */
void eski_proposals_close_grants(struct eski_replica *replica, uint64_t bytes_max);

/* --- claims.c: what the partitions add to the watermark --- */

/* Recomputes the partition's claims after its files or settings have changed. */
void eski_claims_update(struct esk_partition *partition);
/* Returns the space for the files that the partition's first batch creates, or none after that. */
struct esk_space eski_claims_first_files(const struct esk_partition *partition);
/* Returns that space, or else the inodes of the segment that the batch may begin. */
struct esk_space eski_claims_new_files(const struct esk_partition *partition, uint64_t batch_bytes);
/* Claims those files and a batch, with the errors of esk_account_try_claim. */
enum esk_err eski_claims_admit(struct esk_partition *partition, uint64_t batch_bytes);
/* Returns whether the watermark still has room for a batch that blocks its group, and uses that
 * room up until the disk has space again. */
bool eski_claims_take_blocked(struct esk_partition *partition, uint64_t batch_bytes);
/* Returns how much of that room the partition's leader may expect on each follower. */
uint64_t eski_claims_of_followers(const struct esk_partition *partition);
void eski_claims_add_segment(struct esk_partition *partition);
void eski_claims_release(struct esk_partition *partition);

/* --- space.c: measuring the disk and resizing the ballast; a busy shard ignores these calls --- */

/* Looks for the space in admission.refused, and then retries the waiting submits. */
void eski_space_request(struct esk_log_shard *shard);
/* Measures the disk and grows the ballast before writes must wait for that. Called when records
 * become durable, so that the first response does not wait for the ballast's creation. */
void eski_space_update_if_due(struct esk_log_shard *shard);
/* Shrinks the ballast if nothing was admitted since the last call. Called once per retention
 * pass. */
void eski_ballast_shrink_if_idle(struct esk_log_shard *shard);

/* --- producer_lock.c: producer locks, and duplicates that wait for their originals --- */

/* Records the new sequences as in flight and releases the producer lock. Called once the entry has
 * its index. */
void eski_sequences_submitted(struct esk_sequences *sequences, uint64_t base_offset);
/* Completes a duplicate batch once the original at submit->base_offset is applied. */
void eski_await_original(struct esk_submit *submit);
/* Completes the duplicates whose originals are now applied. */
void eski_awaits_wake(struct esk_partition *partition);
void eski_awaits_end(struct esk_partition *partition, enum esk_err err);
/* Fails everything that waits for a producer lock or for an original, when the partition is
 * removed. */
void eski_sequences_end(struct esk_partition *partition);
