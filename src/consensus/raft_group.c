/* SPDX-License-Identifier: Apache-2.0 */
/* Tracks a replica's last, stored, committed and applied indexes. For the only member of a group
 * these indexes implement all of Raft, because its own vote is a majority. A campaign raises the
 * term. Once the term is stored, the replica leads and appends an ESK_ENTRY_TERM. From that entry
 * on, storing an entry commits it and all earlier entries (Raft thesis, 3.6.2). In larger groups,
 * peers.c supplies the term, role and commit index. */
#include "consensus/raft_group_private.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/mutation.h"

#include <stdlib.h>

/* Returns the commit index to start with. A leader submits a configuration only after applying the
 * previous one, so every configuration in a log except the newest is committed. Without this
 * inference, a restarted replica might count votes under a configuration that is two changes
 * old. */
static uint64_t commit_index_at_start(const struct esk_raft_group_start *start) {
    uint64_t commit_index = start->applied_index;
    uint64_t newest_index = start->applied_index;
    for (size_t i = 0; i < start->entry_count; i++) {
        if (start->entries[i].kind == ESK_ENTRY_CONFIGURATION &&
            !ESK_MUTATED(CONFIGURATION_FORGOTTEN)) {
            commit_index = newest_index;
            newest_index = start->applied_index + 1 + i;
        }
    }
    return ESK_MAX(start->state->commit_index, commit_index);
}

struct esk_raft_group *esk_raft_group_create(const struct esk_raft_group_start *start) {
    const struct esk_raft_group_state *state = start->state;
    ESK_ASSERT(state->replica != 0);
    ESK_ASSERT(start->applied_term <= state->term);
    struct esk_raft_group *group = esk_alloc(sizeof(*group));
    *group = (struct esk_raft_group){
        .replica = state->replica,
        .term = state->term,
        .last_index = start->applied_index + start->entry_count,
        .stored_index = start->applied_index + start->entry_count,
        .commit_index = start->applied_index,
        .applied_index = start->applied_index,
        .configuration_index = state->configuration.index,
    };
    if (state->voted_for == ESK_VOTE_LOST && !ESK_MUTATED(LOSS_FORGOTTEN)) {
        eski_raft_peers_create_lost(group, &state->configuration);
    } else if (!esk_raft_group_state_is_alone(state) || start->entry_count > 0) {
        group->commit_index = commit_index_at_start(start);
        eski_raft_peers_create(group,
                               (struct eski_raft_start){.voted_for = state->voted_for,
                                                        .applied_term = start->applied_term,
                                                        .configuration = &state->configuration,
                                                        .entries = start->entries,
                                                        .entry_count = start->entry_count});
    }
    return group;
}

void esk_raft_group_destroy(struct esk_raft_group *group) {
    if (group->peers != nullptr) {
        eski_raft_peers_destroy(group->peers);
    }
    free(group);
}

/* --- Building the update for the caller --- */

static uint64_t committed_here(const struct esk_raft_group *group) {
    return ESK_MIN(group->commit_index, group->stored_index);
}

void esk_raft_group_update(struct esk_raft_group *group, struct esk_raft_update *update) {
    struct eski_raft_peers *peers = group->peers;
    if (peers != nullptr && group->role == ESK_ROLE_LEADER &&
        peers->library_stored_index != group->stored_index) {
        eski_raft_peers_step(group, (struct eski_raft_step){.action = ESKI_ACTION_NONE});
    }
    ESK_ASSERT(group->applied_index <= group->commit_index);
    ESK_ASSERT(group->commit_index <= group->last_index);
    *update = (struct esk_raft_update){.apply_index = committed_here(group)};
    if (group->append_index != 0) {
        update->append_index = group->append_index;
        update->append_count = (uint32_t)(group->last_index + 1 - group->append_index);
        update->append_term_entry = group->role == ESK_ROLE_LEADER;
    }
    update->store_state = group->store_state;
    group->store_state = false;
    group->append_index = 0;
}

