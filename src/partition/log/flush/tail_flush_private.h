/* SPDX-License-Identifier: Apache-2.0 */
/* A tail flush writes a partition's applied state to the partition's own files. For a record
 * partition it writes tail batches to their segments and seals segments. For a state machine it
 * stores a snapshot. With `sync`, the files are durable afterwards, so a checkpoint may refer to
 * them.
 *
 * Life cycle: a flush is created in the shard's loop or by recovery (tail_flush.c), executed in a
 * worker, and finished in the thread that created it (tail_flush_run.c). A partition has one flush
 * at a time, and nothing else changes the flush's segments until it is finished. */
#pragma once

#include "partition/log/log.h"

/* The most tail bytes in one flush, which limits another flush's wait to about 50 ms. */
#define ESKI_TAIL_FLUSH_BYTES_MAX (16u << 20)

/* The part of a flush that concerns one segment. */
struct eski_segment_run {
    struct eski_segment *segment; /* The worker only reads this segment's index, when sealing. */
    uint64_t base_offset, end_offset;
    struct esk_segment *file; /* A reference; nullptr if the worker must open or create the file. */
    bool create;
    bool needs_repair; /* The segment's file was missing or damaged. */
    bool opened;       /* The worker opened the file, and eski_tail_flush_finish keeps it open. */
    uint64_t position;
    size_t first_slice;
    size_t slice_count;
    uint64_t bytes;
    int64_t timestamp_ms;
    /* In a direct write, the slices of unapplied batches that follow the tail's slices. */
    size_t ahead_count;
    uint64_t ahead_position, ahead_bytes;
    bool seal;
    bool build_index;
    bool tries_index; /* The worker sets build_index if it can resume the index without a scan. */
    struct esk_index index; /* The index that the worker built, if build_index is set. */
    struct esk_segment_summary summary;
};

struct eski_tail_flush {
    struct eski_job job;
    struct esk_partition *partition;
    const struct esk_storage *storage;
    struct esk_executor *worker;
    eski_job_step *done;
    enum eski_file_use use;
    uint64_t group_id;
    bool sync;
    bool sync_names;
    /* The partition has left the segment writer's `oldest` queue, and returns to oldest_position if
     * the flush fails. */
    bool has_left_queue;
    uint64_t oldest_position;
    struct eski_segment_run *runs;
    size_t run_count;
    struct esk_slice *slices;
    struct esk_block **blocks; /* References that keep the slices valid. */
    size_t slice_count;
    /* The additional slices of unapplied batches in a direct write's last run. */
    size_t ahead_count;
    /* The Raft index of the last unapplied batch in a direct write; 0 if none. */
    uint64_t reference_index;
    /* The flush is a direct write or holds enough bytes for one. Its batches go to the batch cache.
     */
    bool is_large;
    /* The staging buffer for esk_segment_write_range, owned by the direct writer. */
    uint8_t *stage;
    /* The offset after the last tail batch in the flush; 0 if there are no slices. */
    uint64_t end_offset;
    bool complete; /* The flush reaches the checkpoint; false if part of the tail is left. */
    uint64_t index, term;
    struct esk_checkpoint checkpoint;
    struct esk_buffer snapshot;
    struct esk_buffer shared_blocks; /* What `snapshot` lacks; see eski_tail_flush_fill_in. */
    bool store_snapshot;
    uint64_t snapshot_index; /* The Raft index that names the new snapshot file. */
    struct esk_kept_snapshots kept_snapshots;
    enum esk_err err;
    struct esk_error error;
};

/* Encodes a state machine's snapshot, except for the blocks that the machine shares. */
void eski_tail_flush_snapshot_machine(struct eski_tail_flush *flush);
/* Appends the whole snapshot to `whole`. Any thread may call it. */
void eski_tail_flush_fill_in(const struct eski_tail_flush *flush, struct esk_buffer *whole);
void eski_tail_flush_release_snapshot(struct eski_tail_flush *flush);
