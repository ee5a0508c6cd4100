/* SPDX-License-Identifier: Apache-2.0 */
/* Membership queries and membership changes (Raft thesis, 4). Each step changes one replica, or
 * enters or leaves a joint configuration, so the quorums before and after a step overlap. A step
 * takes effect when it is applied, and only then is the next step submitted. No step is taken that
 * would leave the group without a live majority.
 *
 * A replica counts as ready only if it has responded since the change was requested. Below feature
 * level 2, each entry changes one voter, so a move passes through four voters, and shrinking from
 * three to one passes through two. */
#include "consensus/raft_group_private.h"

#include "base/assert.h"
#include "base/mutation.h"

static struct esk_raft_member describe_replica(const struct esk_raft_group *group, uint32_t place) {
    const struct eski_raft_peers *peers = group->peers;
    uint64_t id = peers != nullptr ? peers->configuration.replicas[place] : group->replica;
    struct esk_raft_member replica = {
        .id = id,
        .node = esk_replica_node(id),
        .voter = peers == nullptr || esk_configuration_has_voter(&peers->configuration, id),
    };
    if (peers == nullptr || id == group->replica) {
        replica.match_index = group->stored_index;
        replica.is_current = group->stored_index == group->last_index &&
                             (peers == nullptr || peers->states.stored == peers->states.asked);
    } else if (group->role == ESK_ROLE_LEADER) {
        const struct eski_raft_peer *peer = &peers->heard[place];
        struct eski_raft_progress progress = eski_raft_progress(peers->raft, id);
        replica.match_index = progress.match_index;
        replica.is_behind = peer->answered && progress.next_index <= peers->compacted_index;
        replica.is_current = peer->stored_configuration &&
                             progress.match_index == group->last_index &&
                             progress.commit_index == group->commit_index;
    }
    return replica;
}

size_t esk_raft_group_replicas(const struct esk_raft_group *group, struct esk_raft_member *replicas,
                               size_t count) {
    uint32_t all = group->peers != nullptr ? group->peers->configuration.count : 1;
    for (uint32_t i = 0; i < all && i < count; i++) {
        replicas[i] = describe_replica(group, i);
    }
    return all;
}

void esk_raft_group_apply_configuration(struct esk_raft_group *group,
                                        const struct esk_configuration *configuration) {
    struct eski_raft_peers *peers = group->peers;
    ESK_ASSERT(peers != nullptr);
    esk_raft_group_applied(group, configuration->index);
    if (configuration->index <= peers->configuration.index) {
        return;
    }
    /* A joining replica lacks the initial configuration, so it must start from a snapshot and not
     * from index 1. */
    esk_raft_group_compact_log(group, 1);
    peers->configuration = *configuration;
    memset(peers->heard, 0, sizeof(peers->heard));
    peers->configuration_state =
        ESK_MUTATED(CONFIGURATION_FORGOTTEN) ? 0 : eski_raft_peers_request_store(group);
    eski_raft_peers_step(group, (struct eski_raft_step){.action = ESKI_ACTION_CONFIGURE,
                                                        .configuration = configuration});
    if (group->role != ESK_ROLE_FOLLOWER &&
        !esk_configuration_has_voter(configuration, group->replica) &&
        !ESK_MUTATED(REMOVED_LEADER_STAYS)) {
        esk_raft_group_forget_leader(group);
    }
    esk_raft_group_heartbeat(group);
}

/* --- Choosing the next step of a membership change --- */

/* Returns true if replica `id` is alive, has the latest configuration entry, and can catch up
 * without a snapshot (Raft thesis, 4.2.1). */
static bool keeps_up(const struct esk_raft_group *group, uint32_t live, uint64_t id) {
    const struct eski_raft_peers *peers = group->peers;
    int place = esk_configuration_find(&peers->configuration, id);
    if (place < 0 || id == group->replica) {
        return place >= 0;
    }
    struct esk_raft_member replica = describe_replica(group, (uint32_t)place);
    return (live >> place & 1) != 0 && !replica.is_behind &&
           replica.match_index >= peers->configuration.index;
}

static uint32_t count_keeping_up(const struct esk_raft_group *group, uint32_t live,
                                 const struct esk_configuration *configuration) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < configuration->count; i++) {
        uint64_t id = configuration->replicas[i];
        count += esk_configuration_has_voter(configuration, id) && keeps_up(group, live, id);
    }
    return count;
}

