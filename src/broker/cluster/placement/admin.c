/* SPDX-License-Identifier: Apache-2.0 */
/* Validates and submits operators' node state changes and partition moves; see admin.h. */
#include "broker/cluster/placement/admin.h"

#include "base/time_units.h"
#include "broker/cluster/placement/balancer_private.h"
#include "broker/cluster/registration_private.h"
#include "broker/metadata/change_batch.h"
#include "broker/metadata/leaders_private.h"
#include "broker/metadata/replica_set.h"
#include "broker/offsets/offsets_view.h"
#include "broker/rpc/rpc.h"

#define LEADER_POLL_MS 50
/* While another node is dead, removing a live node must leave at least this many live nodes. This
 * is a topic's default number of replicas. */
#define SURVIVORS_MIN 3

static bool is_dead(const struct esk_broker_shard *shard0, uint32_t node) {
    return esk_broker_status(shard0, node).liveness == ESK_NODE_DEAD;
}

/* --- Changing a node's state --- */

/* Returns whether the group's voters are uncertain. A leader may have changed them and died before
 * announcing it; only a new leader proves that they still have a majority. */
static bool has_unknown_voters(const struct esk_broker_shard *shard0,
                               const struct esk_placement *placement) {
    return placement->is_moving && esk_broker_leader(shard0, placement->group_id) == 0;
}

/* Checks that every group on a dead node has a majority without that node. Only a group's own
 * majority can remove a replica. */
static enum esk_err check_dispensable(const struct esk_broker_shard *shard0, uint32_t node,
                                      struct esk_error *error) {
    const struct esk_catalogue *catalogue = &shard0->catalogue;
    for (uint64_t id = 0; id != ESK_NO_GROUP; id = esk_catalogue_next_group(catalogue, id)) {
        const struct esk_placement placement = esk_catalogue_placement(catalogue, id);
        const struct esk_topic *topic = esk_catalogue_topic_of(catalogue, id);
        if (esk_placement_on(&placement, node) == nullptr ||
            (esk_broker_has_majority(shard0, id) && !has_unknown_voters(shard0, &placement))) {
            continue;
        }
        if (id == ESK_CATALOGUE_GROUP) {
            return esk_fail(error, ESK_ERR_CONFLICT,
                            "%s is dead, and the catalogue has no majority without it: start a "
                            "dead node; if all of them are gone for good, stop the others, and run "
                            "esker recover on their data directories",
                            esk_broker_node_label(shard0, node).text);
        }
        if (topic == nullptr) {
            return esk_fail(error, ESK_ERR_CONFLICT,
                            "%s is dead, and a partition of the consumer groups has no "
                            "majority without it: start a dead node; if all of them are gone for "
                            "good, run esk cluster accept-loss '$offsets' %u",
                            esk_broker_node_label(shard0, node).text,
                            (unsigned)(id - ESK_FIRST_OFFSET_GROUP));
        }
        uint32_t partition = 0;
        esk_group_partition(&topic->groups, id, &partition);
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%s is dead, and a partition of topic '%s' has no majority "
                        "without it: start the node. If it is gone for good, run esk cluster "
                        "accept-loss for partition %u, which keeps what another node has a copy "
                        "of, or delete the topic",
                        esk_broker_node_label(shard0, node).text, topic->name, partition);
    }
    return ESK_OK;
}

/* Refuses to remove a live node if another node is dead and too few would remain. A removal cannot
 * be undone, and the operator has most likely confused the two nodes. */
static enum esk_err check_survivors(const struct esk_broker_shard *shard0, uint32_t leaving,
                                    struct esk_error *error) {
    const struct esk_nodes *nodes = &shard0->catalogue.nodes;
    uint32_t survivors = 0, dead_node = 0;
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        if (node->id == leaving || !esk_node_is_eligible(node)) {
            continue;
        }
        if (is_dead(shard0, node->id)) {
            dead_node = node->id;
        } else {
            survivors++;
        }
    }
    if (dead_node != 0 && survivors < SURVIVORS_MIN) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%s is alive and %s is dead: start or remove the dead node first",
                        esk_broker_node_label(shard0, leaving).text,
                        esk_broker_node_label(shard0, dead_node).text);
    }
    return ESK_OK;
}

