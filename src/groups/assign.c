/* SPDX-License-Identifier: Apache-2.0 */
/* The partitions of a topic are interchangeable, so the assignor works on counts. An edge joins a
 * topic to a subscriber, and records how many partitions of the topic the member had and now has.
 * 1. Every member keeps its partitions, and unowned partitions go to the least loaded members.
 * 2. The most loaded member passes partitions along the shortest chain to the least loaded member
 *    that it can reach. When that no longer helps, all members that it can reach are marked
 *    balanced. This repeats until every member is balanced.
 * 3. Unnecessary moves are undone.
 * 4. Members swap partitions of different topics, if that spreads the topics more evenly and costs
 *    no further move. Step 3 then runs again.
 * 5. The counts are turned into concrete partitions. */
#include "groups/assign.h"

#include "base/min_max.h"

#include <stdlib.h>

#define NO_EDGE UINT32_MAX
#define SPREAD_STEPS_MAX 5000000 /* Bounds the edges that step 4 examines. */

struct edge {
    uint16_t member;
    uint16_t topic;
    uint32_t before;
    uint32_t now;
};

struct plan {
    struct esk_membership *membership;
    struct edge *edges;     /* Sorted by topic, then by member. */
    uint32_t *topic_edges;  /* The index of each topic's first edge, plus an end index. */
    uint32_t *member_edges; /* Indexes into `edges`, sorted by member, then by topic. */
    uint32_t *member_first; /* Each member's first index in member_edges, plus an end index. */
    uint32_t *loads;        /* The number of partitions of each member. */
    uint32_t *by_member; /* Scratch space: each member's edge for the current topic, or NO_EDGE. */
    /* The members in the order in which the search reached them, starting with the source. */
    uint32_t *reached;
    uint32_t reached_count;
    /* For each reached member, the giving and the receiving edge of the last step to that
     * member. */
    uint32_t *given, *taken;
    bool *member_seen, *topic_seen, *balanced;
    uint32_t balanced_count;
    uint64_t spread_steps;
};

static void plan_init(struct plan *plan, struct esk_membership *membership) {
    uint32_t members = membership->member_count;
    uint32_t topics = membership->topic_count;
    *plan = (struct plan){.membership = membership};
    plan->topic_edges = esk_alloc_zeroed(topics + 2, sizeof(uint32_t));
    plan->member_first = esk_alloc_zeroed(members + 1, sizeof(uint32_t));
    for (uint32_t m = 0; m < members; m++) {
        const struct esk_group_member *member = &membership->members[m];
        plan->member_first[m + 1] = plan->member_first[m] + member->topic_count;
        for (uint32_t i = 0; i < member->topic_count; i++) {
            plan->topic_edges[member->topics[i] + 2]++;
        }
    }
    for (uint32_t t = 0; t < topics; t++) {
        plan->topic_edges[t + 2] += plan->topic_edges[t + 1];
    }
    uint32_t count = plan->member_first[members];
    plan->edges = esk_alloc_zeroed(count + 1, sizeof(struct edge));
    plan->member_edges = esk_alloc((count + 1) * sizeof(uint32_t));
    /* This advances topic_edges[t + 1] from the start to the end of topic t's edges. */
    for (uint32_t m = 0, next = 0; m < members; m++) {
        const struct esk_group_member *member = &membership->members[m];
        for (uint32_t i = 0; i < member->topic_count; i++) {
            uint32_t at = plan->topic_edges[member->topics[i] + 1]++;
            plan->edges[at] = (struct edge){.member = (uint16_t)m, .topic = member->topics[i]};
            plan->member_edges[next++] = at;
        }
    }
    plan->loads = esk_alloc_zeroed(members + 1, sizeof(uint32_t));
    plan->by_member = esk_alloc((members + 1) * sizeof(uint32_t));
    plan->reached = esk_alloc((members + 1) * sizeof(uint32_t));
    plan->given = esk_alloc((members + 1) * sizeof(uint32_t));
    plan->taken = esk_alloc((members + 1) * sizeof(uint32_t));
    plan->member_seen = esk_alloc_zeroed(members + 1, sizeof(bool));
    plan->topic_seen = esk_alloc_zeroed(topics + 1, sizeof(bool));
    plan->balanced = esk_alloc_zeroed(members + 1, sizeof(bool));
    for (uint32_t m = 0; m < members; m++) {
        plan->by_member[m] = NO_EDGE;
    }
}

static void plan_fini(struct plan *plan) {
    free(plan->edges);
    free(plan->topic_edges);
    free(plan->member_edges);
    free(plan->member_first);
    free(plan->loads);
    free(plan->by_member);
    free(plan->reached);
    free(plan->given);
    free(plan->taken);
    free(plan->member_seen);
    free(plan->topic_seen);
    free(plan->balanced);
}

