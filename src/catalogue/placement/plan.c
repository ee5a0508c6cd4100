/* SPDX-License-Identifier: Apache-2.0 */
/* Chooses nodes and leaders for Raft groups; plan.h states the rules. */
#include "catalogue/placement/plan_private.h"

#include "base/assert.h"
#include "base/min_max.h"

#include <stdlib.h>

/* The default number of replicas, for topics without a `replicas` setting. */
#define TOPIC_REPLICAS 3
/* The desired number of voters for the catalogue and the offset partitions. */
#define INTERNAL_REPLICAS 5
/* Two nodes' imbalance is small up to this many leaders or replicas, or a fifth of the larger
 * number.
 */
#define TOLERATED_COUNT 4u
#define TOLERATED_SHARE 5

/* The nodes for one group, voters first. */
struct choice {
    struct esk_plan *plan;
    const struct esk_placement *old; /* Has no replicas for a new group. */
    uint64_t size_bytes, needed_bytes;
    bool is_optional; /* The group could stay where it is, so the threshold of disk use applies. */
    bool has_one_replica;
    uint32_t voter_count, count;
    struct esk_plan_node *nodes[ESK_NODES_MAX];
};

struct esk_plan_node *esk_plan_node(struct esk_plan *plan, uint32_t node) {
    const struct esk_node *member = esk_nodes_find(&plan->catalogue->nodes, node);
    return member != nullptr ? &plan->nodes[member - plan->catalogue->nodes.all] : nullptr;
}

/* --- Counting each node's replicas and leaders, and the voters that a group needs --- */

static void count_placement(struct esk_plan *plan, const struct esk_placement *placement,
                            int for_topic, int for_all) {
    for (uint32_t i = 0; i < placement->count; i++) {
        struct esk_plan_node *node = esk_plan_node(plan, placement->replicas[i].node);
        if (node == nullptr) {
            continue;
        }
        node->held += (uint32_t)for_all;
        if (!placement->replicas[i].is_leaving) {
            node->replicas.of_topic += (uint32_t)for_topic;
            node->replicas.of_all += (uint32_t)for_all;
        }
        if (i == 0) {
            node->leaders.of_topic += (uint32_t)for_topic;
            node->leaders.of_all += (uint32_t)for_all;
        }
    }
}

static void count_topic(struct esk_plan *plan, const struct esk_topic_groups *groups) {
    for (uint32_t i = 0; i < plan->count; i++) {
        plan->nodes[i].replicas.of_topic = plan->nodes[i].leaders.of_topic = 0;
    }
    for (uint32_t p = 0; p < groups->count; p++) {
        const struct esk_placement placement =
            esk_catalogue_placement(plan->catalogue, esk_partition_group(groups, p));
        count_placement(plan, &placement, 1, 0);
    }
}

void esk_plan_init(struct esk_plan *plan, const struct esk_catalogue *catalogue) {
    *plan = (struct esk_plan){.catalogue = catalogue,
                              .count = catalogue->nodes.count,
                              .disk_percent = 100,
                              .journal_count = 1};
    for (uint32_t i = 0; i < plan->count; i++) {
        const struct esk_node *member = &catalogue->nodes.all[i];
        const struct esk_node_load load = esk_catalogue_node_load(catalogue, member->id);
        plan->nodes[i] = (struct esk_plan_node){
            .member = member,
            .is_available = true,
            .free_bytes = UINT64_MAX,
            .held = load.held,
            .replicas.of_all = load.replicas,
            .leaders.of_all = load.leaders,
        };
    }
}

void esk_plan_assume(struct esk_plan *plan, const struct esk_placement *next) {
    const struct esk_placement old = esk_catalogue_placement(plan->catalogue, next->group_id);
    count_placement(plan, &old, 0, -1);
    count_placement(plan, next, 0, 1);
}

static uint32_t replicas_asked(const struct esk_topic_config *config) {
    if (config == nullptr) {
        return INTERNAL_REPLICAS;
    }
    return config->replicas > 0 ? (uint32_t)config->replicas : TOPIC_REPLICAS;
}

