/* SPDX-License-Identifier: Apache-2.0 */
/* Mutation testing and coverage for the simulation. A mutation is a switch that deliberately breaks
 * one durability rule, and the simulation must fail under each mutation. A coverage counter records
 * that a state was reached, and the simulation must reach each state. Both exist only in the build
 * for tests/sim (ESK_MUTATIONS=1) and compile to nothing elsewhere. The variables are defined in
 * tests/sim/mutation.c.
 *
 *     if (ESK_MUTATED(NO_CRC_CHECK) || crc == stored) ...      ESK_REACHED(JOURNAL_CUT); */
#pragma once

/* Each row has a mutation's name and the incorrect behaviour that the mutation enables. */
#define ESK_MUTATION_TABLE(X)                                                                      \
    X(ANSWER_BEFORE_DURABLE, "a produce is acknowledged before its journal write is durable")      \
    X(DIRECT_AFTER_UNSYNCED, "a direct write makes earlier frames count as synced")                \
    X(LATER_BEFORE_EARLIER, "a later write is acknowledged before an earlier one")                 \
    X(FAILED_SYNC_TOLD_ONCE, "a failed sync is reported to only one waiter")                       \
    X(NO_GENERATION, "recovery does not increment the journal generation")                         \
    X(RECOVER_FROM_CACHE, "recovery reads the page cache and syncs nothing")                       \
    X(NO_CRC_CHECK, "checksums are not compared")                                                  \
    X(TORN_TAIL_NOT_CUT, "recovery accepts frames after a torn frame")                             \
    X(DAMAGE_AS_TORN_TAIL, "damage below durable_upto is truncated instead of reported")           \
    X(RECYCLE_BEFORE_SYNC, "a journal file is recycled before segments are synced")                \
    X(NO_FOLDER_SYNC, "folders are not synced after a create, rename or remove")                   \
    X(CHECKPOINT_UNSYNCED_SNAPSHOT, "a checkpoint refers to an unsynced snapshot")                 \
    X(SEGMENT_TAKES_UNDURABLE, "entries are written to segments before they are durable")          \
    X(CHECKPOINT_TAKES_UNDURABLE, "a checkpoint covers entries whose segment is not durable yet")  \
    X(COMMIT_BEFORE_DURABLE, "an offset commit is acknowledged before it is durable")              \
    X(ASSIGNMENT_BEFORE_DURABLE, "a group's assignment is sent before it is durable")              \
    X(GROWTH_NOT_IN_SNAPSHOT, "a snapshot omits partitions that were added to a topic")            \
    X(CLASSIC_BEFORE_DURABLE, "a classic member gets its assignment before it is durable")         \
    X(CLASSIC_NOT_IN_SNAPSHOT, "a snapshot omits classic groups")                                  \
    X(SEGMENTS_NOT_CUT, "recovery does not truncate segments to the checkpoint")                   \
    X(CLEANING_ABOVE_CHECKPOINT, "compaction and retention go beyond the last checkpoint")         \
    X(COMPACTION_UNSYNCED, "a compacted segment is used before it is synced")                      \
    X(COMPACTION_TOMBSTONE_FIRST, "a tombstone is removed before older records of its key")        \
    X(PRODUCERS_NOT_IN_CHECKPOINT, "a checkpoint omits the producers' sequence windows")           \
    X(RETRY_WRITTEN_TWICE, "a retry of a record in flight is written again")                       \
    X(PRODUCER_NOT_IN_SNAPSHOT, "a snapshot omits the state of Kafka's idempotent producers")      \
    X(REPEAT_WRITTEN_TWICE, "duplicate detection for Kafka producers ignores in-flight batches")   \
    X(REPEAT_BEFORE_DURABLE, "a duplicate is acknowledged before its original is durable")         \
    X(MARKER_TWICE, "a repeated marker ends the next transaction")                                 \
    X(DECISION_NOT_DURABLE, "a coordinator acts on a decision before it is durable")               \
    X(STABLE_IS_END, "readers see the records of open transactions")                               \
    X(BATCH_BEHIND_MARKER, "a partition accepts a batch of a transaction that has ended")          \
    X(OPEN_NOT_IN_SNAPSHOT, "a snapshot omits open transactions")                                  \
    X(ABORTED_NOT_IN_SNAPSHOT, "a snapshot omits aborted transactions")                            \
    X(ABORTED_COUNTS_AS_NEWEST, "compaction lets an aborted record replace an older one")          \
    X(COMPACTION_BEYOND_STABLE, "compaction goes past the last stable offset")                     \
    X(MARKERS_NOT_RESUMED, "a restart does not resend the markers of a decided transaction")       \
    X(STAGED_NOT_IN_SNAPSHOT, "a snapshot omits the pending offsets of open transactions")         \
    X(ABORT_KEEPS_EPOCH, "a transaction timeout does not fence the producer")                      \
    X(LAST_BATCH_GOES, "compaction removes the batch that holds the log's last offset")            \
    X(TRIM_BEFORE_DURABLE, "a trim is acknowledged before it is durable")                          \
    X(RETENTION_BY_WALL_CLOCK, "segment ages follow jumps of the wall clock")                      \
    X(RANGE_UNSYNCED, "the journal refers to a direct write that is not synced")                   \
    X(RANGE_STALE_EDGE, "an uncached write begins with a stale block from an earlier write")       \
    X(RANGE_NAME_UNSYNCED, "the journal refers to a file whose folder entry is not synced")        \
    X(RANGE_LEAVES_HOLE, "a direct write skips earlier batches that are only in the journal")      \
    X(RANGE_BEFORE_ROLL, "a direct write starts before its segment's first entry is durable")      \
    X(RANGE_BESIDE_MOVE, "a direct write runs during a tail flush of the same partition")          \
    X(RANGE_WITHOUT_ROOM_COUNTS, "the journal refers to a direct write that ran out of space")     \
    X(RANGE_CUT_TO_CHECKPOINT, "recovery truncates direct writes above the checkpoint")            \
    X(RANGE_EDGE_NOT_MENDED, "recovery does not restore a block that a later write tore")          \
    X(RANGE_FILE_AS_VOID, "recovery removes a segment that only batch references refer to")        \
    X(REPLAY_MOVES_OVER_RANGE, "replay flushes to a segment before its last batch reference")      \
    X(REMOVAL_BESIDE_RANGE, "a deleted topic's files are removed during a direct write")           \
    X(LARGE_RETRY_UNKNOWN, "a large request is only partly remembered, so its retry fails")

