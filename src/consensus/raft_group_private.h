/* SPDX-License-Identifier: Apache-2.0 */
/* A replica's internal state: its log indexes, which suffice for the only member of a group, and
 * the additional state for a group with several members. */
#pragma once

#include "consensus/raft_private.h"

/* Counts requested and completed writes. Writes complete in request order, so the two counts
 * identify which writes are durable. */
struct eski_write_counts {
    uint64_t asked, stored;
};

/* An outgoing message, and how many entry and state writes must complete before it is sent. */
struct eski_held_message {
    struct esk_raft_message message;
    uint64_t entries, states;
};

struct eski_read_index_round {
    uint64_t number, index;
};

/* Facts learned from another replica's messages. */
struct eski_raft_peer {
    bool answered; /* A message from the peer arrived in the current term. */
    bool stored_configuration;
};

struct eski_raft_peers {
    struct eski_raft *raft; /* nullptr if the replica is lost. */
    struct esk_configuration configuration;
    /* Indexed by the member's position in `configuration`. */
    struct eski_raft_peer heard[ESK_REPLICAS_MAX];
    uint64_t voted_for, leader;
    uint64_t library_last_index, library_stored_index; /* The values last given to raft-rs. */
    uint64_t compacted_index;
    uint64_t change_index; /* The log index of the last configuration submitted in this term. */

    struct eski_write_counts entries, states;
    /* The number of entry writes requested before the last truncation. Their completion does not
     * advance stored_index, because the log has changed since. */
    uint64_t entries_before_cut;
    /* The numbers (as counted in `states`) of the state writes that contain the newest vote,
     * configuration and installed snapshot. */
    uint64_t vote_state, configuration_state, install_state;
    uint64_t stored_configuration_index;

    /* The outbox; the elements [held_first, held_end) are in use. */
    struct eski_held_message *held;
    uint32_t held_first, held_end, held_capacity;

    uint64_t confirmed_round;
    /* The oldest and newest ReadIndex rounds that a quorum has confirmed, but whose read index is
     * not yet applied. */
    struct eski_read_index_round oldest_round, newest_round;
    bool hands_over;
};

struct esk_raft_group {
    uint64_t replica, term;
    uint64_t last_index, stored_index, commit_index, applied_index;
    uint64_t term_index;          /* While leader: the index of this term's ESK_ENTRY_TERM. */
    uint64_t configuration_index; /* Used only while `peers` is nullptr. */
    uint64_t round;
    /* The log index at which the next update appends; 0 if it appends nothing. */
    uint64_t append_index;
    struct eski_raft_peers *peers; /* nullptr if this replica is the only member. */
    uint8_t role;
    bool store_state; /* The next update must request a state write. */
};

static inline bool eski_raft_group_is_established(const struct esk_raft_group *group) {
    return group->role == ESK_ROLE_LEADER && group->applied_index >= group->term_index;
}

/* --- peers.c: driving raft-rs for a group with several members --- */
/* Starts raft-rs for the group. `start` supplies the vote, configuration, applied term and entries;
 * the other fields are taken from `group`. */
void eski_raft_peers_create(struct esk_raft_group *group, struct eski_raft_start start);
void eski_raft_peers_create_lost(struct esk_raft_group *group,
                                 const struct esk_configuration *configuration);
void eski_raft_peers_give_up(struct esk_raft_group *group);
void eski_raft_peers_destroy(struct eski_raft_peers *peers);
/* Runs one step of raft-rs and records the outcome. Returns true if a snapshot was installed. Does
 * nothing for a lost replica or the only member of a group. */
bool eski_raft_peers_step(struct esk_raft_group *group, struct eski_raft_step step);
/* Makes the next update request a state write, and returns that write's number. */
uint64_t eski_raft_peers_request_store(struct esk_raft_group *group);

/* --- outbox.c: holding outgoing messages until their writes are durable --- */
void eski_outbox_add(void *peers, const struct esk_raft_message *message);
/* Records, for each message added to the outbox since the last call, the entry and state writes
 * that must complete before the message is sent. */
void eski_outbox_hold(struct esk_raft_group *group);
void eski_outbox_shrink(struct eski_raft_peers *peers);
