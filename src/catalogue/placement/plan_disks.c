/* SPDX-License-Identifier: Apache-2.0 */
/* Moves replicas off the nodes whose disk use is above the threshold. Full nodes go first, and then
 * the others in order of their use. Each gives up a set of replicas that just covers its excess. A
 * target stays below the threshold, so it never has to pass a replica on, and the moves end. */
#include "catalogue/placement/plan_private.h"

#include <stdlib.h>

/* A partition with a replica on a node above the threshold. */
struct candidate {
    uint64_t group_id, size_bytes;
    uint16_t nodes, former_nodes; /* Bit i stands for plan->nodes[i]. */
    bool is_pinned;
    bool is_moving; /* It was moving already, or has got a proposal in this plan. */
    bool is_chosen;
};
static_assert(ESK_NODES_MAX <= 16, "a set of nodes has 16 bits");

struct relief {
    struct esk_plan *plan;
    uint16_t sources;
    uint64_t leaving_bytes[ESK_NODES_MAX];
    struct candidate *candidates; /* The largest comes first. */
    size_t count;
    bool may_return; /* A partition may go to a node that it has left before. */
};

static uint64_t threshold_bytes(const struct esk_plan *plan, const struct esk_plan_node *node) {
    return node->total_bytes == 0 || plan->disk_percent >= 100
               ? UINT64_MAX
               : node->total_bytes / 100 * plan->disk_percent;
}

bool esk_plan_is_above_threshold(const struct esk_plan *plan, const struct esk_plan_node *node) {
    return node->used_bytes > threshold_bytes(plan, node);
}

bool eski_plan_stays_below(const struct esk_plan *plan, const struct esk_plan_node *node,
                           uint64_t size_bytes, bool for_balance) {
    uint64_t most = threshold_bytes(plan, node);
    /* A leader announces a new size only after a change of an eighth. */
    return node->used_bytes + node->arriving_bytes + size_bytes + size_bytes / 8 <=
           (for_balance ? most - most / 8 : most);
}

static bool has_bit(uint16_t nodes, uint32_t index) {
    return (nodes >> index & 1) != 0;
}

static double share_used(const struct esk_plan_node *node, uint64_t more_bytes) {
    return (double)(node->used_bytes + node->arriving_bytes + more_bytes) /
           (double)node->total_bytes;
}

/* --- Listing the partitions of the nodes above the threshold --- */

static void add_candidate(struct relief *relief, uint64_t group_id, struct esk_buffer *found) {
    struct esk_plan *plan = relief->plan;
    const struct esk_placement placement = esk_catalogue_placement(plan->catalogue, group_id);
    struct candidate candidate = {.group_id = group_id,
                                  .size_bytes = plan->size_bytes(plan, group_id),
                                  .is_pinned = placement.is_pinned,
                                  .is_moving = placement.is_moving};
    for (uint32_t i = 0; i < plan->count; i++) {
        uint32_t node = plan->nodes[i].member->id;
        const struct esk_placed_replica *replica = esk_placement_on(&placement, node);
        if (replica != nullptr && replica->is_leaving) {
            relief->leaving_bytes[i] += candidate.size_bytes;
        }
        candidate.nodes |= (uint16_t)((replica != nullptr) << i);
        bool is_former =
            !plan->nodes[i].accepts_returns && esk_placement_has_left(&placement, node);
        candidate.former_nodes |= (uint16_t)(is_former << i);
    }
    if ((candidate.nodes & relief->sources) != 0 && candidate.size_bytes > 0) {
        esk_buffer_append(found, &candidate, sizeof(candidate));
    }
}

static int compare_candidates(const void *one, const void *other) {
    const struct candidate *a = one, *b = other;
    if (a->size_bytes != b->size_bytes) {
        return a->size_bytes > b->size_bytes ? -1 : 1;
    }
    return (a->group_id > b->group_id) - (a->group_id < b->group_id);
}

