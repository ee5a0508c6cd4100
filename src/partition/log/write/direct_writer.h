/* SPDX-License-Identifier: Apache-2.0 */
/* The direct writer (direct_writer.c) routes each pending entry either straight to the journal or
 * through a direct write to its segment. The bytes of one direct write are called a range.
 * Functions run in the shard's event loop. */
#pragma once

#include "base/list.h"
#include "partition/log/job.h"
#include "partition/log/write/flow_queue.h"

/* The most concurrent direct writes of a shard. Each has its own thread, so their syncs overlap. */
#define ESKI_RANGES_OUT_MAX 8
/* Each direct write may use a staging buffer, and so may the segment writer. */
#define ESKI_STAGES_MAX (ESKI_RANGES_OUT_MAX + 1)

struct esk_partition;
struct esk_log_shard;
struct eski_pending_entry;

/* The direct write state of a partition. */
struct eski_direct_write_state {
    struct esk_link *held; /* The first pending entry not yet passed to the journal, or nullptr. */
    struct esk_link queue_link; /* The link in one of the direct writer's three queues. */
    uint64_t topic_flow;        /* See eski_topic_flow; 0 until it is needed. */
    /* The batch bytes of entries that the journal has but that are not yet durable. */
    uint64_t journal_bytes;
    /* The first index that the last Raft log truncation removed. No direct write begins until the
     * new entry at this index is durable. */
    uint64_t cut_index;
    /* The offset of a roll that neither an entry nor a checkpoint describes yet, or 0. No direct
     * write begins meanwhile, because a replay would not find its segment. */
    uint64_t lone_roll_offset;
    /* The last entry that relaxed flushing may leave unflushed. No direct write begins until it is
     * durable. */
    uint64_t relaxed_index;
    bool has_relaxed_batches; /* The last batch was such an entry. */
    bool needs_index; /* A direct write was left out, because the index was not in memory. */
    /* A direct write was left out, because the segment writer had the files. That writer leaves the
     * tail to the next direct write, since it would otherwise never let one begin. */
    bool needs_files;
};

#define ESKI_BACKLOG_SLOTS 251

/* The batches of a topic that are not yet durable. */
struct eski_topic_backlog {
    uint64_t bytes;
    uint64_t bulk_until_ns; /* Until this time, the topic's producers count as bulk producers. */
};

/* The direct write state of a shard. */
struct eski_direct_writer {
    struct esk_executor *workers; /* Created for the first direct write. */
    /* The partitions whose held entries are to be examined. */
    struct esk_link queue;
    /* The partitions that wait for room in the journal's window, and for a thread, by topic. */
    struct eski_flow_queue journal_turns, range_turns;
    uint64_t journal_bytes; /* What the journal has yet to write of the entries. */
    uint64_t backlog_bytes; /* The batches that are not yet durable. */
    /* The held batches that this node accepted as a leader. admission.c cannot slow down the
     * others, which could therefore keep it busy for good. */
    uint64_t own_held_bytes;
    size_t holding_count;             /* The partitions with held entries. */
    unsigned out;                     /* The number of direct writes in progress. */
    uint8_t *stages[ESKI_STAGES_MAX]; /* The staging buffers that are not in use. */
    unsigned stage_count;
    struct eski_job job; /* Serves the queues. */
    bool posted;
    struct esk_timer lateness_timer;                        /* See platform/disk_throttle.h. */
    uint64_t lateness_due_ns;                               /* 0 while that timer does not run. */
    struct eski_topic_backlog backlogs[ESKI_BACKLOG_SLOTS]; /* By flow id; topics may share one. */
};

void eski_direct_writer_init(struct eski_direct_writer *direct_writer, uint64_t allowance_bytes);
void eski_direct_writer_fini(struct eski_direct_writer *direct_writer);
/* Returns the disk scheduler's window. */
uint64_t eski_disk_window_bytes(const struct esk_log_shard *shard);
/* Returns whether small batches go through a compressed journal instead of gathering for direct
 * writes. */
bool eski_shard_relies_on_compression(const struct esk_log_shard *shard);
/* Returns a flow id that the partitions of a topic share, and that never changes. */
uint64_t eski_topic_flow(struct esk_partition *partition);
/* Passes the partition's newest entry to the journal, or holds it for a direct write. */
void eski_direct_writer_take(struct eski_pending_entry *pending);
/* Updates the state after an entry has become durable in the journal. */
void eski_direct_writer_on_durable(struct eski_pending_entry *pending);
/* Prepares for the truncation of the Raft log from `index` on (inclusive). No direct write may be
 * running. */
void eski_direct_writer_cut(struct esk_partition *partition, uint64_t index);
/* Passes all entries that were held for a direct write to the journal with their batches, as needed
 * before a stop or the removal of the partition. */
void eski_direct_writer_drain(struct esk_partition *partition);
/* Returns a staging buffer for a write that bypasses the page cache, or nullptr if the partition's
 * next write should use the page cache. New cache pages cost several times the CPU of an uncached
 * write, which pays off only for a reader that is behind the batch cache and gets no direct reads.
 */
uint8_t *eski_stage_take(struct esk_partition *partition);
/* Keeps a buffer from eski_stage_take for reuse. `stage` may be nullptr. */
void eski_stage_return(struct eski_direct_writer *direct_writer, uint8_t *stage);
/* Frees the unused staging buffers. */
void eski_direct_writer_trim(struct eski_direct_writer *direct_writer);