static uint32_t voters_possible(const struct esk_catalogue *catalogue, uint32_t asked) {
    uint32_t odd = (esk_nodes_eligible_count(&catalogue->nodes) - 1) | 1;
    return ESK_MIN(asked, odd);
}

uint32_t esk_plan_topic_voter_count(const struct esk_catalogue *catalogue,
                                    const struct esk_topic_config *config) {
    return voters_possible(catalogue, replicas_asked(config));
}

uint32_t esk_plan_voter_count(const struct esk_catalogue *catalogue, uint64_t group_id) {
    const struct esk_topic *topic = esk_catalogue_topic_of(catalogue, group_id);
    uint32_t own = esk_catalogue_placement(catalogue, group_id).replication_factor;
    return own != 0
               ? voters_possible(catalogue, own)
               : esk_plan_topic_voter_count(catalogue, topic != nullptr ? &topic->config : nullptr);
}

/* --- Choosing the nodes and the preferred leader for one Raft group --- */

static bool is_chosen(const struct choice *choice, const struct esk_plan_node *node) {
    for (uint32_t i = 0; i < choice->count; i++) {
        if (choice->nodes[i] == node) {
            return true;
        }
    }
    return false;
}

static uint32_t chosen_in_rack(const struct choice *choice, const struct esk_plan_node *node) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < choice->count; i++) {
        count += eski_plan_share_rack(choice->nodes[i], node);
    }
    return count;
}

bool eski_plan_may_hold_alone(const struct esk_plan *plan, const struct esk_plan_node *node,
                              uint16_t holders) {
    uint16_t predecessors = 0;
    for (uint32_t i = 0; &plan->nodes[i] != node && node->member->name != nullptr; i++) {
        predecessors |=
            (uint16_t)(esk_node_has_name(plan->nodes[i].member, node->member->name) << i);
    }
    return predecessors == 0 || (predecessors & holders) != 0;
}

static uint16_t holders_of(const struct choice *choice) {
    uint16_t holders = 0;
    for (uint32_t i = 0; i < choice->plan->count; i++) {
        holders |=
            (uint16_t)((esk_placement_on(choice->old, choice->plan->nodes[i].member->id) != nullptr)
                       << i);
    }
    return holders;
}

static bool can_take(const struct choice *choice, const struct esk_plan_node *node) {
    return node->is_available && node->free_bytes >= choice->needed_bytes &&
           (!choice->has_one_replica ||
            eski_plan_may_hold_alone(choice->plan, node, holders_of(choice)));
}

/* Returns the cost of choosing the node: lower is better, and UINT64_MAX excludes the node. A new
 * group may begin with a replica on a dead node. */
static uint64_t cost_of_node(const struct choice *choice, const struct esk_plan_node *node) {
    const struct esk_placed_replica *held = esk_placement_on(choice->old, node->member->id);
    bool is_new = choice->old->count == 0;
    bool stays = held != nullptr && !held->is_leaving &&
                 (held->votes || choice->count >= choice->voter_count);
    bool is_tight =
        held == nullptr && !eski_plan_stays_below(choice->plan, node, choice->size_bytes, false);
    choice->plan->has_excluded_target |= is_tight;
    bool can = held != nullptr ? node->is_available
                               : can_take(choice, node) && !(is_tight && choice->is_optional);
    if (!esk_node_is_eligible(node->member) || is_chosen(choice, node) ||
        !(stays || can || is_new)) {
        return UINT64_MAX;
    }
    uint64_t cost = is_new && !can;
    cost = cost << 1 | (node->member->state == ESK_NODE_DRAINING);
    cost = cost << 4 | (choice->old->is_pinned ? 0 : chosen_in_rack(choice, node));
    bool is_overdue = node->member->id == choice->plan->overdue_node && !choice->old->is_pinned;
    cost = cost << 2 | (is_overdue ? 3 : stays ? 0 : held != nullptr ? 1 : 2);
    cost = cost << 1 | !node->is_available;
    cost = cost << 1 | is_tight;
    cost = cost << 16 | node->replicas.of_topic;
    return cost << 32 | node->replicas.of_all;
}

