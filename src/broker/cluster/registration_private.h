/* SPDX-License-Identifier: Apache-2.0 */
/* This node's duties as a cluster member, in shard 0's loop: it keeps its row in the catalogue
 * current, measures its heartbeat stats, and runs the balancer while it leads the catalogue. */
#pragma once

#include "broker/cluster/health/clocks.h"
#include "broker/cluster/health/stall_detector.h"
#include "broker/cluster/placement/dead_nodes.h"
#include "broker/cluster/placement/disk_use.h"
#include "broker/cluster/planned_restart.h"
#include "broker/metadata/changes.h"
#include "transport/cluster.h"

struct eski_registration {
    struct esk_broker_shard *shard0;
    /* The listeners' addresses. The starting thread owns them until has_listeners is set. */
    char *http, *binary, *kafka, *listeners;
    atomic_bool has_listeners;
    atomic_bool is_leaving; /* The node is about to stop. */
    /* The starting thread waits for these flags: the local catalogue is current, and it has this
     * node's current row. Each is also set when further waiting is pointless. */
    atomic_bool has_caught_up, is_described;

    struct esk_timer timer;
    uint64_t leader_seen_ns, plan_ns, space_ns;
    /* The newest catalogue revision that other nodes had when this node started. */
    uint64_t wanted_revision;
    struct esk_change change; /* A catalogue change, in flight while change.done is not nullptr. */
    struct eski_stall_detector stall_detector;
    /* The Raft groups from this id on were created recently. Any thread may read it. At
     * new_groups_ns it advances to next_new_group. */
    atomic_uint_fast64_t first_new_group;
    uint64_t next_new_group, new_groups_ns;
    struct esk_mail space_mail;
    atomic_uint_fast64_t free_bytes, total_bytes; /* Of the data directory's file system. */
    atomic_uint_fast64_t unallocated_bytes;       /* See struct esk_heartbeat_stats. */
    /* A hash of the nodes' states when the balancer last found nothing to do; 0 while it works. */
    atomic_uint_fast64_t balanced_nodes;
    struct eski_disk_table disks;
    struct eski_dead_nodes dead_nodes;
    struct esk_clock_monitor clocks;
    struct eski_planned_restart restart;
    struct eski_readiness *readiness;
    /* The node is ready, or its leaders have had until copies_due_ns to offer it snapshots. Any
     * thread may read it. */
    atomic_bool knows_its_copies;
    uint64_t copies_due_ns;
};

void eski_registration_start(struct esk_broker_shard *shard0);
void eski_registration_stop(struct esk_broker_shard *shard0);
void eski_registration_destroy(struct eski_registration *registration); /* Accepts nullptr. */
/* Updates the transport's member list and schedules the balancer. Called when nodes, topics or
 * placements have changed. */
void eski_registration_notify(struct esk_broker_shard *shard0);

struct esk_heartbeat_stats eski_own_heartbeat_stats(const struct esk_broker_shard *shard0);
