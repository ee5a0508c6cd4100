/* SPDX-License-Identifier: Apache-2.0 */
/* Derives replica sets, leaders and node lists from the catalogue and from leader announcements. */
#include "broker/metadata/replica_set.h"

#include "broker/metadata/leaders_private.h"
#include "broker/metadata/stalled_leader.h"

bool esk_node_set_has(const struct esk_node_set *set, uint32_t node) {
    for (uint32_t i = 0; i < set->count; i++) {
        if (set->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

void esk_node_set_add(struct esk_node_set *set, uint32_t node) {
    if (set->count < ESK_NODES_MAX && !esk_node_set_has(set, node)) {
        set->nodes[set->count++] = node;
    }
}

uint32_t esk_broker_node(const struct esk_broker_shard *shard) {
    return shard->broker->node;
}

bool esk_broker_is_standalone(const struct esk_broker_shard *shard) {
    return shard->broker->options.network == nullptr;
}

bool esk_broker_has_raft_group(const struct esk_broker_shard *shard, uint64_t group_id) {
    return esk_catalogue_has_raft_group(&shard->catalogue, group_id);
}

struct esk_node_status esk_broker_status(const struct esk_broker_shard *shard, uint32_t node) {
    const struct esk_broker *broker = shard->broker;
    if (node == broker->node) {
        return (struct esk_node_status){.liveness = ESK_NODE_ALIVE,
                                        .start = broker->start,
                                        .can_lead = atomic_load(&broker->can_lead)};
    }
    return shard->transport != nullptr ? esk_transport_status(shard->transport, node)
                                       : (struct esk_node_status){.liveness = ESK_NODE_DEAD};
}

/* Returns the announcing node, or 0 if it has died or restarted since. */
static uint32_t live_announcer(const struct esk_broker_shard *shard,
                               const struct eski_leader_info *leadership) {
    const struct esk_node_status status = esk_broker_status(shard, leadership->node);
    return status.liveness != ESK_NODE_DEAD && status.start == leadership->start ? leadership->node
                                                                                 : 0;
}

uint32_t esk_broker_leader(const struct esk_broker_shard *shard, uint64_t group_id) {
    if (esk_broker_is_standalone(shard)) {
        return shard->broker->node;
    }
    const struct eski_leader_info *leadership = eski_leader_info_of(shard, group_id);
    return leadership != nullptr && !leadership->has_ended ? live_announcer(shard, leadership) : 0;
}

uint32_t esk_broker_stalled_leader(const struct esk_broker_shard *shard, uint64_t group_id) {
    const struct eski_leader_info *leadership = eski_leader_info_of(shard, group_id);
    return leadership != nullptr && leadership->is_stalled ? live_announcer(shard, leadership) : 0;
}

struct esk_replica_set esk_broker_replica_set(const struct esk_broker_shard *shard,
                                              uint64_t group_id) {
    const struct esk_placement placement = esk_catalogue_placement(&shard->catalogue, group_id);
    const struct eski_leader_info *leadership = eski_leader_info_of(shard, group_id);
    struct esk_replica_set replica_set = {.leader = esk_broker_leader(shard, group_id),
                                          .epoch = leadership != nullptr ? leadership->epoch : -1,
                                          .is_pinned = placement.is_pinned,
                                          .shard = eski_owner(shard->broker, group_id)->index};
    for (uint32_t i = 0; i < placement.count; i++) {
        const struct esk_placed_replica *replica = &placement.replicas[i];
        esk_node_set_add(&replica_set.replicas, replica->node);
        if (replica->node == replica_set.leader ||
            (leadership != nullptr && esk_node_set_has(&leadership->in_sync, replica->node) &&
             esk_broker_status(shard, replica->node).liveness == ESK_NODE_ALIVE)) {
            esk_node_set_add(&replica_set.in_sync, replica->node);
        }
        if (replica->is_leaving) {
            esk_node_set_add(&replica_set.leaving, replica->node);
        } else if (replica->is_adding) {
            esk_node_set_add(&replica_set.adding, replica->node);
        }
    }
    return replica_set;
}

static struct esk_node_set voters_of(const struct esk_broker_shard *shard, uint64_t group_id) {
    const struct esk_placement placement = esk_catalogue_placement(&shard->catalogue, group_id);
    const struct eski_leader_info *leadership = eski_leader_info_of(shard, group_id);
    if (placement.is_moving && leadership != nullptr) {
        return leadership->voters;
    }
    struct esk_node_set voters = {0};
    for (uint32_t i = 0; i < placement.count; i++) {
        if (placement.replicas[i].votes && !placement.replicas[i].is_adding) {
            esk_node_set_add(&voters, placement.replicas[i].node);
        }
    }
    return voters;
}

struct esk_node_set esk_broker_voters(const struct esk_broker_shard *shard, uint64_t group_id) {
    return voters_of(shard, group_id);
}

bool esk_broker_has_majority(const struct esk_broker_shard *shard, uint64_t group_id) {
    const struct esk_node_set voters = voters_of(shard, group_id);
    int margin = 0;
    for (uint32_t i = 0; i < voters.count; i++) {
        margin += esk_broker_status(shard, voters.nodes[i]).liveness == ESK_NODE_DEAD ? -1 : 1;
    }
    return margin > 0;
}

static bool has_dead_node(const struct esk_broker_shard *shard) {
    const struct esk_nodes *nodes = &shard->catalogue.nodes;
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (esk_broker_status(shard, nodes->all[i].id).liveness == ESK_NODE_DEAD) {
            return true;
        }
    }
    return false;
}

bool esk_broker_is_unconfirmed(const struct esk_broker_shard *shard, uint64_t group_id) {
    if (!has_dead_node(shard)) {
        return false;
    }
    const struct esk_placement placement = esk_catalogue_placement(&shard->catalogue, group_id);
    uint32_t living = 0;
    for (uint32_t i = 0; i < placement.count; i++) {
        living += esk_broker_status(shard, placement.replicas[i].node).liveness != ESK_NODE_DEAD;
    }
    /* An RPC with allows_follower counts all replicas, including those that do not vote. */
    bool reads_follower = esk_broker_leader(shard, group_id) == 0 && 2 * living <= placement.count;
    return living > 0 && (reads_follower || !esk_broker_has_majority(shard, group_id));
}

bool esk_broker_topic_is_unconfirmed(const struct esk_broker_shard *shard, struct esk_slice topic,
                                     int64_t partition) {
    const struct esk_topic *known =
        has_dead_node(shard) ? eski_serving_topic(shard, topic) : nullptr;
    for (uint32_t p = partition < 0 ? 0 : (uint32_t)partition;
         known != nullptr && p < known->partition_count && (partition < 0 || p == partition); p++) {
        if (esk_broker_is_unconfirmed(shard, esk_partition_group(&known->groups, p))) {
            return true;
        }
    }
    return false;
}

const char *esk_broker_node_name(const struct esk_broker_shard *shard, uint32_t node) {
    const struct esk_node *member = esk_nodes_find(&shard->catalogue.nodes, node);
    return member == nullptr ? "" : member->name != nullptr ? member->name : member->address;
}

bool esk_broker_is_isolated(const struct esk_broker_shard *shard) {
    return !esk_broker_is_standalone(shard) && !esk_broker_has_majority(shard, ESK_CATALOGUE_GROUP);
}

uint32_t esk_broker_last_leader(const struct esk_broker_shard *shard, uint64_t group_id) {
    const struct eski_leader_info *leadership = eski_leader_info_of(shard, group_id);
    return leadership != nullptr && !leadership->has_ended ? leadership->node : 0;
}

uint32_t esk_broker_nodes(const struct esk_broker_shard *shard,
                          struct esk_node_view views[ESK_NODES_MAX]) {
    const struct esk_nodes *nodes = &shard->catalogue.nodes;
    uint32_t count = 0;
    if (esk_broker_is_standalone(shard) || nodes->count == 0) {
        const char *rack =
            shard->broker->options.rack != nullptr ? shard->broker->options.rack : "";
        views[0] = (struct esk_node_view){shard->broker->node, true, false, rack, "", "", "", ""};
        return 1;
    }
    for (uint32_t i = 0; i < nodes->count; i++) {
        const struct esk_node *node = &nodes->all[i];
        const struct esk_node_status status = esk_broker_status(shard, node->id);
        bool is_alive = status.liveness >= ESK_NODE_STALLED;
        /* Without a majority, clients need the addresses of all nodes that may come back. */
        bool is_absent = status.is_absent || (status.has_stopped && !esk_broker_is_isolated(shard));
        if (node->state != ESK_NODE_JOINING || node->id == shard->broker->node) {
            views[count++] =
                (struct esk_node_view){node->id,   is_alive,     is_absent,   node->rack,
                                       node->http, node->binary, node->kafka, node->listeners};
        }
    }
    return count;
}
