/* SPDX-License-Identifier: Apache-2.0 */
/* The part of the catalogue's state machine that covers Raft groups and the cluster. */
#pragma once

#include "catalogue/catalogue.h"

struct esk_raft_group_block {
    uint64_t first;
    struct esk_topic *topic;
};

/* The first function registers a topic's range of group ids that begins at `first`. The second
 * removes all of a topic's ranges, with their placements. */
void eski_raft_group_block_add(struct esk_catalogue *catalogue, uint64_t first,
                               struct esk_topic *topic);
void eski_raft_group_blocks_remove(struct esk_catalogue *catalogue, const struct esk_topic *topic);

enum esk_err eski_placements_apply(struct esk_catalogue *catalogue, struct esk_slice placements,
                                   struct esk_error *error);
/* Removes all members and placements. */
void eski_cluster_dissolve(struct esk_catalogue *catalogue);
void eski_cluster_snapshot(const struct esk_catalogue *catalogue,
                           void (*emit)(void *context, struct esk_slice payload), void *context);
