/* SPDX-License-Identifier: Apache-2.0 */
/* A summary of the cluster from one shard's local state, without any RPC. */
#pragma once

#include "broker/cluster/health/partition_condition.h"
#include "broker/cluster/placement/disk_use.h"
#include "broker/metadata/replica_set.h"
#include "catalogue/nodes/nodes.h"

#define ESK_OVERVIEW_ROWS_MAX 100

/* A count of Raft groups, and the ids of the first ESK_OVERVIEW_ROWS_MAX of them. */
struct esk_group_sample {
    uint32_t count;
    uint64_t ids[ESK_OVERVIEW_ROWS_MAX];
};

static inline void esk_group_sample_add(struct esk_group_sample *sample, uint64_t group_id) {
    if (sample->count < ESK_OVERVIEW_ROWS_MAX) {
        sample->ids[sample->count] = group_id;
    }
    sample->count++;
}

struct esk_node_overview {
    const char *rack; /* Also known for a single broker, which has no member entry. */
    uint32_t id;
    const struct esk_node *member;
    enum esk_liveness liveness;
    struct esk_node_status status; /* is_full and conditions are filled in for this node too. */
    uint32_t replicas, leaders;
    struct esk_disk_use disk;
    const char *kafka, *listeners;   /* As in `member`, but a standalone broker has them too. */
    struct esk_slice shared_address; /* A Kafka address that another live node advertises too. */
};

struct esk_raft_group_overview {
    uint64_t group_id;
    const char *topic; /* nullptr for the catalogue and for offset partitions. */
    uint32_t partition;
    struct esk_replica_set replica_set;
    enum esk_partition_condition condition;
    /* The log's size and the bytes that replicas still have to copy; both are approximate. */
    uint64_t size_bytes, behind_bytes;
    uint64_t remaining_s; /* How long that takes at the rate so far; 0 if this is unknown. */
    const char *reason;   /* Why the group moves; nullptr if it does not, or if that is unknown. */
};

/* The pointers are borrowed for this loop iteration. The fields from `groups` on count Raft
 * groups. */
struct esk_cluster_overview {
    /* An input of esk_broker_overview_step, called for each group with a fault. May be nullptr. */
    void (*on_fault)(struct esk_cluster_overview *overview, uint64_t group_id,
                     enum esk_partition_condition worst);
    const char *id;
    uint32_t node; /* The id of this node. */
    uint32_t level;
    uint64_t rebuild_after_ms; /* This node's effective --rebuild-after; 0 means never. */
    uint32_t balance_disk_percent;
    uint32_t node_count;
    struct esk_node_overview nodes[ESK_NODES_MAX];
    uint32_t groups;
    uint32_t internal; /* The catalogue and the offset partitions. */
    uint32_t leaderless;
    /* Groups with an out-of-sync replica, other than one that a move is adding. */
    uint32_t under_replicated;
    uint32_t displaced; /* Groups whose leader is not the preferred leader. */
    uint32_t faults[ESK_PARTITION_CONDITIONS]; /* A group counts for each fault that it has. */
    uint32_t moving;
    uint32_t unavailable; /* Groups that lack a leader or a majority. */
    /* The first ESK_OVERVIEW_ROWS_MAX Raft groups that are counted in `moving` and in
     * `unavailable`, respectively. */
    struct esk_raft_group_overview moves[ESK_OVERVIEW_ROWS_MAX], outages[ESK_OVERVIEW_ROWS_MAX];
    /* Groups that are not moving, and have a replica that is copying files; and the first of them.
     */
    uint32_t catching_up;
    struct esk_raft_group_overview copies[ESK_OVERVIEW_ROWS_MAX];
};

struct esk_raft_group_overview esk_broker_raft_group_overview(const struct esk_broker_shard *shard,
                                                              uint64_t group_id);

/* Fills the overview at once, so that it agrees with esk_broker_moves_due. This function and the
 * two below examine every Raft group. */
void esk_broker_overview(const struct esk_broker_shard *shard,
                         struct esk_cluster_overview *overview);
/* Fills the overview in steps, one per event loop iteration. The overview and *next_group must
 * start zeroed. Returns false after the last step. The caller must not use the rows of groups,
 * since their topics may have been deleted between two steps. */
bool esk_broker_overview_step(struct esk_broker_shard *shard, bool has_room, uint64_t *next_group,
                              struct esk_cluster_overview *overview);
/* Returns the number of groups whose placement would change if all nodes were alive and had room.
 * A move that the threshold of disk use rules out is not due. Once no move is due,
 * *held_back counts those. */
uint32_t esk_broker_moves_due(const struct esk_broker_shard *shard, uint32_t *held_back);
/* Finds out why each node stays above the threshold of disk use, in the order of the overview. */
void esk_broker_disk_blockers(const struct esk_broker_shard *shard,
                              enum esk_plan_blocker blockers[ESK_NODES_MAX]);
