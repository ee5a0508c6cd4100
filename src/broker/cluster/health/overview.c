/* SPDX-License-Identifier: Apache-2.0 */
/* Computes the cluster overview; see overview.h. */
#include "broker/cluster/health/overview.h"

#include "base/time_units.h"
#include "broker/cluster/health/conditions.h"
#include "broker/cluster/placement/balancer_private.h"
#include "broker/cluster/placement/dead_nodes.h"
#include "broker/cluster/registration_private.h"
#include "broker/core/steps.h"
#include "broker/metadata/leaders_private.h"
#include "catalogue/nodes/node_security.h"

static void list_nodes(const struct esk_broker_shard *shard, bool has_room,
                       struct esk_cluster_overview *overview) {
    static char none[] = "";
    static const struct esk_node single = {.id = ESK_FIRST_NODE,
                                           .state = ESK_NODE_ACTIVE,
                                           .level = ESK_FEATURE_LEVEL,
                                           .address = none,
                                           .rack = none,
                                           .http = none,
                                           .binary = none,
                                           .kafka = none,
                                           .listeners = none};
    const struct esk_nodes *nodes = &shard->catalogue.nodes;
    overview->level = nodes->count > 0 ? nodes->level : ESK_FEATURE_LEVEL;
    overview->rebuild_after_ms = eski_rebuild_after_ms(shard);
    overview->balance_disk_percent = shard->broker->options.balance_disk_percent;
    overview->node_count = nodes->count > 0 ? nodes->count : 1;
    for (uint32_t i = 0; i < overview->node_count; i++) {
        struct esk_node_overview *node = &overview->nodes[i];
        node->member = nodes->count > 0 ? &nodes->all[i] : &single;
        node->id = node->member->id;
        const char *own_rack = shard->broker->options.rack;
        node->rack = nodes->count == 0 && own_rack != NULL ? own_rack : node->member->rack;
        node->status = esk_broker_status(shard, node->member->id);
        node->liveness = node->status.liveness;
        node->disk = esk_broker_disk_use(shard->broker, node->id);
        if (node->member->id == shard->broker->node) {
            node->status.is_full = !has_room;
            node->status.conditions = esk_broker_conditions(shard->broker);
            if (node->status.conditions & ESK_CONDITION_DISK_STALLED) {
                node->liveness = node->status.liveness = ESK_NODE_STALLED;
            }
        }
        if (esk_node_security_differs(nodes, node->member)) {
            node->status.conditions |= ESK_CONDITION_SECURITY_DIFFERS;
        }
    }
}

static uint64_t remaining_s(const struct eski_leader_info *leadership, uint64_t now_ns) {
    uint64_t elapsed_ms = (now_ns - leadership->copy_begun_ns) / ESK_NS_PER_MS + 1;
    uint64_t bytes_per_s =
        (leadership->copy_begun_bytes - leadership->behind_bytes) * 1000 / elapsed_ms;
    return bytes_per_s == 0 ? 0 : (leadership->behind_bytes + bytes_per_s - 1) / bytes_per_s;
}

struct esk_raft_group_overview esk_broker_raft_group_overview(const struct esk_broker_shard *shard,
                                                              uint64_t group_id) {
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    const struct eski_leader_info *leadership = eski_leader_info_of(shard, group_id);
    struct esk_raft_group_overview group = {.group_id = group_id,
                                            .replica_set = esk_broker_replica_set(shard, group_id),
                                            .partition =
                                                (uint32_t)(group_id - ESK_FIRST_OFFSET_GROUP)};
    if (group.replica_set.adding.count + group.replica_set.leaving.count > 0) {
        group.reason =
            esk_move_reason_name(esk_catalogue_placement(&shard->catalogue, group_id).reason);
    }
    if (topic != NULL) {
        group.topic = topic->name;
        esk_group_partition(&topic->groups, group_id, &group.partition);
    }
    if (leadership != NULL) {
        group.size_bytes = leadership->size_bytes;
        group.behind_bytes = leadership->behind_bytes;
        group.remaining_s = remaining_s(leadership, esk_loop_now_ns(shard->loop));
    }
    return group;
}

static bool has_free_space(const struct esk_node_status *status) {
    return !status->is_full;
}

static bool has_working_disk(const struct esk_node_status *status) {
    return status->liveness != ESK_NODE_STALLED;
}