/* Each row has a coverage counter's name and the event that it counts. */
#define ESK_REACHED_TABLE(X)                                                                       \
    X(TWO_WRITES_OUT, "a journal write starts while another is in flight")                         \
    X(LATER_WRITE_FIRST, "a journal write completes before an earlier one")                        \
    X(JOURNAL_ROLL, "a journal rolls to its next file")                                            \
    X(JOURNAL_UNPREPARED, "a journal write goes to blocks that were not written before")           \
    X(JOURNAL_RECYCLE, "a journal file is reused")                                                 \
    X(JOURNAL_CARRY, "Raft group states are relocated to the start of a journal file")             \
    X(JOURNAL_CUT, "recovery truncates a torn tail")                                               \
    X(JOURNAL_DAMAGE, "recovery finds damage below durable_upto and refuses to start")             \
    X(JOURNAL_BUFFERED, "the fallback without O_DIRECT is used")                                   \
    X(JOURNAL_EMPTY_FRAME, "an idle journal writes its empty frame")                               \
    X(JOURNAL_FULL, "appends wait because too much of the journal is not checkpointed")            \
    X(JOURNAL_FAILED, "a failed write or sync stops the journal")                                  \
    X(JOURNAL_NO_SPACE, "a journal write runs out of disk space")                                  \
    X(JOURNAL_COMPRESSED, "a journal compresses a frame")                                          \
    X(JOURNAL_UNFILLED_LEFT, "a journal leaves an unfilled file after a heavy load")               \
    X(JOURNAL_END_GIVEN, "a journal on a full disk frees the unused end of its file")              \
    X(JOURNAL_ERASE, "a journal retires the files that may hold deleted data")                     \
    X(JOURNAL_WRITE_AGAIN, "the flusher redoes a write that the event loop started")               \
    X(CHECKPOINT, "a checkpoint entry is durable")                                                 \
    X(CHECKPOINT_USED, "recovery starts a group from a checkpoint")                                \
    X(SNAPSHOT, "a snapshot file is stored")                                                       \
    X(SNAPSHOT_USED, "recovery loads a snapshot file")                                             \
    X(REPLAY, "recovery applies an entry above its group's checkpoint")                            \
    X(PARTITIONS_ADDED, "a topic starts serving added partitions")                                 \
    X(BATCH_PLACED, "the journal stores a batch reference instead of the batch")                   \
    X(RANGE_GIVEN_UP, "a direct write runs out of space and falls back to the journal")            \
    X(RANGE_DIRECT, "a direct write bypasses the page cache")                                      \
    X(RANGE_CHECKPOINT, "a direct write ends with a checkpoint")                                   \
    X(JOURNAL_WINDOW_FULL, "an entry waits for room in the journal's window")                      \
    X(BULK_PRODUCER, "a topic's backlog marks its producers as bulk producers")                    \
    X(TRANSFER_SPLIT, "the disk scheduler splits a transfer")                                      \
    X(PERMIT_AWAITED, "a worker waits for the disk scheduler")                                     \
    X(PERMITS_HUNG, "the disk scheduler stops counting the permits of calls that hang")            \
    X(CHUNK_DIRECT, "the readahead loads a chunk into a buffer")                                   \
    X(CHUNK_CACHED, "the readahead loads a chunk into the page cache")                             \
    X(CHUNK_AWAITED, "a reader waits for a chunk that another thread loads")                       \
    X(CHUNK_COPIED, "a consumer reads from a buffer of the readahead")                             \
    X(REMOVAL_AWAITS_RANGE, "removal of a deleted topic's files waits for a direct write")         \
    X(REPLAY_MOVES, "replay flushes a memory tail because it is short of memory")                  \
    X(SEGMENT_MENDED, "recovery restores a segment's torn last block from the journal")            \
    X(REPLAY_REFERENCE, "recovery applies a batch reference")                                      \
    X(SEGMENT_ROLL, "a partition rolls to its next segment")                                       \
    X(SEGMENT_CUT, "recovery truncates a segment to its checkpoint")                               \
    X(SEGMENT_CLOSED, "a segment file is closed to free a descriptor for another")                 \
    X(INDEX_RESTORED, "a missing or damaged index file is rebuilt")                                \
    X(SEGMENT_DAMAGE, "a read of a segment finds a wrong checksum")                                \
    X(RETENTION, "retention removes a segment")                                                    \
    X(SEGMENT_SEALED_BY_AGE, "retention seals a segment")                                          \
    X(COMPACTION, "compaction rewrites a segment")                                                 \
    X(COMPACTION_MERGE, "compaction merges several segments into one")                             \
    X(COMPACTION_MAP_FULL, "compaction fills its key map and continues with a new one")            \
    X(COMPACTION_TOMBSTONE, "a tombstone expires")                                                 \
    X(COMPACTION_LEFTOVER, "recovery removes the files of an interrupted compaction")              \
    X(APPLY_NO_SPACE, "applying entries runs out of disk space")                                   \
    X(BALLAST_USED, "the ballast is released so that entries can be applied")                      \
    X(STOP_LEAVES_REST, "a shutdown leaves tail flushes and file removals to the next start")      \
    X(JOURNAL_MODE_CHANGED, "relaxed flushing changes to direct writes, or back")                  \
    X(RELAXED_FLUSH, "an acknowledgement waits for the write but not for the sync")                \
    X(TOPIC_DELETED, "the files of a deleted topic have been removed")                             \
    X(MEMBER_EXPIRED, "a group member is removed because its session expired")                     \
    X(CLASSIC_EXPIRED, "a classic group's member is removed because its session expired")          \
    X(CLASSIC_USED, "a restart restores the members of a classic group")                           \
    X(CLASSIC_OVERTAKEN, "a classic group changes while its metadata is being stored")             \
    X(SHARDS_CHANGED, "a restart redistributes partitions over a different number of shards")      \
    X(PRODUCERS_SNAPSHOT, "a checkpoint stores producer state")                                    \
    X(PRODUCERS_SNAPSHOT_USED, "recovery loads producer state")                                    \
    X(PRODUCER_FORGOTTEN, "a producer's sequence window is removed")                               \
    X(PRODUCER_EXPIRED, "idle producers expire")                                                   \
    X(REPEAT_AWAITED, "a Kafka producer's duplicate batch waits for its original")                 \
    X(TRIM, "the log start offset is advanced on request")                                         \
    X(SEQUENCES_IN_LINE, "a produce waits for a producer lock")                                    \
    X(RETRY_AWAITED, "a retry waits for its original, which is in flight")

