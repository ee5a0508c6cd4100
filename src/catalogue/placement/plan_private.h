/* SPDX-License-Identifier: Apache-2.0 */
/* What plan.c, plan_disks.c and plan_spread.c share. */
#pragma once

#include "catalogue/placement/plan.h"

static inline bool eski_plan_is_open(const struct esk_plan_node *node) {
    return node->is_available && node->member->state == ESK_NODE_ACTIVE;
}

static inline bool eski_plan_is_alive(const struct esk_plan_node *node) {
    return node->is_available || node->is_full;
}

static inline bool eski_plan_share_rack(const struct esk_plan_node *a,
                                        const struct esk_plan_node *b) {
    return strcmp(a->member->rack, b->member->rack) == 0;
}

/* Returns a number without a pattern that is the same in every process, for breaking ties. */
static inline uint64_t eski_plan_scramble(uint64_t number) {
    number = (number ^ number >> 31) * UINT64_C(0x9e3779b97f4a7c15);
    number = (number ^ number >> 29) * UINT64_C(0xd6e8feb86659fd93);
    return number ^ number >> 32;
}

/* Returns whether the node may get the only replica of a group that is now on the nodes in
 * `holders`, a bit for each index of plan->nodes. While a replaced node is still a member, its
 * successor gets only that node's own: the successor may be a start without the volume, and then
 * soon be gone. */
bool eski_plan_may_hold_alone(const struct esk_plan *plan, const struct esk_plan_node *node,
                              uint16_t holders);

/* Offers `next` to plan->accept, and updates the nodes' loads and space if it is adopted. */
bool eski_plan_propose(struct esk_plan *plan, const struct esk_placement *old,
                       struct esk_placement *next, enum esk_move_reason reason);

/* Returns whether the node stays below the threshold with one more replica of that size. With
 * for_balance, the node must stay an eighth below it. */
bool eski_plan_stays_below(const struct esk_plan *plan, const struct esk_plan_node *node,
                           uint64_t size_bytes, bool for_balance);

/* The nodes of a new partition as indexes into plan->nodes, the preferred leader first. */
struct eski_plan_row {
    uint8_t count, voter_count;
    uint8_t nodes[ESK_NODES_MAX];
};

/* Rearranges the rows of the partitions from `from` on. Every node keeps its numbers of replicas
 * and leaders, and no row loses a rack. */
void eski_plan_spread(struct esk_plan *plan, const struct esk_topic_groups *groups, uint32_t from,
                      struct eski_plan_row *rows);
