/* SPDX-License-Identifier: Apache-2.0 */
/* The internal interface of a partition's log, on which cleaning, recovery and replication build.
 * Functions run in the shard's event loop or, before the start, in the recovery thread.
 *
 * Only a LEADING partition (see state.h) turns submits into entries. When leadership ends, submits
 * that already have an index fail with ESK_ERR_OUTCOME_UNKNOWN. Write caching may complete a submit
 * from PENDING on, and does not change its entry's path (raft/early_responses.c).
 *
 * The path of an entry:
 *
 *     esk_partition_submit
 *       v
 *     QUEUED     in the group's queue, then in the shard's, if a limit   write/admission.c
 *       v        is reached
 *     PENDING    has its index and offset; is sent to followers, where   write/submit.c
 *       |   |    the path begins at this step                            raft/pending_entry.c
 *       |   +--> HELD: a large batch is first written to its segment     write/direct_writer.c
 *       v   v    and synced, and the journal gets only a reference
 *     JOURNALED  a new leader may still truncate the entry               write/journal_append.c
 *       v
 *     COMMITTED  stored by a majority                                    raft/advance.c
 *       v
 *     APPLIED    readable from the memory tail; submit->done is called   apply.c
 *       v
 *     FLUSHED    in its segment file (a direct write already is) and     flush/tail_flush.c
 *       v        dropped from the tail; only after the entry is durable
 *     CHECKPOINTED  the segment is synced and a checkpoint is durable,   flush/segment_writer.c
 *                so the journal no longer needs the entry
 */
#pragma once

#include "base/assert.h"
#include "partition/log/flush/tail_flush.h"
#include "partition/log/write/write.h"

/* Asserts that the caller runs in the shard's loop, unless the shard has not started yet. */
static inline void eski_assert_in_loop(const struct esk_log_shard *shard) {
    ESK_ASSERT(!shard->started || esk_executor_is_current(&shard->loop->executor));
}

/* Returns whether the partition's files are being sent to another replica. Cleaning then leaves
 * them unchanged, up to a bound. */
static inline bool eski_partition_is_sending_snapshot(const struct esk_partition *partition) {
    return partition->replica != nullptr && !esk_list_empty(&partition->replica->snapshot_senders);
}

/* --- partition.c: creating partitions and maintaining their segment lists --- */

struct esk_partition *eski_partition_create(struct esk_log_shard *shard,
                                            const struct esk_partition_spec *spec);
void eski_partition_destroy(struct esk_partition *partition);
void eski_partition_set_state(struct esk_partition *partition, enum eski_partition_state state);
void eski_partition_retain(struct esk_partition *partition);
/* Drops a reference. The last release frees a removed partition. */
void eski_partition_release(struct esk_partition *partition);
struct eski_segment *eski_segment_add(struct esk_partition *partition, uint64_t base_offset);
/* Seals the active segment, and begins the next one as of the entry at `index` (apply.c). */
void eski_segment_roll(struct esk_partition *partition, uint64_t index);
/* Sets the start offset and the end offset of a log that has never had a batch. */
void eski_empty_log_move(struct esk_partition *partition, uint64_t start, uint64_t end);
static inline struct eski_segment *eski_active_segment(const struct esk_partition *partition) {
    return partition->segments[partition->segment_count - 1];
}
/* Queues the partition for a checkpoint, ordered by the entry's journal position, unless the
 * partition is already queued. */
void eski_segment_writer_track(struct esk_partition *partition, uint64_t journal_position);
void eski_segment_writer_track_tail(struct esk_partition *partition);
/* Returns admitted bytes to the tail memory budget and to the ballast, after they were flushed to a
 * segment or dropped. */
void eski_tail_bytes_release(struct esk_log_shard *shard, uint64_t bytes);
/* Records a batch of `size` bytes, which its segment file already contains, as flushed. */
void eski_batch_mark_written(struct esk_partition *partition, struct eski_segment *segment,
                             const struct esk_tail_batch *batch, uint64_t size);
/* Drops from the head of the tail the batches that direct writes have put in their segment. Does
 * nothing during a tail flush. */
void eski_tail_drop_direct_writes(struct esk_partition *partition);
/* Returns whether every segment without a durable index file (not `stored`) has its index in
 * memory. After a restart an index may be missing. */