void esk_raft_group_fill_state(const struct esk_raft_group *group,
                               struct esk_raft_group_state *state) {
    state->replica = group->replica;
    state->term = group->term;
    state->voted_for = group->peers != nullptr ? group->peers->voted_for : group->replica;
    state->commit_index = committed_here(group);
    state->configuration = esk_raft_group_configuration(group);
    if (ESK_MUTATED(VOTE_FORGOTTEN)) {
        state->voted_for = 0;
    }
}

/* --- Submitting, storing and applying entries --- */

bool esk_raft_group_can_submit(const struct esk_raft_group *group) {
    return eski_raft_group_is_established(group) &&
           (group->peers == nullptr || !group->peers->hands_over);
}

uint64_t esk_raft_group_submit(struct esk_raft_group *group) {
    ESK_ASSERT(esk_raft_group_can_submit(group));
    if (group->peers != nullptr) {
        group->peers->entries.asked++;
    }
    return ++group->last_index;
}

void esk_raft_group_entry_stored(struct esk_raft_group *group) {
    struct eski_raft_peers *peers = group->peers;
    if (peers == nullptr) {
        ESK_ASSERT(group->stored_index < group->last_index);
        group->commit_index = ++group->stored_index;
        return;
    }
    ESK_ASSERT(peers->entries.stored < peers->entries.asked);
    if (++peers->entries.stored > peers->entries_before_cut) {
        group->stored_index = group->last_index - (peers->entries.asked - peers->entries.stored);
    }
    if (ESK_MUTATED(UNSTORED_COUNTS)) {
        group->stored_index = group->last_index;
    }
}

void esk_raft_group_state_stored(struct esk_raft_group *group) {
    struct eski_raft_peers *peers = group->peers;
    if (peers == nullptr) {
        ESK_ASSERT(group->role == ESK_ROLE_CANDIDATE);
        group->role = ESK_ROLE_LEADER;
        group->append_index = group->term_index = ++group->last_index;
        return;
    }
    ESK_ASSERT(peers->states.stored < peers->states.asked);
    if (++peers->states.stored == peers->configuration_state) {
        peers->stored_configuration_index = peers->configuration.index;
    }
}

void esk_raft_group_applied(struct esk_raft_group *group, uint64_t index) {
    ESK_ASSERT(index >= group->applied_index);
    ESK_ASSERT(index <= committed_here(group));
    group->applied_index = index;
}

void esk_raft_group_compact_log(struct esk_raft_group *group, uint64_t index) {
    ESK_ASSERT(index <= group->applied_index);
    if (group->peers != nullptr && index > group->peers->compacted_index) {
        group->peers->compacted_index = index;
    }
}

/* --- Querying the group's state --- */

struct esk_configuration esk_raft_group_configuration(const struct esk_raft_group *group) {
    if (group->peers != nullptr) {
        return group->peers->configuration;
    }
    struct esk_configuration configuration = esk_configuration_of_one(group->replica);
    configuration.index = group->configuration_index;
    return configuration;
}

bool esk_raft_group_is_alone(const struct esk_raft_group *group) {
    return group->peers == nullptr;
}

bool esk_raft_group_is_lost(const struct esk_raft_group *group) {
    return group->peers != nullptr && group->peers->raft == nullptr;
}

enum esk_role esk_raft_group_role(const struct esk_raft_group *group) {
    return group->role;
}

uint64_t esk_raft_group_replica(const struct esk_raft_group *group) {
    return group->replica;
}

uint64_t esk_raft_group_leader_replica(const struct esk_raft_group *group) {
    if (group->role == ESK_ROLE_LEADER) {
        return group->replica;
    }
    return group->peers != nullptr ? group->peers->leader : 0;
}

uint32_t esk_raft_group_leader(const struct esk_raft_group *group) {
    return esk_replica_node(esk_raft_group_leader_replica(group));
}

uint64_t esk_raft_group_term(const struct esk_raft_group *group) {
    return group->term;
}

uint64_t esk_raft_group_last_index(const struct esk_raft_group *group) {
    return group->last_index;
}

uint64_t esk_raft_group_commit_index(const struct esk_raft_group *group) {
    return group->commit_index;
}