/* Returns true if every voter of `part` is a voter of `whole`. */
static bool has_voters_of(const struct esk_configuration *whole,
                          const struct esk_configuration *part) {
    for (uint32_t i = 0; i < part->count; i++) {
        uint64_t id = part->replicas[i];
        if (esk_configuration_has_voter(part, id) && !esk_configuration_has_voter(whole, id)) {
            return false;
        }
    }
    return true;
}

static bool change_learners(struct esk_configuration *next,
                            const struct esk_configuration *wanted) {
    for (uint32_t i = 0; i < next->count; i++) {
        uint64_t id = next->replicas[i];
        if (!esk_configuration_has_voter(next, id) && esk_configuration_find(wanted, id) < 0) {
            esk_configuration_remove(next, id);
            return true;
        }
    }
    for (uint32_t i = 0; i < wanted->count && next->count < ESK_REPLICAS_MAX; i++) {
        if (esk_configuration_find(next, wanted->replicas[i]) < 0) {
            esk_configuration_put(next, wanted->replicas[i], false);
            return true;
        }
    }
    return false;
}

/* Promotes one wanted learner that keeps up. Two voters are less available than one, so a single
 * voter that is growing to three or more waits until three replicas keep up. */
static bool add_voter(const struct esk_raft_group *group, uint32_t live,
                      struct esk_configuration *next, const struct esk_configuration *wanted) {
    if (esk_configuration_voter_count(next) == 1 && esk_configuration_voter_count(wanted) >= 3 &&
        count_keeping_up(group, live, wanted) < 3) {
        return false;
    }
    for (uint32_t i = 0; i < wanted->count; i++) {
        uint64_t id = wanted->replicas[i];
        if (esk_configuration_has_voter(wanted, id) && !esk_configuration_has_voter(next, id) &&
            keeps_up(group, live, id)) {
            esk_configuration_put(next, id, true);
            return true;
        }
    }
    return false;
}

/* Demotes one unwanted voter to learner. As a learner, the replica still receives the entry that
 * removes its vote, so it does not disrupt the group by campaigning. */
static bool demote_voter(const struct esk_raft_group *group, uint32_t live,
                         struct esk_configuration *next, const struct esk_configuration *wanted) {
    for (uint32_t i = 0; i < next->count; i++) {
        uint64_t id = next->replicas[i];
        if (id == group->replica || !esk_configuration_has_voter(next, id) ||
            esk_configuration_has_voter(wanted, id)) {
            continue;
        }
        struct esk_configuration rest = *next;
        esk_configuration_put(&rest, id, false);
        if (2 * count_keeping_up(group, live, &rest) > esk_configuration_voter_count(&rest)) {
            *next = rest;
            return true;
        }
    }
    return false;
}

/* --- Entering and leaving a joint configuration (Raft thesis, 4.3) --- */

/* Returns the configuration to aim for now. Wanted learners are promoted once they keep up.
 * Unwanted voters are demoted only when all wanted voters have been promoted. */
static struct esk_configuration choose_voters(const struct esk_raft_group *group, uint32_t live,
                                              const struct esk_configuration *wanted) {
    struct esk_configuration target = group->peers->configuration;
    for (uint32_t i = 0; i < target.count; i++) {
        uint64_t id = target.replicas[i];
        if (esk_configuration_has_voter(wanted, id) && keeps_up(group, live, id)) {
            esk_configuration_put(&target, id, true);
        }
    }
    bool is_complete = has_voters_of(&target, wanted);
    for (uint32_t i = 0; is_complete && i < target.count; i++) {
        uint64_t id = target.replicas[i];
        esk_configuration_put(&target, id, esk_configuration_has_voter(wanted, id));
    }
    return target;
}

/* Turns *next from the current configuration into the joint configuration that leads to `target`.
 * Returns false if the change has to wait. */
static bool enter_joint(const struct esk_raft_group *group, uint32_t live,
                        struct esk_configuration *next, const struct esk_configuration *target) {
    if (2 * count_keeping_up(group, live, target) <= esk_configuration_voter_count(target) ||
        (!esk_configuration_has_voter(target, group->replica) && has_voters_of(next, target))) {
        /* The target has no majority that keeps up, or this leader can transfer leadership
         * first. */
        return false;
    }
    ESK_REACHED(JOINT_CONFIGURATION);
    next->changing = ESK_MUTATED(JOINT_SKIPPED) ? 0 : next->learners ^ target->learners;
    next->learners = target->learners;
    return true;
}