/* Breaks ties without a pattern. In the order of ids, the same nodes would always be chosen
 * together. */
static uint64_t lot_of_node(const struct choice *choice, const struct esk_plan_node *node) {
    bool has_choice = choice->old->count == 0 && choice->plan->count > TOPIC_REPLICAS;
    return has_choice ? eski_plan_scramble(choice->old->group_id << 32 | node->member->id) : 0;
}

/* Chooses the cheapest nodes, and returns false if there are not enough now. In a cluster of two
 * nodes, the second node gets a non-voting copy. */
static bool choose_nodes(struct choice *choice, uint32_t asked) {
    struct esk_plan *plan = choice->plan;
    choice->voter_count = voters_possible(plan->catalogue, asked);
    bool has_copy = asked > 1 && esk_nodes_eligible_count(&plan->catalogue->nodes) == 2;
    choice->has_one_replica = choice->voter_count + has_copy == 1;
    while (choice->count < choice->voter_count + has_copy) {
        struct esk_plan_node *best = nullptr;
        uint64_t best_cost = UINT64_MAX;
        for (uint32_t i = 0; i < plan->count; i++) {
            uint64_t cost = cost_of_node(choice, &plan->nodes[i]);
            if (cost < best_cost ||
                (best != nullptr && cost == best_cost &&
                 lot_of_node(choice, &plan->nodes[i]) < lot_of_node(choice, best))) {
                best = &plan->nodes[i];
                best_cost = cost;
            }
        }
        if (best == nullptr) {
            return false;
        }
        choice->nodes[choice->count++] = best;
    }
    return true;
}

/* Adds the remaining nodes, because every node has a replica of the catalogue. A node that is being
 * removed keeps that replica until it has no other. */
static void choose_all_others(struct choice *choice) {
    for (uint32_t i = 0; i < choice->plan->count; i++) {
        struct esk_plan_node *node = &choice->plan->nodes[i];
        if (!is_chosen(choice, node) &&
            (node->member->state != ESK_NODE_REMOVING || node->held > 1)) {
            choice->nodes[choice->count++] = node;
        }
    }
}

/* Returns whether moving one replica or leader from `from` to `to` improves the balance. Offset
 * partitions are balanced only among themselves. They would otherwise move whenever topics are
 * created or deleted, and each move interrupts all their consumer groups and transactions. */
static bool improves_balance(const struct choice *choice, struct esk_plan_load from,
                             struct esk_plan_load to) {
    bool is_of_topic = choice->old->group_id >= choice->plan->catalogue->first_topic_group;
    uint32_t tolerated = choice->plan->tolerates_imbalance
                             ? ESK_MAX(TOLERATED_COUNT, from.of_all / TOLERATED_SHARE)
                             : 1;
    return from.of_topic > to.of_topic + 1 ||
           (is_of_topic && from.of_topic > to.of_topic && from.of_all > to.of_all + tolerated);
}

static bool is_lighter(struct esk_plan_load a, struct esk_plan_load b) {
    return a.of_topic != b.of_topic ? a.of_topic < b.of_topic : a.of_all < b.of_all;
}

/* Returns whether all chosen nodes are alive. Balance does not justify giving up a live replica
 * while another replica is dead. */
static bool are_all_alive(const struct choice *choice) {
    for (uint32_t i = 0; i < choice->count; i++) {
        if (!eski_plan_is_alive(choice->nodes[i])) {
            return false;
        }
    }
    return true;
}

static bool disk_use_allows_balance(const struct choice *choice, const struct esk_plan_node *to) {
    bool allows = eski_plan_stays_below(choice->plan, to, choice->size_bytes, true) &&
                  (to->accepts_returns || !esk_placement_has_left(choice->old, to->member->id));
    choice->plan->has_excluded_target |= !allows;
    return allows;
}

