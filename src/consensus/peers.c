/* SPDX-License-Identifier: Apache-2.0 */
/* Drives a replica that has peers: passes events to raft-rs, and records the outcome in the group's
 * indexes and next update. A replica becomes lost if it lacks entries that it once acknowledged, or
 * if raft-rs panics. Other groups are not affected. */
#include "consensus/raft_group_private.h"

#include "base/assert.h"
#include "base/memory.h"
#include "base/min_max.h"
#include "base/mutation.h"

#include <stdlib.h>

void eski_raft_peers_give_up(struct esk_raft_group *group) {
    struct eski_raft_peers *peers = group->peers;
    if (peers->raft != nullptr) {
        eski_raft_destroy(peers->raft);
    }
    peers->raft = nullptr;
    peers->leader = 0;
    peers->held_first = peers->held_end;
    group->role = ESK_ROLE_FOLLOWER;
    group->commit_index = ESK_MIN(group->commit_index, group->last_index);
}

void eski_raft_peers_create(struct esk_raft_group *group, struct eski_raft_start start) {
    start.replica = group->replica;
    start.term = group->term;
    start.commit_index = group->commit_index;
    start.applied_index = group->applied_index;
    start.leads = group->role == ESK_ROLE_LEADER;
    group->peers = esk_alloc(sizeof(*group->peers));
    *group->peers = (struct eski_raft_peers){
        .raft = eski_raft_create(&start),
        .configuration = *start.configuration,
        .voted_for = start.voted_for,
        .compacted_index = group->applied_index,
        .newest_round.number = group->round,
        .entries.asked = group->last_index - group->stored_index,
        .stored_configuration_index = start.configuration->index,
    };
    if (group->peers->raft == nullptr) {
        eski_raft_peers_give_up(group);
    }
}

void eski_raft_peers_destroy(struct eski_raft_peers *peers) {
    if (peers->raft != nullptr) {
        eski_raft_destroy(peers->raft);
    }
    free(peers->held);
    free(peers);
}

uint64_t eski_raft_peers_request_store(struct esk_raft_group *group) {
    if (!group->store_state) {
        group->store_state = true;
        group->peers->states.asked++;
    }
    return group->peers->states.asked;
}

/* --- Recording the outcome of a raft-rs step in the group --- */

static void record_append(struct esk_raft_group *group, const struct eski_raft_outcome *outcome) {
    struct eski_raft_peers *peers = group->peers;
    ESK_ASSERT(group->append_index == 0); /* The caller must have taken the previous update. */
    group->append_index = outcome->append_index;
    if (outcome->append_index <= group->last_index) {
        ESK_REACHED(ENTRIES_REPLACED);
        peers->entries_before_cut = peers->entries.asked;
    }
    if (outcome->append_index <= group->stored_index) {
        group->stored_index = outcome->append_index - 1;
    }
    peers->entries.asked += outcome->last_index + 1 - outcome->append_index;
}

/* Records an installed snapshot. The caller stores the whole state along with the snapshot, so the
 * next update need not set store_state. */
static void record_snapshot(struct esk_raft_group *group,
                            const struct esk_raft_snapshot_metadata *snapshot) {
    struct eski_raft_peers *peers = group->peers;
    peers->install_state = eski_raft_peers_request_store(group);
    peers->vote_state = peers->configuration_state = peers->install_state;
    group->store_state = false;
    group->stored_index = group->applied_index = snapshot->index;
    peers->compacted_index = snapshot->index;
    peers->entries_before_cut = peers->entries.asked;
    peers->configuration = snapshot->configuration;
}

/* Records a confirmed ReadIndex round. The oldest pending round is never overwritten; otherwise a
 * replica that applies slowly would never complete a round. */
static void record_round(struct esk_raft_group *group, struct eski_read_index_round round) {
    struct eski_raft_peers *peers = group->peers;
    peers->confirmed_round = esk_raft_group_confirmed_round(group);
    if (peers->oldest_round.number <= peers->confirmed_round) {
        peers->oldest_round = round;
    }
    peers->newest_round = round;
}

static void record_role(struct esk_raft_group *group, const struct eski_raft_outcome *outcome) {
    struct eski_raft_peers *peers = group->peers;
    if (outcome->term != group->term || outcome->voted_for != peers->voted_for) {
        peers->vote_state = eski_raft_peers_request_store(group);
    }
    if (outcome->role == ESK_ROLE_LEADER && group->role != ESK_ROLE_LEADER) {
        group->term_index = outcome->last_index;
        peers->change_index = 0;
        memset(peers->heard, 0, sizeof(peers->heard));
    }
    group->term = outcome->term;
    group->role = (uint8_t)outcome->role;
    peers->voted_for = outcome->voted_for;
    peers->leader = outcome->leader;
    peers->hands_over = outcome->hands_over;
}

bool eski_raft_peers_step(struct esk_raft_group *group, struct eski_raft_step step) {
    struct eski_raft_peers *peers = group->peers;
    if (peers == nullptr || peers->raft == nullptr) {
        return false;
    }
    step.last_index = group->last_index;
    step.stored_index = peers->library_stored_index = group->stored_index;
    step.applied_index = group->applied_index;
    step.compacted_index = peers->compacted_index;
    step.send = eski_outbox_add;
    step.context = peers;
    struct eski_raft_outcome outcome;
    if (!eski_raft_step(peers->raft, &step, &outcome)) {
        eski_raft_peers_give_up(group);
        return false;
    }
    ESK_ASSERT(outcome.term >= group->term);
    ESK_ASSERT(outcome.commit_index >= group->commit_index);
    record_role(group, &outcome);
    if (outcome.append_index != 0) {
        record_append(group, &outcome);
    }
    if (outcome.installed) {
        ESK_ASSERT(step.snapshot != nullptr);
        record_snapshot(group, step.snapshot);
    }
    if (outcome.round != 0) {
        record_round(group, (struct eski_read_index_round){outcome.round, outcome.round_index});
    }
    group->last_index = peers->library_last_index = outcome.last_index;
    group->commit_index = outcome.commit_index;
    eski_outbox_hold(group);
    return outcome.installed;
}

