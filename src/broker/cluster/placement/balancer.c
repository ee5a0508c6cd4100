/* SPDX-License-Identifier: Apache-2.0 */
/* Paces the moves that the plan proposes. One move at a time runs between any two nodes. Small
 * moves may run together, up to PAIR_BYTES, because each takes several consensus rounds however
 * little it copies. No move begins while the disk at either end is slow.
 *
 * Each move of a leader disturbs clients. Once the nodes are balanced, a small imbalance, as after
 * the deletion of a topic, is therefore tolerated. When a node changes or anything has to move, the
 * nodes are balanced exactly again, so that a new or returned node gets its full share. */
#include "broker/cluster/placement/balancer_private.h"

#include "base/hash.h"
#include "base/min_max.h"
#include "broker/cluster/registration_private.h"
#include "broker/metadata/leaders_private.h"

#define PAIR_BYTES (64u << 20)
/* Added to each move's size when it is counted against PAIR_BYTES, so that moves of empty Raft
 * groups count too. */
#define MOVE_BYTES_MIN (512u << 10)
#define SLOW_WRITE_MS 200
/* One catalogue entry takes no further moves once its placements exceed this size, which is about a
 * thousand placements. */
#define ENTRY_BYTES (16u << 10)
/* By default, a rebuild leaves a tenth of a disk free. The size of this node's disk stands for
 * all. */
#define RESERVE_SHARE 10

struct balancing {
    struct esk_plan plan;
    struct esk_broker_shard *shard0;
    struct esk_buffer *placements;
    bool waits, has_open_moves;
    struct esk_heartbeat_stats stats[ESK_NODES_MAX];
    uint64_t moving_bytes[ESK_NODES_MAX][ESK_NODES_MAX]; /* Indexed by source, then target. */
    struct eski_disk_flow flows[ESK_NODES_MAX];
};

void eski_plan_init(struct esk_plan *plan, const struct esk_broker_shard *shard) {
    esk_plan_init(plan, &shard->catalogue);
    for (uint32_t i = 0; i < plan->count; i++) {
        uint32_t node = plan->nodes[i].member->id;
        const struct esk_node_status status = esk_broker_status(shard, node);
        plan->nodes[i].is_available = status.can_lead;
        plan->nodes[i].is_full =
            status.liveness == ESK_NODE_ALIVE &&
            (node == shard->broker->node ? !esk_broker_has_room(shard->broker) : status.is_full);
    }
    plan->journal_count = shard->broker->journal_count;
    eski_plan_set_disks(plan, shard->broker);
}

static uint64_t announced_size(struct esk_plan *plan, uint64_t group_id) {
    const struct eski_leader_info *leadership =
        eski_leader_info_of(ESK_CONTAINER(plan, struct balancing, plan)->shard0, group_id);
    return leadership != nullptr ? leadership->size_bytes : 0;
}

/* Returns the node's index in the plan, or -1 if the node is not a member. */
static ptrdiff_t index_of(struct balancing *balancing, uint32_t node) {
    const struct esk_plan_node *found = esk_plan_node(&balancing->plan, node);
    return found != nullptr ? found - balancing->plan.nodes : -1;
}

/* Returns the plan index of the node that the replica is being copied to, or -1 if it is not being
 * copied. */
static ptrdiff_t target_of(struct balancing *balancing, const struct esk_placed_replica *replica) {
    return replica->is_adding && !replica->is_leaving ? index_of(balancing, replica->node) : -1;
}

static void count_move(struct balancing *balancing, const struct esk_placement *placement) {
    ptrdiff_t from = index_of(balancing, esk_broker_leader(balancing->shard0, placement->group_id));
    uint64_t size = announced_size(&balancing->plan, placement->group_id);
    for (uint32_t i = 0; i < placement->count; i++) {
        const struct esk_placed_replica *replica = &placement->replicas[i];
        ptrdiff_t to = target_of(balancing, replica), at = index_of(balancing, replica->node);
        if (to >= 0 && from >= 0) {
            balancing->moving_bytes[from][to] += size + MOVE_BYTES_MIN;
        }
        if (to >= 0) {
            balancing->flows[to].arriving_bytes += size + size / 8;
        } else if (at >= 0 && replica->is_leaving) {
            balancing->flows[at].leaving_bytes += size;
        }
    }
}

static bool accept_if_it_fits(struct esk_plan *plan, const struct esk_placement *old,
                              const struct esk_placement *next) {
    struct balancing *balancing = ESK_CONTAINER(plan, struct balancing, plan);
    ptrdiff_t from = index_of(balancing, esk_broker_leader(balancing->shard0, next->group_id));
    balancing->waits = true;
    if (from < 0 || balancing->placements->size > ENTRY_BYTES) {
        return false;
    }
    for (uint32_t i = 0; i < next->count && !old->is_moving; i++) {
        ptrdiff_t to = target_of(balancing, &next->replicas[i]);
        if (to < 0) {
            continue;
        }
        uint64_t busy = balancing->moving_bytes[from][to];
        if ((busy > 0 && busy + announced_size(plan, next->group_id) >= PAIR_BYTES) ||
            balancing->stats[from].write_ms + balancing->stats[to].write_ms > SLOW_WRITE_MS) {
            return false;
        }
    }
    count_move(balancing, next);
    esk_placement_write(next, balancing->placements);
    return true;
}

