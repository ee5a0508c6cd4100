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
#include "catalogue/nodes/node_listeners.h"
#include "catalogue/nodes/node_security.h"

/* Returns a Kafka address that both nodes advertise for the same listener, or an empty slice. */
static struct esk_slice common_address(const struct esk_node *one, const struct esk_node *other) {
    struct esk_node_listener own, theirs;
    for (const char *list = one->listeners; esk_node_listeners_next(&list, &own);) {
        for (const char *rest = other->listeners; esk_node_listeners_next(&rest, &theirs);) {
            if (esk_slice_equal(own.protocol, esk_slice_text("kafka")) &&
                esk_slice_equal(own.name, theirs.name) &&
                esk_slice_equal(own.address, theirs.address)) {
                return own.address;
            }
        }
    }
    return esk_slice_text(strcmp(one->kafka, other->kafka) == 0 ? one->kafka : "");
}

/* Sets the conditions that a node does not report itself. A dead node shares no address, because
 * its replacement may have taken that address. */
static void derive_conditions(const struct esk_cluster_overview *overview,
                              struct esk_node_overview *node) {
    bool is_down = node->liveness <= ESK_NODE_UNKNOWN;
    for (uint32_t i = 0; i < overview->node_count && !is_down && node->shared_address.size == 0;
         i++) {
        const struct esk_node_overview *other = &overview->nodes[i];
        if (other != node && other->liveness > ESK_NODE_UNKNOWN) {
            node->shared_address = common_address(node->member, other->member);
        }
    }
    uint32_t *conditions = &node->status.conditions;
    *conditions |= is_down ? ESK_CONDITION_DOWN : 0;
    *conditions |= node->liveness == ESK_NODE_STALLED ? ESK_CONDITION_DISK_STALLED : 0;
    *conditions |= node->status.is_full ? ESK_CONDITION_DISK_FULL : 0;
    *conditions |= node->status.drops_large_packets ? ESK_CONDITION_DROPS_LARGE_PACKETS : 0;
    *conditions |= node->status.is_outdated ? ESK_CONDITION_OUTDATED : 0;
    *conditions |= node->shared_address.size > 0 ? ESK_CONDITION_KAFKA_ADDRESS_SHARED : 0;
}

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
        bool is_own = nodes->count == 0 && atomic_load(&shard->broker->is_advertised);
        node->kafka = is_own ? shard->broker->advertised_kafka : node->member->kafka;
        node->listeners = is_own ? shard->broker->advertised_listeners : node->member->listeners;
        const char *own_rack = shard->broker->options.rack;
        node->rack = nodes->count == 0 && own_rack != nullptr ? own_rack : node->member->rack;
        node->status = esk_broker_status(shard, node->member->id);
        node->liveness = node->status.liveness;
        node->disk = esk_broker_disk_use(shard->broker, node->id);
        if (node->member->id == shard->broker->node) {
            node->status.is_full = !has_room;
            node->status.conditions = esk_broker_shard_conditions(shard);
            if (node->status.conditions & ESK_CONDITION_DISK_STALLED) {
                node->liveness = node->status.liveness = ESK_NODE_STALLED;
            }
        }
        if (esk_node_security_differs(nodes, node->member)) {
            node->status.conditions |= ESK_CONDITION_SECURITY_DIFFERS;
        }
    }
    for (uint32_t i = 0; i < overview->node_count; i++) {
        derive_conditions(overview, &overview->nodes[i]);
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
    group.condition = esk_broker_partition_condition(shard, group_id);
    if (group.replica_set.adding.count + group.replica_set.leaving.count > 0) {
        group.reason =
            esk_move_reason_name(esk_catalogue_placement(&shard->catalogue, group_id).reason);
    }
    if (topic != nullptr) {
        group.topic = topic->name;
        esk_group_partition(&topic->groups, group_id, &group.partition);
    }
    if (leadership != nullptr) {
        group.size_bytes = leadership->size_bytes;
        group.behind_bytes = leadership->behind_bytes;
        group.remaining_s = remaining_s(leadership, esk_loop_now_ns(shard->loop));
    }
    return group;
}