static enum esk_err decide_state(struct esk_change *change, const struct esk_catalogue *catalogue,
                                 struct esk_catalogue_change *entry, struct esk_error *error) {
    const struct esk_node_change *asked = ESK_CONTAINER(change, struct esk_node_change, change);
    const struct esk_broker_shard *shard0 = &asked->broker->shards[0];
    const struct esk_node *node = esk_nodes_find(&catalogue->nodes, asked->node);
    if (node == nullptr && asked->node != asked->broker->node) {
        return esk_fail(error, ESK_ERR_NOT_FOUND,
                        "node %u does not exist; esk cluster nodes lists the nodes", asked->node);
    }
    if ((node != nullptr ? node->state : ESK_NODE_ACTIVE) == asked->state) {
        return ESK_OK;
    }
    if (node == nullptr || (asked->state != ESK_NODE_ACTIVE && esk_node_is_eligible(node) &&
                            esk_nodes_eligible_count(&catalogue->nodes) == 1)) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%s is the cluster's only node; add another node first",
                        esk_broker_node_label(shard0, asked->node).text);
    }
    if (!esk_node_is_eligible(node) && asked->state != ESK_NODE_REMOVING) {
        return esk_fail(error, ESK_ERR_CONFLICT, "%s is %s, so it cannot be drained or resumed",
                        esk_broker_node_label(shard0, node->id).text,
                        node->state == ESK_NODE_JOINING ? "still joining" : "being removed");
    }
    *entry = esk_node_description(node);
    entry->node_described.state = (uint8_t)asked->state;
    if (asked->state != ESK_NODE_REMOVING) {
        return ESK_OK;
    }
    return is_dead(shard0, node->id) ? check_dispensable(shard0, node->id, error)
                                     : check_survivors(shard0, node->id, error);
}

static void state_changed(struct esk_change *change, enum esk_err err) {
    struct esk_node_change *operation = ESK_CONTAINER(change, struct esk_node_change, change);
    operation->done(operation, err);
}

void esk_broker_node_change(struct esk_broker_shard *shard, struct esk_node_change *operation) {
    ESK_ASSERT(operation->state != ESK_NODE_JOINING);
    operation->broker = shard->broker;
    operation->change =
        (struct esk_change){.decide = decide_state, .done = state_changed, .frees_room = true};
    esk_change_submit(shard, &operation->change);
}

/* --- Moving a partition to other nodes --- */

static enum esk_err check_target(const struct esk_broker_shard *shard0,
                                 const struct esk_placement *old, uint32_t id,
                                 struct esk_error *error) {
    const struct esk_node *node = esk_nodes_find(&shard0->catalogue.nodes, id);
    const struct eski_leader_info *leadership = eski_leader_info_of(shard0, old->group_id);
    if (esk_placement_on(old, id) != nullptr &&
        (node == nullptr || node->state == ESK_NODE_ACTIVE)) {
        return ESK_OK;
    }
    if (node == nullptr || node->state != ESK_NODE_ACTIVE) {
        return esk_fail(error, ESK_ERR_INVALID, "%s %s", esk_broker_node_label(shard0, id).text,
                        node == nullptr ? "does not exist"
                                        : "cannot receive replicas, because it is not active");
    }
    if (is_dead(shard0, id)) {
        return esk_fail(
            error, ESK_ERR_CONFLICT,
            "%s is dead, so it cannot receive a replica; start it, or choose another node",
            esk_broker_node_label(shard0, id).text);
    }
    uint64_t size = leadership != nullptr ? leadership->size_bytes : 0;
    const struct esk_heartbeat_stats stats =
        id == shard0->broker->node ? eski_own_heartbeat_stats(shard0)
                                   : esk_cluster_heartbeat_stats(shard0->broker->cluster, id);
    if (stats.free_bytes < size + size / 5) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%s has no room for the partition's %llu bytes plus a margin of 20%%",
                        esk_broker_node_label(shard0, id).text, (unsigned long long)size);
    }
    return ESK_OK;
}

/* Checks the number of target nodes against the partition's replication factor. */
static enum esk_err check_count(const struct esk_move *move, const struct esk_placement *old,
                                struct esk_error *error) {
    const struct esk_catalogue *catalogue = &move->broker->shards[0].catalogue;
    uint32_t count = esk_plan_voter_count(catalogue, old->group_id);
    uint32_t factor = esk_replication_factor_rounded(move->nodes.count);
    if (move->nodes.count == count) {
        return ESK_OK;
    }
    if (!move->may_change_factor) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "the partition needs %u %s; the topic's setting replicas changes that",
                        count, count == 1 ? "node" : "different nodes");
    }
    if (factor > ESK_REPLICATION_FACTOR_MAX ||
        factor > esk_nodes_eligible_count(&catalogue->nodes)) {
        return esk_fail(error, ESK_ERR_INVALID,
                        "a partition has 1, 3 or 5 replicas, and the cluster has %u nodes, so it "
                        "cannot have %u",
                        esk_nodes_eligible_count(&catalogue->nodes), move->nodes.count);
    }
    return ESK_OK;
}

