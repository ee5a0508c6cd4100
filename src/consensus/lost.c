/* SPDX-License-Identifier: Apache-2.0 */
/* Marks replicas as lost when the caller has found that they lost entries or votes. */
#include "consensus/raft_group_private.h"

#include "base/assert.h"
#include "base/memory.h"

void eski_raft_peers_create_lost(struct esk_raft_group *group,
                                 const struct esk_configuration *configuration) {
    group->peers = esk_alloc(sizeof(*group->peers));
    *group->peers = (struct eski_raft_peers){
        .configuration = *configuration,
        .voted_for = ESK_VOTE_LOST,
        .compacted_index = group->applied_index,
        .entries.asked = group->last_index - group->stored_index,
        .stored_configuration_index = configuration->index,
    };
    group->role = ESK_ROLE_FOLLOWER;
}

void esk_raft_group_mark_lost(struct esk_raft_group *group, bool commits_all) {
    if (group->peers == nullptr) {
        const struct esk_configuration alone = esk_raft_group_configuration(group);
        eski_raft_peers_create_lost(group, &alone);
    }
    eski_raft_peers_give_up(group);
    group->peers->voted_for = ESK_VOTE_LOST;
    group->peers->vote_state = eski_raft_peers_request_store(group);
    if (commits_all) {
        group->commit_index = group->last_index;
    }
}

bool esk_raft_group_is_marked_lost(const struct esk_raft_group *group) {
    return group->peers != nullptr && group->peers->voted_for == ESK_VOTE_LOST;
}

void esk_raft_group_rename(struct esk_raft_group *group, uint64_t replica) {
    ESK_ASSERT(esk_raft_group_is_lost(group));
    group->replica = replica;
}