bool eski_partition_is_indexed(const struct esk_partition *partition);
/* Returns the last segment that begins at or below `offset`, or the first segment if none does. */
struct eski_segment *eski_segment_at(const struct esk_partition *partition, uint64_t offset);
/* Drops the first `count` segments from memory. The caller deletes their files. */
void eski_segments_drop(struct esk_partition *partition, size_t count);
struct esk_compaction_result;
/* Replaces `count` segments in memory, starting at partition->segments[first], with a rewritten
 * segment. Takes the result's file and index. */
struct eski_segment *eski_segments_adopt(struct esk_partition *partition, size_t first,
                                         size_t count, struct esk_compaction_result *result);
/* Drops partition->segments[from] and all later segments from memory. */
void eski_segments_forget(struct esk_partition *partition, size_t from);
/* Assert the partition's invariants, so that inconsistent state terminates the broker before it is
 * stored. The first function checks the active segment, and the second checks all segments. */
void eski_partition_check_end(const struct esk_partition *partition);
void eski_partition_check(const struct esk_partition *partition);
/* Keeps the file open for later reads and flushes. Takes the reference. */
void eski_segment_keep_file(struct esk_log_shard *shard, struct eski_segment *segment,
                            struct esk_segment *file);
/* Closes the segment's kept file, if any. Also frees the index of a `stored` segment. */
void eski_segment_forget_file(struct esk_log_shard *shard, struct eski_segment *segment);

/* --- index_memory.c: changing the segments' indexes within the shard's limit. Each function may
 * drop the index of another `stored` segment. --- */

/* Adds a batch of `size` bytes, unless the index is not in memory or already covers the batch. */
void eski_segment_index_batch(struct esk_log_shard *shard, struct eski_segment *segment,
                              const struct esk_tail_batch *batch, uint64_t size);
/* Takes over `index`, which covers all that is written, and leaves it empty. */
void eski_segment_take_index(struct esk_log_shard *shard, struct eski_segment *segment,
                             struct esk_index *index);
/* Takes over an index that a reader has loaded, unless the segment has one or has grown meanwhile.
 */
void eski_segment_offer_index(struct esk_partition *partition, struct eski_segment *segment,
                              struct esk_index *index, uint64_t indexed_bytes);
void eski_segment_drop_index(struct esk_log_shard *shard, struct eski_segment *segment);
/* Records that a read begins at `offset`, and returns whether `index` can find that offset. */
bool eski_segment_begin_read(struct eski_segment *segment, uint64_t offset);
/* Records that the index was used, or that the segment has become `stored`. */
void eski_segment_touch_index(struct esk_log_shard *shard, struct eski_segment *segment);

/* --- snapshot.c: encoding and loading a partition's applied state --- */

/* Returns the initial state of a group that is not in the journal. */
struct esk_raft_group_state eski_first_state(const struct esk_log_shard *shard,
                                             const struct esk_partition_spec *spec);
/* Raises the term of the first replica of a partition that was restarted empty. */
void eski_partition_raise_first_term(struct esk_partition *partition,
                                     const struct esk_partition_spec *spec);
/* Resets indexes and offsets so that exactly the entries up to the checkpoint count as applied and
 * flushed. */
void eski_partition_reset_to(struct esk_partition *partition,
                             const struct esk_checkpoint *checkpoint);
struct eski_segment *eski_segment_add_stored(struct esk_partition *partition,
                                             const struct esk_segment_summary *summary);
struct esk_segment_summary eski_segment_summary(const struct eski_segment *segment);
/* Appends a snapshot of the current state to `buffer` in a single step. */
void eski_applied_encode(struct esk_partition *partition, struct esk_buffer *buffer);
/* Loads a snapshot into an empty state machine, or into a partition without producers. */
enum esk_err eski_applied_decode(struct esk_partition *partition, uint64_t index,
                                 struct esk_slice bytes, struct esk_error *error);

/* --- summaries.c: keeping the file from which a start learns the sealed segments --- */

/* Starts to replace the partition's `summaries` file if it lacks enough checkpointed segments. */
void eski_summaries_update(struct esk_partition *partition);

/* --- apply.c: applying committed entries --- */

