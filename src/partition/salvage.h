/* SPDX-License-Identifier: Apache-2.0 */
/* A replica is lost if it lacks entries or votes that it once stored, or if its files are too
 * damaged to load. A lost replica must not vote or count towards a quorum, because the group could
 * then elect a leader that lacks acknowledged entries. The replica keeps its remaining records,
 * which may be the last copy, until it is replaced or an operator accepts the loss.
 * docs/reference/failures.md describes the whole process. */
#pragma once

#include "base/map.h"
#include "partition/shard.h"

/* The amount added to the term of a replica that resumes alone, so that its leader epoch is higher
 * than the lost epochs that clients may have seen. */
#define ESK_TERM_GAP 1024

/* --- Tolerating damage during recovery (esk_log_shard_options.salvage) --- */

/* Makes recovery tolerate damage. A group that cannot be loaded is recorded here, and the caller
 * destroys all shards and recovers again while `needs_another_pass` is set. Each pass uses less of
 * that group's data: first its segments are padded, then its journal entries are ignored, and
 * finally all of its data is ignored. */
struct esk_salvage {
    /* A damaged replica at once becomes its group's only member, instead of being marked as
     * lost. */
    bool accepts_loss;
    /* No other node will fill the replicas, so they keep all that is intact: the journal's frames
     * after its damage, and the segments on both sides of a missing one. The caller must call
     * esk_partition_complete for each, and esk_partition_mend before it is read. */
    bool keeps_all;
    bool may_be_patched; /* Other sources may have filled damage since an earlier salvage. */
    bool needs_another_pass;
    /* Maps a group id to the data that the group is loaded from, as an integer cast to a
     * pointer. */
    struct esk_u64_map failures;
    /* The context for the shards' topic_of. Only the first shard has the catalogue during recovery.
     */
    void *naming_context;
};

/* Returns whether the shard's journal has lost entries, which makes all of its replicas lost. */
bool esk_log_shard_is_salvaged(const struct esk_log_shard *shard);
/* Returns whether the journal records the group's replica as lost. */
bool esk_log_shard_stores_lost(const struct esk_log_shard *shard, uint64_t group_id);
/* Sets *group_id to the index-th group in the journal, from 0. Returns false after the last. */
bool esk_log_shard_stored_group(const struct esk_log_shard *shard, size_t index,
                                uint64_t *group_id);
/* Returns whether this start discards journal entries that may not exist in any other file. */
bool esk_log_shard_drops_entries(const struct esk_log_shard *shard);
/* Copies the journal into the folder `target`, whose parent must exist. */
enum esk_err esk_log_shard_preserve_journal(const struct esk_log_shard *shard, const char *target,
                                            struct esk_error *error);

/* A hole looks like compaction once it is made, so `record` is first told its offsets. */
struct esk_loss_recorder {
    enum esk_err (*record)(void *context, uint64_t group_id, uint64_t start_offset,
                           uint64_t end_offset, struct esk_error *error);
    void *context;
};

/* These two are for a record partition, like the functions of gap.h. The first turns missing
 * segments into holes, and with `verifies` reads the other segments to do the same with their
 * damage. It adds the lost offsets to the plan, and the transactions whose markers they may have
 * had. `recorder` may be nullptr. */
struct esk_plan_partition;
enum esk_err esk_partition_mend(struct esk_partition *partition, bool verifies,
                                const struct esk_loss_recorder *recorder,
                                struct esk_plan_partition *planned, struct esk_error *error);
/* Adds the log's other offsets between these bounds, its lost end, and its open transactions. Call
 * it after esk_partition_take_uploads: the offsets between the last upload and the first local
 * segment are added as lost, and the producer state forgets them. */
void esk_partition_plan_kept(struct esk_partition *partition, uint64_t start_offset,
                             uint64_t end_offset, struct esk_plan_partition *planned);
/* Returns whether the replica lacks entries that it had stored. */
bool esk_partition_lacks_entries(const struct esk_partition *partition);
/* Returns whether a state machine's replica has neither a snapshot nor any entry left. */
bool esk_partition_lacks_all_entries(const struct esk_partition *partition);

/* --- Handling lost replicas in the running shard's loop --- */

/* Returns whether the replica is lost. May also be called during recovery. */
bool esk_partition_is_lost(const struct esk_partition *partition);
/* Marks the replica as lost; the mark becomes durable shortly afterwards. Unless it is the
 * catalogue, the replica applies all stored entries, so that its files get every record. */
void esk_partition_mark_lost(struct esk_partition *partition);
/* Marks the replica as lost because the group continued without entries that this replica had
 * committed. Also logs an error and counts the replica in a metric. */
void esk_partition_mark_contradicted(struct esk_partition *partition, const char *detail);
bool esk_partition_is_contradicted(const struct esk_partition *partition);
/* Returns whether the partition has no read or write in progress and no entry to apply. */
bool esk_partition_is_idle(const struct esk_partition *partition);
/* Gives an idle lost replica another id. The replica remains lost. */
void esk_partition_rename(struct esk_partition *partition, uint64_t replica);
/* Returns whether every lost replica of the shard is durably recorded as lost in the journal. */
bool esk_log_shard_has_stored_losses(const struct esk_log_shard *shard);
/* Returns whether all records of a lost replica are in its segment files. If not, schedules a tail
 * flush. */
bool esk_partition_flush(struct esk_partition *partition);
/* Returns the log end including uncommitted entries: an offset, or an index for a state machine. */
uint64_t esk_partition_stored_end(const struct esk_partition *partition);
/* Like esk_partition_stored_end, for the applied entries. */
uint64_t esk_partition_applied_end(const struct esk_partition *partition);
/* Returns the term of the last stored entry, or 0 if a salvage may have made it up. */
uint64_t esk_partition_stored_term(const struct esk_partition *partition);

/* Makes a leader a follower, because too many of its followers are lost. Does nothing on a replica
 * in another role. */
void esk_partition_step_down(struct esk_partition *partition);
/* Sets esk_partition_spec.gap_end_offset for a replica that is about to resume alone. */
void esk_partition_require_gap(struct esk_partition *partition, uint64_t end_offset);
/* Makes a lost replica the group's only member, with a new id, a term above `term`, and all of its
 * stored entries. Returns false if the replica is still busy and the call must be repeated. */
bool esk_partition_resume_alone(struct esk_partition *partition, uint64_t replica, uint64_t term);
/* Replaces a state machine's replica with an empty replica within this call. The state machine
 * keeps its state until the leader's snapshot is installed. `creation` must have one spec. */
void esk_log_shard_replace_partition(struct esk_log_shard *shard,
                                     struct esk_partition_creation *creation);

/* Mutes or unmutes the shard. A muted shard treats all other nodes as dead, so its replicas neither
 * vote nor acknowledge entries. */
void esk_log_shard_set_muted(struct esk_log_shard *shard, bool is_muted);