/* Checks the move's target nodes and copies them to *nodes, rounded up to an odd number. */
static enum esk_err choose_targets(struct esk_move *move, const struct esk_placement *old,
                                   struct esk_node_set *nodes, struct esk_error *error) {
    const struct esk_broker_shard *shard0 = &move->broker->shards[0];
    for (uint32_t i = 0; i < move->nodes.count; i++) {
        esk_node_set_add(nodes, move->nodes.nodes[i]);
        enum esk_err err = check_target(shard0, old, move->nodes.nodes[i], error);
        if (err != ESK_OK) {
            return err;
        }
    }
    if (check_count(move, old, error) != ESK_OK) {
        move->has_wrong_count = true;
        return ESK_ERR_INVALID;
    }
    if (nodes->count != move->nodes.count) {
        return esk_fail(error, ESK_ERR_INVALID, "the partition needs %u different nodes",
                        move->nodes.count);
    }
    if (nodes->count == esk_replication_factor_rounded(nodes->count)) {
        return ESK_OK;
    }
    struct esk_plan plan;
    eski_plan_init(&plan, shard0);
    esk_change_batch_copy_loads(move->change.batch, &plan);
    uint32_t further = esk_plan_further_node(&plan, old, nodes->nodes, nodes->count);
    if (further == 0) {
        return esk_fail(error, ESK_ERR_CONFLICT,
                        "%u replicas are rounded up to %u, but no further node is available",
                        nodes->count, nodes->count + 1);
    }
    esk_node_set_add(nodes, further);
    return check_target(shard0, old, further, error);
}

/* Returns the replication factor that the partition had before its move in progress. */
static uint32_t original_factor(const struct esk_placement *placement) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < placement->count; i++) {
        count += placement->replicas[i].votes && !placement->replicas[i].is_adding;
    }
    return count < ESK_REPLICATION_FACTOR_MAX ? esk_replication_factor_rounded(count)
                                              : ESK_REPLICATION_FACTOR_MAX;
}

/* Returns the placement that moves the voters to `nodes`, or back to the original voters if `nodes`
 * is empty. In a cluster of two nodes, the other node keeps a non-voting copy. */
static struct esk_placement moved_placement(const struct esk_placement *old,
                                            struct esk_node_set nodes) {
    bool is_pinned = nodes.count > 0, has_copy = false;
    for (uint32_t i = 0; !is_pinned && i < old->origin.count; i++) {
        if (esk_placement_on(old, old->origin.voters[i]) != nullptr) {
            esk_node_set_add(&nodes, old->origin.voters[i]);
        }
    }
    bool is_chosen = nodes.count > 0;
    for (uint32_t i = 0; i < old->count; i++) {
        const struct esk_placed_replica *replica = &old->replicas[i];
        has_copy |= !replica->votes && old->count == 2;
        if (!is_chosen && replica->votes && !replica->is_adding) {
            esk_node_set_add(&nodes, replica->node);
        }
    }
    if (nodes.count == 0) {
        esk_node_set_add(&nodes, old->replicas[0].node);
    }
    uint32_t voter_count = nodes.count;
    for (uint32_t i = 0; has_copy && i < old->count; i++) {
        esk_node_set_add(&nodes, old->replicas[i].node);
    }
    struct esk_placement next =
        esk_placement_begin_move(old, nodes.nodes, nodes.count, voter_count);
    next.is_pinned = is_pinned;
    /* Reverting a move also reverts the replication factor that the move set. */
    if (!is_pinned && old->is_moving && old->replication_factor != 0) {
        next.replication_factor = (uint8_t)original_factor(old);
    }
    return next;
}

/* Makes the partition's replication factor the topic's setting, once all partitions have that
 * factor. Partitions that are added later then get it too. */
static void adopt_factor(struct esk_move *move, const struct esk_topic *topic,
                         const struct esk_placement *next, struct esk_catalogue_change *entry) {
    const struct esk_catalogue *catalogue = &move->broker->shards[0].catalogue;
    if (next->replication_factor == esk_plan_topic_voter_count(catalogue, &topic->config)) {
        return;
    }
    /* Tools reassign partitions in ascending order, so the last partition ends the loop soonest. */
    for (uint32_t p = topic->groups.count; p-- > 0;) {
        uint64_t group_id = esk_partition_group(&topic->groups, p);
        if (group_id != next->group_id &&
            esk_change_batch_voter_count(move->change.batch, group_id) !=
                next->replication_factor) {
            return;
        }
    }
    struct esk_setting_values values;
    ESK_ASSERT(esk_setting_values_read(esk_topic_stored_settings(topic), &values, nullptr) ==
               ESK_OK);
    esk_setting_give(&values, ESK_SETTING_REPLICAS, next->replication_factor);
    move->settings.size = 0;
    esk_setting_values_write(&values, &move->settings);
    *entry = (struct esk_catalogue_change){
        .kind = ESK_CATALOGUE_TOPIC_SETTINGS,
        .topic_settings = {topic->topic_id, esk_buffer_slice(&move->settings)}};
}

