/* SPDX-License-Identifier: Apache-2.0 */
/* One replica of a Raft group, without I/O, clock, threads or payloads. The caller reports an
 * event, then takes the resulting update and messages:
 *
 *   esk_raft_group_update        store the state, then append entries; apply up to apply_index
 *   esk_raft_group_next_message  call until it returns false; send each message at once
 *
 * After a call marked (U), take the update before the next such call or submit. After other calls,
 * take it within the same event loop iteration. Messages may be taken at the end of the iteration,
 * so that several submits share one message. The group holds a message back until the writes that
 * it depends on are stored. The caller decides when to campaign and when to send heartbeats.
 *
 * The only replica of a group costs a few counters; raft-rs runs from the first configuration
 * change on. docs/internals/replication.md has the rules. Not thread-safe. */
#pragma once

#include "base/error.h"
#include "consensus/message.h"
#include "model/entry.h"

enum esk_role { ESK_ROLE_FOLLOWER, ESK_ROLE_CANDIDATE, ESK_ROLE_LEADER };

struct esk_raft_group;

struct esk_raft_group_start {
    /* The replica id, term, vote, and the configuration as of applied_index. All initial members
     * start with the same configuration and with zeros. A replica that joins later starts without a
     * configuration and always receives a snapshot first. */
    const struct esk_raft_group_state *state;
    uint64_t applied_index, applied_term;
    /* The log entries after applied_index; only term and kind are read. */
    const struct esk_entry *entries;
    size_t entry_count;
};

/* (U) Creates a follower with no known leader. It can send only entries after applied_index. */
struct esk_raft_group *esk_raft_group_create(const struct esk_raft_group_start *start);
void esk_raft_group_destroy(struct esk_raft_group *group);

/* --- Taking updates and outgoing messages --- */

struct esk_raft_update {
    /* Before any entry, store the result of esk_raft_group_fill_state; then call
     * esk_raft_group_state_stored. */
    bool store_state;
    /* The log is truncated from append_index on (inclusive), and append_count entries are appended
     * there. They are the entries with these indexes in the message just received or, with
     * append_term_entry, a new leader's ESK_ENTRY_TERM. */
    bool append_term_entry;
    uint32_t append_count;
    uint64_t append_index;
    /* The last index that is committed and in the local journal; never decreases. */
    uint64_t apply_index;
};

void esk_raft_group_update(struct esk_raft_group *group, struct esk_raft_update *update);
/* Takes the next message to send, or returns false. An append's entries are in the current log. */
bool esk_raft_group_next_message(struct esk_raft_group *group, struct esk_raft_message *message);
/* Copies the replica id, term, vote, commit index and configuration into *state. */
void esk_raft_group_fill_state(const struct esk_raft_group *group,
                               struct esk_raft_group_state *state);

/* --- Submitting, storing and applying entries --- */

/* Returns true if this replica is leader, has applied its ESK_ENTRY_TERM, and has no leadership
 * transfer in progress. */
bool esk_raft_group_can_submit(const struct esk_raft_group *group);
/* Returns the index for a new entry, which the caller stores now. Requires
 * esk_raft_group_can_submit. */
uint64_t esk_raft_group_submit(struct esk_raft_group *group);
/* Reports one stored entry. Call it once for each submitted or appended entry, in order, even if
 * the entry was truncated since. The entry must be durable, unless the group had only one
 * member. */
void esk_raft_group_entry_stored(struct esk_raft_group *group);
/* (U) Reports a durable state. Call it once for each store_state and each installed snapshot. */
void esk_raft_group_state_stored(struct esk_raft_group *group);
/* Reports entries up to and including `index` as applied. Call it before running callbacks that may
 * submit. */
void esk_raft_group_applied(struct esk_raft_group *group, uint64_t index);
/* (U) Applies the payload of an ESK_ENTRY_CONFIGURATION. Implies esk_raft_group_applied. */
void esk_raft_group_apply_configuration(struct esk_raft_group *group,
                                        const struct esk_configuration *configuration);
/* Marks the applied entries up to and including `index` as no longer available for sending to
 * followers. The only member of a group drops every entry as soon as it is applied. */
void esk_raft_group_compact_log(struct esk_raft_group *group, uint64_t index);

/* --- Exchanging messages with other replicas --- */

/* (U) Handles a message from another replica, or drops it if it does not apply. `entries` has
 * message->count elements, of which only term and kind are read. */
void esk_raft_group_receive(struct esk_raft_group *group, const struct esk_raft_message *message,
                            const struct esk_entry *entries);
/* Sends a leader's heartbeat to all members. Followers learn the commit index from a heartbeat or
 * the next append. A heartbeat response triggers the retransmission of lost appends. */
void esk_raft_group_heartbeat(struct esk_raft_group *group);
/* (U) Starts an election, beginning with a pre-vote (Raft thesis, 9.6), if this replica is a voter.
 * The only member of a group becomes leader once its state is stored. */
void esk_raft_group_campaign(struct esk_raft_group *group);
/* Forgets the current leader, or steps down. Until this call, a leader and a replica that knows a
 * leader reject other candidates (Raft thesis, 4.2.3). Safe to call at any time. */
