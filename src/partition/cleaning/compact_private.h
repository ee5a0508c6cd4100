/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a compaction pass over a shard. compact.c and compact_round.c make the decisions in
 * the shard's loop, and compact_job.c does the I/O on the compaction thread. One job runs at a
 * time, and meanwhile the loop changes nothing that the job uses except `progress`. */
#pragma once

#include "partition/cleaning/pass_private.h"
#include "storage/compaction/cleaned_history.h"
#include "storage/compaction/compaction.h"

enum eski_compact_step {
    ESKI_COMPACT_LOAD = 1, /* Loads the offset below which the partition is already compacted. */
    ESKI_COMPACT_MAP,
    ESKI_COMPACT_REWRITE,
    ESKI_COMPACT_HOLE,
    ESKI_COMPACT_FINISH,
};

/* A segment file that a rewritten file has replaced. */
struct eski_compact_file {
    uint64_t base_offset;
    uint32_t revision;
    bool with_index;
};

struct eski_compaction {
    struct eski_pass pass; /* Its timer reports the I/O and ends the wait for a checkpoint. */
    struct esk_compaction_progress progress;
    bool is_only_for_holes;

    /* The state for the current partition. */
    struct esk_partition
        *partition;       /* The pass holds a reference; nullptr between two partitions. */
    bool waiting;         /* The pass waits for the partition's next checkpoint. */
    uint64_t deadline_ns; /* When the wait for that checkpoint times out. */
    struct esk_compaction_input *inputs;
    size_t input_count;
    /* The index in `inputs` of the first segment being rewritten, and the number of adjacent
     * segments (a group) that are rewritten as one. */
    size_t at, group_count;
    uint64_t from, map_end;
    int64_t now_ms;
    int64_t tombstone_retention_ms;
    /* Tombstones at or above this offset are kept (compact_tombstones.c). */
    uint64_t tombstones_stay_from;
    uint64_t empty_stays_from, start_offset, log_end; /* Copied to `filter`. */
    /* A shared view of the aborted transactions, held from the planning of a round until its last
     * job. */
    struct esk_aborted aborted;
    /* The write time of the newest record in the segments that are being rewritten as one. */
    int64_t written_ms;
    bool complete;       /* All input segments below offset map_end were rewritten. */
    bool has_progressed; /* This round has replaced a segment or advanced the cleaned offset. */
    /* Another round is needed: retention dropped an input, or there is now space for skipped
     * inputs. */
    bool again;
    /* A rewrite in this round ran out of space, so inputs are no longer merged. */
    bool is_short_of_space;
    bool has_skipped;       /* An input of this round was left unchanged for lack of space. */
    uint64_t freed_at_skip; /* The value of bytes_freed when the first input was skipped. */

    /* The state of the current job. */
    struct eski_job job;
    enum eski_compact_step step;
    bool mapped; /* `map` and `filter` are initialized. */
    struct esk_key_map map;
    struct esk_compaction_filter filter;
    uint64_t borrowed_bytes; /* What the map has of the shards' spare_key_map_bytes. */
    uint64_t seed;
    uint64_t cleaned_offset; /* The cleaned offset that the job loaded, or that it is to store. */
    bool store_cleaned;
    const struct esk_cleaned_history
        *stored_history;                    /* What it stores with the offset, or nullptr. */
    struct esk_compaction_input hole_input; /* Stands for group_count segments. */
    bool marks_holes;
    struct esk_offset_set holes; /* The job's own copy. */
    struct esk_compaction_result result;
    struct eski_compact_file *files; /* The files that the next job deletes first. */
    size_t file_count, file_capacity;
    enum esk_err err;
    struct esk_error error;
    enum esk_err remove_err;
    struct esk_error remove_error;

    uint64_t segments_compacted, records_removed, bytes_freed;
};

/* --- compact.c: iterating over the partitions --- */

/* Releases the current partition and continues with the next. */
void eski_compact_partition_done(struct eski_compaction *compaction);

/* --- compact_round.c: compacting one partition in rounds --- */

/* Returns whether produces lack disk space, even if only another shard has refused one. */
bool eski_compaction_is_urgent(const struct esk_log_shard *shard);
/* Updates the partition's part of the shard's compaction backlog. */
void eski_compaction_count_backlog(struct esk_partition *partition);
/* Begins the partition's next round, or finishes the partition if there is nothing to do. */
void eski_compact_plan(struct eski_compaction *compaction);

/* --- compact_tombstones.c: deciding which tombstones may be removed --- */

/* Updates the partition's history, and sets tombstones_stay_from for a round over the inputs. */
void eski_tombstones_plan(struct eski_compaction *compaction, int64_t now_ms);
/* Returns whether the input should be rewritten for the sake of its tombstones. */
bool eski_tombstones_are_due(const struct eski_compaction *compaction,
                             const struct esk_compaction_input *input, int64_t now_ms);

/* --- compact_holes.c: rewriting the segments in holes --- */

bool eski_holes_are_due(const struct esk_partition *partition);
/* Starts the next rewrite, or finishes the partition. */
void eski_holes_plan(struct eski_compaction *compaction);
void eski_holes_rewritten(struct eski_compaction *compaction);

/* --- compact_job.c: I/O on the compaction thread --- */

/* Returns the compaction thread, and creates it if necessary. */
struct esk_executor *eski_compactor_of(struct esk_log_shard *shard);
/* Runs the step on the compaction thread. eski_compact_done then runs in the shard's loop. */
void eski_compact_work(struct eski_compaction *compaction, enum eski_compact_step step);
void eski_compact_done(struct eski_compaction *compaction);
/* Queues a file for deletion by the next job. */
void eski_compact_remove_later(struct eski_compaction *compaction, struct eski_compact_file file);

/* --- compact_backoff.c; a pass calls each function once for a partition --- */

/* Returns whether to tell the other replicas how far this replica is compacted. */
bool eski_compact_is_turn_to_report(struct esk_partition *partition);
/* Returns false if the pass skips the partition because its last compaction failed. */
bool eski_compact_is_turn_to_work(struct esk_partition *partition);