static enum esk_err decide_move(struct esk_change *change, const struct esk_catalogue *catalogue,
                                struct esk_catalogue_change *entry, struct esk_error *error) {
    struct esk_move *move = ESK_CONTAINER(change, struct esk_move, change);
    const struct esk_broker_shard *shard0 = &move->broker->shards[0];
    const struct esk_topic *topic = eski_serving_topic(shard0, move->topic);
    if (!esk_change_claim_partition(change, move->topic, move->partition)) {
        return ESK_ERR_AGAIN;
    }
    move->has_wrong_count = false;
    const struct esk_topic_groups groups =
        topic != nullptr ? topic->groups : esk_offsets_view_groups(shard0, move->topic);
    if (groups.count == 0) {
        return eski_unknown_topic(move->topic, error);
    }
    if (move->partition >= (topic != nullptr ? topic->partition_count : groups.count)) {
        return eski_unknown_partition(move->topic, move->partition, error);
    }
    const struct esk_placement old =
        esk_catalogue_placement(catalogue, esk_partition_group(&groups, move->partition));
    move->was_moving = old.is_moving;
    struct esk_node_set nodes = {0};
    enum esk_err err = ESK_OK;
    if (move->nodes.count > 0) {
        err = choose_targets(move, &old, &nodes, error);
    }
    if (err != ESK_OK || catalogue->nodes.count <= 1 || (move->only_cancels && !old.is_moving)) {
        return err;
    }
    const struct eski_leader_info *last = eski_leader_info_of(shard0, old.group_id);
    bool is_handed_over = last != nullptr && last->has_ended;
    if (old.is_initial && esk_broker_leader(shard0, old.group_id) == 0 && !is_handed_over) {
        move->awaits_leader = true;
        /* Wait until the group has had a leader. An initial replica that is created only after the
         * move has begun would start empty. */
        return eski_no_leader(error);
    }
    struct esk_placement next = moved_placement(&old, nodes);
    if (nodes.count == 0) {
        next.is_pinned = next.origin.is_pinned = move->only_cancels && old.origin.is_pinned;
    } else {
        esk_placement_keep_origin(&old, &next);
    }
    if (nodes.count > 0 && nodes.count != esk_plan_voter_count(catalogue, old.group_id)) {
        next.replication_factor = (uint8_t)nodes.count;
    }
    if (topic != nullptr && next.replication_factor != old.replication_factor) {
        adopt_factor(move, topic, &next, entry);
    }
    if (nodes.count > 0 || old.is_moving) {
        esk_placement_explain(&next, &catalogue->nodes, ESK_MOVE_REQUESTED);
    }
    esk_placement_write(&next, change->placements);
    return ESK_OK;
}

static void submit_move(struct esk_move *move);

static void move_again(struct esk_timer *timer) {
    struct esk_move *move = ESK_CONTAINER(timer, struct esk_move, timer);
    submit_move(move);
    eski_operation_end(move->home);
}

static void move_begun(struct esk_change *change, enum esk_err err) {
    struct esk_move *move = ESK_CONTAINER(change, struct esk_move, change);
    uint64_t now_ns = esk_loop_now_ns(move->home->loop);
    esk_buffer_fini(&move->settings);
    if (!move->awaits_leader || now_ns >= move->deadline_ns || move->home->stopping) {
        move->done(move, err);
        return;
    }
    eski_operation_begin(move->home);
    move->timer = (struct esk_timer){.run = move_again};
    esk_timer_start(move->home->loop, &move->timer, now_ns + LEADER_POLL_MS * ESK_NS_PER_MS);
}

static void submit_move(struct esk_move *move) {
    move->awaits_leader = false;
    esk_buffer_init(&move->settings);
    move->change = (struct esk_change){
        .decide = decide_move, .done = move_begun, .may_batch = true, .frees_room = true};
    esk_change_submit(move->home, &move->change);
}

void esk_broker_move(struct esk_broker_shard *shard, struct esk_move *move) {
    move->broker = shard->broker;
    move->home = shard;
    move->deadline_ns = esk_loop_now_ns(shard->loop) + ESK_RPC_TIMEOUT_MS * ESK_NS_PER_MS;
    submit_move(move);
}