/* Fills by_member for one topic, or clears it. */
static void look_up(struct plan *plan, uint32_t topic, bool clear) {
    for (uint32_t e = plan->topic_edges[topic]; e < plan->topic_edges[topic + 1]; e++) {
        plan->by_member[plan->edges[e].member] = clear ? NO_EDGE : e;
    }
}

/* Returns the owner's edge for the current topic, or NO_EDGE. */
static uint32_t edge_of(const struct plan *plan, uint16_t owner) {
    return owner < plan->membership->member_count ? plan->by_member[owner] : NO_EDGE;
}

/* --- Step 1: assign the unowned partitions --- */

struct level {
    uint32_t edge;
    uint32_t load;
};

static int compare_levels(const void *a, const void *b) {
    const struct level *left = a;
    const struct level *right = b;
    if (left->load != right->load) {
        return left->load < right->load ? -1 : 1;
    }
    return left->edge < right->edge ? -1 : left->edge > right->edge;
}

/* Distributes `free_count` partitions by raising the least loaded subscribers level by level. */
static void fill_least_loaded(struct plan *plan, uint32_t topic, uint32_t free_count) {
    uint32_t first = plan->topic_edges[topic];
    uint32_t count = plan->topic_edges[topic + 1] - first;
    struct level *levels = esk_alloc(count * sizeof(*levels));
    for (uint32_t i = 0; i < count; i++) {
        levels[i] = (struct level){first + i, plan->loads[plan->edges[first + i].member]};
    }
    qsort(levels, count, sizeof(*levels), compare_levels);
    uint32_t wide = 1;
    uint64_t left = free_count;
    while (wide < count && (uint64_t)wide * (levels[wide].load - levels[wide - 1].load) <= left) {
        left -= (uint64_t)wide * (levels[wide].load - levels[wide - 1].load);
        wide++;
    }
    uint32_t top = levels[wide - 1].load + (uint32_t)(left / wide);
    for (uint32_t i = 0; i < wide; i++) {
        uint32_t more = top - levels[i].load + (i < left % wide);
        plan->edges[levels[i].edge].now += more;
        plan->loads[plan->edges[levels[i].edge].member] += more;
    }
    free(levels);
}

struct order {
    uint32_t topic;
    uint32_t readers;
};

static int compare_orders(const void *a, const void *b) {
    const struct order *left = a;
    const struct order *right = b;
    if (left->readers != right->readers) {
        return left->readers < right->readers ? -1 : 1;
    }
    return left->topic < right->topic ? -1 : left->topic > right->topic;
}

/* Counts the partitions that members keep, and gives the rest to the least loaded members. Topics
 * with few subscribers are distributed first. */
static void assign_unowned(struct plan *plan) {
    const struct esk_membership *membership = plan->membership;
    uint32_t *unowned = esk_alloc_zeroed(membership->topic_count + 1, sizeof(uint32_t));
    struct order *order = esk_alloc((membership->topic_count + 1) * sizeof(*order));
    for (uint32_t t = 0; t < membership->topic_count; t++) {
        const struct esk_group_topic *topic = &membership->topics[t];
        look_up(plan, t, false);
        for (uint32_t p = 0; p < topic->partition_count; p++) {
            uint32_t edge = edge_of(plan, topic->owners[p]);
            if (edge == NO_EDGE) {
                unowned[t]++;
            } else {
                plan->edges[edge].before++;
                plan->edges[edge].now++;
                plan->loads[topic->owners[p]]++;
            }
        }
        look_up(plan, t, true);
        order[t] = (struct order){t, plan->topic_edges[t + 1] - plan->topic_edges[t]};
    }
    qsort(order, membership->topic_count, sizeof(*order), compare_orders);
    for (uint32_t i = 0; i < membership->topic_count; i++) {
        if (order[i].readers > 0 && unowned[order[i].topic] > 0) {
            fill_least_loaded(plan, order[i].topic, unowned[order[i].topic]);
        }
    }
    free(unowned);
    free(order);
}

/* --- Step 2: balance the members' partition counts --- */

/* Runs one step of the search for less loaded members: adds every member that could receive a
 * partition of the topic of the edge `given`. */
static void reach(struct plan *plan, uint32_t given) {
    uint32_t topic = plan->edges[given].topic;
    plan->topic_seen[topic] = true;
    for (uint32_t e = plan->topic_edges[topic]; e < plan->topic_edges[topic + 1]; e++) {
        uint32_t member = plan->edges[e].member;
        if (!plan->member_seen[member] && !plan->balanced[member]) {
            plan->member_seen[member] = true;
            plan->given[member] = given;
            plan->taken[member] = e;
            plan->reached[plan->reached_count++] = member;
        }
    }
}

