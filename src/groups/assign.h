/* SPDX-License-Identifier: Apache-2.0 */
/* The uniform assignor, which distributes partitions among a group's members: balance comes first
 * and stickiness second. It is pure and may run on any thread. With 10,000 partitions and 200
 * members it takes 1 to 2 ms, so it belongs on a helper thread and not in an event loop.
 *
 * Balanced: no move of a partition, directly or along a chain of members, can narrow a difference
 * of two or more between two members' partition counts. If all members subscribe to the same
 * topics, the counts differ by at most one.
 *
 * Sticky: a partition moves only when balance requires it, so a balanced assignment is unchanged.
 * If all members subscribe to the same topics, the number of moves is minimal.
 *
 * Spread: among members with the same topics, the partitions that move are chosen so that each
 * topic is shared evenly too.
 *
 * Every partition of a topic that has a subscriber gets an owner. */
#pragma once

#include "groups/membership.h"

/* Recomputes the partitions' owners from the members, the topics and the current owners. A
 * partition counts as unowned if it has ESK_NO_OWNER or if its owner no longer subscribes to the
 * topic. The result is deterministic. */
void esk_membership_assign(struct esk_membership *membership);