static void count_group(const struct esk_broker_shard *shard, uint64_t group_id, bool has_room,
                        struct esk_cluster_overview *overview) {
    const struct esk_replica_set replica_set = esk_broker_replica_set(shard, group_id);
    const struct esk_partition_faults faults =
        esk_broker_partition_faults(shard, group_id, has_room);
    for (uint32_t i = 0; i < overview->node_count; i++) {
        struct esk_node_overview *node = &overview->nodes[i];
        uint32_t id = node->member->id;
        node->replicas += esk_node_set_has(&replica_set.replicas, id);
        node->leaders += replica_set.leader == id;
    }
    overview->groups++;
    overview->internal += group_id < shard->catalogue.first_topic_group;
    overview->leaderless += replica_set.leader == 0;
    overview->displaced +=
        replica_set.leader != 0 && replica_set.leader != replica_set.replicas.nodes[0];
    overview->under_replicated += faults.lacks_replica;
    bool is_moving = esk_catalogue_placement(&shard->catalogue, group_id).is_moving;
    if (faults.lacks_replica && !is_moving && replica_set.leader != 0) {
        const struct esk_raft_group_overview row = esk_broker_raft_group_overview(shard, group_id);
        if (row.behind_bytes > 0 && overview->catching_up++ < ESK_OVERVIEW_ROWS_MAX) {
            overview->copies[overview->catching_up - 1] = row;
        }
    }
    if (is_moving && overview->moving++ < ESK_OVERVIEW_ROWS_MAX) {
        overview->moves[overview->moving - 1] = esk_broker_raft_group_overview(shard, group_id);
    }
    for (size_t i = 0; i < ESK_PARTITION_CONDITIONS; i++) {
        overview->faults[i] += faults.has[i];
    }
    if (faults.worst != ESK_PARTITION_HEALTHY && overview->on_fault != nullptr) {
        overview->on_fault(overview, group_id, faults.worst);
    }
    if ((replica_set.leader == 0 || faults.has[ESK_PARTITION_NO_MAJORITY] ||
         faults.has[ESK_PARTITION_NO_ROOM]) &&
        overview->unavailable++ < ESK_OVERVIEW_ROWS_MAX) {
        overview->outages[overview->unavailable - 1] =
            esk_broker_raft_group_overview(shard, group_id);
    }
}

void esk_broker_overview(const struct esk_broker_shard *shard,
                         struct esk_cluster_overview *overview) {
    *overview = (struct esk_cluster_overview){.id = shard->catalogue.uuid_text,
                                              .node = shard->broker->node};
    bool has_room = esk_broker_has_room(shard->broker);
    list_nodes(shard, has_room, overview);
    for (uint64_t id = 0; id != ESK_NO_GROUP;
         id = esk_catalogue_next_group(&shard->catalogue, id)) {
        count_group(shard, id, has_room, overview);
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
            count_group(shard, *next_group, has_room, overview);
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
    return leadership != nullptr ? leadership->size_bytes : 0;
}

static bool accept_any(struct esk_plan *, const struct esk_placement *,
                       const struct esk_placement *) {
    return true;
}

enum forecast_kind { EXACT, TOLERANT, IGNORING_DISKS };

static uint32_t count_moves(struct forecast *forecast, enum forecast_kind kind) {
    struct esk_plan *plan = &forecast->plan;
    esk_plan_init(plan, &forecast->shard->catalogue);
    for (uint32_t i = 0; i < plan->count; i++) {
        plan->nodes[i].accepts_returns = true;
    }
    plan->tolerates_imbalance = kind == TOLERANT;
    if (kind != IGNORING_DISKS) {
        eski_plan_set_disks(plan, forecast->shard->broker);
    }
    plan->size_bytes = announced_size;
    plan->accept = accept_any;
    esk_plan_rebalance(plan);
    return plan->accepted;
}

uint32_t esk_broker_moves_due(const struct esk_broker_shard *shard, uint32_t *held_back) {
    struct forecast forecast = {.shard = shard};
    uint32_t due = count_moves(&forecast, EXACT);
    if (due > 0 && !eski_balances_exactly(shard) && count_moves(&forecast, TOLERANT) == 0) {
        due = 0;
    }
    *held_back = 0;
    if (due == 0 && forecast.plan.has_excluded_target) {
        *held_back = count_moves(&forecast, IGNORING_DISKS);
    }
    return due;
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