static bool all_voters_know(struct balancing *balancing, const struct esk_placement *placement) {
    for (uint32_t i = 0; i < placement->count; i++) {
        const struct esk_placed_replica *replica = &placement->replicas[i];
        ptrdiff_t at = index_of(balancing, replica->node);
        if (at >= 0 && !replica->is_leaving &&
            balancing->stats[at].revision < balancing->shard0->catalogue.revision) {
            return false;
        }
    }
    return true;
}

/* Counts the moves in progress, reserves the disk space that they still need, and clears
 * is_reverting once the remaining replicas' nodes have the current revision. */
static void review_open_moves(struct balancing *balancing) {
    const struct esk_catalogue *catalogue = balancing->plan.catalogue;
    for (uint64_t id = 0; id != ESK_NO_GROUP; id = esk_catalogue_next_group(catalogue, id)) {
        struct esk_placement placement = esk_catalogue_placement(catalogue, id);
        if (placement.is_moving) {
            count_move(balancing, &placement);
            balancing->has_open_moves = true;
        }
        balancing->waits |= placement.is_reverting;
        if (placement.is_reverting && all_voters_know(balancing, &placement)) {
            placement.is_reverting = false;
            placement.serial++;
            esk_placement_write(&placement, balancing->placements);
        }
    }
    for (uint32_t to = 0; to < balancing->plan.count; to++) {
        uint64_t free_bytes = balancing->stats[to].free_bytes;
        for (uint32_t from = 0; from < balancing->plan.count; from++) {
            uint64_t coming = balancing->moving_bytes[from][to];
            free_bytes -= ESK_MIN(coming, free_bytes);
        }
        balancing->plan.nodes[to].free_bytes = free_bytes;
    }
}

static void decide_on_members(const struct esk_plan *plan, struct esk_catalogue_change *entry) {
    uint32_t level = esk_nodes_common_level(&plan->catalogue->nodes);
    for (uint32_t i = 0; i < plan->count; i++) {
        const struct esk_node *member = plan->nodes[i].member;
        if (member->state == ESK_NODE_REMOVING && plan->nodes[i].held == 0) {
            *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_NODE_REMOVED,
                                                   .node_removed = {member->id}};
        }
    }
    if (level > plan->catalogue->nodes.level) {
        *entry = (struct esk_catalogue_change){.kind = ESK_CATALOGUE_LEVEL_RAISED,
                                               .level_raised = {level}};
    }
}

static uint64_t hash_of_nodes(const struct esk_broker_shard *shard) {
    const struct esk_nodes *nodes = &shard->catalogue.nodes;
    uint64_t hash = 0;
    for (const struct esk_node *node = nodes->all; node < nodes->all + nodes->count; node++) {
        const struct esk_node_status status = esk_broker_status(shard, node->id);
        const uint64_t facts[] = {hash, node->state, status.start, status.can_lead};
        hash = esk_hash64(facts, sizeof facts);
    }
    return hash;
}

bool eski_balances_exactly(const struct esk_broker_shard *shard) {
    const struct eski_registration *registration = shard->broker->registration;
    return registration != nullptr &&
           esk_broker_leader(shard, ESK_CATALOGUE_GROUP) == shard->broker->node &&
           atomic_load(&registration->balanced_nodes) != hash_of_nodes(shard);
}

static void rebalance(struct balancing *balancing) {
    struct eski_registration *registration = balancing->shard0->broker->registration;
    struct esk_plan *plan = &balancing->plan;
    uint64_t nodes = hash_of_nodes(balancing->shard0);
    plan->tolerates_imbalance = nodes == atomic_load(&registration->balanced_nodes);
    esk_plan_rebalance(plan);
    bool may_move_later =
        !plan->tolerates_imbalance && (balancing->has_open_moves || plan->has_excluded_target);
    atomic_store(&registration->balanced_nodes, balancing->waits || may_move_later ? 0 : nodes);
}

bool eski_balancer_decide(struct esk_broker_shard *shard0, struct esk_catalogue_change *entry,
                          struct esk_buffer *placements) {
    struct balancing balancing = {.shard0 = shard0, .placements = placements};
    esk_counter_add(&shard0->broker->balancer_passes, 1);
    eski_plan_init(&balancing.plan, shard0);
    balancing.plan.size_bytes = announced_size;
    balancing.plan.accept = accept_if_it_fits;
    for (uint32_t i = 0; i < balancing.plan.count; i++) {
        uint32_t node = balancing.plan.nodes[i].member->id;
        balancing.stats[i] = node == shard0->broker->node
                                 ? eski_own_heartbeat_stats(shard0)
                                 : esk_cluster_heartbeat_stats(shard0->broker->cluster, node);
    }
    const struct eski_registration *registration = shard0->broker->registration;
    uint64_t reserve_bytes = shard0->broker->options.rebuild_reserve_bytes;
    balancing.plan.overdue_node = registration->dead_nodes.overdue;
    balancing.plan.reserve_bytes = reserve_bytes != ESK_OPTION_AUTOMATIC
                                       ? reserve_bytes
                                       : atomic_load(&registration->total_bytes) / RESERVE_SHARE;
    decide_on_members(&balancing.plan, entry);
    if (entry->kind == 0) {
        eski_dead_nodes_decide_removal(shard0, entry);
    }
    review_open_moves(&balancing);
    eski_disk_table_begin_pass(shard0, &balancing.plan, balancing.flows);
    /* Rebalance only if the review placed nothing, because an entry may name a group only once. */
    if (placements->size == 0) {
        rebalance(&balancing);
    }
    eski_disk_table_end_pass(shard0, &balancing.plan, balancing.flows);
    return balancing.waits;
}