static bool can_replace(const struct choice *choice, const struct esk_plan_node *from,
                        const struct esk_plan_node *to) {
    return improves_balance(choice, from->replicas, to->replicas) && eski_plan_is_open(to) &&
           can_take(choice, to) && !is_chosen(choice, to) && disk_use_allows_balance(choice, to) &&
           (eski_plan_share_rack(from, to) ||
            chosen_in_rack(choice, to) < chosen_in_rack(choice, from));
}

static bool is_better_source(const struct esk_plan_node *a, const struct esk_plan_node *b) {
    return a->is_full != b->is_full ? a->is_full : is_lighter(b->replicas, a->replicas);
}

/* Replaces at most one chosen node: a full node or else the most loaded that can be relieved, by
 * the least loaded. Returns whether it did. */
static bool even_replicas(struct choice *choice) {
    struct esk_plan_node **from = nullptr, *to = nullptr;
    uint32_t count = choice->plan->count;
    /* Equally loaded nodes would otherwise take turns, and get partitions of one journal each. */
    uint64_t first = eski_plan_scramble(choice->old->group_id) >> 32;
    for (uint32_t i = 0; i < choice->count; i++) {
        for (uint32_t n = 0; n < count; n++) {
            struct esk_plan_node *a = choice->nodes[i],
                                 *b = &choice->plan->nodes[(first + n) % count];
            if (can_replace(choice, a, b) &&
                (from == nullptr || is_better_source(a, *from) ||
                 (*from == a && is_lighter(b->replicas, to->replicas)))) {
                from = &choice->nodes[i];
                to = b;
            }
        }
    }
    if (from != nullptr) {
        *from = to;
    }
    return from != nullptr;
}

/* Moves the preferred leader to the front. In a new group any chosen node qualifies, even one that
 * thereby replaces the only voter. */
static void choose_leader(struct choice *choice) {
    const struct esk_placement *old = choice->old;
    struct esk_plan_node **best = &choice->nodes[0], **current = nullptr;
    for (uint32_t i = 0; i < (old->count > 0 ? choice->voter_count : choice->count); i++) {
        struct esk_plan_node **node = &choice->nodes[i];
        if (eski_plan_is_open(*node) &&
            (!eski_plan_is_open(*best) || is_lighter((*node)->leaders, (*best)->leaders))) {
            best = node;
        }
        if (old->count > 0 && (*node)->member->id == old->replicas[0].node) {
            current = node;
        }
    }
    if (current != nullptr) {
        bool is_fixed = old->is_pinned || old->group_id == ESK_CATALOGUE_GROUP;
        bool gives_way =
            (*current)->member->state != ESK_NODE_ACTIVE ||
            (!is_fixed && improves_balance(choice, (*current)->leaders, (*best)->leaders));
        if (!gives_way || !eski_plan_is_open(*best)) {
            best = current;
        }
    }
    struct esk_plan_node *leader = *best;
    *best = choice->nodes[0];
    choice->nodes[0] = leader;
}

static struct esk_placement placement_of_choice(const struct choice *choice) {
    uint32_t ids[ESK_NODES_MAX];
    for (uint32_t i = 0; i < choice->count; i++) {
        ids[i] = choice->nodes[i]->member->id;
    }
    return esk_placement_begin_move(choice->old, ids, choice->count, choice->voter_count);
}

/* --- Planning the placement of new partitions, and rebalancing existing groups --- */

static struct esk_placement placement_of_row(const struct esk_plan *plan, uint64_t group_id,
                                             const struct eski_plan_row *row) {
    const struct esk_placement none = {.group_id = group_id};
    uint32_t ids[ESK_NODES_MAX];
    for (uint32_t i = 0; i < row->count; i++) {
        ids[i] = plan->nodes[row->nodes[i]].member->id;
    }
    const struct esk_placement moving =
        esk_placement_begin_move(&none, ids, row->count, row->voter_count);
    struct esk_placement placement = esk_placement_complete_move(&moving);
    placement.is_initial = true;
    return placement;
}

