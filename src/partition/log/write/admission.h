/* SPDX-License-Identifier: Apache-2.0 */
/* A shard's state for write admission: waiting submits, claims of space, and the detection of a
 * full disk.
 *
 * A submit first waits in its shard's queue, for its turn at a busy disk or for room. If its
 * replicated group cannot take it then, it moves to the group's queue, so that a stalled group
 * blocks no other. A group whose first submit needs more than the group's own progress waits in one
 * of the shard's two lists of groups. */
#pragma once

#include "base/list.h"
#include "partition/log/job.h"
#include "partition/log/write/flow_queue.h"
#include "platform/platform.h"
#include "storage/space/account.h"

/* The most uncommitted bytes of a group. A single entry may exceed this limit. */
#define ESKI_OPEN_BYTES_MAX (4u << 20)

/* What a partition adds to the watermark, apart from its batches (claims.c). */
struct eski_partition_claims {
    struct esk_space files;
    uint64_t snapshot_bytes; /* The size of its last snapshot. */
    uint64_t compaction_bytes, replicated_bytes;
    bool has_records; /* A batch was admitted, now or in an earlier run. */
};

struct eski_shard_claims {
    struct esk_space space;
    uint64_t compaction_bytes, replicated_bytes; /* The sums over the partitions. */
    /* The batches of blocked groups that were stored below the watermark since the disk filled. */
    uint64_t blocked_bytes;
    uint64_t step_bytes; /* At least the largest compaction_bytes of a partition. */
};

struct eski_wanted_space {
    uint64_t batch_bytes;
    struct esk_space files;
};

/* A job that updates the account of disk space or shrinks the ballast (space.c). */
struct eski_space_job {
    struct eski_job base;
    bool is_running, shrinks;
    struct eski_wanted_space wanted;
    uint64_t next_ns; /* When the next measurement is due; 0 before the first job. */
    enum esk_err err;
    struct esk_error error;
};

struct eski_write_admission {
    /* The shard's queue: the entries without a batch and the markers, and then the batches. */
    struct esk_link urgent;
    struct eski_flow_queue batches;
    size_t waiting_count;
    bool lacks_room; /* The first of them has its turn. */
    /* The batches that may go on although the shard is nearly full: half of the bytes that left its
     * tails meanwhile. Other leaders' entries could otherwise keep the queue waiting for good. */
    uint64_t credit_bytes;
    /* The replicas that wait for the shard's room, and for the limits of proposals.c. */
    struct esk_link groups, proposers;
    struct esk_waiter waiter;
    /* `waiter` is in the node's list, or its mail is posted. A stop waits for that (log/job.h). */
    bool is_awaiting;
    /* Runs each second while a submit waits or the disk is full. */
    struct esk_timer timer;
    bool is_watching;

    uint64_t tail_bytes;     /* The bytes that are admitted but not yet in segments. */
    uint64_t reserved_bytes; /* The part of tail_bytes that is reserved in the ballast. */
    /* When a follower on this shard last refused an entry for lack of space. */
    uint64_t refused_leader_ns;

    size_t in_journal; /* The journal appends that are not yet durable. */
    /* The allocations of eski_state_write_alloc that are not yet freed. */
    struct esk_link state_writes;
    /* The count of persisted entries, now and at the last stall check. */
    uint64_t persisted, persisted_before;
    struct esk_timer stall_timer;
    bool stall_armed;
    bool was_stalled; /* The result of the last stall check. */

    /* The count of admitted submits, now and at the last retention pass. */
    uint64_t admitted, admitted_before;
    struct eski_shard_claims claims;
    struct eski_space_job job;
    struct eski_wanted_space refused; /* What the last batch that found no room needed. */
    uint64_t no_room_count;           /* The updates and flushes that failed for lack of space. */
    /* The count of such failures, including the journal's, at the last poll. */
    uint64_t no_room_seen;
    uint64_t no_space_logged_ns; /* The earliest time for the next warning about a full disk. */
};
