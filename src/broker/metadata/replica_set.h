/* SPDX-License-Identifier: Apache-2.0 */
/* Where a Raft group's replicas are, and which nodes exist. Any shard of any node answers at once
 * from its copy of the catalogue and from leader announcements. An answer may therefore be out of
 * date; only the replica itself can determine whether it leads. */
#pragma once

#include "base/list.h"
#include "model/limits.h"
#include "model/node_label.h"
#include "transport/transport.h"

/* The topic name of the offset partitions, which hold the consumer groups' commits. It is not a
 * valid name for a user's topic. */
#define ESK_OFFSETS_TOPIC "$offsets"

struct esk_broker_shard;

struct esk_node_set {
    uint32_t count;
    uint32_t nodes[ESK_NODES_MAX];
};

bool esk_node_set_has(const struct esk_node_set *set, uint32_t node);
/* Adds the node, unless the set already contains it or is full. */
void esk_node_set_add(struct esk_node_set *set, uint32_t node);

struct esk_replica_set {
    uint32_t leader; /* The node that clients are sent to; 0 if no live leader is known. */
    /* The newest announced leader epoch; -1 if there is none or the broker is standalone. */
    int32_t epoch;
    uint32_t shard; /* The shard that owns this node's replica, if it has one. */
    bool is_pinned; /* An operator's move has fixed the placement. */
    /* The preferred leader comes first. Includes `adding` and `leaving`. */
    struct esk_node_set replicas;
    struct esk_node_set in_sync; /* The replicas that are alive and caught up. */
    struct esk_node_set adding;  /* The replicas that a move in progress adds. */
    struct esk_node_set leaving;
};

uint32_t esk_broker_node(const struct esk_broker_shard *shard); /* Returns this broker's node id. */
struct esk_replica_set esk_broker_replica_set(const struct esk_broker_shard *shard,
                                              uint64_t group_id);
/* Returns only the `leader` of the replica set, cheaply enough for every request. A standalone
 * broker leads every group. */
uint32_t esk_broker_leader(const struct esk_broker_shard *shard, uint64_t group_id);
/* Returns whether a majority of the group's voters is on nodes that are not dead. During a move,
 * the voters are taken from the latest leader announcement. */
bool esk_broker_has_majority(const struct esk_broker_shard *shard, uint64_t group_id);
struct esk_node_set esk_broker_voters(const struct esk_broker_shard *shard, uint64_t group_id);

/* Returns whether reads of the group come from a replica that no majority stands behind, and that
 * may therefore lack acknowledged entries. A group without any live replica is not read at all. */
bool esk_broker_is_unconfirmed(const struct esk_broker_shard *shard, uint64_t group_id);
/* The same for a topic's partition, or for any of its partitions if `partition` is -1. It is cheap
 * while all nodes are alive, and false for an unknown topic. */
bool esk_broker_topic_is_unconfirmed(const struct esk_broker_shard *shard, struct esk_slice topic,
                                     int64_t partition);

/* Returns whether this node is in a cluster and cannot reach a majority of the catalogue's
 * voters. */
bool esk_broker_is_isolated(const struct esk_broker_shard *shard);
/* Returns the last announced leader, alive or not. Returns 0 if there was none or it has
 * resigned. */
uint32_t esk_broker_last_leader(const struct esk_broker_shard *shard, uint64_t group_id);

/* Returns whether the broker runs without --cluster-bind. */
bool esk_broker_is_standalone(const struct esk_broker_shard *shard);
/* Returns whether this shard's catalogue has the group; a very new group may be missing. */
bool esk_broker_has_raft_group(const struct esk_broker_shard *shard, uint64_t group_id);

/* Returns the status of any node. This node itself is never reported as stalled or full. */
struct esk_node_status esk_broker_status(const struct esk_broker_shard *shard, uint32_t node);

/* Returns the node's name, or else its address, or else "". It is borrowed for this loop iteration.
 */
const char *esk_broker_node_name(const struct esk_broker_shard *shard, uint32_t node);
static inline struct esk_node_label esk_broker_node_label(const struct esk_broker_shard *shard,
                                                          uint32_t node) {
    return esk_node_label(node, esk_broker_node_name(shard, node));
}

/* One node of the cluster. The strings are borrowed for this loop iteration, and are empty if
 * unset. In a standalone broker all strings are empty. */
struct esk_node_view {
    uint32_t id;
    bool is_alive;
    bool is_absent; /* The node has been dead for long, or was stopped on purpose. */
    const char *rack;
    const char *http, *binary, *kafka; /* HOST:PORT of each protocol's main listener. */
    const char *listeners;             /* See catalogue/nodes/node_listeners.h. */
};
/* Lists the nodes in id order, including this node but no other joining node. Returns the count. */
uint32_t esk_broker_nodes(const struct esk_broker_shard *shard,
                          struct esk_node_view views[ESK_NODES_MAX]);

/* `changed` is called once, when this shard next learns of a leader change in any group.
 * esk_list_remove on `link` cancels the watch. */
struct esk_leader_watch {
    struct esk_link link;
    void (*changed)(struct esk_leader_watch *watch);
};
void esk_broker_watch_leaders(struct esk_broker_shard *shard, struct esk_leader_watch *watch);
