/* SPDX-License-Identifier: Apache-2.0 */
/* Plans where replicas should be. A plan is pure: it reads a catalogue and proposes placements.
 *
 * First, a group gets its number of replicas, avoiding draining nodes and using as many racks as
 * possible; within those rules, replicas stay where they are. Then replicas and leaders are
 * balanced over the nodes: within each topic, and over all topics where that leaves a choice.
 * Offset partitions are balanced only among themselves. Every balancing step lowers a sum of
 * squares, so the steps terminate. A dead node keeps its replicas until it is overdue. A pin
 * passes from a replaced node to its successor.
 *
 * Before any balancing, replicas leave the nodes whose disk use is above a threshold. No move that
 * is merely an improvement takes a node above that threshold. A move for balance stops an eighth
 * below it, and returns a partition to a node that it has left only if the node accepts returns. */
#pragma once

#include "catalogue/catalogue.h"

struct esk_plan_load {
    uint32_t of_topic, of_all;
};

/* Why no replica can leave a node that is above the threshold. */
enum esk_plan_blocker {
    ESK_BLOCKER_NONE,
    ESK_BLOCKER_NO_TARGET,
    ESK_BLOCKER_RACKS,
    ESK_BLOCKER_PINNED,
    ESK_BLOCKER_REPLICA_DOWN,
    ESK_BLOCKER_OTHER_FILES,   /* The node holds no records. */
    ESK_BLOCKER_RECENTLY_LEFT, /* Only nodes that accept no returns yet have room. */
    ESK_BLOCKER_COUNT,
};

struct esk_plan_node {
    const struct esk_node *member;
    /* The node may get more replicas. The caller may change this and free_bytes. */
    bool is_available;
    uint64_t free_bytes; /* Initially unlimited. */
    uint32_t held;       /* All replicas, including those that are leaving. */
    struct esk_plan_load replicas, leaders;
    /* The caller may set the fields from here to departed_bytes. */
    bool is_full;         /* The node is not available, but only because its disk is full. */
    bool accepts_returns; /* The node may get back the partitions that have left it. */
    uint64_t total_bytes, used_bytes; /* Of its disk; a total of 0 means that they are unknown. */
    /* What used_bytes may not show yet: the replicas that the node is getting, and those that have
     * just left it. The plan itself counts the replicas that are still leaving. */
    uint64_t arriving_bytes, departed_bytes;
    enum esk_plan_blocker blocker; /* A result of esk_plan_relieve. */
};

/* Valid only while the catalogue does not change. */
struct esk_plan {
    const struct esk_catalogue *catalogue;
    uint32_t count;
    struct esk_plan_node nodes[ESK_NODES_MAX];
    /* An unavailable node whose replicas move to spare nodes, or 0. A replica stays if it is
     * pinned, if its group would span fewer racks, or if no spare node would keep reserve_bytes
     * free. The caller may set both fields. */
    uint32_t overdue_node;
    uint64_t reserve_bytes;
    /* The threshold of disk use, which is off at its initial value of 100, and the number of
     * journals that each node is assumed to have, initially 1. The caller may set both. */
    uint32_t disk_percent, journal_count;
    /* The caller may set this. A small imbalance over all topics then causes no move, and is left
     * to the placement of new partitions. Each topic is still balanced in itself. */
    bool tolerates_imbalance;
    uint32_t accepted;        /* The number of proposals that `accept` has adopted. */
    bool has_excluded_target; /* Disk use has ruled out a node, so a move may be held back. */
    /* Callbacks for esk_plan_rebalance. size_bytes returns a group's size, and may be nullptr.
     * `accept` returns whether a proposal is adopted. */
    uint64_t (*size_bytes)(struct esk_plan *plan, uint64_t group_id);
    bool (*accept)(struct esk_plan *plan, const struct esk_placement *old,
                   const struct esk_placement *next);
};

void esk_plan_init(struct esk_plan *plan, const struct esk_catalogue *catalogue);
/* Counts `next` in the nodes' loads, instead of the placement that its group has now. */
void esk_plan_assume(struct esk_plan *plan, const struct esk_placement *next);
/* Returns nullptr for an unknown node. */
struct esk_plan_node *esk_plan_node(struct esk_plan *plan, uint32_t node);

/* Returns the number of voters that is used for a requested replication factor. An even number of
 * voters survives no more failures than one voter fewer, so it is rounded up. */
static inline uint32_t esk_replication_factor_rounded(uint32_t factor) {
    return factor | 1;
}

/* Returns how many voters a partition of this topic gets with the current nodes, unless the
 * partition has a replication factor of its own. */
uint32_t esk_plan_topic_voter_count(const struct esk_catalogue *catalogue,
                                    const struct esk_topic_config *config);
/* Returns how many voters the group should have with the current nodes. */
uint32_t esk_plan_voter_count(const struct esk_catalogue *catalogue, uint64_t group_id);

/* Appends placements for the new partitions, whose numbers are `from` and higher. The topic is
 * spread over each node's journals, and each leader's partitions over many followers. */
void esk_plan_new_partitions(struct esk_plan *plan, const struct esk_topic_groups *groups,
                             uint32_t from, const struct esk_topic_config *config,
                             struct esk_buffer *placements);
/* Appends a pinned placement for a new partition. It begins with the `count` given nodes, which
 * must be distinct and eligible. The plan chooses any further nodes that the topic needs. */
void esk_plan_assigned_partition(struct esk_plan *plan, uint64_t group_id,
                                 const struct esk_topic_config *config, const uint32_t *nodes,
                                 uint32_t count, struct esk_buffer *placements);
/* Returns the best node to hold one more voter of the group beside the `count` given members, or 0
 * if no node can. A node that already has a replica is preferred. */
uint32_t esk_plan_further_node(struct esk_plan *plan, const struct esk_placement *old,
                               const uint32_t *nodes, uint32_t count);
/* Proposes the next step for each group whose placement can be improved. */
void esk_plan_rebalance(struct esk_plan *plan);
/* The part of esk_plan_rebalance that relieves the disks above the threshold (plan_disks.c). Needs
 * size_bytes. Returns whether it proposed a move, adopted or not. */
bool esk_plan_relieve(struct esk_plan *plan);
bool esk_plan_is_above_threshold(const struct esk_plan *plan, const struct esk_plan_node *node);
