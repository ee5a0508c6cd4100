/* SPDX-License-Identifier: Apache-2.0 */
/* Node names, replacement by name, and the wait before a rebuild; see dead_nodes.h. */
#include "broker/cluster/placement/dead_nodes.h"

#include "base/time_units.h"
#include "broker/metadata/replica_set.h"
#include "transport/transport.h"

#define NEW_CLUSTER_REBUILD_AFTER_MS (15 * 60000)

static bool is_dead(const struct esk_broker_shard *shard0, const struct esk_node *node) {
    return esk_broker_status(shard0, node->id).liveness == ESK_NODE_DEAD;
}

/* --- Names and replacement --- */

static bool holds_name(const struct esk_node *node, const char *name) {
    return node->state != ESK_NODE_REMOVING && esk_node_has_name(node, name);
}

const struct esk_node *eski_live_node_named(const struct esk_broker_shard *shard0,
                                            const char *name) {
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        if (holds_name(node, name) && !is_dead(shard0, node)) {
            return node;
        }
    }
    return nullptr;
}

/* Returns the member that keeps `own` from taking the name, or nullptr. A node that has served
 * before never takes a name over, so that a copied configuration file cannot remove a member. */
static const struct esk_node *name_conflict(const struct esk_broker_shard *shard0,
                                            const struct esk_node *own, const char *name) {
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        if (holds_name(node, name) &&
            (own->state != ESK_NODE_JOINING || node->id > own->id || !is_dead(shard0, node))) {
            return node;
        }
    }
    return nullptr;
}

/* Returns this node's row if the row lacks the name from --node-name, and otherwise nullptr. */
static const struct esk_node *misnamed_row(const struct esk_broker_shard *shard0) {
    const char *name = shard0->broker->options.node_name;
    const struct esk_node *own = esk_nodes_find(&shard0->catalogue.nodes, shard0->broker->node);
    return name != nullptr && own != nullptr && own->state != ESK_NODE_REMOVING &&
                   !esk_node_has_name(own, name)
               ? own
               : nullptr;
}

bool eski_dead_nodes_next_entry(const struct esk_broker_shard *shard0,
                                struct esk_catalogue_change *entry) {
    const struct esk_broker *broker = shard0->broker;
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    if (broker->node == ESK_FIRST_NODE && nodes->next_id == ESK_FIRST_NODE &&
        nodes->rebuild_after_ms == 0) {
        *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_CLUSTER_FOUNDED,
                                               .cluster_founded = {NEW_CLUSTER_REBUILD_AFTER_MS}};
        return true;
    }
    const struct esk_node *own = misnamed_row(shard0);
    if (own == nullptr || name_conflict(shard0, own, broker->options.node_name) != nullptr) {
        return false;
    }
    *entry = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_NODE_NAMED,
        .node_named = {own->id, esk_slice_text(broker->options.node_name)}};
    return true;
}

void eski_dead_nodes_decide_removal(const struct esk_broker_shard *shard0,
                                    struct esk_catalogue_change *entry) {
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        const struct esk_node *successor = esk_nodes_successor(nodes, node);
        if (successor != nullptr && node->state != ESK_NODE_REMOVING) {
            *entry = esk_node_description(node);
            entry->node_described.state = ESK_NODE_REMOVING;
            ESK_LOG(shard0->broker->options.log, ESK_LOG_WARN, "node-replaced",
                    "a new node has the name of a dead node, which is removed once all of its "
                    "replicas are rebuilt",
                    esk_field_u64("node", node->id), esk_field_u64("new_node", successor->id),
                    esk_field_text("name", node->name));
            return;
        }
    }
}

static void log_name_conflict(const struct esk_broker_shard *shard0, struct eski_dead_nodes *dead) {
    const struct esk_broker_options *options = &shard0->broker->options;
    const struct esk_node *own = misnamed_row(shard0);
    if (own == nullptr || own->state == ESK_NODE_JOINING || dead->has_logged_name_conflict) {
        return;
    }
    const struct esk_node *holder = name_conflict(shard0, own, options->node_name);
    if (holder != nullptr) {
        dead->has_logged_name_conflict = true;
        ESK_LOG(options->log, ESK_LOG_WARN, "node-name-taken",
                "--node-name is ignored, because another member has that name; give each node its "
                "own name",
                esk_field_text("name", options->node_name), esk_field_u64("node", holder->id));
    }
}

/* --- The wait before a rebuild --- */

uint64_t eski_rebuild_after_ms(const struct esk_broker_shard *shard) {
    uint64_t given_ms = shard->broker->options.rebuild_after_ms;
    return given_ms != ESK_OPTION_AUTOMATIC ? given_ms : shard->catalogue.nodes.rebuild_after_ms;
}

bool eski_dead_nodes_tick(const struct esk_broker_shard *shard0, struct eski_dead_nodes *dead) {
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    const struct esk_log *log = shard0->broker->options.log;
    uint64_t now_ns = esk_loop_now_ns(shard0->loop), after_ms = eski_rebuild_after_ms(shard0);
    uint32_t count = 0, only_dead = 0;
    log_name_conflict(shard0, dead);
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        if (esk_node_is_eligible(node) && is_dead(shard0, node)) {
            only_dead = ++count == 1 ? node->id : 0;
        }
    }
    if (only_dead != dead->only_dead) {
        dead->only_dead = only_dead;
        dead->since_ns = now_ns;
    }
    if (count > 1 && !dead->is_paused && after_ms > 0) {
        ESK_LOG(log, ESK_LOG_WARN, "rebuild-paused",
                "several nodes are dead, so their replicas are not rebuilt on other nodes; start "
                "or remove the dead nodes",
                esk_field_u64("dead_nodes", count));
    }
    dead->is_paused = count > 1;
    uint32_t before = dead->overdue;
    bool is_over = after_ms > 0 && now_ns - dead->since_ns >= after_ms * ESK_NS_PER_MS;
    dead->overdue = is_over ? only_dead : 0;
    if (dead->overdue == 0 || dead->overdue == before) {
        return false;
    }
    ESK_LOG(log, ESK_LOG_WARN, "node-overdue",
            "a node has been dead for --rebuild-after; spare nodes take over its replicas",
            esk_field_u64("node", only_dead),
            esk_field_text("name", esk_broker_node_name(shard0, only_dead)));
    return true;
}
