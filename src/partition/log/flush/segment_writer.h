/* SPDX-License-Identifier: Apache-2.0 */
/* The state of a shard's segment writer (segment_writer.c): the partitions that are due for a tail
 * flush or a checkpoint. */
#pragma once

#include "base/list.h"
#include "partition/log/job.h"

/* The most concurrent checkpoints of a shard, besides that of its writer thread. A file system
 * serves their syncs with few commits of its own journal. */
#define ESKI_SYNCS_OUT_MAX 16

struct eski_segment_writer {
    /* Partitions, ordered by the journal position of their oldest entry that is not
     * checkpointed. */
    struct esk_deadlines oldest;
    struct esk_link full; /* The partitions whose tails have reached tail_flush_bytes. */
    struct esk_link checkpoint_requests; /* The partitions whose checkpoints cleaning waits for. */
    bool flushing;                       /* The writer thread has a flush. */
    /* The threads for concurrent checkpoints, created on first use, and their number of flushes. */
    struct esk_executor *syncers;
    unsigned syncs_out;
    bool stuck;             /* The disk is full, so only the timer starts another tail flush. */
    uint64_t logged_ns;     /* The earliest time for the next warning about a full disk. */
    size_t checkpoints_out; /* The checkpoints appended to the journal but not yet durable. */
    /* Since when writes have waited for checkpoints, or 0, and when one last did. */
    uint64_t waits_since_ns, waited_ns;
    struct esk_timer timer;
    uint64_t next_ns;   /* The earliest time for the next checkpoint. */
    uint64_t active_ns; /* When an entry was last persisted. */
    bool trim_due;      /* Tails were freed since memory was last returned to the system. */
    struct eski_job trim_job;
};