#ifdef ESK_MUTATIONS
#include "base/mutation_cluster.h"
#include "base/mutation_tier.h"

#define ESK_ALL_MUTATIONS(X)                                                                       \
    ESK_MUTATION_TABLE(X)                                                                          \
    ESK_WITNESS_MUTATION_TABLE(X)                                                                  \
    ESK_FULL_MUTATION_TABLE(X)                                                                     \
    ESK_CACHING_MUTATION_TABLE(X)                                                                  \
    ESK_BURST_MUTATION_TABLE(X)                                                                    \
    ESK_IMPAIRED_MUTATION_TABLE(X)                                                                 \
    ESK_CLOCK_MUTATION_TABLE(X)                                                                    \
    ESK_GROUP_MUTATION_TABLE(X)                                                                    \
    ESK_REPLICA_MUTATION_TABLE(X) ESK_CLUSTER_MUTATION_TABLE(X) ESK_TIER_MUTATION_TABLE(X)
#define ESK_ALL_REACHED(X)                                                                         \
    ESK_CACHING_REACHED_TABLE(X)                                                                   \
    ESK_REACHED_TABLE(X) ESK_CLUSTER_REACHED_TABLE(X) ESK_TIER_REACHED_TABLE(X)
#define ESK_MUTATION_NAME(name, text) ESK_MUTATION_##name,
#define ESK_REACHED_NAME(name, text) ESK_REACHED_##name,
enum esk_mutation { ESK_MUTATION_NONE, ESK_ALL_MUTATIONS(ESK_MUTATION_NAME) ESK_MUTATION_COUNT };
enum esk_reached { ESK_ALL_REACHED(ESK_REACHED_NAME) ESK_REACHED_COUNT };

extern enum esk_mutation esk_mutation_active;
extern unsigned esk_reached_count[ESK_REACHED_COUNT];
#define ESK_MUTATED(name) (esk_mutation_active == ESK_MUTATION_##name)
#define ESK_REACHED(name) ((void)esk_reached_count[ESK_REACHED_##name]++)
#else
#define ESK_MUTATED(name) (0)
#define ESK_REACHED(name) ((void)0)
#endif