/* Finds the members that the source can pass a partition to, directly or along a chain. Newly
 * gained partitions are passed on first, because those move in any case. */
static void search(struct plan *plan, uint32_t source) {
    memset(plan->member_seen, 0, plan->membership->member_count);
    memset(plan->topic_seen, 0, plan->membership->topic_count);
    plan->reached[0] = source;
    plan->reached_count = 1;
    plan->member_seen[source] = true;
    uint32_t all = plan->membership->member_count - plan->balanced_count;
    for (uint32_t i = 0; i < plan->reached_count; i++) {
        uint32_t from = plan->reached[i];
        for (unsigned pass = 0; pass < 2; pass++) {
            for (uint32_t k = plan->member_first[from];
                 k < plan->member_first[from + 1] && plan->reached_count < all; k++) {
                uint32_t given = plan->member_edges[k];
                const struct edge *edge = &plan->edges[given];
                bool has = pass == 0 ? edge->now > edge->before : edge->now > 0;
                if (has && !plan->topic_seen[edge->topic]) {
                    reach(plan, given);
                }
            }
        }
    }
}

/* Returns how many partitions can be passed along the chain from the source to this member. */
static uint32_t chain_room(const struct plan *plan, uint32_t source, uint32_t member) {
    uint32_t room = UINT32_MAX;
    while (member != source) {
        const struct edge *given = &plan->edges[plan->given[member]];
        room = ESK_MIN(given->now, room);
        member = given->member;
    }
    return room;
}

static void give(struct plan *plan, uint32_t source, uint32_t member, uint32_t count) {
    plan->loads[source] -= count;
    plan->loads[member] += count;
    while (member != source) {
        plan->edges[plan->taken[member]].now += count;
        plan->edges[plan->given[member]].now -= count;
        member = plan->edges[plan->given[member]].member;
    }
}

/* Moves partitions from the source to reachable members that have at least two fewer, least loaded
 * first. Moves as many as take neither member past the mean, or else a single partition. Returns
 * false if nothing could be moved. */
static bool move_from_overloaded(struct plan *plan, uint32_t source) {
    uint64_t sum = 0;
    uint32_t count = 0;
    struct level *levels = esk_alloc(plan->reached_count * sizeof(*levels));
    for (uint32_t i = 0; i < plan->reached_count; i++) {
        uint32_t load = plan->loads[plan->reached[i]];
        sum += load;
        if (load + 2 <= plan->loads[source]) {
            levels[count++] = (struct level){plan->reached[i], load};
        }
    }
    qsort(levels, count, sizeof(*levels), compare_levels);
    uint32_t low = (uint32_t)(sum / plan->reached_count);
    uint32_t high = low + (sum % plan->reached_count > 0);
    bool gave = false;
    for (uint32_t i = 0; i < count && plan->loads[source] >= levels[i].load + 2; i++) {
        uint32_t room = chain_room(plan, source, levels[i].edge);
        uint32_t more = plan->loads[source] > high ? plan->loads[source] - high : 0;
        uint32_t lack = levels[i].load < low ? low - levels[i].load : 0;
        uint32_t amount = ESK_MIN(more, lack);
        amount = ESK_MIN(amount, room);
        if (amount == 0 && room > 0 && !gave) {
            give(plan, source, levels[i].edge, 1);
            gave = true;
            break; /* Another member may be the most loaded now. */
        }
        if (amount > 0) {
            give(plan, source, levels[i].edge, amount);
            gave = true;
        }
    }
    free(levels);
    return gave;
}

static uint32_t most_loaded(const struct plan *plan) {
    uint32_t count = plan->membership->member_count;
    uint32_t most = count;
    for (uint32_t m = 0; m < count; m++) {
        if (!plan->balanced[m] && (most == count || plan->loads[m] > plan->loads[most])) {
            most = m;
        }
    }
    return most;
}

static void even_out(struct plan *plan) {
    uint32_t source;
    while ((source = most_loaded(plan)) < plan->membership->member_count) {
        search(plan, source);
        if (!move_from_overloaded(plan, source)) {
            for (uint32_t i = 0; i < plan->reached_count; i++) {
                plan->balanced[plan->reached[i]] = true;
            }
            plan->balanced_count += plan->reached_count;
        }
    }
}

/* --- Step 3: undo unnecessary moves --- */

/* Undoes a move if one member gained and another lost partitions of the topic, and the gaining
 * member has exactly one partition more in total. The two members merely swap their counts. Returns
 * whether anything changed. */