void esk_raft_group_forget_leader(struct esk_raft_group *group);
/* Reports that appends to `replica` were lost or refused. The leader then sends that replica one
 * append at a time until one is accepted. */
void esk_raft_group_report_unreachable(struct esk_raft_group *group, uint64_t replica);
/* Transfers leadership to a voter once that voter has all entries (Raft thesis, 3.10). Passing the
 * leader's own id cancels the transfer. */
void esk_raft_group_transfer_leadership(struct esk_raft_group *group, uint64_t replica);
/* Starts a ReadIndex round (Raft thesis, 6.4), in which a quorum confirms this leader. Returns the
 * round's increasing number, or 0 if this replica is not a leader that has applied its
 * ESK_ENTRY_TERM. A round never completes if the leader steps down during it. */
uint64_t esk_raft_group_read_index(struct esk_raft_group *group);
/* Returns the last ReadIndex round that a quorum has confirmed and whose read index is applied
 * locally. */
uint64_t esk_raft_group_confirmed_round(const struct esk_raft_group *group);
void esk_raft_group_shrink(struct esk_raft_group *group); /* Frees buffers before going idle. */

/* --- Snapshots (Raft thesis, 5) for members with `is_behind` set. The leader's group neither waits
 * for a snapshot transfer nor needs its result. --- */

/* Fills in the metadata for a snapshot at the applied `index`. Returns false if this replica is not
 * leader or its configuration is newer than `index`. */
bool esk_raft_snapshot_metadata(const struct esk_raft_group *group, uint64_t index,
                                uint64_t log_term, struct esk_raft_snapshot_metadata *snapshot);
/* (U) Installs a snapshot whose files have all arrived. On true, the whole log is discarded and the
 * snapshot counts as applied; the caller stores the state from esk_raft_group_fill_state, and the
 * group ignores messages until esk_raft_group_state_stored. Returns false if the snapshot is stale
 * or not needed. In both cases the group responds to the leader. */
bool esk_raft_group_install_snapshot(struct esk_raft_group *group,
                                     const struct esk_raft_snapshot_metadata *snapshot);

/* --- Changing the group's membership (Raft thesis, 4) --- */

/* Takes the leader's next step towards `wanted`: adds or removes a learner, promotes a learner that
 * has caught up, or demotes a voter other than the leader, which must transfer leadership first.
 * Several voters change together through a joint configuration (4.3). Bit i of
 * `live` is set if replica i of the current configuration is alive. Returns true if *next was
 * submitted; the caller then stores it as the ESK_ENTRY_CONFIGURATION at next->index. Call
 * repeatedly until esk_raft_group_has_membership is true. */
bool esk_raft_group_step_membership(struct esk_raft_group *group,
                                    const struct esk_configuration *wanted, uint32_t live,
                                    struct esk_configuration *next);
/* Returns true if this replica leads exactly the members in `wanted` and a majority has stored that
 * configuration. Only then may removed replicas be deleted. */
bool esk_raft_group_has_membership(const struct esk_raft_group *group,
                                   const struct esk_configuration *wanted);

/* --- Lost replicas, which are missing entries or votes that they once stored --- */

/* (U) Excludes this replica from Raft for good: ESK_VOTE_LOST is stored as its vote and survives
 * restarts. With commits_all, its whole log counts as committed locally, so the caller applies
 * it. */
void esk_raft_group_mark_lost(struct esk_raft_group *group, bool commits_all);
bool esk_raft_group_is_marked_lost(const struct esk_raft_group *group);
/* Changes this replica's id to `replica`. Allowed only for a lost replica. */
void esk_raft_group_rename(struct esk_raft_group *group, uint64_t replica);

/* --- Querying the group's state --- */

/* A member of the group. For a member other than this replica, the fields after `voter` are set
 * only on the leader. */
struct esk_raft_member {
    uint64_t id;
    uint32_t node;
    bool voter;
    /* The member responded in this term and needs a snapshot, because the leader can no longer send
     * the entries that it lacks. */
    bool is_behind;
    bool is_current; /* The member acknowledged the last index, commit index and configuration. */
    uint64_t match_index;
};

size_t esk_raft_group_replicas(const struct esk_raft_group *group, struct esk_raft_member *replicas,
                               size_t count);
struct esk_configuration esk_raft_group_configuration(const struct esk_raft_group *group);
/* Returns true if this replica is its group's only member. Once false, the result stays false until
 * a restart. */
bool esk_raft_group_is_alone(const struct esk_raft_group *group);
/* Returns true if the replica lost entries that it had acknowledged, or raft-rs failed. A lost
 * replica follows no leader, sends no messages, and must be replaced. */
bool esk_raft_group_is_lost(const struct esk_raft_group *group);
enum esk_role esk_raft_group_role(const struct esk_raft_group *group);
uint64_t esk_raft_group_replica(const struct esk_raft_group *group);
/* Returns the leader's replica id, or 0 if no leader is known. */
uint64_t esk_raft_group_leader_replica(const struct esk_raft_group *group);
uint32_t esk_raft_group_leader(const struct esk_raft_group *group); /* The leader's node id. */
uint64_t esk_raft_group_term(const struct esk_raft_group *group);
uint64_t esk_raft_group_last_index(const struct esk_raft_group *group);
uint64_t esk_raft_group_commit_index(const struct esk_raft_group *group);