void esk_plan_new_partitions(struct esk_plan *plan, const struct esk_topic_groups *groups,
                             uint32_t from, const struct esk_topic_config *config,
                             struct esk_buffer *placements) {
    struct eski_plan_row *rows = esk_alloc_zeroed(groups->count - from + 1, sizeof(*rows));
    count_topic(plan, groups);
    for (uint32_t p = from; p < groups->count; p++) {
        const struct esk_placement none = {.group_id = esk_partition_group(groups, p)};
        struct choice choice = {.plan = plan, .old = &none};
        struct eski_plan_row *row = &rows[p - from];
        ESK_ASSERT(choose_nodes(&choice, replicas_asked(config)));
        choose_leader(&choice);
        row->voter_count = (uint8_t)choice.voter_count;
        row->count = (uint8_t)choice.count;
        for (uint32_t i = 0; i < choice.count; i++) {
            row->nodes[i] = (uint8_t)(choice.nodes[i] - plan->nodes);
        }
        const struct esk_placement placement = placement_of_row(plan, none.group_id, row);
        count_placement(plan, &placement, 1, 1);
    }
    eski_plan_spread(plan, groups, from, rows);
    for (uint32_t p = from; p < groups->count; p++) {
        const struct esk_placement placement =
            placement_of_row(plan, esk_partition_group(groups, p), &rows[p - from]);
        esk_placement_write(&placement, placements);
    }
    free(rows);
}

static struct choice choice_beginning_with(struct esk_plan *plan, const struct esk_placement *old,
                                           const uint32_t *nodes, uint32_t count) {
    struct choice choice = {.plan = plan, .old = old, .count = count};
    for (uint32_t i = 0; i < count; i++) {
        choice.nodes[i] = esk_plan_node(plan, nodes[i]);
        ESK_ASSERT(choice.nodes[i] != nullptr);
    }
    return choice;
}

void esk_plan_assigned_partition(struct esk_plan *plan, uint64_t group_id,
                                 const struct esk_topic_config *config, const uint32_t *nodes,
                                 uint32_t count, struct esk_buffer *placements) {
    const struct esk_placement none = {.group_id = group_id};
    struct choice choice = choice_beginning_with(plan, &none, nodes, count);
    ESK_ASSERT(choose_nodes(&choice, replicas_asked(config)));
    const struct esk_placement moving = placement_of_choice(&choice);
    struct esk_placement placement = esk_placement_complete_move(&moving);
    placement.is_initial = placement.is_pinned = true;
    count_placement(plan, &placement, 1, 1);
    esk_placement_write(&placement, placements);
}

uint32_t esk_plan_further_node(struct esk_plan *plan, const struct esk_placement *old,
                               const uint32_t *nodes, uint32_t count) {
    struct choice choice = choice_beginning_with(plan, old, nodes, count);
    bool is_found = choose_nodes(&choice, count + 1) && choice.count > count;
    return is_found ? choice.nodes[count]->member->id : 0;
}

/* Returns whether a move in progress must finish first. It must, unless it waits for a node that is
 * being removed. */
static bool is_left_alone(struct esk_plan *plan, const struct esk_placement *placement) {
    for (uint32_t i = 0; placement->is_moving && i < placement->count; i++) {
        const struct esk_placed_replica *replica = &placement->replicas[i];
        const struct esk_plan_node *node = esk_plan_node(plan, replica->node);
        if (node != nullptr && node->member->state == ESK_NODE_REMOVING && !replica->is_leaving &&
            (replica->votes || placement->group_id != ESK_CATALOGUE_GROUP || node->held <= 1)) {
            return false;
        }
    }
    return placement->is_moving;
}

