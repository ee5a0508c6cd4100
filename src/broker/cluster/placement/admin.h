/* SPDX-License-Identifier: Apache-2.0 */
/* Cluster administration, on any node. These are operations as described in broker.h. `done` is
 * called when the catalogue has recorded the command; replicas move afterwards. */
#pragma once

#include "broker/metadata/changes.h"

struct esk_node_change {
    uint32_t node;
    enum esk_node_state state; /* The new state: active, draining or removing. */
    void (*done)(struct esk_node_change *operation, enum esk_err err);
    struct esk_change change; /* Internal, except that change.error describes a failure. */
    struct esk_broker *broker;
};
/* Changes a node's state. Fails with ESK_ERR_NOT_FOUND for an unknown node. Fails with
 * ESK_ERR_CONFLICT if the node is the last one or is already being removed, or if it is dead and a
 * group has no majority without it. */
void esk_broker_node_change(struct esk_broker_shard *shard, struct esk_node_change *operation);

struct esk_move {
    struct esk_slice topic;
    uint32_t partition;
    /* The target nodes, one for each voter, with the preferred leader first. The partition then
     * stays there regardless of balance. An empty set reverts a move in progress and lets the
     * balancer place the partition again. */
    struct esk_node_set nodes;
    /* With an empty set: the partition is pinned again if it was before the move, and a partition
     * that is not moving stays as it is. */
    bool only_cancels;
    /* If set, the number of nodes becomes the partition's replication factor. The cluster adds a
     * third node to two nodes, and a fifth to four. */
    bool may_change_factor;
    void (*done)(struct esk_move *move, enum esk_err err);
    bool has_wrong_count;     /* Output: the move was refused because of the number of nodes. */
    bool was_moving;          /* Output. */
    struct esk_change change; /* Internal, except that change.error describes a failure. */
    struct esk_broker *broker;
    struct esk_broker_shard *home;
    struct esk_timer timer;
    uint64_t deadline_ns;
    bool awaits_leader;
    struct esk_buffer settings; /* The topic's new settings, which the entry borrows. */
};
/* Begins to move a partition. `done` may receive these errors:
 * - ESK_ERR_NOT_FOUND: the topic or partition does not exist.
 * - ESK_ERR_INVALID: the list of nodes is invalid.
 * - ESK_ERR_CONFLICT: a target node is dead or lacks disk space.
 * - ESK_ERR_UNAVAILABLE: the partition has no leader. */
void esk_broker_move(struct esk_broker_shard *shard, struct esk_move *move);
