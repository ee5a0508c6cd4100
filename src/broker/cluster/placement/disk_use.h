/* SPDX-License-Identifier: Apache-2.0 */
/* The disk use of all members, for the plan. Shard 0 copies it from the heartbeats into a table
 * that any shard may read.
 *
 * A node's report lags behind its moves: the target measures its disk only once a second, and the
 * source takes time to delete the files. The balancer therefore counts a finished move for a while
 * longer. It would otherwise overfill the target, or take too much from the source.
 *
 * Partitions do not return to a node until its disk has stayed below the threshold for a while.
 * That wait grows each time the disk passes the threshold again, so that a file which comes and
 * goes does not keep the replicas moving. */
#pragma once

#include "catalogue/placement/plan.h"

#include <stdatomic.h>

struct esk_broker;
struct esk_broker_shard;

struct esk_disk_use {
    uint64_t total_bytes; /* 0 for a dead node. */
    uint64_t used_bytes;
    uint64_t unallocated_bytes; /* See struct esk_heartbeat_stats. */
};

/* The bytes of the replicas that move to and from one node. */
struct eski_disk_flow {
    uint64_t arriving_bytes, leaving_bytes;
};

struct eski_disk_row {
    atomic_uint node;
    atomic_uint_fast64_t total_bytes, used_bytes, unallocated_bytes;
    atomic_bool refuses_returns;
    /* Only shard 0 uses the other fields. */
    bool is_above_threshold;
    struct eski_disk_flow moving;   /* After the balancer's last pass. */
    struct eski_disk_flow finished; /* Counts until settled_ns. */
    uint64_t settled_ns;
    uint64_t above_ns;       /* When the disk was last above the threshold. */
    uint64_t return_wait_ns; /* 0 if it has not been above the threshold lately. */
};

/* Row i belongs to member i of shard 0's catalogue. */
struct eski_disk_table {
    struct eski_disk_row rows[ESK_NODES_MAX];
};

/* Updates the table, in shard 0. Returns true if the balancer has new reason to run. */
bool eski_disk_table_tick(struct esk_broker_shard *shard0, struct eski_disk_table *table);
/* Tells the table which moves are in progress at the start of a pass, and adds them and the
 * finished ones to the plan's nodes. `flows` has an element for each node of the plan. */
void eski_disk_table_begin_pass(struct esk_broker_shard *shard0, struct esk_plan *plan,
                                const struct eski_disk_flow *flows);
/* The same at the end of the pass, with the moves that it has begun. */
void eski_disk_table_end_pass(struct esk_broker_shard *shard0, const struct esk_plan *plan,
                              const struct eski_disk_flow *flows);

/* Any thread may call these two. */
struct esk_disk_use esk_broker_disk_use(const struct esk_broker *broker, uint32_t node);
/* Gives the plan the threshold, and the disk use of its nodes. */
void eski_plan_set_disks(struct esk_plan *plan, const struct esk_broker *broker);