/* --- Passing events to raft-rs --- */

static void step_with(struct esk_raft_group *group, enum eski_action action, uint64_t number) {
    eski_raft_peers_step(group, (struct eski_raft_step){.action = action, .number = number});
}

/* Returns true if the replica has no peers or is still storing a snapshot. Also returns true for a
 * sole voter with unstored entries: that voter would win an election at once, and raft-rs assumes
 * that a new leader's log is stored, which normally holds because vote requests wait for it. */
static bool ignores_messages(const struct esk_raft_group *group) {
    const struct eski_raft_peers *peers = group->peers;
    if (peers == nullptr || peers->install_state > peers->states.stored) {
        return true;
    }
    return group->role != ESK_ROLE_LEADER && group->stored_index < group->last_index &&
           esk_configuration_voter_count(&peers->configuration) == 1 &&
           esk_configuration_has_voter(&peers->configuration, group->replica) &&
           !ESK_MUTATED(CAMPAIGN_BEFORE_STORED);
}

static void record_response(struct esk_raft_group *group, const struct esk_raft_message *message) {
    struct eski_raft_peers *peers = group->peers;
    int place = esk_configuration_find(&peers->configuration, message->from);
    if (place >= 0 && message->term == group->term) {
        struct eski_raft_peer *peer = &peers->heard[place];
        peer->answered = true;
        peer->stored_configuration |= message->configuration_index >= peers->configuration.index;
    }
}

void esk_raft_group_receive(struct esk_raft_group *group, const struct esk_raft_message *message,
                            const struct esk_entry *entries) {
    if (ignores_messages(group) || message->to != group->replica ||
        message->from == group->replica) {
        return;
    }
    /* A heartbeat's commit index never exceeds what the receiver has acknowledged. If it exceeds
     * the log, this replica has lost entries. */
    if (message->kind == ESK_RAFT_HEARTBEAT && message->commit_index > group->last_index) {
        eski_raft_peers_give_up(group);
        return;
    }
    record_response(group, message);
    eski_raft_peers_step(group, (struct eski_raft_step){.action = ESKI_ACTION_RECEIVE,
                                                        .message = message,
                                                        .entries = entries});
}

void esk_raft_group_heartbeat(struct esk_raft_group *group) {
    step_with(group, ESKI_ACTION_HEARTBEAT, 0);
}

void esk_raft_group_campaign(struct esk_raft_group *group) {
    if (group->peers == nullptr && group->role == ESK_ROLE_FOLLOWER) {
        group->term++;
        group->role = ESK_ROLE_CANDIDATE;
        group->store_state = true;
    } else if (!ignores_messages(group)) {
        step_with(group, ESKI_ACTION_CAMPAIGN, 0);
    }
}

void esk_raft_group_forget_leader(struct esk_raft_group *group) {
    step_with(group, ESKI_ACTION_DROP_LEADER, 0);
}

void esk_raft_group_report_unreachable(struct esk_raft_group *group, uint64_t replica) {
    step_with(group, ESKI_ACTION_UNREACHABLE, replica);
}

void esk_raft_group_transfer_leadership(struct esk_raft_group *group, uint64_t replica) {
    step_with(group, ESKI_ACTION_TRANSFER, replica);
}

uint64_t esk_raft_group_read_index(struct esk_raft_group *group) {
    if (!eski_raft_group_is_established(group)) {
        return 0;
    }
    step_with(group, ESKI_ACTION_CONFIRM, ++group->round);
    return group->round;
}

uint64_t esk_raft_group_confirmed_round(const struct esk_raft_group *group) {
    const struct eski_raft_peers *peers = group->peers;
    if (peers == nullptr || ESK_MUTATED(READ_UNCONFIRMED)) {
        return group->round;
    }
    if (peers->newest_round.index <= group->applied_index) {
        return peers->newest_round.number;
    }
    return peers->oldest_round.index <= group->applied_index ? peers->oldest_round.number
                                                             : peers->confirmed_round;
}

void esk_raft_group_shrink(struct esk_raft_group *group) {
    if (group->peers == nullptr) {
        return;
    }
    step_with(group, ESKI_ACTION_SHRINK, 0);
    eski_outbox_shrink(group->peers);
}

bool esk_raft_snapshot_metadata(const struct esk_raft_group *group, uint64_t index,
                                uint64_t log_term, struct esk_raft_snapshot_metadata *snapshot) {
    ESK_ASSERT(index <= group->applied_index);
    *snapshot = (struct esk_raft_snapshot_metadata){group->replica, group->term, index, log_term,
                                                    esk_raft_group_configuration(group)};
    const struct eski_raft_peers *peers = group->peers;
    return group->role == ESK_ROLE_LEADER && peers != nullptr &&
           peers->vote_state <= peers->states.stored && index > 0 &&
           index >= peers->configuration.index;
}

bool esk_raft_group_install_snapshot(struct esk_raft_group *group,
                                     const struct esk_raft_snapshot_metadata *snapshot) {
    return !ignores_messages(group) &&
           eski_raft_peers_step(
               group, (struct eski_raft_step){.action = ESKI_ACTION_INSTALL, .snapshot = snapshot});
}