static void list_candidates(struct relief *relief) {
    const struct esk_catalogue *catalogue = relief->plan->catalogue;
    struct esk_buffer found = {0};
    for (uint64_t id = esk_catalogue_next_group(catalogue, catalogue->first_topic_group - 1);
         id != ESK_NO_GROUP; id = esk_catalogue_next_group(catalogue, id)) {
        add_candidate(relief, id, &found);
    }
    relief->candidates = (struct candidate *)(void *)found.data;
    relief->count = found.size / sizeof(struct candidate);
    if (relief->count > 0) {
        qsort(relief->candidates, relief->count, sizeof(struct candidate), compare_candidates);
    }
}

/* --- Finding a node for one replica --- */

static uint32_t count_in_rack(const struct esk_plan *plan, uint16_t nodes, uint32_t index) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < plan->count; i++) {
        count += has_bit(nodes, i) && eski_plan_share_rack(&plan->nodes[i], &plan->nodes[index]);
    }
    return count;
}

/* Sets *target to the node whose disk would be used least. A node that the partition has left
 * before is the last choice, if it is allowed at all. */
static enum esk_plan_blocker find_target(const struct relief *relief,
                                         const struct candidate *candidate, uint32_t source,
                                         uint32_t *target) {
    const struct esk_plan *plan = relief->plan;
    enum esk_plan_blocker blocker = ESK_BLOCKER_NO_TARGET;
    uint16_t staying = candidate->nodes & (uint16_t)~(1u << source);
    const bool for_balance = false;
    double best_cost = 0;
    if (candidate->is_pinned) {
        return ESK_BLOCKER_PINNED;
    }
    for (uint32_t i = 0; i < plan->count; i++) {
        const struct esk_plan_node *node = &plan->nodes[i];
        if (has_bit(candidate->nodes, i) && !eski_plan_is_alive(node)) {
            return ESK_BLOCKER_REPLICA_DOWN;
        }
        if (has_bit(candidate->nodes, i) || !eski_plan_is_open(node) || node->total_bytes == 0 ||
            node->free_bytes < candidate->size_bytes + candidate->size_bytes / 5 ||
            (staying == 0 && !eski_plan_may_hold_alone(plan, node, candidate->nodes)) ||
            !eski_plan_stays_below(plan, node, candidate->size_bytes, for_balance)) {
            continue;
        }
        double cost = has_bit(candidate->former_nodes, i) + share_used(node, candidate->size_bytes);
        if (count_in_rack(plan, staying, i) > count_in_rack(plan, staying, source)) {
            if (blocker != ESK_BLOCKER_NONE) {
                blocker = ESK_BLOCKER_RACKS;
            }
        } else if (has_bit(candidate->former_nodes, i) && !relief->may_return) {
            if (blocker != ESK_BLOCKER_NONE) {
                blocker = ESK_BLOCKER_RECENTLY_LEFT;
            }
        } else if (blocker != ESK_BLOCKER_NONE || cost < best_cost) {
            blocker = ESK_BLOCKER_NONE;
            best_cost = cost;
            *target = i;
        }
    }
    return blocker;
}

static void propose_move(struct esk_plan *plan, struct candidate *candidate, uint32_t source,
                         uint32_t target) {
    const struct esk_placement old = esk_catalogue_placement(plan->catalogue, candidate->group_id);
    uint32_t ids[ESK_NODES_MAX], voter_count = 0;
    for (uint32_t i = 0; i < old.count; i++) {
        bool leaves = old.replicas[i].node == plan->nodes[source].member->id;
        ids[i] = leaves ? plan->nodes[target].member->id : old.replicas[i].node;
        voter_count += old.replicas[i].votes;
    }
    struct esk_placement next = esk_placement_begin_move(&old, ids, old.count, voter_count);
    if (!eski_plan_propose(plan, &old, &next, ESK_MOVE_DISK_USE)) {
        /* A postponed move keeps its room, so that the next replicas go to other nodes. */
        plan->nodes[target].arriving_bytes += candidate->size_bytes;
    }
    candidate->is_moving = true;
}

/* --- Choosing the replicas that leave one node --- */

/* Marks the replicas that cover `excess` with few bytes, or all movable ones if none do. From the
 * largest down, a replica is taken if it leaves a rest to cover. Each of the others would complete
 * the set, and the completion with the smallest sum wins. That sum is at most twice the least
 * possible. Returns whether the marks cover the excess. They count in the first *end candidates. */