static bool loses_pin(struct esk_plan *plan, const struct esk_placement *placement) {
    for (uint32_t i = 0; placement->is_pinned && i < placement->count; i++) {
        const struct esk_plan_node *node = esk_plan_node(plan, placement->replicas[i].node);
        if (!placement->replicas[i].is_leaving &&
            (node == nullptr || node->member->state != ESK_NODE_ACTIVE)) {
            return true;
        }
    }
    return false;
}

/* Returns whether the choice gives up a copy to the overdue node, which would never finish. */
static bool abandons_copy(const struct choice *choice) {
    struct esk_plan *plan = choice->plan;
    const struct esk_placed_replica *replica = esk_placement_on(choice->old, plan->overdue_node);
    return replica != nullptr && replica->is_adding && !replica->is_leaving &&
           choice->old->group_id != ESK_CATALOGUE_GROUP &&
           !is_chosen(choice, esk_plan_node(plan, plan->overdue_node));
}

/* Chooses the nodes of a pinned group, with its successor in place of each replaced node. Returns
 * false, with an empty choice, if no node was replaced or the pin cannot be kept. */
static bool choose_successors(struct choice *choice) {
    const struct esk_placement *old = choice->old;
    struct choice next = *choice;
    bool has_successor = false;
    for (uint32_t i = 0; old->is_pinned && i < old->count; i++) {
        struct esk_plan_node *node = esk_plan_node(choice->plan, old->replicas[i].node);
        if (old->replicas[i].is_leaving) {
            continue;
        }
        const struct esk_node *successor =
            node != nullptr ? esk_nodes_successor(&choice->plan->catalogue->nodes, node->member)
                            : nullptr;
        if (successor != nullptr) {
            node = esk_plan_node(choice->plan, successor->id);
            has_successor = true;
        }
        if (node == nullptr || node->member->state != ESK_NODE_ACTIVE || is_chosen(&next, node)) {
            return false;
        }
        next.voter_count += old->replicas[i].votes;
        next.nodes[next.count++] = node;
    }
    if (has_successor) {
        *choice = next;
    }
    return has_successor;
}

/* Returns whether each chosen node has the group's replica already, or can take one now. */
static bool can_all_take(const struct choice *choice) {
    for (uint32_t i = 0; i < choice->count; i++) {
        if (esk_placement_on(choice->old, choice->nodes[i]->member->id) == nullptr &&
            !can_take(choice, choice->nodes[i])) {
            return false;
        }
    }
    return true;
}

/* Returns why the group must move. Otherwise only its racks can be improved. */
static enum esk_move_reason reason_to_move(struct esk_plan *plan, const struct esk_placement *old,
                                           uint32_t asked) {
    uint32_t voters = 0;
    for (uint32_t i = 0; i < old->count; i++) {
        const struct esk_plan_node *node = esk_plan_node(plan, old->replicas[i].node);
        if (old->replicas[i].is_leaving) {
            continue;
        }
        if (node == nullptr || node->member->state == ESK_NODE_REMOVING) {
            return ESK_MOVE_REMOVAL;
        }
        if (node->member->state == ESK_NODE_DRAINING) {
            return ESK_MOVE_DRAIN;
        }
        if (node->member->id == plan->overdue_node) {
            return ESK_MOVE_DEAD_NODE;
        }
        voters += old->replicas[i].votes;
    }
    bool copy_changes = (asked > 1) != (old->count > 1); /* This matters with two nodes. */
    return copy_changes || voters != voters_possible(plan->catalogue, asked)
               ? ESK_MOVE_REPLICA_COUNT
               : ESK_MOVE_RACKS;
}

static uint64_t size_of(struct esk_plan *plan, uint64_t group_id) {
    return plan->size_bytes != nullptr ? plan->size_bytes(plan, group_id) : 0;
}

