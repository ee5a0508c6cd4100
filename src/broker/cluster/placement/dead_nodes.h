/* SPDX-License-Identifier: Apache-2.0 */
/* How the cluster restores the replicas of a dead node without an operator. There are two ways.
 *
 * Replacement: only a joining node may take a name that another member has, and only while that
 * member is dead. Once the new node is active, the catalogue's leader begins to remove the old
 * member. As in any removal, the member stays until each of its replicas has moved, and only a
 * group's own majority can move a replica. No data is given up.
 *
 * Rebuilding: when one node has been the only dead node for --rebuild-after, it is overdue, and the
 * plan moves its replicas to spare nodes (catalogue/placement/plan.h). The node stays a member.
 *
 * All functions run in shard 0's loop, except for eski_rebuild_after_ms, which any shard may
 * call. */
#pragma once

#include "broker/core/broker_private.h"

/* What this node has observed. It is not stored, so a restart begins the wait again. */
struct eski_dead_nodes {
    uint32_t only_dead; /* The only dead node; 0 if there is none or there are several. */
    uint64_t since_ns;  /* When only_dead last changed. */
    uint32_t overdue;   /* only_dead once the wait is over, otherwise 0. */
    bool is_paused;     /* Several nodes are dead. */
    bool has_logged_name_conflict;
};

/* Returns the member with this name that is not dead and not being removed, or nullptr. */
const struct esk_node *eski_live_node_named(const struct esk_broker_shard *shard0,
                                            const char *name);
/* Returns true and fills *entry if this node has to record its name or, as the first node of a new
 * cluster, that cluster's defaults. Both precede the node's own row: a name is taken over while the
 * node is still joining, and the defaults are stored before any node can join. */
bool eski_dead_nodes_next_entry(const struct esk_broker_shard *shard0,
                                struct esk_catalogue_change *entry);
/* Fills *entry if the removal of a replaced member is due. For the catalogue's leader. */
void eski_dead_nodes_decide_removal(const struct esk_broker_shard *shard0,
                                    struct esk_catalogue_change *entry);

/* Returns how long a node may be dead before its replicas are rebuilt; 0 means never. */
uint64_t eski_rebuild_after_ms(const struct esk_broker_shard *shard);
/* Updates the observations. Returns true if a node has become overdue. */
bool eski_dead_nodes_tick(const struct esk_broker_shard *shard0, struct eski_dead_nodes *dead);