static bool take_back(struct plan *plan, uint32_t topic) {
    bool changed = false;
    uint32_t end = plan->topic_edges[topic + 1];
    for (uint32_t l = plan->topic_edges[topic]; l < end; l++) {
        struct edge *lost = &plan->edges[l];
        for (uint32_t g = plan->topic_edges[topic]; g < end && lost->now < lost->before; g++) {
            struct edge *gained = &plan->edges[g];
            if (gained->now > gained->before &&
                plan->loads[gained->member] == plan->loads[lost->member] + 1) {
                gained->now--;
                lost->now++;
                plan->loads[gained->member]--;
                plan->loads[lost->member]++;
                changed = true;
            }
        }
    }
    return changed;
}

static void take_moves_back(struct plan *plan) {
    for (bool changed = true; changed;) {
        changed = false;
        for (uint32_t t = 0; t < plan->membership->topic_count; t++) {
            changed |= take_back(plan, t);
        }
    }
}

/* --- Step 4: spread each topic over its subscribers --- */

/* Returns by how much the number of moved partitions changes if one passes between the edges. */
static int added_moves(const struct edge *from, const struct edge *to) {
    return (to->now >= to->before) - (from->now > from->before);
}

/* Passes a partition from `many` to `few`, in return for one of the topic in which the receiver is
 * furthest ahead. Only members with the same topics swap, which keeps the group balanced. */
static bool swap(struct plan *plan, struct edge *many, struct edge *few) {
    const uint32_t *mine = &plan->member_edges[plan->member_first[many->member]];
    const uint32_t *theirs = &plan->member_edges[plan->member_first[few->member]];
    const uint32_t count = plan->membership->members[many->member].topic_count;
    struct edge *from = nullptr, *to = nullptr;
    uint32_t lead = many->now == few->now + 1; /* A swap must narrow one of the differences. */
    if (count != plan->membership->members[few->member].topic_count) {
        return false;
    }
    plan->spread_steps += count;
    for (uint32_t i = 0; i < count; i++) {
        struct edge *giver = &plan->edges[theirs[i]], *taker = &plan->edges[mine[i]];
        if (giver->topic != taker->topic) {
            return false;
        }
        if (giver->now > taker->now + lead &&
            added_moves(many, few) + added_moves(giver, taker) <= 0) {
            lead = giver->now - taker->now;
            from = giver;
            to = taker;
        }
    }
    if (from != nullptr) {
        many->now--;
        few->now++;
        from->now--;
        to->now++;
    }
    return from != nullptr;
}

/* Returns whether a member that gains partitions of the topic has swapped any. */
static bool spread_topic(struct plan *plan, uint32_t topic) {
    struct edge *first = &plan->edges[plan->topic_edges[topic]];
    struct edge *end = &plan->edges[plan->topic_edges[topic + 1]];
    bool changed = false;
    for (struct edge *many = first; many < end; many++) {
        for (struct edge *few = first;
             few < end && many->now > many->before && plan->spread_steps++ < SPREAD_STEPS_MAX;
             few++) {
            while (many->now > few->now && plan->spread_steps < SPREAD_STEPS_MAX &&
                   swap(plan, many, few)) {
                changed = true;
            }
        }
    }
    return changed;
}

static void spread_topics(struct plan *plan) {
    for (bool changed = plan->membership->topic_count > 1; changed;) {
        changed = false;
        for (uint32_t t = 0; t < plan->membership->topic_count; t++) {
            changed |= spread_topic(plan, t);
        }
    }
}

/* --- Step 5: turn the counts into concrete partitions --- */

static void topic_partition(struct plan *plan, uint32_t position) {
    struct esk_group_topic *topic = &plan->membership->topics[position];
    look_up(plan, position, false);
    for (uint32_t p = 0; p < topic->partition_count; p++) {
        uint32_t edge = edge_of(plan, topic->owners[p]);
        if (edge != NO_EDGE && plan->edges[edge].now > 0) {
            plan->edges[edge].now--;
        } else {
            topic->owners[p] = ESK_NO_OWNER;
        }
    }
    uint32_t edge = plan->topic_edges[position];
    for (uint32_t p = 0; p < topic->partition_count; p++) {
        while (edge < plan->topic_edges[position + 1] && plan->edges[edge].now == 0) {
            edge++;
        }
        if (topic->owners[p] == ESK_NO_OWNER && edge < plan->topic_edges[position + 1]) {
            topic->owners[p] = plan->edges[edge].member;
            plan->edges[edge].now--;
        }
    }
    look_up(plan, position, true);
}

void esk_membership_assign(struct esk_membership *membership) {
    struct plan plan;
    plan_init(&plan, membership);
    assign_unowned(&plan);
    even_out(&plan);
    take_moves_back(&plan);
    spread_topics(&plan);
    take_moves_back(&plan);
    for (uint32_t t = 0; t < membership->topic_count; t++) {
        topic_partition(&plan, t);
    }
    plan_fini(&plan);
}