static bool mark_replicas(struct relief *relief, uint32_t source, uint64_t excess, size_t *end) {
    uint64_t blocked_bytes[ESK_BLOCKER_COUNT] = {0}, sum = 0, best_sum = UINT64_MAX;
    struct esk_plan_node *node = &relief->plan->nodes[source];
    *end = relief->count;
    node->blocker = ESK_BLOCKER_OTHER_FILES;
    for (size_t i = 0; i < relief->count; i++) {
        struct candidate *candidate = &relief->candidates[i];
        uint32_t target;
        candidate->is_chosen = false;
        if (!has_bit(candidate->nodes, source)) {
            continue;
        }
        enum esk_plan_blocker blocker = candidate->is_moving
                                            ? ESK_BLOCKER_NONE
                                            : find_target(relief, candidate, source, &target);
        blocked_bytes[blocker] += candidate->size_bytes;
        if (blocked_bytes[blocker] > blocked_bytes[node->blocker]) {
            node->blocker = blocker;
        }
        if (blocker != ESK_BLOCKER_NONE || candidate->is_moving) {
            continue;
        }
        if (sum + candidate->size_bytes < excess) {
            candidate->is_chosen = true;
            sum += candidate->size_bytes;
        } else if (sum + candidate->size_bytes < best_sum) {
            best_sum = sum + candidate->size_bytes;
            *end = i + 1;
        }
    }
    if (best_sum != UINT64_MAX) {
        relief->candidates[*end - 1].is_chosen = true;
    }
    return best_sum != UINT64_MAX;
}

/* Returns the number of candidates in which the marks count. A partition goes back to a node that
 * it has left only if the source is full, or if nothing else takes it below the threshold and
 * this does.
 * A ban would be wrong: with four nodes and three replicas, there is no other target. */
static size_t choose_replicas(struct relief *relief, uint32_t source, uint64_t excess) {
    size_t end;
    relief->may_return = false;
    if (mark_replicas(relief, source, excess, &end)) {
        return end;
    }
    relief->may_return = true;
    if (!mark_replicas(relief, source, excess, &end) && !relief->plan->nodes[source].is_full) {
        relief->may_return = false;
        (void)mark_replicas(relief, source, excess, &end);
    }
    return end;
}

static bool relieve_node(struct relief *relief, uint32_t source) {
    struct esk_plan *plan = relief->plan;
    struct esk_plan_node *node = &plan->nodes[source];
    uint64_t excess = node->used_bytes - threshold_bytes(plan, node);
    uint64_t going = relief->leaving_bytes[source] + node->departed_bytes;
    size_t end = excess > going ? choose_replicas(relief, source, excess - going) : 0;
    bool has_proposed = false;
    for (struct candidate *candidate = relief->candidates; end > 0; candidate++, end--) {
        uint32_t target = 0;
        if (candidate->is_chosen &&
            find_target(relief, candidate, source, &target) == ESK_BLOCKER_NONE) {
            propose_move(plan, candidate, source, target);
            node->blocker = ESK_BLOCKER_NONE;
            has_proposed = true;
        }
    }
    return has_proposed;
}

static uint32_t most_urgent(const struct relief *relief) {
    uint32_t best = 0;
    double best_urgency = -1;
    for (uint32_t i = 0; i < relief->plan->count; i++) {
        const struct esk_plan_node *node = &relief->plan->nodes[i];
        double urgency = has_bit(relief->sources, i) ? node->is_full + share_used(node, 0) : -1;
        if (urgency > best_urgency) {
            best = i;
            best_urgency = urgency;
        }
    }
    return best;
}

bool esk_plan_relieve(struct esk_plan *plan) {
    struct relief relief = {.plan = plan};
    bool has_proposed = false;
    for (uint32_t i = 0; i < plan->count; i++) {
        relief.sources |= (uint16_t)(esk_plan_is_above_threshold(plan, &plan->nodes[i]) << i);
    }
    if (relief.sources != 0) {
        list_candidates(&relief);
    }
    while (relief.sources != 0) {
        uint32_t source = most_urgent(&relief);
        has_proposed |= relieve_node(&relief, source);
        relief.sources &= (uint16_t)~(1u << source);
    }
    free(relief.candidates);
    return has_proposed;
}
