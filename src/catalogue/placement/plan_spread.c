/* SPDX-License-Identifier: Apache-2.0 */
/* Spreads a topic's new partitions beyond what counting achieves. A partition's journal is its
 * group id modulo the number of journals. Nodes that take turns therefore get partitions of the
 * same journal, and always the same peers: six nodes would form the sets 1,2,3 and 4,5,6, and use
 * one of two journals each.
 *
 * Two partitions exchange all their nodes, or one follower each, whenever that lowers a sum of
 * squares. The squares are those of each node's replicas and leaders per journal, and of the
 * partitions per pair of a leader and a follower. */
#include "catalogue/placement/plan_private.h"

#include "base/min_max.h"

#include <stdlib.h>

#define TRIES_PER_PARTITION 64
/* Limits the time for a huge topic, whose partitions still get two tries each. */
#define TRIES_MAX 200000
#define REPLICA_WEIGHT 4 /* The journals' load matters most. */

struct tally {
    struct esk_plan *plan;
    uint32_t *replicas, *leaders; /* Indexed by journal, then node. */
    uint32_t pairs[ESK_NODES_MAX][ESK_NODES_MAX];
};

/* Adds 1 or -1 to the count, and returns by how much its square grows. */
static int64_t step(uint32_t *count, int sign) {
    int64_t growth = 2 * (int64_t)sign * *count + 1;
    *count += (uint32_t)sign;
    return growth;
}

static int64_t count_row(struct tally *tally, const struct eski_plan_row *row, uint64_t group_id,
                         int sign) {
    size_t journal = group_id % tally->plan->journal_count * ESK_NODES_MAX;
    int64_t growth = step(&tally->leaders[journal + row->nodes[0]], sign);
    for (uint32_t i = 0; i < row->count; i++) {
        growth += REPLICA_WEIGHT * step(&tally->replicas[journal + row->nodes[i]], sign);
        growth += i > 0 ? step(&tally->pairs[row->nodes[0]][row->nodes[i]], sign) : 0;
    }
    return growth;
}

static void count_existing(struct tally *tally, uint64_t group_id) {
    const struct esk_placement placement =
        esk_catalogue_placement(tally->plan->catalogue, group_id);
    struct eski_plan_row row = {0};
    for (uint32_t i = 0; i < placement.count; i++) {
        const struct esk_plan_node *node = esk_plan_node(tally->plan, placement.replicas[i].node);
        if (node != nullptr && !placement.replicas[i].is_leaving) {
            row.nodes[row.count++] = (uint8_t)(node - tally->plan->nodes);
        }
    }
    if (row.count > 0) {
        (void)count_row(tally, &row, group_id, 1);
    }
}

/* Returns whether `node` is as good as the node at this place of the row. */
static bool can_stand_in(const struct esk_plan *plan, const struct eski_plan_row *row, uint32_t at,
                         uint8_t node) {
    const struct esk_plan_node *old = &plan->nodes[row->nodes[at]], *next = &plan->nodes[node];
    int rack_growth = 0;
    for (uint32_t i = 0; i < row->count; i++) {
        const struct esk_plan_node *other = &plan->nodes[row->nodes[i]];
        if (other == next) {
            return false;
        }
        rack_growth += i == at ? 0
                               : (int)eski_plan_share_rack(other, next) -
                                     (int)eski_plan_share_rack(other, old);
    }
    return rack_growth == 0 && old->is_available == next->is_available &&
           old->member->state == next->member->state;
}

/* Returns false if the exchange that `dice` selects is not allowed. */
static bool exchange(const struct esk_plan *plan, struct eski_plan_row rows[2], uint32_t dice) {
    const struct eski_plan_row first = rows[0];
    if (dice % 4 == 0 || first.count == 1) {
        rows[0] = rows[1];
        rows[1] = first;
        return true;
    }
    uint32_t a = 1 + (dice >> 8) % (first.count - 1u), b = 1 + (dice >> 16) % (first.count - 1u);
    if (!can_stand_in(plan, &rows[0], a, rows[1].nodes[b]) ||
        !can_stand_in(plan, &rows[1], b, first.nodes[a])) {
        return false;
    }
    rows[0].nodes[a] = rows[1].nodes[b];
    rows[1].nodes[b] = first.nodes[a];
    return true;
}

static int64_t replace_rows(struct tally *tally, const struct eski_plan_row old[2],
                            const struct eski_plan_row next[2], const uint64_t group_ids[2]) {
    int64_t growth = 0;
    for (int i = 0; i < 2; i++) {
        growth += count_row(tally, &old[i], group_ids[i], -1);
        growth += count_row(tally, &next[i], group_ids[i], 1);
    }
    return growth;
}

void eski_plan_spread(struct esk_plan *plan, const struct esk_topic_groups *groups, uint32_t from,
                      struct eski_plan_row *rows) {
    uint64_t count = groups->count - from;
    if (count < 2) {
        return;
    }
    size_t cells = (size_t)plan->journal_count * ESK_NODES_MAX;
    struct tally tally = {.plan = plan,
                          .replicas = esk_alloc_zeroed(cells, sizeof(uint32_t)),
                          .leaders = esk_alloc_zeroed(cells, sizeof(uint32_t))};
    for (uint32_t p = 0; p < groups->count; p++) {
        if (p < from) {
            count_existing(&tally, esk_partition_group(groups, p));
        } else {
            (void)count_row(&tally, &rows[p - from], esk_partition_group(groups, p), 1);
        }
    }
    uint64_t tries = count * TRIES_PER_PARTITION;
    tries = tries < TRIES_MAX ? tries : ESK_MAX(TRIES_MAX, 2 * count);
    for (uint64_t i = 0; i < tries; i++) {
        uint64_t dice = eski_plan_scramble(groups->first << 32 | i);
        uint32_t p = (uint32_t)(i % count);
        uint32_t q = (uint32_t)((p + 1 + (dice >> 32) % (count - 1)) % count);
        const uint64_t ids[2] = {esk_partition_group(groups, from + p),
                                 esk_partition_group(groups, from + q)};
        const struct eski_plan_row old[2] = {rows[p], rows[q]};
        struct eski_plan_row next[2] = {rows[p], rows[q]};
        if (!exchange(plan, next, (uint32_t)dice)) {
            continue;
        }
        if (replace_rows(&tally, old, next, ids) < 0) {
            rows[p] = next[0];
            rows[q] = next[1];
        } else {
            (void)replace_rows(&tally, next, old, ids);
        }
    }
    free(tally.replicas);
    free(tally.leaders);
}