bool eski_plan_propose(struct esk_plan *plan, const struct esk_placement *old,
                       struct esk_placement *next, enum esk_move_reason reason) {
    uint64_t size = size_of(plan, old->group_id);
    esk_placement_keep_origin(old, next);
    esk_placement_explain(next, &plan->catalogue->nodes, reason);
    if (!plan->accept(plan, old, next)) {
        return false;
    }
    plan->accepted++;
    count_placement(plan, old, -1, -1);
    count_placement(plan, next, 1, 1);
    for (uint32_t i = 0; i < next->count; i++) {
        if (esk_placement_on(old, next->replicas[i].node) == nullptr) {
            struct esk_plan_node *node = esk_plan_node(plan, next->replicas[i].node);
            node->free_bytes -= ESK_MIN(size, node->free_bytes);
            node->arriving_bytes += size + size / 8;
        }
    }
    return true;
}

static void improve_group(struct esk_plan *plan, uint64_t group_id, uint32_t asked, bool balances) {
    struct esk_placement old = esk_catalogue_placement(plan->catalogue, group_id);
    asked = old.replication_factor != 0 ? old.replication_factor : asked;
    uint64_t size = size_of(plan, group_id);
    enum esk_move_reason reason = reason_to_move(plan, &old, asked);
    struct choice choice = {.plan = plan,
                            .old = &old,
                            .size_bytes = size,
                            .needed_bytes = size + size / 5,
                            .is_optional = reason == ESK_MOVE_RACKS};
    if (esk_placement_on(&old, plan->overdue_node) != nullptr) {
        choice.needed_bytes += plan->reserve_bytes;
    }
    bool passes_pin = choose_successors(&choice);
    bool is_unpinned = !passes_pin && loses_pin(plan, &old);
    old.is_pinned &= !is_unpinned;
    if (!(passes_pin ? can_all_take(&choice) : choose_nodes(&choice, asked)) ||
        (is_left_alone(plan, &old) && !abandons_copy(&choice))) {
        return;
    }
    if (group_id == ESK_CATALOGUE_GROUP) {
        choose_all_others(&choice);
    } else if (balances && !old.is_pinned && are_all_alive(&choice) &&
               !placement_of_choice(&choice).is_moving && even_replicas(&choice)) {
        reason = ESK_MOVE_BALANCE;
    }
    if (!passes_pin) {
        choose_leader(&choice);
    }
    struct esk_placement next = placement_of_choice(&choice);
    if (next.is_moving || next.replicas[0].node != old.replicas[0].node || is_unpinned) {
        (void)eski_plan_propose(plan, &old, &next, passes_pin ? ESK_MOVE_REMOVAL : reason);
    }
}

static void improve_topic(struct esk_plan *plan, const struct esk_topic_groups *groups,
                          const struct esk_topic_config *config, bool balances) {
    count_topic(plan, groups);
    for (uint32_t p = 0; p < groups->count; p++) {
        improve_group(plan, esk_partition_group(groups, p), replicas_asked(config), balances);
    }
}

static void improve_all(struct esk_plan *plan, bool balances) {
    const struct esk_catalogue *catalogue = plan->catalogue;
    uint32_t count = (uint32_t)catalogue->first_topic_group;
    improve_topic(plan, &(struct esk_topic_groups){ESK_CATALOGUE_GROUP, 0, count, count}, nullptr,
                  balances);
    size_t position = 0;
    void *value;
    while (esk_map_next(&catalogue->by_name, &position, nullptr, &value)) {
        const struct esk_topic *topic = value;
        improve_topic(plan, &topic->groups, &topic->config, balances);
    }
}

/* With a disk above the threshold, each stage runs only if those before it had nothing to do. A
 * group thus gets one proposal at most, and balance takes no room that a full node needs. */
void esk_plan_rebalance(struct esk_plan *plan) {
    bool needs_relief = false;
    for (uint32_t i = 0; i < plan->count; i++) {
        needs_relief |= esk_plan_is_above_threshold(plan, &plan->nodes[i]);
    }
    if (needs_relief) {
        improve_all(plan, false);
    }
    if (!needs_relief || (plan->accepted == 0 && !esk_plan_relieve(plan))) {
        improve_all(plan, true);
    }
}