/* Applies a committed entry, in normal operation or in recovery. Takes entry->block. */
enum esk_err eski_apply(struct esk_partition *partition, struct eski_entry *entry,
                        struct esk_error *error);
/* Reports the records from first_offset up to the log start. Markers after them do not count. */
void eski_removed_records_report(struct esk_partition *partition, uint64_t first_offset);

/* --- holes.c --- */

/* Returns the part of the segment that is in its file. */
struct esk_compaction_input eski_segment_written_part(const struct esk_partition *partition,
                                                      const struct eski_segment *segment);
enum esk_err eski_holes_apply(struct esk_partition *partition, const struct esk_entry *entry,
                              struct esk_error *error);

/* --- clock.c: the partition's clock --- */

/* Resumes the partition's clock from the mark in its newest state, or starts the clock if there is
 * no mark. */
void eski_clock_begin(struct esk_partition *partition, const struct esk_raft_group_clock *mark);
/* Returns the clock mark to store together with this checkpoint. */
struct esk_raft_group_clock eski_clock_mark(const struct esk_partition *partition,
                                            const struct esk_checkpoint *checkpoint);
/* Returns whether the system clock was stepped since the clock reading `mark` was taken. */
bool eski_clock_was_set(const struct esk_partition *partition,
                        const struct esk_raft_group_clock *mark);
/* Returns the write time to assume for a replayed record. If the record's timestamp may be wrong or
 * chosen by a producer, returns the current time, so that the record never expires early. */
int64_t eski_clock_of_record_ms(const struct esk_partition *partition, int64_t record_ms);
/* Corrects, in recovery, the segment times that older versions took from records. A time in the
 * future becomes that of the next segment, and no time stays below that of the previous segment. */
void eski_clock_bound_segments(struct esk_partition *partition);

/* --- flush/segment_writer.c: scheduling tail flushes and checkpoints --- */

void eski_segment_writer_init(struct esk_log_shard *shard);
void eski_segment_writer_kick(struct esk_log_shard *shard);
/* Returns the threads that sync several partitions' files at a time. A job that runs there holds
 * ESKI_USE_CONCURRENT_FLUSH. */
struct esk_executor *eski_segment_writer_syncers(struct esk_log_shard *shard);
/* Finishes and destroys an executed tail flush. Stores its checkpoint or handles its error. */
enum esk_err eski_segment_writer_complete(struct eski_tail_flush *flush);
/* Records that a write must wait until checkpoints free memory or journal space. Returns
 * ESK_ERR_AGAIN. */
enum esk_err eski_segment_writer_delay(struct esk_log_shard *shard);
/* Requests a flush and a checkpoint of the partition's applied entries, on behalf of cleaning. */
void eski_segment_writer_request_checkpoint(struct esk_partition *partition);
/* Stores the partition's state again if its clock mark is outdated, for use by the next start. */
void eski_segment_writer_mark_clock(struct esk_partition *partition);
/* Sets a follower's clock to the leader's time and stores a mark, if the two differ by more than
 * ESKI_CLOCK_SLACK_MS. */
void eski_segment_writer_follow_clock(struct esk_partition *partition, int64_t leader_ms);
/* Raises the log start without an entry, at most to the end of the checkpoint. Does nothing while
 * the partition is being flushed. */
void eski_segment_writer_raise_log_start(struct esk_partition *partition, uint64_t offset);

/* --- read/read.c: waking and ending the reads that wait for records --- */

void eski_reads_wake(struct esk_partition *partition);
void eski_watches_notify(struct esk_partition *partition);
void eski_reads_end(struct esk_partition *partition, enum esk_err err);

/* --- Reporting progress and failure to the shard's supervisor --- */

static inline void eski_shard_fail(struct esk_log_shard *shard, const struct esk_error *error) {
    shard->supervisor->fail(shard, error);
}
/* Lets the supervisor continue after any completion: waiting submits, the next flush, or a stop. */
static inline void eski_shard_advance(struct esk_log_shard *shard) {
    shard->supervisor->advance(shard);
}
/* Closes the journal when a stop has nothing left to wait for. The gate (job.h) calls this, so only
 * the journal's events and the mails of other shards need to. */
static inline void eski_shard_step_stop(struct esk_log_shard *shard) {
    shard->supervisor->step_stop(shard);
}