/* Turns *next into the new half of the joint configuration. Returns false if this leader is being
 * removed and should transfer leadership first, so that no write has an unknown outcome. */
static bool leave_joint(const struct esk_raft_group *group, struct esk_configuration *next,
                        const struct esk_configuration *wanted) {
    *next = esk_configuration_new(next);
    return esk_configuration_has_voter(next, group->replica) ||
           esk_configuration_has_voter(wanted, group->replica) || !has_voters_of(next, wanted);
}

static bool submit_configuration(struct esk_raft_group *group, struct esk_configuration *next) {
    if (group->peers == nullptr) {
        ESK_REACHED(GROUP_GETS_PEERS);
        const struct esk_configuration alone = esk_raft_group_configuration(group);
        eski_raft_peers_create(
            group, (struct eski_raft_start){.voted_for = group->replica, .configuration = &alone});
    }
    eski_raft_peers_step(group,
                         (struct eski_raft_step){.action = ESKI_ACTION_SUBMIT_CONFIGURATION});
    next->index = group->peers->change_index = group->append_index;
    group->append_index = 0;
    return next->index != 0;
}

bool esk_raft_group_step_membership(struct esk_raft_group *group,
                                    const struct esk_configuration *wanted, uint32_t live,
                                    struct esk_configuration *next) {
    ESK_ASSERT(esk_configuration_voter_count(wanted) > 0);
    const struct eski_raft_peers *peers = group->peers;
    if (!esk_raft_group_can_submit(group) ||
        (peers != nullptr && peers->change_index > group->applied_index &&
         !ESK_MUTATED(TWO_CHANGES_AT_ONCE))) {
        return false;
    }
    *next = esk_raft_group_configuration(group);
    if (esk_configuration_is_joint(next)) {
        return leave_joint(group, next, wanted) && submit_configuration(group, next);
    }
    if (change_learners(next, wanted)) {
        return submit_configuration(group, next);
    }
    if (peers == nullptr) {
        return false;
    }
    const struct esk_configuration target = choose_voters(group, live, wanted);
    if (__builtin_popcount(next->learners ^ target.learners) > 1 &&
        !ESK_MUTATED(PASSES_THROUGH_TWO_VOTERS)) {
        return enter_joint(group, live, next, &target) && submit_configuration(group, next);
    }
    if (!has_voters_of(next, wanted)) {
        return add_voter(group, live, next, wanted) && submit_configuration(group, next);
    }
    return demote_voter(group, live, next, wanted) && submit_configuration(group, next);
}

/* Returns true if a majority of voters has stored the current configuration. Until then, a voter
 * that restarts may still need the vote of a removed replica. */
static bool is_stored_by_majority(const struct esk_raft_group *group) {
    const struct eski_raft_peers *peers = group->peers;
    const struct esk_configuration *configuration = &peers->configuration;
    uint32_t count = 0;
    for (uint32_t i = 0; i < configuration->count; i++) {
        uint64_t id = configuration->replicas[i];
        bool stored = id == group->replica
                          ? peers->stored_configuration_index == configuration->index
                          : peers->heard[i].stored_configuration;
        count += stored && esk_configuration_has_voter(configuration, id);
    }
    return 2 * count > esk_configuration_voter_count(configuration);
}

bool esk_raft_group_has_membership(const struct esk_raft_group *group,
                                   const struct esk_configuration *wanted) {
    struct esk_configuration now = esk_raft_group_configuration(group);
    if (!eski_raft_group_is_established(group) || now.count != wanted->count ||
        esk_configuration_is_joint(&now) || !has_voters_of(&now, wanted) ||
        !has_voters_of(wanted, &now)) {
        return false;
    }
    for (uint32_t i = 0; i < now.count; i++) {
        if (esk_configuration_find(wanted, now.replicas[i]) < 0) {
            return false;
        }
    }
    return group->peers == nullptr ||
           (group->peers->change_index <= group->applied_index && is_stored_by_majority(group));
}
