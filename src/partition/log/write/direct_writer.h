/* SPDX-License-Identifier: Apache-2.0 */
/* The direct writer (direct_writer.c) routes each pending entry either straight to the journal or
 * through a direct write to its segment. The bytes of one direct write are called a range.
 * Functions run in the shard's event loop. */
#ifndef ESK_PARTITION_LOG_WRITE_DIRECT_WRITER_H
#define ESK_PARTITION_LOG_WRITE_DIRECT_WRITER_H

#include "base/list.h"
#include "partition/log/write/congestion.h"
#include "platform/executor.h"

/* The most concurrent direct writes of a shard. Each has its own thread, so their syncs overlap. */
#define ESKI_RANGES_OUT_MAX 8
/* Each direct write may use a staging buffer, and so may the segment writer. */
#define ESKI_STAGES_MAX (ESKI_RANGES_OUT_MAX + 1)

struct esk_partition;
struct esk_log_shard;
struct eski_pending_entry;

/* The direct write state of a partition. */
struct eski_direct_write_state {
    struct esk_link *held; /* The first pending entry not yet passed to the journal, or NULL. */
    struct esk_link queue_link; /* The link in the direct writer's `queue` or `gathering`. */
    uint64_t held_ns; /* When the partition began to hold entries for its next direct write. */
    struct eski_inflow inflow;
    /* The batch bytes of entries that the journal has but that are not yet durable. */
    uint64_t journal_bytes;
    /* The first index that the last Raft log truncation removed. No direct write begins until the
     * new entry at this index is durable. */
    uint64_t cut_index;
    bool out;         /* A direct write is in progress. */
    bool needs_index; /* A direct write was left out, because the index was not in memory. */
};

/* The direct write state of a shard. */
struct eski_direct_writer {
    struct esk_executor *workers; /* Created for the first direct write. */
    /* The partitions with entries held back from the journal, in the order in which they are
     * served. */
    struct esk_link queue;
    /* The partitions that hold too few bytes for a direct write, and wait for more because the
     * journal is congested. They return to the queue when the journal has completed a write. */
    struct esk_link gathering;
    struct eski_congestion congestion;
    unsigned out;                     /* The number of direct writes in progress. */
    uint8_t *stages[ESKI_STAGES_MAX]; /* The staging buffers that are not in use. */
    unsigned stage_count;
    struct esk_mail mail;
    bool posted;
};

void eski_direct_writer_init(struct eski_direct_writer *direct_writer, uint32_t frame_bytes_max);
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
/* Returns a staging buffer for a write that bypasses the page cache, or NULL if the partition's
 * next write should use the page cache. New cache pages cost several times the CPU of an uncached
 * write, which pays off only for a reader that is behind the batch cache. */
uint8_t *eski_stage_take(struct esk_partition *partition);
/* Keeps a buffer from eski_stage_take for reuse. `stage` may be NULL. */
void eski_stage_return(struct eski_direct_writer *direct_writer, uint8_t *stage);
/* Frees the unused staging buffers. */
void eski_direct_writer_trim(struct eski_direct_writer *direct_writer);

#endif