/* Returns whether a majority of the group's voters is on live nodes that pass the test. */
static bool majority_passes(const struct esk_broker_shard *shard, uint64_t group_id,
                            const struct esk_cluster_overview *overview,
                            bool (*test)(const struct esk_node_status *status)) {
    const struct esk_node_set voters = esk_broker_voters(shard, group_id);
    uint32_t count = 0;
    for (uint32_t i = 0; i < overview->node_count; i++) {
        const struct esk_node_overview *node = &overview->nodes[i];
        count += esk_node_set_has(&voters, node->member->id) && node->liveness != ESK_NODE_DEAD &&
                 test(&node->status);
    }
    return 2 * count > voters.count;
}

static bool awaits_first_leader(const struct esk_broker_shard *shard, uint64_t group_id) {
    const struct eski_registration *registration = shard->broker->registration;
    return registration != NULL && group_id >= atomic_load(&registration->first_new_group) &&
           eski_leader_info_of(shard, group_id) == NULL;
}

static bool is_below_min_in_sync(const struct esk_broker_shard *shard, uint64_t group_id,
                                 const struct esk_replica_set *replica_set) {
    const struct esk_topic *topic = esk_catalogue_topic_of(&shard->catalogue, group_id);
    if (topic == NULL || !esk_broker_has_level(shard->broker, ESK_LEVEL_REPAIR)) {
        return false;
    }
    const struct esk_node_set voters = esk_broker_voters(shard, group_id);
    uint32_t in_sync = 0;
    for (uint32_t i = 0; i < voters.count; i++) {
        in_sync += esk_node_set_has(&replica_set->in_sync, voters.nodes[i]);
    }
    return in_sync < esk_min_in_sync_above_majority(&topic->config, voters.count);
}

/* A replica that a move adds is an extra copy until it votes. A replica that is being rebuilt is
 * added too, but its node is already a voter, so the group lacks one of its copies meanwhile. */
static bool is_voter(const struct esk_broker_shard *shard, uint64_t group_id, uint32_t node) {
    const struct esk_node_set voters = esk_broker_voters(shard, group_id);
    return esk_node_set_has(&voters, node);
}

static void count_group(const struct esk_broker_shard *shard, uint64_t group_id,
                        struct esk_cluster_overview *overview) {
    const struct esk_replica_set replica_set = esk_broker_replica_set(shard, group_id);
    bool lacks_one = false;
    for (uint32_t i = 0; i < overview->node_count; i++) {
        struct esk_node_overview *node = &overview->nodes[i];
        uint32_t id = node->member->id;
        bool has_it = esk_node_set_has(&replica_set.replicas, id);
        node->replicas += has_it;
        node->leaders += replica_set.leader == id;
        lacks_one |= has_it && !esk_node_set_has(&replica_set.in_sync, id) &&
                     (!esk_node_set_has(&replica_set.adding, id) || is_voter(shard, group_id, id));
    }
    overview->groups++;
    overview->leaderless += replica_set.leader == 0;
    overview->displaced +=
        replica_set.leader != 0 && replica_set.leader != replica_set.replicas.nodes[0];
    overview->under_replicated += lacks_one;
    bool is_moving = esk_catalogue_placement(&shard->catalogue, group_id).is_moving;
    if (lacks_one && !is_moving && replica_set.leader != 0) {
        const struct esk_raft_group_overview row = esk_broker_raft_group_overview(shard, group_id);
        if (row.behind_bytes > 0 && overview->catching_up++ < ESK_OVERVIEW_ROWS_MAX) {
            overview->copies[overview->catching_up - 1] = row;
        }
    }
    if (is_moving && overview->moving++ < ESK_OVERVIEW_ROWS_MAX) {
        overview->moves[overview->moving - 1] = esk_broker_raft_group_overview(shard, group_id);
    }
    bool has_majority = esk_broker_has_majority(shard, group_id);
    bool lacks_room = has_majority && !majority_passes(shard, group_id, overview, has_free_space);
    bool is_new = awaits_first_leader(shard, group_id);
    overview->lacking_replica += lacks_one && !is_new;
    overview->stalled +=
        has_majority && !majority_passes(shard, group_id, overview, has_working_disk);
    overview->without_majority += !has_majority;
    overview->without_room += lacks_room;
    overview->below_min_in_sync += lacks_one && has_majority && replica_set.leader != 0 &&
                                   is_below_min_in_sync(shard, group_id, &replica_set);
    overview->electing += has_majority && !lacks_room && replica_set.leader == 0 && !is_new;
    if ((replica_set.leader == 0 || !has_majority || lacks_room) &&
        overview->unavailable++ < ESK_OVERVIEW_ROWS_MAX) {
        overview->outages[overview->unavailable - 1] =
            esk_broker_raft_group_overview(shard, group_id);
    }
}

void esk_broker_overview(const struct esk_broker_shard *shard,
                         struct esk_cluster_overview *overview) {
    *overview = (struct esk_cluster_overview){.id = shard->catalogue.uuid_text,
                                              .node = shard->broker->node};
    list_nodes(shard, esk_broker_has_room(shard->broker), overview);
    for (uint64_t id = 0; id != ESK_NO_GROUP;
         id = esk_catalogue_next_group(&shard->catalogue, id)) {
        count_group(shard, id, overview);
    }
}

/* Refreshes the overview's list of nodes, since nodes may have joined or left after the last step.
 * The remaining nodes keep their counts. */
static void list_nodes_again(const struct esk_broker_shard *shard, bool has_room,
                             struct esk_cluster_overview *overview) {
    struct esk_node_overview earlier[ESK_NODES_MAX];
    uint32_t earlier_count = overview->node_count;
    memcpy(earlier, overview->nodes, sizeof(earlier));
    memset(overview->nodes, 0, sizeof(earlier));
    list_nodes(shard, has_room, overview);
    for (uint32_t i = 0; i < overview->node_count; i++) {
        for (uint32_t e = 0; e < earlier_count; e++) {
            if (earlier[e].id == overview->nodes[i].id) {
                overview->nodes[i].replicas = earlier[e].replicas;
                overview->nodes[i].leaders = earlier[e].leaders;
            }
        }
    }
}

bool esk_broker_overview_step(struct esk_broker_shard *shard, bool has_room, uint64_t *next_group,
                              struct esk_cluster_overview *overview) {
    const struct esk_catalogue *catalogue = &shard->catalogue;
    size_t partitions = 0; /* The topic partitions examined in this step. */
    overview->id = catalogue->uuid_text;
    overview->node = shard->broker->node;
    list_nodes_again(shard, has_room, overview);
    for (; *next_group != ESK_NO_GROUP && partitions < ESK_STEP_ENTRIES;
         *next_group = esk_catalogue_next_group(catalogue, *next_group)) {
        if (esk_catalogue_has_raft_group(catalogue, *next_group)) {
            count_group(shard, *next_group, overview);
            partitions += *next_group >= catalogue->first_topic_group;
        }
    }
    esk_step_record(shard, partitions);
    return *next_group != ESK_NO_GROUP;
}

struct forecast {
    struct esk_plan plan;
    const struct esk_broker_shard *shard;
};

static uint64_t announced_size(struct esk_plan *plan, uint64_t group_id) {
    const struct eski_leader_info *leadership =
        eski_leader_info_of(ESK_CONTAINER(plan, struct forecast, plan)->shard, group_id);
    return leadership != NULL ? leadership->size_bytes : 0;
}

static bool accept_any(struct esk_plan *plan, const struct esk_placement *old,
                       const struct esk_placement *next) {
    (void)plan;
    (void)old;
    (void)next;
    return true;
}

uint32_t esk_broker_moves_due(const struct esk_broker_shard *shard) {
    struct forecast forecast = {.shard = shard};
    esk_plan_init(&forecast.plan, &shard->catalogue);
    eski_plan_set_disks(&forecast.plan, shard->broker);
    forecast.plan.size_bytes = announced_size;
    forecast.plan.accept = accept_any;
    esk_plan_rebalance(&forecast.plan);
    return forecast.plan.accepted;
}

void esk_broker_disk_blockers(const struct esk_broker_shard *shard,
                              enum esk_plan_blocker blockers[ESK_NODES_MAX]) {
    struct forecast forecast = {.shard = shard};
    eski_plan_init(&forecast.plan, shard);
    forecast.plan.size_bytes = announced_size;
    forecast.plan.accept = accept_any;
    (void)esk_plan_relieve(&forecast.plan);
    for (uint32_t i = 0; i < ESK_NODES_MAX; i++) {
        blockers[i] = forecast.plan.nodes[i].blocker;
    }
}
